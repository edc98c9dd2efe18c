//! The commands that a connection answers itself: authentication and its protocol.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use entity::{Id, Operating, Stop};
use gateway::keys::{ApiKey, is_key};
use gateway::limiter::Scope;
use resp::number::parse_integer;
use resp::{Protocol, Reply};
use stores::stores::api::{AddStore, AddStoreError, CATALOG, STORE_DATA, Store, StoreName};
use stores::stores::commands::dispatch::{Command, NO_PERMISSION, arity_error, database, shown};
use stores::stores::commands::info::{VERSION, mode};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::clients::checked_name;
use crate::connection::RedisConnection;
use crate::errors::{self, Error, RedisCallError};
use crate::keyring::only_store;
use crate::statistics::{CallOrigin, StoreStatistics};
use crate::store::{DEADLINE, OpenStore, enter, find, run_until};
use crate::{info, slowlog, tracking};

const WRONG_PASSWORD: &str = "WRONGPASS invalid username-password pair or user is disabled.";

/// The connection's own commands that need not wait for the calls before them.
const PIPELINED: [&str; 7] = ["discard", "echo", "exec", "multi", "ping", "select", "unwatch"];

/// What a connection may use.
pub(crate) struct StoreGrant {
    pub(crate) store: Arc<OpenStore>,
    /// The secret of its key; none on the open store.
    pub(crate) secret: Option<String>,
    /// The id of its key, and a channel that closes when that ends.
    key: Option<(Id, watch::Receiver<()>)>,
    pub(crate) is_read_only: bool,
    changes: watch::Receiver<Option<Store>>,
    pub(crate) origin: Arc<CallOrigin>,
    /// That of the latest call.
    pub(crate) command: Option<&'static Command>,
}

/// Waits until the key or the store of a connection is deleted, or its key has expired.
pub(crate) async fn revoked(grant: &mut Option<StoreGrant>) {
    let Some(StoreGrant { store, key, changes, .. }) = grant else {
        return std::future::pending().await;
    };
    let deleted = async { drop(changes.wait_for(Option::is_none).await) };
    let Some((id, ended)) = key else { return deleted.await };
    // A connection waits anew after each batch of calls.
    store.backend.gateway.keys().note_use(*id);
    tokio::select! {
        biased;
        _ = ended.changed() => {}
        () = deleted => {}
    }
}

/// Yields a channel that closes when a key ends. A task looks the key up for as long as the channel has a receiver: a
/// lookup that a busy connection did not poll would hold up all who wait for the same answer of the read cache.
fn watch_key(store: &OpenStore, key: ApiKey, secret: String) -> watch::Receiver<()> {
    let (keys, (sender, receiver)) = (store.backend.gateway.keys().clone(), watch::channel(()));
    store.backend.spawn("redis.keys", async move {
        tokio::select! {
            biased;
            () = sender.closed() => {}
            _ = keys.ended(&key, &secret) => {}
        }
    });
    receiver
}

/// Whether a key may use a store as it may with this method of HTTP.
fn opens(key: &ApiKey, method: &str, store: &StoreName) -> bool {
    STORE_DATA.admits(&key.scopes, method, Some(&store.to_string()))
}

impl RedisConnection {
    /// Answers a command that no partition runs.
    pub(crate) async fn run_own(
        &mut self,
        command: &'static Command,
        words: &[&[u8]],
    ) -> Result<(), RedisCallError> {
        if !PIPELINED.contains(&command.name) {
            self.settle().await?;
        }
        if command.name == "exec" {
            return self.exec().await;
        }
        let reply = self.measured_reply(command, words).await?;
        self.reply(&reply);
        if command.name == "quit" { Err(RedisCallError::Closed) } else { Ok(()) }
    }

    /// The reply to such a command. Its time counts for the store that the connection had before it.
    pub(crate) async fn measured_reply(
        &mut self,
        command: &'static Command,
        words: &[&[u8]],
    ) -> Result<Reply, RedisCallError> {
        let (origin, began) =
            (self.grant.as_ref().map(|it| Arc::clone(&it.origin)), Instant::now());
        let reply = self.own_reply(command, words).await;
        // The time of `WATCH` is that of its unit.
        if let Some(origin) = origin.filter(|_| command.name != "watch") {
            origin.count_time(command, began.elapsed().as_nanos(), || {
                slowlog::words_of(command, words)
            });
            if reply.is_err() {
                origin.count_failure(command);
            }
        }
        reply
    }

    async fn own_reply(
        &mut self,
        command: &Command,
        words: &[&[u8]],
    ) -> Result<Reply, RedisCallError> {
        Ok(match (command.name, &words[1..]) {
            ("quit", _) => Reply::ok(),
            ("multi", _) => self.multi(),
            ("discard", _) => self.discard()?,
            ("watch", _) => self.watch(words).await?,
            ("unwatch", _) => self.unwatch(),
            ("ping", [] | [_]) => self.pong(words.get(1).copied()),
            ("echo", [message]) => Reply::bulk(message),
            ("select", [number]) => {
                self.database = database(number, self.store().first.count)?;
                Reply::ok()
            }
            ("auth", [secret]) => self.sign_in(b"default", secret).await.map(|()| Reply::ok())?,
            ("auth", [user, secret]) => self.sign_in(user, secret).await.map(|()| Reply::ok())?,
            ("hello", options) => self.hello(options).await?,
            ("reset", _) => {
                self.sign_out();
                self.listed.with(|it| it.names = Default::default());
                (self.protocol, self.database, self.transaction, self.pipeline.replies) =
                    Default::default();
                Reply::Status("RESET".to_owned())
            }
            ("info", _) if self.pipeline.is_late => return Err(errors::TRY_AGAIN.into()),
            ("client", [it, ..]) if tracking::is_subcommand(it) => self.run_tracking(words).await?,
            ("client", [it, word]) if it.eq_ignore_ascii_case(b"reply") => {
                self.choose_replies(word)?
            }
            ("client", _) => self.client(words)?,
            ("info", sections) => self.info(sections).await?,
            ("config", _) => self.config(words).await?,
            ("command", _) => info::command(words)?,
            ("wait", counts) => info::wait(self.store(), counts)?,
            ("cluster" | "readonly" | "readwrite", _) => self.cluster(words).await?,
            ("monitor", _) => self.check_writable().map(|()| self.start_monitor())?,
            ("slowlog", _) => self.slowlog(words)?,
            (name, _) => return Err(arity_error(name).into()),
        })
    }

    /// The grant of a connection that has authenticated.
    pub(crate) fn granted(&self) -> &StoreGrant {
        self.grant.as_ref().expect("other commands need authentication")
    }

    pub(crate) fn check_writable(&self) -> Result<(), Error> {
        if self.granted().is_read_only { Err(NO_PERMISSION.to_owned()) } else { Ok(()) }
    }

    /// The store that this client gets without `AUTH`, if any.
    pub(crate) fn open_store(&self) -> Option<&StoreName> {
        self.server.open_store.as_ref().filter(|_| self.from.ip().is_loopback())
    }

    /// Gives the client the open store, which is created if it is missing.
    pub(crate) async fn sign_in_openly(&mut self) -> Result<(), Error> {
        let name = self.open_store().ok_or("NOAUTH Authentication required.")?.clone();
        let add = AddStore { store: name.clone(), partitions: 1, budget: None };
        let operation = |cx: &mut Operating<'_>| match find(cx, &name, |_| true)? {
            Some(store) => Ok(Some(store)),
            None => match cx.call(&CATALOG, &add)? {
                Err(AddStoreError::Exists) => find(cx, &name, |_| true),
                added => Ok(Some(added?)),
            },
        };
        self.admit(&name, None, operation).await
    }

    /// The user is the name of the store. A key for one store needs none.
    async fn sign_in(&mut self, user: &[u8], secret: &[u8]) -> Result<(), Error> {
        let secret = str::from_utf8(secret).ok().filter(|it| is_key(it)).ok_or(WRONG_PASSWORD)?;
        let key = Box::pin(self.server.gateway.keys().verify(secret)).await;
        let key =
            key.map_err(
                |it| if it.class.status == 401 { WRONG_PASSWORD } else { errors::TRY_AGAIN },
            )?;
        let name = only_store(&key.scopes).filter(|_| user == b"default");
        let name = name.or_else(|| str::from_utf8(user).ok()?.parse().ok());
        let name = name.filter(|it| opens(&key, "GET", it)).ok_or(WRONG_PASSWORD)?;
        self.admit(&name, Some((key, secret)), |cx| find(cx, &name, |_| true)).await
    }

    async fn admit(
        &mut self,
        name: &StoreName,
        key: Option<(ApiKey, &str)>,
        find: impl Fn(&mut Operating<'_>) -> Result<Option<Store>, Stop>,
    ) -> Result<(), Error> {
        let pass = enter(&self.server.gateway, &self.visitor, None, Scope::All)
            .await
            .map_err(|it| errors::of_problem(&it))?;
        let store =
            run_until(&pass, Instant::now() + DEADLINE, find).await?.ok_or(WRONG_PASSWORD)?;
        let store = OpenStore::of(&self.server, name.clone(), store).await?;

        if self.grant.as_ref().is_some_and(|it| !Arc::ptr_eq(&it.store, &store)) {
            self.sign_out();
            self.database = 0;
        }
        let statistics = StoreStatistics::of(&self.server, store.first.store);
        statistics.connections.fetch_add(self.grant.is_none().into(), Relaxed);
        let client = Arc::clone(&self.listed);
        let client_name = tasks::Shared::new(client.with(|it| it.names[0].clone()));
        let origin = Arc::new(CallOrigin { statistics, address: self.from, name: client_name });
        store.clients.with(|all| all.insert(self.id, client));
        let changes = store.backend.store.subscribe();
        let is_read_only = key.as_ref().is_some_and(|it| !opens(&it.0, "PUT", name));
        let secret = key.as_ref().map(|it| it.1.to_owned());
        let key = key.map(|(key, secret)| (key.id, watch_key(&store, key, secret.to_owned())));
        self.grant =
            Some(StoreGrant { store, secret, key, is_read_only, changes, origin, command: None });
        self.socket.parser.is_authenticated = true;
        self.open_inbox();
        Ok(())
    }

    /// Ends all that the connection has in its store.
    pub(crate) fn sign_out(&mut self) {
        self.count_traffic();
        let Some(StoreGrant { store, .. }) = self.grant.take() else { return };
        store.clients.with(|all| all.remove(&self.id));
        self.close_inbox(&store);
        self.monitor = None;
        self.accepts_replica = false;
        self.watches.clear();
    }

    async fn hello(&mut self, options: &[&[u8]]) -> Result<Reply, Error> {
        let protocol = match options.first().map(|it| parse_integer(it)) {
            None => self.protocol,
            Some(Some(2)) => Protocol::Resp2,
            Some(Some(3)) => Protocol::Resp3,
            Some(Some(_)) => return Err("NOPROTO unsupported protocol version".to_owned()),
            Some(None) => {
                return Err("ERR Protocol version is not an integer or out of range".to_owned());
            }
        };
        let (mut rest, mut credentials, mut name) =
            (options.get(1..).unwrap_or_default(), None, None);
        while let [option, behind @ ..] = rest {
            match (&*option.to_ascii_lowercase(), behind) {
                (b"auth", [user, secret, behind @ ..]) => {
                    (credentials, rest) = (Some((user, secret)), behind);
                }
                (b"setname", [word, behind @ ..]) => {
                    (name, rest) = (Some(checked_name(word)?), behind);
                }
                _ => return Err(format!("ERR Syntax error in HELLO option '{}'", shown(option))),
            }
        }
        match credentials {
            Some((user, secret)) => self.sign_in(user, secret).await?,
            None if self.grant.is_none() => self.sign_in_openly().await?,
            None => {}
        }

        self.protocol = protocol;
        name.map(|it| self.set_name(0, it));
        Ok(Reply::fields([
            ("server", "redis".into()),
            ("version", VERSION.into()),
            ("proto", Reply::Integer(if protocol == Protocol::Resp3 { 3 } else { 2 })),
            ("id", self.id.into()),
            ("mode", mode(self.store().first).into()),
            ("role", "master".into()),
            ("modules", Reply::Array(Vec::new())),
        ]))
    }
}

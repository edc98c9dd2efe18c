//! Commands that a connection answers itself: `AUTH`, `HELLO`, `CLIENT`, `INFO`, `COMMAND` and `CONFIG`.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use entity::permission::narrowed;
use entity::{Id, Problem, RequestContext};
use gateway::keys::{ApiKey, ScopeForm, is_key};
use gateway::limiter::LimitScope;
use resp::number::parse_integer;
use resp::request::ARGUMENT_BYTES_MAX;
use resp::{RespReply, RespVersion};
use stores::stores::api::{
    AddStore, AddStoreError, CATALOG, DATABASES, ReadUsage, STORE_DATA, STORES_SCOPE, Store,
    StoreMemoryBudget, StoreName,
};
use stores::stores::commands::dispatch::{
    BLOCKS, GROWS, KeyPositions, NO_PERMISSION, NO_SCRIPT, RedisCommandSpec, WRITES, arity_error,
    database, shown, subcommand_error,
};
use stores::stores::commands::info::{InfoReply, VERSION, eviction_policy, mode};
use stores::stores::commands::{glob, table};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::connection::RedisConnection;
use crate::errors::{self, RedisCallError, RedisErrorText};
use crate::statistics::{CallOrigin, ENTRIES_MAX, StoreStatistics, words_of};
use crate::store::{DEADLINE, OpenStore, enter, find, run_until};
use crate::{observer, tracking};

const WRONG_PASSWORD: &str = "WRONGPASS invalid username-password pair or user is disabled.";

/// The connection's own commands that need not wait for the calls before them.
const PIPELINED: [&str; 7] = ["discard", "echo", "exec", "multi", "ping", "select", "unwatch"];

/// The permissions of a connection.
pub(crate) struct StoreGrant {
    pub(crate) store: Arc<OpenStore>,
    /// The secret of its key; none on the open store.
    pub(crate) secret: Option<String>,
    /// The id of its key, and a channel that closes when that ends.
    key: Option<(Id, watch::Receiver<()>)>,
    pub(crate) is_read_only: bool,
    changes: watch::Receiver<Option<Store>>,
    pub(crate) origin: Arc<CallOrigin>,
    /// The command of the latest call.
    pub(crate) command: Option<&'static RedisCommandSpec>,
}

/// Waits until the key or the store of a connection is deleted, or its key has expired.
pub(crate) async fn revoked(grant: &mut Option<StoreGrant>) {
    let Some(StoreGrant { store, key, changes, .. }) = grant else {
        return std::future::pending().await;
    };
    let deleted = async { drop(changes.wait_for(Option::is_none).await) };
    let Some((id, ended)) = key else { return deleted.await };
    // A connection waits again after each batch of calls.
    store.backend.gateway.keys().note_use(*id);
    tokio::select! {
        biased;
        _ = ended.changed() => {}
        () = deleted => {}
    }
}

/// Returns a channel that closes when a key ends. A task looks the key up for as long as the channel has a receiver: a
/// lookup that a busy connection did not poll would hold up all callers that wait for the same answer of the read
/// cache.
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
        command: &'static RedisCommandSpec,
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
        command: &'static RedisCommandSpec,
        words: &[&[u8]],
    ) -> Result<RespReply, RedisCallError> {
        let (origin, began) =
            (self.grant.as_ref().map(|it| Arc::clone(&it.origin)), Instant::now());
        let reply = self.own_reply(command, words).await;
        // The time of `WATCH` is that of its unit.
        if let Some(origin) = origin.filter(|_| command.name != "watch") {
            origin.count_time(command, began.elapsed().as_nanos(), || words_of(command, words));
            if reply.is_err() {
                origin.count_failure(command);
            }
        }
        reply
    }

    async fn own_reply(
        &mut self,
        command: &RedisCommandSpec,
        words: &[&[u8]],
    ) -> Result<RespReply, RedisCallError> {
        Ok(match (command.name, &words[1..]) {
            ("quit", _) => RespReply::ok(),
            ("multi", _) => self.multi(),
            ("discard", _) => self.discard()?,
            ("watch", _) => self.watch(words).await?,
            ("unwatch", _) => self.unwatch(),
            ("ping", [] | [_]) => self.pong(words.get(1).copied()),
            ("echo", [message]) => RespReply::bulk(message),
            ("select", [number]) => {
                self.database = database(number, self.store().first.count)?;
                RespReply::ok()
            }
            ("auth", [secret]) => {
                self.sign_in(b"default", secret).await.map(|()| RespReply::ok())?
            }
            ("auth", [user, secret]) => {
                self.sign_in(user, secret).await.map(|()| RespReply::ok())?
            }
            ("hello", options) => self.hello(options).await?,
            ("reset", _) => {
                self.sign_out();
                self.listed.with(|it| it.names = Default::default());
                (self.protocol, self.database, self.transaction, self.pipeline.replies) =
                    Default::default();
                RespReply::Status("RESET".to_owned())
            }
            ("info", _) if self.pipeline.is_late => return Err(errors::TRY_AGAIN.into()),
            ("client", [it, ..]) if tracking::is_subcommand(it) => self.run_tracking(words).await?,
            ("client", [it, word]) if it.eq_ignore_ascii_case(b"reply") => {
                self.choose_replies(word)?
            }
            ("client", _) => self.client(words)?,
            ("info", sections) => self.info(sections).await?,
            ("config", _) => self.config(words).await?,
            ("command", _) => describe_commands(words)?,
            ("wait", counts) => wait(self.store(), counts)?,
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

    fn check_writable(&self) -> Result<(), RedisErrorText> {
        if self.granted().is_read_only { Err(NO_PERMISSION.to_owned()) } else { Ok(()) }
    }

    /// The store that this client gets without `AUTH`, if any.
    pub(crate) fn open_store(&self) -> Option<&StoreName> {
        self.server.open_store.as_ref().filter(|_| self.from.ip().is_loopback())
    }

    /// Signs the client in to the open store, which is created if it is missing.
    pub(crate) async fn sign_in_openly(&mut self) -> Result<(), RedisErrorText> {
        let name = self.open_store().ok_or("NOAUTH Authentication required.")?.clone();
        let add = AddStore { store: name.clone(), partitions: 1, budget: None };
        let operation = async |cx: RequestContext| match find(&cx, &name, |_| true).await? {
            Some(store) => Ok(Some(store)),
            None => match cx.try_call(&CATALOG, &add).await? {
                Err(AddStoreError::Exists) => find(&cx, &name, |_| true).await,
                added => Ok(Some(added?)),
            },
        };
        self.admit(&name, None, operation).await
    }

    /// The user is the name of the store. A key for one store needs none.
    async fn sign_in(&mut self, user: &[u8], secret: &[u8]) -> Result<(), RedisErrorText> {
        let secret = str::from_utf8(secret).ok().filter(|it| is_key(it)).ok_or(WRONG_PASSWORD)?;
        let key = Box::pin(self.server.gateway.keys().verify(secret)).await;
        let key =
            key.map_err(
                |it| if it.class.status == 401 { WRONG_PASSWORD } else { errors::TRY_AGAIN },
            )?;
        let name = only_store(&key.scopes).filter(|_| user == b"default");
        let name = name.or_else(|| str::from_utf8(user).ok()?.parse().ok());
        let name = name.filter(|it| opens(&key, "GET", it)).ok_or(WRONG_PASSWORD)?;
        self.admit(&name, Some((key, secret)), async |cx| find(&cx, &name, |_| true).await).await
    }

    async fn admit<F: Future<Output = Result<Option<Store>, Problem>> + Send>(
        &mut self,
        name: &StoreName,
        key: Option<(ApiKey, &str)>,
        find: impl Fn(RequestContext) -> F + Send + Sync,
    ) -> Result<(), RedisErrorText> {
        let pass = enter(&self.server.gateway, &self.visitor, None, LimitScope::All)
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

    async fn hello(&mut self, options: &[&[u8]]) -> Result<RespReply, RedisErrorText> {
        let protocol = match options.first().map(|it| parse_integer(it)) {
            None => self.protocol,
            Some(Some(2)) => RespVersion::Resp2,
            Some(Some(3)) => RespVersion::Resp3,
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
        Ok(RespReply::fields([
            ("server", "redis".into()),
            ("version", VERSION.into()),
            ("proto", RespReply::Integer(if protocol == RespVersion::Resp3 { 3 } else { 2 })),
            ("id", self.id.into()),
            ("mode", mode(self.store().first).into()),
            ("role", "master".into()),
            ("modules", RespReply::Array(Vec::new())),
        ]))
    }
}

/// Longest name of a client or of its library, in bytes.
const NAME_BYTES_MAX: usize = 1_000;

/// A connection, as `CLIENT LIST` shows it.
pub(crate) struct ClientListing {
    addresses: (SocketAddr, SocketAddr),
    opened_at: Instant,
    active_at: Instant,
    /// Client name, library name and library version.
    pub(crate) names: [String; 3],
    state: ClientSnapshot,
}

/// The state in which a connection last began to wait.
#[derive(Clone, Copy, Default)]
struct ClientSnapshot {
    database: u8,
    protocol: RespVersion,
    /// Channels, patterns and shard channels.
    subscriptions: [usize; 3],
    /// The calls of its transaction.
    queued: Option<u32>,
    /// See [`BufferedSocket::buffer_bytes`](crate::socket::BufferedSocket::buffer_bytes).
    buffer_bytes: [usize; 4],
}

impl ClientListing {
    pub(crate) fn new(from: SocketAddr, to: SocketAddr) -> Self {
        let (now, (names, state)) = (Instant::now(), Default::default());
        Self { addresses: (from, to), opened_at: now, active_at: now, names, state }
    }

    fn is_subscribed(&self) -> bool {
        self.state.subscriptions != [0; 3]
    }

    /// Replies are in one buffer, so the list of further ones is always empty.
    fn line(&self, id: u64) -> String {
        let Self { addresses: (from, to), names: [name, library, version], state, .. } = self;
        let [age, idle] = [self.opened_at, self.active_at].map(|it| it.elapsed().as_secs());
        let ClientSnapshot { database, subscriptions: [channels, patterns, shards], .. } = state;
        let [input, free, partial, output] = state.buffer_bytes;
        let (queued, all) = (state.queued.map_or(-1, i64::from), input + free + partial + output);
        let protocol = if state.protocol == RespVersion::Resp3 { 3 } else { 2 };
        format!(
            "id={id} addr={from} laddr={to} name={name} age={age} idle={idle} db={database} sub={channels} psub={patterns} \
             ssub={shards} multi={queued} qbuf={input} qbuf-free={free} argv-mem={partial} obl={output} oll=0 omem={output} \
             tot-mem={all} resp={protocol} lib-name={library} lib-ver={version}\n"
        )
    }
}

fn checked_name(word: &[u8]) -> Result<String, RedisErrorText> {
    let is_plain = word.len() <= NAME_BYTES_MAX && word.iter().all(u8::is_ascii_graphic);
    let name = is_plain.then(|| String::from_utf8_lossy(word).into_owned());
    Ok(name.ok_or("ERR Client names cannot contain spaces, newlines or special characters.")?)
}

impl RedisConnection {
    /// Updates what listings show of this connection.
    pub(crate) fn publish_state(&self) {
        let state = ClientSnapshot {
            database: self.database,
            protocol: self.protocol,
            subscriptions: self.subscriber.counts(),
            queued: self.transaction.as_ref().map(|it| it.count),
            buffer_bytes: self.socket.buffer_bytes(),
        };
        self.listed.with(|it| (it.state, it.active_at) = (state, Instant::now()));
    }

    fn set_name(&self, which: usize, name: String) -> RespReply {
        if which == 0 {
            self.granted().origin.name.with(|it| it.clone_from(&name));
        }
        self.listed.with(|it| it.names[which] = name);
        RespReply::ok()
    }

    pub(crate) fn client(&self, words: &[&[u8]]) -> Result<RespReply, RedisErrorText> {
        let option = words.get(2).map_or_default(|it| it.to_ascii_lowercase());
        Ok(match (&*words[1].to_ascii_lowercase(), &*option, &words[2..]) {
            (b"id", _, []) => self.id.into(),
            (b"getname", _, []) => {
                let name = self.listed.with(|it| it.names[0].clone());
                Some(&name).filter(|it| !it.is_empty()).map(RespReply::bulk).into()
            }
            (b"setname", _, [name]) => self.set_name(0, checked_name(name)?),
            (b"setinfo", b"lib-name", [_, name]) => self.set_name(1, checked_name(name)?),
            (b"setinfo", b"lib-ver", [_, name]) => self.set_name(2, checked_name(name)?),
            (b"info", _, []) => self.list_clients(|id, _| id == self.id),
            (b"list", _, []) => self.list_clients(|_, _| true),
            (b"list", b"id", [_, _, ..]) => {
                let ids: Option<Vec<_>> = words[3..].iter().map(|it| parse_integer(it)).collect();
                let mut ids = ids.ok_or("ERR Invalid client ID")?;
                ids.sort_unstable();
                self.list_clients(|id, _| ids.binary_search(&id.cast_signed()).is_ok())
            }
            (b"list", b"type", [_, kind]) => match &*kind.to_ascii_lowercase() {
                b"normal" => self.list_clients(|_, it| !it.is_subscribed()),
                b"pubsub" => self.list_clients(|_, it| it.is_subscribed()),
                b"master" | b"replica" | b"slave" => self.list_clients(|_, _| false),
                _ => return Err(format!("ERR Unknown client type '{}'", shown(kind))),
            },
            (b"list", _, _) => return Err("ERR syntax error".to_owned()),
            (b"setinfo", _, [name, _]) => {
                return Err(format!("ERR Unrecognized option '{}'", shown(name)));
            }
            _ => return Err(subcommand_error(words)),
        })
    }

    fn list_clients(&self, is_wanted: impl Fn(u64, &ClientListing) -> bool) -> RespReply {
        self.publish_state();
        let all = self.store().clients.with(|all| all.clone());
        let lines = all
            .into_iter()
            .filter_map(|(id, client)| client.with(|it| is_wanted(id, it).then(|| it.line(id))));
        RespReply::Verbatim(*b"txt", lines.collect::<String>().into_bytes())
    }
}

/// Longest pattern for the names of commands. It bounds the time of matching.
const PATTERN_BYTES_MAX: usize = 1_000;

impl RedisConnection {
    /// Keys and memory are those of the whole store; clients and commands are those of this node.
    pub(crate) async fn info(&mut self, wanted: &[&[u8]]) -> Result<RespReply, RedisErrorText> {
        let store = Arc::clone(self.store());
        let (mut info, deadline) = (InfoReply::new(store.first, wanted), Instant::now() + DEADLINE);
        if self.is_on_cluster_port() {
            info.add_usage(&[], None);
        } else {
            let asked = || store.first.siblings().map(|it| (it, ReadUsage {}));
            let usages =
                run_until(&store.backend.pass, deadline, async |cx| cx.ask_many(asked()).await)
                    .await?;
            info.add_usage(&usages.into_iter().flatten().collect::<Vec<_>>(), budget(&store));
        }
        let uptime = self.server.started.elapsed().as_secs();
        info.add("Server", [("arch_bits", usize::BITS), ("tcp_port", u32::from(self.to.port()))]);
        info.add("Server", [("uptime_in_seconds", uptime), ("uptime_in_days", uptime / 86_400)]);
        let clients = [
            ("connected_clients", store.clients.with(|it| it.len())),
            ("blocked_clients", Arc::strong_count(&store.backend.blocked) - 1),
            ("maxclients", self.server.connections_max),
        ];
        info.add("Clients", clients);
        store.report_observers(&mut info);
        self.statistics().report(&mut info);
        Ok(info.into())
    }
}

fn describe_commands(words: &[&[u8]]) -> Result<RespReply, RedisErrorText> {
    let subcommand = words.get(1).map_or(b"info".to_vec(), |it| it.to_ascii_lowercase());
    match (&*subcommand, words.get(2..).unwrap_or_default()) {
        (b"info", []) => Ok(RespReply::array(table::COMMANDS.iter().map(describe))),
        (b"info", names) => {
            Ok(RespReply::array(names.iter().map(|it| table::find(it).map(describe))))
        }
        (b"count", []) => Ok(table::COMMANDS.len().into()),
        (b"list", []) => Ok(RespReply::array(table::COMMANDS.iter().map(|it| it.name))),
        (b"list", [by, filter, value]) if by.eq_ignore_ascii_case(b"filterby") => {
            list_by(filter, value)
        }
        (b"list", _) => Err("ERR syntax error".to_owned()),
        (b"getkeys", call @ [_, ..]) => match &RedisCommandSpec::of(call)
            .or(Err("ERR Invalid arguments specified for command"))?
            .keys_of(call)[..]
        {
            [] => Err("ERR The command has no key arguments".to_owned()),
            keys => Ok(RespReply::array(keys.iter().map(RespReply::bulk))),
        },
        _ => Err(subcommand_error(words)),
    }
}

/// `COMMAND LIST FILTERBY`
fn list_by(filter: &[u8], value: &[u8]) -> Result<RespReply, RedisErrorText> {
    match &*filter.to_ascii_lowercase() {
        b"pattern" if value.len() > PATTERN_BYTES_MAX => {
            Err(format!("ERR a pattern has at most {PATTERN_BYTES_MAX} bytes"))
        }
        b"pattern" => {
            let pattern = value.to_ascii_lowercase();
            let names = table::COMMANDS.iter().map(|it| it.name);
            Ok(RespReply::array(
                names.filter(|it| glob::matches(&pattern, it.as_bytes(), u64::MAX).0),
            ))
        }
        b"module" => Ok(RespReply::Array(Vec::new())),
        b"aclcat" => Err("ERR a store has no ACL categories".to_owned()),
        _ => Err("ERR syntax error".to_owned()),
    }
}

fn describe(command: &RedisCommandSpec) -> RespReply {
    let (first, last, step, is_movable) = match command.keys {
        KeyPositions::Range(first, last, step) => (first, last, step, false),
        KeyPositions::StoredCounted | KeyPositions::Sort | KeyPositions::Radius => (1, 1, 1, true),
        KeyPositions::Counted(_) | KeyPositions::Streams => (0, 0, 0, true),
    };
    let flags = [
        ("write", command.has(WRITES)),
        ("readonly", !command.may_write() && (first > 0 || is_movable)),
        ("denyoom", command.has(GROWS)),
        ("noscript", command.has(NO_SCRIPT)),
        ("blocking", command.has(BLOCKS)),
        ("movablekeys", is_movable),
    ];
    let flags = RespReply::Set(
        flags.into_iter().filter(|it| it.1).map(|it| RespReply::Status(it.0.to_owned())).collect(),
    );
    let places = [first.into(), last.into(), step.into()].map(RespReply::Integer);
    // Categories, tips, specifications of keys, subcommands.
    let further = std::iter::repeat_n(RespReply::Set(Vec::new()), 4);
    RespReply::array(
        [command.name.into(), RespReply::Integer(command.arity.into()), flags]
            .into_iter()
            .chain(places)
            .chain(further),
    )
}

/// An acknowledged write is on a majority already, so it replies at once how many followers that takes.
pub(crate) fn wait(store: &OpenStore, counts: &[&[u8]]) -> Result<RespReply, RedisErrorText> {
    counts
        .iter()
        .try_for_each(|it| parse_integer(it).map(drop))
        .ok_or("ERR value is not an integer or out of range")?;
    let metadata = store.backend.gateway.client.router().metadata();
    Ok(if store.first.is_volatile { 0 } else { metadata.copies().min(metadata.nodes.len()) / 2 }
        .into())
}

const NOTIFICATIONS: &str = "notify-keyspace-events";
const SLOWLOG_THRESHOLD: &str = "slowlog-log-slower-than";
const SLOWLOG_LENGTH: &str = "slowlog-max-len";
const TRACKED_KEYS: &str = "tracking-table-max-keys";

/// Most steps for matching a pattern against the name of a setting.
const MATCH_STEPS_MAX: u64 = 10_000;

/// Settings of Redis that tune its encodings in memory, with their defaults. They change no reply, so any number is taken,
/// and shown again for as long as the node has a connection to the store.
const ENCODINGS: [(&str, &str); 17] = [
    ("hash-max-listpack-entries", "128"),
    ("hash-max-listpack-value", "64"),
    ("hash-max-ziplist-entries", "128"),
    ("hash-max-ziplist-value", "64"),
    ("hll-sparse-max-bytes", "3000"),
    ("list-compress-depth", "0"),
    ("list-max-listpack-size", "-2"),
    ("list-max-ziplist-size", "-2"),
    ("set-max-intset-entries", "512"),
    ("set-max-listpack-entries", "128"),
    ("set-max-listpack-value", "64"),
    ("stream-node-max-bytes", "4096"),
    ("stream-node-max-entries", "100"),
    ("zset-max-listpack-entries", "128"),
    ("zset-max-listpack-value", "64"),
    ("zset-max-ziplist-entries", "128"),
    ("zset-max-ziplist-value", "64"),
];

/// The memory of a volatile store.
pub(crate) fn budget(store: &OpenStore) -> Option<StoreMemoryBudget> {
    store.backend.store.borrow().as_ref().and_then(|it| it.budget)
}

impl RedisConnection {
    pub(crate) async fn config(&mut self, words: &[&[u8]]) -> Result<RespReply, RedisErrorText> {
        match (&*words[1].to_ascii_lowercase(), words[2..].as_chunks()) {
            (b"get", _) if words.len() > 2 => return self.get_settings(&words[2..]).await,
            (b"set", (pairs @ [_, ..], [])) => self.set_settings(pairs).await?,
            (b"resetstat", ([], [])) => {
                self.check_writable()?;
                self.statistics().reset();
            }
            _ => return Err(subcommand_error(words)),
        }
        Ok(RespReply::ok())
    }

    /// All that the node knows without asking a partition.
    fn settings(&self) -> Vec<(&'static str, String)> {
        let (store, slow_log) = (self.store(), &self.statistics().slow_log);
        let mut all = vec![
            ("appendonly", if store.first.is_volatile { "no" } else { "yes" }.to_owned()),
            ("databases", if store.first.count > 1 { 1 } else { DATABASES }.to_string()),
            ("maxclients", self.server.connections_max.to_string()),
            ("maxmemory", budget(store).map_or(0, |it| it.bytes).to_string()),
            ("maxmemory-policy", eviction_policy(budget(store)).to_owned()),
            ("proto-max-bulk-len", ARGUMENT_BYTES_MAX.to_string()),
            ("save", String::new()),
            (SLOWLOG_THRESHOLD, slow_log.threshold_micros.load(Relaxed).to_string()),
            (SLOWLOG_LENGTH, slow_log.entries_max.load(Relaxed).to_string()),
            ("timeout", "0".to_owned()),
            (TRACKED_KEYS, store.observers.caches.with(|it| it.reads_max()).to_string()),
        ];
        all.extend(store.config.with(|set| {
            ENCODINGS
                .map(|(name, default)| (name, set.get(name).map_or(default, |it| it).to_owned()))
        }));
        all
    }

    async fn get_settings(&mut self, patterns: &[&[u8]]) -> Result<RespReply, RedisErrorText> {
        let is_wanted = |name: &str| {
            patterns.iter().any(|it| {
                glob::matches(&it.to_ascii_lowercase(), name.as_bytes(), MATCH_STEPS_MAX).0
            })
        };
        let (mut settings, store) = (self.settings(), Arc::clone(self.store()));
        settings.retain(|it| is_wanted(it.0));
        if is_wanted(NOTIFICATIONS) {
            settings.push((NOTIFICATIONS, observer::notifications(&store).await?));
        }
        Ok(RespReply::fields(settings.into_iter().map(|(name, it)| (name, RespReply::bulk(it)))))
    }

    /// Sets all or none. Any setting takes the value that it has.
    async fn set_settings(&mut self, pairs: &[[&[u8]; 2]]) -> Result<(), RedisErrorText> {
        let (settings, store) = (self.settings(), Arc::clone(self.store()));
        let (mut numbers, mut notifications) = (Vec::new(), None);
        for [name, value] in pairs {
            match settings.iter().find(|it| name.eq_ignore_ascii_case(it.0.as_bytes())) {
                Some((_, current)) if current.as_bytes() == *value => {}
                Some((name, _)) => numbers.push((*name, self.checked_number(name, value)?)),
                None if name.eq_ignore_ascii_case(NOTIFICATIONS.as_bytes()) => {
                    notifications = Some(*value);
                }
                None => {
                    return Err(format!(
                        "ERR Unknown option or number of arguments for CONFIG SET - '{}'",
                        shown(name)
                    ));
                }
            }
        }
        if let Some(value) = notifications {
            self.check_writable()?;
            observer::set_notifications(&store, value).await?;
        }
        let slow_log = &self.statistics().slow_log;
        for (name, number) in numbers {
            match name {
                SLOWLOG_THRESHOLD => slow_log.threshold_micros.store(number, Relaxed),
                SLOWLOG_LENGTH => slow_log.entries_max.store(number, Relaxed),
                TRACKED_KEYS => {
                    store.observers.caches.with(|it| it.set_reads_max(number.unsigned_abs()));
                }
                _ => drop(store.config.with(|set| set.insert(name, number.to_string()))),
            }
        }
        Ok(())
    }

    fn checked_number(&self, name: &str, value: &[u8]) -> Result<i64, RedisErrorText> {
        let failed = format!("ERR CONFIG SET failed (possibly related to argument '{name}')");
        let (least, most) = match name {
            SLOWLOG_THRESHOLD => self.check_writable().map(|()| (-1, i64::MAX))?,
            SLOWLOG_LENGTH => self.check_writable().map(|()| (0, ENTRIES_MAX))?,
            TRACKED_KEYS => self.check_writable().map(|()| (0, i64::MAX))?,
            _ if ENCODINGS.iter().any(|it| it.0 == name) => (i64::MIN, i64::MAX),
            _ => return Err(format!("{failed} - can't set immutable config")),
        };
        let number = parse_integer(value).filter(|it| (least..=most).contains(it));
        number.ok_or_else(|| {
            format!("{failed} - argument must be between {least} and {most} inclusive")
        })
    }
}

pub(crate) const KEY_FORM: ScopeForm =
    ScopeForm { name: "stores:STORE[:read]", fits: |it| store_of(it).is_some(), signs: false };

/// The store of a key, if its scopes name exactly one.
fn only_store(scopes: &[String]) -> Option<StoreName> {
    let mut stores = scopes.iter().filter_map(|it| store_of(it));
    stores.next().filter(|first| stores.all(|it| it == *first))
}

fn store_of(scope: &str) -> Option<StoreName> {
    narrowed(scope, STORES_SCOPE)?.0.parse().ok()
}

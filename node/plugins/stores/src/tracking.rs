//! Client-side caching of a connection: `CLIENT TRACKING` and its relatives.
//!
//! A key is remembered before it is read, and invalidations are sent only while no reply is owed. So the invalidation of a
//! value never comes before the value.

use std::sync::Arc;

use futures::future::join_all;
use resp::number::parse_integer;
use resp::{Protocol, Reply};
use stores::stores::api::{Binary, PartitionId, TOPIC_BYTES_MAX};
use stores::stores::commands::dispatch::{BLOCKS, Command, WRITES, arity_error, shown};

use crate::connection::RedisConnection;
use crate::errors::{Error, RedisCallError, TRY_AGAIN};
use crate::hub::{Inbox, SubscriberPush};
use crate::tracker::InvalidationTracker;

/// The subcommands of `CLIENT` that are answered here.
const SUBCOMMANDS: [&str; 4] = ["caching", "getredir", "tracking", "trackinginfo"];

/// Most prefixes of a connection. Each changed key is compared with all of them.
const PREFIXES_MAX: usize = 1_000;

const SYNTAX: &str = "ERR syntax error";

/// What a connection has while it tracks keys.
pub(crate) struct ClientTracking {
    client: u64,
    tracker: Arc<InvalidationTracker>,
    options: TrackingOptions,
    /// Whether `CLIENT CACHING` has reversed the default for the next command or transaction.
    is_excepted: bool,
    /// The keys that the open transaction or the blocked call reads.
    queued: Vec<Binary>,
}

#[derive(Default)]
struct TrackingOptions {
    mode: TrackingMode,
    is_noloop: bool,
    prefixes: Vec<Vec<u8>>,
    /// The connection that gets the invalidations instead.
    redirect: Option<(u64, Inbox)>,
}

/// Which keys are tracked.
#[derive(Clone, Copy, Default, Eq, PartialEq)]
enum TrackingMode {
    #[default]
    Reads,
    OptIn,
    OptOut,
    Broadcast,
}

impl Drop for ClientTracking {
    fn drop(&mut self) {
        self.tracker.caches.with(|it| it.leave(self.client));
    }
}

/// Whether a subcommand of `CLIENT` concerns tracking.
pub(crate) fn is_subcommand(word: &[u8]) -> bool {
    SUBCOMMANDS.iter().any(|it| word.eq_ignore_ascii_case(it.as_bytes()))
}

impl RedisConnection {
    /// `CLIENT TRACKING`, `CACHING`, `GETREDIR` and `TRACKINGINFO`.
    pub(crate) async fn run_tracking(&mut self, words: &[&[u8]]) -> Result<Reply, RedisCallError> {
        let redirect: Reply = match &self.tracking {
            Some(it) => it.options.redirect.as_ref().map_or(0, |it| it.0).into(),
            None => Reply::Integer(-1),
        };
        match (&*shown(words[1]).to_lowercase(), &words[2..]) {
            ("tracking", [switch, options @ ..]) => {
                self.push_waiting()?;
                let options = self.tracking_options(options)?;
                match &*switch.to_ascii_lowercase() {
                    b"on" => self.start_tracking(options).await?,
                    b"off" => self.tracking = None,
                    _ => return Err(SYNTAX.into()),
                }
            }
            ("caching", [answer]) => self.except(answer)?,
            ("getredir", []) => return Ok(redirect),
            ("trackinginfo", []) => {
                let flags =
                    self.tracking.as_ref().map_or(vec!["off".into()], ClientTracking::flags);
                let prefixes = self.tracking.iter().flat_map(|it| &it.options.prefixes);
                return Ok(Reply::fields([
                    ("flags", Reply::Set(flags)),
                    ("redirect", redirect),
                    ("prefixes", Reply::array(prefixes.map(Reply::bulk))),
                ]));
            }
            (name, _) => return Err(arity_error(&format!("client|{name}")).into()),
        }
        Ok(Reply::ok())
    }

    fn tracking_options(&self, words: &[&[u8]]) -> Result<TrackingOptions, Error> {
        let (mut options, mut words) = (TrackingOptions::default(), words.iter());
        while let Some(word) = words.next() {
            match &*word.to_ascii_lowercase() {
                b"bcast" => options.choose(TrackingMode::Broadcast)?,
                b"optin" => options.choose(TrackingMode::OptIn)?,
                b"optout" => options.choose(TrackingMode::OptOut)?,
                b"noloop" => options.is_noloop = true,
                b"prefix" => options.prefixes.push(words.next().ok_or(SYNTAX)?.to_vec()),
                b"redirect" if options.redirect.is_some() => {
                    return Err("ERR A client can only redirect to a single other client".into());
                }
                b"redirect" => {
                    let id = parse_integer(words.next().ok_or(SYNTAX)?);
                    let id =
                        id.ok_or("ERR value is not an integer or out of range")?.cast_unsigned();
                    let inbox = self.store().observers.inboxes.with(|all| all.get(&id).cloned());
                    let inbox =
                        inbox.ok_or("ERR The client ID you want redirect to does not exist")?;
                    options.redirect = Some((id, inbox));
                }
                _ => return Err(SYNTAX.into()),
            }
        }
        Ok(options)
    }

    async fn start_tracking(&mut self, mut options: TrackingOptions) -> Result<(), Error> {
        let (store, client) = (Arc::clone(self.store()), self.id);
        options.follow(self.tracking.as_ref().map(|it| &it.options))?;
        let tracker = InvalidationTracker::of(&store).await.ok_or(TRY_AGAIN)?;

        let (inbox, prefixes) = (self.subscriber.sender.clone(), options.prefixes.clone());
        tracker.caches.with(|it| it.join(client, inbox, prefixes));
        if let Some(tracking) = &mut self.tracking {
            tracking.options = options;
        } else {
            self.tracking = Some(ClientTracking {
                client,
                tracker,
                options,
                is_excepted: false,
                queued: Vec::new(),
            });
        }
        Ok(())
    }

    fn except(&mut self, answer: &[u8]) -> Result<(), Error> {
        let tracking = self.tracking.as_mut().ok_or(
            "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled",
        )?;
        let (answer, mode, name) = match &*answer.to_ascii_lowercase() {
            b"yes" => ("YES", TrackingMode::OptIn, "OPTIN"),
            b"no" => ("NO", TrackingMode::OptOut, "OPTOUT"),
            _ => return Err(SYNTAX.into()),
        };
        if tracking.options.mode != mode {
            return Err(format!(
                "ERR CLIENT CACHING {answer} is only valid when tracking is enabled in {name} mode."
            ));
        }
        tracking.is_excepted = true;
        Ok(())
    }

    /// Remembers the keys that a call is about to read. A script counts as reading those that it declares.
    pub(crate) fn track(&mut self, command: &Command, words: &[&[u8]]) {
        let Some(tracking) = &mut self.tracking else { return };
        let is_tracked = match tracking.options.mode {
            TrackingMode::Reads => true,
            TrackingMode::OptIn => tracking.is_excepted,
            TrackingMode::OptOut => !tracking.is_excepted,
            TrackingMode::Broadcast => false,
        };
        if is_tracked && command.is_stored() && !command.has(WRITES) {
            tracking
                .queued
                .extend(command.keys_of(words).into_iter().map(|it| Binary(it.to_vec())));
        }
        match (command.name, &self.transaction) {
            ("client" | "multi", _) => return,
            ("discard", _) => tracking.queued.clear(),
            (_, None) if command.has(BLOCKS) => {}
            ("exec", _) | (_, None) => {
                let keys = std::mem::take(&mut tracking.queued);
                tracking.tracker.caches.with(|it| it.remember(self.id, keys));
            }
            (_, Some(_)) => return,
        }
        tracking.is_excepted = false;
    }

    /// Invalidates what a call has read that may block. Invalidations pass such a call, so its reply must not be cached.
    pub(crate) fn invalidate_blocked(&mut self) {
        let keys = self.tracking.as_mut().map(|it| std::mem::take(&mut it.queued));
        if keys.as_ref().is_some_and(|it| !it.is_empty()) {
            self.invalidate(keys);
        }
    }

    /// Forgets the reads of a transaction that will not run.
    pub(crate) fn untrack_queued(&mut self) {
        if let Some(tracking) = &mut self.tracking {
            tracking.queued.clear();
        }
    }

    /// Whether its own writes are not reported to it.
    pub(crate) fn is_noloop(&self) -> bool {
        self.tracking.as_ref().is_some_and(|it| it.options.is_noloop)
    }

    /// Has the clients of this node told what the connection has written to some partitions.
    pub(crate) async fn await_invalidations(&mut self, written: Vec<PartitionId>) {
        let store = self.store();
        let Some(tracker) = store.observers.tracker.with(|it| it.upgrade()) else { return };
        let waits: Vec<_> =
            written.into_iter().map(|it| tracker.catch_up(&store.backend, it)).collect();
        join_all(waits).await;
    }

    /// Passes on an invalidation of some keys, or of all.
    pub(crate) fn invalidate(&mut self, keys: Option<Vec<Binary>>) {
        let Some(tracking) = &self.tracking else { return };
        let is_resp3 = self.protocol == Protocol::Resp3;
        match tracking.options.redirect.clone() {
            Some((id, inbox)) => {
                let is_broken = inbox.send(SubscriberPush::Redirected(keys)).is_err();
                if is_broken && is_resp3 {
                    self.send_push(vec!["tracking-redir-broken".into(), id.into()]);
                }
            }
            None if is_resp3 => self.send_invalidation(keys),
            None => {}
        }
    }

    /// RESP2 has pushes only for subscribers.
    pub(crate) fn send_invalidation(&mut self, keys: Option<Vec<Binary>>) {
        let keys = keys.map_or(Reply::Null, |it| Reply::array(it.into_iter().map(|it| it.0)));
        if self.protocol == Protocol::Resp3 {
            self.send_push(vec!["invalidate".into(), keys]);
        } else if self.is_subscribed() {
            self.send_push(vec!["message".into(), "__redis__:invalidate".into(), keys]);
        }
    }
}

impl ClientTracking {
    fn flags(&self) -> Vec<Reply> {
        let TrackingOptions { mode, is_noloop, ref redirect, .. } = self.options;
        let flags = [
            ("on", true),
            ("bcast", mode == TrackingMode::Broadcast),
            ("optin", mode == TrackingMode::OptIn),
            ("caching-yes", mode == TrackingMode::OptIn && self.is_excepted),
            ("optout", mode == TrackingMode::OptOut),
            ("caching-no", mode == TrackingMode::OptOut && self.is_excepted),
            ("noloop", is_noloop),
            ("broken_redirect", redirect.as_ref().is_some_and(|it| it.1.is_closed())),
        ];
        flags.into_iter().filter(|it| it.1).map(|it| it.0.into()).collect()
    }
}

impl TrackingOptions {
    fn choose(&mut self, mode: TrackingMode) -> Result<(), Error> {
        match std::mem::replace(&mut self.mode, mode) {
            old if old == TrackingMode::Reads || old == mode => Ok(()),
            old if old == TrackingMode::Broadcast || mode == TrackingMode::Broadcast => {
                Err("ERR OPTIN and OPTOUT are not compatible with BCAST".into())
            }
            _ => Err("ERR You can't specify both OPTIN mode and OPTOUT mode".into()),
        }
    }

    /// Checks the options against those that the connection has, and adds their prefixes.
    fn follow(&mut self, old: Option<&Self>) -> Result<(), Error> {
        if self.mode != TrackingMode::Broadcast && !self.prefixes.is_empty() {
            return Err("ERR PREFIX option requires BCAST mode to be enabled".into());
        }
        let modes = [self.mode, old.map_or(self.mode, |it| it.mode)];
        let is_broadcast = modes.contains(&TrackingMode::Broadcast);
        if modes[0] != modes[1] && (is_broadcast || !modes.contains(&TrackingMode::Reads)) {
            let what = if is_broadcast { "BCAST mode on/off" } else { "OPTIN/OPTOUT mode" };
            return Err(format!(
                "ERR You can't switch {what} before disabling tracking for this client, and then re-enabling it with a different mode."
            ));
        }
        let (new, known) = (&mut self.prefixes, old.map_or(&[][..], |it| &it.prefixes[..]));
        if new.len() + known.len() > PREFIXES_MAX || new.iter().any(|it| it.len() > TOPIC_BYTES_MAX)
        {
            return Err(format!(
                "ERR a connection tracks at most {PREFIXES_MAX} prefixes of {TOPIC_BYTES_MAX} bytes"
            ));
        }
        for (at, prefix) in new.iter().enumerate() {
            for (which, others) in [("an existing", known), ("another provided", &new[at + 1..])] {
                if let Some(other) =
                    others.iter().find(|it| it.starts_with(prefix) || prefix.starts_with(it))
                {
                    let (prefix, other) = (shown(prefix), shown(other));
                    return Err(format!(
                        "ERR Prefix '{prefix}' overlaps with {which} prefix '{other}'. Prefixes for a single client must not overlap."
                    ));
                }
            }
        }
        if is_broadcast && new.is_empty() {
            new.push(Vec::new());
        }
        new.extend_from_slice(known);
        new.sort();
        new.dedup();
        Ok(())
    }
}

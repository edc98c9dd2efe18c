//! Client-side caching: `CLIENT TRACKING` of a connection, and the invalidation tracker of a node.
//!
//! A key is remembered before it is read, and invalidations are sent only while no reply is owed. So the invalidation of a
//! value never comes before the value.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use entity::Data;
use futures::future::join_all;
use resp::number::parse_integer;
use resp::{RespReply, RespVersion};
use runtime::client::address;
use runtime::follow::StreamReaderEvent;
use stores::stores::Invalidations;
use stores::stores::api::{
    Binary, Invalidated, LISTENER_TTL, ObserveKeys, StorePartition, StorePartitionId,
    TOPIC_BYTES_MAX, TrackingLease,
};
use stores::stores::commands::dispatch::{BLOCKS, RedisCommandSpec, WRITES, arity_error, shown};
use stores::stores::commands::info::InfoReply;
use tasks::Shared;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, timeout};

use crate::connection::RedisConnection;
use crate::errors::{RedisCallError, RedisErrorText, TRY_AGAIN};
use crate::hub::{PushSender, SubscriberPush};
use crate::observer::SWEEP_PERIOD;
use crate::store::{DEADLINE, OpenStore, StoreBackend};

/// The subcommands of `CLIENT` that are answered here.
const SUBCOMMANDS: [&str; 4] = ["caching", "getredir", "tracking", "trackinginfo"];

/// Most prefixes of a connection. Each changed key is compared with all of them.
const PREFIXES_MAX: usize = 1_000;

const SYNTAX: &str = "ERR syntax error";

/// The key-tracking state of a connection.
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
    redirect: Option<(u64, PushSender)>,
}

/// Selects the keys that are tracked.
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
    pub(crate) async fn run_tracking(
        &mut self,
        words: &[&[u8]],
    ) -> Result<RespReply, RedisCallError> {
        let redirect: RespReply = match &self.tracking {
            Some(it) => it.options.redirect.as_ref().map_or(0, |it| it.0).into(),
            None => RespReply::Integer(-1),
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
                return Ok(RespReply::fields([
                    ("flags", RespReply::Set(flags)),
                    ("redirect", redirect),
                    ("prefixes", RespReply::array(prefixes.map(RespReply::bulk))),
                ]));
            }
            (name, _) => return Err(arity_error(&format!("client|{name}")).into()),
        }
        Ok(RespReply::ok())
    }

    fn tracking_options(&self, words: &[&[u8]]) -> Result<TrackingOptions, RedisErrorText> {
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

    async fn start_tracking(&mut self, mut options: TrackingOptions) -> Result<(), RedisErrorText> {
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

    fn except(&mut self, answer: &[u8]) -> Result<(), RedisErrorText> {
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
    pub(crate) fn track(&mut self, command: &RedisCommandSpec, words: &[&[u8]]) {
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

    /// Waits until this node's clients are notified of the connection's writes to some partitions.
    pub(crate) async fn await_invalidations(&mut self, written: Vec<StorePartitionId>) {
        let store = self.store();
        let Some(tracker) = store.observers.tracker.with(|it| it.upgrade()) else { return };
        let waits: Vec<_> =
            written.into_iter().map(|it| tracker.catch_up(&store.backend, it)).collect();
        join_all(waits).await;
    }

    /// Passes on an invalidation of some keys, or of all.
    pub(crate) fn invalidate(&mut self, keys: Option<Vec<Binary>>) {
        let Some(tracking) = &self.tracking else { return };
        let is_resp3 = self.protocol == RespVersion::Resp3;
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
        let keys =
            keys.map_or(RespReply::Null, |it| RespReply::array(it.into_iter().map(|it| it.0)));
        if self.protocol == RespVersion::Resp3 {
            self.send_push(vec!["invalidate".into(), keys]);
        } else if self.is_subscribed() {
            self.send_push(vec!["message".into(), "__redis__:invalidate".into(), keys]);
        }
    }
}

impl ClientTracking {
    fn flags(&self) -> Vec<RespReply> {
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
    fn choose(&mut self, mode: TrackingMode) -> Result<(), RedisErrorText> {
        match std::mem::replace(&mut self.mode, mode) {
            old if old == TrackingMode::Reads || old == mode => Ok(()),
            old if old == TrackingMode::Broadcast || mode == TrackingMode::Broadcast => {
                Err("ERR OPTIN and OPTOUT are not compatible with BCAST".into())
            }
            _ => Err("ERR You can't specify both OPTIN mode and OPTOUT mode".into()),
        }
    }

    /// Checks the options against those that the connection has, and adds their prefixes.
    fn follow(&mut self, old: Option<&Self>) -> Result<(), RedisErrorText> {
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

// Tracker: what the clients of one node may have cached of one store. It follows the changed keys of each partition.
// When it may have missed one, all its clients get a full invalidation.

/// Most bytes of the keys that a tracker remembers. Above it, keys are invalidated to make room.
const TRACKED_BYTES_MAX: usize = 64 << 20;

/// The default of `tracking-table-max-keys`. Source: Redis.
const READS_MAX_DEFAULT: u64 = 1_000_000;

/// Overhead of a tracked key besides its name, in bytes.
const KEY_BYTES: usize = 80;

/// Longest time that the reply of a write waits for its invalidations.
const CATCH_UP_MAX: Duration = Duration::from_millis(900);

/// The tracker of a store. Its tasks end with it.
pub(crate) struct InvalidationTracker {
    pub(crate) caches: Arc<Shared<ClientCaches>>,
    /// For each partition, the last invalidation that was delivered. None while it is not followed.
    positions: Vec<watch::Receiver<Option<u64>>>,
}

/// The caches of the clients, by their ids.
#[derive(Default)]
pub(crate) struct ClientCaches {
    clients: BTreeMap<u64, ClientCache>,
    /// Each key that was read, with its reader.
    reads: BTreeSet<(Binary, u64)>,
    bytes: usize,
    /// The limit set by `CONFIG SET`.
    reads_max: Option<u64>,
    /// The position at which eviction resumes, so that it goes round robin.
    evicted: (Binary, u64),
}

struct ClientCache {
    inbox: PushSender,
    /// The client is notified of all keys with one of these prefixes, whether it has read them or not.
    prefixes: Vec<Vec<u8>>,
}

/// The task that follows one partition.
struct InvalidationFeed {
    backend: Arc<StoreBackend>,
    partition: StorePartitionId,
    caches: Arc<Shared<ClientCaches>>,
    position: watch::Sender<Option<u64>>,
}

impl InvalidationTracker {
    /// The tracker of a store, once it follows all partitions. None if that takes too long.
    pub(crate) async fn of(store: &OpenStore) -> Option<Arc<Self>> {
        let tracker = store.observers.tracker.with(|known| {
            let tracker = known.upgrade().unwrap_or_else(|| Arc::new(Self::start(store)));
            *known = Arc::downgrade(&tracker);
            tracker
        });
        let positions = tracker.positions.clone();
        let ready = async move {
            for mut position in positions {
                position.wait_for(Option::is_some).await.ok()?;
            }
            Some(tracker)
        };
        timeout(DEADLINE, ready).await.ok()?
    }

    fn start(store: &OpenStore) -> Self {
        let mut tracker =
            Self { caches: Arc::clone(&store.observers.caches), positions: Vec::new() };
        for partition in store.first.siblings() {
            let (position, receiver) = watch::channel(None);
            let (backend, caches) = (Arc::clone(&store.backend), Arc::clone(&tracker.caches));
            store.backend.spawn(
                "redis.trackers",
                InvalidationFeed { backend, partition, caches, position }.run(),
            );
            tracker.positions.push(receiver);
        }
        tracker
    }

    /// Delivers what a partition has invalidated so far, so that a client does not find in its cache what it has overwritten.
    async fn catch_up(&self, backend: &StoreBackend, partition: StorePartitionId) {
        let mut position = self.positions[usize::from(partition.number)].clone();
        let delivered = async move {
            let last = backend.read_observers(partition).await.ok()?.tracking?.last;
            position.wait_for(|it| it.is_none_or(|it| it >= last)).await.ok().and_then(|it| *it)
        };
        if !matches!(timeout(CATCH_UP_MAX, delivered).await, Ok(Some(_))) {
            self.caches.with(ClientCaches::invalidate_all);
        }
    }
}

impl InvalidationFeed {
    async fn run(self) {
        loop {
            tokio::select! {
                biased;
                () = self.position.closed() => return,
                _ = self.follow() => {}
            }
            self.position.send_replace(None);
            self.caches.with(ClientCaches::invalidate_all);
            sleep(SWEEP_PERIOD).await;
        }
    }

    /// Delivers invalidations until one may have been missed.
    async fn follow(&self) -> Option<Infallible> {
        let mut events = self.backend.follow::<Invalidations>(self.partition.durable())?;
        let StreamReaderEvent::Begin(_) = timeout(DEADLINE, events.recv()).await.ok()?? else {
            return None;
        };
        let lease = self.renew().await?;
        // Clients have gone on reading while the partition was not followed.
        self.caches.with(ClientCaches::invalidate_all);
        self.position.send_replace(Some(lease.last));
        tokio::select! {
            biased;
            ended = self.keep(lease) => ended,
            ended = self.deliver(events, lease.last) => ended,
        }
    }

    async fn renew(&self) -> Option<TrackingLease> {
        self.backend.observe(self.partition, ObserveKeys::Track).await.ok()?.tracking
    }

    /// Renews a lease until the partition has lost it, or its stream has another leader.
    async fn keep(&self, lease: TrackingLease) -> Option<Infallible> {
        let (mut renewed_at, mut first_session) = (Instant::now(), None);
        let stream = address::<StorePartition>(&self.partition.durable());
        loop {
            let session = self.backend.gateway.client.follower().session(&stream);
            if session.is_some_and(|it| it != *first_session.get_or_insert(it)) {
                return None;
            }
            sleep(SWEEP_PERIOD).await;
            if self.partition.is_volatile || renewed_at.elapsed() > LISTENER_TTL / 4 {
                renewed_at = Instant::now();
                self.renew().await.filter(|it| it.id == lease.id)?;
            }
        }
    }

    async fn deliver(
        &self,
        mut events: mpsc::Receiver<StreamReaderEvent>,
        known: u64,
    ) -> Option<Infallible> {
        while let StreamReaderEvent::Item(_, bytes) = events.recv().await? {
            let Invalidated { number, keys } = Invalidated::decode(&bytes).ok()?;
            self.caches.with(|caches| match keys {
                Some(keys) => caches.invalidate(&keys),
                None => caches.invalidate_all(),
            });
            self.position.send_replace(Some(number.max(known)));
        }
        None
    }
}

impl ClientCaches {
    pub(crate) fn report(&self, info: &mut InfoReply) {
        let mut keys: Vec<_> = self.reads.iter().map(|it| &it.0).collect();
        keys.dedup();
        let prefixes: BTreeSet<_> = self.clients.values().flat_map(|it| &it.prefixes).collect();
        let totals = [
            ("tracking_total_keys", keys.len()),
            ("tracking_total_items", self.reads.len()),
            ("tracking_total_prefixes", prefixes.len()),
        ];
        info.add("Stats", totals);
        info.add("Clients", [("tracking_clients", self.clients.len())]);
    }

    /// `tracking-table-max-keys`, where a key counts once for each reader. 0 leaves only the limit of bytes.
    pub(crate) fn reads_max(&self) -> u64 {
        self.reads_max.unwrap_or(READS_MAX_DEFAULT)
    }

    pub(crate) fn set_reads_max(&mut self, count: u64) {
        self.reads_max = Some(count);
        self.make_room();
    }

    /// Adds a client, or changes its prefixes.
    pub(crate) fn join(&mut self, client: u64, inbox: PushSender, prefixes: Vec<Vec<u8>>) {
        self.clients.insert(client, ClientCache { inbox, prefixes });
    }

    /// Removes a client. Its reads go when their keys change, when room is needed, or with the last client.
    pub(crate) fn leave(&mut self, client: u64) {
        self.clients.remove(&client);
        if self.clients.is_empty() {
            self.invalidate_all();
        }
    }

    /// Remembers keys before a client reads them.
    fn remember(&mut self, client: u64, keys: Vec<Binary>) {
        for key in keys {
            let bytes = key.0.len() + KEY_BYTES;
            if self.reads.insert((key, client)) {
                self.bytes += bytes;
            }
        }
        self.make_room();
    }

    fn make_room(&mut self) {
        while self.bytes > TRACKED_BYTES_MAX
            || (1..self.reads.len() as u64).contains(&self.reads_max())
        {
            let next = self.reads.range(&self.evicted..).next().or(self.reads.first());
            let read = next.expect("only reads take bytes").clone();
            self.reads.remove(&read);
            self.evicted = (read.0.clone(), read.1 + 1);
            self.forget(read);
        }
    }

    /// A client keeps the keys that it has changed itself: it may have read them again since.
    fn invalidate(&mut self, keys: &[(Binary, u64)]) {
        for (key, writer) in keys {
            let readers = (key.clone(), 0)..=(key.clone(), u64::MAX);
            let reads: Vec<_> = self.reads.extract_if(readers, |it| it.1 != *writer).collect();
            for read in reads {
                self.forget(read);
            }
        }
        for (client, cache) in &self.clients {
            for prefix in &cache.prefixes {
                let matching =
                    keys.iter().filter(|it| it.1 != *client && it.0.0.starts_with(prefix));
                let matching: Vec<_> = matching.map(|it| it.0.clone()).collect();
                if !matching.is_empty() {
                    cache.send(Some(matching));
                }
            }
        }
    }

    /// Invalidates a read that has been taken out.
    fn forget(&mut self, (key, client): (Binary, u64)) {
        self.bytes -= key.0.len() + KEY_BYTES;
        if let Some(cache) = self.clients.get(&client).filter(|it| it.prefixes.is_empty()) {
            cache.send(Some(vec![key]));
        }
    }

    fn invalidate_all(&mut self) {
        (self.reads, self.bytes) = Default::default();
        for cache in self.clients.values() {
            cache.send(None);
        }
    }
}

impl ClientCache {
    /// A connection that has ended needs no invalidation.
    fn send(&self, keys: Option<Vec<Binary>>) {
        drop(self.inbox.send(SubscriberPush::Invalidate(keys)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_that_make_room_are_invalidated() {
        let (mut caches, (inbox, mut pushes)) =
            (ClientCaches::default(), mpsc::unbounded_channel());
        let key = |byte: u8| Binary(vec![byte; TRACKED_BYTES_MAX / 3]);
        caches.join(1, inbox, Vec::new());
        caches.remember(1, [1, 2, 2].map(key).into());
        assert!(pushes.is_empty());
        caches.remember(1, vec![key(3)]);
        assert!(
            matches!(pushes.try_recv(), Ok(SubscriberPush::Invalidate(Some(it))) if it == [key(1)])
        );
        assert!(pushes.is_empty());
    }
}

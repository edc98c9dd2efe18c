//! Tracker: what the clients of one node may have cached of one store. It follows the changed keys of each partition. When
//! it may have missed one, all its clients are told to forget all.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use entity::Data;
use runtime::follow::Event;
use stores::stores::Invalidations;
use stores::stores::api::{
    Binary, Invalidated, LISTENER_TTL, ObserveKeys, PartitionId, TrackingLease,
};
use stores::stores::commands::info::Info;
use tasks::Shared;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, timeout};

use crate::hub::{Inbox, SubscriberPush};
use crate::observer::SWEEP_PERIOD;
use crate::store::{DEADLINE, OpenStore, StoreBackend, address_of};

/// Most bytes of the keys that a tracker remembers. Above it, keys are invalidated to make room.
const TRACKED_BYTES_MAX: usize = 64 << 20;

/// The default of `tracking-table-max-keys`. Source: Redis.
const READS_MAX_DEFAULT: u64 = 1_000_000;

/// What a remembered key takes besides its name, in bytes.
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
    /// What `CONFIG SET` has said.
    reads_max: Option<u64>,
    /// Where the next read that makes room is looked for, so that all take turns.
    evicted: (Binary, u64),
}

struct ClientCache {
    inbox: Inbox,
    /// It hears of all keys with one of these, whether it has read them or not.
    prefixes: Vec<Vec<u8>>,
}

/// The task that follows one partition.
struct InvalidationFeed {
    backend: Arc<StoreBackend>,
    partition: PartitionId,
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
    pub(crate) async fn catch_up(&self, backend: &StoreBackend, partition: PartitionId) {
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
        let Event::Begin(_) = timeout(DEADLINE, events.recv()).await.ok()?? else { return None };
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
        let stream = address_of(self.partition.durable());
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

    async fn deliver(&self, mut events: mpsc::Receiver<Event>, known: u64) -> Option<Infallible> {
        while let Event::Item(_, bytes) = events.recv().await? {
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
    pub(crate) fn report(&self, info: &mut Info) {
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
    pub(crate) fn join(&mut self, client: u64, inbox: Inbox, prefixes: Vec<Vec<u8>>) {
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
    pub(crate) fn remember(&mut self, client: u64, keys: Vec<Binary>) {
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

//! `Ledger` port on top of `FoundationDB`. One task writes and one reads, each with one transaction at a time for all that
//! waits: several commits in flight would conflict on the fence.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::ledger::{Completion, FetchResult, Ledger};
use cluster::record::{Fence, Record};
use cluster::slots::ShardId;
use entity::transaction::{self, Range, Read, RowRequest, RowSource as _};
use tasks::{NodeContext, Offload, Shared};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::task::JoinHandle;

use crate::cache::FdbRowCache;
use crate::commit::BATCH_BYTES;
use crate::reads::{self, FdbReadJob, FetchReceiver, PendingFetch};
use crate::store::Fdb;

/// Interval at which [`FdbLedger::with_heartbeat`] reads the fence.
const HEARTBEAT: Duration = Duration::from_secs(1);

/// Most rows that are fetched for one hint.
const PREFETCHED_MAX: usize = 2_048;

/// Ledger of a shard on its leader, or on a node that is about to claim it. Its tasks end when it is dropped.
pub struct FdbLedger {
    rows: CachedRows,
    /// Bounded by the executor's records in flight.
    orders: mpsc::UnboundedSender<FdbWriteRequest>,
    tasks: Vec<JoinHandle<()>>,
}

/// The committed rows that a ledger has in memory. Clones share state.
#[derive(Clone)]
struct CachedRows {
    shard: Arc<FdbShard>,
    /// Bounded by the executor's queue. Each has the activation that has asked.
    jobs: mpsc::UnboundedSender<(u64, FdbReadJob)>,
    /// Whether a read waits for the rows that are not.
    waits: bool,
}

enum FdbWriteRequest {
    Claim,
    Commit(Record),
}

/// What a ledger shares with its tasks.
pub(crate) struct FdbShard {
    pub(crate) fdb: Fdb,
    pub(crate) id: ShardId,
    pub(crate) state: Shared<FdbShardState>,
    news: Arc<Notify>,
}

#[derive(Default)]
pub(crate) struct FdbShardState {
    /// The activation, and its last record that has committed.
    pub(crate) fence: Fence,
    pub(crate) cache: FdbRowCache,
    /// The records that have committed since a round of reads began, while there is one: its pages may lack them.
    pub(crate) missed: Option<Vec<Record>>,
    completions: VecDeque<Completion>,
    /// The share of this cache in [`crate::health::Health::cache_bytes`].
    counted_bytes: usize,
}

impl FdbLedger {
    /// The ledger of a shard. Nothing is asked of the database before the claim.
    pub fn new(fdb: Fdb, id: ShardId, context: &NodeContext) -> Self {
        fdb.note(|it| it.ledgers += 1);
        let shard = Arc::new(FdbShard { fdb, id, state: Shared::default(), news: Arc::default() });
        let ((orders, ordered), (jobs, asked)) =
            (mpsc::unbounded_channel(), mpsc::unbounded_channel());
        let tasks = vec![
            context.spawn(write(Arc::clone(&shard), ordered, context.seed())),
            context.spawn(reads::run(Arc::clone(&shard), asked)),
        ];
        Self { rows: CachedRows { shard, jobs, waits: false }, orders, tasks }
    }

    /// Has an idle activation end too when another has begun. A deposed leader can claim the shard after its successor has,
    /// and the wake-ups that it stores then would wait for the next request.
    #[must_use]
    pub fn with_heartbeat(mut self, context: &NodeContext) -> Self {
        let (CachedRows { shard, jobs, .. }, clock) = (self.rows.clone(), context.clone());
        self.tasks.push(context.spawn(async move {
            loop {
                clock.sleep(HEARTBEAT).await;
                let activation = shard.state.with(|it| it.fence.activation);
                if activation > 0 && jobs.send((activation, FdbReadJob::Heartbeat)).is_err() {
                    return;
                }
            }
        }));
        self
    }

    /// Notified when a completion may be ready.
    pub fn news(&self) -> Arc<Notify> {
        Arc::clone(&self.rows.shard.news)
    }

    /// Its committed rows, for other threads. In a pool a read waits for the database, because a handler that starts again
    /// after each miss takes quadratic time.
    pub fn rows(&self, threads: &Offload) -> impl transaction::RowSource + Send + Sync + use<> {
        CachedRows { waits: threads.is_pool(), ..self.rows.clone() }
    }

    fn order(&self, order: FdbWriteRequest) {
        if self.orders.send(order).is_err() {
            self.rows.shard.complete([Completion::Unreadable]);
        }
    }
}

impl CachedRows {
    /// None if it may not wait, or the activation has ended.
    fn wait_for(&self, want: impl FnOnce() -> RowRequest) -> Option<FetchResult> {
        let (sender, fetched) = self.waits.then(oneshot::channel)?;
        self.ask(FdbReadJob::Fetch(PendingFetch::new(FetchReceiver::Thread(sender), want())));
        fetched.blocking_recv().ok()
    }

    fn ask(&self, job: FdbReadJob) {
        let activation = self.shard.state.with(|it| it.fence.activation);
        if self.jobs.send((activation, job)).is_err() {
            self.shard.complete([Completion::Unreadable]);
        }
    }
}

impl transaction::RowSource for CachedRows {
    fn get(&self, key: &[u8]) -> Read<Option<Bytes>> {
        let cached = self.shard.state.with(|it| it.cache.get(key));
        if cached == Read::Miss
            && let Some(FetchResult::Row(row)) = self.wait_for(|| RowRequest::Row(key.into()))
        {
            return Read::Ready(row);
        }
        cached
    }

    fn scan(&self, range: &Range) -> Read<Vec<(Bytes, Bytes)>> {
        let cached = self.shard.state.with(|it| it.cache.scan(range));
        if cached == Read::Miss
            && let Some(FetchResult::Rows(rows)) = self.wait_for(|| RowRequest::Rows(range.clone()))
        {
            return Read::Ready(rows);
        }
        cached
    }

    fn prefetch(&self, keys: &mut dyn Iterator<Item = Vec<u8>>) {
        let is_missing =
            |key: &Vec<u8>| self.shard.state.with(|it| it.cache.get(key)) == Read::Miss;
        for key in keys.filter(is_missing).take(PREFETCHED_MAX) {
            self.ask(FdbReadJob::Fetch(PendingFetch::new(
                FetchReceiver::Cache,
                RowRequest::Row(key),
            )));
        }
    }
}

impl FdbShard {
    /// Hands completions to the executor, and keeps the cache within its share of the budget.
    pub(crate) fn complete(&self, completions: impl IntoIterator<Item = Completion>) {
        self.state.with(|state| {
            state.completions.extend(completions);
            state.cache.trim(self.fdb.cache_bytes_max() / self.fdb.note(|it| it.ledgers).max(1));
            let before = std::mem::replace(&mut state.counted_bytes, state.cache.bytes());
            self.fdb.note(|it| it.cache_bytes = it.cache_bytes + state.counted_bytes - before);
        });
        self.news.notify_one();
    }

    async fn claim(&self, token: u64) {
        let claimed = self.fdb.claim(self.id, token).await;
        self.complete([claimed.map_or(Completion::NotClaimed, |at| {
            let activation = at.fence.activation;
            self.state.with(|it| (it.fence, it.cache) = (at.fence, FdbRowCache::default()));
            Completion::Claimed { activation, time: at.time }
        })]);
    }

    async fn commit(&self, records: Vec<Record>) {
        let ends = self.fdb.commit(self.id, &records).await;
        self.state.with(|state| {
            for (record, end) in records.into_iter().zip(&ends) {
                if matches!(end, Completion::Committed { .. }) {
                    state.fence = state.fence.max(record.fence);
                    state.cache.apply(&record);
                    state.missed.as_mut().map_or_default(|it| it.push(record));
                }
            }
        });
        self.complete(ends);
    }
}

impl Drop for FdbShard {
    fn drop(&mut self) {
        let bytes = self.state.with(|it| it.counted_bytes);
        self.fdb.note(|it| (it.ledgers, it.cache_bytes) = (it.ledgers - 1, it.cache_bytes - bytes));
    }
}

async fn write(
    shard: Arc<FdbShard>,
    mut orders: mpsc::UnboundedReceiver<FdbWriteRequest>,
    mut token: u64,
) {
    let mut next = orders.recv().await;
    while let Some(order) = next.take() {
        if let FdbWriteRequest::Commit(first) = order {
            let (mut bytes, mut records) = (first.bytes(), vec![first]);
            while next.is_none() {
                match orders.try_recv() {
                    Ok(FdbWriteRequest::Commit(record))
                        if bytes + record.bytes() <= BATCH_BYTES =>
                    {
                        bytes += record.bytes();
                        records.push(record);
                    }
                    Ok(other) => next = Some(other),
                    Err(_) => break,
                }
            }
            shard.commit(records).await;
        } else {
            token = token.wrapping_add(1);
            shard.claim(token).await;
        }
        if next.is_none() {
            next = orders.recv().await;
        }
    }
}

impl Ledger for FdbLedger {
    fn claim(&mut self) {
        self.order(FdbWriteRequest::Claim);
    }

    fn commit(&mut self, record: Record) {
        self.order(FdbWriteRequest::Commit(record));
    }

    fn barrier(&mut self, ticket: u64) {
        self.rows.ask(FdbReadJob::Barrier(ticket));
    }

    fn get(&self, key: &[u8]) -> Read<Option<Bytes>> {
        self.rows.get(key)
    }

    fn scan(&self, range: &Range) -> Read<Vec<(Bytes, Bytes)>> {
        self.rows.scan(range)
    }

    fn fetch(&mut self, ticket: u64, want: RowRequest) {
        self.rows.ask(FdbReadJob::Fetch(PendingFetch::new(FetchReceiver::Executor(ticket), want)));
    }

    fn prefetch(&self, keys: &mut dyn Iterator<Item = Bytes>) {
        self.rows.prefetch(&mut keys.map(Vec::from));
    }

    fn poll(&mut self) -> Option<Completion> {
        self.rows.shard.state.with(|it| it.completions.pop_front())
    }
}

impl Drop for FdbLedger {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

//! `Ledger` port on top of `FoundationDB`. One task writes and one reads, each with one transaction at a time for all that
//! waits: several commits in flight would conflict on the fence.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::ledger::{FetchResult, Ledger, LedgerCompletion};
use cluster::record::{Fence, Record};
use cluster::slots::ShardId;
use entity::transaction::{self, Range, RowReadResult, RowRequest, RowSource as _, ScanOrder};
use futures::future::{try_join, try_join_all};
use tasks::{BlockingPool, NodeContext, Shared};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::task::JoinHandle;

use crate::cache::FdbRowCache;
use crate::commit::BATCH_BYTES;
use crate::port::{FdbErrorCode, FdbRangePage, FdbRow, ReadIsolation};
use crate::store::{END, Fdb, PAGE_BYTES, read_head, read_rows, rest};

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
    /// Bounded by the executor's queue. Each job carries the activation that requested it.
    jobs: mpsc::UnboundedSender<(u64, FdbReadJob)>,
    /// Whether a read waits for rows that are not cached.
    waits: bool,
}

enum FdbWriteRequest {
    Claim,
    Commit(Record),
}

/// State shared by a ledger and its tasks.
pub(crate) struct FdbShard {
    pub(crate) fdb: Fdb,
    pub(crate) id: ShardId,
    pub(crate) state: Shared<FdbShardState>,
    notifier: Arc<Notify>,
}

#[derive(Default)]
pub(crate) struct FdbShardState {
    /// The activation, and its last record that has committed.
    pub(crate) fence: Fence,
    pub(crate) cache: FdbRowCache,
    /// The records that have committed since a round of reads began, while there is one: its pages may lack them.
    pub(crate) missed: Option<Vec<Record>>,
    completions: VecDeque<LedgerCompletion>,
    /// The share of this cache in [`crate::store::FdbHealth::cache_bytes`].
    counted_bytes: usize,
}

impl FdbLedger {
    /// The ledger of a shard. It does not contact the database before the claim.
    pub fn new(fdb: Fdb, id: ShardId, context: &NodeContext) -> Self {
        fdb.note(|it| it.ledgers += 1);
        let shard =
            Arc::new(FdbShard { fdb, id, state: Shared::default(), notifier: Arc::default() });
        let ((orders, ordered), (jobs, asked)) =
            (mpsc::unbounded_channel(), mpsc::unbounded_channel());
        let tasks = vec![
            context.spawn(write(Arc::clone(&shard), ordered, context.seed())),
            context.spawn(run(Arc::clone(&shard), asked)),
        ];
        Self { rows: CachedRows { shard, jobs, waits: false }, orders, tasks }
    }

    /// Ends an idle activation too when another has begun. A deposed leader can claim the shard after its successor
    /// has, and the wake-ups that it stores then would wait for the next request.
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
    pub fn notifier(&self) -> Arc<Notify> {
        Arc::clone(&self.rows.shard.notifier)
    }

    /// Its committed rows, for other threads. In a pool a read waits for the database, because a handler that starts again
    /// after each miss takes quadratic time.
    pub fn rows(
        &self,
        threads: &BlockingPool,
    ) -> impl transaction::RowSource + Send + Sync + use<> {
        CachedRows { waits: threads.is_pool(), ..self.rows.clone() }
    }

    fn order(&self, order: FdbWriteRequest) {
        if self.orders.send(order).is_err() {
            self.rows.shard.complete([LedgerCompletion::Unreadable]);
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
            self.shard.complete([LedgerCompletion::Unreadable]);
        }
    }
}

impl transaction::RowSource for CachedRows {
    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        let cached = self.shard.state.with(|it| it.cache.get(key));
        if cached == RowReadResult::Miss
            && let Some(FetchResult::Row(row)) = self.wait_for(|| RowRequest::Row(key.into()))
        {
            return RowReadResult::Ready(row);
        }
        cached
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        let cached = self.shard.state.with(|it| it.cache.scan(range));
        if cached == RowReadResult::Miss
            && let Some(FetchResult::Rows(rows)) = self.wait_for(|| RowRequest::Rows(range.clone()))
        {
            return RowReadResult::Ready(rows);
        }
        cached
    }

    fn prefetch(&self, keys: &mut dyn Iterator<Item = Vec<u8>>) {
        let is_missing =
            |key: &Vec<u8>| self.shard.state.with(|it| it.cache.get(key)) == RowReadResult::Miss;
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
    fn complete(&self, completions: impl IntoIterator<Item = LedgerCompletion>) {
        self.state.with(|state| {
            state.completions.extend(completions);
            state.cache.trim(self.fdb.cache_bytes_max() / self.fdb.note(|it| it.ledgers).max(1));
            let before = std::mem::replace(&mut state.counted_bytes, state.cache.bytes());
            self.fdb.note(|it| it.cache_bytes = it.cache_bytes + state.counted_bytes - before);
        });
        self.notifier.notify_one();
    }

    async fn claim(&self, token: u64) {
        let claimed = self.fdb.claim(self.id, token).await;
        self.complete([claimed.map_or(LedgerCompletion::NotClaimed, |at| {
            let activation = at.fence.activation;
            self.state.with(|it| (it.fence, it.cache) = (at.fence, FdbRowCache::default()));
            LedgerCompletion::Claimed { activation, time: at.time }
        })]);
    }

    async fn commit(&self, records: Vec<Record>) {
        let ends = self.fdb.commit(self.id, &records).await;
        self.state.with(|state| {
            for (record, end) in records.into_iter().zip(&ends) {
                if matches!(end, LedgerCompletion::Committed { .. }) {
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

    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        self.rows.get(key)
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        self.rows.scan(range)
    }

    fn fetch(&mut self, ticket: u64, want: RowRequest) {
        self.rows.ask(FdbReadJob::Fetch(PendingFetch::new(FetchReceiver::Executor(ticket), want)));
    }

    fn prefetch(&self, keys: &mut dyn Iterator<Item = Bytes>) {
        self.rows.prefetch(&mut keys.map(Vec::from));
    }

    fn poll(&mut self) -> Option<LedgerCompletion> {
        self.rows.shard.state.with(|it| it.completions.pop_front())
    }
}

impl Drop for FdbLedger {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

// Fetches and barriers of a ledger. A round is one transaction, which reads the fence and one page for each fetch.
//
// A long range takes several rounds, at several versions. That does no harm: all that commits meanwhile is in the executor's
// overlay.

/// Most jobs of a round. After an error the next one has half as many: it may have been too slow.
const ROUND_JOBS_MAX: usize = 256;

/// Rows and bytes that are read ahead after a requested row. Those of an entity follow its head, so most entities are
/// read whole.
const READ_AHEAD: (usize, usize) = (32, 16 << 10);

/// The read-ahead of a prefetch. Prefetches come by the thousand, and must not evict each other.
const HINT_AHEAD: (usize, usize) = (4, 1 << 10);

/// Factor by which a range is read ahead: its reader often comes back for more.
const RANGE_AHEAD: usize = 4;

pub(crate) enum FdbReadJob {
    Barrier(u64),
    /// A barrier that completes only when it fails.
    Heartbeat,
    Fetch(PendingFetch),
}

/// The receiver of fetched rows.
pub(crate) enum FetchReceiver {
    Cache,
    /// The executor, under this ticket.
    Executor(u64),
    Thread(oneshot::Sender<FetchResult>),
}

impl FetchReceiver {
    fn give(self, rows: FetchResult) -> Option<LedgerCompletion> {
        match self {
            Self::Cache => {}
            Self::Executor(ticket) => return Some(LedgerCompletion::Fetched { ticket, rows }),
            Self::Thread(sender) => drop(sender.send(rows)),
        }
        None
    }
}

pub(crate) struct PendingFetch {
    reader: FetchReceiver,
    /// The key, if one row is wanted.
    key: Option<Vec<u8>>,
    /// The range still to be read.
    rest: Range,
    rows: Vec<FdbRow>,
}

impl PendingFetch {
    pub(crate) fn new(reader: FetchReceiver, want: RowRequest) -> Self {
        let (key, rest) = match want {
            RowRequest::Row(key) => (
                Some(key.clone()),
                Range { from: key, to: END.to_vec(), order: ScanOrder::Up, limit: 1 },
            ),
            RowRequest::Rows(range) => (None, range),
        };
        Self { reader, key, rest, rows: Vec::new() }
    }

    /// Adds a page. Returns whether it was the last.
    fn take(&mut self, mut page: FdbRangePage, state: &mut FdbShardState) -> bool {
        page.has_more &= !probe::mutant!(ShortPageEndsRange);
        let (Range { from, to, order, limit }, unread) = (&self.rest, rest(&self.rest, &page.rows));
        match (page.has_more, order) {
            (false, _) => state.cache.fill(from, to, &page.rows),
            (true, ScanOrder::Up) => state.cache.fill(from, &unread.from, &page.rows),
            (true, ScanOrder::Down) => state.cache.fill(&unread.to, to, &page.rows),
        }
        self.rows.extend(page.rows.into_iter().take(*limit));
        self.rest = unread;
        !page.has_more || self.rest.limit == 0
    }

    fn end(self) -> Option<LedgerCompletion> {
        let rows = match self.key {
            Some(key) => {
                FetchResult::Row(self.rows.into_iter().find(|it| it.0 == key).map(|it| it.1))
            }
            None => FetchResult::Rows(self.rows),
        };
        self.reader.give(rows)
    }
}

/// Serves read jobs, each tagged with the activation that requested it.
pub(crate) async fn run(
    shard: Arc<FdbShard>,
    mut jobs: mpsc::UnboundedReceiver<(u64, FdbReadJob)>,
) {
    let (mut waiting, mut width, mut retry, mut last) =
        (VecDeque::new(), ROUND_JOBS_MAX, None, None);
    loop {
        if waiting.is_empty() {
            let Some(job) = jobs.recv().await else { return };
            waiting.push_back(job);
        }
        waiting.extend(std::iter::from_fn(|| jobs.try_recv().ok()));
        let round = begin(&shard, &mut waiting, width);
        if round.is_empty() {
            continue;
        }
        let is_barrier = |it: &(u64, FdbReadJob)| !matches!(it.1, FdbReadJob::Fetch(_));
        let read = match last
            .filter(|_| round.iter().all(is_barrier) && probe::mutant!(BarrierVersionOld))
        {
            Some(fence) => Ok((fence, Vec::new())),
            None => read(&shard, &round).await,
        };
        match read {
            Ok((fence, pages)) => {
                (width, retry, last) = (ROUND_JOBS_MAX, None, Some(fence));
                let ends =
                    shard.state.with(|state| end(state, round, (fence, pages), &mut waiting));
                shard.complete(ends);
            }
            Err(error) => {
                shard.state.with(|it| it.missed = None);
                width = round.len().div_ceil(2);
                round.into_iter().rev().for_each(|it| waiting.push_front(it));
                if retry.get_or_insert_with(|| shard.fdb.retry()).pause(error).await.is_err() {
                    tracing::warn!(shard = shard.id.0, %error, "reads given up");
                    (waiting, retry) = (VecDeque::new(), None);
                    shard.complete([LedgerCompletion::Unreadable]);
                }
            }
        }
    }
}

/// Takes the jobs of the next round. Rows that earlier rounds have read ahead are served at once.
fn begin(
    shard: &FdbShard,
    waiting: &mut VecDeque<(u64, FdbReadJob)>,
    width: usize,
) -> Vec<(u64, FdbReadJob)> {
    let (mut round, mut ends) = (Vec::new(), Vec::new());
    shard.state.with(|state| {
        while round.len() < width
            && let Some(job) = waiting.pop_front()
        {
            match job {
                (_, FdbReadJob::Fetch(fetch)) => {
                    match fetch.key.as_ref().map(|it| state.cache.get(it)) {
                        Some(RowReadResult::Ready(row)) => {
                            ends.extend(fetch.reader.give(FetchResult::Row(row)));
                        }
                        Some(RowReadResult::Miss) | None => {
                            round.push((job.0, FdbReadJob::Fetch(fetch)));
                        }
                    }
                }
                (_, FdbReadJob::Barrier(_) | FdbReadJob::Heartbeat) => round.push(job),
            }
        }
        state.missed = (!round.is_empty()).then(Vec::new);
    });
    if !ends.is_empty() {
        shard.complete(ends);
    }
    round
}

/// The fence, and a page for each fetch.
async fn read(
    shard: &FdbShard,
    round: &[(u64, FdbReadJob)],
) -> Result<(Fence, Vec<FdbRangePage>), FdbErrorCode> {
    let committed = shard.state.with(|it| it.fence);
    let (transaction, keys) = (shard.fdb.begin()?, shard.fdb.keys(shard.id));
    let mut ranges = Vec::new();
    for (_, job) in round {
        if let FdbReadJob::Fetch(PendingFetch { reader, key, rest, .. }) = job {
            let (limit, bytes) = match (key, reader) {
                (Some(_), FetchReceiver::Executor(_) | FetchReceiver::Thread(_)) => READ_AHEAD,
                (Some(_), FetchReceiver::Cache) => HINT_AHEAD,
                (None, _) => (rest.limit.saturating_mul(RANGE_AHEAD).max(READ_AHEAD.0), PAGE_BYTES),
            };
            ranges.push((Range { limit, ..rest.clone() }, bytes));
        }
    }
    let pages: Vec<_> =
        ranges.iter().map(|it| read_rows(&*transaction, &keys, &it.0, it.1)).collect();
    let head = read_head(&*transaction, &keys, ReadIsolation::Snapshot);
    let ((head, _), pages) = try_join(head, try_join_all(pages)).await?;
    if head.position.fence < committed {
        tracing::error!(
            shard = shard.id.0,
            "FoundationDB has lost commits: it was restored, or is another one"
        );
        // The default fence matches no activation, so this one ends, and its cache is dropped.
        return Ok((Fence::default(), pages));
    }
    shard.fdb.note(|it| it.pages += pages.len() as u64);
    Ok((head.position.fence, pages))
}

/// Returns the completions of a round. Fetches that need more pages are queued again.
fn end(
    state: &mut FdbShardState,
    round: Vec<(u64, FdbReadJob)>,
    (fence, pages): (Fence, Vec<FdbRangePage>),
    waiting: &mut VecDeque<(u64, FdbReadJob)>,
) -> Vec<LedgerCompletion> {
    let (has_pages, mut pages, mut ends) = (!pages.is_empty(), pages.into_iter(), Vec::new());
    for (activation, job) in round {
        let holds = activation == fence.activation && activation == state.fence.activation;
        match job {
            FdbReadJob::Barrier(ticket) => ends.push(LedgerCompletion::Barrier { ticket, holds }),
            FdbReadJob::Heartbeat => ends.extend((!holds).then_some(LedgerCompletion::Unreadable)),
            FdbReadJob::Fetch(mut fetch) => {
                match pages.next().filter(|_| holds).map(|it| fetch.take(it, state)) {
                    Some(true) => ends.extend(fetch.end()),
                    Some(false) => waiting.push_back((activation, FdbReadJob::Fetch(fetch))),
                    None => ends.push(LedgerCompletion::Unreadable),
                }
            }
        }
    }
    for record in state.missed.take().unwrap_or_default() {
        if has_pages && record.fence > fence && !probe::mutant!(LateFetchCached) {
            state.cache.apply(&record);
        }
    }
    ends
}

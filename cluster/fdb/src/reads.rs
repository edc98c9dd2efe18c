//! Fetches and barriers of a ledger. A round is one transaction, which reads the fence and one page for each fetch.
//!
//! A long range takes several rounds, at several versions. That does no harm: all that commits meanwhile is in the executor's
//! overlay.

use std::collections::VecDeque;
use std::sync::Arc;

use cluster::ledger::{Completion, FetchResult};
use cluster::record::Fence;
use entity::transaction::{Order, Range, Read, RowRequest};
use futures::future::{try_join, try_join_all};
use tokio::sync::{mpsc, oneshot};

use crate::ledger::{FdbShard, FdbShardState};
use crate::port::{Error, Isolation, Page, Row};
use crate::store::{END, PAGE_BYTES, read_head, read_rows, rest};

/// Most jobs of a round. After an error the next one has half as many: it may have been too slow.
const ROUND_JOBS_MAX: usize = 256;

/// Rows and bytes that are read behind a wanted row. Those of an entity follow its head, so most entities come whole.
const READ_AHEAD: (usize, usize) = (32, 16 << 10);

/// Those behind a row that is only hinted at. Hints come by the thousand, and must not evict each other.
const HINT_AHEAD: (usize, usize) = (4, 1 << 10);

/// So many times the wanted rows of a range are read: its reader often comes back for more.
const RANGE_AHEAD: usize = 4;

pub(crate) enum FdbReadJob {
    Barrier(u64),
    /// A barrier that only tells when it fails.
    Heartbeat,
    Fetch(PendingFetch),
}

/// The receiver of fetched rows.
pub(crate) enum FetchReceiver {
    Cache,
    /// Under this ticket.
    Executor(u64),
    Thread(oneshot::Sender<FetchResult>),
}

impl FetchReceiver {
    fn give(self, rows: FetchResult) -> Option<Completion> {
        match self {
            Self::Cache => {}
            Self::Executor(ticket) => return Some(Completion::Fetched { ticket, rows }),
            Self::Thread(sender) => drop(sender.send(rows)),
        }
        None
    }
}

pub(crate) struct PendingFetch {
    reader: FetchReceiver,
    /// The key, if one row is wanted.
    key: Option<Vec<u8>>,
    /// What is still to be read.
    rest: Range,
    rows: Vec<Row>,
}

impl PendingFetch {
    pub(crate) fn new(reader: FetchReceiver, want: RowRequest) -> Self {
        let (key, rest) = match want {
            RowRequest::Row(key) => (
                Some(key.clone()),
                Range { from: key, to: END.to_vec(), order: Order::Up, limit: 1 },
            ),
            RowRequest::Rows(range) => (None, range),
        };
        Self { reader, key, rest, rows: Vec::new() }
    }

    /// Takes a page in, and says whether that was the last.
    fn take(&mut self, mut page: Page, state: &mut FdbShardState) -> bool {
        page.has_more &= !probe::mutant!(ShortPageEndsRange);
        let (Range { from, to, order, limit }, unread) = (&self.rest, rest(&self.rest, &page.rows));
        match (page.has_more, order) {
            (false, _) => state.cache.fill(from, to, &page.rows),
            (true, Order::Up) => state.cache.fill(from, &unread.from, &page.rows),
            (true, Order::Down) => state.cache.fill(&unread.to, to, &page.rows),
        }
        self.rows.extend(page.rows.into_iter().take(*limit));
        self.rest = unread;
        !page.has_more || self.rest.limit == 0
    }

    fn end(self) -> Option<Completion> {
        let rows = match self.key {
            Some(key) => {
                FetchResult::Row(self.rows.into_iter().find(|it| it.0 == key).map(|it| it.1))
            }
            None => FetchResult::Rows(self.rows),
        };
        self.reader.give(rows)
    }
}

/// Serves jobs, each with the activation that has asked.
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
                    shard.complete([Completion::Unreadable]);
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
                        Some(Read::Ready(row)) => {
                            ends.extend(fetch.reader.give(FetchResult::Row(row)));
                        }
                        Some(Read::Miss) | None => round.push((job.0, FdbReadJob::Fetch(fetch))),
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
async fn read(shard: &FdbShard, round: &[(u64, FdbReadJob)]) -> Result<(Fence, Vec<Page>), Error> {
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
    let head = read_head(&*transaction, &keys, Isolation::Snapshot);
    let ((head, _), pages) = try_join(head, try_join_all(pages)).await?;
    if head.position.fence < committed {
        tracing::error!(
            shard = shard.id.0,
            "FoundationDB has lost commits: it was restored, or is another one"
        );
        // No activation holds, so the cache goes with this one.
        return Ok((Fence::default(), pages));
    }
    shard.fdb.note(|it| it.pages += pages.len() as u64);
    Ok((head.position.fence, pages))
}

/// Yields the completions of a round. Fetches that need more pages wait again.
fn end(
    state: &mut FdbShardState,
    round: Vec<(u64, FdbReadJob)>,
    (fence, pages): (Fence, Vec<Page>),
    waiting: &mut VecDeque<(u64, FdbReadJob)>,
) -> Vec<Completion> {
    let (has_pages, mut pages, mut ends) = (!pages.is_empty(), pages.into_iter(), Vec::new());
    for (activation, job) in round {
        let holds = activation == fence.activation && activation == state.fence.activation;
        match job {
            FdbReadJob::Barrier(ticket) => ends.push(Completion::Barrier { ticket, holds }),
            FdbReadJob::Heartbeat => ends.extend((!holds).then_some(Completion::Unreadable)),
            FdbReadJob::Fetch(mut fetch) => {
                match pages.next().filter(|_| holds).map(|it| fetch.take(it, state)) {
                    Some(true) => ends.extend(fetch.end()),
                    Some(false) => waiting.push_back((activation, FdbReadJob::Fetch(fetch))),
                    None => ends.push(Completion::Unreadable),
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

//! `Ledger` port on top of a Raft group.

use std::collections::VecDeque;
use std::iter;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use cluster::ledger::{FetchResult, Ledger, LedgerCompletion};
use cluster::record::{Fence, Record};
use cluster::slots::ShardId;
use entity::limits::RECORD_BYTES_MAX;
use entity::transaction::{Range, RowReadResult, RowRequest, RowSource};
use tokio::sync::{Notify, mpsc};

use crate::group::{LEASE_PAUSE, ProposalOutcome, RaftGroup};
use crate::quorum_reads::QuorumReads;
use tasks::Shared;

/// The log of a group on the node that leads it, or is about to: for the shard of a dedicated group, or for a
/// [`SharedLog`](crate::shared_log::SharedLog), which reads no rows through it.
///
/// It spawns a task of the node that proposes records in order, and ends when the ledger is dropped.
pub struct RaftLedger {
    group: RaftGroup,
    quorum_reads: Option<QuorumReads>,
    records: mpsc::UnboundedSender<Record>,
    completed: Arc<CompletionQueue>,
    activation: u64,
}

/// Completions that the executor has not polled yet.
#[derive(Default)]
pub(crate) struct CompletionQueue {
    completions: Shared<VecDeque<LedgerCompletion>>,
    notifier: Arc<Notify>,
    /// The ledger has been dropped.
    is_over: AtomicBool,
}

/// Delay that simulations inject.
const LATE: Duration = Duration::from_millis(15);

impl CompletionQueue {
    pub(crate) fn push(&self, completion: LedgerCompletion) {
        self.completions.with(|it| it.push_back(completion));
        self.notifier.notify_one();
    }

    /// The next completion. That of a claim sets `current`.
    pub(crate) fn pop(&self, current: &mut u64) -> Option<LedgerCompletion> {
        let completion = self.completions.with(VecDeque::pop_front)?;
        if let LedgerCompletion::Claimed { activation, .. } = completion {
            *current = activation;
        }
        Some(completion)
    }

    pub(crate) fn notifier(&self) -> Arc<Notify> {
        Arc::clone(&self.notifier)
    }

    /// Reads rows on a thread that may wait for a disk.
    pub(crate) fn fetch(
        self: &Arc<Self>,
        of: &RaftGroup,
        shard: ShardId,
        ticket: u64,
        want: RowRequest,
    ) {
        let (group, completed) = (of.clone(), Arc::clone(self));
        of.offload().start(move || {
            let read = match want {
                RowRequest::Row(key) => group.rows(shard).row(&key).map(FetchResult::Row),
                RowRequest::Rows(range) => group.rows(shard).range(&range).map(FetchResult::Rows),
            };
            let read = read.inspect_err(
                |error| tracing::error!(shard = shard.0, %error, "reading rows failed"),
            );
            completed.push(read.map_or(LedgerCompletion::Unreadable, |rows| {
                LedgerCompletion::Fetched { ticket, rows }
            }));
        });
    }
}

impl RaftLedger {
    /// It does not contact the group before the claim. Without `quorum_reads` every barrier takes a round of openraft.
    pub fn new(group: RaftGroup, quorum_reads: Option<QuorumReads>) -> Self {
        let completed = Arc::new(CompletionQueue::default());
        let (records, queue) = mpsc::unbounded_channel();
        group.context().spawn(hand_over(group.clone(), queue, Arc::clone(&completed)));
        Self { group, quorum_reads, records, completed, activation: 0 }
    }

    /// Notified when a completion may be ready.
    pub fn notifier(&self) -> Arc<Notify> {
        self.completed.notifier()
    }

    pub(crate) fn group(&self) -> &RaftGroup {
        &self.group
    }

    fn start(&self, work: impl Future<Output = LedgerCompletion> + Send + 'static) {
        let completed = Arc::clone(&self.completed);
        self.group.context().spawn(async move { completed.push(work.await) });
    }
}

/// A sealed record that is queued for proposal.
type ProposedRecord = (Fence, Bytes);

/// Proposes records in their order. Their number is bounded by the executor's records in flight.
async fn hand_over(
    group: RaftGroup,
    mut queue: mpsc::UnboundedReceiver<Record>,
    completed: Arc<CompletionQueue>,
) {
    let (back, mut returned) = mpsc::unbounded_channel();
    loop {
        tokio::select! {
            biased;
            Some(first) = returned.recv() => {
                group.context().sleep(probe::knob!(LeasePause, LEASE_PAUSE)).await;
                let others = iter::from_fn(|| returned.try_recv().ok());
                let mut again: Vec<ProposedRecord> = iter::once(first).chain(others).collect();
                again.sort();
                for handed in again {
                    propose(&group, handed, &completed, &back).await;
                }
            }
            record = queue.recv() => {
                let Some(record) = record else { return };
                propose(&group, (record.fence, record.encode().into()), &completed, &back).await;
            }
        }
    }
}

/// Proposes a record. It is returned for a retry if the leader has lost contact with its quorum. If a later record is
/// appended meanwhile, the fence refuses that one.
async fn propose(
    group: &RaftGroup,
    (fence, bytes): ProposedRecord,
    completed: &Arc<CompletionQueue>,
    back: &mpsc::UnboundedSender<ProposedRecord>,
) {
    if probe::buggify!(ProposalReturned) {
        return drop(back.send((fence, bytes)));
    }
    if probe::buggify!(ProposalLate) {
        group.context().sleep(LATE).await;
    }
    let (completed, back, again) = (Arc::clone(completed), back.clone(), bytes.clone());
    let guard = ProposalGuard { completed: Arc::clone(&completed), fence: Some(fence) };
    let on_outcome = move |outcome| {
        let completion = match outcome {
            ProposalOutcome::Accepted { .. } => LedgerCompletion::Committed { fence },
            // A record that was refused before the log, or by the fence, has no effect. Nor have later ones: the fence
            // refuses them.
            ProposalOutcome::Refused | ProposalOutcome::Elsewhere => {
                LedgerCompletion::Lost { fence }
            }
            ProposalOutcome::Unknown => LedgerCompletion::Unknown { fence },
            // When the ledger was dropped, there is no executor to take it back.
            ProposalOutcome::NotNow => {
                guard.keep();
                probe::sometimes!(QuorumLost);
                return drop(back.send((fence, again)));
            }
        };
        guard.keep();
        completed.push(completion);
    };
    group.propose(bytes, on_outcome).await;
}

/// Reports the outcome of a record as unknown if its proposal is dropped without one.
struct ProposalGuard {
    completed: Arc<CompletionQueue>,
    fence: Option<Fence>,
}

impl ProposalGuard {
    fn keep(mut self) {
        self.fence = None;
    }
}

impl Drop for ProposalGuard {
    fn drop(&mut self) {
        if let Some(fence) = self.fence {
            self.completed.push(LedgerCompletion::Unknown { fence });
        }
    }
}

impl Ledger for RaftLedger {
    fn claim(&mut self) {
        let (group, completed) = (self.group.clone(), Arc::clone(&self.completed));
        self.start(async move {
            if probe::buggify!(ClaimLate) {
                group.context().sleep(LATE).await;
            }
            match group.claim(|| !completed.is_over.load(Ordering::Relaxed)).await {
                Some((activation, time)) => LedgerCompletion::Claimed { activation, time },
                None => LedgerCompletion::NotClaimed,
            }
        });
    }

    fn commit(&mut self, record: Record) {
        let bytes = record.bytes();
        assert!(bytes <= RECORD_BYTES_MAX, "a record of {bytes} bytes");
        let fence = record.fence;
        if self.records.send(record).is_err() {
            self.completed.push(LedgerCompletion::Unknown { fence });
        }
    }

    fn barrier(&mut self, ticket: u64) {
        let (group, activation) = (self.group.clone(), self.activation);
        let (completed, reads) = (Arc::clone(&self.completed), self.quorum_reads.clone());
        self.start(async move {
            if probe::buggify!(BarrierLate) {
                group.context().sleep(LATE).await;
            }
            if let Some(reads) = reads
                && reads.confirm(&group, activation).await
            {
                return LedgerCompletion::Barrier { ticket, holds: true };
            }
            // This round also lets a deposed leader find out that it is deposed.
            let is_wanted = || !completed.is_over.load(Ordering::Relaxed);
            let holds = Box::pin(group.confirm(activation, is_wanted)).await;
            LedgerCompletion::Barrier { ticket, holds }
        });
    }

    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        self.group.rows(ShardId(self.group.id())).get(key)
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        self.group.rows(ShardId(self.group.id())).scan(range)
    }

    fn fetch(&mut self, ticket: u64, want: RowRequest) {
        self.completed.fetch(&self.group, ShardId(self.group.id()), ticket, want);
    }

    fn poll(&mut self) -> Option<LedgerCompletion> {
        self.completed.pop(&mut self.activation)
    }
}

impl Drop for RaftLedger {
    fn drop(&mut self) {
        self.completed.is_over.store(true, Ordering::Relaxed);
    }
}

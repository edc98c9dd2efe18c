//! `Ledger` port on top of a Raft group.

use std::collections::VecDeque;
use std::iter;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use cluster::ledger::{Completion, Fetched, Ledger};
use cluster::record::{Fence, Record};
use engine::EngineError;
use entity::limits::RECORD_BYTES_MAX;
use entity::transaction::{Range, Read, Want};
use tokio::sync::{Notify, mpsc};

use crate::group::{Group, LEASE_PAUSE, Outcome};
use tasks::Shared;

/// A shard as the node sees it that leads, or means to lead, its group.
///
/// It makes a task of the node that hands records over one after the other, and ends when the ledger
/// is dropped.
pub struct RaftLedger {
    group: Group,
    records: mpsc::UnboundedSender<Record>,
    completed: Arc<CompletionQueue>,
    activation: u64,
}

/// Completions that the executor has not polled yet.
#[derive(Default)]
struct CompletionQueue {
    completions: Shared<VecDeque<Completion>>,
    news: Arc<Notify>,
    /// The ledger has been dropped.
    is_over: AtomicBool,
}

/// Delay that simulations inject.
const LATE: Duration = Duration::from_millis(15);

impl CompletionQueue {
    fn push(&self, completion: Completion) {
        self.completions.with(|it| it.push_back(completion));
        self.news.notify_one();
    }
}

impl RaftLedger {
    /// The shard of `group`. Nothing is asked of the group before the claim.
    pub fn new(group: Group) -> Self {
        let completed = Arc::new(CompletionQueue::default());
        let (records, queue) = mpsc::unbounded_channel();
        group.context().spawn(hand_over(group.clone(), queue, Arc::clone(&completed)));
        Self { group, records, completed, activation: 0 }
    }

    /// Notified when a completion may be ready.
    pub fn news(&self) -> Arc<Notify> {
        Arc::clone(&self.completed.news)
    }

    /// Reads rows on a thread that may wait for a disk.
    fn read(
        &self,
        ticket: u64,
        read: impl FnOnce(&Group) -> Result<Fetched, EngineError> + Send + 'static,
    ) {
        let (group, completed) = (self.group.clone(), Arc::clone(&self.completed));
        self.group.offload().start(move || match read(&group) {
            Ok(rows) => completed.push(Completion::Fetched { ticket, rows }),
            Err(error) => {
                tracing::error!(group = group.id(), %error, "reading rows failed");
                completed.push(Completion::Unreadable);
            }
        });
    }

    fn start(&self, work: impl Future<Output = Completion> + Send + 'static) {
        let completed = Arc::clone(&self.completed);
        self.group.context().spawn(async move { completed.push(work.await) });
    }
}

/// A record on its way.
type Handed = (Fence, Bytes);

/// Proposes records in their order. Their number is bounded by the executor's records in flight.
async fn hand_over(
    group: Group,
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
                let mut again: Vec<Handed> = iter::once(first).chain(others).collect();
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

/// Proposes a record. It comes back if the leader has lost touch with its quorum for now. Should one
/// behind it be taken meanwhile, the fence refuses that one.
async fn propose(
    group: &Group,
    (fence, bytes): Handed,
    completed: &Arc<CompletionQueue>,
    back: &mpsc::UnboundedSender<Handed>,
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
            Outcome::Accepted { .. } => Completion::Committed { fence },
            // What is refused before it enters the log has no effect, nor has what the fence refuses
            // behind it.
            Outcome::Refused | Outcome::Elsewhere => Completion::Lost { fence },
            Outcome::Unknown => Completion::Unknown { fence },
            // When the ledger was dropped, there is no executor to take it back.
            Outcome::NotNow => {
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
            self.completed.push(Completion::Unknown { fence });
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
                Some((activation, time)) => Completion::Claimed { activation, time },
                None => Completion::NotClaimed,
            }
        });
    }

    fn commit(&mut self, record: Record) {
        let bytes = record.bytes();
        assert!(bytes <= RECORD_BYTES_MAX, "a record of {bytes} bytes");
        let fence = record.fence;
        if self.records.send(record).is_err() {
            self.completed.push(Completion::Unknown { fence });
        }
    }

    fn barrier(&mut self, ticket: u64) {
        let (group, activation) = (self.group.clone(), self.activation);
        let completed = Arc::clone(&self.completed);
        self.start(async move {
            if probe::buggify!(BarrierLate) {
                group.context().sleep(LATE).await;
            }
            let is_wanted = || !completed.is_over.load(Ordering::Relaxed);
            let holds = group.confirm(activation, is_wanted).await;
            Completion::Barrier { ticket, holds }
        });
    }

    fn get(&self, key: &[u8]) -> Read<Option<Bytes>> {
        match self.group.engine().get(self.group.id(), key) {
            Ok(_) if probe::buggify!(RowNotHere) => Read::Miss,
            Ok(row) => Read::Ready(row),
            Err(_) => Read::Miss,
        }
    }

    fn scan(&self, range: &Range) -> Read<Vec<(Bytes, Bytes)>> {
        match self.group.engine().scan(self.group.id(), range) {
            Ok(_) if probe::buggify!(RowNotHere) => Read::Miss,
            Ok(rows) => Read::Ready(rows),
            Err(_) => Read::Miss,
        }
    }

    fn fetch(&mut self, ticket: u64, want: Want) {
        self.read(ticket, move |group| match want {
            Want::Row(key) => group.engine().get(group.id(), &key).map(Fetched::Row),
            Want::Rows(range) => group.engine().scan(group.id(), &range).map(Fetched::Rows),
        });
    }

    fn poll(&mut self) -> Option<Completion> {
        let completion = self.completed.completions.with(VecDeque::pop_front)?;
        if let Completion::Claimed { activation, .. } = completion {
            self.activation = activation;
        }
        Some(completion)
    }
}

impl Drop for RaftLedger {
    fn drop(&mut self) {
        self.completed.is_over.store(true, Ordering::Relaxed);
    }
}

//! Coordinator entity: two-phase commit of changes over several partitions.
//!
//! Its state and its messages commit together, and messages are handled exactly once. So a new leader resumes where the old
//! one has died, and no partition keeps its locks for longer than a shard is without a leader.
//!
//! Decisions are forgotten in the order of their ids, each by a wake-up that the one before has set. With a wake-up for each
//! from its end on, a few transactions a second would use up those of the shard.

use std::time::Duration;

use entity::builtin::prelude::*;

use crate::stores::http::change::{AppliedKeyWrites, ConditionalWrites};
use crate::stores::partition::rows::hash;
use crate::stores::slot::StorePartitionId;
use crate::stores::types::{KeyError, TransactionCoordinatorId};

/// How long the decision of a transaction is kept for its client: longer than its `Idempotency-Key`, which lasts a day.
pub const DECISION_TTL: Duration = Duration::from_hours(25);

/// A coordinator; all of it is in its table.
#[data]
#[derive(Default)]
pub struct TransactionCoordinator {}

tables! {
    /// The transactions that run, or have ended lately.
    1: pub Transactions "transactions": Id => TwoPhaseTransaction;
}

/// A transaction.
#[data(json)]
pub struct TwoPhaseTransaction {
    /// Those that take part: at most 128, as each has a condition or a write.
    partitions: Vec<StorePartitionId>,
    votes: u32,
    finished: u32,
    /// The first vote against it.
    refusal: Option<KeyError>,
    applied: AppliedKeyWrites,
}

impl TwoPhaseTransaction {
    /// Whether all of its partitions have voted for it.
    pub fn is_committed(&self) -> bool {
        self.votes as usize == self.partitions.len() && self.refusal.is_none()
    }

    fn has_ended(&self) -> bool {
        self.finished as usize == self.partitions.len()
    }
}

/// The coordinator of a transaction.
pub fn coordinator_of(transaction: Id) -> TransactionCoordinatorId {
    TransactionCoordinatorId(hash(0, &transaction.0.to_le_bytes()).to_le_bytes()[0])
}

/// Begins the two-phase commit of a change of several partitions.
#[data]
pub struct Coordinate {
    pub id: Id,
    /// The share of each partition: at most one for each of the store, with at most 128 conditions and writes in all.
    pub shares: Vec<(StorePartitionId, ConditionalWrites)>,
}

/// As [`Coordinate`], for a transaction that only deletes. It is taken on a nearly full disk.
#[data(release = 5)]
pub struct CoordinateDeletion(pub Coordinate);

/// First phase: the partition checks its conditions, locks its keys, and votes.
#[data]
pub struct Prepare {
    pub id: Id,
    /// The partition's share of the transaction.
    pub change: ConditionalWrites,
}

/// Second phase: the partition applies or drops what it has prepared, and unlocks its keys.
#[data]
pub struct Finish {
    pub id: Id,
    pub is_committed: bool,
}

/// Removes a transaction that has ended. The coordinator sends this to itself.
#[data]
pub struct ForgetTransaction(pub Id);

/// Returns how a transaction has ended.
#[data]
pub struct ReadDecision(pub Id);

/// The outcome of a transaction.
#[data]
pub enum TransactionDecision {
    /// It has not ended, or ended too long ago to be remembered.
    Unknown,
    /// All partitions have applied it.
    Committed(AppliedKeyWrites),
    /// No partition has applied it.
    Aborted(KeyError),
}

#[actor("stores.coordinator", key = TransactionCoordinatorId, tables(Transactions))]
impl TransactionCoordinator {
    #[command(1)]
    fn coordinate(&mut self, Coordinate { id, shares }: Coordinate, cx: &mut Context) {
        if cx.get::<Transactions>(&id).is_some() {
            return;
        }

        let (partitions, applied) =
            (shares.iter().map(|it| it.0).collect(), AppliedKeyWrites::default());
        cx.put::<Transactions>(
            &id,
            &TwoPhaseTransaction { partitions, votes: 0, finished: 0, refusal: None, applied },
        );

        for (partition, change) in shares {
            cx.send(&partition, &Prepare { id, change });
        }
    }

    #[command(5, frees_space)]
    fn coordinate_deletion(
        &mut self,
        deletion: CoordinateDeletion,
        cx: &mut Context,
    ) -> Result<(), KeyError> {
        if !deletion.0.shares.iter().all(|it| it.1.is_deletion()) {
            return Err(KeyError::Full);
        }
        self.coordinate(deletion.0, cx);
        Ok(())
    }

    /// The vote of a partition.
    #[command(2, json)]
    fn vote(
        &mut self,
        cx: &mut Context,
        /// The transaction that the vote is for.
        id: Id,
        /// Why it cannot commit, if it cannot.
        refusal: Option<KeyError>,
    ) {
        let Some(mut transaction) = cx.get::<Transactions>(&id) else { return };

        transaction.votes += 1;
        transaction.refusal = transaction.refusal.or(refusal);
        cx.put::<Transactions>(&id, &transaction);

        if transaction.votes as usize == transaction.partitions.len() {
            cx.send_many(
                transaction.partitions,
                &Finish { id, is_committed: transaction.refusal.is_none() },
            );
        }
    }

    /// A partition has finished.
    #[command(3)]
    fn finished(
        &mut self,
        cx: &mut Context,
        id: Id,
        /// The keys that it has written.
        applied: AppliedKeyWrites,
    ) {
        let Some(mut transaction) = cx.get::<Transactions>(&id) else { return };

        transaction.finished += 1;
        transaction.applied.written.extend(applied.written);
        cx.put::<Transactions>(&id, &transaction);

        if transaction.has_ended()
            && (!cx.release().is_finalized() || cx.scan_back::<Transactions>(&id, 1).is_empty())
        {
            cx.wake_at(cx.now() + DECISION_TTL, &ForgetTransaction(id));
        }
    }

    #[command(4, frees_space)]
    fn forget_transaction(&mut self, ForgetTransaction(id): ForgetTransaction, cx: &mut Context) {
        if cx.get::<Transactions>(&id).is_none() {
            return;
        }

        cx.remove::<Transactions>(&id);

        if let Some((next, transaction)) = cx.scan::<Transactions>(&id, 1).pop()
            && transaction.has_ended()
        {
            let now = cx.now();
            let at = now.max(next.time().min(now) + DECISION_TTL);
            cx.wake_at(at, &ForgetTransaction(next));
        }
    }

    #[query(1)]
    fn read_decision(&self, ReadDecision(id): ReadDecision, cx: &Context) -> TransactionDecision {
        let ended = cx.get::<Transactions>(&id).filter(TwoPhaseTransaction::has_ended);
        ended.map_or(TransactionDecision::Unknown, |it| {
            it.refusal
                .map_or(TransactionDecision::Committed(it.applied), TransactionDecision::Aborted)
        })
    }
}

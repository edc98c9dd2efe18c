//! Ledgers of the shards of a group that this node leads, and writes to them without an executor.

use std::sync::Arc;

use cluster::ledger::{Ledger, LedgerCompletion};
use cluster::record::{Fence, Record};
use cluster::slots::ShardId;
use entity::Time;
use entity::transaction::RowSource;
use fdb::{Fdb, FdbLedger};
use raft::group::RaftGroup;
use raft::ledger::RaftLedger;
use raft::quorum_reads::QuorumReads;
use raft::shared_log::SharedLog;
use tasks::{BlockingPool, NodeContext};
use tokio::sync::Notify;

/// Where the shards of a group commit.
#[derive(Clone)]
pub(crate) enum GroupLedgers {
    Dedicated(RaftGroup, QuorumReads),
    Shared(SharedLog),
    /// With the threads of detached runs.
    FoundationDb(Fdb, NodeContext, BlockingPool),
}

/// The ledger of one activation.
pub(crate) struct OpenLedger {
    pub(crate) ledger: Box<dyn Ledger + Send>,
    /// Notified when it may have a completion.
    pub(crate) notifier: Arc<Notify>,
    /// The committed rows, unless they are those of the group.
    pub(crate) rows: Option<Arc<dyn RowSource + Send + Sync>>,
}

impl GroupLedgers {
    /// A new ledger. In a shared group its activation will be greater than `above`.
    pub(crate) fn open(&self, shard: ShardId, above: u64) -> OpenLedger {
        match self {
            Self::Dedicated(group, reads) => {
                let ledger = RaftLedger::new(group.clone(), Some(reads.clone()));
                OpenLedger { notifier: ledger.notifier(), rows: None, ledger: Box::new(ledger) }
            }
            Self::Shared(log) => {
                let ledger = log.ledger(shard, above);
                OpenLedger { notifier: ledger.notifier(), rows: None, ledger: Box::new(ledger) }
            }
            Self::FoundationDb(fdb, context, threads) => {
                let ledger = FdbLedger::new(fdb.clone(), shard, context).with_heartbeat(context);
                let rows = Arc::new(ledger.rows(threads));
                OpenLedger {
                    notifier: ledger.notifier(),
                    rows: Some(rows),
                    ledger: Box::new(ledger),
                }
            }
        }
    }
}

impl OpenLedger {
    /// Claims the shard. Returns its fence and time.
    pub(crate) async fn claim(&mut self) -> Option<(Fence, Time)> {
        self.ledger.claim();
        let LedgerCompletion::Claimed { activation, time } = self.completion().await else {
            return None;
        };
        Some((Fence { activation, sequence: 0 }, time))
    }

    /// Commits a record. Returns its fence and time.
    pub(crate) async fn commit(&mut self, record: Record) -> Option<(Fence, Time)> {
        let Record { fence, time, .. } = record;
        self.ledger.commit(record);
        (self.completion().await == LedgerCompletion::Committed { fence }).then_some((fence, time))
    }

    /// Waits until this node has applied all that earlier leaders have committed.
    pub(crate) async fn settle(&mut self) {
        self.ledger.barrier(0);
        self.completion().await;
    }

    async fn completion(&mut self) -> LedgerCompletion {
        loop {
            if let Some(completion) = self.ledger.poll() {
                return completion;
            }
            self.notifier.notified().await;
        }
    }
}

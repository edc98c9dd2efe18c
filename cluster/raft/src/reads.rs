//! Read index: proof by a quorum that a member led when a read began.

use openraft::errors::{ForwardReason, LinearizableReadError, RaftError};
use openraft::raft::ReadPolicy;
use openraft::raft::linearizable_read::Linearizer;

use crate::group::{Group, LEASE_PAUSE};
use crate::proposal::OpenraftTypes;

type ReadIndex = Result<
    Linearizer<OpenraftTypes>,
    RaftError<OpenraftTypes, LinearizableReadError<OpenraftTypes>>,
>;

impl Group {
    /// Whether no activation after `activation` had begun when this was called, as a quorum
    /// confirms. Waits while the quorum cannot be reached and this member still leads, and as long
    /// as `is_wanted` says so.
    pub async fn confirm(&self, activation: u64, is_wanted: impl Fn() -> bool) -> bool {
        while is_wanted() {
            match self.read_index().await {
                Ok(read) => {
                    let is_here = read.await_ready(self.raft()).await.is_ok();
                    return is_here && self.head().fence.activation == activation;
                }
                Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(_))) => {}
                Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(to)))
                    if to.reason == ForwardReason::LeaseExpired => {}
                Err(_) => return false,
            }
            self.context().sleep(probe::knob!(LeasePause, LEASE_PAUSE)).await;
        }
        false
    }

    /// Whether a quorum confirms that this member leads. What was committed before is applied then.
    pub async fn is_confirmed(&self) -> bool {
        let Ok(read) = self.read_index().await else { return false };
        read.await_ready(self.raft()).await.is_ok()
    }

    /// Waits until a quorum has accepted something that was sent after this was called.
    async fn read_index(&self) -> ReadIndex {
        self.raft().get_read_linearizer(ReadPolicy::ReadIndex).await
    }
}

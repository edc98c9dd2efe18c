//! Replication check: whether a member follows its leader and acknowledges entries.

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::raft::AppendEntriesRequest;
use tokio::time::timeout;

use crate::group::Group;
use crate::proposal::{Member, OpenraftTypes};
use crate::wire::{AppendOutcome, RaftRequest, RaftResponse};

/// Timeout for a member's answer: its log may be waiting for an fsync.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(500);

impl Group {
    /// Whether a member follows this leader now, and its log is durable. It sends an empty append, because a node may
    /// answer probes while its replica is stuck.
    pub async fn is_followed_by(&self, member: Member) -> bool {
        let vote = self.raft().metrics().borrow_watched().vote;
        let (prev_log_id, entries, leader_commit) = (None, Vec::new(), None);
        let nothing = AppendEntriesRequest { vote, prev_log_id, entries, leader_commit };
        let (client, question) = (self.client(member), RaftRequest::Append(nothing));
        // The time in the queue of a slow link counts too: the leader has more to do.
        let limit = self.context().true_time(ANSWER_TIMEOUT);
        let answer = timeout(limit, client.ask(&question, ANSWER_TIMEOUT)).await;
        matches!(answer, Ok(Ok(RaftResponse::Append(AppendOutcome::Success))))
    }
}

/// Whether an append is that of [`Group::is_followed_by`].
pub(crate) fn is_check(append: &AppendEntriesRequest<OpenraftTypes>) -> bool {
    append.prev_log_id.is_none() && append.entries.is_empty() && append.leader_commit.is_none()
}

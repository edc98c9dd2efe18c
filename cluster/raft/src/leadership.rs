//! Leadership of a group: the current leader, its term, elections, and loss of the quorum.

use std::cmp::Ordering;
use std::time::Duration;

use cluster::transport::NodeId;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;

use crate::group::Group;
use crate::proposal::Member;

/// Time without contact to its quorum after which a leader is useless. Twice the longest election
/// timeout: another eligible member has had time to be elected.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(4);

/// Poll interval for contact with the quorum.
const PERIOD: Duration = Duration::from_millis(500);

/// Consecutive polls that must agree: a node that was suspended has heard from no member either.
const POLLS: u32 = 4;

impl Group {
    /// Whether this member leads, as far as it knows. Never serve a read on this alone: no quorum confirms it.
    pub fn believes_to_lead(&self) -> bool {
        self.leading_term().is_some()
    }

    /// The term in which this member leads, as far as it knows.
    pub fn leading_term(&self) -> Option<u64> {
        let metrics = self.raft().server_metrics();
        let known = metrics.borrow_watched();
        (known.state == ServerState::Leader).then(|| known.vote.leader_id().term)
    }

    /// Waits until this member does not lead in `term` any more. It may lead again by then.
    pub async fn leadership_ended(&self, term: u64) {
        let mut changes = self.changes();
        while self.leading_term() == Some(term) && changes.next().await {}
    }

    /// Waits until this member leads and no quorum answers it. The members that still hear it elect no other
    /// leader, so it has to step down.
    pub async fn quorum_lost(&self) {
        let mut polls = 0;
        while polls < POLLS {
            self.context().sleep(PERIOD).await;
            if self.is_quiesced() {
                self.active().await;
                polls = 0;
            }
            polls = if self.is_unheard() { polls + 1 } else { 0 };
        }
        probe::sometimes!(Forsaken);
    }

    /// Calls an election, unless a leader is alive as far as the quorum knows.
    pub async fn elect(&self) {
        if !self.gate().is_open() {
            return;
        }
        self.activate().await;
        self.log_end(self.raft().trigger().elect(true).await.map_err(|it| it.to_string()));
    }

    /// Calls an election without a pre-vote, overriding the leader's lease: the caller knows that it is down. If it is
    /// alive after all, it only loses leadership; safety is not affected.
    pub async fn force_election(&self) {
        if !self.gate().is_open() {
            return;
        }
        self.activate().await;
        self.log_end(self.raft().trigger().elect(false).await.map_err(|it| it.to_string()));
    }

    /// How the log of another member compares with the one here. None if it does not answer.
    pub async fn compare_log(&self, other: Member) -> Option<Ordering> {
        // A report about the member itself: one about this member could make a new leader resend entries.
        let report = self.client(other).ask_report(other.id(), None).await?;
        Some(report.last.cmp(&self.last_log_id().ok()?))
    }

    /// Hands leadership to another voter. The caller has seen that it is alive and has the whole log,
    /// and that nothing is in flight: the group has no leader until the election ends.
    pub async fn transfer(&self, to: Member) {
        self.activate().await;
        let handed = self.raft().trigger().transfer_leader(to.id()).await;
        self.log_end(handed.map_err(|it| it.to_string()));
    }

    /// Whether this member may stand for election, or `None` if it knows no voters yet. A voter may stand until its
    /// removal has committed.
    pub(crate) fn is_eligible(&self) -> Option<bool> {
        let metrics = self.raft().metrics();
        let known = metrics.borrow_watched();
        let both = [&known.membership_config, &known.committed_membership_config];
        let mut voters = both.into_iter().flat_map(|it| it.membership().voter_ids()).peekable();
        voters.peek().is_some().then(|| voters.any(|it| it == self.member().id()))
    }

    fn is_unheard(&self) -> bool {
        let metrics = self.raft().metrics();
        let known = metrics.borrow_watched();
        let is_alone = known.membership_config.membership().voter_ids().count() <= 1;
        let heard = known.last_quorum_acked.map(openraft::metrics::SerdeInstant::into_inner);
        !is_alone && heard.is_some_and(|at| self.context().now() - at.moment() > QUORUM_TIMEOUT)
    }

    /// The leader, as far as this member knows.
    pub fn leader(&self) -> Option<Member> {
        self.raft().server_metrics().borrow_watched().current_leader.map(Member::of)
    }

    /// The node of the leader, as far as this member knows.
    pub fn leader_node(&self) -> Option<NodeId> {
        self.leader().map(|it| NodeId(it.node))
    }
}

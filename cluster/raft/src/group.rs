//! Member of a Raft group: replication, log compaction, leadership, membership changes, read index, quiescence and status.

use std::cmp::Ordering;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use bytes::Bytes;
use cluster::backup::LogPosition;
use cluster::record::Record;
use cluster::slots::ShardId;
use cluster::transport::NodeId;
use engine::{Engine, EngineError, EngineGroupId, EngineGroupState};
use entity::Time;
use futures::FutureExt;
use openraft::alias::WatchReceiverOf;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{
    ClientWriteError, ForwardReason, ForwardToLeader, LinearizableReadError, RaftError,
};
use openraft::impls::EmptyNode;
use openraft::metrics::RaftServerMetrics;
use openraft::raft::linearizable_read::Linearizer;
use openraft::raft::{AppendEntriesRequest, ClientWriteResult, ReadPolicy};
use openraft::{ChangeMembers, RaftMetrics, ServerState};
use tasks::{BlockingPool, Moment, NodeContext, Shared};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::acks::MemberAcks;
use crate::codec::MalformedBytes;
use crate::commits::AwaitedCommits;
use crate::machine::{AppliedState, ApplyCallback, GroupStateMachine};
use crate::network::{MemberClient, MemberClients, SnapshotReceiver};
use crate::peers::Peers;
use crate::storage::GroupLogStorage;
use crate::timing::RaftTiming;
use crate::type_config::{
    ApplyVerdict, ClusterRelease, LogId, OpenraftTypes, Proposal, ProposalCallback, RaftMember,
    RaftVote,
};
use crate::wire::{AppendOutcome, RaftRequest, RaftResponse};

pub struct GroupSetup {
    pub group: EngineGroupId,
    pub member: RaftMember,
    pub peers: Peers,
    /// The part of the group in the log of the node.
    pub storage: GroupLogStorage,
    /// The rows of the node.
    pub engine: Arc<dyn Engine>,
    pub offload: BlockingPool,
    /// Timeouts and log retention.
    pub timing: RaftTiming,
    /// Called on every change.
    pub watch: ApplyCallback,
    pub release: ClusterRelease,
}

/// A handle on one group's replication.
type Raft = openraft::Raft<OpenraftTypes, GroupStateMachine>;

/// Why a member cannot take part in its group.
#[derive(Debug)]
pub enum GroupError {
    /// Its rows or its mark cannot be trusted.
    Damaged(String),
    /// The log of the node has failed.
    Log(io::Error),
    /// An error of openraft: the stored state is inconsistent, or the timing is invalid.
    Raft(String),
}

/// Outcome of a proposal.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ProposalOutcome {
    /// It has taken effect at this index of the log, here too.
    Accepted { index: u64 },
    /// The fence refused it, so it has no effect.
    Refused,
    /// No effect: another member leads.
    Elsewhere,
    /// No effect: the leader has lost contact with its quorum, and may regain it.
    NotNow,
    /// It may or may not take effect.
    Unknown,
}

/// Pause between attempts of a leader that has no contact with its quorum. It is still the leader.
pub(crate) const LEASE_PAUSE: Duration = Duration::from_millis(10);

/// A member of a group. Clones share state.
#[derive(Clone)]
pub struct RaftGroup(Arc<GroupInner>);

struct GroupInner {
    group: EngineGroupId,
    member: RaftMember,
    context: NodeContext,
    engine: Arc<dyn Engine>,
    offload: BlockingPool,
    machine: GroupStateMachine,
    receiver: SnapshotReceiver,
    storage: GroupLogStorage,
    raft: Raft,
    clients: MemberClients,
    gate: VoteGate,
    quiescence: Quiescence,
    spans: LogSpanCache,
    kept_entries: u64,
    began: Moment,
}

impl RaftGroup {
    /// Starts a member from its stored log and rows. Call it in a task of the node. After an error nothing runs.
    pub async fn start(setup: GroupSetup) -> Result<Self, GroupError> {
        let GroupSetup { group, member, peers, storage, engine, offload, timing, watch, release } =
            setup;
        storage.settle().await.map_err(GroupError::Log)?;
        let mark = match engine.state(group) {
            Some(EngineGroupState::Damaged(what)) => return Err(GroupError::Damaged(what)),
            Some(EngineGroupState::Sound(mark)) => Some(mark),
            None => None,
        };
        let machine = GroupStateMachine::new(
            group,
            Arc::clone(&engine),
            offload.clone(),
            mark.as_ref(),
            watch,
        )?;
        let applied = machine.head().applied;
        probe::sometimes!(AppliedAgain, storage.committed_before().is_ok_and(|it| it > applied));
        if probe::mutant!(CommittedTakenForApplied) {
            machine.pretend(storage.committed_before().map_err(GroupError::Log)?);
        }
        let receiver = SnapshotReceiver::new(group, Arc::clone(&engine), offload.clone());
        let (context, config) =
            (peers.context().clone(), Arc::new(timing.config().map_err(GroupError::Raft)?));
        let clients = MemberClients {
            group,
            peers,
            release,
            acks: MemberAcks::default(),
            awaited: AwaitedCommits::default(),
            exposed: machine.exposed().clone(),
        };
        let (network, machine_here) = (clients.clone(), machine.clone());
        let raft = Raft::new(member.id(), config, network, storage.clone(), machine_here).await;
        let raft = raft.map_err(|error| GroupError::Raft(error.to_string()))?;
        let kept_entries = timing.kept_entries;
        let began = context.now();
        let group = Self(Arc::new(GroupInner {
            group,
            member,
            context,
            engine,
            offload,
            machine,
            receiver,
            storage,
            raft,
            clients,
            gate: VoteGate::default(),
            quiescence: Quiescence::default(),
            spans: LogSpanCache::default(),
            kept_entries,
            began,
        }));
        group.begin_check().map_err(GroupError::Log)?;
        Ok(group)
    }

    /// Initializes a group whose members are all empty. Does nothing if it is initialized already.
    ///
    /// # Errors
    ///
    /// This member is not among them, or has stopped.
    pub async fn found(&self, voters: &BTreeSet<RaftMember>) -> Result<(), GroupError> {
        let voters: BTreeSet<u64> = voters.iter().map(|it| it.id()).collect();
        let raft = &self.0.raft;
        let failed = |error: &dyn fmt::Display| GroupError::Raft(error.to_string());
        if raft.is_initialized().await.map_err(|error| failed(&error))? {
            return Ok(());
        }
        match raft.initialize(voters).await {
            // Another founder has initialized the group first.
            Err(_) if raft.is_initialized().await.map_err(|error| failed(&error))? => Ok(()),
            founded => founded.map_err(|error| failed(&error)),
        }
    }

    /// Proposes a sealed record. `on_outcome` is called once, unless the member ends before.
    ///
    /// Proposals of one task are appended to the log in the order of the calls.
    pub async fn propose(
        &self,
        record: Bytes,
        on_outcome: impl FnOnce(ProposalOutcome) + Send + 'static,
    ) {
        self.activate().await;
        let callback = ProposalCallback(Box::new(move |result| on_outcome(outcome(&result))));
        // If openraft's core has ended, the callback is dropped, which the waiting caller sees.
        let handed = self.0.raft.client_write_ff(Proposal::Record(record), Some(callback)).await;
        if let Err(error) = handed {
            tracing::warn!(group = self.0.group, %error, "replication stopped");
        }
    }

    /// Begins a new activation: its number, and the time of the last record. None when this member does not lead, or it
    /// is unknown whether it has begun. Waits while the leader has no contact with its quorum yet, as long as
    /// `is_wanted` returns true.
    pub async fn claim(&self, is_wanted: impl Fn() -> bool) -> Option<(u64, Time)> {
        self.activate().await;
        while is_wanted() {
            match self.0.raft.client_write(Proposal::Claim).await {
                Ok(claimed) if claimed.data == ApplyVerdict::Claimed => {
                    // If another activation had begun since, this one would be fenced off, and its time would not
                    // matter.
                    return Some((claimed.log_id.index(), self.head().time));
                }
                Err(RaftError::APIError(ClientWriteError::ForwardToLeader(to)))
                    if to.reason == ForwardReason::LeaseExpired => {}
                Ok(_) | Err(_) => return None,
            }
            self.0.context.sleep(probe::knob!(LeasePause, LEASE_PAUSE)).await;
        }
        None
    }

    /// Retries replication to a node that is up again, without waiting for the backoff.
    pub async fn resume_replication(&self, node: NodeId) {
        let members: Vec<_> = {
            let metrics = self.0.raft.metrics();
            let known = metrics.borrow_watched();
            let all = known.membership_config.membership().nodes().map(|(id, _)| *id);
            all.filter(|id| RaftMember::of(*id).node == node.0).collect()
        };
        if !members.is_empty() {
            let greeted = self.0.raft.trigger().reset_backoff(members).await;
            self.log_end(greeted.map_err(|it| it.to_string()));
        }
    }

    /// The index up to which the log can be purged while retaining entries for slightly lagging followers; none if it
    /// is purged that far.
    pub fn can_trim(&self) -> Option<u64> {
        self.can_purge(self.0.kept_entries)
    }

    /// The index up to which the log can be purged regardless of lagging followers; none if it is purged that far.
    pub fn can_forget(&self) -> Option<u64> {
        self.can_purge(0)
    }

    fn can_purge(&self, kept_entries: u64) -> Option<u64> {
        let RaftGroupStatus { snapshot, purged, .. } = self.status();
        Some(snapshot.saturating_sub(kept_entries)).filter(|upto| *upto > purged)
    }

    /// Purges the log. The rows of the entries up to `upto` must be durable: see [`Engine::flush`].
    ///
    /// A leader waits for members that are being sent these entries, but only until the next call.
    pub async fn purge(&self, upto: u64) {
        self.acks().purge_ordered(upto.min(self.status().snapshot));
        self.log_end(self.0.raft.trigger().purge_log(upto).await.map_err(|it| it.to_string()));
    }

    /// Takes a snapshot.
    pub async fn compact(&self) {
        self.log_end(self.0.raft.trigger().snapshot().await.map_err(|it| it.to_string()));
    }

    fn log_end(&self, done: Result<(), String>) {
        if let Err(error) = done {
            tracing::warn!(group = self.0.group, %error, "replication stopped");
        }
    }

    /// Waits until the leader or the members may have changed. Returns whether this member is still
    /// running.
    pub fn changes(&self) -> LeadershipChanges {
        let metrics = self.0.raft.server_metrics();
        let last = LeadershipChanges::current(&metrics);
        LeadershipChanges { metrics, last }
    }

    /// Stops the member, and waits for its tasks to end.
    pub async fn stop(&self) {
        if !probe::mutant!(LogCheckOutlivesReplica) {
            self.0.gate.stop();
        }
        self.log_end(self.0.raft.try_shutdown().await.map_err(|it| it.to_string()));
        self.0.machine.close().await;
    }

    pub fn id(&self) -> EngineGroupId {
        self.0.group
    }

    pub fn member(&self) -> RaftMember {
        self.0.member
    }

    pub fn context(&self) -> &NodeContext {
        &self.0.context
    }

    pub fn engine(&self) -> &Arc<dyn Engine> {
        &self.0.engine
    }

    pub fn offload(&self) -> &BlockingPool {
        &self.0.offload
    }

    /// The applied state on this node.
    pub fn head(&self) -> AppliedState {
        self.0.machine.head()
    }

    /// Runs `read` while no entry is applied. None if the member has stopped, or its applies leave no gap.
    pub async fn read_applied<R>(&self, read: impl FnOnce() -> R) -> Option<R> {
        self.0.machine.read(read).await
    }

    pub(crate) fn machine(&self) -> &GroupStateMachine {
        &self.0.machine
    }

    pub(crate) fn spans(&self) -> &LogSpanCache {
        &self.0.spans
    }

    pub(crate) fn awaited_commits(&self) -> &AwaitedCommits {
        &self.0.clients.awaited
    }

    pub(crate) fn receiver(&self) -> &SnapshotReceiver {
        &self.0.receiver
    }

    pub(crate) fn raft(&self) -> &Raft {
        &self.0.raft
    }

    /// A client for another member.
    pub(crate) fn client(&self, to: RaftMember) -> MemberClient {
        self.0.clients.client(to)
    }

    /// The other members' acknowledgements to this one.
    pub(crate) fn acks(&self) -> &MemberAcks {
        &self.0.clients.acks
    }

    /// Restricts the candidates that this member may vote for.
    pub(crate) fn gate(&self) -> &VoteGate {
        &self.0.gate
    }

    /// Whether its timers run.
    fn quiescence(&self) -> &Quiescence {
        &self.0.quiescence
    }

    /// The last log id, or the applied one if the rows are ahead of the log.
    pub(crate) fn last_log_id(&self) -> io::Result<Option<LogId>> {
        Ok(self.0.storage.last_log_id()?.max(self.head().applied))
    }

    /// Its part of the log.
    pub(crate) fn storage(&self) -> &GroupLogStorage {
        &self.0.storage
    }

    /// When this member started; later than its node if it was restarted.
    pub fn began(&self) -> Moment {
        self.0.began
    }

    pub fn status(&self) -> RaftGroupStatus {
        let metrics = self.0.raft.metrics();
        RaftGroupStatus::of(self.0.group, self.0.member, &metrics.borrow_watched())
    }
}

/// Subscription to changes of a group's leader and members.
pub struct LeadershipChanges {
    metrics: WatchReceiverOf<OpenraftTypes, RaftServerMetrics<OpenraftTypes>>,
    last: RaftServerMetrics<OpenraftTypes>,
}

impl LeadershipChanges {
    /// Waits for a change. Returns false once the member has stopped.
    pub async fn next(&mut self) -> bool {
        while self.metrics.changed().await.is_ok() {
            let current = Self::current(&self.metrics);
            if current != self.last {
                self.last = current;
                return true;
            }
        }
        false
    }

    /// Leaves out the time of the last contact, which changes with every append.
    fn current(
        metrics: &WatchReceiverOf<OpenraftTypes, RaftServerMetrics<OpenraftTypes>>,
    ) -> RaftServerMetrics<OpenraftTypes> {
        let mut current = metrics.borrow_watched().clone();
        current.last_leader_contact = None;
        current
    }

    /// Whether the member has stopped, whatever its last state was.
    pub fn have_ended(&mut self) -> bool {
        self.next().now_or_never() == Some(false)
    }
}

fn outcome(result: &ClientWriteResult<OpenraftTypes>) -> ProposalOutcome {
    let forwarded = |to: &ForwardToLeader<OpenraftTypes>| match to.reason {
        ForwardReason::LeaseExpired => ProposalOutcome::NotNow,
        ForwardReason::NotLeader | ForwardReason::LeadershipTransfer => ProposalOutcome::Elsewhere,
    };
    match result {
        Ok(written) => match written.data {
            ApplyVerdict::Accepted => ProposalOutcome::Accepted { index: written.log_id.index() },
            ApplyVerdict::Refused | ApplyVerdict::Nothing | ApplyVerdict::Claimed => {
                ProposalOutcome::Refused
            }
        },
        Err(ClientWriteError::ForwardToLeader(to)) => forwarded(to),
        Err(
            ClientWriteError::LogEntryDiscarded(_)
            | ClientWriteError::ChangeMembershipError(_)
            | ClientWriteError::PreconditionFailed(_),
        ) => ProposalOutcome::Unknown,
    }
}

impl From<MalformedBytes> for GroupError {
    fn from(malformed: MalformedBytes) -> Self {
        Self::Damaged(malformed.to_string())
    }
}

impl From<EngineError> for GroupError {
    fn from(error: EngineError) -> Self {
        Self::Damaged(error.to_string())
    }
}

impl fmt::Display for GroupError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Damaged(what) => write!(f, "damaged: {what}"),
            Self::Log(error) => write!(f, "its log: {error}"),
            Self::Raft(what) => write!(f, "replication: {what}"),
        }
    }
}

impl std::error::Error for GroupError {}

/// Time without contact to its quorum after which a leader is useless. Twice the longest election
/// timeout: another eligible member has had time to be elected.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(4);

/// Poll interval for contact with the quorum.
const PERIOD: Duration = Duration::from_millis(500);

/// Consecutive polls that must agree: a node that was suspended has also had no response from any member.
const POLLS: u32 = 4;

impl RaftGroup {
    /// Whether this member leads, as far as it knows. Never serve a read on this alone: no quorum confirms it.
    pub fn is_presumed_leader(&self) -> bool {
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

    /// Waits until this member leads and no quorum answers it. The members that still get its heartbeats elect no other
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
    pub async fn compare_log(&self, other: RaftMember) -> Option<Ordering> {
        // A report about the member itself: one about this member could make a new leader resend entries.
        let report = self.client(other).ask_report(other.id(), None).await?;
        Some(report.last.cmp(&self.last_log_id().ok()?))
    }

    /// Hands leadership to another voter. The caller has seen that it is alive and has the whole log,
    /// and that nothing is in flight: the group has no leader until the election ends.
    pub async fn transfer(&self, to: RaftMember) {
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
    pub fn leader(&self) -> Option<RaftMember> {
        self.raft().server_metrics().borrow_watched().current_leader.map(RaftMember::of)
    }

    /// The node of the leader, as far as this member knows.
    pub fn leader_node(&self) -> Option<NodeId> {
        self.leader().map(|it| NodeId(it.node))
    }
}

/// A member that lacks at most this many entries has caught up.
const CAUGHT_UP_ENTRIES: u64 = 64;

impl RaftGroup {
    /// For a leader: the members that catch up from a snapshot, and the index behind which each needs the log.
    pub fn catching_up(&self) -> Vec<(RaftMember, u64)> {
        let status = self.status();
        let of = |(member, matched): &(RaftMember, u64)| {
            let has_caught_up =
                *matched >= status.purged && matched + CAUGHT_UP_ENTRIES >= status.last;
            Some((*member, self.acks().snapshot_of(member.id(), has_caught_up)?.max(*matched)))
        };
        status.matched.iter().filter_map(of).collect()
    }

    /// Makes `member` a learner. Returns once that has committed; it may lag far behind then.
    ///
    /// # Errors
    ///
    /// When this member does not lead, or another change is under way.
    pub async fn add_learner(&self, member: RaftMember) -> Result<(), GroupError> {
        let added = self.raft().add_learner(member.id(), EmptyNode {}, false).await;
        added.map(drop).map_err(|error| GroupError::Raft(error.to_string()))
    }

    /// Makes `voters` the voters and `learners` the learners, and removes all others. All of them are
    /// members already.
    ///
    /// # Errors
    ///
    /// When this member does not lead, one of them is no learner yet, or another change is under way.
    pub async fn change_voters(
        &self,
        voters: &BTreeSet<RaftMember>,
        learners: &BTreeSet<RaftMember>,
    ) -> Result<(), GroupError> {
        let ids: BTreeSet<u64> = voters.iter().map(|it| it.id()).collect();
        let failed = |error: &dyn fmt::Display| GroupError::Raft(error.to_string());
        let changed = self.raft().change_membership(ids, true).await;
        changed.map_err(|error| failed(&error))?;
        let status = self.status();
        let is_left = |it: &&RaftMember| !voters.contains(it) && !learners.contains(it);
        let gone: BTreeSet<u64> =
            status.learners.iter().filter(is_left).map(|it| it.id()).collect();
        if gone.is_empty() {
            return Ok(());
        }
        let removed = self.raft().change_membership(ChangeMembers::RemoveNodes(gone), true).await;
        removed.map(drop).map_err(|error| failed(&error))
    }
}

// Replication check: whether a member follows its leader and acknowledges entries.

/// Timeout for a member's answer: its log may be waiting for an fsync.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(500);

impl RaftGroup {
    /// Whether a member follows this leader now, and its log is durable. It sends an empty append, because a node may
    /// answer probes while its replica is stuck.
    pub async fn is_followed_by(&self, member: RaftMember) -> bool {
        let vote = self.raft().metrics().borrow_watched().vote;
        let (prev_log_id, entries, leader_commit) = (None, Vec::new(), None);
        let nothing = AppendEntriesRequest { vote, prev_log_id, entries, leader_commit };
        let (client, question) = (self.client(member), RaftRequest::Append(nothing));
        // This timeout includes the time in the queue of a slow link, because the leader has other work.
        let limit = self.context().true_time(ANSWER_TIMEOUT);
        let answer = timeout(limit, client.ask(&question, ANSWER_TIMEOUT)).await;
        matches!(answer, Ok(Ok(RaftResponse::Append(AppendOutcome::Success))))
    }
}

/// Whether an append is that of [`RaftGroup::is_followed_by`].
pub(crate) fn is_check(append: &AppendEntriesRequest<OpenraftTypes>) -> bool {
    append.prev_log_id.is_none() && append.entries.is_empty() && append.leader_commit.is_none()
}

// Read index: proof by a quorum that a member led when a read began.

type ReadIndex = Result<
    Linearizer<OpenraftTypes>,
    RaftError<OpenraftTypes, LinearizableReadError<OpenraftTypes>>,
>;

impl RaftGroup {
    /// Whether no activation after `activation` had begun when this was called, as a quorum confirms. Waits while the
    /// quorum cannot be reached and this member still leads, and as long as `is_wanted` returns true.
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

    /// Whether a quorum confirms that this member leads. If so, all earlier commits have been applied.
    pub async fn is_confirmed(&self) -> bool {
        let Ok(read) = self.read_index().await else { return false };
        read.await_ready(self.raft()).await.is_ok()
    }

    /// Waits until a quorum has accepted something that was sent after this was called.
    async fn read_index(&self) -> ReadIndex {
        self.raft().get_read_linearizer(ReadPolicy::ReadIndex).await
    }
}

// Quiescence: an idle group has no heartbeats and no timers. Nodes exchange one message for all idle groups instead.
//
// Only timers stop. A quiesced member handles appends, votes and reads as ever, so safety does not depend on any of this.

/// Whether a member runs its timers.
#[derive(Debug, Default)]
pub(crate) struct Quiescence(watch::Sender<QuiescenceState>);

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
enum QuiescenceState {
    #[default]
    Active,
    /// A leader that sends no heartbeats.
    Leading,
    /// A follower that calls no election before this moment.
    Following(Moment),
}

impl RaftGroup {
    /// Stops the heartbeats of a leader whose followers do not expect any.
    pub fn quiesce_leader(&self) {
        probe::sometimes!(GroupQuiesced);
        self.enter(|_| QuiescenceState::Leading);
    }

    /// Suspends a follower's election timer for a while.
    pub fn quiesce_follower(&self, duration: Duration) {
        self.enter(|_| QuiescenceState::Following(self.context().now() + duration));
    }

    /// Starts the timers again, unless it is a follower whose quiescence has not expired. A leader sends a heartbeat at
    /// once.
    pub async fn end_quiescence(&self) {
        let now = self.context().now();
        let stays = |it| matches!(it, QuiescenceState::Following(until) if now < until);
        if self.enter(|it| if stays(it) { it } else { QuiescenceState::Active })
            == QuiescenceState::Leading
        {
            self.log_end(self.raft().trigger().heartbeat().await.map_err(|it| it.to_string()));
        }
    }

    /// Starts the timers again. A leader renews its lease first, without which it takes no proposal.
    pub async fn activate(&self) {
        if self.enter(|_| QuiescenceState::Active) == QuiescenceState::Leading {
            // Boxed, because few proposals take this path.
            Box::pin(self.is_confirmed()).await;
        }
    }

    /// Waits until the timers run.
    pub async fn active(&self) {
        // Cannot fail: the member owns the sender.
        self.quiescence()
            .0
            .subscribe()
            .wait_for(|it| *it == QuiescenceState::Active)
            .await
            .map(drop)
            .ok();
    }

    /// Whether the timers are stopped.
    pub fn is_quiesced(&self) -> bool {
        *self.quiescence().0.borrow() != QuiescenceState::Active
    }

    /// Whether it leads, and sends no heartbeats.
    pub(crate) fn is_quiesced_leader(&self) -> bool {
        *self.quiescence().0.borrow() == QuiescenceState::Leading
    }

    /// Starts or stops the election timer after the [gate](RaftGroup::gate) has changed.
    pub(crate) fn update_timers(&self) {
        let state = self.quiescence().0.borrow();
        self.switch_timers(*state);
    }

    /// Call it while the state is locked, or an older state could overwrite a newer one.
    fn switch_timers(&self, state: QuiescenceState) {
        let timers = self.raft().runtime_config();
        timers.tick(state == QuiescenceState::Active);
        timers.elect(state == QuiescenceState::Active && self.gate().is_open());
    }

    /// Changes the state, and returns the one before.
    fn enter(&self, next: impl FnOnce(QuiescenceState) -> QuiescenceState) -> QuiescenceState {
        let mut before = QuiescenceState::Active;
        self.quiescence().0.send_if_modified(|state| {
            (before, *state) = (*state, next(*state));
            let is_change =
                (before == QuiescenceState::Active) != (*state == QuiescenceState::Active);
            if is_change {
                self.switch_timers(*state);
            }
            is_change
        });
        before
    }
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RaftGroupStatus {
    pub group: EngineGroupId,
    pub member: RaftMember,
    pub leads: bool,
    /// The leader, as far as this member knows.
    pub leader: Option<RaftMember>,
    pub term: u64,
    /// Its vote as stored on disk: term, candidate, and whether a quorum has elected that candidate.
    pub vote: Ballot,
    /// Index of the last entry of its log.
    pub last: u64,
    /// Index of the last entry that it knows to be committed.
    pub committed: u64,
    /// Index of the last entry applied.
    pub applied: u64,
    /// Index up to which the last snapshot goes.
    pub snapshot: u64,
    /// Index up to which the log is purged.
    pub purged: u64,
    /// The voters; in the middle of a change those before and those after it.
    pub voters: BTreeSet<RaftMember>,
    /// The voters once the change that is under way has ended.
    pub goal: BTreeSet<RaftMember>,
    pub learners: BTreeSet<RaftMember>,
    /// Whether a change of members is under way.
    pub is_changing: bool,
    /// For a leader: up to which index each other member has the log.
    pub matched: Vec<(RaftMember, u64)>,
    /// The fatal error that has stopped it.
    pub failure: Option<String>,
}

/// A vote, in the order in which a member may give them: a term, a member's [id](RaftMember::id), and whether a quorum
/// has elected that one.
pub type Ballot = (u64, u64, bool);

impl RaftGroupStatus {
    pub(crate) fn of(
        group: EngineGroupId,
        member: RaftMember,
        metrics: &RaftMetrics<OpenraftTypes>,
    ) -> Self {
        let index = |id: Option<LogId>| id.map_or(0, |it| it.index());
        let members = metrics.membership_config.membership();
        let configs = members.get_joint_config();
        let matched = metrics.replication.iter().flatten();
        Self {
            group,
            member,
            leads: metrics.state == ServerState::Leader,
            leader: metrics.current_leader.map(RaftMember::of),
            term: metrics.current_term,
            vote: ballot(&metrics.vote),
            last: metrics.last_log_index.unwrap_or(0),
            committed: index(metrics.local_committed),
            applied: index(metrics.last_applied),
            snapshot: index(metrics.snapshot),
            purged: index(metrics.purged),
            voters: members.voter_ids().map(RaftMember::of).collect(),
            goal: configs.last().into_iter().flatten().copied().map(RaftMember::of).collect(),
            learners: members.non_write_voter_ids().map(RaftMember::of).collect(),
            is_changing: configs.len() > 1
                || metrics.membership_config != metrics.committed_membership_config,
            matched: matched.map(|(id, it)| (RaftMember::of(*id), index(*it))).collect(),
            failure: metrics.running_state.as_ref().err().map(ToString::to_string),
        }
    }
}

fn ballot(vote: &RaftVote) -> Ballot {
    (vote.leader_id.term, vote.leader_id.node_id, vote.committed)
}

/// Restricts the candidates that a member may vote for.
#[derive(Default)]
pub(crate) struct VoteGate(pub(crate) Shared<VoteRestriction>);

#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) enum VoteRestriction {
    #[default]
    ForAll,
    ForNobody,
    /// Only for candidates whose log reaches at least this entry.
    From(LogId),
    /// The member has stopped. Its log may be another member's by now.
    Stopped,
}

impl VoteGate {
    /// Whether the member may vote for one whose log ends there.
    pub(crate) fn may_vote_for(&self, last: Option<LogId>) -> bool {
        match self.0.with(|it| *it) {
            VoteRestriction::ForAll => true,
            VoteRestriction::ForNobody | VoteRestriction::Stopped => false,
            VoteRestriction::From(shortest) => last >= Some(shortest),
        }
    }

    /// Whether the member may stand for election.
    pub(crate) fn is_open(&self) -> bool {
        self.0.with(|it| *it == VoteRestriction::ForAll)
    }

    /// Closes the gate permanently.
    pub(crate) fn stop(&self) {
        self.0.with(|it| *it = VoteRestriction::Stopped);
    }

    /// Runs `change`, unless the member has stopped. It does not stop meanwhile.
    pub(crate) fn unless_stopped<T>(
        &self,
        change: impl FnOnce(&mut VoteRestriction) -> T,
    ) -> Option<T> {
        self.0.with(|it| (*it != VoteRestriction::Stopped).then(|| change(it)))
    }
}

/// The parts of a shared log that were read last. The readers of all its shards need the same ones.
#[derive(Default)]
pub(crate) struct LogSpanCache(pub(crate) Shared<VecDeque<Arc<LogSpan>>>);

/// The records that consecutive entries hold, each with its index.
pub(crate) struct LogSpan {
    pub(crate) after: u64,
    pub(crate) records: Vec<(u64, ShardId, Record)>,
    pub(crate) end: LogPosition,
}

//! Member of a Raft group: replication and log compaction.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use bytes::Bytes;
use cluster::transport::NodeId;
use engine::{Engine, EngineError, GroupId, State};
use entity::{Release, Time};
use futures::FutureExt;
use openraft::alias::WatchReceiverOf;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ClientWriteError, ForwardReason, ForwardToLeader, RaftError};
use openraft::metrics::RaftServerMetrics;
use openraft::raft::ClientWriteResult;

use crate::acks::Acks;
use crate::codec::Malformed;
use crate::commits::AwaitedCommits;
use crate::export::LogSpanCache;
use crate::machine::{AppliedState, ApplyCallback, GroupStateMachine};
use crate::network::{MemberClient, MemberClients};
use crate::peers::Peers;
use crate::proposal::{
    ApplyVerdict, LogId, Member, OpenraftTypes, Proposal, ProposalCallback, Raft,
};
use crate::quiescence::Quiescence;
use crate::returning::VoteGate;
use crate::snapshot::SnapshotReceiver;
pub use crate::status::{Ballot, Status};
use crate::storage::GroupLogStorage;
use crate::timing::Timing;
use tasks::{Moment, NodeContext, Offload};

/// Parts and settings of a member.
pub struct GroupSetup {
    pub group: GroupId,
    pub member: Member,
    pub peers: Peers,
    /// The part of the group in the log of the node.
    pub storage: GroupLogStorage,
    /// The rows of the node.
    pub engine: Arc<dyn Engine>,
    /// Runs blocking disk work.
    pub offload: Offload,
    /// Timeouts and log retention.
    pub timing: Timing,
    /// Called on every change.
    pub watch: ApplyCallback,
    /// The release of the cluster.
    pub release: ClusterRelease,
}

/// Returns the release that all nodes of the cluster understand at this moment.
pub type ClusterRelease = Arc<dyn Fn() -> Release + Send + Sync>;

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
pub enum Outcome {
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
pub struct Group(Arc<GroupInner>);

struct GroupInner {
    group: GroupId,
    member: Member,
    context: NodeContext,
    engine: Arc<dyn Engine>,
    offload: Offload,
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

impl Group {
    /// Starts a member from its stored log and rows. Call it in a task of the node.
    ///
    /// # Errors
    ///
    /// [`GroupError`]; nothing runs then.
    pub async fn start(setup: GroupSetup) -> Result<Self, GroupError> {
        let GroupSetup { group, member, peers, storage, engine, offload, timing, watch, release } =
            setup;
        storage.settle().await.map_err(GroupError::Log)?;
        let mark = match engine.state(group) {
            Some(State::Damaged(what)) => return Err(GroupError::Damaged(what)),
            Some(State::Sound(mark)) => Some(mark),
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
            acks: Acks::default(),
            awaited: AwaitedCommits::default(),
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
    /// When this member is not among them, or does nothing any more.
    pub async fn found(&self, voters: &BTreeSet<Member>) -> Result<(), GroupError> {
        let voters: BTreeSet<u64> = voters.iter().map(|it| it.id()).collect();
        let raft = &self.0.raft;
        let failed = |error: &dyn fmt::Display| GroupError::Raft(error.to_string());
        if raft.is_initialized().await.map_err(|error| failed(&error))? {
            return Ok(());
        }
        match raft.initialize(voters).await {
            // Another founder was quicker.
            Err(_) if raft.is_initialized().await.map_err(|error| failed(&error))? => Ok(()),
            founded => founded.map_err(|error| failed(&error)),
        }
    }

    /// Proposes a sealed record. `on_outcome` is called once, unless the member ends before.
    ///
    /// Proposals of one task take their place in the log in its order.
    pub async fn propose(&self, record: Bytes, on_outcome: impl FnOnce(Outcome) + Send + 'static) {
        self.activate().await;
        let callback = ProposalCallback(Box::new(move |result| on_outcome(outcome(&result))));
        // The sender is dropped with the core that ended: the waiting side sees that.
        let handed = self.0.raft.client_write_ff(Proposal::Record(record), Some(callback)).await;
        if let Err(error) = handed {
            tracing::warn!(group = self.0.group, %error, "replication stopped");
        }
    }

    /// Begins a new activation: its number, and the time of the last record. None when this member
    /// does not lead, or it is unknown whether it has begun. Waits while the leader has no contact with
    /// its quorum yet, as long as `is_wanted` says so.
    pub async fn claim(&self, is_wanted: impl Fn() -> bool) -> Option<(u64, Time)> {
        self.activate().await;
        while is_wanted() {
            match self.0.raft.client_write(Proposal::Claim).await {
                Ok(claimed) if claimed.data == ApplyVerdict::Claimed => {
                    // Had another activation begun since, its time would be of no use here either.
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
            all.filter(|id| Member::of(*id).node == node.0).collect()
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
        let Status { snapshot, purged, .. } = self.status();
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

    pub(crate) fn log_end(&self, done: Result<(), String>) {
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

    pub fn id(&self) -> GroupId {
        self.0.group
    }

    pub fn member(&self) -> Member {
        self.0.member
    }

    pub fn context(&self) -> &NodeContext {
        &self.0.context
    }

    pub fn engine(&self) -> &Arc<dyn Engine> {
        &self.0.engine
    }

    /// Runs blocking disk work.
    pub fn offload(&self) -> &Offload {
        &self.0.offload
    }

    /// The applied state on this node.
    pub fn head(&self) -> AppliedState {
        self.0.machine.head()
    }

    /// Runs `read` while no entry is applied. None if the member has stopped.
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
    pub(crate) fn client(&self, to: Member) -> MemberClient {
        self.0.clients.client(to)
    }

    /// What the others have acknowledged to this member.
    pub(crate) fn acks(&self) -> &Acks {
        &self.0.clients.acks
    }

    /// Restricts the candidates that this member may vote for.
    pub(crate) fn gate(&self) -> &VoteGate {
        &self.0.gate
    }

    /// Whether its timers run.
    pub(crate) fn quiescence(&self) -> &Quiescence {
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

    pub fn status(&self) -> Status {
        let metrics = self.0.raft.metrics();
        Status::of(self.0.group, self.0.member, &metrics.borrow_watched())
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

fn outcome(result: &ClientWriteResult<OpenraftTypes>) -> Outcome {
    let forwarded = |to: &ForwardToLeader<OpenraftTypes>| match to.reason {
        ForwardReason::LeaseExpired => Outcome::NotNow,
        ForwardReason::NotLeader | ForwardReason::LeadershipTransfer => Outcome::Elsewhere,
    };
    match result {
        Ok(written) => match written.data {
            ApplyVerdict::Accepted => Outcome::Accepted { index: written.log_id.index() },
            ApplyVerdict::Refused | ApplyVerdict::Nothing | ApplyVerdict::Claimed => {
                Outcome::Refused
            }
        },
        Err(ClientWriteError::ForwardToLeader(to)) => forwarded(to),
        Err(
            ClientWriteError::LogEntryDiscarded(_)
            | ClientWriteError::ChangeMembershipError(_)
            | ClientWriteError::PreconditionFailed(_),
        ) => Outcome::Unknown,
    }
}

impl From<Malformed> for GroupError {
    fn from(malformed: Malformed) -> Self {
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

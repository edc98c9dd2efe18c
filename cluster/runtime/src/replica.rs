//! Replica of a Raft group on this node: joins the group, answers its other members, and runs its shards while it
//! [leads](crate::leadership). It ends when the node has left the group.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::meta::{RaftMember, ReplicaAssignment};
use cluster::sharing::GroupId;
use cluster::slots::{META, ShardId};
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use raft::group::{GroupSetup, RaftGroup};
use raft::peers::{PeerRequest, Peers};
use raft::storage::GroupLogStorage;
use tokio::sync::mpsc;

use crate::host::HostParts;
use crate::hosted::HostedGroup;
use crate::leadership::{LeaderTerm, QuorumLost};
use crate::member_id::{self, LogOwner};
use crate::router::Router;

/// Most queued Raft requests from other members. More are dropped, as a network might.
const QUESTIONS_MAX: usize = 1_024;

/// Poll interval for whether a member has left.
const LEAVE_PERIOD: Duration = Duration::from_secs(5);

/// Pause before a shard is activated again after it was lost on its leader.
pub(crate) const LIFE_PAUSE: Duration = Duration::from_millis(20);

/// A member of a group that runs on this node.
struct Replica<'a> {
    parts: &'a Arc<HostParts>,
    id: GroupId,
    group: &'a RaftGroup,
}

/// Why a member has stopped without a failure.
#[derive(Eq, PartialEq)]
enum ReplicaExit {
    /// The node has no part in the group any more.
    Left,
    /// It led without a quorum. A leader steps down by starting again, as a follower.
    SteppedDown,
}

/// Takes part in a group, and runs its shards whenever this node leads it. Ends when
/// the node has left the group.
///
/// # Errors
///
/// Why this node cannot take part, or not under the same member id.
pub(crate) async fn host(parts: &Arc<HostParts>, id: GroupId) -> Result<(), String> {
    // Not left to the supervisor, which would count the outage of other nodes as a failure of this task.
    while run_member(parts, id).await? == ReplicaExit::SteppedDown {
        tracing::warn!(group = id, "leader lost contact with its quorum; stepped down");
    }
    Ok(())
}

/// Runs this node's member of the group, from its start until it has stopped.
async fn run_member(parts: &Arc<HostParts>, id: GroupId) -> Result<ReplicaExit, String> {
    if let Some(before) = parts.router.unhost(id) {
        before.stop().await;
    }
    let held = member_id::owner(parts, id)?.and_then(LogOwner::present);
    let Some(member) =
        wanted(parts, id).or(held).filter(|_| !parts.router.metadata().is_dissolved(id))
    else {
        // The group is gone, or there are rows without a log: the replica was forgotten halfway.
        return member_id::forget(parts, id).await.map(|()| ReplicaExit::Left);
    };
    let Some(member) = member_id::prepare(parts, id, member).await? else {
        return Ok(ReplicaExit::Left);
    };
    let group = join(parts, id, member).await?;
    tracing::debug!(group = id, ?member, "starting replica");
    let hosting = HostingGuard { router: parts.router.clone(), id };
    let ended = Replica { parts, id, group: &group }.attend().await;
    drop(hosting);
    // Waits for the stop: a late write of this member would end up in the log of the next one.
    if !probe::mutant!(ReplicaStopUnawaited) {
        group.stop().await;
    }
    let exit = ended?;
    if exit == ReplicaExit::Left {
        probe::sometimes!(CopyGone);
        member_id::forget(parts, id).await?;
    }
    Ok(exit)
}

/// The member id under which this node is in a group: from the metadata, or from leftover local data.
fn wanted(parts: &HostParts, id: GroupId) -> Option<RaftMember> {
    let (metadata, me) = (parts.router.metadata(), parts.router.peers().me());
    if id == META.0 {
        let known = metadata.nodes.contains_key(&me).then(|| metadata.follower(me));
        let assigned = parts.meta.with(|it| *it);
        return Some(known.filter(|it| it.life > assigned.life).unwrap_or(assigned));
    }
    metadata.assignments.get(&id)?.members.iter().find(|it| it.node == me.0).copied()
}

/// Starts the member, once the one before it has ended.
async fn join(parts: &HostParts, id: GroupId, member: RaftMember) -> Result<RaftGroup, String> {
    let metadata_updates = parts.router.metadata_updates();
    let setup = GroupSetup {
        group: id,
        member,
        peers: parts.router.peers().clone(),
        storage: GroupLogStorage::new(id, parts.appender.group(id), parts.appender.clone()),
        engine: parts.engine.clone(),
        offload: parts.offload.clone(),
        timing: parts.timing,
        watch: parts.watch.clone(),
        release: Arc::new(move || metadata_updates.borrow().release()),
    };
    let peers = parts.router.peers();
    let context = peers.context();
    let group = context.scope(RaftGroup::start(setup)).await.map_err(|error| error.to_string())?;
    let (sender, questions) = mpsc::channel(probe::knob!(Questions, QUESTIONS_MAX));
    context.spawn(answer(group.clone(), peers.clone(), questions));
    let hosted = HostedGroup { group: group.clone(), questions: sender, led: None };
    parts.router.hosted_groups().with(|it| it.insert(id, hosted));
    Ok(group)
}

impl Replica<'_> {
    /// Takes part until the node has left the group, or has to step down.
    async fn attend(&self) -> Result<ReplicaExit, String> {
        let Self { parts, id, group } = *self;
        let mut changes = group.changes();
        let mut metadata = parts.router.metadata_updates();
        let mut is_founded = false;
        let mut quorum_lost = pin!(group.quorum_lost());
        loop {
            if !is_founded {
                is_founded = self.found().await?;
            }
            if let Some(failure) = group.status().failure {
                return Err(failure);
            }
            if let Some(what) = parts.row_damage(id) {
                return Err(format!("engine rows unreadable: {what}"));
            }
            if wanted(parts, id).is_some_and(|it| it.life > group.member().life) {
                return Err("replica is replaced under a new member id".to_owned());
            }
            if self.has_left().await {
                return Ok(ReplicaExit::Left);
            }
            if changes.have_ended() {
                return Err("replication stopped".to_owned());
            }
            if let Some(term) = group.leading_term() {
                probe::sometimes!(JointInherited, group.status().is_changing);
                let leadership = LeaderTerm { parts, group, term, is_winding_down: Arc::default() };
                if let Err(QuorumLost) = leadership.run(&mut quorum_lost).await {
                    return Ok(ReplicaExit::SteppedDown);
                }
                probe::sometimes!(MoveInterrupted, group.status().is_changing);
                group.context().sleep(probe::knob!(LifePause, LIFE_PAUSE)).await;
                continue;
            }
            tokio::select! {
                biased;
                is_running = changes.next() => if !is_running {
                    return Err("replication stopped".to_owned());
                },
                _ = metadata.changed() => {}
                () = group.context().sleep(probe::knob!(LeavePeriod, LEAVE_PERIOD)) => if id == META.0 {
                    self.learn_life().await;
                }
            }
        }
    }

    /// Initializes the group with its founding members, unless it exists. All founders propose the same, so their order
    /// does not matter. Returns whether nothing is left to do.
    async fn found(&self) -> Result<bool, String> {
        let metadata = self.parts.router.metadata();
        let migrations = metadata.homes.values().filter_map(|it| it.migration.as_ref());
        let of_split = metadata.splits.get(&ShardId(self.id)).map(|it| &it.founders);
        let founders = of_split.or(migrations
            .filter(|it| it.to == self.id)
            .map(|it| &it.founders)
            .find(|it| !it.is_empty()));
        let members = match (founders, metadata.assignments.get(&self.id)) {
            (Some(founders), _) => founders,
            (_, Some(ReplicaAssignment { version: 1, members, .. })) => members,
            (_, None) if self.id == META.0 => &self.parts.founders,
            (_, Some(_)) => return Ok(true),
            (_, None) => return Ok(false),
        };
        let members: BTreeSet<RaftMember> = members.iter().copied().collect();
        if !members.contains(&self.group.member()) {
            return Ok(true);
        }
        self.group.found(&members).await.map_err(|error| error.to_string())?;
        Ok(true)
    }

    /// Whether neither the assignment nor the group lists this member any more. If the node returns, it gets another
    /// member id. Metadata that is older than the member is ignored, since it may just be stale.
    async fn has_left(&self) -> bool {
        let (id, member) = (self.id, self.group.member());
        let metadata = self.parts.router.metadata();
        let is_named = |it: &ReplicaAssignment| it.members.contains(&member);
        let is_older = metadata.last_life < member.life && !probe::mutant!(RosterBelieved);
        if id == META.0 || is_older || metadata.assignments.get(&id).is_none_or(is_named) {
            return metadata.is_dissolved(id);
        }
        let members = self.parts.router.members(id).await;
        tracing::debug!(group = id, ?member, ?members, "replica removed");
        members.is_some_and(|it| it.has_left(member)) && !probe::mutant!(CopyLeftBehind)
    }

    /// Requests the next member id for this replica of the meta group: if one was assigned and then forgotten in a
    /// crash, the group sends the replica nothing any more.
    async fn learn_life(&self) {
        let Some(members) = self.parts.router.members(META.0).await else { return };
        let node = self.group.member().node;
        let of_node = members.voters.union(&members.learners).filter(|it| it.node == node);
        if let Some(newest) = of_node.max()
            && !probe::mutant!(MetaMemberIdUnlearned)
        {
            self.parts.meta.with(|it| *it = (*it).max(*newest));
        }
    }
}

/// Handles the Raft requests of other members concurrently, starting each in the order of arrival.
async fn answer(
    group: RaftGroup,
    peers: Peers,
    mut questions: mpsc::Receiver<(PeerRequest, Bytes)>,
) {
    let mut under_way: FuturesUnordered<BoxFuture<'static, (PeerRequest, Bytes)>> =
        FuturesUnordered::new();
    loop {
        tokio::select! {
            biased;
            Some((question, answer)) = under_way.next() => peers.answer(question, &answer),
            asked = questions.recv() => {
                let Some((question, body)) = asked else { return };
                let group = group.clone();
                under_way.push(Box::pin(async move { (question, group.answer(body).await) }));
            }
        }
    }
}

/// On drop, unregisters a group from the router and stops its member.
struct HostingGuard {
    router: Router,
    id: GroupId,
}

impl Drop for HostingGuard {
    fn drop(&mut self) {
        if let Some(group) = self.router.unhost(self.id) {
            let context = group.context().clone();
            context.spawn(async move { group.stop().await });
        }
    }
}

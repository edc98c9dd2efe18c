//! Checks of the cluster after it has settled.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use cluster::executor::ExecutorStatus;
use cluster::meta::RaftMember;
use cluster::request::ShardResponse;
use cluster::sharing::GroupId;
use cluster::slots::{META, ShardId};
use cluster::transport::NodeId;
use engine::{AppliedMark, EngineError, EngineGroupState, EngineRow};
use entity::Time;
use entity::registry::EncodedOutcome;
use raft::group::RaftGroup;
use runtime::client::Client;
use tokio::runtime::Runtime;
use tokio::task::LocalSet;
use workload::chance::Rng;
use workload::{Call, QueryBackend};

use super::cluster::{CALM, NodeWorld, NodeWorldPhase};
use super::load::attempt;
use crate::finding::Oracle;
use crate::timeline::TimelineCategory;

/// How long after the last fault everything has to be settled.
const SETTLING_MAX: Duration = Duration::from_mins(3);

/// Least error of a clock that stays wrong.
const WRONG: Duration = Duration::from_secs(1);

impl NodeWorld {
    /// Stops the faults. Nodes that no quorum needs may stay broken for ever.
    pub(super) async fn stop_faults(self: &Rc<Self>) {
        self.phase.set(NodeWorldPhase::Recovery);
        probe::setting::set_fault_injection(false);
        self.note("calm", &[], &[]);
        self.draw(|it, now| it.mark("world", now, TimelineCategory::Fault, "calm".to_owned()));
        self.parts.net.heal();
        self.parts.database.as_ref().inspect(|it| it.set(CALM));
        self.parts.net.set_faults(&self.parts.plan.faults.calm());
        for machine in self.machines.borrow().values() {
            machine.set_faults(1_000);
            machine.skew(0);
            machine.fill(false, false);
            if let Some(running) = &machine.running {
                running.context.resume();
            }
        }
        // Let nodes that are starting finish.
        tokio::time::sleep(Duration::from_secs(5)).await;
        if self.parts.plan.loses_some {
            self.leave_some().await;
        }
        self.skew_one();
    }

    /// The clock of one node stays wrong, provided that two others can detect it.
    fn skew_one(&self) {
        let (mut chance, there) = (Rng::of(self.parts.plan.seed, "wrong clock"), self.there());
        let faults = &self.parts.plan.faults;
        // With drifting clocks no node stays right.
        if faults.skew_micros == 0 || faults.drift != 0 || there.len() < 3 || chance.flips() {
            return;
        }
        let (node, wrong) = (*chance.pick(&there), WRONG + chance.duration(0..=faults.skew_micros));
        let micros = i64::try_from(wrong.as_micros()).expect("seconds");
        self.draw_fault(node, "a wrong clock for ever".to_owned());
        self.machines.borrow()[&node].skew(if chance.flips() { micros } else { -micros });
    }

    /// The nodes that run and are not lost.
    fn there(&self) -> Vec<NodeId> {
        let lost = self.lost.borrow();
        self.going().into_keys().filter(|it| !lost.contains(it)).collect()
    }

    /// Whether the leader's clock is wrong, although there is a member whose clock is right.
    fn is_led_wrongly(&self, id: GroupId, leader: RaftMember) -> bool {
        let (there, machines) = (self.there(), self.machines.borrow());
        let is_right = |it: &NodeId| there.contains(it) && !machines[it].is_skewed();
        machines[&NodeId(leader.node)].is_skewed() && self.assigned(id).iter().any(is_right)
    }

    /// Waits until everything has settled.
    pub(super) async fn settle(&self) {
        let deadline = tokio::time::Instant::now() + SETTLING_MAX;
        let mut unsettled = String::new();
        while tokio::time::Instant::now() < deadline {
            unsettled = self.unsettled().await;
            if unsettled.is_empty() {
                return;
            }
            tokio::time::sleep(Duration::from_millis(250)).await;
        }
        self.blame(Oracle::Settling.finds(format!("it has not settled: {unsettled}")));
    }

    /// The Raft groups that there are.
    pub(super) fn group_ids(&self) -> impl Iterator<Item = GroupId> + use<> {
        let all = |it: &mut super::invariants::AppliedEntryChecker| {
            it.placement
                .metadata
                .assignments
                .keys()
                .copied()
                .chain([META.0])
                .collect::<BTreeSet<_>>()
        };
        self.entry_checker.with(all).into_iter()
    }

    /// How many shards there are, with the new one of a split under way.
    pub(super) fn shard_count(&self) -> u32 {
        let splits = self.entry_checker.with(|it| it.placement.metadata.splits.len());
        self.parts.plan.shards + u32::try_from(splits).expect("a few")
    }

    /// Whether a group still needs a node, because its replacement is down.
    fn needs(&self, id: GroupId, node: NodeId) -> bool {
        let groups = self.groups(id);
        let leading = groups.iter().find(|it| it.is_presumed_leader());
        let voters = leading.map_or_default(|it| it.status().voters);
        let going = self.going();
        let is_there = |it: &NodeId| going.contains_key(it);
        let is_one_missing = self.assigned(id).iter().any(|it| !is_there(it));
        is_one_missing && voters.iter().any(|it| it.node == node.0)
    }

    /// The nodes that are to hold a group, as the last of them knows it.
    fn assigned(&self, id: GroupId) -> Vec<NodeId> {
        let going = self.going();
        let metadata_updates = going.values().map(|it| it.router().metadata());
        let latest = metadata_updates.filter_map(|it| it.assignments.get(&id).cloned());
        let latest = latest.max_by_key(|it| it.version);
        latest.map_or_else(Vec::new, |it| it.members.iter().map(|it| NodeId(it.node)).collect())
    }

    async fn unsettled(&self) -> String {
        if self.coming.get() > 0 {
            return "a machine is on its way".to_owned();
        }
        if let Some(what) = self.unmoved() {
            return what;
        }
        for (node, running) in &self.going() {
            let router = running.router();
            let held = router.metadata().hosted(*node);
            let mut left = router
                .groups()
                .into_iter()
                .map(|it| it.id())
                .filter(|it| *it != META.0 && !held.contains_key(it));
            if let Some(id) = left.find(|it| !self.needs(*it, *node)) {
                return format!("node {} still hosts group {}", node.0, id);
            }
        }
        for id in self.group_ids() {
            let groups = self.groups(id);
            let is_rotten = |it: &&RaftGroup| {
                matches!(it.engine().state(it.id()), Some(EngineGroupState::Damaged(_)))
            };
            if let Some(group) = groups.iter().find(is_rotten) {
                return format!("the rows of {:?} are rotten", group.member());
            }
            let Some(leader) = groups.iter().find(|it| it.is_presumed_leader()) else {
                return format!("group {id} has no leader");
            };
            if self.is_led_wrongly(id, leader.member()) {
                return format!("{:?} leads group {} by a wrong clock", leader.member(), id);
            }
            let status = leader.status();
            let expected = self.expected(id);
            let found: BTreeSet<_> = groups
                .iter()
                .filter(|it| it.status().applied == status.last)
                .map(RaftGroup::member)
                .collect();
            let found: BTreeSet<_> = found.intersection(&status.voters).copied().collect();
            if found.len() < expected {
                return format!(
                    "{found:?} of group {id} are there, {expected} should be: {status:?}"
                );
            }
        }
        for shard in (0..self.shard_count()).map(ShardId).chain([META]) {
            match self.executor(shard).await {
                Some(it)
                    if it.serving
                        && it.in_flight == 0
                        && it.queued == 0
                        && it.outbox_bytes == 0 => {}
                other => return format!("shard {}: {other:?}", shard.0),
            }
        }
        String::new()
    }

    /// How many copies of a group are on nodes that run.
    fn expected(&self, id: GroupId) -> usize {
        let going = self.going();
        let metadata_updates = going.values().map(|it| it.router().metadata());
        let newest =
            metadata_updates.max_by_key(|it| it.assignments.get(&id).map_or(0, |it| it.version));
        let members = newest.map_or_else(Vec::new, |it| it.group_members(id));
        members.iter().filter(|it| going.contains_key(&NodeId(it.node))).count()
    }

    async fn executor(&self, shard: ShardId) -> Option<ExecutorStatus> {
        let going = self.going();
        let mut hosted = going.values().filter_map(|it| it.router().hosted(shard));
        hosted.find(|it| it.inbox.is_some())?.executor().await
    }
}

/// Queries a settled world through one of its nodes.
pub(super) struct SettledClusterClient<'a> {
    pub(super) runtime: &'a Runtime,
    pub(super) tasks: &'a LocalSet,
    pub(super) client: Client,
}

impl QueryBackend for SettledClusterClient<'_> {
    fn answer(&mut self, call: Call) -> Result<EncodedOutcome, String> {
        match self.tasks.block_on(self.runtime, attempt(&self.client, &call, None)) {
            ShardResponse::Outcome(outcome) => Ok(outcome),
            ShardResponse::Failure(failure) => Err(format!("{failure:?} in answer to {call:?}")),
        }
    }

    fn is_at_rest(&self) -> bool {
        false
    }

    fn now(&self) -> Time {
        let _entered = self.runtime.enter();
        self.client.now()
    }
}

// Replicas at the same applied index must have the same rows.

/// Replicas are compared once in this many checks of the invariants, one shard at a time.
const LOOKS: usize = 5;

impl NodeWorld {
    /// Compares replicas during the run, one shard at a time.
    pub(super) fn compare_in_turn(&self, looks: u64) {
        let looks = usize::try_from(looks).unwrap_or(0);
        let shards = self.group_ids().count();
        if looks.is_multiple_of(LOOKS)
            && let Some(id) = self.group_ids().nth(looks / LOOKS % shards)
        {
            self.compare_newest(id);
        }
    }

    /// Compares the copies of a group that have applied all there is of it: after a crash others may have
    /// rows already whose entries they are to apply again.
    fn compare_newest(&self, id: GroupId) {
        let groups = self.groups(id);
        let last = groups.iter().map(|it| it.status().last).max().unwrap_or(0);
        let all = last.max(self.laws.with(|it| it.front(id)));
        // Skips unreadable copies: corrupt ones will be repaired, and failing ones stop.
        let sound = groups.iter().filter_map(|it| Some((it.member(), copy(it).ok()?)));
        let newest = sound.filter(|(_, copy)| copy.applied >= all);
        self.compare(id, newest);
    }

    /// Compares all copies of all groups, when everything has settled and can be read.
    pub(super) fn compare_all(&self) {
        for id in self.group_ids() {
            let mut copies = Vec::new();
            for group in self.groups(id) {
                match copy(&group) {
                    Ok(copy) => copies.push((group.member(), copy)),
                    Err(error) => {
                        let member = group.member();
                        let what = format!("the rows of {member:?} cannot be read: {error}");
                        return self.blame(Oracle::Replicas.finds(what));
                    }
                }
            }
            self.compare(id, copies);
        }
    }

    fn compare(
        &self,
        id: GroupId,
        copies: impl IntoIterator<Item = (RaftMember, ReplicaContents)>,
    ) {
        let mut firsts: BTreeMap<u64, (RaftMember, ReplicaContents)> = BTreeMap::new();
        for (member, copy) in copies {
            let Some((first, expected)) = firsts.get(&copy.applied) else {
                firsts.insert(copy.applied, (member, copy));
                continue;
            };
            probe::sometimes!(CopiesCompared);
            if *expected != copy {
                let at = copy.applied;
                let what = format!("{first:?} and {member:?} of group {id} differ at {at}");
                return self.blame(Oracle::Replicas.finds(what));
            }
        }
    }
}

/// A replica's applied index, the detail of that entry, and its rows.
#[derive(Eq, PartialEq)]
struct ReplicaContents {
    applied: u64,
    detail: Bytes,
    rows: Vec<EngineRow>,
}

fn copy(group: &RaftGroup) -> Result<ReplicaContents, EngineError> {
    let mut view = group.engine().snapshot(group.id())?;
    let mut rows = Vec::new();
    while let Some(chunk) = view.next_chunk(1 << 20)? {
        rows.extend(chunk);
    }
    let AppliedMark { applied, ref detail, .. } = *view.mark();
    Ok(ReplicaContents { applied, detail: detail.clone(), rows })
}

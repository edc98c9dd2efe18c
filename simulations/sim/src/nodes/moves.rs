//! An operator who drains, undrains, weighs and removes nodes and pins and splits shards, during other faults.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use cluster::meta::api::{
    MoveError, NodeDrain, PinShard, RemoveNode, Resume, ResumeError, SetDrain, SetWeight,
    WEIGHT_MAX,
};
use cluster::meta::groups::{Migrate, MigrationStep};
use cluster::meta::splits::BeginSplit;
use cluster::meta::{ClusterMetadata, MetaKey, NodeStartHistory};
use cluster::sharing::is_shared;
use cluster::slots::ShardId;
use cluster::transport::NodeId;
use entity::Data;
use workload::{Call, CallOutcome};

use super::cluster::{NodeWorld, NodeWorldPhase};
use super::machine::SimulatedMachine;
use super::plan::FaultClass;
use crate::chance::Rng;
use crate::finding::Oracle;

/// Poll interval for the end of a drain, and the number of polls.
const DRAIN_PERIOD: Duration = Duration::from_millis(500);
const DRAIN_POLLS: u32 = 30;

/// Most splits in one world.
pub(super) const SPLITS_MAX: u32 = 8;

/// The nodes that keep three copies of everything in seeds in which disks are damaged.
const CORE: [&str; 3] = ["n1", "n2", "n3"];

#[derive(Default)]
pub(super) struct SimulatedOperator {
    /// Whether a group may have fewer than three members from now on, so that no disk may be damaged.
    pub(super) is_thin: Cell<bool>,
    /// The nodes that were stopped to be removed.
    pub(super) removed: RefCell<BTreeSet<NodeId>>,
    /// Subjects that may change without a command, or by one whose outcome is unknown.
    pub(super) in_doubt: RefCell<BTreeSet<MoveSubject>>,
}

/// The target of an operator's command.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum MoveSubject {
    Node(NodeId),
    Shard(ShardId),
}

/// A command of the operator.
#[derive(Clone, Copy, Debug)]
enum OperatorMove {
    Drain(NodeId, Option<NodeDrain>),
    Weigh(NodeId, u32),
    Pin(ShardId, Option<NodeId>),
    Remove(NodeId),
}

impl OperatorMove {
    fn call(self) -> Call {
        match self {
            Self::Drain(node, drain) => Call::command(&MetaKey, &SetDrain { node, drain }),
            Self::Weigh(node, weight) => Call::command(&MetaKey, &SetWeight { node, weight }),
            Self::Pin(ShardId(shard), node) => Call::command(&MetaKey, &PinShard { shard, node }),
            Self::Remove(node) => Call::command(&MetaKey, &RemoveNode { node }),
        }
    }

    fn subject(self) -> MoveSubject {
        match self {
            Self::Drain(node, _) | Self::Weigh(node, _) | Self::Remove(node) => {
                MoveSubject::Node(node)
            }
            Self::Pin(shard, _) => MoveSubject::Shard(shard),
        }
    }

    fn is_done(self, metadata: &ClusterMetadata) -> bool {
        match self {
            Self::Drain(node, drain) => metadata.drains.get(&node) == drain.as_ref(),
            Self::Weigh(node, to) => metadata.nodes.get(&node).is_some_and(|it| it.weight == to),
            Self::Pin(shard, node) => metadata.pins.get(&shard) == node.as_ref(),
            Self::Remove(node) => !metadata.nodes.contains_key(&node),
        }
    }
}

impl NodeWorld {
    /// Makes a random move of an operator, mostly on this node.
    pub(super) async fn operate(self: &Rc<Self>, node: NodeId, chance: &mut Rng) {
        let metadata = self.metadata();
        let nodes: Vec<_> = metadata.nodes.keys().copied().collect();
        let other = *chance.pick(&nodes);
        let order = match chance.below(8) {
            0 if self.may_empty(node) => return self.retire(node, chance).await,
            1 | 2 if self.may_empty(node) => return self.drain(node, other, chance).await,
            3 if self.may_empty(node) => OperatorMove::Weigh(node, 0),
            4 => OperatorMove::Weigh(node, *chance.pick(&[30, 70, WEIGHT_MAX + 1])),
            5 => OperatorMove::Drain(metadata.drains.keys().next().copied().unwrap_or(node), None),
            _ => OperatorMove::Pin(self.any_shard(chance), (chance.below(4) > 0).then_some(node)),
        };
        self.order(order, chance).await;
    }

    /// Splits any shard, whether or not another split is under way.
    pub(super) async fn split(&self, chance: &mut Rng) {
        let (parent, child) = (self.any_shard(chance), ShardId(self.metadata().cluster.shards));
        if child.0 < self.parts.plan.shards + SPLITS_MAX {
            let done = self
                .call(&Call::command(&MetaKey, &BeginSplit { parent, child }), None, chance)
                .await;
            self.note("split", &[parent.0.into(), child.0.into()], done.to_string().as_bytes());
        }
    }

    /// Sends any shard to any shared group, or to a new one. The placement driver may send it back.
    pub(super) async fn migrate(&self, chance: &mut Rng) {
        let (shard, metadata) = (self.any_shard(chance), self.metadata());
        if self.parts.database.is_some() || !self.is_mended() {
            return;
        }
        let others = metadata
            .assignments
            .keys()
            .copied()
            .filter(|it| is_shared(*it) && *it != metadata.group_of(shard));
        let to = *chance.pick(&others.chain([metadata.next_group()]).collect::<Vec<_>>());
        let nodes = metadata.members(shard).iter().map(|it| NodeId(it.node)).collect();
        let begin = Migrate {
            shard,
            epoch: metadata.home(shard).epoch,
            step: MigrationStep::Begin(to, nodes),
        };
        let done = self.call(&Call::command(&MetaKey, &begin), None, chance).await;
        if chance.below(4) == 0 {
            tokio::time::sleep(chance.duration(100..=200_000)).await;
            let abort = Migrate { step: MigrationStep::Abort, ..begin };
            self.call(&Call::command(&MetaKey, &abort), None, chance).await;
        }
        self.note("migrate", &[shard.0.into(), to.into()], done.to_string().as_bytes());
    }

    /// Whether a node may be left without a share. With a drain that can leave fewer than three copies.
    pub(super) fn may_empty(&self, node: NodeId) -> bool {
        let plan = &self.parts.plan;
        if !plan.faults.has(FaultClass::Drain) {
            return true;
        }
        let Some(record) = self.metadata().nodes.remove(&node) else { return false };
        if !CORE.contains(&&*record.name) {
            return true;
        }
        if Rng::of(plan.seed, "fewer copies").flips() && self.is_mended() {
            self.moves.is_thin.set(true);
        }
        self.moves.is_thin.get()
    }

    pub(super) fn metadata(&self) -> ClusterMetadata {
        self.entry_checker.with(|it| it.placement.metadata.clone())
    }

    /// Sends a command. One that is acknowledged has its effect, and one that is refused has none.
    async fn order(&self, order: OperatorMove, chance: &mut Rng) -> CallOutcome {
        let was_done = order.is_done(&self.metadata());
        let done = self.call(&order.call(), None, chance).await;
        self.note("move", &[], format!("{order:?}: {done}").as_bytes());
        let expected = match &done {
            CallOutcome::Reply(_) => true,
            CallOutcome::Refusal(why) => {
                let is_second = MoveError::decode(why) == Ok(MoveError::Draining);
                probe::sometimes!(SecondDrainRefused, is_second);
                was_done
            }
            CallOutcome::Unknown => {
                self.moves.in_doubt.borrow_mut().insert(order.subject());
                return done;
            }
        };
        let is_sure = !self.moves.in_doubt.borrow().contains(&order.subject());
        if is_sure && order.is_done(&self.metadata()) != expected {
            self.blame(Oracle::Moves.finds(format!("{order:?}: {done}, and the metadata differs")));
        }
        done
    }

    /// Drains a node. Sometimes a shard is pinned to it, another drain begins in the same moment, or its power fails.
    async fn drain(self: &Rc<Self>, node: NodeId, other: NodeId, chance: &mut Rng) {
        if chance.flips() {
            self.order(OperatorMove::Pin(self.any_shard(chance), Some(node)), chance).await;
        }
        let [first, second] =
            [node, other].map(|it| OperatorMove::Drain(it, Some(NodeDrain::default())));
        if other != node && chance.flips() && self.may_empty(other) {
            let twin = &mut Rng::of(chance.draw(), "second drain");
            tokio::join!(self.order(first, chance), self.order(second, twin));
        } else {
            self.order(first, chance).await;
        }
        tokio::time::sleep(chance.duration(1_000..=2_000_000)).await;
        if chance.flips()
            && self.phase.get() == NodeWorldPhase::Faults
            && self.running().contains(&node)
        {
            let metadata = self.metadata();
            let is_busy = metadata.drains.contains_key(&node) && !metadata.hosted(node).is_empty();
            probe::sometimes!(DrainingNodeKilled, is_busy);
            self.kill(node, chance).await;
        }
    }

    /// Drains a node, stops it when it is empty, and removes it. An attempt to remove it before that is refused.
    async fn retire(self: &Rc<Self>, node: NodeId, chance: &mut Rng) {
        let begun = self.order(OperatorMove::Drain(node, Some(NodeDrain::default())), chance).await;
        if !matches!(begun, CallOutcome::Reply(_)) {
            return;
        }
        // An attempt that is still on its way could remove it later.
        if !matches!(self.order(OperatorMove::Remove(node), chance).await, CallOutcome::Refusal(_))
        {
            return;
        }
        for _ in 0..DRAIN_POLLS {
            tokio::time::sleep(DRAIN_PERIOD).await;
            if self.is_empty(node, chance).await && self.phase.get() == NodeWorldPhase::Faults {
                probe::sometimes!(NodeDrained);
                self.coming.set(self.coming.get() + 1);
                self.remove(node, chance).await;
                return self.coming.set(self.coming.get() - 1);
            }
        }
    }

    /// Whether all groups confirm that they do without a node, by the same check as the operator's routes.
    async fn is_empty(&self, node: NodeId, chance: &mut Rng) -> bool {
        let Some(client) = self.any_client(chance) else { return false };
        let metadata = client.router().metadata();
        if !metadata.drains.contains_key(&node) || !metadata.hosted(node).is_empty() {
            return false;
        }
        for group in self.group_ids() {
            let members = client.router().members(group).await;
            if members
                .is_none_or(|it| it.is_changing || it.voters.iter().any(|it| it.node == node.0))
            {
                return false;
            }
        }
        true
    }

    /// Stops a node and removes it. Half of the time it is started again, and refused.
    async fn remove(self: &Rc<Self>, node: NodeId, chance: &mut Rng) {
        let Some(machine) = self.take_away(node).await else { return };
        self.moves.removed.borrow_mut().insert(node);
        for order in [
            OperatorMove::Drain(node, Some(NodeDrain { is_complete: true })),
            OperatorMove::Remove(node),
        ] {
            while self.order(order, chance).await == CallOutcome::Unknown && !self.is_wrong() {}
        }
        let is_removed = !self.metadata().nodes.contains_key(&node);
        if is_removed && (chance.flips() || self.phase.get() != NodeWorldPhase::Faults) {
            return;
        }
        self.machines.borrow_mut().insert(node, machine);
        if !is_removed {
            self.moves.removed.borrow_mut().remove(&node);
            return self.switch_on(node).await;
        }
        probe::sometimes!(RemovedNodeReturned);
        self.lost.borrow_mut().insert(node);
        self.switch_on(node).await;
        tokio::time::sleep(chance.duration(1_000..=5_000_000)).await;
        let resume =
            Resume { node, starts: NodeStartHistory { count: 1, heard: 0, marks: vec![1] } };
        let done = self.call(&Call::command(&MetaKey, &resume), None, chance).await;
        let is_refused = match &done {
            CallOutcome::Refusal(why) => ResumeError::decode(why) == Ok(ResumeError::Removed),
            CallOutcome::Reply(_) => false,
            CallOutcome::Unknown => true,
        };
        if !is_refused {
            self.blame(Oracle::Moves.finds(format!("removed node {} resumes: {done}", node.0)));
        }
        self.take_away(node).await;
    }

    /// Switches a machine off, and excludes it from other faults. None if its disk was lost meanwhile.
    async fn take_away(&self, node: NodeId) -> Option<SimulatedMachine> {
        if !self.machines.borrow().contains_key(&node) {
            // It may be starting.
            tokio::time::sleep(DRAIN_PERIOD).await;
        }
        self.cut_power(node);
        let machine = self.machines.borrow_mut().remove(&node);
        self.check_tasks_ended(node).await;
        machine
    }

    /// Describes the pending moves, if operators have moved anything and no node stays broken.
    pub(super) fn unmoved(&self) -> Option<String> {
        if let Some((parent, _)) = self.metadata().splitting() {
            return Some(format!("shard {} is being split", parent.0));
        }
        if let Some(what) = self.entry_checker.with(|it| it.stays.unsettled(&it.placement.metadata))
        {
            return Some(what);
        }
        let are_all_there = self.lost.borrow().is_subset(&self.moves.removed.borrow());
        let is_judged = are_all_there && self.parts.plan.faults.has(FaultClass::Drain);
        self.entry_checker.with(|it| it.placement.unsettled()).filter(|_| is_judged)
    }
}

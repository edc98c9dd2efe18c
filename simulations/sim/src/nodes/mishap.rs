//! What goes wrong while the seed says so.

use std::rc::Rc;
use std::time::Duration;

use cluster::meta::api::Join;
use cluster::meta::{MetaKey, NodeRecord};
use cluster::slots::{META, ShardId};
use cluster::transport::NodeId;
use entity::Time;
use raft::group::Group;
use runtime::leave::LEAVE_MAX;
use workload::Call;

use super::cluster::{NodeWorld, NodeWorldPhase};
use super::faults::FaultClass;
use super::load::attempt;
use super::machine::SimulatedMachine;
use super::moves::MoveSubject;
use crate::chance::Rng;

/// How long clients of a node that is to end have for what they have asked.
const DRAIN: Duration = Duration::from_millis(100);

/// Longest fsync of a disk that stands still, in microseconds; some take ten times as long.
const STALL_MICROS: u64 = 300_000;

/// Something that goes wrong.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum NodeFault {
    /// The power of a machine fails.
    Kill,
    /// A node stands still for a while.
    Pause,
    /// Nodes do not hear others.
    Cut,
    /// A shard is handed over.
    HandOver,
    /// A clock jumps.
    Skew,
    /// A clock is far off for some seconds.
    Jump,
    /// A record that a shard has proposed is proposed once more, late.
    Echo,
    /// A node is to hold nothing any more, or its share again.
    Weigh,
    /// A disk is nearly full for a while.
    Fill,
    /// Rows rot while a node runs.
    Decay,
    /// Replication of a shard ends on a node, and is begun again.
    Stumble,
    /// The power of several machines fails in one moment.
    BlackOut,
    /// A disk is lost.
    Wipe,
    /// Nodes are cut off one after the other.
    Swizzle,
    /// A disk fails, and with it the process.
    DiskError,
    /// A disk stands still.
    Stall,
    /// A disk loses what it had said was durable.
    LostTail,
    /// An operator moves something.
    Drain,
    /// An operator splits a shard.
    Split,
    /// A shard is sent to another group.
    Migrate,
}

impl NodeFault {
    const ALL: [Self; 20] = [
        Self::Kill,
        Self::Pause,
        Self::Cut,
        Self::HandOver,
        Self::Skew,
        Self::Jump,
        Self::Echo,
        Self::Weigh,
        Self::Fill,
        Self::Decay,
        Self::Stumble,
        Self::BlackOut,
        Self::Wipe,
        Self::Swizzle,
        Self::DiskError,
        Self::Stall,
        Self::LostTail,
        Self::Drain,
        Self::Split,
        Self::Migrate,
    ];

    fn class(self) -> FaultClass {
        match self {
            Self::Kill => FaultClass::Kill,
            Self::Pause => FaultClass::Pause,
            Self::Cut => FaultClass::Cut,
            Self::HandOver => FaultClass::HandOver,
            Self::Skew => FaultClass::Skew,
            Self::Jump => FaultClass::Jump,
            Self::Echo => FaultClass::Echo,
            Self::Weigh => FaultClass::Weigh,
            Self::Fill => FaultClass::Fill,
            Self::Decay => FaultClass::Decay,
            Self::Stumble => FaultClass::Stumble,
            Self::BlackOut => FaultClass::BlackOut,
            Self::Wipe => FaultClass::Wipe,
            Self::Swizzle => FaultClass::Swizzle,
            Self::DiskError => FaultClass::DiskError,
            Self::Stall => FaultClass::Stall,
            Self::LostTail => FaultClass::LostTail,
            Self::Drain => FaultClass::Drain,
            Self::Split => FaultClass::Split,
            Self::Migrate => FaultClass::Migrate,
        }
    }
}

impl NodeWorld {
    /// Lets everything go wrong that the seed says, each kind by its own clock.
    pub(super) fn begin_mishaps(self: &Rc<Self>) {
        probe::setting::stir(true);
        self.parts.net.suffer(&self.parts.plan.faults);
        for machine in self.machines.borrow().values() {
            machine.suffer(self.parts.plan.faults.sync_micros);
        }
        for mishap in NodeFault::ALL {
            let Some(mean) = self.parts.plan.faults.mean(mishap.class()) else { continue };
            tokio::task::spawn_local(Rc::clone(self).repeat(mishap, mean));
        }
    }

    /// One kind of mishap, again and again. Each has chance of its own: one that is left out shifts no other.
    async fn repeat(self: Rc<Self>, mishap: NodeFault, mean: Duration) {
        let (seed, name) = (self.parts.plan.seed, mishap.class().name());
        let mut chance = Rng::of(seed, &format!("when: {name}"));
        let mean = u64::try_from(mean.as_micros()).expect("seconds");
        for number in 1.. {
            tokio::time::sleep(chance.duration(mean / 4..=mean * 7 / 4)).await;
            if self.phase.get() != NodeWorldPhase::Faults {
                return;
            }
            self.counts.events.borrow_mut().insert(name, number);
            if self.parts.plan.scenario.happens(name, number) && !self.is_delicate.get() {
                self.counts.faults.set(self.counts.faults.get() + 1);
                let chance = &mut Rng::of(seed, &format!("{name} {number}"));
                self.under_way.set(self.under_way.get() + 1);
                self.go_wrong(mishap, number, chance).await;
                self.under_way.set(self.under_way.get() - 1);
            }
        }
    }

    async fn go_wrong(self: &Rc<Self>, mishap: NodeFault, number: u64, chance: &mut Rng) {
        let running = self.running();
        if running.is_empty() {
            return;
        }
        let node = *chance.pick(&running);
        let name = mishap.class().name();
        self.note("mishap", &[number, u64::from(node.0)], name.as_bytes());
        self.draw_fault(node, format!("{name} {number}"));
        match mishap {
            NodeFault::Kill => self.kill(node, chance).await,
            NodeFault::Pause => self.stand_still(node, chance).await,
            NodeFault::Cut => self.cut(node, chance).await,
            NodeFault::HandOver => self.hand_over(chance).await,
            NodeFault::Echo => self.echo(chance).await,
            NodeFault::Decay => self.decay(node, chance),
            NodeFault::Stumble => self.stumble(chance).await,
            NodeFault::BlackOut => self.black_out(chance).await,
            NodeFault::Wipe => self.wipe(node, chance).await,
            NodeFault::LostTail => self.lose_tail(chance).await,
            NodeFault::Swizzle => self.swizzle(chance).await,
            NodeFault::DiskError => self.fail_disk(node, chance).await,
            NodeFault::Stall => {
                let suffer = |micros| {
                    let machines = self.machines.borrow();
                    // It may be gone, and calm disks stay so.
                    if let Some(machine) = machines.get(&node)
                        && self.phase.get() == NodeWorldPhase::Faults
                    {
                        machine.suffer(micros);
                    }
                };
                suffer(STALL_MICROS);
                tokio::time::sleep(chance.duration(1_000..=STALL_MICROS)).await;
                suffer(self.parts.plan.faults.sync_micros);
            }
            NodeFault::Weigh => self.weigh(node, chance).await,
            NodeFault::Drain => self.operate(node, chance).await,
            NodeFault::Split => self.split(chance).await,
            NodeFault::Migrate => self.migrate(chance).await,
            NodeFault::Fill => self.fill(node, chance).await,
            NodeFault::Jump => self.jump_clock(node, chance).await,
            NodeFault::Skew => {
                let limit = self.parts.plan.faults.skew_micros;
                let skew = chance.below(2 * limit + 1).cast_signed() - limit.cast_signed();
                self.machines.borrow()[&node].skew(skew);
            }
        }
    }

    /// Shuts a node down gracefully: clients leave, and then it hands over leadership. Returns whether it
    /// lived to do so.
    pub(super) async fn announce(&self, node: NodeId) -> bool {
        let close = |machine: &mut SimulatedMachine| {
            let running = machine.running.as_mut()?;
            running.is_closed = true;
            Some((running.node.clone(), running.context.clone()))
        };
        let closed = self.machines.borrow_mut().get_mut(&node).and_then(close);
        let Some((closed, context)) = closed else { return false };
        self.note("announced", &[u64::from(node.0)], &[]);
        tokio::time::sleep(DRAIN).await;
        tokio::time::timeout(2 * LEAVE_MAX, closed.leave()).await.ok();
        !context.is_over()
    }

    /// Rows of a copy rot while the node runs.
    fn decay(&self, node: NodeId, chance: &mut Rng) {
        let id = self.any_group(chance);
        if self.may_rot()
            && let Some(machine) = self.machines.borrow().get(&node)
            && machine.decay(id)
        {
            self.hurt(node);
            self.note("decay", &[u64::from(node.0), u64::from(id)], &[]);
        }
    }

    /// A copy of a shard begins again in the same process, with what is not on the disk yet; half of
    /// the time the power fails soon.
    async fn stumble(self: &Rc<Self>, chance: &mut Rng) {
        let groups = self.groups(self.any_group(chance));
        let Some(leading) = groups.iter().find(|it| it.believes_to_lead()) else { return };
        let group = if chance.flips() { leading } else { chance.pick(&groups) };
        self.note("stumble", &[u64::from(group.member().node), u64::from(group.id())], &[]);
        group.stop().await;
        if chance.flips() {
            tokio::time::sleep(chance.duration(100..=100_000)).await;
            self.kill(NodeId(group.member().node), chance).await;
        }
    }

    /// Nodes do not hear each other: a node and others, half of the time one that leads.
    async fn cut(&self, node: NodeId, chance: &mut Rng) {
        let groups = self.groups(self.any_group(chance));
        let leading = groups.iter().find(|it| it.believes_to_lead()).filter(|_| chance.flips());
        let node = leading.map_or(node, |it| NodeId(it.member().node));
        if self.parts.plan.scenario.regions.is_some() && chance.flips() {
            return self.lose_region(node, chance).await;
        }
        let others: Vec<_> = self.nodes().filter(|it| *it != node).collect();
        let (hears, speaks) = match chance.below(4) {
            0 => (true, false),
            1 => (false, true),
            _ => (false, false),
        };
        let whole = chance.flips();
        for other in others {
            if whole || chance.flips() {
                if !speaks {
                    self.parts.net.cut(node, other);
                }
                if !hears {
                    self.parts.net.cut(other, node);
                }
            }
        }
        tokio::time::sleep(chance.duration(10_000..=6_000_000)).await;
        // Some of them for good, by now.
        if self.phase.get() == NodeWorldPhase::Faults {
            self.parts.net.heal();
        }
    }

    /// Cuts the region of a node off from the others.
    async fn lose_region(&self, node: NodeId, chance: &mut Rng) {
        let zone = |it| self.parts.plan.zone(it);
        let (inside, outside): (Vec<_>, Vec<_>) =
            self.nodes().partition(|it| zone(*it) == zone(node));
        for (one, other) in inside.iter().flat_map(|one| outside.iter().map(move |it| (*one, *it)))
        {
            self.parts.net.cut(one, other);
            self.parts.net.cut(other, one);
        }
        tokio::time::sleep(chance.duration(1_000_000..=8_000_000)).await;
        if self.phase.get() == NodeWorldPhase::Faults {
            self.parts.net.heal();
        }
    }

    /// Cuts nodes off one after the other, and lets them hear again in another order.
    async fn swizzle(&self, chance: &mut Rng) {
        let mut nodes: Vec<_> = self.nodes().collect();
        nodes.retain(|_| chance.flips());
        for is_cut in [true, false] {
            chance.shuffle(&mut nodes);
            for node in &nodes {
                if self.phase.get() != NodeWorldPhase::Faults {
                    return;
                }
                for other in self.nodes().filter(|it| it != node) {
                    for (from, to) in [(*node, other), (other, *node)] {
                        if is_cut {
                            self.parts.net.cut(from, to);
                        } else {
                            self.parts.net.mend(from, to);
                        }
                    }
                }
                tokio::time::sleep(chance.duration(1_000..=800_000)).await;
            }
        }
    }

    /// Proposes an old record of a shard again: it must not be applied twice.
    async fn echo(&self, chance: &mut Rng) {
        let id = self.any_group(chance);
        let record = self.witness.with(|witness| witness.any_record(id, chance));
        let leading = self.groups(id).into_iter().find(Group::believes_to_lead);
        if let (Some(group), Some(record)) = (leading, record) {
            group.propose(record, |_| {}).await;
        }
    }

    /// Gives a node another weight, if a node accepts the command.
    async fn weigh(&self, node: NodeId, chance: &mut Rng) {
        let Some(client) = self.any_client(chance) else { return };
        let Some(record) = client.router().roster().nodes.get(&node).cloned() else { return };
        if self.moves.removed.borrow().contains(&node) || !self.may_empty(node) {
            return;
        }
        self.moves.in_doubt.borrow_mut().insert(MoveSubject::Node(node));
        let join = Join { node: NodeRecord { weight: 100 - record.weight, ..record } };
        attempt(&client, &Call::command(&MetaKey, &join), None).await;
    }

    /// The group of any shard, or one that it migrates from or to.
    pub(super) fn any_group(&self, chance: &mut Rng) -> u32 {
        let shard = self.any_shard(chance);
        let groups: Vec<_> =
            self.witness.with(|it| it.placement.roster.home(shard)).groups().collect();
        if let [only] = groups[..] { only } else { *chance.pick(&groups) }
    }

    pub(super) fn any_shard(&self, chance: &mut Rng) -> ShardId {
        if chance.below(5) == 0 {
            return META;
        }
        ShardId(u32::try_from(chance.below(u64::from(self.shard_count()))).expect("a few"))
    }

    /// Some shard goes to some other copy.
    async fn hand_over(&self, chance: &mut Rng) {
        let id = self.any_group(chance);
        let leading = self.groups(id).into_iter().find(Group::believes_to_lead);
        if let Some(group) = leading {
            let voters: Vec<_> = group.status().voters.into_iter().collect();
            let heir = *chance.pick(&voters);
            if heir != group.member() {
                group.transfer(heir).await;
            }
        }
    }
}

/// The moment of the world, by true time.
pub(super) fn true_time(began: tokio::time::Instant) -> Time {
    crate::world::cluster::BEGINNING + began.elapsed()
}

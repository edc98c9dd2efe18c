//! Injection of faults into a running cluster of nodes, within a fault budget.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use cluster::meta::api::Join;
use cluster::meta::{MetaKey, NodeRecord, RaftMember};
use cluster::sharing::GroupId;
use cluster::slots::{META, ShardId};
use cluster::transport::NodeId;
use engine::EngineGroupState;
use entity::Time;
use raft::group::RaftGroup;
use raft::machine::AppliedRaftEntry;
use runtime::leave::LEAVE_MAX;
use tasks::NodeContext;
use tokio::time::{Instant, sleep};
use workload::Call;

use super::cluster::{NodeWorld, NodeWorldPhase};
use super::load::attempt;
use super::machine::{SimulatedMachine, SimulatedNode};
use super::moves::MoveSubject;
use super::plan::FaultClass;
use crate::chance::Rng;
use crate::finding::{Finding, Oracle};

/// Time for the requests in flight at a node that shuts down.
const DRAIN: Duration = Duration::from_millis(100);

/// Longest fsync of a stalled disk, in microseconds; some take ten times as long.
const STALL_MICROS: u64 = 300_000;

/// A fault that is injected at random intervals.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum NodeFault {
    /// The power of a machine fails.
    Kill,
    /// A node is suspended for a while.
    Pause,
    /// A network partition.
    Cut,
    /// A shard is handed over.
    HandOver,
    /// A clock jumps.
    Skew,
    /// A clock is far off for some seconds.
    Jump,
    /// A record that a shard has proposed is proposed once more, late.
    Echo,
    /// A node's weight is set to zero, or restored.
    Weigh,
    /// A disk is nearly full for a while.
    Fill,
    /// Rows are corrupted while a node runs.
    Decay,
    /// A replica is restarted within its process.
    Stumble,
    /// The power of several machines fails in one moment.
    BlackOut,
    /// A disk is lost.
    Wipe,
    /// Nodes are cut off one after the other.
    Swizzle,
    /// A disk fails, and with it the process.
    DiskError,
    /// A disk stalls.
    Stall,
    /// A disk loses writes whose fsync it had acknowledged.
    LostTail,
    /// An operator drains, weighs or removes a node, or pins a shard.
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
    /// Starts the seed's recurring faults, each on its own schedule.
    pub(super) fn begin_faults(self: &Rc<Self>) {
        probe::setting::set_fault_injection(true);
        self.parts.net.set_faults(&self.parts.plan.faults);
        for machine in self.machines.borrow().values() {
            machine.set_faults(self.parts.plan.faults.sync_micros);
        }
        for fault in NodeFault::ALL {
            let Some(mean) = self.parts.plan.faults.mean(fault.class()) else { continue };
            tokio::task::spawn_local(Rc::clone(self).repeat(fault, mean));
        }
    }

    /// Injects one kind of fault repeatedly. Each has its own random stream, so that leaving one out shifts no other.
    async fn repeat(self: Rc<Self>, fault: NodeFault, mean: Duration) {
        let (seed, name) = (self.parts.plan.seed, fault.class().name());
        let mut chance = Rng::of(seed, &format!("when: {name}"));
        let mean = u64::try_from(mean.as_micros()).expect("seconds");
        for number in 1.. {
            sleep(chance.duration(mean / 4..=mean * 7 / 4)).await;
            if self.phase.get() != NodeWorldPhase::Faults {
                return;
            }
            self.counts.events.borrow_mut().insert(name, number);
            if self.parts.plan.scenario.happens(name, number) && !self.is_delicate.get() {
                self.counts.faults.set(self.counts.faults.get() + 1);
                let chance = &mut Rng::of(seed, &format!("{name} {number}"));
                self.under_way.set(self.under_way.get() + 1);
                self.inject_fault(fault, number, chance).await;
                self.under_way.set(self.under_way.get() - 1);
            }
        }
    }

    async fn inject_fault(self: &Rc<Self>, fault: NodeFault, number: u64, chance: &mut Rng) {
        let running = self.running();
        if running.is_empty() {
            return;
        }
        let node = *chance.pick(&running);
        let name = fault.class().name();
        self.note("mishap", &[number, u64::from(node.0)], name.as_bytes());
        self.draw_fault(node, format!("{name} {number}"));
        match fault {
            NodeFault::Kill => self.kill(node, chance).await,
            NodeFault::Pause => self.suspend(node, chance).await,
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
                let set_faults = |micros| {
                    let machines = self.machines.borrow();
                    // The machine may be gone, and a disk stays fast once the faults have ended.
                    if let Some(machine) = machines.get(&node)
                        && self.phase.get() == NodeWorldPhase::Faults
                    {
                        machine.set_faults(micros);
                    }
                };
                set_faults(STALL_MICROS);
                sleep(chance.duration(1_000..=STALL_MICROS)).await;
                set_faults(self.parts.plan.faults.sync_micros);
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
        sleep(DRAIN).await;
        tokio::time::timeout(2 * LEAVE_MAX, closed.leave()).await.ok();
        !context.is_over()
    }

    /// Corrupts the rows of a replica while its node runs.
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

    /// Restarts a replica within its process, with data that is not on the disk yet; half of the time the power fails
    /// soon after.
    async fn stumble(self: &Rc<Self>, chance: &mut Rng) {
        let groups = self.groups(self.any_group(chance));
        let Some(leading) = groups.iter().find(|it| it.is_presumed_leader()) else { return };
        let group = if chance.flips() { leading } else { chance.pick(&groups) };
        self.note("stumble", &[u64::from(group.member().node), u64::from(group.id())], &[]);
        group.stop().await;
        if chance.flips() {
            sleep(chance.duration(100..=100_000)).await;
            self.kill(NodeId(group.member().node), chance).await;
        }
    }

    /// Partitions a node from some others; half of the time the node is a leader.
    async fn cut(&self, node: NodeId, chance: &mut Rng) {
        let groups = self.groups(self.any_group(chance));
        let leading = groups.iter().find(|it| it.is_presumed_leader()).filter(|_| chance.flips());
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
        sleep(chance.duration(10_000..=6_000_000)).await;
        // After the fault phase, some cuts are permanent.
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
        sleep(chance.duration(1_000_000..=8_000_000)).await;
        if self.phase.get() == NodeWorldPhase::Faults {
            self.parts.net.heal();
        }
    }

    /// Cuts nodes off one after the other, and reconnects them in another order.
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
                sleep(chance.duration(1_000..=800_000)).await;
            }
        }
    }

    /// Proposes an old record of a shard again: it must not be applied twice.
    async fn echo(&self, chance: &mut Rng) {
        let id = self.any_group(chance);
        let record = self.entry_checker.with(|entry_checker| entry_checker.any_record(id, chance));
        let leading = self.groups(id).into_iter().find(RaftGroup::is_presumed_leader);
        if let (Some(group), Some(record)) = (leading, record) {
            group.propose(record, |_| {}).await;
        }
    }

    /// Gives a node another weight, if a node accepts the command.
    async fn weigh(&self, node: NodeId, chance: &mut Rng) {
        let Some(client) = self.any_client(chance) else { return };
        let Some(record) = client.router().metadata().nodes.get(&node).cloned() else { return };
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
            self.entry_checker.with(|it| it.placement.metadata.home(shard)).groups().collect();
        if let [only] = groups[..] { only } else { *chance.pick(&groups) }
    }

    pub(super) fn any_shard(&self, chance: &mut Rng) -> ShardId {
        if chance.below(5) == 0 {
            return META;
        }
        ShardId(u32::try_from(chance.below(u64::from(self.shard_count()))).expect("a few"))
    }

    /// Transfers the leadership of a random shard to another replica.
    async fn hand_over(&self, chance: &mut Rng) {
        let id = self.any_group(chance);
        let leading = self.groups(id).into_iter().find(RaftGroup::is_presumed_leader);
        if let Some(group) = leading {
            let voters: Vec<_> = group.status().voters.into_iter().collect();
            let heir = *chance.pick(&voters);
            if heir != group.member() {
                group.transfer(heir).await;
            }
        }
    }
}

/// The true time of the world.
pub(super) fn true_time(began: Instant) -> Time {
    crate::world::cluster::BEGINNING + began.elapsed()
}

// Fault budget: no fault may destroy the only copy of something.

impl NodeWorld {
    /// Whether a disk may be damaged or lost: none has been, or every group has recovered since. So a group never lacks
    /// more than one of the members that it counts on.
    pub(super) fn may_rot(&self) -> bool {
        let plan = &self.parts.plan;
        plan.nodes >= 3 && plan.copies >= 3 && !self.moves.is_thin.get() && self.is_mended()
    }

    /// Whether a follower may lose what it has acknowledged. Of two members the other one has all of it.
    pub(super) fn may_lose_tail(&self) -> bool {
        let are_two = self.parts.plan.nodes == 2 && !self.moves.is_thin.get();
        self.may_rot() || are_two && self.is_mended()
    }

    /// Whether no disk has been damaged, or every group has recovered since.
    pub(super) fn is_mended(&self) -> bool {
        self.hurt.borrow().is_empty() || self.group_ids().all(|it| self.is_whole(it))
    }

    /// Records that the disk of a node is damaged or lost.
    pub(super) fn hurt(&self, node: NodeId) {
        probe::sometimes!(HurtAgain, !self.hurt.borrow().is_empty());
        self.hurt.borrow_mut().insert(node);
    }

    /// Checks that a starting node finds no damage on a disk without injected faults. It would repair itself
    /// from other nodes, unnoticed.
    pub(super) fn check_for_damage(
        &self,
        node: NodeId,
        running: &SimulatedNode,
    ) -> Result<(), Finding> {
        if self.hurt.borrow().contains(&node) {
            return Ok(());
        }
        let log = |group| running.log.group(group).damage();
        let rows = |group| match running.rows.state(group) {
            Some(EngineGroupState::Damaged(what)) => Some(what),
            Some(EngineGroupState::Sound(_)) | None => None,
        };
        let mut groups = self.group_ids();
        let found = groups.find_map(|it| log(it).or_else(|| rows(it)).map(|what| (it, what)));
        Oracle::Durability.checks(found.is_none(), || {
            format!("nobody has hurt the disk of node {}: {found:?}", node.0)
        })
    }

    /// Whether the assigned members of a group are voters, and have all known commits in readable rows.
    fn is_whole(&self, id: GroupId) -> bool {
        let (groups, going) = (self.groups(id), self.going());
        let metadata_updates = going.values().map(|it| it.router().metadata());
        let newest =
            metadata_updates.max_by_key(|it| it.assignments.get(&id).map_or(0, |it| it.version));
        let wanted: BTreeSet<RaftMember> =
            newest.iter().flat_map(|it| it.group_members(id)).collect();
        let Some(leader) = groups.iter().find(|it| it.is_presumed_leader()) else { return false };
        let (status, committed) =
            (leader.status(), groups.iter().map(|it| it.status().committed).max());
        let has_all = |member: &RaftMember| {
            let group = groups.iter().find(|it| it.member() == *member);
            group.is_some_and(|it| {
                let is_sound =
                    matches!(it.engine().state(it.id()), Some(EngineGroupState::Sound(_)));
                is_sound && Some(it.status().applied) >= committed
            })
        };
        status.voters == wanted && !status.is_changing && wanted.iter().all(has_all)
    }
}

// Jumps of a single clock by minutes or hours, and the checks that the other clocks outvote it.

/// Smallest and largest jump, in microseconds: from a minute, which is above all skew and drift, to eight hours.
const JUMP_MICROS: std::ops::RangeInclusive<u64> = 60_000_000..=28_800_000_000;

/// Poll interval for the time of a node whose clock has jumped.
const POLL: Duration = Duration::from_millis(100);

/// Pause after a jump, until no node has a reading of it. The next one would otherwise be a second wrong clock.
const JUMP_PAUSE: Duration = Duration::from_secs(4);

/// How far the time of a node may be off beyond the skew and drift of the clocks that it agrees with.
const VOTE_ERROR_MAX: Duration = Duration::from_secs(3);

/// Checks times against the true time.
#[derive(Clone, Copy)]
pub(super) struct TimeBounds {
    began: Instant,
    skew: Duration,
    drift_millionths: u32,
}

impl TimeBounds {
    /// No record is from the future.
    pub(super) fn check(self, steps: &[AppliedRaftEntry]) -> Result<(), Finding> {
        let now = true_time(self.began);
        let mut times = steps.iter().filter_map(|it| Some(it.record.as_ref()?.time));
        times.try_for_each(|time| {
            let what = || format!("a record has the time {time} at {now}");
            Oracle::Clocks.checks(time <= now + self.error_max(), what)
        })
    }

    fn error_max(self) -> Duration {
        VOTE_ERROR_MAX + self.skew + self.began.elapsed() * self.drift_millionths / 1_000_000
    }
}

impl NodeWorld {
    pub(super) fn time_bounds(&self) -> TimeBounds {
        let faults = &self.parts.plan.faults;
        let skew = Duration::from_micros(faults.skew_micros);
        TimeBounds { began: self.parts.began, skew, drift_millionths: faults.drift.unsigned_abs() }
    }

    /// The clock of a node, half of the time a leader, jumps ahead or back for some seconds, in which the node may
    /// restart. If the node serves a shard, its time must not follow.
    async fn jump_clock(&self, node: NodeId, chance: &mut Rng) {
        if self.entry_checker.with(|it| it.placement.metadata.nodes.len()) < 3 {
            return;
        }
        let leading =
            self.groups(self.any_group(chance)).into_iter().find(RaftGroup::is_presumed_leader);
        let node = leading.filter(|_| chance.flips()).map_or(node, |it| NodeId(it.member().node));
        let (jump, serving) = {
            let machine = &self.machines.borrow()[&node];
            let running = machine.running.as_ref().filter(|it| {
                it.node.router().all_hosted().values().any(|hosted| hosted.inbox.is_some())
            });
            (machine.clock_jump(), running.map(|it| (it.context.clone(), it.node.clock())))
        };
        let (began, bounds) = (self.parts.began, self.time_bounds());
        let behind = |time: Time| true_time(began).since(time);
        let behind_before = serving.as_ref().map_or(Duration::ZERO, |it| behind(it.1.now()));
        let micros = chance.magnitude(JUMP_MICROS).cast_signed();
        jump.store(if chance.flips() { micros } else { -micros }, Ordering::Relaxed);

        let end = Instant::now() + chance.duration(100_000..=6_000_000);
        while Instant::now() < end && self.phase.get() == NodeWorldPhase::Faults {
            if let Some((_, clock)) = serving.as_ref().filter(|it| !it.0.is_over()) {
                let (time, now) = (clock.now(), true_time(began));
                let error = time.since(now).max(behind(time).saturating_sub(behind_before));
                if error > bounds.error_max() {
                    let what = format!("node {} has the time {time} at {now}", node.0);
                    self.blame(Oracle::Clocks.finds(what));
                }
            }
            sleep(POLL).await;
        }
        jump.store(0, Ordering::Relaxed);
        sleep(JUMP_PAUSE).await;
    }
}

/// A tick of a resumed node that is slow, the most such ticks, and the steps that its tasks take in one.
const TICK: Duration = Duration::from_millis(1);
const SLOW_TICKS_MAX: u64 = 300;
const STEPS_MAX: u64 = 10;

/// Most ticks to wait until a leader has entries in flight.
const ENTRIES_TICKS_MAX: u32 = 200;

/// Time after the suspension of a machine within which messages in flight to it have arrived.
const ARRIVAL: Duration = Duration::from_millis(50);

impl NodeWorld {
    /// Suspends a node and resumes it: half of the time at once, otherwise slowly at first, like a process whose tasks
    /// wait for the CPU. Time passes between them then, and new events may be handled before those that waited. Half of
    /// the time the whole machine is suspended, and its network returns last: it gets the responses to what it had
    /// sent, and nothing that happened since.
    async fn suspend(self: &Rc<Self>, node: NodeId, chance: &mut Rng) {
        let is_suspended = chance.flips();
        let node = self.busy_leader().await.filter(|_| chance.flips()).unwrap_or(node);
        let is_over = || self.phase.get() != NodeWorldPhase::Faults;
        let Some(context) = self.context_of(node).filter(|_| !is_over()) else { return };
        probe::sometimes!(LeaderPaused, self.led_by(node).next().is_some());
        self.propose_again(node, chance).await;
        if is_over() {
            return;
        }
        context.pause();
        let others: Vec<_> = self.nodes().filter(|it| *it != node && is_suspended).collect();
        sleep(ARRIVAL).await;
        if is_over() {
            return;
        }
        for other in &others {
            self.parts.net.cut(*other, node);
        }
        sleep(chance.duration(10_000..=5_000_000)).await;
        let ticks = if chance.flips() { chance.below(SLOW_TICKS_MAX) } else { 0 };
        let is_newest_first = chance.flips();
        if !is_over() {
            self.read_from_deposed(node);
        }
        for _ in 0..ticks {
            if is_over() {
                return;
            }
            for _ in 0..chance.within(1..=STEPS_MAX) {
                context.step(|count| if is_newest_first { count - 1 } else { chance.index(count) });
            }
            sleep(TICK).await;
        }
        if !is_over() {
            context.resume();
            for other in &others {
                self.parts.net.mend(*other, node);
            }
        }
    }

    /// Gives every leader on a node an entry in flight: a record that has taken effect before, and does not again.
    async fn propose_again(&self, node: NodeId, chance: &mut Rng) {
        for group in self.led_by(node) {
            let record = self.entry_checker.with(|it| it.any_record(group.id(), chance));
            if let Some(record) = record {
                group.propose(record, |_| {}).await;
            }
        }
        sleep(TICK).await;
    }

    /// Reads from the deposed leaders on a node: no quorum can confirm such a read any more.
    fn read_from_deposed(self: &Rc<Self>, node: NodeId) {
        for group in self.led_by(node) {
            let term = group.status().term;
            let is_newer = |it: &RaftGroup| it.is_presumed_leader() && it.status().term > term;
            if !self.groups(group.id()).iter().any(is_newer) {
                continue;
            }
            let world = Rc::clone(self);
            tokio::task::spawn_local(async move {
                let is_confirmed = group.context().scope(group.is_confirmed()).await;
                if is_confirmed && group.status().term == term {
                    let what =
                        format!("{:?} confirmed a read after its term {term}", group.member());
                    world.blame(Oracle::Raft.finds(what));
                }
            });
        }
    }

    fn context_of(&self, node: NodeId) -> Option<NodeContext> {
        let machines = self.machines.borrow();
        machines.get(&node)?.running.as_ref().map(|it| it.context.clone())
    }

    /// A node that leads a group whose last entries have not committed.
    async fn busy_leader(&self) -> Option<NodeId> {
        for _ in 0..ENTRIES_TICKS_MAX {
            let is_busy = |it: &RaftGroup| it.status().last > it.status().committed;
            let busy = |node: &NodeId| self.led_by(*node).any(|it| is_busy(&it));
            if let Some(node) = self.running().into_iter().find(busy) {
                return Some(node);
            }
            sleep(TICK).await;
        }
        None
    }

    /// The groups that a node leads, as far as it knows.
    fn led_by(&self, node: NodeId) -> impl Iterator<Item = RaftGroup> + use<> {
        let hosted = self.up.borrow().get(&node).map(|it| it.router().groups());
        let groups = hosted.unwrap_or_default().into_iter();
        groups.filter(RaftGroup::is_presumed_leader)
    }
}

/// The state of a node that does not recover.
#[derive(Clone, Copy, Debug)]
enum NodeFate {
    /// It is off.
    Off,
    /// It is suspended.
    Still,
    /// It is cut off in both directions.
    CutOff,
    /// It receives messages, and its own are dropped.
    Mute,
    /// It sends messages, and receives none.
    Deaf,
}

const FATES: [NodeFate; 5] =
    [NodeFate::Off, NodeFate::Still, NodeFate::CutOff, NodeFate::Mute, NodeFate::Deaf];

impl NodeWorld {
    /// Leaves some nodes broken for ever, each in its own way. Every group keeps a quorum of healthy members, and has
    /// to work without the rest.
    pub(super) async fn leave_some(self: &Rc<Self>) {
        let mut chance = Rng::of(self.parts.plan.seed, "survivors");
        let mut candidates: Vec<_> = self.going().into_keys().collect();
        while !candidates.is_empty() {
            let node = candidates.swap_remove(chance.index(candidates.len()));
            let fate = *chance.pick(&FATES);
            let lost: BTreeSet<_> = self.lost.borrow().iter().copied().chain([node]).collect();
            if chance.flips() && self.can_miss(&lost) {
                self.leave(node, fate).await;
            }
        }
    }

    async fn leave(self: &Rc<Self>, node: NodeId, fate: NodeFate) {
        self.note("left", &[u64::from(node.0)], format!("{fate:?}").as_bytes());
        self.draw_fault(node, format!("left for ever: {fate:?}"));
        self.lost.borrow_mut().insert(node);
        match fate {
            NodeFate::Off => self.switch_off(node).await,
            NodeFate::Still => {
                if let Some(running) = &self.machines.borrow()[&node].running {
                    running.context.pause();
                }
            }
            NodeFate::CutOff | NodeFate::Mute | NodeFate::Deaf => {
                for other in self.nodes().filter(|it| *it != node) {
                    if !matches!(fate, NodeFate::Deaf) {
                        self.parts.net.cut(node, other);
                    }
                    if !matches!(fate, NodeFate::Mute) {
                        self.parts.net.cut(other, node);
                    }
                }
            }
        }
    }

    /// Whether every group has a quorum without these nodes.
    fn can_miss(&self, lost: &BTreeSet<NodeId>) -> bool {
        self.group_ids().all(|id| self.has_quorum(id, lost))
    }

    /// Whether the members of a group that are not lost are a quorum. In the middle of a change of members, and
    /// when its leader may begin one in this moment, all of them are needed: there are two quorums.
    fn has_quorum(&self, id: GroupId, lost: &BTreeSet<NodeId>) -> bool {
        let groups = self.groups(id);
        let Some(leader) = groups.iter().find(|it| it.is_presumed_leader()) else { return false };
        let status = leader.status();
        let is_sound = |it: &&RaftGroup| {
            let rows = it.engine().state(it.id());
            let is_lost = lost.contains(&NodeId(it.member().node));
            let is_damaged = matches!(rows, Some(EngineGroupState::Damaged(_)));
            !is_lost && status.voters.contains(&it.member()) && !is_damaged
        };
        let sound = groups.iter().filter(is_sound).count();
        let voters = status.voters.len();
        let going = self.going();
        let metadata_updates = going.values().map(|it| it.router().metadata());
        let wanted: BTreeSet<_> = metadata_updates.flat_map(|it| it.group_members(id)).collect();
        let is_stable = !status.is_changing && wanted == status.voters;
        let all_stay = wanted.iter().all(|it| !lost.contains(&NodeId(it.node)));
        (sound == voters && all_stay) || (sound * 2 > voters && is_stable)
    }
}

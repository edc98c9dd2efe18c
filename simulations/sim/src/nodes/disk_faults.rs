//! Power failures, full disks, and disks that lose acknowledged writes.

use std::rc::Rc;
use std::time::Duration;

use cluster::meta::api::Join;
use cluster::meta::{MetaKey, NodeRecord};
use cluster::transport::NodeId;
use probe::Knob;
use raft::group::RaftGroup;
use tokio::time::{Instant, sleep};
use workload::{Call, CallOutcome};

use super::cluster::{NodeWorld, NodeWorldPhase};
use super::load::attempt;
use super::machine::{DiskFailure, SimulatedMachine};
use super::moves::MoveSubject;
use super::plan::FaultClass;
use crate::chance::Rng;
use crate::finding::Oracle;

/// Poll interval for pending writes of a disk, and the number of polls.
const WRITES_PERIOD: Duration = Duration::from_micros(200);
const WRITES_LOOKS: u32 = 500;

/// The power fails within this many further operations of the log.
const WRITES_MAX: u64 = 24;

/// Most attempts to rejoin a node whose disk was lost.
const JOINS_MAX: u32 = 200;

impl NodeWorld {
    /// Cuts the power, waits, and switches the machine on again, sometimes with corrupted data.
    pub(super) async fn kill(self: &Rc<Self>, node: NodeId, chance: &mut Rng) {
        let is_announced = chance.hits(self.parts.plan.faults.announced);
        if is_announced && !self.announce(node).await {
            return;
        }
        match chance.below(4) {
            // A node that has announced its shutdown just stops.
            _ if is_announced => {}
            0 => {}
            1 => self.fail_within_writes(node, chance.below(WRITES_MAX)).await,
            2.. => self.wait_for_writes(node).await,
        }
        if !self.running().contains(&node) {
            return;
        }
        self.note_load(node);
        self.counts.kills.set(self.counts.kills.get() + 1);
        self.switch_off(node).await;
        if self.may_rot() && chance.hits(self.parts.plan.faults.rot) {
            self.hurt(node);
            let weak = self.laws.with(|it| it.weak(node));
            let what = self.machines.borrow_mut().get_mut(&node).map(|it| it.rot(weak));
            self.note("rot", &[u64::from(node.0)], what.unwrap_or_default().as_bytes());
        }
        sleep(chance.duration(1_000..=3_000_000)).await;
        self.switch_on(node).await;
    }

    /// Waits briefly until the disk of a machine has pending writes, when a crash does most harm.
    async fn wait_for_writes(&self, node: NodeId) {
        for _ in 0..WRITES_LOOKS {
            if self.machines.borrow().get(&node).is_some_and(SimulatedMachine::is_writing) {
                return;
            }
            sleep(WRITES_PERIOD).await;
        }
    }

    /// Injects a disk error. The process exits, and is restarted.
    pub(super) async fn fail_disk(self: &Rc<Self>, node: NodeId, chance: &mut Rng) {
        if !self.running().contains(&node) {
            return;
        }
        let failure = *chance.pick(&DiskFailure::ALL);
        // Rows are flushed now and then only.
        let turns = if failure == DiskFailure::Rows { 30 } else { 1 };
        for _ in 0..turns {
            if self.phase.get() == NodeWorldPhase::Faults {
                self.until_disk_stops(node, &|it| it.fail(failure)).await;
            }
        }
        let is_disk_stopped =
            self.machines.borrow().get(&node).is_some_and(SimulatedMachine::is_disk_stopped);
        match failure {
            DiskFailure::Sync => probe::sometimes!(SyncFailed, is_disk_stopped),
            DiskFailure::Space => probe::sometimes!(LogFull, is_disk_stopped),
            DiskFailure::Rows => probe::sometimes!(FlushFailed, is_disk_stopped),
        }
        if !self.running().contains(&node) {
            return;
        }
        self.note_load(node);
        self.counts.kills.set(self.counts.kills.get() + 1);
        self.switch_off(node).await;
        sleep(chance.duration(1_000..=1_000_000)).await;
        self.switch_on(node).await;
    }

    /// Cuts the power between two operations of the log, also of those that it does in one go, as when it creates or
    /// removes a segment.
    async fn fail_within_writes(&self, node: NodeId, after: u64) {
        self.until_disk_stops(node, &|it| it.stop_disk_after(after)).await;
    }

    /// Applies `work` to a running machine, and waits briefly until its log has stopped.
    async fn until_disk_stops(&self, node: NodeId, work: &dyn Fn(&SimulatedMachine) -> bool) {
        let on_machine = |work: &dyn Fn(&SimulatedMachine) -> bool| {
            self.machines.borrow().get(&node).is_some_and(work)
        };
        if !on_machine(work) {
            return;
        }
        for _ in 0..WRITES_LOOKS {
            if on_machine(&SimulatedMachine::is_disk_stopped) {
                return;
            }
            sleep(WRITES_PERIOD).await;
        }
    }

    /// Cuts the power of several machines at once. They restart one after the other.
    pub(super) async fn black_out(self: &Rc<Self>, chance: &mut Rng) {
        let is_whole = chance.flips();
        let mut struck = self.running();
        struck.retain(|_| is_whole || chance.flips());
        if let Some(first) = struck.first().filter(|_| chance.flips()) {
            self.wait_for_writes(*first).await;
        }
        for node in &struck {
            self.note_load(*node);
            self.counts.kills.set(self.counts.kills.get() + 1);
            self.cut_power(*node);
        }
        for node in struck {
            self.check_tasks_ended(node).await;
            sleep(chance.duration(1_000..=1_000_000)).await;
            self.switch_on(node).await;
        }
    }

    /// Wipes the disk of a machine, which rejoins as a new node with the same name.
    pub(super) async fn wipe(self: &Rc<Self>, node: NodeId, chance: &mut Rng) {
        if !self.may_rot() || !self.running().contains(&node) {
            return;
        }
        self.hurt(node);
        self.moves.in_doubt.borrow_mut().insert(MoveSubject::Node(node));
        let Some(record) = self.record_of(node) else { return };
        self.switch_off(node).await;
        self.machines.borrow_mut().remove(&node);
        self.coming.set(self.coming.get() + 1);
        sleep(chance.duration(1_000..=3_000_000)).await;
        let record = NodeRecord { disk: u128::from(chance.draw()), ..record };
        if let Some(number) = self.join(record, chance).await {
            self.note("wiped", &[u64::from(node.0), u64::from(number.0)], &[]);
            probe::sometimes!(WipedNodeReturned);
        }
        self.coming.set(self.coming.get() - 1);
    }

    /// A machine with an empty disk joins, and is switched on.
    pub(super) async fn join(
        self: &Rc<Self>,
        record: NodeRecord,
        chance: &mut Rng,
    ) -> Option<NodeId> {
        let join = Join { node: record };
        for _ in 0..JOINS_MAX {
            if let Some(client) = self.any_client(chance)
                && let Some(number) =
                    joined(attempt(&client, &Call::command(&MetaKey, &join), None).await)
            {
                let machine = SimulatedMachine::new(&self.parts, number);
                self.newest.set(self.newest.get().max(number.0));
                self.machines.borrow_mut().insert(number, machine);
                self.switch_on(number).await;
                return Some(number);
            }
            sleep(chance.duration(10_000..=200_000)).await;
        }
        None
    }

    fn record_of(&self, node: NodeId) -> Option<NodeRecord> {
        let up = self.up.borrow();
        up.values().find_map(|it| it.router().metadata().nodes.get(&node).cloned())
    }

    /// Records the activity of a node whose power fails.
    fn note_load(&self, node: NodeId) {
        let up = self.up.borrow();
        let Some(running) = up.get(&node) else { return };
        let hosted = running.router().groups();
        let is_busy = |it: RaftGroup| {
            let status = it.status();
            status.leads && status.applied < status.last
        };
        let is_busy = hosted.into_iter().any(is_busy);
        probe::sometimes!(LeaderKilledUnderLoad, is_busy);
        probe::sometimes!(AllNodesOff, up.len() == 1);
    }
}

fn joined(answer: cluster::request::ShardResponse) -> Option<NodeId> {
    use cluster::request::ShardResponse;
    use entity::registry::EncodedOutcome;
    let ShardResponse::Outcome(EncodedOutcome::Reply(bytes)) = answer else { return None };
    CallOutcome::Reply(bytes).reply()
}

/// How soon a node has to free a disk that its log has filled: three polls of its compactor.
const FREED_WITHIN: Duration = Duration::from_secs(16);

/// Poll interval for the size of the log.
const PERIOD: Duration = Duration::from_millis(250);

impl NodeWorld {
    /// The disk of a node is nearly full for a while.
    pub(super) async fn fill(&self, node: NodeId, chance: &mut Rng) {
        if chance.below(3) == 0 {
            self.fill_with_log(node).await;
            return;
        }
        // Sometimes the node sees the lack of space in time; sometimes other programs take the rest first.
        let is_overrun = chance.flips();
        self.machines.borrow()[&node].fill(true, is_overrun);
        sleep(chance.duration(10_000..=3_000_000)).await;
        self.free(node);
    }

    /// In a settled world whose nodes all run, any of them frees a disk that its log has filled.
    pub(super) async fn check_disks_are_freed(&self) {
        let plan = &self.parts.plan;
        let is_timed = !plan.setting.knobs.contains_key(&Knob::CompactionPeriod);
        if !plan.faults.has(FaultClass::Fill) || !is_timed || !self.lost.borrow().is_empty() {
            return;
        }
        let nodes: Vec<_> = self.going().into_keys().collect();
        let node = *Rng::of(plan.seed, "full disk").pick(&nodes);
        if !self.fill_with_log(node).await {
            self.blame(
                Oracle::Settling.finds(format!("node {} keeps its log on a full disk", node.0)),
            );
        }
    }

    /// Keeps a disk nearly full until its log has shrunk, or time is up. Returns whether it has.
    async fn fill_with_log(&self, node: NodeId) -> bool {
        // Writes since the last purge may have started a second segment.
        let is_long =
            |it: &SimulatedMachine| it.running.as_ref().is_some_and(|it| it.log.segments() > 2);
        let is_full = || self.machines.borrow().get(&node).is_some_and(is_long);
        // A fault ends with its phase. It would otherwise free the disk in the middle of the final check.
        let (deadline, phase) = (Instant::now() + FREED_WITHIN, self.phase.get());
        if is_full() {
            self.machines.borrow()[&node].fill(true, false);
        }
        while is_full() && Instant::now() < deadline && self.phase.get() == phase {
            sleep(PERIOD).await;
        }
        self.free(node);
        !is_full()
    }

    fn free(&self, node: NodeId) {
        // It may be switched on this moment.
        if let Some(machine) = self.machines.borrow().get(&node) {
            machine.fill(false, false);
        }
    }
}

/// Poll interval for the recovery of a cluster, and the number of polls.
const MENDING_PERIOD: Duration = Duration::from_millis(100);
const MENDING_POLLS: u32 = 100;

impl NodeWorld {
    /// A follower loses the end of its log, which it had acknowledged. Others were cut off from the leader while that
    /// was written, so only the leader may have it then. Two times of three the power of the leader fails as well: it
    /// restarts soon, with all its data.
    pub(super) async fn lose_tail(self: &Rc<Self>, chance: &mut Rng) {
        self.is_delicate.set(true);
        while self.under_way.get() > 1 {
            sleep(MENDING_PERIOD).await;
        }
        if self.phase.get() == NodeWorldPhase::Faults {
            self.lose_tail_alone(chance).await;
        }
        for _ in 0..MENDING_POLLS {
            if self.phase.get() != NodeWorldPhase::Faults || self.is_mended() {
                break;
            }
            sleep(MENDING_PERIOD).await;
        }
        self.is_delicate.set(false);
    }

    async fn lose_tail_alone(self: &Rc<Self>, chance: &mut Rng) {
        let groups = self.groups(self.any_group(chance));
        let node = |it: &RaftGroup| NodeId(it.member().node);
        let leader = groups.iter().find(|it| it.is_presumed_leader()).map(node);
        let mut followers: Vec<_> = groups.iter().map(node).collect();
        followers.retain(|it| Some(*it) != leader);
        let Some(leader) = leader.filter(|_| !followers.is_empty() && self.may_lose_tail()) else {
            return;
        };
        let follower = *chance.pick(&followers);
        self.hurt(follower);
        self.note("lost tail", &[u64::from(follower.0), u64::from(leader.0)], &[]);
        if let Some(machine) = self.machines.borrow_mut().get_mut(&follower) {
            machine.lie();
        }
        let others: Vec<_> = self.nodes().filter(|it| ![leader, follower].contains(it)).collect();
        for other in &others {
            self.parts.net.cut(leader, *other);
        }
        sleep(chance.duration(10_000..=400_000)).await;
        for other in &others {
            self.parts.net.mend(leader, *other);
        }
        let leader_dies = chance.below(3);
        self.cut_power(follower);
        if leader_dies == 0 {
            self.switch_off(leader).await;
        }
        self.check_tasks_ended(follower).await;
        sleep(chance.duration(1_000..=100_000)).await;
        self.switch_on(follower).await;
        if leader_dies == 1 {
            sleep(chance.duration(1_000..=50_000)).await;
            self.switch_off(leader).await;
        }
        if leader_dies < 2 {
            sleep(chance.duration(500_000..=2_500_000)).await;
            self.switch_on(leader).await;
        }
    }
}

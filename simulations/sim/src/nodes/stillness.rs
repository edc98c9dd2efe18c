//! A node that stands still, and goes on.

use std::rc::Rc;
use std::time::Duration;

use cluster::transport::NodeId;
use raft::group::Group;
use tasks::NodeContext;

use super::cluster::{NodeWorld, NodeWorldPhase};
use crate::chance::Rng;
use crate::finding::Oracle;

/// How long a node is slow at most that has stood still, in ticks, and how many steps its tasks take in one.
const TICK: Duration = Duration::from_millis(1);
const SLOW_TICKS_MAX: u64 = 300;
const STEPS_MAX: u64 = 10;

/// How long it is waited for until a leader has entries on their way, in ticks.
const ENTRIES_TICKS_MAX: u32 = 200;

/// Time after the suspension of a machine within which messages in flight to it have arrived.
const ARRIVAL: Duration = Duration::from_millis(50);

impl NodeWorld {
    /// A node stands still, and then goes on: half of the time at once, and otherwise slowly at first, as a process
    /// does whose tasks have to wait for the processor. Time passes between them then, and what is new may be handled
    /// before what has waited. Half of the time it is a machine that is suspended, whose network is back last: it knows
    /// the answers to what it had sent, and nothing of what has happened since.
    pub(super) async fn stand_still(self: &Rc<Self>, node: NodeId, chance: &mut Rng) {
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
        tokio::time::sleep(ARRIVAL).await;
        if is_over() {
            return;
        }
        for other in &others {
            self.parts.net.cut(*other, node);
        }
        tokio::time::sleep(chance.duration(10_000..=5_000_000)).await;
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
            tokio::time::sleep(TICK).await;
        }
        if !is_over() {
            context.resume();
            for other in &others {
                self.parts.net.mend(*other, node);
            }
        }
    }

    /// Lets every leader on a node have an entry on its way: a record that has taken effect before, and does not again.
    async fn propose_again(&self, node: NodeId, chance: &mut Rng) {
        for group in self.led_by(node) {
            let record = self.witness.with(|it| it.any_record(group.id(), chance));
            if let Some(record) = record {
                group.propose(record, |_| {}).await;
            }
        }
        tokio::time::sleep(TICK).await;
    }

    /// Reads from the leaders on a node that others have followed: no quorum can confirm such a read any more.
    fn read_from_deposed(self: &Rc<Self>, node: NodeId) {
        for group in self.led_by(node) {
            let term = group.status().term;
            let is_newer = |it: &Group| it.believes_to_lead() && it.status().term > term;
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
            let is_busy = |it: &Group| it.status().last > it.status().committed;
            let busy = |node: &NodeId| self.led_by(*node).any(|it| is_busy(&it));
            if let Some(node) = self.running().into_iter().find(busy) {
                return Some(node);
            }
            tokio::time::sleep(TICK).await;
        }
        None
    }

    /// The groups that a node leads, as far as it knows.
    fn led_by(&self, node: NodeId) -> impl Iterator<Item = Group> + use<> {
        let hosted = self.up.borrow().get(&node).map(|it| it.router().groups());
        let groups = hosted.unwrap_or_default().into_iter();
        groups.filter(Group::believes_to_lead)
    }
}

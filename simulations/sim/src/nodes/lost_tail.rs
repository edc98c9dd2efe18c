//! A disk that says that something is durable, and has lost it after a power failure.

use std::rc::Rc;
use std::time::Duration;

use cluster::transport::NodeId;
use raft::group::Group;

use super::cluster::{NodeWorld, NodeWorldPhase};
use crate::chance::Rng;

/// Poll interval for the recovery of a cluster, and the number of polls.
const MENDING_PERIOD: Duration = Duration::from_millis(100);
const MENDING_POLLS: u32 = 100;

impl NodeWorld {
    /// A follower loses the end of its log, which it had acknowledged. Others were cut off from the leader while
    /// that was written, so only the leader may have it then. Two times of three the power of the leader fails as well:
    /// it is back before long, with all that it had.
    pub(super) async fn lose_tail(self: &Rc<Self>, chance: &mut Rng) {
        self.is_delicate.set(true);
        while self.under_way.get() > 1 {
            tokio::time::sleep(MENDING_PERIOD).await;
        }
        if self.phase.get() == NodeWorldPhase::Faults {
            self.lose_tail_alone(chance).await;
        }
        for _ in 0..MENDING_POLLS {
            if self.phase.get() != NodeWorldPhase::Faults || self.is_mended() {
                break;
            }
            tokio::time::sleep(MENDING_PERIOD).await;
        }
        self.is_delicate.set(false);
    }

    async fn lose_tail_alone(self: &Rc<Self>, chance: &mut Rng) {
        let groups = self.groups(self.any_group(chance));
        let node = |it: &Group| NodeId(it.member().node);
        let leader = groups.iter().find(|it| it.believes_to_lead()).map(node);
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
        tokio::time::sleep(chance.duration(10_000..=400_000)).await;
        for other in &others {
            self.parts.net.mend(leader, *other);
        }
        let leader_dies = chance.below(3);
        self.cut_power(follower);
        if leader_dies == 0 {
            self.switch_off(leader).await;
        }
        self.mourn(follower).await;
        tokio::time::sleep(chance.duration(1_000..=100_000)).await;
        self.switch_on(follower).await;
        if leader_dies == 1 {
            tokio::time::sleep(chance.duration(1_000..=50_000)).await;
            self.switch_off(leader).await;
        }
        if leader_dies < 2 {
            tokio::time::sleep(chance.duration(500_000..=2_500_000)).await;
            self.switch_on(leader).await;
        }
    }
}

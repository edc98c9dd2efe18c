//! Jumps of a single clock by minutes or hours, and the checks that the other clocks outvote it.

use std::sync::atomic::Ordering;
use std::time::Duration;

use cluster::transport::NodeId;
use entity::Time;
use raft::group::Group;
use raft::machine::AppliedRaftEntry;
use tokio::time::{Instant, sleep};

use super::cluster::{NodeWorld, NodeWorldPhase};
use super::mishap::true_time;
use crate::chance::Rng;
use crate::finding::{Finding, Oracle};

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
    pub(super) async fn jump_clock(&self, node: NodeId, chance: &mut Rng) {
        if self.witness.with(|it| it.placement.roster.nodes.len()) < 3 {
            return;
        }
        let leading = self.groups(self.any_group(chance)).into_iter().find(Group::believes_to_lead);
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

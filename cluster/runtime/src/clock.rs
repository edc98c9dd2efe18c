//! Clocks: the port to the system clock, the cluster time that a node derives from it, and the time of a shard that is
//! ahead of both.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use entity::Time;
use tasks::{Moment, NodeContext};
use tokio::sync::Notify;

/// Largest offset between two clocks that agree.
pub(crate) const OFFSET_MAX: Duration = Duration::from_millis(500);

/// Largest lead over the cluster time at which a shard's time just waits. Leaders whose clocks agree cause less.
const SHARD_LEAD_MAX: Duration = Duration::from_secs(2);

/// A source of the time of day. It may be wrong, stand still or jump: callers that need monotonic time enforce it.
pub trait WallClock: Send + Sync {
    fn now(&self) -> Time;
}

/// The cluster time on one node: the system clock, unless that has jumped and most nodes have not confirmed the jump.
/// The time then follows the monotonic clock.
pub struct ClusterClock {
    system: Arc<dyn WallClock>,
    context: NodeContext,
    started_at: Moment,
    /// The cluster time at `started_at`, in microseconds. Zero while the system clock is taken unchecked.
    origin_micros: AtomicU64,
    is_confirmed: AtomicBool,
    /// Set when a vote has confirmed the system clock, and cleared by its next jump.
    is_system_confirmed: AtomicBool,
    jump: Notify,
}

impl ClusterClock {
    pub(crate) fn new(system: Arc<dyn WallClock>, context: NodeContext) -> Self {
        let started_at = context.now();
        let (origin_micros, is_confirmed, is_system_confirmed, jump) = Default::default();
        Self { system, context, started_at, origin_micros, is_confirmed, is_system_confirmed, jump }
    }

    /// The cluster time.
    pub fn now(&self) -> Time {
        let (expected, system) = (self.expected(), self.system.now());
        match expected {
            Some(expected) if distance(expected, system) > OFFSET_MAX => {
                if self.is_system_confirmed.swap(false, Ordering::Relaxed) {
                    self.jump.notify_one();
                }
                if probe::mutant!(ClockJumpTrusted) { system } else { expected }
            }
            Some(_) | None => system,
        }
    }

    /// The time of the system clock, which is this node's vote.
    pub(crate) fn system(&self) -> Time {
        self.system.now()
    }

    /// Whether the time has been confirmed since the node started.
    pub(crate) fn is_confirmed(&self) -> bool {
        self.is_confirmed.load(Ordering::Acquire)
    }

    /// Waits until a confirmed system clock is seen to have jumped.
    pub(crate) async fn jumped(&self) {
        self.jump.notified().await;
    }

    /// Follows the system clock through every jump, for a node that has no peers to compare with.
    pub(crate) fn trust_system(&self) {
        self.origin_micros.store(0, Ordering::Relaxed);
        self.is_confirmed.store(true, Ordering::Release);
    }

    /// Records that most clocks agree with the system clock, which shows `time`.
    pub(crate) fn confirm_system(&self, time: Time) {
        self.confirm(time, Duration::ZERO);
        self.is_system_confirmed.store(true, Ordering::Relaxed);
    }

    /// Records that the cluster time is within `error` of `time`. The jitter of such readings does not move the clock.
    pub(crate) fn confirm(&self, time: Time, error: Duration) {
        if self.expected().is_none_or(|it| distance(it, time) > error) {
            self.set(time);
        }
        self.is_confirmed.store(true, Ordering::Release);
    }

    /// Follows the monotonic clock, for lack of a majority. A time that was never confirmed begins at the `earliest`
    /// clock: one that is behind can be corrected, but the time of a shard never falls.
    pub(crate) fn hold(&self, earliest: Time) {
        if self.expected().is_none() {
            self.set(if self.is_confirmed() { self.system() } else { earliest });
        }
    }

    fn set(&self, time: Time) {
        let origin = time - (self.context.now() - self.started_at);
        self.origin_micros.store(origin.0.max(1), Ordering::Relaxed);
    }

    /// The time by the monotonic clock.
    fn expected(&self) -> Option<Time> {
        let origin = self.origin_micros.load(Ordering::Relaxed);
        (origin > 0).then(|| Time(origin) + (self.context.now() - self.started_at))
    }
}

impl WallClock for ClusterClock {
    fn now(&self) -> Time {
        self.now()
    }
}

/// Gradual correction for a shard whose records are from the future, after most clocks were wrong. Its time cannot
/// fall, and nothing would expire if it stood still. So it runs at half speed until the cluster time has caught up.
#[derive(Debug, Default)]
pub(crate) struct ClockSlew {
    start: Option<(Time, Moment)>,
}

impl ClockSlew {
    /// The time for the executor at `moment`, given the cluster time.
    pub(crate) fn now(&self, cluster_time: Time, moment: Moment) -> Time {
        self.start.map_or(cluster_time, |(time, at)| cluster_time.max(time + (moment - at) / 2))
    }

    /// Continues from the time of the shard, if that is well ahead of [`ClockSlew::now`]. Returns whether it is.
    pub(crate) fn follow(&mut self, shard_time: Time, now: Time, moment: Moment) -> bool {
        let is_ahead = shard_time > now + SHARD_LEAD_MAX;
        if is_ahead {
            self.start = Some((shard_time, moment));
        }
        is_ahead
    }
}

pub(crate) fn distance(one: Time, other: Time) -> Duration {
    Duration::from_micros(one.0.abs_diff(other.0))
}

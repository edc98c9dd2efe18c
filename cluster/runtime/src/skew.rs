//! Clock vote: compares the system clocks of all nodes, and sets this node's [cluster time](ClusterClock) to the one that
//! most agree on. A node whose clock most others contradict also gives up leadership.

use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;
use std::time::Duration;

use bytes::Bytes;
use cluster::transport::NodeId;
use entity::{Data, Release, Time};
use futures::future::join_all;
use raft::group::RaftGroup;
use tasks::{Moment, Shared};

use crate::clock::{ClusterClock, OFFSET_MAX, distance};
use crate::host::HostParts;

/// Largest offset at which a clock that was judged wrong counts as right again.
const BACK_MAX: Duration = Duration::from_millis(250);

/// Age after which a reading of a node's clock is ignored.
const FRESH_MAX: Duration = Duration::from_secs(3);

/// How long clocks may lack a majority before that is reported. Clocks that step together do so one after the other.
const DISPUTE_GRACE: Duration = Duration::from_secs(2);

/// How long a node that has started waits for its time to be confirmed: four rounds of probes.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(2);

/// How long a leader waits for another clock to compare with. Raft may work on links that are too slow for probes.
const COMPARISON_TIMEOUT: Duration = Duration::from_secs(15);

/// Poll interval during those waits.
const CONFIRMATION_POLL: Duration = Duration::from_millis(10);

/// Wait for the other clocks to step too, before a jump of this one starts a vote.
const JUMP_GRACE: Duration = Duration::from_millis(20);

/// The [service](crate::rpc) that answers with a node's cluster time, if that is confirmed.
const SERVICE: &str = "clock";

/// Timeout of a call to it, and the pause between two.
const SERVICE_TIMEOUT: Duration = Duration::from_millis(500);

/// Readings of the other nodes' system clocks, and the verdict on this node's.
#[derive(Debug, Default)]
pub(crate) struct ClockVote {
    readings: Shared<BTreeMap<NodeId, ClockReading>>,
    verdict: Shared<ClockVerdict>,
}

#[derive(Clone, Copy, Debug, Default)]
struct ClockVerdict {
    is_wrong: bool,
    is_disputed: bool,
    no_majority_since: Option<Moment>,
    has_heard_others: bool,
}

/// A reading of a clock. It is tied to the monotonic clock, so that a jump of the system clock here does not change it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClockReading {
    time: Time,
    /// Uncertainty of the reading: half of the round trip.
    error: Duration,
    at: Moment,
}

impl ClockReading {
    /// A reading from a probe that was sent at `asked`, and answered at `now` with `time`.
    pub(crate) fn new(time: Time, asked: Moment, now: Moment) -> Self {
        let error = (now - asked) / 2;
        Self { time: time + error, error, at: now }
    }

    fn advanced_to(self, now: Moment) -> Self {
        Self { time: self.time + (now - self.at), at: now, ..self }
    }

    fn agrees_with(self, other: Self) -> bool {
        distance(self.time, other.time) <= OFFSET_MAX + self.error + other.error
    }
}

impl ClockVote {
    /// Whether most clocks are certainly ahead of the local one, or behind it, by more than the tolerance.
    pub(crate) fn is_wrong(&self) -> bool {
        self.verdict.with(|it| it.is_wrong)
    }

    /// Whether no majority of the clocks agrees, so that any of them may be wrong.
    pub(crate) fn is_disputed(&self) -> bool {
        self.verdict.with(|it| it.is_disputed)
    }

    /// How far the system clock is ahead of the median of all, in microseconds; negative when it is behind. None when
    /// fewer than three are known, this one among them.
    pub(crate) fn ahead_micros(&self, clock: &ClusterClock, now: Moment) -> Option<i64> {
        let (own, all) = self.clocks(clock, now);
        let median = all[all.len() / 2].time;
        (all.len() > 2).then(|| own.time.0.cast_signed() - median.0.cast_signed())
    }

    /// Records a reading of another node's clock. After a start, a majority of all `node_count` confirms the time at once.
    pub(crate) fn record(
        &self,
        clock: &ClusterClock,
        node: NodeId,
        reading: ClockReading,
        node_count: usize,
    ) {
        // This node was suspended while it waited, so the reading would agree with any clock.
        if reading.error > OFFSET_MAX {
            return;
        }
        self.readings.with(|it| it.insert(node, reading));
        if !clock.is_confirmed() {
            let (own, all) = self.clocks(clock, reading.at);
            confirm(clock, own, &all, node_count.max(2));
        }
    }

    /// Holds the vote among the clocks that have answered, at the end of a round of probes. One clock is a majority only
    /// if its node `is_alone` in the cluster.
    pub(crate) fn vote(&self, clock: &ClusterClock, is_alone: bool, now: Moment) {
        let ((own, all), before) = (self.clocks(clock, now), self.verdict.with(|it| *it));
        let has_others = all.len() > 1 && !is_alone;
        let lacks_majority = has_others && !confirm(clock, own, &all, all.len());
        if is_alone {
            clock.trust_system();
        } else if lacks_majority || clock.is_confirmed() && !has_others {
            clock.hold(all[0].time);
        }

        let no_majority_since = lacks_majority.then(|| before.no_majority_since.unwrap_or(now));
        let verdict = ClockVerdict {
            is_wrong: !is_alone && is_outvoted(own, &all, before.is_wrong),
            is_disputed: no_majority_since.is_some_and(|it| now - it >= DISPUTE_GRACE),
            no_majority_since,
            has_heard_others: before.has_heard_others || has_others,
        };
        self.verdict.with(|it| *it = verdict);
        log_changes(before, verdict, own, &all);
    }

    /// The system clock here, and all fresh readings with it, the earliest first.
    fn clocks(&self, clock: &ClusterClock, now: Moment) -> (ClockReading, Vec<ClockReading>) {
        let own = ClockReading::new(clock.system(), now, now);
        let mut all: Vec<_> = self.readings.with(|readings| {
            readings.retain(|_, it| now - it.at <= FRESH_MAX);
            readings.values().map(|it| it.advanced_to(now)).chain([own]).collect()
        });
        all.sort_by_key(|it| it.time);
        (own, all)
    }
}

/// Confirms the node's own clock, or else the median, if most of `voter_count` clocks agree with it. Returns whether
/// they do.
fn confirm(
    clock: &ClusterClock,
    own: ClockReading,
    all: &[ClockReading],
    voter_count: usize,
) -> bool {
    let wins =
        |one: ClockReading| 2 * all.iter().filter(|it| it.agrees_with(one)).count() > voter_count;
    let median = all[all.len() / 2];
    if wins(own) {
        clock.confirm_system(own.time);
    } else if wins(median) {
        clock.confirm(median.time, median.error);
    } else {
        return false;
    }
    true
}

/// Two clocks that contradict each other do not show which one is right: they change nothing.
fn is_outvoted(own: ClockReading, all: &[ClockReading], was_wrong: bool) -> bool {
    if all.len() < 3 {
        return was_wrong;
    }
    let limit = if was_wrong { BACK_MAX } else { OFFSET_MAX };
    let ahead = all.iter().filter(|it| it.time.since(own.time) > limit + it.error).count();
    let behind = all.iter().filter(|it| own.time.since(it.time) > limit + it.error).count();
    2 * ahead.max(behind) > all.len() && !probe::mutant!(ClockTrusted)
}

fn log_changes(
    before: ClockVerdict,
    verdict: ClockVerdict,
    own: ClockReading,
    all: &[ClockReading],
) {
    let ahead_ms = |of: &ClockReading| (own.time.0.cast_signed() - of.time.0.cast_signed()) / 1_000;
    if verdict.is_wrong && !before.is_wrong {
        probe::sometimes!(ClockWrong);
        let ahead_ms = ahead_ms(&all[all.len() / 2]);
        tracing::error!(ahead_ms, "clock skew too large; giving up leadership of all shards");
    } else if before.is_wrong && !verdict.is_wrong {
        tracing::info!("clock skew is within limits again");
    }
    if verdict.is_disputed && !before.is_disputed {
        let clocks: Vec<_> = all.iter().map(|it| it.time.to_string()).collect();
        tracing::error!(own = %own.time, ?clocks, "no majority of the clocks agrees; set them");
    } else if before.is_disputed && !verdict.is_disputed {
        tracing::info!("the clocks no longer contradict each other");
    }
}

/// The nodes whose clocks vote: those of the metadata, or the founders while it is empty.
pub(crate) fn voters(parts: &HostParts) -> BTreeSet<NodeId> {
    let metadata = parts.router.metadata();
    if metadata.nodes.is_empty() {
        return parts.founders.iter().map(|it| NodeId(it.node)).collect();
    }
    metadata.nodes.keys().copied().collect()
}

/// Whether this node is the whole cluster.
pub(crate) fn is_alone(parts: &HostParts) -> bool {
    voters(parts).into_iter().eq([parts.router.peers().me()])
}

/// Waits until a jump of the system clock calls for a vote ahead of time.
pub(crate) async fn jumped(parts: &HostParts) {
    parts.clock.jumped().await;
    parts.router.peers().context().sleep(JUMP_GRACE).await;
}

/// Waits until the time is confirmed, for at most [`CONFIRMATION_TIMEOUT`]. The leader of a `group` with other voters
/// also waits until it has compared its clock with another one, since its records would keep a wrong time.
pub(crate) async fn confirmation(parts: &HostParts, group: Option<&RaftGroup>) {
    let context = parts.router.peers().context();
    let began = context.now();
    let deadline = began + CONFIRMATION_TIMEOUT;
    let is_compared = || {
        parts.health.skew.verdict.with(|it| it.has_heard_others)
            || group.is_none_or(|it| it.status().voters.len() < 2)
    };
    while !(parts.clock.is_confirmed()
        || is_alone(parts)
        || context.now() >= deadline && is_compared())
    {
        if context.now() - began >= COMPARISON_TIMEOUT {
            tracing::warn!("no other node has answered a probe; serving with an unchecked clock");
            return;
        }
        context.sleep(CONFIRMATION_POLL).await;
    }
}

/// Serves a confirmed time to nodes that start while no majority of the clocks agrees, and fetches it from others.
pub(crate) async fn share_time(parts: &HostParts) {
    let HostParts { clock, rpc, router, health, .. } = parts;
    let context = router.peers().context();
    let answer =
        |_| ready(clock.is_confirmed().then(|| clock.now()).encoded(Release::NEWEST).to_vec());
    let adopt = async {
        while !clock.is_confirmed() {
            context.sleep(SERVICE_TIMEOUT).await;
            let lacks_majority = health.skew.verdict.with(|it| it.no_majority_since.is_some());
            if !lacks_majority {
                continue;
            }
            let readings = join_all(voters(parts).into_iter().map(|it| ask_time(parts, it))).await;
            let readings = readings.into_iter().flatten().map(|it| it.advanced_to(context.now()));
            if let Some(earliest) = readings.min_by_key(|it| it.time)
                && !clock.is_confirmed()
            {
                clock.confirm(earliest.time, earliest.error);
            }
        }
    };
    tokio::join!(rpc.serve(SERVICE, answer), adopt);
}

async fn ask_time(parts: &HostParts, node: NodeId) -> Option<ClockReading> {
    let context = parts.router.peers().context();
    let asked = context.now();
    let answer = parts.rpc.call(node, SERVICE, Bytes::new(), SERVICE_TIMEOUT).await.ok()?;
    let reading = ClockReading::new(Option::<Time>::decode(&answer).ok()??, asked, context.now());
    (reading.error <= OFFSET_MAX).then_some(reading)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicI64, Ordering};

    use probe::{Mutant, assert_kills};
    use tasks::{ClockDrift, NodeContext};

    use super::*;
    use crate::clock::WallClock;

    const START: Time = Time(1_000_000_000);

    /// A system clock that is `ahead_ms` off the true time.
    struct SystemClock {
        context: NodeContext,
        started_at: Moment,
        ahead_ms: AtomicI64,
    }

    impl SystemClock {
        fn off_by(&self, ahead_ms: i64) -> Time {
            let truth = START + (self.context.now() - self.started_at);
            Time(truth.0.saturating_add_signed(1_000 * ahead_ms))
        }
    }

    impl WallClock for SystemClock {
        fn now(&self) -> Time {
            self.off_by(self.ahead_ms.load(Ordering::Relaxed))
        }
    }

    struct Node {
        system: Arc<SystemClock>,
        clock: ClusterClock,
        skew: ClockVote,
    }

    impl Node {
        fn start() -> Self {
            let context = NodeContext::new(1, ClockDrift::default());
            let (started_at, ahead_ms) = (context.now(), AtomicI64::new(0));
            let system = Arc::new(SystemClock { context: context.clone(), started_at, ahead_ms });
            Self {
                clock: ClusterClock::new(system.clone(), context),
                system,
                skew: ClockVote::default(),
            }
        }

        /// A round in a cluster of five, in which the clocks are ahead by these milliseconds.
        fn vote(&self, own: i64, others: &[i64]) -> &Self {
            let now = self.system.context.now();
            self.system.ahead_ms.store(own, Ordering::Relaxed);
            for (node, ahead) in (2..).map(NodeId).zip(others) {
                let reading = ClockReading::new(self.system.off_by(*ahead), now, now);
                self.skew.record(&self.clock, node, reading, 5);
            }
            self.skew.vote(&self.clock, false, now);
            self
        }

        /// How far the cluster time is ahead of the true time.
        fn ahead_ms(&self) -> i64 {
            (self.clock.now().0.cast_signed() - self.system.off_by(0).0.cast_signed()) / 1_000
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_clock_is_wrong_when_most_others_say_so() {
        let cases: [(&[i64], bool); 13] = [
            (&[], false),
            (&[60_000], false),
            (&[60_000, 60_000], true),
            (&[-60_000, -60_000], true),
            (&[60_000, -60_000], false),
            (&[500, 500], false),
            (&[501, 501], true),
            (&[0, 60_000], false),
            (&[60_000, 60_000, 0], false),
            (&[60_000, 60_000, 600], true),
            (&[60_000, 60_000, 0, 0], false),
            (&[600, 60_000, 700, 0], true),
            (&[600, 60_000, -700, -800], false),
        ];
        for (ahead, is_wrong) in cases {
            assert_eq!(Node::start().vote(0, ahead).skew.is_wrong(), is_wrong, "{ahead:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_time_is_that_of_the_majority() {
        // The own clock, the others, the time of a node that was running, and that of one that starts.
        let cases: [(i64, &[i64], i64, i64); 10] = [
            (60_000, &[0, 0], 0, 0),
            (-60_000, &[0, 0], 0, 0),
            (0, &[60_000, 0], 0, 0),
            (400, &[0, 0], 400, 400),
            (60_000, &[60_000, 60_000], 60_000, 60_000),
            (-60_000, &[-60_000], -60_000, -60_000),
            (0, &[60_000, 60_000], 60_000, 60_000),
            (60_000, &[0], 0, 0),
            (60_000, &[30_000, -30_000], 0, -30_000),
            (60_000, &[], 0, 60_000),
        ];
        for (own, others, running_ms, starting_ms) in cases {
            let running = Node::start();
            running.vote(0, &[0, 0]).system.context.sleep(2 * FRESH_MAX).await;
            let times = [running, Node::start()].map(|it| it.vote(own, others).ahead_ms());
            assert_eq!(times, [running_ms, starting_ms], "{own} {others:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_single_node_follows_a_jump_without_a_vote() {
        for (is_alone, expected) in [(false, 0), (true, 60_000)] {
            let node = Node::start();
            node.vote(0, &[0, 0]).skew.vote(&node.clock, is_alone, node.system.context.now());
            node.system.ahead_ms.store(60_000, Ordering::Relaxed);
            assert_eq!(node.ahead_ms(), expected);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_lasting_lack_of_a_majority_is_reported() {
        let node = Node::start();
        assert!(!node.vote(0, &[60_000, -60_000]).skew.is_disputed());
        node.system.context.sleep(DISPUTE_GRACE).await;
        assert!(node.vote(0, &[60_000, -60_000]).skew.is_disputed());
        assert!(!node.vote(0, &[60_000, 0]).skew.is_disputed());
    }

    #[tokio::test(start_paused = true)]
    async fn it_is_right_again_when_it_comes_near() {
        let node = Node::start();
        let is_wrong = |others| node.vote(0, others).skew.is_wrong();
        assert!(is_wrong(&[600, 600]));
        assert!(is_wrong(&[300, 300]), "between the limits nothing changes");
        node.system.context.sleep(FRESH_MAX + Duration::from_secs(1)).await;
        assert!(is_wrong(&[0]), "one other does not make it right");
        assert!(!is_wrong(&[300, 0]));
        assert!(!is_wrong(&[300, 300]));
        assert!(is_wrong(&[-600, -600]));
        assert!(!is_wrong(&[600, -600]), "it is the middle one");
    }

    #[tokio::test(start_paused = true)]
    async fn an_answer_says_no_more_than_it_can() {
        let Node { system, clock, skew } = Node::start();
        let asked = system.context.now();
        system.context.sleep(Duration::from_millis(400)).await;
        let now = system.context.now();
        assert_eq!(skew.ahead_micros(&clock, now), None);
        for node in [2, 3] {
            skew.record(&clock, NodeId(node), ClockReading::new(system.off_by(450), asked, now), 3);
        }
        skew.vote(&clock, false, now);
        assert!(!skew.is_wrong(), "650 ms, give or take 200");
        assert_eq!(skew.ahead_micros(&clock, now), Some(-650_000));
        skew.record(&clock, NodeId(2), ClockReading::new(Time(0), asked, now), 3);
        skew.record(&clock, NodeId(3), ClockReading::new(Time(u64::MAX), asked, now), 3);
        assert_eq!(skew.ahead_micros(&clock, now), Some(0));
    }

    #[test]
    fn mutants_are_killed() {
        assert_kills(Mutant::ClockTrusted, a_clock_is_wrong_when_most_others_say_so);
    }
}

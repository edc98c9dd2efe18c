//! Clock skew detection. A leader's clock stamps the commands of its shards and fires their wake-ups, so
//! a node whose clock most others contradict gives up leadership.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::transport::NodeId;
use entity::Time;
use tasks::{Moment, Shared};

/// Largest certain offset from most other clocks at which a clock still counts as right.
const OFF_MAX: Duration = Duration::from_millis(500);

/// Largest offset at which a clock that was judged wrong counts as right again.
const BACK_MAX: Duration = Duration::from_millis(250);

/// Age after which a reading of a node's clock is ignored.
const FRESH_MAX: Duration = Duration::from_secs(3);

/// Readings of the other nodes' clocks, and the verdict on this node's clock.
#[derive(Debug, Default)]
pub(crate) struct Skew {
    clocks: Shared<BTreeMap<NodeId, Reading>>,
    is_wrong: Shared<bool>,
}

/// The clock of another node, against the one here.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reading {
    ahead_micros: i64,
    /// How far that can be off: half of the time that the answer took.
    error_micros: i64,
    at: Moment,
}

impl Reading {
    /// A node that was asked at `asked` answered at `now` that its time is `theirs`, and here it was `ours`.
    pub(crate) fn new(theirs: Time, ours: Time, asked: Moment, now: Moment) -> Self {
        let error_micros = micros(now - asked) / 2;
        let apart = i128::from(theirs.0) - i128::from(ours.0);
        let apart = apart.clamp(i64::MIN.into(), i64::MAX.into());
        let apart = i64::try_from(apart).expect("clamped");
        // The clock was read during the round trip: assume halfway.
        Self { ahead_micros: apart.saturating_add(error_micros), error_micros, at: now }
    }

    /// Whether it is surely ahead by more than that.
    fn is_ahead(self, limit: Duration) -> bool {
        self.ahead_micros.saturating_sub(self.error_micros) > micros(limit)
    }

    /// Whether it is surely behind by more than that.
    fn is_behind(self, limit: Duration) -> bool {
        self.ahead_micros.saturating_add(self.error_micros) < -micros(limit)
    }
}

impl Skew {
    /// Whether most clocks are surely ahead of the one here, or behind it, by more than it may be off.
    pub(crate) fn is_wrong(&self) -> bool {
        self.is_wrong.with(|it| *it)
    }

    /// How far the clock here is ahead of the middle one of all, in microseconds; negative when it is behind.
    /// None when fewer than three are known, this one among them.
    pub(crate) fn ahead_micros(&self, now: Moment) -> Option<i64> {
        let mut clocks: Vec<_> = self.fresh(now).iter().map(|it| it.ahead_micros).collect();
        clocks.push(0);
        clocks.sort_unstable();
        (clocks.len() > 2).then(|| clocks[clocks.len() / 2].saturating_neg())
    }

    /// Records a reading of another node's clock.
    pub(crate) fn record(&self, node: NodeId, reading: Reading) {
        self.clocks.with(|it| it.insert(node, reading));
    }

    /// Looks at what is known by now. Returns what follows, if that has changed. Two clocks that contradict each
    /// other do not show which one is right: they change nothing.
    pub(crate) fn judge(&self, now: Moment) -> Option<bool> {
        let (clocks, was_wrong) = (self.fresh(now), self.is_wrong());
        let limit = if was_wrong { BACK_MAX } else { OFF_MAX };
        let ahead = clocks.iter().filter(|it| it.is_ahead(limit)).count();
        let behind = clocks.iter().filter(|it| it.is_behind(limit)).count();
        let is_wrong = if clocks.len() < 2 {
            was_wrong
        } else {
            2 * ahead.max(behind) > clocks.len() + 1 && !probe::mutant!(ClockTrusted)
        };
        self.is_wrong.with(|it| *it = is_wrong);
        (was_wrong != is_wrong).then_some(is_wrong)
    }

    fn fresh(&self, now: Moment) -> Vec<Reading> {
        self.clocks.with(|clocks| {
            clocks.retain(|_, it| now - it.at <= FRESH_MAX);
            clocks.values().copied().collect()
        })
    }
}

fn micros(of: Duration) -> i64 {
    i64::try_from(of.as_micros()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use probe::{Mutant, assert_kills};
    use tasks::{Drift, NodeContext};

    use super::*;

    const NOW: Time = Time(1_000_000_000);

    /// The verdict when the clocks of other nodes are `ahead` by these milliseconds, measured without
    /// latency.
    fn judged(skew: &Skew, context: &NodeContext, ahead: &[i64]) -> bool {
        for (node, ahead) in (2..).map(NodeId).zip(ahead) {
            let theirs = Time(NOW.0.saturating_add_signed(1_000 * ahead));
            skew.record(node, Reading::new(theirs, NOW, context.now(), context.now()));
        }
        skew.judge(context.now());
        skew.is_wrong()
    }

    #[tokio::test(start_paused = true)]
    async fn a_clock_is_wrong_when_most_others_say_so() {
        let context = NodeContext::new(1, Drift::default());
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
            assert_eq!(judged(&Skew::default(), &context, ahead), is_wrong, "{ahead:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn it_is_right_again_when_it_comes_near() {
        let (context, skew) = (NodeContext::new(1, Drift::default()), Skew::default());
        assert!(judged(&skew, &context, &[600, 600]));
        assert!(judged(&skew, &context, &[300, 300]), "between the limits nothing changes");
        context.sleep(FRESH_MAX + Duration::from_secs(1)).await;
        assert!(judged(&skew, &context, &[0]), "one other does not make it right");
        assert!(!judged(&skew, &context, &[300, 0]));
        assert!(!judged(&skew, &context, &[300, 300]));
        assert!(judged(&skew, &context, &[-600, -600]));
        assert!(!judged(&skew, &context, &[600, -600]), "it is the middle one");
    }

    #[tokio::test(start_paused = true)]
    async fn an_answer_says_no_more_than_it_can() {
        let (context, skew) = (NodeContext::new(1, Drift::default()), Skew::default());
        let asked = context.now();
        context.sleep(Duration::from_millis(400)).await;
        for node in [2, 3] {
            let theirs = Time(NOW.0 + 450_000);
            skew.record(NodeId(node), Reading::new(theirs, NOW, asked, context.now()));
        }
        assert_eq!(
            (skew.judge(context.now()), skew.is_wrong()),
            (None, false),
            "650 ms, give or take 200"
        );
        assert_eq!(skew.ahead_micros(context.now()), Some(-650_000));
        skew.record(NodeId(2), Reading::new(Time(0), Time(u64::MAX), asked, context.now()));
        assert_eq!(skew.ahead_micros(context.now()), Some(0));
        assert_eq!(Skew::default().ahead_micros(context.now()), None);
    }

    #[test]
    fn mutants_are_killed() {
        assert_kills(Mutant::ClockTrusted, a_clock_is_wrong_when_most_others_say_so);
    }
}

//! Faults of a cluster of nodes, and their rates.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster::transport::NodeId;

use crate::chance::{Odds, Rng};
use crate::scenario::Scenario;

/// A class of faults: it is off in half of all seeds, or more.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum FaultClass {
    /// Messages are lost.
    Loss,
    /// Messages are delayed.
    Delay,
    /// Fsyncs take long.
    SlowSync,
    /// Clocks run fast or slow.
    Drift,
    /// Clocks are wrong.
    Skew,
    /// Machines lose power.
    Kill,
    /// Some shutdowns are graceful, so that the node hands over leadership.
    Announced,
    /// They come back with rotten bytes.
    Rot,
    /// Nodes stand still.
    Pause,
    /// Nodes do not hear others.
    Cut,
    /// Shards are handed over.
    HandOver,
    /// Records are proposed once more.
    Echo,
    /// Nodes are to hold more or less.
    Weigh,
    /// Disks are nearly full.
    Fill,
    /// Rows rot while a node runs.
    Decay,
    /// Copies begin again in the same process.
    Stumble,
    /// Several machines lose power in one moment.
    BlackOut,
    /// A disk is lost.
    Wipe,
    /// When nothing goes wrong any more, nodes that can be missed stay broken for ever.
    Lose,
    /// Messages overtake others of their lane.
    Overtake,
    /// Nodes are cut off one after the other, and hear again in another order.
    Swizzle,
    /// Disks fail: an fsync does, or a write that does not fit any more, or rows are not written.
    DiskError,
    /// A disk stands still for seconds.
    Stall,
    /// A disk loses what it had said was durable.
    LostTail,
    /// An operator drains, undrains, weighs and removes nodes, and pins shards.
    Drain,
    /// An operator splits shards. Only where a scenario names it: some workloads count on the number of shards.
    Split,
    /// Shards migrate between Raft groups.
    Migrate,
    /// The links of one node carry few bytes in a second.
    ThinLink,
    /// One clock at a time jumps by minutes or hours, ahead or back.
    Jump,
}

impl FaultClass {
    /// Every class.
    pub const ALL: [Self; 29] = [
        Self::Loss,
        Self::Delay,
        Self::SlowSync,
        Self::Drift,
        Self::Skew,
        Self::Kill,
        Self::Announced,
        Self::Rot,
        Self::Pause,
        Self::Cut,
        Self::HandOver,
        Self::Echo,
        Self::Weigh,
        Self::Fill,
        Self::Decay,
        Self::Stumble,
        Self::BlackOut,
        Self::Wipe,
        Self::Lose,
        Self::Overtake,
        Self::Swizzle,
        Self::DiskError,
        Self::Stall,
        Self::LostTail,
        Self::Drain,
        Self::Split,
        Self::Migrate,
        Self::ThinLink,
        Self::Jump,
    ];

    /// Its name, in scenarios.
    pub fn name(self) -> &'static str {
        match self {
            Self::Loss => "loss",
            Self::Delay => "delay",
            Self::SlowSync => "slow-sync",
            Self::Drift => "drift",
            Self::Skew => "skew",
            Self::Kill => "kill",
            Self::Announced => "announced",
            Self::Rot => "rot",
            Self::Pause => "pause",
            Self::Cut => "cut",
            Self::HandOver => "hand-over",
            Self::Echo => "echo",
            Self::Weigh => "weigh",
            Self::Fill => "fill",
            Self::Decay => "decay",
            Self::Stumble => "stumble",
            Self::BlackOut => "black-out",
            Self::Wipe => "wipe",
            Self::Lose => "lose",
            Self::Overtake => "overtake",
            Self::Swizzle => "swizzle",
            Self::DiskError => "disk-error",
            Self::Stall => "stall",
            Self::LostTail => "lost-tail",
            Self::Drain => "drain",
            Self::Split => "split",
            Self::Migrate => "migrate",
            Self::ThinLink => "thin-link",
            Self::Jump => "jump",
        }
    }

    fn odds(self) -> Odds {
        match self {
            Self::BlackOut
            | Self::Wipe
            | Self::Swizzle
            | Self::DiskError
            | Self::Stall
            | Self::LostTail
            | Self::ThinLink
            | Self::Drain => Odds(250_000),
            Self::Split => Odds::NEVER,
            Self::Delay | Self::SlowSync => Odds(900_000),
            Self::Loss
            | Self::Drift
            | Self::Skew
            | Self::Jump
            | Self::Kill
            | Self::Announced
            | Self::Rot
            | Self::Pause
            | Self::Cut
            | Self::HandOver
            | Self::Echo
            | Self::Weigh
            | Self::Fill
            | Self::Decay
            | Self::Stumble
            | Self::Lose
            | Self::Migrate
            | Self::Overtake => Odds(500_000),
        }
    }
}

/// What goes wrong, and how much of it. How strong a class is does not depend on which others are on.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct NodeFaultRates {
    on: BTreeSet<FaultClass>,
    /// Messages that are lost.
    pub loss: Odds,
    /// Messages that do not wait for those of their lane.
    pub overtaking: Odds,
    /// The node whose links have a rate, and that rate in bytes per second.
    pub thin_link: Option<(NodeId, u64)>,
    /// Longest delay of a message, in microseconds.
    pub delay_micros: u64,
    /// Longest fsync, in microseconds. A few take ten times as long.
    pub sync_micros: u64,
    /// Fastest or slowest clock, in millionths.
    pub drift: i32,
    /// Farthest that a clock is wrong, in microseconds.
    pub skew_micros: u64,
    /// Share of shutdowns that are graceful, so that the node hands over leadership.
    pub announced: Odds,
    /// Nodes that are started again with a broken byte in their log, or broken rows.
    pub rot: Odds,
    /// Mean time between two faults of a class that comes again and again.
    means: Vec<(FaultClass, Duration)>,
}

/// Longest mean time between two splits or migrations, so that each seed has some.
const SPLIT_MEAN_MAX: Duration = Duration::from_secs(3);

/// What is usual.
const QUICK_MICROS: u64 = 1_000;

fn thin_link(seed: u64) -> (NodeId, u64) {
    let mut chance = Rng::of(seed, "nodes: thin link");
    (NodeId(*chance.pick(&[1, 2, 3])), chance.magnitude(10_000..=1_000_000))
}

impl NodeFaultRates {
    /// The faults of a seed, narrowed to a scenario.
    pub fn new(seed: u64, scenario: &Scenario) -> Self {
        let mut strength = Rng::of(seed, "nodes: strength");
        let fixed = &scenario.fixed;
        let mut odds = |class: FaultClass, max: u64| {
            let drawn = u32::try_from(strength.magnitude(1_000..=max)).expect("at most a million");
            fixed.odds(class.name(), Odds(drawn))
        };
        let (loss, rot) = (odds(FaultClass::Loss, 200_000), odds(FaultClass::Rot, 300_000));
        let overtaking = odds(FaultClass::Overtake, 200_000);
        let announced = fixed.odds(FaultClass::Announced.name(), Odds(300_000));
        let mut micros =
            |class: FaultClass, range| fixed.max_micros(class.name(), strength.magnitude(range));
        let delay_micros = micros(FaultClass::Delay, 500..=40_000);
        let sync_micros = micros(FaultClass::SlowSync, 200..=20_000);
        let skew_micros = micros(FaultClass::Skew, 1_000..=5_000_000);
        let means = FaultClass::ALL.map(|class| {
            let mean = Duration::from_millis(strength.magnitude(500..=20_000));
            let mean = if matches!(class, FaultClass::Split | FaultClass::Migrate) {
                mean.min(SPLIT_MEAN_MAX)
            } else {
                mean
            };
            (class, fixed.interval(class.name(), mean))
        });
        let mut swarm = Rng::of(seed, "nodes: swarm");
        let is_on = |class: &FaultClass| {
            let usual = swarm.hits(class.odds());
            scenario.has(class.name(), usual)
        };
        let on: BTreeSet<_> = FaultClass::ALL.into_iter().filter(is_on).collect();
        let has = |class: FaultClass| on.contains(&class);
        Self {
            loss: if has(FaultClass::Loss) { loss } else { Odds::NEVER },
            overtaking: if has(FaultClass::Overtake) { overtaking } else { Odds::NEVER },
            thin_link: has(FaultClass::ThinLink).then(|| thin_link(seed)),
            delay_micros: if has(FaultClass::Delay) { delay_micros } else { QUICK_MICROS },
            sync_micros: if has(FaultClass::SlowSync) { sync_micros } else { QUICK_MICROS },
            drift: if has(FaultClass::Drift) { 20_000 } else { 0 },
            skew_micros: if has(FaultClass::Skew) { skew_micros } else { 0 },
            announced: if has(FaultClass::Announced) { announced } else { Odds::NEVER },
            rot: if has(FaultClass::Rot) { rot } else { Odds::NEVER },
            means: means.into_iter().filter(|(class, _)| has(*class)).collect(),
            on,
        }
    }

    /// Whether a class happens.
    pub fn has(&self, class: FaultClass) -> bool {
        self.on.contains(&class)
    }

    /// The classes that happen.
    pub fn classes(&self) -> impl Iterator<Item = FaultClass> {
        self.on.iter().copied()
    }

    /// Mean time between two faults of a class, if it happens.
    pub fn mean(&self, class: FaultClass) -> Option<Duration> {
        self.means.iter().find(|(it, _)| *it == class).map(|(_, mean)| *mean)
    }

    /// Makes every shutdown graceful.
    #[must_use]
    pub fn announcing(self) -> Self {
        Self { announced: Odds(1_000_000), ..self }
    }

    /// What never stops, even when nothing goes wrong any more.
    #[must_use]
    pub fn calm(&self) -> Self {
        let (delay_micros, sync_micros) = (QUICK_MICROS, QUICK_MICROS);
        Self { drift: self.drift, delay_micros, sync_micros, ..Self::default() }
    }
}

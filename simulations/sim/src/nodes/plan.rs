//! The plan that a seed draws: nodes, shards, limits, workloads, and fault rates.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster::executor::ExecutorLimits;
use cluster::transport::NodeId;
use probe::{Knob, Mutant, ProbeConfig};
use raft::timing::RaftTiming;

use super::sockets;
use crate::chance::{Probability, Rng};
use crate::fault_injection;
use crate::scenario::Scenario;
use crate::workloads::catalogue::{self, WorldShape};

/// All parameters that are drawn before the run.
#[derive(Clone, Debug)]
pub struct NodeSeedPlan {
    pub seed: u64,
    pub nodes: u32,
    /// Number of shards, without the meta group.
    pub shards: u32,
    /// The setting `shards.groups`.
    pub groups: u64,
    /// Replicas of each shard.
    pub copies: u8,
    pub knobs: ExecutorLimits,
    /// Time and sizes of the groups.
    pub timing: RaftTiming,
    /// Bytes of a segment of the log.
    pub segment_bytes: u64,
    /// Duration of the fault phase.
    pub duration: Duration,
    pub faults: NodeFaultRates,
    pub workloads: Vec<&'static str>,
    /// Plan of the connected clients, if the seed has any.
    pub sockets: Option<sockets::workload_state::SocketPlan>,
    /// Most commands of one workload during the fault phase.
    pub calls_max: u64,
    /// Probability that a command has an `Idempotency-Key` instead of an id from its node.
    pub keyed: Probability,
    /// Whether clients stay with one node each as long as it answers.
    pub are_loyal: bool,
    /// Whether nodes that no quorum needs stay broken for ever.
    pub loses_some: bool,
    /// Above how many followers posts are pulled.
    pub pull_above_followers: u64,
    /// Silence after which a node's replicas are reassigned.
    pub replace_after: Duration,
    /// Bytes of a log above which it is shortened.
    pub log_bytes_max: u64,
    /// Injection points and knobs within the program.
    pub setting: ProbeConfig,
    pub scenario: Scenario,
}

impl NodeSeedPlan {
    /// A scenario that spells out the workloads, faults, points and knobs that the seed chooses.
    pub fn explicit(&self) -> Scenario {
        Scenario {
            workloads: Some(self.names().into_iter().map(str::to_owned).collect()),
            faults: Some(self.classes().map(str::to_owned).collect()),
            points: Some(self.setting.points.keys().map(|it| it.name().to_owned()).collect()),
            knobs: Some(self.setting.knobs.keys().map(|it| it.name().to_owned()).collect()),
            lasting: u64::try_from(self.duration.as_millis()).ok(),
            ..self.scenario.clone()
        }
    }

    /// The names of all classes of faults that happen.
    fn classes(&self) -> impl Iterator<Item = &'static str> {
        let of_sockets = self.sockets.iter().flat_map(|it| it.faults.classes());
        self.faults.classes().map(FaultClass::name).chain(of_sockets)
    }

    /// Adds a mutant to the plan.
    #[must_use]
    pub fn with(mut self, mutant: Mutant) -> Self {
        self.setting.mutant = Some(mutant);
        self
    }

    /// The properties of the world that workloads need.
    pub fn shape(&self) -> WorldShape {
        let Self { shards, pull_above_followers, .. } = *self;
        WorldShape { shards, pull_above_followers, has_public_feed: self.has_privacy() }
    }

    /// The names of all its workloads.
    pub fn names(&self) -> Vec<&'static str> {
        let sockets = self.sockets.as_ref().map(|_| SOCKETS);
        self.workloads
            .iter()
            .copied()
            .chain(sockets)
            .chain(self.has_operations().then_some(OPERATIONS))
            .chain(self.has_privacy().then_some(PRIVACY))
            .collect()
    }

    /// The zone of a node.
    pub fn zone(&self, node: NodeId) -> String {
        self.scenario.regions.map_or_else(String::new, |count| format!("r{}/a", node.0 % count))
    }

    /// Whether the workload of operations runs.
    pub fn has_operations(&self) -> bool {
        let usual = || Rng::of(self.seed, "whether operations run").hits(Probability(200_000));
        self.scenario.workloads.as_ref().map_or_else(usual, |it| it.contains(OPERATIONS))
    }

    /// Whether the privacy workload runs. It does only where a scenario names it.
    pub fn has_privacy(&self) -> bool {
        self.scenario.workloads.as_ref().is_some_and(|it| it.contains(PRIVACY))
    }
}

/// Name of the workload of connected clients.
pub const SOCKETS: &str = "sockets";

/// Name of the workload of operations that are repeated under their keys.
pub const OPERATIONS: &str = "operations";

/// Name of the workload of clients that try to see content that they may not see.
pub const PRIVACY: &str = "privacy";

/// The workloads of [`catalogue::FIRST`] that run here. Wake-ups of a minute are left to the world
/// of executors: an hour of heartbeats proves nothing more.
const FIRST: [&str; 8] =
    ["accounts", "bank", "counter", "feeds", "follows", "letters", "posts", "register"];

/// Every workload that can run here, in the order in which they do.
fn names() -> Vec<&'static str> {
    let mut names = catalogue::names();
    names.retain(|it| FIRST.contains(it) || !catalogue::FIRST.contains(it));
    names
}

impl NodeSeedPlan {
    /// Draws the plan of a seed.
    pub fn new(seed: u64) -> Self {
        Self::of(seed, &Scenario::default())
    }

    /// The plan of a seed, narrowed to a scenario.
    pub fn of(seed: u64, scenario: &Scenario) -> Self {
        let mut chance = Rng::of(seed, "nodes: plan");
        let drawn = *chance.pick(&[1, 2, 3, 3, 3, 3, 3, 4, 5, 6, 7]);
        let nodes = scenario.nodes.unwrap_or(drawn);
        let copies = match nodes {
            1 => 1,
            5.. => scenario.fixed.copies.unwrap_or(*chance.pick(&[3, 5])),
            _ => 3,
        };
        let workloads = catalogue::draw(seed, &mut chance, &FIRST);
        let faults = NodeFaultRates::new(seed, scenario);
        let millis = chance.magnitude(2_000..=30_000);
        let shards = u32::try_from(chance.within(1..=4)).expect("small");
        let sockets = sockets::workload_state::SocketPlan::new(seed, scenario);
        let mut knobs = knobs(&mut Rng::of(seed, "nodes: knobs"));
        let mut setting = fault_injection::setting(seed, scenario);
        // One read of a device queries all items of a page at once. A queue that is shorter than a page would refuse it
        // for ever, so devices meet overload only at the points that inject it.
        if sockets.is_some() {
            knobs.queue_max = ExecutorLimits::default().queue_max;
            setting.knobs.remove(&Knob::InboxItems);
        }
        Self {
            seed,
            nodes,
            shards: scenario.shards.unwrap_or(shards),
            groups: scenario
                .groups
                .unwrap_or(*Rng::of(seed, "nodes: groups").pick(&[0, 0, 1, 2, 16])),
            copies,
            knobs,
            timing: timing(&mut chance, scenario),
            segment_bytes: chance.magnitude(4_000..=1_000_000),
            duration: Duration::from_millis(scenario.lasting.unwrap_or(millis)),
            loses_some: nodes >= 3 && copies >= 3 && faults.has(FaultClass::Lose),
            faults,
            workloads: scenario.workloads(&names(), &workloads),
            sockets,
            are_loyal: Rng::of(seed, "nodes: loyalty").flips(),
            calls_max: scenario.fixed.calls(chance.magnitude(20..=200)),
            keyed: scenario.fixed.keyed(*chance.pick(&[
                Probability::NEVER,
                Probability(300_000),
                Probability(1_000_000),
            ])),
            pull_above_followers: chance.within(256..=290),
            replace_after: Duration::from_millis(chance.magnitude(2_000..=60_000)),
            log_bytes_max: chance.magnitude(10_000..=10_000_000),
            setting,
            scenario: scenario.clone(),
        }
    }

    /// Three nodes, four shards, a minute of calls, and the faults of the seed: for figures.
    pub fn usual(seed: u64, scenario: &Scenario) -> Self {
        let plan = Self::of(seed, scenario);
        Self {
            nodes: scenario.nodes.unwrap_or(3),
            shards: 4,
            copies: 3,
            duration: Duration::from_mins(1),
            calls_max: 500,
            loses_some: false,
            ..plan
        }
    }
}

fn timing(chance: &mut Rng, scenario: &Scenario) -> RaftTiming {
    let entries = |drawn| scenario.fixed.snapshot_entries.map_or(drawn, u64::from);
    RaftTiming {
        snapshot_entries: entries(chance.magnitude(8..=2_000)),
        kept_entries: entries(chance.magnitude(1..=200)),
        append_entries: chance.magnitude(1..=512),
        ..RaftTiming::default()
    }
}

/// Limits, each of them small in half of all seeds.
fn knobs(chance: &mut Rng) -> ExecutorLimits {
    let usual = ExecutorLimits::default();
    let mut small = |usual: usize, min: u64, max: u64| {
        let drawn = usize::try_from(chance.magnitude(min..=max)).expect("small");
        if chance.flips() { drawn } else { usual }
    };
    let outbox_bytes_soft = small(usual.outbox_bytes_soft, 4_096, 65_536);
    let knobs = ExecutorLimits {
        queue_max: small(usual.queue_max, 4, 64),
        batch_commands_max: small(usual.batch_commands_max, 1, 16),
        batch_bytes: small(usual.batch_bytes, 1, 8_192),
        batch_commands_eager: small(usual.batch_commands_eager, 1, 16),
        records_in_flight_max: small(8, 1, 8) as u64,
        step_commands_max: small(usual.step_commands_max, 1, 32),
        outbox_bytes_soft,
        outbox_bytes_hard: 4 * outbox_bytes_soft,
        link_window: small(usual.link_window, 1, 8),
        live_max: small(usual.live_max, 1, 32),
        removals_gathered_max: small(usual.removals_gathered_max, 1, 64),
        load_rows: small(usual.load_rows, 1, 32),
        ..usual
    };
    ExecutorLimits {
        journal_part_bytes: knobs.load_rows.pow(2).min(usual.journal_part_bytes),
        ..knobs
    }
}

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
    /// Machines restart with corrupted data.
    Rot,
    /// Nodes are suspended.
    Pause,
    /// Network partitions.
    Cut,
    /// Shards are handed over.
    HandOver,
    /// Records are proposed once more.
    Echo,
    /// The weights of nodes change.
    Weigh,
    /// Disks are nearly full.
    Fill,
    /// Rows are corrupted while a node runs.
    Decay,
    /// Replicas restart within their process.
    Stumble,
    /// Several machines lose power in one moment.
    BlackOut,
    /// A disk is lost.
    Wipe,
    /// After the fault phase, nodes that no quorum needs stay broken for ever.
    Lose,
    /// Messages overtake others of their lane.
    Overtake,
    /// Nodes are cut off one after the other, and reconnected in another order.
    Swizzle,
    /// Disks fail: an fsync, a write for lack of space, or a flush of rows.
    DiskError,
    /// A disk stalls for seconds.
    Stall,
    /// A disk loses writes whose fsync it had acknowledged.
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

    fn odds(self) -> Probability {
        match self {
            Self::BlackOut
            | Self::Wipe
            | Self::Swizzle
            | Self::DiskError
            | Self::Stall
            | Self::LostTail
            | Self::ThinLink
            | Self::Drain => Probability(250_000),
            Self::Split => Probability::NEVER,
            Self::Delay | Self::SlowSync => Probability(900_000),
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
            | Self::Overtake => Probability(500_000),
        }
    }
}

/// Rates of faults. A class's rate does not depend on which others are enabled.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct NodeFaultRates {
    on: BTreeSet<FaultClass>,
    /// Messages that are lost.
    pub loss: Probability,
    /// Messages that do not wait for those of their lane.
    pub overtaking: Probability,
    /// The node whose links have a rate, and that rate in bytes per second.
    pub thin_link: Option<(NodeId, u64)>,
    /// Longest delay of a message, in microseconds.
    pub delay_micros: u64,
    /// Longest fsync, in microseconds. A few take ten times as long.
    pub sync_micros: u64,
    /// Fastest or slowest clock, in millionths.
    pub drift: i32,
    /// Largest clock error, in microseconds.
    pub skew_micros: u64,
    /// Share of shutdowns that are graceful, so that the node hands over leadership.
    pub announced: Probability,
    /// Nodes that are started again with a broken byte in their log, or broken rows.
    pub rot: Probability,
    /// Mean time between two faults of a class that comes again and again.
    means: Vec<(FaultClass, Duration)>,
}

/// Longest mean time between two splits or migrations, so that each seed has some.
const SPLIT_MEAN_MAX: Duration = Duration::from_secs(3);

/// Network and fsync latency without faults.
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
            fixed.odds(class.name(), Probability(drawn))
        };
        let (loss, rot) = (odds(FaultClass::Loss, 200_000), odds(FaultClass::Rot, 300_000));
        let overtaking = odds(FaultClass::Overtake, 200_000);
        let announced = fixed.odds(FaultClass::Announced.name(), Probability(300_000));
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
            loss: if has(FaultClass::Loss) { loss } else { Probability::NEVER },
            overtaking: if has(FaultClass::Overtake) { overtaking } else { Probability::NEVER },
            thin_link: has(FaultClass::ThinLink).then(|| thin_link(seed)),
            delay_micros: if has(FaultClass::Delay) { delay_micros } else { QUICK_MICROS },
            sync_micros: if has(FaultClass::SlowSync) { sync_micros } else { QUICK_MICROS },
            drift: if has(FaultClass::Drift) { 20_000 } else { 0 },
            skew_micros: if has(FaultClass::Skew) { skew_micros } else { 0 },
            announced: if has(FaultClass::Announced) { announced } else { Probability::NEVER },
            rot: if has(FaultClass::Rot) { rot } else { Probability::NEVER },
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
        Self { announced: Probability(1_000_000), ..self }
    }

    /// The rates after the fault phase: only clock drift and normal latency remain.
    #[must_use]
    pub fn calm(&self) -> Self {
        let (delay_micros, sync_micros) = (QUICK_MICROS, QUICK_MICROS);
        Self { drift: self.drift, delay_micros, sync_micros, ..Self::default() }
    }
}

//! The plan that is drawn from a seed: shards, limits, faults and load.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster::executor::ExecutorLimits;
use cluster::memory::CompletionOrder;
use workload::chance::{Probability, Rng};

use super::sabotage::Sabotage;
use crate::overrides::Overrides;
use crate::scenario::Scenario;

/// All parameters that are drawn before the run.
#[derive(Clone, Debug)]
pub struct WorldPlan {
    pub seed: u64,
    pub shards: u32,
    pub knobs: ExecutorLimits,
    /// Duration of the fault phase.
    pub duration: Duration,
    pub faults: ExecutorFaultRates,
    /// Most commands of one workload during the fault phase.
    pub calls_max: u64,
    /// Probability that a command has an `Idempotency-Key` instead of an id from its gateway.
    pub keyed: Probability,
    /// Number of gateways.
    pub gateways: u64,
    pub sabotage: Sabotage,
    pub scenario: Scenario,
}

/// Rates of faults. Each class is off in half of all seeds.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ExecutorFaultRates {
    /// The enabled classes.
    pub on: BTreeSet<&'static str>,
    /// Messages that are lost.
    pub loss: Probability,
    /// Messages that arrive twice.
    pub duplicate: Probability,
    /// Longest delay of a message, in microseconds.
    pub delay_micros: u64,
    /// Messages that arrive much later.
    pub late: Probability,
    /// Mean time between two partitions of a shard.
    pub cut: Option<Duration>,
    /// Mean time between two crashes of executors.
    pub crash: Option<Duration>,
    /// Mean time between two takeovers that the old executor does not notice.
    pub takeover: Option<Duration>,
    /// Mean time between two crashes of gateways.
    pub gateway_crash: Option<Duration>,
    /// Mean time between two jumps of clocks.
    pub clock: Option<Duration>,
    /// Largest clock error, in microseconds.
    pub clock_micros: u64,
    /// Mean time between two switches of a cache to cold or warm.
    pub cold: Option<Duration>,
    /// Records that are delayed.
    pub record_delay: Probability,
    /// Records that commit without a confirmation.
    pub commit_unknown: Probability,
    /// Records that are dropped without notice.
    pub drop_unknown: Probability,
    /// Records before which another executor takes the shard.
    pub rival: Probability,
    /// Completions that are delivered late, out of order.
    pub completed_late: Probability,
    pub completion_order: CompletionOrder,
    /// Mean time between two stops of the whole cluster, at which it is copied or restored.
    pub restore: Option<Duration>,
}

impl WorldPlan {
    /// Draws the plan of a seed, narrowed to a scenario.
    pub fn draw(seed: u64, scenario: &Scenario, chance: &mut Rng) -> Self {
        let shards = u32::try_from(chance.within(1..=6)).expect("small");
        let millis = chance.magnitude(2_000..=240_000);
        Self {
            seed,
            shards: scenario.shards.unwrap_or(shards),
            knobs: knobs(&mut Rng::of(seed, "knobs")),
            duration: Duration::from_millis(scenario.lasting.unwrap_or(millis)),
            faults: ExecutorFaultRates::new(seed, scenario),
            calls_max: scenario.fixed.calls(chance.magnitude(20..=240)),
            keyed: scenario.fixed.keyed(*chance.pick(&[
                Probability::NEVER,
                Probability::NEVER,
                Probability(300_000),
                Probability(1_000_000),
            ])),
            gateways: chance.within(1..=3),
            sabotage: scenario.sabotage.unwrap_or_default(),
            scenario: scenario.clone(),
        }
    }

    /// A scenario that spells out the faults that the seed chooses, and their duration.
    pub fn explicit(&self) -> Scenario {
        Scenario {
            faults: Some(self.faults.on.iter().map(|it| (*it).to_owned()).collect()),
            lasting: u64::try_from(self.duration.as_millis()).ok(),
            ..self.scenario.clone()
        }
    }
}

/// Longest delay of a message without faults, in microseconds.
const DELAY_MICROS: u64 = 500;

/// The classes of faults.
pub const CLASSES: [&str; 17] = [
    "loss",
    "duplicate",
    "delay",
    "late",
    "cut",
    "crash",
    "takeover",
    "gateway-crash",
    "clock",
    "cold",
    "record-delay",
    "commit-unknown",
    "drop-unknown",
    "rival",
    "told-late",
    "reversed",
    RESTORE,
];

/// A restore loses acknowledged writes, on which most workloads count: only a scenario turns it on.
pub const RESTORE: &str = "restore";

impl ExecutorFaultRates {
    fn new(seed: u64, scenario: &Scenario) -> Self {
        let mut swarm = Rng::of(seed, "swarm");
        let is_on = |class: &&str| {
            let usual = swarm.flips() && *class != RESTORE;
            scenario.has(class, usual)
        };
        let on: BTreeSet<_> = CLASSES.into_iter().filter(is_on).collect();
        let strong = Self::strong(&mut Rng::of(seed, "strength"), &scenario.fixed, |class| {
            on.contains(class)
        });
        Self { on, ..strong }
    }

    /// Draws the rates. A class's rate does not depend on which others are enabled.
    fn strong(chance: &mut Rng, fixed: &Overrides, has: impl Fn(&str) -> bool) -> Self {
        let mean = |chance: &mut Rng, class: &str| {
            let mean = Duration::from_millis(chance.magnitude(200..=20_000));
            has(class).then_some(fixed.interval(class, mean))
        };
        let odds = |chance: &mut Rng, class: &str, max: u64| {
            let odds = u32::try_from(chance.magnitude(1_000..=max)).expect("at most a million");
            if has(class) { fixed.odds(class, Probability(odds)) } else { Probability::NEVER }
        };
        let delay_micros = fixed.max_micros("delay", chance.magnitude(100..=100_000));
        Self {
            on: BTreeSet::new(),
            loss: odds(chance, "loss", 300_000),
            duplicate: odds(chance, "duplicate", 200_000),
            delay_micros: if has("delay") { delay_micros } else { DELAY_MICROS },
            late: odds(chance, "late", 50_000),
            cut: mean(chance, "cut"),
            crash: mean(chance, "crash"),
            takeover: mean(chance, "takeover"),
            gateway_crash: mean(chance, "gateway-crash")
                .map(|it| fixed.interval("gateway-crash", 4 * it)),
            clock: mean(chance, "clock"),
            clock_micros: fixed.max_micros("clock", chance.magnitude(1_000..=20_000_000)),
            cold: mean(chance, "cold"),
            record_delay: odds(chance, "record-delay", 500_000),
            commit_unknown: odds(chance, "commit-unknown", 30_000),
            drop_unknown: odds(chance, "drop-unknown", 30_000),
            rival: odds(chance, "rival", 30_000),
            completed_late: odds(chance, "told-late", 300_000),
            completion_order: if has("reversed") {
                CompletionOrder::Reversed
            } else {
                CompletionOrder::InOrder
            },
            restore: mean(chance, RESTORE),
        }
    }

    /// No faults.
    pub fn none() -> Self {
        Self { delay_micros: DELAY_MICROS, ..Self::default() }
    }
}

/// Limits, each of them small in half of all seeds.
fn knobs(chance: &mut Rng) -> ExecutorLimits {
    let usual = ExecutorLimits::default();
    let mut small = |usual: usize, min: u64, max: u64| {
        let drawn = usize::try_from(chance.magnitude(min..=max)).expect("small");
        if chance.flips() { drawn } else { usual }
    };
    let outbox_bytes_soft = small(usual.outbox_bytes_soft, 256, 65_536);
    let outbox_bytes_hard = outbox_bytes_soft * small(4, 1, 4);
    let knobs = ExecutorLimits {
        queue_max: small(usual.queue_max, 2, 64),
        batch_commands_max: small(usual.batch_commands_max, 1, 16),
        batch_bytes: small(usual.batch_bytes, 1, 8_192),
        batch_commands_eager: small(usual.batch_commands_eager, 1, 16),
        records_in_flight_max: small(8, 1, 8) as u64,
        step_commands_max: small(usual.step_commands_max, 1, 32),
        outbox_bytes_soft,
        outbox_bytes_hard,
        link_window: small(usual.link_window, 1, 8),
        link_turn: small(usual.link_turn, 1, 8),
        live_max: small(usual.live_max, 1, 32),
        removals_gathered_max: small(usual.removals_gathered_max, 1, 64),
        wake_ups_max: small(usual.wake_ups_max, 8, 256),
        load_rows: small(usual.load_rows, 1, 32),
        ..usual
    };
    ExecutorLimits {
        journal_part_bytes: knobs.load_rows.pow(2).min(usual.journal_part_bytes),
        ..knobs
    }
}

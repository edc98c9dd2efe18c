//! Our workloads, services and probes in the simulator's world of executors.

use std::collections::BTreeMap;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use probe::{ProbeConfig, ProbeReport, setting};
use simulator::describe;

use crate::chance::Rng;
use crate::finding::{Finding, Oracle};
use crate::scenario::Scenario;
use crate::timeline::Timeline;
use crate::workloads::catalogue::{self, WorldShape};
use crate::world::cluster::{BEGINNING, ExecutorWorld, ExecutorWorldCounts};
use crate::world::setup::{ObservationOptions, SystemUnderTest};
use crate::{fault_injection, world};

/// All parameters that are drawn before the run.
#[derive(Clone, Debug)]
pub struct ExecutorSeedPlan {
    world: world::plan::WorldPlan,
    workloads: Vec<&'static str>,
    shape: WorldShape,
    /// The mutant, points and knobs of the program.
    pub setting: ProbeConfig,
}

impl ExecutorSeedPlan {
    /// The plan of a seed, narrowed to a scenario.
    pub fn of(seed: u64, scenario: &Scenario) -> Self {
        // Another order of draws from this stream would change the meaning of every seed.
        let mut chance = Rng::of(seed, "plan");
        let workloads = catalogue::draw(seed, &mut chance, &catalogue::FIRST);
        let mut world = world::plan::WorldPlan::draw(seed, scenario, &mut chance);
        let pull_above_followers = chance.within(256..=290);

        let workloads = scenario.workloads(&catalogue::names(), &workloads);
        if workloads.contains(&"recommendations") {
            // Its wake-ups are due in weeks. A message that waits for room among them would not settle.
            world.knobs.wake_ups_max = world.knobs.wake_ups_max.max(32);
        }
        let shape =
            WorldShape { shards: world.shards, pull_above_followers, has_public_feed: false };
        Self { world, workloads, shape, setting: fault_injection::setting(seed, scenario) }
    }

    /// A scenario that spells out the workloads, faults, points and knobs that the seed chooses.
    pub fn explicit(&self) -> Scenario {
        Scenario {
            workloads: Some(self.workloads.iter().map(|it| (*it).to_owned()).collect()),
            points: Some(self.setting.points.keys().map(|it| it.name().to_owned()).collect()),
            knobs: Some(self.setting.knobs.keys().map(|it| it.name().to_owned()).collect()),
            ..self.world.explicit()
        }
    }
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ExecutorSeedReport {
    pub seed: u64,
    /// The hash of all events; missing after a panic.
    pub hash: String,
    pub counts: ExecutorWorldCounts,
    /// Virtual duration of the run.
    pub seconds: u64,
    pub workloads: Vec<&'static str>,
    /// Faults drawn for each class.
    pub events: BTreeMap<&'static str, u64>,
    /// Coverage: the rare states and injection points that were reached.
    pub seen: ProbeReport,
    /// The timeline, if it was recorded.
    pub timeline: Timeline,
    /// The first violation.
    pub violation: Option<Finding>,
}

/// Runs a plan to its end.
pub fn run(plan: ExecutorSeedPlan, look: ObservationOptions) -> ExecutorSeedReport {
    let (seed, workloads) = (plan.world.seed, plan.workloads.clone());
    let _in_force = plan.setting.enforce();
    let ran = catch_unwind(AssertUnwindSafe(|| {
        let subject = SystemUnderTest {
            crews: catalogue::crews(seed, &workloads, &plan.shape, &plan.world.scenario),
            registry: Arc::new(catalogue::registry(&plan.shape)),
            allows_dead_letters: catalogue::allows_dead_letters,
            set_fault_injection: setting::set_fault_injection,
        };
        let mut world = ExecutorWorld::new(plan.world, look, subject);
        world.live();
        report(&world, plan.workloads)
    }));
    ran.unwrap_or_else(|panic| ExecutorSeedReport {
        seed,
        hash: "-".to_owned(),
        counts: ExecutorWorldCounts::default(),
        seconds: 0,
        workloads,
        events: BTreeMap::new(),
        seen: setting::seen(),
        timeline: Timeline::default(),
        violation: Some(Oracle::Panic.finds(describe::panic(&*panic))),
    })
}

fn report(world: &ExecutorWorld, workloads: Vec<&'static str>) -> ExecutorSeedReport {
    let seen = setting::seen();
    let overfull = seen.overfull.as_ref().map(|it| Oracle::Bounds.finds(it.as_str()));
    ExecutorSeedReport {
        seed: world.plan.seed,
        hash: world.trace.to_string(),
        counts: world.counts,
        seconds: world.now.since(BEGINNING).as_secs(),
        workloads,
        events: world.events.clone(),
        seen,
        timeline: world.timeline.clone().unwrap_or_default(),
        violation: world.violation.clone().or(overfull),
    }
}

impl ExecutorSeedReport {
    /// The counters of the run, by name.
    pub fn sums(&self) -> Vec<(&'static str, u64)> {
        let ExecutorWorldCounts { events, calls, faults, unknown, lives, senders } = self.counts;
        vec![
            ("seconds", self.seconds),
            ("events", events),
            ("commands", calls),
            ("unknown", unknown),
            ("faults", faults),
            ("lives", lives),
            ("gateways", senders),
        ]
    }
}

impl fmt::Display for ExecutorSeedReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, hash, counts, seconds, workloads, violation, .. } = self;
        let ExecutorWorldCounts { events, calls, faults, unknown, lives, .. } = counts;
        let violations = u8::from(violation.is_some());
        write!(f, "seed {seed} hash {hash} events {events} commands {calls} unknown {unknown} ")?;
        write!(f, "lives {lives} virtual {seconds} s faults {faults} {} ", workloads.join("+"))?;
        write!(f, "violations {violations}")?;
        match violation {
            Some(what) => write!(f, ": {what}"),
            None => Ok(()),
        }
    }
}

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct SweepSummary {
    pub seeds: u64,
    /// Commands and queries of clients.
    pub calls: u64,
    /// Calls whose outcome is unknown.
    pub unknown: u64,
    pub faults: u64,
    /// Executors that took a shard.
    pub lives: u64,
    /// Seeds with a violation.
    pub violations: u64,
}

impl SweepSummary {
    pub fn add(&mut self, report: &ExecutorSeedReport) {
        self.seeds += 1;
        self.calls += report.counts.calls;
        self.unknown += report.counts.unknown;
        self.faults += report.counts.faults;
        self.lives += report.counts.lives;
        self.violations += u64::from(report.violation.is_some());
    }
}

impl fmt::Display for SweepSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seeds, calls, unknown, faults, lives, violations } = self;
        write!(f, "seeds {seeds} commands {calls} unknown {unknown} faults {faults} ")?;
        write!(f, "lives {lives} violations {violations}")
    }
}

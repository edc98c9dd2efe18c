//! One seed in one of the simulated worlds, and the totals of many seeds.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use probe::{Knob, Mutant, Point, ProbeReport, Rare};
pub use simulator::world::setup::ObservationOptions;

use crate::finding::Finding;
use crate::scenario::Scenario;
use crate::timeline::Timeline;
use crate::workloads::catalogue;
use crate::{executors, nodes, world};

/// A kind of world.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum WorldKind {
    /// Executors over ledgers in memory: all faults of a ledger, dozens of seeds a second.
    Executors,
    /// Whole nodes: Raft, log, executors, over simulated disks, clocks and network.
    Nodes,
}

/// One seed in one of the worlds, with its scenario and mutant.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct SeedCase {
    pub world_kind: WorldKind,
    /// Determines the whole run.
    pub seed: u64,
    /// The scenario that narrows it.
    pub scenario: Scenario,
    /// A deliberate bug in the program.
    pub mutant: Option<Mutant>,
    /// Three nodes, four shards, a minute of calls: for figures.
    pub is_usual: bool,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct CaseResult {
    /// A summary in one line.
    pub line: String,
    /// Faults drawn for each class.
    pub events: BTreeMap<&'static str, u64>,
    /// Counters of the run, by name.
    pub sums: Vec<(&'static str, u64)>,
    /// Coverage: the rare states and injection points that were reached.
    pub seen: ProbeReport,
    /// The timeline, if it was recorded.
    pub timeline: Timeline,
    /// The first violation.
    pub finding: Option<Finding>,
}

impl WorldKind {
    pub const ALL: [Self; 2] = [Self::Executors, Self::Nodes];

    pub fn name(self) -> &'static str {
        match self {
            Self::Executors => "executors",
            Self::Nodes => "nodes",
        }
    }

    /// The first of a scenario's workloads, classes of faults, points and knobs that does not exist in this world.
    pub fn unknown_name(self, scenario: &Scenario) -> Option<&String> {
        let (mut workloads, mut classes) = (catalogue::names(), world::plan::CLASSES.to_vec());
        if self == Self::Nodes {
            workloads.extend([nodes::plan::SOCKETS, nodes::plan::OPERATIONS, nodes::plan::PRIVACY]);
            classes = nodes::plan::FaultClass::ALL.map(nodes::plan::FaultClass::name).to_vec();
            classes.extend(nodes::sockets::workload_state::CLASSES);
        }
        let mut faults = scenario.faults.iter().flatten().chain(scenario.fixed.classes());
        let mut points = scenario.points.iter().flatten().chain(scenario.fixed.points.keys());
        let mut knobs = scenario.knobs.iter().flatten().chain(scenario.fixed.knobs.keys());
        let workload =
            scenario.workloads.iter().flatten().find(|it| !workloads.contains(&it.as_str()));
        workload
            .or_else(|| faults.find(|it| !classes.contains(&it.as_str())))
            .or_else(|| points.find(|it| Point::of(it).is_none()))
            .or_else(|| knobs.find(|it| Knob::of(it).is_none()))
    }

    /// Finds a kind by its name.
    pub fn of(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.name() == name)
    }
}

impl SeedCase {
    /// A seed without a scenario or a mutant.
    pub fn new(world_kind: WorldKind, seed: u64) -> Self {
        Self { world_kind, seed, scenario: Scenario::default(), mutant: None, is_usual: false }
    }

    pub fn run(&self) -> CaseResult {
        self.look(ObservationOptions::default())
    }

    /// Runs it to its end, with options for observing it.
    pub fn look(&self, look: ObservationOptions) -> CaseResult {
        match self.world_kind {
            WorldKind::Executors => {
                let report = executors::run(self.of_executors(), look);
                CaseResult {
                    line: self.line(&report),
                    sums: report.sums(),
                    events: report.events,
                    seen: report.seen,
                    timeline: report.timeline,
                    finding: report.violation,
                }
            }
            WorldKind::Nodes => {
                let report = nodes::run::run(self.of_nodes(), look);
                CaseResult {
                    line: self.line(&report),
                    sums: report.sums(),
                    events: report.events,
                    seen: report.seen,
                    timeline: report.timeline,
                    finding: report.violation,
                }
            }
        }
    }

    /// A copy whose scenario spells out the workloads, faults, points and knobs that the seed
    /// chooses.
    #[must_use]
    pub fn explicit(&self) -> Self {
        let scenario = match self.world_kind {
            WorldKind::Executors => self.of_executors().explicit(),
            WorldKind::Nodes => self.of_nodes().explicit(),
        };
        Self { scenario, ..self.clone() }
    }

    /// The command that replays it. A case with a scenario is written to a file in `folder`.
    ///
    /// # Panics
    ///
    /// When the file cannot be written: this is for tests.
    pub fn repeat(&self, folder: &str) -> String {
        if self.scenario == Scenario::default() {
            return format!("{self} --trace");
        }
        // Tests that run side by side use the same seeds.
        let checksum = crc32c::crc32c(format!("{:?}", self.to_scenario()).as_bytes());
        let name = format!("{}-{}-{checksum:08x}.toml", self.world_kind.name(), self.seed);
        let path = Path::new(folder).join(name);
        self.to_scenario().write(&path).expect("tests have a folder to write to");
        format!("cargo sim replay --scenario {} --trace", path.display())
    }

    fn of_executors(&self) -> executors::ExecutorSeedPlan {
        let mut plan = executors::ExecutorSeedPlan::of(self.seed, &self.scenario);
        plan.setting.mutant = self.mutant;
        plan
    }

    fn of_nodes(&self) -> nodes::plan::NodeSeedPlan {
        let of = if self.is_usual {
            nodes::plan::NodeSeedPlan::usual
        } else {
            nodes::plan::NodeSeedPlan::of
        };
        let mut plan = of(self.seed, &self.scenario);
        plan.setting.mutant = self.mutant;
        plan
    }

    fn line(&self, report: &impl fmt::Display) -> String {
        format!("{} {report}", self.world_kind.name())
    }

    /// The whole case as a scenario, for a file.
    pub fn to_scenario(&self) -> Scenario {
        Scenario {
            world: Some(self.world_kind.name().to_owned()),
            seed: Some(self.seed),
            mutant: self.mutant.map(|it| it.name().to_owned()),
            ..self.scenario.clone()
        }
    }
}

/// The command that replays it. A case with a scenario needs a file instead.
impl fmt::Display for SeedCase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { world_kind, seed, mutant, is_usual, .. } = self;
        write!(f, "cargo sim replay --world {} --seed {seed}", world_kind.name())?;
        if let Some(mutant) = mutant {
            write!(f, " --mutant {}", mutant.name())?;
        }
        if *is_usual { write!(f, " --usual") } else { Ok(()) }
    }
}

/// States that only a scenario with splits, reads from replicas or search reaches. Their mutants show that it does.
const OF_SCENARIOS: [Rare; 5] = [
    Rare::SlotsHandedOver,
    Rare::MessageForwarded,
    Rare::ReplicaAnswered,
    Rare::EmptyTableCached,
    Rare::IndexerSkipped,
];

/// Totals of many seeds: their counters, how often each rare state was reached, and how often each point fired.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct SeedTotals {
    /// By world and name.
    sums: BTreeMap<String, u64>,
    rare: BTreeMap<Rare, u64>,
    fired: BTreeMap<Point, u64>,
}

/// Prefixes of the lines of serialized totals.
const SUM: &str = "summed";
const RARE: &str = "reached";
const FIRED: &str = "fired";

impl SeedTotals {
    /// Counts a seed.
    pub fn add(&mut self, world_kind: WorldKind, ran: &CaseResult) {
        let mut sum = |name: &str, count: u64| {
            *self.sums.entry(format!("{}/{name}", world_kind.name())).or_default() += count;
        };
        sum("seeds", 1);
        for (name, count) in &ran.sums {
            sum(name, *count);
        }
        for (class, count) in &ran.events {
            sum(&format!("fault/{class}"), *count);
        }
        for (rare, count) in &ran.seen.rare {
            *self.rare.entry(*rare).or_default() += count;
        }
        for (point, count) in &ran.seen.fired {
            *self.fired.entry(*point).or_default() += count;
        }
    }

    /// Adds a line of serialized totals. Returns whether it is such a line.
    pub fn read(&mut self, line: &str) -> bool {
        let mut words = line.split_whitespace();
        let (Some(kind), Some(name), Some(count)) = (words.next(), words.next(), words.next())
        else {
            return false;
        };
        let Ok(count) = count.parse::<u64>() else { return false };
        match (kind, Rare::of(name), Point::of(name)) {
            (SUM, ..) => *self.sums.entry(name.to_owned()).or_default() += count,
            (RARE, Some(rare), _) => *self.rare.entry(rare).or_default() += count,
            (FIRED, _, Some(point)) => *self.fired.entry(point).or_default() += count,
            _ => return false,
        }
        true
    }

    /// The rare states that were never reached, and the points that never fired.
    pub fn missing(&self) -> Vec<&'static str> {
        // A tally that was read holds zeros, too.
        let is_never = |count: Option<&u64>| count.is_none_or(|it| *it == 0);
        let rare = Rare::ALL.iter().filter(|it| !OF_SCENARIOS.contains(it));
        let rare = rare.filter(|it| is_never(self.rare.get(it))).map(|it| it.name());
        let fired = Point::ALL.iter().filter(|it| is_never(self.fired.get(it)));
        rare.chain(fired.map(|it| it.name())).collect()
    }
}

impl fmt::Display for SeedTotals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, count) in &self.sums {
            writeln!(f, "{SUM} {name:<32} {count:>12}")?;
        }
        for rare in Rare::ALL {
            let count = self.rare.get(rare).copied().unwrap_or(0);
            writeln!(f, "{RARE} {:<24} {count:>9}  {}", rare.name(), rare.what())?;
        }
        for point in Point::ALL {
            let count = self.fired.get(point).copied().unwrap_or(0);
            writeln!(f, "{FIRED} {:<26} {count:>9}  {}", point.name(), point.what())?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_processes_print_adds_up() {
        let mut tally = SeedTotals::default();
        let rare = BTreeMap::from([(Rare::TornTailCut, 2)]);
        let fired = BTreeMap::from([(Point::RowNotHere, 3)]);
        let ran = CaseResult {
            line: String::new(),
            events: BTreeMap::from([("kill", 5)]),
            sums: vec![("seconds", 60)],
            seen: ProbeReport { rare, fired, overfull: None },
            timeline: Timeline::default(),
            finding: None,
        };
        tally.add(WorldKind::Nodes, &ran);
        let mut sum = tally.clone();
        let lines = tally.to_string();
        assert!(lines.lines().all(|line| sum.read(line)), "{lines}");
        assert!(!sum.read("seeds 7 violations 0"));
        assert_eq!((sum.rare[&Rare::TornTailCut], sum.fired[&Point::RowNotHere]), (4, 6));
        let names = ["nodes/fault/kill", "nodes/seconds", "nodes/seeds"];
        assert_eq!(sum.sums, names.map(str::to_owned).into_iter().zip([10, 120, 2]).collect());
        assert!(!sum.read("reached nothing 7"));
        let (missing, all) = (tally.missing(), Rare::ALL.len() + Point::ALL.len());
        assert_eq!((missing.len(), sum.missing()), (all - 2 - OF_SCENARIOS.len(), missing));
    }
}

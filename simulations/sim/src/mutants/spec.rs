//! Mutant specs, which name the script or scenario that kills each mutant, and their trials.
//!
//! A spec is a TOML table under the mutant's name, with the fields of [`MutantSpec`] and those of a [`Scenario`].

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::ops::Range;
use std::path::Path;
use std::{fmt, fs, io};

use probe::Mutant;
use serde::Deserialize;
use toml::Table;

use crate::case::{SeedCase, WorldKind};
use crate::finding::Finding;
use crate::scenario::Scenario;

/// The folder of the project's specs.
pub const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios/mutants");

/// How a mutant or sabotage is killed. It has a script, a simulation, or both.
#[derive(Clone, Debug)]
pub struct MutantSpec {
    /// Name of the mutant or sabotage.
    pub name: String,
    /// The test file that kills it, relative to the repository.
    pub script: Option<String>,
    /// The simulation that kills it. Beside a script it runs only at night, to check the oracles.
    pub simulation: Option<MutantSimulation>,
}

/// A scenario in which oracles detect a mutant.
#[derive(Clone, Debug)]
pub struct MutantSimulation {
    /// Seed 0 of the scenario, with the mutant.
    pub case: SeedCase,
    /// The oracles whose findings count as a kill.
    pub oracles: BTreeSet<String>,
    /// Beside a script: the number of seeds among which one must detect the mutant. Otherwise most seeds must.
    pub seeds_max: Option<u64>,
}

#[derive(Deserialize)]
struct MutantSpecFields {
    script: Option<String>,
    #[serde(default)]
    oracles: BTreeSet<String>,
    seeds_max: Option<u64>,
    #[serde(flatten)]
    scenario: Table,
}

/// Reads the specs with these names from the TOML files of a folder, or all of them if no name is given.
pub fn read(folder: impl AsRef<Path>, names: &[String]) -> io::Result<Vec<MutantSpec>> {
    let folder = folder.as_ref();
    let at =
        |path: &Path, error: &dyn Error| io::Error::other(format!("{}: {error}", path.display()));
    let mut specs = BTreeMap::new();
    for entry in fs::read_dir(folder).map_err(|error| at(folder, &error))? {
        let path = entry?.path();
        if path.extension().is_some_and(|it| it == "toml") {
            read_file(&path, names, &mut specs).map_err(|error| at(&path, &*error))?;
        }
    }
    match names.iter().find(|it| !specs.contains_key(*it)) {
        Some(name) => Err(io::Error::other(format!("{name} has no spec in {}", folder.display()))),
        None => Ok(specs.into_values().collect()),
    }
}

fn read_file(
    path: &Path,
    names: &[String],
    specs: &mut BTreeMap<String, MutantSpec>,
) -> Result<(), Box<dyn Error>> {
    let tables: BTreeMap<String, MutantSpecFields> = toml::from_str(&fs::read_to_string(path)?)?;
    for (name, fields) in tables.into_iter().filter(|it| names.is_empty() || names.contains(&it.0))
    {
        let spec = parse(&name, fields).map_err(|error| format!("{name}: {error}"))?;
        if let Some(first) = specs.insert(name, spec) {
            return Err(format!("{} has a second spec", first.name).into());
        }
    }
    Ok(())
}

fn parse(name: &str, fields: MutantSpecFields) -> Result<MutantSpec, Box<dyn Error>> {
    let MutantSpecFields { script, oracles, seeds_max, scenario } = fields;
    let is_script_only = script.is_some() && scenario.is_empty() && oracles.is_empty();
    let mut scenario: Scenario = scenario.try_into()?;
    let mutant = Mutant::of(name);
    if mutant.is_none() {
        let sabotage = toml::Value::from(name).try_into().ok();
        scenario.sabotage = Some(sabotage.ok_or("there is no such mutant or sabotage")?);
    }
    if is_script_only {
        return Ok(MutantSpec { name: name.to_owned(), script, simulation: None });
    }

    let world_kind = scenario.world.as_deref().and_then(WorldKind::of);
    let world_kind = world_kind.ok_or("`world` must be \"executors\" or \"nodes\"")?;
    if let Some(unknown) = world_kind.unknown_name(&scenario) {
        return Err(format!("`{unknown}` is no workload, fault, point or knob of its world").into());
    } else if oracles.is_empty() {
        return Err("`oracles` is missing".into());
    } else if scenario.seed.is_some() || seeds_max.is_some() && script.is_none() {
        return Err("a kill must not depend on single seeds".into());
    }
    let case = SeedCase { scenario, mutant, ..SeedCase::new(world_kind, 0) };
    let simulation = Some(MutantSimulation { case, oracles, seeds_max });
    Ok(MutantSpec { name: name.to_owned(), script, simulation })
}

/// The fixed seeds, of which most must detect a mutant. When a change reshuffles them, a mutant with a kill rate of 90 %
/// loses its majority once in 1,100 times, and one with 95 % once in 30,000.
const SEEDS: u64 = 9;

/// Characters of a finding that are shown.
const SHOWN_CHARS: usize = 100;

/// The result of some seeds of a [`MutantSimulation`].
#[derive(Clone, Debug, Default)]
pub struct MutantTrial {
    /// Seeds that have run.
    pub seeds: u64,
    /// Seeds in which an expected oracle detected the mutant.
    pub kills: u64,
    kills_min: u64,
    first_kill: Option<(u64, Finding)>,
    /// A seed without a kill, and the finding of another oracle in it.
    miss: Option<(SeedCase, Option<Finding>)>,
    /// The first killing seed, if it also fails without the mutant.
    failed_control: Option<(SeedCase, Finding)>,
}

impl MutantTrial {
    /// Runs the fixed seeds until it is certain whether most of them detect the mutant.
    pub fn vote(simulation: &MutantSimulation) -> Self {
        let mut trial = Self { kills_min: SEEDS / 2 + 1, ..Self::default() };
        while trial.kills.max(trial.seeds - trial.kills) < trial.kills_min {
            trial.run(simulation, trial.seeds);
        }
        trial
    }

    /// Runs all of `seeds`, of which 70 % must detect the mutant. With [`MutantSimulation::seeds_max`] one kill is enough, and
    /// further seeds run until there is one.
    pub fn measure(simulation: &MutantSimulation, seeds: Range<u64>) -> Self {
        let mut trial = Self::default();
        for seed in seeds.clone() {
            trial.run(simulation, seed);
        }
        trial.kills_min = simulation.seeds_max.map_or((trial.seeds * 7).div_ceil(10), |_| 1);
        while trial.kills == 0 && trial.seeds < simulation.seeds_max.unwrap_or(0) {
            trial.run(simulation, seeds.start.wrapping_add(trial.seeds));
        }
        trial
    }

    /// Whether enough seeds detected the mutant, and the control run was clean.
    pub fn is_killed(&self) -> bool {
        self.kills >= self.kills_min && self.failed_control.is_none()
    }

    /// The case to inspect if the mutant was not killed.
    pub fn counterexample(&self) -> Option<&SeedCase> {
        let miss = self.miss.as_ref().filter(|_| !self.is_killed());
        self.failed_control.as_ref().map(|it| &it.0).or(miss.map(|it| &it.0))
    }

    fn run(&mut self, simulation: &MutantSimulation, seed: u64) {
        let mut case = SeedCase { seed, ..simulation.case.clone() };
        self.seeds += 1;
        match case.run().finding {
            Some(finding) if simulation.oracles.contains(finding.oracle.name()) => {
                self.kills += 1;
                if self.first_kill.is_none() {
                    self.first_kill = Some((seed, finding));
                    (case.mutant, case.scenario.sabotage) = (None, None);
                    self.failed_control = case.run().finding.map(|it| (case, it));
                }
            }
            None if self.miss.is_some() => {}
            other => self.miss = Some((case, other)),
        }
    }
}

impl fmt::Display for MutantTrial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let short = |it: &Finding| {
            it.to_string().replace('\n', " ").chars().take(SHOWN_CHARS).collect::<String>()
        };
        if let Some((case, finding)) = &self.failed_control {
            return write!(f, "seed {} FAILS WITHOUT THE MUTANT: {}", case.seed, short(finding));
        }
        let verdict = if self.is_killed() { "killed" } else { "SURVIVED, detected" };
        write!(f, "{verdict} by {} of {} seeds", self.kills, self.seeds)?;
        if let Some((seed, finding)) = &self.first_kill {
            write!(f, "; seed {seed}: {}", short(finding))?;
        }
        if let Some((case, Some(finding))) = &self.miss {
            write!(f, "\n  unexpected oracle in seed {}: {}", case.seed, short(finding))?;
        }
        Ok(())
    }
}

//! Mutant specs: the script or scenario that kills each mutant and sabotage.
//!
//! A spec is a TOML table under the mutant's name, with the fields of [`MutantSpec`] and those of a [`Scenario`].

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::path::Path;
use std::{fs, io};

use probe::Mutant;
use serde::Deserialize;
use toml::Table;

use crate::case::{SeedCase, WorldKind};
use crate::scenario::Scenario;

/// The folder of the project's specs.
pub const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios/mutants");

/// The way in which a mutant or sabotage is killed. It has a script, a simulation, or both.
#[derive(Clone, Debug)]
pub struct MutantSpec {
    /// Name of the mutant or sabotage.
    pub name: String,
    /// The test file that kills it, relative to the repository.
    pub script: Option<String>,
    /// The simulation that kills it. Beside a script it runs only at night, to check the oracles.
    pub simulation: Option<Simulation>,
}

/// A scenario in which oracles detect a mutant.
#[derive(Clone, Debug)]
pub struct Simulation {
    /// Seed 0 of the scenario, with the mutant.
    pub case: SeedCase,
    /// The oracles whose findings count as a kill.
    pub oracles: BTreeSet<String>,
    /// Beside a script: the number of seeds among which one must detect the mutant. Otherwise most seeds must.
    pub seeds_max: Option<u64>,
}

#[derive(Deserialize)]
struct Fields {
    script: Option<String>,
    #[serde(default)]
    oracles: BTreeSet<String>,
    seeds_max: Option<u64>,
    #[serde(flatten)]
    scenario: Table,
}

/// Reads the specs with these names from the TOML files of a folder, or all of them if no name is given.
///
/// # Errors
///
/// When a file cannot be read, or a spec is missing, duplicated or invalid.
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
    let tables: BTreeMap<String, Fields> = toml::from_str(&fs::read_to_string(path)?)?;
    for (name, fields) in tables.into_iter().filter(|it| names.is_empty() || names.contains(&it.0))
    {
        let spec = parse(&name, fields).map_err(|error| format!("{name}: {error}"))?;
        if let Some(first) = specs.insert(name, spec) {
            return Err(format!("{} has a second spec", first.name).into());
        }
    }
    Ok(())
}

fn parse(name: &str, fields: Fields) -> Result<MutantSpec, Box<dyn Error>> {
    let Fields { script, oracles, seeds_max, scenario } = fields;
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

    let realm = scenario.world.as_deref().and_then(WorldKind::of);
    let realm = realm.ok_or("`world` must be \"executors\" or \"nodes\"")?;
    if let Some(unknown) = realm.unknown_name(&scenario) {
        return Err(format!("`{unknown}` is no workload, fault, point or knob of its world").into());
    } else if oracles.is_empty() {
        return Err("`oracles` is missing".into());
    } else if scenario.seed.is_some() || seeds_max.is_some() && script.is_none() {
        return Err("a kill must not depend on single seeds".into());
    }
    let case = SeedCase { scenario, mutant, ..SeedCase::new(realm, 0) };
    let simulation = Some(Simulation { case, oracles, seeds_max });
    Ok(MutantSpec { name: name.to_owned(), script, simulation })
}

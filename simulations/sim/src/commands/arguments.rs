//! Parsers of the arguments for worlds, seeds and mutants.

use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use probe::Mutant;

use crate::case::{SeedCase, WorldKind};
use crate::scenario::Scenario;
use crate::workloads::catalogue::names;

/// One seed, as the command line or a file names it.
#[derive(Args, Clone, Debug)]
pub struct CaseArguments {
    /// Which world: executors or nodes.
    #[arg(long, value_parser = world_kind)]
    world: Option<WorldKind>,
    /// The seed.
    #[arg(long, required_unless_present = "scenario")]
    seed: Option<u64>,
    /// What it is narrowed to: a file, which may name the seed.
    #[arg(long)]
    scenario: Option<PathBuf>,
    /// Runs this workload and no other, instead of those that the seed chooses.
    #[arg(long, value_parser = workload)]
    workload: Option<&'static str>,
    /// Breaks something on purpose.
    #[arg(long, value_parser = mutant)]
    mutant: Option<Mutant>,
}

impl CaseArguments {
    /// The case that the arguments select. Fails if the file cannot be read, or no seed is given.
    pub fn case(&self) -> io::Result<SeedCase> {
        let scenario = self.scenario.as_deref().map(Scenario::read).transpose()?;
        let mut scenario = scenario.unwrap_or_default();
        scenario.choose(self.workload);
        let seed = self.seed.or(scenario.seed);
        let seed = seed.ok_or_else(|| io::Error::other("nobody names a seed"))?;
        let named = scenario.world.as_deref().map_or(Some(WorldKind::Nodes), WorldKind::of);
        let world_kind =
            self.world.or(named).ok_or_else(|| io::Error::other("there is no such world"))?;
        let unknown = || io::Error::other("there is no such mutant");
        let named = scenario.mutant.as_deref().map(|it| Mutant::of(it).ok_or_else(unknown));
        let mutant = self.mutant.map(Ok).or(named).transpose()?;
        Ok(SeedCase { scenario, mutant, ..SeedCase::new(world_kind, seed) })
    }
}

/// Reads a time in seconds, as `41.2`.
pub fn seconds(text: &str) -> Result<Duration, String> {
    let seconds = text.trim_end_matches('s').parse::<f64>().map_err(|error| error.to_string())?;
    Duration::try_from_secs_f64(seconds).map_err(|error| error.to_string())
}

/// Reads a range of seeds, as `0..1000`.
pub fn range(text: &str) -> Result<Range<u64>, String> {
    let number = |text: &str| text.parse().map_err(|error| format!("{text}: {error}"));
    let (from, to) = text.split_once("..").ok_or("expected a range, as 0..1000 is")?;
    Ok(number(from)?..number(to)?)
}

/// Reads the name of a world.
pub fn world_kind(text: &str) -> Result<WorldKind, String> {
    WorldKind::of(text).ok_or_else(|| "executors or nodes".to_owned())
}

/// Reads the name of a workload.
pub fn workload(text: &str) -> Result<&'static str, String> {
    names()
        .into_iter()
        .find(|it| *it == text)
        .ok_or_else(|| format!("one of {}", names().join(", ")))
}

/// Reads the name of a mutant.
pub fn mutant(text: &str) -> Result<Mutant, String> {
    let names = || Mutant::ALL.iter().map(|it| it.name()).collect::<Vec<_>>().join(", ");
    Mutant::of(text).ok_or_else(|| format!("one of {}", names()))
}

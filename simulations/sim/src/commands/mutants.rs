//! The subcommand `mutants`: checks that simulations detect injected defects.

use std::ops::Range;
use std::{fs, io};

use clap::Args;

use super::{arguments, jobs};
use crate::mutants::spec::MutantTrial;
use crate::mutants::spec::{self, MutantSimulation};

/// The folder for the scenarios of failed trials.
const FOUND: &str = "target/sim";

/// Injects each mutant and sabotage, and checks that most of a fixed set of seeds detect it.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct MutantsCommand {
    /// Only these.
    #[arg(long, value_delimiter = ',')]
    only: Vec<String>,
    /// Processes that share them.
    #[arg(long, default_value_t = 1)]
    jobs: usize,
    /// Measures the kill rate over all of these seeds instead, also for mutants that have a script.
    #[arg(long, value_name = "SEEDS", value_parser = arguments::range)]
    measure: Option<Range<u64>>,
    /// The folder of the mutant specs.
    #[arg(long, default_value = spec::FOLDER)]
    specs: String,
}

const EXAMPLES: &str = "\
Examples:
  cargo sim mutants --jobs 2
  cargo sim mutants --only VotesRepeated --measure 1000..1100";

#[expect(clippy::print_stdout, reason = "its output is what it is run for")]
impl MutantsCommand {
    /// Runs the trials, and returns whether no mutant survived.
    pub fn run(&self) -> io::Result<bool> {
        let mut simulated = Vec::new();
        for spec in spec::read(&self.specs, &self.only)? {
            let runs = spec.script.is_none() || self.measure.is_some();
            if let Some(simulation) = spec.simulation.filter(|_| runs) {
                simulated.push((spec.name, simulation));
            } else if let Some(script) = spec.script {
                println!("{:<30} not run here: its script is {script}", spec.name);
            }
        }
        let killed = if self.jobs > 1 {
            self.run_in_processes(simulated.iter().map(|it| it.0.as_str()))?
        } else {
            simulated.iter().filter(|(name, simulation)| self.run_one(name, simulation)).count()
        };
        println!("killed {killed}/{}", simulated.len());
        Ok(killed == simulated.len())
    }

    fn run_one(&self, name: &str, simulation: &MutantSimulation) -> bool {
        let before = cpu_seconds();
        let trial = match self.measure.clone() {
            Some(seeds) => MutantTrial::measure(simulation, seeds),
            None => MutantTrial::vote(simulation),
        };
        let cost = cpu_seconds().zip(before).map(|it| format!("{:6.2} CPU s  ", it.0 - it.1));
        println!("{name:<30} {}{trial}", cost.unwrap_or_default());
        if let Some(case) = trial.counterexample() {
            println!("  repeat: {}", case.repeat(&format!("{FOUND}/{name}")));
        }
        trial.is_killed()
    }

    /// Returns the number of killed mutants. A process that crashes has killed none.
    fn run_in_processes<'a>(&self, names: impl Iterator<Item = &'a str>) -> io::Result<usize> {
        let arguments = |names: Vec<&str>| {
            let line =
                ["mutants", "--specs", &self.specs, "--only", &names.join(",")].map(str::to_owned);
            line.into_iter()
                .chain(self.measure.iter().map(|it| format!("--measure={it:?}")))
                .collect()
        };
        let mut killed = 0;
        jobs::run(jobs::shared(names, self.jobs).into_iter().map(arguments).collect(), |line| {
            let count = line.strip_prefix("killed ").and_then(|it| it.split_once('/'));
            match count.and_then(|it| it.0.parse::<usize>().ok()) {
                Some(count) => killed += count,
                None => println!("{line}"),
            }
        })?;
        Ok(killed)
    }
}

/// The user and system time of this process, on Linux: fields 14 and 15 of its status, in hundredths of a second.
fn cpu_seconds() -> Option<f64> {
    let status = fs::read_to_string("/proc/self/stat").ok()?;
    let ticks = status.rsplit_once(") ")?.1.split(' ').skip(11).take(2);
    ticks.map(|it| Some(it.parse::<f64>().ok()? / 100.0)).sum()
}

//! The subcommand `shrink`: minimizes a failing seed.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use super::arguments::CaseArguments;
use crate::case::SeedCase;
use crate::scenario::Scenario;
use crate::shrink::Shrinker;

/// Takes faults, workloads, clients and operations away from a failing seed while the same oracle fails.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct ShrinkCommand {
    #[command(flatten)]
    chosen: CaseArguments,
    /// Time limit, in seconds.
    #[arg(long, default_value_t = 300)]
    seconds: u64,
    /// Limit on the number of runs. Unlike the time limit, it gives the same result on every machine.
    #[arg(long)]
    runs: Option<u64>,
    /// Where the scenario that is left goes.
    #[arg(long, default_value = "target/sim/shrunk.toml")]
    to: PathBuf,
}

const EXAMPLES: &str = "\
Examples:
  cargo sim shrink --seed 7
  cargo sim shrink --world executors --seed 7 --seconds 60 --to small.toml";

impl ShrinkCommand {
    /// Shrinks the case, and returns whether it failed at all.
    #[expect(clippy::print_stdout, reason = "its output is what it is run for")]
    pub fn run(&self) -> io::Result<bool> {
        let case = self.chosen.case()?;
        let (time, runs) = (Duration::from_secs(self.seconds), self.runs.unwrap_or(u64::MAX));
        let narrowed = |scenario: &Scenario| SeedCase { scenario: scenario.clone(), ..case };
        let trial = |scenario: &Scenario| {
            let ran = narrowed(scenario).run();
            (ran.finding.map(|it| it.oracle), ran.events)
        };
        let Some(mut shrinking) = Shrinker::of(case.explicit().scenario, &trial, time, runs) else {
            println!("nothing is wrong with {case}");
            return Ok(false);
        };
        let small = narrowed(shrinking.shrink());
        small.to_scenario().write(&self.to)?;
        println!("{}", small.run().line);
        println!("{} after {} runs", shrinking.oracle().name(), shrinking.runs);
        println!("  repeat: cargo sim replay --scenario {} --trace", self.to.display());
        Ok(true)
    }
}

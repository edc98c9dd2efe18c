//! The subcommand `replay`: runs one seed again.

use std::path::PathBuf;
use std::time::Duration;
use std::{fs, io};

use clap::Args;
use tracing_subscriber::EnvFilter;

use super::arguments::{self, CaseArguments};
use crate::case::ObservationOptions;

/// Runs one seed again, and shows as much of it as is wanted.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct ReplayCommand {
    #[command(flatten)]
    chosen: CaseArguments,
    /// Three nodes, four shards, a minute of calls: for figures.
    #[arg(long)]
    usual: bool,
    /// So many nodes instead.
    #[arg(long, requires = "usual", value_parser = clap::value_parser!(u32).range(1..=7))]
    nodes: Option<u32>,
    /// Prints everything that happens.
    #[arg(long)]
    trace: bool,
    /// Ends at this moment of the world, in seconds.
    #[arg(long, value_parser = arguments::seconds)]
    until: Option<Duration>,
    /// Draws nodes, leaders, faults and operations, as a page in this file.
    #[arg(long)]
    visual: Option<PathBuf>,
    /// Prints what the program logs, as in `runtime=debug` or `info`.
    #[arg(long)]
    log: Option<EnvFilter>,
}

const EXAMPLES: &str = "\
Examples:
  cargo sim replay --seed 7
  cargo sim replay --seed 7 --trace --until 41.2
  cargo sim replay --seed 7 --visual seed.html
  cargo sim replay --scenario target/sim/shrunk.toml --log runtime=debug";

impl ReplayCommand {
    /// Replays the seed, and returns whether it passed.
    #[expect(clippy::print_stdout, reason = "its output is what it is run for")]
    pub fn run(self) -> io::Result<bool> {
        let mut case = self.chosen.case()?;
        case.is_usual = self.usual;
        case.scenario.nodes = self.nodes.or(case.scenario.nodes);
        if let Some(filter) = self.log {
            let logs = tracing_subscriber::fmt().with_env_filter(filter);
            logs.without_time().with_ansi(false).init();
        }
        let (is_printed, is_drawn) = (self.trace, self.visual.is_some());
        let ran = case.look(ObservationOptions { is_printed, until: self.until, is_drawn });
        println!("{}", ran.line);
        if let Some(path) = self.visual {
            fs::write(path, ran.timeline.page(&ran.line, ran.finding.as_ref()))?;
        }
        Ok(ran.finding.is_none())
    }
}

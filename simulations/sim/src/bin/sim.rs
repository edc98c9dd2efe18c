//! Runs simulated clusters: `sim run --minutes 10 --jobs 2`, `sim replay --seed 7 --trace`.

use std::io;
use std::panic::set_hook;
use std::process::ExitCode;

use clap::Parser;
use simulations::commands::{mutants, replay, run, shrink};

/// Runs simulated clusters, each from one seed.
#[derive(Parser)]
#[command(after_help = EXAMPLES)]
enum Sim {
    Run(run::RunCommand),
    Replay(Box<replay::ReplayCommand>),
    Shrink(shrink::ShrinkCommand),
    Mutants(mutants::MutantsCommand),
}

const EXAMPLES: &str = "\
Examples:
  cargo sim run --minutes 10 --jobs 2
  cargo sim replay --seed 7 --trace
  cargo sim shrink --seed 7
  cargo sim mutants --jobs 2";

fn main() -> io::Result<ExitCode> {
    // Panics of handlers and of worlds are caught, and the report shows their messages.
    set_hook(Box::new(|_| {}));
    let is_clean = match Sim::parse() {
        Sim::Run(run) => run.run()?,
        Sim::Replay(replay) => replay.run()?,
        Sim::Shrink(shrink) => shrink.run()?,
        Sim::Mutants(mutants) => mutants.run()?,
    };
    Ok(ExitCode::from(u8::from(!is_clean)))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn every_command_has_examples_that_it_takes() {
        let all = Sim::command();
        for command in all.get_subcommands().chain([&all]) {
            let help = command.get_after_help().expect("there are examples").to_string();
            for example in help.lines().filter_map(|it| it.strip_prefix("  cargo ")) {
                if let Err(error) = Sim::try_parse_from(example.split(' ')) {
                    panic!("{example}: {error}");
                }
            }
        }
    }
}

//! `roost new` as a program of its own, which builds without the rest of roost.

use std::process::ExitCode;

use clap::Parser;

#[expect(clippy::print_stdout, reason = "it is the output of the command")]
fn main() -> ExitCode {
    match roost_new::NewProjectArgs::parse().run() {
        Ok(next_steps) => {
            println!("{next_steps}");
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

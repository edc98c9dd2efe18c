//! Reads the command line and does what it says.

use std::process::ExitCode;

// Cargo builds what several of its packages need once for all of them: with the simulations, the program
// could be moved by a simulation. It is for tests then, and must not ship.
const _: () = assert!(
    !probe::IS_SIMULATED || cfg!(debug_assertions),
    "a release of roost is built without the simulations: cargo build --release -p node"
);

fn main() -> ExitCode {
    node::app().main()
}

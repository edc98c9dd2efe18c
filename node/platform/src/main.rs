//! Entry point of the program `roost`.

use std::process::ExitCode;

// Cargo unifies the features of the packages that it builds together. With the simulations, the program
// contains their hooks. It is for tests then, and must not ship.
const _: () = assert!(
    !probe::IS_SIMULATED || cfg!(debug_assertions),
    "a release of roost is built without the simulations: cargo build --release -p node"
);

fn main() -> ExitCode {
    node::app().main()
}

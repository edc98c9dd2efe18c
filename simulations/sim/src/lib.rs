//! Roost under test: golden transcripts of services, and a simulated cluster.
//!
//! | module        | says                                                                   |
//! |---------------|------------------------------------------------------------------------|
//! | [`golden`]    | scripts of services and what each line came to, record by record       |
//! | [`chance`]    | random numbers: one stream for each purpose, all from one seed         |
//! | [`workloads`] | load with a check: what clients do, and what must be true in the end   |
//! | [`executors`] | our workloads and probes on the [`simulator`]                          |
//! | [`nodes`]     | whole nodes in one thread: Raft, log and executors, disks and clocks   |
//! | [`stir`]      | what a seed moves in the program itself                                |
//! | [`case`]      | one seed in one of the worlds, and what is different about it          |
//! | [`sweep`]     | sums over seeds                                                        |
//! | [`tally`]     | what many seeds have reached together                                  |
//! | [`mutants`]   | what is broken on purpose, and that it is found                        |
//! | [`commands`]  | the subcommands of `sim`                                               |

pub mod case;
pub mod commands;
pub mod executors;
pub mod golden;
#[cfg(test)]
mod handlers;
pub mod mutants;
pub mod nodes;
pub mod stir;
pub mod sweep;
pub mod tally;
pub mod workloads;

pub use ::workload::chance;
pub use simulator::{finding, overrides, scenario, shrink, timeline, world};

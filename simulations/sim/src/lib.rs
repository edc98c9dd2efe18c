//! Roost under test: golden transcripts of services, and a simulated cluster.

pub mod case;
pub mod commands;
pub mod executors;
pub mod fault_injection;
pub mod golden;
#[cfg(test)]
mod handlers;
pub mod mutants;
pub mod nodes;
pub mod workloads;

pub use ::workload::chance;
pub use simulator::{finding, overrides, scenario, shrink, timeline, world};

//! Fault injection into real processes of roost, and the invariants that must hold under it.

pub mod cli;
pub mod client;
pub mod cluster;
pub mod cluster_under_test;
pub mod error;
pub mod faults;
pub mod relay;
pub mod report;
pub mod wires;

mod disk;
mod load;
mod machine;
mod oracles;
mod strace;
mod stranger;

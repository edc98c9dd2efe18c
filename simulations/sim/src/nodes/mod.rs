//! Whole nodes in one thread, on virtual time: real Raft, real log, real executors, simulated disks,
//! clocks and network. Everything that happens follows from one seed.

pub mod cluster;
mod disk_faults;
pub mod fault_injection;
pub mod final_checks;
pub mod invariants;
pub mod laws;
pub mod load;
pub mod machine;
mod matching;
mod moves;
pub mod network;
mod operations;
pub mod plan;
pub mod privacy;
pub mod readers;
pub mod run;
mod sessions;
pub mod sockets;
mod upgrade;

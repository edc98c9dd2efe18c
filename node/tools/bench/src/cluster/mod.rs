//! Several nodes in one process, with logs and rows on disk and a network in memory.

mod counters;
mod load;
mod network;

pub use load::{ClusterBenchConfig, ClusterBenchError, run};

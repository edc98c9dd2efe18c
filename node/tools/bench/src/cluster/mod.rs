//! Several nodes in one process, with logs and rows on disk and a network in memory.
//!
//! - `load`: founds, drives commands or stays idle, and reports the cost
//! - `nodes`: the nodes, from their start to their end
//! - `clients`: send commands, and measure their latency
//! - `network`: messages from node to node
//! - `tally`: what is counted

mod clients;
mod load;
mod network;
mod nodes;
mod tally;

pub use load::{BenchError, ClusterBenchConfig, run};

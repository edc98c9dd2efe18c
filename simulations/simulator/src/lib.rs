//! Deterministic simulator: shard executors, clients and a network in one thread, on virtual time.
//!
//! It has no workload of its own. Applications use it through [`sim`], which is exported as `roost::sim`, and roost's
//! tests through [`world`]. [`single_shard`] is one shard without faults, for unit tests and golden scripts.

pub mod crew;
pub mod describe;
pub mod finding;
pub mod overrides;
pub mod scenario;
pub mod shrink;
pub mod sim;
pub mod single_shard;
pub mod timeline;
pub mod world;

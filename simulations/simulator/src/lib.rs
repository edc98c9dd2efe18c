//! Deterministic simulator: shard executors, clients and a network in one thread, on virtual time.
//!
//! It has no workload of its own. Applications use it through [`sim`], and roost's tests through [`world`].
//!
//! | module           | is                                                          |
//! |------------------|-------------------------------------------------------------|
//! | [`sim`]          | the interface for applications, exported as `roost::sim`    |
//! | [`world`]        | the simulated cluster and its faults                        |
//! | [`single_shard`] | one shard without faults, for unit tests and golden scripts |
//! | [`crew`]         | a workload with its clients and random numbers              |
//! | [`scenario`]     | restricts a seed to some workloads and faults               |
//! | [`overrides`]    | values that a scenario fixes instead of drawing them        |
//! | [`finding`]      | a violation, and the checker that found it                  |
//! | [`shrink`]       | minimizes a failing scenario                                |
//! | [`timeline`]     | a run as an HTML page                                       |
//! | [`describe`]     | entities, commands, dead letters and panics as text         |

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

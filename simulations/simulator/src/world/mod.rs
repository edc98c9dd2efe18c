//! A cluster in one thread, on virtual time: everything that happens follows from one seed.
//!
//! In reading order:
//!
//! - [`plan`]: the parameters drawn from a seed: shards, limits, faults, load
//! - [`setup`]: the code under test, and its workloads
//! - [`event`]: events and their queue
//! - [`shard`]: one shard and its executors
//! - [`desk`]: its ledger with faults
//! - [`sabotage`]: faults that a correct system cannot survive, to see that they are found
//! - [`watch`]: invariants of committed records
//! - [`cluster`]: the world and its event loop
//! - [`faults`]: fault injection
//! - `backup`: copies of all shards, and their restore
//! - `cuts`: backups that are taken while it runs, and what they restore
//! - [`traffic`]: the simulated network
//! - [`clients`]: command ids, retries and outcomes
//! - [`trace`]: a hash of all events
//! - `view`: answers the questions of checks
//! - [`run`]: a seed from its beginning to its checks
//! - `application`: a seed of an application, whose timers may never end

pub(crate) mod application;
mod backup;
pub mod clients;
pub mod cluster;
mod cuts;
pub mod desk;
pub mod event;
pub mod faults;
pub mod plan;
pub mod run;
pub mod sabotage;
pub mod setup;
pub mod shard;
pub mod trace;
pub mod traffic;
mod view;
pub mod watch;

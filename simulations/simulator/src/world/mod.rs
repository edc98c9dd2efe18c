//! A cluster in one thread, on virtual time: everything that happens follows from one seed.
//!
//! In reading order:
//!
//! - [`plan`]: what a seed means: shards, limits, faults, load
//! - [`setup`]: the code under test, and its workloads
//! - [`event`]: what can happen, and when
//! - [`shard`]: one shard, and the nodes that believe to have it
//! - [`desk`]: its ledger with faults
//! - [`sabotage`]: faults that a correct system cannot survive, to see that they are found
//! - [`watch`]: what must be true of every record
//! - [`cluster`]: all of it, event by event
//! - [`faults`]: what goes wrong while the seed says so
//! - `backup`: copies of all shards, and their restore
//! - `cuts`: backups that are taken while it runs, and what they restore
//! - [`traffic`]: requests, answers and envelopes on their way
//! - [`clients`]: the client side: names, repeats, what is learned
//! - [`trace`]: a hash over everything that happened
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

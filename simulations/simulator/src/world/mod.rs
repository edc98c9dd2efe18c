//! A cluster of executors in one thread, on virtual time: everything that happens follows from one seed.
//!
//! [`plan`] draws the parameters of a seed, [`cluster`] has the event loop, and [`run`] takes a seed from its setup to
//! its checks.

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
pub(crate) mod tasks;
pub mod trace;
pub mod traffic;
pub(crate) mod upgrade;
mod view;
pub mod watch;

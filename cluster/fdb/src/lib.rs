//! Shards in `FoundationDB`. Their Raft groups only elect a leader then; the fence in the database gives safety.
//!
//! Entry points:
//!
//! - [`Fdb`]: the rows of one cluster in a database
//! - [`FdbLedger`]: the [`Ledger`](cluster::ledger::Ledger) of one shard
//! - [`port`]: transactions and their errors, as far as they are used here
//! - [`model`]: the documented behaviour of the database, for simulations

mod cache;
mod commit;
mod layout;
mod ledger;
mod log;
pub mod model;
pub mod port;
pub mod store;

pub use ledger::FdbLedger;
pub use store::{Fdb, RegisterError};

//! Shards in `FoundationDB`. Their Raft groups only elect a leader then; the fence in the database gives safety.
//!
//! In reading order:
//!
//! | module     | is                                                           |
//! |------------|--------------------------------------------------------------|
//! | [`port`]   | transactions and their errors, as far as they are used here  |
//! | `layout`   | keys and values                                              |
//! | `store`    | the rows of one cluster: registration, fences, pages of rows |
//! | `commit`   | claims and commits, also those in doubt                      |
//! | `log`      | records that are kept while a backup wants them              |
//! | `ledger`   | the [`Ledger`](cluster::ledger::Ledger) of one shard         |
//! | `reads`    | its fetches and barriers, in rounds                          |
//! | `cache`    | rows and absences in memory                                  |
//! | [`health`] | state and counters, for operators                            |
//! | [`model`]  | the documented behaviour of the database, for simulations    |

mod cache;
mod commit;
pub mod health;
mod layout;
mod ledger;
mod log;
pub mod model;
pub mod port;
mod reads;
mod store;

pub use ledger::FdbLedger;
pub use store::{Fdb, RegisterError};

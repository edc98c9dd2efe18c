//! The commands of Redis 7.0, as functions of a partition's turn. Errors have the texts of Redis, because clients match them.
//!
//! - [`table`]: every command, with its arity, flags and keys; [`dispatch`]: checks and runs a call
//! - `args`: arguments and errors; [`glob`]: patterns
//! - `keys`, `expiry`, `scan`, `sort`: keys of any type
//! - `strings`, `bits`, `lcs`, `hashes`, `sets`
//! - `lists`, with the `positions` of their items
//! - `sorted_sets`, their `ranges`, and the `algebra` that they share with sets
//! - `streams`, their consumer `groups`, `claims` and `stream_info`
//! - `scripts`, `functions`; `server`: channels, time and databases
#![expect(clippy::unnecessary_wraps, reason = "all handlers have one signature")]

mod algebra;
pub(crate) mod args;
mod bits;
mod claims;
pub mod dispatch;
mod expiry;
mod functions;
pub mod glob;
mod groups;
mod hashes;
mod keys;
mod lcs;
mod lists;
mod positions;
mod ranges;
pub mod scan;
mod scripts;
mod server;
mod sets;
mod sort;
mod sorted_sets;
mod stream_info;
mod streams;
mod strings;
pub mod table;

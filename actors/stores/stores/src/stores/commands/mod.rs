//! The commands of Redis 7.4, as functions of a partition's turn. Errors have the texts of Redis, because clients match them.
//!
//! - [`table`]: every command, with its arity, flags and keys; [`dispatch`]: checks and runs a call
//! - `args`: arguments and errors; [`glob`]: patterns
//! - `keys`, `expiry`, `scan`, `sort`: keys of any type; `dump`, `dump_streams`: their values in Redis' format
//! - `strings`, `bits`, `bit_fields`, `lcs`; `hyperloglog`, with its `registers`
//! - `hashes`, `hash_expiry`, `sets`
//! - `lists`, with the `positions` of their items
//! - `sorted_sets`, their `ranges`, and the `algebra` that they share with sets
//! - `geo` and `geo_search`: places in sorted sets, by their `geohash`
//! - `streams`, their consumer `groups`, `claims` and `stream_info`
//! - `scripts`, `functions`; `server`: channels, time and databases
//! - [`info`], [`slots`]: what a partition tells about itself
#![expect(clippy::unnecessary_wraps, reason = "all handlers have one signature")]

mod algebra;
pub(crate) mod args;
mod bit_fields;
mod bits;
mod claims;
pub mod dispatch;
mod dump;
mod dump_streams;
mod expiry;
mod functions;
mod geo;
mod geo_search;
mod geohash;
pub mod glob;
mod groups;
mod hash_expiry;
mod hashes;
mod hyperloglog;
pub mod info;
mod keys;
mod lcs;
mod lists;
mod positions;
mod ranges;
mod registers;
pub mod scan;
mod scripts;
mod server;
mod sets;
pub mod slots;
pub mod sort;
mod sorted_sets;
mod stream_info;
mod streams;
mod strings;
pub mod table;

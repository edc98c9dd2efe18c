//! The commands of Redis 7.4, as functions of a partition's turn. Errors have the texts of Redis, because clients match them.
#![expect(clippy::unnecessary_wraps, reason = "all handlers have one signature")]

mod algebra;
mod bits;
pub mod dispatch;
mod dump;
mod geo;
mod geohash;
pub mod glob;
mod hashes;
mod hyperloglog;
pub mod info;
mod keys;
mod lists;
mod positions;
pub mod scan;
mod scripts;
mod server;
mod sets;
pub mod slots;
pub mod sort;
mod sorted_sets;
mod streams;
mod strings;
pub mod table;

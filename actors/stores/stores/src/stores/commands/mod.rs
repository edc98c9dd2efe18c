//! The commands of Redis 7.4, as functions of a partition's turn. Errors have the texts of Redis, because clients match them.
#![expect(clippy::unnecessary_wraps, reason = "all handlers have one signature")]

mod algebra;
mod bit_fields;
mod bits;
mod claims;
pub mod dispatch;
mod dump;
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

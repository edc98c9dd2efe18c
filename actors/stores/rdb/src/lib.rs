//! RDB, the format of Redis' snapshots and of `DUMP`. It is read as Redis 5 to 8 and Valkey write it, and written in the oldest
//! version that can hold the data.
//!
//! The crate `rdb` of crates.io drops streams and the expiries of fields, and verifies no checksum. `librdb` would hand the
//! bytes of clients to C code, and does not read the format of Valkey 9. Neither writes RDB.

mod decode;
mod encode;
mod error;
pub mod file;
mod input;
mod packed;
pub mod payload;
mod streams;
mod tag;
#[cfg(test)]
mod tests;
mod value;

pub use error::RdbError;
pub use packed::PADDED_LENGTHS;
pub use value::{RdbConsumerGroup, RdbHashField, RdbPendingEntry, RdbStream, RdbValue};

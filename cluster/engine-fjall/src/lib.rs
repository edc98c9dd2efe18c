//! Storage engine on fjall, an LSM tree: holds the applied state of shards. Start at [`engine`]; [`options`] has the
//! limits.
//!
//! Nothing is trusted that fjall does not check. Its journal is neither written nor read: changes since the last flush
//! are replayed from our own log. Its manifests are checked here, before it sees them. Its tables carry a checksum per
//! block, which it verifies on every read, so rows need none of their own.
//!
//! A group's mark is written with its rows to all three keyspaces, because they are written one after the other. After
//! a crash the oldest of the three counts, and the replay writes newer rows again.

mod absent;
mod buffer;
mod compactor;
pub mod engine;
mod fault;
mod gaps;
mod keeper;
mod merge;
pub mod options;
mod recent;
mod scan;
mod shared;
mod snapshot;
mod store;

pub use engine::{FjallEngine, ReadOnlyEngine, set_aside};
pub use options::FjallOptions;

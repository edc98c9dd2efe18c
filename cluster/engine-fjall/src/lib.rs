//! Storage engine on fjall, an LSM tree: holds the applied state of shards.
//!
//! Nothing is trusted that fjall does not check. Its journal is neither written nor read: what was
//! applied since the last flush comes from our own log. Its manifests are checked here, before it sees
//! them. Its tables carry a checksum per block, which it checks whenever it reads one: rows need none
//! of their own.
//!
//! A group's mark is written with its rows to all three keyspaces, because they are written one after
//! the other. After a crash the oldest of the three holds; what is newer, the replay writes again.
//!
//! - [`engine`]: the engine.
//! - `open`: opens a folder
//! - `recent`, `buffer`: memtables
//! - `merge`: merge iterator; `scan`, `gaps`: range scans that skip runs of tombstones.
//! - `absent`: reads of single rows, which skip keys that no table has.
//! - `store`: the three keyspaces.
//! - `snapshot`, `install`: group snapshots, read and installed.
//! - `keeper`: background jobs; `compactor`: compaction; `writeback`: throttling of both
//! - `reclaim`: frees the space of removed rows that compaction does not reach.
//! - [`options`]: limits, and the division of memory.

mod absent;
mod buffer;
mod compactor;
pub mod engine;
mod fault;
mod gaps;
mod install;
mod keeper;
mod merge;
mod open;
pub mod options;
mod recent;
mod reclaim;
mod scan;
mod shared;
mod snapshot;
mod store;
mod writeback;

pub use engine::FjallEngine;
pub use open::{ReadOnlyEngine, set_aside};
pub use options::Options;

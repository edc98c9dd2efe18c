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
//! - [`engine`]: the engine, and the opening of its folder.
//! - `recent`, `buffer`: memtables
//! - `merge`: merge iterator; `scan`, `gaps`: range scans that skip runs of tombstones.
//! - `absent`: reads of single rows, which skip keys that no table has.
//! - `store`: the three keyspaces.
//! - `snapshot`: group snapshots, read and installed.
//! - `keeper`: background jobs; `compactor`: compaction, its throttling, and the reclaiming of space
//! - [`options`]: limits, and the division of memory.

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
pub use options::Options;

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
//! - `open`: opens a folder; `inspect`, `found`: checks and recovery of its groups.
//! - `read_only`: opens a folder without changing it.
//! - `apply`, `recent`, `buffer`, `filter`: memtables; `flush`: flush to tables.
//! - `passing`: short-lived rows, most of which are never written to a table.
//! - `visible`: read views; `merge`: merge iterator; `scan`, `gaps`: range scans that skip runs of tombstones.
//! - `absent`: reads of single rows, which skip keys that no table has.
//! - `store`: the three keyspaces.
//! - `mark`: encoding of a mark on disk.
//! - `snapshot`, `install`: group snapshots, read and installed.
//! - `keeper`: background jobs; `compactor`: compaction; `background`, `pace`, `writeback`: throttling of both;
//!   `watcher`: their polling.
//! - `reclaim`: frees the space of removed rows that compaction does not reach.
//! - [`options`]: limits, and the division of memory.

mod absent;
mod apply;
mod background;
mod buffer;
mod compactor;
pub mod engine;
mod fault;
mod filter;
mod flush;
mod found;
mod gaps;
mod inspect;
mod install;
mod keeper;
mod mark;
mod merge;
mod open;
pub mod options;
mod pace;
mod passing;
mod read_only;
mod recent;
mod reclaim;
mod scan;
mod shared;
mod snapshot;
mod store;
mod visible;
mod watcher;
mod writeback;

pub use engine::FjallEngine;
pub use inspect::set_aside;
pub use options::Options;
pub use read_only::ReadOnlyEngine;

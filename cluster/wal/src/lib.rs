//! Write-ahead log of a node, segmented and shared by all its Raft groups.
//!
//! One fsync makes the pending writes of all groups durable. Synced data is either recovered or reported as lost: only
//! a last batch that was never acknowledged is truncated silently.
//!
//! Writes go through [`appender`], and reads through [`group`]. [`record`] has the binary format, and [`folder`] the
//! port to files, on a [`disk`] or in [`memory`].

mod api;
pub mod appender;
pub mod disk;
pub mod folder;
pub mod group;
#[cfg(test)]
mod hostile;
mod log;
pub mod memory;
pub mod record;
mod recover;
mod segments;
mod shared;
pub mod thread;

pub use api::{
    DurableCallback, ENTRY_BYTES_MAX, LOST, LogError, WalCorruption, WalGroupId, WalOptions,
    WalRecoveryReport, WalWrite,
};
pub use appender::{Appender, WalWriter, open};
pub use group::GroupLog;
pub use recover::salvage;

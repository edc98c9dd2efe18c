//! Write-ahead log of a node, segmented and shared by all its Raft groups.
//!
//! One fsync makes durable whatever waits, of all groups. What an fsync has covered is found again, or
//! its loss is reported: nothing is ever cut silently but a last batch that was never acknowledged.
//!
//! In reading order:
//!
//! | module       | is                                                      |
//! |--------------|---------------------------------------------------------|
//! | [`appender`] | submission of writes, and group commit                  |
//! | [`group`]    | read view of one group's log                            |
//! | `log`        | log state: segments, pending writes, durable position   |
//! | `recover`    | recovery after a crash: torn ends, damage, lost entries |
//! | `segments`   | segment files, and removal of those that are not needed |
//! | [`record`]   | binary format                                           |
//! | [`folder`]   | port to files                                           |
//! | [`disk`]     | files on a real disk                                    |
//! | [`memory`]   | files in memory, with crashes and faults                |
//! | [`thread`]   | writer thread                                           |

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
    Damage, DurableCallback, ENTRY_BYTES_MAX, GroupId, LOST, LogError, Options, Recovered, Write,
};
pub use appender::{Appender, Writer, open};
pub use group::GroupLog;
pub use recover::salvage;

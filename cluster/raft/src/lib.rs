//! Raft groups: replication of shards. The only crate that knows openraft.
//!
//! Entry points:
//!
//! - [`group`]: member of a Raft group
//! - [`ledger`], [`shared_log`]: the `Ledger` port on top of a group, for one shard or for many
//! - [`machine`], [`storage`]: state machine and log storage for openraft
//! - [`quorum_reads`]: linearizable reads, proven by the log ends of a quorum
//! - [`export`], [`stopped`]: rows and records of a running or a stopped replica
//! - [`peers`]: request and response between nodes

mod acks;
mod answers;
mod codec;
mod commits;
pub mod export;
pub mod group;
pub mod ledger;
pub mod machine;
mod network;
pub mod peers;
pub mod quorum_reads;
mod returning;
pub mod rows;
pub mod scheduler;
pub mod shared_log;
pub mod stopped;
pub mod storage;
pub mod timing;
pub mod type_config;
mod wire;

pub use codec::MalformedBytes;
pub use network::{address, not_here};

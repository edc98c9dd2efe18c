//! Raft groups: replication of shards. The only crate that knows openraft.
//!
//! In reading order:
//!
//! | module           | is                                                                 |
//! |------------------|--------------------------------------------------------------------|
//! | [`group`]        | member of a Raft group: replication and log compaction             |
//! | `members`        | membership changes                                                 |
//! | `leadership`     | current leader, its term, and loss of the quorum                   |
//! | `quiescence`     | idle groups stop their heartbeats and timers                       |
//! | [`ledger`]       | `Ledger` port on top of a group                                    |
//! | [`shared_log`]   | ledgers of many shards on one group                                |
//! | [`rows`]         | rows of one shard among those of its group                         |
//! | [`machine`]      | state machine: checks the fence, applies rows to the engine        |
//! | [`storage`]      | log storage: one group's part of the node's log                    |
//! | [`export`]       | rows and records of a shard, for backups, views and migrations     |
//! | [`stopped`]      | rows and records of a stopped node, for a recovery                 |
//! | `status`         | status of a member: term, leader, log positions, lag               |
//! | [`quorum_reads`] | proof for reads by the ends of a quorum's logs                     |
//! | `reads`          | read index: proof by a quorum that a member led when a read began  |
//! | `acks`           | what the members have acknowledged to their leader                 |
//! | `returning`      | check of a member that begins again: whether its log went back     |
//! | `presence`       | check whether a member follows its leader                          |
//! | `network`        | append, vote and snapshot requests to other members                |
//! | `answers`        | answers to these requests                                          |
//! | `watchdog`       | timeouts for requests that may queue on a slow link                |
//! | `commits`        | batching of commit notifications                                   |
//! | [`snapshot`]     | snapshot transfer to members that are far behind                   |
//! | [`peers`]        | request and response between nodes                                 |
//! | `wire`           | wire format of Raft requests and responses                         |
//! | `codec`          | binary encoding of openraft's values                               |
//! | [`scheduler`]    | async runtime for openraft, on the tasks of a node                 |
//! | [`proposal`]     | type configuration for openraft: proposals and results             |
//! | [`timing`]       | heartbeat interval, election timeout, log retention                |

mod acks;
mod answers;
mod codec;
mod commits;
pub mod export;
mod gather;
pub mod group;
mod leadership;
pub mod ledger;
pub mod machine;
mod members;
mod network;
pub mod peers;
mod presence;
pub mod proposal;
mod quiescence;
pub mod quorum_reads;
mod reads;
mod returning;
pub mod rows;
pub mod scheduler;
pub mod shared_log;
pub mod snapshot;
mod status;
pub mod stopped;
pub mod storage;
pub mod timing;
mod watchdog;
mod wire;

pub use codec::Malformed;
pub use network::{address, not_here};

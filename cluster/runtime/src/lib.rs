//! Cluster runtime of a node: request routing, replica hosting, failure detection, membership, placement.
//!
//! Entry points:
//!
//! - [`node`]: assembles a running node, and handles the messages of other nodes
//! - [`client`]: sends requests to entities, and is the port of the request context of workers
//! - [`router`]: finds the leader of a shard, and retries
//! - [`host`]: the replicas of this node, and what they share
//! - [`shard`]: event loop of a shard that this node leads
//! - [`follow`]: stream subscriptions and the read cache
//! - [`reads`]: reads from replicas, with strong, session or eventual consistency
//! - [`led`]: tasks, event consumers and scans on the shards that this node leads
//! - [`backup`], [`changes`]: export and import of shards, and their change feed
//! - [`rpc`]: calls between nodes
//! - [`supervisor`]: restarts failed tasks

pub mod asker;
pub mod backup;
pub mod balancer;
mod batching;
pub mod changes;
pub mod client;
pub mod clock;
mod compactor;
pub mod costs;
mod detector;
pub mod disk;
mod driver;
mod floor;
pub mod follow;
pub mod host;
mod hosted;
mod leadership;
pub mod leave;
pub mod led;
mod ledgers;
pub mod mailboxes;
mod member_id;
mod membership;
pub mod meta;
mod migration;
pub mod node;
mod pause;
mod progress;
mod quiescence;
pub mod readiness;
pub mod reads;
mod replica;
pub mod report;
pub mod router;
pub mod rpc;
pub mod shard;
mod skew;
mod splitter;
pub mod supervisor;
pub mod tracer;
pub mod traffic;
pub mod wire;

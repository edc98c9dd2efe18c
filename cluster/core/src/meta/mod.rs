//! Cluster metadata: nodes, and the assignment of shards to them. One entity, in a Raft group of its own.

pub mod api;
pub mod application;
pub mod backups;
pub mod entity;
pub mod groups;
pub mod roster;
pub mod splits;
pub mod starts;

pub use api::{Assignment, Cluster, Member, MetaKey, NodeRecord};
pub use entity::Meta;
pub use roster::ClusterMetadata;
pub use starts::{Start, Starts};

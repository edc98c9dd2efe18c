//! Cluster metadata: nodes, and the assignment of shards to them. One entity, in a Raft group of its own.

pub mod api;
pub mod application;
pub mod backups;
pub mod entity;
mod grouping;
pub mod homes;
pub mod leaders;
pub mod moves;
pub mod pause;
pub mod refusals;
pub mod roster;
pub mod splits;
pub mod starts;

pub use api::{Assignment, Cluster, Member, MetaKey, Metas, NodeRecord};
pub use entity::Meta;
pub use roster::ClusterMetadata;
pub use starts::{Start, Starts};

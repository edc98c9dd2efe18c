//! Cluster metadata: nodes, and the assignment of shards to them. One entity, in a Raft group of its own.

pub mod api;
pub mod application;
pub mod backups;
pub mod entity;
pub mod groups;
pub mod metadata;
pub mod splits;
pub mod state;

pub use api::{
    ClusterRecord, MetaKey, NodeRecord, NodeStart, NodeStartHistory, RaftMember, ReplicaAssignment,
};
pub use entity::routes;
pub use metadata::ClusterMetadata;
pub use state::MetaEntity;

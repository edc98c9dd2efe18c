//! Placement of shards and progress of moves: the bodies of the routes under `/v1/operator/nodes/{node}` and
//! `/v1/operator/shards/{shard}`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What a node holds, and how far moves have come.
#[derive(Clone, Debug, Deserialize, JsonSchema, Serialize)]
pub struct NodePlacement {
    /// Its name.
    pub name: String,
    /// Its weight.
    pub weight: u32,
    /// Whether it is drained.
    pub is_draining: bool,
    /// How many shards it holds a replica of, the meta group among them.
    pub replicas: usize,
    /// How many copies of blobs it holds. None if it has not answered.
    pub blobs: Option<u64>,
    /// Whether it is drained, and the cluster needs nothing that it has: it can be stopped and removed.
    pub is_empty: bool,
    /// How many shards of the cluster are not where they should be.
    pub shards_to_move: usize,
    /// What has to happen next, for these or for the drain.
    pub waits_for: Option<String>,
    /// How many copies of everything the cluster keeps with the nodes that take any.
    pub copies: usize,
}

/// Why a shard is where it is.
#[derive(Clone, Debug, Deserialize, JsonSchema, Serialize)]
pub struct ShardPlacement {
    /// Which. 4294967295 is the meta group.
    pub shard: u32,
    /// What has to happen next. None if it is where it should be.
    pub waits_for: Option<String>,
    /// All nodes, by their rank for this shard.
    pub nodes: Vec<ShardCandidate>,
}

/// A node's part in a shard.
#[derive(Clone, Debug, Deserialize, JsonSchema, Serialize)]
pub struct ShardCandidate {
    /// Its name.
    pub name: String,
    /// Its zone; empty if there are none.
    pub zone: String,
    /// What it is now.
    pub role: ShardRole,
    /// What it should be.
    pub wanted: ShardRole,
    /// Why.
    pub reason: String,
}

/// What a node is for a shard.
#[derive(Clone, Copy, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ShardRole {
    /// It leads.
    Leader,
    /// It has a replica that votes.
    Voter,
    /// It is being sent a replica.
    Learner,
    /// It has none.
    None,
}

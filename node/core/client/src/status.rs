//! Response bodies of the operator routes for nodes, shards, event consumers and placement.

use entity::Time;
use runtime::report::{CopyReport, LedReport};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A node.
#[derive(Clone, Debug, Deserialize, JsonSchema, Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts, as JSON has them")]
pub struct NodeStatus {
    /// Its number.
    pub node: u32,
    /// Its name.
    pub name: String,
    /// Its zone; empty if there are none.
    pub zone: String,
    /// Its share of the shards, beside those of the others.
    pub weight: u32,
    /// Whether it is drained: it gives everything away, whatever its weight.
    #[serde(default)]
    pub is_draining: bool,
    /// Where other nodes find it.
    pub address: String,
    /// The newest release whose layouts its program can read.
    pub release: u16,
    /// Whether it has answered.
    pub is_there: bool,
    /// For how long nothing has been heard of it, in milliseconds, if it counts as down.
    pub silent_ms: Option<u64>,
    /// Of its program; empty if it has not answered, as all that follows is 0 then.
    pub version: String,
    /// For how long it has been running, in milliseconds.
    pub up_ms: u64,
    /// How many shards it holds a copy of, the meta group among them.
    pub copies: usize,
    /// How many of them it leads.
    pub leads: usize,
    /// Bytes of its log.
    pub log_bytes: u64,
    /// Whether its disk is nearly full: it takes only what makes room.
    pub is_storage_full: bool,
    /// Bytes that all it stores has on the disk.
    pub used_bytes: u64,
    /// Bytes that are free on its disk.
    pub free_bytes: u64,
    /// How far its clock is ahead of the middle one of all clocks, in milliseconds; negative when it is
    /// behind. None when it knows of fewer than three.
    pub clock_ahead_ms: Option<i64>,
    /// Whether its clock is surely more than half a second off most others: it leads nothing, if another
    /// node can. Also set while no majority of the clocks agrees.
    pub is_clock_wrong: bool,
}

/// A shard.
#[derive(Clone, Debug, Deserialize, JsonSchema, Serialize)]
pub struct ShardStatus {
    /// Which. 4294967295 is the meta group: who is in the cluster, and who holds what.
    pub shard: u32,
    /// The shard that it was split from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent: Option<u32>,
    /// Its Raft group, whose leader and log indexes it shares with other shards.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<u32>,
    /// The group that it is being copied to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migrates_to: Option<u32>,
    /// Whether it serves requests.
    pub is_serving: bool,
    /// The node that leads it.
    pub leader: Option<u32>,
    /// What its leader says.
    pub led: Option<LedReport>,
    /// Its copies, in the order in which they are to lead.
    pub copies: Vec<CopyStatus>,
}

/// A copy of a shard.
#[derive(Clone, Debug, Deserialize, JsonSchema, Serialize)]
pub struct CopyStatus {
    /// On which node.
    pub node: u32,
    /// What it says; none if its node has not answered, or does not have it.
    pub copy: Option<CopyReport>,
}

/// A consumer of the event log of a shard.
#[derive(Clone, Debug, Deserialize, JsonSchema, Serialize)]
pub struct ConsumerStatus {
    /// Its name.
    pub name: String,
    /// The shard whose events it consumes.
    pub shard: u32,
    /// Offset of the last event that it has handled.
    pub position: u64,
    /// Number of events that it has not handled.
    pub lag: u64,
    /// When the oldest event was published that is kept and that it has not handled.
    pub oldest_at: Option<Time>,
    /// Whether events that it has not handled are no longer kept: it has to rebuild.
    pub is_behind: bool,
}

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

/// How far the last split of a shard has come.
#[derive(Clone, Debug, Deserialize, JsonSchema, Serialize)]
pub struct SplitProgress {
    /// The shard.
    pub shard: u32,
    /// The shard that gets half of it. None if it was never split.
    pub new_shard: Option<u32>,
    /// Whether the split is under way.
    pub is_running: bool,
    /// Bytes that it has copied so far. It begins again with each new leader.
    pub copied_bytes: u64,
}

/// The load of the shards.
#[derive(Clone, Debug, Deserialize, JsonSchema, Serialize)]
pub struct ShardLoads {
    /// All that have a leader, the busiest first.
    pub shards: Vec<ShardLoad>,
    /// The others, and those whose leader has not answered.
    pub silent_shards: Vec<u32>,
    /// The systems, callers and entities whose work has taken most time within five recent seconds; ten of each at most.
    #[serde(default)]
    pub costs: Vec<Cost>,
    /// The longest wait of each class of work within five recent seconds, the most urgent class first.
    #[serde(default)]
    pub waits: Vec<ClassWait>,
}

/// How long a class of work has waited for its turn.
#[derive(Clone, Debug, Deserialize, JsonSchema, Serialize)]
pub struct ClassWait {
    /// `consensus`, `interactive` or `bulk`.
    pub class: String,
    /// The longest wait on any node, in milliseconds.
    pub max_ms: u64,
}

/// The time that all nodes spend on a system, a caller or an entity.
#[derive(Clone, Debug, Deserialize, JsonSchema, Serialize)]
pub struct Cost {
    /// Which of the three it is.
    pub of: CostSubject,
    /// Its name.
    pub name: String,
    /// Milliseconds per second, estimated from a sample. A thousand are one thread.
    pub ms_per_second: u64,
}

/// What a cost is counted to.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum CostSubject {
    /// A service, or the gateway.
    System,
    /// An account, a key or an address.
    Caller,
    /// An entity.
    Entity,
}

/// What a shard has handled within five recent seconds.
#[derive(Clone, Debug, Deserialize, JsonSchema, Serialize)]
pub struct ShardLoad {
    /// Which.
    pub shard: u32,
    /// The name of the node that leads it.
    pub leader: String,
    /// Requests and messages per second.
    pub per_second: u64,
    /// The entities that get most of them, the hottest first; five at most.
    pub hot: Vec<HotEntity>,
}

/// An entity that gets much of the load of its shard.
#[derive(Clone, Debug, Deserialize, JsonSchema, Serialize)]
pub struct HotEntity {
    /// Its kind and key.
    pub entity: String,
    /// Requests and messages per second, estimated from a sample.
    pub per_second: u64,
}

/// The region in which shards are to be led.
#[derive(Clone, Debug, Deserialize, JsonSchema, Serialize)]
#[serde(deny_unknown_fields)]
pub struct LeaderRegion {
    /// What the zones of its nodes begin with, before the slash. None prefers no region.
    pub region: Option<String>,
}

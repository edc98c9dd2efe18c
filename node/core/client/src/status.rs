//! Status of nodes, shards and consumers of events: the bodies of `/v2/operator/nodes`, `shards` and `consumers`.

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

//! Status reports of a node and its replicas, for operators.

use cluster::executor::ExecutorStatus as Executing;
use cluster::slots::ShardId;
use entity::{Id, data};
use raft::group::RaftGroupStatus;

use crate::host::HostParts;
use crate::progress::settled_index;
use crate::router::HostedShard;
use crate::traffic::ClientTraffic;

/// How a node is doing.
#[data(json)]
pub struct NodeReport {
    /// Of its program.
    pub version: String,
    /// For how long it has been running, in milliseconds.
    pub up_ms: u64,
    /// What clients have had of it.
    pub traffic: ClientTraffic,
    /// Bytes of its log.
    pub log_bytes: u64,
    /// Whether its disk is nearly full: it takes only what makes room.
    pub is_storage_full: bool,
    /// Bytes that all it stores has on the disk, a few seconds ago.
    pub used_bytes: u64,
    /// Bytes that are free on its disk.
    pub free_bytes: u64,
    /// How far its clock is ahead of the middle one of all clocks, in microseconds; negative when it is
    /// behind. None when it knows of fewer than three clocks.
    pub clock_ahead_micros: Option<i64>,
    /// Whether its clock is surely more than half a second off most others: it leads nothing, if another
    /// node can. Also set while no majority of the clocks agrees.
    pub is_clock_wrong: bool,
    /// The copies that it holds, by the number of their shard.
    pub copies: Vec<CopyReport>,
}

/// How a copy of a shard is doing.
#[data(json)]
pub struct CopyReport {
    /// Of which shard. 4294967295 is the meta group: who is in the cluster, and who holds what.
    pub shard: u32,
    /// The node that leads it, as far as this one knows.
    pub leader: Option<u32>,
    /// Raft's term.
    pub term: u64,
    /// Whether it counts for a quorum.
    pub is_voter: bool,
    /// Entries of the log that are applied.
    pub applied: u64,
    /// Entries of the log that are here, and not synced or not applied yet.
    pub lag: u64,
    /// For how long it has had such entries and has made no progress, in milliseconds.
    pub still_ms: u64,
    /// Whether so many voters have answered the node lately that they could elect a leader with it.
    pub is_quorum_near: bool,
    /// Why it does nothing any more.
    pub failure: Option<String>,
    /// What only the leader knows.
    pub led: Option<LedReport>,
}

/// How a shard is doing, where it is led.
#[data(json)]
pub struct LedReport {
    /// Whether it serves requests.
    pub is_serving: bool,
    /// The life of the shard that is under way.
    pub activation: u64,
    /// Records committed in this life.
    pub records: u64,
    /// Requests and messages that wait.
    pub queued: u64,
    /// Entities in memory.
    pub entities_in_memory: u64,
    /// Bytes of envelopes to other shards that are not acknowledged.
    pub outbox_bytes: u64,
    /// Wake-ups that are not due yet.
    pub wake_ups: u64,
    /// Quarantined entities, which wait for an operator.
    pub quarantined: u64,
    /// Messages that were not handled and wait for an operator.
    pub dead_letters: u64,
    /// Most entries of the log that another copy lacks.
    pub lag_max: u64,
}

/// The blobs of a node.
#[data(json)]
#[derive(Default)]
pub struct BlobReport {
    /// The id of the store that it writes to, once no upload to another one is open.
    pub store: Option<Id>,
    /// The id of the store that its setting `place` names, or else of the folder that it had to itself before blobs were replicated.
    pub place: Option<Id>,
    /// Whether `place` is set.
    pub is_place_set: bool,
    /// Blobs that it has moved from one store to the other, in the last move.
    pub moved: u64,
    /// Why it could not move a blob, in its last attempt at all of them.
    pub move_failure: Option<String>,
    /// The copies on its disk.
    pub copies: BlobCopies,
}

impl BlobReport {
    /// The [service](crate::rpc) that answers with it.
    pub const SERVICE: &str = "blobs.report";
}

/// The copies of blobs on the disk of a node, as its repair has found them.
#[data(json)]
#[derive(Default)]
pub struct BlobCopies {
    /// How many there are.
    pub count: u64,
    pub bytes: u64,
    /// Blobs with too few sound copies on nodes that are up. One node counts each.
    pub under_replicated: u64,
    /// The names of some of these.
    pub examples: Vec<String>,
    /// Copies here that are damaged, and were not repaired.
    pub damaged: u64,
    /// What the last repair could not do.
    pub failure: Option<String>,
    /// Whether the node takes new copies: it has a weight, and is not drained.
    pub takes_copies: bool,
    /// Whether the repair has looked at all of them since the nodes last changed or a write fell short.
    pub is_checked: bool,
}

/// The copies that a node holds.
pub(crate) async fn copies(parts: &HostParts) -> Vec<CopyReport> {
    let mut all = Vec::new();
    for (shard, hosted) in parts.router.all_hosted() {
        if let Some(group) = &hosted.group {
            all.push(copy(parts, shard, &hosted, &group.status()).await);
        }
    }
    all
}

async fn copy(
    parts: &HostParts,
    shard: ShardId,
    hosted: &HostedShard,
    status: &RaftGroupStatus,
) -> CopyReport {
    let (progress, now) = (&parts.health.progress, parts.router.peers().context().now());
    let still = progress.still(status.group, now);
    let lag = status.last.saturating_sub(settled_index(&parts.appender, status));
    let executing = hosted.executor().await;
    CopyReport {
        shard: shard.0,
        leader: status.leader.map(|it| it.node),
        term: status.term,
        is_voter: status.voters.contains(&status.member),
        applied: status.applied,
        lag,
        still_ms: u64::try_from(still.as_millis()).unwrap_or(u64::MAX),
        is_quorum_near: progress.is_quorum_near(status, now),
        failure: status.failure.clone(),
        led: executing.map(|it| LedReport::of(&it, status)),
    }
}

impl LedReport {
    fn of(executing: &Executing, status: &RaftGroupStatus) -> Self {
        let lags = status.matched.iter().map(|(_, matched)| status.last.saturating_sub(*matched));
        Self {
            is_serving: executing.serving,
            activation: executing.activation,
            records: executing.committed,
            queued: executing.queued as u64,
            entities_in_memory: executing.live as u64,
            outbox_bytes: executing.outbox_bytes as u64,
            wake_ups: executing.wake_ups as u64,
            quarantined: executing.quarantined as u64,
            dead_letters: executing.dead_letters,
            lag_max: lags.max().unwrap_or(0),
        }
    }
}

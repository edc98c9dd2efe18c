//! Host of a node's replicas: the log, rows, clock and limits that they share, which shards they are of, and how the
//! node reports on them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster::executor::{ExecutorLimits, HandlerMonitor};
use cluster::meta::{ClusterMetadata, RaftMember};
use cluster::sharing::GroupId;
use cluster::slots::META;
use engine::{Engine, EngineGroupState};
use entity::registry::Registry;
use fdb::Fdb;
use raft::group::RaftGroup;
use raft::machine::ApplyCallback;
use raft::quorum_reads::QuorumReads;
use raft::timing::RaftTiming;
use tasks::{BlockingPool, Moment, Shared};
use wal::Appender;

use crate::backup::holds::LogHolds;
use crate::clock::ClusterClock;
use crate::costs::CostProfile;
use crate::detector::NodeHealth;
use crate::disk::DiskMonitor;
use crate::follow::follower::ShardFollower;
use crate::leave::{self, ShutdownSignal};
use crate::reads::ReplicaReader;
use crate::report::{self, NodeReport};
use crate::router::Router;
use crate::rpc::Rpc;
use crate::traffic::TrafficCounters;
use crate::wire::{NodeHeartbeat, NodeReply};
use crate::{member_id, membership, replica};

/// The parts that all shards of a node share. Clones share state.
#[derive(Clone)]
pub struct ShardHost(pub(crate) Arc<HostParts>);

pub struct HostParts {
    pub router: Router,
    /// Failures of other nodes, the progress of replicas, and the clock.
    pub(crate) health: Arc<NodeHealth>,
    /// Calls between the parts of nodes.
    pub(crate) rpc: Rpc,
    /// Reads from replicas.
    pub(crate) replica_reader: ReplicaReader,
    /// Proofs for strong reads.
    pub(crate) quorum_reads: QuorumReads,
    /// Random id of this run of the node.
    pub(crate) life: u64,
    /// With a log that has been damaged: the numbers of groups that are known to be younger than the start of the node.
    pub(crate) new_groups: Shared<Vec<std::ops::Range<GroupId>>>,
    /// State of the graceful shutdown.
    pub(crate) leave: ShutdownSignal,
    pub follower: ShardFollower,
    /// The log of the node.
    pub appender: Appender,
    /// Whether the log has ever been damaged.
    pub is_log_broken: bool,
    /// The rows of the node.
    pub engine: Arc<dyn Engine>,
    /// `FoundationDB`, if the rows of all shards but the meta group are there.
    pub fdb: Option<Fdb>,
    /// Runs blocking disk work.
    pub offload: BlockingPool,
    /// Runs slow handlers.
    pub(crate) handlers: BlockingPool,
    /// Detects handlers that crash or hang.
    pub(crate) monitor: Option<Arc<dyn HandlerMonitor>>,
    /// The time that handlers and operations take.
    pub(crate) costs: Arc<CostProfile>,
    pub clock: Arc<ClusterClock>,
    pub registry: Arc<Registry>,
    pub knobs: ExecutorLimits,
    /// Timeouts and log retention of the groups.
    pub timing: RaftTiming,
    /// Silence after which a node's replicas are reassigned.
    pub replace_after: Duration,
    /// While the disk is nearly full, only commands that free space are accepted.
    pub disk: Arc<DiskMonitor>,
    /// Log size above which the node flushes its rows and purges the entries that they cover.
    pub log_bytes_max: u64,
    /// Entries that backups have not read yet.
    pub(crate) log_holds: LogHolds,
    /// Called on every change of rows.
    pub watch: ApplyCallback,
    /// The members that begin the meta group, on the nodes that found a cluster.
    pub founders: Vec<RaftMember>,
    /// This node's member of the meta group, unless the metadata has a newer one.
    pub meta: Shared<RaftMember>,
    /// When the node began.
    pub begun: Moment,
    /// Counters of client traffic.
    pub counters: Arc<TrafficCounters>,
}

/// Poll interval for whether the rows are still usable.
const ROWS_PERIOD: Duration = Duration::from_secs(1);

impl ShardHost {
    pub fn new(parts: HostParts) -> Self {
        Self(Arc::new(parts))
    }

    pub fn router(&self) -> &Router {
        &self.0.router
    }

    pub fn follower(&self) -> &ShardFollower {
        &self.0.follower
    }

    pub(crate) fn counters(&self) -> &Arc<TrafficCounters> {
        &self.0.counters
    }

    pub(crate) async fn report(&self) -> NodeReport {
        let now = self.0.router.peers().context().now();
        let up = now - self.0.begun;
        NodeReport {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            up_ms: u64::try_from(up.as_millis()).unwrap_or(u64::MAX),
            traffic: self.0.counters.traffic(),
            log_bytes: self.0.appender.bytes(),
            is_storage_full: self.0.disk.is_full(),
            used_bytes: self.0.disk.used_bytes(),
            free_bytes: self.0.disk.free_bytes(),
            clock_ahead_micros: self.0.health.skew.ahead_micros(&self.0.clock, now),
            is_clock_wrong: self.0.health.skew.is_wrong() || self.0.health.skew.is_disputed(),
            copies: report::copies(&self.0).await,
        }
    }

    /// Transfers leadership of every shard that this node leads.
    pub(crate) async fn leave(&self) {
        leave::leave(&self.0.router, &self.0.leave, &self.0.health.detector).await;
    }

    /// Failures of other nodes, the progress of replicas, and the clock.
    pub(crate) fn health(&self) -> &Arc<NodeHealth> {
        &self.0.health
    }

    /// The response to a liveness probe.
    pub(crate) fn sign(&self) -> NodeReply {
        let parts = &self.0;
        let sign = if parts.leave.is_begun() {
            NodeHeartbeat::Leaving
        } else if membership::is_fit(&parts.router, &parts.health, &parts.disk) {
            NodeHeartbeat::Fit
        } else {
            NodeHeartbeat::Unfit
        };
        NodeReply::Here(sign, parts.clock.system())
    }

    /// Whether the log is longer than it should be.
    pub(crate) fn is_log_long(&self) -> bool {
        self.0.appender.bytes() > self.0.log_bytes_max
    }

    /// Waits until the storage engine has failed, and returns the reason.
    pub(crate) async fn rows_failed(&self) -> String {
        loop {
            if let Some(what) = self.0.engine.failure() {
                return what;
            }
            self.0.router.peers().context().tick(probe::knob!(RowsPeriod, ROWS_PERIOD)).await;
        }
    }

    /// Flushes the engine. Returns the durable index of each group.
    pub(crate) async fn flush(&self) -> Result<BTreeMap<u32, u64>, String> {
        let engine = Arc::clone(&self.0.engine);
        let flushed = self.0.offload.run(move || engine.flush()).await;
        flushed.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
    }

    /// The groups that the metadata assigns to this node, or of which it still has data.
    pub(crate) fn groups(&self, metadata: &ClusterMetadata) -> BTreeSet<GroupId> {
        let me = self.0.router.peers().me();
        // A crash may leave rows without a log, and a log without rows.
        let rows = self.0.engine.groups().into_iter().map(|(group, _)| group);
        let logs =
            self.0.appender.groups().into_iter().filter(|_| !probe::mutant!(LogWithoutRowsIgnored));
        let logs = logs.filter(|it| member_id::is_left(&self.0, *it));
        let left = rows
            .chain(logs)
            .filter(|it| metadata.assignments.contains_key(it) || metadata.is_dissolved(*it));
        left.chain(metadata.hosted(me).into_keys()).filter(|it| *it != META.0).collect()
    }

    /// Takes part in a group: see [`replica::host`].
    ///
    /// # Errors
    ///
    /// Why this node cannot hold it, or not under the same member id.
    pub(crate) async fn host(&self, group: GroupId) -> Result<(), String> {
        replica::host(&self.0, group).await
    }
}

impl HostParts {
    /// Describes the damage to the rows of a group, if there is any.
    pub(crate) fn row_damage(&self, group: GroupId) -> Option<String> {
        match self.engine.state(group)? {
            EngineGroupState::Damaged(what) => Some(what),
            EngineGroupState::Sound(_) => None,
        }
    }

    /// Waits until some read has found damage in the rows of a group.
    pub(crate) async fn rows_damaged(&self, group: &RaftGroup) {
        while self.row_damage(group.id()).is_none() {
            group.active().await;
            self.router.peers().context().tick(probe::knob!(RowsPeriod, ROWS_PERIOD)).await;
        }
    }
}

//! Errors of the meta group: HTTP status, stable code, and message.

use entity::refusals;

use super::api::{COPIES_MAX, FOUNDERS_MAX, INCARNATIONS_MAX, NODES_MAX, SHARDS_MAX, WEIGHT_MAX};
use super::starts::STARTS_KEPT;

refusals! {
    /// Why a cluster is not founded.
    pub FoundError {
        Forbidden => 403 "forbidden" "Only nodes of the cluster may do this.",
        Founded => 409 "cluster_founded" "There is a cluster already, founded otherwise. Join it, or use empty folders.",
        Size => 422 "cluster_size" "Use 1 to {SHARDS_MAX} shards, 1, 3 or 5 copies, and 1 to {FOUNDERS_MAX} nodes.",
        Node => 422 "node_malformed" "A node needs a short name of its own, and a weight from 0 to 1000.",
    }

    /// Why a node does not join.
    pub JoinError {
        Forbidden => 403 "forbidden" "Only nodes of the cluster may do this.",
        NotFounded => 409 "cluster_not_founded" "There is no cluster yet; found it first.",
        Node => 422 "node_malformed" "A node needs a short name of its own, and a weight from 0 to 1000.",
        Full => 409 "cluster_full" "The cluster has {NODES_MAX} nodes; remove one first.",
        TooOld => 409 "release_too_old" "The cluster writes layouts that the node's program cannot read. Start a newer one.",
    }

    /// Why no new replica generation is allocated.
    pub LifeError {
        Forbidden => 403 "forbidden" "Only nodes of the cluster may do this.",
        Unknown => 404 "copy_unknown" "The shard has no such copy.",
    }

    /// Why a shard stays where it is.
    pub AssignError {
        Forbidden => 403 "forbidden" "Only nodes of the cluster may do this.",
        Unknown => 404 "shard_unknown" "There is no such shard.",
        Changed => 409 "assignment_changed" "The assignment has changed meanwhile. Look again.",
        Nodes => 422 "assignment_nodes" "Name 1 to {COPIES_MAX} different nodes of the cluster.",
    }

    /// Why a node cannot resume on its data folder.
    pub ResumeError {
        Forbidden => 403 "forbidden" "Only nodes of the cluster may do this.",
        Unknown => 404 "node_unknown" "There is no such node.",
        Starts => 422 "starts_malformed" "Name 1 to {STARTS_KEPT} starts.",
        Ahead => 409 "data_folder_ahead" "The data folder is newer than the cluster, whose other folders were put back, or is of an earlier cluster of this name. Start with an empty folder, or put this one back too.",
        Outlived => 409 "data_folder_outlived" "The data folder is older than what the cluster has seen of this node, or a copy of it. Start with an empty folder: the others send what is to be in it.",
        Removed => 409 "node_removed" "This node was removed from the cluster. Start it with an empty folder to join again.",
    }

    /// Why a node is not retired.
    pub RetireError {
        Forbidden => 403 "forbidden" "Only nodes of the cluster may do this.",
        Needed => 409 "node_needed" "The node holds copies, or no other one has taken its place.",
    }

    /// Why an operator's move is refused.
    pub MoveError {
        Forbidden => 403 "forbidden" "Only nodes of the cluster may do this.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster is being upgraded; run `roost finalize` first.",
        Node => 404 "node_unknown" "There is no such node; `roost status` lists them.",
        Shard => 404 "shard_unknown" "There is no such shard; `roost shards list` shows them.",
        Weight => 422 "node_weight" "A weight is 0 to {WEIGHT_MAX}.",
        Last => 409 "node_last" "No other node could take the last copies of the data. Add a node first.",
        Copies => 409 "weight_loses_copies" "Too few other nodes could take its copies. Add a node, or drain this one to keep fewer copies.",
        Draining => 409 "drain_running" "Another node is being drained. Wait until it is empty, or undrain it.",
        NotEmpty => 409 "node_not_empty" "The node is not empty. Drain it first.",
        Unavailable => 409 "node_takes_nothing" "The node is drained or has the weight 0, so it takes no shards.",
        Changed => 409 "blob_store_changed" "Another move of the blobs has begun or ended meanwhile. Look again.",
        Region => 404 "region_unknown" "No node is in this region. A node names its region in its zone, as `region/zone`.",
    }

    /// Why no backup begins.
    pub BackupError {
        Forbidden => 403 "forbidden" "Only nodes of the cluster may do this.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster is being upgraded; run `roost finalize` first.",
        Running => 409 "backup_running" "Another backup is being made. Wait until it has ended.",
    }

    /// Why the version of the cluster stays as it is.
    pub FinalizeError {
        Forbidden => 403 "forbidden" "Only nodes of the cluster and operators may do this.",
        NotFounded => 409 "cluster_not_founded" "There is no cluster yet; found it first.",
        Lower => 409 "release_lower" "The version of a cluster is never lowered: what has been written could not be read.",
        Behind => 409 "nodes_behind" "The programs of some nodes cannot read this release. Upgrade them first; `roost status` tells which.",
    }

    /// Why the meta group refuses a request.
    pub MetaError {
        Forbidden => 403 "forbidden" "Only nodes of the cluster may do this.",
        Count => 422 "incarnation_count" "Take 1 to {INCARNATIONS_MAX} at once.",
    }
}

impl ResumeError {
    /// Whether the node must stop using its data folder.
    pub fn is_final(&self) -> bool {
        match self {
            Self::Outlived | Self::Ahead | Self::Removed => true,
            Self::Forbidden | Self::Unknown | Self::Starts => false,
        }
    }
}

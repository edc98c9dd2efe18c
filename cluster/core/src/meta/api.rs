//! Contract of the meta group: commands, queries, limits and errors.

use std::fmt;
use std::str::FromStr;

use entity::{Id, Key, data, refusals};

use crate::transport::NodeId;

/// The key of the only meta entity.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct MetaKey;

impl Key for MetaKey {
    fn encode(&self, to: &mut Vec<u8>) {
        ().encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        <()>::decode(from).map(|()| Self)
    }
}

impl fmt::Display for MetaKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("meta")
    }
}

impl FromStr for MetaKey {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text == "meta" { Ok(Self) } else { Err("there is one: meta") }
    }
}

/// Most nodes of a cluster, past ones included until they are removed.
pub const NODES_MAX: usize = 100;

/// Most founding nodes of a cluster.
pub const FOUNDERS_MAX: usize = 5;

/// Most shards of a cluster. There are sixteen slots for each.
pub const SHARDS_MAX: u32 = 1_024;

/// Most replicas of a shard.
pub const COPIES_MAX: usize = 5;

/// Longest name of a node, in bytes: as a label in DNS.
pub const NAME_BYTES_MAX: usize = 63;

/// Longest address of a node, in bytes.
pub const ADDRESS_BYTES_MAX: usize = 255;

/// Largest weight of a node. The usual weight is 100.
pub const WEIGHT_MAX: u32 = 1_000;

/// Most incarnations taken at once.
pub const INCARNATIONS_MAX: u64 = 1_000;

/// Raft member id: a node, and the generation (`life`) of its replica of a group. A replica that has lost any data gets
/// a new generation and rejoins as a new member, so that the votes and acknowledgements of the old one neither bind it
/// nor count.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub struct RaftMember {
    pub node: u32,
    /// The generation of its replica.
    pub life: u32,
}

/// The registration of a node.
#[data(json)]
pub struct NodeRecord {
    /// Its display name. 1 to [`NAME_BYTES_MAX`] bytes: letters, digits, dots, hyphens, underscores.
    pub name: String,
    /// Random id of its disk, generated when the disk was empty.
    pub disk: u128,
    /// Replicas of a shard are spread over zones, and over regions if it is `region/zone`. At most [`NAME_BYTES_MAX`]
    /// bytes; may be empty.
    pub zone: String,
    /// Its share of the shards, up to [`WEIGHT_MAX`]. With 0 it gets no replicas.
    pub weight: u32,
    /// Its network address. At most [`ADDRESS_BYTES_MAX`] bytes.
    pub address: String,
    /// The newest release whose layouts its program can read.
    pub release: u16,
}

/// The replicas that are assigned to a Raft group.
#[data(json)]
pub struct ReplicaAssignment {
    /// Counts its changes from 1.
    pub version: u64,
    /// The members, at most [`COPIES_MAX`]. The first is the preferred leader.
    pub members: Vec<RaftMember>,
}

/// Reads the newest replica generation that was allocated. It shows whether a group or some cluster metadata is newer
/// than the answer.
#[data]
pub struct CountLives {}

/// The cluster-wide state.
#[data(json)]
#[derive(Default)]
pub struct ClusterRecord {
    /// Its display name; empty before it is founded. At most [`NAME_BYTES_MAX`] bytes.
    pub name: String,
    /// The cluster incarnation.
    pub incarnation: u64,
    /// How many shards there are, without the new one of a split under way.
    pub shards: u32,
    /// The replication factor.
    pub copies: u8,
    /// The version of the cluster: the release whose layouts are written, which every node can read.
    /// Raised by [`Finalize`], never lowered.
    pub release: u16,
}

/// Founds the cluster: numbers the nodes from 1 and assigns the replicas of every shard, at the newest release that all
/// nodes can read. A repeat changes nothing.
#[data(json)]
pub struct Found {
    /// 1 to [`NAME_BYTES_MAX`] bytes.
    pub name: String,
    /// 1 to [`SHARDS_MAX`].
    pub shards: u32,
    /// 1, 3 or 5.
    pub copies: u8,
    /// 1 to [`FOUNDERS_MAX`] nodes.
    pub nodes: Vec<NodeRecord>,
}

/// Adds a node. A node with a known name and disk keeps its number. A known name on another disk is a new node, and the
/// old one is assigned nothing any more.
#[data]
pub struct Join {
    pub node: NodeRecord,
}

/// Allocates a new generation for a replica that has lost data. No generation is allocated twice, because the replica
/// may also have lost its own member id.
#[data]
pub struct BeginLife {
    /// The number of the Raft group.
    pub group: u32,
    /// The node of the replica.
    pub node: NodeId,
}

/// Changes the replicas of a shard. A node that already has one keeps its member id. So does a node that is still a
/// voter during an earlier change: it must not come back as another member.
#[data]
pub struct Assign {
    pub shard: u32,
    /// The version of the assignment that this one replaces.
    pub after: u64,
    /// 1 to [`COPIES_MAX`] nodes. The first is the preferred leader.
    pub nodes: Vec<NodeId>,
    /// The current voters as the group reports them, while an earlier change is under way.
    pub voters: Vec<RaftMember>,
}

/// Allocates incarnations for senders of commands: numbers that are never reused.
#[data]
pub struct TakeIncarnations {
    /// 1 to [`INCARNATIONS_MAX`].
    pub count: u64,
}

/// Forgets a node that was replaced by another one of the same name, once it has no replicas. Its number is never
/// reused. A repeat has no effect.
#[data]
pub struct Retire {
    pub node: NodeId,
}

/// Raises the version of the cluster, at the end of an upgrade: from now on what is written may be of
/// this release, and no program of an earlier one can read it. A repeat has no effect.
#[data(json)]
pub struct Finalize {
    /// The release.
    pub release: u16,
}

/// Reports that a node has restarted on its existing data folder. A folder that is older than the node's last known
/// start, or a diverged copy, is refused: it lacks what the node has acknowledged since. So is a folder that is newer
/// than the cluster. A repeat has no effect.
#[data]
pub struct Resume {
    pub node: NodeId,
    /// Its recent starts, including this one.
    pub starts: NodeStartHistory,
}

/// Changes a node's share of the shards and blobs.
#[data]
pub struct SetWeight {
    pub node: NodeId,
    /// Up to [`WEIGHT_MAX`].
    pub weight: u32,
}

/// The drain of a node: its data moves away, and it gets none. It keeps its weight for afterwards.
#[data]
#[derive(Copy, Default)]
pub struct NodeDrain {
    /// Whether the node was seen to be empty.
    pub is_complete: bool,
}

/// Begins, completes or ends the drain of a node. It does not begin while another node is being drained of its shards.
/// A completion that arrives after the end is refused.
#[data]
pub struct SetDrain {
    pub node: NodeId,
    /// None ends it.
    pub drain: Option<NodeDrain>,
}

/// Forgets a node that is drained. Its data folder is refused from then on. A repeat has no effect.
#[data]
pub struct RemoveNode {
    pub node: NodeId,
}

/// Pins a shard to a node, which then holds and leads it regardless of its rank, as long as it can.
#[data]
pub struct PinShard {
    pub shard: u32,
    /// None leaves it to the ranking again.
    pub node: Option<NodeId>,
}

/// The blob stores in use, by their ids, since blobs were first moved.
#[data]
#[derive(Copy)]
pub struct BlobStores {
    /// The store that takes new blobs.
    pub current: Id,
    /// The previous store, until all its blobs have moved.
    pub previous: Option<Id>,
}

/// Begins or ends a move of the blobs to another store.
#[data]
pub struct SetBlobStores {
    /// The expected current value.
    pub before: Option<BlobStores>,
    pub after: BlobStores,
}

/// Reads the cluster's state, nodes and assignments.
#[data]
pub struct Describe {}

/// The reply to [`Describe`].
#[data(json)]
pub struct ClusterDescription {
    /// The cluster-wide state.
    pub cluster: ClusterRecord,
    /// At most [`NODES_MAX`], by number.
    pub nodes: Vec<(u32, NodeRecord)>,
    /// At most [`SHARDS_MAX`] and the meta group, by number.
    pub assignments: Vec<(u32, ReplicaAssignment)>,
}

impl RaftMember {
    /// Packs the member id into one number.
    pub fn id(self) -> u64 {
        u64::from(self.node) << 32 | u64::from(self.life)
    }

    /// Unpacks a member from its number.
    pub fn of(id: u64) -> Self {
        let low = |bits: u64| u32::try_from(bits & u64::from(u32::MAX)).expect("masked");
        Self { node: low(id >> 32), life: low(id) }
    }
}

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
    #[json]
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

// Start counts of nodes, kept in their data folders and by the cluster. They reveal an outdated folder
// and a copied one.

/// Most starts that a data folder remembers and reports. Starts unknown to the cluster are rare, because a node that
/// reaches no other waits.
pub const STARTS_KEPT: usize = 64;

/// One start of a node.
#[data(json)]
#[derive(Copy)]
pub struct NodeStart {
    /// Counts the starts of a folder from 1.
    pub number: u64,
    /// Random, so that two copies of a data folder diverge.
    pub mark: u64,
}

/// The last starts of a node.
#[data(json)]
#[derive(Default)]
pub struct NodeStartHistory {
    /// The total number of starts.
    pub count: u64,
    /// The number of the last start that the cluster has confirmed.
    pub heard: u64,
    /// Their marks, the newest last; at most [`STARTS_KEPT`].
    pub marks: Vec<u64>,
}

impl NodeStartHistory {
    /// Records a start, and may drop the oldest mark.
    pub fn add(&mut self, mark: u64) {
        self.count += 1;
        self.marks.push(mark);
        let forgotten = self.marks.len().saturating_sub(STARTS_KEPT);
        self.marks.drain(..forgotten);
    }

    /// Reverts the last start.
    pub fn take_back(&mut self) {
        if self.marks.pop().is_some() {
            self.count = self.count.saturating_sub(1);
        }
    }

    /// Notes that the cluster has confirmed the last start.
    pub fn hear(&mut self) {
        self.heard = self.count;
    }

    /// The last start.
    pub fn newest(&self) -> Option<NodeStart> {
        self.marks.last().map(|mark| NodeStart { number: self.count, mark: *mark })
    }

    /// Whether this history may include a start. An older folder or a diverged copy does not. A start that is too old
    /// to be remembered is accepted.
    pub fn include(&self, known: NodeStart) -> bool {
        let Some(since) = self.count.checked_sub(known.number) else { return false };
        let since = usize::try_from(since).unwrap_or(usize::MAX);
        self.marks.iter().rev().nth(since).is_none_or(|mark| *mark == known.mark)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A folder that has started with these marks.
    fn started(marks: impl IntoIterator<Item = u64>) -> NodeStartHistory {
        let mut starts = NodeStartHistory::default();
        marks.into_iter().for_each(|mark| starts.add(mark));
        starts
    }

    #[test]
    fn a_folder_is_distinguished_from_its_copies() {
        let known = NodeStart { number: 3, mark: 30 };
        let cases = [
            ("it has not started since", vec![10, 20, 30], true),
            ("it has", vec![10, 20, 30, 40, 50], true),
            ("it is older", vec![10, 20], false),
            ("it is new", vec![], false),
            ("it is a copy that went on", vec![10, 20, 31], false),
            ("and went on further", vec![10, 20, 31, 41, 51], false),
        ];
        for (case, marks, expected) in cases {
            assert_eq!(started(marks).include(known), expected, "{case}");
        }
    }

    #[test]
    fn what_is_forgotten_is_believed() {
        let mut starts = started(0..=STARTS_KEPT as u64);
        assert_eq!((starts.count, starts.marks.len()), (STARTS_KEPT as u64 + 1, STARTS_KEPT));
        assert!(starts.include(NodeStart { number: 1, mark: 7 }), "it cannot tell");
        assert!(!starts.include(NodeStart { number: 2, mark: 7 }), "it remembers another mark");
        let newest = starts.newest();
        starts.add(7);
        starts.take_back();
        assert_eq!(starts.newest(), newest);
    }
}

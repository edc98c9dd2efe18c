//! The port to the other nodes, and the placement of blobs on them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::meta::ClusterMetadata;
use cluster::placement::place;
use cluster::slots::ShardId;
use cluster::transport::NodeId;
use entity::Time;
use futures::future::BoxFuture;
use runtime::client::Client;

/// The [service](runtime::rpc) that answers for the copies of a node.
pub const SERVICE: &str = "blobs.copies";

/// The cluster, as one node reaches it. Production: a [`Client`]. Simulation: delay, loss, stale views.
pub trait BlobCluster: Send + Sync {
    /// The node's current view of the membership.
    fn view(&self) -> MembershipView;

    /// The time of day.
    fn now(&self) -> Time;

    /// Whether the disk of the node is nearly full.
    fn is_full(&self) -> bool;

    /// Has any node [answer](crate::replication::ReplicatedBlobStore::answer) a request. It may be lost, and does not arrive twice.
    fn call(&self, node: NodeId, request: Bytes, limit: Duration) -> BoxFuture<'_, Option<Bytes>>;
}

/// One node's view of the membership. Other nodes' views may differ.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct MembershipView {
    pub me: NodeId,
    /// Nodes, zones and weights.
    pub metadata: Arc<ClusterMetadata>,
    /// The nodes that are silent.
    pub down: BTreeSet<NodeId>,
    /// Those of them whose copies are made anew on others.
    pub gone: BTreeSet<NodeId>,
}

impl MembershipView {
    /// The nodes that may have copies and are waited for.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = NodeId> {
        let is_empty =
            |node: &NodeId| self.down.contains(node) && self.metadata.is_evacuated(*node);
        self.metadata
            .nodes
            .keys()
            .copied()
            .filter(move |it| !self.gone.contains(it) && !is_empty(it))
    }

    pub(crate) fn up(&self) -> impl Iterator<Item = NodeId> {
        self.nodes().filter(|it| !self.down.contains(it))
    }

    pub(crate) fn quorum(&self) -> usize {
        quorum(self.metadata.copies())
    }

    /// The nodes that should hold the blobs of a partition.
    pub(crate) fn homes(&self, partition: u16) -> Vec<NodeId> {
        self.placed(partition, &self.gone)
    }

    pub(crate) fn placed(&self, partition: u16, without: &BTreeSet<NodeId>) -> Vec<NodeId> {
        place(ShardId(partition.into()), &self.metadata.candidates(without), self.metadata.copies())
    }

    /// All nodes in the order in which a reader tries them: itself, the homes in its zone, the other homes, the rest.
    pub(crate) fn sources(&self, partition: u16) -> Vec<NodeId> {
        let zone = |node: &NodeId| self.metadata.nodes.get(node).map(|it| &it.zone);
        let (homes, mut nodes) = (self.homes(partition), self.nodes().collect::<Vec<_>>());
        nodes.sort_by_key(|it| {
            let rank = homes.iter().position(|home| home == it);
            (*it != self.me, rank.is_none(), zone(it) != zone(&self.me), rank)
        });
        nodes
    }

    pub(crate) fn takes_copies(&self) -> bool {
        self.metadata.weight(self.me) > 0
    }

    /// Whether blobs belong to the same nodes as in another view, and the same nodes are up.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        self.metadata.candidates(&self.gone) == other.metadata.candidates(&other.gone)
            && self.metadata.copies() == other.metadata.copies()
            && self.up().eq(other.up())
    }
}

/// How many of the copies of a blob are synced before it counts as written.
pub(crate) fn quorum(copies: usize) -> usize {
    copies / 2 + 1
}

impl BlobCluster for Client {
    fn view(&self) -> MembershipView {
        let (metadata, node) = (self.router().metadata(), self.node());
        let down =
            metadata.nodes.keys().copied().filter(|it| node.silence(*it).is_some()).collect();
        MembershipView { me: self.router().peers().me(), metadata, down, gone: node.gone() }
    }

    fn now(&self) -> Time {
        Self::now(self)
    }

    fn is_full(&self) -> bool {
        self.node().disk().is_full()
    }

    fn call(&self, node: NodeId, request: Bytes, limit: Duration) -> BoxFuture<'_, Option<Bytes>> {
        Box::pin(async move { self.node().rpc().call(node, SERVICE, request, limit).await.ok() })
    }
}

//! Discovery requests to a running node, and the addresses of the nodes that it knows, including those that have moved.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::meta::api::{Join, Resume, ResumeError};
use cluster::meta::backups::RestoreStage;
use cluster::meta::{NodeRecord, NodeStartHistory};
use cluster::transport::NodeId;
use entity::Release;
use futures::future::join_all;
use quic::endpoint::{
    AddressLookup, MembershipCheck, OneOffHandler as Answering, OneOffRequester, Quic,
};
use runtime::meta::{self, MetaError};
use runtime::router::Router;
use tasks::Shared;

use super::presence::{
    BootstrapStage, DiscoveryRequest, DiscoveryResponse, PeerStatus, RestartError, decode, disk_id,
    encode, record,
};
use crate::assembly::FoundingParameters;

/// Handles discovery requests to a node. Clones share state.
#[derive(Clone)]
pub struct JoinHandler(Arc<JoinHandlerState>);

struct JoinHandlerState {
    me: PeerStatus,
    founding: Option<FoundingParameters>,
    /// Set once the node runs.
    router: Shared<Option<Router>>,
    moves: Shared<BTreeMap<NodeId, AddressChange>>,
}

/// A node was found at another address than its record has. The new address applies until the record changes.
struct AddressChange {
    from: Option<String>,
    to: String,
}

impl JoinHandler {
    /// Creates the handler, which at first knows only the founders.
    pub fn new(me: PeerStatus, founding: Option<FoundingParameters>) -> Self {
        Self(Arc::new(JoinHandlerState {
            me,
            founding,
            router: Shared::default(),
            moves: Shared::default(),
        }))
    }

    /// Registers the node once it runs.
    pub fn open(&self, router: Router) {
        self.0.router.with(|it| *it = Some(router));
    }

    /// Addresses of nodes: where they were found, or else those of their records.
    pub fn addresses(&self) -> AddressLookup {
        let join_handler = self.clone();
        Arc::new(move |node| join_handler.address(node))
    }

    pub(super) fn address(&self, node: NodeId) -> Option<String> {
        let recorded = self.recorded_address(node);
        let moved = self.0.moves.with(|moves| {
            moves.retain(|other, it| *other != node || it.from == recorded);
            moves.get(&node).map(|it| it.to.clone())
        });
        moved.or(recorded)
    }

    fn recorded_address(&self, node: NodeId) -> Option<String> {
        self.0.records(node).map(|it| it.address).find(|it| !it.is_empty())
    }

    /// Records the address at which a node has answered.
    fn set_address(&self, node: NodeId, address: &str) {
        if self.address(node).as_deref() != Some(address) {
            tracing::info!(peer = node.0, address, "node found at another address");
        }
        let moved = AddressChange { from: self.recorded_address(node), to: address.to_owned() };
        self.0.moves.with(|it| it.insert(node, moved));
    }

    /// The disk of a node, if this one knows the node.
    pub(super) fn disk(&self, node: NodeId) -> Option<u128> {
        self.0.records(node).next().map(|it| it.disk)
    }

    /// The nodes in the cluster metadata, or the founders while that is empty.
    pub(super) fn nodes(&self) -> Vec<NodeId> {
        let metadata = self.0.router().map_or_default(|it| it.metadata());
        if !metadata.nodes.is_empty() {
            return metadata.nodes.keys().copied().collect();
        }
        let founders = self.0.founding.iter().flat_map(|it| &it.founders);
        founders.zip(1..).map(|(_, number)| NodeId(number)).collect()
    }

    pub fn own_disk(&self) -> u128 {
        disk_id(&self.0.me.disk)
    }

    /// Refuses nodes of other clusters that have this one's name and secret: a node number is bound to one disk for ever.
    ///
    /// An unknown number may have just joined. If it is of another cluster, it has dialed this node for a number and a
    /// disk that it knows, and refuses the connection itself.
    pub fn is_member(&self) -> MembershipCheck {
        let join_handler = self.clone();
        Arc::new(move |node, disk| match disk {
            Some(disk) => join_handler.disk(node).is_none_or(|known| known == disk),
            // Nodes of the previous release name no disk in the handshake.
            None => !join_handler.0.release().is_finalized(),
        })
    }

    /// The handler for discovery requests of peers.
    pub fn answer(&self) -> Answering {
        let inner = Arc::clone(&self.0);
        Arc::new(move |requester, question| {
            let inner = Arc::clone(&inner);
            Box::pin(async move { inner.answer(requester, question).await })
        })
    }
}

impl JoinHandlerState {
    fn router(&self) -> Option<Router> {
        self.router.with(|it| it.clone())
    }

    /// The cluster has at least this release.
    fn release(&self) -> Release {
        let founders = self.founding.iter().flat_map(|it| &it.founders);
        let founded = founders.map(|it| Release(it.release)).min().unwrap_or(Release::OLDEST);
        self.router().map_or(founded, |it| it.metadata().release().max(founded))
    }

    /// The record of a node in the cluster metadata, then the one in the founding parameters.
    fn records(&self, node: NodeId) -> impl Iterator<Item = NodeRecord> {
        let known = self.router().and_then(|it| it.metadata().nodes.get(&node).cloned());
        let founders = self.founding.iter().flat_map(|it| &it.founders);
        let founder = founders.zip(1..).find(|(_, number)| *number == node.0);
        known.into_iter().chain(founder.map(|it| record(it.0)))
    }

    async fn answer(&self, requester: OneOffRequester, question: Bytes) -> Bytes {
        encode(&match decode(&question) {
            Ok(DiscoveryRequest::Who) => DiscoveryResponse::Here(self.presence().into()),
            Ok(DiscoveryRequest::Join(newcomer)) => match self.join(record(&newcomer)).await {
                Ok(number) => DiscoveryResponse::Joined(number.0),
                Err(why) => DiscoveryResponse::Refused(why),
            },
            Ok(DiscoveryRequest::Return(starts)) => {
                DiscoveryResponse::Resume(self.may_return(requester, &starts))
            }
            Ok(DiscoveryRequest::Resume(starts)) => self.resume(requester, starts).await,
            Ok(DiscoveryRequest::Program(catalog)) => {
                match self.router().map(|it| it.metadata()).filter(|it| it.cluster.incarnation > 0)
                {
                    Some(metadata) => {
                        DiscoveryResponse::Program(metadata.check_program(catalog.as_ref()))
                    }
                    None => DiscoveryResponse::Refused("this node is still starting".to_owned()),
                }
            }
            Err(why) => DiscoveryResponse::Refused(why),
        })
    }

    fn presence(&self) -> PeerStatus {
        // No node joins a cluster that is being restored.
        let metadata = self.router().map_or_default(|it| it.metadata());
        let is_founded = metadata.cluster.incarnation > 0 && metadata.restore == RestoreStage::Done;
        let founding = self.founding.clone().filter(|_| !is_founded);
        let stage = founding.map_or(BootstrapStage::Founded, BootstrapStage::Founding);
        PeerStatus { stage, ..self.me.clone() }
    }

    /// The local record may be stale, but a folder that it refuses would also be refused by a newer one.
    fn may_return(
        &self,
        requester: OneOffRequester,
        starts: &NodeStartHistory,
    ) -> Result<(), RestartError> {
        let known = self.router().and_then(|it| it.metadata().starts.get(&requester.node).copied());
        if known.is_some_and(|it| !starts.include(it)) {
            return Err(RestartError::Refused(ResumeError::Outlived));
        }
        // The process whose start the cluster has accepted is the node, even before it has learnt that.
        let is_accepted = starts.heard < starts.count && known == starts.newest();
        requester
            .double
            .filter(|_| !is_accepted)
            .map_or(Ok(()), |it| Err(RestartError::Doubled(it.to_string())))
    }

    /// The meta group makes the final decision.
    async fn resume(
        &self,
        requester: OneOffRequester,
        starts: NodeStartHistory,
    ) -> DiscoveryResponse {
        if let Err(error) = self.may_return(requester, &starts) {
            return DiscoveryResponse::Resume(Err(error));
        }
        let Some(router) = self.router() else {
            return DiscoveryResponse::Refused("this node is still starting".to_owned());
        };
        let resume = Resume { node: requester.node, starts };
        match meta::once(&router, "resume", &resume).await {
            Ok(()) => DiscoveryResponse::Resume(Ok(())),
            Err(MetaError::Refused(refusal)) if refusal.is_final() => {
                DiscoveryResponse::Resume(Err(RestartError::Refused(refusal)))
            }
            Err(error) => DiscoveryResponse::Refused(error.to_string()),
        }
    }

    async fn join(&self, mut node: NodeRecord) -> Result<NodeId, String> {
        let router = self.router().ok_or("this node is still starting")?;
        // A node that was down does not know the weight that an operator has given it meanwhile.
        let cluster = router.metadata();
        let known = cluster.nodes.values().find(|it| it.name == node.name && it.disk == node.disk);
        node.weight = known.map_or(node.weight, |it| it.weight);
        let joined = meta::once(&router, "join", &Join { node }).await;
        joined.map_err(|error| error.to_string())
    }
}

// Search for nodes that have moved: if one does not answer at its recorded address, it may be among the `peers`.
//
// A node records its new address in the meta group, but that needs a quorum, which has to find each other first.

/// Pause before each search. The first one leaves time to reach the nodes that have not moved.
const PAUSE: Duration = Duration::from_secs(2);

/// Timeout for the answer of a peer.
const ANSWER_MAX: Duration = Duration::from_secs(2);

/// Most searches for this node itself. Behind NAT it may not reach itself at any address.
const OWN_SEARCHES_MAX: u32 = 10;

/// Searches in which this node has to be missing at its recorded address before it takes another one.
const OWN_MISSES_MIN: u32 = 2;

/// Keeps searching for the nodes that do not answer. If `finds_itself`, it also searches for this node's entry in `peers`.
pub(super) async fn locate(
    router: &Router,
    quic: &Quic,
    join_handler: &JoinHandler,
    peers: &[String],
    finds_itself: bool,
) -> Infallible {
    let me = router.peers().me();
    let mut own_searches_left = if finds_itself { OWN_SEARCHES_MAX } else { 0 };
    loop {
        router.peers().context().sleep(PAUSE).await;
        let is_settled = |it: &NodeId| {
            if *it == me { own_searches_left == 0 } else { router.is_reachable(*it) }
        };
        let (settled, missing): (Vec<_>, Vec<_>) =
            join_handler.nodes().into_iter().partition(is_settled);
        if missing.is_empty() {
            continue;
        }

        let taken: BTreeSet<_> = settled
            .iter()
            .filter(|it| **it != me)
            .filter_map(|it| join_handler.address(*it))
            .collect();
        let recorded = missing.iter().filter_map(|it| join_handler.recorded_address(*it));
        let addresses: BTreeSet<_> = recorded.chain(peers.iter().cloned()).collect();
        let answers = join_all(addresses.difference(&taken).map(|it| identify(quic, it))).await;
        for node in missing {
            let found = answers.iter().flatten().filter(|it| it.node == node);
            let found = found.filter(|it| join_handler.disk(node) == Some(it.disk));
            // The recorded address stays while the node answers there.
            let recorded = join_handler.recorded_address(node);
            let found = found.min_by_key(|it| Some(it.address) != recorded.as_deref());
            let may_move = node != me || own_searches_left + OWN_MISSES_MIN <= OWN_SEARCHES_MAX;
            let found = found.filter(|it| may_move || Some(it.address) == recorded.as_deref());
            if let Some(found) = found {
                join_handler.set_address(node, found.address);
            }
            if node == me {
                own_searches_left = if found.is_some() { 0 } else { own_searches_left - 1 };
            }
        }
    }
}

/// The node that answers at an address.
struct DiscoveredNode<'a> {
    address: &'a str,
    node: NodeId,
    disk: u128,
}

async fn identify<'a>(quic: &Quic, address: &'a str) -> Option<DiscoveredNode<'a>> {
    let (node, answer) =
        quic.ask(address, encode(&DiscoveryRequest::Who), ANSWER_MAX).await.ok()?;
    let Ok(DiscoveryResponse::Here(presence)) = decode(&answer) else { return None };
    Some(DiscoveredNode { address, node, disk: disk_id(&presence.disk) })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn founder(disk: u128, release: u16) -> PeerStatus {
        PeerStatus {
            name: format!("n{disk}"),
            disk: format!("{disk:032x}"),
            zone: String::new(),
            weight: 100,
            peers: Vec::new(),
            shards: 1,
            copies: 3,
            release,
            foundationdb: None,
            is_founded_safe: false,
            stage: BootstrapStage::Empty,
        }
    }

    #[test]
    fn a_member_has_the_disk_of_its_number() {
        // The release of the second founder, the peer and its disk, and the verdict.
        let cases = [
            (5, 2, Some(20), true),
            (5, 2, Some(99), false),
            (4, 2, Some(99), false),
            (5, 3, Some(99), true),
            (4, 2, None, true),
            (5, 2, None, false),
        ];
        for (release, node, disk, expected) in cases {
            let founders = vec![founder(10, 5).at("a"), founder(20, release).at("b")];
            let founding = FoundingParameters { shards: 1, copies: 3, founders, restore: None };
            let is_member = JoinHandler::new(founder(10, 5), Some(founding)).is_member();
            assert_eq!(is_member(NodeId(node), disk), expected, "{release} {node} {disk:?}");
        }
    }
}

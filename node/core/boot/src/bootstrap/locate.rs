//! Search for nodes that have moved: if one does not answer at its recorded address, it may be among the `peers`.
//!
//! A node records its new address in the meta group, but that needs a quorum, which has to find each other first.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;

use cluster::transport::NodeId;
use futures::future::join_all;
use quic::endpoint::Quic;
use runtime::router::Router;

use super::presence::{DiscoveryRequest, DiscoveryResponse, decode, disk_id, encode};
use super::reception::JoinHandler;

/// Pause before each search. The first one leaves time to reach the nodes that have not moved.
const PAUSE: Duration = Duration::from_secs(2);

/// Timeout for the answer of a peer.
const ANSWER_MAX: Duration = Duration::from_secs(2);

/// Most searches for this node itself. Behind NAT it may not reach itself at any address.
const OWN_SEARCHES_MAX: u32 = 10;

/// Searches in which this node has to be missing at its recorded address before it takes another one.
const OWN_MISSES_MIN: u32 = 2;

/// Keeps looking for the nodes that do not answer. If `finds_itself`, it also looks for this node's entry in `peers`.
pub(super) async fn locate(
    router: &Router,
    quic: &Quic,
    reception: &JoinHandler,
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
            reception.nodes().into_iter().partition(is_settled);
        if missing.is_empty() {
            continue;
        }

        let taken: BTreeSet<_> = settled
            .iter()
            .filter(|it| **it != me)
            .filter_map(|it| reception.address(*it))
            .collect();
        let recorded = missing.iter().filter_map(|it| reception.recorded_address(*it));
        let addresses: BTreeSet<_> = recorded.chain(peers.iter().cloned()).collect();
        let answers = join_all(addresses.difference(&taken).map(|it| identify(quic, it))).await;
        for node in missing {
            let found = answers.iter().flatten().filter(|it| it.node == node);
            let found = found.filter(|it| reception.disk(node) == Some(it.disk));
            // The recorded address stays while the node answers there.
            let recorded = reception.recorded_address(node);
            let found = found.min_by_key(|it| Some(it.address) != recorded.as_deref());
            let may_move = node != me || own_searches_left + OWN_MISSES_MIN <= OWN_SEARCHES_MAX;
            let found = found.filter(|it| may_move || Some(it.address) == recorded.as_deref());
            if let Some(found) = found {
                reception.set_address(node, found.address);
            }
            if node == me {
                own_searches_left = if found.is_some() { 0 } else { own_searches_left - 1 };
            }
        }
    }
}

/// The node that answers at an address.
struct FoundNode<'a> {
    address: &'a str,
    node: NodeId,
    disk: u128,
}

async fn identify<'a>(quic: &Quic, address: &'a str) -> Option<FoundNode<'a>> {
    let (node, answer) =
        quic.ask(address, encode(&DiscoveryRequest::Who), ANSWER_MAX).await.ok()?;
    let Ok(DiscoveryResponse::Here(presence)) = decode(&answer) else { return None };
    Some(FoundNode { address, node, disk: disk_id(&presence.disk) })
}

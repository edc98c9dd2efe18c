//! Registration of this node and its address in the meta group.

use std::future::pending;
use std::path::PathBuf;
use std::time::Duration;

use cluster::meta::NodeRecord;
use cluster::meta::api::{Found, Join, JoinError, Resume};
use cluster::meta::application::RegisterProgram;
use cluster::meta::backups::{RestoreStage, SetRestore};
use cluster::transport::NodeId;
use entity::Refusal;
use entity::application::ApplicationCatalog;
use quic::endpoint::Quic;
use runtime::meta::{self, MetaError};
use runtime::router::Router;

use super::join_handler::{JoinHandler, locate};
use super::presence::{
    DiscoveryResponse, RestartError, join_through, record, refusal_by_peers, watch_old_peers,
};
use crate::assembly::{DataDirIdentity, FoundingNode};

/// Retry interval for requests to the meta group.
const PAUSE: Duration = Duration::from_millis(500);

/// Poll interval for checking the cluster's record of this node: its address and its identity.
const PERIOD: Duration = Duration::from_secs(5);

/// State of the task that registers a node in the meta group.
pub struct NodeRegistration {
    pub number: NodeId,
    /// Its member record. An empty address keeps the previous one, unless the node is now only at one of `peers`.
    pub me: FoundingNode,
    /// The setting `peers`.
    pub peers: Vec<String>,
    pub join_handler: JoinHandler,
    pub cluster: String,
    /// Its data folder, with the stamp.
    pub folder: (PathBuf, DataDirIdentity),
    pub quic: Quic,
    pub catalog: Option<ApplicationCatalog>,
}

/// Founds the cluster with the other founders, if there is none yet; then keeps this node's record up to
/// date. Ends with the reason when the cluster rejects the node.
pub async fn announce(router: Router, mut registration: NodeRegistration) -> String {
    let (quic, stamp, number) =
        (registration.quic.clone(), registration.folder.1.clone(), registration.number);
    let (catalog, join_handler, peers) = (
        registration.catalog.clone(),
        registration.join_handler.clone(),
        registration.peers.clone(),
    );
    let finds_itself = registration.me.address.is_empty() && !peers.is_empty();
    let addresses = || [peer_addresses(&router, &join_handler, number), peers.clone()].concat();
    tokio::select! {
        biased;
        why = incompatible(&router, catalog.as_ref()) => why,
        error = watch_old_peers(&router, &quic, addresses) => error.to_string(),
        why = register_program(&router, number, catalog.as_ref()) => why,
        refusal = keep_record(&router, &mut registration) => refusal,
        Some(refusal) = check_start(&router, &quic, &join_handler, &stamp, number) => {
            refused(&mut registration, refusal).to_string()
        }
        never = locate(&router, &quic, &join_handler, &peers, finds_itself) => match never {},
    }
}

/// Polls the peers until the cluster has accepted this start. A copy may never get the cluster metadata, so the
/// founders are polled too.
async fn check_start(
    router: &Router,
    quic: &Quic,
    join_handler: &JoinHandler,
    stamp: &DataDirIdentity,
    number: NodeId,
) -> Option<RestartError> {
    let (context, start) = (router.peers().context(), stamp.starts.newest()?);
    // Jitter, so that of two copies that start together one has exited before the other polls.
    let period = PERIOD + PERIOD * u32::from(start.mark.to_le_bytes()[0]) / 256;
    let mut was_refused = false;
    context.sleep(period).await;
    loop {
        if router.metadata().starts.get(&number) == Some(&start) {
            return None;
        }
        let mut peers = peer_addresses(router, join_handler, number);
        if peers.is_empty() {
            peers.extend(
                stamp.founding.iter().flat_map(|it| &it.founders).map(|it| it.address.clone()),
            );
        }
        // Peers that have stalled answer both copies at once, so only a second refusal counts.
        match refusal_by_peers(quic, stamp, &peers).await {
            refusal @ Some(_) if was_refused => return refusal,
            refusal => was_refused |= refusal.is_some(),
        }
        context.sleep(period / 3).await;
    }
}

/// Ends when the cluster has data that this program cannot serve. The node may have been down when that changed.
async fn incompatible(router: &Router, catalog: Option<&ApplicationCatalog>) -> String {
    let mut metadata_updates = router.metadata_updates();
    loop {
        if let Err(why) = router.metadata().check_program(catalog) {
            return why;
        }
        if metadata_updates.changed().await.is_err() {
            return pending().await;
        }
    }
}

/// Records the program of this node. It never ends: the cause of a refusal reaches [`incompatible`] with the cluster
/// metadata.
async fn register_program(
    router: &Router,
    node: NodeId,
    catalog: Option<&ApplicationCatalog>,
) -> String {
    if let Some(catalog) = catalog.cloned() {
        let register = RegisterProgram { node, catalog };
        while let Err(error) = meta::once(router, "program", &register).await {
            tracing::info!(%error, "registering this node's program failed; retrying");
            router.peers().context().sleep(PAUSE).await;
        }
    }
    pending().await
}

async fn keep_record(router: &Router, registration: &mut NodeRegistration) -> String {
    found(router, registration).await;
    loop {
        // This comes first: peers do not answer a node whose address they do not know.
        if let Err(refusal) = register(router, registration).await {
            return refusal;
        }
        if let Err(error) = resume(router, registration).await {
            return error.to_string();
        }
        router.peers().context().sleep(PERIOD).await;
    }
}

/// Updates the cluster's record of this node, if it differs. Fails with the reason if the cluster rejects the node.
async fn register(router: &Router, registration: &mut NodeRegistration) -> Result<(), String> {
    let Some(node) = changed(router, registration) else { return Ok(()) };
    let stamp = &registration.folder.1;
    let me = FoundingNode {
        weight: node.weight,
        address: node.address.clone(),
        ..registration.me.clone()
    };
    let peers = peer_addresses(router, &registration.join_handler, registration.number);
    // Until its start is accepted this may be an outdated copy, which must not replace the real node's address.
    let is_accepted =
        router.metadata().starts.get(&registration.number).copied() == stamp.starts.newest();
    if is_accepted || peers.is_empty() {
        match meta::once(router, "join", &Join { node }).await {
            Ok(_) => return Ok(()),
            Err(MetaError::Refused(it @ JoinError::TooOld)) => return Err(it.problem().detail),
            Err(error) => tracing::warn!(%error, "announcing this node's address failed; retrying"),
        }
    }
    // A peer forwards this refusal as text.
    let too_old = MetaError::Refused(JoinError::TooOld).to_string();
    for peer in &peers {
        match join_through(&registration.quic, stamp, &me, peer).await {
            Some(DiscoveryResponse::Joined(_)) => break,
            Some(DiscoveryResponse::Resume(Err(refusal @ RestartError::Refused(_)))) => {
                return Err(refused(registration, refusal).to_string());
            }
            Some(DiscoveryResponse::Refused(why)) if why == too_old => {
                return Err(JoinError::TooOld.problem().detail);
            }
            answer => tracing::warn!(peer, ?answer, "the peer did not register this node"),
        }
    }
    Ok(())
}

/// Waits until the cluster exists, and founds it if this node is a founder.
async fn found(router: &Router, registration: &NodeRegistration) {
    let found = registration.folder.1.founding.as_ref().map(|it| {
        let nodes = it.founders.iter().map(record).collect();
        Found { name: registration.cluster.clone(), shards: it.shards, copies: it.copies, nodes }
    });
    let restore = registration.folder.1.founding.as_ref().and_then(|it| it.restore.as_ref());
    let attempt = async |found: &Found| {
        if let Some(catalog) = registration.catalog.clone() {
            let register = RegisterProgram { node: registration.number, catalog };
            meta::once(router, "program", &register).await.map_err(|error| error.to_string())?;
        }
        if let Some(it) = restore {
            let begin = SetRestore { incarnation: it.incarnation, stage: RestoreStage::Rows };
            meta::once(router, "restore", &begin).await.map_err(|error| error.to_string())?;
        }
        meta::once(router, "found", found).await.map_err(|error| error.to_string())
    };
    while router.metadata().cluster.incarnation == 0 {
        if let Some(found) = &found
            && let Err(error) = attempt(found).await
        {
            tracing::info!(%error, "founding the cluster failed; retrying");
        }
        router.peers().context().sleep(PAUSE).await;
    }
}

/// Reports this start to the cluster, unless it is acknowledged already. Refuses if the node has started
/// somewhere else since.
async fn resume(router: &Router, registration: &mut NodeRegistration) -> Result<(), RestartError> {
    let (number, (folder, stamp)) = (registration.number, &mut registration.folder);
    let known = router.metadata().starts.get(&number).copied();
    if known == stamp.starts.newest() {
        if stamp.starts.heard < stamp.starts.count
            && let Err(error) = stamp.acknowledge_start(folder)
        {
            tracing::warn!(%error, "writing the start count to the data folder failed");
        }
        return Ok(());
    }
    let resume = Resume { node: number, starts: stamp.starts.clone() };
    let refusal = match meta::once(router, "resume", &resume).await {
        Ok(()) => None,
        Err(MetaError::Refused(refusal)) if refusal.is_final() => {
            Some(RestartError::Refused(refusal))
        }
        Err(error) => {
            tracing::warn!(%error, "announcing this node's start failed; retrying");
            let peers = peer_addresses(router, &registration.join_handler, number);
            // Two running copies may both see a duplicate at this moment, and one of them has to stay.
            refusal_by_peers(&registration.quic, stamp, &peers)
                .await
                .filter(|it| matches!(it, RestartError::Refused(_)))
        }
    };
    refusal.map_or(Ok(()), |it| Err(refused(registration, it)))
}

/// Removes a refused start from the data folder. That of a duplicate process stays, since the cluster may yet accept
/// it.
fn refused(registration: &mut NodeRegistration, refusal: RestartError) -> RestartError {
    let (folder, stamp) = &mut registration.folder;
    if matches!(refusal, RestartError::Refused(_))
        && let Err(error) = stamp.undo_start(folder)
    {
        tracing::warn!(%error, "removing a start that did not count failed");
    }
    refusal
}

fn peer_addresses(router: &Router, join_handler: &JoinHandler, number: NodeId) -> Vec<String> {
    let cluster = router.metadata();
    cluster
        .nodes
        .keys()
        .filter(|it| **it != number)
        .filter_map(|it| join_handler.address(*it))
        .collect()
}

/// The new record of this node, if it differs from the cluster's. Its share of the shards is kept: only
/// operators change that.
fn changed(router: &Router, registration: &NodeRegistration) -> Option<NodeRecord> {
    let (cluster, number, me) = (router.metadata(), registration.number, &registration.me);
    let Some(known) = cluster.nodes.get(&number) else {
        // If no such node is listed, the local metadata does not show this node's join yet.
        if cluster.nodes.iter().any(|(other, it)| *other > number && it.name == me.name) {
            tracing::error!(
                number = number.0,
                "this node was replaced by another one of the same name: start it with another \
                 name and an empty folder"
            );
        }
        return None;
    };
    let mut wanted = NodeRecord { weight: known.weight, ..record(me) };
    if wanted.address.is_empty() {
        wanted.address = registration.join_handler.address(number).unwrap_or_default();
    }
    (wanted != *known).then_some(wanted)
}

//! Peer discovery: polls the peers until the node can found or join a cluster.

use std::io;
use std::net::UdpSocket;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::meta::api::FOUNDERS_MAX;
use cluster::transport::NodeId;
use entity::application::ApplicationCatalog;
use entity::{Problem, Release};
use futures::future::join_all;
use quic::endpoint::{Quic, QuicSetup, system_socket};
use quic::identity::{ClusterAuthority, IdentityError, UNASSIGNED};
use quic::limits::CERTIFICATE_TTL;
use tasks::{ClockDrift, NodeContext};
use tokio::runtime::Builder;
use tokio::time::timeout;

use super::presence::{
    BootstrapStage, DiscoveryRequest, DiscoveryResponse, PeerStatus, RestartError, check_old_peers,
    check_restart, decode, disk_id, encode,
};
use crate::assembly::{
    DataDirError, DataDirIdentity, FoundingNode, FoundingParameters, renew_certificates,
};
use crate::world;

/// Timeout for a peer's answer.
const ANSWER_MAX: Duration = Duration::from_secs(3);

/// Timeout for a request to join.
const JOIN_MAX: Duration = Duration::from_secs(15);

/// Poll interval of peer discovery.
const PAUSE: Duration = Duration::from_millis(300);

/// Timeout for notifying the peers that this node leaves discovery.
const FAREWELL_MAX: Duration = Duration::from_millis(50);

/// Interval at which an unchanged reason for waiting is reported again.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);

pub struct DiscoveryConfig<'a> {
    pub folder: &'a Path,
    /// The folder's stamp. The node's number and the founders are added to it.
    pub stamp: &'a mut DataDirIdentity,
    /// The identity of this node.
    pub me: PeerStatus,
    pub catalog: Option<&'a ApplicationCatalog>,
    /// Its advertised address. If empty, the address of the peer that turns out to be this node is used.
    pub advertise: &'a str,
    pub authority: &'a ClusterAuthority,
    /// The socket that the node listens on.
    pub socket: UdpSocket,
    /// Progress callback: gets the reason for waiting whenever it changes.
    pub waits: &'a dyn Fn(&str),
    /// Set if the cluster is to be restored: the first peer calls it to add the backup to its founding parameters.
    pub restore: Option<PrepareRestore<'a>>,
}

/// Adds a backup to the founding parameters, or says why it cannot be restored.
pub type PrepareRestore<'a> = &'a dyn Fn(&mut FoundingParameters) -> Result<(), Problem>;

/// Why founding or joining a cluster failed.
#[derive(Debug, thiserror::Error)]
pub enum DiscoveryError {
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The secret is invalid.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error("connections to other nodes cannot be set up: {0}")]
    Quic(#[from] quic::endpoint::QuicStartError),
    #[error(transparent)]
    Stamp(#[from] DataDirError),
    /// The restart check has refused the data folder.
    #[error(transparent)]
    Return(#[from] RestartError),
    /// The program cannot serve the data of the cluster that it would join.
    #[error("{0}")]
    Program(String),
    /// The backup cannot be restored.
    #[error("{}: {}", .0.class.code, .0.detail)]
    Restore(Problem),
    /// The restore targets a cluster that exists already, or is being founded without a restore.
    #[error(
        "restore_cluster_exists: {0}. A restore founds a new cluster: stop all nodes, and start all with empty data \
         folders and --restore. To go on with this cluster, leave --restore out. Move the old folders aside, \
         and do not empty them: they may hold local backups. See docs/disasters.md."
    )]
    ClusterExists(String),
    /// The node was started for a restore, and then without one: it would found an empty cluster.
    #[error(
        "restore_not_begun: the last start of this node was with --restore, and has not founded the cluster. Start it \
         with --restore again, or empty its data folder to do without."
    )]
    RestoreNotBegun,
    /// The setting names another ledger than the cluster was founded with.
    #[error(
        "ledger_changed: this cluster was founded with another `ledger`. Set that again. To change it, restore a \
         backup into a new cluster."
    )]
    LedgerChanged,
}

/// The number of a node, the founding parameters if it is a founder, and the cluster-wide fields.
type DiscoveryOutcome = (u32, Option<FoundingParameters>, ClusterFacts);

/// Cluster-wide fields of [`DataDirIdentity`].
struct ClusterFacts {
    foundationdb: Option<String>,
    is_founded_safe: bool,
}

/// Runs peer discovery until this node has a number. A folder that has one already needs no peer, but peers
/// that answer may know that the folder is outdated.
///
/// # Errors
///
/// [`DiscoveryError`]. Waiting is no error: it is reported, and discovery continues.
pub fn discover(config: DiscoveryConfig<'_>) -> Result<NodeId, DiscoveryError> {
    let DiscoveryConfig {
        folder,
        stamp,
        me,
        catalog,
        advertise,
        authority,
        socket,
        waits,
        restore,
    } = config;
    let (node, here) =
        (stamp.number.map_or(UNASSIGNED, NodeId), DiscoveryResponse::Here(me.clone().into()));
    let endpoint =
        DiscoveryEndpoint { authority, node, disk: disk_id(&me.disk), socket, here: encode(&here) };
    if let Some(number) = stamp.number {
        if stamp.foundationdb.is_some() != me.foundationdb.is_some() {
            return Err(DiscoveryError::LedgerChanged);
        }
        if let Err(error) = stamp.start(folder, world::chance()) {
            // Only a warning: on a full disk, only a running node can free space.
            tracing::warn!(%error, "writing the start count to the data folder failed");
        }
        if let Err(error) = endpoint.open(async |quic, _| check_restart(quic, stamp, &me).await)? {
            // Refused starts must not displace the marks by which the cluster recognises the folder.
            stamp.undo_start(folder)?;
            return Err(error.into());
        }
        return Ok(NodeId(number));
    }
    match (restore.is_some(), stamp.awaits_restore) {
        (true, false) => stamp.await_restore(folder, true)?,
        (false, true) => return Err(DiscoveryError::RestoreNotBegun),
        (true, true) | (false, false) => {}
    }
    let discover = async |quic: &Quic, context: &NodeContext| {
        let join = restore.is_none().then_some(advertise);
        poll_peers(quic, context, &me, catalog, join, waits).await
    };
    let decided = endpoint.open(discover)?.and_then(|(number, mut founding, facts)| {
        if let (Some(prepare), Some(founding @ FoundingParameters { restore: None, .. })) =
            (restore, &mut founding)
        {
            if number != 1 {
                let why = "the first peer was started without --restore";
                return Err(DiscoveryError::ClusterExists(why.to_owned()));
            }
            prepare(founding).map_err(DiscoveryError::Restore)?;
        }
        Ok((number, founding, facts))
    });
    if matches!(decided, Err(DiscoveryError::ClusterExists(_))) {
        stamp.await_restore(folder, false)?;
    }
    let (number, founding, facts) = decided?;
    (stamp.foundationdb, stamp.is_founded_safe) = (facts.foundationdb, facts.is_founded_safe);
    stamp.settle(folder, number, founding)?;
    stamp.start(folder, world::chance())?;
    Ok(NodeId(number))
}

/// The transport before the node runs: it queries peers, and answers with this node's status.
struct DiscoveryEndpoint<'a> {
    authority: &'a ClusterAuthority,
    node: NodeId,
    disk: u128,
    socket: UdpSocket,
    here: Bytes,
}

impl DiscoveryEndpoint<'_> {
    /// Opens the transport for the duration of `ask`.
    fn open<T>(self, ask: impl AsyncFnOnce(&Quic, &NodeContext) -> T) -> Result<T, DiscoveryError> {
        let (Self { authority, node, disk, socket, here }, issued_at) = (self, world::wall());
        let identity = authority.issue(node, issued_at)?;
        let runtime = Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(async {
            let context = NodeContext::new(world::chance(), ClockDrift::default());
            let setup = QuicSetup {
                context: context.clone(),
                identity,
                disk,
                // Discovery accepts no peer as a member, and drops all messages.
                is_member: Arc::new(|_, _| true),
                socket: system_socket(socket)?,
                addresses: Arc::new(|_| None),
                deliver: Arc::new(|_, _| ()),
                answer: Arc::new(move |_, question| {
                    let here = here.clone();
                    Box::pin(async move { answer(&question, here) })
                }),
            };
            let quic = Quic::start(setup)?;
            let renewal =
                renew_certificates(authority, node, CERTIFICATE_TTL, issued_at, &quic, &context);
            let met = tokio::select! {
                biased;
                met = ask(&quic, &context) => met,
                never = renewal => match never {},
            };
            // A peer that has missed the close by then learns of it from the next endpoint on this socket.
            timeout(FAREWELL_MAX, quic.close()).await.ok();
            context.end();
            Ok(met)
        })
    }
}

fn answer(question: &[u8], here: Bytes) -> Bytes {
    match decode(question) {
        Ok(DiscoveryRequest::Who) => here,
        Ok(
            DiscoveryRequest::Join(_)
            | DiscoveryRequest::Return(_)
            | DiscoveryRequest::Resume(_)
            | DiscoveryRequest::Program(_),
        ) => encode(&DiscoveryResponse::Refused("this node is still starting".to_owned())),
        Err(why) => encode(&DiscoveryResponse::Refused(why)),
    }
}

/// Without `advertise` the node may only found a cluster, and joins none.
async fn poll_peers(
    quic: &Quic,
    context: &NodeContext,
    me: &PeerStatus,
    catalog: Option<&ApplicationCatalog>,
    advertise: Option<&str>,
    waits: &dyn Fn(&str),
) -> Result<DiscoveryOutcome, DiscoveryError> {
    let (mut reported, mut at) = (String::new(), context.now());
    loop {
        let responses = join_all(me.peers.iter().map(|peer| who(quic, peer))).await;
        check_old_peers(responses.iter().flat_map(|it| &it.1), Release::OLDEST)?;
        let why = match decide(me, &responses) {
            BootstrapDecision::Begin { number, founding } => {
                // The first founder's disk id is random, so no other cluster has it.
                let foundationdb =
                    me.foundationdb.as_ref().map(|_| founding.founders[0].disk.clone());
                let facts = ClusterFacts { foundationdb, is_founded_safe: true };
                return Ok((number, Some(founding), facts));
            }
            BootstrapDecision::Join(address) => {
                let exists = || {
                    DiscoveryError::ClusterExists(format!(
                        "the node at {address} belongs to a cluster"
                    ))
                };
                let advertise = advertise.ok_or_else(exists)?;
                let joined = match check_program(quic, &address, catalog).await? {
                    Ok(()) => join(quic, &address, me, advertise, &responses).await,
                    Err(why) => Err(why),
                };
                match joined {
                    Ok(number) => {
                        let host = responses
                            .iter()
                            .find(|it| it.0 == address)
                            .and_then(|it| it.1.as_ref().ok());
                        let facts = ClusterFacts {
                            foundationdb: host.and_then(|it| it.foundationdb.clone()),
                            is_founded_safe: host.is_some_and(|it| it.is_founded_safe),
                        };
                        return Ok((number, None, facts));
                    }
                    Err(why) => format!("the node at {address} refuses this node: {why}"),
                }
            }
            BootstrapDecision::Wait(why) => why,
        };
        if why != reported || context.now() - at >= REPORT_INTERVAL {
            waits(&why);
            (reported, at) = (why, context.now());
        }
        context.sleep(PAUSE).await;
    }
}

async fn who(quic: &Quic, address: &str) -> PeerResponse {
    let asked = quic.ask(address, encode(&DiscoveryRequest::Who), ANSWER_MAX).await;
    let responses = asked.and_then(|(_, answer)| match decode(&answer)? {
        DiscoveryResponse::Here(presence) => Ok(*presence),
        DiscoveryResponse::Joined(_)
        | DiscoveryResponse::Refused(_)
        | DiscoveryResponse::Resume(_)
        | DiscoveryResponse::Program(_) => Err("no valid identity in the answer".to_owned()),
    });
    (address.to_owned(), responses)
}

/// Has a peer check this program, so that a wrong one never becomes a member. The inner error is retryable.
async fn check_program(
    quic: &Quic,
    address: &str,
    catalog: Option<&ApplicationCatalog>,
) -> Result<Result<(), String>, DiscoveryError> {
    let asked =
        quic.ask(address, encode(&DiscoveryRequest::Program(catalog.cloned())), ANSWER_MAX).await;
    match asked.and_then(|(_, answer)| decode::<DiscoveryResponse>(&answer)) {
        Ok(DiscoveryResponse::Program(verdict)) => verdict.map(Ok).map_err(DiscoveryError::Program),
        Ok(_) if catalog.is_none() => Ok(Ok(())),
        Ok(_) => Ok(Err("it is still starting".to_owned())),
        Err(why) => Ok(Err(why)),
    }
}

/// Sends a join request to a node of the cluster. This node's address is the advertised one, or else the one at which
/// it answered itself.
async fn join(
    quic: &Quic,
    address: &str,
    me: &PeerStatus,
    advertise: &str,
    responses: &[PeerResponse],
) -> Result<u32, String> {
    let is_me = |(_, it): &&PeerResponse| it.as_ref().is_ok_and(|it| it.disk == me.disk);
    let own = responses.iter().find(is_me).map(|(address, _)| &address[..]);
    let advertised = Some(advertise).filter(|it| !it.is_empty());
    let own = advertised
        .or(own)
        .ok_or("none of --peers is this node: say where it is with --advertise")?;
    let question = encode(&DiscoveryRequest::Join(me.at(own)));
    let (_, answer) = quic.ask(address, question, JOIN_MAX).await?;
    match decode(&answer)? {
        DiscoveryResponse::Joined(number) => Ok(number),
        DiscoveryResponse::Refused(why) => Err(why),
        DiscoveryResponse::Here(_)
        | DiscoveryResponse::Resume(_)
        | DiscoveryResponse::Program(_) => Err("unexpected answer".to_owned()),
    }
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum BootstrapDecision {
    /// Take part in founding the cluster, as this number.
    Begin { number: u32, founding: FoundingParameters },
    /// Join the cluster through the node at this address.
    Join(String),
    /// Retry, for this reason.
    Wait(String),
}

/// A peer's address, and its answer.
pub(super) type PeerResponse = (String, Result<PeerStatus, String>);

/// Decides the next step. Only the first peer founds a cluster, and only when all peers answer, are empty, and have the
/// same list of peers: otherwise two clusters could form, each valid on its own.
pub fn decide(me: &PeerStatus, responses: &[PeerResponse]) -> BootstrapDecision {
    let there = || responses.iter().filter_map(|(address, it)| Some((address, it.as_ref().ok()?)));
    if let Some((address, _)) = there().find(|(_, it)| it.name == me.name && it.disk != me.disk) {
        return BootstrapDecision::Wait(format!(
            "the node at {address} is called {} too: give one of them another name with --name",
            me.name
        ));
    }
    if let Some((address, _)) =
        there().find(|(_, it)| it.foundationdb.is_some() != me.foundationdb.is_some())
    {
        return BootstrapDecision::Wait(format!(
            "the node at {address} has another `ledger`: all need the same"
        ));
    }
    if let Some((address, _)) = there().find(|(_, it)| it.stage == BootstrapStage::Founded) {
        return BootstrapDecision::Join(address.clone());
    }
    let founding = there().find_map(|(address, it)| match &it.stage {
        BootstrapStage::Founding(founding) => Some((address, founding)),
        BootstrapStage::Empty | BootstrapStage::Founded => None,
    });
    if let Some((address, founding)) = founding {
        return match place(&founding.founders, me) {
            Some(number) => begin(me, number, founding.clone()),
            None => BootstrapDecision::Wait(format!(
                "the node at {address} founds a cluster that does not include this node"
            )),
        };
    }
    found(me, responses)
}

/// This node's number among the founders.
fn place(founders: &[FoundingNode], me: &PeerStatus) -> Option<u32> {
    let at = founders.iter().position(|it| it.name == me.name && it.disk == me.disk)?;
    u32::try_from(at + 1).ok()
}

/// Founds a cluster, if this node is the first peer and all peers have answered.
fn found(me: &PeerStatus, responses: &[PeerResponse]) -> BootstrapDecision {
    let absent =
        |(address, it): &PeerResponse| it.as_ref().err().map(|why| format!("{address}: {why}"));
    let absent: Vec<_> = responses.iter().filter_map(absent).collect();
    if !absent.is_empty() {
        return BootstrapDecision::Wait(format!(
            "not all peers are reachable: {}",
            absent.join("; ")
        ));
    }
    let is_me = |(_, it): &PeerResponse| it.as_ref().is_ok_and(|it| it.disk == me.disk);
    let Some(own) = responses.iter().position(is_me) else {
        return BootstrapDecision::Wait(
            "none of --peers is this node, and there is no cluster yet".to_owned(),
        );
    };
    let there = || responses.iter().filter_map(|(address, it)| Some((address, it.as_ref().ok()?)));
    if let Some((address, other)) = there().find(|(_, it)| it.peers != me.peers) {
        return BootstrapDecision::Wait(format!(
            "the node at {address} was started with other peers, {}: all need the same, in the same \
             order",
            other.peers.join(",")
        ));
    }
    if own > 0 {
        return BootstrapDecision::Wait(format!(
            "waiting for the node at {} to found the cluster",
            responses[0].0
        ));
    }
    let mut founders: Vec<FoundingNode> = Vec::new();
    for (address, it) in there() {
        if let Some(same) = founders.iter().find(|known| known.disk == it.disk) {
            return BootstrapDecision::Wait(format!(
                "{} and {address} are the same node",
                same.address
            ));
        }
        if founders.iter().any(|known| known.name == it.name) {
            return BootstrapDecision::Wait(format!(
                "two nodes are called {}: see --name",
                it.name
            ));
        }
        founders.push(it.at(address));
    }
    // The remaining peers join after the founding.
    founders.truncate(FOUNDERS_MAX);
    let founding =
        FoundingParameters { shards: me.shards, copies: me.copies, founders, restore: None };
    begin(me, 1, founding)
}

/// Takes part in a founding, unless its founders have different releases: they would not agree on the defaults.
fn begin(me: &PeerStatus, number: u32, founding: FoundingParameters) -> BootstrapDecision {
    if let Some(other) = founding.founders.iter().find(|it| it.release != me.release) {
        return BootstrapDecision::Wait(format!(
            "the founder at {} has release {}, and this node {}: start all founders with the same \
             version and empty data folders",
            other.address, other.release, me.release
        ));
    }
    BootstrapDecision::Begin { number, founding }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str) -> PeerStatus {
        PeerStatus {
            name: name.to_owned(),
            disk: format!("disk of {name}"),
            zone: String::new(),
            weight: 100,
            peers: ["a", "b", "c"].map(str::to_owned).to_vec(),
            shards: 8,
            release: 1,
            copies: 3,
            foundationdb: None,
            is_founded_safe: false,
            stage: BootstrapStage::Empty,
        }
    }

    fn responses(nodes: [Option<PeerStatus>; 3]) -> Vec<PeerResponse> {
        let absent = || "no answer".to_owned();
        let names = ["a", "b", "c"].map(str::to_owned);
        names.into_iter().zip(nodes.map(|it| it.ok_or_else(absent))).collect()
    }

    fn all() -> [Option<PeerStatus>; 3] {
        ["a", "b", "c"].map(|it| Some(node(it)))
    }

    fn founding() -> FoundingParameters {
        let founders = ["a", "b", "c"].map(|it| node(it).at(it)).to_vec();
        FoundingParameters { shards: 8, copies: 3, founders, restore: None }
    }

    fn wait(decision: BootstrapDecision) -> String {
        match decision {
            BootstrapDecision::Wait(why) => why,
            other @ (BootstrapDecision::Begin { .. } | BootstrapDecision::Join(_)) => {
                panic!("it does not wait: {other:?}")
            }
        }
    }

    #[test]
    fn the_first_founds_when_all_are_there_and_empty() {
        let begin = BootstrapDecision::Begin { number: 1, founding: founding() };
        assert_eq!(decide(&node("a"), &responses(all())), begin);
        let why = wait(decide(&node("b"), &responses(all())));
        assert_eq!(why, "waiting for the node at a to found the cluster");
    }

    #[test]
    fn the_first_five_of_more_peers_are_the_founders() {
        let responses = ["a", "b", "c", "d", "e", "f"].map(|it| (it.to_owned(), Ok(node(it))));
        let founders = ["a", "b", "c", "d", "e"].map(|it| node(it).at(it)).to_vec();
        let founding = FoundingParameters { founders, ..founding() };
        assert_eq!(
            decide(&node("a"), &responses),
            BootstrapDecision::Begin { number: 1, founding }
        );
    }

    #[test]
    fn no_cluster_is_founded_while_a_peer_is_missing() {
        let [a, b, _] = all();
        let why = wait(decide(&node("a"), &responses([a, b, None])));
        assert_eq!(why, "not all peers are reachable: c: no answer");
        let why = wait(decide(&node("x"), &responses(all())));
        assert!(why.contains("none of --peers is this node"), "{why}");
    }

    #[test]
    fn peers_join_the_founder_that_listed_them() {
        let first = PeerStatus { stage: BootstrapStage::Founding(founding()), ..node("a") };
        let [_, b, _] = all();
        let heard = responses([Some(first), b, None]);
        assert_eq!(
            decide(&node("b"), &heard),
            BootstrapDecision::Begin { number: 2, founding: founding() }
        );
        let wiped = PeerStatus { disk: "another".to_owned(), ..node("c") };
        assert!(wait(decide(&wiped, &heard)).contains("does not include this node"));
    }

    #[test]
    fn founders_of_different_releases_wait() {
        let [a, b, _] = all();
        let newer = PeerStatus { release: 2, ..node("c") };
        let why = wait(decide(&node("a"), &responses([a, b.clone(), Some(newer.clone())])));
        assert!(why.starts_with("the founder at c has release 2, and this node 1"), "{why}");

        let first = PeerStatus { stage: BootstrapStage::Founding(founding()), ..node("a") };
        let why = wait(decide(&newer, &responses([Some(first), b, None])));
        assert!(why.starts_with("the founder at a has release 1, and this node 2"), "{why}");
    }

    #[test]
    fn a_cluster_that_there_is_is_joined() {
        let [a, b, _] = all();
        let founded = PeerStatus { stage: BootstrapStage::Founded, ..node("c") };
        let heard = responses([a, b, Some(founded)]);
        assert_eq!(decide(&node("a"), &heard), BootstrapDecision::Join("c".to_owned()));
        let twin = PeerStatus { disk: "another".to_owned(), ..node("c") };
        assert!(wait(decide(&twin, &heard)).contains("give one of them another name"));
    }

    #[test]
    fn what_cannot_be_right_waits() {
        let twin = PeerStatus { disk: "another".to_owned(), ..node("a") };
        let [a, b, c] = all();
        let why = wait(decide(&node("a"), &responses([a.clone(), Some(twin), c.clone()])));
        assert!(why.contains("give one of them another name"), "{why}");
        let other = PeerStatus { peers: vec!["b".to_owned()], ..node("c") };
        let why = wait(decide(&node("a"), &responses([a.clone(), b.clone(), Some(other)])));
        assert!(why.contains("started with other peers"), "{why}");
        let other = PeerStatus {
            foundationdb: Some("id".to_owned()),
            stage: BootstrapStage::Founded,
            ..node("c")
        };
        assert!(
            wait(decide(&node("a"), &responses([a.clone(), b, Some(other)])))
                .contains("another `ledger`")
        );
        let why = wait(decide(&node("a"), &responses([a.clone(), a, c])));
        assert_eq!(why, "a and b are the same node");
    }
}

//! Peer discovery: asks the peers until the node can found or join a cluster.

use std::io;
use std::net::UdpSocket;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::transport::NodeId;
use entity::application::Catalog;
use entity::{Problem, Release};
use futures::future::join_all;
use quic::endpoint::{Quic, QuicSetup, system_socket};
use quic::identity::{Authority, IdentityError, UNASSIGNED};
use quic::limits::CERTIFICATE_TTL;
use tasks::{ClockDrift, NodeContext};
use tokio::runtime::Builder;
use tokio::time::timeout;

use super::decide::{BootstrapDecision, PeerResponse, decide};
use super::old_peers;
use super::presence::{DiscoveryRequest, DiscoveryResponse, PeerStatus, decode, disk_id, encode};
use super::returning::{ReturnError, come_back};
use crate::assembly::{DataDirIdentity, FoundingParameters, StampError, renew_certificates};
use crate::world;

/// Timeout for a peer's answer.
const ANSWER_MAX: Duration = Duration::from_secs(3);

/// Timeout for a request to join.
const JOIN_MAX: Duration = Duration::from_secs(15);

/// Poll interval of peer discovery.
const PAUSE: Duration = Duration::from_millis(300);

/// How long others may take to hear that this node begins.
const FAREWELL_MAX: Duration = Duration::from_millis(50);

/// Interval at which an unchanged reason for waiting is reported again.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);

/// Inputs of peer discovery.
pub struct DiscoveryConfig<'a> {
    /// Its data folder.
    pub folder: &'a Path,
    /// The folder's stamp. The node's number and the founders are added to it.
    pub stamp: &'a mut DataDirIdentity,
    /// The identity of this node.
    pub me: PeerStatus,
    /// The catalog of its program.
    pub catalog: Option<&'a Catalog>,
    /// Its advertised address. If empty, the address of the peer that turns out to be this node is used.
    pub advertise: &'a str,
    /// The certificate authority of the cluster.
    pub authority: &'a Authority,
    /// The socket that the node listens on.
    pub socket: UdpSocket,
    /// Notified of what the node waits for, whenever that changes.
    pub waits: &'a dyn Fn(&str),
    /// Set if the cluster is to be restored: the first peer calls it to add the backup to its founding.
    pub restore: Option<PrepareRestore<'a>>,
}

/// Adds a backup to a founding, or says why it cannot be restored.
pub type PrepareRestore<'a> = &'a dyn Fn(&mut FoundingParameters) -> Result<(), Problem>;

/// Why founding or joining a cluster failed.
#[derive(Debug, thiserror::Error)]
pub enum MeetingError {
    /// A system call failed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The secret is invalid.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The transport does not open.
    #[error("connections to other nodes cannot be set up: {0}")]
    Quic(#[from] quic::endpoint::StartError),
    /// The data folder cannot be written.
    #[error(transparent)]
    Stamp(#[from] StampError),
    /// The restart check has refused the data folder.
    #[error(transparent)]
    Return(#[from] ReturnError),
    /// The program cannot serve the data of the cluster that it would join.
    #[error("{0}")]
    Program(String),
    /// The backup cannot be restored.
    #[error("{}: {}", .0.class.code, .0.detail)]
    Restore(Problem),
    /// A restore would meet a cluster that exists, or is founded without one.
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

/// The number of a node, the founding if it takes part in one, and what it has learnt of the cluster.
type DiscoveryOutcome = (u32, Option<FoundingParameters>, ClusterFacts);

/// What all nodes of a cluster have in their stamps.
struct ClusterFacts {
    foundationdb: Option<String>,
    is_founded_safe: bool,
}

/// Runs peer discovery until this node has a number. A folder that has one already needs no peer, but peers
/// that answer may know that the folder is outdated.
///
/// # Errors
///
/// [`MeetingError`]. Waiting is no error: it is reported, and goes on.
pub fn meet(meeting: DiscoveryConfig<'_>) -> Result<NodeId, MeetingError> {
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
    } = meeting;
    let (node, here) =
        (stamp.number.map_or(UNASSIGNED, NodeId), DiscoveryResponse::Here(me.clone().into()));
    let way =
        DiscoveryEndpoint { authority, node, disk: disk_id(&me.disk), socket, here: encode(&here) };
    if let Some(number) = stamp.number {
        if stamp.foundationdb.is_some() != me.foundationdb.is_some() {
            return Err(MeetingError::LedgerChanged);
        }
        if let Err(error) = stamp.start(folder, world::chance()) {
            // Where the disk is full, room can only be made by a node that runs.
            tracing::warn!(%error, "writing the start count to the data folder failed");
        }
        if let Err(error) = way.open(async |quic, _| come_back(quic, stamp, &me).await)? {
            // Refused starts must not displace the marks by which the cluster recognises the folder.
            stamp.take_start_back(folder)?;
            return Err(error.into());
        }
        return Ok(NodeId(number));
    }
    match (restore.is_some(), stamp.awaits_restore) {
        (true, false) => stamp.await_restore(folder, true)?,
        (false, true) => return Err(MeetingError::RestoreNotBegun),
        (true, true) | (false, false) => {}
    }
    let meet = async |quic: &Quic, context: &NodeContext| {
        let join = restore.is_none().then_some(advertise);
        ask_until_clear(quic, context, &me, catalog, join, waits).await
    };
    let decided = way.open(meet)?.and_then(|(number, mut founding, facts)| {
        if let (Some(prepare), Some(founding @ FoundingParameters { restore: None, .. })) =
            (restore, &mut founding)
        {
            if number != 1 {
                let why = "the first peer was started without --restore";
                return Err(MeetingError::ClusterExists(why.to_owned()));
            }
            prepare(founding).map_err(MeetingError::Restore)?;
        }
        Ok((number, founding, facts))
    });
    if matches!(decided, Err(MeetingError::ClusterExists(_))) {
        stamp.await_restore(folder, false)?;
    }
    let (number, founding, facts) = decided?;
    (stamp.foundationdb, stamp.is_founded_safe) = (facts.foundationdb, facts.is_founded_safe);
    stamp.settle(folder, number, founding)?;
    stamp.start(folder, world::chance())?;
    Ok(NodeId(number))
}

/// The transport before the node runs: it asks peers, and answers with this node's presence.
struct DiscoveryEndpoint<'a> {
    authority: &'a Authority,
    node: NodeId,
    disk: u128,
    socket: UdpSocket,
    here: Bytes,
}

impl DiscoveryEndpoint<'_> {
    /// Opens the transport for the duration of some questions.
    fn open<T>(self, ask: impl AsyncFnOnce(&Quic, &NodeContext) -> T) -> Result<T, MeetingError> {
        let (Self { authority, node, disk, socket, here }, issued_at) = (self, world::wall());
        let identity = authority.issue(node, issued_at)?;
        let runtime = Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(async {
            let context = NodeContext::new(world::chance(), ClockDrift::default());
            let setup = QuicSetup {
                context: context.clone(),
                identity,
                disk,
                // It drops all messages.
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
            // A peer that has not heard the farewell by then learns it from the node that is here next.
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
async fn ask_until_clear(
    quic: &Quic,
    context: &NodeContext,
    me: &PeerStatus,
    catalog: Option<&Catalog>,
    advertise: Option<&str>,
    waits: &dyn Fn(&str),
) -> Result<DiscoveryOutcome, MeetingError> {
    let (mut reported, mut at) = (String::new(), context.now());
    loop {
        let said = join_all(me.peers.iter().map(|peer| who(quic, peer))).await;
        old_peers::check(said.iter().flat_map(|it| &it.1), Release::OLDEST)?;
        let why = match decide(me, &said) {
            BootstrapDecision::Begin { number, founding } => {
                // Random, and no other founding has it.
                let foundationdb =
                    me.foundationdb.as_ref().map(|_| founding.founders[0].disk.clone());
                let facts = ClusterFacts { foundationdb, is_founded_safe: true };
                return Ok((number, Some(founding), facts));
            }
            BootstrapDecision::Join(address) => {
                let exists = || {
                    MeetingError::ClusterExists(format!(
                        "the node at {address} belongs to a cluster"
                    ))
                };
                let advertise = advertise.ok_or_else(exists)?;
                let joined = match check_program(quic, &address, catalog).await? {
                    Ok(()) => join(quic, &address, me, advertise, &said).await,
                    Err(why) => Err(why),
                };
                match joined {
                    Ok(number) => {
                        let host = said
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
    let said = asked.and_then(|(_, answer)| match decode(&answer)? {
        DiscoveryResponse::Here(presence) => Ok(*presence),
        DiscoveryResponse::Joined(_)
        | DiscoveryResponse::Refused(_)
        | DiscoveryResponse::Resume(_)
        | DiscoveryResponse::Program(_) => Err("no valid identity in the answer".to_owned()),
    });
    (address.to_owned(), said)
}

/// Has a peer check this program, so that a wrong one never becomes a member. The inner error is a reason to ask again.
async fn check_program(
    quic: &Quic,
    address: &str,
    catalog: Option<&Catalog>,
) -> Result<Result<(), String>, MeetingError> {
    let asked =
        quic.ask(address, encode(&DiscoveryRequest::Program(catalog.cloned())), ANSWER_MAX).await;
    match asked.and_then(|(_, answer)| decode::<DiscoveryResponse>(&answer)) {
        Ok(DiscoveryResponse::Program(verdict)) => verdict.map(Ok).map_err(MeetingError::Program),
        Ok(_) if catalog.is_none() => Ok(Ok(())),
        Ok(_) => Ok(Err("it is still starting".to_owned())),
        Err(why) => Ok(Err(why)),
    }
}

/// Asks a node of the cluster to let this one join. This node's address is the advertised one, or else the
/// one at which it answered itself.
async fn join(
    quic: &Quic,
    address: &str,
    me: &PeerStatus,
    advertise: &str,
    said: &[PeerResponse],
) -> Result<u32, String> {
    let is_me = |(_, it): &&PeerResponse| it.as_ref().is_ok_and(|it| it.disk == me.disk);
    let own = said.iter().find(is_me).map(|(address, _)| &address[..]);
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

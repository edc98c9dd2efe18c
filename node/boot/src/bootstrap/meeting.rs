//! Peer discovery: asks the peers until the node can found or join a cluster.

use std::io;
use std::net::UdpSocket;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::transport::NodeId;
use futures::future::join_all;
use quic::endpoint::{Quic, Setup, system_socket};
use quic::identity::{Authority, Identity, IdentityError, UNASSIGNED};
use tasks::{Drift, NodeContext};
use tokio::runtime::Builder;
use tokio::time::timeout;

use super::decide::{Decision, Said, decide};
use super::presence::{Answer, Presence, Question, decode, encode};
use super::returning::{ReturnError, come_back};
use crate::assembly::{Founding, Stamp, StampError};
use crate::world;

/// How long a peer may take to answer.
const ANSWER_MAX: Duration = Duration::from_secs(3);

/// How long a node that is let in may have to wait for the answer.
const JOIN_MAX: Duration = Duration::from_secs(15);

/// Between two rounds of questions.
const PAUSE: Duration = Duration::from_millis(300);

/// How long others may take to hear that this node begins.
const FAREWELL_MAX: Duration = Duration::from_millis(50);

/// How often what a node waits for is said again although nothing has changed.
const SAY_AGAIN: Duration = Duration::from_secs(10);

/// What a node has when it meets the others.
pub struct Meeting<'a> {
    /// Its data folder.
    pub folder: &'a Path,
    /// What the folder says. Its number and those that found are added.
    pub stamp: &'a mut Stamp,
    /// Who this node is.
    pub me: Presence,
    /// Where others find it, if it was told; otherwise at the peer that turns out to be it.
    pub advertise: &'a str,
    /// Who vouches for nodes.
    pub authority: &'a Authority,
    /// Where others find it.
    pub socket: UdpSocket,
    /// Told what the node waits for, whenever that changes.
    pub waits: &'a dyn Fn(&str),
}

/// Why a node does not come to be a part of a cluster.
#[derive(Debug, thiserror::Error)]
pub enum MeetingError {
    /// The system refuses something.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The secret is none.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The way to the others does not open.
    #[error("connections to other nodes cannot be set up: {0}")]
    Quic(#[from] quic::endpoint::StartError),
    /// The data folder cannot be written.
    #[error(transparent)]
    Stamp(#[from] StampError),
    /// The node does not go on with its folder.
    #[error(transparent)]
    Return(#[from] ReturnError),
}

/// Meets the peers, until this node has a number. A folder that has one already needs no peer, but those that
/// are there may know that it is not the one that the node had.
///
/// # Errors
///
/// [`MeetingError`]. Waiting is none: it is said, and goes on.
pub fn meet(meeting: Meeting<'_>) -> Result<NodeId, MeetingError> {
    let Meeting { folder, stamp, me, advertise, authority, socket, waits } = meeting;
    let identity = authority.issue(stamp.number.map_or(UNASSIGNED, NodeId), world::wall())?;
    let way = DiscoveryEndpoint { identity, socket, here: encode(&Answer::Here(me.clone())) };
    if let Some(number) = stamp.number {
        if let Err(error) = stamp.start(folder, world::chance()) {
            // Where the disk is full, room can only be made by a node that runs.
            tracing::warn!(%error, "writing the start count to the data folder failed");
        }
        if let Err(error) = way.open(async |quic, _| come_back(quic, stamp, &me).await)? {
            // However often it is tried, the folder must not forget what it is told by.
            stamp.take_start_back(folder)?;
            return Err(error.into());
        }
        return Ok(NodeId(number));
    }
    let meet = async |quic: &Quic, context: &NodeContext| {
        ask_until_clear(quic, context, &me, advertise, waits).await
    };
    let (number, founding) = way.open(meet)?;
    stamp.settle(folder, number, founding)?;
    stamp.start(folder, world::chance())?;
    Ok(NodeId(number))
}

/// The way to the others before the node runs: it asks, and says who it is.
struct DiscoveryEndpoint {
    identity: Identity,
    socket: UdpSocket,
    here: Bytes,
}

impl DiscoveryEndpoint {
    /// Opens it for as long as something is asked.
    fn open<T>(self, ask: impl AsyncFnOnce(&Quic, &NodeContext) -> T) -> Result<T, MeetingError> {
        let Self { identity, socket, here } = self;
        let runtime = Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(async {
            let context = NodeContext::new(world::chance(), Drift::default());
            let setup = Setup {
                context: context.clone(),
                identity,
                socket: system_socket(socket)?,
                addresses: Arc::new(|_| None),
                deliver: Arc::new(|_, _| ()),
                answer: Arc::new(move |_, question| {
                    let here = here.clone();
                    Box::pin(async move { answer(&question, here) })
                }),
            };
            let quic = Quic::start(setup)?;
            let met = ask(&quic, &context).await;
            // A peer that has not heard the farewell by then learns it from the node that is here next.
            timeout(FAREWELL_MAX, quic.close()).await.ok();
            context.end();
            Ok(met)
        })
    }
}

fn answer(question: &[u8], here: Bytes) -> Bytes {
    match decode(question) {
        Ok(Question::Who) => here,
        Ok(Question::Join(_) | Question::Return(_) | Question::Resume(_)) => {
            encode(&Answer::Refused("this node is still starting".to_owned()))
        }
        Err(why) => encode(&Answer::Refused(why)),
    }
}

async fn ask_until_clear(
    quic: &Quic,
    context: &NodeContext,
    me: &Presence,
    advertise: &str,
    waits: &dyn Fn(&str),
) -> (u32, Option<Founding>) {
    let (mut told, mut at) = (String::new(), context.now());
    loop {
        let said = join_all(me.peers.iter().map(|peer| who(quic, peer))).await;
        let why = match decide(me, &said) {
            Decision::Begin { number, founding } => return (number, Some(founding)),
            Decision::Join(address) => match join(quic, &address, me, advertise, &said).await {
                Ok(number) => return (number, None),
                Err(why) => format!("the node at {address} refuses this node: {why}"),
            },
            Decision::Wait(why) => why,
        };
        if why != told || context.now() - at >= SAY_AGAIN {
            waits(&why);
            (told, at) = (why, context.now());
        }
        context.sleep(PAUSE).await;
    }
}

async fn who(quic: &Quic, address: &str) -> Said {
    let asked = quic.ask(address, encode(&Question::Who), ANSWER_MAX).await;
    let said = asked.and_then(|(_, answer)| match decode(&answer)? {
        Answer::Here(presence) => Ok(presence),
        Answer::Joined(_) | Answer::Refused(_) | Answer::Resume(_) => {
            Err("no valid identity in the answer".to_owned())
        }
    });
    (address.to_owned(), said)
}

/// Asks a node of the cluster to be let in. Where this node is, its own answer has shown.
async fn join(
    quic: &Quic,
    address: &str,
    me: &Presence,
    advertise: &str,
    said: &[Said],
) -> Result<u32, String> {
    let is_me = |(_, it): &&Said| it.as_ref().is_ok_and(|it| it.disk == me.disk);
    let own = said.iter().find(is_me).map(|(address, _)| &address[..]);
    let told = Some(advertise).filter(|it| !it.is_empty());
    let own =
        told.or(own).ok_or("none of --peers is this node: say where it is with --advertise")?;
    let question = encode(&Question::Join(me.at(own)));
    let (_, answer) = quic.ask(address, question, JOIN_MAX).await?;
    match decode(&answer)? {
        Answer::Joined(number) => Ok(number),
        Answer::Refused(why) => Err(why),
        Answer::Here(_) | Answer::Resume(_) => Err("unexpected answer".to_owned()),
    }
}

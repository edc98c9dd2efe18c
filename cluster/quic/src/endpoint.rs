//! QUIC endpoint of a node: dials and accepts peers, and implements [`Transport`].

use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes};
use cluster::transport::{MESSAGE_BYTES_MAX, MessageClass, NodeId, Transport, TransportLane};
use entity::Backoff;
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use quinn::{
    AsyncUdpSocket, ClientConfig, Connection, ConnectionError, Endpoint, EndpointConfig, Incoming,
    ReadExactError, RecvStream, Runtime, SendStream, TokioRuntime, TransportErrorCode, VarInt,
    WriteError,
};
use quinn_proto::HashedConnectionIdGenerator;
use rustix::net::sockopt;
use tasks::{Moment, NodeContext, Shared};
use tokio::sync::Notify;
use tokio::time::timeout;

use crate::identity::{NodeIdentity, UNASSIGNED, any_name, name, named, proved};
use crate::limits::{
    DATAGRAM_BYTES_MAX, DOUBLE_MAX, HELLO_MAX, IDLE_MAX, KEEP_ALIVE, PAUSE_MAX, PAUSE_MIN,
    QUESTION_BYTES_MAX, QUESTION_MAX, SOCKET_BYTES, STRANGERS_MAX, STRANGERS_TRUSTED,
};
use crate::queue::{QuicFrameDecoder, StreamSendQueue};
use crate::tls::{TlsError, configs};

pub struct QuicSetup {
    pub context: NodeContext,
    pub identity: NodeIdentity,
    /// The random id of this node's disk, which distinguishes it from the node of its number in another cluster.
    pub disk: u128,
    /// Checks the peers that messages are exchanged with.
    pub is_member: MembershipCheck,
    /// The socket that peers connect to.
    pub socket: DatagramSocket,
    /// Looks up the addresses of peers, as `host:port`.
    pub addresses: AddressLookup,
    /// Called with every message and its sender. Must not block.
    pub deliver: MessageCallback,
    /// Handles one-off requests.
    pub answer: OneOffHandler,
}

/// A datagram socket: [`system_socket`], or a simulated one.
pub type DatagramSocket = Arc<dyn AsyncUdpSocket>;

/// Handles a one-off request from any node or program that has the secret.
pub type OneOffHandler =
    Arc<dyn Fn(OneOffRequester, Bytes) -> BoxFuture<'static, Bytes> + Send + Sync>;

/// Sender of a one-off request.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct OneOffRequester {
    /// Node id from its certificate.
    pub node: NodeId,
    /// Address of another live process that claims the same node id.
    pub double: Option<SocketAddr>,
}

/// Looks up the address of a node.
pub type AddressLookup = Arc<dyn Fn(NodeId) -> Option<String> + Send + Sync>;

/// Whether a node on this disk may be a member of the cluster. Programs before release 5 name no disk.
pub type MembershipCheck = Arc<dyn Fn(NodeId, Option<u128>) -> bool + Send + Sync>;

/// Callback for incoming messages.
pub type MessageCallback = Arc<dyn Fn(NodeId, Bytes) + Send + Sync>;

/// A socket of the system, in which [`SOCKET_BYTES`] may wait if the system lets them. Call it inside a
/// tokio runtime.
pub fn system_socket(socket: UdpSocket) -> io::Result<DatagramSocket> {
    sockopt::set_socket_recv_buffer_size(&socket, SOCKET_BYTES)?;
    // Linux reports twice the requested size, and silently caps a request that is too large.
    let bytes = sockopt::socket_recv_buffer_size(&socket)?;
    if bytes < SOCKET_BYTES {
        tracing::warn!(
            bytes,
            "UDP receive buffer too small, datagrams may be dropped: raise net.core.rmem_max"
        );
    }
    TokioRuntime.wrap_udp_socket(socket)
}

/// QUIC transport to the other nodes. Clones share state.
#[derive(Clone)]
pub struct Quic(pub(crate) Arc<QuicInner>);

pub(crate) struct QuicInner {
    pub(crate) context: NodeContext,
    pub(crate) endpoint: Endpoint,
    /// The configuration of outgoing connections.
    pub(crate) client: Shared<ClientConfig>,
    /// The cluster, in the names of nodes.
    pub(crate) label: String,
    /// Whether this is the endpoint of peer discovery, whose node has no id yet.
    pub(crate) is_unassigned: bool,
    pub(crate) disk: u128,
    pub(crate) is_member: MembershipCheck,
    pub(crate) addresses: AddressLookup,
    pub(crate) deliver: MessageCallback,
    pub(crate) answer: OneOffHandler,
    /// Random at each start: a new value shows peers that this node has restarted.
    pub(crate) life: u64,
    /// Connections whose peers have not identified themselves yet.
    pub(crate) strangers: AtomicUsize,
    pub(crate) arrivals: InboundConnections,
    pub(crate) refusals: RefusalLog,
    probes: PortProbes,
    pub(crate) peers: Shared<BTreeMap<NodeId, Arc<PeerSendQueues>>>,
}

/// Why the endpoint cannot start.
#[derive(Debug)]
pub enum QuicStartError {
    Io(io::Error),
    Tls(TlsError),
}

impl Quic {
    /// Starts the endpoint. Call it in a task of the node. After an error nothing is open.
    pub fn start(setup: QuicSetup) -> Result<Self, QuicStartError> {
        let QuicSetup { context, identity, disk, is_member, socket, addresses, deliver, answer } =
            setup;
        let (server, client) = configs(&identity)?;
        let reset = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, &identity.reset);
        let mut config = EndpointConfig::new(Arc::new(reset));
        // Keep the key across restarts, or the endpoint would discard packets of earlier connections without a reset.
        let (key, _) = identity.reset.split_first_chunk().expect("32 bytes");
        let key = u64::from_le_bytes(*key);
        config.cid_generator(move || Box::new(HashedConnectionIdGenerator::from_key(key)));
        let mut seed = [0; 32];
        seed.as_chunks_mut::<8>()
            .0
            .iter_mut()
            .for_each(|it| it.copy_from_slice(&context.seed().to_le_bytes()));
        config.rng_seed(Some(seed));
        config.max_udp_payload_size(DATAGRAM_BYTES_MAX).expect("between 1200 and 65527");
        let runtime = Arc::new(NodeRuntime(context.clone()));
        let endpoint = Endpoint::new_with_abstract_socket(config, Some(server), socket, runtime)?;
        let inner = Arc::new(QuicInner {
            life: context.seed(),
            context: context.clone(),
            endpoint,
            client: Shared::new(client),
            is_unassigned: named(&identity.certificate, &identity.label) == Some(UNASSIGNED),
            label: identity.label,
            disk,
            is_member,
            addresses,
            deliver,
            answer,
            strangers: AtomicUsize::new(0),
            arrivals: InboundConnections::default(),
            refusals: RefusalLog::default(),
            probes: PortProbes::default(),
            peers: Shared::default(),
        });
        context.spawn(accept(Arc::clone(&inner)));
        Ok(Self(inner))
    }

    pub fn address(&self) -> io::Result<SocketAddr> {
        self.0.endpoint.local_addr()
    }

    /// Uses another certificate for new connections. Existing ones stay open. After an error the previous identity
    /// stays.
    pub fn renew(&self, identity: &NodeIdentity) -> Result<(), TlsError> {
        let (server, client) = configs(identity)?;
        self.0.endpoint.set_server_config(Some(server));
        self.0.client.with(|it| *it = client);
        Ok(())
    }

    /// Sends a request to the node at `host:port`, with a timeout. Returns that node's id and its answer.
    ///
    /// # Errors
    ///
    /// The reason why no answer came. The request may have been handled all the same.
    pub async fn ask(
        &self,
        address: &str,
        question: Bytes,
        limit: Duration,
    ) -> Result<(NodeId, Bytes), String> {
        ask(&self.0, address, question, limit).await
    }

    /// Notifies all peers that the node is shutting down, and closes the endpoint.
    pub async fn close(&self) {
        self.0.endpoint.close(CloseReason::GoingDown.code(), CloseReason::GoingDown.reason());
        self.0.endpoint.wait_idle().await;
    }
}

impl Transport for Quic {
    fn send(&self, to: NodeId, lane: TransportLane, message: Bytes) {
        if message.len() > MESSAGE_BYTES_MAX {
            tracing::error!(to = to.0, bytes = message.len(), "message too long; dropped");
            return;
        }
        let (outbox, is_new) = self.0.peers.with(|peers| {
            let is_new = !peers.contains_key(&to);
            (Arc::clone(peers.entry(to).or_default()), is_new)
        });
        outbox.queue(lane.class).push(message);
        if is_new {
            self.0.context.spawn(keep(Arc::clone(&self.0), to, outbox));
        }
    }

    fn is_port_closed(&self, of: NodeId) -> bool {
        let QuicInner { arrivals, probes, context, .. } = &*self.0;
        let Ok(from) = self.address() else { return false };
        arrivals.0.with(|all| {
            let Some(arrival) = all.get_mut(&of).filter(|it| !it.was_refused) else { return false };
            let to = arrival.connection.remote_address();
            arrival.was_refused = probes.is_refused(from.ip(), to, context.now());
            arrival.was_refused
        })
    }
}

/// Runs quinn's tasks as tasks of the node.
#[derive(Debug)]
struct NodeRuntime(NodeContext);

impl Runtime for NodeRuntime {
    fn new_timer(&self, at: std::time::Instant) -> std::pin::Pin<Box<dyn quinn::AsyncTimer>> {
        TokioRuntime.new_timer(at)
    }

    fn spawn(&self, future: std::pin::Pin<Box<dyn Future<Output = ()> + Send>>) {
        drop(self.0.spawn(future));
    }

    fn wrap_udp_socket(&self, socket: UdpSocket) -> io::Result<DatagramSocket> {
        system_socket(socket)
    }

    fn now(&self) -> std::time::Instant {
        TokioRuntime.now()
    }
}

/// The inbound connection of each peer.
#[derive(Default)]
pub(crate) struct InboundConnections(Shared<BTreeMap<NodeId, InboundConnection>>);

struct InboundConnection {
    life: u64,
    connection: Connection,
    /// Whether a probe of its port has been refused. If the connection lives on, that was a NAT or a firewall, which
    /// would refuse every further probe as well.
    was_refused: bool,
}

impl InboundConnections {
    /// Registers a peer's connection, which replaces its older one. Two processes that alternate under one id are
    /// duplicates of a node. Returns whether its start number is new.
    fn arrived(&self, node: NodeId, life: u64, connection: &Connection) -> bool {
        let arrival =
            InboundConnection { life, connection: connection.clone(), was_refused: false };
        let before = self.0.with(|arrivals| arrivals.insert(node, arrival));
        let Some(before) = before else { return true };
        let is_elsewhere = before.connection.remote_address() != connection.remote_address();
        // A killed node restarts at the same address.
        if before.life != life && is_elsewhere && before.connection.close_reason().is_none() {
            tracing::error!(
                peer = node.0,
                one = %before.connection.remote_address(),
                other = %connection.remote_address(),
                "two processes claim to be the same node; using the later connection"
            );
        }
        before.connection.close(CloseReason::Replaced.code(), CloseReason::Replaced.reason());
        before.life != life
    }

    /// Address and start number of a node's open connection, if that has another start number than this one.
    pub(crate) fn other(&self, node: NodeId, life: u64) -> Option<(SocketAddr, u64)> {
        self.0.with(|arrivals| {
            let other = arrivals.get(&node).filter(|it| it.life != life)?;
            let is_there = other.connection.close_reason().is_none();
            is_there.then(|| (other.connection.remote_address(), other.life))
        })
    }

    /// Address of a connected node.
    fn address(&self, node: NodeId) -> Option<String> {
        self.0.with(|arrivals| {
            let connection = &arrivals.get(&node)?.connection;
            let is_there = connection.close_reason().is_none();
            is_there.then(|| connection.remote_address().to_string())
        })
    }
}

impl QuicInner {
    /// A node has connected.
    pub(crate) fn arrived(&self, node: NodeId, life: u64, connection: &Connection) {
        let outbox = || self.peers.with(|peers| peers.get(&node).map(Arc::clone));
        if self.arrivals.arrived(node, life, connection)
            && let Some(outbox) = outbox()
        {
            outbox.begins_anew(life);
        }
    }

    /// Address of a node. A node that has just joined knows no addresses yet, and still has to answer: an
    /// authenticated peer is reached at the address that it connected from.
    pub(crate) fn address(&self, node: NodeId) -> Option<String> {
        (self.addresses)(node).or_else(|| self.arrivals.address(node))
    }
}

/// Log of refused connections, limited to one line per period.
#[derive(Default)]
pub(crate) struct RefusalLog(Shared<RefusalLogState>);

#[derive(Default)]
struct RefusalLogState {
    logged_at: Option<Moment>,
    suppressed: u64,
}

/// Shortest interval between log lines about refusals.
const REFUSALS_PERIOD: Duration = Duration::from_secs(1);

impl RefusalLog {
    pub(crate) fn refused(&self, address: SocketAddr, why: &str, context: &NodeContext) {
        let now = context.now();
        let others = self.0.with(|refused| {
            if refused.logged_at.is_some_and(|logged_at| now - logged_at < REFUSALS_PERIOD) {
                refused.suppressed += 1;
                return None;
            }
            refused.logged_at = Some(now);
            Some(std::mem::take(&mut refused.suppressed))
        });
        if let Some(others) = others {
            tracing::warn!(%address, why, others, "connection refused");
        }
    }
}

impl fmt::Debug for Quic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Quic")
    }
}

impl fmt::Display for QuicStartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Io(error) => error.fmt(f),
            Self::Tls(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for QuicStartError {}

impl From<io::Error> for QuicStartError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

impl From<TlsError> for QuicStartError {
    fn from(error: TlsError) -> Self {
        Self::Tls(error)
    }
}

// Handshake after TLS: protocol versions, purpose of the connection, and the start number of each side.
//
// From version 2 on, the id of its sender's disk follows both messages. A certificate says only which number a node has,
// and every cluster that is founded with the same name and secret has the same numbers. Version 1 ignores the id.

/// The oldest and the newest protocol version of this release.
const VERSIONS: (u16, u16) = (1, 2);

/// The first version with the ids of disks.
const DISKS_SINCE: u16 = 2;

const MAGIC: [u8; 6] = *b"roost\n";

/// Magic, oldest and newest version, start number, purpose.
const HELLO_BYTES: usize = 19;

/// Version, start number.
const WELCOME_BYTES: usize = 10;

/// First message of the dialing side.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct HandshakeRequest {
    /// Oldest and newest version that it supports.
    pub(crate) versions: (u16, u16),
    /// Random for each start of the node.
    pub(crate) life: u64,
    pub(crate) purpose: ConnectionPurpose,
}

/// The accepting side's handshake reply.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
struct HandshakeResponse {
    /// The version that both support from now on.
    version: u16,
    /// As in [`HandshakeRequest`].
    life: u64,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[repr(u8)]
pub(crate) enum ConnectionPurpose {
    /// Messages to a node.
    Messages = 0,
    /// A one-off request to whichever node is at an address.
    Question = 1,
}

/// Why a connection is ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[repr(u32)]
pub(crate) enum CloseReason {
    /// The node shuts down.
    GoingDown = 1,
    /// There is no version that both support.
    Version = 2,
    /// The certificate names no node of this cluster.
    Stranger = 3,
    /// The message is malformed.
    Malformed = 4,
    /// Another connection of the same node has taken its place.
    Replaced = 5,
    /// The peer is not the node that has its number in this cluster.
    Foreign = 6,
}

/// Why the handshake failed.
#[derive(Debug)]
pub(crate) enum HelloError {
    /// The peer sent an unexpected message.
    Malformed,
    /// There is no version that both support.
    Version {
        theirs: (u16, u16),
    },
    /// The peer is not the node that has its number in this cluster.
    Foreign,
    Read(ReadExactError),
    Write(WriteError),
}

impl CloseReason {
    fn code(self) -> VarInt {
        VarInt::from_u32(self as u32)
    }

    pub(crate) fn reason(self) -> &'static [u8] {
        match self {
            Self::GoingDown => b"the node goes down",
            Self::Version => b"no common version: upgrade one release after the other",
            Self::Stranger => b"no node of this cluster",
            Self::Malformed => b"malformed",
            Self::Replaced => b"the same node has connected again",
            Self::Foreign => {
                b"the nodes are of different clusters with one name, or one is too old"
            }
        }
    }
}

impl HandshakeRequest {
    pub(crate) fn encode(self) -> [u8; HELLO_BYTES] {
        let mut bytes = [0; HELLO_BYTES];
        let mut rest = &mut bytes[..];
        rest.put_slice(&MAGIC);
        rest.put_u16_le(self.versions.0);
        rest.put_u16_le(self.versions.1);
        rest.put_u64_le(self.life);
        rest.put_u8(self.purpose as u8);
        bytes
    }

    fn decode(bytes: [u8; HELLO_BYTES]) -> Option<Self> {
        let mut rest = bytes.strip_prefix(&MAGIC)?;
        let versions = (rest.get_u16_le(), rest.get_u16_le());
        let (life, purpose) = (rest.get_u64_le(), rest.get_u8());
        let all = [ConnectionPurpose::Messages, ConnectionPurpose::Question];
        let purpose = all.into_iter().find(|it| *it as u8 == purpose)?;
        Some(Self { versions, life, purpose })
    }

    /// The newest version that both support.
    fn version(self) -> Option<u16> {
        let (oldest, newest) = (self.versions.0.max(VERSIONS.0), self.versions.1.min(VERSIONS.1));
        (oldest <= newest).then_some(newest)
    }
}

impl HandshakeResponse {
    fn encode(self) -> [u8; WELCOME_BYTES] {
        let mut bytes = [0; WELCOME_BYTES];
        let mut rest = &mut bytes[..];
        rest.put_u16_le(self.version);
        rest.put_u64_le(self.life);
        bytes
    }

    fn decode(bytes: [u8; WELCOME_BYTES]) -> Option<Self> {
        let mut rest = &bytes[..];
        let (version, life) = (rest.get_u16_le(), rest.get_u64_le());
        (VERSIONS.0..=VERSIONS.1).contains(&version).then_some(Self { version, life })
    }
}

/// Sends the hello to `peer`, and returns its start number.
pub(crate) async fn say(
    inner: &QuicInner,
    peer: NodeId,
    purpose: ConnectionPurpose,
    send: &mut SendStream,
    receive: &mut RecvStream,
) -> Result<u64, HelloError> {
    let hello = HandshakeRequest { versions: VERSIONS, life: inner.life, purpose };
    send.write_all(&[&hello.encode()[..], &inner.disk.to_le_bytes()].concat()).await?;
    let mut bytes = [0; WELCOME_BYTES];
    receive.read_exact(&mut bytes).await?;
    let welcome = HandshakeResponse::decode(bytes).ok_or(HelloError::Malformed)?;
    check_member(inner, peer, purpose, welcome.version, receive).await?;
    Ok(welcome.life)
}

/// Reads the hello of `peer`, and answers with this node's start number.
pub(crate) async fn hear(
    inner: &QuicInner,
    peer: NodeId,
    send: &mut SendStream,
    receive: &mut RecvStream,
) -> Result<HandshakeRequest, HelloError> {
    let mut bytes = [0; HELLO_BYTES];
    receive.read_exact(&mut bytes).await?;
    let hello = HandshakeRequest::decode(bytes).ok_or(HelloError::Malformed)?;
    let version = hello.version().ok_or(HelloError::Version { theirs: hello.versions })?;
    check_member(inner, peer, hello.purpose, version, receive).await?;
    let mut welcome = HandshakeResponse { version, life: inner.life }.encode().to_vec();
    if version >= DISKS_SINCE {
        welcome.extend(inner.disk.to_le_bytes());
    }
    send.write_all(&welcome).await?;
    Ok(hello)
}

/// Reads the id of the peer's disk. Only members exchange messages. Any node may send one-off requests, and so learns
/// why it is no member.
async fn check_member(
    inner: &QuicInner,
    peer: NodeId,
    purpose: ConnectionPurpose,
    version: u16,
    receive: &mut RecvStream,
) -> Result<(), HelloError> {
    let mut disk = None;
    if version >= DISKS_SINCE {
        receive.read_exact(disk.insert([0; size_of::<u128>()])).await?;
    }
    if purpose == ConnectionPurpose::Messages
        && !(inner.is_member)(peer, disk.map(u128::from_le_bytes))
    {
        return Err(HelloError::Foreign);
    }
    Ok(())
}

impl HelloError {
    /// The reason that is sent to the peer.
    pub(crate) fn close_reason(&self) -> CloseReason {
        match self {
            Self::Version { .. } => CloseReason::Version,
            Self::Foreign => CloseReason::Foreign,
            Self::Malformed | Self::Read(_) | Self::Write(_) => CloseReason::Malformed,
        }
    }
}

impl fmt::Display for HelloError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Malformed => write!(f, "the peer speaks another protocol"),
            Self::Version { theirs } => {
                write!(f, "the peer speaks protocol versions {theirs:?}, this node {VERSIONS:?}")
            }
            Self::Foreign => write!(
                f,
                "the peer belongs to another cluster of this name, or its release is too old for this one"
            ),
            Self::Read(error) => error.fmt(f),
            Self::Write(error) => error.fmt(f),
        }
    }
}

impl From<ReadExactError> for HelloError {
    fn from(error: ReadExactError) -> Self {
        Self::Read(error)
    }
}

impl From<WriteError> for HelloError {
    fn from(error: WriteError) -> Self {
        Self::Write(error)
    }
}

// Outgoing connection to one peer: connects on demand, reconnects with backoff, and writes queued
// messages.

/// Stream priority of keep-alive probes, which must not queue behind messages.
const SIGN_PRIORITY: i32 = 3;

/// Why there is no connection to a peer that is still in peer discovery.
const PEER_STARTING: &str = "the node at this address is starting, and has no id yet";

/// Most attempts for which [`PEER_STARTING`] is expected: some seconds. Founders get their ids one after the other.
const STARTING_ATTEMPTS_MAX: u32 = 10;

/// Head start of each address of a name over the next one, as in RFC 8305.
const ADDRESS_STAGGER: Duration = Duration::from_millis(250);

/// The send queues of a peer, by class.
#[derive(Default)]
pub(crate) struct PeerSendQueues {
    queues: [StreamSendQueue; MessageClass::ALL.len()],
    /// The start number with which the peer last connected.
    life: AtomicU64,
    /// Signals that the peer has restarted.
    anew: Notify,
}

/// Why a connection is not used any more.
enum ConnectionEnd {
    /// The peer has restarted since this connection was made.
    PeerRestarted,
    /// The connection was lost, with the reason.
    Lost(String),
}

impl PeerSendQueues {
    pub(crate) fn queue(&self, class: MessageClass) -> &StreamSendQueue {
        &self.queues[class as usize]
    }

    /// Signals that the peer has restarted, so that the connection to its former process is dropped.
    fn begins_anew(&self, life: u64) {
        self.life.store(life, Ordering::Release);
        self.anew.notify_one();
    }
}

/// Connects whenever there are messages to send, for as long as the node lives.
async fn keep(inner: Arc<QuicInner>, peer: NodeId, outbox: Arc<PeerSendQueues>) {
    let mut attempt = 0;
    loop {
        wait_for_any(&outbox).await;
        let address = inner.address(peer);
        let met = tokio::select! {
            biased;
            // A pending attempt backs off between its packets, whereas a new one gets through at once.
            () = outbox.anew.notified() => {
                attempt = 0;
                continue;
            }
            met = connect_peer(&inner, peer, address.as_deref()) => met,
        };
        let over = match met {
            Ok((connection, life)) => {
                tracing::info!(peer = peer.0, address = %connection.remote_address(), "connected");
                let began = inner.context.now();
                let over = serve(&inner.context, &connection, life, &outbox).await;
                // A connection that ended at once does not reset the back-off.
                if inner.context.now() - began >= PAUSE_MAX {
                    attempt = 0;
                }
                connection.close(CloseReason::GoingDown.code(), CloseReason::GoingDown.reason());
                over
            }
            Err(why) => ConnectionEnd::Lost(why),
        };
        // Messages queued while the peer was unreachable would be stale when it returns.
        let dropped: u64 = MessageClass::ALL.iter().map(|class| outbox.queue(*class).clear()).sum();
        match over {
            ConnectionEnd::PeerRestarted => {
                attempt = 0;
                tracing::info!(peer = peer.0, dropped, "peer has restarted");
            }
            ConnectionEnd::Lost(why) => {
                let pause =
                    Backoff::new(PAUSE_MIN, PAUSE_MAX).jittered(attempt, inner.context.seed());
                attempt += 1;
                if why == PEER_STARTING && attempt <= STARTING_ATTEMPTS_MAX {
                    tracing::info!(peer = peer.0, address, "waiting for peer to start");
                } else {
                    tracing::warn!(
                        peer = peer.0,
                        address,
                        why,
                        dropped,
                        ?pause,
                        attempt,
                        "not connected"
                    );
                }
                tokio::select! {
                    biased;
                    () = outbox.anew.notified() => attempt = 0,
                    () = inner.context.sleep(pause) => {}
                }
            }
        }
    }
}

async fn wait_for_any(outbox: &PeerSendQueues) {
    let [control, usual, bulk] = MessageClass::ALL.map(|class| outbox.queue(class).wait());
    tokio::select! {
        biased;
        () = control => {}
        () = usual => {}
        () = bulk => {}
    }
}

async fn connect_peer(
    inner: &QuicInner,
    peer: NodeId,
    address: Option<&str>,
) -> Result<(Connection, u64), String> {
    let address = address.ok_or("no known address")?;
    dial(inner, address, &name(peer, &inner.label), ConnectionPurpose::Messages).await
}

/// Connects to the node of this name at an address, and sends the hello. Also returns the peer's start number.
pub(crate) async fn dial(
    inner: &QuicInner,
    address: &str,
    name: &str,
    purpose: ConnectionPurpose,
) -> Result<(Connection, u64), String> {
    let mut failure = None;
    let met = async {
        let connection = connect_any(inner, resolve(address).await?, name, &mut failure).await?;
        let peer = proved(connection.peer_identity(), &inner.label);
        let peer = peer.ok_or("the peer is no node of this cluster")?;
        let (mut send, mut receive) =
            connection.open_bi().await.map_err(|error| error.to_string())?;
        match say(inner, peer, purpose, &mut send, &mut receive).await {
            Ok(life) => Ok((connection, life)),
            Err(error) => {
                let why = refusal(&connection).unwrap_or_else(|| error.to_string());
                connection.close(error.close_reason().code(), error.close_reason().reason());
                Err(why)
            }
        }
    };
    let met = timeout(inner.context.true_time(HELLO_MAX), met).await;
    met.map_err(|_late| failure.unwrap_or_else(|| format!("{address} does not answer")))?
}

/// Tries all `addresses` that the socket can reach, and returns the first connection. `failure` has the reason of the last
/// attempt that failed, for a caller that stops waiting for the others.
pub(crate) async fn connect_any(
    inner: &QuicInner,
    addresses: Vec<SocketAddr>,
    name: &str,
    failure: &mut Option<String>,
) -> Result<Connection, String> {
    let local = inner.endpoint.local_addr().map_err(|error| error.to_string())?;
    let attempt = |(address, rank): (&SocketAddr, u32)| {
        let address = *address;
        async move {
            if rank > 0 {
                inner.context.sleep(ADDRESS_STAGGER * rank).await;
            }
            let client = inner.client.with(|it| it.clone());
            let connecting = inner.endpoint.connect_with(client, address, name);
            let connecting = connecting.map_err(|error| error.to_string())?;
            connecting.await.map_err(|error| plain(&error, &inner.label))
        }
    };
    let mut attempts = FuturesUnordered::new();
    attempts
        .extend(addresses.iter().filter(|it| can_reach(local.ip(), it.ip())).zip(0..).map(attempt));
    while let Some(attempt) = attempts.next().await {
        match attempt {
            Ok(connection) => return Ok(connection),
            Err(why) => *failure = Some(why),
        }
    }
    let unreachable =
        || format!("a socket bound to {local} reaches none of {addresses:?}: see `bind`");
    Err(failure.take().unwrap_or_else(unreachable))
}

/// A socket reaches its own address family, and one that is bound to `::` both.
fn can_reach(local: IpAddr, remote: IpAddr) -> bool {
    match local {
        IpAddr::V4(_) => remote.is_ipv4(),
        IpAddr::V6(_) if local.is_unspecified() => true,
        IpAddr::V6(_) => local.to_canonical().is_ipv4() == remote.to_canonical().is_ipv4(),
    }
}

/// Explains a connection error for operators. Each kind of wrong peer has its own TLS alert.
fn plain(error: &ConnectionError, label: &str) -> String {
    let is_alert = |code: TransportErrorCode, alerts: &[u8]| {
        alerts.iter().any(|it| code == TransportErrorCode::crypto(*it))
    };
    let ConnectionError::TransportError(reason) = error else { return error.to_string() };
    let what = match reason.code {
        code if is_alert(code, &[48, 51]) => {
            "the peer has another secret, or belongs to another cluster; after a recovery see docs/disasters.md"
        }
        // rustls lists the names of a certificate only after it has verified the authority's signature.
        code if is_alert(code, &[42]) && reason.reason.contains(&name(UNASSIGNED, label)) => {
            return PEER_STARTING.to_owned();
        }
        code if is_alert(code, &[42]) => "another node answers at this address",
        code if is_alert(code, &[45]) => {
            "the peer's certificate is expired or not valid yet: compare the clocks"
        }
        _ => return error.to_string(),
    };
    format!("{what} ({reason})")
}

/// The reason that the peer gave for closing the connection.
fn refusal(connection: &Connection) -> Option<String> {
    connection.close_reason().map(|reason| reason.to_string())
}

async fn resolve(address: &str) -> Result<Vec<SocketAddr>, String> {
    // Only a name needs a thread for its lookup.
    if let Ok(place) = address.parse() {
        return Ok(vec![place]);
    }
    let found = tokio::net::lookup_host(address).await;
    Ok(found.map_err(|error| format!("{address}: {error}"))?.collect())
}

/// Writes queued messages, each class on its own stream, until a stream fails.
async fn serve(
    context: &NodeContext,
    connection: &Connection,
    life: u64,
    outbox: &PeerSendQueues,
) -> ConnectionEnd {
    let [control, usual, bulk] = MessageClass::ALL.map(|class| write(connection, outbox, class));
    let why = tokio::select! {
        biased;
        () = peer_restarted(outbox, life) => return ConnectionEnd::PeerRestarted,
        why = control => why,
        why = usual => why,
        why = bulk => why,
        why = connection.closed() => why.to_string(),
        () = unheard(context, connection) => "the peer acknowledges no packets".to_owned(),
    };
    ConnectionEnd::Lost(why)
}

/// Waits until no keep-alive probe has been acknowledged for [`IDLE_MAX`]. If only the outbound direction is cut, the
/// peer's packets still arrive until it closes its side, so QUIC's idle timeout would fire much later.
async fn unheard(context: &NodeContext, connection: &Connection) {
    loop {
        context.sleep(KEEP_ALIVE).await;
        if timeout(context.true_time(IDLE_MAX), sign(connection)).await.is_err() {
            return;
        }
    }
}

/// Waits until the peer has connected with another start number. Its new process resets the old connection, but hardly
/// any packets are sent to a peer that has not answered for a while.
async fn peer_restarted(outbox: &PeerSendQueues, life: u64) {
    loop {
        outbox.anew.notified().await;
        if outbox.life.load(Ordering::Acquire) != life {
            return;
        }
    }
}

/// Sends a keep-alive probe, which is an empty stream, and waits until it is acknowledged.
async fn sign(connection: &Connection) -> Option<()> {
    let mut stream = connection.open_uni().await.ok()?;
    stream.set_priority(SIGN_PRIORITY).ok()?;
    stream.finish().ok()?;
    stream.stopped().await.ok().map(drop)
}

async fn write(connection: &Connection, outbox: &PeerSendQueues, class: MessageClass) -> String {
    match write_all(connection, outbox.queue(class), class).await {
        Ok(never) => match never {},
        Err(why) => why,
    }
}

async fn write_all(
    connection: &Connection,
    queue: &StreamSendQueue,
    class: MessageClass,
) -> Result<std::convert::Infallible, String> {
    let describe = |error: ConnectionError| error.to_string();
    // A stream opens with its first message.
    queue.wait().await;
    let mut stream: SendStream = connection.open_uni().await.map_err(describe)?;
    let priority = match class {
        MessageClass::Control => 2,
        MessageClass::Usual => 1,
        MessageClass::Bulk => 0,
    };
    stream.set_priority(priority).map_err(|error| error.to_string())?;
    loop {
        let mut batch = queue.batch().await;
        // No timeout: on a slow link a write waits for all of a higher class. `unheard` notices a dead peer.
        let written = stream.write_all_chunks(&mut batch).await;
        written.map_err(|error: WriteError| error.to_string())?;
    }
}

// Incoming connections: handshake, authentication, and reading of messages.

/// Most bytes taken from a stream at once.
const READ_BYTES: usize = 256 * 1024;

/// Accepts connections for as long as the node lives.
async fn accept(inner: Arc<QuicInner>) {
    while let Some(incoming) = inner.endpoint.accept().await {
        let strangers = inner.strangers.load(Ordering::Relaxed);
        if strangers >= STRANGERS_MAX {
            incoming.refuse();
        } else if strangers >= STRANGERS_TRUSTED && !incoming.remote_address_validated() {
            // Address validation: a peer with a spoofed address never gets the retry packet.
            if let Err(error) = incoming.retry() {
                error.into_incoming().refuse();
            }
        } else {
            let stranger = PendingHandshake::new(&inner);
            let context = inner.context.clone();
            context.spawn(meet(Arc::clone(&inner), incoming, stranger));
        }
    }
}

/// A connection whose peer has not identified itself yet.
struct PendingHandshake(Arc<QuicInner>);

impl PendingHandshake {
    fn new(inner: &Arc<QuicInner>) -> Self {
        inner.strangers.fetch_add(1, Ordering::Relaxed);
        Self(Arc::clone(inner))
    }
}

impl Drop for PendingHandshake {
    fn drop(&mut self) {
        let strangers: &AtomicUsize = &self.0.strangers;
        strangers.fetch_sub(1, Ordering::Relaxed);
    }
}

async fn meet(inner: Arc<QuicInner>, incoming: Incoming, stranger: PendingHandshake) {
    let address = incoming.remote_address();
    let met = timeout(inner.context.true_time(HELLO_MAX), introduce(&inner, incoming)).await;
    drop(stranger);
    match met {
        Ok(Ok((
            connection,
            node,
            HandshakeRequest { purpose: ConnectionPurpose::Question, life, .. },
        ))) => {
            answer(&inner, &connection, node, life).await;
        }
        Ok(Ok((connection, UNASSIGNED, _))) => {
            connection.close(CloseReason::Stranger.code(), CloseReason::Stranger.reason());
            inner.refusals.refused(address, "a node without an id sent messages", &inner.context);
        }
        Ok(Ok((connection, node, HandshakeRequest { life, .. }))) => {
            tracing::info!(peer = node.0, %address, "peer connected");
            inner.arrived(node, life, &connection);
            listen(&inner, &connection, node).await;
        }
        // A founder that has its id expects this node to have one too, and tries again.
        Ok(Err(why)) if inner.is_unassigned && why.contains(&name(UNASSIGNED, &inner.label)) => {
            tracing::debug!(%address, "peer connected before this node has an id");
        }
        Ok(Err(why)) => inner.refusals.refused(address, &why, &inner.context),
        Err(_late) => inner.refusals.refused(address, "timeout in the handshake", &inner.context),
    }
}

/// Returns the peer's identity and its hello.
async fn introduce(
    inner: &QuicInner,
    incoming: Incoming,
) -> Result<(Connection, NodeId, HandshakeRequest), String> {
    let connection = incoming.await.map_err(|error| error.to_string())?;
    let Some(node) = proved(connection.peer_identity(), &inner.label) else {
        connection.close(CloseReason::Stranger.code(), CloseReason::Stranger.reason());
        return Err("the peer's certificate names no node of this cluster".to_owned());
    };
    let (mut send, mut receive) =
        connection.accept_bi().await.map_err(|error| error.to_string())?;
    match hear(inner, node, &mut send, &mut receive).await {
        Ok(hello) => Ok((connection, node, hello)),
        Err(error) => {
            connection.close(error.close_reason().code(), error.close_reason().reason());
            Err(format!("node {}: {error}", node.0))
        }
    }
}

/// Reads every stream of a connection, until it ends.
async fn listen(inner: &Arc<QuicInner>, connection: &Connection, node: NodeId) {
    while let Ok(stream) = connection.accept_uni().await {
        let (inner, connection) = (Arc::clone(inner), connection.clone());
        let context = inner.context.clone();
        context.spawn(async move {
            if let Err(why) = read(&inner, stream, node).await {
                tracing::warn!(peer = node.0, why, "malformed stream from peer");
                connection.close(CloseReason::Malformed.code(), CloseReason::Malformed.reason());
            }
        });
    }
}

async fn read(inner: &QuicInner, mut stream: RecvStream, node: NodeId) -> Result<(), String> {
    let mut frames = QuicFrameDecoder::default();
    loop {
        // The side that has something to send notices a lost connection, and reconnects.
        let Ok(Some(chunk)) = stream.read_chunk(READ_BYTES, true).await else { return Ok(()) };
        frames.push(&chunk.bytes);
        while let Some(message) = frames
            .next()
            .map_err(|too_long| format!("message of {} bytes announced", too_long.bytes))?
        {
            (inner.deliver)(node, message);
        }
    }
}

// One-off requests to an address, for nodes that have no id yet and are in no metadata.

/// Sends a one-off request to an address. Returns the id of the node there, and its response.
pub(crate) async fn ask(
    inner: &QuicInner,
    address: &str,
    question: Bytes,
    limit: Duration,
) -> Result<(NodeId, Bytes), String> {
    let asked = async {
        let name = any_name(&inner.label);
        let (connection, _life) = dial(inner, address, &name, ConnectionPurpose::Question).await?;
        let answer = exchange(&connection, question).await;
        let node = proved(connection.peer_identity(), &inner.label);
        connection.close(CloseReason::GoingDown.code(), CloseReason::GoingDown.reason());
        Ok((node.ok_or("the peer is no node of this cluster")?, answer?))
    };
    let asked = timeout(inner.context.true_time(limit), asked).await;
    asked.map_err(|_late| format!("{address} does not answer in time"))?
}

async fn exchange(connection: &Connection, question: Bytes) -> Result<Bytes, String> {
    let describe = |error: &dyn fmt::Display| error.to_string();
    let (mut send, mut receive) = connection.open_bi().await.map_err(|it| describe(&it))?;
    send.write_all(&question).await.map_err(|it| describe(&it))?;
    send.finish().map_err(|it| describe(&it))?;
    receive.read_to_end(QUESTION_BYTES_MAX).await.map(Bytes::from).map_err(|it| describe(&it))
}

/// Answers the single request of a one-off connection.
pub(crate) async fn answer(
    inner: &Arc<QuicInner>,
    connection: &Connection,
    node: NodeId,
    life: u64,
) {
    let answered = timeout(QUESTION_MAX, async {
        let (send, receive) = connection.accept_bi().await.ok()?;
        reply(inner, node, life, send, receive).await
    });
    if answered.await.ok().flatten().is_none() {
        tracing::debug!(from = node.0, "request of another node not answered");
    }
    // The client closes the connection when it has the answer.
    timeout(QUESTION_MAX, connection.closed()).await.ok();
}

async fn reply(
    inner: &QuicInner,
    node: NodeId,
    life: u64,
    mut send: SendStream,
    mut receive: RecvStream,
) -> Option<()> {
    let Ok(question) = receive.read_to_end(QUESTION_BYTES_MAX).await else {
        // A dropped stream would look like a complete response.
        return send.reset(CloseReason::Malformed.code()).ok();
    };
    let requester = OneOffRequester { node, double: double(inner, node, life).await };
    let answer = (inner.answer)(requester, question.into()).await;
    send.write_all(&answer).await.ok()?;
    send.finish().ok()
}

/// Address of another process that runs as this node. A killed process does not answer, or answers with a new start
/// number.
async fn double(inner: &QuicInner, node: NodeId, life: u64) -> Option<SocketAddr> {
    if node == UNASSIGNED {
        return None;
    }
    let (place, other) = inner.arrivals.other(node, life)?;
    let (address, name) = (place.to_string(), name(node, &inner.label));
    let met = dial(inner, &address, &name, ConnectionPurpose::Question);
    let met = timeout(inner.context.true_time(DOUBLE_MAX), met).await;
    let (connection, there) = met.ok()?.ok()?;
    connection.close(CloseReason::GoingDown.code(), CloseReason::GoingDown.reason());
    (there == other).then_some(place)
}

// Port probes: a machine answers a datagram to a port that no process has open with "port unreachable".
//
// The system reports that only to a connected socket, which that of the endpoint is not.

/// For how long a socket is used, in which an answer may arrive from another region. An older one may hold an answer from
/// before a restart.
const SOCKET_TTL: Duration = Duration::from_millis(300);

/// The sockets of recent probes, and when they were opened.
#[derive(Default)]
pub(crate) struct PortProbes(Shared<BTreeMap<SocketAddr, (Moment, UdpSocket)>>);

impl PortProbes {
    /// Sends an empty datagram, which an endpoint ignores. Returns whether it, or one shortly before, was refused.
    fn is_refused(&self, from: IpAddr, to: SocketAddr, now: Moment) -> bool {
        let probed = self.0.with(|sockets| {
            sockets.retain(|_, (opened, _)| now - *opened < SOCKET_TTL);
            let (opened, socket) = match sockets.remove(&to) {
                Some(open) => open,
                None => (now, connect(from, to)?),
            };
            socket.send(&[])?;
            let error = socket.take_error()?;
            sockets.insert(to, (opened, socket));
            error.map_or(Ok(()), Err)
        });
        probed.is_err_and(|it| it.kind() == ErrorKind::ConnectionRefused)
    }
}

fn connect(from: IpAddr, to: SocketAddr) -> io::Result<UdpSocket> {
    let socket = UdpSocket::bind((from, 0))?;
    socket.set_nonblocking(true)?;
    socket.connect(to)?;
    Ok(socket)
}

#[cfg(test)]
mod tests {
    use tasks::ClockDrift;

    use super::*;

    #[test]
    fn what_is_said_is_heard() {
        let hello =
            HandshakeRequest { versions: (1, 3), life: 7, purpose: ConnectionPurpose::Question };
        assert_eq!(HandshakeRequest::decode(hello.encode()), Some(hello));
        let mut other = hello.encode();
        other[0] = b'R';
        assert_eq!(HandshakeRequest::decode(other), None);
        let mut later = hello.encode();
        later[18] = 9;
        assert_eq!(HandshakeRequest::decode(later), None, "a purpose of a later release");
        let welcome = HandshakeResponse { version: VERSIONS.1, life: 7 };
        assert_eq!(HandshakeResponse::decode(welcome.encode()), Some(welcome));
        let unknown = HandshakeResponse { version: VERSIONS.1 + 1, life: 7 };
        assert_eq!(HandshakeResponse::decode(unknown.encode()), None);
    }

    #[test]
    fn arbitrary_input_is_a_hello_or_none() {
        let hello =
            HandshakeRequest { versions: (1, 3), life: 7, purpose: ConnectionPurpose::Question };
        fuzz::target("hello").seeds([hello.encode()]).run(|bytes| {
            let Some(bytes) = bytes.first_chunk::<HELLO_BYTES>() else { return };
            if let Some(hello) = HandshakeRequest::decode(*bytes) {
                assert_eq!(hello.encode(), *bytes);
                assert!(hello.version().is_none_or(|it| (VERSIONS.0..=VERSIONS.1).contains(&it)));
            }
        });
    }

    #[test]
    fn the_newest_common_version_is_spoken() {
        let hello =
            |versions| HandshakeRequest { versions, life: 0, purpose: ConnectionPurpose::Messages };
        let version = |versions| hello(versions).version();
        assert_eq!(version((1, 1)), Some(1));
        assert_eq!(version((1, 9)), Some(2));
        assert_eq!(version((3, 9)), None);
        assert_eq!(version((0, 0)), None);
    }

    #[tokio::test]
    async fn only_a_closed_port_refuses() {
        let (probes, now) =
            (PortProbes::default(), NodeContext::new(1, ClockDrift::default()).now());
        let open = UdpSocket::bind("127.0.0.1:0").unwrap();
        let to = open.local_addr().unwrap();
        let is_refused = || (0..100).any(|_| probes.is_refused(to.ip(), to, now));
        assert!(!is_refused());
        drop(open);
        assert!(is_refused());
    }
}

//! QUIC endpoint of a node, which implements the port [`Transport`].

use std::collections::BTreeMap;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;
use std::{fmt, io};

use bytes::Bytes;
use cluster::transport::{Lane, MESSAGE_BYTES_MAX, NodeId, Transport};
use futures::future::BoxFuture;
use quinn::{
    AsyncUdpSocket, ClientConfig, Connection, Endpoint, EndpointConfig, Runtime, TokioRuntime,
};
use quinn_proto::HashedConnectionIdGenerator;
use rustix::net::sockopt;
use tasks::{Moment, NodeContext, Shared};

use crate::acceptor::accept;
use crate::asking::ask;
use crate::dialer::{PeerSendQueues, keep};
use crate::hello::CloseReason;
use crate::identity::{Identity, UNASSIGNED};
use crate::limits::{DATAGRAM_BYTES_MAX, SOCKET_BYTES};
use crate::ports::PortProbes;
use crate::tls::{TlsError, configs, named};

/// Parts and settings of an endpoint.
pub struct QuicSetup {
    /// Context of the node's tasks.
    pub context: NodeContext,
    pub identity: Identity,
    /// The random id of this node's disk, which tells it from the node of its number in another cluster.
    pub disk: u128,
    /// Checks the peers that messages are exchanged with.
    pub is_member: IsMember,
    /// The socket that peers connect to.
    pub socket: Socket,
    /// Looks up the addresses of peers, as `host:port`.
    pub addresses: Addresses,
    /// Called with every message and its sender. Must not block.
    pub deliver: Deliver,
    /// Handles one-off requests.
    pub answer: OneOffHandler,
}

/// A datagram socket: [`system_socket`], or a simulated one.
pub type Socket = Arc<dyn AsyncUdpSocket>;

/// Handles a one-off request from any node or program that has the secret.
pub type OneOffHandler = Arc<dyn Fn(Requester, Bytes) -> BoxFuture<'static, Bytes> + Send + Sync>;

/// Sender of a one-off request.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Requester {
    /// Node id from its certificate.
    pub node: NodeId,
    /// Address of another live process that claims the same node id.
    pub double: Option<SocketAddr>,
}

/// Looks up the address of a node.
pub type Addresses = Arc<dyn Fn(NodeId) -> Option<String> + Send + Sync>;

/// Whether a node on this disk may be a member of the cluster. Programs before release 5 name no disk.
pub type IsMember = Arc<dyn Fn(NodeId, Option<u128>) -> bool + Send + Sync>;

/// Callback for incoming messages.
pub type Deliver = Arc<dyn Fn(NodeId, Bytes) + Send + Sync>;

/// A socket of the system, in which [`SOCKET_BYTES`] may wait if the system lets them. Call it inside a
/// tokio runtime.
pub fn system_socket(socket: UdpSocket) -> io::Result<Socket> {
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
    /// How connections are made.
    pub(crate) client: Shared<ClientConfig>,
    /// The cluster, in the names of nodes.
    pub(crate) label: String,
    /// Whether this is the endpoint of peer discovery, whose node has no id yet.
    pub(crate) is_unassigned: bool,
    pub(crate) disk: u128,
    pub(crate) is_member: IsMember,
    pub(crate) addresses: Addresses,
    pub(crate) deliver: Deliver,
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
pub enum StartError {
    /// An error of the operating system.
    Io(io::Error),
    /// The identity cannot be used.
    Tls(TlsError),
}

impl Quic {
    /// Starts the endpoint. Call it in a task of the node.
    ///
    /// # Errors
    ///
    /// [`StartError`]; nothing is open then.
    pub fn start(setup: QuicSetup) -> Result<Self, StartError> {
        let QuicSetup { context, identity, disk, is_member, socket, addresses, deliver, answer } =
            setup;
        let (server, client) = configs(&identity)?;
        let reset = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, &identity.reset);
        let mut config = EndpointConfig::new(Arc::new(reset));
        // The same key after a restart, or the endpoint would discard packets of earlier connections without a reset.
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

    /// The local address of the endpoint.
    pub fn address(&self) -> io::Result<SocketAddr> {
        self.0.endpoint.local_addr()
    }

    /// Uses another certificate for new connections. Existing ones stay open.
    ///
    /// # Errors
    ///
    /// When the identity cannot be used; the one before stays.
    pub fn renew(&self, identity: &Identity) -> Result<(), TlsError> {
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
    fn send(&self, to: NodeId, lane: Lane, message: Bytes) {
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

    fn wrap_udp_socket(&self, socket: UdpSocket) -> io::Result<Socket> {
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

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Io(error) => error.fmt(f),
            Self::Tls(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for StartError {}

impl From<io::Error> for StartError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

impl From<TlsError> for StartError {
    fn from(error: TlsError) -> Self {
        Self::Tls(error)
    }
}

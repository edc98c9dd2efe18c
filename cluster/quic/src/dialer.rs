//! Outgoing connection to one peer: connects on demand, reconnects with backoff, and writes queued
//! messages.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use cluster::transport::{Class, NodeId};
use entity::Backoff;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use quinn::{Connection, ConnectionError, SendStream, TransportErrorCode, WriteError};
use tasks::NodeContext;
use tokio::sync::Notify;
use tokio::time::timeout;

use crate::endpoint::QuicInner;
use crate::hello::{CloseReason, ConnectionPurpose, say};
use crate::identity::{UNASSIGNED, name};
use crate::limits::{HELLO_MAX, IDLE_MAX, KEEP_ALIVE, PAUSE_MAX, PAUSE_MIN};
use crate::queue::StreamSendQueue;
use crate::tls::proved;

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
    queues: [StreamSendQueue; Class::ALL.len()],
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
    pub(crate) fn queue(&self, class: Class) -> &StreamSendQueue {
        &self.queues[class as usize]
    }

    /// Signals that the peer has restarted, so that the connection to its former process is dropped.
    pub(crate) fn begins_anew(&self, life: u64) {
        self.life.store(life, Ordering::Release);
        self.anew.notify_one();
    }
}

/// Connects whenever there are messages to send, for as long as the node lives.
pub(crate) async fn keep(inner: Arc<QuicInner>, peer: NodeId, outbox: Arc<PeerSendQueues>) {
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
        // What was sent while the peer was away is old by the time that it is back.
        let dropped: u64 = Class::ALL.iter().map(|class| outbox.queue(*class).clear()).sum();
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
    let [control, usual, bulk] = Class::ALL.map(|class| outbox.queue(class).wait());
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

/// Connects to the node of this name at an address, and sends the hello. Also returns the peer's
/// life.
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
    // A thread that looks names up is begun only for a name.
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
    let [control, usual, bulk] = Class::ALL.map(|class| write(connection, outbox, class));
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
/// peer is still heard until it closes its side, so QUIC's idle timeout would fire much later.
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

async fn write(connection: &Connection, outbox: &PeerSendQueues, class: Class) -> String {
    match write_all(connection, outbox.queue(class), class).await {
        Ok(never) => match never {},
        Err(why) => why,
    }
}

async fn write_all(
    connection: &Connection,
    queue: &StreamSendQueue,
    class: Class,
) -> Result<std::convert::Infallible, String> {
    let describe = |error: ConnectionError| error.to_string();
    // A stream opens with its first message.
    queue.wait().await;
    let mut stream: SendStream = connection.open_uni().await.map_err(describe)?;
    let priority = match class {
        Class::Control => 2,
        Class::Usual => 1,
        Class::Bulk => 0,
    };
    stream.set_priority(priority).map_err(|error| error.to_string())?;
    loop {
        let mut batch = queue.batch().await;
        // No timeout: on a slow link a write waits for all of a higher class. `unheard` notices a dead peer.
        let written = stream.write_all_chunks(&mut batch).await;
        written.map_err(|error: WriteError| error.to_string())?;
    }
}

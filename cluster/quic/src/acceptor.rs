//! Incoming connections: handshake, authentication, and reading of messages.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use cluster::transport::NodeId;
use quinn::{Connection, Incoming, RecvStream};
use tokio::time::timeout;

use crate::asking::answer;
use crate::endpoint::QuicInner;
use crate::frames::QuicFrameDecoder;
use crate::hello::{CloseReason, ConnectionPurpose, Hello, hear};
use crate::identity::{UNASSIGNED, name};
use crate::limits::{HELLO_MAX, STRANGERS_MAX, STRANGERS_TRUSTED};
use crate::tls::proved;

/// Most bytes taken from a stream at once.
const READ_BYTES: usize = 256 * 1024;

/// Takes connections for as long as the node lives.
pub(crate) async fn accept(inner: Arc<QuicInner>) {
    while let Some(incoming) = inner.endpoint.accept().await {
        let strangers = inner.strangers.load(Ordering::Relaxed);
        if strangers >= STRANGERS_MAX {
            incoming.refuse();
        } else if strangers >= STRANGERS_TRUSTED && !incoming.remote_address_validated() {
            // A peer with a forged address never comes back.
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
        Ok(Ok((connection, node, Hello { purpose: ConnectionPurpose::Question, life, .. }))) => {
            answer(&inner, &connection, node, life).await;
        }
        Ok(Ok((connection, UNASSIGNED, _))) => {
            connection.close(CloseReason::Stranger.code(), CloseReason::Stranger.reason());
            inner.refusals.refused(address, "a node without an id sent messages", &inner.context);
        }
        Ok(Ok((connection, node, Hello { life, .. }))) => {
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
) -> Result<(Connection, NodeId, Hello), String> {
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

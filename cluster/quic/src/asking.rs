//! One-off requests to an address, for nodes that have no id yet and are in no roster.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::transport::NodeId;
use quinn::{Connection, RecvStream, SendStream};
use tokio::time::timeout;

use crate::dialer::dial;
use crate::endpoint::{QuicInner, Requester};
use crate::hello::{CloseReason, ConnectionPurpose};
use crate::identity::{UNASSIGNED, any_name, name};
use crate::limits::{DOUBLE_MAX, QUESTION_BYTES_MAX, QUESTION_MAX};
use crate::tls::proved;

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
    let describe = |error: &dyn std::fmt::Display| error.to_string();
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
    // The asking side closes the connection when it has the answer.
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
        // A stream that is only dropped looks as if it were a whole answer.
        return send.reset(CloseReason::Malformed.code()).ok();
    };
    let requester = Requester { node, double: double(inner, node, life).await };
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

//! Transport of a session: the WebSocket upgrade, and frames in both directions.

use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::body::Body;
use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::extract::ws::{CloseFrame, Message, WebSocket, WebSocketUpgrade};
use axum::extract::{Extension, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, Uri, header};
use axum::response::Response;
use bytes::Bytes;
use entity::Problem;
use futures::future::poll_immediate;
use futures::{SinkExt, StreamExt};
use gateway::connections::Connection;
use gateway::cookie;
use gateway::middleware::RequestArrival;
use gateway::peer::ForwardedClient;
use gateway::problem::{ORIGIN_FORBIDDEN, UPGRADE_REQUIRED, respond};
use hyper::upgrade::OnUpgrade;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;

use super::deflate::{DeflateOffer, DeflateSocket};
use super::disconnect::{BAD_REQUEST, DisconnectCode, SLOW};
use super::encoding::{ProtocolEncoding, ReplyFrame};
use super::session::{RealtimeSession, TASKS};
use super::stream::HttpStreamTransport;
use crate::plugin::RealtimeState;

/// The connection of a session to its client.
pub(super) enum SessionTransport {
    Socket(Box<WebSocket>, ProtocolEncoding),
    /// A WebSocket with compression.
    Deflate(Box<DeflateSocket>, ProtocolEncoding),
    /// A response that does not end, and requests.
    Stream(Box<HttpStreamTransport>),
}

/// Outcome of sending a frame.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum FrameSendResult {
    Done,
    /// The client is gone.
    ClientGone,
}

impl SessionTransport {
    /// Names the session in requests with commands, if those come by themselves.
    pub(super) fn name(&self) -> Option<&str> {
        match self {
            Self::Socket(..) | Self::Deflate(..) => None,
            Self::Stream(stream) => Some(stream.name()),
        }
    }

    pub(super) fn encoding(&self) -> ProtocolEncoding {
        match self {
            Self::Socket(_, encoding) | Self::Deflate(_, encoding) => *encoding,
            Self::Stream(stream) => stream.encoding(),
        }
    }

    /// Polls for a frame; none if the client is gone. Fails if the client violates the protocol. Sending does not
    /// displace the waker.
    pub(super) fn poll_receive(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Result<Option<Bytes>, DisconnectCode>> {
        match self {
            Self::Socket(socket, encoding) => poll_receive(socket, *encoding, cx),
            Self::Deflate(socket, encoding) => socket.poll_receive(*encoding, cx),
            Self::Stream(stream) => stream.poll_receive(cx).map(Ok),
        }
    }

    /// Sends a frame. Fails if the client reads too slowly.
    pub(super) async fn send(
        &mut self,
        frame: ReplyFrame,
    ) -> Result<FrameSendResult, DisconnectCode> {
        let socket = match self {
            Self::Socket(socket, _) => socket,
            Self::Deflate(socket, _) => return socket.send(frame).await,
            Self::Stream(stream) => return stream.send(frame).await,
        };
        let message = match frame {
            ReplyFrame::Text(text) => Message::Text(text.into()),
            ReplyFrame::Line(line) => Message::Text(line),
            ReplyFrame::Binary(bytes) => Message::Binary(bytes.into()),
        };
        write(socket.send(message)).await
    }

    /// Ends the connection, and says why. A client that does not read it does not need it. The time for that counts from
    /// `due_at` if that has passed, so that a write which was blocked then does not keep a dead connection for longer.
    pub(super) async fn end(self, why: DisconnectCode, due_at: Instant) {
        let until = due_at.min(Instant::now()) + WRITE_MAX;
        let mut socket = match self {
            Self::Socket(socket, _) => socket,
            Self::Deflate(socket, _) => return Box::pin(socket.end(why, until)).await,
            Self::Stream(stream) => return Box::pin(stream.end(why, until)).await,
        };
        let DisconnectCode { code, reason } = why;
        let close = Message::Close(Some(CloseFrame { code, reason: (&*reason).into() }));
        timeout_at(until, socket.send(close)).await.map(drop).ok();
    }

    /// Answers the farewell of a client. One that is gone does not need it.
    pub(super) async fn leave(self) {
        match self {
            Self::Socket(mut socket, _) => {
                timeout(WRITE_MAX, socket.flush()).await.map(drop).ok();
            }
            Self::Deflate(socket, _) => Box::pin(socket.leave()).await,
            Self::Stream(_) => {}
        }
    }
}

/// Awaits a write, for at most [`WRITE_MAX`]. Only one that blocks gets a timer.
pub(super) async fn write<E>(
    mut writing: impl Future<Output = Result<(), E>> + Unpin,
) -> Result<FrameSendResult, DisconnectCode> {
    let is_sent = match poll_immediate(&mut writing).await.map(|it| it.is_ok()) {
        Some(is_sent) => is_sent,
        // Boxed: an idle connection needs no room for the timer.
        None => Box::pin(timeout(WRITE_MAX, &mut writing)).await.map_err(|_late| SLOW)?.is_ok(),
    };
    Ok(if is_sent { FrameSendResult::Done } else { FrameSendResult::ClientGone })
}

fn poll_receive(
    socket: &mut WebSocket,
    encoding: ProtocolEncoding,
    cx: &mut Context<'_>,
) -> Poll<Result<Option<Bytes>, DisconnectCode>> {
    Poll::Ready(loop {
        match (ready!(socket.poll_next_unpin(cx)), encoding) {
            (Some(Ok(Message::Text(text))), ProtocolEncoding::Json) => break Ok(Some(text.into())),
            (Some(Ok(Message::Binary(bytes))), ProtocolEncoding::Protobuf) => {
                break Ok(Some(bytes));
            }
            (Some(Ok(Message::Text(_) | Message::Binary(_))), _) => break Err(BAD_REQUEST),
            // The WebSocket library answers these itself.
            (Some(Ok(Message::Ping(_) | Message::Pong(_))), _) => {}
            (Some(Ok(Message::Close(_))) | None, _) => break Ok(None),
            (Some(Err(error)), _) => break DisconnectCode::of(&error).map_or(Ok(None), Err),
        }
    })
}

pub(crate) const PATH: &str = "/connection/websocket";

/// Requests of one connection that are served at the same time. At this limit, reading from it pauses.
pub(super) const RPCS_MAX: usize = 1_024;

/// Most channels that one connection follows.
pub(super) const SUBSCRIPTIONS_MAX: usize = 128;

/// Bytes of such requests. While there are more nothing is read.
pub(super) const RPC_BYTES: usize = 1024 * 1024;

/// Bytes of replies that are sent as one frame, if that many are queued.
pub(super) const FRAME_BYTES: usize = 16 * 1024;

/// Size of a connection's read buffer, in bytes, and the most that one read takes. It is the largest allocation of an
/// idle connection, and fills a size class of mimalloc.
pub(super) const READ_BYTES: usize = 3 * 1024;

/// Timeout for the client's `connect`.
pub(super) const CONNECT_MAX: Duration = Duration::from_secs(10);

/// Interval of the server's pings.
pub(super) const PING_PERIOD: Duration = Duration::from_secs(25);

/// Timeout for the client's answer to a ping.
pub(super) const PONG_MAX: Duration = Duration::from_secs(10);

/// Timeout for the client to read a frame.
pub(super) const WRITE_MAX: Duration = Duration::from_secs(10);

/// Time for which a verified token is trusted without another check.
pub(super) const TOKEN_VERIFIED: Duration = Duration::from_secs(1);

/// Sub-protocols by which clients say how they write commands. Most that write JSON name none.
const JSON: &str = "centrifuge-json";
const PROTOBUF: &str = "centrifuge-protobuf";

/// Makes a socket of a request.
pub(crate) async fn upgrade(
    State(realtime): State<Arc<RealtimeState>>,
    (Extension(arrival), Extension(peer)): (Extension<RequestArrival>, Extension<ForwardedClient>),
    Extension(connection): Extension<Arc<Connection>>,
    head: (Uri, HeaderMap, Option<Extension<OnUpgrade>>),
    upgrade: Result<WebSocketUpgrade, WebSocketUpgradeRejection>,
) -> Response {
    let (uri, headers, upgrading) = head;
    if let Err(problem) = check_origin(&realtime, &headers, &peer) {
        return respond(&problem, arrival.trace);
    }
    let Ok(upgrade) = upgrade else {
        let problem = UPGRADE_REQUIRED.because("This path speaks WebSocket (RFC 6455) only.");
        return respond(&problem, arrival.trace);
    };
    let upgrade = upgrade
        .protocols([JSON, PROTOBUF])
        .read_buffer_size(READ_BYTES)
        .write_buffer_size(0)
        .max_message_size(realtime.gateway.body_bytes_max)
        .max_frame_size(realtime.gateway.body_bytes_max);
    let supervisor = realtime.gateway.client.supervisor().clone();
    let offered = upgrade.selected_protocol();
    let is_protobuf = offered.is_some_and(|it| it == PROTOBUF) || asks_for_protobuf(&uri);
    let encoding = if is_protobuf { ProtocolEncoding::Protobuf } else { ProtocolEncoding::Json };
    let cookie = cookie::token(&headers).map(str::to_owned);
    let offer = if realtime.broker.compresses() { DeflateOffer::first(&headers) } else { None };
    let bytes_max = realtime.gateway.body_bytes_max;
    let session = RealtimeSession::new(realtime, connection, arrival.trace, peer, cookie);
    // axum has checked the request, but its socket gives no access to frames.
    // `upgrading` is extracted before `upgrade`, which takes it out of the request.
    if let (Some(offer), Some(Extension(upgrading)), Some(key)) =
        (offer, upgrading, headers.get(header::SEC_WEBSOCKET_KEY))
    {
        supervisor.spawn(TASKS, async move {
            // It fails if the client is gone.
            let Ok(upgraded) = upgrading.await else { return };
            let socket = DeflateSocket::new(upgraded, offer, bytes_max).await;
            // A task of its own keeps no room for the handshake.
            session.start(SessionTransport::Deflate(Box::new(socket), encoding));
        });
        return accept(offer, key, offered);
    }
    // The task that axum spawns to wait for the socket is not supervised.
    upgrade.on_upgrade(async move |socket| {
        session.start(SessionTransport::Socket(Box::new(socket), encoding));
    })
}

/// The response that opens a socket with compression.
fn accept(offer: DeflateOffer, key: &HeaderValue, protocol: Option<&HeaderValue>) -> Response {
    let mut response = Response::builder()
        .status(StatusCode::SWITCHING_PROTOCOLS)
        .header(header::CONNECTION, "upgrade")
        .header(header::UPGRADE, "websocket")
        .header(header::SEC_WEBSOCKET_ACCEPT, derive_accept_key(key.as_bytes()))
        .header(header::SEC_WEBSOCKET_EXTENSIONS, offer.response());
    if let Some(protocol) = protocol {
        response = response.header(header::SEC_WEBSOCKET_PROTOCOL, protocol);
    }
    response.body(Body::empty()).expect("the headers are ASCII")
}

/// Whether the query string does so, as clients may write it that cannot offer sub-protocols.
fn asks_for_protobuf(uri: &Uri) -> bool {
    let mut fields = uri.query().unwrap_or_default().split('&');
    fields.any(|it| it == "format=protobuf" || it == "cf_protocol=protobuf")
}

/// Refuses pages of other sites.
pub(super) fn check_origin(
    realtime: &RealtimeState,
    headers: &HeaderMap,
    peer: &ForwardedClient,
) -> Result<(), Problem> {
    if realtime.gateway.origins.admit(headers, peer) {
        return Ok(());
    }
    let host = peer.host.as_deref().unwrap_or_default();
    Err(ORIGIN_FORBIDDEN.because(format!(
        "This site was asked for as {host:?}, and the page is of another one. The setting `origins` names \
         sites whose pages may connect. Behind a proxy, see `trusted_proxies`."
    )))
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_write_may_block_until_its_timeout() {
        let cases = [
            (Duration::ZERO, Ok(()), Ok(FrameSendResult::Done)),
            (Duration::ZERO, Err(()), Ok(FrameSendResult::ClientGone)),
            (WRITE_MAX / 2, Ok(()), Ok(FrameSendResult::Done)),
            (WRITE_MAX / 2, Err(()), Ok(FrameSendResult::ClientGone)),
            (WRITE_MAX * 2, Ok(()), Err(SLOW)),
        ];
        for (blocked, outcome, expected) in cases {
            let writing = Box::pin(async move {
                if !blocked.is_zero() {
                    sleep(blocked).await;
                }
                outcome
            });
            assert_eq!(write(writing).await, expected, "{blocked:?}");
        }
    }
}

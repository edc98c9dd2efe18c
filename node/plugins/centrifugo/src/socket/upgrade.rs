//! WebSocket upgrade of an HTTP request: origin check and limits.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::ws::WebSocketUpgrade;
use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::extract::{Extension, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, Uri, header};
use axum::response::Response;
use entity::Problem;
use gateway::connections::Connection;
use gateway::cookie;
use gateway::middleware::Arrival;
use gateway::peer::Peer;
use gateway::problem::{ORIGIN_FORBIDDEN, UPGRADE_REQUIRED, respond};
use hyper::upgrade::OnUpgrade;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;

use super::deflate::{DeflateOffer, DeflateSocket};
use super::encoding::ProtocolEncoding;
use super::session::{RealtimeSession, TASKS};
use super::wire::SessionTransport;
use crate::part::RealtimeState;

/// Where it is.
pub(crate) const PATH: &str = "/connection/websocket";

/// Requests of one connection that are served at the same time. While there are so many nothing more
/// is read from it.
pub(super) const RPCS_MAX: usize = 1_024;

/// Most channels that one connection follows.
pub(super) const SUBSCRIPTIONS_MAX: usize = 128;

/// Bytes of such requests. While there are more nothing is read.
pub(super) const RPC_BYTES: usize = 1024 * 1024;

/// Bytes of replies that are sent as one frame, if there are so many.
pub(super) const FRAME_BYTES: usize = 16 * 1024;

/// What is read at once from a connection, in bytes.
pub(super) const READ_BYTES: usize = 4 * 1024;

/// How long a client may take to send `connect`.
pub(super) const CONNECT_MAX: Duration = Duration::from_secs(10);

/// Interval of the server's pings.
pub(super) const PING_PERIOD: Duration = Duration::from_secs(25);

/// How long a client may take to answer a ping.
pub(super) const PONG_MAX: Duration = Duration::from_secs(10);

/// How long a client may take to read a frame.
pub(super) const WRITE_MAX: Duration = Duration::from_secs(10);

/// How long a token counts as valid that was.
pub(super) const TOKEN_VERIFIED: Duration = Duration::from_secs(1);

/// Sub-protocols by which clients say how they write commands. Most that write JSON name none.
const JSON: &str = "centrifuge-json";
const PROTOBUF: &str = "centrifuge-protobuf";

/// Makes a socket of a request.
pub(crate) async fn upgrade(
    State(realtime): State<Arc<RealtimeState>>,
    (Extension(arrival), Extension(peer)): (Extension<Arrival>, Extension<Peer>),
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
    peer: &Peer,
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

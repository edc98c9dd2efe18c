//! Tunnels: the bytes of a WebSocket or of plain TCP pass both ways, unread.

use std::io;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use axum::http::header::{CONNECTION, UPGRADE};
use axum::http::{HeaderMap, HeaderValue};
use futures::future::try_join;
use gateway::connections::Connection;
use gateway::own_port::ConnectionIo;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, split};
use tokio::time::sleep;

/// The buffer of each direction, in bytes.
const BUFFER_BYTES: usize = 8 * 1024;

/// Whether headers request a WebSocket. No other upgrade passes: one to HTTP/2 would carry requests around the routes.
pub(crate) fn is_websocket(headers: &HeaderMap) -> bool {
    headers.get(UPGRADE).is_some_and(|it| it.as_bytes().eq_ignore_ascii_case(b"websocket"))
}

/// Adds the headers of the upgrade, which hold for one connection each.
pub(crate) fn announce(headers: &mut HeaderMap) {
    headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
    headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
}

/// The connection behind an upgrade.
pub(crate) async fn upgraded(side: OnUpgrade) -> hyper::Result<impl ConnectionIo> {
    side.await.map(TokioIo::new)
}

/// Joins both sides until both end, one breaks, the node stops, or a whole period is silent.
pub(crate) async fn join(
    client: impl ConnectionIo,
    server: impl ConnectionIo,
    idle_max: Duration,
    connection: &Connection,
) {
    let (is_active, client, server) = (AtomicBool::new(true), split(client), split(server));
    let both = try_join(copy(client.0, server.1, &is_active), copy(server.0, client.1, &is_active));
    let silence = async {
        while is_active.swap(false, Relaxed) {
            sleep(idle_max).await;
        }
    };
    tokio::select! {
        // A connection that breaks is the business of its two ends.
        _ = both => {}
        () = silence => {}
        () = connection.ended() => {}
    }
}

async fn copy(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    is_active: &AtomicBool,
) -> io::Result<()> {
    let mut buffer = Vec::with_capacity(BUFFER_BYTES);
    while from.read_buf(&mut buffer).await? > 0 {
        is_active.store(true, Relaxed);
        to.write_all(&buffer).await?;
        to.flush().await?;
        buffer.clear();
    }
    to.shutdown().await
}

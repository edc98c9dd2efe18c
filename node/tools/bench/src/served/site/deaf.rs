//! A client that pipelines requests on many connections and never reads the replies.

use std::io;

use futures::future::join_all;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};

use super::requests::Callers;

/// Connections, half of them over HTTP and half over the Redis protocol.
const CONNECTIONS: usize = 128;

/// Requests on each connection. They fit into its socket buffers, and their replies do not.
const PIPELINE_REQUESTS: usize = 1_000;

/// The key that is requested.
const KEY: &str = "unread";

/// Size of its value.
const VALUE_BYTES: usize = 64 << 10;

/// Returns the connections whose requests were sent before the deadline. Dropping them ends the load.
pub(super) async fn open(callers: &Callers, deadline: Instant) -> io::Result<Vec<TcpStream>> {
    callers.store.connect(0).await?.call(&["SET", KEY, &"x".repeat(VALUE_BYTES)]).await?;
    let opening = (0..CONNECTIONS).map(|number| async move {
        let stream = if number < CONNECTIONS / 2 {
            timeout_at(deadline, request_feeds(callers, number)).await
        } else {
            timeout_at(deadline, request_values(callers, number)).await
        };
        stream.ok()?.ok()
    });
    Ok(join_all(opening).await.into_iter().flatten().collect())
}

async fn request_feeds(callers: &Callers, number: usize) -> io::Result<TcpStream> {
    let url = &callers.urls[number % callers.urls.len()];
    let host = url.trim_start_matches("http://").trim_end_matches('/');
    let token = &callers.members[0].token;
    let request = format!(
        "GET /v2/me/feed HTTP/1.1\r\nHost: {host}\r\nAuthorization: Bearer {token}\r\n\r\n"
    );
    let mut stream = TcpStream::connect(host).await?;
    stream.write_all(request.repeat(PIPELINE_REQUESTS).as_bytes()).await?;
    Ok(stream)
}

async fn request_values(callers: &Callers, number: usize) -> io::Result<TcpStream> {
    callers.store.connect(number).await?.send_unread(&["GET", KEY], PIPELINE_REQUESTS).await
}

//! HTTP/2 connections: many requests at once, each a task that ends with the connection.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;

use axum::Router;
use axum::http::header::{CONNECTION, COOKIE, HOST};
use axum::http::{HeaderValue, Request, Response, Uri};
use futures::future::BoxFuture;
use hyper::body::Incoming;
use hyper::rt::Executor;
use hyper::server::conn::http2::Builder;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tasks::Shared;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{Notify, mpsc};
use tokio::task::JoinSet;
use tokio::time::sleep;
use tower_service::Service;

use crate::bodies::{Chunked, Lingering, SEND_BYTES_MAX};
use crate::connections::{Connection, FINISH_MAX, HEAD_BYTES_MAX};
use crate::keep_alive::KeepAlive;
use crate::peer::Remote;

/// What a client of HTTP/2 sends first, with or without TLS. Source: RFC 9113, 3.4.
pub(crate) const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// Most requests of one connection at once: the fewest that RFC 9113 recommends. Clients queue further ones.
const STREAMS_MAX: u32 = 100;

/// Most unread bytes of one request body, which bounds an upload to so much for each round trip.
const STREAM_WINDOW_BYTES: u32 = 1024 * 1024;

/// Most unread bytes of all bodies of a connection: a body that is not read leaves room for others.
const CONNECTION_WINDOW_BYTES: u32 = 2 * STREAM_WINDOW_BYTES;

/// What the service and the executor of one connection share.
struct Streams {
    connection: Arc<Connection>,
    /// The handle of the request that has just arrived: hyper calls the service, and then at once the executor.
    arrived: Shared<Option<Arc<Connection>>>,
    /// [`STREAMS_MAX`] bounds it.
    tasks: mpsc::UnboundedSender<BoxFuture<'static, ()>>,
    /// A response has asked for the end of the connection.
    closing: Notify,
}

#[derive(Clone)]
struct StreamExecutor(Arc<Streams>);

/// Serves a connection until its client ends it, it has been idle for too long, or the server stops.
pub(crate) async fn serve<S>(
    stream: S,
    remote: Remote,
    router: Router,
    connection: Arc<Connection>,
    keep_alive: KeepAlive,
) where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let (tasks, mut arriving) = mpsc::unbounded_channel();
    let streams =
        Arc::new(Streams { connection, arrived: Shared::default(), tasks, closing: Notify::new() });
    let service = service_fn(|request| respond(&streams, remote, router.clone(), request));
    let mut builder = Builder::new(StreamExecutor(Arc::clone(&streams)));
    builder
        .timer(TokioTimer::new())
        .max_concurrent_streams(STREAMS_MAX)
        .max_header_list_size(u32::try_from(HEAD_BYTES_MAX).expect("some kilobytes"))
        .max_send_buf_size(SEND_BYTES_MAX)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES);
    let mut serving = pin!(builder.serve_connection(TokioIo::new(stream), service));

    // A client that connects has something to ask: its first request is not waited for as long as later ones.
    let (mut running, mut idle_max, mut is_closing) =
        (JoinSet::new(), keep_alive.header_timeout, false);
    loop {
        tokio::select! {
            biased;
            Some(task) = arriving.recv() => {
                running.spawn(task);
                idle_max = keep_alive.idle_timeout;
                continue;
            }
            Some(_) = running.join_next() => continue,
            // A connection that breaks is the client's business.
            _ = serving.as_mut() => return,
            () = sleep(FINISH_MAX), if is_closing && running.is_empty() => return,
            () = sleep(idle_max), if !is_closing && running.is_empty() => {}
            () = streams.connection.ended(), if !is_closing => {}
            () = streams.closing.notified(), if !is_closing => {}
        }
        serving.as_mut().graceful_shutdown();
        is_closing = true;
    }
}

/// Serves a request, with a handle of its own: [`Connection::finish`] ends this stream alone.
fn respond(
    streams: &Arc<Streams>,
    remote: Remote,
    mut router: Router,
    mut request: Request<Incoming>,
) -> impl Future<Output = Result<Response<Chunked>, Infallible>> + use<> {
    let (streams, handle) = (Arc::clone(streams), streams.connection.for_stream());
    streams.arrived.with(|it| *it = Some(Arc::clone(&handle)));
    request.extensions_mut().insert(handle);
    request.extensions_mut().insert(remote);
    as_http1(&mut request);
    async move {
        let request = request.map(|it| Lingering::new(it, streams.tasks.clone()));
        let response = router.call(request).await?;
        if response.headers().get(CONNECTION).is_some_and(|it| it == "close") {
            streams.closing.notify_one();
        }
        Ok(response.map(Chunked::new))
    }
}

/// Gives a request the form that it has in HTTP/1.1, which signatures, caches and upstreams expect: a `Host`, a path
/// as its address, and one `Cookie`. Source: RFC 9113, 8.2.3 and 8.3.1.
fn as_http1<B>(request: &mut Request<B>) {
    let uri = request.uri().clone();
    if let Some(host) = uri.authority().and_then(|it| HeaderValue::from_str(it.as_str()).ok()) {
        request.headers_mut().insert(HOST, host);
    }
    if let Some(path) = uri.path_and_query() {
        *request.uri_mut() = Uri::from(path.clone());
    }
    let cookies: Vec<&[u8]> =
        request.headers().get_all(COOKIE).iter().map(HeaderValue::as_bytes).collect();
    if cookies.len() > 1 {
        let joined = HeaderValue::from_bytes(&cookies.join(&b"; "[..])).expect("each was a value");
        request.headers_mut().insert(COOKIE, joined);
    }
}

impl<F: Future<Output = ()> + Send + 'static> Executor<F> for StreamExecutor {
    fn execute(&self, task: F) {
        let Streams { connection, arrived, tasks, .. } = &*self.0;
        let handle = arrived.with(Option::take).unwrap_or_else(|| connection.for_stream());
        let task = Box::pin(task);
        let task = async move {
            tokio::select! {
                biased;
                () = task => {}
                () = handle.finished() => {}
            }
        };
        // The receiver goes with the connection.
        tasks.send(Box::pin(task)).ok();
    }
}

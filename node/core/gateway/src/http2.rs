//! HTTP/2 connections: concurrent requests, each in a task that ends with the connection.
//!
//! They use h2 directly, because the server of hyper cannot send early hints.

use std::error::Error;
use std::future::poll_fn;
use std::iter::successors;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, UNIX_EPOCH};

use axum::Router;
use axum::body::{Body, HttpBody};
use axum::http::header::{CONNECTION, CONTENT_LENGTH, COOKIE, DATE, HOST};
use axum::http::{HeaderValue, Method, Request, Response, StatusCode, Uri};
use boot::world;
use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use h2::server::{Builder, SendResponse};
use h2::{Reason, RecvStream, SendStream};
use http_body_util::BodyExt;
use hyper::body::{Frame, SizeHint};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{Notify, mpsc};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tower_service::Service;

use crate::connections::{
    ChunkedBody, Connection, FINISH_MAX, HEAD_BYTES_MAX, KeepAlive, LingeringBody, SEND_BYTES_MAX,
};
use crate::peer::Remote;

/// Client connection preface of HTTP/2, with or without TLS. Source: RFC 9113, 3.4.
pub(crate) const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// Most requests of one connection at once: the fewest that RFC 9113 recommends. Clients queue further ones.
const STREAMS_MAX: u32 = 100;

/// Most unread bytes of one request body, which bounds an upload to this much per round trip.
const STREAM_WINDOW_BYTES: u32 = 1024 * 1024;

/// Most unread bytes of all bodies of a connection: a body that is not read leaves room for others.
const CONNECTION_WINDOW_BYTES: u32 = 2 * STREAM_WINDOW_BYTES;

/// State shared by the streams of one connection.
struct Http2Connection {
    connection: Arc<Connection>,
    remote: Remote,
    router: Router,
    /// Work that begins in the task of the connection. [`STREAMS_MAX`] bounds it.
    tasks: mpsc::UnboundedSender<BoxFuture<'static, ()>>,
    /// A response has asked for the end of the connection.
    closing: Notify,
}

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
    let (tasks, mut arriving) = mpsc::unbounded_channel::<BoxFuture<'static, ()>>();
    let streams =
        Arc::new(Http2Connection { connection, remote, router, tasks, closing: Notify::new() });
    let handshake = Builder::new()
        .max_concurrent_streams(STREAMS_MAX)
        .max_header_list_size(u32::try_from(HEAD_BYTES_MAX).expect("some kilobytes"))
        .max_send_buffer_size(SEND_BYTES_MAX)
        .initial_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .handshake::<S, Bytes>(stream);
    let Ok(Ok(mut serving)) = timeout(keep_alive.header_timeout, handshake).await else { return };

    // A new connection should send a request at once, so the first one does not get the idle timeout.
    let (mut running, mut idle_max, mut is_closing) =
        (JoinSet::new(), keep_alive.header_timeout, false);
    loop {
        tokio::select! {
            biased;
            Some(mut task) = arriving.recv() => {
                if task.as_mut().now_or_never().is_none() {
                    running.spawn(task);
                }
                continue;
            }
            Some(_) = running.join_next() => continue,
            accepted = serving.accept() => {
                // Connection errors are the client's concern, and are ignored.
                let Some(Ok((request, reply))) = accepted else { return };
                running.spawn(respond(Arc::clone(&streams), request, reply));
                idle_max = keep_alive.idle_timeout;
                continue;
            }
            () = sleep(FINISH_MAX), if is_closing && running.is_empty() => return,
            () = sleep(idle_max), if !is_closing && running.is_empty() => {}
            () = streams.connection.ended(), if !is_closing => {}
            () = streams.closing.notified(), if !is_closing => {}
        }
        serving.graceful_shutdown();
        is_closing = true;
    }
}

/// Serves a request, with a handle of its own: [`Connection::finish`] ends this stream alone.
///
/// curl ends an upload as soon as it sees the head of a refusal. The body is then shorter than its `Content-Length`, so h2
/// resets the stream and drops what it has not sent. Such a refusal is therefore queued whole, by the task of the connection.
async fn respond(
    streams: Arc<Http2Connection>,
    request: Request<RecvStream>,
    mut reply: SendResponse<Bytes>,
) {
    let handle = streams.connection.for_stream();
    let request = prepare(request, &streams, Arc::clone(&handle));
    let has_length = request.body().size_hint().lower() > 0;
    let ends_upload = move |status: StatusCode| has_length && status.as_u16() >= 300;
    let mut router = streams.router.clone();
    let mut handler = pin!(async move {
        let Ok(response) = router.call(request).await;
        if ends_upload(response.status()) { buffered(response).await } else { Ok(response) }
    });
    let outcome = poll_fn(|cx| {
        let mut hints = Vec::new();
        let polled = handle.poll_handler(handler.as_mut(), cx, |it| hints.push(it));
        // h2 would send a hint even on a stream that has been reset.
        if (polled.is_pending() || !hints.is_empty()) && reply.poll_reset(cx).is_ready() {
            return Poll::Ready(Err(Reason::CANCEL));
        }
        for headers in hints {
            let mut hint = Response::new(());
            (*hint.status_mut(), *hint.headers_mut()) = (StatusCode::EARLY_HINTS, headers);
            reply.send_informational(hint).ok();
        }
        polled
    });
    let response = match outcome.await {
        Ok(response) => response,
        Err(reason) => return reply.send_reset(reason),
    };
    if response.headers().get(CONNECTION).is_some_and(|it| it == "close") {
        streams.closing.notify_one();
    }
    let status = response.status();
    let sending = async move {
        tokio::select! {
            biased;
            () = send(response, reply) => {}
            () = handle.finished() => {}
        }
    };
    if ends_upload(status) {
        // The receiver is dropped with the connection.
        streams.tasks.send(Box::pin(sending)).ok();
    } else {
        sending.await;
    }
}

/// Gives a request the extensions, headers and body that the router expects.
fn prepare(
    mut request: Request<RecvStream>,
    streams: &Http2Connection,
    handle: Arc<Connection>,
) -> Request<Body> {
    request.extensions_mut().insert(handle);
    request.extensions_mut().insert(streams.remote);
    as_http1(&mut request);
    let length = request.headers().get(CONTENT_LENGTH);
    let left_bytes = length.and_then(|it| it.to_str().ok()?.parse::<u64>().ok());
    // What follows the head of a CONNECT is meant for a tunnel, and is not a body.
    let is_connect = request.method() == Method::CONNECT;
    request.map(|stream| {
        if is_connect || stream.is_end_stream() {
            return Body::empty();
        }
        Body::new(LingeringBody::new(
            Body::new(Http2RequestBody { stream, left_bytes }),
            streams.tasks.clone(),
        ))
    })
}

/// Waits for all of a body that is known to be short.
async fn buffered(response: Response<Body>) -> Result<Response<Body>, Reason> {
    let length = response.body().size_hint().exact();
    let Some(length) = length.filter(|it| (1..=SEND_BYTES_MAX as u64).contains(it)) else {
        return Ok(response);
    };
    let (mut head, body) = response.into_parts();
    // A collected body does not report its length.
    head.headers.entry(CONTENT_LENGTH).or_insert_with(|| length.into());
    let whole = body.collect().await.map_err(|it| reason(&it))?;
    Ok(Response::from_parts(head, Body::new(whole)))
}

/// Gives a request the form that it has in HTTP/1.1, which signatures, caches and upstreams expect: a `Host`, a path as
/// its URI, and one `Cookie`. Source: RFC 9113, 8.2.3 and 8.3.1.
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

// Conversion between the frames of an HTTP/2 stream and request and response bodies.

/// Headers that a response must not have. Source: RFC 9113, 8.2.2.
const OF_CONNECTION: [&str; 6] =
    ["connection", "keep-alive", "proxy-connection", "te", "transfer-encoding", "upgrade"];

/// The body of a request.
pub(crate) struct Http2RequestBody {
    pub(crate) stream: RecvStream,
    /// Remaining bytes of its `Content-Length`, which h2 enforces.
    pub(crate) left_bytes: Option<u64>,
}

/// Sends a response, as fast as its client reads.
pub(crate) async fn send(response: Response<Body>, mut reply: SendResponse<Bytes>) {
    let (mut head, body) = response.into_parts();
    for name in OF_CONNECTION {
        head.headers.remove(name);
    }
    head.headers.entry(DATE).or_insert_with(date);
    let is_empty = body.is_end_stream();
    if let Some(length) = body.size_hint().exact().filter(|_| !is_empty) {
        head.headers.entry(CONTENT_LENGTH).or_insert_with(|| length.into());
    }
    let Ok(mut stream) = reply.send_response(Response::from_parts(head, ()), is_empty) else {
        return reply.send_reset(Reason::INTERNAL_ERROR);
    };
    if !is_empty && let Err(error) = send_body(ChunkedBody::new(body), &mut stream).await {
        stream.send_reset(error.reason().unwrap_or(Reason::INTERNAL_ERROR));
    }
}

async fn send_body(mut body: ChunkedBody, stream: &mut SendStream<Bytes>) -> Result<(), h2::Error> {
    loop {
        let next = poll_fn(|cx| match stream.poll_reset(cx) {
            Poll::Ready(_) => Poll::Ready(Some(Err(Reason::CANCEL))),
            Poll::Pending => Pin::new(&mut body).poll_frame(cx).map_err(|it| reason(&it)),
        });
        let Some(frame) = next.await.transpose()? else {
            return stream.send_data(Bytes::new(), true);
        };
        let data = match frame.into_data() {
            Ok(data) => data,
            Err(frame) => return stream.send_trailers(frame.into_trailers().unwrap_or_default()),
        };
        if !data.is_empty() {
            // h2 buffers the rest of a chunk, and has capacity again when it has sent that.
            stream.reserve_capacity(1);
            while stream.capacity() == 0 {
                poll_fn(|cx| stream.poll_capacity(cx)).await.ok_or(Reason::CANCEL)??;
            }
        }
        if body.is_end_stream() {
            return stream.send_data(data, true);
        }
        stream.send_data(data, false)?;
    }
}

/// Why a stream is reset when its body has failed. The reason of an upstream is passed on.
pub(crate) fn reason(error: &(dyn Error + 'static)) -> Reason {
    successors(Some(error), |it| (*it).source())
        .find_map(|it| it.downcast_ref::<h2::Error>()?.reason())
        .unwrap_or(Reason::INTERNAL_ERROR)
}

fn date() -> HeaderValue {
    let now = UNIX_EPOCH + Duration::from_micros(world::now().0);
    HeaderValue::try_from(httpdate::fmt_http_date(now)).expect("a date is ASCII")
}

impl HttpBody for Http2RequestBody {
    type Data = Bytes;
    type Error = h2::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, h2::Error>>> {
        let Some(data) = ready!(self.stream.poll_data(cx)?) else {
            let trailers = ready!(self.stream.poll_trailers(cx))?;
            return Poll::Ready(trailers.map(|it| Ok(Frame::trailers(it))));
        };
        // A stream that has been reset has returned its capacity already.
        self.stream.flow_control().release_capacity(data.len()).ok();
        self.left_bytes = self.left_bytes.map(|it| it.saturating_sub(data.len() as u64));
        Poll::Ready(Some(Ok(Frame::data(data))))
    }

    fn is_end_stream(&self) -> bool {
        self.stream.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.left_bytes.map_or_default(SizeHint::with_exact)
    }
}

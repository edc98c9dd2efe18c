//! Bulk requests as NDJSON: one request per line, one response per line, in order. Both are streamed; replies
//! that the client does not read yet wait in a [`ReplySpool`].

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use axum::body::{Body, BodyDataStream};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::Response;
use bytes::{Bytes, BytesMut};
use entity::{Caller, Problem};
use futures::StreamExt;
use futures::stream::{poll_fn, unfold};
use serde_json::json;
use tokio::sync::mpsc::unbounded_channel;
use tokio::sync::watch;
use tokio::time::timeout;

use crate::Gateway;
use crate::admission::{AdmissionRequest, Credentials};
use crate::endpoint::Endpoint;
use crate::idempotency::SentKey;
use crate::limiter::{LimitScope, RequestClient};
use crate::middleware::RequestArrival;
use crate::problem::{BODY_INCOMPLETE, BODY_TIMEOUT, BODY_TOO_LARGE, HTTP_ONLY, RouteFailure};

/// Content type of the request and the response.
const NDJSON: &str = "application/x-ndjson";

/// Lines that are served concurrently. Their replies are sent in order.
const AT_ONCE: usize = 16;

/// An NDJSON request.
pub(crate) struct BulkRequest {
    pub(crate) gateway: Arc<Gateway>,
    pub(crate) endpoint: Arc<Endpoint>,
    pub(crate) arrival: RequestArrival,
    pub(crate) caller: Caller,
    pub(crate) visitor: RequestClient,
    pub(crate) head: Parts,
    pub(crate) parts: Vec<(String, String)>,
    /// The request's `Idempotency-Key`, if any: the prefix of the keys of its lines.
    pub(crate) key: Option<SentKey>,
}

/// Splits a streaming body into lines.
struct BulkLines {
    body: BodyDataStream,
    /// Received bytes of an incomplete line.
    rest: BytesMut,
    bytes_max: usize,
    read_timeout: Duration,
    count: u64,
    is_over: bool,
    spool: ReplySpool,
    /// The spool is full, and the client waits to send the rest before it reads.
    is_refused: bool,
}

/// A line with its number, from 1.
type BulkLine = (u64, Result<Bytes, Problem>);

pub(crate) fn is_bulk(headers: &HeaderMap) -> bool {
    headers.get(header::CONTENT_TYPE).is_some_and(|it| it.as_bytes().starts_with(NDJSON.as_bytes()))
}

impl BulkLines {
    /// The next non-empty line. An error ends the stream, since the start of the next line is unknown.
    async fn next(&mut self) -> Option<BulkLine> {
        while self.is_refused && self.read().await == Ok(true) {
            self.rest.clear();
        }
        while !self.is_over {
            let line = match self.rest.iter().position(|it| *it == b'\n') {
                Some(end) => Ok(self.rest.split_to(end + 1).freeze()),
                None => match self.read().await {
                    Ok(true) => continue,
                    Ok(false) => {
                        self.is_over = true;
                        Ok(self.rest.split().freeze())
                    }
                    Err(problem) => {
                        self.is_over = true;
                        Err(problem)
                    }
                },
            };
            if line.as_ref().is_ok_and(|it| it.trim_ascii().is_empty()) {
                continue;
            }
            self.count += 1;
            if let Err(problem) = self.spool.wait_for_room(self.read_timeout).await {
                (self.is_refused, self.is_over) = (!self.is_over, true);
                self.rest.clear();
                return Some((self.count, Err(problem)));
            }
            return Some((self.count, line));
        }
        None
    }

    /// Reads the next chunk. Returns whether there was one.
    async fn read(&mut self) -> Result<bool, Problem> {
        if self.rest.len() > self.bytes_max {
            let detail = format!("The line is longer than {} bytes.", self.bytes_max);
            return Err(BODY_TOO_LARGE.because(detail));
        }
        let late = || BODY_TIMEOUT.because("The next line did not arrive in time.");
        let more = timeout(self.read_timeout, self.body.next()).await.map_err(|_late| late())?;
        let broken =
            |_| BODY_INCOMPLETE.because("The body is truncated, or its framing is malformed.");
        let more = more.transpose().map_err(broken)?;
        self.rest.extend_from_slice(more.as_deref().unwrap_or_default());
        Ok(more.is_some())
    }
}

impl BulkRequest {
    /// Serves each line as a separate request.
    pub(crate) fn respond(self, body: Body) -> Response {
        let spool = ReplySpool::new(Arc::clone(&self.gateway.spooled_reply_bytes));
        let lines = BulkLines {
            body: body.into_data_stream(),
            rest: BytesMut::new(),
            bytes_max: self.gateway.body_bytes_max,
            read_timeout: self.gateway.request_timeout,
            count: 0,
            is_over: false,
            spool: spool.clone(),
            is_refused: false,
        };
        let client = self.gateway.client.clone();
        let bulk = Arc::new(self);
        let lines = unfold(lines, |mut lines| async { Some((lines.next().await?, lines)) });
        let answers = lines.map(move |line| Arc::clone(&bulk).answer(line)).buffered(AT_ONCE);
        // A task of its own, because the body of a response is polled only while the socket has room.
        let (sender, mut spooled) = unbounded_channel();
        client.supervisor().spawn("bulk", async move {
            let sending = answers.for_each(|line| {
                // Without a receiver the other branch ends the task.
                sender.send(Some(spool.add(line))).ok();
                std::future::ready(())
            });
            tokio::select! {
                biased;
                () = sender.closed() => {}
                () = sending => drop(sender.send(None)),
            }
        });
        let replies = poll_fn(move |cx| {
            spooled.poll_recv(cx).map(|next| match next {
                Some(reply) => reply.map(|it| Ok(it.line.clone())),
                // The client must not mistake the response for complete.
                None => Some(Err(std::io::Error::other("the task of the request has ended"))),
            })
        });
        let mut response = Response::new(Body::from_stream(replies.fuse()));
        response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(NDJSON));
        response
    }

    async fn answer(self: Arc<Self>, (number, line): BulkLine) -> Bytes {
        let served = match line {
            Ok(line) => self.serve(number, &line).await,
            Err(problem) => Err(problem.into()),
        };
        let answer = match served {
            Ok(reply) => return format!("{{\"line\":{number},\"reply\":{reply}}}\n").into(),
            Err(RouteFailure { problem: Problem { class, detail }, effect }) => json!({
                "line": number,
                "problem": {
                    "status": class.status,
                    "code": class.code,
                    "detail": detail,
                    "effect": effect,
                },
            }),
        };
        format!("{answer}\n").into()
    }

    async fn serve(&self, number: u64, line: &Bytes) -> Result<String, RouteFailure> {
        let Self { gateway, endpoint, arrival, caller, visitor, head, parts, key } = self;
        let mut input = endpoint.input(parts.iter().cloned(), "", line)?;
        input.fields.extend(endpoint.header_fields(&head.headers));
        // The request itself was already counted, which covers the first line.
        let scope = if number == 1 { LimitScope::Input } else { LimitScope::All };
        let (target, access) = (endpoint.target(&input), endpoint.route.access);
        let entry = AdmissionRequest { arrival: *arrival, visitor, target, access, scope };
        let mut pass = gateway.enter(entry, Credentials::Authenticated(caller.clone())).await?;
        // The body may stream for longer than its session lasts.
        let arrival = RequestArrival::of(gateway, arrival.trace, 0);
        gateway.authorize_route(AdmissionRequest { arrival, ..entry }, &head.headers).await?;
        if let Some(key) = key {
            let fingerprint = endpoint.fingerprint(head, line);
            pass.set_key(Some(key.line(number)?.of(&gateway.driver, caller, fingerprint).await?));
        }
        pass.renew_deadline();
        let reply = pass.serve(endpoint, &input).await?;
        reply.into_json().ok_or_else(|| HTTP_ONLY.because("Bytes are no line of JSON.").into())
    }
}

// Replies of bulk requests that wait for their clients.
//
// Many clients read only after they have sent everything. If the node stopped reading when their socket is full,
// each would wait for the other.

/// Most replies that wait on one node, in MiB.
const SPOOLED_MIB_MAX: usize = 64;

/// The waiting replies of one request. Clones share state.
#[derive(Clone)]
pub(crate) struct ReplySpool {
    node_bytes: Arc<AtomicUsize>,
    request_bytes: watch::Sender<usize>,
}

/// A reply that counts against the limit until it is dropped.
pub(crate) struct SpooledReply {
    pub(crate) line: Bytes,
    spool: ReplySpool,
}

impl ReplySpool {
    /// `node_bytes` is shared by all requests of a node.
    pub(crate) fn new(node_bytes: Arc<AtomicUsize>) -> Self {
        Self { node_bytes, request_bytes: watch::Sender::new(0) }
    }

    pub(crate) fn add(&self, line: Bytes) -> SpooledReply {
        self.node_bytes.fetch_add(line.len(), Ordering::Relaxed);
        self.request_bytes.send_modify(|bytes| *bytes += line.len());
        SpooledReply { line, spool: self.clone() }
    }

    /// Waits until a further line may run. A client that has read all its replies needs no room, so other clients
    /// cannot block it.
    async fn wait_for_room(&self, read_timeout: Duration) -> Result<(), Problem> {
        let mut request_bytes = self.request_bytes.subscribe();
        let is_full = || self.node_bytes.load(Ordering::Relaxed) >= SPOOLED_MIB_MAX << 20;
        while *request_bytes.borrow_and_update() > 0 && is_full() {
            if timeout(read_timeout, request_bytes.changed()).await.is_err() && is_full() {
                return Err(BODY_TOO_LARGE.because(format!(
                    "The node holds {SPOOLED_MIB_MAX} MiB of unread replies. This line and all later ones \
                     were not run. Read the response while sending, or send fewer lines."
                )));
            }
        }
        Ok(())
    }
}

impl Drop for SpooledReply {
    fn drop(&mut self) {
        self.spool.node_bytes.fetch_sub(self.line.len(), Ordering::Relaxed);
        self.spool.request_bytes.send_modify(|bytes| *bytes -= self.line.len());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_full_spool_refuses_only_clients_that_do_not_read() {
        let (node, second) = (Arc::default(), Duration::from_secs(1));
        let [deaf, reading] = [(); 2].map(|()| ReplySpool::new(Arc::clone(&node)));
        let mebibyte = Bytes::from(vec![0; 1 << 20]);
        let mut unread = Vec::new();
        for _ in 0..SPOOLED_MIB_MAX {
            assert_eq!(deaf.wait_for_room(second).await, Ok(()));
            unread.push(deaf.add(mebibyte.clone()));
        }
        assert_eq!(deaf.wait_for_room(second).await.unwrap_err().class, BODY_TOO_LARGE);

        let reply = reading.add(mebibyte);
        let (room, ()) = tokio::join!(reading.wait_for_room(second), async { drop(reply) });
        assert_eq!(room, Ok(()));
        drop(unread);
        assert_eq!(node.load(Ordering::Relaxed), 0);
    }
}

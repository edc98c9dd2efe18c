//! The node's end of the streamed bodies of one call. `js/bodies.js` is the other end.
//!
//! A worker asks for each chunk that it reads, and waits for a reply to each that it writes. A body that it passes on unread
//! never enters its process, and outlives the call.

use std::collections::BTreeMap;
use std::future::{poll_fn, ready};
use std::sync::Arc;
use std::task::Poll;

use futures::future::BoxFuture;
use futures::stream::{self, FuturesUnordered};
use futures::{FutureExt, StreamExt, TryStreamExt};
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::mpsc::{Sender, channel};

use crate::api::{Body, Call, Chunks, HostReply};
use crate::limits::{CHUNK_BYTES_MAX, HOST_CALLS_MAX, OPEN_BODIES_MAX};
use crate::place::CallProgress;
use crate::wire::{self, Content};

/// The id of the body of the client's request. That of a response is the id of its host call.
const REQUEST_ID: u64 = 0;

/// Chunks that a worker may write ahead of their reader.
const CHUNKS_AHEAD_MAX: usize = 4;

/// Most pending frames about sinks: a reply and a cancellation for each subrequest, and for the response.
const NOTICES_MAX: usize = 2 * (HOST_CALLS_MAX + 1);

const BROKEN: &str = "the script has not completed the body";
const EVICTED: &str = "The body was cancelled, because too many responses were left unread";

/// The streams of a call, by id. A method returns `None` if the worker has violated the protocol.
pub(crate) struct CallStreams {
    pub(crate) progress: Arc<CallProgress>,
    sources: BTreeMap<u64, BodySource>,
    /// The bodies that the worker writes. An empty chunk completes one.
    sinks: BTreeMap<u64, Sender<Result<Vec<u8>, String>>>,
    notices: FuturesUnordered<BoxFuture<'static, Vec<u8>>>,
}

/// A body that the worker may read.
struct BodySource {
    chunks: Chunks,
    length: Option<u64>,
    /// Whether the worker waits for a chunk.
    is_wanted: bool,
    /// Whether it is a response of which nothing was asked for, and which still holds its connection.
    is_unread: bool,
}

impl CallStreams {
    pub(crate) fn new(progress: Arc<CallProgress>) -> Self {
        let (sources, sinks) = (BTreeMap::new(), BTreeMap::new());
        Self { progress, sources, sinks, notices: FuturesUnordered::new() }
    }

    /// Returns the frame that begins a call, and keeps the stream of its request.
    pub(crate) fn begin(&mut self, call: Call) -> Vec<u8> {
        let frame = wire::call(&call);
        if let Call::Fetch(request) = call {
            self.offer(REQUEST_ID, self.paced_by_client(request.body));
        }
        frame
    }

    /// Returns the frame that answers a host call, and keeps the stream of its response.
    pub(crate) fn reply(&mut self, id: u64, result: Result<HostReply, String>) -> Vec<u8> {
        let frame = wire::reply(id, &result);
        if let Ok(HostReply::Response(response)) = result {
            self.offer(id, response.body);
        }
        frame
    }

    /// Returns the body of the response to the client.
    pub(crate) fn response(&mut self, content: Content, bytes: Vec<u8>) -> Option<Body> {
        self.progress.allow_background();
        Some(match (content, self.body(content, bytes)?) {
            (Content::Written(..), Body::Stream { chunks, length }) => {
                Body::Stream { chunks: self.progress.deliver(chunks), length }
            }
            (_, body) => body,
        })
    }

    /// Returns the body of a message from the worker, whose frame has `bytes`.
    pub(crate) fn body(&mut self, content: Content, bytes: Vec<u8>) -> Option<Body> {
        match content {
            Content::Whole => Some(Body::Whole(bytes)),
            Content::Relayed(id) => {
                let BodySource { chunks, length, .. } = self.sources.remove(&id)?;
                Some(Body::Stream { chunks, length })
            }
            Content::Written(id, length) => {
                let (sender, receiver) = channel(CHUNKS_AHEAD_MAX);
                self.sinks.insert(id, sender.clone());
                self.notices
                    .push(async move { sender.closed().map(|()| wire::gone(id)).await }.boxed());
                let chunks = stream::try_unfold(receiver, |mut receiver| async move {
                    let chunk = receiver.recv().await.ok_or(BROKEN)??;
                    Ok((!chunk.is_empty()).then_some((chunk, receiver)))
                });
                Some(Body::Stream { chunks: chunks.boxed(), length })
            }
        }
    }

    pub(crate) fn read(&mut self, id: u64) -> Option<()> {
        let source = self.sources.get_mut(&id)?;
        (source.is_wanted, source.is_unread) = (true, false);
        Some(())
    }

    pub(crate) fn write(&mut self, id: u64, chunk: Vec<u8>) -> Option<()> {
        let (sender, is_last) = (self.sinks.get(&id)?.clone(), chunk.is_empty());
        let fits = chunk.len() <= CHUNK_BYTES_MAX && self.notices.len() < NOTICES_MAX;
        if !fits || matches!(sender.try_send(Ok(chunk)), Err(TrySendError::Full(_))) {
            return None;
        }
        if !is_last {
            let room = async move { sender.reserve().map(|_| wire::chunk(id, Ok(&[]))).await };
            self.notices.push(room.boxed());
        }
        Some(())
    }

    pub(crate) fn cancel(&mut self, id: u64) {
        self.sources.remove(&id);
        if let Some(sender) = self.sinks.remove(&id) {
            let told = async move { sender.send(Err(BROKEN.into())).map(|_| wire::gone(id)).await };
            self.notices.push(told.boxed());
        }
    }

    /// Returns the next frame for the worker, and is cancel-safe.
    pub(crate) async fn next_frame(&mut self) -> Vec<u8> {
        poll_fn(|cx| {
            if let Poll::Ready(Some(frame)) = self.notices.poll_next_unpin(cx) {
                return Poll::Ready(frame);
            }
            for (id, source) in self.sources.iter_mut().filter(|it| it.1.is_wanted) {
                if let Poll::Ready(chunk) = source.chunks.poll_next_unpin(cx) {
                    source.is_wanted = false;
                    let chunk = chunk.unwrap_or(Ok(Vec::new()));
                    return Poll::Ready(wire::chunk(*id, chunk.as_deref().map_err(String::as_str)));
                }
            }
            Poll::Pending
        })
        .await
    }

    fn offer(&mut self, id: u64, body: Body) {
        let Body::Stream { chunks, length } = body else { return };
        let chunks = chunks.try_filter(|it| ready(!it.is_empty())).fuse().boxed();
        let is_unread = id != REQUEST_ID;
        self.sources.insert(id, BodySource { chunks, length, is_wanted: false, is_unread });
        let mut unread = self.sources.values_mut().filter(|it| it.is_unread);
        if let Some(oldest) = unread.nth_back(OPEN_BODIES_MAX) {
            (oldest.chunks, oldest.is_unread) =
                (stream::iter([Err(EVICTED.into())]).boxed(), false);
        }
    }

    fn paced_by_client(&self, body: Body) -> Body {
        let Body::Stream { chunks, length } = body else { return body };
        let progress = Arc::clone(&self.progress);
        progress.allow_background();
        Body::Stream { chunks: chunks.inspect(move |_| progress.moved()).boxed(), length }
    }
}

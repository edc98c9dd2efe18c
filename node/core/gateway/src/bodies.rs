//! Bodies, wrapped so that a stream or a connection lasts as long as its client needs it.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::body::{Body, HttpBody};
use bytes::Bytes;
use futures::future::BoxFuture;
use http_body_util::BodyExt;
use hyper::body::{Frame, SizeHint};
use tokio::sync::mpsc::UnboundedSender;
use tokio::time::{Instant, timeout_at};

/// Most bytes of one response that wait for a client that does not read.
pub(crate) const SEND_BYTES_MAX: usize = 64 * 1024;

/// How long the rest of a refused request is read and discarded.
const LINGER: Duration = Duration::from_secs(2);

/// Request body that is drained for [`LINGER`] when its handler drops it early. h2 would reset the stream at once,
/// and curl before 8 then reports a stream error instead of the refusal. In HTTP/1.1 hyper would close the connection
/// unannounced, and the client's next request would fail.
pub(crate) struct LingeringBody {
    body: Option<Body>,
    since: Option<Instant>,
    tasks: UnboundedSender<BoxFuture<'static, ()>>,
}

/// Response body in chunks of at most [`SEND_BYTES_MAX`]. h2 takes a chunk of any size at once; the request would
/// then count as answered, and its connection as idle, while a slow client is still reading.
pub(crate) struct ChunkedBody {
    body: Body,
    rest: Bytes,
}

impl LingeringBody {
    pub(crate) fn new(body: Body, tasks: UnboundedSender<BoxFuture<'static, ()>>) -> Self {
        Self { body: Some(body), since: None, tasks }
    }

    /// Counts [`LINGER`] from now, so that a body that has timed out holds its connection no longer.
    pub(crate) fn starting_now(mut self) -> Self {
        self.since = Some(Instant::now());
        self
    }
}

impl HttpBody for LingeringBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        self.body.as_mut().map_or(Poll::Ready(None), |it| Pin::new(it).poll_frame(cx))
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.body.as_ref().map_or_default(Body::size_hint)
    }
}

impl Drop for LingeringBody {
    fn drop(&mut self) {
        let Some(mut body) = self.body.take().filter(|it| !it.is_end_stream()) else { return };
        let drain = async move { while let Some(Ok(_)) = body.frame().await {} };
        let end = self.since.unwrap_or_else(Instant::now) + LINGER;
        // A client that sends for longer gets the reset. The receiver goes with the connection.
        self.tasks.send(Box::pin(async move { timeout_at(end, drain).await.unwrap_or(()) })).ok();
    }
}

impl ChunkedBody {
    pub(crate) fn new(body: Body) -> Self {
        Self { body, rest: Bytes::new() }
    }
}

impl HttpBody for ChunkedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        if self.rest.is_empty() {
            match ready!(Pin::new(&mut self.body).poll_frame(cx)?).map(Frame::into_data) {
                Some(Ok(data)) => self.rest = data,
                Some(Err(trailers)) => return Poll::Ready(Some(Ok(trailers))),
                None => return Poll::Ready(None),
            }
        }
        let length = self.rest.len().min(SEND_BYTES_MAX);
        Poll::Ready(Some(Ok(Frame::data(self.rest.split_to(length)))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let exact = self.body.size_hint().exact();
        exact.map_or_default(|it| SizeHint::with_exact(it + self.rest.len() as u64))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_long_response_comes_in_chunks_and_keeps_its_length() {
        let mut body = ChunkedBody::new(vec![0; 2 * SEND_BYTES_MAX + 1].into());
        for left in [2 * SEND_BYTES_MAX + 1, SEND_BYTES_MAX + 1, 1] {
            assert_eq!(
                (body.size_hint().exact(), body.is_end_stream()),
                (Some(left as u64), false)
            );
            let chunk = body.frame().await.unwrap().unwrap().into_data().unwrap();
            assert_eq!(chunk.len(), left.min(SEND_BYTES_MAX));
        }
        assert!(body.is_end_stream() && body.frame().await.is_none());
    }
}

//! Bodies that stream through the proxy, for as long as they flow.

use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use futures::future::{BoxFuture, FutureExt, TryFutureExt};
use http_body_util::{BodyExt, Collected, Limited};
use hyper::body::{Body as HttpBody, Bytes, Frame, SizeHint};
use tasks::Shared;
use tokio::sync::oneshot;
use tokio::task::AbortHandle;
use tokio::time::{Instant, Sleep, sleep, sleep_until};

use crate::backend::InFlight;
use crate::http_cache::{Body, BodyError};

/// The body of a request. Clones share it, so an attempt that has read nothing leaves it to the next.
#[derive(Clone, Default)]
pub(crate) struct ProxyRequestBody(Option<Arc<Shared<RequestBodySource>>>);

struct RequestBodySource {
    /// None once it has been ended for a pause.
    body: Option<Body>,
    progress: RequestBodyProgress,
    /// The task that waits for the client.
    reader: Option<Waker>,
    /// The task of a connection that serves this upload alone.
    connection: Option<AbortHandle>,
}

/// Watches an upload that was answered early, without keeping it alive.
pub(crate) struct UploadWatchdog(Weak<Shared<RequestBodySource>>);

/// How far an upload is.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RequestBodyProgress {
    /// When the last piece was passed on, if any was.
    pub(crate) at: Option<Instant>,
    /// Whether the server wants more, and the client has not sent it.
    pub(crate) is_starved: bool,
    /// Whether the client has broken it off.
    pub(crate) is_broken: bool,
    has_ended: bool,
}

/// The body of a response. It ends with an error when it is silent for too long.
pub(crate) struct ProxyResponseBody {
    body: Body,
    idle_max: Duration,
    silence: Option<Pin<Box<Sleep>>>,
    _counted: InFlight,
    /// Dropping it starts the [`UploadWatchdog`] of the upload.
    _responding: Option<oneshot::Sender<()>>,
}

impl ProxyRequestBody {
    pub(crate) fn new(body: Body) -> Self {
        Self((!body.is_end_stream()).then(|| {
            let (body, progress) = (Some(body), RequestBodyProgress::default());
            Arc::new(Shared::new(RequestBodySource {
                body,
                progress,
                reader: None,
                connection: None,
            }))
        }))
    }

    /// Returns a watchdog, unless all of it has been passed on.
    pub(crate) fn watchdog(&self) -> Option<UploadWatchdog> {
        self.0.as_ref().filter(|_| !self.has_ended()).map(|it| UploadWatchdog(Arc::downgrade(it)))
    }

    /// Names the task that the watchdog ends with the upload.
    pub(crate) fn set_connection(&self, task: Option<AbortHandle>) {
        if let Some(source) = &self.0 {
            source.with(|it| it.connection = task);
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Whether all of it has been passed on.
    pub(crate) fn has_ended(&self) -> bool {
        self.is_end_stream() || self.progress().has_ended
    }

    pub(crate) fn progress(&self) -> RequestBodyProgress {
        self.0.as_ref().map_or_default(|it| it.with(|it| it.progress))
    }
}

impl HttpBody for ProxyRequestBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let Some(shared) = &self.0 else { return Poll::Ready(None) };
        shared.with(|RequestBodySource { body, progress, reader, .. }| {
            let Some(body) = body else {
                return Poll::Ready(Some(Err("the upload has paused for too long".into())));
            };
            let Poll::Ready(frame) = Pin::new(body).poll_frame(cx) else {
                progress.is_starved = true;
                *reader = Some(cx.waker().clone());
                return Poll::Pending;
            };
            let is_broken = matches!(frame, Some(Err(_)));
            let has_ended = !matches!(&frame, Some(Ok(it)) if it.is_data());
            *progress = RequestBodyProgress {
                at: Some(Instant::now()),
                is_starved: false,
                is_broken,
                has_ended,
            };
            Poll::Ready(frame)
        })
    }

    fn is_end_stream(&self) -> bool {
        self.0
            .as_ref()
            .is_none_or(|it| it.with(|it| it.body.as_ref().is_some_and(HttpBody::is_end_stream)))
    }

    fn size_hint(&self) -> SizeHint {
        self.0.as_ref().map_or(SizeHint::with_exact(0), |it| {
            it.with(|it| it.body.as_ref().map_or_default(HttpBody::size_hint))
        })
    }
}

impl UploadWatchdog {
    /// Ends the upload when its client or its server pauses after the response. Until then the limit of the response
    /// applies, because the client of a bidirectional stream may only listen.
    pub(crate) async fn run(self, responded: oneshot::Receiver<()>, pause_max: Duration) {
        responded.await.ok();
        let mut since = Instant::now();
        while self.0.strong_count() > 0 {
            sleep_until(since + pause_max).await;
            let Some(source) = self.0.upgrade() else { return };
            if let Some(moved) = source.with(|it| it.progress.at).filter(|it| *it > since) {
                since = moved;
                continue;
            }
            let (_body, reader, connection) =
                source.with(|it| (it.body.take(), it.reader.take(), it.connection.take()));
            if let Some(connection) = connection {
                connection.abort();
            } else if let Some(reader) = reader {
                reader.wake();
            }
            return;
        }
    }
}

impl ProxyResponseBody {
    pub(crate) fn new(
        body: Body,
        idle_max: Duration,
        counted: InFlight,
        responding: Option<oneshot::Sender<()>>,
    ) -> Self {
        Self { body, idle_max, silence: None, _counted: counted, _responding: responding }
    }
}

impl HttpBody for ProxyResponseBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        if let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(cx) {
            self.silence = None;
            return Poll::Ready(frame);
        }
        let idle_max = self.idle_max;
        ready!(self.silence.get_or_insert_with(|| Box::pin(sleep(idle_max))).as_mut().poll(cx));
        Poll::Ready(Some(Err("the upstream has been silent for too long".into())))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// Reads a body of at most `bytes_max` bytes. Boxed, because the compiler cannot prove the bounds of `Limited` within a future.
pub(crate) fn read_whole(
    body: Body,
    bytes_max: usize,
) -> BoxFuture<'static, Result<Bytes, BodyError>> {
    Limited::new(body, bytes_max).collect().map_ok(Collected::to_bytes).boxed()
}

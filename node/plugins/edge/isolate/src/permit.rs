//! Concurrency permit and deadline of one call.
//!
//! A call that only streams or runs `waitUntil` moves to the background, so that it keeps no other call waiting.

use std::convert::Infallible;
use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::{StreamExt, stream};
use tasks::Shared;
use tokio::sync::{Notify, Semaphore, SemaphorePermit};
use tokio::time::{Instant, sleep, sleep_until};

use crate::api::BodyChunks;

/// A call keeps its permit this long after its response: waiting for its process is quicker than starting another.
const BACKGROUND_DELAY: Duration = Duration::from_millis(10);

/// Progress of a call's exchange with its client.
pub(crate) struct CallProgress {
    moved_at: Shared<Instant>,
    /// Whether the client waits for the next chunk of the response.
    is_awaited: AtomicBool,
    may_leave: Notify,
}

impl CallProgress {
    pub(crate) fn new() -> Arc<Self> {
        let moved_at = Shared::new(Instant::now());
        Arc::new(Self { moved_at, is_awaited: AtomicBool::new(false), may_leave: Notify::new() })
    }

    /// Notes that the client has sent or taken a chunk.
    pub(crate) fn moved(&self) {
        self.moved_at.with(|it| *it = Instant::now());
    }

    pub(crate) fn moved_at(&self) -> Instant {
        self.moved_at.with(|it| *it)
    }

    /// Suspends the deadline while the reader of a response waits for a chunk. The reader limits such a pause itself.
    pub(crate) fn deliver(self: &Arc<Self>, mut chunks: BodyChunks) -> BodyChunks {
        let (progress, mut pause) = (Arc::clone(self), None);
        let delivered = stream::poll_fn(move |cx| {
            let polled = chunks.poll_next_unpin(cx);
            if polled.is_pending() {
                pause.get_or_insert_with(|| DeadlinePause::begin(&progress));
            } else if pause.take().is_none() {
                progress.moved();
            }
            polled
        });
        delivered.boxed()
    }

    /// Notes that the call has responded, or that its client sets its pace.
    pub(crate) fn allow_background(&self) {
        self.may_leave.notify_one();
    }

    /// Resolves when nothing has moved for `wall_max`, unless the client waits for a chunk.
    pub(crate) async fn stalled(&self, wall_max: Duration) {
        let deadline = || {
            let is_awaited = self.is_awaited.load(Ordering::Acquire);
            (if is_awaited { Instant::now() } else { self.moved_at() }) + wall_max
        };
        while Instant::now() < deadline() {
            sleep_until(deadline()).await;
        }
    }

    /// Holds `place` until the call can move to the background. Never resolves.
    pub(crate) async fn hold(
        &self,
        place: SemaphorePermit<'_>,
        background: &Semaphore,
    ) -> Infallible {
        self.may_leave.notified().await;
        sleep(BACKGROUND_DELAY).await;
        let _permit = background.acquire().await;
        drop(place);
        pending().await
    }
}

/// The wait of a client for a chunk. The deadline begins anew when the chunk comes or the client leaves.
struct DeadlinePause(Arc<CallProgress>);

impl DeadlinePause {
    fn begin(progress: &Arc<CallProgress>) -> Self {
        progress.is_awaited.store(true, Ordering::Release);
        Self(Arc::clone(progress))
    }
}

impl Drop for DeadlinePause {
    fn drop(&mut self) {
        self.0.moved();
        self.0.is_awaited.store(false, Ordering::Release);
    }
}

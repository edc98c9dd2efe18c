//! Poller of a session's event sources. A push or a reply polls none of the sources that are usually quiet: polling a
//! WebSocket clears its read buffer, and waiting for the shutdown takes a lock that sessions share.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use futures::task::AtomicWaker;

/// A source of a session's events.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum EventSource {
    Requests,
    Outbox,
    Input,
    Timer,
    Shutdown,
}

/// The input precedes the timer, so that a pong which came during a slow write is read before its timeout.
const SOURCES: [EventSource; 5] = [
    EventSource::Requests,
    EventSource::Outbox,
    EventSource::Input,
    EventSource::Timer,
    EventSource::Shutdown,
];

/// Polls the sources round-robin, so that a busy one starves no other.
///
/// A quiet source that is pending is parked until a quiet source wakes the task. So it has to keep its waker between
/// two events: its future must not be dropped.
pub(super) struct EventPoller {
    flag: Arc<WakeFlag>,
    /// The waker of the quiet sources, which sets `flag`.
    waker: Waker,
    is_parked: [bool; SOURCES.len()],
    /// Index of the source that is polled first.
    first: usize,
}

#[derive(Default)]
struct WakeFlag {
    is_set: AtomicBool,
    task: AtomicWaker,
}

impl EventPoller {
    pub(super) fn new() -> Self {
        let flag = Arc::<WakeFlag>::default();
        Self { waker: Arc::clone(&flag).into(), flag, is_parked: [false; SOURCES.len()], first: 0 }
    }

    /// Polls for the next event. `poll_source` returns `None` for a source that is disabled now.
    pub(super) fn poll<T>(
        &mut self,
        cx: &mut Context<'_>,
        mut poll_source: impl FnMut(EventSource, &mut Context<'_>) -> Option<Poll<T>>,
    ) -> Poll<T> {
        // Registered before the flag is read, so that no wake-up is lost in between.
        self.flag.task.register(cx.waker());
        if self.flag.is_set.swap(false, Ordering::AcqRel) {
            self.is_parked.fill(false);
        }
        for index in (self.first..SOURCES.len()).chain(0..self.first) {
            if self.is_parked[index] {
                continue;
            }
            let source = SOURCES[index];
            let is_quiet = !matches!(source, EventSource::Requests | EventSource::Outbox);
            let polled = if is_quiet {
                poll_source(source, &mut Context::from_waker(&self.waker))
            } else {
                poll_source(source, cx)
            };
            match polled {
                Some(Poll::Ready(event)) => {
                    self.first = index + 1;
                    return Poll::Ready(event);
                }
                Some(Poll::Pending) => self.is_parked[index] = is_quiet,
                None => {}
            }
        }
        Poll::Pending
    }

    /// Has the quiet sources polled again, after one of them was changed.
    pub(super) fn unpark(&mut self) {
        self.is_parked.fill(false);
    }
}

impl Wake for WakeFlag {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_set.store(true, Ordering::Release);
        self.task.wake();
    }
}

#[cfg(test)]
mod tests {
    use super::EventSource::{Input, Outbox, Requests, Shutdown, Timer};
    use super::*;

    /// The sources that one call polls, if none is ready.
    fn polled(poller: &mut EventPoller, disabled: &[EventSource]) -> Vec<EventSource> {
        let mut sources = Vec::new();
        let event = poller.poll::<()>(&mut Context::from_waker(Waker::noop()), |source, _| {
            (!disabled.contains(&source)).then(|| {
                sources.push(source);
                Poll::Pending
            })
        });
        assert!(event.is_pending());
        sources
    }

    #[test]
    fn a_quiet_source_is_parked_only_after_it_was_pending() {
        let mut poller = EventPoller::new();
        assert_eq!(polled(&mut poller, &[Input]), [Requests, Outbox, Timer, Shutdown]);
        assert_eq!(polled(&mut poller, &[]), [Requests, Outbox, Input]);
        assert_eq!(polled(&mut poller, &[]), [Requests, Outbox]);
        poller.unpark();
        assert_eq!(polled(&mut poller, &[]), SOURCES);
    }

    #[test]
    fn a_parked_source_wakes_the_task_and_is_polled_again() {
        let (mut poller, task) = (EventPoller::new(), Arc::<WakeFlag>::default());
        let (waker, mut input) = (Waker::from(Arc::clone(&task)), None);
        let event = poller.poll::<()>(&mut Context::from_waker(&waker), |source, cx| {
            if source == Input {
                input = Some(cx.waker().clone());
            }
            Some(Poll::Pending)
        });
        assert!(event.is_pending());
        input.expect("it was polled").wake();
        assert!(task.is_set.load(Ordering::Acquire));
        assert_eq!(polled(&mut poller, &[]), SOURCES);
    }

    #[test]
    fn busy_sources_take_turns() {
        let (mut poller, mut cx) = (EventPoller::new(), Context::from_waker(Waker::noop()));
        for expected in [SOURCES, SOURCES].concat() {
            let event = poller.poll(&mut cx, |source, _| Some(Poll::Ready(source)));
            assert_eq!(event, Poll::Ready(expected));
        }
    }
}

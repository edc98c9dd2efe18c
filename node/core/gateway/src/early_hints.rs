//! Early hints: responses with status 103 that a handler sends ahead of its response. Source: RFC 8297.

use std::mem::{replace, take};
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker};

use axum::http::HeaderMap;
use axum::http::header::{CONTENT_SECURITY_POLICY, LINK, REFERRER_POLICY};

use crate::connections::Connection;

/// Most hints for one request. They are held in memory for a client that does not read.
const HINTS_MAX: usize = 8;

/// Sends hints to the client of one request. After the response it does nothing.
#[derive(Clone, Debug)]
pub struct EarlyHints {
    connection: Weak<Connection>,
    request: u64,
}

/// The hints for the current request of a connection or stream.
#[derive(Default)]
pub(crate) struct HintQueue {
    /// How many requests have been answered.
    request: u64,
    count: usize,
    queued: Vec<HeaderMap>,
    waker: Option<Waker>,
}

impl EarlyHints {
    /// Sends those of the headers that browsers honour in a hint.
    pub fn send(&self, headers: &HeaderMap) {
        let Some(connection) = self.connection.upgrade() else { return };
        let heeded = [CONTENT_SECURITY_POLICY, LINK, REFERRER_POLICY];
        let hint = headers.iter().filter(|it| heeded.contains(it.0));
        let hint: HeaderMap = hint.map(|(name, value)| (name.clone(), value.clone())).collect();
        connection.hints.with(|it| {
            if !hint.is_empty() && it.request == self.request && it.count < HINTS_MAX {
                it.count += 1;
                it.queued.push(hint);
                if let Some(waker) = it.waker.take() {
                    waker.wake();
                }
            }
        });
    }
}

impl Connection {
    /// The sender of hints for the request that is being served.
    pub fn early_hints(self: &Arc<Self>) -> EarlyHints {
        EarlyHints { connection: Arc::downgrade(self), request: self.hints.with(|it| it.request) }
    }

    /// Polls the handler of a request, and passes its hints to `send`.
    pub(crate) fn poll_handler<F: Future>(
        &self,
        handler: Pin<&mut F>,
        cx: &mut Context<'_>,
        send: impl FnMut(HeaderMap),
    ) -> Poll<F::Output> {
        let polled = handler.poll(cx);
        let hints = self.hints.with(|it| {
            if polled.is_ready() {
                let next = HintQueue { request: it.request + 1, ..HintQueue::default() };
                return replace(it, next).queued;
            }
            it.waker = Some(cx.waker().clone());
            take(&mut it.queued)
        });
        hints.into_iter().for_each(send);
        polled
    }
}

//! Clock lag of the nodes of `roost dev`. A new demo cluster starts days in the past, and its clocks move forward while
//! the demo is written, so that posts have different ages.
//!
//! The lag travels over the standard input of a node, which only its parent has: no setting or route changes a clock.

use std::sync::Arc;
use std::time::Duration;

use axum::http::header::UPGRADE;
use boot::world::{self, SystemClock};
use gateway::Responder;
use runtime::clock::WallClock;
use tokio::sync::watch;

/// The prefix of the `Idempotency-Key` of each write of a demo. Other writes wait until the clocks have reached the
/// present.
pub const DEMO_KEY_PREFIX: &str = "demo-";

/// The line with which a node acknowledges a lag.
pub(super) const APPLIED: &str = "clock set";

/// Poll interval for the other nodes to confirm a lag.
const CONFIRMATION_POLL: Duration = Duration::from_millis(10);

/// Most polls: several votes of the clocks.
const CONFIRMATION_POLLS_MAX: u32 = 300;

/// Sets the lag of this node, and waits until the cluster time has followed.
pub(super) fn apply(lag: Duration) {
    world::set_lag(lag);
    for _ in 0..CONFIRMATION_POLLS_MAX {
        if SystemClock.now() <= world::now() {
            return;
        }
        std::thread::sleep(CONFIRMATION_POLL);
    }
}

/// The lag of all nodes.
#[derive(Debug)]
pub struct ClockLag {
    wanted: watch::Sender<Duration>,
    applied: Vec<watch::Receiver<Duration>>,
}

/// The lag of one node, for the task that keeps it running.
#[derive(Debug)]
pub(super) struct NodeLag {
    pub(super) wanted: watch::Receiver<Duration>,
    pub(super) applied: watch::Sender<Duration>,
}

impl ClockLag {
    pub(super) fn new(lag: Duration) -> Self {
        Self { wanted: watch::Sender::new(lag), applied: Vec::new() }
    }

    pub(super) fn add_node(&mut self) -> NodeLag {
        let (applied, receiver) = watch::channel(*self.wanted.borrow());
        self.applied.push(receiver);
        NodeLag { wanted: self.wanted.subscribe(), applied }
    }

    /// Reduces the lag, and waits until all nodes have applied it. Clocks never move back.
    pub async fn reduce_to(&self, lag: Duration) {
        if lag >= *self.wanted.borrow() {
            return;
        }
        self.wanted.send_replace(lag);
        for mut applied in self.applied.iter().cloned() {
            // A node that is not restarted has no clock.
            applied.wait_for(|it| *it <= lag).await.map(drop).ok();
        }
    }
}

/// Delays the writes and sockets of clients other than the demo while the node has a lag: they would get a date in the
/// past.
pub(super) fn hold_writes(router: Responder, lag: watch::Receiver<Duration>) -> Responder {
    if lag.borrow().is_zero() {
        return router;
    }
    Responder::new(move |request, remote, connection| {
        let (mut lag, router, connection) = (lag.clone(), router.clone(), Arc::clone(connection));
        let key = request.headers().get("idempotency-key");
        let is_demo = key.is_some_and(|it| it.as_bytes().starts_with(DEMO_KEY_PREFIX.as_bytes()));
        let is_read = request.method().is_safe() && !request.headers().contains_key(UPGRADE);
        Box::pin(async move {
            if !is_demo && !is_read {
                // Without a sender the node is stopping.
                lag.wait_for(Duration::is_zero).await.map(drop).ok();
            }
            router.respond(request, remote, &connection).await
        })
    })
}

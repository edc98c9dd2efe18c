//! The consistency of one request: its level, and what its session has seen.

use std::sync::Arc;
use std::time::Duration;

use tasks::{Moment, Shared};

use crate::node::Node;

tokio::task_local! {
    static READS: Option<Reads>;
}

/// A weaker consistency level for the reads of a request. Without one they are linearizable.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Consistency {
    /// Reads reflect all commits up to the moment of the token, and so all that the session has written or seen.
    Session(Option<SessionStamp>),
    /// Reads may be stale, optionally by at most this long.
    Eventual(Option<Duration>),
}

/// Session token: a moment in one run of a node, by which everything that the session has seen had committed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct SessionStamp {
    /// Random id of that run.
    pub life: u64,
    /// Time since the node started.
    pub micros: u64,
}

/// The reads of one request, whichever code makes them. Clones share state.
#[derive(Clone)]
pub struct Reads(Arc<ReadsInner>);

struct ReadsInner {
    consistency: Consistency,
    life: u64,
    begun: Moment,
    seen: Shared<ObservedReads>,
}

#[derive(Clone, Copy)]
pub(super) struct ObservedReads {
    /// All that the session has seen had committed by then.
    pub(super) until: Moment,
    /// The age of the oldest answer.
    pub(super) age: Duration,
    pub(super) uses_replicas: bool,
}

impl Reads {
    /// A request that has read nothing yet. It asks leaders, and no cache, until it [allows replicas](Self::allow_replicas).
    pub fn new(node: &Node, consistency: Consistency) -> Self {
        let (life, begun) = node.life();
        let until = match consistency {
            Consistency::Session(Some(it)) if it.life == life => {
                begun + Duration::from_micros(it.micros)
            }
            // Another node's moment cannot be compared with ours, so the current one is used.
            Consistency::Session(Some(_)) => node.router().peers().context().now(),
            Consistency::Session(None) | Consistency::Eventual(_) => begun,
        };
        let seen = Shared::new(ObservedReads { until, age: Duration::ZERO, uses_replicas: false });
        Self(Arc::new(ReadsInner { consistency, life, begun, seen }))
    }

    /// Runs `work` with this request's consistency.
    pub fn scope<F: Future>(&self, work: F) -> impl Future<Output = F::Output> + use<F> {
        READS.scope(Some(self.clone()), work)
    }

    /// Runs `work` outside of any request's consistency, for reads whose answers no client sees.
    pub(super) fn outside<F: Future>(work: F) -> impl Future<Output = F::Output> {
        READS.scope(None, work)
    }

    /// Lets replicas answer the current request, if it asks for less than strong consistency. Only for requests that
    /// change nothing, and whose answer is not stored.
    pub fn allow_replicas() {
        Self::current().inspect(|it| it.0.seen.with(|seen| seen.uses_replicas = true));
    }

    /// The token for the next request of the session.
    pub fn stamp(&self) -> SessionStamp {
        let micros = (self.seen().until - self.0.begun).as_nanos().div_ceil(1_000);
        SessionStamp { life: self.0.life, micros: micros.try_into().unwrap_or(u64::MAX) }
    }

    /// Staleness of the oldest answer.
    pub fn age(&self) -> Duration {
        self.seen().age
    }

    pub(crate) fn current() -> Option<Self> {
        READS.try_with(Clone::clone).ok().flatten()
    }

    /// Notes an answer of some age, all of which had committed `until` a moment.
    pub(crate) fn saw(&self, until: Moment, age: Duration) {
        self.0.seen.with(|it| (it.until, it.age) = (it.until.max(until), it.age.max(age)));
    }

    pub(super) fn consistency(&self) -> Consistency {
        self.0.consistency
    }

    pub(super) fn seen(&self) -> ObservedReads {
        self.0.seen.with(|it| *it)
    }
}

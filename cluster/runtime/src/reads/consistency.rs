//! The consistency of one request: what it asks for, and what it has seen.

use std::sync::Arc;
use std::time::Duration;

use tasks::{Moment, Shared};

use crate::node::Node;

tokio::task_local! {
    static READS: Option<Reads>;
}

/// What the reads of a request may miss. Without one they are linearizable.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Consistency {
    /// Nothing that had committed when the session saw anything, or wrote it.
    Session(Option<SessionStamp>),
    /// Anything, or anything that has committed within so long.
    Eventual(Option<Duration>),
}

/// A moment in one life of a node, by which all that a session has seen had committed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct SessionStamp {
    /// Drawn by the node when it started.
    pub life: u64,
    /// Since then.
    pub micros: u64,
}

/// The reads of one request, whichever code makes them. Clones share state.
#[derive(Clone)]
pub struct Reads(Arc<Inner>);

struct Inner {
    consistency: Consistency,
    life: u64,
    begun: Moment,
    seen: Shared<Seen>,
}

#[derive(Clone, Copy)]
pub(super) struct Seen {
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
            // All that is known of the moment of another node is that it is past.
            Consistency::Session(Some(_)) => node.router().peers().context().now(),
            Consistency::Session(None) | Consistency::Eventual(_) => begun,
        };
        let seen = Shared::new(Seen { until, age: Duration::ZERO, uses_replicas: false });
        Self(Arc::new(Inner { consistency, life, begun, seen }))
    }

    /// Has all requests to entities that `work` makes belong to this one.
    pub fn scope<F: Future>(&self, work: F) -> impl Future<Output = F::Output> + use<F> {
        READS.scope(Some(self.clone()), work)
    }

    /// Has the requests that `work` makes belong to none: no client sees their answers.
    pub(super) fn outside<F: Future>(work: F) -> impl Future<Output = F::Output> {
        READS.scope(None, work)
    }

    /// Lets replicas answer the request under way, if it asks for less than strong consistency. For one that changes nothing,
    /// and whose answer is kept nowhere.
    pub fn allow_replicas() {
        Self::current().inspect(|it| it.0.seen.with(|seen| seen.uses_replicas = true));
    }

    /// What the next request of the session has to bring.
    pub fn stamp(&self) -> SessionStamp {
        let micros = (self.seen().until - self.0.begun).as_nanos().div_ceil(1_000);
        SessionStamp { life: self.0.life, micros: micros.try_into().unwrap_or(u64::MAX) }
    }

    /// The answers have all that had committed so long before they were asked for.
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

    pub(super) fn seen(&self) -> Seen {
        self.0.seen.with(|it| *it)
    }
}

//! Span of a call to a shard. It is recorded only if the call fails or is slow, also when its caller gives up.

use cluster::request::{Answer, Failure, Request, Verb};
use cluster::slots::ShardId;
use cluster::trace::SpanKind;
use entity::ProblemClass;
use tasks::Moment;

use crate::client::Client;

/// A call that is under way. Dropping it ends it.
pub(crate) struct CallSpan<'a> {
    client: &'a Client,
    shard: ShardId,
    /// Kind and tag of its first request, and whether that is a query.
    operation: (u16, u16, bool),
    began: Moment,
    is_answered: bool,
    failure: Option<ProblemClass>,
}

impl<'a> CallSpan<'a> {
    /// None outside of a trace.
    pub(crate) fn begin(client: &'a Client, shard: ShardId, requests: &[Request]) -> Option<Self> {
        let first = requests.first().filter(|_| client.trace().id != 0)?;
        let operation = (first.to.kind, first.tag, first.verb == Verb::Query);
        let began = client.router().peers().context().now();
        Some(Self { client, shard, operation, began, is_answered: false, failure: None })
    }

    pub(crate) fn answered(&mut self, answers: &[Answer]) {
        self.is_answered = true;
        self.failure = answers.iter().find_map(|it| match it {
            Answer::Outcome(_) | Answer::Failure(Failure::Repeated(_)) => None,
            Answer::Failure(failure) => Some(failure.class()),
        });
    }
}

impl Drop for CallSpan<'_> {
    fn drop(&mut self) {
        let Self { client, shard: ShardId(shard), operation: (kind, tag, is_query), .. } = *self;
        let took = client.router().peers().context().now() - self.began;
        if !client.tracer().keeps(self.failure.is_some(), took, || client.now()) {
            return;
        }
        let (name, end) = (client.node().registry().operation(kind, tag, is_query), client.now());
        let mut span = client.tracer().begin(client.trace(), name, SpanKind::Client, end - took);
        span.end = end;
        span.error = match self.failure {
            Some(failure) => Some(format!("shard {shard}: {}", failure.code)),
            None => (!self.is_answered).then(|| format!("shard {shard} has not answered")),
        };
        span.number("roost.shard", shard);
        client.tracer().record([span]);
    }
}

//! Span of a job: it continues the trace of the command that has enqueued the job.

use base::jobs::api::{Ending, PartitionId, Partitions, TakenJob};
use cluster::trace::{Span, SpanKind};
use runtime::calls::address;
use runtime::client::Client;

/// The span of an attempt, if its trace is sampled.
pub(crate) struct JobSpan {
    client: Client,
    span: Option<Span>,
}

impl JobSpan {
    /// Begins it when the job was enqueued.
    pub(crate) fn begin(client: &Client, partition: &PartitionId, job: &TakenJob) -> Self {
        let shard = client.router().roster().shard_for(&address::<Partitions>(partition));
        let cause = shard.ok().and_then(|it| client.tracer().cause_at(it, job.enqueued_at));
        let span = cause.map(|trace| {
            let name = format!("job {}", partition.queue().name());
            let mut span = client.tracer().begin(trace, name, SpanKind::Consumer, job.enqueued_at);
            span.waited_until(client.now());
            span.number("roost.attempt", job.attempt);
            span
        });
        let client = span.as_ref().map_or_else(|| client.clone(), |it| client.traced(it.context));
        Self { client, span }
    }

    /// The client whose requests are children of it.
    pub(crate) fn client(&self) -> Client {
        self.client.clone()
    }

    /// Ends it.
    pub(crate) fn end(self, ending: &Ending) {
        let error = match ending {
            Ending::Permanent(error) => Some(error.clone()),
            Ending::Failed(attempt) => Some(attempt.error.clone()),
            Ending::Done | Ending::Returned => None,
        };
        let ended = |span: Span| Span { end: self.client.now().max(span.start), error, ..span };
        self.client.tracer().record(self.span.map(ended));
    }
}

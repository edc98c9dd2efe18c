//! Spans of sampled requests, messages and wake-ups: from their arrival to their commit.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use entity::registry::EncodedOutcome;
use entity::transaction::HandlerEffects;
use entity::{Data, EntityAddress, Offset, Release, Time};

use super::scheduler::WorkItem;
use super::shard::Executor;
use crate::request::{RequestKind, ShardFailure, ShardResponse};
use crate::stream::{CommittedStreamItem, StreamId};
use crate::trace::{SampledCommit, Span, SpanKind, Trace, causes, span_id};

/// Most spans and traced wake-ups that a shard holds. Further work is not traced.
const HELD_MAX: usize = 4_096;

/// Longest delay of a wake-up that continues the trace of the command that set it.
const WAKE_UP_DELAY_MAX: Duration = Duration::from_mins(1);

/// The spans of a shard. In memory only: a new leader continues just the traces in envelopes.
#[derive(Debug, Default)]
pub(super) struct ShardSpans {
    count: u64,
    /// The span of the running handler.
    current: Option<Span>,
    /// The spans of handled work, with the time of its handling unless it is a query.
    open: BTreeMap<(SpanEndTrigger, u64), (Span, Option<Time>)>,
    ended: Vec<Span>,
    wake_ups: BTreeMap<Bytes, Trace>,
}

/// The event that ends a span.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
enum SpanEndTrigger {
    /// The commit of the record with this sequence number.
    Record(u64),
    /// The answer with this ticket.
    Answer(u64),
}

impl ShardSpans {
    /// The trace context for the effects of the running handler, if it is sampled.
    pub(super) fn context(&self) -> Option<Trace> {
        self.current.as_ref().map(|it| it.context).filter(|it| it.is_sampled())
    }

    /// Marks the current span as that of an undeliverable message.
    pub(super) fn give_up(&mut self, code: &str, is_returned: bool) {
        match &mut self.current {
            Some(span) if is_returned => span.text("roost.refusal", code),
            Some(span) => span.error = Some(format!("dead letter: {code}")),
            None => {}
        }
    }

    /// Saves the trace of a message that has moved to a mailbox. Its span begins at its turn there.
    pub(super) fn defer_trace(&mut self, key: &Bytes, trace: Option<Trace>) {
        self.current = None;
        if self.wake_ups.len() < HELD_MAX {
            self.wake_ups.extend(trace.map(|it| (key.clone(), it)));
        }
    }

    pub(super) fn cancel_wake_up(&mut self, key: &Bytes) {
        self.wake_ups.remove(key);
    }

    /// Lets a wake-up continue the trace of the handler that sets it.
    pub(super) fn set_wake_up(&mut self, key: &Bytes, delay: Duration) {
        if delay <= WAKE_UP_DELAY_MAX && self.wake_ups.len() < HELD_MAX {
            self.wake_ups.extend(self.context().map(|it| (key.clone(), it)));
        }
    }
}

impl Executor {
    /// Takes out the spans that have ended.
    pub fn take_spans(&mut self) -> Vec<Span> {
        std::mem::take(&mut self.spans.ended)
    }

    /// Begins a span for an attempt at some work, if that is sampled.
    pub(super) fn begin_span(&mut self, work: &WorkItem) {
        let Some((trace, start)) = self.origin(work) else { return };
        if self.spans.open.len() + self.spans.ended.len() >= HELD_MAX {
            return;
        }
        let (name, kind) = match work {
            WorkItem::Request { request, .. } => {
                let is_query = request.verb == RequestKind::Query;
                let registry = &self.setup.registry;
                (registry.operation(request.to.kind, request.tag, is_query), SpanKind::Server)
            }
            WorkItem::Link(from) => {
                let (envelope, n) = self.inbox.head(*from).expect("a link in line has a head");
                let message = envelope.message(n);
                let name = self.setup.registry.operation(message.to.kind, message.command, false);
                (name, SpanKind::Consumer)
            }
            WorkItem::WakeUp(key) => {
                let due = &self.due[key];
                (self.setup.registry.operation(due.to.kind, due.command, false), SpanKind::Consumer)
            }
        };
        let mut span = Span::begin(trace, self.next_span_id(), name, kind, start.min(self.now));
        span.number("roost.shard", self.setup.shard.0);
        span.waited_until(self.now);
        self.spans.current = Some(span);
    }

    /// The sampled trace of some work, and since when it waits.
    fn origin(&self, work: &WorkItem) -> Option<(Trace, Time)> {
        match work {
            WorkItem::Request { request, at, .. } => {
                request.trace.is_sampled().then_some((request.trace, *at))
            }
            WorkItem::Link(from) => {
                let (envelope, n) = self.inbox.head(*from)?;
                Some((envelope.trace(n)?, envelope.time))
            }
            WorkItem::WakeUp(key) => {
                Some((*self.spans.wake_ups.get(key)?, crate::storage::wake_up_at(key)?))
            }
        }
    }

    fn next_span_id(&mut self) -> u64 {
        self.spans.count += 1;
        span_id(self.setup.chance, self.spans.count)
    }

    /// Ends an attempt. If the work is not handled yet, its next attempt begins another span.
    pub(super) fn end_attempt(&mut self, work: &WorkItem, is_handled: bool) {
        if let (WorkItem::WakeUp(key), true) = (work, is_handled) {
            self.spans.wake_ups.remove(key);
        }
        let Some(span) = self.spans.current.take().filter(|_| is_handled) else { return };
        let key = match work {
            WorkItem::Request { ticket, .. } => (SpanEndTrigger::Answer(*ticket), 0),
            WorkItem::Link(_) | WorkItem::WakeUp(_) => {
                (SpanEndTrigger::Record(self.flight.proposed + 1), self.spans.count)
            }
        };
        let is_query =
            matches!(work, WorkItem::Request { request, .. } if request.verb == RequestKind::Query);
        self.spans.open.insert(key, (span, (!is_query).then_some(self.now)));
    }

    /// Publishes a sampled command to the nodes that follow the shard, ahead of its items.
    pub(super) fn publish_cause(
        &mut self,
        entity: &EntityAddress,
        effects: &HandlerEffects,
        time: Time,
    ) {
        let Some(trace) = self.spans.context().filter(|_| self.reports_changes) else { return };
        let stored = effects.appended.iter().filter(|it| it.1 != Offset::NONE);
        let appended = stored.map(|(stream, offset, _)| {
            (StreamId { entity: entity.clone(), stream: *stream }, *offset)
        });
        let appended = appended.filter(|(it, _)| self.is_followed(it)).collect();
        let item = SampledCommit { trace, time, appended }.encoded(Release::NEWEST);
        let of = causes(self.setup.shard);
        self.batch.publications.push(CommittedStreamItem { of, offset: Offset(0), item });
    }

    /// Ends the span of a request.
    pub(super) fn end_request_span(&mut self, ticket: u64, answer: &ShardResponse) {
        let Some((mut span, handled)) =
            self.spans.open.remove(&(SpanEndTrigger::Answer(ticket), 0))
        else {
            return;
        };
        match answer {
            ShardResponse::Outcome(EncodedOutcome::Reply(_)) => {}
            ShardResponse::Outcome(EncodedOutcome::Refusal(_)) => {
                span.text("roost.outcome", "refused");
            }
            ShardResponse::Failure(ShardFailure::Repeated(_)) => {
                span.text("roost.outcome", "repeated");
            }
            ShardResponse::Failure(failure) => span.error = Some(failure.class().code.to_owned()),
        }
        self.end_span(span, handled);
    }

    /// Ends the spans of messages and wake-ups in the records up to `sequence`.
    pub(super) fn end_record_spans(&mut self, sequence: u64, error: Option<&str>) {
        while let Some(first) = self.spans.open.first_entry()
            && first.key().0 <= SpanEndTrigger::Record(sequence)
        {
            let (mut span, handled) = first.remove();
            span.error = span.error.or(error.map(str::to_owned));
            self.end_span(span, handled);
        }
    }

    /// Ends a span. The span of a command gets a child for the wait for a quorum.
    fn end_span(&mut self, mut span: Span, handled: Option<Time>) {
        span.end = self.now.max(handled.unwrap_or(span.start));
        if let Some(handled) = handled {
            let (id, name) = (self.next_span_id(), "commit".to_owned());
            let commit = Span::begin(span.context, id, name, SpanKind::Internal, handled);
            self.spans.ended.push(Span { end: span.end, ..commit });
        }
        self.spans.ended.push(span);
    }
}

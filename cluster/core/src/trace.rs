//! Trace context and spans, after W3C Trace Context and OpenTelemetry.
//!
//! The context travels beside requests, messages and wake-ups: no handler sees it.

use std::fmt;

use entity::kind::Offset;
use entity::{EntityAddress, Key, Kind, Time, data};

use crate::slots::{ShardId, Shards};
use crate::stream::StreamId;

/// Most spans between the root of a trace and its last one. Ends the traces of entities that wake themselves, and of
/// jobs that enqueue their successors.
pub const DEPTH_MAX: u8 = 32;

/// Stream tag of a shard's [`SampledCommit`]s. This stream is not stored.
const CAUSES: u8 = 2;

/// Trace context: the trace that some work belongs to, and the span that has caused it.
#[data(json)]
#[derive(Copy, Default)]
pub struct Trace {
    /// The trace id, which is also the request id. Zero is none.
    pub id: u128,
    /// The span that new ones are children of. Zero is none.
    pub span: u64,
    /// How many more levels of spans are recorded. Zero: the trace is not sampled.
    pub depth: u8,
}

impl Trace {
    /// A trace that is not sampled, and has no span.
    pub fn unsampled(id: u128) -> Self {
        Self { id, span: 0, depth: 0 }
    }

    /// Whether its spans are recorded.
    pub fn is_sampled(self) -> bool {
        self.depth > 0
    }

    /// The context within the child span `span`.
    #[must_use]
    pub fn within(self, span: u64) -> Self {
        Self { id: self.id, span, depth: self.depth.saturating_sub(1) }
    }

    /// The value of the header `traceparent`, if the trace is sampled.
    pub fn traceparent(self) -> Option<String> {
        self.is_sampled().then(|| format!("00-{self}-{:016x}-01", self.span))
    }
}

impl fmt::Display for Trace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.id)
    }
}

/// The `n`th span id of a sequence. Never zero. Source: the finalizer of `SplitMix64`.
pub fn span_id(seed: u64, n: u64) -> u64 {
    let id = seed.wrapping_add(n.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    let id = (id ^ id >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let id = (id ^ id >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    (id ^ id >> 31).max(1)
}

/// A step of a trace. It names routes, kinds and commands, never keys or what users wrote.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Span {
    /// Its trace, and its own id.
    pub context: Trace,
    /// The id of its parent. Zero is none.
    pub parent: u64,
    pub name: String,
    pub kind: SpanKind,
    /// When the work arrived.
    pub start: Time,
    /// When it was done.
    pub end: Time,
    /// Why it failed.
    pub error: Option<String>,
    /// Named as in the semantic conventions of OpenTelemetry, or `roost.…`.
    pub attributes: Vec<(&'static str, SpanAttribute)>,
}

/// The role of a span. The numbers are those of OTLP.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum SpanKind {
    /// A step within a request.
    Internal = 1,
    /// Serves a request.
    Server = 2,
    /// Makes a request.
    Client = 3,
    /// Sends a message without waiting for a response.
    Producer = 4,
    /// Handles a message or a job.
    Consumer = 5,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum SpanAttribute {
    Text(String),
    Number(u64),
}

impl Span {
    /// Begins the span `id` as a child of `parent`.
    pub fn begin(parent: Trace, id: u64, name: String, kind: SpanKind, start: Time) -> Self {
        let (context, parent) = (parent.within(id), parent.span);
        Self { context, parent, name, kind, start, end: start, error: None, attributes: Vec::new() }
    }

    pub fn text(&mut self, key: &'static str, value: impl Into<String>) {
        self.attributes.push((key, SpanAttribute::Text(value.into())));
    }

    pub fn number(&mut self, key: &'static str, value: impl Into<u64>) {
        self.attributes.push((key, SpanAttribute::Number(value.into())));
    }

    /// Notes that the work waited from the start of the span until `time`.
    pub fn waited_until(&mut self, time: Time) {
        self.number("roost.wait_us", time.0.saturating_sub(self.start.0));
    }
}

/// A sampled command that has committed. Its shard publishes it to the nodes that follow it, so that a job, an event or
/// a stream item continues the trace although no stored row has it.
#[data]
pub struct SampledCommit {
    /// The context within the command's span.
    pub trace: Trace,
    /// The time of the command, which no other command of the shard has. Its jobs and events have it too.
    pub time: Time,
    /// The items that it has appended to followed streams.
    pub appended: Vec<(StreamId, Offset)>,
}

/// The stream in which a shard publishes each [`SampledCommit`] to all nodes that follow it.
pub fn causes(shard: ShardId) -> StreamId {
    StreamId { entity: EntityAddress { kind: Shards::TAG, key: shard.to_bytes() }, stream: CAUSES }
}

/// Whether a stream is that of [`causes`].
pub fn is_causes(stream: &StreamId) -> bool {
    stream.stream == CAUSES && stream.entity.kind == Shards::TAG
}

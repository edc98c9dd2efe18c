//! Tracer of a node: decides which traces are sampled, and buffers spans until they are stored.
//!
//! It records nothing before it is [started](Tracer::start), and never waits: spans that do not fit are dropped and
//! counted.

use std::collections::{BTreeMap, VecDeque};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use cluster::slots::ShardId;
use cluster::stream::StreamId;
use cluster::trace::{SampledCommit, Span, SpanKind, Trace, span_id};
use entity::{Offset, Time};
use tasks::Shared;

/// Most spans that wait to be stored.
const BUFFERED_MAX: usize = 32_768;

/// Most sampled commands that a node remembers. A job that starts after more of them continues no trace.
const CAUSES_MAX: usize = 16_384;

/// Most spans of failed and slow requests that are kept each second although they are not sampled.
const NOTABLE_PER_SECOND: u32 = 200;

#[derive(Clone, Copy, Debug)]
pub struct TraceSampling {
    /// Most traces that begin on this node each second.
    pub new_per_second: u32,
    /// Most sampled traces of clients that it continues each second.
    pub continued_per_second: u32,
    /// Requests that take this long are kept, sampled or not.
    pub slow: Duration,
    /// Seed of span ids.
    pub seed: u64,
}

/// Where a trace has begun.
#[derive(Clone, Copy, Debug)]
pub enum TraceOrigin {
    /// On this node.
    New,
    /// In a client, which has sampled it.
    Continued,
}

#[derive(Default)]
pub struct Tracer {
    sampling: OnceLock<TraceSampling>,
    count: AtomicU64,
    dropped: AtomicU64,
    new: TraceRateLimit,
    continued: TraceRateLimit,
    notable: TraceRateLimit,
    spans: Shared<Vec<Span>>,
    causes: Shared<SampledCommits>,
}

/// A rate limit without a lock: the generic cell rate algorithm, with a burst of one second.
#[derive(Default)]
struct TraceRateLimit(AtomicU64);

#[derive(Default)]
struct SampledCommits {
    oldest_first: VecDeque<(ShardId, SampledCommit)>,
    by_time: BTreeMap<(ShardId, Time), Trace>,
    by_item: BTreeMap<(Offset, StreamId), (Trace, Time)>,
}

impl Tracer {
    /// Begins to record. Later calls change nothing.
    pub fn start(&self, sampling: TraceSampling) {
        self.sampling.get_or_init(|| sampling);
    }

    /// Decides whether a trace is sampled.
    pub fn samples(&self, origin: TraceOrigin, now: Time) -> bool {
        self.sampling.get().is_some_and(|it| match origin {
            TraceOrigin::New => self.new.take(it.new_per_second, now),
            TraceOrigin::Continued => self.continued.take(it.continued_per_second, now),
        })
    }

    /// Decides whether a span that is not sampled is kept all the same.
    pub fn keeps(&self, is_error: bool, took: Duration, now: impl FnOnce() -> Time) -> bool {
        if !self.sampling.get().is_some_and(|it| is_error || took >= it.slow) {
            return false;
        }
        let is_kept = self.notable.take(NOTABLE_PER_SECOND, now());
        self.dropped.fetch_add(u64::from(!is_kept), Ordering::Relaxed);
        is_kept
    }

    pub fn span_id(&self) -> u64 {
        let seed = self.sampling.get().map_or(0, |it| it.seed);
        span_id(seed, self.count.fetch_add(1, Ordering::Relaxed))
    }

    /// Begins a child span.
    pub fn begin(&self, parent: Trace, name: String, kind: SpanKind, start: Time) -> Span {
        Span::begin(parent, self.span_id(), name, kind, start)
    }

    /// Buffers spans that have ended.
    pub fn record(&self, spans: impl IntoIterator<Item = Span>) {
        if self.sampling.get().is_none() {
            return;
        }
        let mut spans = spans.into_iter();
        self.spans.with(|it| it.extend(spans.by_ref().take(BUFFERED_MAX - it.len())));
        self.dropped.fetch_add(spans.count() as u64, Ordering::Relaxed);
    }

    /// Takes out the buffered spans, and how many were dropped since the last call.
    pub fn take(&self) -> (Vec<Span>, u64) {
        (self.spans.with(std::mem::take), self.dropped.swap(0, Ordering::Relaxed))
    }

    /// Remembers a sampled command of a followed shard.
    pub(crate) fn learn(&self, shard: ShardId, cause: SampledCommit) {
        self.causes.with(|causes| {
            if causes.oldest_first.len() == CAUSES_MAX
                && let Some((shard, oldest)) = causes.oldest_first.pop_front()
            {
                causes.by_time.remove(&(shard, oldest.time));
                for (stream, offset) in oldest.appended {
                    causes.by_item.remove(&(offset, stream));
                }
            }
            causes.by_time.insert((shard, cause.time), cause.trace);
            for (stream, offset) in &cause.appended {
                causes.by_item.insert((*offset, stream.clone()), (cause.trace, cause.time));
            }
            causes.oldest_first.push_back((shard, cause));
        });
    }

    /// The trace of the command that a followed shard has handled at `time`, if it was sampled: the one that has
    /// enqueued a job, or published an event.
    pub fn cause_at(&self, shard: ShardId, time: Time) -> Option<Trace> {
        self.causes.with(|it| it.by_time.get(&(shard, time)).copied())
    }

    /// The trace and the time of the command that has appended an item to a followed stream, if it was sampled.
    pub fn cause_of(&self, stream: &StreamId, offset: Offset) -> Option<(Trace, Time)> {
        self.causes.with(|it| {
            let is_empty = it.by_item.is_empty();
            (!is_empty).then(|| it.by_item.get(&(offset, stream.clone())).copied())?
        })
    }
}

impl TraceRateLimit {
    fn take(&self, per_second: u32, now: Time) -> bool {
        const SECOND_MICROS: u64 = 1_000_000;
        let Some(interval) = SECOND_MICROS.checked_div(per_second.into()) else { return false };
        let next = |due: u64| {
            // Further ahead than a burst: the clock was set back.
            let due = if due > now.0 + 2 * SECOND_MICROS { now.0 } else { due.max(now.0) };
            (due + interval <= now.0 + SECOND_MICROS).then_some(due + interval)
        };
        self.0.try_update(Ordering::Relaxed, Ordering::Relaxed, next).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn started() -> Tracer {
        let (tracer, slow) = (Tracer::default(), Duration::from_secs(1));
        tracer.start(TraceSampling { new_per_second: 10, continued_per_second: 0, slow, seed: 1 });
        tracer
    }

    #[test]
    fn sampling_keeps_to_its_rate_also_when_the_clock_is_set_back() {
        let tracer = started();
        let sampled = |origin, millis: u64| {
            (0..100).filter(|_| tracer.samples(origin, Time(millis * 1_000))).count()
        };
        let counts = [60_000, 60_500, 90_000, 5_000].map(|at| sampled(TraceOrigin::New, at));
        assert_eq!(counts, [10, 5, 10, 10]);
        assert_eq!(sampled(TraceOrigin::Continued, 5_000), 0);
    }

    #[test]
    fn a_flood_of_errors_is_cut_and_counted() {
        let tracer = started();
        assert!(!tracer.keeps(false, Duration::from_millis(999), || Time(1)));
        let kept = (0..1_000).filter(|_| tracer.keeps(true, Duration::ZERO, || Time(1))).count();
        let span = tracer.begin(Trace::unsampled(1), String::new(), SpanKind::Server, Time(1));
        tracer.record(vec![span; BUFFERED_MAX + 5]);
        let (spans, dropped) = tracer.take();
        assert_eq!((kept, spans.len(), dropped), (200, BUFFERED_MAX, 805));
    }
}

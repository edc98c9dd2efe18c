//! Metric samples of a node: its own, and those received by OTLP.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use entity::Time;
use gateway::metrics::as_float;
use prometheus::proto::{MetricFamily, MetricType};
use schemars::JsonSchema;
use serde::Serialize;
use telemetry::RejectedPoints;
use telemetry::otlp::{MetricId, MetricKind, MetricPoint};
use tokio::time::Instant;

/// Longest window of a rule, in seconds. Bounds the memory for counters, and the search of logs.
pub(crate) const WINDOW_SECONDS_MAX: u32 = 3_600;

/// Names of labels with their values.
pub(crate) type Labels = BTreeMap<String, String>;

/// Series by metric and labels. Each has its changes, the latest last.
#[derive(Debug, Default)]
pub(crate) struct SampleStore {
    metrics: BTreeMap<String, BTreeMap<Labels, VecDeque<(Instant, f64)>>>,
    /// When the latest samples were taken.
    pub(crate) taken_at: Option<Instant>,
}

/// Whether a metric only grows: by the naming conventions of Prometheus, and one that was released without them.
pub(crate) fn is_counter(name: &str) -> bool {
    ["_total", "_count", "_sum", BUCKETS].iter().any(|it| name.ends_with(it))
        || name == "roost_cpu_seconds"
}

impl SampleStore {
    /// Takes in a scrape. Series that it lacks are forgotten.
    pub(crate) fn take(&mut self, families: &[MetricFamily], now: Instant) {
        self.take_series(flatten(families), now);
    }

    /// As [`SampleStore::take`], of series with their names, labels and values.
    pub(crate) fn take_series(
        &mut self,
        series: impl Iterator<Item = (String, Labels, f64)>,
        now: Instant,
    ) {
        let mut before = std::mem::take(&mut self.metrics);
        let window = Duration::from_secs(WINDOW_SECONDS_MAX.into());
        for (name, labels, value) in series.filter(|it| it.2.is_finite()) {
            let changes = before.get_mut(&name).and_then(|it| it.remove(&labels));
            let mut changes = changes.unwrap_or_default();
            if !is_counter(&name) || changes.back().is_some_and(|it| it.1 > value) {
                changes.clear();
            }
            if changes.back().is_none_or(|it| it.1 < value) {
                changes.push_back((now, value));
            }
            // The last change before the window says what the counter was at its beginning.
            while changes.get(1).is_some_and(|it| now - it.0 >= window) {
                changes.pop_front();
            }
            self.metrics.entry(name).or_default().insert(labels, changes);
        }
        self.taken_at = Some(now);
    }

    /// The metrics that have series.
    pub(crate) fn names(&self) -> impl Iterator<Item = &String> {
        self.metrics.keys()
    }

    /// The series of a metric with their values, or with their increase within a window. Counters begin at 0.
    pub(crate) fn read(
        &self,
        name: &str,
        window: Option<Duration>,
    ) -> impl Iterator<Item = (&Labels, f64)> + use<'_> {
        self.metrics.get(name).into_iter().flatten().filter_map(move |(labels, changes)| {
            let (now, latest) = (self.taken_at?, changes.back()?.1);
            let before = window.and_then(|window| changes.iter().rfind(|it| now - it.0 >= window));
            Some((labels, latest - before.map_or(0.0, |it| it.1)))
        })
    }
}

/// All series. Of histograms they are count and sum.
pub(crate) fn flatten(families: &[MetricFamily]) -> impl Iterator<Item = (String, Labels, f64)> {
    let metrics = families.iter().flat_map(|it| it.get_metric().iter().map(move |of| (it, of)));
    metrics.flat_map(|(family, metric)| {
        let values = match family.get_field_type() {
            MetricType::COUNTER => vec![("", metric.get_counter().get_value())],
            MetricType::GAUGE => vec![("", metric.get_gauge().get_value())],
            MetricType::HISTOGRAM => {
                let all = metric.get_histogram();
                vec![("_count", as_float(all.get_sample_count())), ("_sum", all.get_sample_sum())]
            }
            MetricType::SUMMARY | MetricType::UNTYPED => Vec::new(),
        };
        values.into_iter().map(move |(suffix, value)| {
            let labels = metric.get_label().iter().map(|it| (it.name().into(), it.value().into()));
            (format!("{}{suffix}", family.name()), labels.collect(), value)
        })
    })
}

// Metrics that other programs send by OTLP. Every node gets all data points, and makes series of them that are sampled
// like its own: counters that only grow, whatever their temporality and however often their program restarts.

/// Ends the name of the series that count the buckets of a histogram. No rule can name it.
pub(crate) const BUCKETS: &str = ":buckets";

/// The labels with the bounds of a bucket, and the one that distinguishes streams with equal labels. No rule can name
/// them.
const BOUNDS: &str = ":bounds";
const STREAM: &str = ":stream";

/// Most metrics, counted once for each service.
pub(crate) const METRICS_MAX: usize = 1_000;

/// Most series of one metric, so that a label with unbounded values leaves room for the others.
const METRIC_SERIES_MAX: usize = 4_000;

/// Most series of all metrics together. Each takes a few kilobytes.
const SERIES_MAX: usize = 20_000;

/// Lifetime of a gauge without a new point: the lookback of Prometheus.
const GAUGE_TTL: Duration = Duration::from_mins(5);

/// Lifetime of a sum without a new point: the longest window of a rule.
const SUM_TTL: Duration = Duration::from_hours(1);

/// Number of recent points of a stream that are recognised as duplicates.
const REPEATS_MAX: usize = 16;

/// All streams of data points.
#[derive(Debug)]
pub(crate) struct ReceivedMetrics {
    opened_at: Time,
    metrics: BTreeMap<MetricId, ReceivedMetricStreams>,
    series_count: usize,
    /// By resource: since when it sends without a break, and when it last did.
    sources: BTreeMap<u64, (Time, Time)>,
}

#[derive(Debug, Default)]
struct ReceivedMetricStreams {
    /// By their hash and, if they are cumulative, their start: processes may have equal resources.
    streams: BTreeMap<(u64, Time), MetricStream>,
    series_count: usize,
    /// Until when a rejection for lack of room counts as recent.
    limited_until: Time,
}

#[derive(Debug, Default)]
struct MetricStream {
    labels: Labels,
    expires_at: Time,
    /// Times of the latest points.
    times: VecDeque<Time>,
    /// For each series, what was last sent and what is sampled.
    series: BTreeMap<SeriesKey, (f64, f64)>,
}

/// A series of a stream: the end of its name, and the bounds of a bucket.
type SeriesKey = (&'static str, Option<String>);

/// The series that a metric has now.
#[derive(Debug, Default, JsonSchema, Serialize)]
pub(crate) struct Cardinality {
    /// How many series it has now. Each bucket that is not empty is one.
    series_count: usize,
    /// The names of its labels, each with the number of its values.
    labels: BTreeMap<String, usize>,
    /// Whether new series were rejected within five minutes, so that its figures are incomplete.
    is_limited: bool,
}

impl ReceivedMetrics {
    pub(crate) fn new(opened_at: Time) -> Self {
        Self { opened_at, metrics: BTreeMap::new(), series_count: 0, sources: BTreeMap::new() }
    }

    /// Adds points. Existing series are still updated when there is no room for new ones.
    pub(crate) fn add(&mut self, points: Vec<MetricPoint>, now: Time) -> RejectedPoints {
        let mut overflow = RejectedPoints::default();
        for point in points {
            if !self.admit(&point, now) {
                overflow = RejectedPoints { count: overflow.count + 1, metric: point.metric.name };
            }
        }
        overflow
    }

    fn admit(&mut self, point: &MetricPoint, now: Time) -> bool {
        if self.metrics.len() >= METRICS_MAX && !self.metrics.contains_key(&point.metric) {
            return false;
        }
        let metric = self.metrics.entry(point.metric.clone()).or_default();
        let is_level = point.metric.kind == MetricKind::Gauge && !point.is_delta;
        let key = (point.stream, if is_level || point.is_delta { Time(0) } else { point.start });
        let (mut parts, known) = (parts(point), metric.streams.get(&key));
        let has = |part: &SeriesKey| known.is_some_and(|it| it.series.contains_key(part));
        let added = parts.keys().filter(|it| !has(it)).count();
        let fits = metric.series_count + added <= METRIC_SERIES_MAX
            && self.series_count + added <= SERIES_MAX;
        if fits {
            metric.series_count += added;
            self.series_count += added;
        } else {
            metric.limited_until = now + GAUGE_TTL;
            parts.retain(|it, _| has(it));
            if parts.is_empty() {
                return false;
            }
        }

        // The first cumulative point is an increase only if this node would have seen an earlier one.
        let source = self.sources.entry(point.source).or_insert((now, now));
        source.1 = now;
        let is_fresh = metric.limited_until <= now
            && (point.start >= self.opened_at.max(now - SUM_TTL) || source.0 + GAUGE_TTL <= now);
        let stream = metric.streams.entry(key).or_insert_with(|| {
            let mut labels = point.labels.clone();
            labels.insert(STREAM.to_owned(), format!("{:x}.{:x}", key.0, key.1.0));
            let baseline = parts.iter().filter(|_| !is_fresh);
            let series = baseline.map(|(part, it)| (part.clone(), (*it, 0.0))).collect();
            MetricStream { labels, series, ..MetricStream::default() }
        });
        stream.expires_at = now + if is_level { GAUGE_TTL } else { SUM_TTL };
        stream.advance(point, parts);
        fits
    }

    /// Forgets the streams that have ended.
    pub(crate) fn expire(&mut self, now: Time) {
        self.sources.retain(|_, it| now < it.1 + GAUGE_TTL);
        self.metrics.retain(|_, metric| {
            metric.streams.retain(|_, it| now < it.expires_at);
            metric.series_count = metric.streams.values().map(|it| it.series.len()).sum();
            metric.series_count > 0 || now < metric.limited_until
        });
        self.series_count = self.metrics.values().map(|it| it.series_count).sum();
    }

    /// All series, with their names, labels and values.
    pub(crate) fn series(&self) -> impl Iterator<Item = (String, Labels, f64)> {
        let streams =
            self.metrics.iter().flat_map(|(id, it)| it.streams.values().map(move |it| (id, it)));
        streams.flat_map(|(id, stream)| {
            stream.series.iter().map(move |((suffix, bounds), (_, value))| {
                let mut labels = stream.labels.clone();
                labels.extend(bounds.clone().map(|it| (BOUNDS.to_owned(), it)));
                (format!("{}{suffix}", id.name), labels, *value)
            })
        })
    }

    pub(crate) fn metrics(&self) -> impl Iterator<Item = &MetricId> {
        self.metrics.keys()
    }

    pub(crate) fn cardinality(&self, id: &MetricId, now: Time) -> Cardinality {
        let Some(metric) = self.metrics.get(id) else { return Cardinality::default() };
        let mut values = BTreeMap::<&str, BTreeSet<&str>>::new();
        for (name, value) in metric.streams.values().flat_map(|it| &it.labels) {
            values.entry(name).or_default().insert(value);
        }
        values.remove(STREAM);
        let labels = values.into_iter().map(|(name, it)| (name.to_owned(), it.len())).collect();
        Cardinality {
            series_count: metric.series_count,
            labels,
            is_limited: now < metric.limited_until,
        }
    }
}

impl MetricStream {
    fn advance(&mut self, point: &MetricPoint, parts: BTreeMap<SeriesKey, f64>) {
        let is_outdated = !point.is_delta && self.times.back().is_some_and(|it| *it > point.time);
        if is_outdated || self.times.contains(&point.time) {
            return;
        }
        if self.times.len() == REPEATS_MAX {
            self.times.pop_front();
        }
        self.times.push_back(point.time);
        let count = self.series.get(&("", None)).or(self.series.get(&("_count", None)));
        let is_reset = count.is_some_and(|it| it.0 > point.value);
        // A bucket that is gone was merged into others, whose growth is then no increase.
        let mut is_rescaled = false;
        for (_, (sent, _)) in self.series.iter_mut().filter(|it| !parts.contains_key(it.0)) {
            is_rescaled |= std::mem::take(sent) > 0.0;
        }
        for (part, value) in parts {
            let is_bucket = part.1.is_some();
            let (sent, sampled) = self.series.entry(part).or_default();
            if point.metric.kind == MetricKind::Gauge && !point.is_delta {
                *sampled = value;
            } else if point.is_delta || is_reset {
                *sampled += value;
            } else if !(is_bucket && is_rescaled) {
                *sampled += value - *sent;
            }
            *sent = value;
        }
    }
}

fn parts(point: &MetricPoint) -> BTreeMap<SeriesKey, f64> {
    if point.metric.kind != MetricKind::Histogram {
        return [(("", None), point.value)].into();
    }
    let mut parts = BTreeMap::from([(("_count", None), point.value), (("_sum", None), point.sum)]);
    for [low, high, count] in &point.buckets {
        *parts.entry((BUCKETS, Some(format!("{low:e} {high:e}")))).or_default() += count;
    }
    parts
}

/// A quantile of the observations in some series of buckets. None without observations.
pub(crate) fn bucket_quantile(share: f64, series: &[(&Labels, f64)]) -> Option<f64> {
    let buckets = series.iter().filter_map(|(labels, count)| {
        let (low, high) = labels.get(BOUNDS)?.split_once(' ')?;
        Some([high.parse().ok()?, low.parse().ok()?, *count])
    });
    let mut buckets: Vec<[f64; 3]> = buckets.collect();
    let order = |a: &[f64; 3], b: &[f64; 3]| a[0].total_cmp(&b[0]).then(a[1].total_cmp(&b[1]));
    buckets.sort_by(order);
    let (mut cumulative, mut total) = (Vec::new(), 0.0);
    for equal in buckets.chunk_by(|a, b| order(a, b).is_eq()) {
        let [high, low, _] = equal[0];
        cumulative.push((low, total));
        total += equal.iter().map(|it| it[2]).sum::<f64>();
        cumulative.push((high, total));
    }
    quantile(share, &cumulative)
}

/// A quantile of cumulative buckets, interpolated within its bucket. Above the last bound it is that bound.
pub(crate) fn quantile(share: f64, buckets: &[(f64, f64)]) -> Option<f64> {
    let rank = Some(share * buckets.last()?.1).filter(|it| *it > 0.0)?;
    let at = buckets.iter().position(|it| it.1 >= rank)?;
    let ((low, below), (high, within)) =
        (*buckets[..at].last().unwrap_or(&(0.0, 0.0)), buckets[at]);
    Some(if high.is_finite() {
        low + (high - low) * (rank - below) / (within - below)
    } else {
        low
    })
}

#[cfg(test)]
mod tests {
    use prometheus::Counter;
    use prometheus::core::Collector;

    use super::*;

    #[test]
    fn counters_have_their_increase_within_a_window() {
        let (mut samples, begun) = (SampleStore::default(), Instant::now());
        // Seconds, counter, increase in a minute and in an hour, changes that are kept.
        let cases = [
            (0, 3.0, [3.0, 3.0], 1),
            (30, 5.0, [5.0, 5.0], 2),
            (60, 5.0, [2.0, 5.0], 2),
            (90, 5.0, [0.0, 5.0], 2),
            (3_600, 6.0, [1.0, 3.0], 3),
            (3_630, 6.0, [1.0, 1.0], 2),
            (3_640, 2.0, [2.0, 2.0], 1),
        ];
        for (seconds, value, expected, kept) in cases {
            let counter = Counter::new("a_total", "A.").unwrap();
            counter.inc_by(value);
            samples.take(&counter.collect(), begun + Duration::from_secs(seconds));
            let read = |it| samples.read("a_total", Some(Duration::from_secs(it))).map(|it| it.1);
            assert_eq!(read(60).chain(read(3_600)).collect::<Vec<_>>(), expected, "{seconds}");
            assert_eq!(samples.metrics["a_total"][&Labels::new()].len(), kept, "{seconds}");
        }
        samples.take(&[], begun + Duration::from_hours(2));
        assert_eq!(samples.read("a_total", None).count(), 0);
    }

    fn at(second: u64) -> Time {
        Time(1 << 50) + Duration::from_secs(second)
    }

    fn point(kind: MetricKind, (start, time, value): (u64, u64, u32)) -> MetricPoint {
        let metric = MetricId { kind, ..MetricId::default() };
        MetricPoint {
            metric,
            start: at(start),
            time: at(time),
            value: value.into(),
            ..MetricPoint::default()
        }
    }

    fn total(received: &ReceivedMetrics) -> String {
        received.series().map(|it| it.2).sum::<f64>().to_string()
    }

    #[test]
    fn each_increase_counts_once() {
        use MetricKind::{Counter, Gauge};
        // The node starts at 10. Points have a start, a time and a value.
        let cases = [
            ("cumulative", Counter, false, [(10, 20, 3), (10, 30, 5), (10, 40, 9)], "9"),
            ("older than the node", Counter, false, [(0, 20, 90), (0, 30, 95), (0, 40, 96)], "6"),
            ("out of order", Counter, false, [(10, 30, 5), (10, 20, 3), (10, 30, 5)], "5"),
            ("two processes", Counter, false, [(10, 20, 3), (11, 21, 7), (10, 30, 4)], "11"),
            ("reset", Counter, false, [(10, 20, 8), (10, 30, 2), (10, 40, 3)], "11"),
            ("repeated delta", Counter, true, [(20, 30, 3), (0, 20, 5), (20, 30, 3)], "8"),
            ("gauge", Gauge, false, [(0, 20, 8), (1, 40, 2), (2, 30, 5)], "2"),
        ];
        for (name, kind, is_delta, points, expected) in cases {
            let mut received = ReceivedMetrics::new(at(10));
            received
                .add(points.map(|it| MetricPoint { is_delta, ..point(kind, it) }).into(), at(40));
            assert_eq!(total(&received), expected, "{name}");
        }
    }

    #[test]
    fn unbounded_labels_spare_known_series_and_other_metrics() {
        let mut received = ReceivedMetrics::new(at(0));
        let gauge = |stream| MetricPoint { stream, ..point(MetricKind::Gauge, (0, 1, 1)) };
        assert_eq!(received.add((0..4_100).map(gauge).collect(), at(1)).count, 100);
        let others = [MetricKind::Gauge, MetricKind::Counter].map(|it| point(it, (0, 2, 5)));
        assert_eq!(received.add(others.into(), at(2)).count, 0);
        assert_eq!(total(&received), "4009");
        assert!(received.cardinality(&MetricId::default(), at(2)).is_limited);
        received.expire(at(400));
        assert_eq!(received.add(vec![gauge(9_999)], at(400)).count, 0);
        assert_eq!(total(&received), "6");
    }
}

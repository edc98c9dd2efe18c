//! Metrics: the data points of an export request, with names and labels in the style of Prometheus.

use std::collections::BTreeMap;

use entity::Time;
use opentelemetry_proto::tonic::collector::metrics::v1::ExportMetricsServiceRequest;
use opentelemetry_proto::tonic::common::v1::KeyValue;
use opentelemetry_proto::tonic::metrics::v1::metric::Data;
use opentelemetry_proto::tonic::metrics::v1::number_data_point::Value as Number;
use opentelemetry_proto::tonic::metrics::v1::{
    AggregationTemporality, ExponentialHistogramDataPoint, HistogramDataPoint, Metric,
    NumberDataPoint, SummaryDataPoint,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use xxhash_rust::xxh3::xxh3_64;

use crate::otlp::record::{
    DecodeError, OtlpEncoding, attributes, decode, from_repaired, response, text_of, time_of,
};
use crate::otlp::redact::{REDACTED, has_text, is_plural, is_secret, redact};
use crate::otlp::sanitize::AHEAD_MAX;

/// Begins the name of each received metric, so that none passes for one of roost.
const PREFIX: &str = "otel_";

/// Longest name of a metric and of a service, in bytes. Together they name a file.
const NAME_BYTES_MAX: usize = 100;
const SERVICE_BYTES_MAX: usize = 64;

/// Longest value of a label, in bytes. The rest is cut off.
const VALUE_BYTES_MAX: usize = 128;

/// Most labels of a point, and most bytes of them all.
const LABELS_MAX: usize = 32;
const LABELS_BYTES_MAX: usize = 1_024;

/// Most buckets of a point that are not empty: the default size of an exponential histogram.
const BUCKETS_MAX: usize = 160;

/// Most points that are taken of one batch. A collector sends 8,192.
const POINTS_MAX: usize = 20_000;

/// Finest scale of exponential histograms: a bucket ends 19 % above its beginning.
const SCALE_MAX: i32 = 2;

/// The flag of a point that has no value.
const NO_VALUE: u32 = 1;

/// The attributes of a resource that become labels, besides the name of its service.
const RESOURCE_LABELS: [&str; 7] = [
    "deployment.environment",
    "deployment.environment.name",
    "host.name",
    "k8s.pod.name",
    "service.instance.id",
    "service.namespace",
    "service.version",
];

/// The units that become part of a name.
const UNITS: [(&str, &str); 6] = [
    ("%", "_percent"),
    ("By", "_bytes"),
    ("ms", "_milliseconds"),
    ("ns", "_nanoseconds"),
    ("s", "_seconds"),
    ("us", "_microseconds"),
];

/// The type of a metric.
#[derive(
    Clone, Copy, Debug, Default, Deserialize, Eq, JsonSchema, Ord, PartialEq, PartialOrd, Serialize,
)]
#[serde(rename_all = "lowercase")]
pub enum MetricKind {
    Counter,
    #[default]
    Gauge,
    Histogram,
}

/// A metric of one service.
#[derive(
    Clone, Debug, Default, Deserialize, Eq, JsonSchema, Ord, PartialEq, PartialOrd, Serialize,
)]
pub struct MetricId {
    /// The program that sends it.
    pub service: String,
    /// Its name in rules and charts.
    pub name: String,
    /// Its type.
    pub kind: MetricKind,
}

/// Lower bound, upper bound, and the number of observations between them. Both bounds of an open bucket are equal.
pub type HistogramBucket = [f64; 3];

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct MetricPoint {
    pub metric: MetricId,
    /// Hash of the point's resource.
    pub source: u64,
    /// Hash of its resource, scope and attributes as they were sent.
    pub stream: u64,
    /// Cut and redacted.
    pub labels: BTreeMap<String, String>,
    /// Whether its numbers are changes since the point before it.
    pub is_delta: bool,
    /// Start of the interval that the point covers.
    pub start: Time,
    pub time: Time,
    /// The value, or the number of observations of a histogram.
    pub value: f64,
    /// The sum of the observations.
    pub sum: f64,
    /// The buckets that are not empty.
    pub buckets: Vec<HistogramBucket>,
}

/// The accepted part of a batch of metrics.
#[derive(Debug, Default)]
pub struct AcceptedPoints {
    /// In the order of the batch.
    pub points: Vec<MetricPoint>,
    /// Number of points rejected for [`AcceptedPoints::WHY_REJECTED`].
    pub rejected: u64,
}

/// The fields common to all types of data points: attributes, start and time, flags, value and sum,
/// buckets.
struct RawDataPoint(Vec<KeyValue>, [u64; 2], u32, [f64; 2], Vec<HistogramBucket>);

/// Whether a name is one that a received metric, or the count or sum of one, can have.
pub fn is_received(name: &str) -> bool {
    name.starts_with(PREFIX)
        && name.len() <= NAME_BYTES_MAX + "_count".len()
        && underscored(name) == name
}

impl AcceptedPoints {
    pub const WHY_REJECTED: &str = "A data point needs a finite value, a time within an hour of now, a name of at \
        most 100 bytes, at most 32 labels of 1 KiB in all, and at most 160 buckets. A batch has at most 20,000.";

    /// Decodes what a client has sent.
    pub fn decode(encoding: OtlpEncoding, bytes: &[u8], now: Time) -> Result<Self, DecodeError> {
        let request: ExportMetricsServiceRequest = match encoding {
            // Without a repair, the decoder takes a metric with one odd value for one without data.
            OtlpEncoding::Json => from_repaired(bytes).ok_or(DecodeError::TooLarge)??,
            OtlpEncoding::Protobuf => decode(encoding, bytes)?,
        };
        let mut all = Self::default();
        for group in request.resource_metrics {
            let resource = attributes(group.resource.unwrap_or_default().attributes);
            let mut shared =
                MetricPoint { source: hash(&json!(resource)), ..MetricPoint::default() };
            let service =
                resource.get("service.name").map(|it| label("", it).1).filter(|it| !it.is_empty());
            let mut service = service.unwrap_or_else(|| "unknown_service".to_owned());
            service.truncate(service.floor_char_boundary(SERVICE_BYTES_MAX));
            shared.labels.extend(
                RESOURCE_LABELS.iter().filter_map(|it| Some(label(it, resource.get(*it)?))),
            );
            shared.labels.insert("service_name".to_owned(), service.clone());
            shared.metric.service = service;
            for scope in group.scope_metrics {
                shared.stream = hash(&json!([shared.source, scope.scope.map(|it| it.name)]));
                for metric in scope.metrics {
                    all.add(shared.clone(), metric, now);
                }
            }
        }
        Ok(all)
    }

    /// The body of the response to a batch of which some points were rejected, or none.
    pub fn response(encoding: OtlpEncoding, rejected: u64, why: &str) -> Vec<u8> {
        response("rejectedDataPoints", encoding, rejected, why)
    }

    fn add(&mut self, mut shared: MetricPoint, metric: Metric, now: Time) {
        use MetricKind::{Counter, Gauge, Histogram};
        let (kind, temporality, sent): (_, _, Vec<_>) = match metric.data {
            Some(Data::Gauge(it)) => (Gauge, 0, it.data_points.into_iter().map(number).collect()),
            Some(Data::Sum(it)) => {
                let kind = if it.is_monotonic { Counter } else { Gauge };
                (kind, it.aggregation_temporality, it.data_points.into_iter().map(number).collect())
            }
            Some(Data::Histogram(it)) => (
                Histogram,
                it.aggregation_temporality,
                it.data_points.into_iter().map(explicit).collect(),
            ),
            Some(Data::ExponentialHistogram(it)) => (
                Histogram,
                it.aggregation_temporality,
                it.data_points.into_iter().map(exponential).collect(),
            ),
            Some(Data::Summary(it)) => {
                (Histogram, 0, it.data_points.into_iter().map(summary).collect())
            }
            None => {
                self.rejected += 1;
                return;
            }
        };
        (shared.metric.name, shared.metric.kind) = (name(&metric.name, &metric.unit, kind), kind);
        shared.is_delta = temporality == AggregationTemporality::Delta as i32;
        let is_named = !metric.name.is_empty() && shared.metric.name.len() <= NAME_BYTES_MAX;
        for it in sent.into_iter().filter(|it| it.2 & NO_VALUE == 0) {
            if is_named
                && self.points.len() < POINTS_MAX
                && let Some(point) = it.point(&shared, now)
            {
                self.points.push(point);
            } else {
                self.rejected += 1;
            }
        }
    }
}

impl RawDataPoint {
    /// None if it is beyond the limits.
    fn point(self, shared: &MetricPoint, now: Time) -> Option<MetricPoint> {
        let Self(own, times, _, [value, sum], buckets) = self;
        let (own, [start, time]) = (attributes(own), times.map(time_of));
        let time = if time.0 == 0 { now } else { time };
        let mut labels: BTreeMap<_, _> = own.iter().map(|(name, it)| label(name, it)).collect();
        labels.extend(shared.labels.clone());
        let is_sound = [value, sum].iter().chain(buckets.as_flattened()).all(|it| it.is_finite())
            && (value >= 0.0 || shared.metric.kind == MetricKind::Gauge)
            && (now - AHEAD_MAX..=now + AHEAD_MAX).contains(&time)
            && buckets.len() <= BUCKETS_MAX
            && labels.len() <= LABELS_MAX
            && labels.iter().map(|it| it.0.len() + it.1.len()).sum::<usize>() <= LABELS_BYTES_MAX;
        let (metric, stream) = (shared.metric.clone(), hash(&json!([shared.stream, own])));
        is_sound.then_some(MetricPoint {
            metric,
            stream,
            labels,
            start,
            time,
            value,
            sum,
            buckets,
            ..*shared
        })
    }
}

fn number(it: NumberDataPoint) -> RawDataPoint {
    let value = match it.value {
        Some(Number::AsDouble(value)) => value,
        Some(Number::AsInt(value)) => float(value),
        None => f64::NAN,
    };
    RawDataPoint(
        it.attributes,
        [it.start_time_unix_nano, it.time_unix_nano],
        it.flags,
        [value, 0.0],
        Vec::new(),
    )
}

fn summary(it: SummaryDataPoint) -> RawDataPoint {
    let times = [it.start_time_unix_nano, it.time_unix_nano];
    RawDataPoint(it.attributes, times, it.flags, [float(it.count), it.sum], Vec::new())
}

fn explicit(it: HistogramDataPoint) -> RawDataPoint {
    let bounds = || it.explicit_bounds.iter().copied();
    let lower = bounds().take(1).map(|it| it.min(0.0)).chain(bounds());
    let upper = bounds().chain(bounds().next_back());
    let filled = lower.zip(upper).zip(&it.bucket_counts).filter(|it| *it.1 > 0);
    let buckets = filled.map(|((low, high), count)| [low, high, float(*count)]).collect();
    let times = [it.start_time_unix_nano, it.time_unix_nano];
    RawDataPoint(it.attributes, times, it.flags, [float(it.count), it.sum.unwrap_or(0.0)], buckets)
}

/// Merges buckets to [`SCALE_MAX`], so that their bounds stay while an SDK lowers its scale.
fn exponential(it: ExponentialHistogramDataPoint) -> RawDataPoint {
    let scale = it.scale.min(SCALE_MAX);
    let shift = it.scale.abs_diff(scale).min(i64::BITS - 1);
    let mut buckets = Vec::from_iter((it.zero_count > 0).then(|| [0.0, 0.0, float(it.zero_count)]));
    for (side, sign) in [(it.negative, -1.0_f64), (it.positive, 1.0)] {
        let (side, mut merged) = (side.unwrap_or_default(), BTreeMap::<i64, f64>::new());
        for (count, index) in side.bucket_counts.into_iter().zip(i64::from(side.offset)..) {
            if count > 0 && merged.len() <= BUCKETS_MAX {
                *merged.entry(index >> shift).or_default() += float(count);
            }
        }
        let bound = |index: i64| sign * (float(index) / f64::from(scale).exp2()).exp2();
        buckets.extend(merged.into_iter().map(|(index, count)| {
            let (inner, outer) = (bound(index), bound(index + 1));
            [inner.min(outer), inner.max(outer), count]
        }));
    }
    let times = [it.start_time_unix_nano, it.time_unix_nano];
    RawDataPoint(it.attributes, times, it.flags, [float(it.count), it.sum.unwrap_or(0.0)], buckets)
}

fn name(sent: &str, unit: &str, kind: MetricKind) -> String {
    let (sent, total) =
        (underscored(sent), if kind == MetricKind::Counter { "_total" } else { "" });
    let stem = sent.strip_suffix(total).unwrap_or(&sent);
    let unit = UNITS.iter().find(|it| it.0 == unit && !stem.ends_with(it.1)).map_or("", |it| it.1);
    [PREFIX, stem, unit, total].concat()
}

fn label(name: &str, value: &Value) -> (String, String) {
    let is_hidden = is_secret(name) && !value.is_boolean() || is_plural(name) && has_text(value);
    let mut text = if is_hidden { REDACTED.to_owned() } else { text_of(value).into_owned() };
    redact(&mut text);
    // Rules use `instance` for the nodes of roost.
    let name = if name == "instance" { "exported_instance" } else { name };
    (underscored(name), text[..text.floor_char_boundary(VALUE_BYTES_MAX)].to_owned())
}

fn underscored(name: &str) -> String {
    name.replace(|it: char| !it.is_ascii_alphanumeric(), "_")
}

fn hash(value: &Value) -> u64 {
    xxh3_64(value.to_string().as_bytes())
}

#[expect(clippy::cast_precision_loss, reason = "metrics are floats, as in Prometheus")]
fn float(number: impl Into<i128>) -> f64 {
    let number: i128 = number.into();
    number as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn points_get_names_labels_and_buckets_or_are_rejected() {
        let body = r#"{"resourceMetrics": [{"scopeMetrics": [{"metrics": [
            {"name": "a.sent", "unit": "By", "sum": {"isMonotonic": true,
             "aggregationTemporality": "AGGREGATION_TEMPORALITY_DELTA", "dataPoints": [
                {"asInt": "3", "attributes": [{"key": "to.user", "value": {"stringValue": "a@b.example"}}]},
                {"asInt": -1}, {"asDouble": null}, {"asInt": 1, "timeUnixNano": "5000"}, {"flags": 1}]}},
            {"name": "b", "unit": "s", "histogram": {"dataPoints": [
                {"count": 3, "explicitBounds": [1, 2], "bucketCounts": [1, 0, 2]}]}},
            {"name": "c", "exponentialHistogram": {"dataPoints": [
                {"count": 6, "scale": 3, "positive": {"offset": 7, "bucketCounts": [1, 2, 3]}}]}}]}]}]}"#;
        let AcceptedPoints { points, rejected } =
            AcceptedPoints::decode(OtlpEncoding::Json, body.as_bytes(), Time(1 << 50)).unwrap();
        let shown =
            |it: &MetricPoint| format!("{} {} {:.2?}", it.metric.name, it.value, it.buckets);
        let expected = [
            "otel_a_sent_bytes_total 3 []",
            "otel_b_seconds 3 [[0.00, 1.00, 1.00], [2.00, 2.00, 2.00]]",
            "otel_c 6 [[1.68, 2.00, 1.00], [2.00, 2.38, 5.00]]",
        ];
        assert_eq!(points.iter().map(shown).collect::<Vec<_>>(), expected);
        assert_eq!(
            (rejected, points[0].is_delta, &*points[0].labels["to_user"]),
            (3, true, REDACTED)
        );
    }
}

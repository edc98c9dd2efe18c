//! Sanitising: a record is cut to its limits and redacted, or rejected.

use std::time::Duration;

use entity::Time;
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::common::v1::{AnyValue, InstrumentationScope, KeyValue};
use opentelemetry_proto::tonic::logs::v1::LogRecord;
use opentelemetry_proto::tonic::resource::v1::Resource;
use opentelemetry_proto::tonic::trace::v1::Span;

use crate::otlp::record::{ExportRequest, ITEMS_MAX, OtlpBatch, TEXT_BYTES_MAX, json_of, time_of};
use crate::otlp::redact::{REDACTED, has_text, is_plural, is_secret, redact, redact_fields};
use crate::otlp::structured::{any_of, extract_fields};

/// Most text of a record in bytes, names of attributes included. The rest is truncated.
const RECORD_BYTES_MAX: usize = 64 * 1024;

/// Most text of a resource in bytes: it is shown with each of its records.
const RESOURCE_BYTES_MAX: usize = 8 * 1024;

/// Longest name of a span, event or attribute, in bytes.
const NAME_BYTES_MAX: usize = 256;

/// Tolerated skew of a client's clock into the future.
pub(crate) const AHEAD_MAX: Duration = Duration::from_hours(1);

/// Ends a text that was cut.
const CUT: char = '…';

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct SanitizedBatch {
    /// Number of accepted records.
    pub count: u64,
    /// Number of records rejected for [`SanitizedBatch::WHY_REJECTED`].
    pub rejected: u64,
    /// The time of the earliest accepted record.
    pub earliest: Time,
    pub latest: Time,
}

impl SanitizedBatch {
    pub const WHY_REJECTED: &str = "A span needs a trace id and a span id. No record may be older than the \
                                    retention period, or more than an hour ahead.";

    fn admit(&mut self, time: Option<Time>) -> bool {
        match time {
            Some(time) => {
                self.count += 1;
                (self.earliest, self.latest) = (self.earliest.min(time), self.latest.max(time));
            }
            None => self.rejected += 1,
        }
        time.is_some()
    }
}

impl OtlpBatch {
    /// Prepares a batch for storage. Records before `oldest` are rejected.
    pub fn sanitize(&mut self, now: Time, oldest: Time) -> SanitizedBatch {
        let mut left =
            SanitizedBatch { count: 0, rejected: 0, earliest: Time(u64::MAX), latest: Time(0) };
        let timely =
            |nanos| Some(time_of(nanos)).filter(|it| (oldest..=now + AHEAD_MAX).contains(it));
        match &mut self.0 {
            ExportRequest::Traces(request) => request.resource_spans.retain_mut(|group| {
                resource(&mut group.resource, &mut group.schema_url);
                group.scope_spans.retain_mut(|it| {
                    scope(&mut it.scope, &mut it.schema_url);
                    it.spans.retain_mut(|it| left.admit(span(it).and_then(timely)));
                    !it.spans.is_empty()
                });
                !group.scope_spans.is_empty()
            }),
            ExportRequest::Logs(request) => request.resource_logs.retain_mut(|group| {
                resource(&mut group.resource, &mut group.schema_url);
                group.scope_logs.retain_mut(|it| {
                    scope(&mut it.scope, &mut it.schema_url);
                    it.log_records.retain_mut(|it| left.admit(timely(log_line(it, now))));
                    !it.log_records.is_empty()
                });
                !group.scope_logs.is_empty()
            }),
        }
        left
    }
}

fn resource(resource: &mut Option<Resource>, schema_url: &mut String) {
    let mut room = TextBudget(RESOURCE_BYTES_MAX);
    room.text(schema_url, NAME_BYTES_MAX);
    if let Some(it) = resource {
        it.entity_refs.clear();
        room.attributes(&mut it.attributes, &mut it.dropped_attributes_count);
    }
}

fn scope(scope: &mut Option<InstrumentationScope>, schema_url: &mut String) {
    let mut room = TextBudget(RESOURCE_BYTES_MAX);
    room.text(schema_url, NAME_BYTES_MAX);
    if let Some(it) = scope {
        room.text(&mut it.name, NAME_BYTES_MAX);
        room.text(&mut it.version, NAME_BYTES_MAX);
        room.attributes(&mut it.attributes, &mut it.dropped_attributes_count);
    }
}

/// Returns the span's time; none if it lacks an id.
fn span(span: &mut Span) -> Option<u64> {
    let mut room = TextBudget(RECORD_BYTES_MAX);
    id(&mut span.parent_span_id, 8);
    span.end_time_unix_nano = span.end_time_unix_nano.max(span.start_time_unix_nano);
    room.text(&mut span.name, NAME_BYTES_MAX);
    room.text(&mut span.trace_state, 2 * NAME_BYTES_MAX);
    if let Some(status) = &mut span.status {
        room.text(&mut status.message, TEXT_BYTES_MAX);
    }
    room.attributes(&mut span.attributes, &mut span.dropped_attributes_count);
    room.each(&mut span.events, &mut span.dropped_events_count, |room, it| {
        room.text(&mut it.name, NAME_BYTES_MAX);
        room.attributes(&mut it.attributes, &mut it.dropped_attributes_count);
    });
    room.each(&mut span.links, &mut span.dropped_links_count, |room, it| {
        id(&mut it.trace_id, 16);
        id(&mut it.span_id, 8);
        room.text(&mut it.trace_state, 2 * NAME_BYTES_MAX);
        room.attributes(&mut it.attributes, &mut it.dropped_attributes_count);
    });
    (id(&mut span.trace_id, 16) && id(&mut span.span_id, 8)).then_some(span.start_time_unix_nano)
}

/// Returns the line's time, which is set if it is missing.
fn log_line(line: &mut LogRecord, now: Time) -> u64 {
    let mut room = TextBudget(RECORD_BYTES_MAX);
    TextBudget(RECORD_BYTES_MAX).nested(&mut line.body);
    extract_fields(line);
    id(&mut line.trace_id, 16);
    id(&mut line.span_id, 8);
    room.text(&mut line.severity_text, NAME_BYTES_MAX);
    room.text(&mut line.event_name, NAME_BYTES_MAX);
    room.value(&mut line.body);
    room.attributes(&mut line.attributes, &mut line.dropped_attributes_count);
    let known = [line.time_unix_nano, line.observed_time_unix_nano].into_iter().find(|it| *it > 0);
    line.time_unix_nano = known.unwrap_or(now.0 * 1_000);
    line.time_unix_nano
}

/// Clears an id that is not valid, and returns whether one is left.
fn id(id: &mut Vec<u8>, bytes: usize) -> bool {
    if id.len() != bytes || id.iter().all(|it| *it == 0) {
        id.clear();
    }
    !id.is_empty()
}

/// Bytes of text that a record may still use.
struct TextBudget(usize);

impl TextBudget {
    fn text(&mut self, text: &mut String, bytes_max: usize) {
        // With some excess, so that a secret at the cut is still recognised.
        text.truncate(text.floor_char_boundary(bytes_max + 1024));
        redact(text);
        let bytes_max = bytes_max.min(self.0);
        if text.len() > bytes_max {
            text.truncate(text.floor_char_boundary(bytes_max));
            text.push(CUT);
        }
        self.0 = self.0.saturating_sub(text.len());
    }

    fn value(&mut self, value: &mut Option<AnyValue>) {
        self.nested(value);
        if let Some(AnyValue { value: Some(Value::StringValue(text)) }) = value {
            self.text(text, TEXT_BYTES_MAX);
        }
    }

    /// Redacts a list or a map. One that has to be cut becomes JSON text, and bytes become Base64.
    fn nested(&mut self, value: &mut Option<AnyValue>) {
        let inner = value.as_ref().and_then(|it| it.value.as_ref());
        if matches!(
            inner,
            Some(Value::ArrayValue(_) | Value::KvlistValue(_) | Value::BytesValue(_))
        ) {
            let mut nested = json_of(value.take());
            redact_fields(&mut nested);
            let text = nested.to_string();
            if text.len() > TEXT_BYTES_MAX.min(self.0) || nested.is_string() {
                nested = text.into();
            } else {
                self.0 -= text.len();
            }
            *value = Some(any_of(nested, 0));
        }
    }

    fn attributes(&mut self, attributes: &mut Vec<KeyValue>, dropped: &mut u32) {
        self.each(attributes, dropped, |room, it| {
            let is_flag = matches!(it.value, Some(AnyValue { value: Some(Value::BoolValue(_)) }));
            let has_secrets = is_plural(&it.key) && has_text(&json_of(it.value.clone()));
            if has_secrets || !is_flag && is_secret(&it.key) {
                it.value = Some(AnyValue { value: Some(Value::StringValue(REDACTED.to_owned())) });
            }
            room.text(&mut it.key, NAME_BYTES_MAX);
            room.value(&mut it.value);
        });
    }

    /// Keeps the items for which there is room, and counts the others.
    fn each<T>(&mut self, items: &mut Vec<T>, dropped: &mut u32, fit: impl Fn(&mut Self, &mut T)) {
        let mut kept = 0;
        while kept < items.len().min(ITEMS_MAX) && self.0 > 0 {
            self.0 = self.0.saturating_sub(size_of::<u64>());
            fit(self, &mut items[kept]);
            kept += 1;
        }
        *dropped = dropped.saturating_add(u32::try_from(items.len() - kept).unwrap_or(u32::MAX));
        items.truncate(kept);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::otlp::{OtlpEncoding, TelemetryRecord, TelemetrySignal};

    const NOW: Time = Time(1_800_000_000_000_000);

    fn sanitized(
        signal: TelemetrySignal,
        records: &serde_json::Value,
    ) -> (SanitizedBatch, Vec<TelemetryRecord>) {
        let body = json!({
            "resourceSpans": [{ "scopeSpans": [{ "spans": records }] }],
            "resourceLogs": [{ "scopeLogs": [{ "logRecords": records }] }],
        });
        let mut batch =
            OtlpBatch::decode(signal, OtlpEncoding::Json, body.to_string().as_bytes()).unwrap();
        let accepted = batch.sanitize(NOW, NOW - Duration::from_hours(24));
        (accepted, batch.groups().into_iter().flat_map(|it| it.records).collect())
    }

    #[test]
    fn spans_need_ids_and_a_plausible_time() {
        let span = |trace: &str, hours: i64| {
            let start = (NOW.0.cast_signed() + hours * 3_600_000_000) * 1_000;
            json!({ "traceId": trace.repeat(32), "spanId": "1".repeat(16), "startTimeUnixNano": start.to_string() })
        };
        let spans =
            json!([span("a", 0), span("0", 0), span("", 0), span("b", 8_760), span("c", -25)]);
        let (accepted, left) = sanitized(TelemetrySignal::Traces, &spans);
        assert_eq!(accepted, SanitizedBatch { count: 1, rejected: 4, earliest: NOW, latest: NOW });
        assert_eq!((left[0].trace.clone(), left[0].duration_us), (Some("a".repeat(32)), Some(0)));
    }

    #[test]
    fn json_lines_have_their_fields_level_and_trace() {
        let request = json!({ "status": 502, "credentials": { "a": "hunter2" } });
        let pino = json!({ "level": 50, "req": request, "trace_id": "a".repeat(32) }).to_string();
        let lines = [&*pino, r#"{"levelname": "WARNING"}"#, "{level: error"];
        let lines = lines.map(|it| json!({ "body": { "stringValue": it } }));
        let (_, left) = sanitized(TelemetrySignal::Logs, &json!(lines));
        let levels: Vec<_> = left.iter().map(|it| it.level).collect();
        assert_eq!(json!(levels), json!(["error", "warn", "info"]));
        assert_eq!(left[0].attributes["req.status"], 502);
        assert_eq!(left[0].trace, Some("a".repeat(32)));
        assert!(!json!(left).to_string().contains("hunter2"));
    }

    #[test]
    fn lists_and_maps_keep_their_structure_for_export() {
        let mut value = Some(any_of(json!({ "password": "tea", "sizes": [1, 2] }), 0));
        TextBudget(RECORD_BYTES_MAX).value(&mut value);
        assert_eq!(json_of(value), json!({ "password": REDACTED, "sizes": [1, 2] }));
    }

    #[test]
    fn a_huge_line_is_cut_and_a_structured_one_is_redacted() {
        let text = |it: String| json!({ "stringValue": it });
        let field = |it: usize| json!({ "key": it.to_string(), "value": text("x".repeat(1_000)) });
        let nested = json!([{ "key": "password", "value": text("hunter2".into()) }]);
        let lines = json!([
            { "body": text("가".repeat(100_000)), "attributes": (0..200).map(field).collect::<Vec<_>>() },
            { "body": { "kvlistValue": { "values": nested } }, "attributes": nested },
            { "body": {}, "severityText": "Critical" },
        ]);
        let (_, left) = sanitized(TelemetrySignal::Logs, &lines);
        assert!(left[0].text.ends_with("가…") && left[0].text.len() <= TEXT_BYTES_MAX + 3);
        assert_eq!((left[0].attributes.len(), left[0].time), (33, NOW));
        assert_eq!(left[1].text, r#"{"password":"[redacted]"}"#);
        assert_eq!(left[1].attributes["password"], REDACTED);
        assert_eq!((&*left[2].text, left[2].level), ("", crate::otlp::LogLevel::Error));
    }
}

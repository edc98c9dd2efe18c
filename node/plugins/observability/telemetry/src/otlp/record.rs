//! Records: spans and log lines as operators search and read them.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::LazyLock;

use data_encoding::{BASE64, HEXLOWER};
use entity::Time;
use opentelemetry_proto::tonic::collector::logs::v1::ExportLogsServiceRequest;
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTracePartialSuccess, ExportTraceServiceRequest, ExportTraceServiceResponse,
};
use opentelemetry_proto::tonic::common::v1::any_value::Value as Any;
use opentelemetry_proto::tonic::common::v1::{AnyValue, InstrumentationScope, KeyValue};
use opentelemetry_proto::tonic::logs::v1::{LogRecord, ResourceLogs};
use opentelemetry_proto::tonic::resource::v1::Resource;
use opentelemetry_proto::tonic::trace::v1::status::StatusCode;
use opentelemetry_proto::tonic::trace::v1::{ResourceSpans, Span, SpanFlags};
use prost::Message;
use prost::encoding::decode_varint;
use regex::bytes::{Captures, Regex};
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

/// The attributes of a resource that name its service and its node.
pub(crate) const NAMED_BY: [&str; 2] = ["service.name", "service.instance.id"];

/// Longest message or value, in bytes. Long stack traces fit.
pub(crate) const TEXT_BYTES_MAX: usize = 32 * 1024;

/// Most attributes, events or links of one thing: the default of OpenTelemetry's SDKs.
pub(crate) const ITEMS_MAX: usize = 128;

/// Strings, numbers and booleans by name.
pub type TelemetryAttributes = BTreeMap<String, Value>;

/// A span or a log line.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema, Serialize)]
pub struct TelemetryRecord {
    /// When the span began, or the line was written.
    pub time: Time,
    /// The name of the span, or the message of the line.
    pub text: String,
    /// Its severity. That of a span is `error` or `info`.
    pub level: LogLevel,
    /// The program that has recorded it.
    pub service: String,
    /// Its node, or the instance or host of another program.
    pub node: String,
    /// The id of its trace.
    pub trace: Option<String>,
    /// The id of the span.
    pub span: Option<String>,
    /// The id of the parent of a span.
    pub parent: Option<String>,
    /// Whether a span is the first of its trace in its service.
    pub is_root: bool,
    /// The role of a span.
    pub kind: Option<OtlpSpanKind>,
    /// How long a span has lasted, in microseconds.
    pub duration_us: Option<u64>,
    /// Why a span has failed.
    pub error: Option<String>,
    /// Its own attributes.
    pub attributes: TelemetryAttributes,
    /// The other attributes of the program that has recorded it.
    pub resource: TelemetryAttributes,
    /// What happened during a span, such as exceptions.
    pub events: Vec<SpanEvent>,
    /// The spans that a span is linked to, each as the id of its trace and its own.
    pub links: Vec<[String; 2]>,
}

/// An event within a span.
#[derive(Clone, Debug, Deserialize, JsonSchema, Serialize)]
pub struct SpanEvent {
    /// When it happened.
    pub time: Time,
    /// Its name.
    pub name: String,
    /// Its attributes.
    pub attributes: TelemetryAttributes,
}

/// Severity.
#[derive(
    Clone, Copy, Debug, Default, Deserialize, Eq, JsonSchema, Ord, PartialEq, PartialOrd, Serialize,
)]
#[serde(rename_all = "lowercase")]
pub enum LogLevel {
    Trace,
    Debug,
    #[default]
    Info,
    Warn,
    Error,
}

/// The role of a span.
#[derive(Clone, Copy, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "SpanKind")]
pub enum OtlpSpanKind {
    Internal,
    Server,
    Client,
    Producer,
    Consumer,
}

/// The records of one resource. They do not repeat its attributes.
#[derive(Debug)]
pub struct ResourceGroup {
    /// The attributes of the resource, but for service and node.
    pub resource: TelemetryAttributes,
    /// In the order of the batch.
    pub records: Vec<TelemetryRecord>,
}

impl OtlpBatch {
    /// The records, grouped by resource.
    pub fn groups(self) -> Vec<ResourceGroup> {
        let spans = |it: ResourceSpans| {
            let scopes = it.scope_spans.into_iter();
            group(
                it.resource,
                scopes.flat_map(|it| scoped(it.scope, it.spans.into_iter().map(span))),
            )
        };
        let lines = |it: ResourceLogs| {
            let scopes = it.scope_logs.into_iter();
            group(
                it.resource,
                scopes.flat_map(|it| scoped(it.scope, it.log_records.into_iter().map(log_line))),
            )
        };
        match self.0 {
            ExportRequest::Traces(request) => {
                request.resource_spans.into_iter().map(spans).collect()
            }
            ExportRequest::Logs(request) => request.resource_logs.into_iter().map(lines).collect(),
        }
    }
}

/// A value as text, as searches compare it.
pub fn text_of(value: &Value) -> Cow<'_, str> {
    value.as_str().map_or_else(|| value.to_string().into(), Cow::Borrowed)
}

fn group(
    resource: Option<Resource>,
    records: impl Iterator<Item = TelemetryRecord>,
) -> ResourceGroup {
    let mut resource = attributes(resource.unwrap_or_default().attributes);
    let [service, node] = NAMED_BY.map(|it| resource.remove(it));
    let node = node.or_else(|| resource.get("host.name").cloned());
    let service = service.as_ref().map_or("unknown_service".into(), text_of);
    let node = node.as_ref().map_or_default(text_of);
    let named = |it| TelemetryRecord { service: service.to_string(), node: node.to_string(), ..it };
    ResourceGroup { resource, records: records.map(named).collect() }
}

/// Adds the name of their library or logger to records.
fn scoped(
    scope: Option<InstrumentationScope>,
    records: impl Iterator<Item = TelemetryRecord>,
) -> impl Iterator<Item = TelemetryRecord> {
    let name = scope.map(|it| it.name).filter(|it| !it.is_empty());
    records.map(move |mut it| {
        it.attributes.extend(name.clone().map(|it| ("otel.scope.name".to_owned(), it.into())));
        it
    })
}

fn span(span: Span) -> TelemetryRecord {
    let error = span.status.filter(|it| it.code == StatusCode::Error as i32).map(|it| it.message);
    let events = span.events.into_iter().map(|it| SpanEvent {
        time: time_of(it.time_unix_nano),
        name: it.name,
        attributes: attributes(it.attributes),
    });
    let is_remote = span.flags & SpanFlags::ContextIsRemoteMask as u32 != 0;
    TelemetryRecord {
        time: time_of(span.start_time_unix_nano),
        text: span.name,
        level: if error.is_some() { LogLevel::Error } else { LogLevel::Info },
        trace: hex(&span.trace_id),
        span: hex(&span.span_id),
        parent: hex(&span.parent_span_id),
        is_root: is_remote || span.parent_span_id.is_empty(),
        kind: Some(match span.kind {
            2 => OtlpSpanKind::Server,
            3 => OtlpSpanKind::Client,
            4 => OtlpSpanKind::Producer,
            5 => OtlpSpanKind::Consumer,
            _ => OtlpSpanKind::Internal,
        }),
        duration_us: Some(
            span.end_time_unix_nano.saturating_sub(span.start_time_unix_nano) / 1_000,
        ),
        error,
        attributes: attributes(span.attributes),
        events: events.collect(),
        links: span
            .links
            .iter()
            .filter_map(|it| Some([hex(&it.trace_id)?, hex(&it.span_id)?]))
            .collect(),
        ..TelemetryRecord::default()
    }
}

fn log_line(line: LogRecord) -> TelemetryRecord {
    TelemetryRecord {
        time: time_of(line.time_unix_nano),
        text: match json_of(line.body) {
            Value::String(text) if !text.is_empty() => text,
            Value::String(_) | Value::Null => line.event_name,
            other @ (Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_)) => {
                other.to_string()
            }
        },
        level: match line.severity_number {
            1..=4 => LogLevel::Trace,
            5..=8 => LogLevel::Debug,
            9..=12 => LogLevel::Info,
            13..=16 => LogLevel::Warn,
            17.. => LogLevel::Error,
            _ => match line.severity_text.to_ascii_lowercase().get(..3) {
                Some("tra") => LogLevel::Trace,
                Some("deb") => LogLevel::Debug,
                Some("war") => LogLevel::Warn,
                Some("err" | "cri" | "fat" | "sev" | "pan" | "eme" | "ale") => LogLevel::Error,
                _ => LogLevel::Info,
            },
        },
        trace: hex(&line.trace_id),
        span: hex(&line.span_id),
        attributes: attributes(line.attributes),
        ..TelemetryRecord::default()
    }
}

pub(crate) fn time_of(nanos: u64) -> Time {
    Time(nanos / 1_000)
}

fn hex(id: &[u8]) -> Option<String> {
    (!id.is_empty()).then(|| HEXLOWER.encode(id))
}

/// Lists and maps become JSON text.
pub(crate) fn attributes(attributes: Vec<KeyValue>) -> TelemetryAttributes {
    let flat = |it: Value| if it.is_array() || it.is_object() { it.to_string().into() } else { it };
    attributes.into_iter().map(|it| (it.key, flat(json_of(it.value)))).collect()
}

pub(crate) fn json_of(value: Option<AnyValue>) -> Value {
    match value.and_then(|it| it.value) {
        Some(Any::StringValue(it)) => it.into(),
        Some(Any::BoolValue(it)) => it.into(),
        Some(Any::IntValue(it)) => it.into(),
        Some(Any::DoubleValue(it)) => it.into(),
        Some(Any::ArrayValue(it)) => it.values.into_iter().map(Some).map(json_of).collect(),
        Some(Any::KvlistValue(it)) => {
            it.values.into_iter().map(|it| (it.key, json_of(it.value))).collect()
        }
        Some(Any::BytesValue(it)) => BASE64.encode(&it).into(),
        Some(Any::StringValueStrindex(_)) | None => Value::Null,
    }
}

// Batches: the bodies of export requests. Encoded batches of one signal may be concatenated.

/// Most nested messages and strings of a batch. Two bytes on the wire can take 700 in memory, since a list of one span
/// has room for four. A collector's largest batch, of 8,192 spans, has about half as many.
const FIELDS_MAX: usize = 1_000_000;

/// Deepest nesting that prost decodes.
const DEPTH_MAX: usize = 100;

/// A kind of telemetry.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum TelemetrySignal {
    Traces,
    Logs,
}

/// Wire format of a batch.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum OtlpEncoding {
    Protobuf,
    /// The JSON of OTLP, with hexadecimal ids.
    Json,
}

/// Spans or log lines, by their resource and scope.
#[derive(Clone, Debug)]
pub struct OtlpBatch(pub(crate) ExportRequest);

#[derive(Clone, Debug)]
pub(crate) enum ExportRequest {
    Traces(ExportTraceServiceRequest),
    Logs(ExportLogsServiceRequest),
}

/// Why bytes are no batch.
#[derive(Debug, thiserror::Error)]
pub enum DecodeError {
    /// The batch has more than `FIELDS_MAX` fields.
    #[error("it has more than {FIELDS_MAX} fields")]
    TooLarge,
    #[error(transparent)]
    Protobuf(#[from] prost::DecodeError),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
}

impl TelemetrySignal {
    /// The name in the paths of OTLP.
    pub fn name(self) -> &'static str {
        match self {
            Self::Traces => "traces",
            Self::Logs => "logs",
        }
    }

    /// The body of the response to a batch of which some records were rejected, or none.
    pub fn response(self, encoding: OtlpEncoding, rejected: u64, why: &str) -> Vec<u8> {
        let field = if self == Self::Traces { "rejectedSpans" } else { "rejectedLogRecords" };
        response(field, encoding, rejected, why)
    }

    /// Number of records that a receiver has rejected, from its Protobuf response.
    pub fn rejected(response: &[u8]) -> u64 {
        let partial = ExportTraceServiceResponse::decode(response).ok();
        partial.and_then(|it| it.partial_success).map_or(0, |it| it.rejected_spans.unsigned_abs())
    }
}

impl OtlpBatch {
    /// Decodes what a client has sent.
    pub fn decode(
        signal: TelemetrySignal,
        encoding: OtlpEncoding,
        bytes: &[u8],
    ) -> Result<Self, DecodeError> {
        Ok(Self(match signal {
            TelemetrySignal::Traces => ExportRequest::Traces(decode(encoding, bytes)?),
            TelemetrySignal::Logs => ExportRequest::Logs(decode(encoding, bytes)?),
        }))
    }

    /// Decodes what [`OtlpBatch::encode`] has written.
    pub fn decode_stored(signal: TelemetrySignal, bytes: &[u8]) -> Result<Self, DecodeError> {
        Ok(Self(match signal {
            TelemetrySignal::Traces => ExportRequest::Traces(Message::decode(bytes)?),
            TelemetrySignal::Logs => ExportRequest::Logs(Message::decode(bytes)?),
        }))
    }

    /// A copy with only the records at some positions.
    #[must_use]
    pub fn slice(&self, positions: &Range<u64>) -> Self {
        let (mut copy, mut position) = (self.clone(), 0);
        let mut is_kept = || {
            position += 1;
            positions.contains(&(position - 1))
        };
        match &mut copy.0 {
            ExportRequest::Traces(request) => request.resource_spans.retain_mut(|group| {
                group.scope_spans.retain_mut(|it| {
                    it.spans.retain(|_| is_kept());
                    !it.spans.is_empty()
                });
                !group.scope_spans.is_empty()
            }),
            ExportRequest::Logs(request) => request.resource_logs.retain_mut(|group| {
                group.scope_logs.retain_mut(|it| {
                    it.log_records.retain(|_| is_kept());
                    !it.log_records.is_empty()
                });
                !group.scope_logs.is_empty()
            }),
        }
        copy
    }

    /// Encodes the batch as Protobuf.
    pub fn encode(&self) -> Vec<u8> {
        match &self.0 {
            ExportRequest::Traces(request) => request.encode_to_vec(),
            ExportRequest::Logs(request) => request.encode_to_vec(),
        }
    }
}

/// The body of a response. `field` is what JSON calls the number of rejected records.
pub(crate) fn response(field: &str, encoding: OtlpEncoding, rejected: u64, why: &str) -> Vec<u8> {
    match encoding {
        OtlpEncoding::Json if rejected == 0 => b"{}".to_vec(),
        OtlpEncoding::Json => {
            let partial = json!({ field: rejected.to_string(), "errorMessage": why });
            json!({ "partialSuccess": partial }).to_string().into_bytes()
        }
        // The responses of all signals have the same field numbers.
        OtlpEncoding::Protobuf => {
            let (rejected_spans, error_message) = (rejected.cast_signed(), why.to_owned());
            let partial = ExportTracePartialSuccess { rejected_spans, error_message };
            let partial_success = (rejected > 0).then_some(partial);
            ExportTraceServiceResponse { partial_success }.encode_to_vec()
        }
    }
}

/// Decodes the request of a client within [`FIELDS_MAX`].
pub(crate) fn decode<T: Default + DeserializeOwned + Message>(
    encoding: OtlpEncoding,
    bytes: &[u8],
) -> Result<T, DecodeError> {
    let mut fields = 0;
    match encoding {
        OtlpEncoding::Json => fields = memchr::memchr_iter(b'{', bytes).count(),
        OtlpEncoding::Protobuf => count_fields(bytes, 0, &mut fields),
    }
    match encoding {
        _ if fields > FIELDS_MAX => Err(DecodeError::TooLarge),
        OtlpEncoding::Json => Ok(from_json(bytes)?),
        OtlpEncoding::Protobuf => Ok(T::decode(bytes)?),
    }
}

fn from_json<T: DeserializeOwned>(bytes: &[u8]) -> serde_json::Result<T> {
    serde_json::from_slice(bytes).or_else(|error| from_repaired(bytes).unwrap_or(Err(error)))
}

/// None if it is too large: a repair holds every value in memory, also those that are no objects.
pub(crate) fn from_repaired<T: DeserializeOwned>(bytes: &[u8]) -> Option<serde_json::Result<T>> {
    let is_small = memchr::memchr2_iter(b',', b'[', bytes).count() <= FIELDS_MAX;
    is_small.then(|| serde_json::from_value(repaired(bytes)?))
}

/// Counts the length-delimited fields of a message without its schema, up to just above [`FIELDS_MAX`]. A string that
/// happens to look like a message adds a few.
fn count_fields(mut bytes: &[u8], depth: usize, count: &mut usize) {
    while *count <= FIELDS_MAX
        && let Ok(key) = decode_varint(&mut bytes)
    {
        let length = match key & 7 {
            0 => decode_varint(&mut bytes).map(|_| 0),
            1 => Ok(8),
            2 => decode_varint(&mut bytes),
            5 => Ok(4),
            // The marks of groups, which prost skips.
            _ => Ok(0),
        };
        let length = length.ok().and_then(|it| usize::try_from(it).ok());
        let Some((field, rest)) = length.and_then(|it| bytes.split_at_checked(it)) else { return };
        if key & 7 == 2 {
            *count += 1;
            if depth < DEPTH_MAX {
                count_fields(field, depth + 1, count);
            }
        }
        bytes = rest;
    }
}

// Repair of JSON that SDKs and people write, and that the strict decoder refuses: one odd value must not lose a batch.

/// An escape: a pair of surrogates, one without its partner, or any other. JavaScript writes the second for an emoji
/// that was cut.
static ESCAPE: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"(?i-u)\\ud[89ab]..\\ud[c-f]..|(\\ud[89a-f]..)|\\.").expect("a constant")
});

/// The names of the values of enums. OTLP wants their numbers.
const ENUMS: [(&str, u8); 16] = [
    ("AGGREGATION_TEMPORALITY_CUMULATIVE", 2),
    ("AGGREGATION_TEMPORALITY_DELTA", 1),
    ("SEVERITY_NUMBER_DEBUG", 5),
    ("SEVERITY_NUMBER_ERROR", 17),
    ("SEVERITY_NUMBER_FATAL", 21),
    ("SEVERITY_NUMBER_INFO", 9),
    ("SEVERITY_NUMBER_TRACE", 1),
    ("SEVERITY_NUMBER_WARN", 13),
    ("SPAN_KIND_CLIENT", 3),
    ("SPAN_KIND_CONSUMER", 5),
    ("SPAN_KIND_INTERNAL", 1),
    ("SPAN_KIND_PRODUCER", 4),
    ("SPAN_KIND_SERVER", 2),
    ("STATUS_CODE_ERROR", 2),
    ("STATUS_CODE_OK", 1),
    ("STATUS_CODE_UNSET", 0),
];

/// Parses and repairs a body.
fn repaired(bytes: &[u8]) -> serde_json::Result<Value> {
    let whole =
        |it: &Captures<'_>| if it.get(1).is_some() { b"\\ufffd".to_vec() } else { it[0].to_vec() };
    let mut value =
        serde_json::from_str(&String::from_utf8_lossy(&ESCAPE.replace_all(bytes, whole)))?;
    repair(&mut value);
    Ok(value)
}

fn repair(value: &mut Value) {
    if let Some(items) = value.as_array_mut() {
        items.iter_mut().for_each(repair);
    }
    if let Some(fields) = value.as_object_mut() {
        repair_fields(fields);
    }
}

fn repair_fields(fields: &mut Map<String, Value>) {
    fields.retain(|_, it| !it.is_null());
    // "NaN" and "Infinity".
    if let Some(text) = fields.get("doubleValue").filter(|it| it.is_string()).cloned() {
        *fields = Map::from_iter([("stringValue".to_owned(), text)]);
    }
    for (name, value) in fields {
        repair(value);
        match (name.as_str(), &*value) {
            ("arrayValue" | "kvlistValue", Value::Object(it)) if it.is_empty() => {
                *value = json!({ "values": [] });
            }
            (
                "aggregationTemporality" | "kind" | "code" | "severityNumber",
                Value::String(text),
            ) => {
                *value = ENUMS.iter().find(|it| text.starts_with(it.0)).map_or(0, |it| it.1).into();
            }
            (_, Value::Number(time)) if name.ends_with("UnixNano") && time.is_f64() => {
                *value = format!("{:.0}", time.as_f64().unwrap_or(0.0)).into();
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_body_of_countless_empty_messages_is_refused_before_it_is_decoded() {
        let refused = OtlpBatch::decode(
            TelemetrySignal::Traces,
            OtlpEncoding::Protobuf,
            &[10, 0].repeat(2_000_000),
        );
        assert!(matches!(refused, Err(DecodeError::TooLarge)));
        let json = format!("{{\"resourceLogs\": [{}{{}}]}}", "{},".repeat(FIELDS_MAX));
        let refused = OtlpBatch::decode(TelemetrySignal::Logs, OtlpEncoding::Json, json.as_bytes());
        assert!(matches!(refused, Err(DecodeError::TooLarge)));
    }

    #[test]
    fn arbitrary_input_is_refused_or_stored_as_it_was_accepted() {
        let line =
            r#"{"resourceLogs": [{"scopeLogs": [{"logRecords": [{"body": {"intValue": 1}}]}]}]}"#;
        let binary = OtlpBatch::decode(TelemetrySignal::Logs, OtlpEncoding::Json, line.as_bytes())
            .unwrap()
            .encode();
        // The costliest shapes: a thousand scopes with one empty record each, and one scope with 1,025.
        let sparse = [&[10, 0xa0, 0x1f][..], &[18, 2, 18, 0].repeat(1_000)].concat();
        let dense = [&[10, 0x85, 0x10, 18, 0x82, 0x10][..], &[18, 0].repeat(1_025)].concat();
        let seeds = [line.as_bytes(), &binary, &sparse, &dense];
        fuzz::target("otlp").seeds(seeds).growth(512).run(|bytes| {
            for signal in [TelemetrySignal::Traces, TelemetrySignal::Logs] {
                for encoding in [OtlpEncoding::Json, OtlpEncoding::Protobuf] {
                    let Ok(mut batch) = OtlpBatch::decode(signal, encoding, bytes) else {
                        continue;
                    };
                    let accepted = batch.sanitize(Time(1 << 50), Time(0));
                    let groups =
                        OtlpBatch::decode_stored(signal, &batch.encode()).unwrap().groups();
                    let stored: usize = groups.iter().map(|it| it.records.len()).sum();
                    assert_eq!(stored as u64, accepted.count);
                }
            }
        });
    }

    #[test]
    fn odd_values_lose_no_span() {
        let body = r#"{"resourceSpans": [{"resource": null, "scopeSpans": [{"spans": [{
            "name": "hi \ud83d \ud83d\ude00 \\ud83d", "parentSpanId": null, "kind": "SPAN_KIND_SERVER",
            "startTimeUnixNano": 1.5e18, "status": {"code": "STATUS_CODE_ERROR"}, "attributes": [
                {"key": "a", "value": {"arrayValue": {}}}, {"key": "b", "value": {"doubleValue": "NaN"}}]}]}]}]}"#;
        let batch = OtlpBatch::decode(TelemetrySignal::Traces, OtlpEncoding::Json, body.as_bytes())
            .unwrap();
        let span = batch.groups().remove(0).records.remove(0);
        assert_eq!(span.text, "hi \u{fffd} 😀 \\ud83d");
        assert_eq!(
            (span.kind, span.level, span.time.0),
            (Some(OtlpSpanKind::Server), LogLevel::Error, 1_500_000_000_000_000)
        );
        assert_eq!(serde_json::to_string(&span.attributes).unwrap(), r#"{"a":"[]","b":"NaN"}"#);
    }
}

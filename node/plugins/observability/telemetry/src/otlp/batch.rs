//! Batches: the bodies of export requests. Encoded batches of one signal may be concatenated.

use std::ops::Range;
use std::sync::LazyLock;

use opentelemetry_proto::tonic::collector::logs::v1::ExportLogsServiceRequest;
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTracePartialSuccess, ExportTraceServiceRequest, ExportTraceServiceResponse,
};
use prost::Message;
use prost::encoding::decode_varint;
use regex::bytes::{Captures, Regex};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

/// Most nested messages and strings of a batch. Two bytes on the wire can take 700 in memory, since a list of one span
/// has room for four. A collector's largest batch, of 8,192 spans, has about half as many.
const FIELDS_MAX: usize = 1_000_000;

/// Deepest nesting that prost decodes.
const DEPTH_MAX: usize = 100;

/// A kind of telemetry.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Signal {
    /// Spans.
    Traces,
    /// Log lines.
    Logs,
}

/// How a batch is written.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Encoding {
    /// Binary Protobuf.
    Protobuf,
    /// The JSON of OTLP, with hexadecimal ids.
    Json,
}

/// Spans or log lines, by their resource and scope.
#[derive(Clone, Debug)]
pub struct Batch(pub(crate) ExportRequest);

#[derive(Clone, Debug)]
pub(crate) enum ExportRequest {
    Traces(ExportTraceServiceRequest),
    Logs(ExportLogsServiceRequest),
}

/// Why bytes are no batch.
#[derive(Debug, thiserror::Error)]
pub enum DecodeError {
    /// It has more than `FIELDS_MAX` fields.
    #[error("it has more than {FIELDS_MAX} fields")]
    TooLarge,
    /// It is not the expected Protobuf.
    #[error(transparent)]
    Protobuf(#[from] prost::DecodeError),
    /// It is not the expected JSON.
    #[error(transparent)]
    Json(#[from] serde_json::Error),
}

impl Signal {
    /// Its name in the paths of OTLP.
    pub fn name(self) -> &'static str {
        match self {
            Self::Traces => "traces",
            Self::Logs => "logs",
        }
    }

    /// The body of the response to a batch of which some records were rejected, or none.
    pub fn response(self, encoding: Encoding, rejected: u64, why: &str) -> Vec<u8> {
        let field = if self == Self::Traces { "rejectedSpans" } else { "rejectedLogRecords" };
        response(field, encoding, rejected, why)
    }

    /// How many records a receiver has rejected, by its response in Protobuf.
    pub fn rejected(response: &[u8]) -> u64 {
        let partial = ExportTraceServiceResponse::decode(response).ok();
        partial.and_then(|it| it.partial_success).map_or(0, |it| it.rejected_spans.unsigned_abs())
    }
}

impl Batch {
    /// Decodes what a client has sent.
    pub fn decode(signal: Signal, encoding: Encoding, bytes: &[u8]) -> Result<Self, DecodeError> {
        Ok(Self(match signal {
            Signal::Traces => ExportRequest::Traces(decode(encoding, bytes)?),
            Signal::Logs => ExportRequest::Logs(decode(encoding, bytes)?),
        }))
    }

    /// Decodes what [`Batch::encode`] has written.
    ///
    /// # Errors
    ///
    /// The bytes are damaged.
    pub fn decode_stored(signal: Signal, bytes: &[u8]) -> Result<Self, DecodeError> {
        Ok(Self(match signal {
            Signal::Traces => ExportRequest::Traces(Message::decode(bytes)?),
            Signal::Logs => ExportRequest::Logs(Message::decode(bytes)?),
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

    /// Encodes it as Protobuf.
    pub fn encode(&self) -> Vec<u8> {
        match &self.0 {
            ExportRequest::Traces(request) => request.encode_to_vec(),
            ExportRequest::Logs(request) => request.encode_to_vec(),
        }
    }
}

/// The body of a response. `field` is what JSON calls the number of rejected records.
pub(crate) fn response(field: &str, encoding: Encoding, rejected: u64, why: &str) -> Vec<u8> {
    match encoding {
        Encoding::Json if rejected == 0 => b"{}".to_vec(),
        Encoding::Json => {
            let partial = json!({ field: rejected.to_string(), "errorMessage": why });
            json!({ "partialSuccess": partial }).to_string().into_bytes()
        }
        // The responses of all signals have the same field numbers.
        Encoding::Protobuf => {
            let (rejected_spans, error_message) = (rejected.cast_signed(), why.to_owned());
            let partial = ExportTracePartialSuccess { rejected_spans, error_message };
            let partial_success = (rejected > 0).then_some(partial);
            ExportTraceServiceResponse { partial_success }.encode_to_vec()
        }
    }
}

/// Decodes the request of a client within [`FIELDS_MAX`].
pub(crate) fn decode<T: Default + DeserializeOwned + Message>(
    encoding: Encoding,
    bytes: &[u8],
) -> Result<T, DecodeError> {
    let mut fields = 0;
    match encoding {
        Encoding::Json => fields = memchr::memchr_iter(b'{', bytes).count(),
        Encoding::Protobuf => count_fields(bytes, 0, &mut fields),
    }
    match encoding {
        _ if fields > FIELDS_MAX => Err(DecodeError::TooLarge),
        Encoding::Json => Ok(from_json(bytes)?),
        Encoding::Protobuf => Ok(T::decode(bytes)?),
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
    use entity::Time;

    use super::*;
    use crate::otlp::{Kind, Level};

    #[test]
    fn a_small_body_of_countless_empty_messages_is_refused_before_it_is_decoded() {
        let refused = Batch::decode(Signal::Traces, Encoding::Protobuf, &[10, 0].repeat(2_000_000));
        assert!(matches!(refused, Err(DecodeError::TooLarge)));
        let json = format!("{{\"resourceLogs\": [{}{{}}]}}", "{},".repeat(FIELDS_MAX));
        let refused = Batch::decode(Signal::Logs, Encoding::Json, json.as_bytes());
        assert!(matches!(refused, Err(DecodeError::TooLarge)));
    }

    #[test]
    fn arbitrary_input_is_refused_or_stored_as_it_was_accepted() {
        let line =
            r#"{"resourceLogs": [{"scopeLogs": [{"logRecords": [{"body": {"intValue": 1}}]}]}]}"#;
        let binary = Batch::decode(Signal::Logs, Encoding::Json, line.as_bytes()).unwrap().encode();
        // The costliest shapes: a thousand scopes with one empty record each, and one scope with 1,025.
        let sparse = [&[10, 0xa0, 0x1f][..], &[18, 2, 18, 0].repeat(1_000)].concat();
        let dense = [&[10, 0x85, 0x10, 18, 0x82, 0x10][..], &[18, 0].repeat(1_025)].concat();
        let seeds = [line.as_bytes(), &binary, &sparse, &dense];
        fuzz::target("otlp").seeds(seeds).growth(512).run(|bytes| {
            for signal in [Signal::Traces, Signal::Logs] {
                for encoding in [Encoding::Json, Encoding::Protobuf] {
                    let Ok(mut batch) = Batch::decode(signal, encoding, bytes) else { continue };
                    let accepted = batch.sanitize(Time(1 << 50), Time(0));
                    let groups = Batch::decode_stored(signal, &batch.encode()).unwrap().groups();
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
        let batch = Batch::decode(Signal::Traces, Encoding::Json, body.as_bytes()).unwrap();
        let span = batch.groups().remove(0).records.remove(0);
        assert_eq!(span.text, "hi \u{fffd} 😀 \\ud83d");
        assert_eq!(
            (span.kind, span.level, span.time.0),
            (Some(Kind::Server), Level::Error, 1_500_000_000_000_000)
        );
        assert_eq!(serde_json::to_string(&span.attributes).unwrap(), r#"{"a":"[]","b":"NaN"}"#);
    }
}

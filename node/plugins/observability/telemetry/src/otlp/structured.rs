//! Structured log lines: the fields of a body in JSON become attributes, and may name its level and its trace.

use data_encoding::HEXLOWER_PERMISSIVE;
use opentelemetry_proto::tonic::common::v1::any_value::Value as Any;
use opentelemetry_proto::tonic::common::v1::{AnyValue, ArrayValue, KeyValue, KeyValueList};
use opentelemetry_proto::tonic::logs::v1::LogRecord;
use serde_json::Value;

use crate::otlp::record::{ITEMS_MAX, TEXT_BYTES_MAX, TelemetryAttributes, json_of};
use crate::otlp::redact::redact_fields;

/// Deepest nesting of lists and maps. Deeper values become JSON text: decoders of Protobuf have a limit.
const DEPTH_MAX: usize = 16;

/// The field names that logging libraries use for the level.
const LEVELS: [&str; 7] =
    ["level", "severity", "levelname", "level_name", "log.level", "LogLevel", "@l"];

/// Fills the missing fields of a line from its body. A body that is a map has to be redacted already.
pub(crate) fn extract_fields(line: &mut LogRecord) {
    let body = match line.body.as_mut().and_then(|it| it.value.as_mut()) {
        Some(Any::StringValue(text)) if text.starts_with('{') && text.len() <= TEXT_BYTES_MAX => {
            let Ok(sent) = serde_json::from_str::<Value>(text) else { return };
            let mut body = sent.clone();
            redact_fields(&mut body);
            if body != sent {
                *text = body.to_string();
            }
            body
        }
        Some(Any::KvlistValue(_)) => json_of(line.body.clone()),
        _ => return,
    };
    let mut fields = TelemetryAttributes::new();
    flatten("", body, &mut fields);
    if line.severity_number == 0 && line.severity_text.is_empty() {
        let name = LEVELS.iter().find_map(|it| fields.get(*it)?.as_str());
        // The numbers are those of pino and Bunyan.
        let numbered = match fields.get("level").and_then(Value::as_u64) {
            Some(10) => "trace",
            Some(20) => "debug",
            Some(30) => "info",
            Some(40) => "warn",
            Some(50 | 60) => "error",
            _ => "",
        };
        line.severity_text.push_str(name.unwrap_or(numbered));
    }
    let id = |names: [&str; 3]| {
        let text = names.iter().find_map(|it| fields.get(*it)?.as_str());
        text.and_then(|it| HEXLOWER_PERMISSIVE.decode(it.as_bytes()).ok()).unwrap_or_default()
    };
    if line.trace_id.is_empty() {
        line.trace_id = id(["trace_id", "traceId", "trace.id"]);
        line.span_id = id(["span_id", "spanId", "span.id"]);
    }
    for attribute in &line.attributes {
        fields.remove(&attribute.key);
    }
    line.attributes.extend(fields.into_iter().map(|it| pair(it, 0)));
}

/// Names nested fields with dots.
fn flatten(prefix: &str, object: Value, into: &mut TelemetryAttributes) {
    let Value::Object(fields) = object else { return };
    for (name, value) in fields {
        if into.len() == ITEMS_MAX {
            return;
        }
        if value.is_object() {
            flatten(&format!("{prefix}{name}."), value, into);
        } else {
            into.insert(format!("{prefix}{name}"), value);
        }
    }
}

/// JSON at some depth as a value of OTLP.
pub(crate) fn any_of(value: Value, depth: usize) -> AnyValue {
    let value = match value {
        Value::Null => None,
        Value::Bool(it) => Some(Any::BoolValue(it)),
        Value::Number(it) => it.as_i64().map(Any::IntValue).or(it.as_f64().map(Any::DoubleValue)),
        Value::String(it) => Some(Any::StringValue(it)),
        Value::Array(_) | Value::Object(_) if depth == DEPTH_MAX => {
            Some(Any::StringValue(value.to_string()))
        }
        Value::Array(items) => {
            let values = items.into_iter().map(|it| any_of(it, depth + 1)).collect();
            Some(Any::ArrayValue(ArrayValue { values }))
        }
        Value::Object(fields) => {
            let values = fields.into_iter().map(|it| pair(it, depth + 1)).collect();
            Some(Any::KvlistValue(KeyValueList { values }))
        }
    };
    AnyValue { value }
}

fn pair((key, value): (String, Value), depth: usize) -> KeyValue {
    KeyValue { key, value: Some(any_of(value, depth)), key_strindex: 0 }
}

//! Repair of JSON that SDKs and people write, and that the strict decoder refuses: one odd value must not lose a batch.

use std::sync::LazyLock;

use regex::bytes::{Captures, Regex};
use serde_json::{Map, Value, json};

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
pub(crate) fn repaired(bytes: &[u8]) -> serde_json::Result<Value> {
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
    use crate::otlp::{Batch, Encoding, Kind, Level, Signal};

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

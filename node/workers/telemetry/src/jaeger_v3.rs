//! Traces of version 3 of Jaeger's query API, which has them in the JSON of OTLP.

use std::collections::BTreeMap;

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use otlp::{Attributes, Record, Signal, text_of};
use serde_json::{Value, json};

use crate::routes::{json, trace_id};
use crate::search::Telemetry;

/// Answers `v3/traces/ID`.
pub(crate) async fn trace(telemetry: &Telemetry, id: &str) -> Response {
    let spans = match trace_id(id) {
        Some(id) => telemetry.whole(Signal::Traces, vec![id]).await.0,
        None => Vec::new(),
    };
    if spans.is_empty() {
        let body = json!({ "error": { "httpCode": 404, "message": "trace not found" } });
        return (StatusCode::NOT_FOUND, json(&body)).into_response();
    }
    let mut groups = BTreeMap::new();
    for mut it in spans {
        it.resource.insert("service.name".to_owned(), json!(it.service));
        it.resource.insert("service.instance.id".to_owned(), json!(it.node));
        let resource = json!({ "attributes": attributes(&it.resource) });
        let scope =
            json!({ "name": it.attributes.remove("otel.scope.name").unwrap_or_else(|| json!("")) });
        let group = groups.entry(format!("{resource}{scope}"));
        group.or_insert((resource, scope, Vec::new())).2.push(span(&it));
    }
    let groups = groups.into_values().map(|(resource, scope, spans)| {
        json!({ "resource": resource, "scopeSpans": [{ "scope": scope, "spans": spans }] })
    });
    json(&json!({ "result": { "resourceSpans": groups.collect::<Value>() } }))
}

fn span(it: &Record) -> Value {
    let nanos = |micros: u64| micros.saturating_mul(1_000).to_string();
    let events = it.events.iter().map(|it| {
        json!({ "timeUnixNano": nanos(it.time.0), "name": it.name, "attributes": attributes(&it.attributes) })
    });
    let links = it.links.iter().map(|[trace, span]| json!({ "traceId": trace, "spanId": span }));
    let status =
        it.error.as_ref().map_or_else(|| json!({}), |it| json!({ "code": 2, "message": it }));
    json!({
        "traceId": it.trace, "spanId": it.span, "parentSpanId": it.parent.as_deref().unwrap_or_default(),
        "name": it.text, "kind": it.kind.map_or(0, |it| it as u8 + 1), "status": status,
        "startTimeUnixNano": nanos(it.time.0), "endTimeUnixNano": nanos(it.time.0 + it.duration_us.unwrap_or(0)),
        "attributes": attributes(&it.attributes), "events": events.collect::<Value>(), "links": links.collect::<Value>(),
    })
}

fn attributes(all: &Attributes) -> Value {
    let typed = |value: &Value| match value {
        Value::Bool(_) => json!({ "boolValue": value }),
        Value::Number(it) if it.is_f64() => json!({ "doubleValue": it }),
        Value::Number(it) => json!({ "intValue": it.to_string() }),
        Value::Null => json!({}),
        Value::String(_) | Value::Array(_) | Value::Object(_) => {
            json!({ "stringValue": text_of(value) })
        }
    };
    all.iter().map(|(key, it)| json!({ "key": key, "value": typed(it) })).collect()
}

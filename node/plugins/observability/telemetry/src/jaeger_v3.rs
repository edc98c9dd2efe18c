//! Version 3 of Jaeger's query API: the parameters of a search, summaries, and traces in the JSON of OTLP.

use std::collections::{BTreeMap, BTreeSet};

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};

use crate::otlp::{TelemetryAttributes, TelemetryRecord, text_of};
use crate::routes::json;

/// The version 1 name of a search parameter. Clients write them in camel case or with underscores.
pub(crate) fn parameter(name: &str) -> Option<&'static str> {
    Some(match name.strip_prefix("query.")?.replace('_', "").to_lowercase().as_str() {
        "attributes" => "tags",
        "durationmax" => "maxDuration",
        "durationmin" => "minDuration",
        "numtraces" | "searchdepth" => "limit",
        "operationname" => "operation",
        // Traces are always raw: clocks are not adjusted.
        "rawtraces" => "raw",
        "servicename" => "service",
        "starttimemax" => "end",
        "starttimemin" => "start",
        _ => return None,
    })
}

/// Answers with what the UI lists of each trace.
pub(crate) fn summaries(traces: &[Vec<TelemetryRecord>]) -> Response {
    json(&json!({ "summaries": traces.iter().map(Vec::as_slice).map(summary).collect::<Value>() }))
}

/// Answers with whole traces. As in Jaeger, a search without a result is 404.
pub(crate) fn traces(traces: Vec<Vec<TelemetryRecord>>) -> Response {
    if traces.is_empty() {
        let body = json!({ "error": { "httpCode": 404, "message": "No traces found" } });
        return (StatusCode::NOT_FOUND, json(&body)).into_response();
    }
    let mut groups = BTreeMap::new();
    for mut it in traces.into_iter().flatten() {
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

/// There is at least one span, and the oldest is first.
fn summary(spans: &[TelemetryRecord]) -> Value {
    let ids: BTreeSet<_> = spans.iter().map(|it| &it.span).collect();
    let orphans =
        spans.iter().filter(|it| it.parent.is_some() && !ids.contains(&it.parent)).count();
    let root = spans.iter().find(|it| it.parent.is_none()).unwrap_or(&spans[0]);
    let mut counts = BTreeMap::<_, (u64, u64)>::new();
    for it in spans {
        let (all, failed) = counts.entry(&it.service).or_default();
        *all += 1;
        *failed += u64::from(it.error.is_some());
    }
    let services = counts
        .iter()
        .map(|(name, it)| json!({ "name": name, "spanCount": it.0, "errorSpanCount": it.1 }));
    json!({
        "traceId": root.trace, "rootServiceName": root.service, "rootOperationName": root.text,
        "minStartTimeUnixNano": nanos(spans[0].time.0), "maxEndTimeUnixNano": spans.iter().map(end_us).max().map(nanos),
        "spanCount": spans.len(), "errorSpanCount": counts.values().map(|it| it.1).sum::<u64>(),
        "orphanSpanCount": orphans, "services": services.collect::<Value>(),
    })
}

fn end_us(span: &TelemetryRecord) -> u64 {
    span.time.0 + span.duration_us.unwrap_or(0)
}

fn nanos(micros: u64) -> String {
    micros.saturating_mul(1_000).to_string()
}

fn span(it: &TelemetryRecord) -> Value {
    let events = it.events.iter().map(|it| {
        json!({ "timeUnixNano": nanos(it.time.0), "name": it.name, "attributes": attributes(&it.attributes) })
    });
    let links = it.links.iter().map(|[trace, span]| json!({ "traceId": trace, "spanId": span }));
    let status =
        it.error.as_ref().map_or_else(|| json!({}), |it| json!({ "code": 2, "message": it }));
    json!({
        "traceId": it.trace, "spanId": it.span, "parentSpanId": it.parent.as_deref().unwrap_or_default(),
        "name": it.text, "kind": it.kind.map_or(0, |it| it as u8 + 1), "status": status,
        "startTimeUnixNano": nanos(it.time.0), "endTimeUnixNano": nanos(end_us(it)),
        "attributes": attributes(&it.attributes), "events": events.collect::<Value>(), "links": links.collect::<Value>(),
    })
}

fn attributes(all: &TelemetryAttributes) -> Value {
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

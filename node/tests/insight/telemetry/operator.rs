//! Requests of the operator, and batches in OTLP's JSON.

use rig::{Rig, TestResponse, ask};
use serde_json::{Value, json};

pub(super) async fn get(rig: &Rig, path: &str) -> TestResponse {
    rig.send(ask(&format!("GET /v2/operator/{path}")).token(&rig.operator)).await
}

/// One field of all items of a list.
pub(super) fn each(list: &Value, field: &str) -> Vec<Value> {
    list.as_array().expect("it is a list").iter().map(|it| it[field].clone()).collect()
}

/// Sends spans to `traces`, or lines to `logs`, as the service `shop`.
pub(super) async fn export(rig: &Rig, signal: &str, records: &Value) -> TestResponse {
    let names = [attribute("service.name", "shop"), attribute("service.instance.id", "till")];
    let resource = json!({ "attributes": names });
    let batch = match signal {
        "logs" => {
            json!({ "resourceLogs": [{ "resource": resource, "scopeLogs": [{ "logRecords": records }] }] })
        }
        _ => {
            json!({ "resourceSpans": [{ "resource": resource, "scopeSpans": [{ "spans": records }] }] })
        }
    };
    rig.send(ask(&format!("POST /v1/{signal}")).token(&rig.operator).json(batch.to_string())).await
}

pub(super) fn attribute(key: &str, value: &str) -> Value {
    json!({ "key": key, "value": { "stringValue": value } })
}

pub(super) fn line(text: &str) -> Value {
    json!({ "body": { "stringValue": text } })
}

/// A span of 5 ms that begins now, without a parent.
pub(super) fn span(rig: &Rig, trace: u64, id: u64, name: &str) -> Value {
    let start = rig.client.now().0 * 1_000;
    json!({ "traceId": format!("{trace:032x}"), "spanId": format!("{id:016x}"), "name": name,
        "startTimeUnixNano": start.to_string(), "endTimeUnixNano": (start + 5_000_000).to_string() })
}

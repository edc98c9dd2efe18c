//! Metrics that other programs send by OTLP.

use rig::{Rig, ask, rig};
use serde_json::{Value, json};
use testkit::{PYTHON_ENV, TIMEOUT, tool};
use tokio::process::Command;
use tokio::time::timeout;

use super::operator::{done, eager, items, until};

const METERS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/telemetry/clients/meters.py");

#[tokio::test]
async fn metrics_of_an_sdk_reach_charts_and_rules() {
    let Some(python) = tool("ROOST_TEST_OTEL_PYTHON") else { return };
    let (rig, mut command) = (Rig::start(&eager()).await, Command::new(python));
    command.envs(PYTHON_ENV).args([METERS, &rig.url(), &rig.operator]).kill_on_drop(true);
    let output = timeout(TIMEOUT, command.output()).await.unwrap().unwrap();
    assert_eq!((output.status.success(), &*String::from_utf8_lossy(&output.stderr)), (true, ""));

    until(&rig, "received-metrics", |it| items(&it["items"]).len() == 6).await;
    let path = "received-metric-history?service=delta&name=otel_stock";
    until(&rig, path, |it| items(&it["figures"]["sum"]).contains(&json!(7.0))).await;
    // The second observation is in the bucket from 75 to 100.
    let rules = [
        (
            "Orders",
            json!({ "name": "otel_orders_total", "matchers": { "shop_tea": "green" } }),
            120.0_f64,
        ),
        ("Wait", json!({ "name": "otel_wait_milliseconds", "quantile": 0.75 }), 87.5),
    ];
    for (name, mut metric, value) in rules {
        metric["by"] = json!(["service_name"]);
        metric["increase_seconds"] = json!(600);
        let rule = json!({ "summary": "A.", "metric": metric, "above": value - 0.25 });
        done(&rig, &format!("PUT alert-rules/{name}"), rule).await;
        let fits =
            |it: &&Value| it["alert"]["rule"] == name && it["alert"]["value"] == json!(value);
        until(&rig, "alerts", |it| items(&it["items"]).iter().filter(fits).count() == 2).await;
    }
}

#[tokio::test]
async fn the_sender_of_unbounded_labels_is_told() {
    let rig = rig().await;
    let point = |it: u32| json!({ "asInt": 1, "attributes": [{ "key": "user", "value": { "intValue": it } }] });
    let metric = json!({ "name": "carts", "gauge": { "dataPoints": (0..4_010).map(point).collect::<Value>() } });
    let batch = json!({ "resourceMetrics": [{ "scopeMetrics": [{ "metrics": [metric] }] }] });
    let answer =
        rig.send(ask("POST /v1/metrics").token(&rig.operator).json(batch.to_string())).await;
    assert_eq!(answer.json()["partialSuccess"]["rejectedDataPoints"], "10", "{answer:?}");
    assert!(answer.text().contains("otel_carts"));
}

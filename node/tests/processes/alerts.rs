//! Alerts and the history of metrics while nodes die: one notification for the cluster, also without a quorum.

use std::sync::mpsc::channel;

use senders::sink::{MockProvider, MockProviderReply};
use serde_json::{Value, json};
use tasks::{ClockDrift, NodeContext};
use testkit::http::ask;
use testkit::{TIMEOUT, folder, wait_until};
use tokio::runtime::Runtime;

use crate::cluster::Cluster;

#[test]
fn a_dead_node_makes_one_alert_and_one_resolution() {
    let (runtime, (sender, posts)) = (Runtime::new().expect("a runtime"), channel());
    let hook = runtime.block_on(async {
        let context = NodeContext::new(0, ClockDrift::default());
        MockProvider::start(&context, move |it| {
            sender.send(it.body).ok().map(|()| MockProviderReply::status(200))
        })
        .await
    });
    let (hook, root) = (hook.unwrap(), folder("alerts-webhook").join("root.pem"));
    std::fs::write(&root, &hook.certificate).unwrap();
    let trust = format!("{{root_cert_file = '{}'}}", root.display());
    let settings = [("MONITORING", "{interval_seconds = 1}"), ("GATEWAY", trust.as_str())];
    let mut cluster = Cluster::with("alerts", 3, &settings);
    let next = || {
        let post: Value = serde_json::from_slice(&posts.recv_timeout(TIMEOUT).unwrap()).unwrap();
        let labels = &post["commonLabels"];
        [&post["status"], &labels["alertname"], &labels["instance"]].map(Value::clone)
    };
    let send = |cluster: &Cluster, node: &str, line: &str, body: Option<Value>| {
        operate(&runtime, cluster, node, &line.replacen(' ', " /v2/operator/", 1), body)
    };
    let memory = |cluster: &Cluster, asked: &str, node: &str| {
        let history = send(cluster, asked, "GET metric-history", None);
        let series = history["nodes"][node]["process_memory_bytes"].as_array().cloned();
        series.into_iter().flatten().filter(Value::is_number).collect::<Vec<_>>()
    };
    for node in ["n1", "n2", "n3"] {
        wait_until("it has samples", || !memory(&cluster, "n2", node).is_empty());
    }
    // The built-in rules, which would wait for a minute.
    for it in send(&cluster, "n2", "GET alert-rules", None)["items"].as_array().unwrap() {
        if let Some(name @ ("NodeDown" | "QuorumLost")) = it["name"].as_str() {
            let mut rule = it["rule"].clone();
            rule["for_seconds"] = 5.into();
            send(&cluster, "n2", &format!("PUT alert-rules/{name}"), Some(rule));
        }
    }
    let receiver = json!({ "webhook": hook.url() });
    send(&cluster, "n3", "PUT alert-receivers/hook", Some(receiver));

    // The node that evaluates the rules dies, and takes the role back.
    cluster.strike("n1");
    assert_eq!(next(), ["firing", "NodeDown", "n1"]);
    let logs = send(&cluster, "n3", "GET logs?text=node&level=warn", None).to_string();
    assert!(logs.contains("node has died") || logs.contains("node unresponsive"), "{logs}");
    cluster.revive(&["n1"]);
    assert_eq!(next(), ["resolved", "NodeDown", "n1"]);

    send(&cluster, "n1", "DELETE alert-rules/NodeDown", None);
    cluster.strike("n1");
    cluster.strike("n2");
    assert_eq!(next(), ["firing", "QuorumLost", "n3"]);
    assert!(!memory(&cluster, "n3", "n3").is_empty() && memory(&cluster, "n3", "n1").is_empty());
    cluster.revive(&["n1", "n2"]);
    assert_eq!(next(), ["resolved", "QuorumLost", "n3"]);

    // The step that has ended before the restart is still there after it.
    wait_until("a step ends", || memory(&cluster, "n3", "n3").len() > 1);
    let first = memory(&cluster, "n3", "n3").remove(0);
    assert_eq!(posts.try_iter().count(), 0);
    cluster.restart(|_| {});
    wait_until("the history is back", || memory(&cluster, "n1", "n3").first() == Some(&first));
    assert_eq!(send(&cluster, "n1", "GET alert-receivers", None)["items"][0]["name"], "hook");
}

#[test]
fn a_drained_node_that_is_off_costs_no_majority() {
    let runtime = Runtime::new().expect("a runtime");
    let settings = [("MONITORING", "{interval_seconds = 1}"), ("COPIES", "1")];
    let cluster = Cluster::with("alerts-drained", 2, &settings);
    // As in the console, no command reports the drain as complete.
    cluster.operate(&["nodes", "drain", "n2", "--no-wait"]);
    wait_until("the node is empty", || {
        operate(&runtime, &cluster, "n1", "GET /v2/operator/nodes/n2", None)["is_empty"] == true
    });
    cluster.strike("n2");
    let metric = json!({ "name": "roost_majority_reachable" });
    let rule = json!({ "summary": "A.", "metric": metric, "above": 0 });
    let until_active = |rule: &str| {
        wait_until(&format!("{rule} has an alert"), || {
            let all = operate(&runtime, &cluster, "n1", "GET /v2/operator/alerts", None);
            all["items"].as_array().unwrap().iter().any(|it| it["alert"]["rule"] == rule)
        });
    };
    // Without a majority, `NodeDown` would not be evaluated.
    until_active("NodeDown");
    operate(&runtime, &cluster, "n1", "PUT /v2/operator/alert-rules/Majority", Some(rule));
    until_active("Majority");
    // No other node knows of its blobs, so this needs the record that it was empty.
    cluster.operate(&["nodes", "remove", "n2"]);
}

#[test]
fn a_received_counter_counts_once_through_any_node_and_outlives_one() {
    let runtime = Runtime::new().expect("a runtime");
    let mut cluster = Cluster::with("received", 3, &[("MONITORING", "{interval_seconds = 1}")]);
    let send = |cluster: &Cluster, node: &str, line: &str, body: Option<Value>| {
        operate(&runtime, cluster, node, line, body)
    };
    let export = |cluster: &Cluster, node: &str, total: u32| {
        let sum = json!({ "isMonotonic": true, "aggregationTemporality": 2, "dataPoints": [{ "asInt": total }] });
        let scope = json!({ "metrics": [{ "name": "orders", "sum": sum }] });
        let batch = json!({ "resourceMetrics": [{ "scopeMetrics": [scope] }] });
        assert_eq!(send(cluster, node, "POST /v1/metrics", Some(batch)), json!({}));
    };
    let until_increase = |cluster: &Cluster, value: f64| {
        wait_until(&format!("the increase is {value}"), || {
            let all = send(cluster, "n3", "GET /v2/operator/alerts", None);
            let mut alerts = all["items"].as_array().unwrap().iter().map(|it| &it["alert"]);
            alerts.any(|it| it["rule"] == "Orders" && it["value"] == json!(value))
        });
    };
    let metric =
        json!({ "name": "otel_orders_total", "increase_seconds": 3_600, "aggregate": "sum" });
    let rule = json!({ "summary": "A.", "metric": metric, "above": 0 });
    let until_connected = |cluster: &Cluster, node: &str| {
        wait_until("all nodes have the rule", || {
            let stored =
                send(cluster, node, "PUT /v2/operator/alert-rules/Orders", Some(rule.clone()));
            stored["stored_on"][2].is_string()
        });
    };

    // The counter is older than the nodes, so its first point is no increase.
    for (node, total) in [("n1", 100), ("n2", 105), ("n3", 112)] {
        until_connected(&cluster, node);
        export(&cluster, node, total);
    }
    until_increase(&cluster, 12.0);
    cluster.strike("n1");
    export(&cluster, "n2", 120);
    until_increase(&cluster, 20.0);
    cluster.revive(&["n1"]);
    until_connected(&cluster, "n1");
    export(&cluster, "n1", 121);
    until_increase(&cluster, 21.0);
    let line =
        "GET /v2/operator/received-metric-history?service=unknown_service&name=otel_orders_total";
    let chart = send(&cluster, "n1", line, None);
    let rates = chart["figures"]["per_second"].as_array().unwrap();
    let peak = rates.iter().filter_map(Value::as_f64).fold(0.0, f64::max);
    assert!(peak > 0.0 && peak < 22.0 / 120.0, "{chart}");
}

/// Sends a request of the operator that has to succeed.
fn operate(
    runtime: &Runtime,
    cluster: &Cluster,
    node: &str,
    line: &str,
    body: Option<Value>,
) -> Value {
    let request = ask(line).token(cluster.operator());
    let request = body.into_iter().fold(request, |it, body| it.json(body.to_string()));
    let answer =
        runtime.block_on(request.send(cluster.url(node)[7..].parse().expect("an address")));
    assert_eq!(answer.status, 200, "{answer:?}");
    answer.json()
}

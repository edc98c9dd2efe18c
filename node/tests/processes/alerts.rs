//! Alerts and the history of metrics while nodes die: one notification for the cluster, also without a quorum.

use std::sync::mpsc::channel;

use senders::sink::{Reply, Sink};
use serde_json::{Value, json};
use tasks::{Drift, NodeContext};
use testkit::http::ask;
use testkit::{TIMEOUT, folder, wait_until};
use tokio::runtime::Runtime;

use crate::cluster::Cluster;

#[test]
fn a_dead_node_makes_one_alert_and_one_resolution() {
    let (runtime, (sender, posts)) = (Runtime::new().expect("a runtime"), channel());
    let hook = runtime.block_on(async {
        let context = NodeContext::new(0, Drift::default());
        Sink::start(&context, move |it| sender.send(it.body).ok().map(|()| Reply::status(200)))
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
        let request = ask(&line.replacen(' ', " /v1/operator/", 1)).token(cluster.operator());
        let request = body.into_iter().fold(request, |it, body| it.json(body.to_string()));
        let answer = runtime.block_on(request.send(cluster.url(node)[7..].parse().unwrap()));
        assert_eq!(answer.status, 200, "{answer:?}");
        answer.json()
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
    for it in send(&cluster, "n2", "GET alert-rules", None)["rules"].as_array().unwrap() {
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
    assert_eq!(send(&cluster, "n1", "GET alert-receivers", None)["receivers"][0]["name"], "hook");
}

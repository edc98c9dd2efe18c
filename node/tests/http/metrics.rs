//! Figures for Prometheus.
//!
//! Covers: `operator`.

use std::io::Write;
use std::process::{Command, Stdio};

use rig::{ask, rig};
use testkit::tool;

#[tokio::test]
async fn figures_are_for_operators() {
    let rig = rig().await;
    assert_eq!(rig.send(ask("GET /metrics")).await.code(), "not_found");
    rig.register("alice").await;
    let answer = rig.send(ask("GET /metrics").token(&rig.operator)).await;
    assert_eq!(answer.header("content-type"), Some("text/plain; version=0.0.4; charset=utf-8"));
    let text = answer.text();
    let lines = [
        "roost_requests_total{route=\"Register\",status=\"201\"} 1",
        "roost_request_seconds_count{route=\"Register\"} 1",
        "roost_shard_serving{shard=\"0\"} 1",
        "roost_copy_leads{shard=\"meta\"} 1",
        "roost_storage_full 0",
        "roost_disk_stalled 0",
        "# TYPE roost_log_sync_seconds histogram",
        "roost_clock_wrong 0",
        "roost_sockets 0",
        "# TYPE roost_memory_bytes gauge",
        "roost_deliveries_total 0",
    ];
    for line in lines {
        assert!(text.lines().any(|it| it == line), "{line} in {text}");
    }
    assert!(!text.contains("roost_log_sync_seconds_count 0\n"), "{text}");
    assert!(text.contains("roost_wait_max_seconds{class=\"consensus\"} "), "{text}");
}

#[tokio::test]
async fn promtool_finds_nothing_wrong_with_them() {
    let Some(promtool) = tool("ROOST_TEST_PROMTOOL") else { return };
    let rig = rig().await;
    rig.register("alice").await;
    let consumer = ask("PUT /v2/operator/shards/0/consumers/search").json("{\"position\": 0}");
    assert_eq!(rig.send(consumer.token(&rig.operator)).await.status, 204);
    let answer = rig.send(ask("GET /metrics").token(&rig.operator)).await;
    let mut check = Command::new(promtool);
    check.args(["check", "metrics"]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut check = check.stderr(Stdio::piped()).spawn().expect("promtool starts");
    let mut input = check.stdin.take().expect("it is piped");
    input.write_all(answer.text().as_bytes()).expect("promtool reads");
    drop(input);
    let said = check.wait_with_output().expect("promtool ends");
    let text = String::from_utf8_lossy(&said.stderr);
    assert!(said.status.success() && text.is_empty(), "{text}");
}

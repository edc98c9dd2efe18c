//! Traces across the nodes of a real cluster, and its logs when it has no quorum.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::process::Stdio;

use rig::{Answer, Ask, ask};
use serde_json::{Value, json};
use testkit::http::exchange;
use testkit::{POLL_INTERVAL, POLLS_MAX, TIMEOUT};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;
use tokio::time::{sleep, timeout};

use crate::cluster::Cluster;
use crate::functions::SPREAD;

async fn send(cluster: &Cluster, node: &str, request: Ask) -> Answer {
    request.send(address(cluster, node)).await
}

fn address(cluster: &Cluster, node: &str) -> SocketAddr {
    cluster.url(node)["http://".len()..].parse().expect("it is an address")
}

async fn log(cluster: &Cluster, node: &str, text: &str) {
    let lines = json!([{ "logRecords": [{ "body": { "stringValue": text } }] }]);
    let batch = json!({ "resourceLogs": [{ "scopeLogs": lines }] }).to_string();
    assert_eq!(
        send(cluster, node, ask("POST /v1/logs").token(cluster.operator()).json(batch))
            .await
            .status,
        200
    );
}

async fn until(cluster: &Cluster, path: &str, is_right: impl Fn(&Value) -> bool) {
    let mut found = Value::Null;
    for _ in 0..POLLS_MAX {
        found =
            send(cluster, "n1", ask(&format!("GET /v1/operator/{path}")).token(cluster.operator()))
                .await
                .json();
        if is_right(&found) {
            return;
        }
        sleep(POLL_INTERVAL).await;
    }
    panic!("{path} stays {found}");
}

#[tokio::test]
async fn traces_cross_nodes_and_logs_need_no_quorum() {
    let mut cluster = Cluster::new("telemetry", 3);
    cluster.settle();
    let id = "4bf92f3577b34da6a3ce929d0e0e4736";
    for number in 0..8 {
        let account =
            json!({ "handle": format!("ann{number}"), "password": "correct horse battery" });
        let traced =
            ask("POST /v1/accounts").header(format!("traceparent: 00-{id}-00f067aa0ba902b7-01"));
        assert_eq!(send(&cluster, "n2", traced.json(account.to_string())).await.status, 201);
    }
    until(&cluster, &format!("traces/{id}"), |it| {
        assert!(!it.to_string().contains("horse"));
        let spans = it["spans"].as_array().into_iter().flatten();
        let waiting = spans.filter(|it| it["attributes"]["roost.wait_us"].is_u64());
        waiting.map(|it| it["node"].to_string()).collect::<BTreeSet<_>>().len() > 1
    })
    .await;

    log(&cluster, "n1", "tea one").await;
    let mut command = Command::new(env!("CARGO_BIN_EXE_roost"));
    command.args([
        "logs",
        "-f",
        "tea",
        "--to",
        &cluster.url("n1"),
        "--secret-file",
        &cluster.secret(),
    ]);
    let mut following = command.stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    let mut lines = BufReader::new(following.stdout.take().unwrap()).lines();
    let mut hear = async || timeout(TIMEOUT, lines.next_line()).await.unwrap().unwrap().unwrap();
    assert!(hear().await.ends_with("tea one"));
    log(&cluster, "n3", "tea \u{1b}[2J\ntwo").await;
    assert!(hear().await.ends_with(r"tea \u001b[2J\ntwo"));

    for node in ["n2", "n3"] {
        cluster.strike(node);
    }
    log(&cluster, "n1", "tea three").await;
    assert!(hear().await.ends_with("tea three"));
    until(&cluster, "logs?service=roost&level=warn&text=detector", |it| {
        it["missing_nodes"] == json!(["n2", "n3"]) && it["records"][0]["node"] == "n1"
    })
    .await;
    let failed = send(&cluster, "n1", ask("GET /v1/handles/nobody")).await;
    until(&cluster, &format!("traces/{}", failed.header("x-request-id").unwrap()), |it| {
        it["spans"][1]["error"].as_str().is_some_and(|it| it.starts_with("shard "))
    })
    .await;
    cluster.revive(&["n2", "n3"]);
    until(&cluster, "logs?text=tea", |it| it["records"].as_array().map(Vec::len) == Some(3)).await;
}

#[tokio::test]
async fn a_function_gets_the_context_of_its_request() {
    let cluster = Cluster::new("traced-function", 1);
    let (file, id) = (cluster.data("echo.js"), "4bf92f3577b34da6a3ce929d0e0e4736");
    let source = "export default { fetch: (it) => Response.json(it.headers.get('traceparent')) };";
    std::fs::write(&file, source).unwrap();
    cluster.operate(&["functions", "deploy", "echo", &file, "--route", "hello.example"]);
    sleep(SPREAD).await;
    let head = format!(
        "Host: hello.example\r\nConnection: close\r\ntraceparent: 00-{id}-00f067aa0ba902b7-01"
    );
    let echoed =
        exchange(address(&cluster, "n1"), format!("GET / HTTP/1.1\r\n{head}\r\n\r\n").as_bytes())
            .await;
    let echoed = Answer::parse(&echoed).unwrap().json();
    until(&cluster, &format!("traces/{id}"), |it| {
        it["spans"][0]["span"].as_str().is_some_and(|span| echoed == format!("00-{id}-{span}-01"))
    })
    .await;
}

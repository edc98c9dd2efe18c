//! Traces across the nodes of a real cluster, and its logs when it has no quorum.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::process::Stdio;

use serde_json::{Value, json};
use testkit::http::{TestRequest, TestResponse, ask, exchange};
use testkit::{TIMEOUT, program, until};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;
use tokio::time::timeout;

use crate::cluster::{Cluster, SEVERAL_LEADERS};

async fn send(cluster: &Cluster, node: &str, request: TestRequest) -> TestResponse {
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

async fn wait_for(cluster: &Cluster, path: &str, is_right: impl Fn(&Value) -> bool) {
    until(path, async || {
        let request = ask(&format!("GET /v2/operator/{path}")).token(cluster.operator());
        let found = send(cluster, "n1", request).await.json();
        if is_right(&found) { Ok(()) } else { Err(found.to_string()) }
    })
    .await;
}

#[tokio::test]
async fn traces_cross_nodes_and_logs_need_no_quorum() {
    let mut cluster = Cluster::with("telemetry", 3, &[SEVERAL_LEADERS]);
    cluster.settle();
    let id = "4bf92f3577b34da6a3ce929d0e0e4736";
    for number in 0..8 {
        let account =
            json!({ "handle": format!("ann{number}"), "password": "correct horse battery" });
        let traced =
            ask("POST /v2/accounts").header(format!("traceparent: 00-{id}-00f067aa0ba902b7-01"));
        assert_eq!(send(&cluster, "n2", traced.json(account.to_string())).await.status, 201);
    }
    wait_for(&cluster, &format!("traces/{id}"), |it| {
        assert!(!it.to_string().contains("horse"));
        let spans = it["spans"].as_array().into_iter().flatten();
        let waiting = spans.filter(|it| it["attributes"]["roost.wait_us"].is_u64());
        waiting.map(|it| it["node"].to_string()).collect::<BTreeSet<_>>().len() > 1
    })
    .await;

    log(&cluster, "n1", "tea one").await;
    let mut command = Command::new(program("roost"));
    command.args(["logs", "-f", "tea", "--to", &cluster.url("n1"), "--config", &cluster.config()]);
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
    wait_for(&cluster, "logs?service=roost&level=warn&text=detector", |it| {
        it["missing_nodes"] == json!(["n2", "n3"]) && it["items"][0]["node"] == "n1"
    })
    .await;
    let failed = send(&cluster, "n1", ask("GET /v2/handles/nobody")).await;
    wait_for(&cluster, &format!("traces/{}", failed.header("x-request-id").unwrap()), |it| {
        it["spans"][1]["error"].as_str().is_some_and(|it| it.starts_with("shard "))
    })
    .await;
    cluster.revive(&["n2", "n3"]);
    wait_for(&cluster, "logs?text=tea", |it| it["items"].as_array().map(Vec::len) == Some(3)).await;
}

#[tokio::test]
async fn a_function_gets_the_context_of_its_request() {
    let cluster = Cluster::new("traced-function", 1);
    let (file, id) = (cluster.data("echo.js"), "4bf92f3577b34da6a3ce929d0e0e4736");
    let source = "export default { fetch: (it) => Response.json(it.headers.get('traceparent')) };";
    std::fs::write(&file, source).unwrap();
    cluster.operate(&["functions", "deploy", "echo", &file, "--route", "hello.example"]);
    let echo = async |header: &str| {
        let request =
            format!("GET /a HTTP/1.1\r\nHost: hello.example\r\nConnection: close\r\n{header}\r\n");
        TestResponse::parse(&exchange(address(&cluster, "n1"), request.as_bytes()).await).unwrap()
    };
    until("the function is served", async || echo("").await.status == 200).await;
    let echoed = echo(&format!("traceparent: 00-{id}-00f067aa0ba902b7-01\r\n")).await.json();
    wait_for(&cluster, &format!("traces/{id}"), |it| {
        it["spans"][0]["span"].as_str().is_some_and(|span| echoed == format!("00-{id}-{span}-01"))
    })
    .await;
}

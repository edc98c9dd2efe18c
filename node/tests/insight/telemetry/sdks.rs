//! OpenTelemetry's SDKs: a trace goes from a client through roost's proxy to a server; and what roost exports.

use std::collections::BTreeSet;
use std::net::TcpListener;
use std::process::Stdio;

use rig::{Rig, ask, quick};
use serde_json::{Value, json};
use testkit::{PYTHON_ENV, TIMEOUT, matching, tool, until};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;
use tokio::time::timeout;

use super::operator::{each, export, get, line};

const CLIENTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/telemetry/clients");

/// Runs a program that prints the id of its trace, and checks what roost has of that.
async fn check(program: &str, script: &str, argument: &str) {
    let rig = Rig::start(&quick()).await;
    let key = r#"{"name": "collector", "scopes": ["ingest"]}"#;
    let key = rig.send(ask("POST /v2/operator/keys").token(&rig.operator).json(key)).await;
    let mut command = Command::new(program);
    command.envs(PYTHON_ENV);
    command.arg(format!("{CLIENTS}/{script}")).args([
        argument,
        &rig.url(),
        &rig.operator,
        &key.field("secret"),
    ]);
    let output = timeout(TIMEOUT, command.kill_on_drop(true).output())
        .await
        .expect("in time")
        .expect("it starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let id = String::from_utf8(output.stdout).expect("digits");
    let trace = get(&rig, &format!("traces/{}", id.trim())).await.json();
    let spans = trace["spans"].as_array().expect("there are spans");
    let of = |service: &str| {
        spans.iter().find(|it| it["service"] == service).unwrap_or_else(|| panic!("{trace}"))
    };
    assert_eq!(of("roost")["parent"], of("front")["span"]);
    assert_eq!(of("back")["parent"], of("roost")["span"]);
    assert_eq!(
        (&of("back")["level"], &of("back")["events"][0]["name"]),
        (&json!("error"), &json!("exception"))
    );
    assert_eq!(
        of("front")["attributes"],
        json!({ "sizes": "[1,2]", "share": 0.5, "db.password": "[redacted]", "otel.scope.name": "shop" })
    );
    assert_eq!(each(&trace["logs"], "text"), ["out of 차"]);
    assert_eq!(
        (&trace["logs"][0]["level"], &trace["logs"][0]["span"]),
        (&json!("warn"), &of("back")["span"])
    );

    let edges = get(&rig, "service-map").await.json()["edges"].take();
    let edges: Vec<_> = each(&edges, "from").into_iter().zip(each(&edges, "to")).collect();
    for (from, to) in [("front", "roost/gateway"), ("roost/gateway", "back")] {
        assert!(edges.contains(&(from.into(), to.into())), "{edges:?}");
    }
}

#[tokio::test]
async fn python_sends_protobuf_over_http_and_grpc() {
    let Some(python) = tool("ROOST_TEST_OTEL_PYTHON") else { return };
    for transport in ["http", "grpc"] {
        check(&python, "shop.py", transport).await;
    }
}

#[tokio::test]
async fn javascript_sends_json() {
    let Some(modules) = tool("ROOST_TEST_OTEL_JS") else { return };
    check("node", "shop.mjs", &modules).await;
}

#[tokio::test]
async fn a_receiver_that_was_away_gets_everything() {
    let Some(python) = tool("ROOST_TEST_OTEL_PYTHON") else { return };
    let mut command = Command::new(python);
    command.arg(format!("{CLIENTS}/receiver.py")).stdout(Stdio::piped()).kill_on_drop(true);
    let mut receiver = command.spawn().unwrap();
    let mut lines = BufReader::new(receiver.stdout.take().unwrap()).lines();
    let mut hear = async || timeout(TIMEOUT, lines.next_line()).await.unwrap().unwrap().unwrap();
    let config = quick().with("telemetry", "export_url", hear().await);
    let headers = std::collections::BTreeMap::from([("x-key", "open")]);
    let rig = Rig::start(&config.with("telemetry", "export_headers", headers)).await;
    rig.register("ann").await;
    // No two of these fit into one request.
    for texts in [["first", "poison"], ["second", "third"]] {
        export(&rig, "logs", &json!(texts.map(|it| line(&format!("{it:3000}"))))).await;
    }
    let mut expected = BTreeSet::from([
        "roost POST /v2/accounts",
        "roost commit",
        "shop first",
        "poisoned",
        "shop second",
        "shop third",
    ]);
    while !expected.is_empty() {
        let heard: Value = serde_json::from_str(&hear().await).unwrap();
        expected.remove(heard.as_str().unwrap());
    }
}

#[tokio::test]
async fn a_real_collector_passes_the_export_on_to_another_cluster() {
    let Some(rotel) = tool("ROOST_TEST_ROTEL") else { return };
    // No other test uses this host of the loopback network, so the port stays free.
    let address = TcpListener::bind("127.0.43.18:0").unwrap().local_addr().unwrap();
    let last = Rig::start(&quick()).await;
    let mut command = Command::new(rotel);
    command
        .env_clear()
        .kill_on_drop(true)
        .args(["start", "--otlp-grpc-endpoint=127.0.0.1:0"])
        .args([
            format!("--otlp-http-endpoint={address}"),
            format!("--otlp-exporter-endpoint={}", last.url()),
            format!("--otlp-exporter-custom-headers=authorization=Bearer {}", last.operator),
        ]);
    let _collector = command.spawn().unwrap();
    let first =
        Rig::start(&quick().with("telemetry", "export_url", format!("http://{address}"))).await;
    first.register("ann").await;
    let lines = (0..1_000).map(|it| line(&format!("{it:1500}")));
    export(&first, "logs", &lines.collect::<Value>()).await;
    for (path, count) in
        [("logs?service=shop&limit=1000", 1_000), ("traces?name=POST+/v2/accounts", 1)]
    {
        let is_whole = |it: &Value| each(&it["items"], "text").len() == count;
        until(path, async || matching(get(&last, path).await.json(), is_whole)).await;
    }
}

//! Traffic that passes through the proxy: slow bodies, sockets, and gRPC.

use std::process::Stdio;
use std::time::Duration;

use futures::{SinkExt, StreamExt};
use rig::{TestResponse, rig};
use serde_json::{Value, json};
use testkit::{TIMEOUT, tool};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::process::Command;
use tokio::time::{sleep, timeout};
use tokio_tungstenite::client_async;

use super::servers::{Server, raw_server, set, until, visit};

/// Pace of a slow upload: ten bytes take longer than the upstream's timeout.
const BYTE_INTERVAL: Duration = Duration::from_millis(300);

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_may_outlast_the_timeout_and_a_request_without_response_says_what_is_known() {
    let (rig, server) = (rig().await, Server::start("a"));
    // Its first attempt is refused, and leaves the body to the second.
    let servers = json!([{ "url": "http://127.0.0.1:1" }, { "url": server.url }]);
    set(&rig, json!({ "servers": servers, "timeout_seconds": 2 })).await;
    let mut slow = TcpStream::connect(rig.address).await.unwrap();
    slow.write_all(
        b"POST / HTTP/1.1\r\nHost: shop.example\r\nConnection: close\r\nContent-Length: 10\r\n\r\n",
    )
    .await
    .unwrap();
    for digit in b'0'..=b'9' {
        sleep(BYTE_INTERVAL).await;
        slow.write_u8(digit).await.unwrap();
    }
    let mut text = String::new();
    slow.read_to_string(&mut text).await.unwrap();
    assert_eq!(TestResponse::parse(&text).unwrap().field("body"), "0123456789", "{text}");

    let (read, changed, stalled) = tokio::join!(
        visit(&rig, "GET /hang", ""),
        visit(&rig, "POST /hang", ""),
        visit(&rig, "POST /", "Content-Length: 9\r\n")
    );
    let told = [read, changed, stalled]
        .map(|it| format!("{} {} {}", it.status, it.code(), it.field("effect")));
    assert_eq!(
        told,
        ["504 upstream_timeout none", "504 outcome_unknown unknown", "408 outcome_unknown unknown"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_socket_counts_for_its_server_and_outlives_a_drain() {
    let (rig, server) = (rig().await, Server::start("a"));
    set(&rig, json!({ "servers": [{ "url": server.url }], "requests_max": 1 })).await;
    let stream = TcpStream::connect(rig.address).await.unwrap();
    let (mut socket, _) = client_async("ws://shop.example/socket", stream).await.unwrap();
    assert_eq!(visit(&rig, "GET /", "").await.code(), "upstream_overloaded");
    set(&rig, json!({ "servers": [{ "url": server.url, "weight": 0 }] })).await;
    socket.send("hello".into()).await.unwrap();
    assert_eq!(socket.next().await.unwrap().unwrap(), "hello".into());
    until(&rig, "/health", "/servers/0/requests", json!(1)).await;
    drop(socket);
    until(&rig, "/health", "/servers/0/requests", json!(0)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn grpc_streams_both_ways_with_its_trailers() {
    let Some(python) = tool("ROOST_TEST_GRPC_PYTHON") else { return };
    let rig = rig().await;
    let mut command = Command::new(python);
    command.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/proxy/clients/grpc_echo.py"));
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let url = format!("http://127.0.0.1:{}", lines.next_line().await.unwrap().unwrap());
    set(&rig, json!({ "servers": [{ "url": url }], "protocol": "http2" })).await;
    child.stdin.take().unwrap().write_all(format!("{}\n", rig.address).as_bytes()).await.unwrap();
    let seen = timeout(TIMEOUT, lines.next_line())
        .await
        .unwrap()
        .unwrap()
        .expect("the client has ended in order");
    let expected =
        json!(["ONE", "TWO", [], "OK", { "closed-by": "client" }, "NOT_FOUND", "no such thing"]);
    assert_eq!(serde_json::from_str::<Value>(&seen).unwrap(), expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_response_is_no_failure_of_its_server_and_a_retried_request_is_one() {
    let rig = rig().await;
    let cases = [
        ("HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip, chunked\r\n", "transfer coding", "up"),
        ("HTTP/1.1 200 OK\r\nNo header\r\n", "is refused", "up"),
        ("", "does not respond", "open"),
    ];
    let (other, breaker) = (Server::start("b"), json!({ "failures": 4, "open_seconds": 60 }));
    for (head, detail, state) in cases {
        let server = json!({ "url": format!("http://{}", raw_server(head)) });
        set(&rig, json!({ "servers": [server], "breaker": breaker })).await;
        // The last server is not ejected at its fourth failure, and its count restarts.
        for _ in 0..7 {
            let answer = visit(&rig, "GET /", "").await;
            assert!(answer.field("detail").contains(detail), "{answer:?}");
            assert_eq!(answer.code(), "upstream_unreachable");
        }
        set(&rig, json!({ "servers": [server, { "url": other.url }], "breaker": breaker })).await;
        visit(&rig, "GET /", "").await;
        until(&rig, "/health", "/servers/0/state", json!(state)).await;
    }
    assert_eq!(visit(&rig, "POST /", "Transfer-Encoding: gzip, chunked\r\n").await.status, 501);
}

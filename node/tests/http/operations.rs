//! How operations end: in time, at a limit, by a panic.
//!
//! Covers: `gateway`.

use std::time::Duration;

use rig::{Rig, TestResponse, ask, quick, rig};
use testkit::TIMEOUT;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

#[tokio::test]
async fn a_panic_tells_nothing_and_leaves_the_server_running() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    let answer = rig.send(ask("POST /v2/test/crash")).await;
    assert_eq!((answer.status, &*answer.code()), (500, "internal"));
    assert!(!answer.text().contains("canary"), "{answer:?}");
    let answer = rig.send(ask("POST /v2/test/break").token(&alice.token)).await;
    assert_eq!((answer.status, &*answer.code()), (500, "handler_panicked"));
    assert!(!answer.text().contains("canary"), "{answer:?}");
    assert_eq!(rig.send(ask("GET /readyz")).await.status, 200);
    assert_eq!(rig.count(&alice).await, 0);
}

#[tokio::test]
async fn a_loop_ends_at_the_limit_of_steps() {
    let answer = rig().await.send(ask("POST /v2/test/spin")).await;
    assert_eq!((answer.status, &*answer.code()), (500, "internal"));
    assert!(answer.field("detail").contains("64 steps"), "{answer:?}");
}

#[tokio::test]
async fn a_timeout_says_whether_something_may_have_happened() {
    let config = config::Config { request_timeout: Duration::from_secs(2), ..quick() };
    let rig = Rig::start(&config).await;
    let alice = rig.register_with_retries("alice").await;
    let sleeping = |counts: bool| {
        ask("POST /v2/test/sleep").token(&alice.token).json(format!("{{\"counts\": {counts}}}"))
    };
    let idle = rig.send(sleeping(false)).await;
    assert_eq!((idle.status, &*idle.code()), (504, "timeout"));
    assert_eq!(rig.count(&alice).await, 0);
    // On a slow machine the time may be over before the command is sent.
    let counting = rig.retry(sleeping(true), &["timeout"]).await;
    assert_eq!((counting.status, &*counting.code()), (503, "outcome_unknown"));
    assert_eq!(rig.count(&alice).await, 1);
    // A client would repeat it by itself, without a key.
    assert_eq!([idle.header("retry-after"), counting.header("retry-after")], [None; 2]);
}

#[tokio::test]
async fn requests_in_flight_end_before_the_server_stops() {
    let long = 5 * TIMEOUT;
    let config = config::Config { header_timeout: long, request_timeout: long, ..quick() };
    let rig = Rig::start(&config).await;
    let (alice, address) = (rig.register("alice").await, rig.address);
    let mut idle = TcpStream::connect(address).await.expect("the server listens");
    let mut slow = TcpStream::connect(address).await.expect("the server listens");
    let body = "{\"what\": \"sheep\"}";
    let head = format!(
        "POST /v2/test/count HTTP/1.1\r\nHost: test\r\nAuthorization: Bearer {}\r\nExpect: 100-continue\r\n\
         Content-Type: application/json\r\nContent-Length: {}\r\n\r\n",
        alice.token,
        body.len()
    );
    slow.write_all(head.as_bytes()).await.expect("it is open");
    // The request is in flight once the server requests its body.
    let mut interim = *b"HTTP/1.1 100 Continue\r\n\r\n";
    slow.read_exact(&mut interim).await.expect("it answers");
    assert!(interim.starts_with(b"HTTP/1.1 100 "));
    let finish = async {
        assert_eq!(idle.read(&mut [0]).await.expect("it is closed in order"), 0);
        slow.write_all(body.as_bytes()).await.expect("it is still open");
        let mut text = String::new();
        slow.read_to_string(&mut text).await.expect("it is closed in order");
        text
    };
    let stopping = timeout(TIMEOUT, async { tokio::join!(rig.stop(), finish) });
    let ((), text) = stopping.await.expect("it does not wait for what is idle");
    assert!(TestResponse::parse(&text).is_some_and(|it| it.status < 300), "{text}");
    TcpStream::connect(address).await.expect_err("nobody listens any more");
}

#[tokio::test]
async fn a_slash_behind_the_path_leads_to_the_same_route() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    for path in
        ["/livez", "/readyz", "/openapi.json", "/v2/me", "/v2/handles/alice", "/v2/test/echo/7"]
    {
        let get = |path: &str| rig.send(ask(&format!("GET {path}")).token(&alice.token));
        let (one, other) = (get(path).await, get(&format!("{path}/")).await);
        assert_eq!((other.status, other.text()), (200, one.text()), "{path}");
    }
    let answer = rig.send(ask("PATCH /v2/me/")).await;
    assert_eq!((answer.status, answer.header("allow")), (405, Some("GET,HEAD")));
}

#[tokio::test]
async fn a_path_that_speaks_websocket_says_so() {
    let answer = rig().await.send(ask("GET /connection/websocket")).await;
    assert_eq!((answer.status, answer.header("upgrade")), (426, Some("websocket")), "{answer:?}");
}

#[tokio::test]
async fn pages_need_no_entity() {
    let rig = rig().await;
    let index = rig.send(ask("GET /")).await;
    assert_eq!(index.status, 200);
    for part in ["/openapi.json", "/readyz"] {
        assert!(index.text().contains(part), "{part}");
    }
    assert_eq!(rig.send(ask("GET /livez")).await.json()["status"], "alive");
    assert_eq!(rig.send(ask("GET /readyz")).await.json()["status"], "ready");
    let shards = rig.send(ask("GET /v2/operator/shards").token(&rig.operator)).await.json();
    assert_eq!(shards["items"].as_array().map(Vec::len), Some(4 + 1), "{shards}");
}

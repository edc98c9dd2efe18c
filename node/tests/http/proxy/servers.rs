//! Servers behind the proxy, and requests through it.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU16, AtomicU32};

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, WebSocketUpgrade};
use axum::http::StatusCode;
use axum::routing::get;
use futures::stream::pending;
use rig::{Rig, TestResponse, ask};
use serde_json::{Value, json};
use testkit::matching;
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Runtime};

/// Describes each request in its response. When it is dropped its connections end at once, as those of a killed process.
pub(super) struct Server {
    pub(super) url: String,
    /// The status of its responses.
    pub(super) status: Arc<AtomicU16>,
    pub(super) requests: Arc<AtomicU32>,
    threads: Option<Runtime>,
}

impl Server {
    pub(super) fn start(name: &'static str) -> Self {
        Self::start_at(name, SocketAddr::from(([127, 0, 0, 1], 0)))
    }

    pub(super) fn start_at(name: &'static str, address: SocketAddr) -> Self {
        let (status, requests) = (Arc::new(AtomicU16::new(200)), Arc::new(AtomicU32::new(0)));
        let (code, counted) = (Arc::clone(&status), Arc::clone(&requests));
        let describe = async move |request: Request| {
            let (head, body) = request.into_parts();
            let body = axum::body::to_bytes(body, 2 << 20).await.unwrap_or_default();
            let headers: BTreeMap<_, _> =
                head.headers.iter().map(|(name, it)| (name.as_str(), it.to_str().ok())).collect();
            let told = json!({ "server": name, "uri": head.uri.to_string(), "headers": headers, "body": str::from_utf8(&body).ok() });
            counted.fetch_add(1, Relaxed);
            (
                StatusCode::from_u16(code.load(Relaxed)).expect("a status"),
                [("cache-control", "max-age=60"), ("content-type", "application/json")],
                told.to_string(),
            )
        };
        let echo = async |upgrade: WebSocketUpgrade| {
            upgrade.on_upgrade(async |mut socket| {
                while let Some(Ok(message)) = socket.recv().await
                    && socket.send(message).await.is_ok()
                {}
            })
        };
        let app = Router::new()
            .route("/socket", get(echo))
            .route("/stream", get(async || Body::from_stream(pending::<std::io::Result<String>>())))
            .route("/hang", axum::routing::any(std::future::pending::<()>))
            .fallback(describe);
        let threads = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .expect("there are threads");
        let listener = std::net::TcpListener::bind(address).expect("a port is free");
        listener.set_nonblocking(true).expect("it is ours");
        let url = format!("http://{}", listener.local_addr().expect("it is bound"));
        threads.spawn(async { axum::serve(TcpListener::from_std(listener)?, app).await });
        Self { url, status, requests, threads: Some(threads) }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.threads.take().expect("it runs").shutdown_background();
    }
}

/// Starts a server that answers each request with this head, or with nothing, until the test ends.
pub(super) fn raw_server(head: &'static str) -> SocketAddr {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let address = listener.local_addr().expect("it is bound");
    let serve = move |mut stream: std::net::TcpStream| {
        let lines = BufReader::new(&stream).lines().map_while(Result::ok);
        lines.take_while(|line| !line.is_empty()).for_each(drop);
        if !head.is_empty() {
            write!(stream, "{head}\r\n").ok();
        }
    };
    let serving = move || listener.incoming().flatten().for_each(serve);
    std::thread::Builder::new().spawn(serving).expect("there are threads");
    address
}

/// An operator's request about the upstream `shop`, with the rest of its path.
pub(super) async fn operate(rig: &Rig, method: &str, rest: &str, body: &Value) -> TestResponse {
    let request = ask(&format!("{method} /v2/operator/upstreams/shop{rest}")).token(&rig.operator);
    rig.send(if body.is_null() { request } else { request.json(body.to_string()) }).await
}

/// Sets the upstream, for all requests to `shop.example` unless it has routes, and waits until it holds.
pub(super) async fn set(rig: &Rig, mut upstream: Value) {
    if upstream["routes"].is_null() {
        upstream["routes"] = json!([{ "host": "shop.example" }]);
    }
    let set = operate(rig, "PUT", "", &upstream).await;
    assert_eq!(set.status, 200, "{set:?}");
    settle(rig).await;
}

/// Waits until the node has the latest revision.
pub(super) async fn settle(rig: &Rig) {
    let revision = operate(rig, "GET", "", &Value::Null).await.json()["revision"].take();
    until(rig, "/health", "/revision", revision).await;
}

/// Waits until a field has a value.
pub(super) async fn until(rig: &Rig, rest: &str, pointer: &str, expected: Value) {
    testkit::until(&format!("{pointer} is {expected}"), async || {
        let answer = operate(rig, "GET", rest, &Value::Null).await.json();
        matching(answer, |it| it.pointer(pointer).unwrap_or(&Value::Null) == &expected)
    })
    .await;
}

/// A request to `shop.example`, with further lines of its head.
pub(super) async fn visit(rig: &Rig, line: &str, headers: &str) -> TestResponse {
    send_raw(rig, line, &format!("{headers}\r\n")).await
}

/// A request to `shop.example` with a body.
pub(super) async fn send(rig: &Rig, line: &str, kind: &str, body: &str) -> TestResponse {
    let length = body.len();
    let head = format!(
        "User-Agent: test\r\nAccept: */*\r\nContent-Type: {kind}\r\nContent-Length: {length}"
    );
    send_raw(rig, line, &format!("{head}\r\n\r\n{body}")).await
}

async fn send_raw(rig: &Rig, line: &str, rest: &str) -> TestResponse {
    let request =
        format!("{line} HTTP/1.1\r\nHost: Shop.example.:80\r\nConnection: close\r\n{rest}");
    let text = rig.exchange(request).await;
    TestResponse::parse(&text).unwrap_or_else(|| panic!("{line}: {text:?}"))
}

/// The servers that answer some requests.
pub(super) async fn visits(rig: &Rig, count: usize, headers: &str) -> String {
    let mut names = String::new();
    for _ in 0..count {
        names += &visit(rig, "GET /", headers).await.field("server");
    }
    names
}

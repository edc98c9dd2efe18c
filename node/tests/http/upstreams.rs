//! Upstreams behind the edge cache of a node.
//!
//! Covers: `proxy`, `purges`.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv4Addr, SocketAddr};
use std::process::{Command, Stdio};

use config::Config;
use rig::{Rig, TestRequest, TestResponse, ask, quick};
use serde_json::json;
use testkit::{tool, until};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::task::{JoinHandle, spawn_blocking};

/// Tests that contradict the standard or our rule for cookies, each with the reason.
const CONTRADICTING: [(&str, &str); 15] = [
    ("304-etag-update-response-Set-Cookie", COOKIE_IS_PERSONAL),
    ("headers-store-Set-Cookie", COOKIE_IS_PERSONAL),
    ("age-parse-dup-0", FIRST_AGE),
    ("age-parse-dup-0-twoline", FIRST_AGE),
    ("age-parse-dup-old", FIRST_AGE),
    ("age-parse-prefix-twoline", FIRST_AGE),
    ("age-parse-float", INVALID_AGE),
    ("age-parse-negative", INVALID_AGE),
    ("age-parse-nonnumeric", INVALID_AGE),
    ("age-parse-numeric-parameter", INVALID_AGE),
    ("age-parse-parameter", INVALID_AGE),
    ("stale-close-must-revalidate", ERROR_IS_CACHED),
    ("stale-close-no-cache", ERROR_IS_CACHED),
    ("stale-close-proxy-revalidate", ERROR_IS_CACHED),
    ("stale-close-s-maxage=2", ERROR_IS_CACHED),
];

const COOKIE_IS_PERSONAL: &str = "A response with Set-Cookie is not stored.";
const FIRST_AGE: &str = "Of several values of Age the first one counts (RFC 9111, 5.1).";
const INVALID_AGE: &str = "A value of Age that is no number is ignored (RFC 9111, 5.1).";
const ERROR_IS_CACHED: &str = "It takes the 502 of a gateway for a stored response.";

/// A web server that sends one response again and again, and repeats the head of each request in it.
pub(crate) struct Upstream {
    pub(crate) address: SocketAddr,
    serving: JoinHandle<()>,
}

impl Upstream {
    pub(crate) async fn start(head: &'static str) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a free port");
        let address = listener.local_addr().expect("it is bound");
        let serving = async move {
            loop {
                let (mut stream, _) = listener.accept().await.expect("it listens");
                let mut asked = Vec::new();
                while !asked.ends_with(b"\r\n\r\n") {
                    asked.push(stream.read_u8().await.expect("the request has a head"));
                }
                let body = String::from_utf8(asked).expect("it is ASCII");
                let length = body.len();
                let text =
                    format!("{head}Connection: close\r\nContent-Length: {length}\r\n\r\n{body}");
                let answer = if head.is_empty() { "" } else { &text };
                stream.write_all(answer.as_bytes()).await.expect("the node reads");
            }
        };
        #[expect(clippy::disallowed_methods, reason = "it ends with the test")]
        let serving = tokio::spawn(serving);
        Self { address, serving }
    }

    /// A node in front of it, for requests to `img.example`.
    pub(crate) async fn node(&self) -> Rig {
        let table = format!("host = \"img.example\"\nurl = \"http://{}\"", self.address);
        let trusted_proxies = vec!["127.0.0.0/8".parse().expect("a network")];
        Rig::start(&Config { trusted_proxies, ..quick() }.with_table("upstreams", &table)).await
    }
}

impl Drop for Upstream {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

fn to_upstream(line: &str) -> TestRequest {
    ask(line).header("X-Forwarded-Host: img.example").header("X-Forwarded-For: 192.0.2.7")
}

fn status(answer: &TestResponse) -> &str {
    answer.header("cache-status").unwrap_or_default()
}

#[tokio::test]
async fn requests_to_the_host_of_an_upstream_are_served_out_of_the_cache() {
    let upstream = Upstream::start("HTTP/1.1 200 OK\r\nCache-Control: max-age=60\r\n").await;
    let node = upstream.node().await;
    let first = node.send(to_upstream("GET /livez?a=b")).await;
    assert_eq!((first.status, status(&first)), (200, "roost; fwd=uri-miss; stored"));
    let asked = first.text().to_lowercase();
    assert!(asked.starts_with("get /livez?a=b http/1.1\r\n"), "{asked}");
    let host = format!("host: {}", upstream.address);
    for line in
        [&*host, "x-forwarded-host: img.example", "x-forwarded-for: 192.0.2.7", "cdn-loop: roost"]
    {
        assert!(asked.lines().any(|it| it == line), "{line} in {asked}");
    }
    let second = node.send(to_upstream("GET /livez?a=b")).await;
    assert!(status(&second).starts_with("roost; hit; ttl="), "{second:?}");
    assert_eq!(second.text(), first.text());

    // The API is where it was.
    assert_eq!(node.send(ask("GET /livez")).await.header("cache-status"), None);
    let metrics = node.send(ask("GET /metrics").token(&node.operator)).await;
    for line in [
        "roost_cache_requests_total{result=\"hit\"} 1",
        "roost_cache_requests_total{result=\"miss\"} 1",
        "roost_requests_total{route=\"upstreams\",status=\"200\"} 2",
    ] {
        assert!(metrics.text().lines().any(|it| it == line), "{line} in {}", metrics.text());
    }
}

#[tokio::test]
async fn no_table_passes_on_the_cookies_of_roost() {
    let upstream = Upstream::start("HTTP/1.1 200 OK\r\n").await;
    let url = format!("url = 'http://{}'", upstream.address);
    let named = format!(
        "name = 'wiki'\nroutes = [{{host = 'wiki', is_cached = true}}]\nservers = [{{{url}}}]"
    );
    for table in [format!("host = 'wiki'\n{url}"), named] {
        let node = Rig::start(&quick().with_table("upstreams", &table)).await;
        let request = "GET / HTTP/1.1\r\nHost: wiki\r\nCookie: a=b; roost_session=c; roost_identity=d\r\nConnection: close\r\n\r\n";
        let seen = node.exchange(request).await.to_lowercase();
        assert!(seen.lines().any(|it| it == "cookie: a=b"), "{table}: {seen}");
    }
}

#[tokio::test]
async fn operators_purge_responses() {
    let head = "HTTP/1.1 200 OK\r\nCache-Control: max-age=86400\r\nCache-Tag: news\r\n";
    let upstream = Upstream::start(head).await;
    let node = upstream.node().await;
    let order = ask("POST /v2/operator/purges").json("{\"all\": true}");
    assert_eq!(node.send(order).await.code(), "not_found");
    for order in
        [json!({"tag": "news"}), json!({"url": "http://img.example/a"}), json!({"all": true})]
    {
        node.send(to_upstream("GET /a")).await;
        let second = node.send(to_upstream("GET /a")).await;
        assert!(status(&second).contains("hit"), "before {order}: {second:?}");
        let order = ask("POST /v2/operator/purges").json(order.to_string()).token(&node.operator);
        assert_eq!(node.send(order).await.status, 204);
        let is_missed = async || status(&node.send(to_upstream("GET /a")).await).contains("miss");
        until("the response is purged", is_missed).await;
    }
    let list = node.send(ask("GET /v2/operator/purges").token(&node.operator)).await.json();
    assert_eq!(list["items"][2]["target"], json!({"tag": "news"}));
}

#[tokio::test]
async fn failures_of_upstreams_are_problems() {
    let upstream = Upstream::start("").await;
    let node = upstream.node().await;
    let failed = node.send(to_upstream("GET /a")).await;
    assert_eq!((failed.status, &*failed.code()), (502, "upstream_unreachable"));
    let posted = node.send(to_upstream("POST /a")).await;
    assert_eq!((posted.status, posted.field("effect")), (502, "unknown".to_owned()));
    let mut looped = to_upstream("GET /a");
    for _ in 0..4 {
        looped = looped.header("CDN-Loop: roost");
    }
    assert_eq!(node.send(looped).await.code(), "upstream_loop");
}

#[tokio::test(flavor = "multi_thread")]
async fn http_cache_tests_pass() {
    let Some(modules) = tool("ROOST_TEST_HTTP_CACHE_TESTS") else { return };
    let mut command = Command::new("node");
    command.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/clients/http_cache.mjs"));
    command.arg(modules).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut tests = command.spawn().expect("node starts");
    let mut lines = BufReader::new(tests.stdout.take().expect("it is piped")).lines();
    let port = lines.next().expect("it has an origin").expect("it is text");

    let table = format!("host = \"127.0.0.1\"\nurl = \"http://127.0.0.1:{port}\"");
    let node = Rig::start(&quick().with_table("upstreams", &table)).await;
    writeln!(tests.stdin.take().expect("it is piped"), "{}", node.url()).expect("it reads");
    let told = spawn_blocking(move || lines.next()).await.expect("no panic");
    let told = told.expect("it has results").expect("it is text");
    tests.wait().expect("it ends");

    let results: BTreeMap<String, Option<String>> =
        serde_json::from_str(&told).expect("it is JSON");
    assert!(results.len() > 150, "{} tests", results.len());
    let why = |id: &str| CONTRADICTING.iter().find(|it| it.0 == id).map(|it| it.1);
    let wrong = results.iter().filter(|(id, it)| it.is_some() != why(id).is_some());
    let wrong: Vec<_> = wrong.map(|(id, it)| (id, it, why(id))).collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

//! An application sees the same requests behind roost as behind Caddy, also when clients are slow and servers fail.

use std::fs;
use std::process::Stdio;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use futures::future::join_all;
use rig::{Rig, TestResponse, quick, rig};
use serde_json::{Value, json};
use testkit::{folder, tool, until, wait_until};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::process::Command;
use tokio::time::sleep;

use super::programs::{Script, free_address, manage};
use super::servers::{Server, send, set, visit, visits};

/// The differences from Caddy, with their reasons.
const DIFFERENCES: [(&str, &str); 11] = [
    ("request cdn-loop", "roost detects loops by RFC 8586"),
    ("request expect", "the node has answered it, as nginx does"),
    ("request max-forwards", "RFC 9110, 7.6.2 has proxies lower it"),
    ("request roost-api-key", "it names the client of a route with keys"),
    ("request roost-scopes", "it has the scopes of that client"),
    ("request traceparent", "the server continues the trace"),
    ("request via", "RFC 9110, 7.6.3 has gateways add it"),
    ("request x-real-ip", "applications that are written for nginx read it"),
    ("request x-request-id", "it joins the logs of node and server"),
    ("response server", "Caddy adds its name"),
    ("response trailer", "Caddy changes the letter case of the names in it"),
];

/// Pace of a slow upload: twelve bytes take longer than the deadline of a request.
const BYTE_INTERVAL: Duration = Duration::from_millis(300);

/// An upstream with the versions `a` and `b`.
fn versions(a: &str, b: &str, release: &Value) -> Value {
    json!({ "servers": [{ "url": a, "version": "a" }, { "url": b, "version": "b" }], "release": release })
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_and_responses_are_those_of_caddy() {
    let Some((caddy, rules)) = tool("ROOST_TEST_CADDY").zip(tool("ROOST_TEST_CRS")) else { return };
    let Some(mut script) = Script::start("compare.mjs") else { return };
    let (url, theirs, folder) = (script.ask(json!({})).await, free_address(40), folder("caddy"));
    let url = url.as_str().unwrap();
    let (host, port) = (theirs.ip(), theirs.port());
    let settings = format!(
        "{{\nadmin off\nauto_https off\n}}\n:{port} {{\nbind {host}\nreverse_proxy {url}\n}}\n"
    );
    fs::write(folder.join("Caddyfile"), settings).unwrap();
    let mut command = Command::new(caddy);
    command.arg("run").current_dir(&folder).env_clear().env("HOME", &folder);
    let _caddy = command.stderr(Stdio::null()).kill_on_drop(true).spawn().unwrap();
    until("Caddy listens", async || TcpStream::connect(theirs).await).await;

    let (rig, other) =
        (Rig::start(&quick().with("gateway", "waf_rules", rules)).await, Server::start("b"));
    let key = manage(&rig, "POST", "keys", json!({ "name": "erp", "scopes": ["api:read"] })).await;
    let with = |field: &str, value: Value| json!({ "routes": [{ "host": "shop.example", field: value }], "servers": [{ "url": url }] });
    let canary = json!({ "version": "b", "canary": { "version": "a", "percent": 100 } });
    for (upstream, key) in [
        (with("waf", Value::Null), None),
        (with("waf", json!({ "mode": "detect" })), None),
        (versions(url, &other.url, &json!({ "version": "a", "mirror": { "version": "b" } })), None),
        (versions(url, &other.url, &canary), None),
        (with("api_key", json!({})), Some(key.field("secret"))),
    ] {
        set(&rig, upstream.clone()).await;
        let mut found =
            script.ask(json!({ "ours": rig.address, "theirs": theirs, "key": key })).await;
        assert_eq!(found["request via"], r#"GET /: "1.1 roost", not undefined"#);
        assert_eq!(found["request max-forwards"], r#"OPTIONS /: "4", not "5""#);
        found.as_object_mut().unwrap().retain(|name, _| DIFFERENCES.iter().all(|it| it.0 != name));
        assert_eq!(found, json!({}), "{upstream}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_steady_upload_passes_a_mirror_and_field_rules() {
    let config = config::Config { request_timeout: Duration::from_secs(3), ..quick() };
    let (rig, [a, b]) = (Rig::start(&config).await, ["a", "b"].map(Server::start));
    let mut upstream =
        versions(&a.url, &b.url, &json!({ "version": "a", "mirror": { "version": "b" } }));
    upstream["routes"] = json!([
        { "host": "shop.example" },
        { "host": "shop.example", "path": "/fields", "request_fields": [{ "field": "b", "action": "remove" }] },
    ]);
    set(&rig, upstream).await;
    let body = r#"{"a":123456}"#;
    let upload = async |path: &str| {
        let mut stream = TcpStream::connect(rig.address).await.unwrap();
        let headers = "Host: shop.example\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: 12";
        stream
            .write_all(format!("POST {path} HTTP/1.1\r\n{headers}\r\n\r\n").as_bytes())
            .await
            .unwrap();
        for byte in body.bytes() {
            sleep(BYTE_INTERVAL).await;
            stream.write_u8(byte).await.unwrap();
        }
        let mut text = String::new();
        stream.read_to_string(&mut text).await.unwrap();
        assert_eq!(TestResponse::parse(&text).unwrap().field("body"), body, "{text}");
    };
    join_all([upload("/"), upload("/fields")]).await;
    wait_until("the copies arrive", || b.requests.load(Relaxed) == 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failing_page_and_a_dead_canary_cost_no_other_request() {
    let (rig, both) = (rig().await, ["a", "a"].map(Server::start));
    for count in [1, 2] {
        let servers: Vec<_> = both[..count].iter().map(|it| json!({ "url": it.url })).collect();
        set(&rig, json!({ "servers": servers })).await;
        for status in [503, 200] {
            for server in &both {
                server.status.store(status, Relaxed);
            }
            assert_eq!(visits(&rig, 12, "").await, "a".repeat(12));
        }
    }

    let canary = json!({ "version": "a", "canary": { "version": "b", "percent": 100 } });
    set(&rig, versions(&both[0].url, &format!("http://{}", free_address(41)), &canary)).await;
    for _ in 0..7 {
        assert_eq!(send(&rig, "POST /", "text/plain", "order").await.field("body"), "order");
    }
    assert_eq!(visit(&rig, "OPTIONS /", "Max-Forwards: 0\r\n").await.status, 204);
}

#[tokio::test]
async fn methods_that_expect_a_body_get_the_length_of_an_empty_one() {
    let (rig, server) = (rig().await, Server::start("a"));
    set(&rig, json!({ "servers": [{ "url": server.url }] })).await;
    for (line, expected) in [("POST /", Some("0")), ("PUT /", Some("0")), ("GET /", None)] {
        let told = visit(&rig, line, "").await.json();
        assert_eq!(told["headers"]["content-length"].as_str(), expected, "{line}");
    }
}

//! Webhooks to a receiver that fails in every way, also while a node is killed; and functions that check writes.
//!
//! Covers: `functions`, `webhooks`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::process::Command;

use axum::Router;
use axum::http::{HeaderMap, StatusCode, Uri};
use futures::future::join_all;
use futures::{SinkExt, StreamExt};
use serde_json::{Value, json};
use testkit::http::{TestResponse, ask};
use testkit::{tool, until};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_tungstenite::connect_async;
use tokio_tungstenite::tungstenite::Message;

use crate::cluster::{Cluster, LEADER};

/// More than the jobs of one webhook that run at once.
const POSTS: usize = 250;

const FILTER: &str = r"
export default {
  async fetch(request) {
    const { type, author, data } = await request.json();
    if (data.body === 'throw') throw new Error('broken');
    if (data.body === 'hang') await new Promise((done) => setTimeout(done, 20000));
    const isSpam = data.body === 'spam' || data.custom?.spam || data.polls?.[0]?.question === 'spam';
    return isSpam ? new Response(`${type} ${author.length}.`, { status: 403 }) : new Response();
  },
};";

/// Answers with the status that its path names. `/gate` answers when the gate is open, and `/hang` never.
struct Receiver {
    url: String,
    requests: watch::Receiver<Vec<Value>>,
    gate: watch::Sender<bool>,
    _server: JoinSet<std::io::Result<()>>,
}

impl Receiver {
    async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let url = format!("http://{}", listener.local_addr().expect("it listens"));
        let ((log, requests), (gate, is_open)) =
            (watch::channel(Vec::new()), watch::channel(false));
        let answer = move |uri: Uri, headers: HeaderMap, body: String| {
            let (path, mut is_open) = (uri.path()[1..].to_owned(), is_open.clone());
            let headers: BTreeMap<_, _> =
                headers.iter().map(|(name, it)| (name.as_str(), it.to_str().ok())).collect();
            log.send_modify(|it| {
                it.push(json!({ "path": path, "headers": headers, "body": body }));
            });
            async move {
                let status = path.parse::<StatusCode>().ok();
                drop(is_open.wait_for(|it| status.is_some() || *it && path == "gate").await);
                let pause = if path == "429" { "3600" } else { "0" };
                (
                    status.unwrap_or(StatusCode::OK),
                    [("location", "/202"), ("retry-after", pause)],
                    "said",
                )
            }
        };
        let mut server = JoinSet::new();
        server.spawn(axum::serve(listener, Router::new().fallback(answer)).into_future());
        Self { url, requests, gate, _server: server }
    }

    /// Sets a webhook for new posts. Returns its secret if it is new.
    fn subscribe(&self, cluster: &Cluster, name: &str, path: &str, options: &str) -> String {
        let line =
            format!("set {name} --url {}/{path} --events posts.published {options}", self.url);
        operate(cluster, &line)["secret"].as_str().unwrap_or_default().to_owned()
    }

    fn at(&self, path: &str) -> Vec<Value> {
        self.requests.borrow().iter().filter(|it| it["path"] == path).cloned().collect()
    }

    /// The different pairs of id and body.
    fn events(&self, path: &str) -> BTreeSet<String> {
        self.at(path)
            .iter()
            .map(|it| format!("{} {}", it["headers"]["webhook-id"], it["body"]))
            .collect()
    }
}

fn operate(cluster: &Cluster, line: &str) -> Value {
    let line = format!("webhooks {line} --json");
    serde_json::from_str(&cluster.operate(&line.split_whitespace().collect::<Vec<_>>()))
        .expect("it is JSON")
}

async fn send(cluster: &Cluster, token: &str, line: &str, body: Value) -> TestResponse {
    let to = cluster.url("n1")["http://".len()..].parse().expect("it is an address");
    let request = ask(line).token(token);
    let request = if body.is_null() { request } else { request.json(body.to_string()) };
    request.send(to).await
}

async fn register(cluster: &Cluster) -> String {
    let account = json!({ "handle": "ann", "password": "correct horse" });
    send(cluster, cluster.operator(), "POST /v2/operator/accounts", account).await.field("token")
}

async fn publish(cluster: &Cluster, token: &str, text: &str) -> TestResponse {
    send(cluster, token, "POST /v2/posts", json!({ "body": text, "custom": { "sku": 7 } })).await
}

/// Waits until a log has this many deliveries in a state. Returns the newest one, which has had an attempt.
async fn logged(cluster: &Cluster, name: &str, state: &str, count: usize) -> Value {
    let line = format!("GET /v2/operator/webhooks/{name}/deliveries?state={state}&limit=1");
    until(&line, async || {
        let log = send(cluster, cluster.operator(), &line, Value::Null).await.json();
        let is_there = log["counts"][state] == count && log["items"][0]["attempts"][0].is_object();
        if is_there { Ok(log["items"][0].clone()) } else { Err(log) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_standard_library_verifies_deliveries_through_a_rotation() {
    let (cluster, receiver) = (Cluster::new("webhooks-signed", 1), Receiver::start().await);
    let ann = register(&cluster).await;
    publish(&cluster, &ann, "too early").await;
    let mut secrets = vec![receiver.subscribe(&cluster, "shop", "200", "")];
    publish(&cluster, &ann, "새 \"x\"").await;
    let first = logged(&cluster, "shop", "delivered", 1).await;
    let id = first["id"].as_str().unwrap();
    let payload = operate(&cluster, &format!("deliveries shop {id}"))["payload"].take();
    let sent: Value =
        serde_json::from_str(receiver.at("200")[0]["body"].as_str().unwrap()).unwrap();
    assert_eq!(sent, payload);
    assert_eq!(
        json!([sent["type"], sent["timestamp"], sent["data"]["body"], sent["data"]["custom"]]),
        json!(["posts.published", first["created_at"], "새 \"x\"", { "sku": 7 }])
    );
    for (overlap, line) in [(60, format!("replay shop {id}")), (0, "test shop".to_owned())] {
        let rotated = operate(&cluster, &format!("rotate shop --overlap-seconds {overlap}"));
        assert_eq!(rotated, operate(&cluster, "secret shop"));
        secrets.push(rotated["secret"].as_str().unwrap().to_owned());
        operate(&cluster, &line);
        until(&line, async || receiver.at("200").len() == secrets.len()).await;
    }
    assert_eq!(receiver.at("200")[1]["headers"]["webhook-id"], id);

    let Some(python) = tool("ROOST_TEST_SENDERS_PYTHON") else { return };
    let script = format!("{}/clients/webhooks.py", env!("CARGO_MANIFEST_DIR"));
    let requests = json!(receiver.at("200")).to_string();
    let output = Command::new(python).args([script, requests]).args(secrets).output().unwrap();
    let accepted = json!([[true, false, false], [true, true, false], [false, false, true]]);
    assert_eq!(serde_json::from_slice::<Value>(&output.stdout).ok(), Some(accepted), "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn failures_are_logged_retried_and_replayed() {
    let (cluster, receiver) = (Cluster::new("webhooks-failing", 1), Receiver::start().await);
    for path in ["307", "410", "429", "500", "hang"] {
        let seconds = if path == "hang" { 1 } else { 30 };
        receiver.subscribe(
            &cluster,
            &format!("to-{path}"),
            path,
            &format!("--timeout-seconds {seconds} --retry-seconds 1"),
        );
    }
    let ann = register(&cluster).await;
    publish(&cluster, &ann, "one").await;
    for (name, count, expected) in [
        ("to-307", 2, json!([307, "redirects are not followed: /202"])),
        ("to-410", 1, json!([410, "said"])),
        ("to-500", 2, json!([500, "said"])),
        ("to-hang", 2, json!([null, "no response in time"])),
    ] {
        let delivery = logged(&cluster, name, "failed", 1).await;
        let attempts = delivery["attempts"].as_array().unwrap().iter();
        let attempts: Vec<_> = attempts.map(|it| json!([it["status"], it["detail"]])).collect();
        assert_eq!(attempts, vec![expected; count]);
    }
    assert_eq!(logged(&cluster, "to-429", "pending", 1).await["failure_count"], 1);
    assert_eq!((receiver.at("202").len(), receiver.events("500").len()), (0, 1));

    publish(&cluster, &ann, "two").await;
    let unsent = logged(&cluster, "to-410", "failed", 2).await;
    assert_eq!(unsent["attempts"][0]["detail"], "the webhook is disabled");
    let replay = "POST /v2/operator/webhooks/to-410/replay";
    assert_eq!(
        send(&cluster, cluster.operator(), replay, json!({})).await.code(),
        "webhook_disabled"
    );
    receiver.subscribe(&cluster, "to-410", "200", "");
    operate(&cluster, "enable to-410");
    operate(&cluster, "replay to-410 --since 1h");
    logged(&cluster, "to-410", "delivered", 2).await;
    assert!(receiver.events("200").is_superset(&receiver.events("410")));
    operate(&cluster, "delete to-410");
    assert_eq!(
        send(&cluster, cluster.operator(), replay, json!({})).await.code(),
        "webhook_unknown"
    );

    for (field, value) in [
        ("url", json!(receiver.url.replace("http", "ftp"))),
        ("url", json!(receiver.url.replace("//", "//ann:secret@"))),
        ("events", json!([])),
        ("events", json!(["post.*"])),
        ("timeout_seconds", json!(31)),
        ("concurrency", json!(0)),
        ("retry_seconds", json!([0])),
    ] {
        let mut settings = json!({ "url": receiver.url, "events": ["*", "chat.*"] });
        settings[field] = value;
        let answer =
            send(&cluster, cluster.operator(), "PUT /v2/operator/webhooks/bad", settings).await;
        assert!(answer.code() == "webhook_invalid" && answer.text().contains(field), "{answer:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_scope_of_webhooks_shows_no_event() {
    let (cluster, receiver) = (Cluster::new("webhooks-scopes", 1), Receiver::start().await);
    receiver.subscribe(&cluster, "shop", "200", "");
    let id = operate(&cluster, "test shop")["id"].take();
    let delivery = format!("webhooks/shop/deliveries/{}", id.as_str().unwrap());
    for scope in ["events", "webhooks"] {
        let key = json!({ "name": scope, "scopes": [scope] });
        let key = send(&cluster, cluster.operator(), "POST /v2/operator/keys", key).await;
        for (method, path, body, needed) in [
            ("GET", "webhooks/shop/secret", Value::Null, "webhooks"),
            ("GET", "webhooks/shop/deliveries", Value::Null, "events"),
            ("GET", delivery.as_str(), Value::Null, "events"),
            ("PUT", "webhooks/shop", json!({ "url": receiver.url, "events": ["*"] }), "all"),
            ("PUT", "write-checks/posts", json!({ "function": "a", "on_failure": "allow" }), "all"),
        ] {
            let line = format!("{method} /v2/operator/{path}");
            let answer = send(&cluster, &key.field("secret"), &line, body).await;
            assert_eq!(answer.status, if scope == needed { 200 } else { 403 }, "{scope}: {line}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_private_receiver_needs_the_setting() {
    let cluster =
        Cluster::with("webhooks-guard", 1, &[("WEBHOOKS", "{allowed_networks = '127.0.0.2'}")]);
    let receiver = Receiver::start().await;
    let set = |url: String| {
        let settings = json!({ "url": url + "/200", "events": ["chat.*"], "retry_seconds": [] });
        send(&cluster, cluster.operator(), "PUT /v2/operator/webhooks/shop", settings)
    };
    assert!(set(receiver.url.clone()).await.field("detail").contains("allowed_networks"));
    assert_eq!(set(receiver.url.replace("127.0.0.1", "localhost")).await.status, 200);
    operate(&cluster, "test shop");
    assert!(logged(&cluster, "shop", "failed", 1).await.to_string().contains("allowed_networks"));
    assert_eq!(receiver.at("200"), [Value::Null; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hanging_receiver_delays_no_other_and_a_kill_loses_nothing() {
    let (mut cluster, receiver) = (Cluster::new("webhooks-kill", 3), Receiver::start().await);
    cluster.settle();
    receiver.subscribe(&cluster, "slow", "gate", "--timeout-seconds 30 --concurrency 8");
    receiver.subscribe(&cluster, "quick", "200", "");
    let ann = register(&cluster).await;
    for _ in 0..POSTS / 10 {
        let answers = join_all((0..10).map(|_| publish(&cluster, &ann, "hello"))).await;
        assert!(answers.iter().all(|it| it.status == 201), "{answers:?}");
    }
    logged(&cluster, "quick", "delivered", POSTS).await;
    assert!((1..POSTS / 2).contains(&receiver.at("gate").len()));

    // The leader dies with requests under way, jobs that wait, and an event that it has hardly read.
    assert_eq!(publish(&cluster, &ann, "last").await.status, 201);
    cluster.kill(LEADER);
    receiver.gate.send_replace(true);
    for (name, path) in [("quick", "200"), ("slow", "gate")] {
        logged(&cluster, name, "delivered", POSTS + 1).await;
        assert_eq!(receiver.events(path).len(), POSTS + 1);
    }
    let before = receiver.at("200").len();
    operate(&cluster, "replay quick --state delivered");
    until("all pages are replayed", async || receiver.at("200").len() > before + POSTS).await;
}

/// Publishes over a socket, and returns the reply.
async fn call(cluster: &Cluster, token: &str, key: &str) -> String {
    let url = cluster.url("n1").replace("http", "ws") + "/connection/websocket";
    let (mut socket, _) = connect_async(url).await.expect("it opens");
    let rpc = json!({ "method": "CreatePost", "data": { "body": "spam", "idempotency_key": key } });
    let mut reply = String::new();
    for command in
        [json!({ "id": 1, "connect": { "token": token } }), json!({ "id": 2, "rpc": rpc })]
    {
        socket.send(Message::text(command.to_string())).await.expect("it is open");
        reply.clear();
        while !reply.contains("\"id\"") {
            reply = socket.next().await.expect("it is open").expect("it is a frame").to_string();
        }
    }
    reply
}

#[tokio::test]
async fn a_function_checks_every_way_of_writing() {
    let cluster = Cluster::new("write-checks", 1);
    let (ann, file) = (register(&cluster).await, cluster.data("filter.js"));
    let written = call(&cluster, &ann, "before").await;
    let settings = cluster.data("filter.json");
    fs::write(&file, FILTER).unwrap();
    fs::write(&settings, r#"{"cpu_ms": 5000}"#).unwrap();
    cluster.operate(&["functions", "deploy", "filter", &file, "--settings", &settings]);
    for subject in ["posts", "messages"] {
        operate(
            &cluster,
            &format!("check {subject} --function filter --on-failure refuse --timeout-ms 5000"),
        );
    }
    let post = publish(&cluster, &ann, "fine").await.field("post");
    let group = json!({ "kind": "group", "name": "Shop" });
    let group = send(&cluster, &ann, "POST /v2/conversations", group).await.field("conversation");
    let messages = format!("/v2/conversations/{group}/messages");
    let first = json!({ "client_id": "1", "body": "fine" });
    let seq = send(&cluster, &ann, &format!("POST {messages}"), first).await.json()["seq"].take();
    let (text, custom) = (json!({ "body": "spam" }), json!({ "custom": { "spam": true } }));
    let second = json!({ "client_id": "2", "body": "spam" });
    let poll = json!({ "question": "spam", "choices": ["a", "b"], "lasting_seconds": 3_600 });
    let poll = send(&cluster, &ann, "POST /v2/polls", poll).await.field("poll");
    let with_poll = json!({ "body": "fine", "attachments": [{ "poll": poll }] });
    for (line, body, kind) in [
        ("POST /v2/posts".to_owned(), &with_poll, "posts.create"),
        ("POST /v2/posts".to_owned(), &text, "posts.create"),
        (format!("PATCH /v2/posts/{post}"), &text, "posts.edit"),
        (format!("PATCH /v2/posts/{post}"), &custom, "posts.edit"),
        (format!("POST {messages}"), &second, "messages.create"),
        (format!("PATCH {messages}/{seq}"), &text, "messages.edit"),
        (format!("PATCH {messages}/{seq}"), &custom, "messages.edit"),
    ] {
        let answer = send(&cluster, &ann, &line, body.clone()).await;
        assert_eq!(answer.code(), "content_rejected", "{line}");
        assert_eq!(answer.field("detail"), format!("{kind} 26."));
    }
    for line in [format!("GET {messages}"), format!("GET /v2/posts/{post}")] {
        let answer = send(&cluster, &ann, &line, Value::Null).await;
        assert!(answer.text().contains("fine") && !answer.text().contains("spam"), "{answer:?}");
    }
    for _repeat in 0..2 {
        assert!(call(&cluster, &ann, "after").await.contains("content_rejected"));
    }
    assert_eq!(call(&cluster, &ann, "before").await, written, "a repeat gets its first reply");

    for (on_failure, status) in [("refuse", 503), ("allow", 201)] {
        operate(
            &cluster,
            &format!("check posts --function filter --on-failure {on_failure} --timeout-ms 200"),
        );
        for text in ["throw", "hang"] {
            until(text, async || publish(&cluster, &ann, text).await.status == status).await;
        }
    }
    operate(&cluster, "check messages --off");
    let line = format!("POST {messages}");
    until("the check ends", async || {
        send(&cluster, &ann, &line, second.clone()).await.status == 201
    })
    .await;
}

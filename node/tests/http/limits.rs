//! Rate limits, as clients see them.
//!
//! Covers: `gateway`.

use std::time::Duration;

use rig::{Rig, TestRequest, TestResponse, ask, quick, rig};
use serde_json::{Value, json};
use testkit::matching;
use tokio::time::Instant;

use crate::socket::Socket;

/// The headers that every response has.
const HEADERS: [&str; 5] = [
    "ratelimit-policy",
    "ratelimit",
    "x-ratelimit-limit",
    "x-ratelimit-remaining",
    "x-ratelimit-reset",
];

/// A node with one more rule in its settings.
async fn limited(rule: &str) -> Rig {
    Rig::start(&quick().with_table("limits", rule)).await
}

fn log_in(handle: &str, password: &str) -> TestRequest {
    ask("POST /v2/sessions").json(json!({ "handle": handle, "password": password }).to_string())
}

fn number(answer: &TestResponse, name: &str) -> u64 {
    let text = answer.header(name).unwrap_or_else(|| panic!("{name} in {answer:?}"));
    text.parse().unwrap_or_else(|_| panic!("{name} in {answer:?}"))
}

/// Polls until the answer has a status.
async fn until(rig: &Rig, asked: &TestRequest, status: u16) -> TestResponse {
    testkit::until(&format!("{asked:?} has status {status}"), async || {
        matching(rig.send(asked.clone()).await, |it| it.status == status)
    })
    .await
}

#[tokio::test]
async fn every_response_tells_how_the_client_stands() {
    let rig = rig().await;
    let asked = [
        ask("GET /"),
        ask("GET /livez"),
        ask("GET /nowhere"),
        ask("DELETE /livez"),
        ask("GET /v2/me"),
        ask("GET /v2/operator/limits"),
        ask("GET /connection/websocket"),
        log_in("nobody", "wrong password"),
    ];
    for asked in asked {
        let answer = rig.send(asked.clone()).await;
        for name in HEADERS {
            assert!(answer.header(name).is_some(), "{name} of {asked:?}: {answer:?}");
        }
    }
}

#[tokio::test]
async fn many_passwords_in_a_row_are_refused_and_nobody_else_is() {
    let rig = rig().await;
    rig.register("alice").await;
    rig.register("benno").await;
    for attempt in 1..=30 {
        let answer = rig.send(log_in("Alice", &format!("wrong {attempt}"))).await;
        assert_eq!(answer.status, 401, "{answer:?}");
        assert_eq!(number(&answer, "x-ratelimit-limit"), 30);
        assert!(number(&answer, "x-ratelimit-remaining") <= 30 - attempt, "{answer:?}");
    }
    let answer = rig.send(log_in("alice", "correct horse")).await;
    assert_eq!((answer.status, &*answer.code()), (429, "too_many_requests"));
    assert_eq!(answer.json()["effect"], "none");
    let wait = number(&answer, "retry-after");
    // A token is refilled every ten seconds, and jitter is added to that.
    assert!((1..=14).contains(&wait), "{answer:?}");
    assert_eq!(number(&answer, "x-ratelimit-remaining"), 0);
    assert_eq!(rig.send(log_in("benno", "correct horse")).await.status, 201);
}

#[tokio::test]
async fn operators_change_rules_while_a_node_runs() {
    let rig = rig().await;
    let (set, all) = ("PUT /v2/operator/limits/pages", "GET /v2/operator/limits");
    let rule = |mode: &str| {
        let rule =
            json!({ "limit": 1, "window_seconds": 3600, "routes": ["/v2/me"], "mode": mode });
        ask(set).token(&rig.operator).json(rule.to_string())
    };
    assert_eq!(rig.send(ask(set).json("{\"limit\": 1}")).await.status, 404);
    let wrong = rig.send(ask(set).token(&rig.operator).json("{\"limit\": 0}")).await;
    assert_eq!((wrong.status, &*wrong.code()), (422, "limit_amount"));

    let page = ask("GET /v2/me");
    assert_eq!(rig.send(rule("enforce")).await.status, 204);
    until(&rig, &page, 429).await;
    assert_eq!(rig.send(ask("GET /v2/me/")).await.status, 429, "a slash makes no difference");
    assert_eq!(rig.send(rule("dry_run")).await.status, 204);
    until(&rig, &page, 401).await;
    let would_refuse = |list: &Value| {
        let limits = list["items"].as_array().expect("a list");
        let found = limits.iter().find(|it| it["rule"]["name"] == "pages").expect("the rule");
        assert_eq!(found["source"], "operator");
        found["counts"]["would_refuse"].as_u64().expect("a number")
    };
    testkit::until("the dry run is counted", async || {
        let list = rig.send(ask(all).token(&rig.operator)).await.json();
        matching(list, |it| would_refuse(it) > 0)
    })
    .await;
    let metrics = rig.send(ask("GET /metrics").token(&rig.operator)).await;
    let line = "roost_limits_requests_total{limit=\"pages\",outcome=\"would_refuse\"}";
    assert!(metrics.text().contains(line), "{}", metrics.text());

    assert_eq!(rig.send(rule("enforce")).await.status, 204);
    until(&rig, &page, 429).await;
    let delete = ask("DELETE /v2/operator/limits/pages").token(&rig.operator);
    assert_eq!(rig.send(delete.clone()).await.status, 204);
    until(&rig, &page, 401).await;
    assert_eq!(rig.send(delete).await.code(), "limit_unknown");
}

#[tokio::test]
async fn no_rule_counts_nothing_or_locks_the_operator_out() {
    let rig = limited("name = \"all\"\nlimit = 1\nwindow_seconds = 3600").await;
    let set = |route: &str, by: &str| {
        let rule = json!({ "limit": 1, "routes": [route], "by": [by] });
        rig.send(ask("PUT /v2/operator/limits/a").token(&rig.operator).json(rule.to_string()))
    };
    for (route, by, advice) in [
        ("POST /v2/post", "address", "`POST /v2/posts`"),
        ("GET /v2/tags/spam/posts", "address", "`GET /v2/tags/{tag}/posts`"),
        ("/v2/users/7/*", "address", "`/v2/users/{user}/*`"),
        ("/v2/operator/limits", "address", "never limited"),
        ("POST /v2/posts", "handle", "`by`"),
    ] {
        let answer = set(route, by).await;
        assert!(answer.status == 422 && answer.field("detail").contains(advice), "{answer:?}");
    }
    for route in ["POST /v2/posts", "/v2/users/{user}/*", "/bucket/*", "POST /redis"] {
        assert_eq!(set(route, "account").await.status, 204, "{route}");
    }
    let logins = json!({ "limit": 9, "by": ["handle", "address"], "routes": ["POST /v2/reset-links/redemption"] });
    let changed =
        ask("PUT /v2/operator/limits/logins").token(&rig.operator).json(logins.to_string());
    assert_eq!(rig.send(changed).await.status, 204, "a default rule can be changed");
    until(&rig, &ask("GET /v2/me"), 429).await;
    for path in
        ["console", "console/limits", "assets/a.js", "v2/openapi.json", "v2/operator/whoami"]
    {
        assert_ne!(rig.send(ask(&format!("GET /{path}"))).await.status, 429, "{path}");
    }
}

#[tokio::test]
async fn lines_and_commands_over_sockets_count_like_requests() {
    let rule = "name = \"counts\"\nlimit = 3\nby = [\"account\"]\nroutes = [\"POST /v2/test/*\"]";
    let rig = limited(rule).await;
    let (alice, benno) = (rig.register("alice").await, rig.register("benno").await);
    let lines = "{\"what\": \"a\"}\n".repeat(4);
    let bulk = ask("POST /v2/test/count").token(&alice.token);
    let bulk = bulk.header("Content-Type: application/x-ndjson").bytes(&lines);
    let answer = rig.send(bulk).await;
    let refused = answer.text().matches("\"too_many_requests\"").count();
    assert_eq!((refused, rig.count(&alice).await), (1, 3), "{answer:?}");

    let mut socket = Socket::connected(&rig, &benno.token).await;
    for id in 2..=4 {
        let reply = socket.rpc(id, "Count", json!({ "what": "a" })).await;
        assert!(reply["rpc"].is_object(), "{reply}");
    }
    let reply = socket.rpc(5, "Count", json!({ "what": "a" })).await;
    assert_eq!(
        (&reply["error"]["code"], &reply["error"]["temporary"]),
        (&json!(429), &json!(true))
    );
    assert_eq!(rig.count(&benno).await, 3);
}

#[tokio::test]
async fn requests_are_held_back_and_counted_while_they_run() {
    let rule = "name = \"slow\"\nalgorithm = \"leaky_bucket\"\nlimit = 1\nwindow_seconds = 1\n\
        burst = 2\nroutes = [\"/v2/me\"]";
    let rig = limited(rule).await;
    let (begin, page) = (Instant::now(), ask("GET /v2/me"));
    let send = || rig.send(page.clone());
    let answers = tokio::join!(send(), send(), send(), send());
    let answers = [answers.0, answers.1, answers.2, answers.3].map(|it| it.status);
    assert_eq!(answers.iter().filter(|it| **it == 429).count(), 1, "{answers:?}");
    // The last of three waits for two seconds.
    assert!(begin.elapsed() >= Duration::from_millis(1_990), "{:?}", begin.elapsed());

    let rule = "name = \"one\"\nalgorithm = \"parallel\"\nlimit = 1\nby = [\"address\"]\n\
        routes = [\"POST /v2/test/sleep\"]";
    let config = config::Config { request_timeout: Duration::from_secs(2), ..quick() };
    let rig = Rig::start(&config.with_table("limits", rule)).await;
    let alice = rig.register_with_retries("alice").await;
    let sleeping = || ask("POST /v2/test/sleep").token(&alice.token).json("{\"counts\": false}");
    let (first, second) = tokio::join!(rig.send(sleeping()), rig.send(sleeping()));
    let statuses = (first.status, second.status);
    assert!(matches!(statuses, (504, 429) | (429, 504)), "{statuses:?}");
    assert_eq!(rig.send(sleeping()).await.status, 504, "the first one has ended");
}

//! Functions in the processes of a real cluster, called by requests, events and schedules.

use std::fs;
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};
use testkit::http::{TestResponse, ask, exchange};
use testkit::{after_at_most, matching, until};

use crate::cluster::Cluster;

/// A change reaches every node in less than this.
const CHANGE_MAX: Duration = Duration::from_millis(1_100);

/// How far ahead a call is scheduled.
const SCHEDULE_DELAY: Duration = Duration::from_secs(2);

/// A call that starts this long after its event checks whether the event was erased.
const LATE_AFTER: Duration = Duration::from_secs(5);

const SOURCE: &str = r"
export default {
  async fetch(request, env, ctx) {
    const { pathname, searchParams } = new URL(request.url);
    if (pathname === '/loop') for (;;);
    if (pathname === '/eat') for (const all = []; ; ) all.push(new Array(1e5).fill(1));
    if (pathname === '/throw') throw new Error(env.TOKEN);
    if (pathname === '/fetch') return fetch(searchParams.get('url')).catch((it) => new Response(it.message));
    if (pathname === '/send') ctx.waitUntil(env.NEXT.send({ text: await request.text() }));
    if (pathname === '/seen') return new Response(await env.KV.get(searchParams.get('key')));
    console.log('called', pathname);
    return Response.json({ version: VERSION, token: env.TOKEN, url: request.url });
  },
  async queue({ queue, messages: [{ body }] }, env) { await env.KV.put(body.handle ?? queue, body.text ?? queue); },
  async scheduled({ cron }, env) { await env.KV.put('cron', cron); },
};";

async fn visit(url: &str, line: &str, body: &str) -> TestResponse {
    let length = body.len();
    let request = format!(
        "{line} HTTP/1.1\r\nHost: hello.example\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}"
    );
    let to = url["http://".len()..].parse().expect("it is an address");
    TestResponse::parse(&exchange(to, request.as_bytes()).await).expect("it answers")
}

async fn send(cluster: &Cluster, line: &str, body: Value) -> TestResponse {
    let to = cluster.url("n1")["http://".len()..].parse().expect("it is an address");
    ask(line).token(cluster.operator()).json(body.to_string()).send(to).await
}

/// Deploys a version that takes several chunks.
fn deploy(cluster: &Cluster, version: u32, options: &[&str]) {
    let file = cluster.data("hello.js");
    fs::write(&file, format!("const VERSION = {version}; // {}{SOURCE}", "새".repeat(50_000)))
        .expect("it is ours");
    cluster.operate(&[&["functions", "deploy", "hello", &file], options].concat());
}

async fn everywhere(cluster: &Cluster, expected: Value) {
    for url in cluster.urls() {
        after_at_most(CHANGE_MAX, &format!("{url} answers {expected}"), async || {
            let answer = visit(&url, "GET /a?b", "").await;
            if answer.status == 200 && answer.json() == expected { Ok(()) } else { Err(answer) }
        })
        .await;
    }
}

async fn exceed_limits(cluster: &Cluster, url: &str) {
    for (path, code) in
        [("loop", "function_limit"), ("eat", "function_limit"), ("throw", "function_failed")]
    {
        let answer = visit(url, &format!("GET /{path}"), "").await;
        assert!(answer.code() == code && !answer.text().contains("hush"), "{answer:?}");
    }
    assert_eq!(visit(url, "GET /throw", "").await.field("effect"), "unknown");
    until("the route needs a key", async || visit(url, "GET /own", "").await.status == 401).await;
    let site = format!("{url}/v2/site");
    for (to, expected) in [
        (&*site, "registration"),
        ("http://127.0.0.2:1", "private"),
        ("http://localhost:1", "allowed_hosts"),
    ] {
        let answer = visit(url, &format!("GET /fetch?url={to}"), "").await;
        assert!(answer.text().contains(expected), "{answer:?}");
    }
    let calls = cluster.operate(&["functions", "calls", "hello"]);
    assert!(calls.contains("log: called /a") && calls.contains("Error: hush"), "{calls}");
}

#[tokio::test]
async fn an_endless_top_level_is_refused_before_the_request_times_out() {
    let cluster = Cluster::with("endless", 1, &[("REQUEST_TIMEOUT_SECONDS", "5")]);
    let version = json!({ "source": "for (;;);" });
    let answer = send(&cluster, "POST /v2/operator/functions/hello/versions", version).await;
    assert_eq!(answer.code(), "function_refused");
}

#[tokio::test]
async fn what_a_function_prints_or_has_yet_to_get_goes_with_the_account() {
    let cluster = Cluster::with("printed", 1, &[]);
    let source = "export default { queue({ messages }) { console.log(messages[0].body.body); } };";
    let version = json!({ "source": source, "settings": { "events": ["posts.published"] } });
    send(&cluster, "POST /v2/operator/functions/hello/versions", version).await;
    let to = cluster.url("n1")["http://".len()..].parse().unwrap();
    let mut tokens = Vec::new();
    for handle in ["ann", "ben"] {
        let account = json!({ "handle": handle, "password": "correct horse" });
        tokens.push(send(&cluster, "POST /v2/accounts", account).await.field("token"));
    }
    let post = async |user: usize, body: &str| {
        let request = ask("POST /v2/posts").token(&tokens[user]);
        assert_eq!(request.json(json!({ "body": body }).to_string()).send(to).await.status, 201);
    };
    let read = async |path: &str| {
        ask(&format!("GET /v2/operator/{path}")).token(cluster.operator()).send(to).await
    };
    let calls = async || read("functions/hello/calls").await.text().to_owned();
    let waiting = async || {
        let queues = read("queues").await.json();
        let mut all = queues["items"].as_array().unwrap().iter();
        let counts = &all.find(|it| it["queue"] == "functions.calls").unwrap()["counts"];
        counts["ready"].as_u64().unwrap() + counts["running"].as_u64().unwrap()
    };
    post(0, "private, early").await;
    until("it has printed", async || calls().await.contains("private")).await;
    cluster.operate(&["queues", "pause", "functions.calls"]);
    post(0, "private, late").await;
    post(1, "lasting").await;
    until("both calls wait", async || waiting().await == 2).await;

    cluster.operate(&["users", "erase", "ann", "--yes"]);
    until("the call is forgotten", async || !calls().await.contains("private")).await;
    tokio::time::sleep(LATE_AFTER).await;
    cluster.operate(&["queues", "resume", "functions.calls"]);
    until("no call waits", async || waiting().await == 0).await;
    let (calls, log) = (calls().await, cluster.log("n1"));
    assert!(calls.contains("lasting") && !calls.contains("private"), "{calls}");
    assert!(!log.contains("private, "), "{log}");
}

#[tokio::test]
async fn a_deployment_removes_no_version_that_an_upstream_names() {
    let cluster = Cluster::with("pinned", 1, &[]);
    let add = || {
        let version = json!({ "source": "export default { fetch() {} };" });
        send(&cluster, "POST /v2/operator/functions/hello/versions", version)
    };
    let pin = |url: &str| {
        let upstream =
            json!({ "routes": [{ "host": "hello.example" }], "servers": [{ "url": url }] });
        send(&cluster, "PUT /v2/operator/upstreams/pinned", upstream)
    };
    for version in 1..=10 {
        assert_eq!(add().await.json()["last_version"], version);
    }
    pin("function://hello:1").await;
    assert_eq!(add().await.code(), "function_refused");
    pin("function://hello:2").await;
    let (one, other) = tokio::join!(add(), add());
    let both = [one.json(), other.json()];
    assert!(both.iter().any(|it| it["last_version"] == 11), "{both:?}");
    assert!(both.iter().any(|it| it["code"] == "function_refused"), "{both:?}");
}

#[tokio::test]
async fn versions_hold_on_all_nodes_and_run_for_requests_events_and_schedules() {
    let cluster =
        Cluster::with("functions", 3, &[("FUNCTIONS", "{allowed_networks = '127.0.0.1'}")]);
    let (url, settings) = (cluster.url("n2"), cluster.data("hello.json"));
    cluster.operate(&["stores", "create", "seen"]);
    let register = |handle| {
        send(
            &cluster,
            "POST /v2/accounts",
            json!({ "handle": handle, "password": "correct horse" }),
        )
    };
    assert_eq!(register("early").await.status, 201);
    let bindings = json!([{ "name": "KV", "to": { "store": "seen" } }, { "name": "NEXT", "to": { "function": "hello" } }]);
    let written = json!({ "bindings": bindings, "events": ["accounts.opened"], "memory_mib": 16, "cpu_ms": 1_000, "allowed_hosts": ["127.0.0.1", "127.0.0.2"] });
    fs::write(&settings, written.to_string()).unwrap();
    deploy(
        &cluster,
        1,
        &["--settings", &settings, "--route", "hello.example", "--cron", "@yearly"],
    );
    send(&cluster, "PUT /v2/operator/functions/hello/secrets/TOKEN", json!({ "value": "hush" }))
        .await;
    let version = |it| json!({ "version": it, "token": "hush", "url": "http://hello.example/a?b" });
    everywhere(&cluster, version(1)).await;
    let servers = json!([{ "url": "function://hello" }]);
    let routes = json!([{ "host": "hello.example" }, { "host": "hello.example", "path": "/own", "api_key": {} }]);
    send(
        &cluster,
        "PUT /v2/operator/upstreams/function-hello",
        json!({ "routes": routes, "servers": servers }),
    )
    .await;
    deploy(&cluster, 2, &["--route", "hello.example/other"]);
    let broken = send(
        &cluster,
        "POST /v2/operator/functions/hello/versions",
        json!({ "source": "export default {" }),
    );
    assert_eq!(broken.await.code(), "function_refused");
    everywhere(&cluster, version(2)).await;
    cluster.operate(&["functions", "activate", "hello", "1"]);
    everywhere(&cluster, version(1)).await;

    exceed_limits(&cluster, &url).await;

    register("ann").await;
    visit(&url, "POST /send", "새").await;
    let payload = json!({ "function": "hello", "cause": "once" }).to_string();
    until("the schedule arrives before its start", async || {
        let soon = (boot::world::id().time() + SCHEDULE_DELAY).to_string()[..19].to_owned() + "Z";
        let schedule = json!({ "queue": "functions.calls", "payload": payload, "start": soon });
        let answer = send(&cluster, "PUT /v2/operator/schedules/once", schedule).await;
        assert!(answer.status == 200 || answer.code() == "schedule_past", "{answer:?}");
        answer.status == 200
    })
    .await;
    for (key, expected) in [("ann", "accounts.opened"), ("hello", "새"), ("cron", "once")] {
        let line = format!("GET /seen?key={key}");
        until(key, async || visit(&url, &line, "").await.text() == expected).await;
    }
    // The later event has arrived, and the one from before the deployment has not.
    assert_eq!(visit(&url, "GET /seen?key=early", "").await.text(), "");

    cluster.operate(&["functions", "delete", "hello"]);
    let is_gone = async || visit(&url, "GET /a", "").await.json()["code"] == "not_found";
    after_at_most(CHANGE_MAX, "the function is gone", is_gone).await;
}

#[tokio::test]
async fn an_event_that_is_larger_than_a_job_arrives_whole() {
    let cluster = Cluster::with("large-event", 1, &[]);
    cluster.operate(&["stores", "create", "seen"]);
    let source = "export default { queue: ({ messages: [{ body }] }, env) =>
        env.KV.put('held', `${body.blobs[0].blocks.length} ${JSON.stringify(body).length > 50000}`) };";
    let bindings = json!([{ "name": "KV", "to": { "store": "seen" } }]);
    let settings = json!({ "bindings": bindings, "events": ["objects.blobs_held"] });
    let version = json!({ "source": source, "settings": settings });
    let deployed = send(&cluster, "POST /v2/operator/functions/count/versions", version).await;
    assert!(deployed.status < 300, "{deployed:?}");

    let account = json!({ "handle": "ann", "password": "correct horse" });
    let ann = send(&cluster, "POST /v2/accounts", account).await.json();
    let blocks = (0..900_u32).flat_map(|it| [4, it]).flat_map(u32::to_be_bytes);
    let upload = ask("POST /v2/drive/blocks").token(ann["token"].as_str().unwrap());
    let to = cluster.url("n1")["http://".len()..].parse().unwrap();
    assert_eq!(upload.bytes(blocks.collect::<Vec<_>>()).send(to).await.status, 204);

    let held = until("the function has run", async || {
        let read = ask("GET /v2/stores/seen/keys/held").token(cluster.operator());
        matching(read.send(to).await, |it| it.status == 200)
    });
    assert_eq!(held.await.json()["value"], "900 true");
}

#[tokio::test]
async fn handlers_agree_with_workerd_and_store_long_values_with_metadata() {
    let cluster = Cluster::with("workerd", 1, &[("FUNCTIONS", "{allowed_networks = '127.0.0.1'}")]);
    let (url, settings) = (cluster.url("n1"), cluster.data("hello.json"));
    cluster.operate(&["stores", "create", "pages"]);
    let bindings = json!([{ "name": "KV", "to": { "store": "pages" } }]);
    let written = json!({ "bindings": bindings, "cpu_ms": 30_000, "allowed_hosts": ["127.0.0.1"] });
    fs::write(&settings, written.to_string()).unwrap();
    let [handlers, compare] = ["handlers.js", "compare.mjs"]
        .map(|it| format!("{}/workerd/{it}", env!("CARGO_MANIFEST_DIR")));
    let options = ["--settings", &settings, "--route", "hello.example"];
    cluster.operate(&[["functions", "deploy", "hello", &handlers], options].concat());
    until("the route answers", async || visit(&url, "PUT /count", "ab").await.text() == "2").await;

    for bytes in ["7", "30000", "60000", "2000000"] {
        let answer = visit(&url, "PUT /store", bytes).await;
        assert_eq!(answer.text(), json!([true, bytes, bytes, true]).to_string());
    }

    let Some(modules) = testkit::tool("ROOST_TEST_WORKERD") else { return };
    assert!(Command::new("node").args([compare, modules, url]).status().unwrap().success());
}

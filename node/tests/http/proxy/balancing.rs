//! Servers that fail, and releases.

use std::sync::atomic::Ordering::Relaxed;

use futures::future::join_all;
use rig::{TestResponse, rig};
use serde_json::{Value, json};
use testkit::wait_until;

use super::programs::free_address;
use super::servers::{Server, operate, set, settle, until, visit, visits};

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_is_killed_under_load_costs_no_get() {
    let (rig, [a, b]) = (rig().await, ["a", "b"].map(Server::start));
    set(&rig, json!({ "servers": [{ "url": a.url }, { "url": b.url }] })).await;
    let kill = async {
        // It keeps pace with the other clients, so most of their requests are still to come.
        visits(&rig, 8, "").await;
        assert!(a.requests.load(Relaxed) > 0);
        drop(a);
    };
    let (names, ()) = tokio::join!(join_all((0..16).map(|_| visits(&rig, 60, ""))), kill);
    assert_eq!(names.concat().len(), 16 * 60);
    let health = operate(&rig, "GET", "/health", &Value::Null).await.json();
    assert_ne!(health["servers"][0]["state"], "up");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_server_is_tried_although_its_breaker_is_open() {
    let (rig, server) = (rig().await, Server::start("a"));
    let breaker = json!({ "failures": 1, "open_seconds": 60 });
    let only = |url: &str| json!({ "servers": [{ "url": url }], "breaker": breaker, "timeout_seconds": 1 });
    set(&rig, only(&server.url)).await;
    assert_eq!(visit(&rig, "GET /hang", "").await.code(), "upstream_timeout");
    assert_eq!(visits(&rig, 1, "").await, "a");
    let address = free_address(43);
    set(&rig, only(&format!("http://{address}"))).await;
    assert_eq!(visit(&rig, "GET /", "").await.code(), "upstream_unreachable");
    until(&rig, "/health", "/servers/0/state", json!("open")).await;
    let _restarted = Server::start_at("b", address);
    assert_eq!(visits(&rig, 1, "").await, "b");
    until(&rig, "/health", "/servers/0/state", json!("up")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn checks_breakers_and_weights_take_servers_out_and_back() {
    let (rig, [a, b]) = (rig().await, ["a", "b"].map(Server::start));
    let check = json!({ "path": "/healthz", "interval_seconds": 1 });
    set(&rig, json!({ "servers": [{ "url": a.url }, { "url": b.url }], "health_check": check }))
        .await;
    a.status.store(500, Relaxed);
    until(&rig, "/health", "/servers/0/state", json!("down")).await;
    assert_eq!(visits(&rig, 4, "").await, "bbbb");
    set(&rig, json!({ "servers": [{ "url": a.url }], "health_check": check })).await;
    assert_eq!(visit(&rig, "GET /", "").await.code(), "upstream_unavailable");

    let servers = json!([{ "url": a.url }, { "url": b.url, "weight": 0 }]);
    set(&rig, json!({ "servers": servers, "breaker": { "failures": 2, "open_seconds": 2 } })).await;
    a.status.store(503, Relaxed);
    assert_eq!(visits(&rig, 2, "").await, "aa");
    assert_eq!(visit(&rig, "POST /", "").await.field("server"), "a");
    let breaker = json!({ "failures": 2, "open_seconds": 2 });
    set(&rig, json!({ "servers": [{ "url": a.url }, { "url": b.url }], "breaker": breaker })).await;
    assert_eq!(visits(&rig, 4, "").await, "bbbb");
    a.status.store(200, Relaxed);
    until(&rig, "/health", "/servers/0/state", json!("half_open")).await;
    assert_eq!(visits(&rig, 4, "").await.matches('a').count(), 2);

    set(&rig, json!({ "servers": [{ "url": a.url }, { "url": b.url }], "balancing": { "hash": { "header": "x-cart" } } })).await;
    assert!(["aaaaaa", "bbbbbb"].contains(&&*visits(&rig, 6, "X-Cart: 7\r\n").await));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_release_is_switched_mirrored_and_rolled_back_when_its_canary_fails() {
    let (rig, [blue, green]) = (rig().await, ["b", "g"].map(Server::start));
    let servers =
        json!([{ "url": blue.url, "version": "blue" }, { "url": green.url, "version": "green" }]);
    set(&rig, json!({ "servers": servers, "release": { "version": "blue", "mirror": { "version": "green" } } })).await;
    let posted = rig.exchange("POST / HTTP/1.1\r\nHost: shop.example\r\nConnection: close\r\nContent-Length: 2\r\n\r\nhi").await;
    let posted = TestResponse::parse(&posted).unwrap();
    assert_eq!((&*posted.field("server"), &*posted.field("body")), ("b", "hi"));
    wait_until("the copy arrives", || green.requests.load(Relaxed) == 1);
    let release = async |body: Value| {
        assert_eq!(operate(&rig, "PUT", "/release", &body).await.status, 200);
        settle(&rig).await;
    };
    release(json!({ "version": "green" })).await;
    assert_eq!(visits(&rig, 3, "").await, "ggg");

    let header = json!({ "name": "x-canary", "value": "1" });
    release(json!({ "version": "blue", "canary": { "version": "green", "percent": 10, "header": header, "slow_ms": 60_000 } })).await;
    assert_eq!(visits(&rig, 100, "").await.matches('g').count(), 10);
    green.status.store(500, Relaxed);
    assert_eq!(visits(&rig, 90, "X-Canary: 1\r\n").await, "g".repeat(90));
    until(&rig, "", "/aborted", json!("errors")).await;
    settle(&rig).await;
    assert_eq!(visits(&rig, 3, "X-Canary: 1\r\n").await, "bbb");
}

//! Operators manage stores; a key opens those of its scopes, and nothing once it is revoked.
//!
//! Covers: `redis-port`, `stores`.

use rig::ask;
use rig::stores::{CLOSED, Site};
use serde_json::{Value, json};

use super::keys::{Key, outcome};

#[tokio::test]
async fn operators_create_list_change_and_delete_stores() {
    let site = Site::start().await;
    let cases = [
        ("POST /v2/stores", json!({ "store": "b", "layout": "sharded" }), 201),
        ("POST /v2/stores", json!({ "store": "a", "durability": "volatile" }), 201),
        ("POST /v2/stores", json!({ "store": "a" }), 409),
        ("POST /v2/stores", json!({ "store": "A b" }), 422),
        ("POST /v2/stores", json!({ "store": "c", "eviction": "lfu" }), 422),
        ("PUT /v2/stores/a", json!({ "memory_bytes_max": 5 }), 422),
        ("PUT /v2/stores/b", json!({ "eviction": "lfu" }), 422),
        ("PUT /v2/stores/a", json!({ "eviction": "lfu" }), 200),
        ("DELETE /v2/stores/c", Value::Null, 404),
    ];
    for (line, body, expected) in cases {
        assert_eq!(site.operate(line, &body).await.status, expected, "{line} {body}");
    }
    let page = site.operate("GET /v2/stores?limit=1", &Value::Null).await.json();
    assert_eq!((&page["items"][0]["eviction"], &page["next"]), (&json!("lfu"), &json!("b")));

    let token = site.rig.register("ann").await.token;
    assert_eq!(site.rig.send(ask("GET /v2/stores").token(&token)).await.status, 404);
    let key = site.rig.send(ask("GET /v2/stores/a/keys/k").token(&token)).await;
    assert_eq!(key.code(), "store_access_denied");
}

#[tokio::test]
async fn a_key_opens_its_store_alone() {
    let site = Site::start().await;
    let (one, other) = (site.create("a", json!({})).await, site.create("b", json!({})).await);
    let forged = format!("{one}0");
    let cases = [
        ("GET k", "-NOAUTH"),
        ("HELLO 3", "-NOAUTH"),
        (&format!("AUTH {forged}"), "-WRONGPASS"),
        (&format!("AUTH b {one}"), "-WRONGPASS"),
        (&format!("AUTH a {one}"), "OK"),
        ("SET k 1", "OK"),
        (&format!("AUTH {other}"), "OK"),
        ("GET k", "nil"),
        ("RESET", "RESET"),
        ("GET k", "-NOAUTH"),
    ];
    site.stranger().await.check(&cases).await;
    for (secret, status) in [(&other, 403), (&forged, 401)] {
        let asked = ask("GET /v2/stores/a/keys/k").header(format!("X-Api-Key: {secret}"));
        assert_eq!(site.rig.send(asked).await.status, status);
    }

    for (store, secret) in [("a", &one), ("b", &other)] {
        let put = ask(&format!("PUT /v2/stores/{store}/keys/i")).json(r#"{"value": "1"}"#);
        let put = put.header(format!("X-Api-Key: {secret}")).header("Idempotency-Key: first");
        assert_eq!(site.rig.send(put).await.status, 200, "each has its own idempotency keys");
    }

    let reader = site.key("a", true).await.1;
    let cases = [
        ("GET k", "1"),
        ("SET k 2", "-NOPERM"),
        ("PUBLISH c m", "-NOPERM"),
        ("SCRIPT FLUSH", "-NOPERM"),
        ("EVAL \"return 1\" 0", "1"),
        ("SCRIPT LOAD \"return 1\"", "-NOPERM"),
        ("EVAL \"return redis.call('del', 'k')\" 0", "-NOPERM"),
        ("EVAL \"return redis.call('get', 'k')\" 0", "1"),
    ];
    site.client(&reader).await.check(&cases).await;
    let delete = ask("DELETE /v2/stores/a/keys/k").header(format!("X-Api-Key: {reader}"));
    assert_eq!(site.rig.send(delete).await.code(), "scope_missing");
}

#[tokio::test]
async fn connections_end_with_their_key_and_with_their_store() {
    let (site, mut staying) = Site::with(json!({})).await;
    let (id, secret) = site.key("a", false).await;
    let (mut subscriber, mut blocked) = (site.client(&secret).await, site.client(&secret).await);
    subscriber.check(&[("SUBSCRIBE c", "[subscribe, c, 1]")]).await;
    blocked.send("BLPOP q 0\r\n").await;
    staying.await_blocked(1).await;

    site.operate(&format!("DELETE /v2/operator/keys/{id}"), &Value::Null).await;
    assert_eq!([subscriber.read().await, blocked.read().await], [CLOSED; 2]);
    site.stranger().await.check(&[(&format!("AUTH {secret}"), "-WRONGPASS")]).await;
    staying.check(&[("PUBLISH c m", "0"), ("RPUSH q job", "1"), ("LLEN q", "1")]).await;

    site.operate("DELETE /v2/stores/a", &Value::Null).await;
    assert_eq!(staying.read().await, CLOSED);
    site.client(&site.create("a", json!({})).await).await.check(&[("DBSIZE", "0")]).await;
}

#[tokio::test]
async fn a_key_opens_its_stores_until_it_is_revoked() {
    let (site, mut own) = Site::with(json!({})).await;
    let (rig, _, _) =
        (&site.rig, site.create("b", json!({})).await, site.create("c", json!({})).await);
    let (one, key) =
        (Key::new(rig, &["stores:a"]).await, Key::new(rig, &["stores:a", "stores:b:read"]).await);
    site.client(&one.secret).await.check(&[("SET k 1", "OK")]).await;
    let (mut client, auth) =
        (site.stranger().await, |store| format!("AUTH {store} {}", key.secret));
    client.check(&[(&auth("c"), "-WRONGPASS"), (&auth("default"), "-WRONGPASS")]).await;
    client
        .check(&[(&auth("b"), "OK"), ("SET k 2", "-NOPERM"), (&auth("a"), "OK"), ("GET k", "1")])
        .await;
    let http =
        async |line: &str| rig.send(ask(line).header(format!("X-Api-Key: {}", key.secret))).await;
    for (line, expected) in [
        ("DELETE /v2/stores/a/keys/k", "ok"),
        ("GET /v2/stores/b/keys", "ok"),
        ("DELETE /v2/stores/b/keys/k", "scope_missing"),
        ("GET /v2/stores/c/keys", "scope_missing"),
    ] {
        assert_eq!(outcome(&http(line).await), expected, "{line}");
    }
    assert_eq!(
        outcome(&rig.send(ask("DELETE /v2/stores/a").token(&key.secret)).await),
        "scope_missing"
    );

    let watch = "GET /v2/stores/a/watch?key=k";
    let watch = format!("{watch}&tag={}", http(watch).await.field("tag"));
    let (watched, ()) = tokio::join!(http(&watch), async {
        client.send("BLPOP q 0\r\n").await;
        own.await_blocked(1).await;
        key.revoke(rig).await;
    });
    assert_eq!([outcome(&watched), client.read().await], ["token_invalid", CLOSED]);
}

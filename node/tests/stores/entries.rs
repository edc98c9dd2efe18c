//! Keys over HTTP: conditions, lists, watches, transactions over several shards, and leases.

use futures::future::join_all;
use rig::stores::Site;
use rig::{TestResponse, ask};
use serde_json::{Value, json};

/// Sends a request below the store, with an access key.
async fn send(site: &Site, secret: &str, line: &str, body: Value) -> TestResponse {
    let asked =
        ask(&line.replacen(' ', " /v2/stores/a/", 1)).header(format!("X-Api-Key: {secret}"));
    site.rig.send(if body.is_null() { asked } else { asked.json(body.to_string()) }).await
}

async fn sharded() -> (Site, String) {
    let site = Site::start().await;
    let secret = site.create("a", json!({ "layout": "sharded" })).await;
    (site, secret)
}

#[tokio::test]
async fn keys_are_those_of_the_redis_port_and_have_conditions() {
    let (site, secret) = sharded().await;
    let send = async |line: &str, body| send(&site, &secret, line, body).await;
    let put =
        send("PUT keys/a%2Fb", json!({ "value": "é", "if_version": 0, "ttl_ms": 600_000 })).await;
    let version = put.json()["version"].as_u64().unwrap();
    let mut client = site.client(&secret).await;
    client
        .check(&[
            ("GET a/b", "é"),
            ("PERSIST a/b", "1"),
            ("SET raw \"\\xff\"", "OK"),
            ("SADD set 1", "1"),
        ])
        .await;

    let cases = [
        (
            "PUT keys/a%2Fb",
            json!({ "value": "2", "if_version": version }),
            "store_condition_failed",
        ),
        ("DELETE keys/a%2Fb?if_version=1", Value::Null, "store_condition_failed"),
        ("PUT keys/k", json!({}), "store_value"),
        ("PUT keys/k", json!({ "value_base64": "?" }), "store_value_base64"),
        ("PUT keys/k", json!({ "value": "", "ttl_ms": 0 }), "store_ttl"),
        ("PUT keys/k", json!({ "value": "a".repeat(48_000) }), "store_change_size"),
        ("GET keys/k", Value::Null, "store_key_unknown"),
        ("GET keys/set", Value::Null, "store_key_type"),
        ("GET watch?key=a&prefix=a", Value::Null, "store_watch"),
    ];
    for (line, body, expected) in cases {
        assert_eq!(send(line, body).await.code(), expected, "{line}");
    }
    assert_eq!(send("GET keys/raw", Value::Null).await.field("value_base64"), "/w==");
    let entry = send("GET keys/a%2Fb", Value::Null).await.json();
    assert_eq!((&entry["value"], &entry["expires_at"]), (&json!("é"), &Value::Null));
    assert_eq!(
        send(&format!("DELETE keys/a%2Fb?if_version={}", entry["version"]), Value::Null)
            .await
            .status,
        204
    );
    client.check(&[("EXISTS a/b", "0")]).await;
    // One of each is from the Redis port.
    site.await_usage("hits", |it| it == 4).await;
    site.await_usage("misses", |it| it == 2).await;
}

#[tokio::test]
async fn a_prefix_is_listed_in_order_and_watched() {
    let (site, secret) = sharded().await;
    let get = async |line: &str| send(&site, &secret, &format!("GET {line}"), Value::Null).await;
    let mut client = site.client(&secret).await;
    let expected: Vec<_> = (100..125).map(|it| format!("p:{it}&+%")).collect();
    client
        .pipeline(
            expected.iter().map(String::as_str).chain(["p", "q"]).map(|it| format!("SET {it} 1")),
        )
        .await;
    let (mut listed, mut cursor) = (Vec::new(), Some(String::new()));
    while let Some(from) = cursor.filter(|_| listed.len() < 100) {
        let page = get(&format!("keys?prefix=p:&limit=7{from}")).await.json();
        listed.extend(page["items"].as_array().unwrap().iter().map(|it| it["key"].clone()));
        cursor = page["next"].as_str().map(|it| format!("&cursor={it}"));
    }
    assert_eq!(listed, expected);

    for (watched, change) in [("prefix=p:", "DEL p:110&+%"), ("key=p", "PEXPIRE p 1")] {
        let tag = get(&format!("watch?{watched}")).await.field("tag");
        client.check(&[("INCRBY q 0", "1")]).await;
        assert_eq!(
            get(&format!("watch?{watched}&tag={tag}&wait_ms=1")).await.json()["has_changed"],
            false
        );
        let line = format!("watch?{watched}&tag={tag}");
        let (changed, _) = tokio::join!(get(&line), client.line(change));
        assert_eq!(changed.json()["has_changed"], true, "{watched}");
    }
}

#[tokio::test]
async fn of_transactions_on_the_same_versions_one_at_most_commits_and_whole() {
    let (site, secret) = sharded().await;
    let keys = ["a", "b", "c", "d"];
    let transact = async |value: usize| {
        let conditions = keys.map(|key| json!({ "key": key, "version": 0 }));
        let writes = keys.map(|key| json!({ "key": key, "value": value.to_string() }));
        send(
            &site,
            &secret,
            "POST transactions",
            json!({ "conditions": conditions, "writes": writes }),
        )
        .await
    };
    let mut answers = join_all((0..4).map(transact)).await;
    answers.push(transact(4).await);
    assert!(answers.iter().all(|it| [200, 409, 412].contains(&it.status)), "{answers:?}");
    let committed: Vec<_> = (0..5).filter(|it| answers[*it].status == 200).collect();
    assert_eq!(committed.len(), 1, "{answers:?}");
    let values = site.client(&secret).await.pipeline(keys.map(|it| format!("GET {it}"))).await;
    assert_eq!(values, vec![committed[0].to_string(); 4]);
}

#[tokio::test]
async fn a_lease_has_one_holder_and_its_token_fences_writes() {
    let (site, secret) = sharded().await;
    let send = async |line: &str, body| send(&site, &secret, line, body).await;
    let acquire = async |holder: &str| {
        send("POST leases/leader", json!({ "holder": holder, "ttl_ms": 600_000 })).await
    };
    let write = async |token: u64| {
        let conditions = [json!({ "key": "leader", "version": token })];
        send(
            "POST transactions",
            json!({ "conditions": conditions, "writes": [{ "key": "a", "value": "1" }] }),
        )
        .await
        .status
    };
    let first = acquire("ann").await.json()["token"].as_u64().unwrap();
    assert_eq!(
        (acquire("ben").await.code().as_str(), write(first).await),
        ("store_lease_held", 200)
    );
    assert_eq!(send("GET keys/leader", Value::Null).await.field("value"), "ann");

    let renewed = send("PUT leases/leader", json!({ "token": first, "ttl_ms": 1 })).await;
    assert_eq!(renewed.json()["token"], first);
    site.await_usage("expired_keys", |it| it == 1).await;
    let second = acquire("ben").await.json()["token"].as_u64().unwrap();
    assert!(second > first && write(first).await == 412);
    let release = async |token| {
        send(&format!("DELETE leases/leader?token={token}"), Value::Null).await.status
    };
    assert_eq!(
        [release(first).await, release(second).await, acquire("ann").await.status],
        [409, 204, 200]
    );
}

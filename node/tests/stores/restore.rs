//! A store is restored from a backup, beside the original, which keeps serving.

use std::cell::Cell;

use futures::future::{join, join_all};
use rig::ask;
use rig::stores::Site;
use serde_json::{Value, json};
use testkit::{folder, matching, until};

/// Reads of every type, by name and by scan.
const READS: [&str; 14] = [
    "DBSIZE",
    "GET key:777",
    "GET long",
    "PEXPIRETIME later",
    "HGETALL hash",
    "HGET hash b",
    "HPEXPIRETIME hash FIELDS 1 a",
    "BITPOS bits 1",
    "SISMEMBER set b",
    "ZSCORE ranks b",
    "ZRANGE ranks 0 -1",
    "LRANGE list 0 -1",
    "XPENDING stream group",
    "EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0",
];

/// Starts a backup or a restore, and returns its view when it has ended.
async fn complete(site: &Site, path: &str, order: &Value) -> Value {
    let begun = site.operate(&format!("POST /v2/operator/{path}"), order).await;
    assert_eq!(begun.status, 200, "{begun:?}");
    until("it ends", async || {
        let view = site.operate(&format!("GET /v2/operator/{path}"), &Value::Null).await;
        matching(view.json(), |it| it["running"] != true && it["progress"].is_null())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_comes_back_with_all_types_of_keys() {
    let ((site, mut old), target) = (Site::with(json!({})).await, folder("store-restore"));
    site.create("cache", json!({ "durability": "volatile" })).await;
    old.pipeline((0..2_000).map(|it| format!("SET key:{it} {it}"))).await;
    old.call(&["SET", "long", &"0123456789".repeat(20_000)]).await;
    let writes = "SET later 1 EX 9000; HSET hash a 1 b 2; SADD set a b; ZADD ranks 2 a 1 b; RPUSH list a b; \
        XADD stream 1-1 a b; XGROUP CREATE stream group 0; XREADGROUP GROUP group ann STREAMS stream >; \
        SCRIPT LOAD 'return 1'; SETBIT bits 900000 1; HEXPIRE hash 9000 FIELDS 1 a";
    old.pipeline(writes.split("; ").map(str::to_owned)).await;
    let before = old.pipeline(READS.map(str::to_owned)).await;
    assert!(!before.iter().any(|it| it.starts_with('-') || it == "nil"), "{:?}", &before[3..]);
    complete(&site, "backups", &json!({ "target": target })).await;
    old.check(&[("FLUSHALL", "OK")]).await;

    let cases = [
        ("a", "a", json!("store_exists")),
        ("cache", "b", json!("restore_source_unknown")),
        ("other", "b", json!("restore_source_unknown")),
        ("a", "b", Value::Null),
    ];
    for (store, name, code) in cases {
        let order = json!({ "target": target, "store": store, "name": name });
        let view = complete(&site, "restores", &order).await;
        assert_eq!(view["failure"]["code"], code, "{view}");
    }
    let mut new = site.client(&site.key("b", false).await.1).await;
    assert_eq!(new.pipeline(READS.map(str::to_owned)).await, before);
    new.pipeline((1..2_000).map(|it| format!("DEL key:{it}"))).await;
    new.check(&[("SCAN 0 MATCH key:* COUNT 100", "[0, [key:0]]"), ("SADD set a", "0")]).await;
    old.check(&[("DBSIZE", "0")]).await;

    for order in [
        json!({ "target": target, "store": "a", "name": "No" }),
        json!({ "target": "relative", "store": "a", "name": "c" }),
        json!({ "target": target, "bucket": "photos", "name": "c" }),
        json!({ "target": target, "bucket": ".media", "account": "ann", "name": "c" }),
    ] {
        assert_eq!(
            site.operate("POST /v2/operator/restores", &order).await.code(),
            "invalid_input"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn transactions_that_a_backup_cuts_through_are_whole_or_absent() {
    const WRITERS: usize = 8;
    let (site, target) = (Site::start().await, folder("store-restore-sharded"));
    let secret = site.create("a", json!({ "layout": "sharded" })).await;
    let keys = |writer: usize| ["a", "b", "c", "d"].map(|it| format!("{it}{writer}"));
    let write = async |store: &str, secret: &str, writer: usize, round: usize| {
        let writes = keys(writer).map(|key| json!({ "key": key, "value": round.to_string() }));
        let asked = ask(&format!("POST /v2/stores/{store}/transactions"))
            .header(format!("X-Api-Key: {secret}"));
        let answer = site.rig.send(asked.json(json!({ "writes": writes }).to_string())).await;
        assert_eq!(answer.status, 200, "{answer:?}");
    };
    join_all((0..WRITERS).map(|it| write("a", &secret, it, 0))).await;
    let is_over = Cell::new(false);
    let keep_writing = async |writer| {
        for round in (1..10_000).take_while(|_| !is_over.get()) {
            write("a", &secret, writer, round).await;
        }
    };
    let back_up = async {
        complete(&site, "backups", &json!({ "target": target })).await;
        is_over.set(true);
    };
    join(join_all((0..WRITERS).map(&keep_writing)), back_up).await;

    let order = json!({ "target": target, "store": "a", "name": "b" });
    assert_eq!(complete(&site, "restores", &order).await["failure"], Value::Null);
    let secret = site.key("b", false).await.1;
    for writer in 0..WRITERS {
        let reads = keys(writer).map(|key| {
            site.rig.send(
                ask(&format!("GET /v2/stores/b/keys/{key}")).header(format!("X-Api-Key: {secret}")),
            )
        });
        let values: Vec<_> = join_all(reads).await.iter().map(|it| it.field("value")).collect();
        assert!(values.iter().all(|it| *it == values[0]), "{values:?}");
        write("b", &secret, writer, 0).await;
    }
}

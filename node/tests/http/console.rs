//! The channel that the console follows, its pages, and the routes of its forms.
//!
//! Covers: `operator`.

use std::time::Duration;

use cluster::slots::META;
use rig::{Rig, ask, quick, rig};
use serde_json::{Value, json};
use testkit::{browse, folder, until};
use tokio::time::Instant;

use crate::socket::Socket;

const CHANNEL: &str = "cluster:status";

/// Readings of the number of tasks, of which the minimum counts: some tasks are short-lived.
const SAMPLES: usize = 20;

/// Most publications that one subscriber may have got before another one.
const BACKLOG_MAX: usize = 60;

async fn follow(socket: &mut Socket) {
    socket.say(&json!({ "id": 2, "subscribe": { "channel": CHANNEL } })).await;
    let reply = socket.hear().await;
    let expected = json!({ "recoverable": false, "positioned": false });
    assert_eq!((&reply["id"], &reply["subscribe"]), (&json!(2), &expected), "{reply}");
}

/// The next publication.
async fn published(socket: &mut Socket) -> Value {
    let push = socket.hear().await;
    assert_eq!(push["push"]["channel"], CHANNEL, "{push}");
    let publication = push["push"]["pub"].as_object().expect("a publication");
    assert!(publication.keys().eq(["data"]), "it has no position");
    publication["data"].clone()
}

/// The number of long-lived tasks of a node, once it is stable: a node that has just started spawns some by itself.
async fn tasks(rig: &Rig) -> usize {
    let mut counts = Vec::new();
    until("the number of tasks settles", async || {
        counts.push(rig.client.node().tasks());
        let mut minima = counts.rchunks_exact(SAMPLES).filter_map(|it| it.iter().min().copied());
        let (last, before) = (minima.next()?, minima.next()?);
        (last == before).then_some(last)
    })
    .await
}

#[tokio::test]
async fn operators_see_every_node_and_shard() {
    let rig = rig().await;
    let mut socket = Socket::connected(&rig, &rig.operator).await;
    let began = Instant::now();
    follow(&mut socket).await;
    let first = published(&mut socket).await;
    let sentence = "1 of 1 node, all 4 shards led, largest lag 0, only 1 copy of the data";
    assert_eq!(first["health"], json!({ "level": "degraded", "sentence": sentence }), "{first}");
    let [node] = &**first["nodes"].as_array().expect("a list") else { panic!("{first}") };
    assert_eq!(
        (&node["name"], &node["is_there"], &node["leads"]),
        (&json!("n1"), &json!(true), &json!(5))
    );
    assert_eq!((&node["requests"], &node["sockets"]), (&Value::Null, &json!(1)), "{node}");
    let shards = first["shards"].as_array().expect("a list");
    let numbers = shards.iter().filter_map(|it| it["shard"].as_u64());
    assert!(numbers.eq([0, 1, 2, 3, META.0.into()]), "{first}");
    for shard in shards {
        assert_eq!(
            (&shard["leader"], &shard["is_serving"]),
            (&node["node"], &json!(true)),
            "{shard}"
        );
        assert_eq!((&shard["copies"][0]["lag"], &shard["copies"][1]), (&json!(0), &Value::Null));
    }
    rig.register("alice").await;
    let (mut count, mut commits) = (1, 0.0);
    loop {
        let next = published(&mut socket).await;
        count += 1;
        // A request is counted after its commits, and so may be in a later sample.
        let of_shards = next["shards"].as_array().expect("a list").iter();
        commits += of_shards.filter_map(|it| it["commits"].as_f64()).sum::<f64>();
        if next["nodes"][0]["requests"].as_f64() > Some(0.0) {
            assert!(commits > 0.0, "{next}");
            assert_eq!(next["nodes"][0]["errors"], 0.0, "{next}");
            break;
        }
    }
    assert!(began.elapsed() > Duration::from_millis(500) * (count - 1), "{count} publications");
}

#[tokio::test]
async fn only_operators_may_subscribe_to_the_console() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    let (subscribe, history) =
        (json!({ "channel": CHANNEL }), json!({ "channel": CHANNEL, "limit": 1 }));
    for (token, codes) in [(&*alice.token, [103, 103]), ("", [103, 103])] {
        let mut socket = Socket::connected(&rig, token).await;
        for (command, code) in
            [("subscribe", &subscribe), ("history", &history)].into_iter().zip(codes)
        {
            let (name, wanted) = command;
            socket.say(&json!({ "id": 2, name: wanted })).await;
            let reply = socket.hear().await;
            assert_eq!(reply["error"]["code"], code, "{name}: {reply}");
        }
    }
    let mut operator = Socket::connected(&rig, &rig.operator).await;
    operator.say(&json!({ "id": 2, "history": history })).await;
    assert_eq!(operator.hear().await["error"]["code"], 108, "it has no past");
}

#[tokio::test]
async fn one_task_finds_it_out_for_all_and_ends_with_the_last() {
    let rig = rig().await;
    let mut first = Socket::connected(&rig, &rig.operator).await;
    let mut second = Socket::connected(&rig, &rig.operator).await;
    follow(&mut first).await;
    let with_one = tasks(&rig).await;
    follow(&mut second).await;
    let expected = published(&mut second).await;
    let mut others = Vec::new();
    while others.last() != Some(&expected) {
        assert!(others.len() < BACKLOG_MAX, "{expected} in {others:?}");
        others.push(published(&mut first).await);
    }
    assert_eq!(tasks(&rig).await, with_one);
    drop(second);
    published(&mut first).await;
    first.say(&json!({ "id": 3, "unsubscribe": { "channel": CHANNEL } })).await;
    while first.hear().await["id"] != 3 {}
    // The socket that was closed was a task as well.
    until("the tasks end", async || rig.client.node().tasks() <= with_one - 2).await;
    assert_eq!(tasks(&rig).await, with_one - 2);
    // The next frame has to be the reply, so nothing was published meanwhile.
    follow(&mut first).await;
    published(&mut first).await;
}

#[tokio::test]
async fn the_console_shows_notices_and_manages_keys() {
    let rig = rig().await;
    let key = r#"{"name":"workers","scopes":["stores:jobs:read"]}"#;
    assert_eq!(
        rig.send(ask("POST /v2/operator/keys").token(&rig.operator).json(key)).await.status,
        200
    );
    let pause = ask("PUT /v2/operator/pause").token(&rig.operator).json(r#"{"is_paused":true}"#);
    assert_eq!(rig.send(pause).await.json()["is_paused"], true);
    let Some(found) = browse("keys.mjs", &[&rig.url(), &rig.operator]).await else { return };
    let expected = json!({
        "errors": [],
        "tooWide": [0, 0, 0],
        "backup": "No backup",
        "scopes": "audit",
        "name": "auditor",
        "operation": "CreateKey",
        "refusal": "That is no key or operator token of this cluster, or it was revoked.",
        "showsSecret": false,
    });
    assert_eq!(found, expected);
}

#[tokio::test]
async fn forms_do_the_tasks_of_an_operator() {
    let rig = Rig::start(&quick().with("webhooks", "allowed_networks", "127.0.0.0/8")).await;
    let target = folder("console-backup").display().to_string();
    let Some(found) = browse("manage.mjs", &[&rig.url(), &rig.operator, &target]).await else {
        return;
    };
    assert_eq!(found, json!({ "errors": [] }));
}

#[tokio::test]
async fn an_operator_manages_the_buckets_of_an_account() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let operate = |method: &str, path: &str| {
        ask(&format!("{method} /v2/operator/accounts/{path}")).token(&rig.operator)
    };
    assert_eq!(rig.send(operate("PUT", "nobody/buckets/photos")).await.status, 404);
    assert_eq!(rig.send(operate("PUT", "ann/buckets/photos")).await.status, 204);
    let own = rig.send(ask("GET /v2/me/buckets").token(&ann.token)).await.json();
    assert_eq!(own["items"][0]["name"], "photos");
    assert_eq!(rig.send(operate("GET", "ann/buckets")).await.json(), own);
    assert_eq!(rig.send(operate("DELETE", "ann/buckets/photos")).await.status, 204);
    assert_eq!(rig.send(operate("GET", "ann/buckets")).await.json()["items"], json!([]));
}

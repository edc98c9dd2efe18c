//! Channels in namespaces and the server API: permissions, recovery, limits and bad input.
//!
//! Covers: `centrifugo`, `realtime`.

use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::Message;

use crate::rig::{Answer, Rig, ask, folder, quick, rig};
use crate::socket::Socket;

const KEY: &str = "the key of the server API";

const NAMESPACES: [&str; 4] = [
    "name = 'room'\nhistory_size = 50\nhistory_ttl = '1h'\nforce_recovery = true\npresence = true
     allow_accounts = true\nallow_user_limited_channels = true\nallow_subscribe_for_client = true
     allow_publish_for_subscriber = true\nallow_history_for_subscriber = true",
    "name = 'staff'\nallow_subscribe_for_client = true",
    "name = 'feed'\nallow_subscribe_for_client = true\nallow_subscribe_for_anonymous = true",
    "name = ''",
];

async fn start(name: &str) -> Rig {
    let file = folder(name).join("api.key");
    std::fs::write(&file, format!("{KEY}\n")).expect("it is ours");
    let config = quick().with("realtime", "api_key_file", file.display().to_string());
    Rig::start(&NAMESPACES.iter().fold(config, |it, table| it.with_table("namespaces", table)))
        .await
}

async fn post(rig: &Rig, method: &str, body: &str) -> Answer {
    rig.send(ask(&format!("POST /api/{method}")).header(format!("X-API-Key: {KEY}")).json(body))
        .await
}

async fn call(rig: &Rig, method: &str, fields: Value) -> Value {
    let answer = post(rig, method, &fields.to_string()).await;
    assert_eq!(answer.status, 200, "{answer:?}");
    answer.json()
}

async fn command(socket: &mut Socket, name: &str, fields: Value) -> Value {
    socket.say(&json!({ "id": 2, name: fields })).await;
    socket.hear().await
}

/// Whether a client that has seen `room:1` up to an offset is recovered, and with how many publications.
async fn recover(rig: &Rig, offset: u64) -> (bool, usize) {
    let mut socket = Socket::connected(rig, &rig.operator).await;
    let fields = json!({ "channel": "room:1", "recover": true, "offset": offset });
    let reply = &command(&mut socket, "subscribe", fields).await["subscribe"];
    (reply["recovered"] == true, reply["publications"].as_array().expect("it is subscribed").len())
}

#[tokio::test]
async fn the_server_api_is_closed_without_its_key() {
    let info = |header: &str| ask("POST /api/info").header(header).json("{}");
    assert_eq!(rig().await.send(info("X-API-Key: ")).await.status, 404);
    let rig = start("api-closed").await;
    for header in ["X-Other: 1", "X-API-Key: ", "X-API-Key: the key"] {
        assert_eq!(rig.send(info(header)).await.code(), "token_invalid", "{header}");
    }
    assert_eq!(rig.send(info(&format!("Authorization: apikey {KEY}"))).await.status, 200);
    let order = json!({ "session": "orders", "data": "{}" }).to_string();
    assert_eq!(rig.send(ask("POST /emulation").json(order)).await.status, 404);
}

#[tokio::test]
async fn bad_requests_publish_nothing() {
    let rig = start("api-bad").await;
    let feed = format!("feed:{}", rig.register("ann").await.id);
    let cases = [
        ("publish", json!({ "channel": "other:1", "data": 1 }), 102),
        ("publish", json!({ "channel": feed, "data": 1 }), 102),
        ("publish", json!({ "channel": "x".repeat(254), "data": 1 }), 102),
        ("publish", json!({ "channel": "room:\0", "data": 1 }), 102),
        ("publish", json!({ "channel": "room:1", "data": "x".repeat(60_000) }), 106),
        ("publish", json!({ "channel": "room:1" }), 107),
        ("publish", json!({ "channel": "room:1", "b64data": "/w==" }), 107),
        ("publish", json!({ "channel": "room:1", "data": 1, "tags": { "a": 1 } }), 107),
        ("publish", json!({ "channel": "room:1", "data": 1, "skip_history": true }), 108),
        ("publish", json!({ "data": 1 }), 107),
        ("broadcast", json!({ "channels": [], "data": 1 }), 107),
        ("history", json!({ "channel": "staff:1" }), 108),
        ("history", json!({ "channel": "room:1", "since": { "epoch": "other" } }), 112),
        ("presence", json!({ "channel": "staff:1" }), 108),
        ("disconnect", json!({}), 107),
        ("disconnect", json!({ "user": "1", "disconnect": { "code": 1005 } }), 107),
        ("nothing", json!({}), 104),
    ];
    for (number, (method, fields, code)) in cases.into_iter().enumerate() {
        assert_eq!(call(&rig, method, fields).await["error"]["code"], code, "case {number}");
    }
    assert_eq!(post(&rig, "publish", "{").await.code(), "malformed_json");
    assert_eq!(post(&rig, "batch", "{}").await.code(), "malformed_json");
    assert_eq!(call(&rig, "history", json!({ "channel": "room:1" })).await["result"]["offset"], 0);
    let longest = json!({ "channel": "x".repeat(253), "data": "x".repeat(59_998) });
    assert_eq!(call(&rig, "publish", longest).await, json!({ "result": {} }));
}

#[tokio::test]
async fn clients_may_do_what_the_namespace_allows() {
    let rig = start("namespace-allows").await;
    let (ann, ben) = (rig.register("ann").await, rig.register("ben").await);
    let mut socket = Socket::connected(&rig, &ann.token).await;
    let cases = [
        ("publish", "room:1", Some(103)),
        ("history", "room:1", Some(103)),
        ("subscribe", "room:1", None),
        ("history", "room:1", None),
        ("publish", "room:1", Some(107)),
        ("presence", "room:1", Some(103)),
        ("sub_refresh", "room:1", Some(103)),
        ("subscribe", "$room:1", Some(103)),
        ("subscribe", "staff:1", Some(103)),
        ("subscribe", "other:1", Some(102)),
        ("subscribe", &format!("room:#{}", ben.id), Some(103)),
        ("subscribe", &format!("room:#{},{}", ben.id, ann.id), None),
        // A namespace opens no channel of a service.
        ("subscribe", &format!("feed:{}", ben.id), Some(103)),
        ("subscribe", "feed:天気", None),
    ];
    for (name, channel, code) in cases {
        let reply = command(&mut socket, name, json!({ "channel": channel })).await;
        assert_eq!(reply["error"]["code"].as_u64(), code, "{name} {channel}");
    }
    call(&rig, "disconnect", json!({ "user": ann.id })).await;
    assert_eq!(socket.ended().await, Some(3503));
}

#[tokio::test]
async fn publications_keep_their_order_and_are_recovered_as_far_as_the_history_goes() {
    let rig = start("namespace-order").await;
    let mut socket = Socket::connected(&rig, &rig.operator).await;
    command(&mut socket, "subscribe", json!({ "channel": "room:1" })).await;
    let publish =
        |it| json!({ "id": it, "publish": { "channel": "room:1", "data": it } }).to_string();
    socket.send(Message::text((1..=52).map(publish).collect::<Vec<_>>().join("\n"))).await;
    let mut got = Vec::new();
    while got.len() < 52 {
        got.extend(socket.hear().await["push"]["pub"]["data"].as_u64());
    }
    assert!(got.iter().copied().eq(1..=52), "{got:?}");
    assert_eq!([recover(&rig, 1).await, recover(&rig, 2).await], [(false, 0), (true, 50)]);
    call(&rig, "history_remove", json!({ "channel": "room:1" })).await;
    assert_eq!([recover(&rig, 51).await, recover(&rig, 52).await], [(false, 0), (true, 0)]);
}

#[tokio::test]
async fn data_stay_as_written_and_replies_are_bounded() {
    let rig = start("namespace-data").await;
    let data = "{\"z\":123456789012345678901234567890,\r\n\"a\":1.10}";
    post(&rig, "publish", &format!(r#"{{"channel":"room:1","data":{data}}}"#)).await;
    let all = r#"{"channel":"room:1","limit":-1}"#;
    let history = post(&rig, "history", all).await;
    assert!(history.text().contains(&data.replace("\r\n", "")), "{history:?}");
    call(&rig, "broadcast", json!({ "channels": vec!["room:1"; 40], "data": "x".repeat(59_000) }))
        .await;
    assert_eq!(post(&rig, "history", all).await.json()["error"]["code"], 106);
    assert_eq!([recover(&rig, 0).await, recover(&rig, 39).await], [(false, 0), (true, 2)]);
}

#[tokio::test]
async fn presence_lists_more_subscribers_than_fit_an_update_or_a_page() {
    let rig = start("namespace-presence").await;
    let (room, mut sockets) = (json!({ "channel": "room:1" }), Vec::new());
    for _ in 0..260 {
        sockets.push(Socket::connected(&rig, &rig.operator).await);
    }
    let subscribing = sockets.iter_mut().map(|it| command(it, "subscribe", room.clone()));
    futures::future::join_all(subscribing).await;
    let listed = call(&rig, "presence", room.clone()).await;
    assert_eq!(listed["result"]["presence"].as_object().expect("it is a map").len(), 260);
    let stats = call(&rig, "presence_stats", room).await;
    assert_eq!(stats["result"], json!({ "num_clients": 260, "num_users": 1 }));
}

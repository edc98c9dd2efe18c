//! Channels in namespaces and the server API: permissions, recovery, limits and bad input.
//!
//! Covers: `centrifugo`, `realtime`.

use data_encoding::BASE64URL_NOPAD;
use entity::digest::sha256;
use rig::{Rig, TestResponse, ask, quick};
use serde_json::{Value, json};
use testkit::folder;
use tokio_tungstenite::tungstenite::Message;

use crate::access::keys::Key;
use crate::socket::Socket;

const KEY: &str = "the key that signs the tokens";

const NAMESPACES: [&str; 4] = [
    "name = 'room'\nhistory_size = 50\nhistory_ttl = '1h'\nforce_recovery = true\npresence = true
     allow_accounts = true\nallow_user_limited_channels = true\nallow_subscribe_for_client = true
     allow_publish_for_subscriber = true\nallow_history_for_subscriber = true",
    "name = 'staff'\nallow_subscribe_for_client = true",
    "name = 'feed'\nallow_subscribe_for_client = true\nallow_subscribe_for_anonymous = true",
    "name = ''",
];

async fn start(name: &str) -> Rig {
    let file = folder(name).join("tokens.key");
    std::fs::write(&file, format!("{KEY}\n")).expect("it is ours");
    let file = file.display().to_string();
    let config = quick().with("realtime", "token_hmac_secret_file", file);
    Rig::start(&NAMESPACES.iter().fold(config, |it, table| it.with_table("namespaces", table)))
        .await
}

async fn post(rig: &Rig, method: &str, body: &str) -> TestResponse {
    let key = format!("X-API-Key: {}", rig.operator);
    rig.send(ask(&format!("POST /api/{method}")).header(key).json(body)).await
}

async fn call(rig: &Rig, method: &str, fields: Value) -> Value {
    let answer = post(rig, method, &fields.to_string()).await;
    assert_eq!(answer.status, 200, "{answer:?}");
    answer.json()
}

/// A token with these claims, signed with HMAC (RFC 2104).
fn token(claims: &Value) -> String {
    let encoded = |it: &Value| BASE64URL_NOPAD.encode(it.to_string().as_bytes());
    let signed = format!("{}.{}", encoded(&json!({ "alg": "HS256" })), encoded(claims));
    let hash = |pad: u8, text: &[u8]| {
        let key = KEY.bytes().chain(std::iter::repeat(0)).take(64).map(|it| it ^ pad);
        sha256(&key.chain(text.iter().copied()).collect::<Vec<_>>())
    };
    format!("{signed}.{}", BASE64URL_NOPAD.encode(&hash(0x5c, &hash(0x36, signed.as_bytes()))))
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
    let rig = start("api-closed").await;
    for (header, status) in [("X-Other: 1", 404), ("X-API-Key: ", 404), ("X-API-Key: the key", 401)]
    {
        assert_eq!(rig.send(info(header)).await.status, status, "{header}");
    }
    let key = Key::new(&rig, &["realtime"]).await.secret;
    assert_eq!(rig.send(info(&format!("Authorization: apikey {key}"))).await.status, 200);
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
        ("disconnect", json!({ "user": "", "all_users": true }), 108),
        ("publish", json!({ "channel": "room:1", "data": 1, "colour": 1 }), 107),
        ("subscribe", json!({ "info": 1 }), 104),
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

#[tokio::test]
async fn the_server_api_has_its_older_forms_and_error_statuses() {
    let rig = start("api-forms").await;
    let key = Key::new(&rig, &["realtime"]).await.secret;
    let lines = r#"{"id":7,"method":"publish","params":{"channel":"room:1","data":1}}
        {"method":6,"params":{"channel":"other:1"}}"#;
    let answer = rig.send(ask(&format!("POST /api?api_key={key}")).json(lines)).await;
    let replies = answer.text().lines().map(|it| serde_json::from_str(it).unwrap());
    let replies: Vec<Value> = replies.collect();
    assert_eq!((&replies[0]["id"], &replies[0]["result"]["offset"]), (&json!(7), &json!(1)));
    assert_eq!(replies[1]["error"]["code"], 102);
    assert_eq!(rig.send(ask("POST /api?api_key=other").json(lines)).await.status, 401);

    for (channel, status, code) in [("other:1", 404, 102), ("staff:1", 400, 108)] {
        let asked = ask(&format!("POST /api/history?api_key={key}"));
        let asked = asked.header("X-Centrifugo-Error-Mode: transport");
        let answer = rig.send(asked.json(json!({ "channel": channel }).to_string())).await;
        assert_eq!((answer.status, &answer.json()["code"]), (status, &json!(code)));
    }
    let channels: Vec<_> = (0..400).map(|it| format!("other:{it:0240}")).collect();
    let reply = call(&rig, "broadcast", json!({ "channels": channels, "data": 1 })).await;
    assert_eq!(reply["result"]["responses"].as_array().unwrap().len(), 400);
}

#[tokio::test]
async fn a_refreshed_token_with_other_channels_has_the_client_reconnect() {
    let rig = start("namespace-refresh").await;
    let with = |channels: &[&str]| token(&json!({ "sub": "7", "channels": channels }));
    for other in [&[][..], &["staff:a", "staff:b"]] {
        let mut socket = Socket::connected(&rig, &with(&["staff:a"])).await;
        command(&mut socket, "subscribe", json!({ "channel": "staff:own" })).await;
        let same = command(&mut socket, "refresh", json!({ "token": with(&["staff:a"]) })).await;
        assert!(same["refresh"].is_object(), "{same}");
        socket.say(&json!({ "id": 3, "refresh": { "token": with(other) } })).await;
        assert_eq!(socket.ended().await, Some(3010), "{other:?}");
    }
    let early = token(&json!({ "sub": "7", "nbf": 4e9 }));
    let reply = command(&mut Socket::open(&rig).await, "connect", json!({ "token": early })).await;
    assert_eq!(reply["error"]["code"], 109);
}

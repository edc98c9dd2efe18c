//! Messages, their history and unread counts.

use futures::future::join_all;
use rig::{ask, rig};
use serde_json::{Value, json};

use super::person::{NONE, Person, channel, column, three};

const MINE: &str = "/v2/me/conversations";

fn counts(of: &Value) -> [u64; 3] {
    ["read", "unread", "mentions"].map(|it| of["counts"][it].as_u64().expect("a count"))
}

#[tokio::test]
async fn all_devices_have_the_same_counts() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let chat = ann.starts(&format!("PUT {MINE}/{}", ben.id), NONE).await;
    ben.does(&format!("PUT /v2/me/following/{}", ann.id), NONE).await;
    let devices = [ben.device().await, ben.device().await];
    let mut activity = ann.follows(&channel("activity", &chat)).await.unwrap();
    for (body, seq) in [("one", 1), ("@ben @cho two", 2), ("one", 1), ("👩‍👩‍👧 שלוש", 3)]
    {
        assert_eq!(ann.says(&chat, body).await, seq);
    }
    ben.does(&format!("POST {chat}/typing"), NONE).await;
    ben.does(&format!("PUT {chat}/read"), json!({ "seq": 1 })).await;
    ben.does(&format!("PUT {chat}/read"), json!({ "seq": 0 })).await;
    ann.does(&format!("DELETE {chat}/messages/2"), NONE).await;
    for mut device in devices {
        let third = device.gets("/message/body", json!("👩‍👩‍👧 שלוש")).await;
        assert_eq!(counts(&third), [0, 3, 1]);
        assert_eq!(counts(&device.gets("/change", json!("counts")).await), [1, 2, 1]);
        assert_eq!(counts(&device.gets("/change/changed", json!(2)).await), [1, 1, 0]);
    }
    activity.gets("/typing", json!(ben.id)).await;
    activity.gets("/read", json!({ "user": ben.id, "seq": 1 })).await;
    let list = ben.finds(MINE, "/unread", json!(1)).await;
    assert_eq!(list["items"][0]["peer"]["handle"], "ann");
    assert_eq!(ben.starts(&format!("PUT {MINE}/{}", ann.id), NONE).await, chat);
    cho.cannot(&format!("GET {chat}/messages"), NONE, "conversation_unknown").await;
    cho.cannot(&format!("POST {chat}/members"), NONE, "conversation_unknown").await;
    assert!(cho.follows(&format!("chat:{}", ben.id)).await.is_none());

    // The conversation reappears with the next message, at the top of the list.
    ben.does(&format!("DELETE {chat}/members/{}", ben.id), NONE).await;
    ben.gathers("group", &[]).await;
    ann.says(&chat, "four").await;
    ben.finds(MINE, "/items/1/kind", json!("group")).await;
    let first = ben.finds(&format!("{MINE}?limit=1"), "/items/0/latest/body", json!("four")).await;
    assert_eq!(counts(&first["items"][0]), [3, 1, 0]);
    let second = ben.get(&format!("{MINE}?cursor={}", first["next"].as_str().unwrap())).await;
    assert_eq!(column(&second["items"], "/kind"), json!(["group"]));
}

#[tokio::test]
async fn history_goes_both_ways_and_by_thread() {
    let rig = rig().await;
    let [ann, ben, _] = three(&rig).await;
    let chat = ann.gathers("group", &[&ben]).await;
    let mut device = ann.device().await;
    join_all([ann.says(&chat, "a"), ben.says(&chat, "a"), ann.says(&chat, "b")]).await;
    let long = "한".repeat(4_096);
    for (id, thread) in [("c", 2), ("d", 4), ("e", 3)] {
        let reply = json!({ "client_id": id, "body": long, "thread": thread, "reply_to": 1 });
        ben.does(&format!("POST {chat}/messages"), reply).await;
    }
    assert_eq!(device.gets("/change/sent", json!(4)).await["message"]["body"], long);
    device.gets("/message/replies", json!(2)).await;
    ben.does(&format!("PATCH {chat}/messages/5"), json!({ "body": "@ann" })).await;
    assert_eq!(device.gets("/change/changed", json!(5)).await["counts"]["mentions"], 1);
    let cases = [
        ("limit=2", json!([[6, 5], 5])),
        ("cursor=3", json!([[2, 1], null])),
        ("forward=true&limit=2", json!([[1, 2], 2])),
        ("forward=true&cursor=4", json!([[5, 6], null])),
        ("thread=2&forward=true", json!([[4, 5], null])),
        ("thread=3", json!([[6], null])),
        ("forward=true&cursor=18446744073709551615", json!([[], null])),
    ];
    for (query, expected) in cases {
        let page = ann.get(&format!("{chat}/messages?{query}")).await;
        assert_eq!(json!([column(&page["items"], "/seq"), page["next"]]), expected, "{query}");
    }
}

#[tokio::test]
async fn bad_messages_change_nothing() {
    let rig = rig().await;
    let [ann, ben, _] = three(&rig).await;
    let chat = ann.gathers("group", &[&ben]).await;
    ann.says(&chat, "one").await;
    let before = ben.get(&chat).await;
    let cases = [
        ("body", json!("\u{200b} "), "message_blank"),
        ("body", json!("한".repeat(4_097)), "message_size"),
        ("client_id", json!(""), "message_client_id"),
        ("reply_to", json!(2), "message_unknown"),
        ("thread", json!(0), "message_unknown"),
        ("files", json!([ann.id]), "file_unknown"),
        ("files", json!(vec![&ann.id; 5]), "message_file_count"),
        ("sent_at", json!("1999-01-01T00:00:00Z"), "unknown_field"),
    ];
    for (field, value, code) in cases {
        let mut message = json!({ "client_id": "a", "body": "Hi" });
        message[field] = value;
        ben.cannot(&format!("POST {chat}/messages"), message, code).await;
    }
    ben.cannot(&format!("PATCH {chat}/messages/1"), json!({ "body": "x" }), "message_not_own")
        .await;
    ben.cannot(&format!("DELETE {chat}/messages/1"), NONE, "message_not_own").await;
    ben.cannot(&format!("PUT {chat}/read"), json!({ "seq": 2 }), "message_unknown").await;
    ben.cannot(&format!("PUT {MINE}/{}", ben.id), NONE, "conversation_direct").await;
    ben.cannot("POST /v2/conversations", json!({ "name": " " }), "conversation_name").await;
    assert_eq!(ben.get(&chat).await, before);
}

#[tokio::test]
async fn a_thousand_reactions_are_counted_once_each() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    let chat = ann.gathers("channel", &[]).await;
    ann.says(&chat, "one").await;
    let react = format!("PUT {chat}/messages/1/reactions");
    for number in 0..4 {
        let opener = Person::new(&rig, &format!("opener{number}")).await;
        opener.does(&format!("POST {chat}/members"), NONE).await;
        for emoji in ('😀'..).skip(number * 5).take(5) {
            opener.does(&react, json!({ "emoji": emoji })).await;
        }
        opener.cannot(&react, json!({ "emoji": "☕" }), "message_reactions_full").await;
    }
    for number in 0..50 {
        let fan = Person::new(&rig, &format!("fan{number}")).await;
        fan.does(&format!("POST {chat}/members"), NONE).await;
        let emojis = ('😀'..).take(20).chain(['😀']);
        join_all(emojis.map(|it| fan.does(&react, json!({ "emoji": it })))).await;
        fan.does(&format!("DELETE {chat}/members/{}", fan.id), NONE).await;
    }
    ann.cannot(&react, json!({ "emoji": "☕" }), "message_reactions_full").await;
    ann.does(&react, json!({ "emoji": "😀" })).await;
    ann.finds(&format!("{chat}/messages"), "/items/0/own_reactions", json!(["😀"])).await;
    for _ in 0..2 {
        ann.does(&format!("DELETE {chat}/messages/1/reactions?emoji=%F0%9F%98%80"), NONE).await;
    }
    let message = &ann.get(&chat).await["latest"];
    assert_eq!(column(&message["reactions"], "/count"), json!(vec![51; 20]));
}

#[tokio::test]
async fn messages_with_files_are_exported_and_go_with_their_account() {
    let rig = rig().await;
    let [ann, ben, _] = three(&rig).await;
    let chat = ann.gathers("group", &[&ben]).await;
    let upload = ask("POST /files/upload?name=menu.txt").token(&ann.token).bytes("tea");
    let file = rig.send(upload).await.field("file");
    ann.finds(&format!("/v2/me/files/{file}"), "/state", json!("ready")).await;
    ben.says(&chat, "Menu?").await;
    let message = json!({ "client_id": "a", "body": "", "files": [file] });
    ann.does(&format!("POST {chat}/messages"), message).await;
    ann.does(&format!("PUT {chat}/messages/1/reactions"), json!({ "emoji": "👍" })).await;
    ann.does(&format!("DELETE {chat}/members/{}", ann.id), NONE).await;
    let export = "/v2/me/export?cursor=messages";
    ann.finds(export, "/items/0/message/files/0/name", json!("menu.txt")).await;

    ann.does("POST /v2/me/deletion", json!({ "password": "correct horse" })).await;
    let page = ben.finds(&format!("{chat}/messages"), "/items/1/reactions", json!([])).await;
    assert_eq!(column(&page["items"], "/state"), json!(["deleted", "visible"]));
    assert_eq!(counts(&ben.get(&chat).await), [1, 0, 0]);
}

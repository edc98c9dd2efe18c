//! Members: roles, bans, blocks, and large conversations.

use rig::rig;
use serde_json::json;

use super::person::{NONE, Person, channel, column, three};

#[tokio::test]
async fn roles_say_who_may_do_what() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let chat = ann.gathers("group", &[&ben]).await;
    let at =
        |method: &str, list: &str, user: &Person<'_>| format!("{method} {chat}/{list}/{}", user.id);
    let join = format!("POST {chat}/members");
    ann.says(&chat, "secret").await;
    cho.cannot(&join, NONE, "conversation_unknown").await;
    ben.does(&at("PUT", "invitations", &cho), NONE).await;
    cho.finds("/v2/me/notifications", "/items/0/category", json!("chat_invitation")).await;
    let list = cho.finds("/v2/me/conversations", "/items/0/role", json!("invited")).await;
    assert!(!list.to_string().contains("secret"), "{list}");
    assert!(cho.follows(&channel("activity", &chat)).await.is_none());
    cho.does(&join, NONE).await;

    ben.cannot(&at("PUT", "bans", &cho), NONE, "conversation_forbidden").await;
    ann.does(&at("PUT", "members", &ben), json!({ "role": "admin" })).await;
    ben.cannot(&at("DELETE", "members", &ann), NONE, "conversation_forbidden").await;
    let mut typing = cho.follows(&channel("activity", &chat)).await.unwrap();
    cho.does(&format!("POST {chat}/typing"), NONE).await;
    ben.does(&at("PUT", "bans", &cho), NONE).await;
    cho.cannot(&format!("POST {chat}/typing"), NONE, "conversation_unknown").await;
    cho.cannot_say(&chat, "conversation_unknown").await;
    typing.is_unsubscribed().await;
    cho.does(&at("DELETE", "members", &cho), NONE).await;
    ann.cannot(&at("PUT", "invitations", &cho), NONE, "conversation_banned").await;
    let banned = ben.get(&format!("{chat}/members?roster=banned")).await;
    assert_eq!(column(&banned["items"], "/profile/handle"), json!(["cho"]));

    ben.does(&at("DELETE", "bans", &cho), NONE).await;
    ben.does(&at("PUT", "invitations", &cho), NONE).await;
    cho.does(&join, NONE).await;
    ben.does(&format!("PATCH {chat}"), json!({ "is_read_only": true })).await;
    cho.cannot_say(&chat, "conversation_read_only").await;
    ann.does(&at("DELETE", "members", &ann), NONE).await;
    ann.cannot_say(&chat, "conversation_unknown").await;
    assert_eq!(ben.get(&chat).await["role"], "owner");
}

#[tokio::test]
async fn blocks_and_mutes_hold() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let (group, other) =
        (ann.gathers("group", &[&ben, &cho]).await, ann.gathers("group", &[]).await);
    let direct = ann.starts(&format!("PUT /v2/me/conversations/{}", ben.id), NONE).await;
    ben.does(&format!("PUT /v2/me/blocks/{}", ann.id), NONE).await;
    cho.does(&format!("PUT /v2/me/mutes/{}", ann.id), NONE).await;
    ann.finds(&format!("/v2/users/{}/relationship", ben.id), "/is_blocking", json!(true)).await;
    ann.cannot_say(&direct, "user_blocked").await;
    ann.cannot(&format!("PUT {other}/invitations/{}", ben.id), NONE, "user_blocked").await;
    let devices = [(ben.device().await, &ben), (cho.device().await, &cho)];
    ann.says(&group, "@ben rude").await;
    let react = format!("PUT {group}/messages/1/reactions");
    ben.cannot(&react, json!({ "emoji": "👍" }), "user_blocked").await;
    ben.says(&group, "Bye").await;
    ann.cannot(&react.replace("/1/", "/2/"), json!({ "emoji": "👍" }), "user_blocked").await;
    for (mut device, reader) in devices {
        let live = device.gets("/message/state", json!("hidden")).await;
        assert_eq!(live["counts"]["mentions"], 0);
        for shown in
            [live, reader.get(&group).await, reader.get(&format!("{group}/messages")).await]
        {
            assert!(!shown.to_string().contains("rude"), "{shown}");
        }
    }
}

#[tokio::test]
async fn a_conversation_becomes_large_and_is_published_to_its_members_only() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let chat = ann.gathers("channel", &[&ben]).await;
    let (join, published) = (format!("POST {chat}/members"), channel("conversation", &chat));
    let handles: Vec<String> = (0..98).map(|it| format!("fan{it}")).collect();
    for handle in &handles {
        Person::new(&rig, handle).await.does(&join, NONE).await;
    }
    // The worst case for a message in a small conversation.
    let mut inbox = ben.device().await;
    let all = json!({ "client_id": "a", "body": format!("@ben @{} {}", handles.join(" @"), "😀".repeat(3_000)) });
    ann.does(&format!("POST {chat}/messages"), all).await;
    let carried = json!({ "client_id": "b", "body": "a".repeat(880), "thread": 1 });
    ann.does(&format!("POST {chat}/messages"), carried).await;
    assert_eq!(inbox.gets("/change/sent", json!(2)).await["counts"]["mentions"], 1);

    assert!(cho.follows(&published).await.is_none());
    cho.does(&join, NONE).await;
    let mut follower = cho.follows(&published).await.unwrap();
    inbox.gets("/change", json!("settings")).await;
    assert_eq!(ben.get(&chat).await["is_large"], true);
    ann.says(&chat, "@ben look").await;
    follower.gets("/message/body", json!("@ben look")).await;
    let counts = &inbox.gets("/change", json!("counts")).await["counts"];
    assert_eq!(json!([counts["unread"], counts["mentions"]]), json!([3, 2]));
    ann.does(&format!("PUT {chat}/bans/{}", cho.id), NONE).await;
    ann.says(&chat, "kingfisher").await;
    assert!(!cho.recalls(&published).await.contains("kingfisher"));
    assert!(!follower.is_unsubscribed().await.contains("kingfisher"));
    cho.cannot(&join, NONE, "conversation_banned").await;
}

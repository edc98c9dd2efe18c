//! Message requests, and the limits on strangers' entries in an inbox.

use futures::future::join_all;
use rig::rig;
use serde_json::json;

use super::person::{NONE, Person, channel, three};

const MINE: &str = "/v2/me/conversations";

async fn writes(sender: &Person<'_>, receiver: &Person<'_>, text: &str) -> String {
    let chat = sender.starts(&format!("PUT {MINE}/{}", receiver.id), NONE).await;
    sender.says(&chat, text).await;
    chat
}

async fn invites(sender: &Person<'_>, receiver: &Person<'_>) -> String {
    sender
        .starts("POST /v2/conversations", json!({ "name": "Offer", "invited": [receiver.id] }))
        .await
}

#[tokio::test]
async fn a_request_is_read_unseen_until_an_answer_accepts_it() {
    let rig = rig().await;
    let [ann, ben, _] = three(&rig).await;
    let mut device = ben.device().await;
    let chat = writes(&ann, &ben, "one").await;
    ann.says(&chat, "@ben two").await;
    device.gets("/message/body", json!("@ben two")).await;
    let list = ben.get(MINE).await;
    let request = &list["items"][0];
    assert_eq!(json!([list["unread"], list["mentions"]]), json!([0, 0]));
    assert_eq!(
        json!([request["is_request"], request["role"], request["counts"]["unread"]]),
        json!([true, "member", 2])
    );
    assert_eq!(ben.get(&format!("{MINE}?is_request=false")).await["items"], json!([]));
    let before = ann.get(&chat).await;
    assert_eq!(before["is_request"], false);

    let activity = channel("activity", &chat);
    assert!(ben.follows(&activity).await.is_some());
    ben.does(&format!("PUT {chat}/read"), json!({ "seq": 1 })).await;
    ben.does(&format!("POST {chat}/typing"), NONE).await;
    assert_eq!(ann.get(&chat).await, before);
    assert!(!ann.recalls(&activity).await.contains(&ben.id));
    assert_eq!(ann.read_position(&chat, &ben).await, NONE);

    ben.says(&chat, "three").await;
    assert_eq!(ben.get(&chat).await["is_request"], false);
    assert_eq!(ann.read_position(&chat, &ben).await, 3);
    ben.does(&format!("DELETE {chat}/members/{}", ben.id), NONE).await;
    ann.says(&chat, "four").await;
    assert_eq!(ben.get(&chat).await["is_request"], false);
}

#[tokio::test]
async fn only_a_followed_user_reaches_a_locked_account_without_a_request() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    ben.does("PATCH /v2/me/profile", json!({ "is_locked": true })).await;
    ben.does(&format!("PUT /v2/me/following/{}", cho.id), NONE).await;
    assert_eq!(ben.get(&writes(&cho, &ben, "Hi").await).await["is_request"], false);

    let chat = writes(&ann, &ben, "one").await;
    ben.does(&format!("DELETE {chat}/members/{}", ben.id), NONE).await;
    ben.cannot(&format!("GET {chat}"), NONE, "conversation_unknown").await;
    ann.says(&chat, "two").await;
    assert_eq!(ben.get(&chat).await["is_request"], true);
    ben.does(&format!("POST {chat}/members"), NONE).await;
    ben.finds(MINE, "/unread", json!(2)).await;
}

#[tokio::test]
async fn one_stranger_displaces_only_their_own_invitations() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let (request, oldest) = (writes(&cho, &ben, "Hi").await, invites(&ann, &ben).await);
    ben.finds(MINE, "/items/1/is_request", json!(true)).await;
    for _ in 0..4 {
        join_all((0..50).map(|_| invites(&ann, &ben))).await;
    }
    ann.finds(&format!("{oldest}/members?roster=invited"), "/items", json!([])).await;
    assert_eq!(ben.get(&request).await["is_request"], true);
}

#[tokio::test]
async fn many_strangers_displace_no_invitation_of_a_followed_user() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    ben.does(&format!("PUT /v2/me/following/{}", ann.id), NONE).await;
    let (invitation, oldest) = (invites(&ann, &ben).await, invites(&cho, &ben).await);
    ben.finds(MINE, "/items/1/role", json!("invited")).await;
    for round in 0..25 {
        let handles: Vec<String> = (0..8).map(|it| format!("pest{round}_{it}")).collect();
        join_all(handles.iter().map(async |it| invites(&Person::new(&rig, it).await, &ben).await))
            .await;
    }
    cho.finds(&format!("{oldest}/members?roster=invited"), "/items", json!([])).await;
    assert_eq!(ben.get(&invitation).await["role"], "invited");
}

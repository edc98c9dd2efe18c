//! Former members and blocked users learn nothing more, and what was pending ends.

use actors::accounts::api::{SetStanding, Standing, UserId};
use rig::rig;
use serde_json::json;

use super::person::{NONE, channel, column, three};

#[tokio::test]
async fn a_former_member_reads_no_edit() {
    let rig = rig().await;
    let [ann, ben, _] = three(&rig).await;
    let inbox = format!("chat:{}", ben.id);
    let endings = [(&ann, "PUT", "bans"), (&ann, "DELETE", "members"), (&ben, "DELETE", "members")];
    for (actor, method, list) in endings {
        let chat = ann.gathers("channel", &[&ben]).await;
        let mut device = ben.device().await;
        ann.says(&chat, "sparrow").await;
        ann.does(&format!("PUT {chat}/pins/1"), NONE).await;
        device.gets("/message/body", json!("sparrow")).await;
        assert!(ben.recalls(&inbox).await.contains("sparrow"));

        actor.does(&format!("{method} {chat}/{list}/{}", ben.id), NONE).await;
        ann.does(&format!("PATCH {chat}/messages/1"), json!({ "body": "kingfisher" })).await;
        for shown in [ben.recalls(&inbox).await, ben.get(&chat).await.to_string()] {
            assert!(!shown.contains("kingfisher") && !shown.contains("sparrow"), "{shown}");
        }
        for list in ["messages", "members", "pins"] {
            ben.cannot(&format!("GET {chat}/{list}"), NONE, "conversation_unknown").await;
        }
    }
}

#[tokio::test]
async fn a_former_member_gets_own_messages_without_what_others_add() {
    let rig = rig().await;
    let [ann, ben, _] = three(&rig).await;
    let chat = ann.gathers("group", &[&ben]).await;
    let mut device = ben.device().await;
    ben.says(&chat, "sparrow").await;
    device.gets("/message/body", json!("sparrow")).await;
    ann.does(&format!("PUT {chat}/bans/{}", ben.id), NONE).await;
    ann.does(&format!("PUT {chat}/messages/1/reactions"), json!({ "emoji": "👎" })).await;
    let reply = json!({ "client_id": "a", "body": "Gone", "thread": 1 });
    ann.does(&format!("POST {chat}/messages"), reply).await;

    let export = ben.get("/v2/me/export?cursor=messages").await.to_string();
    for shown in [export, ben.recalls(&format!("chat:{}", ben.id)).await] {
        assert!(shown.contains("sparrow") && shown.contains(r#""replies":0"#), "{shown}");
        assert!(!shown.contains('👎'), "{shown}");
    }
}

#[tokio::test]
async fn a_removal_revokes_the_invitations_of_the_removed_member() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let mut others = Vec::new();
    for number in 0..6 {
        others.push(rig.register(&format!("fan{number}")).await.id);
    }
    for (method, list) in [("PUT", "bans"), ("DELETE", "members")] {
        let chat = ann.gathers("group", &[&ben]).await;
        for other in &others {
            ben.does(&format!("PUT {chat}/invitations/{other}"), NONE).await;
        }
        ann.does(&format!("PUT {chat}/invitations/{}", cho.id), NONE).await;
        ann.does(&format!("{method} {chat}/{list}/{}", ben.id), NONE).await;
        let invited = format!("{chat}/members?roster=invited&limit=1");
        let left = ann.finds(&invited, "/next", NONE).await;
        assert_eq!(column(&left["items"], "/profile/handle"), json!(["cho"]));
    }
}

#[tokio::test]
async fn a_block_ends_invitations_and_requests_of_both_sides() {
    let rig = rig().await;
    let [ann, ben, _] = three(&rig).await;
    let invite = |user: &str| json!({ "name": "Tea", "invited": [user] });
    let of_ann = ann.starts("POST /v2/conversations", invite(&ben.id)).await;
    let of_ben = ben.starts("POST /v2/conversations", invite(&ann.id)).await;
    let direct = ann.starts(&format!("PUT /v2/me/conversations/{}", ben.id), NONE).await;
    ann.says(&direct, "Hello").await;

    ben.does(&format!("PUT /v2/me/blocks/{}", ann.id), NONE).await;
    for (owner, chat, invited) in [(&ann, &of_ann, &ben), (&ben, &of_ben, &ann)] {
        owner.finds(&format!("{chat}/members?roster=invited"), "/items", json!([])).await;
        invited.cannot(&format!("POST {chat}/members"), NONE, "conversation_unknown").await;
    }
    ben.finds("/v2/me/conversations?is_request=true", "/items", json!([])).await;

    ben.does(&format!("DELETE /v2/me/blocks/{}", ann.id), NONE).await;
    ann.finds(&format!("/v2/users/{}/relationship", ben.id), "/is_blocking", json!(false)).await;
    ann.says(&direct, "Again").await;
    ben.finds("/v2/me/conversations?is_request=true", "/items/0/latest/body", json!("Again")).await;
}

#[tokio::test]
async fn a_block_ends_read_receipts() {
    let rig = rig().await;
    let [ann, ben, _] = three(&rig).await;
    let chat = ann.starts(&format!("PUT /v2/me/conversations/{}", ben.id), NONE).await;
    ben.starts(&format!("PUT /v2/me/conversations/{}", ann.id), NONE).await;
    ann.says(&chat, "Hello").await;
    let mut activity = ann.follows(&channel("activity", &chat)).await.unwrap();

    ben.does(&format!("PUT /v2/me/blocks/{}", ann.id), NONE).await;
    activity.is_unsubscribed().await;
    ben.does(&format!("PUT {chat}/read"), json!({ "seq": 1 })).await;
    assert!(ann.follows(&channel("activity", &chat)).await.is_none());
    assert_eq!(ann.read_position(&chat, &ben).await, NONE);
}

#[tokio::test]
async fn offers_end_with_the_suspension_or_deletion_of_their_sender() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let mut groups = Vec::new();
    for sender in [&ann, &cho] {
        let invite = json!({ "name": "Insult", "invited": [ben.id] });
        groups.push(sender.starts("POST /v2/conversations", invite).await);
        let direct = sender.starts(&format!("PUT /v2/me/conversations/{}", ben.id), NONE).await;
        sender.says(&direct, "Hello").await;
    }
    let listed = ann.gathers("channel", &[]).await;
    ann.does(&format!("PUT {listed}/listing"), json!({ "is_listed": true })).await;
    ann.does("PUT /v2/me/presence", json!({ "audience": "everyone" })).await;
    let presence = format!("/v2/presence?ids={}", ann.id);
    ben.finds(&presence, "/items/0/user", json!(ann.id)).await;
    ben.finds("/v2/channels", "/items/0/kind", json!("channel")).await;
    ben.finds("/v2/me/conversations", "/items/3/role", json!("invited")).await;

    let (user, standing) = (UserId(ann.id.parse().unwrap()), Standing::Suspended);
    rig.client.context().call(&user, &SetStanding { standing }).await.unwrap();
    cho.does("POST /v2/me/deletion", json!({ "password": "correct horse" })).await;
    ben.finds("/v2/me/conversations", "/items", json!([])).await;
    for group in groups {
        ben.cannot(&format!("POST {group}/members"), NONE, "conversation_unknown").await;
    }
    ben.finds("/v2/channels", "/items", json!([])).await;
    ben.finds(&presence, "/items", json!([])).await;
}

//! Reactions, `@everyone`, pins, and the list of public channels.

use rig::rig;
use serde_json::json;

use super::person::{NONE, column, three};

#[tokio::test]
async fn a_reaction_is_one_emoji() {
    let rig = rig().await;
    let [ann, ..] = three(&rig).await;
    let chat = ann.gathers("group", &[]).await;
    ann.says(&chat, "one").await;
    let react = format!("PUT {chat}/messages/1/reactions");
    for emoji in ["", "a", "1", "rude words", "👍👍", "👍 ", "👍\u{202e}", "🇰", "👍\u{200d}👍"]
    {
        ann.cannot(&react, json!({ "emoji": emoji }), "reaction_emoji").await;
    }
    for emoji in ["👍", "👍🏽", "❤️", "❤", "🇰🇷", "1️⃣", "👩‍👩‍👧"]
    {
        let seq = ann.says(&chat, emoji).await;
        ann.does(&format!("PUT {chat}/messages/{seq}/reactions"), json!({ "emoji": emoji })).await;
        assert_eq!(column(&ann.get(&chat).await["latest"]["reactions"], "/emoji"), json!([emoji]));
    }
}

#[tokio::test]
async fn everyone_mentions_the_other_members() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let (group, channel) =
        (ann.gathers("group", &[&ben, &cho]).await, ann.gathers("channel", &[&ben, &cho]).await);
    let cases = [
        (&ben, &group, "@cho @everyone", json!(["cho", "ann"])),
        (&ben, &group, "me@everyone.org @everyones", json!([])),
        (&ben, &channel, "@everyone @cho", json!(["cho"])),
        (&ann, &channel, "@Everyone, @ben", json!(["ben", "cho"])),
    ];
    for (author, chat, text, expected) in cases {
        author.says(chat, text).await;
        assert_eq!(
            column(&ann.get(chat).await["latest"]["mentions"], "/handle"),
            expected,
            "{text}"
        );
    }
    assert_eq!(cho.get(&channel).await["counts"]["mentions"], 2);
}

#[tokio::test]
async fn pins_are_set_by_admins_and_follow_their_messages() {
    let rig = rig().await;
    let [ann, ben, _] = three(&rig).await;
    let chat = ann.gathers("group", &[&ben]).await;
    let mut device = ben.device().await;
    for seq in 1..=21 {
        ben.says(&chat, &seq.to_string()).await;
    }
    ben.cannot(&format!("PUT {chat}/pins/1"), NONE, "conversation_forbidden").await;
    ann.cannot(&format!("PUT {chat}/pins/22"), NONE, "message_unknown").await;
    for seq in (1..=20).chain([1]) {
        ann.does(&format!("PUT {chat}/pins/{seq}"), NONE).await;
    }
    device.gets("/change", json!("settings")).await;
    ann.cannot(&format!("PUT {chat}/pins/21"), NONE, "conversation_pins_full").await;
    ben.cannot(&format!("DELETE {chat}/pins/1"), NONE, "conversation_forbidden").await;

    ben.does(&format!("DELETE {chat}/messages/1"), NONE).await;
    ann.does(&format!("PUT {chat}/pins/21"), NONE).await;
    ben.does(&format!("PATCH {chat}/messages/2"), json!({ "body": "edited" })).await;
    for seq in 3..=20 {
        ann.does(&format!("DELETE {chat}/pins/{seq}"), NONE).await;
    }
    let pins = ben.get(&format!("{chat}/pins")).await;
    assert_eq!(column(&pins["items"], "/body"), json!(["21", "edited"]));
}

#[tokio::test]
async fn only_listed_channels_are_public() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let listed = json!({ "is_listed": true });
    let group = ann.gathers("group", &[]).await;
    ann.cannot(&format!("PUT {group}/listing"), listed.clone(), "conversation_no_channel").await;
    let (older, newer) = (ann.gathers("channel", &[&ben]).await, ann.gathers("channel", &[]).await);
    ann.gathers("channel", &[]).await;
    ben.cannot(&format!("PUT {older}/listing"), listed.clone(), "conversation_forbidden").await;
    for chat in [&older, &newer] {
        ann.says(chat, "secret").await;
        ann.does(&format!("PUT {chat}/listing"), listed.clone()).await;
    }
    assert_eq!(ben.get(&format!("{older}/listing")).await, listed);
    let all = cho.finds("/v2/channels", "/items/1/kind", json!("channel")).await;
    assert!(!all.to_string().contains("secret"), "{all}");
    let first = cho.get("/v2/channels?limit=1").await;
    let rest = cho.get(&format!("/v2/channels?cursor={}", first["next"].as_str().unwrap())).await;
    assert_eq!(rest["items"], json!([all["items"][1]]));

    ann.does(&format!("PUT {older}/listing"), json!({ "is_listed": false })).await;
    ann.does(&format!("DELETE {newer}/members/{}", ann.id), NONE).await;
    cho.finds("/v2/channels?limit=1", "/next", NONE).await;
    cho.finds("/v2/channels", "/items", json!([])).await;
}

//! Blocks and mutes hide the same content on every route and channel.

use config::Config;
use rig::{Rig, quick, rig};
use serde_json::json;

use super::person::{NONE, Person, channel, column, three};

/// Ben blocks Ann, and Cho mutes her.
async fn bar([ann, ben, cho]: [&Person<'_>; 3]) {
    ben.does(&format!("PUT /v2/me/blocks/{}", ann.id), NONE).await;
    cho.does(&format!("PUT /v2/me/mutes/{}", ann.id), NONE).await;
    ann.finds(&format!("/v2/users/{}/relationship", ben.id), "/is_blocking", json!(true)).await;
}

#[tokio::test]
async fn a_large_conversation_hides_messages_live_and_later() {
    let settings = [("chat.large_above_members".to_owned(), 2)].into();
    let rig = Rig::start(&Config { settings, ..quick() }).await;
    let ([ann, ben, cho], dan) = (three(&rig).await, Person::new(&rig, "dan").await);
    let chat = dan.gathers("group", &[&ann, &ben, &cho]).await;
    let published = channel("conversation", &chat);
    bar([&ann, &ben, &cho]).await;
    let mut readers = Vec::new();
    for (reader, state) in [(&ben, "hidden"), (&cho, "hidden"), (&dan, "visible")] {
        readers.push((reader, state, reader.follows(&published).await.unwrap()));
    }

    // A short message travels with its change; a long one and an edit are read from the conversation.
    ann.says(&chat, "rude").await;
    let long = json!({ "client_id": "long", "body": "rude ".repeat(400) });
    ann.does(&format!("POST {chat}/messages"), long).await;
    ann.does(&format!("PATCH {chat}/messages/1"), json!({ "body": "ruder" })).await;
    for (reader, state, mut device) in readers {
        let mut ways = vec![reader.recalls(&published).await, reader.recovers(&published).await];
        for (change, seq) in [("sent", 1), ("sent", 2), ("changed", 1)] {
            let live = device.gets(&format!("/change/{change}"), json!(seq)).await;
            ways.push(live.to_string());
        }
        ways.push(reader.get(&format!("{chat}/messages")).await.to_string());
        ways.push(reader.get(&chat).await.to_string());
        for shown in ways {
            assert!(shown.contains(state), "{shown}");
            assert_eq!(shown.contains("rude"), state == "visible", "{shown}");
        }
    }

    let mut device = ann.follows(&published).await.unwrap();
    for (author, state) in [(&ben, "hidden"), (&cho, "visible")] {
        let seq = author.says(&chat, "Bye").await;
        assert_eq!(device.gets("/change/sent", seq).await["message"]["state"], state);
    }
}

#[tokio::test]
async fn a_mute_and_its_end_reach_open_and_new_sockets() {
    let settings = [("chat.large_above_members".to_owned(), 2)].into();
    let rig = Rig::start(&Config { settings, ..quick() }).await;
    let [ann, ben, cho] = three(&rig).await;
    let chat = ann.gathers("group", &[&ben, &cho]).await;
    let (published, mute) = (channel("conversation", &chat), format!("/v2/me/mutes/{}", ann.id));
    let mut devices = Vec::new();
    let rounds = [("DELETE", "visible"), ("PUT", "hidden"), ("DELETE", "visible")];
    for (round, (method, state)) in rounds.into_iter().enumerate() {
        cho.does(&format!("{method} {mute}"), NONE).await;
        devices.push(cho.follows(&published).await.unwrap());
        // The later messages find the answers in the cache.
        for n in 0..3 {
            let seq = ann.says(&chat, &format!("tea-{round}-{n}")).await;
            for device in &mut devices {
                let live = device.gets("/change/sent", seq.clone()).await;
                assert_eq!(live["message"]["state"], state, "round {round}, message {n}");
            }
        }
    }
}

#[tokio::test]
async fn a_reaction_does_not_name_a_hidden_user() {
    let settings = [("chat.large_above_members".to_owned(), 3)].into();
    let rig = Rig::start(&Config { settings, ..quick() }).await;
    let ([ann, ben, cho], dan) = (three(&rig).await, Person::new(&rig, "dan").await);
    let small = dan.gathers("group", &[&ann, &ben]).await;
    let large = dan.gathers("group", &[&ann, &ben, &cho]).await;
    bar([&ann, &ben, &cho]).await;
    let published = channel("conversation", &large);
    let cases = [
        (&small, [format!("chat:{}", ben.id), format!("chat:{}", dan.id)]),
        (&large, [published.clone(), published]),
    ];
    for (chat, [of_ben, of_dan]) in cases {
        let mut blocker = ben.follows(&of_ben).await.unwrap();
        let mut other = dan.follows(&of_dan).await.unwrap();
        dan.says(chat, "Tea?").await;
        ann.does(&format!("PUT {chat}/messages/1/reactions"), json!({ "emoji": "👎" })).await;
        other.gets("/change/reacted/user", json!(ann.id)).await;
        let live = blocker.gets("/change/changed", json!(1)).await;
        assert_eq!(live["message"]["reactions"][0]["count"], 1);
        assert!(!ben.recalls(&of_ben).await.contains("reacted"));
    }
}

#[tokio::test]
async fn a_group_hides_typing_and_receipts() {
    let rig = rig().await;
    let ([ann, ben, cho], dan) = (three(&rig).await, Person::new(&rig, "dan").await);
    let chat = dan.gathers("group", &[&ann, &ben, &cho]).await;
    let activity = channel("activity", &chat);
    bar([&ann, &ben, &cho]).await;
    let mut other = dan.follows(&activity).await.unwrap();
    let mut readers = Vec::new();
    for reader in [&ben, &cho] {
        readers.push((reader, reader.follows(&activity).await.unwrap()));
    }

    dan.says(&chat, "Tea?").await;
    ann.does(&format!("POST {chat}/typing"), NONE).await;
    ann.does(&format!("PUT {chat}/read"), json!({ "seq": 1 })).await;
    other.gets("/typing", json!(ann.id)).await;
    other.gets("/read/user", json!(ann.id)).await;
    for (reader, mut device) in readers {
        for _ in 0..2 {
            device.gets("/hidden", json!({})).await;
        }
        for shown in [reader.recalls(&activity).await, reader.recovers(&activity).await] {
            assert!(shown.contains("hidden") && !shown.contains(&ann.id), "{shown}");
        }
        assert_eq!(reader.read_position(&chat, &ann).await, NONE);
    }
}

#[tokio::test]
async fn a_mention_of_everyone_leaves_out_blocks_and_tells_of_no_mute() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let chat = ann.gathers("group", &[&ben, &cho]).await;
    bar([&ann, &ben, &cho]).await;
    for (author, expected) in [(&ann, ["cho"].as_slice()), (&cho, &["ann", "ben"])] {
        author.says(&chat, "@everyone").await;
        let mentioned = column(&author.get(&chat).await["latest"]["mentions"], "/handle");
        let mut mentioned: Vec<String> = serde_json::from_value(mentioned).unwrap();
        mentioned.sort();
        assert_eq!(mentioned, expected);
    }
}

//! Presence is visible only to permitted users.

use rig::rig;
use serde_json::json;

use super::person::{NONE, three};

#[tokio::test]
async fn presence_is_told_to_its_audience_until_a_block() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let (path, channel) = (format!("/v2/presence?ids={}", ann.id), format!("presence:{}", ann.id));
    ann.does(&format!("PUT /v2/me/following/{}", ben.id), NONE).await;
    cho.does(&format!("PUT /v2/me/following/{}", ann.id), NONE).await;
    ben.finds(&path, "/items/0/status", json!("offline")).await;
    let mut device = ben.follows(&channel).await.unwrap();
    for (name, is_away) in [("phone", true), ("phone", true), ("desk", false), ("phone", true)] {
        ann.does(&format!("PUT /v2/me/presence/devices/{name}"), json!({ "is_away": is_away }))
            .await;
    }
    assert_eq!(device.gets("/status", json!("online")).await["version"], 2);
    assert_eq!(ben.get(&path).await["items"][0]["version"], 2);
    assert_eq!(cho.get(&path).await["items"], json!([]));
    assert!(cho.follows(&channel).await.is_none());

    ann.does("PUT /v2/me/presence", json!({ "audience": "everyone" })).await;
    cho.finds(&path, "/items/0/status", json!("online")).await;
    ann.does(&format!("PUT /v2/me/blocks/{}", ben.id), NONE).await;
    device.is_unsubscribed().await;
    ben.finds(&path, "/items", json!([])).await;
    ann.does("PUT /v2/me/presence", json!({ "audience": "only_me" })).await;
    cho.finds(&path, "/items", json!([])).await;
}

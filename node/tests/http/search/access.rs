//! Users find and count only what they may see.

use rig::{Rig, ask, rig};
use serde_json::{Value, json};

use super::asking::path;
use crate::chat::person::{NONE, Person, column, three};

/// The counts of the index itself: the one hit that is loaded is the oldest, which is public.
async fn counts(user: &Person<'_>, total: u64, kinds: Value) {
    let found =
        user.finds(&path("tea &sort=oldest&limit=1&facets=true"), "/total", json!(total)).await;
    let found = found["facets"]["kinds"].as_array().expect("a list").iter();
    let found =
        found.map(|it| (it["kind"].as_str().expect("a kind").to_owned(), it["count"].clone()));
    assert_eq!(Value::Object(found.collect()), kinds);
}

pub(super) async fn only_what_may_be_seen_is_counted(rig: &Rig) {
    let ([ann, ben, cho], mia) = (three(rig).await, Person::new(rig, "mia").await);
    mia.publishes(json!("tea first")).await;
    ben.does(&format!("PUT /v2/me/following/{}", ann.id), json!({})).await;
    let public = ann.publishes(json!("tea for all #rare")).await;
    ann.publishes(json!({ "body": "tea for followers #secret", "visibility": "followers" })).await;
    ann.publishes(json!({ "body": "tea for @cho", "visibility": "mentioned" })).await;
    rig.send(ask("POST /files/upload?name=tea.txt").token(&ann.token).bytes("tea")).await;
    let group = json!({ "kind": "group", "name": "Two", "invited": [ben.id, cho.id] });
    let chat = ann.starts("POST /v2/conversations", group).await;
    ben.does(&format!("POST {chat}/members"), NONE).await;
    ann.says(&chat, "tea in a group").await;

    counts(&ann, 6, json!({ "post": 4, "file": 1, "message": 1 })).await;
    counts(&ben, 4, json!({ "post": 3, "message": 1 })).await;
    // An invitation grants no read access.
    counts(&cho, 3, json!({ "post": 3 })).await;
    let within = format!("GET {}", path(&format!("tea &conversation={}", &chat[18..])));
    cho.cannot(&within, NONE, "conversation_unknown").await;
    let visitor = rig.send(ask(&format!("GET {}", path("tea &facets=true")))).await.json();
    assert_eq!(
        (&visitor["total"], column(&visitor["facets"]["tags"], "/tag")),
        (&json!(2), json!(["rare"]))
    );
    cho.searches("secret", &[]).await;

    cho.does(&format!("PUT /v2/me/mutes/{}", ann.id), json!({})).await;
    counts(&cho, 1, json!({ "post": 1 })).await;
    cho.does(&format!("DELETE /v2/me/mutes/{}", ann.id), NONE).await;
    ann.does(&format!("PUT /v2/me/blocks/{}", cho.id), json!({})).await;
    counts(&cho, 1, json!({ "post": 1 })).await;
    cho.searches("rare", &[]).await;
    cho.searches("ann &matching=all", &[]).await;
    for typed in ["%40an", "%23rar"] {
        cho.finds(&format!("/v2/suggestions?q={typed}"), "/items", json!([])).await;
    }

    assert!(
        rig.send(ask("PUT /v2/operator/moderators/mia").token(&rig.operator)).await.status < 300
    );
    let acts = async |action: &str, subject: Value| {
        let body = json!({ "action": action, "subject": subject });
        mia.does("POST /v2/moderation/actions", body).await;
    };
    acts("suspend", json!({ "account": ann.id })).await;
    counts(&ben, 1, json!({ "post": 1 })).await;
    ben.searches("ann &matching=all", &[]).await;
    acts("unsuspend", json!({ "account": ann.id })).await;
    counts(&ben, 4, json!({ "post": 3, "message": 1 })).await;
    acts("take_down", json!({ "post": { "author": ann.id, "post": public } })).await;
    counts(&ben, 3, json!({ "post": 2, "message": 1 })).await;
    ben.does(&format!("DELETE {chat}/members/{}", ben.id), NONE).await;
    ben.does(&format!("DELETE /v2/me/following/{}", ann.id), NONE).await;
    counts(&ben, 1, json!({ "post": 1 })).await;

    cho.publishes(json!("tea at last")).await;
    counts(&ben, 2, json!({ "post": 2 })).await;
    cho.does("POST /v2/me/deletion", json!({ "password": "correct horse" })).await;
    counts(&ben, 1, json!({ "post": 1 })).await;
    ben.searches("cho &kind=person", &[]).await;
}

#[tokio::test]
async fn audiences_blocks_and_moderation_hold_in_counts() {
    only_what_may_be_seen_is_counted(&rig().await).await;
}

/// The indexer caches that an account has no profile, and that a hashtag has no public post.
#[tokio::test]
async fn results_follow_a_first_profile_and_every_lock() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let finds = async |user: &Person<'_>, search: &str, total: u64| {
        user.finds(&path(search), "/total", json!(total)).await;
    };
    ben.does(&format!("PUT /v2/me/following/{}", ann.id), json!({})).await;
    finds(&cho, "ann &kind=person", 1).await;
    ann.does("PATCH /v2/me/profile", json!({ "about": "Drinks sencha" })).await;
    finds(&cho, "sencha &kind=person", 1).await;

    ann.publishes(json!("#oolong for all")).await;
    for total in [2, 3] {
        finds(&cho, "oolong &kind=post", 1).await;
        finds(&cho, "oolong &kind=tag", 1).await;
        ann.does("PATCH /v2/me/profile", json!({ "is_locked": true })).await;
        finds(&cho, "oolong &kind=post,tag", 0).await;
        ann.publishes(json!("#oolong for few")).await;
        finds(&ben, "oolong &kind=post", total).await;
        finds(&cho, "oolong &kind=post,tag", 0).await;
        ann.does("PATCH /v2/me/profile", json!({ "is_locked": false })).await;
    }
}

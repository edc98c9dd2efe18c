//! Posts, messages and conversations: custom fields, and creating, reading, patching and deleting them.
//!
//! Covers: `chat`, `posts`.

use rig::{Rig, ask, rig};
use serde_json::{Value, json};

use crate::chat::person::{NONE, Person, column, three};

fn custom() -> Value {
    json!({ "id": 9_007_199_254_740_991_u64, "next": [null, 19.99], "title": "</script><b>차" })
}

fn path_of(post: &Value) -> String {
    format!("/v2/posts/{}", post["post"].as_str().expect("an id"))
}

/// The custom fields of all events of a name.
async fn in_events(rig: &Rig, name: &str) -> Vec<Value> {
    let mut found = Vec::new();
    for shard in 0..rig.client.router().metadata().cluster.shards {
        let read = ask(&format!("GET /v2/operator/shards/{shard}/events")).token(&rig.operator);
        let log = rig.send(read).await.json();
        for event in log["items"].as_array().expect("a list").iter().filter(|it| it["name"] == name)
        {
            let mut body: Value = event["body"].as_str().expect("a text").parse().expect("JSON");
            found.push(body["custom"].take());
        }
    }
    found
}

async fn is_exported(person: &Person<'_>, pointer: &str) -> bool {
    let export = person.get("/v2/me/export?limit=100").await;
    column(&export["items"], pointer).as_array().expect("a list").contains(&custom())
}

#[tokio::test]
async fn custom_fields_come_back_wherever_the_post_does() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let mut feed = ann.follows(&format!("feed:{}", ann.id)).await.unwrap();
    let mut posts = ben.follows(&format!("posts:{}", ann.id)).await.unwrap();
    let post =
        ann.does("POST /v2/posts", json!({ "body": "Teapot #tea", "custom": custom() })).await;
    assert_eq!((&post["custom"], &post["handle"]), (&custom(), &json!("ann")));
    assert_eq!(ben.get(&path_of(&post)).await, post);
    feed.gets("/post/custom", custom()).await;
    let live = posts.gets("/post/custom", custom()).await;
    assert_eq!(live["post"]["created_at"], post["created_at"]);
    let list = format!("/v2/posts?author={}", ann.id);
    for path in [list.as_str(), "/v2/tags/tea/posts"] {
        ben.finds(path, "/items/0", post.clone()).await;
    }
    ben.finds("/v2/search?q=teapot", "/items/0/post/custom", custom()).await;
    let page = ann.finds("/v2/me/feed?with_engagement=true", "/items/0/custom", custom()).await;
    assert_eq!(page["items"][0]["engagement"], post["engagement"]);
    assert!(is_exported(&ann, "/custom").await);

    let private = json!({ "body": "Hush", "visibility": "followers", "custom": custom() });
    let private = path_of(&ann.does("POST /v2/posts", private).await);
    ben.cannot(&format!("GET {private}"), NONE, "post_unknown").await;
    assert_eq!(ben.get(&list).await["items"], json!([post]));
    assert_eq!(in_events(&rig, "posts.published").await, [custom(), NONE]);
    ann.does(&format!("PUT /v2/me/blocks/{}", cho.id), NONE).await;
    for path in [list, path_of(&post)] {
        cho.is_refused_soon(&format!("GET {path}"), "user_blocked").await;
    }

    let of = json!({ "author": ann.id, "post": post["post"] });
    let comment = json!({ "body": "Fine", "reply_to": of, "custom": { "stars": 5 } });
    let comment = ben.does("POST /v2/posts", comment).await;
    let thread = path_of(&post).replace("/v2", &format!("/v2/users/{}", ann.id));
    ann.finds(&format!("{thread}/comments"), "/items/0/card/custom/stars", json!(5)).await;
    ann.finds(&format!("/v2/posts?author={}&filter=comments", ben.id), "/items/0", comment).await;
}

#[tokio::test]
async fn a_post_is_patched_and_outlasts_a_new_handle() {
    let rig = rig().await;
    let [ann, ben, _] = three(&rig).await;
    let mut post = ann.does("POST /v2/posts", json!({ "body": "Tea", "warning": "Hot" })).await;
    let (path, id) = (path_of(&post), post["post"].as_str().unwrap().to_owned());
    let update = format!("PATCH {path}");
    post["custom"] = custom();
    assert_eq!(ann.does(&update, json!({ "custom": custom() })).await, post);
    assert_eq!(in_events(&rig, "posts.edited").await, [custom()]);
    let edited = ann.does(&update, json!({ "body": "Coffee" })).await;
    assert!(edited["edited_at"].is_string());
    (post["body"], post["edited_at"]) = (json!("Coffee"), edited["edited_at"].clone());
    assert_eq!(edited, post);
    for bad in [json!([]), json!({ "a": 1_u64 << 53 }), json!({ "a": "x".repeat(8_185) })] {
        ann.cannot(&update, json!({ "custom": bad }), "invalid_input").await;
    }
    ann.cannot(&update, json!({ "body": null }), "invalid_input").await;
    ben.cannot(&update, json!({ "custom": null }), "post_unknown").await;
    ann.does(&update, json!({ "body": "Cocoa" })).await;
    assert_eq!(ben.get(&path).await["custom"], custom());
    let bare = ann.does(&update, json!({ "custom": null, "warning": null })).await;
    assert_eq!((bare.get("custom"), &bare["warning"]), (None, &NONE));

    ann.does("PUT /v2/me/handle", json!({ "handle": "anna" })).await;
    ben.is_refused_soon("GET /v2/handles/ann", "handle_unknown").await;
    let page = rig.send(ask(&format!("GET /u/ann/{id}"))).await;
    assert!(page.text().contains("Cocoa") && page.text().contains("/u/anna/"), "{page:?}");
    ann.does(&format!("DELETE {path}"), NONE).await;
    ben.cannot(&format!("GET {path}"), NONE, "post_unknown").await;

    let written = r#"{"size":"M","price":19.90,"count":1e2,"rate":0.12345678901234567891}"#;
    let body = format!(r#"{{"body": "Shirt", "custom": {}}}"#, written.replace(',', ", "));
    rig.send(ask("POST /v2/posts").token(&ann.token).json(body)).await;
    let list = rig.send(ask(&format!("GET /v2/posts?author={}&limit=1", ann.id))).await;
    assert!(list.text().contains(written), "{list:?}");
}

#[tokio::test]
async fn custom_fields_come_back_wherever_the_message_does() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let chat = ann.gathers("group", &[&ben, &cho]).await;
    let mut device = ben.device().await;
    let new = json!({ "client_id": "1", "body": "Teapot", "custom": custom() });
    let sent = ann.does(&format!("POST {chat}/messages"), new).await;
    assert_eq!((&sent["custom"], sent["created_at"].is_string()), (&custom(), true));
    device.gets("/message", sent.clone()).await;
    assert_eq!(ben.get(&chat).await["latest"], sent);
    ben.finds("/v2/search?q=teapot&kind=message", "/items/0/message/custom", custom()).await;
    assert_eq!(in_events(&rig, "chat.written").await, [custom()]);
    assert!(is_exported(&ann, "/message/custom").await);

    let (path, update) = (format!("{chat}/messages/1"), format!("PATCH {chat}/messages/1"));
    cho.does(&format!("PUT /v2/me/blocks/{}", ann.id), NONE).await;
    assert_eq!(cho.finds(&path, "/state", json!("hidden")).await.get("custom"), None);
    ben.cannot(&format!("GET {chat}/messages/2"), NONE, "message_unknown").await;
    ben.cannot(&update, json!({ "custom": null }), "message_not_own").await;
    let paid = ann.does(&update, json!({ "custom": { "paid": true } })).await;
    assert_eq!((&paid["body"], &paid["edited_at"]), (&sent["body"], &NONE));
    device.gets("/message/custom", json!({ "paid": true })).await;
    let edited = ann.does(&update, json!({ "body": "Cup" })).await;
    assert_eq!((&edited["body"], &edited["custom"]), (&json!("Cup"), &paid["custom"]));
    assert_eq!(ben.get(&path).await, edited);
    ann.does(&format!("DELETE {path}"), NONE).await;
    ben.cannot(&format!("GET {path}"), NONE, "message_unknown").await;
    assert!(!ben.recalls(&format!("chat:{}", ben.id)).await.contains("custom"));
}

#[tokio::test]
async fn conversations_have_custom_fields() {
    let rig = rig().await;
    let [ann, ben, _] = three(&rig).await;
    let new = json!({ "name": "Order", "invited": [ben.id], "custom": custom() });
    let mut made = ann.does("POST /v2/conversations", new).await;
    let group = format!("/v2/conversations/{}", made["conversation"].as_str().unwrap());
    ben.finds("/v2/me/conversations", "/items/0/custom", custom()).await;
    made["name"] = json!("Paid");
    assert_eq!(ann.does(&format!("PATCH {group}"), json!({ "name": "Paid" })).await, made);
    ben.does(&format!("POST {group}/members"), NONE).await;
    ben.cannot(&format!("PATCH {group}"), json!({ "custom": null }), "conversation_forbidden")
        .await;
    assert_eq!(ben.get(&group).await["custom"], custom());
    assert_eq!(in_events(&rig, "chat.conversation_written").await, [custom(), custom()]);
    let exported = json!({
        "kind": "conversation", "conversation": made["conversation"], "name": "Paid",
        "created_at": made["created_at"], "custom": custom(),
    });
    ben.finds("/v2/me/export?cursor=conversations", "/items/0", exported).await;
    ann.does(&format!("DELETE {group}"), NONE).await;
    assert_eq!(in_events(&rig, "chat.conversation_deleted").await, [NONE]);
    assert!(!is_exported(&ben, "/custom").await);

    let direct = ann.starts(&format!("PUT /v2/me/conversations/{}", ben.id), NONE).await;
    let own = ann.does(&format!("PATCH {direct}"), json!({ "custom": custom() })).await;
    let other = ben.does(&format!("PUT /v2/me/conversations/{}", ann.id), NONE).await;
    assert_eq!((&other["custom"], &other["created_at"]), (&custom(), &own["created_at"]));
    ann.cannot(&format!("PATCH {direct}"), json!({ "name": "Us" }), "conversation_direct").await;
    ann.cannot(&format!("DELETE {direct}"), NONE, "conversation_direct").await;
}

#[tokio::test]
async fn posts_and_messages_show_their_author_alike() {
    let rig = rig().await;
    let [ann, ben, _] = three(&rig).await;
    let chat = ann.gathers("group", &[&ben]).await;
    ann.does("POST /v2/posts", json!({ "body": "Tea" })).await;
    ann.does(&format!("POST {chat}/messages"), json!({ "client_id": "1", "body": "Tea" })).await;
    ann.does("PATCH /v2/me/profile", json!({ "display_name": "Ann", "custom": custom() })).await;
    let messages = format!("{chat}/messages");
    for list in ["/v2/me/feed".to_owned(), format!("/v2/posts?author={}", ann.id), messages] {
        let page = ann.finds(&list, "/items/0/author_custom", custom()).await;
        let author = ["author_id", "handle", "display_name"].map(|it| &page["items"][0][it]);
        assert_eq!(json!(author), json!([ann.id, "ann", "Ann"]), "{list}");
    }
    ben.finds("/v2/search?q=ann&kind=person", "/items/0/person/custom", custom()).await;
    assert!(is_exported(&ann, "/custom").await);
    for unchanged_then_removed in [custom(), NONE] {
        ann.does("PATCH /v2/me/profile", json!({ "custom": unchanged_then_removed })).await;
    }
    assert_eq!(in_events(&rig, "accounts.custom_changed").await, [custom(), NONE]);
}

#[tokio::test]
async fn of_two_edits_of_one_version_one_wins() {
    let rig = rig().await;
    let [ann, ..] = three(&rig).await;
    let post = ann.does("POST /v2/posts", json!({ "body": "Sofa", "warning": "Heavy" })).await;
    let group = ann.does("POST /v2/conversations", json!({ "kind": "group", "name": "Job" })).await;
    let group = format!("/v2/conversations/{}", group["conversation"].as_str().unwrap());
    ann.does(&format!("PATCH {group}"), json!({ "topic": "A sofa", "category": "Jobs" })).await;
    ann.does("PATCH /v2/me/profile", json!({ "about": "Courier", "display_name": "Ann" })).await;
    let asked = json!({ "body": "Who?", "client_id": "1" });
    let asked = ann.does(&format!("POST {group}/messages"), asked).await;
    let message = format!("{group}/messages/{}", asked["seq"]);
    let send = async |line: String, tag: &str, courier: &str| {
        let body = format!(r#"{{"custom": {{"fee": 9.90, "courier": "{courier}"}}}}"#);
        rig.send(ask(&line).token(&ann.token).header(format!("If-Match: {tag}")).json(body)).await
    };
    for path in [path_of(&post), message, group, "/v2/me/profile".to_owned()] {
        let read = async || ann.send(&format!("GET {path}"), NONE).await;
        let (seen, patch) = (read().await, || format!("PATCH {path}"));
        let seen = seen.header("etag").unwrap();
        let (one, other) = tokio::join!(send(patch(), seen, "kurt"), send(patch(), seen, "xaver"));
        let (won, lost) = if one.status == 200 { (one, other) } else { (other, one) };
        assert_eq!((won.status, lost.code().as_str()), (200, "version_outdated"), "{path}");
        assert_eq!(read().await.header("etag"), won.header("etag"), "{path}");
        let weak = format!("\"other\", W/{}", won.header("etag").unwrap());
        assert_eq!(send(patch(), &weak, "yusuf").await.status, 200, "{path}");
    }
}

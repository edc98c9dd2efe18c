//! The posts of a locked account, from before or after the lock, reach strangers through no route and no channel.
//!
//! Covers: `feeds`, `lists`, `polls`, `posts`, `reactions`, `recommendations`, `search`, `trends`.

use std::collections::BTreeSet;

use rig::{Rig, ask, quick};
use serde_json::{Value, json};
use testkit::{matching, until};

use crate::chat::person::{NONE, Person, three};

const MARKER: &str = "zebrafinch";

/// The address of each `GET` route in the description, with each of some sets of values for its parameters.
fn addresses(document: &Value, values: &[Value]) -> BTreeSet<String> {
    let paths = document["paths"].as_object().expect("paths").iter();
    // These answer to operators only, or never end.
    let is_tried = |path: &str| !path.contains("/operator/") && !path.starts_with("/connection/");
    let routes = paths.filter(|(path, it)| it["get"].is_object() && is_tried(path));
    let address = |(path, route): (&String, &Value), values: &Value| {
        let mut address = format!("{path}?");
        for parameter in route["get"]["parameters"].as_array().into_iter().flatten() {
            let name = parameter["name"].as_str()?;
            match (values[name].as_str(), parameter["in"] == "path") {
                (value, true) => address = address.replace(&format!("{{{name}}}"), value?),
                (Some(value), false) => address = format!("{address}{name}={value}&"),
                (None, false) => {}
            }
        }
        Some(address.trim_end_matches(['?', '&']).to_owned())
    };
    routes.flat_map(|route| values.iter().filter_map(move |it| address(route, it))).collect()
}

/// The addresses and channels that give the marker to a reader, or to a visitor.
async fn leaks(rig: &Rig, reader: &Person<'_>, ways: &[BTreeSet<String>; 2]) -> Vec<String> {
    let mut found = Vec::new();
    for address in &ways[0] {
        let line = format!("GET {address}");
        let answers = [reader.send(&line, NONE).await, rig.send(ask(&line)).await];
        found.extend(answers.iter().any(|it| it.text().contains(MARKER)).then_some(line));
    }
    for channel in &ways[1] {
        let heard = reader.recalls(channel).await + &reader.recovers(channel).await;
        found.extend(heard.contains(MARKER).then(|| channel.clone()));
    }
    found
}

/// Publishes a post with the marker in its text, a hashtag and its custom fields.
async fn publish(author: &Person<'_>, mut post: Value) -> Value {
    post["body"] = json!(format!("A nest of the {MARKER} #nest #nest{MARKER}"));
    post["custom"] = json!({ "bird": MARKER });
    let post = author.does("POST /v2/posts", post).await["post"].take();
    json!({ "author": author.id, "post": post })
}

#[tokio::test(flavor = "multi_thread")]
async fn strangers_find_nothing_of_a_locked_account() {
    let mut config = quick();
    config.settings.insert("posts.public_feed".to_owned(), 1);
    let rig = Rig::start(&config).await;
    let [ann, ben, cho] = three(&rig).await;
    ben.does(&format!("PUT /v2/me/following/{}", ann.id), NONE).await;
    cho.does(&format!("PUT /v2/me/following/{}", ben.id), NONE).await;
    let list = cho.does("POST /v2/me/lists", json!({ "name": "Birds" })).await["list"].take();
    cho.does(&format!("PUT /v2/me/lists/{}/members/{}", text(&list), ann.id), NONE).await;
    let open = json!({ "question": MARKER, "choices": [MARKER, "no"], "lasting_seconds": 600 });
    let poll = ann.does("POST /v2/polls", open).await["poll"].take();
    let asked = async |by: &Person<'_>, quote: &Value| {
        let post = by.does("POST /v2/posts", json!({ "body": "Birds?", "quote": quote })).await;
        json!({ "author": by.id, "post": post["post"] })
    };
    let old = publish(&ann, json!({ "attachments": [{ "poll": poll }] })).await;
    let mut posts = vec![old.clone(), asked(&cho, &NONE).await, asked(&ben, &old).await];
    posts.push(publish(&ann, json!({ "reply_to": posts[1], "warning": MARKER })).await);
    posts.push(publish(&ann, json!({ "quote": posts[1] })).await);
    let edit = async |post: &Value| {
        let path = format!("PATCH /v2/posts/{}", text(&post["post"]));
        ann.does(&path, json!({ "body": format!("The nest of a {MARKER}") })).await
    };
    edit(&old).await;
    ann.does(&format!("PUT /v2/me/pins/{}", text(&old["post"])), NONE).await;
    let reactions = format!("PUT /v2/users/{}/posts/{}/reactions", ann.id, text(&old["post"]));
    for (by, reaction) in [(&ben, "like"), (&ben, "share"), (&cho, "bookmark")] {
        by.does(&format!("{reactions}/{reaction}"), NONE).await;
    }
    let document = rig.send(ask("GET /openapi.json")).await.json();
    let ways = |posts: &[Value]| ways(&document, posts, [&cho.id, text(&list), text(&poll)]);
    cho.finds("/v2/search?q=nest&kind=post,comment", "/total", json!(3)).await;
    let before = leaks(&rig, &cho, &ways(&posts)).await;
    assert!(before.len() >= 19, "the test reaches too little: {before:#?}");

    ann.does("PATCH /v2/me/profile", json!({ "is_locked": true })).await;
    edit(&posts[4]).await;
    for post in [json!({}), json!({ "visibility": "public" }), json!({ "reply_to": posts[2] })] {
        posts.push(publish(&ann, post).await);
    }
    ben.finds("/v2/search?q=nest&kind=post,comment", "/total", json!(6)).await;
    let ways = ways(&posts);
    until("nothing leaks", async || matching(leaks(&rig, &cho, &ways).await, Vec::is_empty)).await;
    cho.finds("/v2/search?q=nest&limit=1&facets=true", "/total", json!(0)).await;
    cho.finds(&format!("/v2/posts/{}", text(&posts[1]["post"])), "/engagement/comments", json!(0))
        .await;

    // Only posts that were public and are unedited become public again.
    ann.does("PATCH /v2/me/profile", json!({ "is_locked": false })).await;
    cho.finds("/v2/search?q=nest&kind=post,comment", "/total", json!(2)).await;
    cho.finds("/v2/tags/nest/posts", "/items/0/post", posts[3]["post"].clone()).await;
}

fn text(value: &Value) -> &str {
    value.as_str().expect("an id")
}

/// The addresses and the channels that may lead a reader to some posts, the first of which is the locked account's.
fn ways(
    document: &Value,
    posts: &[Value],
    [reader, list, poll]: [&str; 3],
) -> [BTreeSet<String>; 2] {
    let author = text(&posts[0]["author"]);
    let of_post = |it: &Value| json!({ "user": it["author"], "post": it["post"], "handle": "ann", "reaction": "like" });
    let mut values: Vec<_> = posts.iter().map(of_post).collect();
    values.extend(
        ["posts", "comments", "pinned"].map(|it| json!({ "author": author, "filter": it })),
    );
    values.extend(["nest", "%23nest"].map(|it| json!({ "q": it })));
    values.push(json!({ "tag": "nest", "list": list, "poll": poll, "reaction": "bookmark" }));
    let mut channels = BTreeSet::from(["public:all".to_owned(), format!("posts:{author}")]);
    channels.extend([
        format!("feed:{reader}"),
        format!("notifications:{reader}"),
        format!("poll:{poll}"),
    ]);
    channels.extend(posts.iter().map(|it| format!("post:{}", text(&it["post"]))));
    [addresses(document, &values), channels]
}

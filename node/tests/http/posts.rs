//! Actions on posts, over HTTP and a socket: reactions, comments, mentions, hashtags, edits and pins.
//!
//! Covers: `reactions`.

use entity::{Id, Time};
use futures::future::join_all;
use rig::{Rig, TestResponse, User, ask, rig};
use serde_json::{Value, json};
use testkit::{matching, until};

use crate::socket::Socket;

pub(crate) async fn send(rig: &Rig, user: &User, line: &str, body: &Value) -> TestResponse {
    let request = ask(line).token(&user.token);
    rig.send(if body.is_null() { request } else { request.json(body.to_string()) }).await
}

pub(crate) async fn get(rig: &Rig, user: &User, path: &str) -> Value {
    let answer = send(rig, user, &format!("GET {path}"), &Value::Null).await;
    assert_eq!(answer.status, 200, "{path}: {answer:?}");
    answer.json()
}

pub(crate) async fn publish(rig: &Rig, user: &User, post: &Value) -> String {
    let answer = send(rig, user, "POST /v2/posts", post).await;
    assert_eq!(answer.status, 201, "{answer:?}");
    answer.field("post")
}

pub(crate) async fn done(rig: &Rig, user: &User, line: &str, body: &Value) {
    let answer = send(rig, user, line, body).await;
    assert_eq!(answer.status, 204, "{line}: {answer:?}");
}

pub(crate) async fn refused(rig: &Rig, user: &User, line: &str, body: &Value) -> (u16, String) {
    let answer = send(rig, user, line, body).await;
    (answer.status, answer.code())
}

/// Waits until a part of an answer is as expected: messages between entities are asynchronous.
pub(crate) async fn becomes(rig: &Rig, user: &User, path: &str, (part, expected): (&str, Value)) {
    until(&format!("{path} has {expected} at {part}"), async || {
        matching(get(rig, user, path).await, |it| it.pointer(part) == Some(&expected))
    })
    .await;
}

/// A read that waited for a delivery in vain would get 503 after two seconds.
#[tokio::test]
async fn forged_ids_of_posts_are_unknown_without_a_wait() {
    let rig = rig().await;
    // A shard that exists, some that a split could have made, and some that no cluster has.
    let shards = [0, 1_024, u32::MAX].into_iter().chain(1_000..1_016);
    let ids = shards.map(|it| Id::of_record(Time(1), it, 0));
    let lines: Vec<_> = ids.map(|it| format!("GET /v2/posts/{it}")).collect();
    let answers = join_all(lines.iter().map(|it| rig.send(ask(it)))).await;
    for (line, answer) in lines.iter().zip(answers) {
        assert_eq!((answer.status, answer.code()), (404, "post_unknown".to_owned()), "{line}");
    }
}

#[tokio::test]
async fn posts_are_liked_shared_and_bookmarked() {
    let rig = rig().await;
    let (ann, bob) = (rig.register("ann").await, rig.register("bob").await);
    let post = publish(&rig, &ann, &json!({ "body": "Tea?" })).await;
    let of = format!("/v2/users/{}/posts/{post}/reactions", ann.id);

    let mut watching = Socket::connected(&rig, &ann.token).await;
    watching.say(&json!({ "id": 2, "subscribe": { "channel": format!("post:{post}") } })).await;
    assert!(watching.hear().await["subscribe"].is_object());
    for reaction in ["like", "like", "share", "bookmark"] {
        done(&rig, &bob, &format!("PUT {of}/{reaction}"), &json!({})).await;
    }
    let told = watching.hear().await;
    assert_eq!(told["push"]["pub"]["data"]["counted"]["likes"], 1, "{told}");

    // The reader's own reactions show at once; the counts are eventually consistent.
    let own = get(&rig, &bob, &of).await;
    let own = ["is_liked", "is_shared", "is_bookmarked"].map(|it| own[it] == json!(true));
    assert_eq!(own, [true; 3]);
    becomes(&rig, &ann, &of, ("/likes", json!(1))).await;
    becomes(&rig, &ann, &of, ("/shares", json!(1))).await;
    assert_eq!(get(&rig, &ann, &format!("{of}/like")).await["items"][0]["handle"], "bob");
    let private = refused(&rig, &ann, &format!("GET {of}/bookmark"), &Value::Null).await;
    assert_eq!(private, (403, "reactions_private".to_owned()));
    let marked = get(&rig, &bob, "/v2/me/reactions/bookmark").await;
    assert_eq!(marked["items"][0]["body"], "Tea?", "{marked}");

    done(&rig, &bob, &format!("DELETE {of}/like"), &Value::Null).await;
    becomes(&rig, &bob, &of, ("/likes", json!(0))).await;
    done(&rig, &ann, &format!("DELETE /v2/posts/{post}"), &Value::Null).await;
    let late = refused(&rig, &bob, &format!("PUT {of}/like"), &json!({})).await;
    assert_eq!(late, (404, "post_unknown".to_owned()));
    becomes(&rig, &bob, "/v2/me/reactions/bookmark", ("/items", json!([]))).await;
}

#[tokio::test]
async fn comments_make_a_thread() {
    let rig = rig().await;
    let (ann, bob) = (rig.register("ann").await, rig.register("bob").await);
    let post = publish(&rig, &ann, &json!({ "body": "Tea?" })).await;
    let of = format!("/v2/users/{}/posts/{post}", ann.id);
    let reply_to = |author: &User, post: &str| json!({ "author": author.id, "post": post });

    let yes = json!({ "body": "Yes", "reply_to": reply_to(&ann, &post) });
    let yes = publish(&rig, &bob, &yes).await;
    let green = json!({ "body": "Green?", "reply_to": reply_to(&bob, &yes) });
    let green = publish(&rig, &ann, &green).await;
    let comments = format!("{of}/comments?order=newest");
    becomes(&rig, &ann, &comments, ("/items/0/card/body", json!("Yes"))).await;
    becomes(&rig, &ann, &comments, ("/items/0/card/engagement/comments", json!(1))).await;
    let above = format!("/v2/users/{}/posts/{green}/ancestors", ann.id);
    becomes(&rig, &bob, &above, ("/items/0/card/body", json!("Tea?"))).await;
    assert_eq!(get(&rig, &bob, &above).await["items"][1]["post"], *yes);

    // A comment reaches no feed, and is not among the posts of its author.
    assert_eq!(get(&rig, &bob, "/v2/me/feed").await["items"], json!([]));
    assert_eq!(get(&rig, &bob, &format!("/v2/posts?author={}", bob.id)).await["items"], json!([]));
    let own = get(&rig, &ann, &format!("/v2/posts?author={}&filter=comments", bob.id)).await;
    assert_eq!(own["items"][0]["reply_to"]["post"], *post, "{own}");

    // A deleted post leaves a gap, and takes no more comments.
    done(&rig, &bob, &format!("DELETE /v2/posts/{yes}"), &Value::Null).await;
    becomes(&rig, &ann, &comments, ("/items/0/card", Value::Null)).await;
    becomes(&rig, &ann, &above, ("/items/1/card", Value::Null)).await;
    let late = json!({ "body": "Me too", "reply_to": reply_to(&bob, &yes) });
    let late = refused(&rig, &ann, "POST /v2/posts", &late).await;
    assert_eq!(late, (404, "post_unknown".to_owned()));
    done(&rig, &ann, &format!("DELETE /v2/posts/{green}"), &Value::Null).await;
    becomes(&rig, &ann, &comments, ("/items", json!([]))).await;
}

#[tokio::test]
async fn posts_are_tagged_edited_and_pinned() {
    let rig = rig().await;
    let (ann, bob) = (rig.register("ann").await, rig.register("bob").await);
    let body = "שלום @bob @nobody #한글 👩‍💻";
    let post = publish(&rig, &ann, &json!({ "body": body, "warning": "Tea" })).await;
    let of = format!("/v2/posts/{post}");
    let view = get(&rig, &bob, &of).await;
    assert_eq!((&view["body"], &view["warning"]), (&json!(body), &json!("Tea")));
    assert_eq!(view["mentions"], json!([{ "user": bob.id, "handle": "bob" }]));
    let tag = "/v2/tags/%ED%95%9C%EA%B8%80/posts";
    becomes(&rig, &bob, tag, ("/items/0/post", json!(post))).await;

    let edited = json!({ "body": "Shalom" });
    assert_eq!(send(&rig, &ann, &format!("PATCH {of}"), &edited).await.status, 200);
    let view = get(&rig, &bob, &of).await;
    assert!(view["body"] == "Shalom" && view["edited_at"].is_string(), "{view}");
    let history = get(&rig, &bob, &format!("/v2/users/{}/posts/{post}/history", ann.id)).await;
    assert_eq!(history["items"][0]["body"], body, "{history}");
    becomes(&rig, &bob, "/v2/me/feed", ("/items", json!([]))).await;
    becomes(&rig, &ann, "/v2/me/feed", ("/items/0/body", json!("Shalom"))).await;
    becomes(&rig, &bob, tag, ("/items", json!([]))).await;

    done(&rig, &ann, &format!("PUT /v2/me/pins/{post}"), &json!({})).await;
    let pins = format!("/v2/posts?author={}&filter=pinned", ann.id);
    assert_eq!(get(&rig, &bob, &pins).await["items"][0]["post"], *post);
    let cases = [
        ("PATCH /v2/posts/00000000000000000000000001", edited, "post_unknown"),
        ("PUT /v2/me/pins/00000000000000000000000001", json!({}), "post_unknown"),
        ("POST /v2/posts", json!({ "body": "a", "warning": "\u{200B}" }), "post_warning_blank"),
        ("POST /v2/posts", json!({ "body": "\u{200B}\u{3164}" }), "post_body_blank"),
    ];
    for (line, body, code) in cases {
        assert_eq!(refused(&rig, &ann, line, &body).await.1, code, "{line} {body}");
    }
}

/// Publishes a post and returns its path.
async fn published(rig: &Rig, user: &User, post: &Value) -> String {
    format!("/v2/posts/{}", publish(rig, user, post).await)
}

#[tokio::test]
async fn a_post_is_read_by_those_it_is_for() {
    let rig = rig().await;
    let (ann, fan) = (rig.register("ann").await, rig.register("fan").await);
    let (named, other) = (rig.register("named").await, rig.register("other").await);
    done(&rig, &fan, &format!("PUT /v2/me/following/{}", ann.id), &json!({})).await;
    let post = |visibility: &str| json!({ "body": "#tea, @named?", "visibility": visibility });
    let public = published(&rig, &ann, &post("public")).await;
    let followers = published(&rig, &ann, &post("followers")).await;
    let mentioned = published(&rig, &ann, &post("mentioned")).await;

    let posts = format!("/v2/posts?author={}", ann.id);
    becomes(&rig, &fan, &posts, ("/items/0/visibility", json!("followers"))).await;
    let readers = [(&ann, [200; 3]), (&fan, [200, 200, 404]), (&named, [200; 3])];
    for (reader, expected) in readers.into_iter().chain([(&other, [200, 404, 404])]) {
        for (path, expected) in [&public, &followers, &mentioned].into_iter().zip(expected) {
            let history = path.replace("/v2", &format!("/v2/users/{}", ann.id)) + "/history";
            for line in [format!("GET {path}"), format!("GET {history}")] {
                let answer = send(&rig, reader, &line, &Value::Null).await;
                assert_eq!(answer.status, expected, "{line} by {}: {answer:?}", reader.id);
            }
        }
    }

    // Lists skip posts that the reader may not read, and continue after them.
    let page = get(&rig, &other, &format!("{posts}&limit=1")).await;
    assert_eq!(page["items"][0]["visibility"], "public", "{page}");
    let aside = format!("/v2/posts?author={}&filter=comments", ann.id);
    assert_eq!(get(&rig, &fan, &aside).await["items"], json!([]));
    assert_eq!(get(&rig, &named, &aside).await["items"][0]["visibility"], "mentioned");
    let pinned = followers.rsplit('/').next().expect("a post");
    done(&rig, &ann, &format!("PUT /v2/me/pins/{pinned}"), &json!({})).await;
    let pins = format!("/v2/posts?author={}&filter=pinned", ann.id);
    assert_eq!(get(&rig, &fan, &pins).await["items"][0]["post"], *pinned);
    assert_eq!(get(&rig, &other, &pins).await["items"], json!([]));

    // Feeds have posts for followers; tags have only public ones.
    becomes(&rig, &fan, "/v2/me/feed", ("/items/1/visibility", json!("public"))).await;
    becomes(&rig, &fan, "/v2/me/feed", ("/items/0/visibility", json!("followers"))).await;
    becomes(&rig, &ann, "/v2/tags/tea/posts", ("/items/0/visibility", json!("public"))).await;
    assert_eq!(get(&rig, &ann, "/v2/tags/tea/posts").await["items"].as_array().unwrap().len(), 1);

    // An edit changes the text, and not who reads it.
    let edited = send(&rig, &ann, &format!("PATCH {followers}"), &json!({ "body": "#tea" })).await;
    assert_eq!(edited.status, 200, "{edited:?}");
    assert_eq!(get(&rig, &fan, &followers).await["visibility"], "followers");
    assert_eq!(send(&rig, &named, &format!("GET {followers}"), &Value::Null).await.status, 404);
}

#[tokio::test]
async fn a_post_refers_to_what_its_author_may_read() {
    let rig = rig().await;
    let (ann, bob) = (rig.register("ann").await, rig.register("bob").await);
    let of = |user: &User, post: &str| json!({ "author": user.id, "post": post });
    let public = publish(&rig, &ann, &json!({ "body": "Tea?" })).await;
    let private = json!({ "body": "@bob, tea?", "visibility": "mentioned" });
    let private = publish(&rig, &ann, &private).await;
    let secret = publish(&rig, &ann, &json!({ "body": "Tea", "visibility": "followers" })).await;
    let deleted = publish(&rig, &ann, &json!({ "body": "Coffee?" })).await;
    done(&rig, &ann, &format!("DELETE /v2/posts/{deleted}"), &Value::Null).await;
    let poll = json!({ "question": "Tea?", "choices": ["yes", "no"], "lasting_seconds": 60 });
    let poll = send(&rig, &bob, "POST /v2/polls", &poll).await.field("poll");
    let poll = json!({ "poll": poll });

    let quote = json!({ "body": "Yes", "quote": of(&ann, &public), "attachments": [poll] });
    let quote = published(&rig, &bob, &quote).await;
    let view = get(&rig, &ann, &quote).await;
    assert_eq!((&view["quote"], &view["attachments"][0]), (&of(&ann, &public), &poll), "{view}");
    let no_poll = json!({ "poll": public });
    let cases = [
        (json!({ "reply_to": of(&ann, &deleted) }), 404, "post_unknown"),
        (json!({ "reply_to": of(&ann, &secret) }), 404, "post_unknown"),
        (json!({ "quote": of(&ann, &deleted) }), 404, "post_unknown"),
        (json!({ "quote": of(&ann, &secret) }), 404, "post_unknown"),
        (json!({ "quote": of(&ann, &private) }), 409, "post_not_public"),
        (json!({ "attachments": [no_poll] }), 404, "poll_unknown"),
        (json!({ "attachments": [poll, poll, poll, poll, poll] }), 422, "post_attachment_count"),
        (json!({ "attachments": [{ "file": public }] }), 422, "invalid_input"),
        (json!({ "visibility": "friends" }), 422, "invalid_input"),
    ];
    for (mut post, status, code) in cases {
        post["body"] = json!("Yes");
        let refusal = refused(&rig, &bob, "POST /v2/posts", &post).await;
        assert_eq!(refusal, (status, code.to_owned()), "{post}");
    }
    assert_eq!(get(&rig, &bob, &format!("/v2/users/{}/counts", bob.id)).await["posts"], 1);

    // Neither side of a block reads, answers, quotes or mentions the other. The other side learns of it in a moment.
    done(&rig, &ann, &format!("PUT /v2/me/blocks/{}", bob.id), &json!({})).await;
    let blocked = (403, "user_blocked".to_owned());
    let line = format!("GET /v2/posts/{public}");
    until("the block arrives", async || send(&rig, &bob, &line, &Value::Null).await.status != 200)
        .await;
    assert_eq!(refused(&rig, &bob, &line, &Value::Null).await, blocked);
    let lists = ["posts", "comments", "pinned"]
        .map(|it| format!("GET /v2/posts?author={}&filter={it}", ann.id));
    let history = format!("GET /v2/users/{}/posts/{public}/history", ann.id);
    for line in lists.into_iter().chain([history]) {
        assert_eq!(refused(&rig, &bob, &line, &Value::Null).await, blocked, "{line}");
    }
    let quote = quote.rsplit('/').next().expect("a post");
    for field in ["reply_to", "quote"] {
        for (user, of) in [(&bob, of(&ann, &public)), (&ann, of(&bob, quote))] {
            let post = json!({ "body": "Yes", field: of });
            assert_eq!(refused(&rig, user, "POST /v2/posts", &post).await, blocked, "{post}");
        }
    }
    let called = published(&rig, &bob, &json!({ "body": "@ann?" })).await;
    assert_eq!(get(&rig, &bob, &called).await["mentions"], json!([]));
}

//! Visibility of posts, threads and polls, on every route and channel. The privacy simulation tries the same in all orders.
//!
//! Covers: `feeds`, `polls`, `posts`, `reactions`.

use rig::{Rig, ask, rig};
use serde_json::{Value, json};

use crate::chat::person::{NONE, Person, column, three};
use crate::socket::Socket;

/// A post: how it is referred to, and the prefix of its thread, history and reactions.
struct Post {
    of: Value,
    id: String,
    path: String,
}

async fn publish(author: &Person<'_>, post: Value) -> Post {
    let id = author.does("POST /v2/posts", post).await["post"].as_str().expect("an id").to_owned();
    let of = json!({ "author": author.id, "post": id });
    Post { of, path: format!("/v2/users/{}/posts/{id}", author.id), id }
}

async fn follow(reader: &Person<'_>, author: &Person<'_>, followers: u32) {
    reader.does(&format!("PUT /v2/me/following/{}", author.id), NONE).await;
    await_followers(author, followers).await;
}

async fn await_followers(author: &Person<'_>, followers: u32) {
    author.finds(&format!("/v2/users/{}/counts", author.id), "/followers", json!(followers)).await;
}

/// Blocks, and waits until the other side knows.
async fn block(user: &Person<'_>, other: &Person<'_>) {
    user.does(&format!("PUT /v2/me/blocks/{}", other.id), NONE).await;
    other.is_refused_soon(&format!("GET /v2/users/{}/counts", user.id), "user_blocked").await;
}

async fn history(rig: &Rig, reader: &Person<'_>, channel: &str) -> String {
    let mut socket = Socket::connected(rig, &reader.token).await;
    socket.say(&json!({ "id": 2, "history": { "channel": channel, "limit": 99 } })).await;
    let reply = socket.hear().await;
    assert!(reply["history"].is_object(), "{reply}");
    reply.to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_follower_gets_no_edit_and_no_poll() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    follow(&ben, &ann, 1).await;
    follow(&cho, &ann, 2).await;
    let feed = format!("feed:{}", ben.id);
    let mut live = ben.follows(&feed).await.expect("it is his own");
    let mut stays = cho.follows(&format!("feed:{}", cho.id)).await.expect("it is her own");
    let open = json!({ "question": "Move?", "choices": ["yes", "no"], "lasting_seconds": 600 });
    let poll = ann.does("POST /v2/polls", open).await["poll"].take();
    let attachments = json!([{ "poll": poll }]);
    let post = json!({ "body": "old flat", "visibility": "followers", "attachments": attachments });
    let post = publish(&ann, post).await;
    live.gets("/post/body", json!("old flat")).await;

    ann.does(&format!("DELETE /v2/me/followers/{}", ben.id), NONE).await;
    await_followers(&ann, 1).await;
    ann.does(&format!("PATCH /v2/posts/{}", post.id), json!({ "body": "new flat" })).await;
    cho.finds("/v2/me/feed", "/items/0/body", json!("new flat")).await;
    stays.gets("/edited/body", json!("new flat")).await;

    assert!(history(&rig, &cho, &format!("feed:{}", cho.id)).await.contains("new flat"));
    assert!(!history(&rig, &ben, &feed).await.contains("flat"));
    let id = poll.as_str().expect("an id");
    ben.is_refused_soon(&format!("GET /v2/polls/{id}"), "poll_unknown").await;
    ben.cannot(&format!("POST /v2/polls/{id}/votes"), json!({ "choice": 0 }), "poll_unknown").await;
    assert!(ben.follows(&format!("poll:{id}")).await.is_none());
    cho.does(&format!("POST /v2/polls/{id}/votes"), json!({ "choice": 0 })).await;
    for reader in [&ben, &cho] {
        let shown = json!({ "body": "Look", "attachments": attachments });
        reader.cannot("POST /v2/posts", shown, "poll_unknown").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_block_holds_on_channels_and_for_earlier_comments() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let (garden, other) = (
        publish(&ann, json!({ "body": "Garden" })).await,
        publish(&cho, json!({ "body": "Tea" })).await,
    );
    let comment = publish(&ben, json!({ "body": "Nice", "reply_to": garden.of })).await;
    ann.finds(&format!("{}/comments", garden.path), "/items/0/post", json!(comment.id)).await;
    let (posts, thread) = (format!("posts:{}", ann.id), format!("post:{}", other.id));
    let mut of_ann = ben.follows(&posts).await.expect("there is no block yet");
    let mut of_ben = ben.follows(&thread).await.expect("it is public");
    let mut of_cho = cho.follows(&thread).await.expect("it is public");

    block(&ann, &ben).await;
    of_ann.is_unsubscribed().await;
    assert!(ben.follows(&posts).await.is_none());
    assert!(ben.follows(&format!("post:{}", garden.id)).await.is_none());
    ben.cannot(
        &format!("PATCH /v2/posts/{}", comment.id),
        json!({ "body": "Ugly" }),
        "user_blocked",
    )
    .await;

    let answer = publish(&ann, json!({ "body": "Kingfisher", "reply_to": other.of })).await;
    of_cho.gets("/commented/body", json!("Kingfisher")).await;
    of_ben.gets("/comment_deleted/post", json!(answer.id)).await;
    assert!(!history(&rig, &ben, &thread).await.contains("Kingfisher"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_or_blocked_user_writes_nothing_more_on_a_post() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    follow(&ben, &ann, 1).await;
    let private = publish(&ann, json!({ "body": "A ladder?", "visibility": "followers" })).await;
    let answer = publish(&ben, json!({ "body": "Take mine", "reply_to": private.of })).await;
    let public = publish(&ann, json!({ "body": "Garden" })).await;
    let comment = publish(&cho, json!({ "body": "Nice", "reply_to": public.of })).await;
    let below = json!({ "body": "Is it?", "reply_to": comment.of });
    let deeper = publish(&ben, below.clone()).await;
    let quote = publish(&ben, json!({ "body": "Look", "quote": public.of })).await;
    cho.finds(&format!("{}/comments", public.path), "/items/0/post", json!(comment.id)).await;
    let edit = |post: &Post| format!("PATCH /v2/posts/{}", post.id);

    ann.does(&format!("DELETE /v2/me/followers/{}", ben.id), NONE).await;
    await_followers(&ann, 0).await;
    ben.cannot(&edit(&answer), json!({ "body": "Ugly" }), "post_unknown").await;

    block(&ann, &ben).await;
    ben.cannot("POST /v2/posts", below, "user_blocked").await;
    for post in [&deeper, &quote] {
        ben.cannot(&edit(post), json!({ "body": "Ugly" }), "user_blocked").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_private_thread_reaches_the_answered_and_no_stranger() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    follow(&ben, &ann, 1).await;
    let question = publish(&ann, json!({ "body": "A ladder?", "visibility": "followers" })).await;
    let thread = format!("post:{}", question.id);
    let mut live = ann.follows(&thread).await.expect("it is her own");
    let answer = publish(&ben, json!({ "body": "Take mine", "reply_to": question.of })).await;
    assert_eq!(
        live.gets("/commented/body", json!("Take mine")).await["commented"]["visibility"],
        "followers"
    );
    ben.does(&format!("PATCH /v2/posts/{}", answer.id), json!({ "body": "Take ours" })).await;
    ann.finds(&format!("{}/comments", question.path), "/items/0/card/body", json!("Take ours"))
        .await;

    assert!(cho.follows(&thread).await.is_none());
    for is_deleted in [false, true] {
        if is_deleted {
            ann.does(&format!("DELETE /v2/posts/{}", question.id), NONE).await;
        }
        for (post, part) in [(&question, "comments"), (&answer, "ancestors")] {
            for path in [post.path.clone(), format!("/v2/users/{}/posts/{}", cho.id, post.id)] {
                cho.cannot(&format!("GET {path}/{part}"), NONE, "post_unknown").await;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_private_comment_is_neither_counted_nor_named_to_strangers() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let post = publish(&ann, json!({ "body": "Hello" })).await;
    let thread = format!("post:{}", post.id);
    let mut of_ann = ann.follows(&thread).await.expect("it is her own");
    let mut of_cho = cho.follows(&thread).await.expect("it is public");
    let whisper = json!({ "body": "Psst", "reply_to": post.of, "visibility": "mentioned" });
    let whisper = publish(&ben, whisper).await;
    of_ann.gets("/commented/body", json!("Psst")).await;
    of_cho.gets("/counted/comments", json!(0)).await;
    let counts = format!("{}/reactions", post.path);
    assert_eq!(cho.get(&counts).await["comments"], 0);
    ann.finds(&counts, "/comments", json!(1)).await;

    ben.does(&format!("DELETE /v2/posts/{}", whisper.id), NONE).await;
    of_ann.gets("/comment_deleted/post", json!(whisper.id)).await;
    assert!(!history(&rig, &cho, &thread).await.contains(&whisper.id));
    let aloud = publish(&ben, json!({ "body": "Aloud", "reply_to": post.of })).await;
    of_cho.gets("/counted/comments", json!(1)).await;

    publish(&ann, json!({ "body": "Hush", "reply_to": aloud.of, "visibility": "mentioned" })).await;
    let (comments, count) =
        (format!("{}/comments", post.path), "/items/0/card/engagement/comments");
    ben.finds(&comments, count, json!(1)).await;
    cho.finds(&comments, count, json!(0)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_block_hides_earlier_answers_from_everybody_while_it_holds() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let post = publish(&ann, json!({ "body": "Hello" })).await;
    let rude = publish(&ben, json!({ "body": "Rude", "reply_to": post.of })).await;
    let deeper = publish(&cho, json!({ "body": "Why?", "reply_to": rude.of })).await;
    let comments = format!("{}/comments", post.path);

    for (user, other) in [(&ann, &ben), (&ben, &ann)] {
        cho.finds(&comments, "/items/0/card/body", json!("Rude")).await;
        block(user, other).await;
        cho.finds(&comments, "/items", json!([])).await;
        cho.finds(&format!("{}/ancestors", deeper.path), "/items/1/card", NONE).await;
        assert!(!history(&rig, &cho, &format!("post:{}", post.id)).await.contains("Rude"));
        user.does(&format!("DELETE /v2/me/blocks/{}", other.id), NONE).await;
    }
    cho.finds(&comments, "/items/0/card/body", json!("Rude")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn readers_are_accounts_and_newcomers_read_nothing_from_before() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let post = publish(&ann, json!({ "body": "@ben first", "visibility": "mentioned" })).await;
    ben.does("PUT /v2/me/handle", json!({ "handle": "benjamin" })).await;
    for body in ["@ben @cho second", "@ben @cho third"] {
        ann.does(&format!("PATCH /v2/posts/{}", post.id), json!({ "body": body })).await;
    }

    let history = format!("{}/history", post.path);
    let all = json!(["@ben first", "@ben @cho second"]);
    for (reader, expected) in [(&ann, &all), (&ben, &all), (&cho, &json!(["@ben @cho second"]))] {
        assert_eq!(&column(&reader.get(&history).await["items"], "/body"), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_author_removes_comments_at_any_depth() {
    let rig = rig().await;
    let [ann, ben, cho] = three(&rig).await;
    let post = publish(&ann, json!({ "body": "Hello" })).await;
    let rude = publish(&ben, json!({ "body": "Rude", "reply_to": post.of })).await;
    let deeper = publish(&cho, json!({ "body": "Worse", "reply_to": rude.of })).await;
    let comments = format!("{}/comments", post.path);
    cho.finds(&format!("{}/comments", rude.path), "/items/0/post", json!(deeper.id)).await;
    cho.finds(&comments, "/items/0/post", json!(rude.id)).await;

    cho.cannot(&format!("DELETE {comments}/{}", rude.id), NONE, "post_not_own").await;
    cho.cannot(&format!("DELETE {}/comments/{}", deeper.path, rude.id), NONE, "comment_unknown")
        .await;
    ann.does(&format!("DELETE {comments}/{}", rude.id), NONE).await;
    cho.finds(&comments, "/items/0/card", NONE).await;
    cho.finds(&format!("{}/ancestors", deeper.path), "/items/1/card", NONE).await;
    ann.does(&format!("DELETE {comments}/{}", deeper.id), NONE).await;
    cho.finds(&comments, "/items", json!([])).await;
    assert_eq!(ben.get(&format!("/v2/posts/{}", rude.id)).await["body"], "Rude");
}

#[tokio::test(flavor = "multi_thread")]
async fn public_posts_need_no_account() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    let public = publish(&ann, json!({ "body": "For all" })).await;
    let private = publish(&ann, json!({ "body": "For few", "visibility": "followers" })).await;

    let paths = |post: &Post| {
        let parts = ["history", "comments", "ancestors", "reactions"]
            .map(|it| format!("{}/{it}", post.path));
        parts.into_iter().chain([format!("/v2/posts/{}", post.id)])
    };
    for (public, private) in paths(&public).zip(paths(&private)) {
        assert_eq!(rig.send(ask(&format!("GET {public}"))).await.status, 200, "{public}");
        assert_eq!(
            rig.send(ask(&format!("GET {private}"))).await.code(),
            "post_unknown",
            "{private}"
        );
    }
    let listed = rig.send(ask(&format!("GET /v2/posts?author={}", ann.id))).await.json();
    assert_eq!(column(&listed["items"], "/body"), json!(["For all"]));
    for path in [format!("/v2/users/{}", ann.id), "/v2/handles/ann".to_owned()] {
        assert_eq!(rig.send(ask(&format!("GET {path}"))).await.status, 200, "{path}");
    }
}

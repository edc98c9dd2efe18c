//! Relations between users, over HTTP: followers, requests to follow, blocks, and mutes.
//!
//! Covers: `blocks`, `follows`.

use std::str::FromStr;

use actors::accounts::api::UserId;
use actors::follows::api::{FollowerId, RequestFollow};
use actors::posts::api::{AuthorId, PublishPost};
use cluster::request::ShardResponse;
use entity::operation::StepRequest;
use entity::registry::EncodedOutcome;
use entity::{Caller, Command, Data, Key, Kind, Release};
use rig::{Rig, User, rig};
use serde_json::{Value, json};

use crate::posts::{becomes, done, get, publish, refused};

fn id(user: &User) -> UserId {
    FromStr::from_str(&user.id).expect("an id")
}

/// Sends a command without the gateway, as another service would.
async fn tell<C: Command>(rig: &Rig, key: &<C::Kind as Kind>::Key, command: &C) -> C::Reply {
    let to = entity::EntityAddress { kind: C::Kind::TAG, key: key.to_bytes() };
    let request = StepRequest { to, tag: C::TAG, body: command.encoded(Release::NEWEST) };
    let answer = rig.client.command(Caller::Operator, None, request).await;
    let ShardResponse::Outcome(EncodedOutcome::Reply(reply)) = answer else { panic!("{answer:?}") };
    C::Reply::decode(&reply).expect("its reply")
}

/// Handles of the people in a list.
async fn handles(rig: &Rig, user: &User, path: &str) -> Vec<Value> {
    let page = get(rig, user, path).await;
    page["items"].as_array().expect("a list").iter().map(|it| it["handle"].clone()).collect()
}

#[tokio::test]
async fn a_block_ends_follows_and_keeps_both_apart() {
    let rig = rig().await;
    let (ann, eve) = (rig.register("ann").await, rig.register("eve").await);
    let of = |user: &User, what: &str| format!("/v2/users/{}/{what}", user.id);
    for (follower, user) in [(&eve, &ann), (&ann, &eve)] {
        done(&rig, follower, &format!("PUT /v2/me/following/{}", user.id), &json!({})).await;
    }
    let followers = of(&ann, "followers");
    becomes(&rig, &ann, &followers, ("/items/0/handle", json!("eve"))).await;
    let following = get(&rig, &eve, &of(&ann, "following")).await;
    assert!(following["items"][0]["since"].is_string(), "{following}");
    let post = publish(&rig, &ann, &json!({ "body": "Tea?" })).await;

    done(&rig, &ann, &format!("PUT /v2/me/blocks/{}", eve.id), &json!({})).await;
    let relationship = of(&ann, "relationship");
    becomes(&rig, &eve, &relationship, ("/is_blocking", json!(true))).await;
    becomes(&rig, &eve, &relationship, ("/is_following", json!(false))).await;
    becomes(&rig, &ann, &of(&eve, "relationship"), ("/is_following", json!(false))).await;
    becomes(&rig, &ann, &followers, ("/items", json!([]))).await;
    assert_eq!(handles(&rig, &ann, "/v2/me/blocks").await, ["eve"]);
    let cases = [
        (&eve, format!("PUT /v2/me/following/{}", ann.id)),
        (&ann, format!("PUT /v2/me/following/{}", eve.id)),
        (&eve, format!("PUT /v2/users/{}/posts/{post}/reactions/like", ann.id)),
        (&eve, format!("GET {followers}")),
    ];
    for (user, line) in cases {
        let body = if line.starts_with("PUT") { json!({}) } else { Value::Null };
        let blocked = refused(&rig, user, &line, &body).await;
        assert_eq!(blocked, (403, "user_blocked".to_owned()), "{line}");
    }
    let own = refused(&rig, &ann, &format!("PUT /v2/me/blocks/{}", ann.id), &json!({})).await;
    assert_eq!(own, (422, "block_self".to_owned()));

    done(&rig, &ann, &format!("DELETE /v2/me/blocks/{}", eve.id), &Value::Null).await;
    becomes(&rig, &eve, &relationship, ("/is_blocking", json!(false))).await;
    done(&rig, &eve, &format!("PUT /v2/me/following/{}", ann.id), &json!({})).await;
    becomes(&rig, &ann, &followers, ("/items/0/handle", json!("eve"))).await;
    done(&rig, &ann, &format!("DELETE /v2/me/followers/{}", eve.id), &Value::Null).await;
    becomes(&rig, &ann, &followers, ("/items", json!([]))).await;
}

#[tokio::test]
async fn requests_are_accepted_rejected_and_taken_back() {
    let rig = rig().await;
    let (ann, bob) = (rig.register("ann").await, rig.register("bob").await);
    let (requests, notifications) = ("/v2/me/follow-requests", "/v2/me/notifications");
    let ask = RequestFollow { user: id(&ann) };
    let answer = format!("{requests}/{}", bob.id);
    let unknown = (404, "follow_request_unknown".to_owned());
    assert_eq!(refused(&rig, &ann, &format!("PUT {answer}"), &json!({})).await, unknown);

    tell(&rig, &FollowerId(id(&bob)), &ask).await;
    becomes(&rig, &ann, requests, ("/items/0/handle", json!("bob"))).await;
    becomes(&rig, &ann, notifications, ("/items/0/category", json!("follow_request"))).await;
    assert_eq!(get(&rig, &ann, notifications).await["unread"], 1, "not a follower yet");
    let relationship = format!("/v2/users/{}/relationship", ann.id);
    assert_eq!(get(&rig, &bob, &relationship).await["is_requested"], true);
    done(&rig, &bob, &format!("DELETE /v2/me/following/{}", ann.id), &Value::Null).await;
    becomes(&rig, &ann, requests, ("/items", json!([]))).await;
    becomes(&rig, &ann, notifications, ("/items", json!([]))).await;

    tell(&rig, &FollowerId(id(&bob)), &ask).await;
    becomes(&rig, &ann, requests, ("/items/0/handle", json!("bob"))).await;
    done(&rig, &ann, &format!("DELETE {answer}"), &Value::Null).await;
    becomes(&rig, &bob, &relationship, ("/is_requested", json!(false))).await;
    assert_eq!(get(&rig, &bob, &relationship).await["is_following"], false);

    tell(&rig, &FollowerId(id(&bob)), &ask).await;
    becomes(&rig, &ann, requests, ("/items/0/handle", json!("bob"))).await;
    done(&rig, &ann, &format!("PUT {answer}"), &json!({})).await;
    assert_eq!(refused(&rig, &ann, &format!("PUT {answer}"), &json!({})).await, unknown);
    becomes(&rig, &bob, &relationship, ("/is_following", json!(true))).await;
    becomes(&rig, &bob, notifications, ("/items/0/category", json!("follow_accepted"))).await;
    becomes(&rig, &ann, notifications, ("/items/0/category", json!("follow"))).await;
}

#[tokio::test]
async fn hidden_users_are_left_out_of_full_pages() {
    let rig = rig().await;
    let (ann, bob, eve) =
        (rig.register("ann").await, rig.register("bob").await, rig.register("eve").await);
    let post = publish(&rig, &ann, &json!({ "body": "Tea?" })).await;
    let of = format!("/v2/users/{}/posts/{post}", ann.id);
    let reply_to = json!({ "author": ann.id, "post": post });
    for (user, body) in [(&bob, "1"), (&eve, "2"), (&eve, "3"), (&bob, "4")] {
        publish(&rig, user, &json!({ "body": body, "reply_to": reply_to })).await;
    }
    for user in [&bob, &eve] {
        done(&rig, user, &format!("PUT {of}/reactions/like"), &json!({})).await;
    }
    let comments = format!("{of}/comments?limit=2");
    becomes(&rig, &ann, &comments, ("/items/1/card/body", json!("2"))).await;
    becomes(&rig, &ann, &format!("{of}/reactions"), ("/likes", json!(2))).await;
    becomes(&rig, &ann, &format!("{of}/reactions"), ("/comments", json!(4))).await;
    becomes(&rig, &ann, "/v2/me/notifications", ("/unread", json!(2))).await;

    done(&rig, &ann, &format!("PUT /v2/me/mutes/{}", eve.id), &json!({})).await;
    assert_eq!(handles(&rig, &ann, "/v2/me/mutes").await, ["eve"]);
    let page = get(&rig, &ann, &comments).await;
    assert_eq!(page["items"][1]["card"]["body"], "4", "{page}");
    assert_eq!(handles(&rig, &ann, &format!("{of}/reactions/like?limit=1")).await, ["bob"]);
    let actors = json!([{ "user": bob.id, "handle": "bob", "display_name": null }]);
    becomes(&rig, &ann, "/v2/me/notifications", ("/items/0/actors", actors.clone())).await;
    becomes(&rig, &ann, "/v2/me/notifications", ("/items/1/actors", actors)).await;
    assert_eq!(handles(&rig, &eve, &format!("{of}/reactions/like")).await.len(), 2, "unnoticed");

    done(&rig, &ann, &format!("DELETE /v2/me/mutes/{}", eve.id), &Value::Null).await;
    let page = get(&rig, &ann, &comments).await;
    assert_eq!(page["items"][1]["card"]["body"], "2", "{page}");
}

#[tokio::test]
async fn only_public_posts_are_shared() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let publish = json!({
        "body": "Tea?",
        "mentions": [],
        "visibility": "followers",
        "attachments": [],
    });
    let publish: PublishPost = serde_json::from_value(publish).expect("a post");
    let post = tell(&rig, &AuthorId(id(&ann)), &publish).await.post;
    let of = format!("PUT /v2/users/{}/posts/{}/reactions", ann.id, post.0);
    let shared = refused(&rig, &ann, &format!("{of}/share"), &json!({})).await;
    assert_eq!(shared, (409, "post_not_public".to_owned()));
    done(&rig, &ann, &format!("{of}/like"), &json!({})).await;
}

//! Feeds and lists: mutes, lists of users, and the order of a page.
//!
//! Covers: `feeds`.

use rig::{Rig, TestResponse, User, ask, rig};
use serde_json::{Value, json};
use testkit::{matching, until};

async fn send(rig: &Rig, user: &User, line: &str, body: &Value) -> TestResponse {
    let request = ask(line).token(&user.token);
    rig.send(if body.is_null() { request } else { request.json(body.to_string()) }).await
}

/// Sends a request that has to succeed without a body.
async fn done(rig: &Rig, user: &User, line: &str, body: &Value) {
    let answer = send(rig, user, line, body).await;
    assert_eq!(answer.status, 204, "{line}: {answer:?}");
}

async fn refused(rig: &Rig, user: &User, line: &str, body: &Value) -> (u16, String) {
    let answer = send(rig, user, line, body).await;
    (answer.status, answer.code())
}

async fn publish(rig: &Rig, user: &User, body: &str) -> String {
    let answer = send(rig, user, "POST /v2/posts", &json!({ "body": body })).await;
    assert_eq!(answer.status, 201, "{answer:?}");
    answer.field("post")
}

/// The texts on a page, once they are as expected.
async fn shows(rig: &Rig, user: &User, path: &str, expected: &[&str]) -> Value {
    until(&format!("{path} shows {expected:?}"), async || {
        let answer = send(rig, user, &format!("GET {path}"), &Value::Null).await;
        assert_eq!(answer.status, 200, "{path}: {answer:?}");
        matching(answer.json(), |page| {
            let items = page["items"].as_array().expect("items");
            items.iter().map(|it| it["body"].as_str().expect("a text")).eq(expected.iter().copied())
        })
    })
    .await
}

#[tokio::test]
async fn muted_users_leave_the_feed_and_come_back_whole() {
    let rig = rig().await;
    let (ann, bob) = (rig.register("ann").await, rig.register("bob").await);
    done(&rig, &bob, &format!("PUT /v2/me/following/{}", ann.id), &json!({})).await;
    publish(&rig, &ann, "before").await;
    shows(&rig, &bob, "/v2/me/feed", &["before"]).await;

    done(&rig, &bob, &format!("PUT /v2/me/mutes/{}", ann.id), &json!({})).await;
    shows(&rig, &bob, "/v2/me/feed", &[]).await;
    publish(&rig, &ann, "meanwhile").await;
    publish(&rig, &bob, "own").await;
    shows(&rig, &bob, "/v2/me/feed", &["own"]).await;

    done(&rig, &bob, &format!("DELETE /v2/me/mutes/{}", ann.id), &Value::Null).await;
    publish(&rig, &ann, "after").await;
    shows(&rig, &bob, "/v2/me/feed", &["after", "own", "meanwhile", "before"]).await;
}

#[tokio::test]
async fn lists_show_their_members() {
    let rig = rig().await;
    let (ann, bob) = (rig.register("ann").await, rig.register("bob").await);
    let cho = rig.register("cho").await;
    let blank = refused(&rig, &ann, "POST /v2/me/lists", &json!({ "name": " " })).await;
    assert_eq!(blank, (422, "list_name_blank".to_owned()));
    let answer = send(&rig, &ann, "POST /v2/me/lists", &json!({ "name": "Friends" })).await;
    assert_eq!(answer.status, 201, "{answer:?}");
    let list = format!("/v2/me/lists/{}", answer.field("list"));
    let member = |user: &User| format!("{list}/members/{}", user.id);
    for user in [&bob, &cho] {
        done(&rig, &ann, &format!("PUT {}", member(user)), &json!({})).await;
    }
    let nobody = format!("PUT {list}/members/00000000000000000000000001");
    assert_eq!(refused(&rig, &ann, &nobody, &json!({})).await.0, 404);

    for (user, text) in [(&bob, "1"), (&cho, "2"), (&ann, "not on the list"), (&bob, "3")] {
        publish(&rig, user, text).await;
    }
    let feed = format!("{list}/feed");
    let first = shows(&rig, &ann, &format!("{feed}?limit=2"), &["3", "2"]).await;
    let next = first["next"].as_str().expect("more follows");
    shows(&rig, &ann, &format!("{feed}?limit=2&cursor={next}"), &["1"]).await;
    let wrong = refused(&rig, &ann, &format!("GET {feed}?cursor=x"), &Value::Null).await;
    assert_eq!(wrong, (422, "invalid_input".to_owned()));

    let members = send(&rig, &ann, &format!("GET {list}/members"), &Value::Null).await.json();
    assert_eq!(members["items"].as_array().map(Vec::len), Some(2), "{members}");
    done(&rig, &ann, &format!("PUT {list}"), &json!({ "name": "Family" })).await;
    let lists = send(&rig, &ann, "GET /v2/me/lists", &Value::Null).await.json();
    let shown = &lists["items"][0];
    assert_eq!((&shown["name"], &shown["members"]), (&json!("Family"), &json!(2)), "{lists}");

    // No other user can read the list, and a muted member is not shown.
    let foreign = refused(&rig, &bob, &format!("GET {feed}"), &Value::Null).await;
    assert_eq!(foreign, (404, "list_unknown".to_owned()));
    done(&rig, &ann, &format!("PUT /v2/me/mutes/{}", bob.id), &json!({})).await;
    shows(&rig, &ann, &feed, &["2"]).await;
    done(&rig, &ann, &format!("DELETE {}", member(&cho)), &Value::Null).await;
    shows(&rig, &ann, &feed, &[]).await;
    done(&rig, &ann, &format!("DELETE {list}"), &Value::Null).await;
    let gone = refused(&rig, &ann, &format!("GET {feed}"), &Value::Null).await;
    assert_eq!(gone, (404, "list_unknown".to_owned()));
}

#[tokio::test]
async fn a_ranked_page_begins_with_what_people_like() {
    let rig = rig().await;
    let (ann, bob) = (rig.register("ann").await, rig.register("bob").await);
    done(&rig, &bob, &format!("PUT /v2/me/following/{}", ann.id), &json!({})).await;
    let liked = publish(&rig, &ann, "liked").await;
    publish(&rig, &bob, "later").await;
    let like = format!("PUT /v2/users/{}/posts/{liked}/reactions/like", ann.id);
    done(&rig, &bob, &like, &json!({})).await;
    let page = shows(&rig, &bob, "/v2/me/feed?order=ranked", &["liked", "later"]).await;
    assert_eq!(page["items"][0]["engagement"]["is_liked"], true, "{page}");
    shows(&rig, &bob, "/v2/me/feed", &["later", "liked"]).await;
    assert_eq!(refused(&rig, &bob, "GET /v2/me/feed?order=best", &Value::Null).await.0, 422);
}

//! Trends over HTTP: hashtags and posts that several accounts use.

use rig::{Rig, User, ask, rig};
use serde_json::{Value, json};
use testkit::{matching, until};

async fn send(rig: &Rig, user: &User, line: &str, body: &Value) -> Value {
    let answer = rig.send(ask(line).token(&user.token).json(body.to_string())).await;
    assert!(matches!(answer.status, 201 | 204), "{line}: {answer:?}");
    answer.json()
}

/// A field of the items of a list.
#[derive(Clone, Copy)]
struct Column {
    path: &'static str,

    field: &'static str,
}

/// Waits until a list has these values of a field.
async fn becomes(rig: &Rig, user: &User, column: Column, expected: &Value) {
    let Column { path, field } = column;
    until(&format!("{path} lists {expected}"), async || {
        let found = rig.send(ask(&format!("GET {path}")).token(&user.token)).await.json();
        let items = found["items"].as_array().unwrap_or_else(|| panic!("{path}: {found}"));
        matching(items.iter().map(|it| it[field].clone()).collect::<Value>(), |it| it == expected)
    })
    .await;
}

#[tokio::test]
async fn what_several_accounts_use_trends() {
    const TAGS: Column = Column { path: "/v2/trends/tags", field: "tag" };
    const POSTS: Column = Column { path: "/v2/trends/posts", field: "body" };
    let rig = rig().await;
    let (ann, ben, cho) =
        (rig.register("ann").await, rig.register("ben").await, rig.register("cho").await);

    // However often one account uses a tag, it does not trend.
    for body in ["#mine", "#mine again", "#차 and #tea"] {
        send(&rig, &ann, "POST /v2/posts", &json!({ "body": body })).await;
    }
    let post = send(&rig, &ben, "POST /v2/posts", &json!({ "body": "#차?" })).await["post"].clone();
    becomes(&rig, &cho, TAGS, &json!(["차"])).await;

    let post = post.as_str().unwrap();
    let of = format!("/v2/users/{}/posts/{post}/reactions", ben.id);
    send(&rig, &ben, &format!("PUT {of}/like"), &json!({})).await;
    send(&rig, &ann, &format!("PUT {of}/like"), &json!({})).await;
    becomes(&rig, &cho, POSTS, &json!([])).await;
    send(&rig, &cho, &format!("PUT {of}/like"), &json!({})).await;
    becomes(&rig, &cho, POSTS, &json!(["#차?"])).await;

    // A user who mutes the author does not see the post.
    send(&rig, &ann, &format!("PUT /v2/me/mutes/{}", ben.id), &json!({})).await;
    becomes(&rig, &ann, POSTS, &json!([])).await;
    let delete = format!("DELETE /v2/posts/{post}");
    assert_eq!(rig.send(ask(&delete).token(&ben.token)).await.status, 204);
    becomes(&rig, &cho, POSTS, &json!([])).await;
    rig.stop().await;
}

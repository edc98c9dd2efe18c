//! Sessions and access keys end with a suspension, and with another password.
//!
//! Covers: `accounts`, `gateway`, `links`, `objects`.

use actors::accounts::api::{SetStanding, Standing, UserId};
use rig::{Rig, TestResponse, User, rig};
use serde_json::json;
use testkit::{curl_signed, matching, until};

use crate::accounts::sessions::{answered, log_in, send};
use crate::objects::create_key;
use crate::posts::{becomes, get};
use crate::socket::Socket;

/// Text in S3's response to a valid key, and to an invalid one.
const ACCEPTED: &str = "ListAllMyBucketsResult";
const REFUSED: &str = "InvalidAccessKeyId";

/// Waits until S3 answers a request with this key as expected.
async fn key_is(rig: &Rig, [id, secret]: &[String; 2], expected: &str) {
    until(expected, async || {
        let answer = curl_signed("s3", [id, secret], &[&format!("{}/", rig.url())]).await;
        matching(answer, |it| it.contains(expected))
    })
    .await;
}

pub(crate) async fn set(rig: &Rig, user: &User, standing: Standing) {
    let user: UserId = user.id.parse().expect("an id");
    let set = rig.client.context().call(&user, &SetStanding { standing }).await;
    set.expect("the account exists");
}

pub(crate) fn problem(answer: &TestResponse) -> (u16, String) {
    (answer.status, answer.code())
}

#[tokio::test]
async fn an_account_is_unusable_until_it_is_active_again() {
    let rig = rig().await;
    let bob = rig.register("bob").await;
    let cases = [
        ("ann", Standing::Suspended, "account_suspended"),
        ("cho", Standing::Pending, "account_pending"),
    ];
    for (handle, standing, code) in cases {
        let user = rig.register(handle).await;
        let profile = format!("GET /v2/users/{}", user.id);
        let key = create_key(&rig, &user.token, json!({})).await;
        key_is(&rig, &key, ACCEPTED).await;
        let link = json!({ "url": "https://example.org", "code": format!("of{handle}") });
        assert_eq!(send(&rig, "POST /v2/me/links", &user.token, &link).await.status, 201);
        let link = format!("GET /l/of{handle}");
        let mut socket = Socket::connected(&rig, &user.token).await;

        set(&rig, &user, standing).await;
        assert_eq!(socket.ended().await, Some(3500));
        answered(&rig, "GET /v2/me", &user.token, 401).await;
        answered(&rig, &profile, &bob.token, 404).await;
        answered(&rig, &link, &bob.token, 404).await;
        key_is(&rig, &key, REFUSED).await;
        assert_eq!(problem(&log_in(&rig, handle, "correct horse").await), (403, code.into()));
        assert_eq!(log_in(&rig, handle, "wrong horse").await.code(), "credentials_wrong");

        set(&rig, &user, Standing::Active).await;
        key_is(&rig, &key, ACCEPTED).await;
        answered(&rig, &profile, &bob.token, 200).await;
        answered(&rig, &link, &bob.token, 302).await;
        assert_eq!(log_in(&rig, handle, "correct horse").await.status, 201);
        answered(&rig, "GET /v2/me", &user.token, 401).await;
    }
    rig.stop().await;
}

#[tokio::test]
async fn another_password_ends_sessions_and_access_keys_unless_they_are_kept() {
    let rig = rig().await;
    let cases = [
        ("ann", json!({}), 1, REFUSED),
        ("bob", json!({ "keep_sessions": true }), 2, REFUSED),
        ("cho", json!({ "keep_access_keys": true }), 1, ACCEPTED),
    ];
    for (handle, mut body, sessions, expected) in cases {
        let user = rig.register(handle).await;
        let key = create_key(&rig, &user.token, json!({})).await;
        (body["old"], body["new"]) = (json!("correct horse"), json!("battery staple"));
        let token = send(&rig, "PUT /v2/me/password", &user.token, &body).await.field("token");
        let listed = get(&rig, &User { token, ..user }, "/v2/me/sessions").await;
        assert_eq!(listed["items"].as_array().map(Vec::len), Some(sessions), "{handle}");
        key_is(&rig, &key, expected).await;
    }
    rig.stop().await;
}

#[tokio::test]
async fn a_reset_deletes_access_keys() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    create_key(&rig, &ann.token, json!({})).await;
    let line = "POST /v2/operator/accounts/ann/reset-code";
    let made = send(&rig, line, &rig.operator, &json!({})).await;
    let reset = json!({ "handle": "ann", "code": made.field("code"), "password": "new horse" });
    assert_eq!(send(&rig, "POST /v2/password-resets", "", &reset).await.status, 204);
    let ann = User { token: log_in(&rig, "ann", "new horse").await.field("token"), ..ann };
    becomes(&rig, &ann, "/v2/me/access-keys", ("/items", json!([]))).await;
    rig.stop().await;
}

//! An application's own users: external ids, short tokens, acting for a user, JWTs, and the caller's own session.
//!
//! Covers: `accounts`, `audit`, `authentication`, `centrifugo`, `gateway`, `media`.

use std::collections::BTreeSet;

use actors::accounts::api::{SetStanding, Standing, UserId};
use futures::future::join_all;
use jwt::SigningKey;
use rig::{Rig, ask, quick, rig};
use serde_json::json;
use testkit::{folder, matching, until};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::audit::entries;
use super::keys::{Key, outcome, send};
use crate::chat::person::NONE;
use crate::socket::Socket;

/// Creates the user `7`, and issues a token.
async fn issue(rig: &Rig, ttl_seconds: u32) -> String {
    let create = ask("PUT /v2/operator/users/7").token(&rig.operator);
    assert_eq!(outcome(&rig.send(create).await), "ok");
    send(rig, &rig.operator, "POST users/7/tokens", json!({ "ttl_seconds": ttl_seconds }))
        .await
        .field("token")
}

async fn becomes(rig: &Rig, token: &str, expected: &str) {
    let now = async || outcome(&send(rig, token, "GET /v2/me", NONE).await);
    until("the token has its outcome", async || matching(now().await, |it| it == expected)).await;
}

#[tokio::test]
async fn an_external_id_has_one_account_until_it_is_deleted() {
    let rig = rig().await;
    rig.register("taken").await;
    let key = Key::new(&rig, &["users"]).await.secret;
    let (put, fields) =
        ("PUT users/a%7Cb%2F1", json!({ "handle": "ann", "custom": { "a": "<b>" } }));
    assert_eq!(send(&rig, &key, put, json!({ "handle": "taken" })).await.code(), "handle_taken");
    let all = join_all((0..8).map(|_| send(&rig, &key, put, fields.clone()))).await;
    assert_eq!(all.iter().map(|it| it.field("user")).collect::<BTreeSet<_>>().len(), 1);
    let (user, tokens) = (all[0].field("user"), "POST users/a%7Cb%2F1/tokens");
    let found = send(&rig, &key, &format!("GET external-ids/{user}"), NONE).await;
    assert_eq!(found.field("external_id"), "a|b/1");
    for (line, body, expected) in [
        (put, json!({ "handle": "bob" }), "external_handle_differs"),
        (put, json!({ "custom": { "a": 1_u64 << 53 } }), "invalid_input"),
        ("PUT users/a%20b", json!({}), "invalid_input"),
        ("PUT users/b", json!({ "handle": "admin" }), "handle_reserved"),
        ("PUT users/b", json!({ "display_name": "a\nb" }), "profile_line_break"),
        ("POST users/b/tokens", json!({}), "user_unknown"),
        (tokens, json!({ "ttl_seconds": 0 }), "token_ttl"),
        (tokens, json!({ "ttl_seconds": 86_401 }), "token_ttl"),
        ("POST /v2/sessions", json!({ "handle": "ann", "password": "" }), "credentials_wrong"),
    ] {
        assert_eq!(outcome(&send(&rig, &key, line, body).await), expected, "{line}");
    }
    for end in ["DELETE users/a%7Cb%2F1/tokens", "DELETE users/a%7Cb%2F1"] {
        let token = send(&rig, &key, tokens, json!({})).await.field("token");
        assert_eq!(send(&rig, &token, "GET /v2/me", NONE).await.json()["custom"], fields["custom"]);
        assert_eq!(send(&rig, &key, end, NONE).await.status, 204);
        becomes(&rig, &token, "token_invalid").await;
    }
    let again = send(&rig, &key, put, json!({})).await;
    assert!(again.field("user") != user && again.json()["custom"].is_null(), "{again:?}");
}

#[tokio::test]
async fn a_server_acts_for_its_own_users_only_and_is_audited() {
    let rig = rig().await;
    let (token, member) = (issue(&rig, 600).await, rig.register("bob").await);
    let (key, other) = (Key::new(&rig, &["users"]).await, Key::new(&rig, &["audit"]).await);
    let patch = "PATCH /v2/me/profile";
    for (secret, user, line, expected) in [
        (&other.secret, "7", patch, "scope_missing"),
        (&member.token, "7", patch, "scope_missing"),
        (&key.secret, member.id.as_str(), patch, "user_unknown"),
        (&key.secret, "7 8", patch, "invalid_input"),
        (&key.secret, "7", "PUT /v2/operator/users/8", "acting_unsupported"),
        (&member.token, "7", "POST /files/upload?name=a", "scope_missing"),
        (&key.secret, "7", "POST /files/upload?name=a", "ok"),
        (&key.secret, "7", "PUT /v2/drive/content?path=/a", "ok"),
        (&key.secret, "7", patch, "ok"),
    ] {
        let request = ask(line).token(secret).header(format!("Roost-Act-As: {user}"));
        let answer = rig.send(request.json(r#"{"about":"Hello"}"#)).await;
        assert_eq!(outcome(&answer), expected, "{user} {line}");
    }
    assert_eq!(rig.send(ask("GET /v2/me").header("Roost-Act-As: 7")).await.status, 401);
    assert_eq!(send(&rig, &token, "GET /v2/me/profile", NONE).await.field("about"), "Hello");
    assert_eq!(
        send(&rig, &token, "GET /v2/drive/content?path=/a", NONE).await.field("about"),
        "Hello"
    );
    for operation in ["PatchProfile", "UploadDriveFile", "UploadFile"] {
        let log = entries(&rig, &format!("&operation={operation}")).await;
        let log: Vec<_> =
            log.iter().map(|it| json!([it["key"], it["target"], it["result"]])).collect();
        assert_eq!(log, [json!([key.id, "for=7", "ok"])], "{operation}");
    }
}

#[tokio::test]
async fn a_patch_changes_only_what_it_names() {
    let rig = rig().await;
    let token = issue(&rig, 600).await;
    for (body, expected) in [
        (json!({ "about": "a", "is_locked": true }), json!(["a", true, null])),
        (json!({ "custom": { "b": null } }), json!(["a", true, { "b": null }])),
        (json!({ "about": null }), json!([null, true, { "b": null }])),
        (json!({ "about": "\u{7}", "custom": {} }), json!([null, true, { "b": null }])),
        (json!({ "is_locked": false }), json!([null, false, { "b": null }])),
        (json!({ "custom": null }), json!([null, false, null])),
    ] {
        let answer = send(&rig, &token, "PATCH /v2/me/profile", body).await;
        let it = send(&rig, &token, "GET /v2/me/profile", NONE).await.json();
        assert_eq!(json!([it["about"], it["is_locked"], it["custom"]]), expected, "{answer:?}");
    }
}

#[tokio::test]
async fn a_session_is_refreshed_marked_and_ended_with_both_its_tokens() {
    let rig = rig().await;
    let (short, old) = (issue(&rig, 86_400).await, rig.register("ann").await.token);
    let log_in = json!({ "handle": "ann", "password": "correct horse" });
    let other = rig.send(ask("POST /v2/sessions").json(log_in.to_string())).await.field("token");
    let refresh = |token: &str| ask("POST /v2/me/session/refresh").token(token);
    let new = rig.send(refresh(&old).key("a")).await.field("token");
    assert_eq!(rig.send(refresh(&old).key("a")).await.field("token"), new);
    for token in [&old, &short] {
        assert_eq!(rig.send(refresh(token)).await.code(), "session_not_refreshable");
    }
    let named = json!({ "session": &other["roost_".len() + 26..][..26] }).to_string();
    assert_eq!(rig.send(refresh(&new).json(named)).await.code(), "unknown_field");
    for (token, expected) in [(&old, [false, true]), (&new, [false, true]), (&other, [true, false])]
    {
        let list = send(&rig, token, "GET /v2/me/sessions", NONE).await.json();
        let marks = list["items"].as_array().unwrap().iter().map(|it| it["is_current"] == true);
        assert_eq!(marks.collect::<Vec<_>>(), expected);
    }
    assert_eq!(send(&rig, &new, "DELETE /v2/me/session", NONE).await.status, 204);
    for (token, expected) in [(&old, "token_invalid"), (&new, "token_invalid"), (&other, "ok")] {
        assert_eq!(outcome(&send(&rig, token, "GET /v2/me", NONE).await), expected);
    }
}

#[tokio::test]
async fn only_an_upload_in_one_request_outlasts_its_token_without_a_new_one() {
    let rig = rig().await;
    let long = issue(&rig, 600).await;
    let tus = |line: &str| ask(line).token(&long).header("Tus-Resumable: 1.0.0");
    let created = rig.send(tus("POST /files/tus").header("Upload-Length: 9")).await;
    let upload = created.header("location").unwrap();

    let short = issue(&rig, 4).await;
    let (mut idle, mut renewed) = (Socket::connected(&rig, &short).await, Socket::open(&rig).await);
    for (command, token, expected) in [("connect", &short, 1..=2), ("refresh", &long, 540..=570)] {
        renewed.say(&json!({ "id": 1, (command): { "token": token } })).await;
        let reply = renewed.hear().await;
        assert!(reply[command]["ttl"].as_u64().is_some_and(|it| expected.contains(&it)), "{reply}");
    }
    let (patch, mut streams) = (format!("PATCH {upload}"), Vec::new());
    for (line, expected) in [
        (&*patch, "token_expired"),
        ("POST /files/upload", "201 Created"),
        ("PUT /v2/drive/content?path=/a", "201 Created"),
    ] {
        let mut stream = TcpStream::connect(rig.address).await.unwrap();
        let head = format!(
            "{line} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nAuthorization: Bearer {short}\r\nTus-Resumable: 1.0.0\r\n\
             Upload-Offset: 0\r\nContent-Type: application/offset+octet-stream\r\nContent-Length: 4\r\n\r\nab"
        );
        stream.write_all(head.as_bytes()).await.unwrap();
        streams.push((stream, expected));
    }

    becomes(&rig, &short, "token_expired").await;
    for (mut stream, expected) in streams {
        stream.write_all(b"cd").await.unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.unwrap();
        assert!(answer.contains(expected), "{answer}");
    }
    assert_eq!(rig.send(tus(&format!("HEAD {upload}"))).await.header("upload-offset"), Some("4"));
    assert_eq!(idle.ended().await, Some(3005));
    let reply = renewed.rpc(2, "ListSessions", json!({})).await;
    assert_eq!(reply["rpc"]["data"]["items"][0]["is_current"], true, "{reply}");
}

#[tokio::test]
async fn the_jwt_of_a_provider_stands_for_the_account_of_its_subject() {
    let (file, secret) = (folder("user-tokens").join("secret"), "0123456789".repeat(4));
    std::fs::write(&file, &secret).unwrap();
    let config = quick().with("user_tokens", "secret_file", file.to_str().unwrap());
    let rig = Rig::start(&config.with("user_tokens", "audience", "shop")).await;
    let now = rig.client.now().0 / 1_000_000;
    let sign = |audience: &str, expiry: u64| {
        let name = format!(" Ann\r\n\0Lee\u{2028}{}", "語".repeat(60));
        let claims = json!({ "sub": "7", "name": name, "aud": audience, "exp": expiry });
        SigningKey::hs256(secret.as_bytes()).token(None, &claims)
    };
    becomes(&rig, &sign("bank", now + 600), "token_invalid").await;
    becomes(&rig, &sign("shop", now - 1), "token_expired").await;
    assert_eq!(send(&rig, &rig.operator, "GET users/7", NONE).await.code(), "user_unknown");

    let token = sign("shop", now + 600);
    becomes(&rig, &token, "ok").await;
    let me = send(&rig, &token, "GET /v2/me", NONE).await;
    assert_eq!(me.field("display_name"), format!("Ann Lee {}", "語".repeat(42)));
    assert_eq!(
        send(&rig, &rig.operator, "GET users/7", NONE).await.field("user"),
        me.field("user")
    );
    assert_eq!(send(&rig, &token, "DELETE /v2/me/session", NONE).await.code(), "session_missing");

    let user: UserId = me.field("user").parse().unwrap();
    rig.client.context().call(&user, &SetStanding { standing: Standing::Suspended }).await.unwrap();
    becomes(&rig, &token, "token_invalid").await;
    for request in
        [ask("POST /v2/operator/users/7/tokens"), ask("GET /v2/me").header("Roost-Act-As: 7")]
    {
        assert_eq!(rig.send(request.token(&rig.operator)).await.code(), "account_suspended");
    }
}

//! Invalid and expired tokens are refused.
//!
//! Covers: `accounts`, `gateway`.

use rig::{Rig, ask, rig};
use serde_json::json;

async fn status(rig: &Rig, token: &str) -> (u16, String) {
    let answer = rig.send(ask("GET /v2/me").token(token)).await;
    let code = if answer.status == 200 { String::new() } else { answer.code() };
    (answer.status, code)
}

fn invalid() -> (u16, String) {
    (401, "token_invalid".to_owned())
}

fn expired() -> (u16, String) {
    (401, "token_expired".to_owned())
}

#[tokio::test]
async fn a_token_is_valid_as_a_whole_or_not_at_all() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    assert_eq!(status(&rig, &alice.token).await.0, 200);
    for at in 0..alice.token.len() {
        assert_eq!(status(&rig, &alice.token[..at]).await, invalid(), "cut at {at}");
        let mut flipped = alice.token.clone().into_bytes();
        flipped[at] ^= 1;
        let flipped = String::from_utf8(flipped).expect("one bit lower keeps it ASCII");
        // The token contains a time, which the flipped bit may have moved into the past.
        let refused = status(&rig, &flipped).await;
        assert!([invalid(), expired()].contains(&refused), "flipped at {at}: {refused:?}");
    }
    for other in [format!("{}0", alice.token), alice.token.to_uppercase(), rig.operator[1..].into()]
    {
        assert_eq!(status(&rig, &other).await, invalid(), "{other}");
    }
}

#[tokio::test]
async fn all_invalid_tokens_get_the_same_answer() {
    let rig = rig().await;
    let (alice, bob) = (rig.register("alice").await, rig.register("bob").await);
    let secret = &alice.token[alice.token.len() - 64..];
    let foreign = format!("{}{secret}", &bob.token[..bob.token.len() - 64]);
    let nobody = format!("roost_{}{}", "0".repeat(26), &alice.token["roost_".len() + 26..]);
    let mut bodies = Vec::new();
    for authorization in [
        format!("Bearer {foreign}"),
        format!("Bearer {nobody}"),
        "Bearer x".to_owned(),
        "Bearer ".to_owned(),
        "Basic YWxpY2U6cGFzcw==".to_owned(),
        format!("Token {}", alice.token),
        format!("Bearer  {}", alice.token),
    ] {
        let answer =
            rig.send(ask("GET /v2/me").header(format!("Authorization: {authorization}"))).await;
        assert_eq!((answer.status, answer.code()), invalid(), "{authorization}");
        assert_eq!(answer.header("www-authenticate"), Some("Bearer"));
        let id = answer.header("x-request-id").expect("every answer has one");
        bodies.push(answer.text().replace(id, ""));
    }
    assert!(bodies.windows(2).all(|it| it[0] == it[1]), "{bodies:?}");
}

#[tokio::test]
async fn two_tokens_are_none() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    let answer = rig.send(ask("GET /v2/me").token(&alice.token).token(&alice.token)).await;
    assert_eq!((answer.status, answer.code()), invalid());
}

#[tokio::test]
async fn an_ended_session_proves_nothing_at_once() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    let session = alice.token["roost_".len() + 26..][..26].to_owned();
    let end = ask(&format!("DELETE /v2/me/sessions/{session}")).token(&alice.token);
    let answer = rig.send(end).await;
    assert_eq!((answer.status, answer.text()), (204, ""), "{answer:?}");
    assert_eq!(status(&rig, &alice.token).await, invalid());
}

#[tokio::test]
async fn an_expired_session_is_reported() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    assert_eq!(status(&rig, &alice.expired()).await, expired());
}

#[tokio::test]
async fn a_user_cannot_end_sessions_of_others() {
    let rig = rig().await;
    let (alice, bob) = (rig.register("alice").await, rig.register("bob").await);
    let session = &alice.token["roost_".len() + 26..][..26];
    let end = ask(&format!("DELETE /v2/me/sessions/{session}")).token(&bob.token);
    assert_eq!(rig.send(end).await.status, 404);
    assert_eq!(status(&rig, &alice.token).await.0, 200);
}

#[tokio::test]
async fn an_invalid_token_spoils_open_routes_too() {
    let rig = rig().await;
    let answer = rig.send(ask("GET /v2/test/echo/1").token("x")).await;
    assert_eq!((answer.status, answer.code()), invalid());
    assert_eq!(rig.send(ask("GET /v2/test/echo/1")).await.status, 200);
}

#[tokio::test]
async fn without_a_token_only_open_routes_are_served() {
    let rig = rig().await;
    let document = rig.send(ask("GET /openapi.json")).await.json();
    let paths = document["paths"].as_object().expect("there are paths").clone();
    for (path, operations) in paths {
        for (method, operation) in operations.as_object().expect("there are methods") {
            let security = operation["security"].as_array().expect("it is declared").clone();
            let path = path.replace(['{', '}'], "");
            let request = ask(&format!("{} {path}", method.to_uppercase()));
            let answer = rig.send(request.header("Tus-Resumable: 1.0.0")).await;
            let refused = match security.first().map(|it| it.as_object().expect("a scheme")) {
                None => continue,
                // These read their input first; the tests of moderation, search and the drive try them.
                Some(_) if security.len() > 1 => continue,
                Some(scheme) if scheme.contains_key("operator") => (404, "not_found".to_owned()),
                // This node has no key for it.
                Some(scheme) if scheme.contains_key("server_api") => (404, "not_found".to_owned()),
                Some(_) => (401, "unauthenticated".to_owned()),
            };
            assert_eq!(answer.status, refused.0, "{method} {path}");
            assert!(method == "head" || answer.code() == refused.1, "{method} {path}: {answer:?}");
        }
    }
}

#[tokio::test]
async fn routes_of_operators_are_not_there_for_others() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    let nothing = rig.send(ask("GET /v2/nothing")).await.field("detail");
    for path in ["/v2/operator/shards".to_owned(), format!("/v2/test/operators/{}", alice.id)] {
        let request = || ask(&format!("GET {path}"));
        let damaged = format!("{}0", rig.operator);
        let others = [&alice.token, &alice.expired(), &damaged].map(|it| request().token(it));
        for other in [request()].into_iter().chain(others) {
            let answer = rig.send(other).await;
            assert_eq!((answer.status, &*answer.code()), (404, "not_found"), "{path}");
            assert_eq!(answer.field("detail"), nothing, "{path}");
        }
        assert_eq!(rig.send(request().token(&rig.operator)).await.status, 200, "{path}");
    }
    let answer = rig.send(ask("GET /v2/me").token(&rig.operator)).await;
    assert_eq!((answer.status, &*answer.code()), (401, "unauthenticated"));
}

#[tokio::test]
async fn the_first_session_has_the_label_that_its_user_has_given() {
    let rig = rig().await;
    let join = |label: &str| {
        let account = json!({ "handle": "alice", "password": "correct horse", "label": label });
        ask("POST /v2/accounts").json(account.to_string())
    };
    // A refused registration has not taken the handle.
    let answer = rig.send(join(&"x".repeat(101))).await;
    assert_eq!((answer.status, answer.code()), (422, "session_label_size".to_owned()));
    let answer = rig.send(join("Firefox, Linux")).await;
    let sessions = rig.send(ask("GET /v2/me/sessions").token(&answer.field("token"))).await;
    assert_eq!(sessions.json()["items"][0]["label"], "Firefox, Linux");
}

//! A repeat takes the path of its first attempt, whatever the answers to its queries are by now.

use std::collections::BTreeSet;

use actors::accounts::api::{ListSessions, UserId};
use actors::notifications::api::{JoinAllTopic, SubscriberId};
use cluster::request::ShardFailure;
use cluster::slots::{META, SLOTS};
use cluster::storage::{RowClass, class_of};
use entity::Key;
use entity::builtin::prelude::*;
use entity::transaction::{Range, ScanOrder};
use rig::{Count, Rig, TestRequest, TestResponse, ask, quick, rig};
use serde_json::{Value, json};
use testkit::until;

use super::UUID;
use crate::access::upgrade::finalize;
use crate::chat::person::{NONE, three};

/// The status and the body of an answer, without the fields that identify the attempt.
pub(super) fn reply(answer: &TestResponse) -> (u16, Value) {
    let mut body = serde_json::from_str(answer.text()).unwrap_or_else(|_| answer.text().into());
    if let Value::Object(fields) = &mut body {
        fields.remove("request_id");
    }
    (answer.status, body)
}

/// The rows of all replies under keys. Every command that is executed under a key adds one.
pub(super) async fn stored_replies(rig: &Rig) -> BTreeSet<Vec<u8>> {
    let mut all = BTreeSet::new();
    for (shard, hosted) in rig.client.router().all_hosted().into_iter().filter(|it| it.0 != META) {
        let mut range =
            Range { from: vec![0], to: SLOTS.to_bytes(), order: ScanOrder::Up, limit: 1_000 };
        loop {
            let rows = match rig.client.node().fdb() {
                Some(fdb) => fdb.rows(shard, &range).await.expect("it answers"),
                None => {
                    hosted.group.as_ref().expect("a group").rows(shard).range(&range).expect("rows")
                }
            };
            let Some((last, _)) = rows.last() else { break };
            range.from = [last, &[0][..]].concat();
            let keys = rows.iter().map(|it| it.0.to_vec());
            all.extend(keys.filter(|it| class_of(it) == Some(RowClass::ReplyOutside as u8)));
        }
    }
    all
}

fn keyed(line: &str, token: &str, key: &str, body: &Value) -> TestRequest {
    let request = ask(line).token(token).key(key);
    if body.is_null() { request } else { request.json(body.to_string()) }
}

/// Signs a user of the application up, and returns the account.
async fn sign_up(rig: &Rig) -> String {
    let request = ask("PUT /v2/operator/users/ann").token(&rig.operator).json("{}");
    rig.send(request).await.field("user")
}

#[tokio::test]
async fn a_repeated_deletion_spares_the_next_account() {
    let rig = rig().await;
    let delete = keyed("DELETE /v2/operator/users/ann", &rig.operator, "delete", &NONE);
    let old = sign_up(&rig).await;
    assert_eq!(rig.send(delete.clone()).await.status, 204);
    let new = sign_up(&rig).await;
    assert_ne!(new, old);
    assert_eq!(rig.send(delete).await.status, 204);
    assert_eq!(sign_up(&rig).await, new);
}

#[tokio::test]
async fn a_refusal_by_a_query_stays_and_uses_up_its_key() {
    let rig = rig().await;
    let [ann, ben, _] = three(&rig).await;
    let talk = ann.starts(&format!("PUT /v2/me/conversations/{}", ben.id), NONE).await;
    let say = |body: &str| {
        let message = json!({ "client_id": "1", "body": body });
        rig.send(keyed(&format!("POST {talk}/messages"), &ann.token, "say", &message))
    };
    ben.does(&format!("PUT /v2/me/blocks/{}", ann.id), NONE).await;
    ann.is_refused_soon(&format!("GET /v2/users/{}/counts", ben.id), "user_blocked").await;
    let first = say("Go away").await;
    assert_eq!(first.code(), "user_blocked");
    ben.does(&format!("DELETE /v2/me/blocks/{}", ann.id), NONE).await;
    let counts = format!("GET /v2/users/{}/counts", ben.id);
    until("the block has ended", async || ann.send(&counts, NONE).await.status == 200).await;

    assert_eq!(reply(&say("Go away").await), reply(&first));
    assert_eq!(say("Sorry").await.code(), "idempotency_key_reused");
    assert_eq!(ann.says(&talk, "Sorry").await, 1);
}

/// Reads the caller's sessions so many times, and counts once.
#[operation]
async fn read_and_count(cx: &RequestContext, times: u16) -> Result<u64, Problem> {
    let account = cx.account()?;
    cx.ask_many((0..times).map(|_| (UserId(account), ListSessions {}))).await?;
    cx.call(&account, &Count { what: "sheep".into(), is_loud: None }).await
}

#[tokio::test]
async fn answers_that_are_too_long_to_store_must_not_have_changed() {
    let route = Route::operation::<ReadAndCount>(Method::Post, "/v2/test/read");
    let rig = Rig::serving(&quick(), vec![Service::new("reads").route(route)]).await;
    let ann = rig.register("ann").await;
    let read = |times: u16| {
        let body = json!({ "times": times });
        rig.send(keyed("POST /v2/test/read", &ann.token, &times.to_string(), &body))
    };
    for (times, count) in [(10, 1), (1_000, 2), (10, 1), (1_000, 2)] {
        assert_eq!(read(times).await.json(), count, "{times}");
    }
    let log_in = json!({ "handle": "ann", "password": "correct horse" }).to_string();
    assert_eq!(rig.send(ask("POST /v2/sessions").json(log_in)).await.status, 201);
    assert_eq!(read(10).await.json(), 1);
    assert_eq!(read(1_000).await.code(), "request_expired");
    assert_eq!(rig.count(&ann).await, 2);
}

#[tokio::test]
async fn an_ended_token_gets_the_reply_to_the_request_that_ended_it_and_nothing_else() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let (post, change) =
        (json!({ "body": "Hello" }), json!({ "old": "correct horse", "new": "battery staple" }));
    let publish = keyed("POST /v2/posts", &ann.token, "post", &post);
    assert_eq!(rig.send(publish.clone()).await.status, 201);
    let put = |token: &str, key: &str, body: &Value| keyed("PUT /v2/me/password", token, key, body);
    let first = rig.send(put(&ann.token, "change", &change)).await;
    assert_eq!(first.status, 200, "{first:?}");
    until("the token has ended", async || {
        rig.send(ask("GET /v2/me").token(&ann.token)).await.status == 401
    })
    .await;

    let stored = stored_replies(&rig).await;
    for token in [&ann.token, &first.field("token")] {
        assert_eq!(reply(&rig.send(put(token, "change", &change)).await), reply(&first));
    }
    let named = "roost_".len() + 2 * 26;
    let forged = [&ann.token[..named], &first.field("token")[named..]].concat();
    let refused = [
        ("another secret", put(&forged, "change", &change)),
        ("another key", put(&ann.token, "other", &change)),
        ("another body", put(&ann.token, "change", &json!({ "old": "a", "new": "b" }))),
        ("bad input", put(&ann.token, "change", &json!({ "colour": 1 }))),
        ("an earlier request", publish),
        ("a new request", keyed("POST /v2/posts", &ann.token, "new", &post)),
    ];
    for (what, request) in refused {
        assert_eq!(rig.send(request).await.code(), "token_invalid", "{what}");
    }
    assert_eq!(stored_replies(&rig).await, stored);
}

#[tokio::test]
async fn a_replaced_token_cannot_guess_the_key_to_its_successor() {
    let rig = rig().await;
    for (handle, key, expected) in [("ann", "1", 401), ("ben", UUID, 200)] {
        let old = rig.register(handle).await.token;
        let refresh = keyed("POST /v2/me/session/refresh", &old, key, &NONE);
        let new = rig.send(refresh.clone()).await.field("token");
        assert_eq!(rig.send(ask("DELETE /v2/me/session").token(&new)).await.status, 204);
        until("the old token has ended", async || {
            rig.send(ask("GET /v2/me").token(&old)).await.status == 401
        })
        .await;
        assert_eq!(rig.send(refresh).await.status, expected, "{key}");
    }
}

#[tokio::test]
async fn a_new_command_is_not_sent_until_the_cluster_is_finalized() {
    let rig = Rig::of_previous_release(&quick()).await;
    let ann = SubscriberId(UserId(Id(1)));
    let join = async || rig.client.context().call(&ann, &JoinAllTopic {}).await;
    assert_eq!(join().await.map_err(|it| it.class), Err(ShardFailure::Malformed.class()));
    finalize(&rig).await;
    assert_eq!(join().await, Ok(()));
}

#[tokio::test]
async fn keys_outlast_the_upgrade() {
    let rig = Rig::of_previous_release(&quick()).await;
    let account = json!({ "handle": "ben", "password": "correct horse" }).to_string();
    let register = ask("POST /v2/accounts").key("1").json(account.clone());
    let token = rig.send(register.clone()).await.field("token");
    let post = keyed("POST /v2/posts", &token, UUID, &json!({ "body": "Hello" }));
    let delete = keyed("DELETE /v2/operator/users/ann", &rig.operator, "delete", &NONE);
    sign_up(&rig).await;
    assert_eq!(rig.send(delete.clone()).await.status, 204);
    let group = json!({ "kind": "group", "name": "Tea" });
    let group = rig.send(keyed("POST /v2/conversations", &token, "group", &group)).await;
    let messages = format!("POST /v2/conversations/{}/messages", group.field("conversation"));
    // Release 5 sends other commands for these two.
    let say = keyed(&messages, &token, "say", &json!({ "client_id": "1", "body": "Hello" }));
    let log_in = ask("POST /v2/sessions").key(UUID).json(account);
    let mut sent = Vec::new();
    for request in [register, post, say, log_in] {
        let first = reply(&rig.send(request.clone()).await);
        assert!(first.0 < 300, "{first:?}");
        sent.push((request, first));
    }
    let stored = stored_replies(&rig).await;

    finalize(&rig).await;
    let new = sign_up(&rig).await;
    for (request, first) in sent {
        assert_eq!(reply(&rig.send(request).await), first);
    }
    assert_eq!(rig.send(delete).await.code(), "request_expired", "its answers were not stored");
    assert_eq!(sign_up(&rig).await, new);
    assert_eq!(stored_replies(&rig).await, stored);
}

//! Accounts over HTTP: another handle, another password, a reset, deletion.

use actors::accounts::api::UserId;
use actors::jobs::api::{ListQueues, OpenQueue, QueueId, QueueOwner, QueueOwnerId, QueueSettings};
use actors::links::api::{LinkOwnerId, ListLinks};
use actors::notifications::api::{
    DispatcherId, InboxId, ListAuthors, ListDeliveries, ListNotifications, ListTargets, ListTopics,
    SubscriberId,
};
use actors::page::PageLimit;
use actors::polls::api::{MyPolls, PollOwnerId};
use actors::reactions::api::{ListOwn, Reaction, ReactorId};
use actors::schedules::api::ListSchedules;
use cluster::request::ShardResponse;
use entity::operation::StepRequest;
use entity::registry::EncodedOutcome;
use entity::{Caller, Command, Data, EntityAddress, Key, Kind, Query, Release};
use rig::{Rig, TestResponse, User, ask, rig};
use serde_json::{Value, json};
use testkit::{matching, until};

use crate::posts::{becomes, done, get, publish};

pub(crate) async fn send(rig: &Rig, line: &str, token: &str, body: &Value) -> TestResponse {
    let request = ask(line).json(body.to_string());
    rig.send(if token.is_empty() { request } else { request.token(token) }).await
}

pub(crate) async fn log_in(rig: &Rig, handle: &str, password: &str) -> TestResponse {
    let body = json!({ "handle": handle, "password": password });
    send(rig, "POST /v2/sessions", "", &body).await
}

/// Waits until a request is answered with this status: sessions end within a second.
pub(crate) async fn answered(rig: &Rig, line: &str, token: &str, status: u16) {
    until(&format!("{line} has status {status}"), async || {
        matching(rig.send(ask(line).token(token)).await, |it| it.status == status)
    })
    .await;
}

#[tokio::test]
async fn an_account_changes_and_is_deleted() {
    let rig = rig().await;
    let (ann, bob) = (rig.register("ann").await, rig.register("bob").await);

    let rename = |name: &str| json!({ "handle": name });
    let renamed = send(&rig, "PUT /v2/me/handle", &ann.token, &rename("Anna")).await;
    assert_eq!((renamed.status, renamed.field("handle")), (200, "anna".to_owned()), "{renamed:?}");
    assert_eq!(rig.send(ask("GET /v2/handles/ann").token(&bob.token)).await.status, 404);
    let taken = send(&rig, "PUT /v2/me/handle", &bob.token, &rename("ann")).await;
    assert_eq!(taken.code(), "handle_taken");

    let passwords = |old: &str| json!({ "old": old, "new": "battery staple" });
    let wrong = send(&rig, "PUT /v2/me/password", &ann.token, &passwords("wrong horse")).await;
    assert_eq!((wrong.status, wrong.code()), (403, "password_wrong".to_owned()));
    let changed = send(&rig, "PUT /v2/me/password", &ann.token, &passwords("correct horse")).await;
    assert_eq!(changed.status, 200, "{changed:?}");
    answered(&rig, "GET /v2/me", &ann.token, 401).await;
    answered(&rig, "GET /v2/me", &changed.field("token"), 200).await;

    let line = "POST /v2/operator/accounts/anna/reset-code";
    assert_eq!(send(&rig, line, &bob.token, &json!({})).await.code(), "not_found");
    let made = send(&rig, line, &rig.operator, &json!({})).await;
    assert_eq!(made.status, 201, "{made:?}");
    let reset = json!({ "handle": "anna", "code": made.field("code"), "password": "third time" });
    let done = send(&rig, "POST /v2/password-resets", "", &reset).await;
    assert_eq!(done.status, 204, "{done:?}");
    let again = send(&rig, "POST /v2/password-resets", "", &reset).await;
    assert_eq!(again.code(), "reset_code_wrong");
    assert_eq!(log_in(&rig, "anna", "battery staple").await.code(), "credentials_wrong");
    let session = log_in(&rig, "anna", "third time").await.field("token");

    let post = send(&rig, "POST /v2/posts", &session, &json!({ "body": "hello" })).await;
    let post = format!("GET /v2/posts/{}", post.field("post"));
    answered(&rig, &post, &bob.token, 200).await;
    let password = json!({ "password": "third time" });
    let deleted = send(&rig, "POST /v2/me/deletion", &session, &password).await;
    assert_eq!(deleted.status, 204, "{deleted:?}");
    answered(&rig, "GET /v2/me", &session, 401).await;
    answered(&rig, &post, &bob.token, 404).await;
    answered(&rig, &format!("GET /v2/users/{}", ann.id), &bob.token, 404).await;
    let taken = send(&rig, "PUT /v2/me/handle", &bob.token, &rename("anna")).await;
    assert_eq!(taken.code(), "handle_taken");
    rig.stop().await;
}

#[tokio::test]
async fn operators_reserve_handles() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let operator = User { id: String::new(), token: rig.operator.clone() };
    let list = "/v2/operator/reserved-handles";
    for handle in ["tea_shop", "Ann", "ann", "birds"] {
        done(&rig, &operator, &format!("PUT {list}/{handle}"), &Value::Null).await;
    }
    let first = get(&rig, &operator, &format!("{list}?limit=2")).await;
    assert_eq!(first, json!({ "items": ["ann", "birds"], "next": "birds" }));
    let second = get(&rig, &operator, &format!("{list}?limit=2&cursor=birds")).await;
    assert_eq!(second, json!({ "items": ["tea_shop"], "next": null }));

    let register = json!({ "handle": "_TeaShop", "password": "correct horse" });
    assert_eq!(send(&rig, "POST /v2/accounts", "", &register).await.code(), "handle_reserved");
    let rename =
        async |to| send(&rig, "PUT /v2/me/handle", &ann.token, &json!({ "handle": to })).await;
    assert_eq!(rename("birds").await.code(), "handle_reserved");
    assert_eq!(rename("ann").await.status, 200, "she had it before");

    let remove = format!("DELETE {list}/teashop");
    assert_eq!(rig.send(ask(&remove).token(&ann.token)).await.code(), "not_found");
    done(&rig, &operator, &remove, &Value::Null).await;
    assert_eq!(send(&rig, "POST /v2/accounts", "", &register).await.status, 201);
    rig.stop().await;
}

/// A list of a user, read without the gateway, because a deleted account cannot log in.
struct List {
    request: StepRequest,
    items: fn(&[u8]) -> Value,
}

fn list<Q: Query>(key: &<Q::Kind as Kind>::Key, query: &Q) -> List {
    let to = EntityAddress { kind: Q::Kind::TAG, key: key.to_bytes() };
    let request = StepRequest { to, tag: Q::TAG, body: query.encoded(Release::NEWEST) };
    let items = |reply: &[u8]| {
        let reply = Q::Reply::decode(reply).expect("its reply");
        let reply = serde_json::to_value(reply).expect("it has a JSON form");
        reply
            .as_object()
            .expect("fields")
            .values()
            .find(|it| it.is_array())
            .cloned()
            .expect("a list")
    };
    List { request, items }
}

/// Waits until a list has this many items.
async fn counts(rig: &Rig, list: &List, count: usize) {
    until(&format!("{:?} has {count}", list.request), async || {
        let answers = rig.client.ask(Caller::Operator, vec![list.request.clone()]).await;
        let [ShardResponse::Outcome(EncodedOutcome::Reply(reply))] = &answers[..] else {
            panic!("{answers:?}")
        };
        matching((list.items)(reply), |it| it.as_array().map(Vec::len) == Some(count))
    })
    .await;
}

/// One list of each kind that a user has.
fn lists(user: UserId) -> Vec<List> {
    let (owner, limit) = (QueueOwnerId(user.0), PageLimit::MAX);
    let own = |reaction| list(&ReactorId(user), &ListOwn { reaction, before: None, limit });
    let subscriber = SubscriberId(user);
    vec![
        own(Reaction::Like),
        own(Reaction::Share),
        own(Reaction::Bookmark),
        list(&LinkOwnerId(user), &ListLinks { cursor: None, limit }),
        list(&PollOwnerId(user), &MyPolls {}),
        list(&owner, &ListSchedules { cursor: None, limit }),
        list(&owner, &ListQueues { prefix: String::new(), cursor: None, limit }),
        list(&InboxId(user), &ListNotifications { cursor: None, limit }),
        list(&DispatcherId(user), &ListTargets {}),
        list(&DispatcherId(user), &ListDeliveries {}),
        list(&subscriber, &ListAuthors {}),
    ]
}

async fn schedule_a_report(rig: &Rig, ann: &User, user: UserId) {
    let queue = QueueId::of_account(user, "reports").expect("a name");
    let open = OpenQueue { queue, settings: QueueSettings::default(), labels: Vec::new() };
    let to = EntityAddress { kind: QueueOwner::TAG, key: QueueOwnerId(user.0).to_bytes() };
    let request = StepRequest { to, tag: OpenQueue::TAG, body: open.encoded(Release::NEWEST) };
    let opened = rig.client.command(Caller::Operator, None, request).await;
    assert!(matches!(opened, ShardResponse::Outcome(EncodedOutcome::Reply(_))), "{opened:?}");
    let schedule = json!({ "queue": "reports", "start": "2060-12-31T08:00" });
    let set = send(rig, "PUT /v2/me/schedules/report", &ann.token, &schedule).await;
    assert_eq!(set.status, 200, "{set:?}");
}

#[tokio::test]
async fn a_deleted_account_leaves_nothing_behind() {
    let rig = rig().await;
    let (ann, bob) = (rig.register("ann").await, rig.register("bob").await);
    let post = publish(&rig, &bob, &json!({ "body": "Tea?" })).await;
    let reactions = format!("/v2/users/{}/posts/{post}/reactions", bob.id);
    for reaction in ["like", "share", "bookmark"] {
        done(&rig, &ann, &format!("PUT {reactions}/{reaction}"), &Value::Null).await;
    }
    becomes(&rig, &bob, &reactions, ("/likes", json!(1))).await;
    becomes(&rig, &bob, &reactions, ("/shares", json!(1))).await;

    let poll = json!({ "question": "Tea?", "choices": ["yes", "no"], "lasting_seconds": 600 });
    let mut polls = Vec::new();
    for (owner, voter) in [(&ann, &bob), (&bob, &ann)] {
        let opened = send(&rig, "POST /v2/polls", &owner.token, &poll).await;
        let path = format!("/v2/polls/{}", opened.field("poll"));
        done(&rig, voter, &format!("POST {path}/votes"), &json!({ "choice": 0 })).await;
        polls.push(path);
    }

    let link = json!({ "url": "https://example.org/a", "code": "spring" });
    assert_eq!(send(&rig, "POST /v2/me/links", &ann.token, &link).await.status, 201);
    assert_eq!(rig.send(ask("GET /l/spring")).await.status, 302);

    let user: UserId = ann.id.parse().expect("an id");
    schedule_a_report(&rig, &ann, user).await;

    // No channel for mails is configured here: the code for the address becomes a dead letter.
    let mail = json!({ "address": { "mail": { "address": "ann@example.org" } } });
    let added = send(&rig, "POST /v2/me/notifications/targets", &ann.token, &mail).await;
    assert_eq!(added.status, 201, "{added:?}");
    let operator = User { id: String::new(), token: rig.operator.clone() };
    let dead = "/v2/operator/queues/notifications.mail/jobs?of=dead";
    becomes(&rig, &operator, dead, ("/items/0/attempts", json!(1))).await;
    let jobs = rig.send(ask(&format!("GET {dead}")).token(&rig.operator)).await;
    assert!(jobs.text().contains("roost-sealed:") && !jobs.text().contains("ann@"), "{jobs:?}");
    let of = "/v2/me/notifications";
    done(&rig, &ann, &format!("PUT {of}/authors/{}", bob.id), &Value::Null).await;
    done(&rig, &ann, &format!("PUT {of}/topics/news"), &Value::Null).await;
    done(&rig, &bob, &format!("PUT /v2/me/following/{}", ann.id), &Value::Null).await;

    let lists = lists(user);
    for list in &lists {
        counts(&rig, list, 1).await;
    }
    let topics = list(&SubscriberId(user), &ListTopics {});
    let all = "/v2/operator/notifications/topics/all/broadcasts";
    counts(&rig, &topics, 2).await;
    becomes(&rig, &operator, all, ("/users", json!(2))).await;
    let password = json!({ "password": "correct horse" });
    done(&rig, &ann, "POST /v2/me/deletion", &password).await;
    for list in &lists {
        counts(&rig, list, 0).await;
    }
    // A subscriber without rows lists the topic `all`.
    counts(&rig, &topics, 1).await;
    becomes(&rig, &operator, all, ("/users", json!(1))).await;

    becomes(&rig, &operator, dead, ("/items", json!([]))).await;
    becomes(&rig, &bob, &reactions, ("/likes", json!(0))).await;
    becomes(&rig, &bob, &reactions, ("/shares", json!(0))).await;
    answered(&rig, &format!("GET {}", polls[0]), &bob.token, 404).await;
    becomes(&rig, &bob, &polls[1], ("/choices/0/votes", json!(0))).await;
    answered(&rig, "GET /l/spring", &bob.token, 404).await;
    let taken = send(&rig, "POST /v2/me/links", &bob.token, &link).await;
    assert_eq!(taken.code(), "link_code_taken");
    rig.stop().await;
}

#[tokio::test]
async fn users_have_a_profile() {
    let rig = rig().await;
    let (ann, bob) = (rig.register("ann").await, rig.register("bob").await);
    let own = rig.send(ask("GET /v2/me/profile").token(&ann.token)).await.json();
    let empty = json!([null, null, null, [], false]);
    let said = |it: &Value| {
        json!([it["display_name"], it["about"], it["avatar"], it["links"], it["is_locked"]])
    };
    assert_eq!(said(&own), empty, "{own}");

    let links = json!([{ "label": "집", "url": "https://example.org/새" }]);
    let put = json!({
        "display_name": " 앤 👩‍💻 שלום ", "about": "I paint.\n\nمرحبا", "links": links, "is_locked": true
    });
    let done = send(&rig, "PATCH /v2/me/profile", &ann.token, &put).await;
    assert_eq!(done.status, 200, "{done:?}");
    let expected = json!(["앤 👩‍💻 שלום", "I paint.\n\nمرحبا", null, links, true]);
    let own = rig.send(ask("GET /v2/me/profile").token(&ann.token)).await.json();
    assert_eq!((said(&own), &own["handle"]), (expected.clone(), &json!("ann")));
    let seen = rig.send(ask(&format!("GET /v2/users/{}", ann.id)).token(&bob.token)).await.json();
    assert_eq!(said(&seen), expected);

    let nobody = "00000000000000000000000001";
    let many = format!("GET /v2/users?ids={},{nobody},{},{}", bob.id, ann.id, bob.id);
    let many = rig.send(ask(&many).token(&bob.token)).await.json();
    let handles: Vec<_> =
        many["items"].as_array().unwrap().iter().map(|it| &it["handle"]).collect();
    assert_eq!(handles, ["bob", "ann"], "{many}");
    assert_eq!(many["items"][1]["display_name"], "앤 👩‍💻 שלום");
    let none = rig.send(ask("GET /v2/users?ids=ann").token(&bob.token)).await;
    assert_eq!(none.status, 422, "{none:?}");

    // Posts show the name of their author.
    let post = send(&rig, "POST /v2/posts", &ann.token, &json!({ "body": "hello" })).await;
    assert_eq!(post.status, 201, "{post:?}");
    let feed = rig.send(ask("GET /v2/me/feed").token(&ann.token)).await.json();
    assert_eq!(feed["items"][0]["display_name"], "앤 👩‍💻 שלום", "{feed}");
    rig.stop().await;
}

#[tokio::test]
async fn bad_profiles_are_refused() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let link = |label: &str, url: &str| json!({ "links": [{ "label": label, "url": url }] });
    let page = "https://example.org";
    let many = vec![json!({ "label": "a", "url": page }); 5];
    let cases = [
        (json!({ "display_name": "語".repeat(51) }), "profile_name_size"),
        (json!({ "display_name": "\u{200B}\u{3164}" }), "profile_text_blank"),
        (json!({ "display_name": "Ann\nOperator" }), "profile_line_break"),
        (json!({ "about": "語".repeat(501) }), "profile_about_size"),
        (json!({ "about": "a\u{1B}[31m" }), "profile_control_character"),
        (json!({ "links": many }), "profile_link_count"),
        (link("", page), "profile_link_label"),
        (link(&"a".repeat(41), page), "profile_link_label_size"),
        (link("a", "javascript:alert(1)"), "profile_link_url"),
        (link("a", &format!("{page}/{}", "a".repeat(2_048))), "profile_link_url_size"),
        (json!({ "avatar": "me.png" }), "invalid_input"),
        (json!({ "nickname": "a" }), "unknown_field"),
    ];
    for (body, code) in cases {
        let refused = send(&rig, "PATCH /v2/me/profile", &ann.token, &body).await;
        assert_eq!((refused.status, refused.code()), (422, code.to_owned()), "{body}");
    }
    let own = rig.send(ask("GET /v2/me/profile").token(&ann.token)).await.json();
    assert_eq!((&own["display_name"], &own["about"]), (&Value::Null, &Value::Null));
    rig.stop().await;
}

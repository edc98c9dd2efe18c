//! Reports, moderators and their actions, as users and operators use them.
//!
//! Covers: `accounts`.

use rig::{Rig, TestResponse, User, ask, rig};
use serde_json::{Value, json};
use testkit::{matching, until};

use crate::files::{fetch, photo, processed};

pub(super) const ACTIONS: &str = "POST /v2/moderation/actions";
pub(super) const CASES: &str = "GET /v2/moderation/cases";
pub(super) const NONE: &Value = &Value::Null;

pub(crate) async fn send(rig: &Rig, token: &str, line: &str, body: &Value) -> TestResponse {
    let request = if token.is_empty() { ask(line) } else { ask(line).token(token) };
    rig.send(if body.is_null() { request } else { request.json(body.to_string()) }).await
}

/// Sends a request that has to succeed, and returns its answer.
pub(crate) async fn done(rig: &Rig, token: &str, line: &str, body: &Value) -> Value {
    let answer = send(rig, token, line, body).await;
    assert!(answer.status < 300, "{line} {body}: {answer:?}");
    if answer.status == 204 { Value::Null } else { answer.json() }
}

/// Sends a request that has to be refused, and returns status and code.
pub(crate) async fn refused(rig: &Rig, token: &str, line: &str, body: &Value) -> String {
    let answer = send(rig, token, line, body).await;
    assert!(answer.status >= 400, "{line} {body}: {answer:?}");
    format!("{} {}", answer.status, answer.code())
}

/// Waits until a list, read one item per page, has these values of a field.
pub(crate) async fn lists(rig: &Rig, address: &str, field: &str, expected: &Value) {
    until(&format!("{address} lists {expected}"), async || {
        let mut found = Vec::new();
        let mut cursor = Some(String::new());
        while let Some(query) = cursor {
            let page =
                done(rig, &rig.operator, &format!("GET {address}limit=1{query}"), NONE).await;
            let all = page["items"].as_array().expect("a list").iter();
            found.extend(all.map(|it| it.pointer(field).cloned().unwrap_or_default()));
            cursor = page["next"].as_str().map(|it| format!("&cursor={it}"));
        }
        matching(json!(found), |it| it == expected)
    })
    .await;
}

/// Waits until a user gets this status for an address: caches follow within a second.
pub(super) async fn becomes(rig: &Rig, user: &User, address: &str, status: u16) {
    let (line, token) = (format!("GET {address}"), format!("Authorization: Bearer {}", user.token));
    until(&format!("{address} has status {status}"), async || {
        matching(fetch(rig, &line, &[&token]).await.status, |it| *it == status)
    })
    .await;
}

/// A site with the users ann and ben, and the moderator mia.
pub(super) async fn site() -> (Rig, [User; 3]) {
    let rig = rig().await;
    let users = [rig.register("ann").await, rig.register("ben").await, rig.register("mia").await];
    done(&rig, &rig.operator, "PUT /v2/operator/moderators/mia", NONE).await;
    (rig, users)
}

/// Publishes a post, and returns it as a subject, and its address.
pub(super) async fn publish(rig: &Rig, user: &User, post: Value) -> (Value, String) {
    let post = send(rig, &user.token, "POST /v2/posts", &post).await.field("post");
    let address = format!("/v2/posts/{post}");
    (json!({ "post": { "author": user.id, "post": post } }), address)
}

/// Uploads a picture, and returns its id and address.
pub(super) async fn picture(rig: &Rig, user: &User) -> (String, String) {
    let file = processed(rig, user, "a.jpg", &photo(50, 30)).await;
    let file = file["file"].as_str().expect("an id");
    (file.to_owned(), format!("/media/{}/{file}/small", user.id))
}

pub(super) fn report(subject: &Value) -> Value {
    json!({ "subject": subject, "reason": "spam", "comment": "Look." })
}

pub(crate) fn action(action: &str, subject: &Value) -> Value {
    json!({ "action": action, "subject": subject })
}

#[tokio::test]
async fn only_moderators_and_the_operator_moderate() {
    let (rig, [ann, ben, mia]) = site().await;
    let dismiss = action("dismiss", &json!({ "account": ben.id }));
    let profile = format!("GET /v2/moderation/accounts/{}", ann.id);
    let posts = format!("{profile}/posts");
    let routes = [
        (CASES, NONE),
        ("GET /v2/moderation/accounts", NONE),
        ("GET /v2/moderation/moderators", NONE),
        ("GET /v2/moderation/log", NONE),
        ("GET /v2/moderation/invitations", NONE),
        ("POST /v2/moderation/invitations", &json!({})),
        (ACTIONS, &dismiss),
        (&*profile, NONE),
        (&*posts, NONE),
        ("GET /v2/moderation/tags", NONE),
        ("PUT /v2/moderation/tags/spam", &json!({})),
        ("DELETE /v2/moderation/tags/spam", NONE),
    ];
    let all = actors::moderation::service().routes;
    let moderated = all.iter().filter(|it| it.path.starts_with("/v2/moderation/"));
    assert_eq!(moderated.count(), routes.len() + 1, "each route is tried here");
    for (line, body) in routes {
        done(&rig, &mia.token, line, body).await;
        done(&rig, &rig.operator, line, body).await;
    }
    let code = send(&rig, &mia.token, routes[5].0, routes[5].1).await.field("code");
    let revoke = format!("DELETE /v2/moderation/invitations/{code}");
    assert_eq!(done(&rig, &mia.token, "GET /v2/me/role", NONE).await["is_moderator"], true);
    lists(&rig, "/v2/moderation/moderators?", "/handle", &json!(["mia"])).await;
    let grant = "PUT /v2/operator/moderators/ann";
    assert_eq!(refused(&rig, &mia.token, grant, NONE).await, "404 not_found");

    // One moderator loses the role, another one is suspended.
    done(&rig, &rig.operator, "PUT /v2/operator/moderators/ben", NONE).await;
    let suspend = action("suspend", &json!({ "account": ben.id }));
    assert_eq!(refused(&rig, &mia.token, ACTIONS, &suspend).await, "403 moderation_of_moderator");
    assert_eq!(refused(&rig, &ben.token, ACTIONS, &suspend).await, "403 moderation_own_subject");
    done(&rig, &rig.operator, ACTIONS, &suspend).await;
    done(&rig, &rig.operator, "DELETE /v2/operator/moderators/mia", NONE).await;
    for (line, body) in routes.into_iter().chain([(&*revoke, NONE)]) {
        assert_eq!(refused(&rig, "", line, body).await, "401 unauthenticated");
        assert_eq!(refused(&rig, &ann.token, line, body).await, "403 moderator_required");
        assert_eq!(refused(&rig, &mia.token, line, body).await, "403 moderator_required");
        let suspended = refused(&rig, &ben.token, line, body).await;
        assert!(["401 token_invalid", "403 moderator_required"].contains(&&*suspended));
    }
}

#[tokio::test]
async fn queue_shows_a_post_as_it_is_now() {
    let (rig, [ann, ben, mia]) = site().await;
    let (post, _) = publish(&rig, &ann, json!({ "body": "Buy this." })).await;
    done(&rig, &ben.token, "POST /v2/reports", &report(&post)).await;
    let again = refused(&rig, &ben.token, "POST /v2/reports", &report(&post)).await;
    assert_eq!(again, "409 report_repeated");
    let case = done(&rig, &mia.token, CASES, NONE).await["items"][0].take();
    assert_eq!((&case["subject"], &case["content"]["texts"]), (&post, &json!(["Buy this."])));
    assert_eq!(case["reports"][0]["reporter"], ben.id);

    let own = format!("/v2/posts/{}", post["post"]["post"].as_str().expect("an id"));
    done(&rig, &ann.token, &format!("PATCH {own}"), &json!({ "body": "Edited." })).await;
    lists(&rig, "/v2/moderation/cases?", "/content/texts/0", &json!(["Edited."])).await;
    done(&rig, &ann.token, &format!("DELETE {own}"), NONE).await;
    lists(&rig, "/v2/moderation/cases?", "/content", &json!([null])).await;
    done(&rig, &mia.token, ACTIONS, &action("dismiss", &post)).await;
    assert_eq!(done(&rig, &mia.token, CASES, NONE).await["items"], json!([]));
    let take_down = refused(&rig, &mia.token, ACTIONS, &action("take_down", &post)).await;
    assert_eq!(take_down, "404 subject_unknown");
}

#[tokio::test]
async fn moderators_do_not_learn_who_has_reported_them() {
    let (rig, [ann, _, mia]) = site().await;
    let (post, _) = publish(&rig, &mia, json!({ "body": "Buy this." })).await;
    done(&rig, &ann.token, "POST /v2/reports", &report(&post)).await;
    assert_eq!(done(&rig, &rig.operator, CASES, NONE).await["items"][0]["subject"], post);
    let seen = async || done(&rig, &mia.token, CASES, NONE).await;
    let nothing = json!({ "items": [], "accounts": [], "next": null });
    assert_eq!(seen().await, nothing);
    let delete = format!("DELETE /v2/posts/{}", post["post"]["post"].as_str().expect("an id"));
    done(&rig, &mia.token, &delete, NONE).await;
    assert_eq!(seen().await, nothing);
}

#[tokio::test]
async fn one_reporter_cannot_fill_the_queue() {
    let (rig, [ann, ben, mia]) = site().await;
    let mut posts = Vec::new();
    for _ in 0..20 {
        let (post, _) = publish(&rig, &ann, json!({ "body": "Hello." })).await;
        done(&rig, &ben.token, "POST /v2/reports", &report(&post)).await;
        posts.push(post);
    }
    lists(&rig, "/v2/moderation/cases?", "/subject", &json!(posts)).await;
    let one_more = report(&json!({ "account": ann.id }));
    assert_eq!(refused(&rig, &ben.token, "POST /v2/reports", &one_more).await, "409 report_limit");
    done(&rig, &mia.token, "POST /v2/reports", &one_more).await;
    done(&rig, &mia.token, ACTIONS, &action("dismiss", &posts[0])).await;

    let mut long = one_more.clone();
    long["comment"] = json!("가".repeat(501));
    let too_long = refused(&rig, &ben.token, "POST /v2/reports", &long).await;
    assert_eq!(too_long, "422 report_comment_size");
    done(&rig, &ben.token, "POST /v2/reports", &one_more).await;
}

#[tokio::test]
async fn take_down_of_a_post_includes_its_files() {
    let (rig, [ann, ben, mia]) = site().await;
    let (file, small) = picture(&rig, &ann).await;
    let body = json!({ "body": "Look.", "attachments": [{ "files": [file] }] });
    let (first, address) = publish(&rig, &ann, body.clone()).await;
    let (second, _) = publish(&rig, &ann, body).await;
    becomes(&rig, &ben, &small, 200).await;
    done(&rig, &ben.token, "POST /v2/reports", &report(&first)).await;
    for post in [&first, &first, &second] {
        done(&rig, &mia.token, ACTIONS, &action("take_down", post)).await;
    }
    becomes(&rig, &ben, &address, 404).await;
    becomes(&rig, &ann, &small, 404).await;
    lists(&rig, "/v2/moderation/cases?", "/subject", &json!([])).await;
    let taken_down = "/v2/moderation/cases?state=taken_down&";
    lists(&rig, taken_down, "/content/texts/0", &json!(["Look."])).await;

    // The file is restored with the last of its posts.
    done(&rig, &mia.token, ACTIONS, &action("restore", &first)).await;
    becomes(&rig, &ben, &address, 200).await;
    let own = done(&rig, &ann.token, &format!("GET /v2/me/files/{file}"), NONE).await;
    assert!(own["reason"].is_string(), "{own}");
    done(&rig, &rig.operator, ACTIONS, &action("restore", &second)).await;
    becomes(&rig, &ben, &small, 200).await;
    lists(&rig, taken_down, "/subject", &json!([])).await;

    let subject = json!({ "file": { "owner": ann.id, "file": file } });
    done(&rig, &ben.token, "POST /v2/reports", &report(&subject)).await;
    for (name, status) in [("take_down", 404), ("restore", 200)] {
        done(&rig, &mia.token, ACTIONS, &action(name, &subject)).await;
        becomes(&rig, &ben, &small, status).await;
    }
    let actions =
        json!(["restore", "take_down", "restore", "restore", "take_down", "take_down", null]);
    lists(&rig, "/v2/moderation/log?", "/change/moderated/action", &actions).await;
    let actors = json!([mia.id, mia.id, null, mia.id, mia.id, mia.id, null]);
    lists(&rig, "/v2/moderation/log?", "/moderator", &actors).await;
}

#[tokio::test]
async fn private_content_is_reported_by_its_readers_only() {
    let (rig, [ann, ben, mia]) = site().await;
    let new = json!({ "name": "Birds", "invited": [ben.id] });
    let group = send(&rig, &ann.token, "POST /v2/conversations", &new).await.field("conversation");
    let path = format!("/v2/conversations/{group}");
    done(&rig, &ben.token, &format!("POST {path}/members"), NONE).await;
    let (file, small) = picture(&rig, &ann).await;
    let body = json!({ "client_id": "a", "body": "Secret.", "files": [file] });
    let seq = done(&rig, &ann.token, &format!("POST {path}/messages"), &body).await["seq"].take();
    let message = json!({ "message": { "conversation": group, "seq": seq } });
    let (post, _) = publish(&rig, &ann, json!({ "body": "Few.", "visibility": "followers" })).await;
    becomes(&rig, &mia, &small, 404).await;
    let file = json!({ "file": { "owner": ann.id, "file": file } });
    for subject in [&message, &post, &file, &json!({ "account": group })] {
        let unseen = refused(&rig, &mia.token, "POST /v2/reports", &report(subject)).await;
        assert_eq!(unseen, "404 subject_unknown", "{subject}");
    }

    // Moderators see the message and its picture until it is restored.
    done(&rig, &ben.token, "POST /v2/reports", &report(&message)).await;
    lists(&rig, "/v2/moderation/cases?", "/content/texts/0", &json!(["Secret."])).await;
    becomes(&rig, &mia, &small, 200).await;
    becomes(&rig, &rig.register("cho").await, &small, 404).await;
    for (name, text, status) in [("take_down", "", 404), ("restore", "Secret.", 200)] {
        done(&rig, &mia.token, ACTIONS, &action(name, &message)).await;
        let history = done(&rig, &ben.token, &format!("GET {path}/messages"), NONE).await;
        assert_eq!(history["items"][0]["body"], text);
        becomes(&rig, &ben, &small, status).await;
    }
    becomes(&rig, &mia, &small, 404).await;
}

#[tokio::test]
async fn a_block_does_not_prevent_a_report() {
    let (rig, [ann, ben, mia]) = site().await;
    let cho = rig.register("cho").await;
    // Ann blocks ben, and cho blocks ann.
    for (handle, victim, by, target) in [("ben", &ben, &ann, &ben), ("cho", &cho, &cho, &ann)] {
        let mention = json!({ "body": format!("Abuse @{handle}"), "visibility": "mentioned" });
        let (mention, _) = publish(&rig, &ann, mention).await;
        let (public, address) = publish(&rig, &ann, json!({ "body": "Abuse." })).await;
        let open = format!("PUT /v2/me/conversations/{}", victim.id);
        let direct = send(&rig, &ann.token, &open, NONE).await.field("conversation");
        let body = json!({ "client_id": "a", "body": "Threat." });
        done(&rig, &ann.token, &format!("POST /v2/conversations/{direct}/messages"), &body).await;
        let message = json!({ "message": { "conversation": direct, "seq": 1 } });

        done(&rig, &by.token, &format!("PUT /v2/me/blocks/{}", target.id), NONE).await;
        becomes(&rig, victim, &address, 403).await;
        for subject in [&mention, &public, &message, &json!({ "account": ann.id })] {
            done(&rig, &victim.token, "POST /v2/reports", &report(subject)).await;
        }
        for subject in [&mention, &message] {
            let unseen = refused(&rig, &mia.token, "POST /v2/reports", &report(subject)).await;
            assert_eq!(unseen, "404 subject_unknown", "{subject}");
        }
    }
}

#[tokio::test]
async fn suspended_accounts_cannot_log_in() {
    let (rig, [ann, ben, mia]) = site().await;
    let account = json!({ "account": ann.id });
    let log_in = json!({ "handle": "ann", "password": "correct horse" });
    done(&rig, &ben.token, "POST /v2/reports", &report(&account)).await;
    let cases =
        [("take_down", "422 moderation_action_mismatch"), ("reject", "409 moderation_standing")];
    for (name, expected) in cases {
        assert_eq!(refused(&rig, &mia.token, ACTIONS, &action(name, &account)).await, expected);
    }

    let suspend = json!({ "action": "suspend", "subject": account, "note": "Spam." });
    done(&rig, &mia.token, ACTIONS, &suspend).await;
    done(&rig, &mia.token, ACTIONS, &suspend).await;
    assert_eq!(refused(&rig, "", "POST /v2/sessions", &log_in).await, "403 account_suspended");
    lists(&rig, "/v2/moderation/cases?", "/subject", &json!([])).await;
    lists(&rig, "/v2/moderation/log?", "/note", &json!(["Spam.", ""])).await;
    let filters = [
        ("", json!(["mia", "ben", "ann"])),
        ("standing=active&", json!(["mia", "ben"])),
        ("standing=suspended&", json!(["ann"])),
        ("handle=ann&", json!(["ann"])),
        ("handle=ann&standing=active&", json!([])),
    ];
    for (filter, expected) in filters {
        let address = format!("/v2/moderation/accounts?{filter}");
        lists(&rig, &address, "/handle", &expected).await;
    }

    done(&rig, &mia.token, ACTIONS, &action("unsuspend", &account)).await;
    done(&rig, "", "POST /v2/sessions", &log_in).await;
}

//! Keys of the keyring: every route for operators declares its scope, and no key has access beyond its scopes.
//!
//! Covers: `api_keys`, `audit`, `centrifugo`, `gateway`, `s3`, `sqs`.

use std::collections::BTreeMap;
use std::time::Duration;

use actors::accounts::api::TokenDigest;
use actors::api_keys::api::{AddApiKey, ApiKey, KeyringId, SCOPED_KEYS_MAX};
use entity::digest::sha256;
use futures::{FutureExt, StreamExt, stream};
use rig::{Rig, TestResponse, ask, quick, rig};
use serde_json::{Value, json};
use testkit::{curl_signed, matching, until};

use super::audit::entries;
use crate::chat::person::NONE;
use crate::socket::Socket;

/// Operations whose replies may hold a secret or private data.
const PRIVATE: &str = "GetKey InspectJob InspectJobs ListAlertReceivers ListCases ListDeadLetters ListFunctionCalls \
    ListFunctionVersions ListSiteInvitations ListUpstreams ReadEvents ReadSqlResults ReadTrace ReadUpstream ReadWarehouse \
    ListFlags ReadFlag ListWebhooks ReadWebhookDelivery ReadWebhookSecret SearchLogs";

/// Operations that would give a key more than its system.
const FOR_ALL_RIGHTS: &str = "CreateKey DeployFunction EnqueueJob GrantModerator \
    InspectJob InspectJobs ListDeadLetters MoveBlobs RevokeKey SetSystemSchedule SetUpstream SetWarehouse StartBackup StartRestore";

/// All operations that are no `GET` and leave no entry.
const UNAUDITED: &str = "AcquireLease DeleteStoreEntry ExportLogs ExportMetrics ExportTraces PreviewTemplate PutKey ReleaseLease \
    RenewLease RunStoreTransaction StorePosition WriteProbe";

/// The lifetime of a key that is to expire during its test.
const SHORT_LIFE: Duration = Duration::from_secs(5);

pub(crate) struct Key {
    pub(crate) id: String,
    pub(crate) secret: String,
}

impl Key {
    /// Adds a plain API key that is called `erp`, whose scopes are words of an application.
    pub(crate) async fn plain(rig: &Rig, words: &[&str]) -> Self {
        let (id, scopes) = (boot::world::id(), words.iter().map(|it| (*it).to_owned()).collect());
        let secret = format!("roost_key_{id}");
        let key = ApiKey { id, name: "erp".to_owned(), scopes, expires_at: None };
        let add = AddApiKey { key, digest: TokenDigest(sha256(secret.as_bytes())) };
        rig.client.context().call(&KeyringId::ONLY, &add).await.expect("it is valid");
        Self { id: id.to_string(), secret }
    }

    /// Creates a key that is called `app`.
    pub(crate) async fn new(rig: &Rig, scopes: &[&str]) -> Self {
        Self::of(
            &send(rig, &rig.operator, "POST keys", json!({ "name": "app", "scopes": scopes }))
                .await,
        )
    }

    fn of(created: &TestResponse) -> Self {
        let id = created.json()["key"]["id"].as_str().map(str::to_owned);
        Self { id: id.unwrap_or_else(|| panic!("{created:?}")), secret: created.field("secret") }
    }

    pub(crate) async fn revoke(&self, rig: &Rig) {
        let answer = send(rig, &rig.operator, &format!("DELETE keys/{}", self.id), NONE).await;
        assert_eq!(outcome(&answer), "ok");
    }
}

/// Sends a request. A path without a slash at its start is below `/v2/operator/`.
pub(crate) async fn send(rig: &Rig, token: &str, line: &str, body: Value) -> TestResponse {
    let prefix = if line.contains(" /") { " " } else { " /v2/operator/" };
    let request = ask(&line.replacen(' ', prefix, 1)).token(token);
    rig.send(if body.is_null() { request } else { request.json(body.to_string()) }).await
}

/// The keys of all pages.
pub(super) async fn listed(rig: &Rig) -> Vec<Value> {
    let (mut all, mut line) = (Vec::new(), Some("GET keys".to_owned()));
    while let Some(next) = line {
        let page = send(rig, &rig.operator, &next, NONE).await.json();
        all.extend_from_slice(page["items"].as_array().expect("it is a page"));
        line = page["next"].as_str().map(|it| format!("GET keys?cursor={it}"));
    }
    all
}

/// `ok`, or the code of the problem.
pub(crate) fn outcome(answer: &TestResponse) -> String {
    if answer.status < 300 { "ok".to_owned() } else { answer.code() }
}

/// The request line and the description of each operation that takes the operator token. No parameter names anything.
fn operations(document: &Value) -> Vec<(String, &Value)> {
    let mut all = Vec::new();
    for (path, methods) in document["paths"].as_object().expect("there are paths") {
        let parts: Vec<_> =
            path.split('/').map(|it| if it.starts_with('{') { "~" } else { it }).collect();
        for (method, it) in methods.as_object().expect("there are methods") {
            let is_secured =
                it["security"].to_string().contains("operator") && !path.starts_with("/v2/test/");
            if is_secured || path.starts_with("/v2/operator/") || path.starts_with("/v2/stores") {
                all.push((format!("{} {}", method.to_uppercase(), parts.join("/")), it));
            }
        }
    }
    all
}

#[tokio::test(flavor = "multi_thread")]
async fn every_route_for_operators_declares_its_scope_and_records_its_changes() {
    let rig = rig().await;
    let document = rig.send(ask("GET /openapi.json")).await.json();
    let listed = send(&rig, &rig.operator, "GET scopes", NONE).await.json();
    let names = listed["items"].as_array().unwrap().iter().map(|it| it["name"].as_str().unwrap());
    let names: Vec<_> = names.filter(|it| !it.contains(':') && *it != "all").collect();
    let (mut keys, mut faults, mut changes) = (BTreeMap::new(), Vec::new(), Vec::new());
    for (line, operation) in operations(&document) {
        let Some(scopes) = operation["x-scopes"].as_array() else {
            faults.push(format!("{line} declares no scope"));
            continue;
        };
        let scopes: Vec<_> = scopes.iter().map(|it| it.as_str().unwrap()).collect();
        let is_in = |list: &str| list.split(' ').any(|it| operation["operationId"] == it);
        assert!(!is_in(FOR_ALL_RIGHTS) || scopes == ["all"], "{line}");
        let is_export = is_in("ExportAnyAccount ExportDrive ExportFiles");
        assert_eq!(
            is_export || is_in("ClearSecondFactor EraseAccount MakeResetCode"),
            scopes == ["accounts"],
            "{line}"
        );
        let has_readers = scopes.contains(&"read-only") || scopes.contains(&"metrics");
        assert!(!has_readers || line.starts_with("GET") && !is_in(PRIVATE), "{line}");

        let others = names.iter().copied().filter(|it| !scopes.contains(it));
        // A key for `capture` can have no other scope.
        let others: [Vec<_>; 2] = others.partition::<Vec<_>, _>(|it| *it == "capture").into();
        let others = others.into_iter().filter(|it| !it.is_empty());
        let others = others.map(|it| (it, scopes.is_empty()));
        let cases = scopes.iter().map(|it| (vec![*it], true)).chain(others);
        for (held, is_allowed) in cases {
            if !keys.contains_key(&held) {
                keys.insert(held.clone(), Key::new(&rig, &held).await);
            }
            let body = if line.starts_with('P') { json!({}) } else { NONE };
            let answer = send(&rig, &keys[&held].secret, &line, body).await;
            if answer.status == 401 || (answer.status == 403) == is_allowed {
                faults.push(format!("{line} with {held:?}: {answer:?}"));
            }
            if is_allowed && (!line.starts_with("GET") || is_export) {
                changes.push((line.clone(), !is_in(UNAUDITED), answer));
            }
        }
    }
    let log = entries(&rig, "").await;
    for (line, is_audited, answer) in &changes {
        let entry =
            log.iter().find(|it| it["request_id"].as_str() == answer.header("x-request-id"));
        let result = entry.map(|it| it["result"].as_str().unwrap().to_owned());
        if result != is_audited.then(|| outcome(answer)) {
            faults.push(format!("{line} is recorded as {entry:?}: {answer:?}"));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
    assert!(changes.len() > 80, "{}", changes.len());
}

#[tokio::test]
async fn a_key_is_not_the_operator_outside_its_scopes() {
    let rig = rig().await;
    let (ann, key) = (rig.register("ann").await, Key::new(&rig, &["read-only", "limits"]).await);
    let undeclared = format!("GET /v2/test/operators/{}", ann.id);
    for (line, expected) in [
        (&*undeclared, "scope_missing"),
        ("GET /v2/me", "unauthenticated"),
        ("GET /v2/handles/ann", "ok"),
        ("GET /metrics/", "ok"),
    ] {
        assert_eq!(outcome(&send(&rig, &key.secret, line, NONE).await), expected, "{line}");
    }
    let bulk = ask("POST /v2/operator/accounts/ann/reset-code")
        .header("Content-Type: application/x-ndjson");
    assert_eq!(outcome(&rig.send(bulk.token(&key.secret).bytes("{}\n")).await), "scope_missing");

    let mut socket = Socket::connected(&rig, &key.secret).await;
    assert!(socket.rpc(2, "ListLimits", json!({})).await["rpc"].is_object());
    let refused = socket.rpc(3, "MakeResetCode", json!({ "handle": "ann" })).await;
    assert!(refused.to_string().contains("scope_missing"), "{refused}");
    let subscribe = |channel: &str| json!({ "id": 4, "subscribe": { "channel": channel } });
    socket.say(&subscribe(&format!("feed:{}", ann.id))).await;
    assert_eq!(socket.hear().await["error"]["code"], 103);
    socket.say(&subscribe("cluster:status")).await;
    assert!(socket.hear().await["subscribe"].is_object());

    let mut other = Socket::connected(&rig, &Key::new(&rig, &["capture"]).await.secret).await;
    other.say(&subscribe("cluster:status")).await;
    assert_eq!(other.hear().await["error"]["code"], 103);
    other.say(&json!({ "id": 5, "refresh": { "token": key.secret } })).await;
    assert_eq!(other.ended().await, Some(3500));

    // No rate limit keeps a key from being revoked.
    let rule = json!({ "limit": 1, "window_seconds": 3_600, "by": [] });
    assert_eq!(outcome(&send(&rig, &key.secret, "PUT limits/everything", rule).await), "ok");
    until("the rule holds", async || {
        send(&rig, &rig.operator, "GET scopes", NONE).await.status == 429
    })
    .await;
    key.revoke(&rig).await;
    assert_eq!(socket.ended().await, Some(3500));
}

#[tokio::test]
async fn a_key_works_until_it_expires_or_is_revoked() {
    let rig = rig().await;
    let end = rig.client.now() + SHORT_LIFE;
    let body = json!({ "name": "guest", "scopes": ["all"], "expires_at": end }).to_string();
    let create = ask("POST /v2/operator/keys").token(&rig.operator).key("once").json(body);
    let guest = Key::of(&rig.send(create.clone()).await);
    let forever = json!({ "name": "a", "scopes": ["metrics"] });
    assert_eq!(
        outcome(&send(&rig, &guest.secret, "POST keys", forever).await),
        "key_outlives_creator"
    );
    assert_eq!(rig.send(create).await.field("secret"), guest.secret);

    let objects = format!("objects:{}", guest.id);
    for (name, scopes, expected) in [
        ("a", json!(["metric"]), "scope_unknown"),
        ("a", json!(["stores:A"]), "scope_unknown"),
        ("a", json!(["objects:ann"]), "scope_unknown"),
        ("a", json!([objects, format!("{objects}/b")]), "invalid_input"),
        ("a", json!(["capture", "all"]), "invalid_input"),
        ("a", json!([]), "api_key_field"),
        ("operator token", json!(["all"]), "api_key_field"),
    ] {
        let body = json!({ "name": name, "scopes": scopes });
        assert_eq!(
            outcome(&send(&rig, &rig.operator, "POST keys", body).await),
            expected,
            "{scopes}"
        );
    }
    let last = Key::new(&rig, &["all"]).await;
    let listed = send(&rig, &rig.operator, "GET keys", NONE).await.json();
    let used = listed["items"].as_array().unwrap().iter().map(|it| it["last_used_at"].is_string());
    assert!(used.eq([true, false]), "{listed}");
    let whoami = async |secret: &str| outcome(&send(&rig, secret, "GET whoami", NONE).await);
    assert_eq!(whoami(&format!("{}0", last.secret)).await, "token_invalid");
    until("the key expires", async || {
        matching(whoami(&guest.secret).await, |it| it == "token_expired")
    })
    .await;

    // The last key with all rights revokes itself, and the operator token remains.
    let revoke = format!("DELETE keys/{}", last.id);
    assert_eq!(outcome(&send(&rig, &last.secret, &revoke, NONE).await), "ok");
    assert_eq!(whoami(&last.secret).await, "token_invalid");
    assert_eq!(outcome(&send(&rig, &rig.operator, &revoke, NONE).await), "key_unknown");
}

#[tokio::test]
async fn a_key_in_use_ends_with_the_key_that_has_created_it() {
    let rig = rig().await;
    let create = async |creator: &Key| {
        let body = json!({ "name": "made", "scopes": ["all"] });
        Key::of(&send(&rig, &creator.secret, "POST keys", body).await)
    };
    let first = Key::new(&rig, &["all"]).await;
    let (second, sibling) = (create(&first).await, create(&first).await);
    let third = create(&second).await;
    let fourth = create(&third).await;
    let mut socket = Socket::connected(&rig, &fourth.secret).await;

    second.revoke(&rig).await;
    assert_eq!(socket.ended().await, Some(3500));
    assert_eq!(outcome(&send(&rig, &third.secret, "GET whoami", NONE).await), "token_invalid");
    let listed = send(&rig, &sibling.secret, "GET keys", NONE).await.json();
    let left =
        listed["items"].as_array().unwrap().iter().map(|it| json!([it["id"], it["created_by"]]));
    assert!(left.eq([json!([first.id, null]), json!([sibling.id, first.id])]), "{listed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_opens_a_bucket_a_drive_or_queues() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let key = async |rest: &str| Key::new(&rig, &[&format!("objects:{}{rest}", ann.id)]).await;
    let (whole, reader, drive) = (key("").await, key("/photos:read").await, key("/.drive").await);
    let forged = Key { id: whole.id.clone(), secret: reader.secret.clone() };
    let s3 = async |key: &Key, method: &str, bucket: &str, expected: &str| {
        let arguments = ["--request", method, &format!("{}/{bucket}", rig.url())];
        let said = curl_signed("s3", [&key.id, &key.secret], &arguments).await;
        assert!(said.contains(expected), "{method} {bucket}: {said}");
    };
    s3(&whole, "PUT", "photos", "200 OK").await;
    s3(&reader, "GET", "photos", "ListBucketResult").await;
    s3(&reader, "DELETE", "photos", "AccessDenied").await;
    s3(&drive, "GET", "photos", "AccessDenied").await;
    s3(&forged, "GET", "photos", "SignatureDoesNotMatch").await;
    reader.revoke(&rig).await;
    s3(&reader, "GET", "photos", "InvalidAccessKeyId").await;
    let (queues, url) = (key("/.queues").await, rig.url());
    s3(&queues, "GET", "photos", "AccessDenied").await;
    for (key, expected) in [(&queues, "200 OK"), (&whole, "AccessDenied")] {
        let list = ["--header", "x-amz-target: AmazonSQS.ListQueues", "--data", "{}", &url];
        let said = curl_signed("sqs", [&key.id, &key.secret], &list).await;
        assert!(said.contains(expected), "{said}");
    }
    for (key, line, status) in
        [(&drive, "MKCOL /dav/a", 201), (&whole, "MKCOL /dav/b", 401), (&whole, "GET /v2/me", 401)]
    {
        assert_eq!(send(&rig, &key.secret, line, NONE).await.status, status, "{line}");
    }
}

#[tokio::test]
async fn a_key_publishes_and_captures() {
    let rig = Rig::start(&quick().with_table("namespaces", "name = 'room'")).await;
    let settings = json!({ "owner": rig.register("lake").await.id, "bucket": "lake" });
    assert_eq!(outcome(&send(&rig, &rig.operator, "PUT warehouse", settings).await), "ok");
    for (scope, expected) in
        [("realtime", ["ok", "capture_key_invalid"]), ("capture", ["scope_missing", "ok"])]
    {
        let secret = Key::new(&rig, &[scope]).await.secret;
        let publish = ask("POST /api/publish").header(format!("X-API-Key: {secret}"));
        let published = rig.send(publish.json(r#"{"channel": "room:a", "data": 1}"#)).await;
        let capture =
            ask("POST /batch/").json(json!({ "api_key": secret, "batch": [] }).to_string());
        assert_eq!([outcome(&published), outcome(&rig.send(capture).await)], expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn keys_for_clients_have_no_limit_and_leave_room_for_operators() {
    let rig = rig().await;
    let creator = Key::new(&rig, &["all"]).await;
    let create = async |by: &Key, scopes: &[&str]| {
        let body = json!({ "name": "shop", "scopes": scopes });
        Key::of(&send(&rig, &by.secret, "POST keys", body).await)
    };
    // One key may make only 1,000 changes in an hour.
    let (deputy, scopes) = (create(&creator, &["all"]).await, ["api", "stores:a"]);
    let creators = [&creator, &deputy].into_iter().cycle().take(SCOPED_KEYS_MAX);
    stream::iter(creators).for_each_concurrent(16, |it| create(it, &scopes).map(drop)).await;
    let (revoked, last) = (create(&creator, &scopes).await, create(&deputy, &scopes).await);
    let operator = Key::new(&rig, &["metrics"]).await;
    let ids = listed(&rig).await.into_iter().map(|it| it["id"].as_str().unwrap().to_owned());
    let ids: Vec<_> = ids.collect();
    assert!(ids.len() == SCOPED_KEYS_MAX + 5 && ids.is_sorted_by(|a, b| a < b), "{}", ids.len());

    let whoami = async |key: &Key| outcome(&send(&rig, &key.secret, "GET whoami", NONE).await);
    assert_eq!([whoami(&revoked).await, whoami(&operator).await], ["ok", "ok"]);
    revoked.revoke(&rig).await;
    until("it is refused", async || whoami(&revoked).await == "token_invalid").await;
    assert_eq!(whoami(&last).await, "ok");
    creator.revoke(&rig).await;
    until("it ends with its creator", async || whoami(&last).await == "token_invalid").await;
    until("only one key is left", async || listed(&rig).await.len() == 1).await;
}

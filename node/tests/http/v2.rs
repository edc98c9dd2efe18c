//! The API is uniform: its document and its replies follow the same conventions, and `/v1` is only another prefix.
//!
//! Covers: `gateway`.

use rig::{Rig, ask, quick, rig};
use serde_json::{Value, json};

use crate::notifications::unsubscribe_token;
use crate::posts::publish;

/// Requests that need no `Idempotency-Key`: reads with a body, and blocks, which are named by their hash.
const KEYLESS: &str = "drive/archive drive/ranges operator/sql drive/blocks";

/// Creations without `created_at`: two things whose time is stored nowhere, a list of things, and three bare secrets.
const UNDATED: &str = "drive/links me/identities me/links/batch me/second-factor \
    me/temporary-password operator/accounts/{handle}/reset-code";

/// Other names for the time of creation.
const SYNONYMS: &str = "added_at at begun_at ordered_at queued_at sent_at stored_at written_at";

fn fields(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn resolved<'a>(document: &'a Value, part: &'a Value) -> &'a Value {
    part["$ref"].as_str().map_or(part, |to| document.pointer(&to[1..]).expect("it is defined"))
}

fn schema<'a>(document: &'a Value, body: &'a Value) -> &'a Value {
    resolved(document, &body["content"]["application/json"]["schema"])
}

fn parameters<'a>(document: &'a Value, operation: &'a Value) -> Vec<&'a Value> {
    let all = operation["parameters"].as_array().into_iter().flatten();
    all.map(|it| resolved(document, it)).collect()
}

fn broken_rules(
    document: &Value,
    path: &str,
    method: &str,
    operation: &Value,
) -> Vec<&'static str> {
    let takes = |name: &str| parameters(document, operation).iter().any(|it| it["name"] == name);
    let is_among = |paths: &str| paths.split(' ').any(|it| it == path);
    let has = |of: &Value, name: &str| !of["properties"][name].is_null();
    let required = |of: &Value| of["required"].as_array().cloned().unwrap_or_default();
    let [reply, made] = ["200", "201"].map(|it| schema(document, &operation["responses"][it]));
    let body = schema(document, &operation["requestBody"]);
    let item = resolved(document, &reply["properties"]["items"]["items"]);
    let is_page = [json!("items"), json!("next")].iter().all(|it| required(reply).contains(it));
    let has_synonym = SYNONYMS.split(' ').any(|it| has(item, it));
    // A list whose reads are all audited is a `POST`.
    let is_paged = ["cursor", "limit"].iter().all(|it| takes(it) || has(body, it));
    let has_defaults = fields(&body["properties"]).any(|it| !it.1["default"].is_null());
    let rules = [
        ("a list has items and next", has(reply, "next"), is_page && is_paged),
        ("the time is created_at", has_synonym, has(item, "created_at")),
        (
            "creating returns the thing",
            !made.is_null(),
            has(made, "created_at") || is_among(UNDATED),
        ),
        ("PATCH needs no field", method == "patch", required(body).is_empty() && !has_defaults),
        (
            "a write takes a key",
            !["get", "options"].contains(&method),
            takes("Idempotency-Key") || is_among(KEYLESS),
        ),
        (
            "a server can act for a user",
            path.starts_with("me/lists") || path == "drive/content",
            takes("Roost-Act-As"),
        ),
        ("nothing is deprecated", true, operation["deprecated"].is_null()),
    ];
    rules.into_iter().filter(|&(_, applies, holds)| applies && !holds).map(|it| it.0).collect()
}

#[tokio::test]
async fn the_document_has_one_way_to_do_each_thing() {
    let rig = rig().await;
    let document = rig.send(ask("GET /v2/openapi.json")).await.json();
    let mut broken = Vec::new();
    for (path, operations) in fields(&document["paths"]) {
        let name = operations["post"]["operationId"].as_str().unwrap_or_default();
        let is_foreign = name.starts_with("CaptureSegment")
            || ["/v1/logs", "/v1/metrics", "/v1/traces"].contains(&path.as_str());
        assert_eq!(path.starts_with("/v1/"), is_foreign, "{path}");
        let Some(rest) = path.strip_prefix("/v2/") else { continue };
        for (method, operation) in fields(operations) {
            let rules = broken_rules(&document, rest, method, operation);
            broken.extend(rules.iter().map(|it| format!("{method} {path}: {it}")));
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

#[tokio::test]
async fn lists_reply_alike_and_refuse_alike() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let (document, mut tried) = (rig.send(ask("GET /v2/openapi.json")).await.json(), 0);
    for (path, operations) in fields(&document["paths"]) {
        let all = parameters(&document, &operations["get"]);
        if all.iter().any(|it| it["required"] == true)
            || !all.iter().any(|it| it["name"] == "cursor")
        {
            continue;
        }
        let is_operators = operations["get"]["security"].to_string().contains("operator");
        let token = if is_operators { &rig.operator } else { &ann.token };
        let get = |query: &str| rig.send(ask(&format!("GET {path}?{query}")).token(token));
        let answer = get("limit=1").await;
        // Some lists need more input, or a worker.
        if answer.status != 200 {
            assert_ne!(answer.code(), "internal", "{path}");
            continue;
        }
        let page = answer.json();
        assert!(page["items"].is_array() && page.get("next").is_some(), "{path}: {page}");
        for query in ["limit=0", "limit=100000", "limit=x", "cursor=%20"] {
            let answer = get(query).await;
            // Where the cursor is a name, any text is a valid one.
            if answer.status != 200 || query.starts_with("limit") {
                assert_eq!(answer.code(), "invalid_input", "{path}?{query}");
            }
        }
        tried += 1;
    }
    assert!(tried >= 50, "{tried}");
}

#[tokio::test]
async fn uploads_and_actions_take_effect_once() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let as_ann = |line: &str| ask(line).token(&ann.token);
    let upload =
        |text: &str| rig.send(as_ann("PUT /v2/drive/content?path=/a").key("b").bytes(text));
    let file = upload("one").await;
    assert_eq!((file.status, file.json()), (201, upload("one").await.json()));
    assert_eq!(upload("two").await.code(), "idempotency_key_reused");

    let pause = |key: &str, is_paused: Value| {
        let request = ask("PUT /v2/operator/pause").token(&rig.operator).key(key);
        rig.send(request.json(json!({ "is_paused": is_paused }).to_string()))
    };
    for (key, is_paused) in [("on", true), ("off", false), ("on", true)] {
        assert_eq!(pause(key, is_paused.into()).await.status, 200);
        assert_eq!(pause("refused", 7.into()).await.code(), "invalid_input");
    }
    let state = rig.send(ask("GET /v2/operator/pause").token(&rig.operator)).await.json();
    assert_eq!(state["is_paused"], false, "the late repeat has no effect");
    assert_eq!(pause("on", false.into()).await.code(), "idempotency_key_reused");
}

#[tokio::test]
async fn both_prefixes_lead_to_one_route() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let as_ann = |line: &str| ask(line).token(&ann.token);
    let create = |line: &str| rig.send(as_ann(line).key("a").json(r#"{"name":"Tea"}"#));
    let made = create("POST /v1/me/lists").await.json();
    assert_eq!(create("POST /v2/me/lists").await.json(), made, "a repeat is a replay");
    for prefix in ["/v1", "/v2"] {
        let page = rig.send(as_ann(&format!("GET {prefix}/me/lists/?limit=2"))).await.json();
        assert_eq!(page, json!({ "items": [made], "next": null }), "{prefix}");
        assert_eq!(rig.send(as_ann(&format!("HEAD {prefix}/me/lists"))).await.status, 200);
    }
    let document = rig.send(ask("GET /openapi.json")).await.json();
    assert_eq!(rig.send(ask("GET /v2/openapi.json")).await.json(), document);
}

#[tokio::test]
async fn a_rate_limit_counts_both_prefixes() {
    let lines = ["POST /v1/posts", "POST /v2/posts"];
    for named in lines {
        let rule = format!(
            "name = 'posts'\nlimit = 3\nwindow_seconds = 3600\nby = ['account']\nroutes = ['{named}']"
        );
        let rig = Rig::start(&quick().with_table("limits", &rule)).await;
        let ann = rig.register("ann").await;
        for (line, status) in lines.iter().cycle().zip([201, 201, 201, 429, 429]) {
            let answer = rig.send(ask(line).token(&ann.token).json(r#"{"body":"a"}"#)).await;
            assert_eq!(answer.status, status, "{named}: {line}");
        }
    }
}

#[tokio::test]
async fn a_sent_link_to_unsubscribe_works() {
    let rig = rig().await;
    let path = format!("/v1/notifications/unsubscribe/{}", unsubscribe_token(&rig).await);
    let page = rig.send(ask(&format!("GET {path}"))).await;
    assert!(page.text().contains("ann@example.org"), "{page:?}");
    let click =
        ask(&format!("POST {path}")).header("Content-Type: application/x-www-form-urlencoded");
    let ended = rig.send(click.bytes("List-Unsubscribe=One-Click")).await;
    assert_eq!(ended.json(), json!({ "unsubscribed": "ann@example.org" }), "{ended:?}");
}

#[tokio::test]
async fn deleted_routes_are_refused() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let (user, post) = (&ann.id, publish(&rig, &ann, &json!({ "body": "Tea?" })).await);
    let cases = [
        ("POST", "me/feed".to_owned(), "method_not_allowed"),
        ("PUT", format!("me/posts/{post}"), "not_found"),
        ("DELETE", format!("me/posts/{post}"), "not_found"),
        ("GET", format!("users/{user}/posts"), "not_found"),
        ("GET", format!("users/{user}/posts/{post}"), "not_found"),
        ("GET", format!("users/{user}/comments"), "not_found"),
        ("GET", format!("users/{user}/pins"), "not_found"),
        ("PUT", "me/profile".to_owned(), "method_not_allowed"),
        ("PUT", format!("conversations/{post}"), "method_not_allowed"),
        ("PUT", format!("conversations/{post}/messages/1"), "method_not_allowed"),
    ];
    for (method, path, code) in cases {
        for prefix in ["/v1", "/v2"] {
            let line = format!("{method} {prefix}/{path}");
            assert_eq!(rig.send(ask(&line).token(&ann.token)).await.code(), code, "{line}");
        }
    }
    let rule = json!({ "limit": 1, "window_seconds": 1, "routes": ["POST /v1/me/feed"] });
    let set = ask("PUT /v2/operator/limits/a").token(&rig.operator).json(rule.to_string());
    let refusal = rig.send(set).await;
    assert!(refusal.status == 422 && refusal.text().contains("POST /v2/posts"), "{refusal:?}");
}

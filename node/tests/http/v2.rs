//! Version 2 of the API has one way to do each thing: its document says so, and its replies agree.
//!
//! Covers: `gateway`.

use rig::{ask, rig};
use serde_json::{Value, json};
use testkit::curl;

/// Requests that need no `Idempotency-Key`: reads with a body, and blocks, which are named by their hash.
const KEYLESS: &str = "drive/archive drive/ranges operator/sql drive/blocks";

/// Creations without `created_at`: two things whose time is stored nowhere, a list of things, and three bare secrets.
const UNDATED: &str = "drive/links me/identities me/links/batch me/second-factor \
    me/temporary-password operator/accounts/{handle}/reset-code";

/// What version 1 also calls the time of creation.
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
    let has_defaults = fields(&body["properties"]).any(|it| !it.1["default"].is_null());
    let rules = [
        (
            "a list has items and next",
            has(reply, "next"),
            is_page && takes("cursor") && takes("limit"),
        ),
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

/// Whether a schema, or one that it refers to, has a field with another name in version 2.
fn is_marked<'a>(document: &'a Value, part: &'a Value, seen: &mut Vec<&'a str>) -> bool {
    let reference = part["$ref"].as_str().filter(|it| !seen.contains(it));
    seen.extend(reference);
    let within = fields(part).map(|it| it.1).chain(part.as_array().into_iter().flatten());
    let mut within = within.chain(reference.map(|_| resolved(document, part)));
    part["x-v2"].is_string() || within.any(|it| is_marked(document, it, seen))
}

#[tokio::test]
async fn the_document_has_one_way_to_do_each_thing() {
    let rig = rig().await;
    let v1 = rig.send(ask("GET /openapi.json")).await.json();
    let v2 = rig.send(ask("GET /v2/openapi.json")).await.json();
    let mut broken = Vec::new();
    for (path, operations) in fields(&v2["paths"]) {
        let name = operations["post"]["operationId"].as_str().unwrap_or_default();
        let is_foreign = name.starts_with("CaptureSegment")
            || ["/v1/logs", "/v1/metrics", "/v1/traces"].contains(&path.as_str());
        assert_eq!(path.starts_with("/v1/"), is_foreign, "{path}");
        let Some(rest) = path.strip_prefix("/v2/") else { continue };
        for (method, operation) in fields(operations) {
            let rules = broken_rules(&v2, rest, method, operation);
            broken.extend(rules.iter().map(|it| format!("{method} {path}: {it}")));
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");

    assert!(!is_marked(&v1, &v1["x-channels"], &mut Vec::new()), "channels are not converted");
    for (_, operation) in fields(&v1["paths"]).flat_map(|it| fields(it.1)) {
        assert!(!is_marked(&v1, &operation["requestBody"], &mut Vec::new()), "{operation}");
        if let Some((method, path)) =
            operation["x-successor"].as_str().and_then(|it| it.split_once(' '))
        {
            let successor = &v2["paths"][path.replace("/v1/", "/v2/")][method.to_lowercase()];
            assert!(successor.is_object(), "{method} {path}");
        }
    }
    assert_eq!(v1["paths"]["/v1/me/lists"]["get"]["deprecated"], true);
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
            // Where the cursor is a name, any text is one.
            if answer.status != 200 || query.starts_with("limit") {
                assert_eq!(answer.code(), "invalid_input", "{path}?{query}");
            }
        }
        tried += 1;
    }
    assert!(tried >= 50, "{tried}");
}

#[tokio::test]
async fn a_write_takes_effect_once_in_either_version() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let as_ann = |line: &str| ask(line).token(&ann.token);
    let create = |line: &str| rig.send(as_ann(line).key("a").json(r#"{"name":"Tea"}"#));
    let made = create("POST /v1/me/lists").await.json();
    assert_eq!(create("POST /v2/me/lists").await.json(), made);
    assert_eq!(rig.send(as_ann("GET /v1/me/lists")).await.json(), json!({ "lists": [made] }));
    let page = rig.send(as_ann("GET /v2/me/lists/")).await.json();
    assert_eq!(page, json!({ "items": [made], "next": null }));
    assert_eq!(rig.send(as_ann("HEAD /v2/me/lists")).await.status, 200);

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

#[tokio::test(flavor = "multi_thread")]
async fn lines_and_compressed_replies_are_converted() {
    let rig = rig().await;
    let schedule = json!({ "queue": "mail.send", "start": "2060-01-31T08:00:00Z", "payload": "a".repeat(2_000) });
    let lines = format!("{schedule}\n").repeat(2);
    let bulk = ask("PUT /v2/operator/schedules/a").header("Content-Type: application/x-ndjson");
    let answer = rig.send(bulk.token(&rig.operator).bytes(&lines)).await;
    let count = |name: &str| answer.text().matches(name).count();
    assert_eq!((count("\"upcoming\""), count("\"next\"")), (2, 0), "{answer:?}");

    let token = format!("Authorization: Bearer {}", rig.operator);
    let url = format!("{}/v2/operator/schedules/a", rig.url());
    let answer = curl(&["--compressed", "-H", &token, &url]).await;
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    assert!(head.contains("content-encoding: gzip"), "{head}");
    let shown: Value = serde_json::from_str(body).unwrap();
    assert!(shown["upcoming"].is_array(), "{shown}");
}

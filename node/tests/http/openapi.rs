//! The description of all routes is complete and well formed, and all lists have pages.
//!
//! Covers: `gateway`.

use std::collections::{BTreeMap, BTreeSet};

use entity::Method;
use entity::export::schemars::SchemaGenerator;
use entity::reply::ReplyForm;
use rig::{Rig, ask, rig};
use serde_json::{Value, json};

/// The mark in the schema of a `#[data]` type that lacks `json`.
const NOT_JSON: &str = "x-not-json";

/// Routes that answer with one thing, which has arrays among its fields.
const NO_LISTS: &[&str] = &[
    "/v2/conversations/{conversation}/messages/{seq}",
    "/v2/me/links/{code}/visits",
    "/v2/me/notifications/preferences",
    "/v2/me/profile",
    "/v2/me/schedule-preview",
    "/v2/me/schedules/{name}",
    "/v2/operator/application",
    "/v2/operator/backups",
    "/v2/operator/blob-store/location",
    "/v2/operator/flags/{key}",
    "/v2/operator/functions/{name}/calls",
    "/v2/operator/hot",
    "/v2/operator/restores",
    "/v2/operator/schedule-preview",
    "/v2/operator/schedules/{name}",
    "/v2/operator/search",
    "/v2/operator/service-map",
    "/v2/operator/shards/{shard}/placement",
    "/v2/operator/store-ports",
    "/v2/operator/traces/{trace}",
    "/v2/operator/upstreams/{name}/health",
    "/v2/operator/webhooks/{name}/deliveries/{delivery}",
    "/v2/operator/whoami",
    "/v2/polls/{poll}",
    "/v2/posts/{post}",
    "/v2/site",
    "/v2/users/{user}",
    "/v2/videos/{video}",
];

/// Every reference in a document.
fn references(value: &Value, found: &mut BTreeSet<String>) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                match (name.as_str(), value) {
                    ("$ref", Value::String(to)) => {
                        found.insert(to.clone());
                    }
                    _ => references(value, found),
                }
            }
        }
        Value::Array(items) => items.iter().for_each(|it| references(it, found)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

async fn document() -> Value {
    rig().await.send(ask("GET /openapi.json")).await.json()
}

#[tokio::test]
async fn every_route_is_described() {
    let document = document().await;
    for route in actors::services().into_iter().flat_map(|it| it.routes) {
        let operation = &document["paths"][route.path][route.method.name().to_lowercase()];
        assert!(operation.is_object(), "{route:?}");
        let responses = operation["responses"].as_object().expect("there are responses");
        let success = [route.success.to_string(), "204".to_owned(), "302".to_owned()];
        assert!(success.iter().any(|it| responses.contains_key(it)), "{route:?}");
        for class in &route.problems {
            let effect = &operation["x-problems"][class.status.to_string()][class.code];
            assert!(effect.is_string(), "{route:?} {}", class.code);
        }
        let parameters = operation["parameters"].as_array().expect("there are parameters");
        let is_paged = parameters.iter().any(|it| it["name"] == "cursor" || it["name"] == "limit");
        assert!(!is_paged || route.form == ReplyForm::Json, "{route:?}");
        let reads_crawls = route.method == Method::Get && route.path.contains("/crawls");
        assert!(!(reads_crawls && operation["x-problems"]["409"].is_object()), "{route:?}");
        for part in route.parts() {
            let is_part = |it: &&Value| it["name"] == part && it["in"] == "path";
            assert!(parameters.iter().any(|it| is_part(&it)), "{route:?} {part}");
        }
    }
    let pages = ["/", "/console", "/docs", "/livez", "/readyz", "/openapi.json", "/metrics"];
    let lists = ["/v2/operator/consumers", "/v2/operator/nodes", "/v2/operator/shards"];
    for path in pages.into_iter().chain(lists) {
        assert!(document["paths"][path]["get"].is_object(), "{path}");
    }
    assert!(document["paths"]["/files/upload"]["post"]["responses"]["201"].is_object());
    assert!(document["paths"]["/media/{owner}/{file}/{size}"]["get"].is_object());
}

/// A path is in the document as soon as it is served. The router says which methods it has.
#[tokio::test]
async fn every_method_of_every_path_is_described() {
    let rig = rig().await;
    let document = rig.send(ask("GET /openapi.json")).await.json();
    let paths = document["paths"].as_object().expect("there are paths");
    for path in ["/api/{method}", "/connection/websocket", "/files/tus/{upload}", "/session"] {
        assert!(paths.contains_key(path), "{path}");
    }
    for (path, operations) in paths {
        let answer = rig.send(ask(&format!("TRACE {}", path.replace(['{', '}'], "-")))).await;
        let allowed = answer.header("allow").unwrap_or_else(|| panic!("{path}: {answer:?}"));
        let mut served: BTreeSet<_> =
            allowed.split(',').map(|it| it.trim().to_lowercase()).collect();
        if served.contains("get") {
            served.remove("head");
        }
        let described = operations.as_object().expect("there are methods");
        assert_eq!(described.keys().cloned().collect::<BTreeSet<_>>(), served, "{path}");
        for operation in described.values() {
            let parameters = operation["parameters"].as_array().expect("there are parameters");
            let parts = parameters.iter().filter(|it| it["in"] == "path");
            assert_eq!(parts.count(), path.matches('{').count(), "{path}");
        }
    }
}

#[tokio::test]
async fn every_list_takes_limit_and_cursor_and_answers_with_next() {
    let document = document().await;
    let resolved = |schema: &Value| match schema["$ref"].as_str() {
        Some(to) => document.pointer(&to[1..]).expect("it is defined").clone(),
        None => schema.clone(),
    };
    let is_array = |schema: &Value| resolved(schema)["type"].to_string().contains("array");
    let mut others = Vec::new();
    for (path, operations) in document["paths"].as_object().expect("there are paths") {
        let get = &operations["get"];
        let reply = resolved(&get["responses"]["200"]["content"]["application/json"]["schema"]);
        let mut fields = reply["properties"].as_object().into_iter().flatten();
        let parameters = || get["parameters"].as_array().into_iter().flatten();
        let takes = |name: &str| parameters().any(|it| it["name"] == name && it["in"] == "query");
        let has_pages =
            takes("limit") && takes("cursor") && reply["properties"]["next"].is_object();
        if !has_pages && (is_array(&reply) || fields.any(|(_, it)| is_array(it))) {
            others.push(path.as_str());
        }
    }
    assert_eq!(others, NO_LISTS);
}

/// All items of a list, read in pages of two.
async fn in_pages(rig: &Rig, path: &str, token: &str) -> Vec<Value> {
    let (mut items, mut cursor) = (Vec::new(), String::new());
    loop {
        let page = rig.send(ask(&format!("GET {path}?limit=2{cursor}")).token(token)).await.json();
        let found = page["items"].as_array().unwrap_or_else(|| panic!("{path}: {page}"));
        assert!(found.len() <= 2, "{path}: {page}");
        items.extend_from_slice(found);
        if page["next"].is_null() {
            return items;
        }
        cursor = format!("&cursor={}", page["next"].to_string().trim_matches('"'));
    }
}

#[tokio::test]
async fn pages_have_what_a_list_has_without_a_limit() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    for number in 0..21 {
        let list = json!({ "name": format!("list {number}") }).to_string();
        assert_eq!(
            rig.send(ask("POST /v2/me/lists").token(&alice.token).json(list)).await.status,
            201
        );
        let post = json!({ "body": format!("post {number}") }).to_string();
        assert_eq!(
            rig.send(ask("POST /v2/posts").token(&alice.token).json(post)).await.status,
            201
        );
    }
    let mut cases = vec![
        ("/v2/me/lists".to_owned(), &alice.token, "list"),
        ("/v2/me/export".to_owned(), &alice.token, "kind"),
        ("/v2/operator/shards".to_owned(), &rig.operator, "shard"),
    ];
    let events = |shard| format!("/v2/operator/shards/{shard}/events");
    cases.extend((0..4).map(|shard| (events(shard), &rig.operator, "offset")));
    let mut counts = Vec::new();
    for (path, token, key) in cases {
        let keys = |items: &[Value]| items.iter().map(|it| it[key].clone()).collect::<Vec<_>>();
        let whole = rig.send(ask(&format!("GET {path}")).token(token)).await.json();
        let whole = keys(whole["items"].as_array().expect("a list"));
        assert!(!whole.contains(&Value::Null), "{path} has no {key}");
        // More events may have come.
        assert!(keys(&in_pages(&rig, &path, token).await).starts_with(&whole), "{path}");
        counts.push(whole.len());
    }
    assert!(counts[0] == 21 && counts[1] > 42 && counts[2] == 5, "{counts:?}");
    assert!(counts[3..].iter().any(|it| *it >= 21), "{counts:?}");
}

#[tokio::test]
async fn times_have_any_form_and_an_error_names_its_field() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    let link = |at: &str| json!({ "url": "https://example.org", "expires_at": at });
    let post = |path: &str, body: Value| {
        ask(&format!("POST {path}")).token(&alice.token).json(body.to_string())
    };
    let made = rig.send(post("/v2/me/links", link("2100-01-01T09:00:00+09:00"))).await;
    assert_eq!(made.field("expires_at"), "2100-01-01T00:00:00.000000Z");
    let get = |path: &str, token: &str| ask(&format!("GET {path}")).token(token);
    let links = json!({ "links": [link("2100-01-01T00:00:00Z"), link("2100-01-01")] });
    let cases = [
        (post("/v2/me/links", link("tomorrow")), "\"expires_at\""),
        (post("/v2/me/links", json!({})), "`url`"),
        (post("/v2/me/links/batch", links), "\"links[1].expires_at\""),
        (post("/v2/me/links/batch", json!({ "links": [{}] })), "\"links[0]\""),
        (get("/v2/me/feed?order=oldest", &alice.token), "\"order\""),
        (get("/v2/me/feed?limit=101", &alice.token), "\"limit\""),
        (get("/v2/me/sessions?limit=0", &alice.token), "\"limit\""),
        (get("/v2/me/sessions?cursor=1", &alice.token), "\"cursor\""),
        (get("/v2/operator/nodes?limit=many", &rig.operator), "\"limit\""),
    ];
    for (request, field) in cases {
        let answer = rig.send(request).await;
        assert_eq!((answer.status, &*answer.code()), (422, "invalid_input"), "{field}");
        assert!(answer.field("detail").contains(field), "{field}: {answer:?}");
    }
}

#[tokio::test]
async fn every_channel_is_described() {
    let document = document().await;
    let item = |channel: &Value| {
        let name = channel["publication"]["$ref"].as_str().expect("the item has a name");
        document.pointer(&name[1..]).expect("it is defined").clone()
    };
    let described = &document["x-channels"];
    assert_eq!(described["path"], "/connection/websocket");
    let channels = described["channels"].as_object().expect("there are channels");
    let declared: Vec<_> = actors::services().into_iter().flat_map(|it| it.channels).collect();
    assert_eq!(channels.len(), declared.len() + 1);
    let status = &channels["cluster"];
    assert_eq!(
        (&status["name"], &status["audience"]),
        (&"cluster:status".into(), &"Operators.".into())
    );
    assert!(item(status)["properties"]["shards"].is_object(), "{status}");
    for channel in declared {
        let it = &channels[channel.name];
        let name = format!("{}:{{{}}}", channel.name, channel.key);
        assert_eq!((&it["name"], &it["description"]), (&name.into(), &channel.about.into()));
        assert_eq!(it["history_items_max"], channel.items_max);
        assert!(it["key"]["pattern"].is_string() && it["audience"].is_string(), "{it}");
        let publication = item(it);
        let is_described = publication["oneOf"].is_array() || publication["properties"].is_object();
        assert!(is_described, "{it}");
    }
    assert_eq!(channels["feed"]["tags"], json!(["feeds"]));
    assert_eq!(channels["feed"]["recovered_items_max"], 1_000);
}

#[tokio::test]
async fn the_document_is_well_formed() {
    let document = document().await;
    assert_eq!(document["openapi"], "3.1.0");
    let text = document.to_string();
    for (name, _) in text.split("[`").skip(1).filter_map(|it| it.split_once("`]")) {
        assert!(!name.ends_with(char::is_uppercase), "a description names the constant {name}");
    }
    assert!(text.contains("At most 100, by name."), "a limit is shown as its value");
    let mut found = BTreeSet::new();
    references(&document, &mut found);
    assert!(found.contains("#/components/schemas/Problem"));
    for reference in found {
        let pointer = reference.strip_prefix('#').expect("all is in one document");
        assert!(document.pointer(pointer).is_some(), "{reference}");
    }
    let mut ids = BTreeSet::new();
    for operations in document["paths"].as_object().expect("there are paths").values() {
        for operation in operations.as_object().expect("there are methods").values() {
            let id = operation["operationId"].as_str().expect("each has one");
            assert!(ids.insert(id.to_owned()), "{id} stands twice");
            assert!(operation["security"].is_array(), "{id}");
        }
    }
}

/// The names of the definitions in a document that have the mark of a type without `json`, or inline such a type.
fn without_json(document: &Value) -> Vec<&str> {
    let sections = ["/components/schemas", "/paths", "/x-channels/channels"];
    let definitions = sections.into_iter().filter_map(|it| document.pointer(it)?.as_object());
    let marked = definitions.flatten().filter(|(_, it)| it.to_string().contains(NOT_JSON));
    marked.map(|(name, _)| name.as_str()).collect()
}

/// In tests every type has a schema, so the compiler misses what would fail in the program that ships.
#[tokio::test]
async fn every_described_type_is_marked_as_json() {
    const ADVICE: &str =
        "write `#[data(json)]`, or `#[command(N, json)]`, for these types or those inlined in them";
    let document = document().await;
    assert!(!document.to_string().contains(NOT_JSON), "{ADVICE}: {:?}", without_json(&document));

    // The document has the fields of a request without their type, and has no events.
    let mut generator = SchemaGenerator::default();
    let mut schemas = BTreeMap::new();
    for service in actors::services() {
        for route in &service.routes {
            let both = [(route.fields)(&mut generator), (route.reply)(&mut generator)];
            schemas.insert(format!("{} {}", route.method.name(), route.path), json!(both));
        }
        for channel in &service.channels {
            let both = [(channel.keyed)(&mut generator), (channel.shown)(&mut generator)];
            schemas.insert(format!("channel {}", channel.name), json!(both));
        }
        for event in &service.events {
            schemas.insert(event.name.to_owned(), json!((event.layout.schema)(&mut generator)));
        }
    }
    let all = json!({ "components": { "schemas": generator.definitions() }, "paths": schemas });
    assert_eq!(without_json(&all), [""; 0], "{ADVICE}");
}

#[tokio::test]
async fn parameters_and_bodies_have_schemas() {
    let document = document().await;
    let feed = &document["paths"]["/v2/me/feed"];
    let limit = feed["get"]["parameters"]
        .as_array()
        .and_then(|it| it.iter().find(|it| it["name"] == "limit"));
    let limit = limit.expect("a page has a limit");
    assert_eq!((&limit["in"], &limit["schema"]["maximum"]), (&"query".into(), &100.into()));
    let body = &document["paths"]["/v2/posts"]["post"]["requestBody"]["content"]["application/json"]
        ["schema"];
    assert_eq!(body["required"], json!(["body"]));
    assert_eq!(body["additionalProperties"], false);
    let following = &document["paths"]["/v2/me/following/{user}"]["put"];
    assert!(following.get("requestBody").is_none(), "{following}");
    assert!(following["responses"]["204"].is_object(), "{following}");
}

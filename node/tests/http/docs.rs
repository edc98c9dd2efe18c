//! The page with the description of all routes.
//!
//! Covers: `web-app`.

use std::collections::BTreeSet;

use rig::{ask, rig};
use serde_json::{Value, json};
use testkit::browse;

/// Names of all routes and channels of a document, as the page has them.
fn names(document: &Value) -> BTreeSet<String> {
    let paths = document["paths"].as_object().expect("there are paths").values();
    let operations = paths.flat_map(|it| it.as_object().expect("there are methods").values());
    let ids = operations.map(|it| it["operationId"].as_str().expect("each has one").to_owned());
    let channels = document["x-channels"]["channels"].as_object().expect("there are channels");
    ids.chain(channels.keys().map(|it| format!("channel-{it}"))).collect()
}

#[tokio::test]
async fn a_browser_finds_every_route_and_tries_some() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    let arguments = [&rig.url(), "alice", "correct horse"];
    let Some(told) = browse("docs.mjs", &arguments).await else { return };
    let names = names(&rig.send(ask("GET /v2/openapi.json")).await.json());
    let shown = told["all"].as_array().expect("a list").iter();
    let shown: BTreeSet<String> = shown.filter_map(Value::as_str).map(str::to_owned).collect();
    assert_eq!(shown, names);
    for name in &names {
        let found = told["found"][name].as_array().expect("it was searched");
        assert!(found.contains(&json!(name)), "{name} is not found: {found:?}");
    }
    assert_eq!(told["nothing"], json!([]));
    assert_eq!(told["byCode"], json!(["CreatePost", "UpdatePost"]));
    assert_eq!(told["isSearchFocused"], true);
    let text = |name: &str| told[name].as_str().unwrap_or_default().to_owned();
    assert!(text("asGuest").contains("401"), "{told}");
    assert!(text("me").contains(&alice.id), "{told}");
    assert!(text("published").contains("201 Created"), "{told}");
    assert!(text("refused").contains("post_body_size"), "{told}");
    assert!(text("live").contains("1: {") && text("live").contains("Hello, world"), "{told}");
    // A refusal is no defect of the page, but browsers report it as if it were one.
    let errors: Vec<_> = told["errors"].as_array().expect("a list").iter().collect();
    assert!(errors.iter().all(|it| it.as_str().is_some_and(|it| it.contains("422"))), "{errors:?}");
}

//! Rewriting of JSON bodies.

use rig::rig;
use serde_json::json;

use super::servers::{Server, send, set};

#[tokio::test]
async fn fields_are_rewritten_both_ways_and_no_other_body_passes() {
    let (rig, server) = (rig().await, Server::start("a"));
    let route = json!({
        "host": "shop.example",
        "request_fields": [{ "field": "user.role", "action": { "set": "guest" } }],
        "response_fields": [{ "field": "headers", "action": "remove" }, { "field": "body", "action": { "rename": "got" } }],
    });
    set(&rig, json!({ "routes": [route], "servers": [{ "url": server.url }] })).await;
    let body = r#"{"user": {"role": "admin", "id": 12345678901234567890123}}"#;
    let got = r#"{"user":{"id":12345678901234567890123,"role":"guest"}}"#;
    let answer = send(&rig, "POST /", "application/json", body).await;
    assert_eq!(answer.json(), json!({ "server": "a", "uri": "/", "got": got }));
    assert_eq!(send(&rig, "POST /", "text/plain", body).await.code(), "unsupported_media_type");
    assert_eq!(send(&rig, "POST /", "application/json", "{").await.code(), "malformed_json");
}

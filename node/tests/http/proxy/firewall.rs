//! The web application firewall of routes, with Debian's Core Rule Set.

use rig::{Rig, ask, quick, rig};
use serde_json::json;
use testkit::tool;

use super::servers::{Server, send, set, visit};

#[tokio::test]
async fn attacks_are_blocked_or_noted_and_free_text_passes() {
    let Some(rules) = tool("ROOST_TEST_CRS") else { return };
    let (rig, server) =
        (Rig::start(&quick().with("gateway", "waf_rules", rules)).await, Server::start("a"));
    let routes = json!([
        { "host": "shop.example" },
        { "host": "shop.example", "path": "/block", "waf": { "mode": "block", "free_text": ["post"] } },
        { "host": "shop.example", "path": "/detect", "waf": { "mode": "detect" } },
    ]);
    set(&rig, json!({ "routes": routes, "servers": [{ "url": server.url }] })).await;
    let body = |field: &str, text: &str| json!({ field: text }).to_string();
    let (attack, long) = ("<script>alert(1)</script>", "a ".repeat(100_000));
    for (line, body, expected) in [
        ("POST /block", body("name", "월요일"), 200),
        ("POST /block", body("name", attack), 403),
        ("PUT /block", body("post", attack), 200),
        ("POST /block?id=1+UNION+SELECT+password+FROM+users--", body("a", "b"), 403),
        ("POST /block", body("name", &long), 413),
        ("POST /BLOCK", body("name", attack), 400),
        ("POST /detect", body("name", attack), 200),
        ("POST /detect", body("name", &long), 200),
        ("POST /", body("name", attack), 200),
    ] {
        let answer = send(&rig, line, "application/json", &body).await;
        assert_eq!(answer.status, expected, "{line}");
        assert!(expected != 200 || answer.field("body") == body, "{line}");
    }
    let metrics = rig.send(ask("GET /metrics").token(&rig.operator)).await;
    assert!(metrics.text().contains(r#"roost_waf_matches_total{rule="941100",upstream="shop"} 2"#));
}

#[tokio::test]
async fn a_node_without_rules_refuses_a_route_with_a_firewall() {
    let (rig, server) = (rig().await, Server::start("a"));
    let routes = json!([{ "host": "shop.example", "waf": { "mode": "block" } }]);
    set(&rig, json!({ "routes": routes, "servers": [{ "url": server.url }] })).await;
    assert_eq!(visit(&rig, "GET /", "").await.code(), "waf_unavailable");
}

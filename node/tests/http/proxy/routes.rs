//! Routes, forwarded headers, and access rules.

use rig::{ask, rig};
use serde_json::{Value, json};

use super::servers::{Server, operate, set, until, visit};

#[tokio::test]
async fn routes_choose_rewrite_and_cache() {
    let (rig, server) = (rig().await, Server::start("a"));
    let (host, beta) = ("shop.example", json!({ "name": "x-beta", "value": "1" }));
    let routes = json!([
        { "host": host, "path": "/api", "rewrite": "/" },
        { "host": host, "path": "/api", "header": beta, "rewrite": "/beta" },
        { "host": host, "path": "/api/static/", "is_cached": true, "request_headers": [{ "name": "x-tier", "value": "web" }],
          "response_headers": [{ "name": "cache-control" }] },
    ]);
    set(&rig, json!({ "routes": routes, "servers": [{ "url": server.url }] })).await;
    for (path, headers, expected) in [
        ("/api?a=b", "", "/?a=b"),
        ("/api/x%20y", "", "/x%20y"),
        ("/api/x", "X-Beta: 1\r\n", "/beta/x"),
    ] {
        let answer = visit(&rig, &format!("GET {path}"), headers).await;
        assert_eq!((&*answer.field("uri"), answer.header("cache-status")), (expected, None));
    }
    assert_eq!(visit(&rig, "GET /apiary", "").await.code(), "not_found");
    assert_eq!(visit(&rig, "GET /livez", "").await.status, 200);
    visit(&rig, "GET /api/static/a", "").await;
    let hit = visit(&rig, "GET /api/static/a", "").await;
    assert!(hit.header("cache-status").is_some_and(|it| it.contains("hit")), "{hit:?}");
    let seen = hit.json()["headers"].take();
    assert_eq!(
        (hit.header("cache-control"), &seen["x-tier"], &seen["host"]),
        (None, &json!("web"), &json!(host))
    );

    let metrics = rig.send(ask("GET /metrics").token(&rig.operator)).await;
    let line =
        r#"roost_upstream_requests_total{route="shop.example/api",status="200",upstream="shop"} 3"#;
    assert!(metrics.text().contains(line), "{}", metrics.text());
    assert_eq!(operate(&rig, "POST", "/rollback", &Value::Null).await.status, 204);
    until(&rig, "/health", "/code", json!("upstream_unknown")).await;
    assert_eq!(visit(&rig, "GET /api/static/a", "").await.code(), "not_found");
}

#[tokio::test]
async fn an_identity_cannot_be_forged_and_its_route_not_be_got_around() {
    let (rig, server) = (rig().await, Server::start("a"));
    let ann = rig.register("ann").await;
    let routes = json!([{ "host": "shop.example" }, { "host": "shop.example", "path": "/mine", "needs_session": true }]);
    set(&rig, json!({ "routes": routes, "servers": [{ "url": server.url }] })).await;
    let forged = "Roost-User: x\r\nRoost_User: x\r\nX-Real-IP: x\r\nX_Forwarded_For: x\r\nForwarded: x\r\n\
                  CF-Connecting-IP: x\r\nTrue_Client_IP: x\r\nX-Azure-ClientIP: x\r\nX-Forwarded: x\r\nConnection: roost-user, x-real-ip\r\n";
    let (bearer, cookie) = (
        format!("Authorization: Bearer {}\r\n", ann.token),
        format!("Cookie: a=b; roost_session={}\r\n", ann.token),
    );
    for (path, login, user) in [
        ("/", &cookie, None),
        ("/mine", &bearer, Some(&*ann.id)),
        ("/mine/a", &cookie, Some(&ann.id)),
    ] {
        let answer = visit(&rig, &format!("GET {path}"), &format!("{forged}{login}")).await;
        let seen = answer.json()["headers"].take();
        assert_eq!(
            ["roost-user", "x-real-ip", "cf-connecting-ip"].map(|it| seen[it].as_str()),
            [user, Some("127.0.0.1"), Some("127.0.0.1")],
            "{answer:?}"
        );
        assert!(
            !answer.text().contains("\"x\"") && !answer.text().contains(&ann.token),
            "{answer:?}"
        );
    }
    let foreign = format!("{cookie}Origin: http://other.example\r\n");
    for headers in ["", &foreign, &format!("Authorization: Bearer {}\r\n", ann.expired())] {
        assert_eq!(visit(&rig, "GET /mine", headers).await.status, 401, "{headers}");
    }
    for path in [
        "/a/../mine",
        "/a/%2e%2e/mine",
        "//mine",
        "/%6dine",
        "/MINE",
        "/mine;a",
        "/mine%2fa",
        "/a/..;/mine",
    ] {
        assert_eq!(visit(&rig, &format!("GET {path}"), "").await.code(), "upstream_path", "{path}");
    }
}

#[tokio::test]
async fn contradictions_are_refused_and_change_nothing() {
    let rig = rig().await;
    let route = |more: Value| json!([{ "host": "shop.example" }, more]);
    let cases = [
        ("routes", json!([])),
        ("routes", route(json!({ "host": "shop.example", "path": "/" }))),
        ("routes", route(json!({ "host": "a:80" }))),
        (
            "routes",
            route(
                json!({ "host": "a", "request_headers": [{ "name": "roost-user", "value": "x" }] }),
            ),
        ),
        (
            "routes",
            route(
                json!({ "host": "a", "response_headers": [{ "name": "a", "value": "x\r\ny: z" }] }),
            ),
        ),
        ("routes", route(json!({ "host": "a.*.example" }))),
        ("routes", route(json!({ "host": "127.0.0.1", "https": true }))),
        ("routes", route(json!({ "host": "a", "redirect": { "to": "b.example" } }))),
        ("routes", route(json!({ "host": "a", "redirect": { "to": "/", "status": 200 } }))),
        ("routes", route(json!({ "host": "a", "redirect": { "to": "/" }, "is_cached": true }))),
        ("servers", json!([])),
        ("release", json!({ "canary": { "version": "green" } })),
        ("balancing", json!({ "hash": "user" })),
        ("timeout_seconds", json!(0)),
    ];
    for (field, value) in cases {
        let mut upstream = json!({ "routes": [{ "host": "shop.example" }], "servers": [{ "url": "http://127.0.0.1:1" }] });
        upstream[field] = value;
        assert_eq!(
            operate(&rig, "PUT", "", &upstream).await.code(),
            "upstream_invalid",
            "{upstream}"
        );
    }
    assert_eq!(operate(&rig, "GET", "", &Value::Null).await.code(), "upstream_unknown");
}

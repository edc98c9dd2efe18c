//! Routes that need an API key or the JWT of an outside issuer.

use std::time::Duration;

use rig::{Rig, ask, rig};
use serde_json::{Value, json};
use testkit::{TIMEOUT, after_at_most, matching, until};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::programs::Script;
use super::servers::{Server, set, visit};
use crate::access::keys::Key;

/// A deleted key is accepted for less than this.
const REVOCATION_MAX: Duration = Duration::from_millis(1_100);

const FORGED: &str = "Roost-Api-Key: x\r\nRoost_Scopes: x\r\nRoost-Subject: x\r\nRoost-User: x\r\n";

/// The headers that name the client to the server, or the code of the refusal.
async fn seen(rig: &Rig, credentials: &str) -> Value {
    let answer = visit(rig, "GET /", &format!("{FORGED}{credentials}\r\n")).await;
    let Value::Object(mut headers) = answer.json()["headers"].take() else {
        return answer.code().into();
    };
    headers.retain(|name, _| name.starts_with("roost") || name == "x-api-key");
    headers.into()
}

#[tokio::test]
async fn an_api_key_passes_with_its_scopes_until_it_is_deleted() {
    let (rig, server) = (rig().await, Server::start("a"));
    let route =
        json!({ "host": "shop.example", "api_key": { "scopes": ["read"] }, "needs_session": true });
    let preflight = json!({ "host": "shop.example", "methods": ["OPTIONS"] });
    set(&rig, json!({ "routes": [route, preflight], "servers": [{ "url": server.url }] })).await;
    assert_eq!(visit(&rig, "OPTIONS /", "").await.status, 200);
    let (reader, writer) =
        (Key::plain(&rig, &["read", "b"]).await, Key::plain(&rig, &["write"]).await);
    let (secret, ann) = (&reader.secret, rig.register("ann").await);
    let scoped =
        async |scopes: &[&str]| format!("X-Api-Key: {}", Key::new(&rig, scopes).await.secret);
    let holder = json!({ "roost-api-key": "erp", "roost-scopes": "read b" });
    for (credentials, expected) in [
        (format!("X-Api-Key: {secret}"), holder.clone()),
        (format!("Authorization: Bearer {secret}"), holder),
        (format!("Authorization: Bearer {}", ann.token), json!({ "roost-user": ann.id })),
        (format!("X-Api-Key: {}", writer.secret), json!("scope_missing")),
        (format!("X-Api-Key: {secret}0"), json!("api_key_invalid")),
        (
            scoped(&["api:read", "metrics"]).await,
            json!({ "roost-api-key": "app", "roost-scopes": "read" }),
        ),
        (scoped(&["read-only"]).await, json!("scope_missing")),
        ("A: b".to_owned(), json!("unauthenticated")),
    ] {
        assert_eq!(seen(&rig, &credentials).await, expected, "{credentials}");
    }

    reader.revoke(&rig).await;
    after_at_most(REVOCATION_MAX, "the deleted key is refused", async || {
        matching(seen(&rig, &format!("X-Api-Key: {secret}")).await, |it| it == "api_key_invalid")
    })
    .await;
}

#[tokio::test]
async fn a_jwt_passes_if_its_issuer_has_signed_it_for_this_audience() {
    let Some(mut script) = Script::start("issuer.mjs") else { return };
    let (rig, server) = (rig().await, Server::start("a"));
    let algorithms = ["RS256", "PS384", "ES256", "ES384", "EdDSA"];
    let issuer = script.ask(json!({ "run": "keys", "algorithms": algorithms })).await;
    let jwt = json!({ "issuer": issuer, "audience": "shop", "scopes": ["read"] });
    let routes = json!([{ "host": "shop.example", "jwt": jwt }]);
    set(&rig, json!({ "routes": routes, "servers": [{ "url": server.url }] })).await;
    let mut present = async |mut order: Value| {
        order["run"] = "sign".into();
        order["claims"]["scope"] = order["claims"].get("scope").cloned().unwrap_or("read".into());
        let token = script.ask(order).await;
        seen(&rig, &format!("Authorization: Bearer {}", token.as_str().unwrap())).await
    };
    let ann = json!({ "roost-subject": "ann", "roost-issuer": issuer, "roost-scopes": "read" });
    for alg in algorithms {
        assert_eq!(present(json!({ "alg": alg, "claims": { "aud": ["a", "shop"] } })).await, ann);
    }
    for (claims, expected) in [
        (json!({ "exp": 1 }), "token_expired"),
        (json!({ "exp": null }), "token_invalid"),
        (json!({ "nbf": 9e9 }), "token_invalid"),
        (json!({ "aud": "other" }), "token_invalid"),
        (json!({ "iss": "http://127.0.0.1:1" }), "token_invalid"),
        (json!({ "sub": "a\r\nb: c" }), "token_invalid"),
        (json!({ "scope": ["x read"] }), "scope_missing"),
        (json!({ "scope": "reader" }), "scope_missing"),
    ] {
        assert_eq!(
            present(json!({ "alg": "ES256", "claims": claims })).await,
            expected,
            "{claims}"
        );
    }
    for forged in [
        json!({ "alg": "none" }),
        json!({ "alg": "HS256", "kid": "RS256" }),
        json!({ "alg": "ES256", "kid": "own", "isPublished": false }),
    ] {
        assert_eq!(present(forged).await, "token_invalid");
    }
    until("the issuer's keys are read again", async || {
        matching(present(json!({ "alg": "ES256", "kid": "rotated" })).await, |it| *it == ann)
    })
    .await;
}

#[tokio::test]
async fn sockets_and_streams_end_with_their_credentials() {
    let (rig, server) = (rig().await, Server::start("a"));
    let (routes, servers) = (
        json!([{ "host": "shop.example", "api_key": {}, "needs_session": true }]),
        json!([{ "url": server.url }]),
    );
    set(&rig, json!({ "routes": routes, "servers": servers, "idle_seconds": 600 })).await;
    let public = format!("X-Api-Key: {}", Key::new(&rig, &["capture"]).await.secret);
    assert_eq!(seen(&rig, &public).await, "scope_missing");
    let upgrade = "Connection: upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n\
                   Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n";
    let (key, ann) = (Key::new(&rig, &["api"]).await, rig.register("ann").await.token);
    let plain = Key::plain(&rig, &[]).await;
    let mut open = Vec::new();
    for token in [&key.secret, &plain.secret, &ann] {
        for (path, headers, expected) in
            [("socket", upgrade, "HTTP/1.1 101"), ("stream", "", "HTTP/1.1 200")]
        {
            let request = format!(
                "GET /{path} HTTP/1.1\r\nHost: shop.example\r\nAuthorization: Bearer {token}\r\n{headers}\r\n"
            );
            let (mut stream, mut status) =
                (TcpStream::connect(rig.address).await.unwrap(), [0; 12]);
            stream.write_all(request.as_bytes()).await.unwrap();
            timeout(TIMEOUT, stream.read_exact(&mut status)).await.unwrap().unwrap();
            assert_eq!(String::from_utf8_lossy(&status), expected);
            open.push((stream, request));
        }
    }
    key.revoke(&rig).await;
    plain.revoke(&rig).await;
    assert_eq!(rig.send(ask("DELETE /v2/me/session").token(&ann)).await.status, 204);
    for (mut stream, request) in open {
        assert!(timeout(TIMEOUT, stream.read_to_end(&mut Vec::new())).await.is_ok(), "{request}");
    }
}

#[tokio::test]
async fn a_jwt_names_its_audience_and_roles_as_its_provider_does() {
    let Some(mut script) = Script::start("issuer.mjs") else { return };
    let (rig, server) = (rig().await, Server::start("a"));
    let issuer = script.ask(json!({ "run": "keys", "algorithms": ["ES256"] })).await;
    let jwt = json!({ "issuer": issuer, "audience": "shop", "audiences": ["app"], "roles": ["r"] });
    let routes = json!([{ "host": "shop.example", "jwt": jwt }]);
    set(&rig, json!({ "routes": routes, "servers": [{ "url": server.url }] })).await;
    let (url, held) = (issuer.as_str().unwrap(), json!({ "roles": ["r"] }));
    let cognito = |aud: Value, client: &str| json!({ "aud": aud, "token_use": "access", "client_id": client, "cognito:groups": ["r"] });
    for (claims, expected) in [
        (json!({ "aud": "app", "roles": ["r"] }), url),
        (json!({ "iss": url.strip_prefix("http://"), "groups": ["r"] }), url),
        (json!({ "realm_access": held }), url),
        (json!({ "resource_access": { "shop": held } }), url),
        (json!({ "resource_access": { "other": held } }), "role_missing"),
        (json!({ "iss": format!("{url}/tenant"), "roles": ["r"] }), "token_invalid"),
        (cognito(Value::Null, "app"), url),
        (cognito(Value::Null, "other"), "token_invalid"),
        (cognito(json!("other"), "app"), "token_invalid"),
    ] {
        let token = script.ask(json!({ "run": "sign", "alg": "ES256", "claims": claims })).await;
        let found = seen(&rig, &format!("Authorization: Bearer {}", token.as_str().unwrap())).await;
        assert_eq!(found.get("roost-issuer").unwrap_or(&found), expected, "{claims}");
    }
}

#[tokio::test]
async fn a_bookmark_has_its_session_and_a_server_gets_its_own_authorization() {
    let (rig, server) = (rig().await, Server::start("a"));
    let routes = json!([{ "host": "shop.example", "api_key": {}, "needs_session": true }]);
    set(&rig, json!({ "routes": routes, "servers": [{ "url": server.url }] })).await;
    let (token, key) = (rig.register("ann").await.token, Key::new(&rig, &["api"]).await.secret);
    for (line, site, status) in
        [("GET /", "none", 200), ("DELETE /", "none", 401), ("GET /", "cross-site", 401)]
    {
        let headers = format!("Cookie: roost_session={token}\r\nSec-Fetch-Site: {site}\r\n");
        assert_eq!(visit(&rig, line, &headers).await.status, status, "{line} {site}");
    }
    for (bearer, expected) in
        [("own", Some("Bearer own")), (key.as_str(), None), (token.as_str(), None)]
    {
        let headers = format!("X-Api-Key: {key}\r\nAuthorization: Bearer {bearer}\r\n");
        let answer = visit(&rig, "GET /", &headers).await;
        assert_eq!(answer.status, 200);
        assert_eq!(answer.json()["headers"]["authorization"].as_str(), expected);
    }
}

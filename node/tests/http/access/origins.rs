//! Pages of other sites: which of them may call the API, and what they may do.
//!
//! Covers: `gateway`.

use axum::Router;
use axum::response::Html;
use axum::routing::get;
use config::Config;
use rig::{Rig, TestRequest, ask, quick};
use serde_json::{Value, json};
use testkit::browse;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

const FRIEND: &str = "https://friend.example";

/// The CORS preflight that a browser sends before a request of a page.
fn preflight(origin: &str) -> TestRequest {
    ask("OPTIONS /v2/me/feed")
        .header(format!("Origin: {origin}"))
        .header("Access-Control-Request-Method: POST")
        .header("Access-Control-Request-Headers: authorization,content-type,idempotency-key")
}

async fn allowing(origin: &str) -> Rig {
    Rig::start(&Config { origins: vec![origin.to_owned()], ..quick() }).await
}

#[tokio::test]
async fn browsers_learn_which_pages_may_call_the_api() {
    let rig = allowing(FRIEND).await;
    let answer = rig.send(preflight(FRIEND)).await;
    assert_eq!((answer.status, answer.text()), (204, ""), "{answer:?}");
    let headers = [
        ("access-control-allow-origin", FRIEND),
        ("access-control-allow-methods", "GET, HEAD, POST, PUT, PATCH, DELETE"),
        (
            "access-control-allow-headers",
            "authorization, baggage, content-type, idempotency-key, if-match, if-none-match, roost-consistency, roost-max-age-ms, \
             roost-session, traceparent, tracestate, tus-resumable, \
             upload-checksum, upload-concat, upload-defer-length, upload-length, upload-metadata, upload-offset, x-api-key, x-http-method-override",
        ),
        ("access-control-max-age", "7200"),
        ("vary", "Origin"),
    ];
    for (name, expected) in headers {
        assert_eq!(answer.header(name), Some(expected), "{name}");
    }
    // A refusal can be read as well.
    for (path, status) in [("/livez", 200), ("/v2/me", 401), ("/v2/nothing", 404)] {
        let asked = |origin: &str| ask(&format!("GET {path}")).header(format!("Origin: {origin}"));
        let answer = rig.send(asked(FRIEND)).await;
        assert_eq!((answer.status, answer.header("vary")), (status, Some("Origin")), "{answer:?}");
        assert_eq!(answer.header("access-control-allow-origin"), Some(FRIEND), "{path}");
        assert_eq!(answer.header("access-control-allow-credentials"), None, "{path}");
        let exposed = answer.header("access-control-expose-headers").expect("some are");
        assert!(exposed.contains("x-request-id") && exposed.contains("retry-after"), "{exposed}");
        let other = rig.send(asked("https://other.example")).await;
        assert_eq!((other.status, other.header("vary")), (status, Some("Origin")), "{other:?}");
        assert_eq!(other.header("access-control-allow-origin"), None, "{path}");
    }
    let other = rig.send(preflight("https://other.example")).await;
    assert_eq!((other.status, other.header("access-control-allow-origin")), (403, None));
    assert_eq!(other.code(), "origin_forbidden");
    assert!(other.field("detail").contains("the setting `origins`"), "{other:?}");
}

#[tokio::test]
async fn every_page_may_call_the_api_if_the_operator_says_so() {
    let rig = allowing("*").await;
    let answer = rig.send(preflight("https://any.example")).await;
    assert_eq!((answer.status, answer.header("access-control-allow-origin")), (204, Some("*")));
    assert_eq!(answer.header("access-control-allow-credentials"), None);
}

#[tokio::test]
async fn a_page_behind_a_proxy_is_known_by_what_a_trusted_one_says() {
    let origin = "Origin: https://roost.example";
    // The proxy names itself in `Host`.
    let forwarded = [
        vec!["X-Forwarded-Host: roost.example", "X-Forwarded-Proto: https"],
        vec!["Forwarded: for=192.0.2.1;host=\"roost.example:443\";proto=https"],
        vec!["Sec-Fetch-Site: same-origin"],
    ];
    let trusted_proxies = vec!["127.0.0.0/8".parse().expect("a network")];
    let trusting = Rig::start(&Config { trusted_proxies, ..quick() }).await;
    let other = Rig::start(&quick()).await;
    for headers in &forwarded {
        let asked = ask("GET /connection/websocket").header(origin);
        let asked = headers.iter().fold(asked, |asked, it| asked.header(*it));
        assert_eq!(trusting.send(asked.clone()).await.code(), "upgrade_required", "{headers:?}");
        let by_browser = headers[0].starts_with("Sec");
        let expected = if by_browser { "upgrade_required" } else { "origin_forbidden" };
        assert_eq!(other.send(asked).await.code(), expected, "{headers:?}");
    }
}

/// Serves an empty page. Returns its port.
async fn serve_page(pages: &mut JoinSet<()>) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("the system has ports");
    let port = listener.local_addr().expect("it is bound").port();
    let page = Router::new().route("/", get(async || Html("<!doctype html><title>Page</title>")));
    pages.spawn(async move { axum::serve(listener, page).await.expect("it serves") });
    port
}

#[tokio::test]
async fn a_browser_lets_allowed_pages_use_tokens_and_no_others_cookies() {
    let mut pages = JoinSet::new();
    let (listed, other) = (serve_page(&mut pages).await, serve_page(&mut pages).await);
    // One origin of the node's site, to which cookies are sent, and one of another site.
    let near = format!("http://127.0.0.1:{listed}");
    let far = format!("http://localhost:{listed}");
    let stranger = format!("http://127.0.0.1:{other}");
    let rig = Rig::start(&Config { origins: vec![near.clone(), far.clone()], ..quick() }).await;
    let alice = rig.register("alice").await;
    let arguments = [&*rig.url(), &alice.token, &near, &far, &stranger];
    let Some(told) = browse("origins.mjs", &arguments).await else { return };
    let answer = |status: u16| json!({ "status": status, "hasId": true });
    let own = json!({
        "read": answer(200), "written": answer(201), "byCookie": answer(200), "socket": "served",
    });
    let allowed = json!({
        "read": answer(200), "written": answer(201), "byCookie": Value::Null, "socket": 401,
    });
    let refused = json!({ "read": null, "written": null, "byCookie": null, "socket": null });
    for (page, expected) in
        [(&rig.url(), &own), (&near, &allowed), (&far, &allowed), (&stranger, &refused)]
    {
        assert_eq!(&told[page], expected, "{page}");
    }
}

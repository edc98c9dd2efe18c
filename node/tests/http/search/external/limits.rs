//! A real `OpenSearch` that limits the size of requests, is overloaded, or has its index split.

use std::collections::BTreeSet;
use std::fs;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use rig::{Rig, ask, quick};
use serde_json::{Value, json};
use tasks::Shared;
use testkit::{MockSite, until};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::{OpenSearch, reports};
use crate::chat::person::{NONE, Person};

/// A proxy in front of the engine. It demands a signature, and refuses a mapping with `_source`, as hosted engines do.
#[derive(Default)]
struct Proxy {
    is_overloaded: bool,
    refused_at: Vec<Instant>,
    /// The actions that it has reported as rejected, once each: the first of a request.
    rejected: BTreeSet<String>,
    too_large: usize,
}

async fn relay(
    State((engine, proxy)): State<(SocketAddr, Arc<Shared<Proxy>>)>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: String,
) -> Response {
    let signature = headers["authorization"].to_str().expect("it is ASCII");
    assert!(signature.contains("/eu-north-1/es/aws4_request"), "{signature}");
    if method == Method::PUT && body.contains("_source") {
        return StatusCode::BAD_REQUEST.into_response();
    }
    // The engine may close the connection before the whole body is sent.
    if body.len() > 512 << 10 {
        return StatusCode::PAYLOAD_TOO_LARGE.into_response();
    }
    let is_bulk = uri.path().ends_with("/_bulk");
    if is_bulk && proxy.with(|it| it.is_overloaded) {
        proxy.with(|it| it.refused_at.push(Instant::now()));
        return (StatusCode::TOO_MANY_REQUESTS, [("retry-after", "2")]).into_response();
    }
    let lines: Vec<_> = body.splitn(3, '\n').collect();
    let rejects = is_bulk
        && body.starts_with("{\"index\"")
        && !lines[2].is_empty()
        && proxy.with(|it| it.rejected.insert(lines[0].to_owned()));
    let passed = if rejects { lines[2] } else { body.as_str() };
    let answer = ask(&format!("{method} {uri}")).json(passed).send(engine).await;
    proxy.with(|it| it.too_large += usize::from(answer.status == 413));
    let mut result = answer.json();
    if rejects && let Some(items) = result.get_mut("items").and_then(Value::as_array_mut) {
        let error = json!({ "type": "rejected_execution_exception" });
        items.insert(0, json!({ "index": { "status": 429, "error": error } }));
    }
    (StatusCode::from_u16(answer.status).expect("a status"), result.to_string()).into_response()
}

async fn finds_teas(person: &Person<'_>, count: u64) {
    until("all posts are found", async || {
        let page = person.send("GET /v2/search?q=tea", NONE).await.json();
        page["is_partial"] == false && page["total"] == count
    })
    .await;
}

/// Crawls a page whose entry has more than 512 KiB.
async fn leaves_out_a_large_page(rig: &Rig) {
    let site = MockSite::start(70, |mut visit| visit.html(&"tea 1234567890 ".repeat(20_000)));
    let crawl = json!({ "seeds": [site.url], "pause_ms": 0, "is_searchable": true });
    let start = ask("POST /v2/operator/crawls").token(&rig.operator).json(crawl.to_string());
    assert_eq!(rig.send(start).await.status, 201);
    until("the page is counted as refused", async || {
        let metrics = rig.send(ask("GET /metrics").token(&rig.operator)).await;
        let is_counted = |line: &str| {
            line.strip_prefix("roost_search_refused_documents_total ").is_some_and(|it| it != "0")
        };
        metrics.text().lines().any(is_counted)
    })
    .await;
}

#[tokio::test]
async fn indexing_outlasts_413_and_429_a_failed_address_and_a_split() {
    let Some(engine) = OpenSearch::new("32kb").await else { return };
    let (proxy, mut servers) = (Arc::new(Shared::new(Proxy::default())), JoinSet::new());
    let sound = Router::new().fallback(relay).with_state((engine.address, Arc::clone(&proxy)));
    let mut urls = Vec::new();
    // The first node begins with the second address.
    for router in [sound, Router::new().fallback(async || StatusCode::BAD_GATEWAY)] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        urls.push(format!("http://{}", listener.local_addr().unwrap()));
        servers.spawn(async { axum::serve(listener, router).await.unwrap() });
    }
    let secret = engine.folder.join("secret");
    fs::write(&secret, "secret").unwrap();
    let config = quick()
        .with("crawler", "allowed_networks", "127.0.61.0/25")
        .with("search", "engine", urls)
        .with("search", "index", "limits")
        .with("search", "region", "eu-north-1")
        .with("search", "access_key_id", "key")
        .with("search", "secret_access_key_file", secret.to_str().unwrap());
    let rig = Rig::start(&config).await;
    let ann = Person::new(&rig, "ann").await;
    finds_teas(&ann, 0).await;

    proxy.with(|it| it.is_overloaded = true);
    for number in 0..16 {
        ann.publishes(json!(format!("tea {number} {}", "가나다라".repeat(120)))).await;
    }
    reports(&rig, "the engine answers 429").await;
    proxy.with(|it| it.is_overloaded = false);
    finds_teas(&ann, 16).await;
    proxy.with(|it| {
        assert!(it.too_large > 0 && !it.rejected.is_empty());
        assert!(it.refused_at.is_sorted_by(|one, next| *one + Duration::from_secs(2) <= *next));
    });
    leaves_out_a_large_page(&rig).await;

    let name = engine.index("limits").await.0;
    let settings = json!({ "index.number_of_shards": 2, "index.blocks.write": null });
    let moved = json!([{ "add": { "index": "wide", "alias": "limits" } }, { "remove_index": { "index": name } }]);
    for (line, body) in [
        ("PUT /limits/_settings".to_owned(), json!({ "index.blocks.write": true })),
        (format!("POST /{name}/_split/wide"), json!({ "settings": settings })),
        ("POST /_aliases".to_owned(), json!({ "actions": moved })),
    ] {
        let answer = ask(&line).json(body.to_string()).send(engine.address).await;
        assert_eq!(answer.status, 200, "{answer:?}");
        ann.publishes(json!(format!("tea after {line}"))).await;
    }
    finds_teas(&ann, 19).await;
    assert_eq!(engine.index("limits").await.0, "wide");
}

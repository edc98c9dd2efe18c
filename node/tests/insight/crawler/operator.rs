//! A node that may crawl the sites of tests, and the requests of its operator.

use std::collections::BTreeMap;
use std::time::Duration;

use rig::{Rig, TestResponse, ask, quick};
use serde_json::{Value, json};
use testkit::{matching, until_within};

/// An unoptimised build takes minutes for a real site on a busy machine.
const CRAWL_TIMEOUT: Duration = Duration::from_mins(8);

/// `127.0.61.200` and above are private for it.
pub(super) async fn crawler() -> Rig {
    let mut config = quick().with("crawler", "allowed_networks", "127.0.61.0/25");
    config.settings.clear();
    Rig::start(&config).await
}

pub(super) async fn operate(rig: &Rig, method: &str, rest: &str, body: Value) -> TestResponse {
    let request = ask(&format!("{method} /v2/operator/crawls{rest}")).token(&rig.operator);
    rig.send(if body.is_null() { request } else { request.json(body.to_string()) }).await
}

/// Starts a crawl, without a pause unless it has one, and returns its path.
pub(super) async fn start(rig: &Rig, mut settings: Value) -> String {
    settings["pause_ms"] = settings.get("pause_ms").cloned().unwrap_or(json!(0));
    let started = operate(rig, "POST", "", settings).await;
    assert_eq!(started.status, 201, "{started:?}");
    format!("/{}", started.field("crawl"))
}

/// Waits until the answer of a path fits.
pub(super) async fn until(rig: &Rig, path: &str, fits: impl Fn(&Value) -> bool) -> Value {
    until_within(CRAWL_TIMEOUT, path, async || {
        matching(operate(rig, "GET", path, Value::Null).await.json(), &fits)
    })
    .await
}

pub(super) async fn done(rig: &Rig, crawl: &str) -> Value {
    until(rig, crawl, |it| it["state"] == "done").await
}

/// The outcome of each path of a host.
pub(super) async fn outcomes(rig: &Rig, crawl: &str, host: u8) -> BTreeMap<String, Value> {
    listed(rig, crawl, host, "outcome").await
}

/// One field for each path of a host.
pub(super) async fn listed(
    rig: &Rig,
    crawl: &str,
    host: u8,
    field: &str,
) -> BTreeMap<String, Value> {
    let (mut all, mut cursor) = (BTreeMap::new(), Some("0".repeat(26)));
    while let Some(from) = cursor {
        let path = format!("{crawl}/hosts/127.0.61.{host}/pages?limit=100&cursor={from}");
        let page = operate(rig, "GET", &path, Value::Null).await.json();
        for it in page["items"].as_array().expect("it is a list") {
            let path =
                it["url"].as_str().and_then(|it| it.splitn(4, '/').nth(3)).expect("it is a URL");
            all.insert(path.to_owned(), it[field].clone());
        }
        cursor = page["next"].as_str().map(str::to_owned);
    }
    all
}

/// The URLs that a visitor finds, once they are as many as expected.
pub(super) async fn found(rig: &Rig, query: &str, count: usize) -> Vec<String> {
    testkit::until(&format!("{query} finds {count} pages"), async || {
        let answer = rig.send(ask(&format!("GET /v2/search?kind=page&q={query}"))).await.json();
        let items = answer["items"].as_array().into_iter().flatten();
        let urls: Vec<_> =
            items.filter_map(|it| it["page"]["url"].as_str().map(str::to_owned)).collect();
        matching(urls, |it| it.len() == count)
    })
    .await
}

/// Links to some addresses.
pub(super) fn links(to: &str) -> String {
    to.split(' ').map(|it| format!("<a href='{it}'></a>")).collect::<Vec<_>>().concat()
}

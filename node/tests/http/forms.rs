//! Responses other than JSON: redirects, bytes in ranges, pages of lists, and whether a problem changed something.
//!
//! Covers: `gateway`, `links`.

use std::collections::BTreeSet;
use std::time::Duration;

use rig::{Rig, TestRequest, TestResponse, User, ask, rig};
use serde_json::{Value, json};
use testkit::{matching, until};
use tokio::time::sleep;

/// Longest time for which a stale redirect may be served.
const CHANGED_MAX: Duration = Duration::from_secs(1);

const BROWSER: &str = "Mozilla/5.0 (X11; Linux x86_64) Firefox/128.0";

async fn shorten(rig: &Rig, user: &User, link: Value) -> TestResponse {
    rig.send(ask("POST /v2/me/links").token(&user.token).json(link.to_string())).await
}

fn follow(path: &str) -> TestRequest {
    let browser = ask(&format!("GET {path}")).header(format!("User-Agent: {BROWSER}"));
    browser.header("Referer: https://www.example.com/page")
}

#[tokio::test]
async fn links_redirect_and_count_their_visits() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let made =
        shorten(&rig, &ann, json!({ "url": "https://example.org/a", "code": "spring" })).await;
    assert_eq!((made.status, made.field("path")), (201, "/l/spring".to_owned()));
    for _ in 0..3 {
        let found = rig.send(follow("/l/spring")).await;
        assert_eq!(found.status, 302, "{found:?}");
        assert_eq!(found.header("location"), Some("https://example.org/a"));
    }
    assert_eq!(
        rig.send(ask("HEAD /l/spring").header(format!("User-Agent: {BROWSER}"))).await.status,
        302
    );
    assert_eq!(rig.send(ask("GET /l/spring").header("User-Agent: Examplebot")).await.status, 302);

    let statistics = ask("GET /v2/me/links/spring/visits").token(&ann.token);
    let counted = until("the visits are counted", async || {
        let counted = rig.send(statistics.clone()).await.json();
        matching(counted, |it| it["visits"] == 3 && it["bots"] == 1)
    })
    .await;
    assert_eq!(counted["referrers"], json!([{ "host": "example.com", "visits": 3 }]));
    assert_eq!(counted["days"][0]["computers"], 3);
}

#[tokio::test]
async fn a_changed_link_leads_elsewhere_within_a_second() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    shorten(&rig, &ann, json!({ "url": "https://example.org/a", "code": "a", "status": 301 }))
        .await;
    assert_eq!(rig.send(follow("/l/a")).await.status, 301);
    let change = json!({ "url": "https://example.org/새", "status": 307 }).to_string();
    let changed = rig.send(ask("PUT /v2/me/links/a").token(&ann.token).json(change)).await;
    assert_eq!(changed.status, 200, "{changed:?}");
    sleep(CHANGED_MAX).await;
    let found = rig.send(follow("/l/a")).await;
    assert_eq!(
        (found.status, found.header("location")),
        (307, Some("https://example.org/%EC%83%88"))
    );
    assert_eq!(rig.send(ask("DELETE /v2/me/links/a").token(&ann.token)).await.status, 204);
    sleep(CHANGED_MAX).await;
    assert_eq!(rig.send(follow("/l/a")).await.code(), "link_unknown");
    let again = shorten(&rig, &ann, json!({ "url": "https://example.org", "code": "a" })).await;
    assert_eq!(again.code(), "link_code_taken");
}

#[tokio::test]
async fn many_links_are_made_listed_and_found_again() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let links: Vec<_> =
        (0..9).map(|it| json!({ "url": format!("https://example.org/{it}") })).collect();
    let mut wanted = links.clone();
    wanted.push(json!({ "url": "ftp://example.org" }));
    let batch = json!({ "links": wanted }).to_string();
    let made = rig.send(ask("POST /v2/me/links/batch").token(&ann.token).json(batch)).await.json();
    assert_eq!(made["links"][9], json!({ "link": null, "problem": "link_url_scheme" }));
    let codes: BTreeSet<_> =
        (0..9).map(|it| made["links"][it]["link"]["code"].to_string()).collect();
    assert_eq!(codes.len(), 9, "{made}");

    let again = json!({ "url": "https://example.org/4", "reuse": true });
    let found = shorten(&rig, &ann, again).await.json();
    assert_eq!(found["code"], made["links"][4]["link"]["code"]);

    let (mut listed, mut cursor) = (0, String::new());
    loop {
        let path = format!("GET /v2/me/links?limit=4{cursor}");
        let page = rig.send(ask(&path).token(&ann.token)).await.json();
        listed += page["items"].as_array().expect("a list").len();
        let Some(next) = page["next"].as_str() else { break };
        cursor = format!("&cursor={next}");
    }
    assert_eq!(listed, 9);
}

#[tokio::test]
async fn any_route_takes_many_lines() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let lines: Vec<_> = (0..100).map(|it| format!("{{\"body\": \"post {it}\"}}")).collect();
    let lines = lines.join("\n");
    let lines = format!("{lines}\n\n{{\"body\": \" \"}}\n{{\"body\": ");
    let bulk = || {
        let request = ask("POST /v2/posts").token(&ann.token).key("bulk");
        request.header("Content-Type: application/x-ndjson").bytes(&lines)
    };
    let answers = |text: &str| -> Vec<Value> {
        let lines = text.lines().filter(|it| it.starts_with('{'));
        lines.map(|it| serde_json::from_str(it).expect("each line is JSON")).collect()
    };
    let first = answers(rig.send(bulk()).await.text());
    let numbers = first.iter().map(|it| it["line"].as_u64());
    assert!(numbers.eq((1..=102).map(Some)), "{first:?}");
    assert!(first[..100].iter().all(|it| it["reply"]["post"].is_string()), "{first:?}");
    assert_eq!(first[100]["problem"]["code"], "post_body_blank");
    assert_eq!(first[101]["problem"]["code"], "malformed_json");
    assert_eq!(answers(rig.send(bulk()).await.text()), first, "a repeat publishes nothing");
    let counts = format!("GET /v2/users/{}/counts", ann.id);
    assert_eq!(rig.send(ask(&counts).token(&ann.token)).await.json()["posts"], 100);
}

#[tokio::test]
async fn a_client_may_read_the_replies_after_it_has_sent_all_lines() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    // Each refusal repeats the name of the field, so both directions carry more than sockets buffer.
    let lines = format!("{{\"{}\": 1}}\n", "x".repeat(60_000)).repeat(300);
    let request = ask("POST /v2/posts").token(&ann.token);
    let answer = rig.send(request.header("Content-Type: application/x-ndjson").bytes(&lines)).await;
    assert_eq!(answer.text().matches("\"problem\"").count(), 300);
    assert!(answer.text().len() > 16_000_000, "{} bytes fit into a socket", answer.text().len());
}

#[tokio::test]
async fn limited_links_end_after_their_visits() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let once = json!({ "url": "https://example.org", "code": "once", "visits_max": 1 });
    assert_eq!(shorten(&rig, &ann, once).await.status, 201);
    assert_eq!(rig.send(follow("/l/once")).await.status, 302);
    let over = rig.send(follow("/l/once")).await;
    assert_eq!((over.status, over.code()), (410, "link_expired".to_owned()));
    assert_eq!(over.json()["effect"], "none");
    let kept = json!({ "url": "https://example.org", "status": 301, "visits_max": 1 });
    assert_eq!(shorten(&rig, &ann, kept).await.code(), "link_status_uncounted");
}

#[tokio::test]
async fn a_link_is_drawn_whole_or_in_ranges() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    shorten(&rig, &ann, json!({ "url": "https://example.org", "code": "a" })).await;
    let whole = rig.send(ask("GET /v2/links/a/qr")).await;
    assert_eq!((whole.status, whole.header("content-type")), (200, Some("image/svg+xml")));
    let part = rig.send(ask("GET /v2/links/a/qr").header("Range: bytes=0-3")).await;
    assert_eq!((part.status, part.text()), (206, "<svg"));
    let tag = whole.header("etag").expect("it has one");
    assert_eq!(
        rig.send(ask("GET /v2/links/a/qr").header(format!("If-None-Match: {tag}"))).await.status,
        304
    );
}

#[tokio::test]
async fn ids_are_made_once_and_say_when() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    for format in ["snowflake", "ulid", "uuid"] {
        let wanted = json!({ "format": format, "count": 500 }).to_string();
        let request = || ask("POST /v2/ids").token(&ann.token).json(wanted.clone());
        let mut ids = Vec::new();
        for _ in 0..2 {
            let made = rig.send(request()).await.json();
            ids.extend(
                made["ids"]
                    .as_array()
                    .expect("a list")
                    .iter()
                    .map(|it| it.as_str().expect("a text").to_owned()),
            );
        }
        assert!(ids.is_sorted_by(|one, other| one < other), "{format}: each later one is larger");
        assert_eq!(ids.len(), 1_000);
        let said = rig.send(ask(&format!("GET /v2/ids/{}", ids[7])).token(&ann.token)).await.json();
        assert_eq!(said["format"], format, "{said}");
    }
    let wrong = ask("POST /v2/ids").token(&ann.token).json("{\"count\": 1001}");
    assert_eq!(rig.send(wrong).await.code(), "id_count");
}

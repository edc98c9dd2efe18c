//! Canonical addresses, good and bad.

use serde_json::json;
use testkit::MockSite;

use super::operator::{crawler, done, found, links, outcomes, start, until};

fn naming(canonical: &str, text: &str) -> String {
    format!("<link rel=canonical href='{canonical}'>{text}")
}

#[tokio::test]
async fn a_bad_canonical_address_hides_no_page() {
    let site = MockSite::start(40, |mut visit| {
        let path = visit.path.clone();
        let mut names = |to| visit.html(&naming(to, &format!("heron {path}")));
        match &*path {
            "/a" => names("/b"),
            "/b" => names("/a"),
            "/c" => names("/back"),
            "/d" | "/e" => names("/gone"),
            "/f" => names("/private"),
            "/g" => names("/hidden"),
            "/" => visit.html(&links("/a /b /c /d /e /f /g")),
            "/back" => visit.respond(301, "Location: /c\r\n", ""),
            "/hidden" => visit.html("<meta name=robots content=noindex>heron"),
            "/robots.txt" => visit.respond(200, "", "User-agent: *\nDisallow: /private"),
            _ => visit.respond(404, "", ""),
        }
    });
    let rig = crawler().await;
    let crawl = start(&rig, json!({ "seeds": [site.url], "is_searchable": true })).await;
    assert_eq!(done(&rig, &crawl).await["counts"]["duplicates"], 0);
    let mut urls = found(&rig, "heron", 7).await;
    urls.sort();
    assert_eq!(urls, ["a", "b", "c", "d", "e", "f", "g"].map(|it| format!("{}/{it}", site.url)));
}

#[tokio::test]
async fn a_canonical_page_replaces_the_aliases_that_came_before_and_after_it() {
    let page = format!("{}{}", naming("/page", "egret"), links("/late"));
    let site = MockSite::start(41, move |mut visit| match &*visit.path {
        "/early" | "/page" | "/late" => visit.html(&page),
        _ => visit.respond(404, "", ""),
    });
    let canonical = format!("{}/page", site.url);
    let mirrored = naming(&canonical, "a mirrored egret");
    let mirror = MockSite::start(42, move |mut visit| visit.html(&mirrored));
    let (rig, seeds) = (crawler().await, [format!("{}/early", site.url), mirror.url.clone()]);
    let crawl = start(&rig, json!({ "seeds": seeds, "is_searchable": true })).await;
    let counted = until(&rig, &crawl, |it| it["counts"]["duplicates"] == 3).await;
    assert_eq!(counted["counts"]["stored"], 1);
    let expected = json!({ "early": "duplicate", "late": "duplicate", "page": "stored" });
    assert_eq!(json!(outcomes(&rig, &crawl, 41).await), expected);
    assert_eq!(outcomes(&rig, &crawl, 42).await[""], "duplicate");
    assert_eq!(found(&rig, "egret", 1).await, [canonical]);
}

#[tokio::test]
async fn an_alias_returns_when_its_canonical_page_has_gone() {
    let site = MockSite::start(43, |mut visit| match &*visit.path {
        "/page" if visit.earlier == 0 => visit.html(&naming("/page", "stork")),
        "/alias" if visit.head.contains("if-none-match") => visit.respond(304, "", ""),
        "/alias" => visit.respond(
            200,
            "Content-Type: text/html\r\nETag: \"1\"\r\n",
            naming("/page", "stork"),
        ),
        _ => visit.respond(404, "", ""),
    });
    let (rig, seeds) = (crawler().await, ["page", "alias"].map(|it| format!("{}/{it}", site.url)));
    let crawl =
        start(&rig, json!({ "seeds": seeds, "revisit_seconds": 1, "is_searchable": true })).await;
    until(&rig, &crawl, |it| it["counts"]["revisits"].as_u64() >= Some(4)).await;
    assert_eq!(outcomes(&rig, &crawl, 43).await["alias"], "stored");
    assert_eq!(found(&rig, "stork", 1).await, seeds[1..]);
}

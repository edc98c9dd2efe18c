//! The content that a crawl stores of a page, and its reasons for skipping pages.

use rig::ask;
use serde_json::json;
use testkit::MockSite;

use super::failures::{has, with_bucket};
use super::operator::{crawler, done, found, links, listed, operate, outcomes, start, until};

#[tokio::test]
async fn products_that_differ_in_a_number_are_kept_and_the_rest_is_explained() {
    let site = MockSite::start(60, |mut visit| match &*visit.path.clone() {
        "/" => {
            let items: Vec<_> = (0..70).map(|it| format!("/item/{it}")).collect();
            visit.html(&links(&format!("{} /offer/7 /hidden /zip /cart", items.join(" "))));
        }
        "/hidden" => visit.html("<meta name=robots content=noindex><a href=/deep>secret</a>"),
        "/zip" => visit.respond(200, "Content-Type: application/zip\r\n", "PK"),
        path => {
            let size = path.rsplit('/').next().unwrap();
            visit.html(&format!("<nav>{path}</nav>A steel screw of {size} mm with a flat head"));
        }
    });
    let rig = crawler().await;
    let crawl =
        start(&rig, json!({ "seeds": [site.url], "depth_max": 1, "exclude": ["cart"] })).await;
    let ended = done(&rig, &crawl).await;
    assert_eq!(["stored", "duplicates", "skipped"].map(|it| &ended["counts"][it]), [73, 1, 0]);
    let reasons = listed(&rig, &crawl, 60, "reason").await;
    for (path, part) in [
        ("", "excluded: 1"),
        ("offer/7", "/item/7."),
        ("hidden", "noindex"),
        ("hidden", "beyond depth_max: 1"),
        ("zip", "application/zip"),
    ] {
        assert!(has(&reasons[path], part), "{path}: {}", reasons[path]);
    }
    assert!(reasons["item/7"].is_null());

    let crawl = start(&rig, json!({ "seeds": [site.url], "host_pages_max": 2 })).await;
    assert!(has(&done(&rig, &crawl).await["reason"], "/item/1 are beyond host_pages_max"));
}

#[tokio::test]
async fn a_crawl_names_links_that_are_too_deep_or_shaped_like_a_trap() {
    let site = MockSite::start(69, |mut visit| match &*visit.path.clone() {
        "/" => visit.html(&links("/leaf")),
        "/loop" => visit.html(&links(&"/a".repeat(40))),
        _ => visit.html(&links("/ /cart")),
    });
    let rig = crawler().await;
    let reason = async |path: &str, depth: u32| {
        let seed = format!("{}{path}", site.url);
        let settings = json!({ "seeds": [seed], "depth_max": depth, "exclude": ["cart"] });
        let crawl = start(&rig, settings).await;
        done(&rig, &crawl).await["reason"].clone()
    };
    assert!(has(&reason("/", 0).await, "/leaf are beyond depth_max"));
    assert!(has(&reason("/loop", 1).await, "/a/a are shaped like a trap"));
    assert!(reason("/", 1).await.is_null(), "the leaf links to known and excluded pages only");
}

#[tokio::test]
async fn a_long_page_is_one_document_and_outlasts_a_failed_revisit() {
    // The first part ends within `boundary`.
    let filler = "nightingales ".repeat(3_692);
    let site = MockSite::start(61, move |mut visit| match (&*visit.path, visit.earlier) {
        ("/stays", 1..) => visit.respond(500, "", ""),
        ("/shrinks", 1..) => visit.html("brief"),
        ("/stays", _) => visit.html(&format!("{filler}boundary {filler}finale")),
        ("/shrinks", _) => visit.html(&format!("{filler}former finale")),
        _ => visit.respond(404, "", ""),
    });
    let (rig, seeds) =
        (crawler().await, ["stays", "shrinks"].map(|it| format!("{}/{it}", site.url)));
    let crawl =
        start(&rig, json!({ "seeds": seeds, "revisit_seconds": 1, "is_searchable": true })).await;
    until(&rig, &crawl, |it| it["counts"]["revisits"].as_u64() >= Some(2)).await;
    assert_eq!(found(&rig, "brief&matching=all", 1).await, seeds[1..]);
    for query in ["finale", "boundary+finale"] {
        assert_eq!(found(&rig, &format!("{query}&matching=all"), 1).await, seeds[..1]);
    }
    let answer = rig.send(ask("GET /v2/search?kind=page&q=finale")).await.json();
    assert_eq!(answer["items"][0]["snippet"][1]["text"], "finale");
    assert!(has(&listed(&rig, &crawl, 61, "reason").await["stays"], "status 500"));
}

#[tokio::test]
async fn requisites_come_from_any_permitted_host_and_are_no_pages() {
    let cdn = MockSite::start(63, |mut visit| match &*visit.path {
        "/a.css" => visit.respond(200, "Content-Type: text/css\r\n", "p{src:url(font)}"),
        "/font" => visit.respond(200, "Content-Type: font/woff2\r\n", "wOF2"),
        _ => visit.html("<a href=/more>plover elsewhere</a>"),
    });
    let private = MockSite::start(203, |mut visit| visit.html("inside"));
    let page = format!(
        "plover<link rel=stylesheet href={}/a.css><img src=/b><img src={}/c>",
        cdn.url, private.url
    );
    let location = format!("Location: {}/b\r\n", cdn.url);
    let site = MockSite::start(62, move |mut visit| match &*visit.path {
        "/b" => visit.respond(302, &location, ""),
        _ => visit.html(&page),
    });
    let rig = crawler().await;
    let mut settings = json!({ "seeds": [site.url], "depth_max": 0, "is_searchable": true, "archives_requisites": true });
    assert_eq!(operate(&rig, "POST", "", settings.clone()).await.code(), "crawl_invalid");
    let owner = with_bucket(&rig).await;
    settings["archive"] = json!({ "owner": owner.id, "bucket": "web" });
    let crawl = start(&rig, settings).await;
    done(&rig, &crawl).await;
    let expected = json!({ "a.css": "stored", "b": "stored", "font": "stored" });
    assert_eq!(json!(outcomes(&rig, &crawl, 63).await), expected);
    assert!(has(&listed(&rig, &crawl, 63, "reason").await["b"], "only archived"));
    assert_eq!(found(&rig, "plover", 1).await, [format!("{}/", site.url)]);
    assert_eq!(private.requests(), []);
}

//! Sites that are endless, lie, or link to private addresses.

use std::io::Write;

use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::json;
use testkit::MockSite;

use super::failures::has;
use super::operator::{crawler, done, links, outcomes, start, until};

const CALENDAR: &str = "There are no events in this month. Choose another month, or subscribe to our letter, which tells \
    of concerts, readings and markets in the town and in all villages around it, every second week and free of charge.";

#[tokio::test]
async fn traps_circles_and_endless_bodies_end() {
    let inside = MockSite::start(200, |mut visit| visit.html("inside"));
    let (to, mut bomb) = (inside.url.clone(), GzEncoder::new(Vec::new(), Compression::fast()));
    bomb.write_all(&vec![0; 20 << 20]).unwrap();
    let bomb = bomb.finish().unwrap();
    let site = MockSite::start(10, move |mut visit| match &*visit.path.clone() {
        "/" => visit.html(&links("/month/1 /circle /endless /bomb /short /inside /nested /again/")),
        "/robots.txt" | "/endless" => {
            visit.respond(200, "Content-Type: image/png\r\nContent-Length: 10000000000\r\n", "");
            (0..10_000)
                .try_for_each(|_| visit.stream.write_all(&vec![b'#'; 1_000_000]))
                .unwrap_err();
        }
        "/circle" => visit.respond(302, "Location: /round\r\n", ""),
        "/round" => visit.respond(302, "Location: /circle\r\n", ""),
        "/bomb" => {
            visit.respond(200, "Content-Type: image/png\r\nContent-Encoding: gzip\r\n", &bomb);
        }
        "/short" => visit.respond(200, "Content-Length: 100\r\n", "less"),
        "/inside" => visit.respond(302, &format!("Location: {to}/\r\n"), ""),
        "/nested" => visit.html(&"<div>".repeat(4_000)),
        path => match path.strip_prefix("/month/").and_then(|it| it.parse::<u32>().ok()) {
            Some(month) => visit
                .html(&format!("{}<p>Month {month}. {CALENDAR}", links(&(month + 1).to_string()))),
            None => visit.html(&format!("{}{path}", links("again/"))),
        },
    });
    let rig = crawler().await;
    let crawl =
        start(&rig, json!({ "seeds": [site.url], "scope": "any", "depth_max": 100_000 })).await;
    done(&rig, &crawl).await;
    let all = outcomes(&rig, &crawl, 10).await;
    assert!(all.len() < 50, "{all:?}");
    for (path, expected) in [
        ("month/2", "stored"),
        ("month/28", "trap"),
        ("round", "redirect"),
        ("endless", "stored"),
        ("bomb", "stored"),
    ] {
        assert_eq!(all[path], expected, "{path}");
    }
    assert!(all["short"]["failed"].is_string() && inside.requests().is_empty());
    let refused = |it: &serde_json::Value| {
        it["items"][1]["error"].as_str().is_some_and(|it| it.contains("private"))
    };
    until(&rig, &format!("{crawl}/hosts"), refused).await;
}

#[tokio::test]
async fn nothing_is_fetched_while_robots_txt_fails() {
    let site = MockSite::start(11, |mut visit| {
        visit.respond([503, 500, 404][visit.earlier.min(2)], "", "");
    });
    let rig = crawler().await;
    let crawl = start(&rig, json!({ "seeds": [site.url] })).await;
    until(&rig, &crawl, |it| it["counts"]["failed"] == 1).await;
    let paths: Vec<_> = site.requests().into_iter().map(|it| it.1).collect();
    assert_eq!(paths[..4], ["/robots.txt", "/robots.txt", "/robots.txt", "/"]);
}

/// Each month has its own title and grid, and links to the months and years around it.
#[tokio::test]
async fn a_calendar_ends_and_the_crawl_says_so() {
    let site = MockSite::start(12, |mut visit| {
        let Some(at) = visit.path.strip_prefix("/?month=").and_then(|it| it.parse::<usize>().ok())
        else {
            return visit.respond(404, "", "");
        };
        let name =
            "Jan Feb Mär Apr Mai Jun Jul Aug Sep Okt Nov Dez".split(' ').nth(at % 12).unwrap();
        let days = (1..=28 + at % 4).map(|it| format!("<td>{it}")).collect::<Vec<_>>().concat();
        let around =
            links(&[at - 12, at - 1, at + 1, at + 12].map(|it| format!("?month={it}")).join(" "));
        visit.html(&format!("<title>{name} {}</title>Mo Di Mi Do Fr Sa So{days}{around}", at / 12));
    });
    let (rig, seeds) = (crawler().await, [format!("{}/?month=24324", site.url)]);
    let ended = done(&rig, &start(&rig, json!({ "seeds": seeds })).await).await;
    assert!(site.requests().len() < 100 && has(&ended["reason"], "taken for a trap"), "{ended}");

    let crawl =
        start(&rig, json!({ "seeds": seeds, "follows_traps": true, "pages_max": 110 })).await;
    let ended = done(&rig, &crawl).await;
    assert!(
        ended["counts"]["stored"] == 110 && has(&ended["reason"], "beyond pages_max"),
        "{ended}"
    );
}

//! Politeness, scope, budgets, revisits and steering.

use std::time::Duration;

use rig::ask;
use serde_json::{Value, json};
use testkit::{MockSite, MockSiteRequest};

use super::operator::{crawler, done, found, links, operate, outcomes, start, until};

/// Page `n` links to the next two.
fn endless(mut visit: MockSiteRequest) {
    match visit.path[1..].parse::<u32>() {
        Ok(number) => visit.html(&links(&format!("/{} /{}", number + 1, number + 2))),
        Err(_) => visit.respond(404, "", ""),
    }
}

#[tokio::test]
async fn a_site_is_read_as_it_asks() {
    let site = MockSite::start(1, |mut visit| match &*visit.path.clone() {
        "/robots.txt" => {
            let host = visit.stream.local_addr().unwrap();
            visit.respond(200, "", format!("User-agent: *\nDisallow: /private\nCrawl-delay: 0.05\nSitemap: http://{host}/map"));
        }
        "/map" => visit.respond(
            200,
            "",
            format!("http://{}/listed\n", visit.stream.local_addr().unwrap()),
        ),
        "/" => {
            let all = "/private /a /a#b /a?PHPSESSID=0123456789abcdef /copy /alias /hidden /korean /busy /moved /gone http://127.0.61.2/";
            visit.html(&format!("{}<a rel=nofollow href=/unfollowed></a>", links(all)));
        }
        "/a" | "/copy" => {
            visit.html("<title>Magpie</title><meta name=og:title content=Pica>a bird");
        }
        "/alias" => visit.html("<link rel=canonical href=/a>the magpie"),
        "/hidden" => visit.html("<meta name=robots content=noindex>a secret magpie"),
        "/korean" => {
            visit.respond(200, "Content-Type: text/html; charset=euc-kr\r\n", b"\xb1\xee\xc4\xa1");
        }
        "/busy" if visit.earlier == 0 => visit.respond(429, "Retry-After: 2\r\n", ""),
        "/moved" => visit.respond(301, "Location: /busy\r\n", ""),
        "/gone" => visit.respond(404, "", ""),
        path => visit.html(path),
    });
    let rig = crawler().await;
    let crawl = start(&rig, json!({ "seeds": [site.url], "is_searchable": true })).await;
    let ended = done(&rig, &crawl).await;
    let counted = [&ended["hosts"], &ended["counts"]["redirects"], &ended["counts"]["sitemaps"]];
    assert_eq!(counted, [1, 1, 1], "{ended}");
    let expected = json!({ "": "stored", "a": "stored", "alias": "duplicate", "busy": "stored", "copy": "duplicate",
        "gone": { "failed": "status 404" }, "hidden": "stored", "korean": "stored", "listed": "stored", "map": "sitemap",
        "moved": "redirect", "private": "disallowed" });
    assert_eq!(json!(outcomes(&rig, &crawl, 1).await), expected);
    let requests = site.requests();
    let busy = requests.iter().position(|it| it.1 == "/busy").unwrap();
    assert!(requests[busy + 1].0 - requests[busy].0 >= Duration::from_secs(2));
    assert!(requests.len() == 13 && site.gap_min() >= Duration::from_millis(50), "{requests:?}");

    assert_eq!(found(&rig, "magpie", 1).await, [format!("{}/a", site.url)]);
    assert_eq!(found(&rig, "pica", 1).await, [format!("{}/a", site.url)]);
    assert_eq!(found(&rig, "%EA%B9%8C%EC%B9%98", 1).await, [format!("{}/korean", site.url)]);
    assert_eq!(operate(&rig, "DELETE", &crawl, Value::Null).await.status, 204);
    found(&rig, "magpie", 0).await;
    until(&rig, &format!("{crawl}/hosts/127.0.61.1/pages"), |it| it["items"] == json!([])).await;
}

#[tokio::test]
async fn budgets_are_exact_and_two_crawls_share_the_pause_of_a_host() {
    let (rig, sites) = (crawler().await, [3, 4].map(|it| MockSite::start(it, endless)));
    let seeds = sites.each_ref().map(|it| format!("{}/0", it.url));
    let mut crawls = Vec::new();
    for (limit, value, stored) in
        [("pages_max", 15, 15), ("depth_max", 2, 10), ("host_pages_max", 4, 8)]
    {
        crawls.push((
            start(&rig, json!({ "seeds": seeds, limit: value, "pause_ms": 30 })).await,
            stored,
        ));
    }
    for (crawl, stored) in crawls {
        assert_eq!(done(&rig, &crawl).await["counts"]["stored"], stored);
    }
    assert!(sites.iter().all(|it| it.gap_min() >= Duration::from_millis(30)));
}

#[tokio::test]
async fn a_crawl_says_that_it_has_left_out_a_host() {
    let other = MockSite::start(4, endless);
    let link = links(&format!("{}/0", other.url));
    let (rig, site) = (crawler().await, MockSite::start(3, move |mut visit| visit.html(&link)));
    let crawl = start(&rig, json!({ "seeds": [site.url], "scope": "any", "hosts_max": 1 })).await;
    let ended = done(&rig, &crawl).await;
    let reason = "1 of 2 hosts are incomplete. 127.0.61.4: the crawl has its hosts_max";
    assert_eq!((&ended["reason"], &ended["hosts"]), (&json!(reason), &json!(1)));
    assert_eq!(other.requests(), []);
}

#[tokio::test]
async fn a_crawl_pauses_resumes_and_ends() {
    let (rig, site) = (crawler().await, MockSite::start(5, endless));
    let crawl = start(
        &rig,
        json!({ "seeds": [format!("{}/0", site.url)], "depth_max": 100_000, "pause_ms": 10 }),
    )
    .await;
    let steer = async |state| {
        operate(&rig, "PUT", &format!("{crawl}/state"), json!({ "state": state })).await
    };
    for state in ["paused", "cancelled"] {
        let before = steer("running").await.json()["counts"]["stored"].as_u64();
        until(&rig, &crawl, |it| it["counts"]["stored"].as_u64() > before).await;
        let requests = (steer(state).await, site.requests().len()).1;
        // Meanwhile another crawl gets far at the same pace.
        let other = MockSite::start(6, endless);
        let marker =
            json!({ "seeds": [format!("{}/0", other.url)], "depth_max": 10, "pause_ms": 10 });
        done(&rig, &start(&rig, marker).await).await;
        assert!(other.requests().len() > 10);
        // The batch that is under way has two pages.
        assert!(site.requests().len() <= requests + 2);
    }
    assert_eq!(steer("running").await.code(), "crawl_cancelled");
    for wrong in [
        json!({ "seeds": [] }),
        json!({ "seeds": ["ftp://a"] }),
        json!({ "seeds": [site.url], "pages_max": 0 }),
    ] {
        assert_eq!(operate(&rig, "POST", "", wrong).await.code(), "crawl_invalid");
    }
}

#[tokio::test]
async fn pages_are_fetched_again_as_often_as_they_change() {
    let site = MockSite::start(6, |mut visit| match &*visit.path {
        "/" => visit.html(&format!(
            "{} news{}",
            links("/still"),
            ["a", "b"][visit.earlier.min(1)].repeat(visit.earlier + 1)
        )),
        "/still" if visit.head.contains("if-none-match: \"1\"") => visit.respond(304, "", ""),
        "/still" => visit.respond(
            200,
            "ETag: \"1\"\r\nContent-Type: text/plain\r\n",
            format!("still{}", visit.earlier),
        ),
        _ => visit.respond(404, "", ""),
    });
    let rig = crawler().await;
    let crawl =
        start(&rig, json!({ "seeds": [site.url], "revisit_seconds": 1, "is_searchable": true }))
            .await;
    until(&rig, &crawl, |it| it["counts"]["revisits"].as_u64() >= Some(8)).await;
    let count = |path| site.requests().iter().filter(|it| it.1 == path).count();
    assert!(count("/") > count("/still") && count("/still") > 1, "{:?}", site.requests());
    found(&rig, "%22still0%22&matching=all", 1).await;
    found(&rig, "newsa&matching=all", 0).await;
}

/// A batch has 16 revisits. The other four are overdue at its end, and its wake-up for them finds them fetched.
#[tokio::test]
async fn revisits_go_on_after_a_wake_up_that_finds_none_due() {
    let (rig, site) =
        (crawler().await, MockSite::start(7, |mut visit| visit.html(&visit.path.clone())));
    let seeds: Vec<_> = (0..20).map(|it| format!("{}/{it}", site.url)).collect();
    let crawl = start(&rig, json!({ "seeds": seeds, "revisit_seconds": 2 })).await;
    until(&rig, &crawl, |it| it["counts"]["revisits"].as_u64() >= Some(40)).await;
}

#[tokio::test]
async fn a_page_is_published_once_and_its_duplicate_not_at_all() {
    let site = MockSite::start(8, |mut visit| {
        visit.html(&format!("<title>Wren</title>{}", links("/copy")));
    });
    let rig = crawler().await;
    let crawl = start(&rig, json!({ "seeds": [site.url], "revisit_seconds": 1 })).await;
    until(&rig, &crawl, |it| it["counts"]["revisits"].as_u64() >= Some(2)).await;
    let mut pages = Vec::new();
    for shard in 0..4 {
        let request = ask(&format!("GET /v2/operator/shards/{shard}/events")).token(&rig.operator);
        let log = rig.send(request).await.json();
        for event in
            log["items"].as_array().unwrap().iter().filter(|it| it["name"] == "crawls.fetched")
        {
            let body: Value = serde_json::from_str(event["body"].as_str().unwrap()).unwrap();
            pages.push(json!([body["crawl"], body["url"], body["title"]]));
        }
    }
    assert_eq!(pages, [json!([&crawl[1..], format!("{}/", site.url), "Wren"])]);
}

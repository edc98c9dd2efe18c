//! Crawls that fail or pause, and their reasons.

use std::io::Read;

use rig::{Rig, User, ask};
use serde_json::{Value, json};
use testkit::{MockSite, curl_signed};

use super::operator::{crawler, done, links, operate, start, until};

pub(super) fn has(text: &Value, part: &str) -> bool {
    text.as_str().is_some_and(|it| it.contains(part))
}

#[tokio::test]
async fn a_crawl_without_a_page_fails_and_says_why() {
    let (outside, private) =
        (MockSite::start(51, |mut it| it.html("a")), MockSite::start(202, |mut it| it.html("b")));
    let location = format!("Location: {}/\r\n", outside.url);
    let site = MockSite::start(50, move |mut visit| match &*visit.path {
        "/robots.txt" => visit.respond(200, "", "User-agent: *\nDisallow: /closed"),
        "/away" => visit.respond(301, &location, ""),
        "/detour" => visit.respond(301, "Location: /away\r\n", ""),
        "/circle" => visit.respond(302, "Location: /circle\r\n", ""),
        "/good" => visit.html(&links("/gone")),
        _ => visit.respond(404, "", ""),
    });
    let (rig, at) = (crawler().await, |path: &str| format!("{}/{path}", site.url));
    let away = format!("it redirects out of scope, to {}/", outside.url);
    for (seed, reason) in [
        (private.url.clone(), "127.0.61.202: robots.txt: the host has a private"),
        (at("gone"), "/gone: status 404"),
        (at("closed"), "/closed: robots.txt forbids it"),
        (at("away"), &away),
        (at("detour"), &away),
        (at("circle"), "No address has led to a page."),
    ] {
        let crawl = start(&rig, json!({ "seeds": [seed] })).await;
        let ended = until(&rig, &crawl, |it| it["state"] != "running").await;
        assert!(ended["state"] == "failed" && has(&ended["reason"], reason), "{ended}");
    }
    assert!(outside.requests().is_empty() && private.requests().is_empty());

    let crawl = start(&rig, json!({ "seeds": [at("away"), at("good")] })).await;
    assert!(has(&done(&rig, &crawl).await["reason"], &away));
    let crawl = start(&rig, json!({ "seeds": [at("good")] })).await;
    assert_eq!(done(&rig, &crawl).await["reason"], Value::Null);
}

#[tokio::test]
async fn hosts_that_never_answer_time_out_and_hold_up_no_other() {
    // Each keeps its connection until the node closes it.
    let silent = MockSite::start(52, |mut visit| drop(visit.stream.read_to_end(&mut Vec::new())));
    let stalled = MockSite::start(53, |mut visit| {
        visit.respond(200, "Content-Length: 100\r\n", "User-");
        drop(visit.stream.read_to_end(&mut Vec::new()));
    });
    let (rig, good) = (crawler().await, MockSite::start(54, |mut visit| visit.html("good")));
    let crawl = start(&rig, json!({ "seeds": [silent.url, stalled.url, good.url] })).await;
    until(&rig, &crawl, |it| it["counts"]["stored"] == 1).await;
    assert!(silent.requests().len() <= 1, "its first request is still open");
    let are_late =
        |it: &Value| (0..2).all(|at| has(&it["items"][at]["error"], "no response in time"));
    until(&rig, &format!("{crawl}/hosts"), are_late).await;
}

pub(super) async fn with_bucket(rig: &Rig) -> User {
    let ann = rig.register("ann").await;
    let key =
        rig.send(ask("POST /v2/me/access-keys").token(&ann.token).json(r#"{"label": "a"}"#)).await;
    let (id, secret) = (key.field("access_key_id"), key.field("secret_access_key"));
    curl_signed("s3", [&id, &secret], &["-X", "PUT", &format!("{}/web", rig.url())]).await;
    ann
}

/// A crawl that runs for as long as the test, with its settings.
async fn archiving(rig: &Rig, owner: &User, host: u8) -> (String, Value) {
    let site = MockSite::start(host, |mut visit| {
        let next = visit.path[1..].parse::<u32>().map_or(0, |it| it + 1);
        visit.html(&links(&format!("/{next}")));
    });
    let archive = json!({ "owner": owner.id, "bucket": "web" });
    let settings =
        json!({ "seeds": [site.url], "depth_max": 100_000, "pause_ms": 50, "archive": archive });
    let crawl = start(rig, settings.clone()).await;
    until(rig, &crawl, |it| it["counts"]["stored"].as_u64() > Some(0)).await;
    (crawl, settings)
}

#[tokio::test]
async fn a_crawl_pauses_while_the_owner_of_its_archive_is_suspended() {
    let rig = crawler().await;
    let ann = with_bucket(&rig).await;
    let (crawl, settings) = archiving(&rig, &ann, 55).await;
    let moderate = async |action| {
        let action = json!({ "action": action, "subject": { "account": ann.id } }).to_string();
        let done =
            rig.send(ask("POST /v2/moderation/actions").token(&rig.operator).json(action)).await;
        assert!(done.status < 300, "{done:?}");
    };
    moderate("suspend").await;
    let paused = until(&rig, &crawl, |it| it["state"] == "paused").await;
    assert!(has(&paused["reason"], "owner of the archive is suspended"), "{paused}");
    assert_eq!(operate(&rig, "POST", "", settings).await.code(), "crawl_invalid");

    moderate("unsuspend").await;
    operate(&rig, "PUT", &format!("{crawl}/state"), json!({ "state": "running" })).await;
    until(&rig, &crawl, |it| it["counts"]["stored"].as_u64() > paused["counts"]["stored"].as_u64())
        .await;
}

#[tokio::test]
async fn a_crawl_pauses_when_the_owner_of_its_archive_is_deleted() {
    let rig = crawler().await;
    let ann = with_bucket(&rig).await;
    let (crawl, _) = archiving(&rig, &ann, 56).await;
    let deletion =
        ask("POST /v2/me/deletion").token(&ann.token).json(r#"{"password": "correct horse"}"#);
    assert_eq!(rig.send(deletion).await.status, 204);
    let paused = until(&rig, &crawl, |it| it["state"] == "paused").await;
    assert!(has(&paused["reason"], "owner of the archive is deleted"), "{paused}");
}

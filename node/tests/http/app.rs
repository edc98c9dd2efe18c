//! The web app as a node serves it, and the session cookie of browsers.
//!
//! Covers: `web-app`.

use rig::{Rig, ask, quick, rig};
use serde_json::json;
use testkit::browse;

#[tokio::test]
async fn browsers_get_the_app_at_every_address_without_a_route() {
    let rig = rig().await;
    for path in ["/", "/console", "/docs", "/u/somebody"] {
        let page = rig.send(ask(&format!("GET {path}")).header("Accept: text/html")).await;
        let expected = (200, Some("text/html; charset=utf-8"));
        assert_eq!((page.status, page.header("content-type")), expected, "{path}");
        let policy = page.header("content-security-policy").expect("pages have a policy");
        assert!(policy.starts_with("default-src 'self';"), "{policy}");
        assert!(!policy.contains("unsafe"), "{policy}");
    }
    for path in ["/v2/nothing", "/assets/nothing.js"] {
        let answer = rig.send(ask(&format!("GET {path}")).header("Accept: text/html")).await;
        assert_eq!((answer.status, &answer.json()["code"]), (404, &"not_found".into()), "{path}");
    }
    let index = rig.send(ask("GET /")).await;
    assert!(index.text().contains("/docs "), "programs get a list of addresses: {index:?}");
}

#[tokio::test]
async fn the_shell_has_the_name_of_the_site_and_works_offline() {
    let rig = Rig::start(&quick().with("site", "name", "Tea & birds")).await;
    for path in ["/", "/login", "/u/nobody"] {
        let page = rig.send(ask(&format!("GET {path}")).header("Accept: text/html")).await;
        assert!(page.text().contains("<title>Tea &amp; birds</title>"), "{page:?}");
    }
    let Some(told) = browse("shell.mjs", &[&rig.url()]).await else { return };
    assert_eq!(told, json!({ "heading": "Welcome to Tea & birds", "errors": [] }));
    assert_eq!(rig.send(ask("GET /app.webmanifest")).await.field("name"), "Tea & birds");
}

#[tokio::test]
async fn a_session_cookie_counts_for_pages_of_the_same_site() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    let kept = rig.send(ask("PUT /session").token(&alice.token)).await;
    let cookie = kept.header("set-cookie").expect("it is set").to_owned();
    assert!(cookie.contains("; HttpOnly; SameSite=Strict;"), "{cookie}");
    let (pair, _) = cookie.split_once(';').expect("it has attributes");
    for (site, status) in [("same-origin", 200), ("cross-site", 401)] {
        let me = ask("GET /v2/me").header(format!("Cookie: {pair}"));
        let answer = rig.send(me.header(format!("Sec-Fetch-Site: {site}"))).await;
        assert_eq!(answer.status, status, "{site}: {answer:?}");
    }
    let forgotten = rig.send(ask("DELETE /session")).await;
    let cookie = forgotten.header("set-cookie").expect("it is set");
    assert!(cookie.starts_with("roost_session=;") && cookie.contains("Max-Age=0"), "{cookie}");
}

#[tokio::test]
async fn notifications_are_the_same_in_every_tab() {
    let rig = rig().await;
    let Some(told) = browse("notifications.mjs", &[&rig.url()]).await else { return };
    let expected = json!({
        "followed": "Unread: ben follows you",
        "opened": "/u/ben",
        "pushed": "ben has published a post",
        "isPushed": false,
        "device": "Chrome, Linux",
        "devicesLeft": 0,
        "errors": [],
    });
    assert_eq!(told, expected);
}

#[tokio::test]
async fn people_meet_ask_and_part_in_a_browser() {
    let rig = rig().await;
    let Some(told) = browse("people.mjs", &[&rig.url()]).await else { return };
    let expected = json!({
        "refused": "A link has to be an address such as https://example.org.",
        "called": "굴뚝새 Wren",
        "link": "https://example.org/nest",
        "takenBack": "Not today.",
        "isMutedAfterRefusal": 0,
        "blocked": "wren has blocked you. Neither of you sees what the other posts.",
        "exported": { "handle": "wren", "kinds": ["list", "notification_settings", "profile"] },
        "errors": [],
    });
    assert_eq!(told, expected);
}

#[tokio::test]
async fn pictures_are_posted_and_looked_at_in_a_browser() {
    let rig = rig().await;
    let Some(told) = browse("pictures.mjs", &[&rig.url()]).await else { return };
    let expected = json!({
        "failed": "The site does not answer. Check your connection, or try again in a moment.",
        "canSendEarly": false,
        "refused": "This is neither a video nor a picture that can be shown. Use JPEG, PNG, HEIC, GIF or WebP.",
        "seen": [["The sky over the nest", true], ["Picture 2 of 3", true], ["Picture 3 of 3", true]],
        "described": "The sky over the nest",
        "next": "Picture 2 of 3",
        "isBack": true,
        "isTooWide": false,
        "files": ["me.jpg", "nest.jpg", "leaf.jpg", "sky.jpg"],
        "errors": [],
    });
    assert_eq!(told, expected);
}

#[tokio::test]
async fn a_new_account_sees_and_dismisses_recommendations() {
    let mut config = quick();
    config.settings.insert("posts.public_feed".to_owned(), 1);
    let rig = Rig::start(&config).await;
    let Some(told) = browse("recommend.mjs", &[&rig.url()]).await else { return };
    assert_eq!(
        told,
        json!({ "reason": "Posted recently", "left": 0, "dismissed": 1, "errors": [] })
    );
}

#[tokio::test]
async fn a_visitor_reads_a_thread_joins_and_manages_the_account() {
    let mut config = quick();
    config.settings.insert("posts.public_feed".to_owned(), 1);
    let rig = Rig::start(&config).await;
    let Some(told) = browse("visitor.mjs", &[&rig.url(), &rig.operator]).await else { return };
    let expected = json!({
        "unavailable": "This post is not available",
        "answer": "which river, @wren",
        "visibility": "followers",
        "isPostNearTop": true,
        "entries": 5,
        "refused": "This is not your password.",
        "errors": [],
    });
    assert_eq!(told, expected);
}

//! Export over HTTP: everything of one's own, page by page.
//!
//! Covers: `exports`.

use std::collections::BTreeMap;

use rig::{Rig, User, ask, rig};
use serde_json::{Value, json};

/// More pages than there can be here.
const PAGES_MAX: usize = 20;

async fn send(rig: &Rig, user: &User, line: &str, body: &Value) -> Value {
    let answer = rig.send(ask(line).token(&user.token).json(body.to_string())).await;
    assert!(matches!(answer.status, 201 | 204), "{line}: {answer:?}");
    answer.json()
}

/// All items by their kind, and the number of pages.
async fn export(rig: &Rig, user: &User) -> (BTreeMap<String, Vec<Value>>, usize) {
    let (mut found, mut path) = (BTreeMap::<_, Vec<_>>::new(), "/v2/me/export".to_owned());
    for pages in 1..=PAGES_MAX {
        let page = rig.send(ask(&format!("GET {path}")).token(&user.token)).await;
        assert_eq!(page.status, 200, "{path}: {page:?}");
        let page = page.json();
        for item in page["items"].as_array().expect("a list") {
            found
                .entry(item["kind"].as_str().expect("a text").to_owned())
                .or_default()
                .push(item.clone());
        }
        let Some(next) = page["next"].as_str() else { return (found, pages) };
        path = format!("/v2/me/export?cursor={next}");
    }
    panic!("it does not end: {path}");
}

#[tokio::test]
async fn an_export_has_everything_once() {
    let rig = rig().await;
    let (ann, ben) = (rig.register("ann").await, rig.register("ben").await);
    let (nothing, pages) = export(&rig, &ann).await;
    let kinds: Vec<_> = nothing.keys().map(String::as_str).collect();
    assert_eq!((kinds, pages), (vec!["notification_settings", "profile"], 1));

    let mut bodies = Vec::new();
    for number in 0..120 {
        let body = format!("글 {number} 👩‍💻");
        send(&rig, &ann, "POST /v2/posts", &json!({ "body": body })).await;
        bodies.push(json!(body));
    }
    let post = send(&rig, &ben, "POST /v2/posts", &json!({ "body": "Tea?" })).await["post"].clone();
    let of = json!({ "author": ben.id, "post": post });
    send(&rig, &ann, "POST /v2/posts", &json!({ "body": "Yes", "reply_to": of })).await;
    let reactions = format!("/v2/users/{}/posts/{}/reactions", ben.id, post.as_str().unwrap());
    for reaction in ["like", "bookmark"] {
        send(&rig, &ann, &format!("PUT {reactions}/{reaction}"), &json!({})).await;
    }
    send(&rig, &ann, &format!("PUT /v2/me/following/{}", ben.id), &json!({})).await;
    send(&rig, &ann, &format!("PUT /v2/me/mutes/{}", ben.id), &json!({})).await;
    let list = send(&rig, &ann, "POST /v2/me/lists", &json!({ "name": "차" })).await;
    let member = format!("PUT /v2/me/lists/{}/members/{}", list["list"].as_str().unwrap(), ben.id);
    send(&rig, &ann, &member, &json!({})).await;
    send(&rig, &ben, &format!("PUT /v2/me/following/{}", ann.id), &json!({})).await;
    let poll = json!({ "question": "Tea?", "choices": ["yes", "no"], "lasting_seconds": 600 });
    send(&rig, &ann, "POST /v2/polls", &poll).await;
    send(&rig, &ann, "POST /v2/me/links", &json!({ "url": "https://example.org" })).await;
    let report = json!({ "subject": { "account": ben.id }, "reason": "spam", "comment": "Ads" });
    send(&rig, &ann, "POST /v2/reports", &report).await;
    for path in ["photos", "photos/a", "photos/b", "void"] {
        let url = format!("{}/{path}", rig.url());
        testkit::curl_signed("s3", [&*ann.token; 2], &["-X", "PUT", &url]).await;
    }

    let (found, pages) = export(&rig, &ann).await;
    assert_eq!(pages, 3);
    let mut texts: Vec<_> = found["post"].iter().map(|it| it["body"].clone()).collect();
    texts.reverse();
    assert_eq!(texts, bodies);
    let counts: Vec<_> = found.iter().map(|(kind, items)| (&kind[..], items.len())).collect();
    let expected = [
        ("bucket", 2),
        ("comment", 1),
        ("follower", 1),
        ("following", 1),
        ("link", 1),
        ("list", 1),
        ("mute", 1),
        ("notification_settings", 1),
        ("object", 2),
        ("poll", 1),
        ("post", 120),
        ("profile", 1),
        ("reaction", 2),
        ("report", 1),
    ];
    assert_eq!(counts, expected);
    assert_eq!(found["list"][0]["members"], json!([ben.id]));
    assert_eq!(found["poll"][0]["results"]["question"], "Tea?", "{found:?}");

    let wrong = rig.send(ask("GET /v2/me/export?cursor=secrets").token(&ann.token)).await;
    assert_eq!(wrong.code(), "invalid_input");
    rig.stop().await;
}

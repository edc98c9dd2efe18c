//! Previews of links.

use std::io::Cursor;

use actors::crawls::api::fingerprint;
use actors::previews::api::{PreviewId, ReadPreviewPicture, WantPreview};
use image::{ImageFormat, RgbImage};
use rig::{Rig, TestResponse, ask, rig};
use serde_json::json;
use testkit::{MockSite, curl, folder, matching, until};

use super::operator::crawler;

async fn preview(rig: &Rig, token: &str, url: &str) -> TestResponse {
    let request = ask("POST /v2/previews").token(token).json(json!({ "url": url }).to_string());
    until(&format!("{url} is fetched"), async || {
        matching(rig.send(request.clone()).await, |it| it.field("state") != "fetching")
    })
    .await
}

#[tokio::test]
async fn a_link_is_fetched_once_and_its_picture_served_by_the_node() {
    let (inside, mut png) = (
        MockSite::start(201, |mut visit| visit.html("<title>Inside</title>")),
        Cursor::new(Vec::new()),
    );
    RgbImage::new(900, 300).write_to(&mut png, ImageFormat::Png).unwrap();
    let to = inside.url.clone();
    let site = MockSite::start(20, move |mut visit| {
        match &*visit.path {
        "/short" => visit.respond(301, "Location: /bird\r\n", ""),
        "/bird" => visit.html("<title>까치 &amp; co</title><meta name=description content='A <b>bird'><meta property=og:image content=/a.png>"),
        "/a.png" => visit.respond(200, "", png.get_ref()),
        _ => visit.respond(302, &format!("Location: {to}/\r\n"), ""),
    }
    });
    let (rig, url) = (crawler().await, format!("{}/short", site.url));
    let (ann, show) =
        (rig.register("ann").await.token, || ask(&format!("GET /v2/previews?url={url}")));
    assert_eq!(rig.send(show()).await.code(), "preview_unknown");
    let shown = preview(&rig, &ann, &url).await;
    assert_eq!((&*shown.field("title"), &*shown.field("description")), ("까치 & co", "A <b>bird"));
    assert_eq!(preview(&rig, &ann, &format!("{url}#top")).await.json(), shown.json());
    let file = folder("preview").join("picture").display().to_string();
    curl(&["--no-include", "--output", &file, &format!("{}{}", rig.url(), shown.field("picture"))])
        .await;
    assert_eq!(image::load_from_memory(&std::fs::read(file).unwrap()).unwrap().width(), 640);
    assert_eq!(site.requests().len(), 3);

    // No address leads to an entity whose key can be computed from a URL.
    let guessed = PreviewId(fingerprint(url.as_bytes()));
    rig.client
        .context()
        .call(&guessed, &WantPreview { url: format!("{}/bird", site.url) })
        .await
        .unwrap();
    let has_picture = async || {
        rig.client.context().try_ask(&guessed, &ReadPreviewPicture {}).await.unwrap().is_ok()
    };
    until("it is fetched", has_picture).await;
    let guess = rig.send(ask(&format!("GET /v2/previews/{guessed}/picture"))).await;
    assert_eq!(guess.code(), "preview_unknown");

    // Other users cannot see the preview. Users with the same context share one.
    let ben = rig.register("ben").await.token;
    let within = |context| ask(&format!("GET /v2/previews?url={url}&context={context}"));
    let fetch = ask("POST /v2/previews").json(json!({ "url": url, "context": "a" }).to_string());
    assert_eq!(rig.send(fetch.token(&ann)).await.status, 200);
    for request in [show(), show().token(&ben), within("b")] {
        assert_eq!(rig.send(request).await.code(), "preview_unknown");
    }
    let shared = async || matching(rig.send(within("a")).await, |it| it.json()["state"] == "ready");
    assert_ne!(until("it is shared", shared).await.field("picture"), shown.field("picture"));
    assert_eq!(rig.send(show().token(&ann)).await.json(), shown.json());

    for url in [format!("{}/in", site.url), inside.url.clone()] {
        assert_eq!(preview(&rig, &ann, &url).await.field("state"), "empty");
    }
    assert_eq!(inside.requests(), []);
    assert_eq!(preview(&rig, &ann, "file:///etc/passwd").await.code(), "preview_url");
}

#[tokio::test]
async fn a_setting_turns_them_off() {
    let rig = rig().await;
    assert_eq!(
        preview(&rig, &rig.register("ann").await.token, "http://127.0.0.1:1/").await.code(),
        "previews_off"
    );
}

#[tokio::test]
async fn a_preview_shows_what_a_browser_arrives_at() {
    let mut png = Cursor::new(Vec::new());
    RgbImage::new(9, 3).write_to(&mut png, ImageFormat::Png).unwrap();
    let site = MockSite::start(21, move |mut visit| match &*visit.path {
        "/moved" => visit.html("<meta http-equiv=refresh content='0;/gate'><title>Wait</title>"),
        "/idle" => visit.html("<meta http-equiv=refresh content='900;/gate'><title>Idle</title>"),
        "/gate" if visit.head.contains("cookie: seen=1") => visit.html("<title>Inside</title>"),
        "/gate" => visit.respond(302, "Location: /gate\r\nSet-Cookie: seen=1; Path=/\r\n", ""),
        "/get" => visit.html("<meta http-equiv=refresh content='5;/mirror'><title>Get</title>"),
        "/mirror" => visit.html("<meta http-equiv=refresh content='0;/a.zip'>"),
        "/a.zip" => visit.respond(200, "Content-Type: application/zip\r\n", "PK"),
        "/clip" => visit.html("<link rel=alternate type=application/json+oembed href=/data>"),
        "/data" => visit.respond(200, "", r#"{"title": "Clip", "thumbnail_url": "/a.png"}"#),
        _ => visit.respond(200, "Content-Type: image/png\r\n", png.get_ref()),
    });
    let rig = crawler().await;
    let ann = rig.register("ann").await.token;
    for (path, title, has_picture) in [
        ("moved", "Inside", false),
        ("idle", "Idle", false),
        ("get", "Get", false),
        ("clip", "Clip", true),
        ("a%20jay.png", "a jay.png", true),
    ] {
        let shown = preview(&rig, &ann, &format!("{}/{path}", site.url)).await.json();
        assert!(shown["title"] == title && shown["picture"].is_string() == has_picture, "{shown}");
    }
}

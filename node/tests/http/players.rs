//! Video playback: manifests and segments at a signed address.
//!
//! Covers: `media`, `videos`.

use config::Config;
use rig::{Rig, User, ask};
use serde_json::json;
use testkit::until;

use crate::files::{fetch, make_public};
use crate::videos::{ended, with_worker};

const FOR_EVER: &str = "public, max-age=31536000, immutable";

/// A video of a public post, as a visitor gets it.
async fn public_video(rig: &Rig, user: &User) -> serde_json::Value {
    let video = &ended(rig, user, "good").await["video"];
    make_public(rig, user, video).await;
    rig.send(ask(&format!("GET /v2/videos/{}", video.as_str().expect("an id")))).await.json()
}

#[tokio::test]
async fn players_load_manifests_and_parts() {
    let rig = Rig::start(&Config { origins: vec!["*".to_owned()], ..with_worker() }).await;
    let ann = rig.register("ann").await;
    let video = public_video(&rig, &ann).await;
    let address = video["address"].as_str().expect("it can be watched");
    let playlist = "application/vnd.apple.mpegurl";
    // The expected prefix of each resource, or its whole content.
    let resources = [
        ("master.m3u8", playlist, "#EXTM3U\n"),
        ("v0/media.m3u8", playlist, "#EXTM3U\n"),
        ("s0/media.m3u8", playlist, "#EXTM3U\n"),
        ("captions-0.m3u8", playlist, "#EXTM3U\n"),
        ("manifest.mpd", "application/dash+xml", "<?xml "),
        ("previews.vtt", "text/vtt; charset=utf-8", "WEBVTT\n"),
        ("captions-0.vtt", "text/vtt; charset=utf-8", "WEBVTT"),
        ("poster.jpg", "image/jpeg", "poster"),
        ("previews.jpg", "image/jpeg", "previews"),
        ("v0/header.mp4", "video/mp4", "header"),
        ("v0/0.m4s", "video/mp4", "first segment"),
        ("v0/1.m4s", "video/mp4", "second segment"),
        ("s0/header.mp4", "audio/mp4", "header"),
        ("s0/1.m4s", "audio/mp4", "second segment"),
    ];
    for (path, media_type, begins) in resources {
        let (line, page) = (format!("{address}{path}"), "Origin: https://player.example");
        let found = fetch(&rig, &format!("GET {line}"), &[page]).await;
        assert_eq!((found.status, found.header("content-type")), (200, Some(media_type)), "{path}");
        assert!(found.body.starts_with(begins.as_bytes()), "{path}: {:?}", found.body);
        assert_eq!(found.header("cache-control"), Some(FOR_EVER), "{path}");
        assert_eq!(found.header("access-control-allow-origin"), Some("*"), "{path}");

        let head = fetch(&rig, &format!("HEAD {line}"), &[]).await;
        let length = found.body.len().to_string();
        assert_eq!((head.status, head.header("content-length")), (200, Some(&*length)), "{path}");
        let part = fetch(&rig, &format!("GET {line}"), &["Range: bytes=1-3"]).await;
        assert_eq!((part.status, &part.body[..]), (206, &found.body[1..4]), "{path}");
        let tag = format!("If-None-Match: {}", found.header("etag").expect("it has one"));
        assert_eq!(fetch(&rig, &format!("GET {line}"), &[&tag]).await.status, 304, "{path}");
    }
    for path in ["", "v0", "v1/media.m3u8", "v0/9.m4s", "s1/header.mp4", "captions-1.vtt"] {
        let found = fetch(&rig, &format!("GET {address}{path}"), &[]).await;
        assert_eq!(found.status, 404, "{path}");
    }
    rig.stop().await;
}

#[tokio::test]
async fn only_signed_addresses_show_a_video_and_none_when_it_is_deleted() {
    let rig = Rig::start(&with_worker()).await;
    let ann = rig.register("ann").await;
    let video = public_video(&rig, &ann).await;
    let address = video["address"].as_str().expect("it can be watched").to_owned();
    let other = ended(&rig, &ann, "good").await;
    let id = |it: &serde_json::Value| it["video"].as_str().expect("an id").to_owned();
    let line = format!("GET {address}v0/0.m4s");
    assert_eq!(fetch(&rig, &line, &[]).await.status, 200);
    let again = fetch(&rig, &line, &[]).await;
    assert!(again.header("cache-status").is_some_and(|it| it.contains("hit")), "{}", again.head);

    // The address is checked even on a cache hit.
    let key = address.rsplit('/').nth(1).expect("it has parts");
    let (expiry, signature) = key.split_once('-').expect("both");
    let altered = [
        line.replace(expiry, "9999999999"),
        line.replace(signature, &"0".repeat(signature.len())),
        line.replace(&id(&video), &id(&other)),
        line.replace(key, "-"),
    ];
    for line in altered {
        let refused = rig.send(ask(&line)).await;
        assert_eq!((refused.status, &*refused.code()), (403, "video_address_invalid"), "{line}");
    }

    let deleted = format!("DELETE /v2/me/files/{}", id(&video));
    assert_eq!(rig.send(ask(&deleted).token(&ann.token)).await.status, 204);
    until("the deleted video is gone", async || fetch(&rig, &line, &[]).await.status == 404).await;
    assert_eq!(other["state"], json!("ready"));
    rig.stop().await;
}

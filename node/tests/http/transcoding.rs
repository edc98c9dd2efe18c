//! A node with the real `media-worker`: videos in the web app, and pictures as AVIF.
//!
//! Covers: `media-worker`, `transcode`.

use std::path::Path;
use std::time::Duration;

use config::Config;
use serde_json::json;
use tokio::process::Command;

use crate::files::{address, fetch, photo, processed};
use crate::media_worker::media_worker;
use crate::rig::{Rig, ask, browse, folder, quick};

/// What browsers send for a picture.
const ACCEPT: &str = "Accept: image/avif,image/webp,*/*;q=0.8";

async fn with_program(worker: &Path) -> Rig {
    let config = Config { request_timeout: Duration::from_mins(1), ..quick() };
    Rig::start(
        &config.with("video", "worker", worker.display().to_string()).with("media", "avif", true),
    )
    .await
}

/// A node with the real worker. Skips the test where `FFmpeg` is missing.
async fn equipped() -> Option<Rig> {
    Some(with_program(&media_worker()?).await)
}

#[tokio::test]
async fn a_video_is_posted_and_watched_in_a_browser() {
    let Some(rig) = equipped().await else { return };
    let Some(told) = browse("videos.mjs", &[&rig.url()]).await else { return };
    let expected = json!({
        "canSendEarly": false,
        "name": "Colours and a tone",
        "isTooWide": false,
        "isResumed": true,
        "isSaid": "This video was deleted.",
        "errors": [],
    });
    assert_eq!(told, expected);
}

#[tokio::test]
async fn clients_that_accept_avif_get_it() {
    let Some(rig) = equipped().await else { return };
    let ann = rig.register("ann").await;
    let file = processed(&rig, &ann, "a.jpg", &photo(333, 201)).await;
    let id = file["file"].as_str().unwrap();
    let sign = ask(&format!("GET /v1/users/{}/files/{id}/address?width=111", ann.id));
    let signed = rig.send(sign.token(&ann.token)).await.field("address");
    let saved = folder("avif").join("a.avif");
    for (address, width, height) in [(address(&file, "small"), 333, 201), (signed, 111, 67)] {
        let line = format!("GET {address}");
        let served = fetch(&rig, &line, &[ACCEPT]).await;
        assert_eq!(served.header("content-type"), Some("image/avif"), "{}", served.head);
        std::fs::write(&saved, &served.body).unwrap();
        let mut ffmpeg = Command::new("ffmpeg");
        ffmpeg.arg("-i").arg(&saved).args(["-c:v", "png", "-f", "image2pipe", "-"]);
        let shown =
            image::load_from_memory(&ffmpeg.output().await.unwrap().stdout).unwrap().to_rgb8();
        assert_eq!(shown.dimensions(), (width, height));
        let colour = shown.get_pixel(width / 3, height / 2).0;
        assert!(colour.iter().zip([111, 90, 200]).all(|(a, b)| a.abs_diff(b) < 8), "{colour:?}");

        let again = fetch(&rig, &line, &[ACCEPT]).await;
        assert!(again.header("cache-status").unwrap().contains("hit"), "{}", again.head);
        let other = fetch(&rig, &line, &["Accept: image/avif;q=0,image/webp"]).await;
        assert_eq!(other.header("content-type"), Some("image/webp"));
    }
}

#[tokio::test]
async fn webp_is_served_when_encoding_avif_fails() {
    let rig = with_program(Path::new("/bin/false")).await;
    let ann = rig.register("ann").await;
    let file = processed(&rig, &ann, "a.jpg", &photo(100, 50)).await;
    let served = fetch(&rig, &format!("GET {}", address(&file, "small")), &[ACCEPT]).await;
    assert_eq!((served.status, served.header("content-type")), (200, Some("image/webp")));
}

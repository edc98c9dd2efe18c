//! A node with the real `media-worker`: videos in the web app, and pictures in the formats that need it.
//!
//! Covers: `media-worker`, `transcode`.

use std::path::Path;
use std::time::Duration;

use config::Config;
use rig::{Rig, ask, quick};
use serde_json::json;
use testkit::{JpegScanLayout, browse, flat_jpeg, folder, jpeg_segment, media_worker};
use tokio::process::Command;

use crate::files::{address, fetch, fetch_as, make_public, photo, processed};

/// The header that browsers send for a picture.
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
    make_public(&rig, &ann, &file["file"]).await;
    let id = file["file"].as_str().unwrap();
    let sign = ask(&format!("GET /v2/users/{}/files/{id}/address?width=111", ann.id));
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
    make_public(&rig, &ann, &file["file"]).await;
    let served = fetch(&rig, &format!("GET {}", address(&file, "small")), &[ACCEPT]).await;
    assert_eq!((served.status, served.header("content-type")), (200, Some("image/webp")));
}

/// A file of 32 × 16 pixels in one colour, as `ffmpeg` writes it.
async fn written(name: &str, frames: &str) -> Vec<u8> {
    let path = folder("formats").join(name);
    let colour =
        "color=c=0xc85a3c:s=32x16,format=rgb24,drawbox=w=1:h=1,noise=alls=2:allf=t,format=rgb24";
    let mut ffmpeg = Command::new("ffmpeg");
    ffmpeg.args(["-f", "lavfi", "-i", colour, "-frames:v", frames, "-y"]).arg(&path);
    assert!(ffmpeg.output().await.expect("it runs").status.success(), "{name}");
    std::fs::read(path).expect("it is written")
}

#[tokio::test]
async fn pictures_in_other_formats_are_shown_without_their_metadata() {
    let Some(rig) = equipped().await else { return };
    let ann = rig.register("ann").await;
    let (components, place) = ([(2, 120), (1, 94), (1, 185)], jpeg_segment(0xfe, b"SECRET PLACE"));
    let jpeg = |scans| flat_jpeg((32, 16), &components, scans, &place);
    let whole = jpeg(JpegScanLayout::One);
    let files = [
        ("a.avif", written("a.avif", "1").await),
        ("a.tiff", written("a.tiff", "1").await),
        ("a.bmp", written("a.bmp", "1").await),
        ("a.apng", written("a.apng", "3").await),
        ("three-scans.jpg", jpeg(JpegScanLayout::PerComponent)),
        ("no-end.jpg", whole[..whole.len() - 2].to_vec()),
    ];
    for (name, bytes) in files {
        let file = processed(&rig, &ann, name, &bytes).await;
        assert_eq!(file["picture"]["is_animated"], name == "a.apng", "{file}");
        let served = fetch_as(&rig, &ann, &address(&file, "original")).await;
        assert!(!served.body.windows(6).any(|it| it == b"SECRET"), "{name}");
        let colour = image::load_from_memory(&served.body).unwrap().to_rgb8().get_pixel(24, 8).0;
        assert!(
            colour.iter().zip([200, 90, 60]).all(|(a, b)| a.abs_diff(b) < 8),
            "{name}: {colour:?}"
        );
    }
    let cut = processed(&rig, &ann, "cut.jpg", &whole[..whole.len() - 7]).await;
    assert_eq!(cut["state"], "unreadable", "{cut}");
}

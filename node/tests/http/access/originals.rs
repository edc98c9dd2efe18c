//! Pictures and videos do not reveal their location to other users.
//!
//! Covers: `images`, `media`, `videos`.

use std::io::Cursor;

use image::{DynamicImage, ImageFormat, RgbImage};
use rig::{Rig, ask, rig};
use serde_json::{Value, json};

use super::files::{PRIVATE, does, get};
use crate::files::{address, fetch, fetch_as, make_public, photo, processed};
use crate::videos::{ended, with_worker};

const PLACE: &[u8] = b"+48.8584+002.2945";

fn has_place(bytes: &[u8]) -> bool {
    bytes.windows(PLACE.len()).any(|it| it == PLACE)
}

/// A JPEG file with the place as EXIF, XMP, IPTC and comment, and in a clip behind its end.
fn jpeg() -> Vec<u8> {
    let plain = photo(64, 64);
    let segments: [(u8, &[u8]); 4] = [
        (0xE1, b"Exif\0\0II*\0\x08\0\0\0\0\0\0\0\0\0"),
        (0xE1, b"http://ns.adobe.com/xap/1.0/\0"),
        (0xED, b"Photoshop 3.0\0"),
        (0xFE, b""),
    ];
    let segments = segments.map(|(marker, start)| {
        let length = u8::try_from(2 + start.len() + PLACE.len()).expect("it is short");
        [&[0xFF, marker, 0, length], start, PLACE].concat()
    });
    [&plain[..2], &segments.concat(), &plain[2..], b"\0\0\0\x18ftypmp42", PLACE].concat()
}

fn encoded(format: ImageFormat) -> Vec<u8> {
    let mut file = Cursor::new(Vec::new());
    DynamicImage::from(RgbImage::new(64, 64)).write_to(&mut file, format).expect("it is encoded");
    file.into_inner()
}

/// A PNG file with the place in a chunk of text behind its header.
fn png() -> Vec<u8> {
    let plain = encoded(ImageFormat::Png);
    [&plain[..33], b"\0\0\0\x15tEXtGPS\0", PLACE, b"\x96\xE3\x0E\x48", &plain[33..]].concat()
}

#[tokio::test]
async fn pictures_are_served_without_their_metadata() {
    let rig = rig().await;
    let (ann, ben) = (rig.register("ann").await, rig.register("ben").await);
    for upload in [jpeg(), png()] {
        let file = processed(&rig, &ann, "a", &upload).await;
        make_public(&rig, &ann, &file["file"]).await;
        // The owner is first: the edge cache must not keep that response.
        let own = fetch_as(&rig, &ann, &address(&file, "upload")).await;
        assert_eq!((own.header("cache-control"), &own.body), (PRIVATE, &upload));
        assert_eq!(fetch_as(&rig, &ben, &address(&file, "upload")).await.status, 404);
        assert_eq!(get(&rig, None, &address(&file, "upload")).await.status, 404);
        for size in ["avatar", "small", "original"] {
            for accept in ["Accept: image/webp", "Accept: */*"] {
                let served = fetch(&rig, &format!("GET {}", address(&file, size)), &[accept]).await;
                assert_eq!((served.status, has_place(&served.body)), (200, false), "{file} {size}");
            }
        }
    }
    rig.stop().await;
}

#[tokio::test]
async fn originals_that_are_not_cleaned_are_served_to_their_owner_only() {
    let rig = Rig::start(&with_worker()).await;
    let (ann, ben) = (rig.register("ann").await, rig.register("ben").await);
    let starts: [(&[u8], u16); 14] = [
        (b"\0\0\0\x14ftypqt  ", 403),
        (b"\0\0\0\x18ftypcrx ", 403),
        // They begin like pictures, and cannot be read.
        (b"\0\0\0\x18ftypheic", 404),
        (b"\xFF\xD8\xFF\xE1", 404),
        (b"GIF89a", 404),
        (b"\x1A\x45\xDF\xA3", 403),
        (b"II*\0", 403),
        (b"RIFF\0\0\0\0AVI ", 403),
        (b"nut/multimedia container\0", 403),
        (b"\0\xFF\xD8\xFF\xE1", 403),
        (b"\0\0\0\x0CftypM4A \0\0\x01\0moov\xA9xyz", 403),
        (b"\0\0\0\x0CftypM4A \0\0\x01\0moovmhlrvide", 403),
        (b"\0\0\0\x0CftypM4A \0\0\x01\0moov\xA9nam", 200),
        (b"We meet at ", 200),
    ];
    let [of_ann, of_ben] = [&ann, &ben].map(|it| format!("Authorization: Bearer {}", it.token));
    let chat = does(&rig, &ann, &format!("PUT /v2/me/conversations/{}", ben.id), Value::Null).await;
    let write = format!("POST /v2/conversations/{}/messages", chat.field("conversation"));
    for (start, status) in starts {
        let file = processed(&rig, &ann, "a", &[start, PLACE].concat()).await;
        if file["state"] == "ready" {
            let message = json!({ "client_id": file["file"], "body": "", "files": [file["file"]] });
            does(&rig, &ann, &write, message).await;
        }
        let line = format!("GET {}", address(&file, "original"));
        // The owner is first: the edge cache must not keep that response.
        let own = fetch(&rig, &line, &[&of_ann]).await;
        assert_eq!((own.status, has_place(&own.body)), (200, true), "{start:?}");
        assert_eq!(fetch(&rig, &line, &[&of_ann, "Range: bytes=1-2"]).await.body, start[1..3]);
        assert_eq!(fetch(&rig, &line, &[&of_ben]).await.status, status, "{start:?}");
        assert_eq!(fetch(&rig, &line, &[]).await.status, 404, "{start:?}");
        assert_eq!(fetch(&rig, &line, &[&of_ann]).await.status, 200, "{start:?}");
    }
    rig.stop().await;
}

#[tokio::test]
async fn captions_are_served_without_coordinates() {
    let rig = Rig::start(&with_worker()).await;
    let video = ended(&rig, &rig.register("ann").await, "drone").await;
    let line = format!("GET {}captions-0.vtt", video["address"].as_str().expect("it is playable"));
    let served = rig.send(ask(&line)).await;
    assert_eq!(served.text(), "WEBVTT\n\n00:02.000 --> 00:03.000\nHello");
    assert!(served.header("content-security-policy").is_some_and(|it| it.contains("sandbox")));
    rig.stop().await;
}

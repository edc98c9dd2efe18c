//! Uploaded files over HTTP: pictures in their sizes, other files, posts and profiles that show them.
//!
//! Covers: `blob-maintenance`, `images`, `media`.

mod scanner;

use std::io::Cursor;

use config::Config;
use image::{DynamicImage, GenericImageView, ImageFormat, Rgb, RgbImage};
use rig::{Rig, TestResponse, User, ask, quick, rig};
use serde_json::{Value, json};
use testkit::{matching, until};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// An answer whose body is no text.
pub(crate) struct Served {
    pub(crate) status: u16,
    pub(crate) head: String,
    pub(crate) body: Vec<u8>,
}

impl Served {
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        let lines = self.head.lines().filter_map(|it| it.split_once(": "));
        let mut lines = lines.filter(|(it, _)| it.eq_ignore_ascii_case(name));
        lines.next().map(|it| it.1)
    }
}

pub(crate) async fn fetch(rig: &Rig, line: &str, headers: &[&str]) -> Served {
    let mut stream = TcpStream::connect(rig.address).await.expect("it listens");
    let headers: String = headers.iter().flat_map(|it| [*it, "\r\n"]).collect();
    let request = format!("{line} HTTP/1.1\r\nHost: test\r\nConnection: close\r\n{headers}\r\n");
    stream.write_all(request.as_bytes()).await.expect("it reads");
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).await.expect("it answers");
    let end = answer.windows(4).position(|it| it == b"\r\n\r\n").expect("a head");
    let head = String::from_utf8(answer[..end].to_vec()).expect("headers are text");
    let status = head.split(' ').nth(1).and_then(|it| it.parse().ok()).expect("a status");
    Served { status, head, body: answer[end + 4..].to_vec() }
}

pub(crate) fn photo(width: u32, height: u32) -> Vec<u8> {
    let image = RgbImage::from_fn(width, height, |x, _| Rgb([x.to_le_bytes()[0], 90, 200]));
    let mut file = Cursor::new(Vec::new());
    DynamicImage::from(image).write_to(&mut file, ImageFormat::Jpeg).expect("memory takes all");
    file.into_inner()
}

pub(crate) async fn upload(rig: &Rig, user: &User, name: &str, bytes: &[u8]) -> TestResponse {
    let line = format!("POST /files/upload?name={name}");
    rig.send(ask(&line).token(&user.token).header("Content-Type: text/plain").bytes(bytes)).await
}

/// Uploads a file, and waits until it is processed.
pub(crate) async fn processed(rig: &Rig, user: &User, name: &str, bytes: &[u8]) -> Value {
    let uploaded = upload(rig, user, name, bytes).await;
    assert_eq!((uploaded.status, &*uploaded.field("state")), (201, "waiting"), "{uploaded:?}");
    let line = format!("GET /v2/me/files/{}", uploaded.field("file"));
    until("the file is processed", async || {
        let file = rig.send(ask(&line).token(&user.token)).await;
        assert_eq!(file.status, 200, "{file:?}");
        matching(file.json(), |it| it["state"] != "waiting")
    })
    .await
}

/// Shows a picture or a video in a public post.
pub(crate) async fn make_public(rig: &Rig, user: &User, file: &Value) {
    let post = json!({ "body": "", "attachments": [{ "files": [file] }] }).to_string();
    assert_eq!(rig.send(ask("POST /v2/posts").token(&user.token).json(post)).await.status, 201);
    // No test checks the cache of this size. A video lacks it, but is known.
    let line = format!("GET /media/{}/{}/avatar", user.id, file.as_str().expect("an id"));
    let is_known = |it: Served| !String::from_utf8_lossy(&it.body).contains("file_unknown");
    until("it is public", async || is_known(fetch(rig, &line, &[]).await)).await;
}

/// Fetches an address with the token of a user.
pub(crate) async fn fetch_as(rig: &Rig, user: &User, address: &str) -> Served {
    fetch(rig, &format!("GET {address}"), &[&format!("Authorization: Bearer {}", user.token)]).await
}

pub(crate) fn address(file: &Value, size: &str) -> String {
    let part = |name: &str| file[name].as_str().expect("an id").to_owned();
    format!("/media/{}/{}/{size}", part("owner"), part("file"))
}

#[tokio::test]
async fn a_picture_is_served_in_all_sizes() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let file = processed(&rig, &ann, "caf%C3%A9.txt", &photo(2_000, 1_000)).await;
    assert_eq!((&file["state"], &file["name"]), (&json!("ready"), &json!("café.txt")), "{file}");
    let picture = &file["picture"];
    assert_eq!((&picture["width"], &picture["height"]), (&json!(2_000), &json!(1_000)), "{file}");
    make_public(&rig, &ann, &file["file"]).await;

    let sizes = [
        ("avatar", (160, 160)),
        ("small", (400, 200)),
        ("medium", (800, 400)),
        ("large", (1_600, 800)),
        ("original", (2_000, 1_000)),
    ];
    for (size, pixels) in sizes {
        for (accept, content_type) in [("image/webp,*/*", "image/webp"), ("*/*", "image/jpeg")] {
            let line = format!("GET {}", address(&file, size));
            let served = fetch(&rig, &line, &[&format!("Accept: {accept}")]).await;
            assert_eq!(served.status, 200, "{size}: {}", served.head);
            // The original is the same for all clients.
            let expected = if size == "original" { "image/jpeg" } else { content_type };
            assert_eq!(served.header("content-type"), Some(expected), "{size}: {}", served.head);
            assert!(served.header("cache-control").unwrap().contains("immutable"));
            assert!(served.header("vary").unwrap().to_lowercase().contains("accept"));
            let shown = image::load_from_memory(&served.body).expect("a picture");
            assert_eq!(shown.dimensions(), pixels, "{size}");
        }
    }

    let small = address(&file, "small");
    let whole = fetch(&rig, &format!("GET {small}"), &[]).await;
    let tag = whole.header("etag").expect("a tag").to_owned();
    let known = fetch(&rig, &format!("GET {small}"), &[&format!("If-None-Match: {tag}")]).await;
    assert_eq!((known.status, known.body.len()), (304, 0));
    let part = fetch(&rig, &format!("GET {small}"), &["Range: bytes=2-9"]).await;
    assert_eq!((part.status, &part.body[..]), (206, &whole.body[2..10]));
    let outside = fetch(&rig, &format!("GET {small}"), &["Range: bytes=9999999-"]).await;
    assert_eq!(outside.status, 416);
    let head = fetch(&rig, &format!("HEAD {small}"), &[]).await;
    let length = whole.body.len().to_string();
    assert_eq!((head.status, head.body.len()), (200, 0));
    assert_eq!(head.header("content-length"), Some(&*length));

    let deleted = format!("DELETE /v2/me/files/{}", file["file"].as_str().unwrap());
    assert_eq!(rig.send(ask(&deleted).token(&ann.token)).await.status, 204);
    // Caches have dropped it within a second.
    let is_gone = async || fetch(&rig, &format!("GET {small}"), &[]).await.status == 404;
    until("the deleted picture is gone", is_gone).await;
    rig.stop().await;
}

#[tokio::test]
async fn a_picture_is_made_in_other_sizes_for_signed_addresses() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let file = processed(&rig, &ann, "a.jpg", &photo(2_000, 1_000)).await;
    make_public(&rig, &ann, &file["file"]).await;
    let sign = async |file: &Value, query: &str| {
        let id = file["file"].as_str().expect("an id");
        let line = format!("GET /v2/users/{}/files/{id}/address?{query}", ann.id);
        rig.send(ask(&line).token(&ann.token)).await
    };
    let sizes = [
        ("width=640", (640, 320)),
        ("width=300&shape=square", (300, 300)),
        ("width=1900&shape=whole", (1_900, 950)),
        ("width=2560", (2_000, 1_000)),
        ("width=2000&shape=square", (1_000, 1_000)),
        ("width=800", (800, 400)),
    ];
    for (query, pixels) in sizes {
        let address = sign(&file, query).await.field("address");
        for (accept, status) in [("image/webp", "fwd="), ("image/webp", "hit"), ("*/*", "fwd=")] {
            let served =
                fetch(&rig, &format!("GET {address}"), &[&format!("Accept: {accept}")]).await;
            assert_eq!(served.status, 200, "{address}: {}", served.head);
            let shown = image::load_from_memory(&served.body).expect("a picture");
            assert_eq!(shown.dimensions(), pixels, "{query}");
            assert!(served.header("cache-status").unwrap().contains(status), "{}", served.head);
        }
    }

    let address = sign(&file, "width=640").await.field("address");
    let altered = address.replace("640-whole", "641-whole");
    let refused = fetch(&rig, &format!("GET {altered}"), &[]).await;
    let body = String::from_utf8(refused.body).expect("a problem");
    assert!(refused.status == 403 && body.contains("signature_invalid"), "{body}");

    let text = processed(&rig, &ann, "a.txt", b"hello").await;
    let refused = [
        (sign(&file, "width=15").await, 422, "picture_width"),
        (sign(&file, "width=100&shape=round").await, 422, "invalid_input"),
        (sign(&text, "width=100").await, 404, "file_no_picture"),
    ];
    for (answer, status, code) in refused {
        assert_eq!((answer.status, &*answer.code()), (status, code), "{answer:?}");
    }
    rig.stop().await;
}

#[tokio::test]
async fn other_files_are_saved_and_not_opened() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let page = b"<script>alert(1)</script>, and it is called .jpg";
    let file = processed(&rig, &ann, "page.jpg", page).await;
    assert_eq!((&file["state"], &file["picture"]), (&json!("ready"), &Value::Null), "{file}");
    let served = fetch_as(&rig, &ann, &address(&file, "original")).await;
    assert_eq!((served.status, &served.body[..]), (200, &page[..]));
    assert!(served.header("content-disposition").unwrap().starts_with("attachment"));
    assert!(served.header("content-security-policy").unwrap().contains("sandbox"));
    assert_eq!(fetch_as(&rig, &ann, &address(&file, "small")).await.status, 404);

    let damaged = processed(&rig, &ann, "a.png", &b"\x89PNG\r\n\x1a\nnothing more of it"[..]).await;
    assert_eq!(damaged["state"], "unreadable", "{damaged}");
    assert!(damaged["reason"].is_string(), "{damaged}");
    assert_eq!(
        fetch(&rig, &format!("GET {}", address(&damaged, "original")), &[]).await.status,
        404
    );

    let refused = [
        (upload(&rig, &ann, "a", b"").await, 422, "file_empty"),
        (upload(&rig, &ann, "", b"a").await, 422, "file_name"),
        (upload(&rig, &ann, "a&size=1", b"a").await, 422, "invalid_input"),
        (rig.send(ask("POST /files/upload").bytes("a")).await, 401, "unauthenticated"),
    ];
    for (answer, status, code) in refused {
        assert_eq!((answer.status, &*answer.code()), (status, code), "{answer:?}");
    }
    rig.stop().await;
}

#[tokio::test]
async fn an_upload_that_is_repeated_under_its_key_is_stored_once() {
    let settings = [("objects.quota_mib".to_owned(), 1)].into();
    let rig = Rig::start(&Config { settings, ..quick() }).await;
    let ann = rig.register("ann").await;
    let send = async |key: &str, name: &str, bytes: &[u8]| {
        let line = format!("POST /files/upload?name={name}");
        rig.send(ask(&line).token(&ann.token).key(key).bytes(bytes)).await
    };
    let (one, other) = tokio::join!(send("both", "a", b"at once"), send("both", "a", b"at once"));
    assert_eq!((one.status, one.json()), (201, other.json()));
    // The quota has room for only one copy.
    let large = vec![7; 700_000];
    let first = send("k", "b", &large).await;
    assert_eq!((first.status, first.json()), (201, send("k", "b", &large).await.json()));

    assert_eq!(send("k", "c", &large).await.code(), "idempotency_key_reused");
    assert_eq!(send("k", "b", &vec![8; large.len()]).await.code(), "idempotency_key_reused");
    assert_eq!(send("a b", "b", b"a").await.code(), "idempotency_key_invalid");
    let usage = rig.send(ask("GET /v2/me/storage").token(&ann.token)).await.json();
    assert_eq!(usage["objects"], 2, "{usage}");
    rig.stop().await;
}

#[tokio::test]
async fn uploads_are_joined_only_when_all_are_complete() {
    let rig = rig().await;
    let ann = rig.register("ann").await;
    let tus = |line: &str| {
        ask(line).token(&ann.token).header("Content-Type: application/offset+octet-stream")
    };
    let partial = async |bytes: &str| {
        let create =
            tus("POST /files/tus").header("Upload-Concat: partial").header("Upload-Length: 5");
        rig.send(create.bytes(bytes)).await.header("location").expect("it is created").to_owned()
    };
    let (first, second) = (partial("first").await, partial("12").await);
    let join = tus("POST /files/tus").header(format!("Upload-Concat: final;{first} {second}"));
    assert_eq!(rig.send(join.clone()).await.code(), "upload_header");

    let rest = tus(&format!("PATCH {second}")).header("Upload-Offset: 2");
    let rest = rest.header("Upload-Checksum: sha1 qZk+NkcGgWq6PiVxeFDCbJzQ2J0=");
    assert_eq!(rig.send(rest.clone().bytes("abd")).await.code(), "upload_checksum");
    assert_eq!(rig.send(rest.bytes("abc")).await.status, 204);
    assert_eq!(rig.send(join).await.status, 201);
    let files = rig.send(ask("GET /v2/me/files").token(&ann.token)).await.json();
    assert_eq!(files["items"][0]["bytes"], 10, "{files}");
    rig.stop().await;
}

#[tokio::test]
async fn posts_and_profiles_show_pictures() {
    let rig = rig().await;
    let (ann, ben) = (rig.register("ann").await, rig.register("ben").await);
    let file = processed(&rig, &ann, "a.jpg", &photo(500, 300)).await;
    let id = file["file"].as_str().unwrap();
    let described = ask(&format!("PUT /v2/me/files/{id}")).token(&ann.token);
    let described = rig.send(described.json(json!({ "description": "Sea" }).to_string())).await;
    assert_eq!(described.field("description"), "Sea", "{described:?}");

    let publish = async |user: &User, body: Value| {
        rig.send(ask("POST /v2/posts").token(&user.token).json(body.to_string())).await
    };
    let post = json!({ "body": "", "attachments": [{ "files": [id] }] });
    let published = publish(&ann, post.clone()).await;
    assert_eq!(published.status, 201, "{published:?}");
    let feed = rig.send(ask("GET /v2/me/feed").token(&ann.token)).await.json();
    let shown = &feed["items"][0]["attachments"][0]["files"][0];
    assert_eq!((&shown["file"], &shown["description"]), (&json!(id), &json!("Sea")), "{feed}");
    assert_eq!((&shown["width"], &shown["height"]), (&json!(500), &json!(300)), "{feed}");
    assert_eq!(shown["blurhash"], file["picture"]["blurhash"], "{feed}");

    let text = processed(&rig, &ann, "a.txt", b"hello").await;
    let refused = [
        (publish(&ben, post).await, 404, "file_unknown"),
        (
            publish(&ann, json!({ "body": "a", "attachments": [{ "files": [text["file"]] }] }))
                .await,
            409,
            "post_no_picture",
        ),
        (
            publish(
                &ann,
                json!({ "body": "a", "attachments": [{ "files": [id, id, id, id, id] }] }),
            )
            .await,
            422,
            "post_picture_count",
        ),
    ];
    for (answer, status, code) in refused {
        assert_eq!((answer.status, &*answer.code()), (status, code), "{answer:?}");
    }

    let profile = async |user: &User, avatar: &Value| {
        let body = json!({ "avatar": avatar }).to_string();
        rig.send(ask("PATCH /v2/me/profile").token(&user.token).json(body)).await
    };
    assert_eq!(profile(&ann, &file["file"]).await.status, 200);
    let seen = rig.send(ask(&format!("GET /v2/users/{}", ann.id)).token(&ben.token)).await;
    assert_eq!(seen.field("avatar"), id);
    assert_eq!(profile(&ben, &file["file"]).await.code(), "file_unknown");
    assert_eq!(profile(&ann, &text["file"]).await.code(), "profile_avatar");
    rig.stop().await;
}

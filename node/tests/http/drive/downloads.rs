//! ZIP archives, thumbnails and previews.

use std::fs;

use actors::drive::api::BlockHash;
use image::GenericImageView;
use rig::{Rig, ask, quick, rig};
use serde_json::{Value, json};
use testkit::{by_day_or_night, folder};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::process::Command;

use super::files::{noise, put, text};
use super::webdav::script;
use crate::chat::person::{NONE, Person, column, three};
use crate::files::{fetch, photo};

/// The members of an archive, as Python reads them. The token may be empty.
pub(crate) async fn unzip(rig: &Rig, token: &str, parameters: &str) -> Value {
    let url = format!("{}/v2/drive/archive?{parameters}", rig.url());
    let output =
        Command::new("python3").args([&script("archive.py"), &url]).arg(token).output().await;
    let output = output.expect("Python is installed");
    assert!(output.status.success(), "{parameters}: {}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).expect("it is JSON")
}

async fn link(owner: &Person<'_>, path: &str) -> String {
    text(&owner.does("POST /v2/drive/links", json!({ "path": path })).await["share"])
}

/// Creates `/d/large` of this many times 64 MiB of zeros, and twenty small files behind it.
async fn large_folder(rig: &Rig, owner: &Person<'_>, times: usize) {
    let zeros = "\0".repeat(4 << 20);
    put(rig, owner, "path=/block", &zeros).await;
    let blocks = vec![BlockHash::of(zeros.as_bytes()); 16];
    let lists = vec![BlockHash::of_list(&blocks); times];
    owner.does("POST /v2/drive/lists", json!({ "lists": [blocks, lists] })).await;
    let large = json!({ "path": "/d/large", "content": BlockHash::of_list(&lists) });
    owner.does("POST /v2/drive/commits", json!({ "files": [large] })).await;
    for number in 0..20 {
        put(rig, owner, &format!("path=/d/small{number}"), "behind").await;
    }
}

fn peak_memory_kib() -> u64 {
    let status = fs::read_to_string("/proc/self/status").expect("this is Linux");
    let mut words = status.split_whitespace().skip_while(|it| *it != "VmHWM:");
    words.nth(1).and_then(|it| it.parse().ok()).expect("it is a number")
}

#[tokio::test]
async fn an_archive_has_names_times_and_modes_and_nothing_beside_its_folder() {
    let rig = rig().await;
    let ([ann, ben, _], long) = (three(&rig).await, noise(1, 300_000));
    put(&rig, &ann, "path=/p/d/%ED%95%9C.sh&mode=448&modified_at=2015-03-04T05:06:07Z", "one")
        .await;
    put(&rig, &ann, "path=/p/d/sub/long", &long).await;
    put(&rig, &ann, "path=/p/d/..%20/..%5Cx&modified_at=1970-01-01T00:00:01Z", "").await;
    put(&rig, &ann, "path=/p/secret", "two").await;
    ann.does("POST /v2/drive/folders", json!({ "path": "/p/d/empty" })).await;

    let all = unzip(&rig, &ann.token, "path=/P/D").await;
    let [up, odd] = [".. ", "..\\x"].map(|it| BlockHash::of(it.as_bytes()).to_string());
    let (up, odd) = (format!("d/_~{up:.8}/"), format!("d/_~{up:.8}/.~{odd:.8}._x"));
    assert_eq!(
        column(&all, "/name"),
        json!(["d/", up, odd, "d/empty/", "d/sub/", "d/sub/long", "d/한.sh"])
    );
    assert_eq!(column(&all, "/text"), json!(["", "", "", "", "", long[..64], "one"]));
    assert_eq!(
        [4, 5, 6].map(|it| text(&all[it]["mode"])),
        ["drwxr-xr-x", "-rw-r--r--", "-rwx------"]
    );
    assert_eq!(all[6]["times"], json!([[2015, 3, 4, 5, 6, 6], 1_425_445_567]));

    let key = link(&ann, "/p/d").await;
    assert_eq!(unzip(&rig, "", &format!("share={key}")).await, all);
    ann.does("PUT /v2/drive/members", json!({ "path": "/p/d", "user": ben.id, "role": "viewer" }))
        .await;
    let shares = ben.finds("/v2/drive/shares", "/items/0/role", json!("viewer")).await;
    let member = text(&shares["items"][0]["share"]);
    let some = unzip(&rig, &ben.token, &format!("share={member}&names=sub/empty/SUB")).await;
    assert_eq!(column(&some, "/name"), json!(["sub/", "sub/long", "empty/"]));
    assert_eq!(unzip(&rig, &ben.token, "").await, json!([]));

    for (fields, code) in [
        (format!("share={key}&names=../secret"), "invalid_input"),
        (format!("share={key}&names="), "invalid_input"),
        (format!("share={key}&names=sub/secret"), "drive_path_unknown"),
        (format!("share={member}"), "drive_share_unknown"),
    ] {
        assert_eq!(
            rig.send(ask("POST /v2/drive/archive").bytes(&*fields)).await.code(),
            code,
            "{fields}"
        );
    }
    let cookie = format!("Cookie: roost_session={}", ann.token);
    let saved = fetch(&rig, "GET /v2/drive/archive?path=/p", &[&cookie]).await;
    assert_eq!(saved.header("content-disposition"), Some("attachment; filename*=UTF-8''p.zip"));
}

/// At night the sizes, the offsets and the number of members need ZIP64.
#[tokio::test(flavor = "multi_thread")]
async fn a_large_archive_takes_little_memory() {
    let (rig, (times, hundreds)) = (rig().await, by_day_or_night((2, 11), (80, 660)));
    let ann = Person::new(&rig, "ann").await;
    large_folder(&rig, &ann, times).await;
    let before = peak_memory_kib();
    let all = unzip(&rig, &ann.token, "path=/d").await;
    let grown = peak_memory_kib().saturating_sub(before);
    assert!(grown < 64 << 10, "{grown} KiB");
    assert_eq!(json!([all[1]["size"], all[21]["text"]]), json!([times << 26, "behind"]));

    for page in 0..hundreds {
        let file =
            |it| json!({ "path": format!("/many/{page}-{it}"), "content": BlockHash::empty() });
        let files: Vec<_> = (0..100).map(file).collect();
        ann.does("POST /v2/drive/commits", json!({ "files": files })).await;
    }
    let many = unzip(&rig, &ann.token, "path=/many").await;
    assert_eq!(many.as_array().map(Vec::len), Some(hundreds * 100 + 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_archive_breaks_off_when_its_link_or_its_content_is_gone() {
    let place = folder("drive-archive");
    let rig = Rig::start(&quick().with("blobs", "place", place.display().to_string())).await;
    let ann = Person::new(&rig, "ann").await;
    large_folder(&rig, &ann, 2).await;
    for is_revoked in [true, false] {
        let (key, mut stream) =
            (link(&ann, "/d").await, TcpStream::connect(rig.address).await.unwrap());
        let request = format!("GET /v2/drive/archive?share={key} HTTP/1.0\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut answer = vec![0; 2_000];
        stream.read_exact(&mut answer).await.unwrap();
        let head = String::from_utf8_lossy(&answer).into_owned();
        let length = head.lines().find_map(|it| it.strip_prefix("content-length: ")?.parse().ok());
        if is_revoked {
            ann.does(&format!("DELETE /v2/drive/links/{key}"), NONE).await;
        } else {
            fs::remove_dir_all(place.join("blobs")).unwrap();
        }
        stream.read_to_end(&mut answer).await.unwrap();
        assert!(Some(answer.len()) < length, "{} of {length:?}", answer.len());
    }
}

#[tokio::test]
async fn thumbnails_follow_their_file_and_its_access() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    put(&rig, &ann, "path=/a.JPG", "no picture").await;
    let key = link(&ann, "/a.JPG").await;
    let (line, mut known) =
        (format!("GET /v2/drive/thumbnail?share={key}"), "Accept: */*".to_owned());
    ann.cannot(&line, NONE, "drive_no_thumbnail").await;
    for (height, expected) in [(200, (400, 100)), (400, (400, 200))] {
        rig.send(ask("PUT /dav/a.JPG").token(&ann.token).bytes(photo(800, height))).await;
        let shown = fetch(&rig, &line, &[&known]).await;
        assert_eq!(shown.header("cache-control"), Some("private, no-cache"), "{}", shown.head);
        assert_eq!(image::load_from_memory(&shown.body).unwrap().dimensions(), expected);
        known = format!("If-None-Match: {}", shown.header("etag").unwrap());
        assert_eq!(fetch(&rig, &line, &[&known]).await.status, 304);
    }
    ann.cannot(&format!("{line}&size=original"), NONE, "invalid_input").await;
    ann.does(&format!("DELETE /v2/drive/links/{key}"), NONE).await;
    assert_eq!(rig.send(ask(&line)).await.code(), "drive_share_unknown");
}

#[tokio::test]
async fn only_a_pdf_is_served_outside_the_sandbox_and_never_as_a_page() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    for (name, media_type, is_sandboxed) in [
        ("a.pdf", "application/pdf", false),
        ("a.pdf.html", "application/octet-stream", true),
        ("a.txt", "text/plain; charset=utf-8", true),
    ] {
        put(&rig, &ann, &format!("path=/{name}"), "<script>alert(1)</script>").await;
        let shown = ann.send(&format!("GET /v2/drive/content?path=/{name}"), NONE).await;
        let policy = shown.header("content-security-policy").unwrap();
        assert!(policy.starts_with("default-src 'none'"), "{policy}");
        assert_eq!(policy.contains("sandbox"), is_sandboxed, "{name}");
        let found = ["content-type", "x-content-type-options"].map(|it| shown.header(it).unwrap());
        assert_eq!(found, [media_type, "nosniff"]);
    }
}

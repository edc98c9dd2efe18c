//! `WebDAV`: the suite litmus, rclone, two client libraries, and what file managers do besides.

use std::fs;
use std::path::Path;

use data_encoding::BASE64;
use rig::{ask, rig};
use serde_json::{Value, json};
use testkit::{folder, tool};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::process::Command;

use super::files::{noise, put, read, text};
use crate::chat::person::{NONE, Person, column};

pub(super) const LOCK: &str = "<lockinfo xmlns='DAV:'><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>";

const SET_TIME: &str = "<propertyupdate xmlns='DAV:'><set><prop><Win32LastModifiedTime xmlns='urn:schemas-microsoft-com:'>\
    Thu, 01 Jan 2015 00:00:00 GMT</Win32LastModifiedTime></prop></set></propertyupdate>";

pub(super) fn script(name: &str) -> String {
    format!("{}/drive/clients/{name}", env!("CARGO_MANIFEST_DIR"))
}

pub(super) async fn key(user: &Person<'_>, body: Value) -> [String; 2] {
    let key = user.does("POST /v2/me/access-keys", body).await;
    ["access_key_id", "secret_access_key"].map(|it| text(&key[it]))
}

async fn run(command: &mut Command, home: &Path) -> String {
    let output = command
        .env_clear()
        .env("HOME", home)
        .current_dir(home)
        .output()
        .await
        .expect("it is a program");
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success(), "{said}");
    said
}

#[tokio::test(flavor = "multi_thread")]
async fn litmus_passes() {
    let Some(program) = tool("ROOST_TEST_LITMUS") else { return };
    let rig = rig().await;
    let key = key(&Person::new(&rig, "ann").await, json!({ "bucket": ".drive" })).await;
    let said =
        run(Command::new(program).arg(format!("{}/dav/", rig.url())).args(key), &folder("litmus"))
            .await;
    let is_whole = said.matches(" 0 failed. 100.0%").count() == 5;
    // hyper cuts a fragment off the path before a route sees it.
    let is_warned = said.lines().any(|it| it.contains("WARNING") && !it.contains("fragment"));
    assert!(is_whole && !is_warned && !said.contains("SKIPPED"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn rclone_synchronizes_and_checks() {
    let Some(program) = tool("ROOST_TEST_RCLONE") else { return };
    let (rig, home) = (rig().await, folder("rclone-webdav"));
    let (ann, url) = (Person::new(&rig, "ann").await, format!("{}/dav/", rig.url()));
    let rclone = async |arguments: &[&str]| {
        let remote = ["--webdav-url", &url, "--webdav-bearer-token", &ann.token];
        run(Command::new(&program).args(remote).args(arguments), &home).await
    };
    fs::create_dir_all(home.join("files/sub")).unwrap();
    for (name, bytes) in
        [("a.txt", 64), ("sub/ü 한 #&%+.txt", 70_000), ("sub/empty", 0), ("large.bin", 6 << 20)]
    {
        fs::write(home.join("files").join(name), noise(1, bytes)).unwrap();
    }
    rclone(&["sync", "files", ":webdav:today"]).await;
    fs::rename(home.join("files/a.txt"), home.join("files/b.txt")).unwrap();
    rclone(&["sync", "files", ":webdav:today"]).await;
    rclone(&["move", ":webdav:today", ":webdav:old/day"]).await;
    let said = rclone(&["check", "--download", "files", ":webdav:old/day"]).await;
    assert!(said.contains("0 differences") && said.contains("4 matching"), "{said}");
    rclone(&["moveto", ":webdav:old/day/b.txt", ":webdav:old/day/B.txt"]).await;
    assert_eq!(ann.get("/v2/drive/entry?path=/old/day/b.txt").await["name"], "B.txt");
    for [from, to] in [["B.txt", "é"], ["é", "e\u{301}"], ["e\u{301}", "é"]] {
        rclone(&["moveto", &format!(":webdav:old/day/{from}"), &format!(":webdav:old/day/{to}")])
            .await;
        assert_eq!(ann.get("/v2/drive/entry?path=/old/day/%C3%A9").await["name"], to);
    }
}

#[tokio::test]
async fn client_libraries_list_copy_and_lock() {
    let tools = ["ROOST_TEST_WEBDAV_JS", "ROOST_TEST_WEBDAV_PYTHON"].map(tool);
    let [Some(modules), Some(python)] = tools else { return };
    let (rig, home) = (rig().await, folder("webdav-libraries"));
    for (handle, program, arguments) in [
        ("ann", "node".to_owned(), vec![script("webdav.mjs"), modules]),
        ("ben", python, vec![script("webdav.py")]),
    ] {
        let key = key(&Person::new(&rig, handle).await, json!({ "bucket": ".drive" })).await;
        run(Command::new(program).args(arguments).arg(rig.url()).args(key), &home).await;
    }
}

#[tokio::test]
async fn only_keys_of_the_drive_open_it() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    let reader = key(&ann, json!({ "bucket": ".drive", "is_read_only": true })).await;
    let cases = [
        (reader.join(":"), [207, 403]),
        (format!("{}:wrong", reader[0]), [401, 401]),
        (key(&ann, json!({})).await.join(":"), [401, 401]),
        ("ann:correct horse".to_owned(), [401, 401]),
        (format!("ann:{}", ann.token), [207, 201]),
    ];
    for (login, expected) in cases {
        for (line, status) in ["PROPFIND /dav/", "MKCOL /dav/a"].into_iter().zip(expected) {
            let basic = format!("Authorization: Basic {}", BASE64.encode(login.as_bytes()));
            let answer = rig.send(ask(line).header(basic).header("Depth: 1")).await;
            assert_eq!(
                (answer.status, answer.header("www-authenticate").is_some()),
                (status, status == 401),
                "{login}"
            );
        }
    }
}

#[tokio::test]
async fn an_upload_that_is_overtaken_short_or_locked_out_stores_nothing() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    let send = async |line: &str, header: &str, body: &str| {
        rig.send(ask(line).token(&ann.token).header(header).bytes(body)).await
    };
    let lock = send("LOCK /dav/a", "Depth: 0", LOCK).await;
    let token = lock.header("lock-token").expect("it is locked");
    assert_eq!(put(&rig, &ann, "path=/A", "other").await.code(), "drive_locked");
    let first = send("PUT /dav/a", &format!("If: ({token})"), "one").await;
    assert_eq!(send("UNLOCK /dav/a", &format!("Lock-Token: {token}"), "").await.status, 204);

    let mut slow = TcpStream::connect(rig.url().trim_start_matches("http://")).await.unwrap();
    let head = format!(
        "PUT /dav/a HTTP/1.1\r\nHost: test\r\nConnection: close\r\nAuthorization: Bearer {}\r\nIf-Match: {}\r\n\
        Expect: 100-continue\r\nContent-Length: 4\r\n\r\n",
        ann.token,
        first.header("etag").expect("it is stored"),
    );
    slow.write_all(head.as_bytes()).await.unwrap();
    slow.read_exact(&mut [0; "HTTP/1.1 100 Continue\r\n\r\n".len()]).await.unwrap();
    send("PUT /dav/saved", "Depth: 0", "two").await;
    assert_eq!(send("MOVE /dav/saved", "Destination: /dav/a", "").await.status, 204);
    slow.write_all(b"late").await.unwrap();
    let mut answer = String::new();
    slow.read_to_string(&mut answer).await.unwrap();
    assert!(answer.starts_with("HTTP/1.1 412"), "{answer}");

    for (header, status) in [
        ("X-Expected-Entity-Length: 9", 400),
        ("Content-Range: bytes 0-4/9", 400),
        ("Content-MD5: 1B2M2Y8AsgTpgAmY7PhCfg==", 400),
        ("OC-Checksum: SHA1:00", 400),
        ("OC-Checksum: CRC:00", 400),
        ("If-None-Match: *", 412),
    ] {
        assert_eq!(send("PUT /dav/a", header, "short").await.status, status, "{header}");
    }
    let revisions = ann.get("/v2/drive/revisions?path=/a").await;
    assert_eq!(
        (read(&ann, "/a").await, column(&revisions["items"], "/size")),
        ("two".into(), json!([3, 3]))
    );
}

#[tokio::test]
async fn a_report_has_the_changes_and_a_listing_is_whole_or_an_error() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    let report = async |token: &str| {
        let body = format!(
            "<sync-collection xmlns='DAV:'><sync-token>{token}</sync-token><sync-level>infinite</sync-level>\
            <prop><getetag/></prop></sync-collection>"
        );
        let answer = rig.send(ask("REPORT /dav/").token(&ann.token).bytes(body)).await;
        let all = |tag: &str| {
            answer
                .text()
                .split(tag)
                .skip(1)
                .filter_map(|it| Some(it.split_once('<')?.0.to_owned()))
                .collect::<Vec<_>>()
        };
        (answer.status, all("<D:href>"), all("<D:sync-token>").concat())
    };
    put(&rig, &ann, "path=/d/a", "one").await;
    let (_, hrefs, token) = report("").await;
    assert_eq!(hrefs, ["/dav/d/", "/dav/d/a"]);
    assert_eq!(report(&token).await, (207, Vec::new(), token.clone()));
    ann.does("POST /v2/drive/moves", json!({ "from": "/d/a", "to": "/d/b" })).await;
    assert_eq!(report(&token).await.1, ["/dav/d/b", "/dav/d/a"]);
    assert_eq!(report("urn:roost:drive:9.9").await.0, 403);

    let content = ann.get("/v2/drive/entry?path=/d/b").await["file"]["content"].take();
    for page in 0..11 {
        let files: Vec<_> = (0..100)
            .map(|it| json!({ "path": format!("/many/{page}-{it}"), "content": content }))
            .collect();
        ann.does("POST /v2/drive/commits", json!({ "files": files })).await;
    }
    let listed = rig.send(ask("PROPFIND /dav/many").token(&ann.token).header("Depth: 1")).await;
    assert_eq!(listed.text().matches("<D:response>").count(), 1_101);
    assert_eq!(
        ann.send("PROPFIND /dav/", NONE).await.text().matches("<D:response>").count(),
        1_104
    );
    ann.cannot("PUT /dav/Icon%0D", NONE, "drive_request_malformed").await;
    ann.cannot("PROPFIND /dav/none", NONE, "drive_path_unknown").await;
}

#[tokio::test]
async fn a_save_by_way_of_a_backup_keeps_the_file_and_another_case_is_another_name() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    let entry = put(&rig, &ann, "path=/d/doc", "one").await.json()["entry"].take();
    for (line, header, body, status) in [
        ("PUT /dav/d/new", "Content-MD5: uKn3Fdu2T9XFbneDxoIKYQ==", "two", 201),
        (
            "PUT /dav/d/new",
            "OC-Checksum: ADLER32:1 MD5:B8A9F715DBB64FD5C56E7783C6820A61",
            "two",
            204,
        ),
        ("PUT /dav/d/new", "X-OC-Mtime: -1.5", "two", 204),
        ("MOVE /dav/d/doc", "Destination: /dav/d/old", "", 201),
        ("MOVE /dav/d/new", "Destination: /dav/d/doc", "", 201),
        ("PROPPATCH /dav/d/doc", "Depth: 0", SET_TIME, 207),
        ("LOCK /dav/d/doc", "Depth: 0", LOCK, 200),
        ("DELETE /dav/d/old", "Depth: 0", "", 204),
        ("PUT /dav/d/DOC", "Depth: 0", "three", 409),
        ("PUT /dav/D/other", "Depth: 0", "three", 409),
        ("PUT /dav/d/other/", "Depth: 0", "three", 405),
        ("DELETE /dav/D/doc", "Depth: 0", "", 404),
        ("MKCOL /dav/%C3%A9", "Depth: 0", "", 201),
        ("PUT /dav/e%CC%81/a", "Depth: 0", "three", 409),
        ("PUT /dav/e%CC%81/a", "User-Agent: WebDAVFS/3.0.0", "three", 201),
        ("DELETE /dav/e%CC%81/a", "Depth: 0", "", 404),
        ("COPY /dav/d/doc", "Destination: /dav/e%CC%81/a", "", 409),
    ] {
        let answer = rig.send(ask(line).token(&ann.token).header(header).bytes(body)).await;
        assert_eq!(answer.status, status, "{line}: {answer:?}");
    }
    ann.does("DELETE /v2/drive/trash", NONE).await;
    let entries = ann.get("/v2/drive/entries?path=/d").await["items"].take();
    assert_eq!(column(&entries, "/entry"), json!([entry]));
    assert!(text(&entries[0]["file"]["modified_at"]).starts_with("2015-01-01"), "{entries}");
    let revisions = ann.get("/v2/drive/revisions?path=/d/doc").await["items"].take();
    assert_eq!(
        (read(&ann, "/d/doc").await, column(&revisions, "/size")),
        ("two".into(), json!([3, 3]))
    );
}

#[tokio::test]
async fn a_link_shows_a_write_into_its_file_but_no_other_file() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    let cases = [
        ("PUT n", Some("new")),
        ("MOVE n n~, PUT n, DELETE n~", Some("old")),
        ("PUT n~, MOVE n n~, PUT n", Some("old")),
        ("PUT other, MOVE other n", Some("old")),
        ("MOVE n delivered, PUT n", Some("old")),
        ("PUT m, MOVE n t, MOVE m n, MOVE t m", Some("old")),
        ("DELETE n, PUT n", None),
    ];
    for (case, (steps, expected)) in cases.into_iter().enumerate() {
        put(&rig, &ann, &format!("path=/{case}/n"), "old").await;
        let link = ann.does("POST /v2/drive/links", json!({ "path": format!("/{case}/n") })).await;
        for step in steps.split(", ") {
            let words: Vec<_> = step.split(' ').collect();
            let request = ask(&format!("{} /dav/{case}/{}", words[0], words[1])).token(&ann.token);
            let request = match words[0] {
                "MOVE" => request.header(format!("Destination: /dav/{case}/{}", words[2])),
                "PUT" => request.bytes("new"),
                _ => request,
            };
            assert!(rig.send(request).await.status < 300, "{steps}: {step}");
        }
        let visit = format!("GET /v2/drive/content?share={}", text(&link["share"]));
        let shown = rig.send(ask(&visit)).await;
        assert_eq!((shown.status != 404).then(|| shown.text()), expected, "{steps}");
    }
}

#[tokio::test]
async fn windows_reads_the_time_of_the_last_write() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    put(&rig, &ann, "path=/a", "one").await;
    rig.send(ask("PROPPATCH /dav/a").token(&ann.token).bytes(SET_TIME)).await;
    rig.send(ask("PUT /dav/a").token(&ann.token).header("X-OC-Mtime: 86400").bytes("two")).await;
    let found = ann.send("PROPFIND /dav/a", NONE).await;
    assert!(found.text().contains("02 Jan 1970 00:00:00 GMT</Win32LastModifiedTime>"), "{found:?}");
}

#[tokio::test]
async fn a_tree_that_is_copied_in_part_says_so() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    // The file of the copy would be too deep.
    let deep = "/a".repeat(40);
    put(&rig, &ann, &format!("path={deep}/file"), "one").await;
    let to = "/b".repeat(30);
    put(&rig, &ann, &format!("path={to}/file"), "one").await;
    let copy = ask("COPY /dav/a").token(&ann.token).header(format!("Destination: /dav{to}/a"));
    assert_eq!(rig.send(copy).await.code(), "partly_done");
}

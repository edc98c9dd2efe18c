//! Files, revisions, trash, changes and quota of one's own drive.

use std::fs;

use actors::drive::api::BlockHash;
use config::Config;
use rig::{Rig, TestResponse, ask, quick, rig};
use serde_json::{Value, json};
use testkit::{folder, until};

use super::webdav::key;
use crate::chat::person::{NONE, Person, column};
use crate::cold_storage::{age, files_in, run};

/// Uploads a text with these parameters.
pub(crate) async fn put(
    rig: &Rig,
    user: &Person<'_>,
    parameters: &str,
    text: &str,
) -> TestResponse {
    rig.send(ask(&format!("PUT /v2/drive/content?{parameters}")).token(&user.token).bytes(text))
        .await
}

pub(super) async fn read(user: &Person<'_>, path: &str) -> String {
    user.send(&format!("GET /files/download?path={path}"), NONE).await.text().to_owned()
}

/// All paths of a drive, read in pages of two.
pub(super) async fn paths(user: &Person<'_>) -> Vec<String> {
    let (mut paths, mut cursor) = (Vec::new(), Some(String::new()));
    while let Some(behind) = cursor {
        let page = user.get(&format!("/v2/drive/entries?is_recursive=true&limit=2{behind}")).await;
        paths.extend(page["items"].as_array().expect("a list").iter().map(|it| text(&it["path"])));
        let encoded =
            |it: &str| it.bytes().map(|it| format!("%{it:02X}")).collect::<Vec<_>>().concat();
        cursor = page["next"].as_str().map(|it| format!("&cursor={}", encoded(it)));
    }
    paths
}

pub(super) fn text(value: &Value) -> String {
    value.as_str().expect("a text").to_owned()
}

/// Text that does not repeat.
pub(super) fn noise(seed: u8, bytes: usize) -> String {
    (0..bytes / 64)
        .map(|it| BlockHash::of(&[&[seed], &it.to_be_bytes()[..]].concat()).to_string())
        .collect()
}

#[tokio::test]
async fn first_writer_wins_and_revisions_come_back() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    let first =
        rig.send(ask("POST /files/upload?path=/Notes/a.txt").token(&ann.token).bytes("one")).await;
    let base = text(&first.json()["file"]["revision"]);
    let edit = format!("path=/notes/A.TXT&base={base}");
    assert_eq!(put(&rig, &ann, &edit, "two").await.field("path"), "/Notes/a.txt");
    let copy = put(&rig, &ann, &edit, "three").await.field("name");
    assert!(copy.starts_with("a (conflicted copy 2") && copy.ends_with(").txt"), "{copy}");
    assert_eq!(
        put(&rig, &ann, &edit, "three").await.field("name"),
        copy,
        "a repeat changes nothing"
    );
    assert_eq!(read(&ann, "/Notes/a.txt").await, "two");

    ann.does("POST /v2/drive/moves", json!({ "from": "/Notes/a.txt", "to": "/한/b" })).await;
    let decomposed = "/%E1%84%92%E1%85%A1%E1%86%AB/b";
    assert_eq!(read(&ann, &format!("{decomposed}&revision={base}")).await, "one");
    ann.does("POST /v2/drive/revisions", json!({ "path": "/한/b", "revision": base })).await;
    let all = ann.get(&format!("/files/list_revisions?path={decomposed}")).await;
    assert_eq!(
        (read(&ann, decomposed).await, column(&all["revisions"], "/size")),
        ("one".into(), json!([3, 3, 3]))
    );

    let deep = "/d".repeat(64);
    for (from, to, code) in [
        ("/Notes", "/notes/inner", "drive_into_itself"),
        ("/Notes", "/한", "drive_path_taken"),
        ("/Notes", "/한/b/c", "drive_not_folder"),
        ("/Notes", &deep, "drive_path_size"),
        ("/Notes", "/../x", "invalid_input"),
        ("/nothing", "/x", "drive_path_unknown"),
        ("/", "/x", "drive_root"),
    ] {
        ann.cannot("POST /v2/drive/moves", json!({ "from": from, "to": to }), code).await;
    }
    ann.cannot(
        &format!("DELETE /v2/drive/entry?path={decomposed}&base={base}"),
        NONE,
        "drive_changed",
    )
    .await;
    assert_eq!(
        paths(&ann).await,
        ["/Notes".to_owned(), format!("/Notes/{copy}"), "/한".into(), "/한/b".into()]
    );
}

#[tokio::test]
async fn changes_are_awaited_and_a_moved_folder_is_one() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    let changes = async |cursor: &Value, more: &str| {
        ann.get(&format!("/v2/drive/changes?cursor={}{more}", text(cursor))).await
    };
    let begin = ann.get("/v2/drive/entries").await["changes"].take();
    let mut live = ann.follows(&format!("drive:{}", ann.id)).await.expect("it is her own");
    let (first, _) = tokio::join!(changes(&begin, "&wait_seconds=50"), async {
        // A shorter wait ends empty, while the longer one continues.
        assert_eq!(changes(&begin, "&wait_seconds=1").await["items"], json!([]));
        put(&rig, &ann, "path=/a/b", "one").await
    });
    assert_eq!(column(&first["items"], "/entry/path"), json!(["/a", "/a/b"]));
    live.gets("/name", json!("b")).await;
    assert_eq!(changes(&first["next"], "").await["items"], json!([]));

    put(&rig, &ann, "path=/a/c", "two").await;
    ann.cannot(
        &format!("DELETE /v2/drive/entry?path=/a&since={}", text(&first["next"])),
        NONE,
        "drive_changed",
    )
    .await;
    ann.does("POST /v2/drive/moves", json!({ "from": "/a", "to": "/z" })).await;
    let later = changes(&first["next"], "").await["items"].take();
    let found = ["/path", "/entry/name", "/is_tree"].map(|it| column(&later, it));
    assert_eq!(found, [json!(["/a", "/z"]), json!([null, "z"]), json!([false, true])]);
    ann.cannot("GET /v2/drive/changes?cursor=1.1", NONE, "drive_cursor_expired").await;
    assert!(Person::new(&rig, "ben").await.follows(&format!("drive:{}", ann.id)).await.is_none());
}

#[tokio::test]
async fn trash_search_export_and_quota_follow_the_files() {
    let settings = [("objects.quota_mib".to_owned(), 8)].into();
    let rig = Rig::start(&Config { settings, ..quick() }).await;
    let (ann, ben) = (Person::new(&rig, "ann").await, Person::new(&rig, "ben").await);
    let large = noise(1, 3 << 20);
    for path in ["/a/magpie.txt", "/a/copy.txt"] {
        assert_eq!(put(&rig, &ann, &format!("path={path}"), &large).await.status, 201);
    }
    let range = ask("GET /v2/drive/content?path=/a/copy.txt").header("Range: bytes=100000-3000000");
    assert_eq!(rig.send(range.token(&ann.token)).await.text(), &large[100_000..=3_000_000]);
    let refused = put(&rig, &ann, "path=/more", &noise(2, 6 << 20)).await;
    assert_eq!((refused.status, &*refused.code()), (507, "storage_quota"));
    ann.finds("/v2/me/storage", "/used_bytes", json!(3 << 20)).await;
    ann.finds("/v2/search?q=magpie&kind=drive", "/items/0/drive/path", json!("/a/magpie.txt"))
        .await;
    assert_eq!(ben.get("/v2/search?q=magpie").await["total"], 0);
    let exported = ann.get("/v2/me/export?cursor=drive").await;
    assert_eq!(column(&exported["items"], "/path"), json!(["/a", "/a/magpie.txt", "/a/copy.txt"]));

    ann.does("DELETE /v2/drive/entry?path=/a", NONE).await;
    assert_eq!(ann.get("/v2/search?q=magpie").await["items"], json!([]));
    put(&rig, &ann, "path=/a", "").await;
    let item = text(&ann.get("/v2/drive/trash").await["items"][0]["item"]);
    let back = text(&ann.does(&format!("POST /v2/drive/trash/{item}/restore"), NONE).await["path"]);
    assert!(back.starts_with("/a (conflicted copy"), "{back}");
    assert_eq!(paths(&ann).await.len(), 4);
    ann.does(&format!("DELETE /v2/drive/entry?path={}", back.replace(' ', "+")), NONE).await;
    ann.does("DELETE /v2/drive/trash", NONE).await;
    ann.finds("/v2/me/storage", "/used_bytes", json!(0)).await;
}

#[tokio::test]
async fn blocks_are_sent_once_and_outlive_the_daily_check_in_cold_storage() {
    let (place, cold) = (folder("drive-place"), folder("drive-cold"));
    let config = quick().with("blobs", "place", place.display().to_string());
    let config = config.with("blobs", "cold_place", cold.display().to_string());
    let rig = Rig::start(&config.with("blobs", "cold_after_days", 7)).await;
    let (ann, hashes) =
        (Person::new(&rig, "ann").await, [b"one", b"two"].map(|it| BlockHash::of(it)));
    let commit = json!({ "files": [{ "path": "/1", "content": hashes[0] }, { "path": "/2", "content": hashes[1] }] });
    let send = async |body: &str| {
        rig.send(ask("POST /v2/drive/blocks").token(&ann.token).bytes(body)).await.status
    };
    assert_eq!([send("\0\0\0\x04one").await, send("\0\0\0\x03one").await], [422, 204]);
    let missing = ann.does("POST /v2/drive/blocks/missing", json!({ "hashes": hashes })).await;
    assert_eq!(missing["missing"], json!([hashes[1]]));
    ann.cannot("POST /v2/drive/commits", commit.clone(), "drive_blocks_missing").await;
    assert_eq!(paths(&ann).await, [""; 0]);
    assert_eq!(send("\0\0\0\x03one\0\0\0\x03two").await, 204);
    ann.cannot("POST /v2/drive/lists", json!({ "lists": [hashes] }), "drive_list").await;
    ann.does("POST /v2/drive/commits", commit.clone()).await;
    Person::new(&rig, "ben")
        .await
        .cannot("POST /v2/drive/commits", commit, "drive_blocks_missing")
        .await;

    let blobs = place.join("blobs").join(&ann.id);
    let stray = blobs.join("0000000000000g000000000001");
    fs::write(&stray, "named by nothing").unwrap();
    for it in &files_in(&place) {
        age(it);
    }
    run(&rig, "objects.check", async || !stray.exists()).await;
    run(&rig, "objects.tier", async || files_in(&blobs).is_empty()).await;
    assert_eq!([read(&ann, "/1").await, read(&ann, "/2").await], ["one", "two"]);
}

#[tokio::test]
async fn a_file_of_100_gib_is_committed_and_read_anywhere() {
    let rig = rig().await;
    let (ann, block) = (Person::new(&rig, "ann").await, noise(3, 256 << 10));
    let mut hash = text(&put(&rig, &ann, "path=/block", &block).await.json()["file"]["content"])
        .parse()
        .unwrap();
    for count in [256, 200, 8] {
        let list: Vec<BlockHash> = vec![hash; count];
        ann.does("POST /v2/drive/lists", json!({ "lists": [list] })).await;
        hash = BlockHash::of_list(&list);
    }
    ann.does("POST /v2/drive/commits", json!({ "files": [{ "path": "/large", "content": hash }] }))
        .await;
    assert_eq!(ann.get("/v2/drive/entry?path=/large").await["file"]["size"], 100_u64 << 30);
    let end = ask("GET /v2/drive/content?path=/large")
        .header(format!("Range: bytes=-{}", 2 * block.len()));
    assert_eq!(rig.send(end.token(&ann.token)).await.text(), block.repeat(2));
}

#[tokio::test]
async fn the_key_of_a_device_opens_files_and_nothing_else_until_it_is_revoked() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    let device = key(&ann, json!({ "bucket": ".drive" })).await;
    let tokens = [
        device.join(":"),
        key(&ann, json!({ "bucket": ".drive", "is_read_only": true })).await.join(":"),
        key(&ann, json!({})).await.join(":"),
        format!("{}:wrong", device[0]),
    ];
    let cases = [
        ("PUT /v2/drive/content?path=/a", "one", 201, 403),
        ("GET /v2/drive/content?path=/a", "", 200, 200),
        ("GET /v2/drive/entries", "", 200, 200),
        ("GET /v2/drive/shares", "", 200, 200),
        ("POST /v2/drive/blocks", "\0\0\0\x01a", 204, 403),
        ("POST /v2/drive/blocks/missing", r#"{"hashes": []}"#, 200, 200),
        ("POST /v2/drive/ranges", r#"{"ranges": []}"#, 200, 200),
        ("POST /v2/drive/moves", r#"{"from": "/a", "to": "/b"}"#, 200, 403),
        ("POST /v2/drive/links", r#"{"path": "/b"}"#, 401, 401),
        ("DELETE /v2/drive/entry?path=/b", "", 204, 403),
        ("DELETE /v2/drive/trash", "", 401, 401),
        ("POST /v2/me/access-keys", "{}", 401, 401),
        ("PUT /session", "", 401, 401),
        ("MKCOL /dav/c", "", 201, 403),
    ];
    for (line, body, of_writer, of_reader) in cases {
        for (token, status) in tokens.iter().zip([of_writer, of_reader, 401, 401]) {
            let answer = rig.send(ask(line).token(token).json(body)).await;
            assert_eq!(answer.status, status, "{line}: {answer:?}");
        }
    }
    ann.does(&format!("DELETE /v2/me/access-keys/{}", device[0]), NONE).await;
    for line in ["GET /v2/drive/entries", "GET /v2/drive/content"] {
        until(line, async || rig.send(ask(line).token(&tokens[0])).await.status == 401).await;
    }
}

#[tokio::test]
async fn a_recursive_listing_has_each_entry_of_wide_folders_once() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    // A listing reads 128 siblings at once: one folder ends with such a read, and the other just behind it.
    let mut expected = Vec::new();
    for (folder, count) in [("/a", 256), ("/b", 129)] {
        let paths: Vec<_> = (0..count).map(|it| format!("{folder}/{it:03}")).collect();
        for paths in paths.chunks(100) {
            let file = |it| json!({ "path": it, "content": BlockHash::empty() });
            let files: Vec<_> = paths.iter().map(file).collect();
            ann.does("POST /v2/drive/commits", json!({ "files": files })).await;
        }
        expected.push(folder.to_owned());
        expected.extend(paths);
    }
    for limit in [1_000, 200] {
        let page = ann.get(&format!("/v2/drive/entries?is_recursive=true&limit={limit}")).await;
        let listed: Vec<_> =
            page["items"].as_array().unwrap().iter().map(|it| text(&it["path"])).collect();
        assert_eq!(listed, expected[..limit.min(expected.len())]);
    }
}

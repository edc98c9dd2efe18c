//! `roost sync` on real folders, with their failure modes.

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use axum::Router;
use config::Config;
use rig::{Rig, ask, quick, rig};
use serde_json::json;
use testkit::{folder, matching, program, until};
use tokio::net::TcpListener;
use tokio::process::Command;
use tokio::time::sleep;

use super::files::{noise, paths, put, read};
use crate::chat::person::{NONE, Person};
use crate::cold_storage::files_in;

/// Pace of a program that keeps rewriting a file.
const WRITE_INTERVAL: Duration = Duration::from_millis(10);

struct Device {
    folder: PathBuf,
    url: String,
}

impl Device {
    fn new(name: &str, rig: &Rig, user: &Person<'_>) -> Self {
        let home = folder(&format!("sync-{name}"));
        fs::write(home.join("token"), &user.token).expect("it is ours");
        fs::create_dir(home.join("files")).expect("it is ours");
        Self { folder: home.join("files"), url: rig.url() }
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(program("roost"));
        command
            .current_dir(self.folder.with_file_name(""))
            .args(["sync", "files", "--to", &self.url]);
        command.args(arguments).kill_on_drop(true);
        command
    }

    /// Runs the command, and returns its output.
    async fn run(&self, arguments: &[&str], succeeds: bool) -> String {
        let output = self.command(arguments).output().await.expect("it starts");
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert_eq!(output.status.success(), succeeds, "{said}");
        said
    }

    async fn sync(&self) -> String {
        self.run(&[], true).await
    }

    fn write(&self, path: &str, text: &str) {
        let file = self.folder.join(path);
        fs::create_dir_all(file.with_file_name(""))
            .and_then(|()| fs::write(file, text))
            .expect("it is ours");
    }

    /// Each file as `PATH=TEXT`, without the day in the name of a conflicted copy.
    fn files(&self) -> Vec<String> {
        let show = |file: &Path| {
            let path = file
                .strip_prefix(&self.folder)
                .ok()?
                .to_str()
                .filter(|it| !it.starts_with(".roost"))?;
            let path =
                path.split_once(" (conflicted").map_or(path.to_owned(), |it| format!("{}!", it.0));
            Some(format!("{path}={}", fs::read_to_string(file).ok()?))
        };
        let mut all: Vec<_> = files_in(&self.folder).iter().filter_map(|it| show(it)).collect();
        all.sort();
        all
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn offline_edits_end_equal_and_none_is_lost() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    let [one, two] = ["one", "two"].map(|it| Device::new(it, &rig, &ann));
    for path in ["both", "renamed", "gone/old", "case", "con:?\\. ", "e\u{301}"] {
        one.write(path, "0");
    }
    one.sync().await;
    two.sync().await;

    one.write("both", "1");
    fs::rename(one.folder.join("renamed"), one.folder.join("moved")).unwrap();
    fs::rename(one.folder.join("case"), one.folder.join("CASE")).unwrap();
    fs::remove_dir_all(one.folder.join("gone")).unwrap();
    for path in ["both", "renamed", "gone/new", "case"] {
        two.write(path, "2");
        // Its clock is decades behind.
        File::open(two.folder.join(path))
            .unwrap()
            .set_modified(UNIX_EPOCH + Duration::from_secs(9))
            .unwrap();
    }
    one.sync().await;
    assert!(two.sync().await.contains("conflict: /both (conflicted copy"));
    one.sync().await;
    let expected =
        ["CASE=2", "both!=2", "both=1", "con:?\\. =0", "e\u{301}=0", "gone/new=2", "moved=2"];
    assert_eq!([one.files(), two.files()], [expected, expected]);
    assert_eq!(
        fs::metadata(one.folder.join("moved")).unwrap().modified().unwrap(),
        UNIX_EPOCH + Duration::from_secs(9)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn links_twins_ignored_files_and_a_full_quota_leave_the_rest_alone() {
    let settings = [("objects.quota_mib".to_owned(), 2)].into();
    let rig = Rig::start(&Config { settings, ..quick() }).await;
    let ann = Person::new(&rig, "ann").await;
    let (device, outside) = (Device::new("odd", &rig, &ann), folder("sync-outside"));
    for path in ["fine", "twin", "TWIN", "a.tmp", "build/out", ".DS_Store"] {
        device.write(path, "0");
    }
    device.write(".roostignore", "build/\n");
    device.write("large", &noise(1, 3 << 20));
    symlink(&outside, device.folder.join("link")).unwrap();
    for path in ["/link/escaped", "/.ROOST/state.json", "/b.tmp"] {
        put(&rig, &ann, &format!("path={path}"), "1").await;
    }
    let said = device.run(&["--ignore", "*.tmp"], false).await;
    for expected in ["skipped: /link", "differ only in case", "failed: /large", "storage_quota"] {
        assert!(said.contains(expected), "{said}");
    }
    let expected = [
        "/.ROOST",
        "/.ROOST/state.json",
        "/.roostignore",
        "/b.tmp",
        "/fine",
        "/link",
        "/link/escaped",
    ];
    fs::rename(device.folder.join("fine"), device.folder.join("fine\t")).unwrap();
    assert!(device.run(&["--ignore", "*.tmp"], false).await.contains("/fine: it stays"));
    assert_eq!(paths(&ann).await, expected);
    assert!(files_in(&outside).is_empty() && !device.folder.join("b.tmp").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn patterns_hold_from_their_download_on_and_delete_nothing() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    let device = Device::new("patterns", &rig, &ann);
    for (path, text) in
        [("/.roostignore", "*.log"), ("/d/.roostignore", "!a.log\n/b"), ("/d/b", "")]
    {
        put(&rig, &ann, &format!("path={path}"), text).await;
    }
    for path in ["a.log", "b", "d/a.log"] {
        device.write(path, "0");
    }
    assert!(device.run(&["--ignore", "["], false).await.contains("unclosed"));
    assert!(device.sync().await.contains("skipped: /d/a.log: the pattern *.log"));
    device.run(&["--accept-patterns"], true).await;
    assert_eq!(
        paths(&ann).await,
        ["/.roostignore", "/b", "/d", "/d/.roostignore", "/d/a.log", "/d/b"]
    );

    fs::remove_file(device.folder.join("b")).unwrap();
    device.run(&["--ignore", "b"], true).await;
    fs::remove_file(device.folder.join(".roost/ignored.json")).unwrap();
    device.sync().await;
    assert!(device.folder.join("b").exists() && !device.folder.join("d/b").exists());

    // Neither a deleted folder, a malformed rule nor a conflict uploads an ignored file.
    device.write("d/b", "secret");
    ann.does("DELETE /v2/drive/entry?path=/d", NONE).await;
    device.sync().await;
    let replace =
        async |text| rig.send(ask("PUT /dav/.roostignore").token(&ann.token).bytes(text)).await;
    replace("[z-a]").await;
    assert!(device.run(&[], false).await.contains(".roostignore is refused"));
    replace("*.log").await;
    device.sync().await;
    replace("*.log\n*.key").await;
    let windows: Vec<_> = "\u{feff}*.pem\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    fs::write(device.folder.join(".roostignore"), windows).unwrap();
    device.write("a.key", "secret");
    device.write("a.pem", "secret");
    device.sync().await;
    assert_eq!(paths(&ann).await[2..], ["/b", "/d", "/d/.roostignore"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_root_or_an_unconfirmed_deletion_deletes_nothing() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    let device = Device::new("root", &rig, &ann);
    (0..6).for_each(|it| device.write(&format!("d/{it}"), "0"));
    device.run(&["--path", "/backup"], true).await;
    assert!(device.run(&["--path", "/other"], false).await.contains("belongs to /backup"));

    let away = device.folder.with_file_name("away");
    fs::rename(&device.folder, &away).unwrap();
    assert!(device.run(&[], false).await.contains("No such file"));
    fs::rename(&away, &device.folder).unwrap();
    ann.does("POST /v2/drive/moves", json!({ "from": "/backup", "to": "/away" })).await;
    assert!(device.run(&[], false).await.contains("/backup is gone"));
    put(&rig, &ann, "path=/backup/other", "1").await;
    assert!(device.run(&[], false).await.contains("/backup is another folder"));
    ann.does("POST /v2/drive/moves", json!({ "from": "/backup", "to": "/away/d/other" })).await;
    ann.does("POST /v2/drive/moves", json!({ "from": "/away", "to": "/backup" })).await;

    device.sync().await;
    let copy = Device::new("copy", &rig, &ann);
    fs::rename(device.folder.join(".roost"), copy.folder.join(".roost")).unwrap();
    copy.sync().await;
    device.run(&["--path", "/backup"], true).await;
    assert_eq!(copy.files(), device.files());

    fs::remove_dir_all(device.folder.join("d")).unwrap();
    assert!(device.run(&[], false).await.contains("7 of 7 files would be deleted"));
    assert_eq!(paths(&ann).await.len(), 10);
    device.run(&["--allow-deletes"], true).await;
    assert_eq!(ann.get("/v2/drive/trash").await["items"].as_array().map(Vec::len), Some(1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_name_that_would_leave_the_folder_is_refused() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    let entries = json!({ "items": [{ "entry": ann.id, "path": "/../escaped", "file": null }], "next": null, "changes": "0.0" });
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let device = Device {
        url: format!("http://{}", listener.local_addr().unwrap()),
        ..Device::new("escape", &rig, &ann)
    };
    let server = axum::serve(listener, Router::new().fallback(async move || entries.to_string()));
    tokio::select! {
        said = device.run(&[], false) => assert!(said.contains("neither `.` nor `..`"), "{said}"),
        ended = server.into_future() => panic!("{ended:?}"),
    }
    assert!(!device.folder.with_file_name("escaped").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn watching_follows_both_sides_and_stores_no_torn_file() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    let device = Device::new("watch", &rig, &ann);
    let _watching = device.command(&["--watch"]).spawn().expect("it starts");
    put(&rig, &ann, "path=/d/a", "1").await;
    until("the file arrives", async || matching(device.files(), |it| *it == ["d/a=1"])).await;
    assert!(device.run(&[], false).await.contains("in use by another"));
    ann.does("DELETE /v2/drive/entry?path=/d", NONE).await;
    until("the folder is removed", async || !device.folder.join("d").exists()).await;

    // Each version is one letter, written in place. A revision may be cut short as the file was, but never has two letters.
    for letter in ('a'..='z').cycle().take(26 * 4) {
        device.write("busy", &letter.to_string().repeat(5 << 20));
        sleep(WRITE_INTERVAL).await;
    }
    device.write("busy", "done");
    ann.finds("/v2/drive/entries", "/items/0/file/size", json!(4)).await;
    for revision in
        ann.get("/v2/drive/revisions?path=/busy").await["items"].as_array().unwrap().iter().skip(1)
    {
        let text =
            read(&ann, &format!("/busy&revision={}", revision["revision"].as_str().unwrap())).await;
        assert!(text.bytes().all(|it| it == text.as_bytes()[0]), "{revision}");
    }
}

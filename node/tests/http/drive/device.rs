//! A device as its user runs it: the login, shared folders, the local trash, the status and `--watch`.

use std::fs;
use std::time::Duration;

use rig::{Rig, ask, rig};
use serde_json::json;
use testkit::{folder, matching, program, skip, until};
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::{Child, Command};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::files::{paths, read};
use crate::access::login::Laptop;
use crate::accounts::second_factor::App;
use crate::chat::person::{NONE, Person};

/// The pauses of `--watch` after two failed runs.
const TWO_PAUSES: Duration = Duration::from_secs(6);

/// A home with the empty folder `files`, and a key of its own.
async fn device(name: &str, rig: &Rig, user: &Person<'_>) -> Laptop {
    let laptop = Laptop(folder(&format!("device-{name}")));
    let login = format!("echo {} | roost login {} --device {name}", user.token, rig.url());
    laptop.prints(&format!("mkdir files; {login}"), "new key").await;
    laptop
}

fn watch(laptop: &Laptop, arguments: &[&str]) -> Child {
    let mut command = Command::new(program("roost"));
    command.current_dir(&laptop.0).env("HOME", &laptop.0).env_remove("XDG_CONFIG_HOME");
    command.args(["sync", "files", "--watch"]).args(arguments);
    command.kill_on_drop(true).spawn().expect("it starts")
}

async fn status_shows(laptop: &Laptop, expected: &str) {
    let fits = |it: &Result<String, String>| it.as_ref().is_ok_and(|it| it.contains(expected));
    let status = async || laptop.shell("cd files; roost sync --status").await;
    until(expected, async || matching(status().await, fits).map(drop)).await;
}

async fn replace(rig: &Rig, user: &Person<'_>, path: &str, text: &str) {
    let answer = rig.send(ask(&format!("PUT /dav{path}")).token(&user.token).bytes(text)).await;
    assert!(answer.status < 300, "{answer:?}");
}

/// Run and path of each file in the trash.
async fn trash(laptop: &Laptop) -> String {
    let columns =
        r#"roost sync files --trash >list; awk 'NR > 1 { printf "%s%s ", $1, $NF }' list"#;
    laptop.prints(columns, "").await.trim().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_device_logs_in_once_with_a_key_that_its_user_revokes() {
    let (rig, laptop) = (rig().await, Laptop(folder("device-login")));
    let ann = rig.register("ann").await;
    let (_, codes) = App::turn_on(&rig, &ann).await;
    let login = |lines: &str| format!("printf '{lines}' | roost login {} --handle ann", rig.url());
    laptop.fails(&login("wrong horse\n"), "password").await;
    laptop.fails(&login("correct horse\n"), "input_missing").await;
    laptop.fails("roost sync .", "login_missing").await;
    laptop.prints(&login(&format!("correct horse\r\n{}\n", codes[0])), "account ann").await;

    let send = async |line: &str| rig.send(ask(line).token(&ann.token)).await;
    let sessions = send("GET /v2/me/sessions").await.json();
    assert_eq!(sessions["items"].as_array().unwrap().len(), 1, "{sessions}");
    let key = send("GET /v2/me/access-keys").await.json()["items"][0].take();
    assert!(key["label"].as_str().unwrap().starts_with("roost sync on "), "{key}");
    laptop.prints("stat -c %a .config/roost/logins/device.json", "600").await;
    laptop.prints("mkdir files; echo 1 >files/a; roost sync files", "1 uploaded").await;
    laptop.fails("roost files list", "login_missing").await;

    send(&format!("DELETE /v2/me/access-keys/{}", key["access_key_id"].as_str().unwrap())).await;
    until("the key ends", async || laptop.shell("roost sync files").await.is_err()).await;
    laptop.fails("roost sync files --watch", "Log in again").await;
    status_shows(&laptop, "token_invalid: the key or token is revoked").await;
    laptop.fails("roost logout; roost sync files", "login_missing").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shared_folder_is_found_by_name_or_key_and_remembered() {
    let rig = rig().await;
    let (ann, bob) = (Person::new(&rig, "ann").await, Person::new(&rig, "bob").await);
    let laptop = device("share", &rig, &bob).await;
    let share = async |path: &str, index: usize| {
        ann.does("POST /v2/drive/folders", json!({ "path": path })).await;
        let member = json!({ "path": path, "user": bob.id, "role": "editor" });
        ann.does("PUT /v2/drive/members", member).await;
        bob.finds("/v2/drive/shares", &format!("/items/{index}/name"), json!("Team")).await;
    };
    share("/Team", 0).await;
    let key = bob.get("/v2/drive/shares").await["items"][0]["share"].take();
    laptop.fails("roost sync files --share Tea", "\"Team\"").await;
    laptop.prints("echo 1 >files/a; roost sync files --share team", "1 uploaded").await;

    share("/Old/Team", 1).await;
    laptop.fails("roost sync files --share Team", "share_ambiguous").await;
    laptop.prints("echo 2 >files/a; roost sync files", "1 uploaded").await;
    assert_eq!(read(&ann, "/Team/a").await, "2\n");
    laptop.prints(&format!("mkdir more; roost sync more --share {key}"), "1 downloaded").await;

    replace(&rig, &ann, "/note", "1").await;
    ann.does("PUT /v2/drive/members", json!({ "path": "/note", "user": bob.id, "role": "viewer" }))
        .await;
    let refused = async || laptop.shell("roost sync more --share note").await.unwrap_err();
    until("the file is named", async || refused().await.contains("a single file")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_trash_brings_files_back_and_replaces_nothing() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    let laptop = device("trash", &rig, &ann).await;
    laptop.fails("roost sync files --trash", "folder_unknown").await;
    let write = "mkdir files/d outside; echo first | tee files/a files/d/b; chmod 700 files/d/b";
    laptop.prints(&format!("{write}; roost sync files"), "2 uploaded").await;
    ann.does("DELETE /v2/drive/entry?path=/d", NONE).await;
    for text in ["second", "third"] {
        replace(&rig, &ann, "/a", text).await;
        laptop.prints("roost sync files", "1 downloaded").await;
    }
    assert_eq!(trash(&laptop).await, "2/a 1/a 1/d/b");
    laptop.prints("stat -c %a files/.roost/trash", "700").await;

    laptop.fails("roost sync files --restore ../a", "neither `.` nor `..`").await;
    laptop.fails("roost sync files --restore a --run 3", "trash_path_unknown").await;
    laptop.fails("roost sync files --restore a --watch", "cannot be used with").await;
    laptop.prints("ln -s ../outside files/d; roost sync files --restore /", "restored: /d (").await;
    laptop.prints("rmdir outside; stat -c %a files/d?*/b", "700").await;
    laptop.prints("roost sync files --restore a --run 1 --json", r#"{"restored":["/a "#).await;
    laptop.prints("cat files/a?* files/a", "first\nthird").await;
    assert_eq!(trash(&laptop).await, "2/a");
    let run = laptop.shell("roost sync files --ignore x --json 2>/dev/null").await.unwrap();
    let run: serde_json::Value = serde_json::from_str(&run).unwrap();
    assert!(run["uploaded"] == 2 && run["skipped"]["/d"].is_string(), "{run}");

    // Versions of a file that keeps changing, and a file above the limit, go before an older file.
    laptop.prints("roost sync files --trash-mib 1", "0 uploaded").await;
    for kib in [400, 401, 402, 1_100, 1] {
        replace(&rig, &ann, "/log", &"x".repeat(kib << 10)).await;
        laptop.prints("roost sync files", "1 downloaded").await;
    }
    assert_eq!(trash(&laptop).await, "5/log 4/log 2/a");
    laptop.prints("roost sync files --trash-mib 0; rmdir files/.roost/trash", "0 uploaded").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clock_that_jumps_ages_the_trash_by_one_day() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    let laptop = device("clock", &rig, &ann).await;
    let Ok(library) = laptop.shell("ls /usr/lib/*/faketime/libfaketimeMT.so.1").await else {
        return skip("there is no libfaketime");
    };
    let sync_at = async |date: &str| {
        let clock = format!("LD_PRELOAD={} FAKETIME='@{date} 12:00:00'", library.trim());
        let line = "NO_FAKE_STAT=1 FAKETIME_DONT_FAKE_MONOTONIC=1 \"$0\" sync files --trash-days 2";
        laptop.prints(&format!("{clock} {line}"), "0 uploaded").await;
    };
    for date in ["2030-01-01", "2030-01-02", "1999-01-01"] {
        replace(&rig, &ann, "/a", date).await;
        sync_at(date).await;
    }
    for date in ["2090-01-01", "2030-01-02", "2090-01-01"] {
        sync_at(date).await;
    }
    assert_eq!(trash(&laptop).await, "2/a 1/a");
    sync_at("2030-01-03").await;
    assert_eq!(trash(&laptop).await, "2/a");
}

#[tokio::test(flavor = "multi_thread")]
async fn watching_goes_on_beside_held_deletions_until_they_are_confirmed() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    let laptop = device("held", &rig, &ann).await;
    let write =
        "cd files; mkdir d e; touch 'Icon\r'; for it in 1 2 3 4 5 6; do echo $it >d/$it; done";
    laptop.prints(write, "").await;
    let mut watching = watch(&laptop, &[]);
    status_shows(&laptop, "/Icon").await;
    laptop.fails("roost sync files --allow-deletes", "in use").await;
    laptop.prints("mv files/d away", "").await;
    status_shows(&laptop, "6 of 6 files would be deleted").await;

    // Folders that are renamed or made anew stay watched.
    let steps = [
        ("mv e f", "/f"),
        ("echo a >f/a", "/f/a"),
        ("rm -r f; mkdir f; echo b >f/b", "/f/b"),
        ("echo c >f/c", "/f/c"),
    ];
    for (line, path) in steps {
        laptop.prints(&format!("cd files; {line}"), "").await;
        let has_both =
            |all: &Vec<String>| [path, "/d/6"].iter().all(|it| all.contains(&(*it).to_owned()));
        until(line, async || matching(paths(&ann).await, has_both)).await;
    }
    laptop.prints("rm files/Icon*; roost sync files --allow-deletes", "confirmed").await;
    status_shows(&laptop, "All was synchronized").await;
    assert_eq!(paths(&ann).await, ["/f", "/f/b", "/f/c"]);
    status_shows(&laptop, "is running").await;
    watching.kill().await.unwrap();
    status_shows(&laptop, "is not running").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_confirmation_covers_no_later_deletions() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    let laptop = device("confirmed", &rig, &ann).await;
    laptop.prints("cd files; mkdir d e; (cd d; touch $(seq 7)); (cd e; touch $(seq 5))", "").await;
    let _watching = watch(&laptop, &[]);
    status_shows(&laptop, "All was synchronized").await;
    laptop.prints("mv files/d .", "").await;
    status_shows(&laptop, "/d: 7 of 12 files").await;
    laptop.prints("roost sync files --allow-deletes", "confirmed").await;
    status_shows(&laptop, "All was synchronized").await;
    laptop.prints("mv files/e .", "").await;
    status_shows(&laptop, "/e: 5 of").await;
    let left = ["/e", "/e/1", "/e/2", "/e/3", "/e/4", "/e/5"];
    until("only the confirmed files are deleted", async || paths(&ann).await == left).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn watching_outlasts_a_broken_proxy_and_pauses_meanwhile() {
    let rig = rig().await;
    let ann = Person::new(&rig, "ann").await;
    let laptop = device("outage", &rig, &ann).await;
    fs::write(laptop.0.join("token"), &ann.token).unwrap();
    replace(&rig, &ann, "/a", "1").await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (url, began) = (format!("http://{}", listener.local_addr().unwrap()), Instant::now());
    let _watching = watch(&laptop, &["--to", &url]);
    let proxy = async {
        for status in ["200 OK", "500 Internal Server Error"] {
            let mut client = listener.accept().await.unwrap().0;
            client.read_u8().await.unwrap();
            let page =
                format!("HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: 3\r\n\r\n<p>");
            client.write_all(page.as_bytes()).await.unwrap();
            client.read_to_end(&mut Vec::new()).await.unwrap();
        }
        status_shows(&laptop, "The last run has stopped").await;
        let mut connections = JoinSet::new();
        while let Ok((mut client, _)) = listener.accept().await {
            let mut node = TcpStream::connect(rig.address).await.unwrap();
            connections.spawn(async move { copy_bidirectional(&mut client, &mut node).await });
        }
    };
    tokio::select! {
        () = proxy => panic!("the proxy has ended"),
        () = until("the file arrives", async || laptop.0.join("files/a").exists()) => {}
    }
    assert!(began.elapsed() >= TWO_PAUSES);
}

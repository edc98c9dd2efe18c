//! Uploaded files and a real virus scanner: clamd, with the signature of the EICAR test file only.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::Path;

use rig::{Rig, ask, quick};
use serde_json::json;
use testkit::{folder, matching, tool, until};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

use crate::chat::person::{NONE, Person, column};
use crate::drive::{put, unzip};
use crate::files::{processed, upload};
use crate::jobs::counts;

/// MD5, length and name. Source: the format of `.hdb` files.
const SIGNATURE: &str = "44d88612fea8a8f36de82e1278abb02f:68:Test-File\n";

/// Starts clamd. It ends when it is dropped.
async fn start(program: &str, folder: &Path, address: SocketAddr) -> Child {
    std::fs::write(folder.join("eicar.hdb"), SIGNATURE).expect("the folder can be written");
    let (place, port) = (folder.display(), address.port());
    let settings = format!(
        "Foreground yes\nDatabaseDirectory {place}\nTemporaryDirectory {place}\nStreamMaxLength 1M\nMaxRecursion 10\nAlertExceedsMax yes\nTCPAddr 127.0.0.1\nTCPSocket {port}\n"
    );
    let file = folder.join("clamd.conf");
    std::fs::write(&file, settings).expect("the folder can be written");
    let mut command = Command::new(program);
    command.arg("--config-file").arg(file).kill_on_drop(true);
    let clamd = command.spawn().expect("it is a program");
    until("clamd listens", async || TcpStream::connect(address).await).await;
    clamd
}

/// Packs bytes into a compressed archive, that into another one, and so on. For clamd each is two levels.
async fn packed(folder: &Path, bytes: &[u8], depth: u32) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    for _ in 0..depth {
        std::fs::write(folder.join("inner"), bytes).expect("the folder can be written");
        let packing = Command::new("tar").args(["-czf", "-", "inner"]).current_dir(folder).output();
        let output = packing.await.expect("there is tar");
        assert!(output.status.success(), "{output:?}");
        bytes = output.stdout;
    }
    bytes
}

async fn drive_hands_out_what_is_clean(rig: &Rig, virus: &str) {
    let (ben, large) = (Person::new(rig, "ben").await, "7".repeat(2 << 20));
    let cases =
        [("/clean", "hello", 200, 200), ("/large", &large, 200, 403), ("/virus", virus, 403, 403)];
    for (path, text, of_owner, of_visitor) in cases {
        let file = put(rig, &ben, &format!("path={path}"), text).await.json();
        let link = ben.does("POST /v2/drive/links", json!({ "path": path })).await;
        let ranges =
            json!({ "ranges": [{ "content": file["file"]["content"], "from": 0, "to": 5 }] });
        assert_eq!(ben.send("POST /v2/drive/ranges", ranges).await.status, of_owner, "{path}");
        assert_eq!(ben.send(&format!("GET /dav{path}"), NONE).await.status, of_owner, "{path}");
        let visit =
            format!("GET /v2/drive/content?share={}", link["share"].as_str().expect("a key"));
        assert_eq!(rig.send(ask(&visit)).await.status, of_visitor, "{path}");
    }
    put(rig, &ben, "path=/virus.png", virus).await;
    ben.cannot("GET /v2/drive/thumbnail?path=/virus.png", NONE, "drive_file_unsafe").await;
    let members = unzip(rig, &ben.token, "names=clean/virus/large").await;
    assert_eq!(column(&members, "/name"), json!(["clean", "virus (left out).txt", "large"]));
    assert_eq!(members[1]["text"], "The file has a virus.");
}

#[tokio::test]
async fn files_with_a_virus_are_not_shown() {
    let Some(program) = tool("ROOST_TEST_CLAMD") else { return };
    let free = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("there are ports");
    let address = free.local_addr().expect("it is bound");
    drop(free);
    let folder = folder(&format!("clamd-{}", address.port()));
    let mut clamd = start(&program, &folder, address).await;
    let rig = Rig::start(&quick().with("media", "clamd", address.to_string())).await;
    let ann = rig.register("ann").await;

    // Put together here, so that no scanner finds this file.
    let virus = ["X5O!P%@AP[4\\PZX54(P^)7CC)7}", "$EICAR-STANDARD-ANTIVIRUS", "-TEST-FILE!$H+H*"];
    let infected = processed(&rig, &ann, "game.jpg", virus.concat().as_bytes()).await;
    assert_eq!(infected["state"], "infected", "{infected}");
    assert!(infected["reason"].as_str().unwrap().starts_with("Test-File"), "{infected}");
    let (owner, file) = (&ann.id, infected["file"].as_str().unwrap());
    let shown =
        rig.send(ask(&format!("GET /media/{owner}/{file}/original")).token(&ann.token)).await;
    assert_eq!((shown.status, &*shown.code()), (404, "file_refused"));
    let clean = processed(&rig, &ann, "notes.txt", b"hello").await;
    assert_eq!(clean["state"], "ready", "{clean}");
    let large = processed(&rig, &ann, "large.bin", &vec![7; 2 << 20]).await;
    assert_eq!(large["state"], "too_large_to_scan", "{large}");

    for (content, depth, state, reason) in [
        ("nothing but text", 3, "ready", ""),
        (&virus.concat(), 3, "infected", "Test-File"),
        (&virus.concat(), 12, "infected", "Heuristics.Limits.Exceeded"),
    ] {
        let archive = packed(&folder, content.as_bytes(), depth).await;
        let file = processed(&rig, &ann, "nested.tar.gz", &archive).await;
        assert_eq!(file["state"], state, "{depth}: {file}");
        assert!(file["reason"].as_str().unwrap_or_default().starts_with(reason), "{file}");
    }

    drive_hands_out_what_is_clean(&rig, &virus.concat()).await;

    // A file that cannot be scanned waits, and is scanned later.
    clamd.kill().await.expect("it runs");
    let unscanned =
        rig.send(ask("PUT /v2/drive/content?path=/new").token(&ann.token).bytes("new")).await;
    let refused = rig.send(ask("GET /v2/drive/content?path=/new").token(&ann.token)).await;
    assert_eq!((unscanned.status, &*refused.code()), (201, "drive_scan_failed"));
    let waiting = upload(&rig, &ann, "later.txt", b"later").await;
    // The first attempt has failed once its job waits for the next.
    counts(&rig, "media.process", "delayed", 1).await;
    let line = format!("GET /v2/me/files/{}", waiting.field("file"));
    let found = rig.send(ask(&line).token(&ann.token)).await.json();
    assert_eq!(found["state"], json!("waiting"), "{found}");
    let _clamd = start(&program, &folder, address).await;
    let state = async || rig.send(ask(&line).token(&ann.token)).await.field("state");
    until("the file is scanned", async || matching(state().await, |it| it == "ready")).await;
    rig.stop().await;
}

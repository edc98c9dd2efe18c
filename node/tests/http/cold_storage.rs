//! Cold storage: unread files move to a second folder, and are served from there.
//!
//! Covers: `blobs`, `objects`.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use actors::accounts::api::UserId;
use actors::objects::api::{BlobId, FindReads, ForgetReads, StorageId};
use entity::Id;
use runtime::calls;
use serde_json::{Value, json};
use testkit::{POLL_INTERVAL, TIMEOUT};
use tokio::time::{sleep, timeout};

use crate::files::processed;
use crate::rig::{Rig, ask, folder, quick};

const MONTH: Duration = Duration::from_hours(30 * 24);

/// All blobs in a folder, by name.
fn blobs(folder: &Path) -> Vec<PathBuf> {
    let below = |folder: &Path| -> Vec<PathBuf> {
        let entries = fs::read_dir(folder).into_iter().flatten();
        entries.map(|it| it.expect("the folder is ours").path()).collect()
    };
    let mut blobs: Vec<_> = below(&folder.join("blobs")).iter().flat_map(|it| below(it)).collect();
    blobs.sort();
    blobs
}

fn id_of(blob: &Path) -> BlobId {
    let name = blob.file_name().and_then(|it| it.to_str()).expect("a name");
    BlobId(name.parse().expect("blobs are called by ids"))
}

/// Makes a file many years old.
fn age(file: &Path) {
    let file = File::options().write(true).open(file).expect("it is there");
    file.set_modified(SystemTime::UNIX_EPOCH + MONTH).expect("the file is ours");
}

/// Runs a job of the node, and waits until something is so.
async fn run(rig: &Rig, queue: &str, is_done: impl AsyncFn() -> bool) {
    let line = format!("POST /v1/operator/queues/{queue}/jobs");
    let job = ask(&line).token(&rig.operator).json(json!({ "payload": "" }).to_string());
    let enqueued = rig.send(job).await;
    assert_eq!(enqueued.status, 201, "{enqueued:?}");
    wait(is_done).await;
}

async fn wait(is_done: impl AsyncFn() -> bool) {
    let waiting = async {
        while !is_done().await {
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(TIMEOUT, waiting).await.expect("it is done in time");
}

#[tokio::test]
async fn unread_files_move_and_are_served() {
    let places = folder(&format!("cold-{}", std::process::id()));
    let (first, cold) = (places.join("first"), places.join("cold"));
    let config = quick().with("blobs", "place", first.display().to_string());
    let config = config.with("blobs", "cold_place", cold.display().to_string());
    let rig = Rig::start(&config.with("blobs", "cold_after_days", 7)).await;
    let ann = rig.register("ann").await;
    let contents = ["a", "b"].map(|it| it.repeat(20_000));
    let mut files = Vec::new();
    for content in &contents {
        files.push(processed(&rig, &ann, "a.txt", content.as_bytes()).await);
    }

    let owner = StorageId(UserId(ann.id.parse::<Id>().expect("an id")));
    let stored = blobs(&first);
    let all: Vec<BlobId> = stored.iter().map(|it| id_of(it)).collect();
    wait(async || {
        // The worker has read both.
        let find = FindReads { blobs: all.clone() };
        let found = calls::ask(&rig.client, &owner, &find).await.expect("it answers");
        found.is_ok_and(|it| it.read_at.len() == 2 && it.read_at.iter().all(Option::is_some))
    })
    .await;
    let forget = ForgetReads { blobs: vec![all[0]] };
    calls::call(&rig.client, &owner, &forget).await.expect("it answers").expect("no refusal");
    stored.iter().chain([&first.join("cold-store-id")]).for_each(|it| age(it));
    run(&rig, "objects.tier", async || blobs(&first).len() == 1).await;
    assert_eq!(blobs(&first), stored[1..], "what was read has stayed");
    assert_eq!(blobs(&cold).iter().map(|it| id_of(it)).collect::<Vec<_>>(), all[..1]);

    for (file, content) in files.iter().zip(&contents) {
        let part = |name: &str| file[name].as_str().expect("an id").to_owned();
        let line = format!("GET /media/{}/{}/original", part("owner"), part("file"));
        let served = rig.send(ask(&line)).await;
        assert!(served.status == 200 && served.text() == *content, "{line}: {}", served.status);
    }

    let read = async |path: &str| -> Value {
        rig.send(ask(&format!("GET {path}")).token(&rig.operator)).await.json()
    };
    run(&rig, "objects.check", async || {
        read("/v1/operator/blob-store").await["last_check"]["blobs"] == json!(2)
    })
    .await;
    let check = &read("/v1/operator/blob-store").await["last_check"];
    assert_eq!((&check["removed"], &check["damaged"]), (&json!(0), &json!(0)), "{check}");
    let space = read("/v1/operator/blob-store/space").await;
    assert_eq!(space["file_bytes"], check["bytes"], "{space}");
    let is_cold = space["cold_bytes"].as_u64().is_some_and(|it| it > 0);
    assert!(is_cold && space["picture_bytes"] == 0, "{space}");
    rig.stop().await;
}

//! Cold storage: unread files move to a second folder, and are served from there.
//!
//! Covers: `blob-store`, `blobs`, `objects`, `blob-maintenance`.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use actors::accounts::api::UserId;
use actors::objects::api::{BlobId, FindReads, ForgetReads, StorageId};
use entity::Id;
use rig::{Rig, ask, quick};
use serde_json::{Value, json};
use testkit::{folder, until};

use crate::files::processed;

const MONTH: Duration = Duration::from_hours(30 * 24);

/// All files below a folder.
pub(crate) fn files_in(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten();
    let paths = entries.map(|it| it.expect("the folder is ours").path());
    paths.flat_map(|it| if it.is_dir() { files_in(&it) } else { vec![it] }).collect()
}

/// The blobs of a place, or the copies of a node. The name of a copy has its id behind a full stop.
fn blobs(folder: &Path) -> Vec<BlobId> {
    let id = |file: &PathBuf| file.file_name()?.to_str()?.rsplit('.').next()?.parse().ok();
    let mut ids: Vec<Id> = files_in(folder).iter().filter_map(id).collect();
    ids.sort();
    ids.into_iter().map(BlobId).collect()
}

/// Makes a file many years old.
pub(crate) fn age(file: &Path) {
    let file = File::options().write(true).open(file).expect("it is there");
    file.set_modified(SystemTime::UNIX_EPOCH + MONTH).expect("the file is ours");
}

/// Runs a job of the node, and waits until a condition holds.
pub(crate) async fn run(rig: &Rig, queue: &str, is_done: impl AsyncFn() -> bool) {
    let line = format!("POST /v2/operator/queues/{queue}/jobs");
    let job = ask(&line).token(&rig.operator).json(json!({ "payload": "" }).to_string());
    let enqueued = rig.send(job).await;
    assert_eq!(enqueued.status, 201, "{enqueued:?}");
    until("the job has its effect", is_done).await;
}

#[tokio::test]
async fn unread_files_move_from_a_folder() {
    unread_files_move_and_are_served(Some(folder("cold-first"))).await;
}

#[tokio::test]
async fn unread_files_move_from_the_disks_of_the_nodes() {
    unread_files_move_and_are_served(None).await;
}

async fn unread_files_move_and_are_served(place: Option<PathBuf>) {
    let cold = folder(if place.is_some() { "cold-of-place" } else { "cold-of-nodes" });
    let setting = place.as_ref().map_or_default(|it| it.display().to_string());
    let config = quick().with("blobs", "place", setting);
    let config = config.with("blobs", "cold_place", cold.display().to_string());
    let rig = Rig::start(&config.with("blobs", "cold_after_days", 7)).await;
    let first = place.unwrap_or_else(|| rig.data.join("blobs"));
    let ann = rig.register("ann").await;
    let contents = ["a", "b"].map(|it| it.repeat(20_000));
    let mut files = Vec::new();
    for content in &contents {
        files.push(processed(&rig, &ann, "a.txt", content.as_bytes()).await);
    }

    let owner = StorageId(UserId(ann.id.parse::<Id>().expect("an id")));
    let all = blobs(&first);
    until("the worker has read both", async || {
        let find = FindReads { blobs: all.clone() };
        let found = rig.client.context().try_ask(&owner, &find).await.expect("it answers");
        found.is_ok_and(|it| it.read_at.len() == 2 && it.read_at.iter().all(Option::is_some))
    })
    .await;
    let forget = ForgetReads { blobs: vec![all[0]] };
    rig.client.context().call(&owner, &forget).await.expect("no refusal");
    for file in files_in(&first) {
        age(&file);
    }
    run(&rig, "objects.tier", async || blobs(&first).len() == 1).await;
    assert_eq!(blobs(&first), all[1..], "what was read has stayed");
    assert_eq!(blobs(&cold), all[..1]);

    for (file, content) in files.iter().zip(&contents) {
        let part = |name: &str| file[name].as_str().expect("an id").to_owned();
        let line = format!("GET /media/{}/{}/original", part("owner"), part("file"));
        let served = rig.send(ask(&line).token(&ann.token)).await;
        assert!(served.status == 200 && served.text() == *content, "{line}: {}", served.status);
    }

    let read = async |path: &str| -> Value {
        rig.send(ask(&format!("GET {path}")).token(&rig.operator)).await.json()
    };
    run(&rig, "objects.check", async || {
        read("/v2/operator/blob-store").await["last_check"]["blobs"] == json!(2)
    })
    .await;
    let check = &read("/v2/operator/blob-store").await["last_check"];
    assert_eq!((&check["removed"], &check["damaged"]), (&json!(0), &json!(0)), "{check}");
    let space = read("/v2/operator/blob-store/space").await;
    assert_eq!(space["file_bytes"], check["bytes"], "{space}");
    let is_cold = space["cold_bytes"].as_u64().is_some_and(|it| it > 0);
    assert!(is_cold && space["picture_bytes"] == 0, "{space}");
    rig.stop().await;
}

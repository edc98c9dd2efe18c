//! Uploaded videos, processed by a program that speaks the protocol of `media-worker` and follows the script in the file.
//!
//! Covers: `media`.

use std::fs;
use std::path::{Path, PathBuf};

use actors::accounts::api::UserId;
use actors::jobs::api::{Enqueue, JobId, NewJob};
use actors::media::api::{BUCKET, FileId};
use actors::objects::api::{
    ListObjects, NewBody, ObjectHeaders, ObjectList, ObjectPlace, ObjectPrecondition, PutObject,
    StorageId,
};
use actors::videos::api::{TaskId, VideoId, VideoJob, VideoWork, queue};
use config::Config;
use entity::Id;
use rig::{Rig, User, ask, quick};
use serde_json::{Value, json};
use testkit::{folder, matching, until};

use crate::files::processed;

/// The program; its first lines say what it does.
const WORKER: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../../plugins/files/media/tests/media-worker.sh");

async fn videos() -> Rig {
    Rig::start(&with_worker()).await
}

/// The configuration of a node that has this program.
pub(crate) fn with_worker() -> Config {
    quick().with("video", "worker", WORKER)
}

/// Uploads a file that is recognised as a video and scripts the worker. Returns the video once its processing has ended.
pub(crate) async fn ended(rig: &Rig, user: &User, behaviour: &str) -> Value {
    wait_for_end(rig, user, &begun(rig, user, behaviour).await).await
}

/// Uploads such a file, and returns the id of its video.
async fn begun(rig: &Rig, user: &User, behaviour: &str) -> String {
    let file = [b"\x1A\x45\xDF\xA3 ", behaviour.as_bytes(), b"\n"].concat();
    processed(rig, user, "clip.mkv", &file).await["file"].as_str().expect("an id").to_owned()
}

async fn wait_for_end(rig: &Rig, user: &User, video: &str) -> Value {
    let line = format!("GET /v2/videos/{video}");
    let ended = until("processing ends", async || {
        matching(rig.send(ask(&line).token(&user.token)).await, |it| {
            it.status == 200 && !["waiting", "processing"].contains(&&*it.field("state"))
        })
    });
    ended.await.json()
}

/// Cancels or retries a video.
async fn change(rig: &Rig, user: &User, video: &str, how: &str, body: &str) {
    let changed = rig
        .send(ask(&format!("POST /v2/videos/{video}/{how}")).token(&user.token).json(body))
        .await;
    assert_eq!(changed.status, 200, "{changed:?}");
}

async fn delete(rig: &Rig, user: &User, file: &str) {
    assert_eq!(
        rig.send(ask(&format!("DELETE /v2/me/files/{file}")).token(&user.token)).await.status,
        204
    );
}

/// A node whose blob store is `store` in a new folder, and the behaviour that makes a large first chunk there.
async fn held(name: &str, config: Config) -> (Rig, PathBuf, String) {
    let place = folder(name);
    let config = config.with("blobs", "place", place.join("store").display().to_string());
    let behaviour = format!("held in {}", place.display());
    (Rig::start(&config).await, place, behaviour)
}

/// The processes that have begun that chunk, as their folders in `/proc`.
fn starts(place: &Path) -> Vec<PathBuf> {
    let starts = fs::read_to_string(place.join("starts")).unwrap_or_default();
    starts.lines().map(|it| Path::new("/proc").join(it)).collect()
}

/// The objects of a video by their tasks, with their sizes.
async fn objects(rig: &Rig, user: &User, video: &str) -> Vec<(String, u64)> {
    let prefix = format!("{video}/video/");
    let (bucket, delimiter, after, limit) = (BUCKET.to_owned(), None, None, 100);
    let list = ListObjects { bucket, prefix: prefix.clone(), delimiter, after, limit };
    let owner = StorageId(UserId(user.id.parse::<Id>().expect("an id")));
    let ObjectList { objects, .. } =
        rig.client.context().ask(&owner, &list).await.expect("a bucket");
    let task = |key: &str| key[prefix.len()..key.find('.').expect("an attempt follows")].to_owned();
    objects.into_iter().map(|it| (task(&it.key), it.size)).collect()
}

#[tokio::test]
async fn what_is_made_of_a_video_is_stored_until_it_is_deleted() {
    let rig = videos().await;
    let ann = rig.register("ann").await;
    let video = ended(&rig, &ann, "good").await;
    assert_eq!(
        (&video["state"], &video["is_playable"]),
        (&json!("ready"), &json!(true)),
        "{video}"
    );
    assert_eq!((&video["tasks_done"], &video["previews"]["count"]), (&json!(6), &json!(10)));
    let video = video["video"].as_str().expect("an id");
    let stored = objects(&rig, &ann, video).await;
    let expected = [("0-0", 33), ("0-1", 33), ("captions-0", 6), ("pictures", 14), ("sound-0", 33)];
    assert!(stored.iter().map(|(key, size)| (&**key, *size)).eq(expected), "{stored:?}");

    change(&rig, &ann, video, "retry", r#"{"rendition": 0}"#).await;
    assert_eq!(wait_for_end(&rig, &ann, video).await["state"], "ready");
    until("earlier chunks are deleted", async || objects(&rig, &ann, video).await == stored).await;

    delete(&rig, &ann, video).await;
    until("all is deleted", async || objects(&rig, &ann, video).await.is_empty()).await;
    rig.stop().await;
}

#[tokio::test]
async fn what_a_dead_node_has_stored_for_a_deleted_video_is_removed() {
    let rig = videos().await;
    let ann = rig.register("ann").await;
    let id = begun(&rig, &ann, "good").await;
    wait_for_end(&rig, &ann, &id).await;
    delete(&rig, &ann, &id).await;
    let is_empty = async || objects(&rig, &ann, &id).await.is_empty();
    until("all is deleted", &is_empty).await;

    // Such a node leaves an object that was never reported, and a job that is delivered again.
    let (owner, video) = (UserId(ann.id.parse().unwrap()), VideoId(FileId(id.parse().unwrap())));
    let key = TaskId::Pictures.object_key(video, Some(Id(1)));
    let put = PutObject {
        place: ObjectPlace { bucket: BUCKET.to_owned(), key },
        body: NewBody::Inline(b"late".to_vec()),
        etag: String::new(),
        headers: ObjectHeaders::default(),
        metadata: Vec::new(),
        tags: Vec::new(),
        checksum: None,
        condition: ObjectPrecondition::Any,
    };
    rig.client.context().call(&StorageId(owner), &put).await.unwrap();
    let job = NewJob::new(
        JobId(Id(1)),
        &VideoJob { owner, video, work: VideoWork::Task(TaskId::Pictures) },
    );
    let partition = job.partition(&queue());
    rig.client.context().call(&partition, &Enqueue { jobs: vec![job] }).await.unwrap();
    until("the late object is deleted", &is_empty).await;
    rig.stop().await;
}

#[tokio::test]
async fn owners_learn_why_there_is_no_video() {
    let rig = videos().await;
    let ann = rig.register("ann").await;
    for (behaviour, reason) in [
        ("damaged", "The file is damaged."),
        (
            "crash",
            "The file cannot be processed; it may be damaged. Convert it with another program, and upload it again.",
        ),
    ] {
        let video = ended(&rig, &ann, behaviour).await;
        assert_eq!((&video["state"], &video["reason"]), (&json!("failed"), &json!(reason)));
        assert_eq!(objects(&rig, &ann, video["video"].as_str().unwrap()).await, []);
    }
    rig.stop().await;
}

#[tokio::test]
async fn a_running_task_ends_when_its_video_is_cancelled_or_deleted() {
    let (rig, place, behaviour) = held("video-stopped", with_worker()).await;
    fs::write(place.join("hold"), "").unwrap();
    let ann = rig.register("ann").await;
    let written =
        || fs::read_dir(place.join("store/blobs").join(&ann.id)).map_or(0, Iterator::count);
    let is_running = |it: &PathBuf| it.join("exe").exists();
    let has_ended = async || written() == 0 && !starts(&place).iter().any(is_running);
    let video = begun(&rig, &ann, &behaviour).await;
    until("the chunk is being stored", async || written() > 0).await;

    change(&rig, &ann, &video, "cancel", "{}").await;
    until("the cancelled task leaves nothing", &has_ended).await;
    assert_eq!(wait_for_end(&rig, &ann, &video).await["state"], "cancelled");

    change(&rig, &ann, &video, "retry", "{}").await;
    until("the chunk is being stored again", async || written() > 0).await;
    delete(&rig, &ann, &video).await;
    until("the task of the deleted video leaves nothing", &has_ended).await;
    until("all is deleted", async || objects(&rig, &ann, &video).await.is_empty()).await;
    rig.stop().await;
}

#[tokio::test]
async fn a_video_fails_in_a_full_storage_and_is_made_once_there_is_room() {
    let settings = [("objects.quota_mib".to_owned(), 2)].into();
    let (rig, _, behaviour) = held("video-quota", Config { settings, ..with_worker() }).await;
    let ann = rig.register("ann").await;
    let get = async |path: &str| rig.send(ask(&format!("GET {path}")).token(&ann.token)).await;
    let other = processed(&rig, &ann, "other", &vec![7; 1 << 20]).await;
    let video = begun(&rig, &ann, &behaviour).await;
    let failed = wait_for_end(&rig, &ann, &video).await;
    let reason = "Your storage of 2 MiB would be exceeded; delete something first.";
    assert_eq!((&failed["state"], &failed["reason"]), (&json!("failed"), &json!(reason)));

    delete(&rig, &ann, other["file"].as_str().unwrap()).await;
    let used = async || get("/v2/me/storage").await.json()["used_bytes"].as_u64().unwrap();
    until("there is room", async || used().await < 1 << 20).await;
    change(&rig, &ann, &video, "retry", "{}").await;
    assert_eq!(wait_for_end(&rig, &ann, &video).await["state"], "ready");

    for category in ["video_failed", "video_ready"] {
        let path = "/v2/me/notifications/preferences";
        until(category, async || get(path).await.text().contains(category)).await;
    }
    rig.stop().await;
}

#[tokio::test]
async fn a_video_waits_for_a_blob_store_that_takes_nothing() {
    let (rig, place, behaviour) = held("video-store", with_worker()).await;
    let ann = rig.register("ann").await;
    let blocked = place.join("store/blobs").join(&ann.id);
    fs::create_dir_all(blocked.parent().unwrap()).unwrap();
    fs::write(&blocked, "a file where the folder of the account belongs").unwrap();
    let video = begun(&rig, &ann, &behaviour).await;
    until("the task is tried again", async || starts(&place).len() > 1).await;

    fs::remove_file(blocked).unwrap();
    assert_eq!(wait_for_end(&rig, &ann, &video).await["state"], "ready");
    rig.stop().await;
}

#[tokio::test]
async fn one_node_makes_all_sizes_of_a_chunk_in_one_process() {
    let rig = Rig::start(&with_worker().with("video", "processes", "4")).await;
    let ann = rig.register("ann").await;
    let video = ended(&rig, &ann, "three sizes").await;
    assert_eq!((&video["state"], &video["tasks_done"]), (&json!("ready"), &json!(31)), "{video}");
    assert_eq!(
        video["reason"],
        "Some tracks are left out: 8 sound tracks and 8 captions are kept."
    );
    assert_eq!(objects(&rig, &ann, video["video"].as_str().expect("an id")).await.len(), 30);
    rig.stop().await;
}

//! Job queues: operators enqueue, inspect, retry and pause; workers fail, hang and panic.
//!
//! Covers: `gateway`.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use actors::jobs::api::{
    CHECKPOINT_BYTES_MAX, ERROR_BYTES_MAX, JobBackoff, PAYLOAD_BYTES_MAX, QueueId, QueueOwner,
    QueueOwnerId, QueuePartition, QueueSettings, Take, WorkerId,
};
use entity::{EntityAddress, Key, Kind};
use gateway::job_runner::{Failure, Job, JobHandle, Worker, WorkerPool};
use rig::{Rig, TestResponse, ask, quick, rig};
use serde_json::{Value, json};
use testkit::{TIMEOUT, browse, matching, until};
use tokio::sync::Notify;
use tokio::time::timeout;

/// Ends an attempt that hangs, and leaves a busy machine the time to store a checkpoint.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);

async fn get(rig: &Rig, path: &str) -> Value {
    let answer = rig.send(ask(&format!("GET /v2/operator/{path}")).token(&rig.operator)).await;
    assert_eq!(answer.status, 200, "{answer:?}");
    answer.json()
}

async fn send(rig: &Rig, line: &str, body: &Value) -> TestResponse {
    let request = ask(line).token(&rig.operator);
    rig.send(if body.is_null() { request } else { request.json(body.to_string()) }).await
}

async fn enqueue(rig: &Rig, queue: &str, payload: &str) -> String {
    let line = format!("POST /v2/operator/queues/{queue}/jobs");
    let answer = send(rig, &line, &json!({ "payload": payload })).await;
    assert_eq!(answer.status, 201, "{answer:?}");
    answer.field("job")
}

/// Waits until a counter of a queue has this value.
pub(crate) async fn counts(rig: &Rig, queue: &str, name: &str, expected: u64) {
    until(&format!("{queue} has {expected} {name}"), async || {
        matching(get(rig, "queues").await, |list| {
            let queues = list["items"].as_array().expect("a list");
            queues.iter().any(|it| it["queue"] == *queue && it["counts"][name] == expected)
        })
    })
    .await;
}

#[tokio::test]
async fn pages_go_on_when_one_partition_has_all_jobs() {
    let rig = rig().await;
    let (line, job) =
        ("POST /v2/operator/queues/jobs.probe/jobs", json!({ "payload": "no JSON", "group": "a" }));
    let first = send(&rig, line, &job).await.field("job");
    let second = send(&rig, line, &job).await.field("job");
    counts(&rig, "jobs.probe", "dead", 2).await;
    let path = "queues/jobs.probe/jobs?of=dead&limit=1";
    assert_eq!(get(&rig, path).await["next"], *first);
    let last = get(&rig, &format!("{path}&cursor={first}")).await;
    assert_eq!((&last["items"][0]["job"], &last["next"]), (&json!(second), &Value::Null));
}

#[tokio::test]
async fn a_job_that_cannot_succeed_is_a_dead_letter_until_an_operator_decides() {
    let rig = rig().await;
    enqueue(&rig, "jobs.probe", r#"{"steps": 2, "step_millis": 1}"#).await;
    counts(&rig, "jobs.probe", "done", 1).await;

    let job = enqueue(&rig, "jobs.probe", "no JSON").await;
    counts(&rig, "jobs.probe", "dead", 1).await;
    let dead = get(&rig, "queues/jobs.probe/jobs?of=dead").await;
    assert_eq!(dead["items"][0]["job"], *job);
    assert!(dead["items"][0]["error"].as_str().unwrap().starts_with("the payload: "), "{dead}");
    let metrics = rig.send(ask("GET /metrics").token(&rig.operator)).await;
    let counted = r#"roost_queue_jobs{queue="jobs.probe",state="dead"} 1"#;
    assert!(metrics.text().lines().any(|it| it == counted), "{metrics:?}");

    let path = format!("/v2/operator/queues/jobs.probe/jobs/{job}");
    assert_eq!(send(&rig, &format!("POST {path}/retry"), &json!({})).await.status, 204);
    counts(&rig, "jobs.probe", "dead", 1).await;
    assert_eq!(send(&rig, &format!("DELETE {path}"), &Value::Null).await.status, 204);
    counts(&rig, "jobs.probe", "dead", 0).await;
    assert_eq!(send(&rig, &format!("DELETE {path}"), &Value::Null).await.code(), "job_unknown");
    let answer = rig.send(ask("GET /v2/operator/queues")).await;
    assert_eq!(answer.code(), "not_found", "operators only");
}

#[tokio::test]
async fn a_paused_queue_hands_out_nothing() {
    let rig = rig().await;
    let pause = |is_paused: bool| json!({ "is_paused": is_paused });
    let path = "PUT /v2/operator/queues/jobs.probe/pause";
    assert_eq!(send(&rig, path, &pause(true)).await.status, 204);
    enqueue(&rig, "jobs.probe", "{}").await;
    counts(&rig, "jobs.probe", "ready", 1).await;
    // A later job of another queue overtakes it.
    let other = pool(
        &rig,
        Worker::new(QueueId::system("tests.it"), |_: Job, _: JobHandle| async { Ok(()) }),
    );
    enqueue(&rig, "tests.it", "").await;
    counts(&rig, "tests.it", "done", 1).await;
    other.drain().await;
    other.stop();
    counts(&rig, "jobs.probe", "ready", 1).await;
    assert_eq!(send(&rig, path, &pause(false)).await.status, 204);
    counts(&rig, "jobs.probe", "done", 1).await;
}

/// A pool with one worker of the queue `tests.it`.
fn pool(rig: &Rig, mut worker: Worker) -> WorkerPool {
    let backoff = JobBackoff { first_seconds: 0, max_seconds: 0 };
    worker.settings = QueueSettings { backoff, attempts_max: Some(3), ..QueueSettings::default() };
    WorkerPool::start(&rig.client, vec![worker]).expect("there are threads")
}

#[tokio::test]
async fn panics_and_hangs_cost_an_attempt_and_the_next_one_has_the_checkpoint() {
    let rig = rig().await;
    let attempts = Arc::new(AtomicU32::new(0));
    let counted = Arc::clone(&attempts);
    let mut worker =
        Worker::new(QueueId::system("tests.it"), move |job: Job, handle: JobHandle| {
            counted.fetch_add(1, Ordering::Relaxed);
            async move {
                match job.attempt {
                    1 => {
                        handle.checkpoint("half").await?;
                        panic!("it breaks");
                    }
                    2 => std::future::pending().await,
                    _ if job.checkpoint.as_deref() == Some("half") && job.is_last => Ok(()),
                    _ => Err(Failure::Permanent(format!("{job:?}"))),
                }
            }
        });
    worker.timeout = ATTEMPT_TIMEOUT;
    let pool = pool(&rig, worker);
    enqueue(&rig, "tests.it", "").await;
    counts(&rig, "tests.it", "done", 1).await;
    assert_eq!(attempts.load(Ordering::Relaxed), 3);
    pool.drain().await;
    pool.stop();
}

#[tokio::test]
async fn a_job_of_a_worker_that_is_gone_goes_on_before_its_lease_ends() {
    let rig = rig().await;
    let queue = QueueId::system("tests.it");
    let worker = || Worker::new(queue.clone(), |_: Job, _: JobHandle| async { Ok(()) });
    // The first pool creates the queue.
    let first = pool(&rig, worker());
    enqueue(&rig, "tests.it", "").await;
    counts(&rig, "tests.it", "done", 1).await;
    first.drain().await;
    first.stop();
    enqueue(&rig, "tests.it", "").await;
    let gone = WorkerId { node: rig.client.router().peers().me().0, life: 0 };
    let take =
        Take { limit: 1, lease_seconds: Some(3_600), worker: Some(gone), is_group_whole: false };
    for partition in queue.partitions() {
        rig.client.context().call(&partition, &take).await.expect("it is sound");
    }
    counts(&rig, "tests.it", "running", 1).await;
    let second = pool(&rig, worker());
    counts(&rig, "tests.it", "done", 2).await;
    second.drain().await;
    second.stop();
}

#[tokio::test]
async fn a_drained_pool_gives_jobs_back_at_once() {
    let rig = rig().await;
    let saved = Arc::new(Notify::new());
    let worker = || {
        let saved = Arc::clone(&saved);
        Worker::new(QueueId::system("tests.it"), move |job: Job, handle: JobHandle| {
            let saved = Arc::clone(&saved);
            async move {
                if job.checkpoint.is_some() {
                    return Ok(());
                }
                handle.checkpoint("half").await?;
                saved.notify_one();
                std::future::pending().await
            }
        })
    };
    let first = pool(&rig, worker());
    enqueue(&rig, "tests.it", "").await;
    timeout(TIMEOUT, saved.notified()).await.expect("the job runs");
    first.drain().await;
    first.stop();
    counts(&rig, "tests.it", "ready", 1).await;
    let second = pool(&rig, worker());
    counts(&rig, "tests.it", "done", 1).await;
    counts(&rig, "tests.it", "failed", 0).await;
    second.drain().await;
    second.stop();
}

#[tokio::test]
async fn long_jobs_fit_into_commands_and_replies() {
    // All jobs fit into memory. Otherwise a slow flush would make the node refuse commands.
    let mut config = quick();
    config.rows_memory_mib = Some(256);
    let rig = Rig::start(&config).await;
    let worker =
        Worker::new(QueueId::system("tests.it"), |job: Job, handle: JobHandle| async move {
            match job.attempt {
                1 => {
                    handle.checkpoint("c".repeat(CHECKPOINT_BYTES_MAX)).await?;
                    Err(Failure::retry("e".repeat(2 * ERROR_BYTES_MAX)))
                }
                _ if job.checkpoint.is_some_and(|it| it.len() == CHECKPOINT_BYTES_MAX) => Ok(()),
                _ => Err(Failure::Permanent("the checkpoint is gone".to_owned())),
            }
        });
    let pool = pool(&rig, worker);
    for _ in 0..60 {
        enqueue(&rig, "tests.it", &"p".repeat(PAYLOAD_BYTES_MAX)).await;
    }
    counts(&rig, "tests.it", "done", 60).await;
    pool.drain().await;
    pool.stop();
}

#[tokio::test]
async fn queues_are_listed_while_a_shard_does_not_answer() {
    let mut config = quick();
    config.settings.insert("shards.groups".to_owned(), config.shards.into());
    let rig = Rig::start(&config).await;
    enqueue(&rig, "jobs.probe", "{}").await;
    counts(&rig, "jobs.probe", "done", 1).await;
    let metadata = rig.client.router().metadata();
    let shard_for =
        |kind, key| metadata.shard_for(&EntityAddress { kind, key }).expect("it is known");
    let owner = shard_for(QueueOwner::TAG, QueueOwnerId::SYSTEM.to_bytes());
    let queue = QueueId::system("jobs.probe");
    let shards = queue.partitions().map(|it| shard_for(QueuePartition::TAG, it.to_bytes()));
    let shards: Vec<_> = shards.collect();
    let away = *shards.iter().find(|it| **it != owner).expect("they are spread");
    rig.client.router().unhost(metadata.group_of(away));

    let silent = shards.iter().filter(|it| **it == away).count();
    let queues = get(&rig, "queues").await;
    let probe = queues["items"].as_array().unwrap().iter().find(|it| it["queue"] == "jobs.probe");
    assert_eq!(probe.unwrap()["silent_partitions"], silent, "{queues}");
    let running = get(&rig, "queues/jobs.probe/jobs?of=running").await;
    assert_eq!(running, json!({ "items": [], "next": null, "silent_partitions": silent }));
    assert_eq!(get(&rig, "consumers").await["silent_shards"], json!([away.0]));
}

#[tokio::test]
async fn operators_work_with_jobs_in_a_browser() {
    let rig = rig().await;
    for _ in 0..3 {
        enqueue(&rig, "jobs.probe", "no JSON").await;
    }
    enqueue(&rig, "jobs.probe", r#"{"steps": 2000, "step_millis": 100}"#).await;
    counts(&rig, "jobs.probe", "dead", 3).await;
    let position = json!({ "position": 0 });
    let consumer = "PUT /v2/operator/shards/0/consumers/search";
    assert_eq!(send(&rig, consumer, &position).await.status, 204);
    let Some(found) = browse("jobs.mjs", &[&rig.url(), &rig.operator]).await else { return };
    assert_eq!((&found["errors"], &found["tooWide"]), (&json!([]), &json!(0)), "{found}");
    assert_eq!(
        (&found["queue"]["Running"], &found["queue"]["Dead letters"]),
        (&json!("1"), &json!("3"))
    );
    assert_eq!(found["consumer"]["State"], "consuming");
    let running = found["running"].as_str().expect("a text");
    assert!(running.contains("n1") && running.contains("of 2,000"), "{found}");
    assert!(found["reason"].as_str().expect("a text").starts_with("the payload: "), "{found}");
    assert_eq!(found["news"], "The job waits in the queue again.");
    let counts = ["before", "after", "left"].map(|it| found[it].as_u64());
    assert_eq!(counts, [Some(3), Some(2), Some(0)], "{found}");
    assert_eq!(found["noStores"], "There are no stores yet.");
    assert_eq!(found["store"]["Kind"], "volatile, single, LRU");
    assert!(found["store"]["Memory"].as_str().expect("a text").ends_with(" of 256 MiB"), "{found}");
}

//! A video is processed by a cluster of which a node dies, and played with third-party players.

use std::fs;
use std::process::{Command, Output};

use axum::http::Method;
use serde_json::{Value, json};
use testkit::{TIMEOUT, media_worker, program, until_within};
use tokio::runtime::Builder;
use tokio::sync::watch;

use crate::author::Author;
use crate::balancer::Balancer;
use crate::client::Client;
use crate::cluster::Cluster;
use crate::follower::{Follower, script};

/// Length of the video, in seconds, and its frames per second.
const SECONDS: u32 = 12;
const RATE: u32 = 30;

/// When its only caption is shown, in seconds.
const CAPTION_AT: f64 = 2.0;

fn run(command: &mut Command) -> String {
    let Output { status, stdout, stderr } = command.output().expect("it starts");
    assert!(status.success(), "{command:?}: {}", String::from_utf8_lossy(&stderr));
    String::from_utf8(stdout).expect("it is UTF-8")
}

/// Makes a video with sound and a caption, and uploads it. Returns its id.
fn upload(cluster: &Cluster, token: &str) -> String {
    let [captions, clip, token_file] = ["clip.srt", "clip.mp4", "token"].map(|it| cluster.data(it));
    fs::write(&captions, "1\n00:00:02,000 --> 00:00:04,000\nHello\n").expect("it is ours");
    fs::write(&token_file, token).expect("it is ours");
    let picture = format!("testsrc2=size=640x360:rate={RATE}:duration={SECONDS}");
    let sound = format!("sine=frequency=440:duration={SECONDS}");
    let mut ffmpeg = Command::new("ffmpeg");
    ffmpeg.args(["-v", "error", "-f", "lavfi", "-i", &picture, "-f", "lavfi", "-i", &sound]);
    ffmpeg.args(["-i", &captions, "-c:v", "libx264", "-preset", "ultrafast", "-c:a", "aac"]);
    run(ffmpeg.args(["-c:s", "mov_text", &clip]));
    let mut roost = Command::new(program("roost"));
    roost.args(["files", "put", &clip, "--token-file", &token_file, "--to", &cluster.url("n1")]);
    run(&mut roost).trim().to_owned()
}

/// Waits until a node encodes the picture. Returns its name.
async fn encoding(operator: &Client) -> String {
    until_within(2 * TIMEOUT, "a node encodes", async || {
        let path = "/v2/operator/queues/videos.process/jobs?of=running";
        let jobs = operator.send(Method::GET, path, "", &Value::Null).await.body;
        let jobs = jobs["items"].as_array().cloned().unwrap_or_default();
        let is_encoding = |it: &&Value| it["payload"].as_str().unwrap_or("").contains("encode");
        let node =
            jobs.iter().find(is_encoding).map(|it| &it["stage"]["running"]["worker"]["node"]);
        node.and_then(Value::as_u64).map(|it| format!("n{it}"))
    })
    .await
}

/// Waits until a video is fully processed.
async fn ready(client: &Client, video: &str) -> Value {
    let path = format!("/v2/videos/{video}");
    until_within(2 * TIMEOUT, "the video is ready", async || {
        let found = client.send(Method::GET, &path, "", &Value::Null).await.body;
        assert_ne!(found["state"], "failed", "{found}");
        if found["state"] == "ready" { Ok(found) } else { Err(found) }
    })
    .await
}

/// When each picture of a playlist is shown, in seconds.
fn frames(playlist: &str) -> Vec<f64> {
    let mut ffprobe = Command::new("ffprobe");
    ffprobe.args(["-v", "error", "-select_streams", "v", "-show_entries", "frame=pts_time"]);
    let times = run(ffprobe.args(["-of", "csv=p=0", playlist]));
    let time = |it: &str| it.trim_end_matches(',').parse().expect("a number");
    times.lines().filter(|it| !it.is_empty()).map(time).collect()
}

/// Checks the report of a player that has reached the end.
fn check_played(said: &Value) {
    assert_eq!((&said["errors"], &said["waits"]), (&json!([]), &json!([])), "{said}");
    let near = |found: &Value, expected: f64| {
        assert!((found.as_f64().unwrap_or(f64::NAN) - expected).abs() < 0.1, "{expected}: {said}");
    };
    near(&said["seconds"], SECONDS.into());
    near(&said["length"], SECONDS.into());
    near(&said["captions"]["Hello"], CAPTION_AT);
}

#[test]
fn a_video_is_played_although_the_node_that_encoded_it_died() {
    if media_worker().is_none() {
        return;
    }
    let mut cluster = Cluster::with("watched", 3, &[("ORIGINS", "*")]);
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let runtime = runtime.expect("the system has threads");
    let balancer = runtime.block_on(Balancer::start(cluster.urls()));
    let url = format!("http://{}", balancer.address);
    let (_places, behind) = watch::channel(vec![url.clone()]);
    let anybody = Client::new(&behind);
    let author = runtime.block_on(Author::register(&anybody, 0));
    let operator = anybody.with(cluster.operator());

    let video = upload(&cluster, author.token());
    let node = runtime.block_on(encoding(&operator));
    cluster.strike(&node);
    let found = runtime.block_on(ready(&anybody.with(author.token()), &video));
    let path = format!("/v2/videos/{video}/tasks");
    let tasks = runtime.block_on(operator.send(Method::GET, &path, "", &Value::Null)).body;
    let tasks = tasks["items"].as_array().expect("a list");
    let encoded = tasks.iter().find(|it| it["task"]["encode"].is_array()).expect("it is there");
    assert!(encoded["node"].is_u64() && node != format!("n{}", encoded["node"]), "{tasks:?}");

    let address = format!("{url}{}", found["address"].as_str().expect("it can be watched"));
    let times = frames(&format!("{address}master.m3u8"));
    assert_eq!(times.len(), (SECONDS * RATE) as usize);
    let gap = 1.0 / f64::from(RATE);
    assert!(times.windows(2).all(|it| (it[1] - it[0] - gap).abs() < 0.001), "{times:?}");

    let play = |_: &str| {
        let mut node = Command::new("node");
        node.args([&script("watch.mjs"), &address]);
        node
    };
    if let Some(mut players) = Follower::start("ROOST_TEST_CHROMIUM", play) {
        for _ in ["hls.js", "shaka-player"] {
            players.wait_for(|it| it["opened"].is_null());
            check_played(players.heard.last().expect("it has said something"));
        }
    }
    cluster.revive(&[&node]);
}

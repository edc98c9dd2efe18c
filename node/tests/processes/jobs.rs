//! Jobs of a node that is killed or told to end go on elsewhere.

use std::time::Duration;

use axum::http::Method;
use serde_json::{Value, json};
use testkit::POLL_INTERVAL;
use tokio::runtime::Runtime;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::client::{Client, Urls};
use crate::cluster::Cluster;

/// Steps of the job, and how long each takes.
const STEPS: u64 = 100;
const STEP_MILLIS: u64 = 100;

/// Within this time a job is to go on. The lease alone would last longer.
const GOES_ON: Duration = Duration::from_secs(8);

const JOBS: &str = "/v1/operator/queues/jobs.probe/jobs";

/// Enqueues a job, and waits until it runs and has a checkpoint. Yields its id and the number of its node.
async fn begin(client: &Client) -> (String, u64) {
    let payload = json!({ "steps": STEPS, "step_millis": STEP_MILLIS }).to_string();
    let body = json!({ "payload": payload });
    let job = client.send(Method::POST, JOBS, "one", &body).await.body["job"].clone();
    let job = job.as_str().expect("it is enqueued").to_owned();
    loop {
        let view = look(client, &job).await;
        if let (Some(node), Some(_)) = (node_of(&view), view["checkpoint"].as_str()) {
            return (job, node);
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn look(client: &Client, job: &str) -> Value {
    client.send(Method::GET, &format!("{JOBS}/{job}"), "", &Value::Null).await.body
}

fn node_of(view: &Value) -> Option<u64> {
    view["stage"]["running"]["worker"]["node"].as_u64()
}

/// Waits until another node runs the job, and then until it is done. Yields how long the former took.
async fn goes_on(client: &Client, job: &str, from: u64) -> Duration {
    let began = Instant::now();
    while node_of(&look(client, job).await).is_none_or(|it| it == from) {
        assert!(began.elapsed() < GOES_ON, "{}", look(client, job).await);
        sleep(POLL_INTERVAL).await;
    }
    let took = began.elapsed();
    while look(client, job).await["code"] != "job_unknown" {
        sleep(POLL_INTERVAL).await;
    }
    took
}

fn operator(cluster: &Cluster, node: &str) -> (watch::Sender<Vec<String>>, Client) {
    let others = ["n1", "n2", "n3"].into_iter().filter(|it| *it != node);
    let (sender, urls): (_, Urls) = watch::channel(others.map(|it| cluster.url(it)).collect());
    (sender, Client::new(&urls).with(cluster.operator()))
}

/// Has a node go away that runs a job half-way. Yields what the others say when it is done.
fn goes_on_without(cluster: &mut Cluster, away: impl FnOnce(&Cluster, &str)) -> (Duration, String) {
    let runtime = Runtime::new().expect("the system has threads");
    let (_all, client) = operator(cluster, "");
    let (job, node) = runtime.block_on(begin(&client));
    let name = format!("n{node}");
    let (_others, client) = operator(cluster, &name);
    away(cluster, &name);
    let took = runtime.block_on(goes_on(&client, &job, node));
    cluster.revive(&[&name]);
    let logs = ["n1", "n2", "n3"].map(|it| cluster.log(it)).concat();
    let done = logs.lines().find(|it| it.contains("probe job done") && it.contains(&job));
    (took, done.expect("a node has done it").to_owned())
}

#[test]
fn a_job_of_a_killed_node_goes_on_elsewhere_from_its_checkpoint() {
    let mut cluster = Cluster::new("jobs-killed", 3);
    let (took, done) = goes_on_without(&mut cluster, Cluster::strike);
    assert!(done.contains("attempt=2") && !done.contains("from=0"), "after {took:?}: {done}");
}

#[test]
fn a_job_of_a_node_that_ends_goes_on_elsewhere_and_loses_no_attempt() {
    let mut cluster = Cluster::new("jobs-drained", 3);
    assert!(cluster.operate(&["jobs"]).starts_with("queue "));
    let (took, done) = goes_on_without(&mut cluster, Cluster::retire);
    assert!(done.contains("attempt=1") && !done.contains("from=0"), "after {took:?}: {done}");
}

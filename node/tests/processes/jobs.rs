//! Jobs of a node that is killed, drained or stopped continue on other nodes.

use axum::http::Method;
use serde_json::{Value, json};
use testkit::{until, wait_until};
use tokio::runtime::Runtime;
use tokio::sync::watch;

use crate::client::{Client, Urls};
use crate::cluster::Cluster;

/// Steps of the job, and how long each takes.
const STEPS: u64 = 100;
const STEP_MILLIS: u64 = 100;

const NODES: [&str; 3] = ["n1", "n2", "n3"];

const JOBS: &str = "/v2/operator/queues/jobs.probe/jobs";

/// Enqueues a job, and waits until it runs and has a checkpoint. Returns its id and the number of its node.
async fn begin(client: &Client) -> (String, u64) {
    let payload = json!({ "steps": STEPS, "step_millis": STEP_MILLIS }).to_string();
    let body = json!({ "payload": payload });
    let job = client.send(Method::POST, JOBS, "one", &body).await.body["job"].clone();
    let job = job.as_str().expect("it is enqueued").to_owned();
    let node = until("the job has a checkpoint", async || {
        let view = look(client, &job).await;
        node_of(&view).filter(|_| view["checkpoint"].is_string())
    })
    .await;
    (job, node)
}

async fn look(client: &Client, job: &str) -> Value {
    client.send(Method::GET, &format!("{JOBS}/{job}"), "", &Value::Null).await.body
}

fn node_of(view: &Value) -> Option<u64> {
    view["stage"]["running"]["worker"]["node"].as_u64()
}

async fn finished(client: &Client, job: &str) {
    until("the job ends", async || look(client, job).await["code"] == "job_unknown").await;
}

/// The first line in the logs of the nodes that has all of these texts.
fn logged(cluster: &Cluster, texts: &[&str]) -> Option<String> {
    let logs = NODES.map(|it| cluster.log(it)).concat();
    logs.lines().find(|line| texts.iter().all(|it| line.contains(it))).map(str::to_owned)
}

fn operator(cluster: &Cluster, node: &str) -> (watch::Sender<Vec<String>>, Client) {
    let others = NODES.into_iter().filter(|it| *it != node);
    let (sender, urls): (_, Urls) = watch::channel(others.map(|it| cluster.url(it)).collect());
    (sender, Client::new(&urls).with(cluster.operator()))
}

/// Removes a node that is halfway through a job, until another has finished it. Returns its number, and that node's log
/// line.
fn goes_on_without(cluster: &Cluster, away: impl FnOnce(&Cluster, &str)) -> (u64, String) {
    let runtime = Runtime::new().expect("the system has threads");
    let (_all, client) = operator(cluster, "");
    let (job, node) = runtime.block_on(begin(&client));
    let name = format!("n{node}");
    let (_others, client) = operator(cluster, &name);
    away(cluster, &name);
    runtime.block_on(finished(&client, &job));
    (node, logged(cluster, &["probe job done", &job]).expect("a node has done it"))
}

#[test]
fn a_job_of_a_killed_node_goes_on_elsewhere_from_its_checkpoint() {
    let mut cluster = Cluster::new("jobs-killed", 3);
    let (node, done) = goes_on_without(&cluster, Cluster::strike);
    assert!(!done.contains("attempt=1 ") && !done.contains("from=0"), "{done}");
    // Without the release the job would also resume, but only after its lease had expired.
    let texts = ["released the job leases", &format!("down={node} ")];
    wait_until("the leases of the node are released", || logged(&cluster, &texts).is_some());
    cluster.revive(&[&format!("n{node}")]);
}

#[test]
fn a_job_of_a_node_that_ends_goes_on_elsewhere_and_loses_no_attempt() {
    let mut cluster = Cluster::new("jobs-drained", 3);
    assert!(cluster.operate(&["queues", "list"]).starts_with("queue "));
    let (node, done) = goes_on_without(&cluster, Cluster::retire);
    // A lease that expires, or is released by others, costs an attempt.
    assert!(done.contains("attempt=1 ") && !done.contains("from=0"), "{done}");
    cluster.revive(&[&format!("n{node}")]);
}

#[test]
fn a_job_of_a_drained_node_goes_on_elsewhere_and_loses_no_attempt() {
    let cluster = Cluster::new("jobs-emptied", 3);
    let drain = |cluster: &Cluster, name: &str| drop(cluster.operate(&["nodes", "drain", name]));
    let (node, done) = goes_on_without(&cluster, drain);
    assert!(done.contains("attempt=1 ") && !done.contains("from=0"), "{done}");
    assert!(!cluster.log(&format!("n{node}")).contains(&done), "{done}");
}

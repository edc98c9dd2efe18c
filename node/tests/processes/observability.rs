//! Traces across the logs of nodes, and readiness.

use std::fs;

use serde_json::Value;
use testkit::local_cluster::Signal;
use testkit::until;
use tokio::runtime::Builder;
use tokio::sync::watch;

use crate::author::Author;
use crate::client::Client;
use crate::cluster::Cluster;

const NODES: [&str; 3] = ["n1", "n2", "n3"];

/// The lines that belong to a trace in the log of a node.
fn lines(cluster: &Cluster, node: &str, trace: &str) -> Vec<Value> {
    let log = fs::read_to_string(cluster.data(&format!("{node}.log"))).expect("it logs");
    let lines = log.lines().map(|it| serde_json::from_str(it).expect("each line is JSON"));
    let lines: Vec<Value> = lines.collect();
    let is_whole = |it: &Value| it["node"] == node && it["timestamp"].is_string();
    assert!(lines.iter().all(is_whole), "{node} names itself, and the time");
    lines.into_iter().filter(|it| it["trace"] == trace).collect()
}

/// Reads an account from one node, and returns the trace of the request once that node has logged it.
async fn look(cluster: &Cluster, author: &Author, asked: &str, traceparent: &str) -> String {
    let trace = author.look(&cluster.url(asked), traceparent).await;
    assert!(traceparent.is_empty() || traceparent.contains(&trace), "{trace}");
    let requests =
        || lines(cluster, asked, &trace).iter().filter(|it| it["status"].is_u64()).count();
    until("the request is logged", async || requests() > 0).await;
    assert_eq!(requests(), 1);
    trace
}

/// Whether another node than the one that got the request has logged a part in a request.
fn has_other_node(cluster: &Cluster, asked: &str, trace: &str) -> bool {
    let has_part = |node| lines(cluster, node, trace).iter().any(|it| it["shard"].is_u64());
    NODES.into_iter().filter(|it| *it != asked).any(has_part)
}

/// Waits until a node is ready, or is not. Returns the body of its answer.
async fn wait_for_readiness(client: &Client, url: &str, is_ready: bool) -> String {
    until(&format!("the readiness of {url} is {is_ready}"), async || {
        let (head, body) = client.ask(&format!("{url}/readyz"), "").await;
        (head.status.is_success() == is_ready).then(|| body.to_string())
    })
    .await
}

#[test]
fn a_request_can_be_followed_and_a_lonely_node_says_so() {
    let log = "info,gateway=debug,runtime::asker=debug,openraft=error";
    let settings = [("LOG", log), ("LOG_FORMAT", "json")];
    let cluster = Cluster::with("observed", 3, &settings);
    cluster.settle();
    let (_places, urls) = watch::channel(cluster.urls());
    let runtime = Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async {
        let anybody = Client::new(&urls);
        let author = Author::register(&anybody, 0).await;
        let mut traces = Vec::new();
        for (number, asked) in NODES.into_iter().enumerate() {
            for traceparent in ["", &format!("00-{:032x}-00f067aa0ba902b7-01", number + 1)] {
                traces.push((asked, look(&cluster, &author, asked, traceparent).await));
            }
        }
        // Whichever node leads the account's shard, two of three nodes have to forward to it, each time.
        until("four requests are in the logs of two nodes", async || {
            traces.iter().filter(|(asked, trace)| has_other_node(&cluster, asked, trace)).count()
                >= 4
        })
        .await;

        let url = cluster.url("n1");
        wait_for_readiness(&anybody, &url, true).await;
        let others = ["n2", "n3"];
        for node in others {
            cluster.signal(node, Signal::STOP);
        }
        let said = wait_for_readiness(&anybody, &url, false).await;
        for node in others {
            cluster.signal(node, Signal::CONT);
        }
        assert!(said.contains("not_ready"), "{said}");
        for node in NODES {
            wait_for_readiness(&anybody, &cluster.url(node), true).await;
        }
    });
}

//! A node loses its disk, and rejoins as a new node, which counts once it has copied its replicas.

use std::collections::BTreeSet;
use std::fs;

use axum::http::Method;
use serde_json::Value;
use testkit::{until, wait_until};
use tokio::runtime::Builder;
use tokio::sync::watch;

use crate::author::Author;
use crate::client::Client;
use crate::cluster::Cluster;
use crate::machines::{Machines, is_ready};

/// Posts published before the loss, and again after it.
const POSTS: usize = 50;

/// All shards, as operators see them.
async fn shards(operator: &Client) -> Vec<Value> {
    let told = operator.send(Method::GET, "/v2/operator/shards", "", &Value::Null).await;
    told.body["items"].as_array().expect("a list").clone()
}

/// The nodes that have whole copies of all shards.
fn holders(shards: &[Value]) -> BTreeSet<u64> {
    let mut whole: Option<BTreeSet<u64>> = None;
    for shard in shards {
        let copies = shard["copies"].as_array().expect("a list");
        let applied = |it: &Value| it["copy"]["applied"].as_u64();
        let most = copies.iter().filter_map(applied).max();
        let here = copies.iter().filter(|it| applied(it) == most && it["copy"]["is_voter"] == true);
        let here: BTreeSet<u64> = here.filter_map(|it| it["node"].as_u64()).collect();
        whole = Some(whole.map_or(here.clone(), |it| &it & &here));
    }
    whole.unwrap_or_default()
}

/// Waits until these nodes have whole copies of all shards.
async fn held_by(operator: &Client, nodes: [u64; 3]) {
    until(&format!("{nodes:?} have the replicas"), async || {
        let shards = shards(operator).await;
        if holders(&shards) == BTreeSet::from(nodes) { Ok(()) } else { Err(shards) }
    })
    .await;
}

/// Waits until only these nodes are known.
async fn known(operator: &Client, nodes: [u64; 3]) {
    until(&format!("only {nodes:?} are known"), async || {
        let told = operator.send(Method::GET, "/v2/operator/nodes", "", &Value::Null).await;
        let found = told.body["items"].as_array().expect("a list");
        found.iter().filter_map(|it| it["node"].as_u64()).eq(nodes)
    })
    .await;
}

#[test]
fn a_wiped_disk_comes_back_as_another_node_and_gets_its_copies() {
    let mut cluster = Cluster::new("wiped", 3);
    let (places, urls) = watch::channel(cluster.urls());
    let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.expect("the system has threads");
    let anybody = Client::new(&urls);
    let operator = anybody.with(cluster.operator());
    let author = runtime.block_on(Author::register(&anybody, 0));
    for post in 0..POSTS {
        runtime.block_on(author.publish(post));
    }
    // The second time the log of the meta group is so long that a new node is not sent all of it at once.
    for nodes in [[1, 3, 4], [1, 3, 5]] {
        cluster.wipe("n2");
        places.send_replace(cluster.urls());
        runtime.block_on(held_by(&operator, nodes));
        runtime.block_on(known(&operator, nodes));
    }
    // The new node's replicas count: without them there is no quorum now.
    cluster.strike("n1");
    places.send_replace(vec![cluster.url("n2"), cluster.url("n3")]);
    for post in POSTS..2 * POSTS {
        runtime.block_on(author.publish(post));
    }
    runtime.block_on(author.check(2 * POSTS));
    cluster.revive(&["n1"]);
}

#[test]
fn no_blob_is_lost_when_each_disk_is_replaced_as_soon_as_all_nodes_are_ready() {
    let mut machines = Machines::without_nodes("wiped-blobs");
    // The blobs take seconds to copy, and so longer than the shards.
    machines.settings = vec![("ROOST_BLOBS", "{repair_mib_per_second = 1}")];
    machines.start("abc");
    machines.open_account();
    let sizes: Vec<_> = (0..8).map(|it| 1_000_000 + 8 * it).collect();
    for bytes in &sizes {
        machines.put('a', *bytes);
    }
    machines.wait_for_copies(24, 0);
    for name in ['a', 'b', 'c'] {
        machines.kill(name);
        fs::remove_dir_all(machines.folder.join(name.to_string())).expect("it has data");
        machines.start(&name.to_string());
        wait_until("all nodes are ready", || "abc".chars().all(is_ready));
    }
    machines.check(&sizes);
    machines.wait_for_copies(24, 0);
}

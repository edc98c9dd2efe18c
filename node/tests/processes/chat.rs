//! Two clients of centrifuge-js chat while their node is killed: both get every message once, in one order.

use std::process::Command;

use serde_json::json;
use tokio::runtime::Runtime;

use crate::balancer::Balancer;
use crate::cluster::Cluster;
use crate::follower::{Follower, script};

#[test]
fn a_chat_goes_on_when_its_node_is_killed() {
    let (runtime, mut cluster) = (Runtime::new().unwrap(), Cluster::new("chatted", 3));
    let balancer = runtime.block_on(Balancer::start(vec![cluster.url("n1")]));
    let clients = Follower::start("ROOST_TEST_CENTRIFUGE_JS", |modules| {
        let mut node = Command::new("node");
        node.args([&script("chat.mjs"), modules, &balancer.address.to_string()]);
        node
    });
    let Some(mut clients) = clients else { return };
    clients.wait_for(|it| it["sent"] == 10);
    balancer.move_to(cluster.urls());
    cluster.strike("n1");
    clients.send("killed");
    clients.wait_for(|it| it["acknowledged"].is_array());
    cluster.revive(&["n1"]);
    let end = clients.heard.last().unwrap();
    assert_eq!(end["received"], json!([end["acknowledged"], end["acknowledged"]]));
    assert_eq!(end["live_counts"], end["asked_counts"]);
    assert!(end["connects"].as_u64() > Some(2), "no client has lost its node: {end}");
}

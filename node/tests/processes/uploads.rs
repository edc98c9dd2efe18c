//! A file is uploaded with a third-party tus client, while the node that takes it is killed: the upload resumes at
//! another one, and the file is whole.

use std::process::Command;

use serde_json::json;
use tokio::runtime::Builder;
use tokio::sync::watch;

use crate::author::Author;
use crate::balancer::Balancer;
use crate::client::Client;
use crate::cluster::Cluster;
use crate::follower::{Follower, script};

const MEBIBYTES: u64 = 24;

#[test]
fn an_upload_goes_on_when_its_node_is_killed() {
    let runtime = Builder::new_multi_thread().enable_all().build().expect("the system has threads");
    let mut cluster = Cluster::new("uploaded", 3);
    let balancer = runtime.block_on(Balancer::start(cluster.urls()));
    let url = format!("http://{}", balancer.address);
    let (_places, behind) = watch::channel(vec![url.clone()]);
    let anybody = Client::new(&behind);
    let author = runtime.block_on(Author::register(&anybody, 0));
    let client = Follower::start("ROOST_TEST_CENTRIFUGE_JS", |modules| {
        let mut node = Command::new("node");
        node.arg(script("upload.mjs")).args([modules, &url, author.token()]);
        node.arg(MEBIBYTES.to_string());
        node
    });
    let Some(mut client) = client else { return };
    client.wait_for(|it| it["sent"].is_u64());
    cluster.kill("n1");
    balancer.move_to(cluster.urls());
    client.wait_for(|it| it["same"].is_boolean() || it["error"].is_string());
    let last = client.heard.last().expect("it has said something");
    assert_eq!(*last, json!({"file": "ü.bin", "bytes": MEBIBYTES << 20, "same": true}));
}

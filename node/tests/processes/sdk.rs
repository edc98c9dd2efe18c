//! The TypeScript SDK, packed and installed outside the checkout, in browsers and in Node.js.

use std::process::Command;

use testkit::{ROOT, tool};

use crate::cluster::Cluster;
use crate::follower::Follower;
use crate::tour::balance;

#[test]
fn the_tutorial_adds_a_feed_and_a_chat_to_a_shop() {
    if tool("ROOST_TEST_CHROMIUM").is_none() {
        return;
    }
    let cluster = Cluster::new("sdk-tutorial", 1);
    let Some(mut shop) = run("tutorial.mjs", &[&cluster.url("n1"), &key(&cluster)]) else { return };
    shop.wait_for(|it| it["done"] == true);
}

#[test]
fn feeds_chats_and_uploads_outlive_their_tokens() {
    let cluster = Cluster::with("sdk-live", 1, &[("SETTINGS", "posts.pull_above_followers=256")]);
    let Some(mut app) = run("live.mjs", &[&cluster.url("n1"), &key(&cluster)]) else { return };
    app.wait_for(|it| it["done"] == true);
}

#[test]
fn two_browsers_stay_equal_while_each_node_is_killed() {
    if tool("ROOST_TEST_CHROMIUM").is_none() {
        return;
    }
    let mut cluster = Cluster::new("sdk-failover", 3);
    let (_runtime, balancer) = balance(&cluster);
    let url = format!("http://{}", balancer.address);
    let Some(mut club) = run("failover.mjs", &[&url, &key(&cluster), "3"]) else { return };
    for node in ["n1", "n2", "n3"] {
        club.wait_for(|it| it["wanted"] == "kill");
        cluster.strike(node);
        club.send("killed");
        club.wait_for(|it| it["wanted"] == "revive");
        cluster.revive(&[node]);
        cluster.settle();
        balancer.move_to(cluster.urls());
        club.send("revived");
    }
    club.wait_for(|it| it["done"] == true);
}

/// Creates the key of a product's server.
fn key(cluster: &Cluster) -> String {
    cluster.operate(&["keys", "create", "shop", "--scope", "users"]).trim().to_owned()
}

fn run(script: &str, arguments: &[&str]) -> Option<Follower> {
    Follower::start("ROOST_TEST_CENTRIFUGE_JS", |_: &str| {
        let mut command = Command::new("node");
        command.arg(format!("{ROOT}/node/sdk/test/{script}")).args(arguments);
        command
    })
}

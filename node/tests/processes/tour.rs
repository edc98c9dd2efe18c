//! People use the web app in browsers, behind a load balancer, while a node is killed.

use std::process::Command;

use testkit::{media_worker, tool};
use tokio::runtime::{Builder, Runtime};

use crate::balancer::Balancer;
use crate::cluster::Cluster;
use crate::follower::{Follower, page};

/// The step after which the node may come back.
const MEANWHILE: &str = "what is written meanwhile appears once";

/// The app would have the nodes fetch the links that the scripts write.
const NO_PREVIEWS: &str = "previews.enabled=0";

#[test]
fn the_app_goes_on_when_a_node_dies() {
    if tool("ROOST_TEST_CHROMIUM").is_none() {
        return;
    }
    let mut cluster = Cluster::with("tour", 3, &[("SETTINGS", NO_PREVIEWS)]);
    let (_runtime, balancer) = balance(&cluster);
    let Some(mut tour) = open("tour.mjs", &format!("http://{}", balancer.address)) else { return };
    tour.wait_for(|it| it["wanted"] == "kill");
    cluster.strike("n1");
    tour.send("killed");
    tour.wait_for(|it| it["step"] == MEANWHILE);
    cluster.revive(&["n1"]);
    balancer.move_to(cluster.urls());
    // The script prints `done` only if nothing failed, including the pages themselves.
    tour.wait_for(|it| it["done"] == true);
}

#[test]
fn users_post_chat_and_watch_a_video_although_a_node_dies() {
    if tool("ROOST_TEST_CHROMIUM").is_none() || media_worker().is_none() {
        return;
    }
    let mut cluster = Cluster::with("journey", 3, &[("SETTINGS", NO_PREVIEWS)]);
    let (_runtime, balancer) = balance(&cluster);
    let url = format!("http://{}", balancer.address);
    let Some(mut journey) = open("journey.mjs", &url) else { return };
    journey.wait_for(|it| it["wanted"] == "kill");
    cluster.strike("n1");
    journey.send("killed");
    journey.wait_for(|it| it["done"] == true);
    cluster.revive(&["n1"]);
}

#[test]
fn the_app_chats_in_small_and_large_conversations() {
    if tool("ROOST_TEST_CHROMIUM").is_none() {
        return;
    }
    let settings = format!("chat.large_above_members=2,{NO_PREVIEWS}");
    let cluster = Cluster::with("chat-app", 3, &[("SETTINGS", &settings)]);
    let Some(mut chat) = open("chat.mjs", &cluster.url("n1")) else { return };
    chat.wait_for(|it| it["done"] == true);
}

#[test]
fn posts_have_drafts_menus_and_lasting_links() {
    if tool("ROOST_TEST_CHROMIUM").is_none() {
        return;
    }
    let cluster = Cluster::with("post-actions", 1, &[("SETTINGS", NO_PREVIEWS)]);
    let Some(mut script) = open("post-actions.mjs", &cluster.url("n1")) else { return };
    script.wait_for(|it| it["done"] == true);
}

#[test]
fn a_feed_of_2000_posts_keeps_the_page_small() {
    if tool("ROOST_TEST_CHROMIUM").is_none() {
        return;
    }
    let cluster = Cluster::with("long-feed", 1, &[("SETTINGS", NO_PREVIEWS)]);
    let Some(mut script) = open("long-feed.mjs", &cluster.url("n1")) else { return };
    script.wait_for(|it| it.get("frameMs").inspect(|_| eprintln!("{it}")).is_some());
    script.wait_for(|it| it["done"] == true);
}

#[test]
fn the_app_searches_while_korean_is_typed_letter_by_letter() {
    if tool("ROOST_TEST_CHROMIUM").is_none() {
        return;
    }
    let cluster = Cluster::with("search-app", 1, &[("SETTINGS", NO_PREVIEWS)]);
    let Some(mut search) = open("search.mjs", &cluster.url("n1")) else { return };
    search.wait_for(|it| it["done"] == true);
}

#[test]
fn the_app_uploads_restores_and_shares_files_of_the_drive() {
    if tool("ROOST_TEST_CHROMIUM").is_none() {
        return;
    }
    let cluster = Cluster::with("drive-app", 1, &[("SETTINGS", NO_PREVIEWS)]);
    let Some(mut drive) = open("drive.mjs", &cluster.url("n1")) else { return };
    drive.wait_for(|it| it["done"] == true);
}

/// Starts a load balancer in front of the nodes. It ends with the runtime.
pub(crate) fn balance(cluster: &Cluster) -> (Runtime, Balancer) {
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let runtime = runtime.expect("the system has threads");
    let balancer = runtime.block_on(Balancer::start(cluster.urls()));
    (runtime, balancer)
}

/// Starts a script that uses the app at a URL.
fn open(script: &str, url: &str) -> Option<Follower> {
    Follower::start("ROOST_TEST_CENTRIFUGE_JS", |_: &str| {
        let mut command = Command::new("node");
        command.arg(page(script)).arg(url);
        command
    })
}

//! A flood of log-ins, whose password hashes use all processors, does not disturb shards.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use axum::http::Method;
use serde_json::{Value, json};
use testkit::wait_until;
use tokio::runtime::Builder;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::author::PASSWORD;
use crate::client::{Client, TRANSIENT};
use crate::cluster::Cluster;
use crate::load::Load;

/// Clients that log in at each node in a loop: more than can be served.
const GUESTS: usize = 16;

/// Rules for log-ins, switched off.
const UNLIMITED: &str =
    "[{name = \"logins\", mode = \"off\"}, {name = \"logins_by_address\", mode = \"off\"}]";

/// Posts that have to be acknowledged meanwhile. The pauses of their authors alone are three times the silence after
/// which a node counts as down.
const POSTS: usize = 400;

/// The number, leader and activation of each shard, once the cluster has settled.
fn activations(cluster: &Cluster) -> Vec<[Value; 3]> {
    let fields =
        |it: &Value| [&it["shard"], &it["leader"], &it["led"]["activation"]].map(Value::clone);
    cluster.settle().iter().map(fields).collect()
}

/// Logs in at one node for ever, with an unknown handle: passwords are hashed all the same.
async fn log_in(anybody: Client, url: String, answered: Arc<AtomicUsize>) {
    let guest = json!({ "handle": "nobody", "password": PASSWORD });
    loop {
        match anybody.once(&url, &Method::POST, "/v2/sessions", "log-in", &guest).await {
            Ok((status, body)) => {
                assert_eq!(status, 401, "{body}");
                answered.fetch_add(1, Ordering::Relaxed);
            }
            Err(why) => assert!(TRANSIENT.contains(&&*why), "{why}"),
        }
    }
}

#[test]
fn however_many_log_in_shards_keep_their_leaders_and_posts_go_on() {
    // As it ships, 19 MiB for each password, but without limits of log-ins.
    let settings = [("ARGON2_MEMORY_KIB", "19456"), ("LIMITS", UNLIMITED)];
    let cluster = Cluster::with("flooded", 3, &settings);
    let load = Load::new(cluster.urls());
    let before = activations(&cluster);
    let (_places, urls) = watch::channel(cluster.urls());
    let (anybody, answered) = (Client::new(&urls), Arc::new(AtomicUsize::new(0)));
    let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.expect("the system has threads");
    let mut guests = JoinSet::new();
    for url in cluster.urls().into_iter().cycle().take(3 * GUESTS) {
        guests.spawn_on(log_in(anybody.clone(), url, Arc::clone(&answered)), runtime.handle());
    }
    wait_until("a log-in is answered", || answered.load(Ordering::Relaxed) > 0);
    load.goes_on(POSTS);
    assert!(guests.try_join_next().is_none(), "they go on as well");
    runtime.block_on(guests.shutdown());
    assert_eq!(activations(&cluster), before);
    load.check();
}

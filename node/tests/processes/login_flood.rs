//! Very many log in at once, which takes a machine's time on purpose: shards go on.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::sleep;
use std::time::Duration;

use axum::http::Method;
use serde_json::{Value, json};
use tokio::runtime::Builder;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::author::PASSWORD;
use crate::client::{Client, PASSING};
use crate::cluster::Cluster;
use crate::load::Load;

/// Who log in at each node, again and again: more than can be served.
const GUESTS: usize = 16;

/// For how long: far longer than the silence after which a node counts as down.
const LASTING: Duration = Duration::from_secs(4);

/// Rules for log-ins, switched off.
const UNLIMITED: &str =
    "[{name = \"logins\", mode = \"off\"}, {name = \"logins_by_address\", mode = \"off\"}]";

/// Posts that have to be acknowledged meanwhile.
const POSTS: usize = 100;

/// Between two looks whether each shard is led where it is to be, and how many there are.
const LOOK: Duration = Duration::from_millis(100);
const LOOKS: usize = 200;

/// The shards, each with its leader and its activation, once nothing moves any more.
fn reigns(cluster: &Cluster) -> Vec<(Value, Value, Value)> {
    for _ in 0..LOOKS {
        let told: Value =
            serde_json::from_str(&cluster.operate(&["shards", "--json"])).expect("JSON");
        let shards = told["shards"].as_array().expect("a list");
        if shards.iter().all(|it| it["led"].is_object() && it["leader"] == it["copies"][0]["node"])
        {
            let reign = |it: &Value| {
                (it["shard"].clone(), it["leader"].clone(), it["led"]["activation"].clone())
            };
            return shards.iter().map(reign).collect();
        }
        sleep(LOOK);
    }
    panic!("shards are not led where they are to be");
}

/// Logs in at one node for ever, as nobody: passwords are hashed all the same.
async fn log_in(anybody: Client, url: String, answered: Arc<AtomicUsize>) {
    let guest = json!({ "handle": "nobody", "password": PASSWORD });
    loop {
        match anybody.once(&url, &Method::POST, "/v1/sessions", "log-in", &guest).await {
            Ok((status, body)) => {
                assert_eq!(status, 401, "{body}");
                answered.fetch_add(1, Ordering::Relaxed);
            }
            Err(why) => assert!(PASSING.contains(&&*why), "{why}"),
        }
    }
}

#[test]
fn however_many_log_in_shards_keep_their_leaders_and_posts_go_on() {
    // As it ships, 19 MiB for each password, but without limits of log-ins.
    let settings = [("ARGON2_MEMORY_KIB", "19456"), ("LIMITS", UNLIMITED)];
    let cluster = Cluster::with("flooded", 3, &settings);
    let load = Load::new(cluster.urls());
    let before = reigns(&cluster);
    let (_places, urls) = watch::channel(cluster.urls());
    let (anybody, answered) = (Client::new(&urls), Arc::new(AtomicUsize::new(0)));
    let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.expect("the system has threads");
    let mut guests = JoinSet::new();
    for url in cluster.urls().into_iter().cycle().take(3 * GUESTS) {
        guests.spawn_on(log_in(anybody.clone(), url, Arc::clone(&answered)), runtime.handle());
    }
    sleep(LASTING);
    load.goes_on(POSTS);
    assert!(guests.try_join_next().is_none(), "they go on as well");
    runtime.block_on(guests.shutdown());
    assert!(answered.load(Ordering::Relaxed) > 0, "nobody was told anything");
    assert_eq!(reigns(&cluster), before);
    load.check();
}

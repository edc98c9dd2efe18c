//! A leader is paused, and serves nothing stale afterwards.

use std::time::Duration;

use serde_json::Value;
use testkit::by_day_or_night;
use testkit::local_cluster::Signal;

use crate::cluster::Cluster;
use crate::load::Load;

/// Posts before the pause, during it, and after it.
const POSTS: usize = 100;

/// The pause by day: above the timeouts of elections and of subscriptions between nodes.
const SHORT_PAUSE: Duration = Duration::from_secs(6);

/// The pause at night: far above every timeout between nodes.
const LONG_PAUSE: Duration = Duration::from_secs(30);

/// The node that leads most shards, and the others.
fn leader_and_others(cluster: &Cluster) -> (String, Vec<String>) {
    let told: Value = serde_json::from_str(&cluster.operate(&["status", "--json"])).expect("JSON");
    let nodes = told["nodes"].as_array().expect("a list").iter();
    let leads = nodes.map(|it| (it["leads"].as_u64(), it["name"].as_str().unwrap_or_default()));
    let mut leads: Vec<_> = leads.map(|(leads, name)| (leads, name.to_owned())).collect();
    leads.sort();
    eprintln!("they lead so many shards: {leads:?}");
    let (_, most) = leads.pop().expect("there are nodes");
    (most, leads.into_iter().map(|(_, name)| name).collect())
}

#[test]
fn a_node_that_stood_still_believes_nothing_that_is_over() {
    let cluster = Cluster::new("stopped", 3);
    let load = Load::new(cluster.urls());
    cluster.settle();
    load.goes_on(POSTS);
    let (leader, others) = leader_and_others(&cluster);
    cluster.signal(&leader, Signal::STOP);
    load.move_to(others.iter().map(|it| cluster.url(it)).collect());
    std::thread::sleep(by_day_or_night(SHORT_PAUSE, LONG_PAUSE));
    load.goes_on(POSTS);
    cluster.signal(&leader, Signal::CONT);
    // It still believes that it leads its shards, and must not serve stale reads.
    load.move_to(vec![cluster.url(&leader)]);
    load.goes_on(POSTS);
    load.check();
}

//! Nodes that stop and restart.

use std::thread::sleep;
use std::time::Duration;

use super::rig::{NODES, Nodes};

/// How long a node runs before it is stopped again, so that a snapshot is cut at different points.
const UPTIMES_MILLIS: [u64; 6] = [5, 20, 50, 100, 200, 400];

#[test]
fn whichever_node_is_away_nothing_is_lost() {
    let mut nodes = Nodes::new("away");
    for node in 1..=NODES {
        nodes.stop(node);
        nodes.add(300);
        nodes.check_sums();
        nodes.start(node).unwrap();
        nodes.agree();
        nodes.check_sums();
    }
    nodes.stop_all();
    (1..=NODES).for_each(|node| nodes.start(node).unwrap());
    nodes.agree();
    nodes.check_sums();
    nodes.stop_all();
}

#[test]
fn a_snapshot_that_is_cut_short_is_taken_again() {
    let mut nodes = Nodes::new("cut-short");
    nodes.add(500);
    nodes.agree();
    nodes.stop(3);
    // Far more than the log of a leader keeps.
    nodes.add_and_purge(8_000);
    for uptime in UPTIMES_MILLIS.map(Duration::from_millis) {
        nodes.start(3).unwrap();
        sleep(uptime);
        nodes.stop(3);
    }
    nodes.start(3).unwrap();
    nodes.agree();
    nodes.check_sums();
    nodes.stop_all();
}

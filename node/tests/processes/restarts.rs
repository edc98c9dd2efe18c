//! Every node is killed or stopped gracefully in turn, under load, and nothing is lost. A cluster also restarts at new
//! addresses.

use std::path::Path;

use testkit::local_cluster::{NodeFlags, command};
use testkit::wait_until;

use crate::cluster::Cluster;
use crate::load::Load;
use crate::machines::{Machines, host, is_ready};

/// Posts between two faults.
const POSTS: usize = 100;

#[test]
fn every_node_is_killed_in_turn_and_nothing_is_lost() {
    let mut cluster = Cluster::new("killed", 3);
    let load = Load::new(cluster.urls());
    for node in ["n1", "n2", "n3"] {
        load.goes_on(POSTS);
        cluster.kill(node);
        load.move_to(cluster.urls());
    }
    load.check();
}

#[test]
fn two_of_five_are_killed_at_once_and_nothing_is_lost() {
    let mut cluster = Cluster::with("five", 5, &[("COPIES", "5")]);
    let load = Load::new(cluster.urls());
    load.goes_on(POSTS);
    let killed = ["n1", "n4"];
    for node in killed {
        cluster.strike(node);
    }
    load.move_to(["n2", "n3", "n5"].map(|it| cluster.url(it)).to_vec());
    load.goes_on(POSTS);
    cluster.revive(&killed);
    load.move_to(killed.map(|it| cluster.url(it)).to_vec());
    load.goes_on(POSTS);
    load.check();
}

/// Latencies are checked in simulations, because this machine may be busy.
#[test]
fn every_node_that_ends_says_so_and_nothing_is_lost() {
    let mut cluster = Cluster::new("ended", 3);
    let load = Load::new(cluster.urls());
    let nodes = ["n1", "n2", "n3"];
    for node in nodes {
        let others = nodes.into_iter().filter(|it| *it != node);
        load.move_to(others.map(|it| cluster.url(it)).collect());
        load.goes_on(POSTS);
        // A node that has just come back gets no shutdown notice before it is connected.
        wait_until("all nodes are connected", || cluster.is_connected(node));
        cluster.stop_one(node);
    }
    load.check();
    for node in nodes {
        let log = cluster.log(node);
        let ends = log.lines().filter(|it| it.contains("peer announced its shutdown")).count();
        assert_eq!(ends, nodes.len() - 1, "{log}");
    }
}

#[test]
fn a_stopped_cluster_starts_at_the_new_addresses_in_peers() {
    let mut machines = Machines::new("new-addresses");
    "abc".chars().for_each(|it| machines.kill(it));
    let address = |name, port: u16| format!("{}:{port}", host(name)).parse().expect("an address");
    let peers = ['a', 'b', 'c'].map(|it| address(it, 17_401));
    for (name, bind) in "abc".chars().zip(peers) {
        let (text, listen) = (name.to_string(), address(name, 18_080));
        let mut roost = command(&machines.program);
        NodeFlags { name: &text, data: Path::new(&text), peers: &peers, bind, listen }
            .configure(&mut roost);
        machines.launch(name, roost);
    }
    wait_until("all nodes are ready", || "abc".chars().all(is_ready));
    machines.put('b', 800);
    wait_until("the metadata has the new addresses", || {
        let nodes = machines.operator("nodes");
        (0..3).all(|it| nodes["items"][it]["address"] == peers[it].to_string())
    });
}

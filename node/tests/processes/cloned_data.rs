//! The folder of a node is copied, or rolled back: superseded processes exit by themselves, and lose nothing.

use std::fs;
use std::process::Command;

use testkit::local_cluster::{OwnedProcess, Signal};
use testkit::wait_until;

use crate::cluster::Cluster;
use crate::load::Load;

/// Posts between two faults.
const POSTS: usize = 100;

/// A process that claims to be the second node. It is killed on drop.
struct Double {
    process: OwnedProcess,
    url: String,
    log: String,
}

impl Double {
    /// Starts it with a folder that no process uses.
    fn start(cluster: &mut Cluster, folder: &str) -> Self {
        let log = cluster.data(&format!("{folder}.double.log"));
        // Clear the log, so that the output of an earlier process does not count.
        fs::write(&log, "").expect("it is ours");
        let (process, url) = cluster.dev.join("n2", folder, log.as_ref()).expect("it starts");
        Self { process, url, log }
    }

    fn has_ended(&mut self) -> bool {
        self.process.0.try_wait().expect("it was started here").is_some()
    }

    fn logs(&self, text: &str) {
        wait_until(text, || fs::read_to_string(&self.log).expect("it has written").contains(text));
    }

    /// Waits until it exits by itself, and checks that it has logged one of these reasons.
    fn ends_saying(mut self, why: &[&str]) {
        wait_until(&format!("a process ends: {why:?}"), || self.has_ended());
        let told = fs::read_to_string(&self.log).expect("it logs");
        assert!(why.iter().any(|it| told.contains(it)), "not {why:?}: {told}");
    }
}

fn copy(cluster: &Cluster, folder: &str, to: &str) {
    let copied = Command::new("cp").args(["-a", &cluster.data(folder), &cluster.data(to)]).status();
    assert!(copied.expect("cp is there").success());
}

#[test]
fn of_a_folder_and_its_copies_one_is_the_node() {
    let mut cluster = Cluster::new("doubled", 3);
    let load = Load::new(cluster.urls());
    load.goes_on(POSTS);
    load.move_to(["n1", "n3"].map(|it| cluster.url(it)).to_vec());
    cluster.retire("n2");
    copy(&cluster, "n2", "old");
    copy(&cluster, "n2", "copy");

    // Both start at once, and the first becomes the node.
    let mut twins = ["n2", "copy"].map(|folder| (folder, Double::start(&mut cluster, folder)));
    wait_until("one of two ends", || twins.iter_mut().any(|(_, it)| it.has_ended()));
    if twins[0].1.has_ended() {
        twins.reverse();
    }
    let [(node, first), (_, second)] = twins;
    second.ends_saying(&["data_folder_outlived", "node_doubled"]);
    load.goes_on(POSTS);

    // Another copy while the node runs. The folder's identity is checked before anything else.
    fs::create_dir(cluster.data("live")).expect("it is ours");
    copy(&cluster, &format!("{node}/stamp.json"), "live");
    Double::start(&mut cluster, "live").ends_saying(&["node_doubled"]);

    // The node's earlier folder, while no other process runs as the node.
    drop(first);
    load.goes_on(POSTS);
    Double::start(&mut cluster, "old").ends_saying(&["data_folder_outlived"]);
    let mut again = Double::start(&mut cluster, node);
    again.logs("roost serves");
    load.move_to(vec![again.url.clone()]);
    load.goes_on(POSTS);
    assert!(!again.has_ended(), "the node goes on with the folder that it had");
    load.check();
}

#[test]
fn a_copy_ends_although_no_node_answered_at_its_start() {
    let mut cluster = Cluster::new("doubled-late", 3);
    cluster.retire("n2");
    copy(&cluster, "n2", "copy");
    let mut node = Double::start(&mut cluster, "n2");
    node.logs("roost serves");
    wait_until("the cluster has confirmed the start", || {
        let stamp = fs::read(cluster.data("n2/stamp.json")).unwrap();
        let stamp: serde_json::Value = serde_json::from_slice(&stamp).unwrap();
        stamp["starts"]["heard"] == stamp["starts"]["count"].as_u64().unwrap()
    });

    fs::create_dir(cluster.data("live")).unwrap();
    copy(&cluster, "n2/stamp.json", "live");
    for (folder, running, code) in [
        ("copy", "node unresponsive", "data_folder_outlived"),
        ("live", "notification channels", "node_doubled"),
    ] {
        for peer in ["n1", "n3"] {
            cluster.signal(peer, Signal::STOP);
        }
        let late = Double::start(&mut cluster, folder);
        late.logs(running);
        for peer in ["n1", "n3"] {
            cluster.signal(peer, Signal::CONT);
        }
        late.ends_saying(&[code]);
    }
    let load = Load::new(vec![node.url.clone()]);
    load.goes_on(POSTS);
    load.check();
    assert!(!node.has_ended(), "the node goes on");
}

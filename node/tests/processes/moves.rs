//! Nodes keep files on their own disks, through the moves of operators. `operate` tests kills, lost disks and removals.
//!
//! Covers: `blob-maintenance`, `blob-store`.

use std::fs;

use rustix::fs::statvfs;
use testkit::{skip, wait_until};

use crate::machines::Machines;

/// Sizes of objects: one message between nodes, several, and several parts.
const SIZES: [usize; 3] = [20_000, 1_500_000, 9_000_000];

#[test]
fn shards_follow_commands_and_a_drain_outlives_its_node() {
    let mut machines = Machines::new("moved");
    machines.put('a', SIZES[0]);
    let follower = machines.json("shards explain 1")["nodes"]
        .as_array()
        .unwrap()
        .iter()
        .find(|it| it["wanted"] == "voter")
        .unwrap()["name"]
        .clone();
    let moved = machines.roost(&format!("shards move 1 {}", follower.as_str().unwrap())).unwrap();
    assert!(
        moved.lines().any(|it| it.contains("leader  leader") && it.contains("roost shards move")),
        "{moved}"
    );
    machines.refuses("nodes weigh a 1001", "node_weight");
    assert_eq!(machines.json("nodes weigh a 300 --no-wait")["weight"], 300);

    machines.json("nodes drain c --no-wait");
    machines.kill('c');
    let drained = machines.json("nodes drain c");
    assert_eq!((&drained["is_empty"], &drained["copies"]), (&true.into(), &2.into()));
    machines.json("nodes undrain c --no-wait");
    machines.start("c");
    assert_eq!(machines.json("nodes undrain c")["replicas"], 3);
    machines.wait_for_copies(3, 0);
}

#[test]
fn a_node_that_joins_with_a_full_disk_can_be_drained() {
    let disk = statvfs(env!("CARGO_TARGET_TMPDIR")).unwrap();
    if disk.f_bavail * disk.f_frsize >= 1 << 40 {
        return skip("no setting makes a disk with a free tebibyte full");
    }
    let mut machines = Machines::new("joined-full");
    // With the usual weight the only group of shards would stay where it is.
    machines.settings = vec![("ROOST_DISK_FREE_MIN_MIB", "1048576"), ("ROOST_WEIGHT", "1000")];
    machines.spawn('d');
    wait_until("a move waits for d", || {
        let waits =
            |shard| machines.json(&format!("shards explain {shard}"))["waits_for"].to_string();
        ["0", "1", "meta"].into_iter().any(|it| waits(it).contains("d, whose disk is nearly full"))
    });
    assert_eq!(machines.json("nodes drain d")["is_empty"], true);
}

#[test]
fn a_new_cluster_leaves_the_blobs_of_another_one_alone() {
    let mut machines = Machines::new("place-in-use");
    let blob =
        machines.folder.join("shared/blobs").join(["0000000000000g000000000001"; 2].join("/"));
    fs::create_dir_all(blob.parent().unwrap()).unwrap();
    fs::write(blob, "bytes").unwrap();
    machines.settings = vec![("ROOST_BLOBS", "{place = 'shared'}")];
    for name in ['a', 'b', 'c'] {
        machines.kill(name);
        fs::remove_dir_all(machines.folder.join(name.to_string())).unwrap();
    }
    "abc".chars().for_each(|it| machines.spawn(it));
    wait_until("a node refuses", || {
        "abc".chars().any(|it| machines.log(it).contains("blob_store_in_use"))
    });
}

#[test]
fn blobs_move_to_a_shared_folder_and_back() {
    let mut machines = Machines::new("blobs-moved");
    machines.put('a', SIZES[0]);
    machines.put('b', SIZES[2]);
    machines.refuses("blobs move place", "has no `place`");
    machines.settings = vec![("ROOST_BLOBS", "{place = 'shared'}")];
    for name in ["a", "b", "c"] {
        machines.stop(name.parse().unwrap());
        machines.start(name);
    }
    let files = || {
        let owners = fs::read_dir(machines.folder.join("shared/blobs")).into_iter().flatten();
        owners.map(|it| fs::read_dir(it.unwrap().path()).unwrap().count()).sum::<usize>()
    };
    assert_eq!(files(), 0);

    machines.json("blobs move place --no-wait");
    machines.put('c', SIZES[1]);
    machines.check(&SIZES);
    assert_eq!(machines.json("blobs move place")["is_moving"], false);
    machines.wait_for_copies(0, 0);
    assert_eq!(files(), 3);

    assert_eq!(machines.json("blobs move nodes")["location"], "nodes");
    machines.wait_for_copies(9, 0);
    assert_eq!(files(), 0);
    machines.check(&SIZES);
}

#[test]
fn blobs_in_the_data_folder_become_copies_on_the_nodes() {
    let mut machines = Machines::without_nodes("blobs-own-folder");
    // Older programs had this place without a setting.
    (machines.peers, machines.settings) = ("a", vec![("ROOST_BLOBS", "{place = 'a/blobs'}")]);
    machines.start("a");
    machines.open_account();
    machines.put('a', SIZES[2]);
    machines.stop('a');

    machines.settings.clear();
    machines.start("a");
    machines.wait_for_copies(1, 0);
    machines.check(&SIZES[2..]);
}

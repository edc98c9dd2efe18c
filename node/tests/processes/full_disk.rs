//! Blobs on a disk that is nearly full, and blobs that are lost.

use std::fs;

use testkit::{skip, wait_until};

use crate::machines::{Machines, curl, url};

/// The largest `disk_free_min_mib`.
const RESERVE_MIB_MAX: u64 = 1 << 20;

#[test]
fn a_deleted_object_leaves_a_full_disk_within_seconds_and_a_lost_one_is_reported() {
    let mut machines = Machines::without_nodes("full-of-blobs");
    machines.peers = "a";
    machines.start("a");
    machines.open_account();
    machines.put('a', 10_000);
    machines.stop('a');
    fs::remove_dir_all(machines.folder.join("a/blobs/node-1")).expect("it has copies");
    machines.start("a");
    machines.put('a', 20_000);
    machines.put('a', 30_000);
    // With less than half of its reserve, a node would not take deletions either.
    let free_bytes = machines.operator("nodes")["items"][0]["free_bytes"].as_u64();
    let free_mib = free_bytes.expect("a number") >> 20;
    if free_mib >= RESERVE_MIB_MAX {
        return skip("the disk has more room than any reserve");
    }
    let reserve_mib = RESERVE_MIB_MAX.min(free_mib * 3 / 2);
    machines.stop('a');
    machines.settings = vec![("ROOST_DISK_FREE_MIN_MIB", reserve_mib.to_string().leak())];
    machines.start("a");

    let (file, path) = (machines.folder.join("object"), url('a') + "/v2/drive/content?path=/new");
    let refused =
        curl(&["--oauth2-bearer", &machines.token, "-T", file.to_str().expect("plain"), &path]);
    let refused = String::from_utf8_lossy(&refused.stdout);
    assert!(refused.contains("storage_full"), "{refused}");

    assert!(machines.s3('a', "/20000", &["-X", "DELETE"]).status.success());
    assert!(!machines.s3('a', "/10000", &[]).status.success());
    machines.wait_for_copies(1, 0);
    machines.check(&[30_000]);
    wait_until("the status names the lost blob", || {
        machines.roost("blobs status").is_ok_and(|it| it.contains("1 blobs are lost"))
    });
}

//! Space that the log takes on a disk.

use probe::Mutant;
use tokio::time::sleep;

use super::rig::{SECOND, ScriptedCluster, assert_kills, assert_passes, throughout, until};

/// Writes until each log has a second segment.
async fn write_a_segment(cluster: &ScriptedCluster) {
    while segments(cluster).contains(&1) {
        cluster.write(cluster.replicas[0]).await;
    }
}

fn segments(cluster: &ScriptedCluster) -> Vec<usize> {
    cluster.nodes().into_iter().map(|it| cluster.node(it).log.segments()).collect()
}

#[test]
fn a_full_disk_is_freed_of_the_log() {
    assert_kills(Mutant::FullDiskKeepsLog, 3, async |mut cluster| {
        write_a_segment(&cluster).await;
        for node in cluster.nodes() {
            cluster.machine(node).fill(true, false);
        }
        until("the logs have shrunk", &|| segments(&cluster) == [1; 3]).await;
    });
}

#[test]
fn a_follower_whose_disk_hangs_does_not_keep_the_disk_of_its_leader_full() {
    assert_passes(3, async |mut cluster| {
        let [leader, follower, stalled] = cluster.replicas;
        cluster.stall_disk(stalled);
        while cluster.node(leader).log.segments() == 1 {
            cluster.write(leader).await;
        }
        for node in cluster.nodes() {
            cluster.machine(node).fill(true, false);
        }
        sleep(30 * SECOND).await;
        let has_shrunk = |node| cluster.node(node).log.segments() == 1;
        until("the logs have shrunk", &|| has_shrunk(leader) && has_shrunk(follower)).await;
    });
}

#[test]
fn old_entries_are_purged_unless_a_member_is_away() {
    assert_passes(3, async |mut cluster| {
        let [leader, follower, away] = cluster.replicas;
        write_a_segment(&cluster).await;
        cluster.kill(away);
        let is_kept = |node| cluster.node(node).log.segments() > 1;
        throughout(65 * SECOND, "the log stays", &|| is_kept(leader) && is_kept(follower)).await;
        cluster.start(away).await;
        sleep(50 * SECOND).await;
        until("the logs have shrunk", &|| segments(&cluster) == [1; 3]).await;
    });
}

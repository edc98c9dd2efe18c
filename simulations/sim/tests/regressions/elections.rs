//! Elections, and how long a shard waits for them.

use std::time::Duration;

use cluster::transport::NodeId;
use tokio::time::{Instant, sleep};

use super::rig::{SECOND, SHARD, ScriptedCluster, assert_passes, throughout, until};

/// Of the promised 200 ms, a real network may need 50 more: the answer to a probe is read with the next one.
const FAILOVER_MAX: Duration = Duration::from_millis(150);

/// Kills the leader, and asserts that a write through one other node succeeds in time.
async fn assert_fails_over(cluster: &mut ScriptedCluster, through: NodeId, case: &str) {
    cluster.kill_process(cluster.replicas[0]);
    let killed_at = Instant::now();
    cluster.write(through).await;
    let took = killed_at.elapsed();
    assert!(took < FAILOVER_MAX, "{case}, through {through:?}: {took:?}");
}

#[test]
fn a_shard_serves_again_soon_after_its_leader_is_killed() {
    // The pauses spread the kills over the periods of heartbeats and probes.
    let cases = [(false, 0), (false, 30), (false, 110), (true, 5_000), (true, 5_130)];
    for ((is_idle, pause), survivor) in
        cases.into_iter().flat_map(|it| [0, 1, 2].map(|at| (it, at)))
    {
        assert_passes(4, async |mut cluster| {
            let [leader, heir, third] = cluster.replicas;
            let through = [heir, third, cluster.spares[0]][survivor];
            let group = cluster.group(leader, SHARD).unwrap();
            until("the group is quiesced or not", &|| group.is_quiesced() == is_idle).await;
            sleep(Duration::from_millis(pause)).await;
            assert_fails_over(&mut cluster, through, &format!("after {pause} ms")).await;
        });
    }
}

#[test]
fn a_replica_that_lacks_the_last_entry_does_not_delay_a_failover() {
    for behind in [1, 2] {
        assert_passes(3, async |mut cluster| {
            let (leader, behind) = (cluster.replicas[0], cluster.replicas[behind]);
            cluster.block(leader, behind, SHARD);
            cluster.write(leader).await;
            assert_fails_over(&mut cluster, behind, "with a shorter log").await;
        });
    }
}

#[test]
fn a_second_forced_election_does_not_wait_for_the_lease() {
    assert_passes(3, async |cluster| {
        let [leader, node, voter] = cluster.replicas;
        let group = cluster.group(node, SHARD).unwrap();
        cluster.block(node, leader, SHARD);
        cluster.block(node, voter, SHARD);
        group.force_election().await;
        throughout(SECOND / 10, "the first election is lost", &|| !group.is_presumed_leader())
            .await;
        cluster.heal();
        cluster.block(node, leader, SHARD);
        group.force_election().await;
        sleep(SECOND / 20).await;
        assert!(group.is_presumed_leader());
    });
}

#[test]
fn the_followers_of_a_quiesced_group_call_no_election() {
    assert_passes(3, async |cluster| {
        let groups = cluster.replicas.map(|it| cluster.group(it, SHARD).unwrap());
        until("the group is quiesced", &|| groups[0].is_quiesced()).await;
        let term = groups[0].status().term;
        let rests = || groups.iter().all(|it| it.is_quiesced() && it.status().term == term);
        throughout(10 * SECOND, "the group stays quiesced", &rests).await;
    });
}

#[test]
fn a_group_whose_members_all_restart_does_not_wait_for_a_lease() {
    assert_passes(3, async |mut cluster| {
        cluster.restart_all().await;
        sleep(SECOND * 3 / 2).await;
        assert!(cluster.replicas.iter().any(|it| cluster.leads(*it, SHARD)));
    });
}

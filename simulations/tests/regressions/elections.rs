//! Elections, and how long a shard waits for them.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::rig::{SECOND, SHARD, assert_passes, throughout, until};

const FAILOVER_MAX: Duration = Duration::from_millis(200);

#[test]
fn a_shard_serves_again_soon_after_its_leader_is_killed() {
    for (is_idle, pause) in [(false, 0), (false, 70), (true, 5_000), (true, 5_130)] {
        assert_passes(3, async |mut cluster| {
            let [leader, heir, third] = cluster.replicas;
            let group = cluster.group(leader, SHARD).unwrap();
            until("the group is quiesced or not", &|| group.is_quiesced() == is_idle).await;
            sleep(Duration::from_millis(pause)).await;
            cluster.kill_process(leader);
            let killed_at = Instant::now();
            // A node probes the port early only while it waits for an answer.
            let sums = tokio::join!(cluster.write(heir), cluster.write(third));
            let took = killed_at.elapsed();
            assert!(sums.0.max(sums.1) == 3 && took < FAILOVER_MAX, "{sums:?} after {took:?}");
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
        throughout(SECOND / 10, "the first election is lost", &|| !group.believes_to_lead()).await;
        cluster.heal();
        cluster.block(node, leader, SHARD);
        group.force_election().await;
        sleep(SECOND / 20).await;
        assert!(group.believes_to_lead());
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
        for node in cluster.nodes() {
            cluster.kill(node);
        }
        for node in cluster.nodes() {
            cluster.start(node).await;
        }
        sleep(SECOND * 3 / 2).await;
        assert!(cluster.replicas.iter().any(|it| cluster.leads(*it, SHARD)));
    });
}

//! A node is ready when it counts for the quorum of each of its groups, and only then.

use cluster::slots::META;
use cluster::transport::NodeId;
use runtime::readiness::{NodeUnreadyReason, ReplicaUnreadyReason};
use tokio::time::sleep;

use super::rig::{SECOND, SHARD, ScriptedCluster, assert_passes, throughout, until};

/// Runs `script` on a cluster whose nodes are all ready.
fn run_ready(nodes: u32, script: impl AsyncFn(ScriptedCluster)) {
    assert_passes(nodes, async |cluster| {
        until("all are ready", &|| are_all_ready(&cluster)).await;
        script(cluster).await;
    });
}

fn readiness(cluster: &ScriptedCluster, node: NodeId) -> Result<(), NodeUnreadyReason> {
    cluster.node(node).node.readiness()
}

fn are_all_ready(cluster: &ScriptedCluster) -> bool {
    cluster.nodes().into_iter().all(|it| readiness(cluster, it).is_ok())
}

#[test]
fn a_node_with_a_new_disk_is_ready_only_when_no_group_needs_the_old_one() {
    // With five nodes, some replicas of the old node go to others.
    for nodes in [3, 5] {
        run_ready(nodes, async |mut cluster| {
            let [through, _, old] = cluster.replicas;
            let new = cluster.replace(old, through).await;
            let is_waiting = || readiness(&cluster, new).is_err();
            throughout(3 * SECOND, "it waits for its replicas", &is_waiting).await;
            // Placement begins.
            probe::setting::set_fault_injection(false);
            until("it is ready", &|| !is_waiting()).await;
            for shard in [SHARD, META] {
                let mut groups =
                    cluster.nodes().into_iter().filter_map(|it| cluster.group(it, shard));
                let status =
                    groups.find(raft::group::RaftGroup::is_presumed_leader).unwrap().status();
                assert!(status.voters.iter().all(|it| it.node != old.0), "{status:?}");
                assert!(status.voters.len() == 3 && !status.is_changing, "{status:?}");
            }
        });
    }
}

#[test]
fn a_node_whose_replica_lost_data_is_ready_only_when_it_votes_again() {
    run_ready(3, async |mut cluster| {
        let [leader, _, node] = cluster.replicas;
        let first = cluster.member(node, SHARD);
        assert!(cluster.machine(node).decay(SHARD.0));
        until("the replica has a new member id", &|| cluster.member(node, SHARD) > first).await;
        until("it is ready", &|| readiness(&cluster, node).is_ok()).await;
        let status = cluster.group(leader, SHARD).unwrap().status();
        assert!(
            status.voters.contains(&cluster.member(node, SHARD).unwrap()) && !status.is_changing
        );
    });
}

#[test]
fn a_node_is_not_ready_while_its_replica_is_behind() {
    run_ready(3, async |cluster| {
        let [leader, _, node] = cluster.replicas;
        cluster.block(leader, node, SHARD);
        cluster.write(leader).await;
        let behind =
            Err(NodeUnreadyReason::Shards([(ReplicaUnreadyReason::Behind, vec![SHARD])].into()));
        throughout(5 * SECOND, "a short lag is tolerated", &|| are_all_ready(&cluster)).await;
        until("it is behind", &|| readiness(&cluster, node) == behind).await;
        throughout(5 * SECOND, "it stays so", &|| readiness(&cluster, node) == behind).await;
        assert_eq!(readiness(&cluster, leader), Ok(()));
        cluster.heal();
        until("it has caught up", &|| are_all_ready(&cluster)).await;
    });
}

#[test]
fn a_slow_move_and_a_change_of_leader_leave_all_nodes_ready() {
    run_ready(4, async |cluster| {
        let ([leader, follower, _], spare) = (cluster.replicas, cluster.spares[0]);
        let moving = async {
            cluster.block(leader, spare, SHARD);
            cluster.assign([spare, leader, follower]).await;
            sleep(12 * SECOND).await;
            cluster.heal();
            until("the new replica leads", &|| cluster.leads(spare, SHARD)).await;
            sleep(12 * SECOND).await;
        };
        let are_ready = || are_all_ready(&cluster);
        tokio::select! {
            () = moving => {}
            () = throughout(60 * SECOND, "all are ready", &are_ready) => unreachable!("the move is shorter"),
        }
    });
}

#[test]
fn a_node_with_a_stalled_disk_is_not_ready_and_hands_over() {
    run_ready(3, async |mut cluster| {
        let [leader, heir, _] = cluster.replicas;
        cluster.stall_disk(leader);
        cluster.write(leader).await;
        let copies = cluster.node(leader).node.report().await.copies;
        assert!(copies[0].lag > 0, "{copies:?}");
        until("it is noticed", &|| {
            readiness(&cluster, leader) == Err(NodeUnreadyReason::DiskStalled)
        })
        .await;
        until("another node leads", &|| cluster.leads(heir, SHARD)).await;
        assert_eq!(cluster.write(heir).await, 3);
        assert_eq!(readiness(&cluster, heir), Ok(()));
    });
}

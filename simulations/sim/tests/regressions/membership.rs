//! Changes of members and leaders.

use std::collections::BTreeSet;

use cluster::slots::META;
use cluster::transport::NodeId;
use futures::FutureExt;
use probe::Mutant;
use tokio::time::sleep;

use super::rig::{SECOND, SHARD, ScriptedCluster, assert_kills, assert_passes, throughout, until};

#[test]
fn an_idle_activation_ends_with_its_term() {
    assert_kills(Mutant::ActivationOutlastsTerm, 3, async |cluster| {
        let [leader, heir, _] = cluster.replicas;
        cluster.group(leader, SHARD).unwrap().transfer(cluster.member(heir, SHARD).unwrap()).await;
        until("the heir leads", &|| cluster.leads(heir, SHARD)).await;
        sleep(SECOND / 10).await;
        let executor = cluster.router(leader).hosted(SHARD).unwrap().executor().await;
        assert!(executor.is_none(), "the former leader still runs the shard");
    });
}

#[test]
fn a_learner_that_has_never_answered_is_not_promoted() {
    assert_kills(Mutant::SilentLearnerPromoted, 4, async |mut cluster| {
        let ([leader, follower, _], spare) = (cluster.replicas, cluster.spares[0]);
        let group = cluster.group(leader, SHARD).unwrap();
        let voters = group.status().voters;
        cluster.kill(spare);
        cluster.assign([leader, follower, spare]).await;
        throughout(3 * SECOND, "the voters stay", &|| group.status().voters == voters).await;
        cluster.start(spare).await;
        cluster.converge(leader).await;
    });
}

/// Two of three future voters fail after they have caught up. The old voters must keep serving.
async fn fail_new_voters(mut cluster: ScriptedCluster, fail: fn(&mut ScriptedCluster, NodeId)) {
    let (leader, new) = (cluster.replicas[0], [cluster.spares[0], cluster.spares[1]]);
    let group = cluster.group(leader, SHARD).unwrap();
    cluster.assign([leader, new[0], new[1]]).await;
    let caught_up = || group.status().matched.iter().filter(|(_, index)| *index > 0).count();
    until("both learners have the log", &|| caught_up() == 5).await;
    for node in new {
        fail(&mut cluster, node);
    }
    sleep(2 * SECOND).await;
    assert_eq!(cluster.write(leader).await, 2);
}

#[test]
fn no_change_begins_while_most_new_voters_are_down() {
    assert_kills(Mutant::NewVotersUnprobed, 5, async |it| {
        fail_new_voters(it, ScriptedCluster::kill).await;
    });
}

#[test]
fn no_change_begins_while_most_new_voters_only_answer_probes() {
    assert_kills(Mutant::StalledVoterCounted, 5, async |cluster| {
        fail_new_voters(cluster, |it, node| it.node(node).context.pause()).await;
    });
}

#[test]
fn a_change_that_only_a_former_leader_has_does_not_block_elections() {
    assert_kills(Mutant::SeveralVotersReplaced, 5, async |mut cluster| {
        let ([leader, restarted, third], new) =
            (cluster.replicas, [cluster.spares[0], cluster.spares[1]]);
        let group = cluster.group(leader, SHARD).unwrap();
        cluster.assign([leader, new[0], new[1]]).await;
        until("both learners have the log", &|| {
            let status = group.status();
            let whole = status.matched.iter().filter(|(_, index)| *index == status.last);
            whole.count() == 5 && !status.is_changing
        })
        .await;
        cluster.block(leader, restarted, SHARD);
        cluster.block(leader, third, SHARD);
        until("the configuration is joint", &|| group.status().voters.len() > 3).await;
        sleep(SECOND / 10).await;
        for node in [new[0], new[1], leader, restarted] {
            cluster.kill(node);
        }
        cluster.heal();
        cluster.start(leader).await;
        cluster.start(restarted).await;
        let has_leader = || cluster.replicas.iter().any(|it| cluster.leads(*it, SHARD));
        until("the old voters elect a leader", &has_leader).await;
    });
}

#[test]
fn a_member_whose_disk_hangs_does_not_count_as_following() {
    assert_passes(3, async |mut cluster| {
        let [leader, node, _] = cluster.replicas;
        let group = cluster.group(leader, SHARD).unwrap();
        let member = cluster.member(node, SHARD).unwrap();
        assert!(group.is_followed_by(member).await);
        cluster.stall_disk(node);
        cluster.write(leader).await;
        assert!(!group.is_followed_by(member).await);
    });
}

#[test]
fn an_interrupted_change_is_completed_before_the_next_begins() {
    assert_kills(Mutant::JointConfigUnfinished, 3, async |cluster| {
        let leader = cluster.replicas[0];
        let group = cluster.group(leader, SHARD).unwrap();
        let goal = [group.member()].into();
        // Polled only once, the change proposes the joint configuration and never the final one.
        assert!(group.change_voters(&goal, &BTreeSet::new()).now_or_never().is_none());
        until("the configuration is joint", &|| group.status().is_changing).await;
        until("the change has ended", &|| !group.status().is_changing).await;
        assert_eq!(group.status().voters, goal);
        cluster.converge(leader).await;
    });
}

#[test]
fn a_leader_makes_way_for_the_next_member_of_its_node() {
    assert_kills(Mutant::SupersededLeaderStays, 3, async |cluster| {
        let leader = cluster.replicas[0];
        let next = cluster.renew_member_id(leader, leader, SHARD).await;
        until("the next member runs", &|| cluster.member(leader, SHARD) == Some(next)).await;
        cluster.converge(leader).await;
    });
}

#[test]
fn a_stale_metadata_does_not_remove_a_newer_member() {
    assert_kills(Mutant::RosterBelieved, 3, async |mut cluster| {
        let [leader, followers @ ..] = cluster.replicas;
        let node = followers.into_iter().find(|it| !cluster.leads(*it, META)).unwrap();
        for other in cluster.nodes() {
            cluster.block(node, other, META);
        }
        let first = cluster.member(node, SHARD);
        assert!(cluster.machine(node).decay(SHARD.0));
        let member = || cluster.member(node, SHARD);
        until("the replica has a new member id", &|| member() > first).await;
        let second = member();
        throughout(6 * SECOND, "the new member stays", &|| member() == second).await;
        cluster.converge(leader).await;
    });
}

#[test]
fn the_metadata_does_not_go_back_while_the_meta_replica_is_rebuilt() {
    assert_kills(Mutant::RosterRewinds, 3, async |mut cluster| {
        let node = cluster.assigned(META)[1];
        let first = cluster.member(node, META).unwrap();
        let mut metadata_updates = cluster.router(node).metadata_updates();
        assert!(cluster.machine(node).decay(META.0));
        let changed = metadata_updates.wait_for(|it| it.last_life != first.life);
        let metadata = tokio::time::timeout(20 * SECOND, changed).await.unwrap().unwrap().clone();
        assert!(metadata.follower(node) > first, "the metadata went back");
    });
}

#[test]
fn a_meta_replica_learns_the_member_id_that_it_missed_in_a_crash() {
    assert_kills(Mutant::MetaMemberIdUnlearned, 4, async |mut cluster| {
        let voters = cluster.assigned(META);
        let learner = cluster.nodes().into_iter().find(|it| !voters.contains(it)).unwrap();
        cluster.kill(learner);
        let next = cluster.renew_member_id(voters[0], learner, META).await;
        let group = cluster.group(voters[0], META).unwrap();
        until("the old member is removed", &|| group.status().learners == [next].into()).await;
        sleep(SECOND).await;
        cluster.start(learner).await;
        let known = || cluster.router(learner).metadata().follower(learner);
        until("the node follows the meta group again", &|| known() == next).await;
    });
}

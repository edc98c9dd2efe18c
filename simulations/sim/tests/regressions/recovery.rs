//! Replicas that crash or lose data.

use std::sync::Arc;

use bytes::Bytes;
use cluster::meta::api::TakeIncarnations;
use cluster::slots::META;
use cluster::transport::NodeId;
use futures::FutureExt;
use probe::Mutant;
use runtime::meta;
use tokio::time::{sleep, timeout};
use wal::folder::Folder;
use wal::memory::MemoryFolder;
use wal::{WalOptions, WalWrite};

use super::rig::{SECOND, SHARD, ScriptedCluster, assert_kills, assert_passes, throughout, until};

#[test]
fn a_segment_stays_until_its_purge_is_durable() {
    probe::assert_kills(Mutant::SegmentFreedEarly, || {
        let open = |folder: MemoryFolder| {
            let folder: Arc<dyn Folder> = Arc::new(folder);
            wal::open(&folder, &WalOptions { segment_bytes: 1_000, ..WalOptions::new(0) }, || {})
                .unwrap()
        };
        let folder = MemoryFolder::default();
        let (log, mut writer, _) = open(folder.clone());
        let submit = |write| log.submit(vec![(0, write)], Box::new(drop)).unwrap();
        for first in 0..4 {
            submit(WalWrite::Append { first, entries: vec![vec![1; 1_000].into()] });
            assert!(writer.write().unwrap());
            if first == 3 {
                // It arrives during the last fsync, and is never written.
                submit(WalWrite::Purge { upto: 2, mark: Bytes::new() });
            }
            writer.sync().unwrap();
        }
        let (log, ..) = open(folder.copy());
        assert_eq!(log.group(0).read(0..4, 10_000).unwrap().len(), 4);
    });
}

#[test]
fn each_loss_of_data_gets_another_member_id() {
    assert_kills(Mutant::MemberIdRepeated, 3, async |mut cluster| {
        let [leader, node, _] = cluster.replicas;
        for _ in 0..2 {
            let before = cluster.member(node, SHARD);
            assert!(cluster.machine(node).decay(SHARD.0));
            until("the member id is new", &|| cluster.member(node, SHARD) > before).await;
            sleep(SECOND).await;
            cluster.converge(leader).await;
        }
    });
}

/// Kills the last replica with damaged rows, and moves the shard from there to the spare node.
async fn replace_damaged_replica(cluster: &mut ScriptedCluster) {
    let [leader, follower, node] = cluster.replicas;
    cluster.node(node).rows.flush().unwrap();
    assert!(cluster.machine(node).decay(SHARD.0));
    cluster.kill(node);
    cluster.assign([leader, follower, cluster.spares[0]]).await;
    cluster.converge(leader).await;
}

#[test]
fn a_damaged_replica_is_deleted_if_its_shard_has_moved_away() {
    assert_kills(Mutant::DamagedReplicaStays, 4, async |mut cluster| {
        let node = cluster.replicas[2];
        replace_damaged_replica(&mut cluster).await;
        cluster.start(node).await;
        until("the rows are deleted", &|| cluster.node(node).rows.state(SHARD.0).is_none()).await;
    });
}

#[test]
fn a_damaged_replica_is_rebuilt_if_its_shard_has_moved_away_and_back() {
    assert_kills(Mutant::ReassignedReplicaRefused, 4, async |mut cluster| {
        let [leader, _, node] = cluster.replicas;
        replace_damaged_replica(&mut cluster).await;
        cluster.assign(cluster.replicas).await;
        let group = cluster.group(leader, SHARD).unwrap();
        until("the node is a learner", &|| !group.status().learners.is_empty()).await;
        cluster.start(node).await;
        cluster.converge(leader).await;
    });
}

/// Assigns the last replica to the spare node, which is down. Then the outgoing voter crashes: it keeps the new cluster
/// metadata and its log, but no rows of the shard.
async fn crash_outgoing_voter(cluster: &mut ScriptedCluster) {
    let ([leader, follower, node], spare) = (cluster.replicas, cluster.spares[0]);
    cluster.kill(spare);
    cluster.assign([leader, follower, spare]).await;
    sleep(SECOND).await;
    cluster.node(node).rows.flush().unwrap();
    cluster.node(node).rows.remove(SHARD.0).unwrap();
    cluster.kill(node);
}

#[test]
fn an_outgoing_voter_restarts_from_its_log_alone() {
    assert_kills(Mutant::LogWithoutRowsIgnored, 4, async |mut cluster| {
        let [leader, follower, node] = cluster.replicas;
        crash_outgoing_voter(&mut cluster).await;
        cluster.start(node).await;
        cluster.kill(follower);
        assert_eq!(cluster.write(leader).await, 2);
    });
}

#[test]
fn a_replica_that_is_removed_during_its_log_check_is_not_marked_as_damaged() {
    assert_kills(Mutant::LogCheckOutlivesReplica, 4, async |mut cluster| {
        let [leader, follower, node] = cluster.replicas;
        crash_outgoing_voter(&mut cluster).await;
        cluster.start(cluster.spares[0]).await;
        cluster.converge(leader).await;
        // The check waits for the follower's report, and the replica is removed meanwhile.
        cluster.block(node, follower, SHARD);
        cluster.start(node).await;
        let log = cluster.node(node).log.group(SHARD.0);
        throughout(SECOND, "the log is sound", &|| log.damage().is_none()).await;
        assert_eq!(log.last_index(), None);
    });
}

#[test]
fn a_replica_is_not_replaced_before_it_has_stopped() {
    assert_kills(Mutant::ReplicaStopUnawaited, 3, async |mut cluster| {
        let [leader, followers @ ..] = cluster.replicas;
        let node = followers.into_iter().find(|it| !cluster.leads(*it, META)).unwrap();
        let group = cluster.group(node, SHARD).unwrap();
        // Raft cannot stop while it waits for its vote to be synced.
        cluster.stall_disk(node);
        group.context().scope(group.force_election()).await;
        assert!(cluster.machine(node).decay(SHARD.0));
        until("the damage is noticed", &|| cluster.group(node, SHARD).is_none()).await;
        let is_assigned =
            || cluster.router(leader).metadata().members(SHARD).contains(&group.member());
        throughout(2 * SECOND, "the member is not replaced", &is_assigned).await;
    });
}

#[test]
fn a_snapshot_is_not_acknowledged_before_the_log_is_synced() {
    assert_passes(3, async |mut cluster| {
        let [leader, node, _] = cluster.replicas;
        let [group, follower] = [leader, node].map(|it| cluster.group(it, SHARD).unwrap());
        let synced = (follower.member(), follower.status().last);
        cluster.stall_disk(node);
        cluster.write(leader).await;
        let last = group.status().last;
        until("the unsynced entry is applied", &|| follower.status().applied >= last).await;
        group.compact().await;
        until("there is a snapshot", &|| group.status().snapshot >= last).await;
        group.engine().flush().unwrap();
        group.purge(last).await;
        until("the log is purged", &|| group.status().purged >= last).await;
        let is_unchanged = || group.status().matched.contains(&synced);
        throughout(2 * SECOND, "only synced entries are acknowledged", &is_unchanged).await;
    });
}

/// Commits a write without the last replica. Then the second one crashes, and its disk loses that write.
pub(super) async fn lose_acknowledged_write(cluster: &mut ScriptedCluster) {
    let [leader, node, lagging] = cluster.replicas;
    cluster.block(leader, lagging, SHARD);
    cluster.machine(node).lie();
    assert_eq!(cluster.write(leader).await, 2);
    cluster.kill(node);
}

#[test]
fn a_follower_that_the_quorum_needs_is_sent_its_lost_entries_again() {
    assert_kills(Mutant::LostTailNotResent, 3, async |mut cluster| {
        let [leader, node, lagging] = cluster.replicas;
        let term = cluster.group(leader, SHARD).unwrap().leading_term();
        cluster.kill(lagging);
        sleep(SECOND).await;
        lose_acknowledged_write(&mut cluster).await;
        cluster.start(node).await;
        assert_eq!(cluster.write(leader).await, 3);
        assert_eq!(cluster.group(leader, SHARD).unwrap().leading_term(), term);
    });
}

#[test]
fn a_restarted_replica_remembers_a_longer_log_past_its_deadline() {
    assert_kills(Mutant::LongerLogForgotten, 3, async |mut cluster| {
        let [leader, node, lagging] = cluster.replicas;
        lose_acknowledged_write(&mut cluster).await;
        cluster.kill(leader);
        cluster.start(node).await;
        // The only complete log is reported for a moment, shortly before the deadline of five seconds.
        sleep(4 * SECOND).await;
        cluster.start(leader).await;
        sleep(SECOND * 3 / 4).await;
        cluster.block(leader, node, SHARD);
        let has_no_leader = || !cluster.leads(node, SHARD) && !cluster.leads(lagging, SHARD);
        throughout(4 * SECOND, "no incomplete log is elected", &has_no_leader).await;
        cluster.heal();
        assert_eq!(cluster.write(leader).await, 3);
    });
}

#[test]
fn a_learner_calls_no_election() {
    assert_passes(4, async |cluster| {
        let voters = cluster.assigned(META);
        let learner = cluster.nodes().into_iter().find(|it| !voters.contains(it)).unwrap();
        sleep(2 * SECOND).await;
        let group = cluster.group(learner, META).unwrap();
        let status = group.status();
        assert!(status.learners.contains(&group.member()));
        assert_eq!(status.last, cluster.group(voters[0], META).unwrap().status().last);
        group.context().clone().spawn(async move { group.force_election().await });
        throughout(SECOND, "the leader stays", &|| cluster.leads(voters[0], META)).await;
    });
}

/// Moves the meta group off its leader. Returns that node, while it still leads as a learner, and the new voters.
async fn demote_meta_leader(cluster: &ScriptedCluster) -> (NodeId, Vec<NodeId>) {
    let leader = cluster.assigned(META)[0];
    let voters: Vec<_> = cluster.nodes().into_iter().filter(|it| *it != leader).collect();
    let group = cluster.group(leader, META).unwrap();
    cluster.assign_shard(META, &voters).await;
    until("it leads as a learner", &|| {
        let status = group.status();
        status.leads && status.learners.contains(&group.member()) && status.applied == status.last
    })
    .await;
    (leader, voters)
}

/// Whether a write to the meta group commits within half a second.
async fn commits_meta_write(cluster: &ScriptedCluster, through: NodeId) -> bool {
    let take = TakeIncarnations { count: 1 };
    let taken = timeout(SECOND / 2, meta::once(cluster.router(through), "take", &take));
    taken.boxed_local().await.is_ok_and(|it| it.is_ok())
}

#[test]
fn restarted_voters_do_not_wait_for_the_longer_log_of_a_former_leader_without_a_vote() {
    assert_kills(Mutant::LearnerReportsWholeLog, 4, async |mut cluster| {
        let (leader, voters) = demote_meta_leader(&cluster).await;
        let group = cluster.group(leader, META).unwrap();
        cluster.isolate(leader);
        let last = group.status().last;
        assert!(!commits_meta_write(&cluster, leader).await && group.status().last > last);
        for node in cluster.nodes() {
            cluster.kill(node);
        }
        cluster.heal();
        for node in cluster.nodes() {
            cluster.start(node).await;
        }
        until("a voter leads", &|| voters.iter().any(|it| cluster.leads(*it, META))).await;
    });
}

#[test]
fn restarted_voters_wait_for_what_a_former_leader_without_a_vote_has_committed() {
    assert_kills(Mutant::LearnerReportsNoLog, 4, async |mut cluster| {
        let (leader, voters) = demote_meta_leader(&cluster).await;
        let [complete, lying, lagging] = voters[..] else { panic!("{voters:?}") };
        cluster.block(leader, lagging, META);
        cluster.machine(lying).lie();
        // The second write stores that the first one has committed.
        for _ in 0..2 {
            assert!(commits_meta_write(&cluster, leader).await);
        }
        // A leader without a vote may answer before its own disk has synced.
        sleep(SECOND / 10).await;
        assert!(cluster.leads(leader, META));
        for node in cluster.nodes() {
            cluster.kill(node);
        }
        cluster.heal();
        for node in [leader, lying, lagging] {
            cluster.start(node).await;
        }
        let has_no_leader = || !cluster.leads(lying, META) && !cluster.leads(lagging, META);
        throughout(10 * SECOND, "no incomplete log is elected", &has_no_leader).await;
        cluster.start(complete).await;
        until("a voter leads", &|| voters.iter().any(|it| cluster.leads(*it, META))).await;
    });
}

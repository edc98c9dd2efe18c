//! Scripts for mutants of replicas and of reads from them, which random faults seldom reveal.

use std::cell::Cell;

use cluster::request::ShardResponse;
use cluster::transport::NodeId;
use entity::Caller;
use futures::FutureExt;
use futures::future::{join, join_all};
use probe::{Mutant, Point, Rare};
use runtime::reads::{Consistency, ReadSession, SessionStamp};
use simulations::workloads::counter::CounterTotals;
use tokio::time::{sleep, timeout};

use super::recovery::lose_acknowledged_write;
use super::rig::{
    SECOND, SHARD, ScriptedCluster, assert_kills, assert_passes, inject, reply, throughout,
    total_query, until,
};

#[test]
fn an_isolated_leader_does_not_report_the_members() {
    assert_kills(Mutant::MembersUnconfirmed, 3, async |cluster| {
        let leader = cluster.replicas[0];
        let members =
            || cluster.node(leader).context.scope(cluster.router(leader).members(SHARD.0));
        assert!(members().await.is_some());
        cluster.isolate(leader);
        assert!(members().await.is_none());
    });
}

#[test]
fn a_replica_is_removed_when_its_shard_has_moved() {
    assert_kills(Mutant::CopyLeftBehind, 4, async |cluster| {
        let [leader, staying, leaving] = cluster.replicas;
        cluster.assign([leader, staying, cluster.spares[0]]).await;
        cluster.converge(leader).await;
        let has_no_rows = || cluster.node(leaving).rows.state(SHARD.0).is_none();
        until("the old replica is removed", &has_no_rows).await;
    });
}

#[test]
fn a_replica_that_lost_its_log_tail_elects_no_incomplete_log() {
    assert_kills(Mutant::LossForgiven, 3, async |mut cluster| {
        let [leader, node, lagging] = cluster.replicas;
        lose_acknowledged_write(&mut cluster).await;
        cluster.kill(leader);
        cluster.start(node).await;
        let has_no_leader = || !cluster.leads(node, SHARD) && !cluster.leads(lagging, SHARD);
        throughout(4 * SECOND, "no incomplete log is elected", &has_no_leader).await;
    });
}

#[test]
fn a_crash_after_a_purge_loses_no_rows() {
    assert_kills(Mutant::PurgeAhead, 3, async |mut cluster| {
        for _ in 0..20 {
            cluster.write(cluster.replicas[0]).await;
        }
        let last = cluster.group(cluster.replicas[0], SHARD).unwrap().status().last;
        let _in_force = inject([Point::PlacementSkipped, Point::LogForgotten]);
        let is_purged = |node| cluster.group(node, SHARD).unwrap().status().purged >= last - 1;
        until("the logs are purged", &|| cluster.replicas.into_iter().all(is_purged)).await;
        sleep(SECOND / 10).await;
        let members = cluster.replicas.map(|it| cluster.member(it, SHARD));
        for node in cluster.replicas {
            cluster.kill(node);
            cluster.start(node).await;
        }
        sleep(3 * SECOND).await;
        assert_eq!(cluster.replicas.map(|it| cluster.member(it, SHARD)), members);
    });
}

#[test]
fn a_lagging_replica_answers_no_read_that_needs_newer_rows() {
    for mutant in [Mutant::AgeUnderstated, Mutant::SessionIgnored] {
        assert_kills(mutant, 3, async |cluster| {
            let [leader, node, _] = cluster.replicas;
            assert_eq!(read(&cluster, node, Consistency::Session(None)).await.0, 1);
            sleep(SECOND).await;
            cluster.block(leader, node, SHARD);
            let writing = ReadSession::new(&cluster.node(node).node, Consistency::Session(None));
            assert_eq!(writing.scope(cluster.write(node)).await, 2);
            assert_eq!(
                read(&cluster, node, Consistency::Session(Some(writing.stamp()))).await.0,
                2
            );
            sleep(SECOND).await;
            assert_eq!(read(&cluster, node, Consistency::Eventual(Some(SECOND / 2))).await.0, 2);
        });
    }
}

#[test]
fn a_session_advances_past_the_write_that_a_replica_has_shown_it() {
    assert_kills(Mutant::SessionNotAdvanced, 3, async |cluster| {
        let [leader, node, _] = cluster.replicas;
        let (_, first) = read(&cluster, node, Consistency::Session(None)).await;
        sleep(SECOND).await;
        cluster.write(leader).await;
        sleep(SECOND).await;
        let (sum, second) = read(&cluster, node, Consistency::Session(Some(first))).await;
        assert_eq!(sum, 2);
        assert!(second.micros >= first.micros + 1_000_000, "{first:?}, then {second:?}");
    });
}

#[test]
fn a_strong_read_joins_no_catch_up_that_has_begun() {
    assert_kills(Mutant::BegunCatchUpJoined, 3, async |cluster| {
        let [leader, node, _] = cluster.replicas;
        let _in_force =
            inject([Point::PlacementSkipped, Point::SingleShardReadLocally, Point::CatchUpLate]);
        let client = &cluster.node(node).client;
        let sum = || async move {
            let answers = client.ask(Caller::Operator, total_query()).boxed_local().await;
            reply::<CounterTotals>(&answers[0]).sum
        };
        assert_eq!(sum().await, 1);

        cluster.block(leader, node, SHARD);
        // `CatchUpLate` delays the first read by 100 ms, after the leader has told it where the log ends.
        let second = async {
            sleep(SECOND / 100).await;
            assert_eq!(cluster.write(leader).await, 2);
            sum().await
        };
        assert_eq!(join(sum(), second).await.1, 2);
    });
}

#[test]
fn a_strong_read_has_the_write_that_another_replica_has_shown() {
    assert_kills(Mutant::AnnouncedCommitOverlooked, 3, async |cluster| {
        let [leader, node, _] = cluster.replicas;
        assert_eq!(cluster.sum(node).await, 1);
        let points =
            [Point::PlacementSkipped, Point::SingleShardReadLocally, Point::LeaderAppliesLate];
        let _in_force = inject(points);
        // The follower learns of the commit after 20 ms, and the leader applies it after 50.
        let reading = async {
            sleep(SECOND / 30).await;
            [cluster.sum(node).await, cluster.sum(leader).await]
        };
        assert_eq!(join(cluster.write(leader), reading).await, (2, [2, 2]));
    });
}

#[test]
fn a_strong_read_waits_for_no_write_that_is_not_committed() {
    assert_passes(3, async |cluster| {
        let [leader, node, third] = cluster.replicas;
        assert_eq!(cluster.sum(node).await, 1);
        sleep(SECOND / 10).await;
        let _in_force = inject([Point::PlacementSkipped, Point::SingleShardReadLocally]);
        cluster.block(leader, node, SHARD);
        cluster.block(leader, third, SHARD);
        let reading = async {
            sleep(SECOND / 100).await;
            for replica in cluster.replicas {
                assert_eq!(timeout(SECOND / 100, cluster.sum(replica)).await, Ok(1));
            }
            cluster.heal();
        };
        assert_eq!(join(cluster.write(leader), reading).await.0, 2);
    });
}

#[test]
fn a_busy_follower_answers_strong_reads_itself_and_none_is_stale() {
    assert_kills(Mutant::LogEndUnawaited, 3, async |cluster| {
        let [leader, node, _] = cluster.replicas;
        let local_count = || probe::setting::seen().rare.remove(&Rare::ReadLocally).unwrap_or(0);
        let before = local_count();
        assert_eq!(read_beside_writer(&cluster).await, WAVES * WAVE_READS);
        let count = local_count() - before;
        assert!(count > u64::from(WAVES * WAVE_READS / 2), "only {count} reads were local");

        cluster.block(leader, node, SHARD);
        assert_eq!(read_beside_writer(&cluster).await, WAVES * WAVE_READS);

        // The node avoids a replica that was late for a second.
        sleep(3 * SECOND).await;
        cluster.isolate(node);
        read_beside_writer(&cluster).await;
    });
}

const WAVES: u32 = 20;

/// So many reads at once make a node busy.
const WAVE_READS: u32 = 20;

/// Reads through a follower in waves while the leader writes, and then heals the network. No answer may lack a write that
/// was acknowledged before its read began. Returns the number of answers.
async fn read_beside_writer(cluster: &ScriptedCluster) -> u32 {
    let ([leader, node, _], pause) = (cluster.replicas, SECOND / 200);
    let acknowledged = &Cell::new(cluster.write(leader).await);
    let answered = &Cell::new(0);
    let writing = async {
        for _ in 0..WAVES {
            sleep(pause).await;
            acknowledged.set(cluster.write(leader).await);
        }
        cluster.heal();
    };
    let reads = (0..WAVES * WAVE_READS).map(|number| async move {
        sleep(pause * (number / WAVE_READS)).await;
        let (least, client) = (acknowledged.get(), &cluster.node(node).client);
        let answers = client.ask(Caller::Operator, total_query()).boxed_local().await;
        if matches!(answers[0], ShardResponse::Outcome(_)) {
            let sum = reply::<CounterTotals>(&answers[0]).sum;
            assert!(sum >= least, "read {sum} after {least} was acknowledged");
            answered.set(answered.get() + 1);
        }
    });
    join(writing, join_all(reads)).await;
    answered.get()
}

/// Reads the counter 0 through a node whose replica may answer.
async fn read(
    cluster: &ScriptedCluster,
    node: NodeId,
    consistency: Consistency,
) -> (u64, SessionStamp) {
    let running = cluster.node(node);
    let reads = ReadSession::new(&running.node, consistency);
    let asking = reads.scope(Box::pin(async {
        ReadSession::allow_replicas();
        running.client.ask(Caller::Operator, total_query()).await
    }));
    (reply::<CounterTotals>(&asking.await[0]).sum, reads.stamp())
}

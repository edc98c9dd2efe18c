//! Wrong clocks: one, two that disagree, and all of them.

use std::time::Duration;

use cluster::transport::NodeId;
use entity::Time;
use probe::Mutant;
use tokio::time::{Instant, sleep};

use super::rig::{SECOND, SHARD, ScriptedCluster, assert_kills, assert_passes, until};

const HOUR_MICROS: i64 = 3_600_000_000;

/// The true time, from a node whose clock is still right.
fn true_time(cluster: &ScriptedCluster) -> impl Fn() -> Time + use<> {
    let (time, at) = (cluster.node(NodeId(1)).client.now(), Instant::now());
    move || time + at.elapsed()
}

/// Writes through a node, and returns the time of the shard.
async fn write(cluster: &ScriptedCluster, through: NodeId) -> Time {
    cluster.write(through).await;
    cluster.router(through).time(SHARD)
}

#[track_caller]
fn assert_near(time: Time, expected: Time) {
    assert!(time.since(expected).max(expected.since(time)) < SECOND, "{time}, not {expected}");
}

#[test]
fn one_wrong_clock_is_outvoted() {
    assert_kills(Mutant::ClockJumpTrusted, 3, async |mut cluster| {
        let (leader, now) = (cluster.replicas[0], true_time(&cluster));
        cluster.machine(leader).skew(8 * HOUR_MICROS);
        assert_near(write(&cluster, leader).await, now());
        sleep(4 * SECOND).await;
        assert_near(cluster.node(leader).client.now(), now());
    });
}

#[test]
fn a_leader_that_starts_with_a_wrong_clock_writes_no_future_time() {
    assert_passes(3, async |mut cluster| {
        let ([wrong, other, absent], now) = (cluster.replicas, true_time(&cluster));
        // Only the node with the wrong clock has this entry, so it has to lead.
        cluster.kill(other);
        cluster.write(wrong).await;
        cluster.kill(wrong);
        cluster.kill(absent);
        cluster.machine(wrong).skew(8 * HOUR_MICROS);
        cluster.start(wrong).await;
        cluster.start(other).await;
        until("it leads", &|| cluster.leads(wrong, SHARD)).await;
        assert_near(write(&cluster, wrong).await, now());
    });
}

#[test]
fn two_wrong_clocks_that_disagree_are_reported_and_not_followed() {
    assert_passes(3, async |mut cluster| {
        let ([ahead, behind, right], now) = (cluster.replicas, true_time(&cluster));
        cluster.machine(ahead).skew(HOUR_MICROS);
        cluster.machine(behind).skew(-HOUR_MICROS);
        cluster.kill(right);
        cluster.start(right).await;
        sleep(5 * SECOND).await;
        for node in cluster.nodes() {
            assert!(cluster.node(node).node.report().await.is_clock_wrong);
            assert_near(cluster.node(node).client.now(), now());
            assert_near(write(&cluster, node).await, now());
        }

        cluster.machine(ahead).skew(0);
        sleep(SECOND).await;
        for node in cluster.nodes() {
            assert_eq!(cluster.node(node).node.report().await.is_clock_wrong, node == behind);
        }
    });
}

#[test]
fn clocks_that_step_together_are_followed_and_the_time_returns_from_the_future() {
    /// Enough for a command with the last known time of the shard to be too old.
    const LEAD: Duration = Duration::from_mins(3);
    assert_passes(3, async |mut cluster| {
        let ([leader, follower, _], now) = (cluster.replicas, true_time(&cluster));
        for node in cluster.nodes() {
            cluster.machine(node).skew(LEAD.as_micros().try_into().unwrap());
        }
        sleep(SECOND).await;
        let future = write(&cluster, leader).await;
        assert_near(future, now() + LEAD);

        for node in cluster.nodes() {
            cluster.machine(node).skew(0);
        }
        sleep(SECOND).await;
        assert_near(cluster.node(follower).client.now(), now());
        assert_near(write(&cluster, follower).await, future);
        sleep(20 * SECOND).await;
        assert_near(write(&cluster, follower).await, future + 10 * SECOND);
        sleep(2 * LEAD).await;
        assert_near(write(&cluster, follower).await, now());
    });
}

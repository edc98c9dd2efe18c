//! Replicas behind thin links.

use cluster::record::{Fence, Record, RowWrite};
use entity::Time;
use probe::Mutant;
use raft::group::RaftGroup;
use tokio::time::{sleep, timeout};

use super::rig::{SECOND, SHARD, ScriptedCluster, assert_kills, assert_passes, until};

/// The link carries one entry in this many bytes each second.
const BYTES_PER_SECOND: u16 = 50_000;

/// Lets the last replica fall behind by entries that its link needs this many seconds for. Returns the leader's member
/// and its own.
async fn fall_behind(cluster: &ScriptedCluster, seconds: u32) -> [RaftGroup; 2] {
    let [leader, _, distant] = cluster.replicas;
    let groups = [leader, distant].map(|it| cluster.group(it, SHARD).unwrap());
    cluster.block(leader, distant, SHARD);
    // Its fence is refused, so it is replicated and changes no rows.
    let value = Some(vec![0; BYTES_PER_SECOND.into()].into());
    let writes = vec![RowWrite { key: "key".into(), value }];
    let record = Record { fence: Fence::default(), time: Time(0), writes };
    for _ in 0..seconds {
        groups[0].propose(record.encode().into(), |_| {}).await;
    }
    sleep(2 * SECOND).await;
    cluster.limit_rate(distant, BYTES_PER_SECOND.into());
    cluster.heal();
    groups
}

#[test]
fn a_replica_behind_a_thin_link_catches_up_at_its_rate() {
    assert_kills(Mutant::AppendTimeoutFixed, 3, async |cluster| {
        let [leader, distant] = fall_behind(&cluster, 10).await;
        let last = leader.status().last;
        sleep(9 * SECOND).await;
        assert!(distant.status().applied < last, "the link has no rate");
        sleep(3 * SECOND).await;
        assert!(distant.status().applied >= last, "{:?}", distant.status());
    });
}

#[test]
fn heartbeats_do_not_wait_behind_entries() {
    assert_passes(3, async |cluster| {
        let [leader, _] = fall_behind(&cluster, 10).await;
        cluster.block(cluster.replicas[0], cluster.replicas[1], SHARD);
        sleep(3 * SECOND).await;
        let confirmed = timeout(SECOND / 10, leader.context().scope(leader.is_confirmed()));
        assert_eq!(confirmed.await, Ok(true));
    });
}

#[test]
fn a_replica_behind_a_thin_link_does_not_hold_the_log_for_ever() {
    assert_passes(3, async |cluster| {
        let [leader, distant] = fall_behind(&cluster, 30).await;
        let last = leader.status().last;
        leader.compact().await;
        sleep(2 * SECOND).await;
        leader.engine().flush().unwrap();
        leader.purge(last).await;
        sleep(SECOND).await;
        assert!(leader.status().purged < last, "a purge waits for entries that are being sent");
        leader.purge(last).await;
        sleep(5 * SECOND).await;
        assert_eq!(leader.status().purged, last);
        until("the replica has the snapshot", &|| distant.status().applied >= last).await;
    });
}

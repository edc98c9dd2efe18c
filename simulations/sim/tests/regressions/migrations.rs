//! Scripts for migrations of a shard between Raft groups, and for quorum reads.

use cluster::backup::LogPosition;
use cluster::meta::groups::{Migrate, MigrationStep, ShardGroupPlacement};
use cluster::sharing::GroupId;
use cluster::slots::{META, ShardId};
use cluster::transport::NodeId;
use entity::Caller;
use futures::FutureExt;
use probe::{Mutant, Point};
use runtime::changes::ChangeFeed;
use runtime::meta;
use simulations::workloads::counter::CounterTotals;
use tokio::time::{sleep, timeout};

use super::rig::{
    SECOND, SHARD, ScriptedCluster, assert_kills, assert_passes, inject, reply, throughout,
    total_query, until,
};

impl ScriptedCluster {
    fn home(&self, node: NodeId) -> ShardGroupPlacement {
        self.router(node).metadata().home(SHARD)
    }

    async fn step(&self, node: NodeId, step: MigrationStep) {
        let before = self.home(node);
        let migrate = Migrate { shard: SHARD, epoch: before.epoch, step };
        meta::once(self.router(node), "migrate", &migrate).boxed_local().await.unwrap();
        until("the metadata has the step", &|| self.home(node) != before).await;
    }

    /// Begins a migration to a new group on some nodes.
    pub(super) async fn migrate(&self, nodes: &[NodeId]) -> GroupId {
        let to = self.router(nodes[0]).metadata().next_group();
        self.step(nodes[0], MigrationStep::Begin(to, nodes.into())).await;
        to
    }

    pub(super) async fn arrive(&self, node: NodeId, group: GroupId) {
        until("the shard has arrived", &|| self.home(node).group == group).await;
    }

    pub(super) async fn sum(&self, node: NodeId) -> u64 {
        let total = total_query();
        reply::<CounterTotals>(
            &self.node(node).client.ask(Caller::Operator, total).boxed_local().await[0],
        )
        .sum
    }
}

#[test]
fn writes_during_migrations_count_once_and_reach_a_feed() {
    assert_kills(Mutant::MigrationMissesWrites, 3, async |cluster| {
        let (node, mut sum) = (cluster.replicas[0], 1);
        let feed = || ChangeFeed::of(&cluster.node(node).node, SHARD, "test").unwrap();
        let mut position = feed().hold(0).await.unwrap();
        for _ in 0..2 {
            let (group, before) = (cluster.migrate(&cluster.replicas).await, sum);
            for _ in 0..10_000 {
                let is_last = cluster.home(node).group == group;
                sum += 1;
                assert_eq!(cluster.write(node).await, sum);
                if is_last {
                    break;
                }
            }
            sleep(SECOND).await;
            assert_eq!(cluster.home(node).group, group);
            assert_eq!(count_writes(&feed(), &mut position).await, sum - before);
        }
        until("the dedicated group is removed", &|| {
            cluster.node(node).rows.state(SHARD.0).is_none()
        })
        .await;
    });
}

/// Reads a feed to its end, and counts the records that change an entity.
async fn count_writes(feed: &ChangeFeed, position: &mut LogPosition) -> u64 {
    let mut count = 0;
    loop {
        let (records, next) = feed.records(*position).await.unwrap().unwrap();
        if std::mem::replace(position, next) == next {
            return count;
        }
        let is_entity =
            |it: &cluster::record::RowWrite| cluster::storage::entity_of(&it.key).is_some();
        count += records.iter().filter(|it| it.writes.iter().any(is_entity)).count() as u64;
    }
}

#[test]
fn the_leader_of_a_shared_group_steps_down_if_its_heir_cannot_take_over() {
    assert_passes(3, async |cluster| {
        let mut nodes = [cluster.replicas[0], cluster.replicas[1]];
        let id = cluster.migrate(&nodes).await;
        cluster.arrive(nodes[0], id).await;
        // The preferred member takes over meanwhile.
        sleep(10 * SECOND).await;
        nodes.sort_by_key(|it| cluster.router(*it).group(id).unwrap().is_presumed_leader());
        let [heir, leader] = nodes;
        let [member, leading] = nodes.map(|it| cluster.router(it).group(id).unwrap());
        assert!(leading.is_presumed_leader());
        cluster.block(leader, heir, ShardId(id));
        // From now on the leader refuses each proposal at once.
        leading.transfer(member.member()).await;
        cluster.try_write(leader).await;
        assert!(!cluster.router(leader).group(id).unwrap().is_presumed_leader());
        cluster.heal();
        assert_eq!(cluster.write(leader).await, 2);
    });
}

#[test]
fn a_leader_with_an_old_metadata_does_not_run_a_shard_that_has_left() {
    assert_kills(Mutant::SealIgnored, 3, async |cluster| {
        let leader = cluster.replicas[0];
        let stale = *cluster.replicas[1..].iter().find(|it| !cluster.leads(**it, META)).unwrap();
        cluster.nodes().into_iter().for_each(|it| cluster.block(stale, it, META));
        cluster.arrive(leader, cluster.migrate(&[leader]).await).await;
        let [former, heir] = [leader, stale].map(|it| cluster.router(it).group(SHARD.0).unwrap());
        sleep(SECOND / 10).await;
        former.transfer(heir.member()).await;
        until("the stale node leads", &|| heir.is_presumed_leader()).await;
        assert_eq!(cluster.write(leader).await, 2);
        sleep(SECOND / 10).await;
        let writing = async {
            tokio::join!(cluster.write(stale), async {
                sleep(SECOND).await;
                cluster.heal();
            })
            .0
        };
        assert_eq!(writing.await, 3);
    });
}

#[test]
fn a_power_failure_at_any_moment_of_a_migration_loses_nothing() {
    for millis in (0..40).step_by(4) {
        assert_passes(3, async |mut cluster| {
            let node = cluster.replicas[0];
            let group = cluster.migrate(&cluster.replicas).await;
            let has_leader =
                || cluster.router(node).group(group).is_some_and(|it| it.leader().is_some());
            until("the target has a leader", &has_leader).await;
            sleep(millis * SECOND / 1_000).await;
            cluster.replicas.into_iter().for_each(|it| cluster.kill(it));
            for node in cluster.replicas {
                cluster.start(node).await;
            }
            cluster.arrive(node, group).await;
            assert_eq!(cluster.write(node).await, 2);
        });
    }
}

#[test]
fn a_migration_to_a_lost_node_is_aborted_and_another_one_succeeds() {
    assert_passes(4, async |mut cluster| {
        let (node, lost) = (cluster.replicas[0], cluster.spares[0]);
        cluster.kill(lost);
        let to = cluster.router(node).metadata().next_group();
        cluster.step(node, MigrationStep::Begin(to, vec![lost])).await;
        assert_eq!(cluster.write(node).await, 2);
        cluster.step(node, MigrationStep::Abort).await;
        assert!(cluster.router(node).metadata().is_dissolved(to));

        cluster.start(lost).await;
        cluster.arrive(node, cluster.migrate(&cluster.replicas).await).await;
        assert_eq!(cluster.write(lost).await, 3);
        until("the aborted group is gone", &|| cluster.router(lost).group(to).is_none()).await;
    });
}

#[test]
fn a_lagging_replica_answers_no_strong_read() {
    assert_kills(Mutant::LogEndUnawaited, 3, async |cluster| {
        let [leader, node, _] = cluster.replicas;
        let _in_force = inject([Point::PlacementSkipped, Point::SingleShardReadLocally]);
        assert_eq!(cluster.write(leader).await, 2);
        assert_eq!(
            timeout(SECOND / 100, cluster.sum(node)).await,
            Ok(2),
            "the commit is not held back"
        );
        cluster.block(leader, node, SHARD);
        assert_eq!(cluster.write(leader).await, 3);
        assert_eq!(cluster.sum(node).await, 3);
        let next = timeout(SECOND / 20, cluster.sum(node)).await;
        assert_eq!(next, Ok(3), "the next read does not wait for the replica");
    });
}

#[test]
fn a_deposed_leader_gets_no_proof() {
    for is_local in [false, true] {
        assert_kills(Mutant::LaterLeaderOverlooked, 3, async |cluster| {
            let [old, new, third] = cluster.replicas;
            let _in_force =
                is_local.then(|| inject([Point::PlacementSkipped, Point::SingleShardReadLocally]));
            cluster.block(old, new, SHARD);
            cluster.block(old, third, SHARD);
            cluster
                .node(new)
                .context
                .scope(cluster.group(new, SHARD).unwrap().force_election())
                .await;
            until("another member leads", &|| cluster.leads(new, SHARD)).await;
            throughout(SECOND / 10, "the old leader hears nothing of it", &|| {
                cluster.leads(old, SHARD)
            })
            .await;
            assert_eq!(cluster.write(new).await, 2);
            assert!(timeout(SECOND, cluster.sum(old)).await.is_err());
            cluster.heal();
            assert_eq!(cluster.sum(old).await, 2);
        });
    }
}

//! Upgrades: a cluster below the floor is raised to it, and one of the previous release waits for an operator.

use std::time::Duration;

use cluster::meta::NodeRecord;
use cluster::meta::api::{Finalize, Join};
use cluster::transport::NodeId;
use entity::Release;
use futures::FutureExt;
use runtime::meta;
use runtime::readiness::NotReady;
use tokio::time::sleep;

use super::rig::{Cluster, SECOND, SHARD, run_at, throughout, until};

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

const BELOW_FLOOR: Release = Release(Release::OLDEST.0 - 1);

/// Records that a node has started with this program.
async fn announce(cluster: &Cluster, node: NodeId) {
    let router = cluster.router(node);
    until("it has its record", &|| router.roster().nodes.contains_key(&node)).await;
    let node = NodeRecord { release: Release::NEWEST.0, ..router.roster().nodes[&node].clone() };
    meta::once(router, "join", &Join { node }).boxed_local().await.unwrap();
}

async fn restart_all(cluster: &mut Cluster) {
    for node in NODES {
        cluster.kill(node);
    }
    for node in NODES {
        cluster.start(node).await;
    }
}

/// Whether all nodes are ready and have stored `release`, and the shard writes it.
fn serves_at(cluster: &Cluster, release: Release) -> bool {
    let is_ready = |it| {
        cluster.node(it).node.readiness().is_ok()
            && cluster.router(it).roster().cluster.release == release.0
    };
    let writes =
        |it| cluster.router(it).hosted(SHARD).is_some_and(|it| it.release == Some(release));
    NODES.into_iter().all(is_ready) && NODES.into_iter().any(writes)
}

#[test]
fn no_shard_runs_until_all_nodes_have_started_with_this_program() {
    let script = async |mut cluster: Cluster| {
        announce(&cluster, NODES[0]).await;
        announce(&cluster, NODES[1]).await;
        restart_all(&mut cluster).await;
        let waits = |it| {
            cluster.node(it).node.readiness() == Err(NotReady::BelowFloor)
                && cluster.group(it, SHARD).is_none()
        };
        until("all wait", &|| NODES.into_iter().all(waits)).await;
        throughout(15 * SECOND, "all wait", &|| NODES.into_iter().all(waits)).await;

        announce(&cluster, NODES[2]).await;
        until("it serves", &|| serves_at(&cluster, Release::OLDEST)).await;
        assert_eq!(cluster.write(NODES[0]).await, 1);
    };
    run_at(BELOW_FLOOR, 3, &|it| script(it).boxed_local());
}

#[test]
fn the_release_is_raised_wherever_the_power_fails() {
    for micros in [0, 500, 1_000, 2_000, 4_000, 8_000, 300_000] {
        let script = async |mut cluster: Cluster| {
            for node in NODES {
                announce(&cluster, node).await;
            }
            sleep(Duration::from_micros(micros)).await;
            restart_all(&mut cluster).await;
            until("it serves", &|| serves_at(&cluster, Release::OLDEST)).await;
            assert_eq!(cluster.write(NODES[0]).await, 1);
        };
        run_at(BELOW_FLOOR, 3, &|it| script(it).boxed_local());
    }
}

#[test]
fn the_previous_release_serves_until_an_operator_finalizes() {
    let script = async |cluster: Cluster| {
        until("it serves", &|| serves_at(&cluster, Release::OLDEST)).await;
        for (node, sum) in NODES.into_iter().zip(2..) {
            announce(&cluster, node).await;
            assert_eq!(cluster.write(node).await, sum);
        }
        throughout(3 * SECOND, "it can go back", &|| serves_at(&cluster, Release::OLDEST)).await;

        let finalize = Finalize { release: Release::NEWEST.0 };
        meta::once(cluster.router(NODES[0]), "finalize", &finalize).boxed_local().await.unwrap();
        until("it is finalized", &|| serves_at(&cluster, Release::NEWEST)).await;
        assert_eq!(cluster.write(NODES[0]).await, 5);
    };
    run_at(Release::OLDEST, 3, &|it| script(it).boxed_local());
}

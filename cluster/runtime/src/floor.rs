//! The floor: a cluster whose release is below [`Release::OLDEST`] is raised to it once all its nodes have started with
//! this program. Until then a node hosts the meta group alone, so that an older program can still run on its folder.

use std::time::Duration;

use cluster::meta::ClusterMetadata;
use cluster::meta::api::Finalize;
use cluster::transport::NodeId;
use entity::Release;
use tokio::time::timeout;

use crate::meta;
use crate::router::Router;

/// Interval at which the log repeats which nodes are awaited.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);

/// Pause after each attempt, in which its result reaches the metadata.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Returns when the metadata is not below the floor. Every node sends the command, so it does not matter which one fails.
pub(crate) async fn raise(router: &Router) {
    let (context, release) = (router.peers().context(), Release::OLDEST.0);
    while router.metadata().is_below_floor() {
        let known = router.metadata();
        let awaited = awaited_nodes(&known);
        let from = known.cluster.release;
        if awaited.is_empty() {
            match meta::once(router, "floor", &Finalize { release }).await {
                Ok(()) => tracing::info!(from, to = release, "release raised"),
                Err(error) => tracing::info!(%error, "raising the release failed; retrying"),
            }
            context.sleep(RETRY_PAUSE).await;
            continue;
        }
        // Without a quorum this node cannot record its own program.
        let others = awaited.iter().filter(|it| **it != router.peers().me());
        let nodes = others.map(|it| &known.nodes[it].name[..]).collect::<Vec<_>>().join(", ");
        if !nodes.is_empty() {
            tracing::warn!(nodes, "waiting for all nodes to start with this program");
        }
        let changed = router.wait_for(|it| !it.is_below_floor() || awaited_nodes(it) != awaited);
        timeout(context.true_time(REPORT_INTERVAL), changed).await.ok();
    }
}

/// The nodes whose last recorded start was with an older program.
fn awaited_nodes(metadata: &ClusterMetadata) -> Vec<NodeId> {
    metadata.nodes.iter().filter(|it| it.1.release < Release::NEWEST.0).map(|it| *it.0).collect()
}

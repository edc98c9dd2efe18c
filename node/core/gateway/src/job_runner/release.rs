//! Lease release: the jobs of a dead node resume elsewhere without waiting for their leases to expire.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use base::jobs::api::{Release, WorkerId};
use runtime::client::Client;

use crate::job_runner::feeder::is_led_here;
use crate::job_runner::partition::PartitionState;

/// Poll interval for nodes that are down.
const PERIOD: Duration = Duration::from_millis(250);

/// Releases the jobs of earlier incarnations of this node, then those of nodes that are down.
pub(crate) async fn release(
    client: Client,
    partitions: Vec<Arc<PartitionState>>,
    me: WorkerId,
) -> Result<(), String> {
    let context = client.router().peers().context().clone();
    let cx = client.context();
    let mut mine = partitions.clone();
    // The partitions and nodes already released. An entry is dropped if the partition's leader moves, so that it is
    // released again.
    let mut released = BTreeSet::new();
    loop {
        let mut left = Vec::new();
        for partition in mine {
            let release = Release { node: me.node, living: Some(me.life), cursor: None };
            if cx.try_call(&partition.id, &release).await.is_err() {
                left.push(partition);
            }
        }
        mine = left;
        let nodes: Vec<_> = client.router().roster().nodes.keys().copied().collect();
        for node in nodes.into_iter().filter(|it| it.0 != me.node) {
            if client.node().silence(node).is_none() {
                released.retain(|(_, it)| *it != node);
                continue;
            }
            let mut count = 0;
            for partition in &partitions {
                let pair = (partition.id.clone(), node);
                if !is_led_here(&client, &partition.id) {
                    released.remove(&pair);
                } else if !released.contains(&pair) {
                    let release = Release { node: node.0, living: None, cursor: None };
                    if cx.try_call(&partition.id, &release).await.is_ok() {
                        released.insert(pair);
                        count += 1;
                    }
                }
            }
            if count > 0 {
                tracing::info!(
                    down = node.0,
                    partitions = count,
                    "released the job leases of a node that is down"
                );
            }
        }
        context.tick(PERIOD).await;
    }
}

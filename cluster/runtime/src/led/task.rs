//! The shards that this node leads, and tasks that run once on each.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::Duration;

use cluster::slots::{META, ShardId};

use crate::client::Client;

/// Poll interval for new activations. It reads memory only.
const PERIOD: Duration = Duration::from_secs(5);

/// The shards that this node leads now, without the meta group.
pub fn shards(client: &Client) -> Vec<ShardId> {
    let hosted = client.router().all_hosted().into_iter();
    hosted.filter(|(shard, it)| it.inbox.is_some() && *shard != META).map(|it| it.0).collect()
}

/// Runs a task for each activation of a shard on this node. It never returns.
///
/// A task that fails is logged and retried. One that returns false is retried too, and the following shards wait for it.
pub async fn on_activation<F, E>(client: &Client, name: &str, task: impl Fn(ShardId) -> F)
where
    F: Future<Output = Result<bool, E>>,
    E: Display,
{
    let mut done = BTreeMap::new();
    loop {
        client.router().peers().context().sleep(PERIOD).await;
        for (shard, hosted) in client.router().all_hosted() {
            if shard.0 >= client.router().roster().cluster.shards {
                continue;
            }
            let Some(status) = hosted.executor().await else { continue };
            if done.get(&shard) == Some(&status.activation) {
                continue;
            }
            match task(shard).await {
                Ok(true) => done.extend([(shard, status.activation)]),
                Ok(false) => break,
                Err(error) => tracing::info!(shard = shard.0, %error, "{name} will be retried"),
            }
        }
    }
}

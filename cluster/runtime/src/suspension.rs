//! Suspension of volatile entities: shards save them before a planned end of their activations.

use std::time::Duration;

use cluster::slots::{META, ShardId};
use futures::future::join_all;
use raft::export::ShardReplica;
use raft::group::Group;
use tokio::time::timeout;

use crate::migration::pull;
use crate::router::Router;
use crate::shard::Inbox;
use crate::tenant::Tenant;

/// Longest wait for that. Entities that are not saved by then start empty.
const SAVING_MAX: Duration = Duration::from_mins(1);

/// Poll interval. Each poll renews the suspension.
const PERIOD: Duration = Duration::from_millis(10);

/// Waits until the shards of a group have saved their volatile entities.
pub(crate) async fn suspend(router: &Router, group: &Group) {
    let saving = async {
        while !are_saved(router, group, None).await {
            group.context().sleep(PERIOD).await;
        }
    };
    if timeout(group.context().true_time(SAVING_MAX), saving).await.is_err() {
        warn_of_loss(group);
    }
}

/// Waits until a shard has saved them, and the target of its migration has copied that. Behind the seal, all other entities
/// would wait for the copy too.
pub(crate) async fn suspend_for_migration(tenant: &Tenant, epoch: u32) {
    let (Tenant { parts, group, shard, .. }, mut has_saved_all) = (tenant, false);
    let replica = ShardReplica { group: group.clone(), shard: *shard, epoch };
    let saving = async {
        let mut last_index = 0;
        loop {
            has_saved_all = are_saved(&parts.router, group, Some(*shard)).await;
            let copied = parts.log_holds.read_by(*shard, pull::SERVICE);
            if !has_saved_all {
                last_index = replica.position().map_or(last_index, |it| it.index);
            } else if copied.is_none_or(|it| it >= last_index) {
                return;
            }
            group.context().sleep(PERIOD).await;
        }
    };
    if timeout(group.context().true_time(SAVING_MAX), saving).await.is_err() && !has_saved_all {
        warn_of_loss(group);
    }
}

/// Renews the suspension in the shards of a group, or only in one. Returns whether their activations may end.
async fn are_saved(router: &Router, group: &Group, only: Option<ShardId>) -> bool {
    let led = router.with_group(group.id(), |it| Some(it.led.as_ref()?.inboxes.clone()));
    let Some(mut inboxes) = led.flatten() else { return true };
    inboxes.retain(|shard, _| *shard != META && only.is_none_or(|it| it == *shard));
    !join_all(inboxes.values().map(Inbox::suspend)).await.contains(&false)
}

pub(crate) fn warn_of_loss(group: &Group) {
    tracing::warn!(group = group.id(), "saving volatile entities timed out; some will start empty");
}

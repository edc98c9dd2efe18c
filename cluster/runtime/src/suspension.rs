//! Suspension of volatile entities: shards save them before a planned end of their activations.

use std::time::Duration;

use cluster::slots::{META, ShardId};
use futures::future::join_all;
use raft::export::ShardReplica;
use raft::group::Group;
use tokio::time::timeout;

use crate::migration::pull;
use crate::router::Router;
use crate::shard::ShardInbox;
use crate::tenant::Tenant;

/// Longest wait without progress. Entities that are not saved by then start empty.
const STALL_MAX: Duration = Duration::from_mins(1);

/// Poll interval. Each poll renews the suspension.
const PERIOD: Duration = Duration::from_millis(10);

/// Waits until the shards of a group have saved their volatile entities. Calls `on_unsaved` whenever one reports that it
/// has not.
pub(crate) async fn suspend(router: &Router, group: &Group, on_unsaved: impl Fn()) {
    let pending = move |has_saved_all: bool| {
        if has_saved_all {
            return None;
        }
        on_unsaved();
        Some(0)
    };
    keep_suspended(router, group, None, pending).await;
}

/// Waits until a shard has saved them, and the target of its migration has copied that. Behind the seal, all other entities
/// would wait for the copy too.
pub(crate) async fn suspend_for_migration(tenant: &Tenant, epoch: u32) {
    let (Tenant { parts, group, shard, .. }, mut last_index) = (tenant, 0);
    let replica = ShardReplica { group: group.clone(), shard: *shard, epoch };
    let pending = |has_saved_all: bool| {
        if has_saved_all {
            return parts.log_holds.read_by(*shard, pull::SERVICE).filter(|it| *it < last_index);
        }
        last_index = replica.position().map_or(last_index, |it| it.index);
        Some(0)
    };
    keep_suspended(&parts.router, group, Some(*shard), pending).await;
}

/// Renews a suspension until `pending` returns none, or progress stops. `pending` is told whether all entities are saved,
/// and returns the progress of whatever else it waits for.
async fn keep_suspended(
    router: &Router,
    group: &Group,
    only: Option<ShardId>,
    mut pending: impl FnMut(bool) -> Option<u64>,
) {
    let (context, mut has_saved_all) = (group.context(), false);
    let (mut before, mut deadline) = ((0, 0), context.now() + STALL_MAX);
    while context.now() < deadline {
        let time_left = context.true_time(deadline - context.now());
        let Ok(reports) = timeout(time_left, renew(router, group, only)).await else { break };
        has_saved_all = reports.iter().all(|it| it.0);
        let Some(other) = pending(has_saved_all) else { return };
        let progress = (reports.iter().map(|it| it.1).sum::<u64>(), other);
        if progress != before {
            (before, deadline) = (progress, context.now() + STALL_MAX);
        }
        context.sleep(PERIOD).await;
    }
    if !has_saved_all {
        warn_of_loss(group);
    }
}

/// Calls [`ShardInbox::suspend`] on the shards of a group, or only on one.
async fn renew(router: &Router, group: &Group, only: Option<ShardId>) -> Vec<(bool, u64)> {
    let led = router.with_group(group.id(), |it| Some(it.led.as_ref()?.inboxes.clone()));
    let mut inboxes = led.flatten().unwrap_or_default();
    inboxes.retain(|shard, _| *shard != META && only.is_none_or(|it| it == *shard));
    join_all(inboxes.values().map(ShardInbox::suspend)).await.into_iter().flatten().collect()
}

pub(crate) fn warn_of_loss(group: &Group) {
    tracing::warn!(group = group.id(), "saving volatile entities timed out; some will start empty");
}

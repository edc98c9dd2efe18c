//! Suspension of volatile entities: shards save them before a planned end of their activations.

use std::time::Duration;

use cluster::slots::{META, ShardId};
use futures::future::join_all;
use raft::group::Group;

use crate::router::Router;
use crate::shard::Inbox;

/// Longest wait for that. Entities that are not saved by then start empty.
const SAVING_MAX: Duration = Duration::from_mins(1);

/// Poll interval. Each poll renews the suspension.
const PERIOD: Duration = Duration::from_millis(10);

/// Waits until the shards of a group, or only one of them, have saved their volatile entities.
pub(crate) async fn suspend(router: &Router, group: &Group, only: Option<ShardId>) {
    let is_meant = |shard: ShardId| shard != META && only.is_none_or(|it| it == shard);
    let saving = async {
        loop {
            let led = router.with_group(group.id(), |it| Some(it.led.as_ref()?.inboxes.clone()));
            let Some(mut inboxes) = led.flatten() else { return };
            inboxes.retain(|shard, _| is_meant(*shard));
            if !join_all(inboxes.values().map(Inbox::suspend)).await.contains(&false) {
                return;
            }
            group.context().sleep(PERIOD).await;
        }
    };
    if tokio::time::timeout(group.context().true_time(SAVING_MAX), saving).await.is_err() {
        warn_of_loss(group);
    }
}

pub(crate) fn warn_of_loss(group: &Group) {
    tracing::warn!(group = group.id(), "saving volatile entities timed out; some will start empty");
}

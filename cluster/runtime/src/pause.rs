//! Retry backoff while the leader of a shard is unknown.

use std::time::Duration;

use cluster::slots::ShardId;
use entity::Backoff;
use raft::group::RaftGroup;
use tasks::NodeContext;

use crate::router::Router;

/// Pause before the second attempt. Each further one doubles it.
const MIN: Duration = Duration::from_millis(5);

/// Longest pause between two attempts.
const MAX: Duration = Duration::from_millis(200);

/// Attempts after which the pause stops growing during a failover.
const FAILOVER_ATTEMPTS_MAX: u32 = 2;

/// Back-off of a request to a shard. A node without a replica is not notified of elections, so it has to keep polling
/// during one.
pub(crate) fn for_shard(attempts: u32, router: &Router, shard: ShardId) -> Duration {
    let group = router.group_of(shard);
    let is_polling = router.group(group).is_none() && router.has_just_lost_member(group);
    let attempts = if is_polling { attempts.min(FAILOVER_ATTEMPTS_MAX) } else { attempts };
    after(attempts, router.peers().context())
}

/// Back-off after a number of attempts.
pub(crate) fn after(attempts: u32, context: &NodeContext) -> Duration {
    Backoff::new(MIN, probe::knob!(AttemptPause, MAX)).jittered(attempts, context.seed())
}

/// Sleeps, but wakes early when this node learns of a new leader or group of the shard. Returns whether it did: earlier
/// attempts then say nothing about the next.
pub(crate) async fn until_rerouted(pause: Duration, router: &Router, shard: ShardId) -> bool {
    let (context, group) = (router.peers().context(), router.group_of(shard));
    tokio::select! {
        biased;
        Some(()) = has_new_leader(router.group(group)) => {}
        () = router.wait_for(|it| it.group_of(shard) != group) => {}
        () = context.sleep(pause) => return false,
    }
    probe::sometimes!(WokenByNews);
    context.sleep(after(0, context)).await;
    true
}

/// Returns none if there is no member on this node, or it has ended.
async fn has_new_leader(group: Option<RaftGroup>) -> Option<()> {
    let group = group?;
    let mut changes = group.changes();
    let mut before = group.leader_node();
    while changes.next().await {
        let leader = group.leader_node();
        if leader.is_some() && leader != before {
            return Some(());
        }
        before = leader;
    }
    None
}

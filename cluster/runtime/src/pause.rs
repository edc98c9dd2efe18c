//! Retry backoff while the leader of a shard is unknown.

use std::time::Duration;

use entity::Backoff;
use raft::group::Group;
use tasks::NodeContext;

/// Pause before the second attempt. Each further one doubles it.
const MIN: Duration = Duration::from_millis(5);

/// Longest pause between two attempts.
const MAX: Duration = Duration::from_millis(200);

/// Back-off after a number of attempts.
pub(crate) fn after(attempts: u32, context: &NodeContext) -> Duration {
    Backoff::new(MIN, probe::knob!(AttemptPause, MAX)).jittered(attempts, context.seed())
}

/// Waits, but no longer than until this node's member of the group hears of a new leader. Returns whether it
/// has: what was tried before says nothing then.
pub(crate) async fn or_news(pause: Duration, group: Option<Group>, context: &NodeContext) -> bool {
    let Some(group) = group else {
        context.sleep(pause).await;
        return false;
    };
    tokio::select! {
        biased;
        () = has_new_leader(&group) => {}
        () = context.sleep(pause) => return false,
    }
    probe::sometimes!(WokenByNews);
    context.sleep(after(0, context)).await;
    true
}

async fn has_new_leader(group: &Group) {
    let mut changes = group.changes();
    let mut before = group.leader_node();
    while changes.next().await {
        let leader = group.leader_node();
        if leader.is_some() && leader != before {
            return;
        }
        before = leader;
    }
    // The member has ended: there are no more changes.
    std::future::pending::<()>().await;
}

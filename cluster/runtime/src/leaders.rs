//! Leader cache: the last known leader of each group, learned from answers and messages of other nodes.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::sharing::GroupId;
use cluster::slots::ShardId;
use cluster::transport::NodeId;
use entity::Time;
use tasks::{Moment, NodeContext, Shared};

/// TTL of a cached leader without confirmation: a leader that goes down sends no notice.
const BELIEVED: Duration = Duration::from_secs(1);

/// Cache of the leader of each group, and of the time of each shard.
#[derive(Default)]
pub(crate) struct LeaderCache {
    nodes: Shared<BTreeMap<GroupId, Option<(NodeId, Moment)>>>,
    times: Shared<BTreeMap<ShardId, Time>>,
}

impl LeaderCache {
    /// The leader of a group, if a node has named it lately.
    pub(crate) fn of(&self, group: GroupId, context: &NodeContext) -> Option<NodeId> {
        let (node, at) = self.nodes.with(|it| *it.get(&group)?)?;
        let is_known = context.now() - at < probe::knob!(BelievedFor, BELIEVED);
        (is_known && !probe::buggify!(LeaderForgotten)).then_some(node)
    }

    /// Records a node's hint about the leader of a group, which may be empty. Returns whether the cached leader
    /// changed.
    pub(crate) fn learn(
        &self,
        group: GroupId,
        leader: Option<NodeId>,
        context: &NodeContext,
    ) -> bool {
        let before = self.of(group, context);
        let known = leader.map(|it| (it, context.now()));
        self.nodes.with(|all| all.insert(group, known));
        leader.is_some() && leader != before
    }

    /// The latest time of a shard that an answer has reported.
    pub(crate) fn time(&self, shard: ShardId) -> Time {
        self.times.with(|known| known.get(&shard).copied().unwrap_or_default())
    }

    /// Records the time of a shard from one of its answers. It may fall: a new leader goes on from the last record.
    pub(crate) fn learn_time(&self, shard: ShardId, time: Time) {
        // Requests that never reached the executor are answered without a time.
        if time != Time::default() {
            self.times.with(|known| known.insert(shard, time));
        }
    }
}

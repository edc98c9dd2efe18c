//! Leader cache: the last known leader of each shard, learned from answers and messages of other nodes.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::slots::ShardId;
use cluster::transport::NodeId;
use entity::Time;
use tasks::{Moment, NodeContext, Shared};

/// TTL of a cached leader without confirmation: a leader that goes down sends no notice.
const BELIEVED: Duration = Duration::from_secs(1);

/// What is known of the leaders of all shards.
#[derive(Default)]
pub(crate) struct Leaders(Shared<BTreeMap<ShardId, Known>>);

#[derive(Clone, Copy, Default)]
struct Known {
    leader: Option<(NodeId, Moment)>,
    time: Time,
}

impl Leaders {
    /// The leader of a shard, if a node has named it lately.
    pub(crate) fn of(&self, shard: ShardId, context: &NodeContext) -> Option<NodeId> {
        let (node, at) = self.0.with(|it| it.get(&shard).and_then(|it| it.leader))?;
        let is_known = context.now() - at < probe::knob!(BelievedFor, BELIEVED);
        (is_known && !probe::buggify!(LeaderForgotten)).then_some(node)
    }

    /// A node has named the leader of a shard, or does not know it. Returns whether it is another one than was
    /// believed in.
    pub(crate) fn learn(
        &self,
        shard: ShardId,
        leader: Option<NodeId>,
        context: &NodeContext,
    ) -> bool {
        let before = self.of(shard, context);
        let known = leader.map(|it| (it, context.now()));
        self.0.with(|all| all.entry(shard).or_default().leader = known);
        leader.is_some() && leader != before
    }

    /// The latest time of a shard that an answer has reported.
    pub(crate) fn time(&self, shard: ShardId) -> Time {
        self.0.with(|known| known.get(&shard).map_or(Time::default(), |it| it.time))
    }

    /// Records the time of a shard from one of its answers.
    pub(crate) fn learn_time(&self, shard: ShardId, time: Time) {
        self.0.with(|known| {
            let known = known.entry(shard).or_default();
            known.time = known.time.max(time);
        });
    }
}

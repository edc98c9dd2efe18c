//! Diagnosis of a lost quorum, for the messages that operators read.

use std::collections::BTreeSet;
use std::ops::RangeBounds;

use cluster::recovery::ADVICE;
use cluster::slots::ShardId;
use cluster::transport::NodeId;

use crate::router::Router;

impl Router {
    /// Says which nodes are down and what to do, if one of these shards has no majority of voters that are up. It asks no
    /// other node.
    pub fn lost_quorum(&self, shards: impl RangeBounds<ShardId>) -> Option<String> {
        let (roster, mut names) = (self.roster(), BTreeSet::new());
        for shard in roster.shards().filter(|it| shards.contains(it)) {
            // While a shard moves, its assignment is ahead of its voters.
            let voters: Vec<_> = match self.hosted(shard).and_then(|it| it.group) {
                Some(group) => group.status().voters.iter().map(|it| NodeId(it.node)).collect(),
                None => roster.members(shard).iter().map(|it| NodeId(it.node)).collect(),
            };
            let down = || voters.iter().filter(|it| self.is_down(**it));
            if 2 * down().count() >= voters.len() {
                names.extend(down().filter_map(|it| Some(&roster.nodes.get(it)?.name[..])));
            }
        }
        let names = Vec::from_iter(names).join(", ");
        (!names.is_empty()).then(|| {
            format!(
                "There is no quorum, because these nodes do not answer: {names}. Start them with their data folders, \
                 or mend the network. {ADVICE}"
            )
        })
    }
}

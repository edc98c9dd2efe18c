//! Strong reads from the replicas of this node, once a [quorum read](raft::quorum_reads) has shown that they lack nothing.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::meta::backups::RestoreStage;
use cluster::request::{Answer, Request};
use cluster::sharing::GroupId;
use cluster::slots::{META, ShardId};
use entity::{Durability, Time};
use raft::group::Group;
use tasks::{Moment, Shared};
use tokio::time::timeout;

use super::replicas;
use crate::host::HostParts;

/// Longest wait for the local replica, beyond the round trips.
const TIMEOUT: Duration = Duration::from_millis(100);

/// How long reads go to leaders after that timeout.
const LAGGING_FOR: Duration = Duration::from_secs(1);

/// Most queries of one shard. No entry is applied while they run.
const QUERIES_MAX: usize = 128;

/// Until when the member of each group is not read, because it was late.
#[derive(Default)]
pub(crate) struct LaggingMembers(Shared<BTreeMap<GroupId, Moment>>);

/// A member that has caught up with its group during an operation.
///
/// Its log orders all that its shards do, so further steps can read them without another round. That ends when the operation
/// learns anything from elsewhere: it might see an effect there, and miss the cause here.
#[derive(Default)]
pub struct CaughtUp(Shared<Option<(Group, Time)>>);

impl CaughtUp {
    /// The next read has to catch up again.
    pub fn forget(&self) {
        self.0.with(Option::take);
    }

    /// Answers queries to shards that are all in one group on this node. None if their leaders have to.
    pub(crate) async fn ask(
        &self,
        parts: &HostParts,
        asked: &[(ShardId, &[Request])],
    ) -> Option<Vec<Vec<Answer>>> {
        let (known, roster) = (self.0.with(Option::take), parts.router.roster());
        let id = roster.group_of(asked.first()?.0);
        let known = known.filter(|it| it.0.id() == id);
        // The executor of one shard is as quick, because it has its entities in memory.
        let pays = known.is_some() || asked.len() > 1 || probe::buggify!(SingleShardReadLocally);
        let is_open = parts.fdb.is_none() && roster.restore != RestoreStage::Rows;
        let is_stored = |Request { to, .. }: &Request| {
            let family = parts.registry.kind(to.kind).filter(|it| (it.is_key)(&to.key));
            family.is_some_and(|it| it.durability(&to.key) == Durability::Durable)
        };
        let is_here = |(shard, requests): &(ShardId, &[Request])| {
            roster.group_of(*shard) == id
                && requests.len() <= QUERIES_MAX
                && requests.iter().all(is_stored)
                && !parts.replica_reader.2.has_any(requests, parts.router.peers().context().now())
        };
        if !pays || !is_open || id == META.0 || !asked.iter().all(is_here) {
            return None;
        }
        let (context, LaggingMembers(lagging)) =
            (parts.router.peers().context(), &parts.replica_reader.1);
        if lagging.with(|it| it.get(&id).is_some_and(|until| context.now() < *until)) {
            return None;
        }
        let limit = context.true_time(TIMEOUT + 3 * parts.router.round_trip_max(id));
        timeout(limit, Box::pin(self.read(parts, id, known, asked))).await.unwrap_or_else(|_late| {
            lagging.with(|it| it.insert(id, context.now() + LAGGING_FOR));
            None
        })
    }

    async fn read(
        &self,
        parts: &HostParts,
        id: GroupId,
        known: Option<(Group, Time)>,
        asked: &[(ShardId, &[Request])],
    ) -> Option<Vec<Vec<Answer>>> {
        let (group, now) = if let Some(known) = known {
            known
        } else {
            let group = parts.router.group(id)?;
            let now = parts.quorum_reads.catch_up(&group, parts.clock.now()).await?;
            (group, now)
        };
        let mut answers = Vec::with_capacity(asked.len());
        for (shard, requests) in asked {
            answers.push(
                replicas::read_group(parts, &group, (*shard, requests), Some(now)).await?.answers,
            );
        }
        probe::sometimes!(ReadLocally);
        self.0.with(|it| *it = Some((group, now)));
        Some(answers)
    }
}

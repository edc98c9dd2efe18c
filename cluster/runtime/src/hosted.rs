//! Hosting: the members of Raft groups on a node, and the executors of the shards that it leads.

use std::collections::BTreeMap;

use bytes::Bytes;
use cluster::executor::ExecutorStatus;
use cluster::sharing::GroupId;
use cluster::slots::{META, ShardId};
use entity::Release;
use raft::export::ShardReplica;
use raft::group::RaftGroup;
use raft::peers::PeerRequest;
use tokio::sync::{mpsc, oneshot};

use crate::ledgers::GroupLedgers;
use crate::router::Router;
use crate::shard::{ShardInbox, ShardInput};

/// This node's replica of a shard.
#[derive(Clone, Default)]
pub struct HostedShard {
    /// Its member of the shard's group, once it runs.
    pub group: Option<RaftGroup>,
    /// The shard's input queue, while this node leads it.
    pub inbox: Option<ShardInbox>,
    /// The release whose layouts the shard writes, while this node leads it.
    pub release: Option<Release>,
}

/// A running member of a group.
pub(crate) struct HostedGroup {
    pub(crate) group: RaftGroup,
    /// Queue of Raft requests from other members.
    pub(crate) questions: mpsc::Sender<(PeerRequest, Bytes)>,
    /// While it leads and takes requests.
    pub(crate) led: Option<LedGroup>,
}

/// A group that this node leads.
pub(crate) struct LedGroup {
    pub(crate) ledgers: GroupLedgers,
    pub(crate) release: Release,
    pub(crate) inboxes: BTreeMap<ShardId, ShardInbox>,
}

impl HostedShard {
    /// Status of the executor, while this node leads the shard.
    pub async fn executor(&self) -> Option<ExecutorStatus> {
        let (sender, receiver) = oneshot::channel();
        self.inbox.as_ref()?.send(ShardInput::Status(sender)).ok()?;
        receiver.await.ok()
    }
}

impl Router {
    /// Calls a closure with this node's member of a group, if it runs.
    pub(crate) fn with_group<R>(
        &self,
        group: GroupId,
        look: impl FnOnce(&mut HostedGroup) -> R,
    ) -> Option<R> {
        self.hosted_groups().with(|all| all.get_mut(&group).map(look))
    }

    /// Forgets this node's member of a group.
    pub fn unhost(&self, group: GroupId) -> Option<RaftGroup> {
        self.hosted_groups().with(|all| all.remove(&group)).map(|it| it.group)
    }

    /// This node's member of a group.
    pub fn group(&self, group: GroupId) -> Option<RaftGroup> {
        self.with_group(group, |it| it.group.clone())
    }

    /// This node's members of all groups.
    pub fn groups(&self) -> Vec<RaftGroup> {
        self.hosted_groups().with(|all| all.values().map(|it| it.group.clone()).collect())
    }

    /// This node's replica of a shard.
    pub fn hosted(&self, shard: ShardId) -> Option<HostedShard> {
        self.with_group(self.group_of(shard), |it| {
            let led =
                it.led.as_ref().and_then(|it| Some((it.inboxes.get(&shard)?.clone(), it.release)));
            let (inbox, release) = led.unzip();
            HostedShard { group: Some(it.group.clone()), inbox, release }
        })
    }

    /// Every shard that this node hosts.
    pub fn all_hosted(&self) -> BTreeMap<ShardId, HostedShard> {
        let metadata = self.metadata();
        metadata.shards().chain([META]).filter_map(|it| Some((it, self.hosted(it)?))).collect()
    }

    /// The input queue of a shard, if this node leads it.
    pub(crate) fn inbox(&self, shard: ShardId) -> Option<ShardInbox> {
        self.with_group(self.group_of(shard), |it| it.led.as_ref()?.inboxes.get(&shard).cloned())?
    }

    /// This node's replica of a shard in its current group, then the one in its former group. Either may be incomplete.
    pub fn replicas(&self, shard: ShardId) -> impl Iterator<Item = ShardReplica> {
        let home = self.metadata().home(shard);
        let former = home.former.map(|it| (it.0, home.epoch - 1));
        let stays = [(home.group, home.epoch)].into_iter().chain(former);
        stays.filter_map(move |(group, epoch)| {
            Some(ShardReplica { group: self.group(group)?, shard, epoch })
        })
    }
}

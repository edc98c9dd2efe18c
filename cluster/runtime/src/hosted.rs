//! A hosted shard: the member of its group on this node, and the way to its executor.

use bytes::Bytes;
use cluster::executor::Status;
use raft::group::Group;
use raft::peers::Question;
use tokio::sync::{mpsc, oneshot};

use crate::shard::{Inbox, Item};

/// What this node hosts of a shard.
#[derive(Clone, Default)]
pub struct Hosted {
    /// Its member of the group, once it runs.
    pub group: Option<Group>,
    /// Where questions of other members go.
    pub questions: Option<mpsc::Sender<(Question, Bytes)>>,
    /// The way to the shard, while this node leads it.
    pub inbox: Option<Inbox>,
    /// The release whose layouts the shard writes, while this node leads it.
    pub release: Option<entity::Release>,
}

impl Hosted {
    /// How the executor is doing, while this node leads the shard.
    pub async fn executor(&self) -> Option<Status> {
        let (sender, receiver) = oneshot::channel();
        self.inbox.as_ref()?.send(Item::Status(sender)).ok()?;
        receiver.await.ok()
    }
}

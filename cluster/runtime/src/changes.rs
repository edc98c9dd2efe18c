//! Change feed of a shard, for views: its rows and its log, as the replica on this node or `FoundationDB` has them.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use cluster::backup::LogPosition;
use cluster::operator::ReadState;
use cluster::record::Record;
use cluster::sharing::epoch_and_index;
use cluster::slots::ShardId;
use entity::Time;
use entity::transaction::Range;
use futures::stream::{FuturesUnordered, StreamExt};
use raft::export::ShardReplica;
use raft::group::RaftGroup;

use crate::node::Node;

/// For how long a hold keeps the log, unless it is renewed.
pub const HOLD_TTL: Duration = Duration::from_mins(10);

/// Completes when a replica on this node next applies an entry; at once if the node has no replica.
pub fn next_change(node: &Node) -> impl Future<Output = ()> + use<> {
    let mut all: FuturesUnordered<_> =
        node.router().groups().iter().map(RaftGroup::next_apply).collect();
    async move { all.next().await.unwrap_or_default() }
}

/// Reads the rows and the log of one shard.
pub struct ChangeFeed {
    node: Node,
    replica: ShardReplica,
    /// Names the holds of this reader on the log.
    holder: String,
}

impl ChangeFeed {
    /// The feed of a shard, if this node has a complete replica of it.
    pub fn of(node: &Node, shard: ShardId, holder: &str) -> Option<Self> {
        let replica = node.router().replicas(shard).find(|it| it.position().is_ok())?;
        Some(Self { node: node.clone(), replica, holder: holder.to_owned() })
    }

    pub fn shard(&self) -> ShardId {
        self.replica.shard
    }

    /// Retains the log after an index for [`HOLD_TTL`], unless the node's log grows too long. Returns the current
    /// position.
    ///
    /// # Errors
    ///
    /// `FoundationDB` does not answer.
    pub async fn hold(&self, read: u64) -> io::Result<LogPosition> {
        if let Some(fdb) = self.node.fdb() {
            let held = fdb.hold(self.shard(), &self.holder, read, self.node.now() + HOLD_TTL);
            return held.await.map_err(io::Error::other);
        }
        let until = self.replica.group.context().now() + HOLD_TTL;
        self.node.log_holds().set(self.shard(), &self.holder, read, until);
        self.replica.position()
    }

    /// The position whose time a reader has to reach to be up to date. With `FoundationDB` it only has the time of day.
    pub fn end(&self) -> LogPosition {
        let at = |time| LogPosition { time, ..LogPosition::default() };
        if self.node.fdb().is_some() {
            at(self.node.now())
        } else {
            self.replica.position().unwrap_or(at(Time::MAX))
        }
    }

    /// The time of the shard's last record, by its leader. None if that does not answer within a second.
    pub async fn leader_time(&self) -> Option<Time> {
        Some(self.node.router().query(&self.shard(), &ReadState {}).await?.time)
    }

    /// The first rows of a range as they are now; none only if it has none.
    ///
    /// # Errors
    ///
    /// The rows cannot be read.
    pub async fn rows(&self, range: &Range) -> io::Result<Vec<(Bytes, Bytes)>> {
        match self.node.fdb() {
            Some(fdb) => fdb.rows(self.shard(), range).await.map_err(io::Error::other),
            None => self.replica.read(LogPosition::default(), |it| it.range(range)),
        }
    }

    /// A batch of the records after a position, and the position after them. None if the log does not reach back so
    /// far, or if the position belongs to another history, such as that before a restore.
    ///
    /// # Errors
    ///
    /// The log cannot be read.
    pub async fn records(
        &self,
        after: LogPosition,
    ) -> io::Result<Option<(Vec<Record>, LogPosition)>> {
        if let Some(fdb) = self.node.fdb() {
            let read = fdb.records(self.shard(), after).await.map_err(io::Error::other)?;
            let Some((sealed, end)) = read else { return Ok(None) };
            let records: Result<_, _> = sealed.iter().map(Record::decode).collect();
            return Ok(Some((
                records.map_err(|error| io::Error::other(format!("{error:?}")))?,
                end,
            )));
        }
        // After a crash the position may be ahead of the rows, until the log is replayed.
        let head = self.replica.position()?;
        if head.index <= after.index {
            return Ok((head.time <= after.time).then(|| (Vec::new(), after)));
        }
        if head.time == after.time {
            return Ok(Some((Vec::new(), head)));
        }
        let is_its =
            |it: &ShardReplica| it.epoch == epoch_and_index(after.index).0 && it.position().is_ok();
        let Some(replica) = self.node.router().replicas(self.shard()).find(is_its) else {
            return Ok(None);
        };
        self.replica.group.offload().run(move || replica.records(after)).await?
    }
}

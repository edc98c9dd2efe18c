//! Change feed of a shard, for views: its rows and its log, as the replica on this node or `FoundationDB` has them.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use cluster::backup::Position;
use cluster::operator::ReadState;
use cluster::record::Record;
use cluster::slots::ShardId;
use entity::Time;
use entity::transaction::Range;
use raft::group::Group;

use crate::calls::ask_directly;
use crate::node::Node;

/// For how long a hold keeps the log, unless it is renewed.
pub const HOLD_TTL: Duration = Duration::from_mins(10);

/// Reads one shard.
pub struct ChangeFeed {
    node: Node,
    group: Group,
    /// Names the holds of this reader on the log.
    holder: String,
}

impl ChangeFeed {
    /// The feed of a shard, if this node has a replica of it.
    pub fn of(node: &Node, shard: ShardId, holder: &str) -> Option<Self> {
        let group = node.router().hosted(shard)?.group?;
        Some(Self { node: node.clone(), group, holder: holder.to_owned() })
    }

    /// The shard.
    pub fn shard(&self) -> ShardId {
        ShardId(self.group.id())
    }

    /// Has the log behind an index kept for [`HOLD_TTL`], unless the node's log grows too long. Yields the current position.
    ///
    /// # Errors
    ///
    /// `FoundationDB` does not answer.
    pub async fn hold(&self, read: u64) -> io::Result<Position> {
        if let Some(fdb) = self.node.fdb() {
            let held = fdb.hold(self.shard(), &self.holder, read, self.node.now() + HOLD_TTL);
            return held.await.map_err(io::Error::other);
        }
        let until = self.group.context().now() + HOLD_TTL;
        self.node.log_holds().set(self.shard(), &self.holder, read, until);
        Ok(self.group.position())
    }

    /// The time up to which a reader has to read to have all that is there now. With `FoundationDB` it is the time of day.
    pub fn end(&self) -> Time {
        if self.node.fdb().is_some() { self.node.now() } else { self.group.position().time }
    }

    /// The time of the shard's last record, by its leader. None if that does not answer within a second.
    pub async fn leader_time(&self) -> Option<Time> {
        Some(ask_directly(self.node.router(), &self.shard(), &ReadState {}).await?.time)
    }

    /// The first rows of a range as they are now; none only if it has none.
    ///
    /// # Errors
    ///
    /// The rows cannot be read.
    pub async fn rows(&self, range: &Range) -> io::Result<Vec<(Bytes, Bytes)>> {
        match self.node.fdb() {
            Some(fdb) => fdb.rows(self.shard(), range).await.map_err(io::Error::other),
            None => self.group.engine().scan(self.group.id(), range).map_err(io::Error::other),
        }
    }

    /// Some of the records behind a position, and the position behind them. None if the log does not reach back so far, or
    /// if the position is one of another history, such as that before a restore.
    ///
    /// # Errors
    ///
    /// The log cannot be read.
    pub async fn records(&self, after: Position) -> io::Result<Option<(Vec<Record>, Position)>> {
        let decode = |read: Option<(Vec<Bytes>, Position)>| {
            let Some((sealed, end)) = read else { return Ok(None) };
            let records: Result<_, _> = sealed.iter().map(Record::decode).collect();
            Ok(Some((records.map_err(|error| io::Error::other(format!("{error:?}")))?, end)))
        };
        if let Some(fdb) = self.node.fdb() {
            return decode(fdb.records(self.shard(), after).await.map_err(io::Error::other)?);
        }
        // After a crash the position may be ahead of the rows, until the log is replayed.
        let head = self.group.position();
        if head.index <= after.index {
            return Ok((head.time <= after.time).then(|| (Vec::new(), after)));
        }
        let group = self.group.clone();
        self.group.offload().run(move || decode(group.records(after)?)).await?
    }
}

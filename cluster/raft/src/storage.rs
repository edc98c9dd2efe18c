//! Log storage for openraft: one group's part of the node's write-ahead log.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range, RangeBounds};
use std::sync::Arc;

use bytes::Bytes;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use tokio::sync::oneshot;
use wal::{Appender, GroupLog, WalGroupId, WalWrite};

use crate::codec::{
    MalformedBytes, entry, entry_bytes, entry_log_id, finish, get_log_id, get_vote, put_log_id,
    put_vote,
};
use crate::type_config::{LogId, OpenraftTypes, RaftEntry, RaftVote};
use tasks::Shared;

/// Approximate limit on the bytes of one read. It returns at least one entry.
const READ_BYTES: usize = 1 << 20;

/// The log of one group on one node. Clones share state.
#[derive(Clone)]
pub struct GroupLogStorage {
    group: WalGroupId,
    log: GroupLog,
    appender: Appender,
    /// The committed log id, if it is not written yet. It is written after the next entries.
    committed: Arc<Shared<Option<LogId>>>,
}

impl GroupLogStorage {
    pub fn new(group: WalGroupId, log: GroupLog, appender: Appender) -> Self {
        Self { group, log, appender, committed: Arc::default() }
    }

    fn submit(
        &self,
        write: WalWrite,
        done: impl FnOnce(io::Result<()>) + Send + 'static,
    ) -> io::Result<()> {
        let committed = self.committed.with(Option::take);
        let committed = committed.map(|id| WalWrite::Committed(log_id_bytes(&id)));
        let writes = [Some(write), committed].into_iter().flatten();
        self.appender.submit(writes.map(|it| (self.group, it)).collect(), Box::new(done))
    }

    /// Submits, and waits until it is durable.
    async fn write(&self, write: WalWrite) -> io::Result<()> {
        let (sender, receiver) = oneshot::channel();
        self.submit(write, move |done| drop(sender.send(done)))?;
        receiver.await.map_err(going_down)?
    }

    /// Waits until all readable entries are durable. openraft assumes that they are, but a member that has just stopped
    /// in this process may have left unsynced writes.
    ///
    /// # Errors
    ///
    /// When the log has failed: what can be read may not be on the disk, and never will be.
    pub async fn settle(&self) -> io::Result<()> {
        let (sender, receiver) = oneshot::channel();
        self.appender.submit(Vec::new(), Box::new(move |done| drop(sender.send(done))))?;
        receiver.await.map_err(going_down)?
    }

    /// Whether the log has no entry and no vote.
    pub(crate) fn is_new(&self) -> io::Result<bool> {
        Ok(self.log.vote().is_none() && self.last_log_id()?.is_none())
    }

    /// Marks the log as having lost data: it counts as damaged until the node rejoins under a new member id.
    pub(crate) fn mark_damaged(&self) -> io::Result<()> {
        self.submit(WalWrite::Condemn, drop)
    }

    pub(crate) fn last_log_id(&self) -> io::Result<Option<LogId>> {
        let Some(last) = self.log.last_index() else { return self.purged() };
        let read = self.log.read(last..last + 1, 1)?;
        let found = read.into_iter().next().map(|(index, bytes)| entry_log_id(index, bytes));
        Ok(found.transpose()?)
    }

    /// The committed log id that was stored when the member started.
    pub(crate) fn committed_before(&self) -> io::Result<Option<LogId>> {
        Ok(self.log.committed().map(|bytes| whole(bytes, get_log_id)).transpose()?)
    }

    /// The first entries of a range, as many as fit into one message.
    pub(crate) fn entries(&self, range: Range<u64>) -> io::Result<Vec<RaftEntry>> {
        let bytes_max = if probe::buggify!(ReadShort) { 1 } else { READ_BYTES };
        let read = self.log.read(range, probe::knob!(ReadBytes, bytes_max))?;
        read.into_iter().map(|(index, bytes)| Ok(entry(index, bytes)?)).collect()
    }

    fn purged(&self) -> io::Result<Option<LogId>> {
        Ok(self.log.purged().map(|(_, mark)| whole(mark, get_log_id)).transpose()?)
    }
}

fn going_down(_: oneshot::error::RecvError) -> io::Error {
    io::Error::other("the node is shutting down")
}

fn whole<T>(
    mut bytes: Bytes,
    get: impl FnOnce(&mut Bytes) -> Result<T, MalformedBytes>,
) -> Result<T, MalformedBytes> {
    let value = get(&mut bytes)?;
    finish(&bytes)?;
    Ok(value)
}

fn log_id_bytes(id: &LogId) -> Bytes {
    let mut bytes = Vec::new();
    put_log_id(&mut bytes, id);
    bytes.into()
}

impl RaftLogReader<OpenraftTypes> for GroupLogStorage {
    async fn try_get_log_entries<R>(&mut self, range: R) -> io::Result<Vec<RaftEntry>>
    where
        R: RangeBounds<u64> + Clone + Debug + Send,
    {
        let mut next = match range.start_bound() {
            Bound::Included(first) => *first,
            Bound::Excluded(before) => before + 1,
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(last) => last + 1,
            Bound::Excluded(end) => *end,
            Bound::Unbounded => self.log.last_index().map_or(0, |last| last + 1),
        };
        // Entries before the first one were purged, or never existed.
        next = next.max(self.log.first_index().unwrap_or(next));
        let mut entries = Vec::new();
        while next < end {
            let read = self.log.read(next..end, READ_BYTES)?;
            let Some((last, _)) = read.last() else { break };
            next = last + 1;
            for (index, bytes) in read {
                entries.push(entry(index, bytes)?);
            }
        }
        Ok(entries)
    }

    /// Limited to one message, so that a follower far behind is sent no more than that at once.
    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> io::Result<Vec<RaftEntry>> {
        self.entries(start..end)
    }

    async fn read_vote(&mut self) -> io::Result<Option<RaftVote>> {
        Ok(self.log.vote().map(|bytes| whole(bytes, get_vote)).transpose()?)
    }
}

impl RaftLogStorage<OpenraftTypes> for GroupLogStorage {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<OpenraftTypes>> {
        let (last_purged_log_id, last_log_id) = (self.purged()?, self.last_log_id()?);
        Ok(LogState { last_purged_log_id, last_log_id })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    /// Returns once the vote is durable: a vote that a crash can undo elects two leaders.
    async fn save_vote(&mut self, vote: &RaftVote) -> io::Result<()> {
        let mut bytes = Vec::new();
        put_vote(&mut bytes, vote);
        self.write(WalWrite::Vote(bytes.into())).await
    }

    /// Stored in the same file as the entries that it names, after them, so a log never ends before its committed
    /// index. It costs no fsync: it waits for the next write, and is learned again if it is lost.
    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        self.committed.with(|it| *it = committed);
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        self.committed_before()
    }

    /// Returns at once, with the entries readable; calls `flushed` when they are durable, never
    /// before.
    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<OpenraftTypes>) -> io::Result<()>
    where
        I: IntoIterator<Item = RaftEntry> + Send,
        I::IntoIter: Send,
    {
        let mut entries = entries.into_iter().peekable();
        let Some(first) = entries.peek().map(|it| it.log_id.index()) else {
            flushed.io_completed(Ok(()));
            return Ok(());
        };
        let entries = entries.map(|it| entry_bytes(&it)).collect();
        if probe::mutant!(SyncUnwaited) {
            flushed.io_completed(Ok(()));
            return self.submit(WalWrite::Append { first, entries }, drop);
        }
        self.submit(WalWrite::Append { first, entries }, |done| flushed.io_completed(done))
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        let is_cut = self.log.last_index() > last.map(|it| it.index());
        probe::sometimes!(ConflictCut, is_cut);
        self.write(WalWrite::Truncate { after: last.map(|it| it.index()) }).await
    }

    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        let mark = log_id_bytes(&upto);
        self.submit(WalWrite::Purge { upto: upto.index(), mark }, drop)
    }
}

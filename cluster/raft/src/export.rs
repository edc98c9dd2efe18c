//! Export of a shard from any replica, for backups, views and migrations: its rows, and the records behind a position.

use std::io;
use std::sync::Arc;

use cluster::backup::LogPosition;
use cluster::record::Record;
use cluster::sharing::{self, ShardGroupStage, ShardGroupState, epoch_and_index, is_shared};
use cluster::slots::ShardId;
use engine::{EngineError, EngineGroupState};
use entity::Time;

use crate::group::{LogSpan, RaftGroup};
use crate::machine::AppliedState;
use crate::rows::ShardRows;
use crate::type_config::ApplyVerdict;

/// Decoded parts of a log that are kept.
const SPANS_MAX: usize = 4;

/// The replica of a shard on this node, in the group of one epoch.
#[derive(Clone)]
pub struct ShardReplica {
    /// This node's member of that group.
    pub group: RaftGroup,
    pub shard: ShardId,
    /// How often the shard had migrated when it came to the group.
    pub epoch: u32,
}

impl ShardReplica {
    /// The position of the last entry applied. Once the shard is sealed here, it is the start of the next epoch.
    ///
    /// # Errors
    ///
    /// The replica does not have all rows of the shard: not yet, or not any more.
    pub fn position(&self) -> io::Result<LogPosition> {
        let rows = self.group.rows(self.shard);
        loop {
            let mut at = self.applied()?;
            let residence = rows.residence().map_err(io::Error::other)?;
            let mut is_ahead = residence.as_ref().is_some_and(|it| it.after.index >= at.index);
            if is_shared(self.group.id()) {
                let head = rows.head().map_err(io::Error::other)?;
                (at.time, is_ahead) = (head.time, is_ahead || head.written > at.fence);
            }
            // Rows are ahead if an entry was applied meanwhile, or until the log is replayed after a crash.
            if is_ahead && self.applied()?.index > at.index {
                continue;
            }
            let (epoch, stage) =
                residence.map_or((0, ShardGroupStage::Serving), |it| (it.epoch, it.stage));
            return match stage {
                _ if is_ahead || epoch != self.epoch => Err(self.incomplete()),
                ShardGroupStage::Serving => Ok(at.in_epoch(epoch)),
                ShardGroupStage::Sealed => Ok(LogPosition::before_epoch(epoch + 1, at.time)),
                ShardGroupStage::Filling(_) | ShardGroupStage::Cleared => Err(self.incomplete()),
            };
        }
    }

    /// Whether a position is after all records that the shard will ever have in this group.
    pub fn ends_before(&self, position: LogPosition) -> bool {
        epoch_and_index(position.index).0 > self.epoch
    }

    /// Reads rows, each as it is at `from` or later. May wait for the disk.
    ///
    /// # Errors
    ///
    /// The rows cannot be read, or the replica is not that far.
    pub fn read<T>(
        &self,
        from: LogPosition,
        read: impl FnOnce(ShardRows<'_>) -> Result<T, EngineError>,
    ) -> io::Result<T> {
        let before = self.position()?.index;
        let found = read(self.group.rows(self.shard)).map_err(io::Error::other)?;
        // Rows that were removed meanwhile would look like the end of a range.
        let is_whole = (from.index..=self.position()?.index).contains(&before);
        if is_whole { Ok(found) } else { Err(self.incomplete()) }
    }

    /// A batch of the records that took effect after a position, and the position after them; none if the log does not
    /// reach back so far. May block on the disk.
    ///
    /// # Errors
    ///
    /// The log is damaged, or as [`Self::position`].
    pub fn records(&self, after: LogPosition) -> io::Result<Option<(Vec<Record>, LogPosition)>> {
        let (now, (epoch, index)) = (self.position()?, epoch_and_index(after.index));
        if now.index <= after.index {
            return Ok(Some((Vec::new(), after)));
        }
        // The entries of other shards need not be read, and may be purged.
        if now.time == after.time {
            return Ok(Some((Vec::new(), now)));
        }
        let start = match self.group.rows(self.shard).residence().map_err(io::Error::other)? {
            _ if epoch < self.epoch => return Ok(None),
            _ if epoch == 0 || index > 0 => LogPosition { index, ..after },
            Some(ShardGroupState { stage: ShardGroupStage::Serving, after: arrival, .. }) => {
                arrival
            }
            Some(_) | None => return Ok(None),
        };
        let Some(span) = self.group.span(start)? else { return Ok(None) };
        let (mut records, mut time) = (Vec::new(), after.time);
        for (.., record) in
            span.records.iter().filter(|it| it.0 > start.index && it.1 == self.shard)
        {
            time = time.max(record.time);
            match ShardGroupState::in_record(record).map(|it| it.stage) {
                Some(ShardGroupStage::Sealed) => {
                    return Ok(Some((records, LogPosition::before_epoch(epoch + 1, time))));
                }
                Some(_) => {}
                None => records.push(record.clone()),
            }
        }
        Ok(Some((records, LogPosition { time, ..span.end }.in_epoch(epoch))))
    }

    /// The position of the group by the mark of its rows, which changes together with them.
    fn applied(&self) -> io::Result<LogPosition> {
        match self.group.engine().state(self.group.id()) {
            Some(EngineGroupState::Sound(mark)) => Ok(AppliedState::position_in(&mark)?),
            Some(EngineGroupState::Damaged(what)) => Err(io::Error::other(what)),
            None => Err(self.incomplete()),
        }
    }

    fn incomplete(&self) -> io::Error {
        io::Error::other(format!("this replica of shard {} is not complete", self.shard.0))
    }
}

impl RaftGroup {
    /// Completes at the next apply, or when the member has stopped.
    pub fn next_apply(&self) -> impl Future<Output = ()> + use<> {
        self.machine().next_apply()
    }

    /// The rows that this member has of a shard.
    pub fn rows(&self, shard: ShardId) -> ShardRows<'_> {
        ShardRows::new(&**self.engine(), self.id(), shard)
    }

    /// Applied entries that begin behind a position, or earlier. None if they are purged.
    fn span(&self, after: LogPosition) -> io::Result<Option<Arc<LogSpan>>> {
        let covers = |it: &&Arc<LogSpan>| (it.after..it.end.index).contains(&after.index);
        if let Some(span) = self.spans().0.with(|it| it.iter().find(covers).cloned()) {
            return Ok(Some(span));
        }
        let wanted = after.index + 1..self.head().index() + 1;
        let mut span = LogSpan { after: after.index, records: Vec::new(), end: after };
        if wanted.is_empty() {
            return Ok(Some(Arc::new(span)));
        }
        let entries = self.storage().entries(wanted.clone())?;
        if entries.first().is_none_or(|it| it.log_id.index() != wanted.start) {
            return Ok(None);
        }
        // A position has the time of one shard, so the records of a shared group are checked by their fences alone.
        let mut is_kept = is_shared(self.id());
        let time = if is_kept { Time(0) } else { after.time };
        let mut head = AppliedState { fence: after.fence, time, ..AppliedState::default() };
        for entry in entries {
            let (verdict, record) = head.take(entry)?;
            // The position may be of another history, and must not mislead other readers.
            is_kept &= verdict != ApplyVerdict::Refused;
            let records = record.into_iter().flat_map(|it| sharing::split(self.id(), it));
            span.records.extend(records.map(|(shard, it)| (head.index(), shard, it)));
        }
        let span = Arc::new(LogSpan { end: head.position(), ..span });
        if is_kept {
            self.spans().0.with(|it| {
                it.truncate(SPANS_MAX - 1);
                it.push_front(Arc::clone(&span));
            });
        }
        Ok(Some(span))
    }
}

//! Export of a group for backups and views: a view of its rows, and the records that its log has behind a position.

use std::io;

use bytes::Bytes;
use cluster::backup::Position;
use openraft::EntryPayload;

use crate::group::Group;
use crate::machine::Head;
use crate::proposal::Proposal;

impl Group {
    /// The position of the last entry applied.
    pub fn position(&self) -> Position {
        let head = self.head();
        Position { index: head.index(), fence: head.fence, time: head.time }
    }

    /// A view of the rows, and the position that it shows. May wait for the disk.
    ///
    /// # Errors
    ///
    /// The rows are damaged, or nothing was applied here yet.
    pub fn view(&self) -> io::Result<(Box<dyn engine::Snapshot>, Position)> {
        let view = self.engine().snapshot(self.id()).map_err(io::Error::other)?;
        let Head { fence, time, .. } = Head::decode(view.mark().detail.clone())?;
        let index = view.mark().applied;
        Ok((view, Position { index, fence, time }))
    }

    /// Some of the sealed records that took effect behind a position, and the position behind them; none if the log does
    /// not reach back so far. May wait for the disk.
    ///
    /// # Errors
    ///
    /// The log is damaged.
    pub fn records(&self, after: Position) -> io::Result<Option<(Vec<Bytes>, Position)>> {
        let wanted = after.index + 1..self.head().index() + 1;
        if wanted.is_empty() {
            return Ok(Some((Vec::new(), after)));
        }
        let entries = self.storage().entries(wanted.clone())?;
        if entries.first().is_none_or(|it| it.log_id.index() != wanted.start) {
            return Ok(None);
        }
        let mut head = Head { fence: after.fence, time: after.time, ..Head::default() };
        let mut records = Vec::new();
        for entry in entries {
            let sealed = match &entry.payload {
                EntryPayload::Normal(Proposal::Record(bytes)) => Some(bytes.clone()),
                EntryPayload::Normal(_) | EntryPayload::Blank | EntryPayload::Membership(_) => None,
            };
            records.extend(head.take(entry)?.1.and(sealed));
        }
        Ok(Some((records, Position { index: head.index(), fence: head.fence, time: head.time })))
    }
}

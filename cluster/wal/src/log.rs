//! Log state: segments, pending writes, and the durable position.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use bytes::Bytes;

use crate::folder::WalFile;
use crate::group::{GroupLog, GroupLogMeta};
use crate::record::{self, BATCH_HEADER_BYTES, SEGMENT_HEADER_BYTES, WalRecord, WalRecordKind};
use crate::segments::{self, RecordLocation, SegmentId, SegmentSet};
use crate::{WalGroupId, WalOptions, WalWrite};

/// Checkpoint payload of a damaged group, which stays damaged until it is reset.
pub(crate) const DAMAGED: Bytes = Bytes::from_static(b"damaged");

/// Largest batch buffer that is reused, in bytes.
const SPARE_BYTES_MAX: usize = 1 << 20;

/// Zeros written ahead at once for future batches, in bytes.
const CLEARED_BYTES: usize = 1 << 20;

/// Fresh memory would have to be cleared each time.
static ZEROS: [u8; CLEARED_BYTES] = [0; CLEARED_BYTES];

/// No zeros are written ahead after a longer batch: they would take as much disk time as the data.
const SHORT_BATCH_BYTES: usize = 64 << 10;

/// Batches for which that lasts: the pieces of a large value alternate with short batches.
const UNCLEARED_BATCHES: u32 = 16;

/// A write with the state it was submitted in.
pub(crate) struct SubmittedWrite {
    pub(crate) log: GroupLog,
    pub(crate) write: WalWrite,
    /// Truncations of the group before it.
    pub(crate) cuts: u64,
    /// Entries that are obsolete once it is durable.
    pub(crate) gone: Vec<RecordLocation>,
}

/// The written state of a group, which may be behind what readers see.
#[derive(Default)]
pub(crate) struct WrittenGroupState {
    /// Number of the last record.
    pub(crate) number: u64,
    pub(crate) small: GroupLogMeta,
    pub(crate) is_damaged: bool,
}

/// Writes batches. There is one per folder.
pub(crate) struct LogFiles {
    pub(crate) segments: Arc<SegmentSet>,
    pub(crate) options: WalOptions,
    pub(crate) current: SegmentId,
    pub(crate) file: Arc<dyn WalFile>,
    /// Offset of the next batch.
    pub(crate) at: u64,
    /// End of the zeros that were written ahead.
    pub(crate) cleared: u64,
    /// Batches until zeros are written again.
    pub(crate) clears_in: u32,
    /// The salt of the current segment.
    pub(crate) salt: u32,
    /// Number of the last batch.
    pub(crate) batch: u64,
    /// Buffer of the last batch, for reuse: a new one would grow through fresh pages, which the system has to clear
    /// first.
    pub(crate) spare: Vec<u8>,
    pub(crate) groups: BTreeMap<WalGroupId, WrittenGroupState>,
    /// Entries that are obsolete once the written batches are durable.
    pub(crate) gone: Vec<RecordLocation>,
    /// Whether the last batch is only a marker that all earlier ones are durable.
    pub(crate) is_marked: bool,
}

impl LogFiles {
    /// Writes a batch. It is durable after [`LogFiles::sync`].
    pub(crate) fn write(&mut self, writes: &[SubmittedWrite]) -> io::Result<()> {
        if self.at >= self.options.segment_bytes || probe::buggify!(SegmentEndsEarly) {
            self.roll()?;
        }
        let (mut records, mut places) = (Vec::new(), Vec::new());
        for submitted in writes {
            self.put(submitted, &mut records, &mut places);
            self.gone.extend(&submitted.gone);
        }
        let at = self.write_batch(&records)?;
        for (record, log, cuts) in places {
            let (record, offset): (&WalRecord, usize) = (&records[record], at.1[record]);
            let at = u32::try_from(at.0 + offset as u64).expect("segments are below 4 GiB");
            let length = u32::try_from(record.payload.len()).expect("checked when submitted");
            let place = RecordLocation { segment: self.current, at, length };
            GroupLog::written(log, record.index, cuts, place);
            log.trim();
        }
        self.is_marked = false;
        Ok(())
    }

    fn put<'a>(
        &mut self,
        submitted: &'a SubmittedWrite,
        records: &mut Vec<WalRecord>,
        places: &mut Vec<(usize, &'a GroupLog, u64)>,
    ) {
        let group = submitted.log.group;
        let written = self.groups.entry(group).or_default();
        written.small.apply(&submitted.write);
        let mut record = |kind, index, payload: &Bytes| {
            written.number = written.number.wrapping_add(1);
            let (number, payload) = (written.number, payload.clone());
            records.push(WalRecord { group, number, kind, index, payload });
        };
        let nothing = Bytes::new();
        match &submitted.write {
            WalWrite::Append { first, entries } => {
                for (index, entry) in (*first..).zip(entries) {
                    record(WalRecordKind::Entry, index, entry);
                }
                let from = records.len() - entries.len();
                let place = |it| (it, &submitted.log, submitted.cuts);
                places.extend((from..records.len()).map(place));
            }
            WalWrite::Label(label) => record(WalRecordKind::Label, 0, label),
            WalWrite::Vote(vote) => record(WalRecordKind::Vote, 0, vote),
            WalWrite::Committed(committed) => record(WalRecordKind::Committed, 0, committed),
            WalWrite::Truncate { after } => {
                record(
                    WalRecordKind::Truncate,
                    after.map_or(0, |it| it.saturating_add(1)),
                    &nothing,
                );
            }
            WalWrite::Purge { upto, mark } => record(WalRecordKind::Purge, *upto, mark),
            WalWrite::Condemn => {
                record(WalRecordKind::Checkpoint, 0, &DAMAGED);
                written.is_damaged = true;
            }
            WalWrite::Reset => {
                record(WalRecordKind::Reset, 0, &nothing);
                written.is_damaged = false;
            }
        }
    }

    /// Returns where the batch begins, and where in it each record does.
    fn write_batch(&mut self, records: &[WalRecord]) -> io::Result<(u64, Vec<usize>)> {
        let spare = std::mem::take(&mut self.spare);
        let (bytes, places) = record::batch(spare, self.salt, self.batch.wrapping_add(1), records);
        let at = self.at;
        self.put_bytes(&bytes)?;
        self.batch = self.batch.wrapping_add(1);
        self.at += bytes.len() as u64;
        self.segments.grow(self.current, self.at);
        if bytes.capacity() <= SPARE_BYTES_MAX {
            self.spare = bytes;
        }
        Ok((at, places))
    }

    /// Writes at the offset of the next batch. On a full disk it releases the reserve and retries, once.
    fn put_bytes(&mut self, bytes: &[u8]) -> io::Result<()> {
        let Err(error) = self.file.write_at(self.at, bytes) else { return self.clear(bytes.len()) };
        if !is_full(&error) {
            return Err(error);
        }
        self.file.truncate(self.at)?;
        self.cleared = self.at;
        if !self.segments.folder.release_reserve() {
            return Err(error);
        }
        self.file.write_at(self.at, bytes)
    }

    /// Writes zeros ahead for future batches, once one of `length` bytes has used up the previous zeros. An fsync takes
    /// longer when the file has grown, because it also writes metadata.
    fn clear(&mut self, length: usize) -> io::Result<()> {
        let end = self.at + length as u64;
        let upto = (end + ZEROS.len() as u64).min(self.options.segment_bytes);
        self.clears_in = if length > SHORT_BATCH_BYTES {
            UNCLEARED_BATCHES
        } else {
            self.clears_in.saturating_sub(1)
        };
        if end <= self.cleared || end >= upto || self.clears_in > 0 {
            return Ok(());
        }
        let zeros = &ZEROS[..usize::try_from(upto - end).expect("no more than there are")];
        self.cleared = upto;
        match self.file.write_at(end, zeros) {
            // The next batches find out whether there is room for them.
            Err(error) if is_full(&error) => Ok(()),
            done => done,
        }
    }

    /// Starts a segment with a checkpoint of every group's metadata, so that older segments are needed only for their
    /// entries.
    pub(crate) fn roll(&mut self) -> io::Result<()> {
        self.close()?;
        self.open(self.current + 1)?;
        let mut records = Vec::new();
        for (group, written) in &mut self.groups {
            written.number = written.number.wrapping_add(1);
            let payload = if written.is_damaged { DAMAGED } else { written.small.encode() };
            let (group, number) = (*group, written.number);
            records.push(WalRecord {
                group,
                number,
                kind: WalRecordKind::Checkpoint,
                index: 0,
                payload,
            });
        }
        self.write_batch(&records)?;
        self.file.sync()
    }

    /// Ends a segment at its last batch, so that recovery can treat anything missing from it as data loss.
    fn close(&mut self) -> io::Result<()> {
        if self.is_marked {
            // Keep the durability marker, which the next batch would otherwise overwrite.
            self.at += BATCH_HEADER_BYTES as u64;
            self.batch = self.batch.wrapping_add(1);
            self.is_marked = false;
        }
        if self.cleared > self.at {
            self.file.truncate(self.at)?;
        }
        self.file.sync()
    }

    fn open(&mut self, id: SegmentId) -> io::Result<()> {
        let file: Arc<dyn WalFile> = self.segments.folder.open(&segments::name(id))?.into();
        file.truncate(0)?;
        (self.file, self.at, self.cleared) = (Arc::clone(&file), 0, 0);
        self.salt = self.options.salt;
        self.put_bytes(&record::segment_header(id, self.salt))?;
        // Synced before anything follows it, so that a broken header before data means damage, not a crash.
        file.sync()?;
        self.segments.folder.sync()?;
        self.segments.add(id, file, SEGMENT_HEADER_BYTES as u64);
        (self.current, self.at) = (id, SEGMENT_HEADER_BYTES as u64);
        Ok(())
    }

    /// Makes all batches durable. Only then may the entries that they made obsolete be freed.
    pub(crate) fn sync(&mut self) -> io::Result<()> {
        self.file.sync()?;
        self.segments.free(std::mem::take(&mut self.gone));
        self.segments.remove_old(self.current)
    }

    /// Writes an empty batch, without an fsync, to mark all earlier ones as durable; the next batch overwrites it.
    /// Without it a flipped bit in the last batch could be mistaken for a torn write.
    pub(crate) fn mark(&mut self) -> io::Result<()> {
        if !self.is_marked {
            let number = self.batch.wrapping_add(1);
            let (bytes, _) = record::batch(Vec::new(), self.salt, number, &[]);
            self.put_bytes(&bytes)?;
            self.is_marked = true;
        }
        Ok(())
    }
}

pub(crate) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

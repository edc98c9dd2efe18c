//! Recovery of the log after a crash: torn ends are cut, lost entries are reported.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use crate::folder::{Folder, WalFile};
use crate::group::{GroupLog, GroupLogMeta, GroupLogState, TailCacheBudget};
use crate::log::{DAMAGED, LogFiles, WrittenGroupState, is_full};
use crate::record::{
    self, SEGMENT_HEADER_BYTES, SegmentHeader, WalBatch, WalRecord, WalRecordKind,
};
use crate::segments::{self, RecordLocation, SegmentId, SegmentSet};
use crate::shared::CondvarShared;
use crate::{LOST, LogError, WalCorruption, WalGroupId, WalOptions, WalRecoveryReport, WalWrite};

/// State of a recovery in progress.
pub(crate) struct WalRecovery {
    groups: BTreeMap<WalGroupId, RecoveringGroup>,
    /// Number of the last batch.
    batch: Option<u64>,
    recovered: WalRecoveryReport,
    is_first_segment: bool,
    /// The last segment, if it has no batch yet, and so no checkpoint of any group.
    unbegun: Option<SegmentId>,
}

#[derive(Default)]
struct RecoveringGroup {
    state: GroupLogState,
    number: u64,
    is_known: bool,
    /// Where its last record was.
    segment: SegmentId,
    /// Damage that may affect this group: no later record has shown yet that it lost nothing.
    suspect: Option<WalCorruption>,
    damage: Option<WalCorruption>,
    /// Whether its last checkpoint says that it is damaged.
    is_noted: bool,
}

/// The position at which appending resumes.
struct AppendPosition {
    segment: SegmentId,
    file: Arc<dyn WalFile>,
    at: u64,
    /// Length of the segment. Zeros or a torn write follow the end of the log.
    length: u64,
    has_rest: bool,
    salt: u32,
    /// The batch that ends here, if this is the last segment.
    last_batch: Bytes,
}

impl AppendPosition {
    /// Makes the last batch durable; all before it are. It is written again, because after a failed fsync Linux keeps
    /// its pages in the cache as if they were on the disk, and the next fsync succeeds without writing them.
    fn make_durable(&self, folder: &dyn Folder) -> io::Result<()> {
        if !probe::mutant!(FailedSyncTrusted) {
            let write =
                || self.file.write_at(self.at - self.last_batch.len() as u64, &self.last_batch);
            match write() {
                // Some file systems need new blocks to overwrite old ones.
                Err(error) if is_full(&error) && folder.release_reserve() => write()?,
                written => written?,
            }
        }
        self.file.sync()
    }

    /// Durably truncates the segment at the end of the log, so that no crash brings the torn tail back after later
    /// writes, or at the end of a segment that others follow.
    fn cut(&self) -> io::Result<()> {
        if !self.has_rest {
            return Ok(());
        }
        self.file.truncate(self.at)?;
        self.file.sync()
    }
}

/// An open log: its files, its groups, their caches, and the result of recovery.
pub(crate) type OpenedLog =
    (LogFiles, BTreeMap<WalGroupId, GroupLog>, Arc<TailCacheBudget>, WalRecoveryReport);

/// Opens the log of a folder.
pub(crate) fn open(folder: &Arc<dyn Folder>, options: &WalOptions) -> Result<OpenedLog, LogError> {
    let segments = Arc::new(SegmentSet::new(Arc::clone(folder)));
    let (recovery, end) = read(&segments)?;
    if let Some(end) = end.as_ref().filter(|_| recovery.unbegun.is_none()) {
        end.make_durable(&**folder)?;
    }
    recovery.finish(segments, end, options)
}

/// Reads the log of a folder without changing it. A damaged group has the entries before its damage.
pub fn salvage(
    folder: Arc<dyn Folder>,
) -> Result<(BTreeMap<WalGroupId, GroupLog>, WalRecoveryReport), LogError> {
    let segments = Arc::new(SegmentSet::new(folder));
    let (WalRecovery { groups, mut recovered, .. }, _) = read(&segments)?;
    let (tails, mut logs) = (Arc::new(TailCacheBudget { used: 0.into(), max: 0 }), BTreeMap::new());
    for (group, mut reading) in groups.into_iter().filter(|it| it.0 != LOST) {
        reading.conclude();
        recovered.damaged.extend(reading.damage.map(|it| (group, it)));
        // The first entries may be in segments that are gone.
        let (count, small) = (reading.state.places.len() as u64, &mut reading.state.small);
        (small.first, small.count) = (small.end().saturating_sub(count), count);
        let (state, segments) =
            (Arc::new(CondvarShared::new(reading.state)), Arc::clone(&segments));
        logs.insert(group, GroupLog { group, state, segments, tails: Arc::clone(&tails) });
    }
    Ok((logs, recovered))
}

/// Reads all segments, and finds where the log ends.
fn read(segments: &SegmentSet) -> Result<(WalRecovery, Option<AppendPosition>), LogError> {
    let mut recovery = WalRecovery {
        groups: BTreeMap::new(),
        batch: None,
        recovered: WalRecoveryReport::default(),
        is_first_segment: true,
        unbegun: None,
    };
    let ids: Vec<_> = segments.folder.names()?.iter().filter_map(|it| segments::id(it)).collect();
    let mut end = None;
    for (place, id) in ids.iter().enumerate() {
        if place > 0 && id.checked_sub(1) != Some(ids[place - 1]) {
            recovery.suspect_all(*id, 0, "a segment before this one is missing");
        }
        let is_last = place + 1 == ids.len();
        if let Some(read) = recovery.segment(segments, *id, is_last)? {
            end = Some(read);
        }
        recovery.is_first_segment = false;
    }
    Ok((recovery, end))
}

impl WalRecovery {
    /// Reads a segment. Returns where it ends; none if it is the last one and has no batch yet.
    fn segment(
        &mut self,
        segments: &SegmentSet,
        id: SegmentId,
        is_last: bool,
    ) -> Result<Option<AppendPosition>, LogError> {
        let name = segments::name(id);
        let file: Arc<dyn WalFile> = segments.folder.open(&name)?.into();
        let length =
            usize::try_from(file.length()?).map_err(|_large| LogError::Foreign(name.clone()))?;
        let mut bytes = vec![0; length];
        let read = file.read_at(0, &mut bytes)?;
        bytes.truncate(read);
        let (salt, bytes) = (record::salt(&bytes), Bytes::from(bytes));
        let is_damaged = match record::beginning(&bytes) {
            SegmentHeader::Ours(number) if number == id => false,
            SegmentHeader::Newer(version) => return Err(LogError::Newer { file: name, version }),
            SegmentHeader::Foreign | SegmentHeader::Ours(_) => return Err(LogError::Foreign(name)),
            // Nothing is written behind a header that is not durable.
            SegmentHeader::Broken if is_last && written(&bytes) <= SEGMENT_HEADER_BYTES => false,
            SegmentHeader::Broken => {
                self.suspect_all(id, 0, "the segment header is damaged");
                true
            }
        };
        let last = self.batches(&bytes, id, is_last);
        let (at, last_batch) = (last.end, if is_last { bytes.slice(last) } else { Bytes::new() });
        let rest = written(&bytes[at..]);
        self.recovered.cut_bytes += rest as u64;
        if is_last && !is_damaged && at <= SEGMENT_HEADER_BYTES {
            self.unbegun = Some(id);
            return Ok(None);
        }
        segments.add(id, Arc::clone(&file), at as u64);
        self.recovered.segments += 1;
        self.recovered.bytes += at as u64;
        let (at, length) = (at as u64, bytes.len() as u64);
        Ok(Some(AppendPosition {
            segment: id,
            file,
            at,
            length,
            has_rest: rest > 0,
            salt,
            last_batch,
        }))
    }

    /// Reads the batches of a segment. Returns where the last one is that is kept.
    fn batches(&mut self, bytes: &Bytes, id: SegmentId, is_last: bool) -> Range<usize> {
        let (mut at, salt) = (SEGMENT_HEADER_BYTES.min(bytes.len()), record::salt(bytes));
        let mut start = at;
        while at < bytes.len() {
            let Some(batch) = record::read_batch(&bytes[at..], salt) else {
                match record::find_batch(&bytes[at..], salt) {
                    Some(next) => {
                        self.suspect_all(id, at, "a batch is damaged");
                        at += next;
                        continue;
                    }
                    None if is_last => return start..at,
                    None => {
                        self.suspect_all(id, at, "the end of the segment is damaged");
                        return start..bytes.len();
                    }
                }
            };
            let (records, is_whole) = read_records(bytes, at, &batch);
            // The header's checksum is valid, so its length is trusted. Anything inside that looks like a batch is user
            // data.
            let end = (at + batch.records.end).min(bytes.len());
            let is_followed = || record::find_batch(&bytes[end..], salt).is_some();
            if !is_whole && is_last && (!is_followed() || probe::mutant!(DamageCut)) {
                // A torn write: it was never acknowledged as durable.
                return start..at;
            }
            self.take(&batch, records, id, at, is_whole);
            (start, at) = (at, end);
        }
        start..at
    }

    fn take(
        &mut self,
        batch: &WalBatch,
        records: Vec<(WalRecord, usize)>,
        id: SegmentId,
        at: usize,
        is_whole: bool,
    ) {
        if self.batch.is_some_and(|before| batch.number != before.wrapping_add(1)) {
            self.suspect_all(id, at, "batches before this one are missing");
        }
        self.batch = Some(batch.number);
        for (record, offset) in records {
            let at = u32::try_from(offset).expect("segments are below 4 GiB");
            let length = u32::try_from(record.payload.len()).expect("bounded by its field");
            self.record(record, RecordLocation { segment: id, at, length });
        }
        if is_whole {
            return;
        }
        self.recovered.damage.push(damage(id, at, "a record is damaged"));
        for (group, last) in &batch.table {
            let reading = self.groups.entry(*group).or_default();
            if reading.number != *last {
                (reading.number, reading.is_known) = (*last, true);
                reading.damaged(&damage(id, at, "a record is damaged"));
            }
        }
    }

    fn record(&mut self, record: WalRecord, place: RecordLocation) {
        self.recovered.records += 1;
        let is_oldest = self.is_first_segment;
        let reading = self.groups.entry(record.group).or_default();
        let begins = !reading.is_known
            && (record.number == 1 || is_oldest && record.kind == WalRecordKind::Checkpoint);
        let is_next = reading.is_known && record.number == reading.number.wrapping_add(1);
        // Earlier segments may be removed, so each segment has to record the preceding state itself.
        let is_said = reading.segment == place.segment || record.kind == WalRecordKind::Checkpoint;
        if !(begins || is_next && is_said) {
            let found =
                damage(place.segment, place.at as usize, "records before this one are missing");
            let found = reading.suspect.take().unwrap_or(found);
            reading.damaged(&found);
        }
        (reading.number, reading.is_known, reading.suspect) = (record.number, true, None);
        reading.segment = place.segment;
        reading.apply(record, place, begins);
    }

    fn suspect_all(&mut self, id: SegmentId, at: usize, what: &str) {
        let found = damage(id, at, what);
        for reading in self.groups.values_mut() {
            reading.suspect.get_or_insert_with(|| found.clone());
        }
        self.recovered.damage.push(found);
    }

    fn finish(
        mut self,
        segments: Arc<SegmentSet>,
        end: Option<AppendPosition>,
        options: &WalOptions,
    ) -> Result<OpenedLog, LogError> {
        if let Some(found) = self.recovered.damage.first() {
            self.groups.entry(LOST).or_default().damaged(found);
        }
        let tails = Arc::new(TailCacheBudget { used: 0.into(), max: options.tail_bytes });
        let (mut groups, mut written) = (BTreeMap::new(), BTreeMap::new());
        let mut is_noted = true;
        for (group, mut reading) in std::mem::take(&mut self.groups) {
            reading.conclude();
            let is_damaged = reading.damage.is_some();
            if let Some(damage) = &reading.damage {
                reading.state.damage = Some(damage.to_string());
                self.recovered.damaged.insert(group, damage.clone());
                is_noted &= reading.is_noted;
            }
            for place in &reading.state.places {
                segments.hold(place.segment);
            }
            let (number, small) = (reading.number, reading.state.small.clone());
            written.insert(group, WrittenGroupState { number, small, is_damaged });
            let (state, segments) =
                (Arc::new(CondvarShared::new(reading.state)), Arc::clone(&segments));
            groups.insert(group, GroupLog { group, state, segments, tails: Arc::clone(&tails) });
        }
        probe::sometimes!(TornTailCut, self.recovered.cut_bytes > 0);
        probe::sometimes!(RottenByteFound, !self.recovered.damage.is_empty());
        let mut files = LogFiles {
            segments,
            options: *options,
            current: 0,
            file: Arc::new(NoFile),
            at: 0,
            cleared: 0,
            clears_in: 0,
            salt: 0,
            batch: self.batch.unwrap_or(0),
            spare: Vec::new(),
            groups: written,
            gone: Vec::new(),
            is_marked: false,
        };
        self.go_on(&mut files, end, is_noted)?;
        Ok((files, groups, tails, self.recovered))
    }

    /// Resumes at the end of the log. Damage that no checkpoint records yet is first noted in a new segment: the bytes
    /// that are then cut or removed may be the only evidence that earlier data was durable.
    fn go_on(
        &self,
        files: &mut LogFiles,
        end: Option<AppendPosition>,
        is_noted: bool,
    ) -> io::Result<()> {
        if let Some(end) = &end {
            (files.current, files.file) = (end.segment, Arc::clone(&end.file));
            (files.at, files.salt) = (end.at, end.salt);
            files.cleared = if end.has_rest { end.at } else { end.length };
        }
        if !is_noted {
            files.roll()?;
        }
        if let Some(id) = self.unbegun.filter(|it| *it != files.current) {
            files.segments.folder.remove(&segments::name(id))?;
            files.segments.folder.sync()?;
        }
        if let Some(end) = end {
            end.cut()?;
        }
        if files.current == 0 { files.roll() } else { Ok(()) }
    }
}

impl RecoveringGroup {
    fn damaged(&mut self, found: &WalCorruption) {
        self.damage.get_or_insert_with(|| found.clone());
    }

    fn apply(&mut self, record: WalRecord, place: RecordLocation, begins: bool) {
        let WalRecord { kind, index, payload, .. } = record;
        let write = match kind {
            WalRecordKind::Entry => WalWrite::Append { first: index, entries: vec![Bytes::new()] },
            WalRecordKind::Label => WalWrite::Label(payload),
            WalRecordKind::Vote => WalWrite::Vote(payload),
            WalRecordKind::Committed => WalWrite::Committed(payload),
            WalRecordKind::Truncate => WalWrite::Truncate { after: index.checked_sub(1) },
            WalRecordKind::Purge => WalWrite::Purge { upto: index, mark: payload },
            WalRecordKind::Reset => {
                (self.damage, self.is_noted) = (None, false);
                WalWrite::Reset
            }
            WalRecordKind::Checkpoint => return self.checkpoint(payload, place, begins),
        };
        if self.damage.is_some() {
            return;
        }
        if self.state.small.check(&write).is_err() {
            let what = "a record does not follow those before it";
            return self.damaged(&damage(place.segment, place.at as usize, what));
        }
        self.state.apply(&write);
        if kind == WalRecordKind::Entry {
            *self.state.places.back_mut().expect("just added") = place;
            // Read again from the segment when it is needed.
            self.state.forget(usize::MAX);
        }
    }

    fn checkpoint(&mut self, payload: Bytes, place: RecordLocation, begins: bool) {
        let found = |what| damage(place.segment, place.at as usize, what);
        self.is_noted = payload == DAMAGED;
        if payload == DAMAGED {
            return self.damaged(&found("it was damaged before"));
        }
        let Some(small) = GroupLogMeta::decode(payload) else {
            return self.damaged(&found("the checkpoint is damaged"));
        };
        if begins {
            // The locations of its entries are lost, so later purges must cover all of them.
            self.state.small = small;
        } else if self.damage.is_none() && self.state.small != small {
            self.damaged(&found("the checkpoint contradicts the records before it"));
        }
    }

    /// Ends the recovery of a group: unresolved suspicion becomes damage.
    fn conclude(&mut self) {
        if let Some(suspect) = self.suspect.take() {
            self.damaged(&suspect);
        }
        if self.state.has_missing() && self.damage.is_none() {
            self.damaged(&damage(0, 0, "entries are missing"));
        }
    }
}

/// The length without trailing zeros.
fn written(bytes: &[u8]) -> usize {
    bytes.iter().rposition(|it| *it != 0).map_or(0, |it| it + 1)
}

fn damage(id: SegmentId, at: usize, what: &str) -> WalCorruption {
    WalCorruption { file: segments::name(id), offset: at as u64, what: what.to_owned() }
}

/// The records of a batch and where they begin in the segment, as far as they are sound; and whether
/// all are.
fn read_records(bytes: &Bytes, at: usize, batch: &WalBatch) -> (Vec<(WalRecord, usize)>, bool) {
    let end = (at + batch.records.end).min(bytes.len());
    let (mut next, mut records) = (at + batch.records.start, Vec::new());
    while next < end {
        let Some((record, length)) = record::read_record(&bytes.slice(next..end)) else {
            return (records, false);
        };
        records.push((record, next));
        next += length;
    }
    (records, at + batch.records.end <= bytes.len())
}

/// Placeholder until the first segment exists.
struct NoFile;

impl WalFile for NoFile {
    fn length(&self) -> io::Result<u64> {
        Ok(0)
    }

    fn write_at(&self, _: u64, _: &[u8]) -> io::Result<()> {
        Err(io::ErrorKind::NotFound.into())
    }

    fn read_at(&self, _: u64, _: &mut [u8]) -> io::Result<usize> {
        Ok(0)
    }

    fn truncate(&self, _: u64) -> io::Result<()> {
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }
}

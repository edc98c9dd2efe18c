//! The three keyspaces of the database, the marks stored in them, and the throttling of their flushes and merges.
//!
//! Only fjall's tables are used: their files, reads and merges. Sorted rows are ingested directly, durably, and
//! atomically per keyspace. fjall's own write path has a journal, which is not needed here (see [`crate::engine`]), and
//! memtables, which cost a search for every row.

use std::ops::Bound;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::Duration;

use bytes::Bytes;
use engine::keyspace::Keyspace as KeyspaceId;
use engine::{AppliedMark, EngineError, EngineGroupId, EngineRow};
use entity::transaction::ScanOrder;
use fjall::compaction::filter::{
    CompactionFilter, CompactionFilterResult, Context, Factory, ItemAccessor, Verdict,
};
use fjall::{
    AbstractTree, Database, Keyspace, PersistMode, Readable, Snapshot, UserKey, UserValue,
};

use crate::buffer::KeyBounds;
use crate::fault::{failed, guarded};
use crate::merge::{RowOrTombstone, merged, present};

/// Poll interval while waiting for background work.
pub(crate) const PAUSE: Duration = Duration::from_millis(1);

pub(crate) const NAMES: [&str; 3] = ["state", "streams", "meta"];

/// A database with its keyspaces.
pub(crate) struct TableStore {
    pub(crate) state: Keyspace,
    pub(crate) streams: Keyspace,
    pub(crate) meta: Keyspace,
    pub(crate) db: Database,
    /// Throttles flushes.
    pub(crate) pace: WriteThrottle,
    /// Throttles merges.
    pub(crate) merging: Arc<WriteThrottle>,
}

/// The rows of one generation of a group, as a view shows them.
#[derive(Clone, Copy)]
pub(crate) struct GenerationView<'a> {
    pub(crate) view: &'a Snapshot,
    pub(crate) number: u32,
}

/// A range of a generation to read, and the order.
#[derive(Clone, Copy)]
pub(crate) struct GenerationRange<'a> {
    pub(crate) keyspaces: &'static [KeyspaceId],
    pub(crate) within: KeyBounds<'a>,
    pub(crate) order: ScanOrder,
}

/// Iterator over rows of tables.
pub(crate) type TableRowIter = Box<dyn Iterator<Item = fjall::Result<RowOrTombstone>>>;

/// A row to write to a table, or its removal.
pub(crate) type TableWrite = (UserKey, Option<UserValue>);

/// A group's mark in a keyspace of rows, where it sorts before the rows of its generation.
pub(crate) fn mark_of_rows(stored: &StoredMark) -> TableWrite {
    (stored.mark.generation.to_be_bytes().into(), Some(stored.encode().into()))
}

/// A group's mark in the keyspace of groups, or its removal.
pub(crate) fn mark_of_group(group: EngineGroupId, stored: Option<&StoredMark>) -> TableWrite {
    (group.to_be_bytes().into(), stored.map(|it| it.encode().into()))
}

impl TableStore {
    pub(crate) fn keyspace(&self, keyspace: KeyspaceId) -> &Keyspace {
        match keyspace {
            KeyspaceId::State => &self.state,
            KeyspaceId::Streams => &self.streams,
        }
    }

    pub(crate) fn all(&self) -> [&Keyspace; 3] {
        [&self.state, &self.streams, &self.meta]
    }

    /// Runs in the first level of the keyspace that has most: every read searches each run.
    pub(crate) fn runs(&self) -> usize {
        self.all().map(|keyspace| keyspace.tree.l0_run_count()).into_iter().max().unwrap_or(0)
    }

    /// Fails if a worker of fjall has hit a fatal error.
    pub(crate) fn check(&self) -> Result<(), EngineError> {
        self.db.persist(PersistMode::Buffer).map_err(|error| failed(&error))
    }

    /// The rows of a range of a generation, overlaid with `newer`.
    pub(crate) fn rows(
        &self,
        of: GenerationView<'_>,
        part: GenerationRange<'_>,
        newer: impl Iterator<Item = RowOrTombstone>,
    ) -> impl Iterator<Item = fjall::Result<EngineRow>> {
        merged(part.order, newer.map(Ok), self.stored(of, part)).filter_map(present)
    }

    /// The rows of a part of a generation that are in tables.
    pub(crate) fn stored(&self, of: GenerationView<'_>, part: GenerationRange<'_>) -> TableRowIter {
        let GenerationRange { keyspaces, within, order } = part;
        let stored = |keyspace: &KeyspaceId| -> TableRowIter {
            let rows = of.view.range(self.keyspace(*keyspace), between(of.number, within));
            match order {
                ScanOrder::Up => Box::new(rows.map(row)),
                ScanOrder::Down => Box::new(rows.rev().map(row)),
            }
        };
        let stored = keyspaces.iter().map(stored);
        stored
            .reduce(|one, other| Box::new(merged(order, one, other)))
            .expect("there is a keyspace")
    }

    /// Reads all rows, which verifies their checksums.
    pub(crate) fn read_all(&self) -> fjall::Result<()> {
        self.all().into_iter().flat_map(Keyspace::iter).try_for_each(|row| row.key().map(drop))
    }

    /// The marks of all groups, by their keys.
    pub(crate) fn groups(&self) -> impl Iterator<Item = fjall::Result<(EngineGroupId, Bytes)>> {
        self.meta.iter().map(|guard| {
            let (key, mark) = guard.into_inner()?;
            let group = key
                .first_chunk()
                .map_or(EngineGroupId::MAX, |key| EngineGroupId::from_be_bytes(*key));
            Ok((group, Bytes::copy_from_slice(&mark)))
        })
    }
}

/// Writes sorted rows durably and atomically. Existing views do not show them.
pub(crate) fn write(
    keyspace: &Keyspace,
    rows: impl Iterator<Item = TableWrite>,
) -> Result<(), EngineError> {
    guarded(|| try_write(keyspace, rows.map(Ok))).map_err(|error| failed(&error))
}

/// Like [`write`], for rows from a fallible iterator. After an error none is written.
pub(crate) fn try_write(
    keyspace: &Keyspace,
    rows: impl Iterator<Item = fjall::Result<TableWrite>>,
) -> fjall::Result<()> {
    let mut rows = rows.peekable();
    if rows.peek().is_none() {
        return Ok(());
    }
    let mut tables = keyspace.start_ingestion()?;
    for row in rows {
        match row? {
            (key, Some(value)) => tables.write(key, value)?,
            (key, None) => tables.write_tombstone(key)?,
        }
    }
    tables.finish()
}

/// Key of a row: generation, then its own.
pub(crate) fn key_of(generation: u32, key: &[u8]) -> Vec<u8> {
    let mut whole = Vec::with_capacity(4 + key.len());
    whole.extend_from_slice(&generation.to_be_bytes());
    whole.extend_from_slice(key);
    whole
}

/// Converts a stored row to the key and value that were applied.
fn row(guard: fjall::Guard) -> fjall::Result<RowOrTombstone> {
    let (key, value) = guard.into_inner()?;
    let key = Bytes::copy_from_slice(key.get(4..).unwrap_or_default());
    Ok((key, Some(Bytes::copy_from_slice(&value))))
}

/// The stored keys of a range of a generation.
fn between(generation: u32, (from, to): KeyBounds<'_>) -> (Bound<Vec<u8>>, Bound<Vec<u8>>) {
    let key = |key: &[u8]| key_of(generation, key);
    // Skip the mark, which is stored under the empty key.
    let from = match from.map(key) {
        Included(from) if from.len() > size_of::<u32>() => Included(from),
        Included(from) | Excluded(from) => Excluded(from),
        Unbounded => Excluded(key(&[])),
    };
    let end =
        || generation.checked_add(1).map_or(Unbounded, |next| Excluded(next.to_be_bytes().into()));
    (from, if to == Unbounded { end() } else { to.map(key) })
}

// Throttling of flushes and merges: they pause often, so that other threads get the processor.
//
// A low priority is not enough: while a thread has work, its core is not idle, and Linux does not
// migrate waiting threads to it. With two cores, a flush without pauses took a fifth of the machine
// from request threads at any nice value; `SCHED_IDLE` does not help either.

/// Rows between two pauses: some tenths of a millisecond of work.
const STEP_ROWS: usize = 400;

/// Bytes of a value that cost as much as one more row.
const ROW_BYTES: usize = 512;

/// Length of a pause. With pauses a flush takes about six times as long.
const REST: Duration = Duration::from_millis(2);

/// A compaction filter that keeps all rows and pauses between them: it is the only hook into lsm-tree's merges.
struct ThrottlingFilter {
    pace: Arc<WriteThrottle>,
    rows: usize,
}

/// Creates the throttling filter for each merge of a keyspace.
pub(crate) struct ThrottlingFilterFactory(pub(crate) Arc<WriteThrottle>);

impl Factory for ThrottlingFilterFactory {
    fn name(&self) -> &'static str {
        "pace"
    }

    fn make_filter(&self, _: &Context) -> Box<dyn CompactionFilter> {
        Box::new(ThrottlingFilter { pace: Arc::clone(&self.0), rows: 0 })
    }
}

impl CompactionFilter for ThrottlingFilter {
    fn filter_item(&mut self, item: ItemAccessor<'_>, _: &Context) -> CompactionFilterResult {
        self.pace.count(&mut self.rows, item.value()?.len());
        Ok(Verdict::Keep)
    }
}

/// Throttle of background writes, which is turned off when they fall behind.
#[derive(Debug, Default)]
pub(crate) struct WriteThrottle {
    is_hurried: AtomicBool,
}

impl WriteThrottle {
    /// Turns the throttle off or on.
    pub(crate) fn hurry(&self, is_hurried: bool) {
        self.is_hurried.store(is_hurried, Ordering::Relaxed);
    }

    /// Pauses, unless the throttle is off.
    pub(crate) fn rest(&self) {
        if !self.is_hurried.load(Ordering::Relaxed) {
            sleep(REST);
        }
    }

    /// Pauses after every few rows, unless the throttle is off.
    pub(crate) fn rest_between(
        &self,
        rows: impl Iterator<Item = TableWrite>,
    ) -> impl Iterator<Item = TableWrite> {
        let mut count = 0;
        rows.inspect(move |(_, value)| {
            self.count(&mut count, value.as_ref().map_or(0, |it| it.len()));
        })
    }

    /// Counts a row with a value of this length, and pauses after a whole step.
    pub(crate) fn count(&self, rows: &mut usize, bytes: usize) {
        *rows += 1 + bytes / ROW_BYTES;
        if *rows >= STEP_ROWS {
            *rows = 0;
            self.rest();
        }
    }
}

// Encoding of a mark on disk.
//
// | bytes | what |
// |---|---|
// | 1 | version of this form |
// | 4, 4 | group, generation |
// | 8, 8 | applied; of that, durable when the mark was written |
// | rest | detail |
// | 4 | crc32c of all before |
//
// Numbers are big-endian. Its key is the group in `meta`, and the bare generation in `state` and `streams`: a row's key
// is never empty, so none collides with it.

const VERSION: u8 = 1;

/// Bytes before the detail.
const HEAD_BYTES: usize = 25;

/// Bytes after the detail.
const CHECKSUM_BYTES: usize = 4;

/// A mark as it is stored.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct StoredMark {
    pub(crate) group: EngineGroupId,
    pub(crate) mark: AppliedMark,
    /// Up to which index the group was durable, in all keyspaces, when this was written. A folder
    /// that comes back older was damaged.
    pub(crate) durable: u64,
}

impl StoredMark {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let AppliedMark { generation, applied, detail } = &self.mark;
        let mut bytes = Vec::with_capacity(HEAD_BYTES + detail.len() + CHECKSUM_BYTES);
        bytes.push(VERSION);
        bytes.extend_from_slice(&self.group.to_be_bytes());
        bytes.extend_from_slice(&generation.to_be_bytes());
        bytes.extend_from_slice(&applied.to_be_bytes());
        bytes.extend_from_slice(&self.durable.to_be_bytes());
        bytes.extend_from_slice(detail);
        bytes.extend_from_slice(&crc32c::crc32c(&bytes).to_be_bytes());
        bytes
    }

    /// None if the bytes are corrupt.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let (content, checksum) = bytes.split_last_chunk::<CHECKSUM_BYTES>()?;
        if crc32c::crc32c(content) != u32::from_be_bytes(*checksum) {
            return None;
        }
        let (head, detail) = content.split_first_chunk::<HEAD_BYTES>()?;
        let (version, head) = head.split_first()?;
        let (group, head) = head.split_first_chunk()?;
        let (generation, head) = head.split_first_chunk()?;
        let (applied, head) = head.split_first_chunk()?;
        let (durable, _) = head.split_first_chunk()?;
        (*version == VERSION).then(|| Self {
            group: EngineGroupId::from_be_bytes(*group),
            mark: AppliedMark {
                generation: u32::from_be_bytes(*generation),
                applied: u64::from_be_bytes(*applied),
                detail: Bytes::copy_from_slice(detail),
            },
            durable: u64::from_be_bytes(*durable),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stored() -> StoredMark {
        let mark =
            AppliedMark { generation: 7, applied: 1 << 40, detail: Bytes::from_static(b"detail") };
        StoredMark { group: 9, mark, durable: 3 }
    }

    #[test]
    fn a_mark_comes_back() {
        assert_eq!(StoredMark::decode(&stored().encode()), Some(stored()));
        let bare = StoredMark { mark: AppliedMark::default(), ..stored() };
        assert_eq!(StoredMark::decode(&bare.encode()), Some(bare));
    }

    #[test]
    fn the_form_stays() {
        let bytes = stored().encode();
        let numbers = [
            &[1][..],
            &[0, 0, 0, 9],
            &[0, 0, 0, 7],
            &[0, 0, 1, 0, 0, 0, 0, 0],
            &[0, 0, 0, 0, 0, 0, 0, 3],
            b"detail",
        ];
        assert_eq!(bytes[..HEAD_BYTES + 6], numbers.concat());
        assert_eq!(bytes.len(), HEAD_BYTES + 6 + CHECKSUM_BYTES);
    }

    #[test]
    fn arbitrary_input_is_the_one_form_of_a_mark_or_none() {
        let bytes = stored().encode();
        let seeds = [&bytes[..], &bytes[..bytes.len() - CHECKSUM_BYTES]];
        fuzz::target("engine-mark").seeds(seeds).run(|bytes| {
            let checksum = crc32c::crc32c(bytes).to_be_bytes();
            for bytes in [bytes, &[bytes, &checksum].concat()] {
                if let Some(stored) = StoredMark::decode(bytes) {
                    assert_eq!(stored.encode(), bytes);
                }
            }
        });
    }

    #[test]
    fn a_damaged_mark_is_none() {
        let bytes = stored().encode();
        for at in 0..bytes.len() {
            let mut damaged = bytes.clone();
            damaged[at] ^= 0x10;
            assert_eq!(StoredMark::decode(&damaged), None, "byte {at}");
            assert_eq!(StoredMark::decode(&bytes[..at]), None, "cut at {at}");
        }
    }
}

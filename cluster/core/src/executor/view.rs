//! Read view of a handler: an overlay of uncommitted rows on top of the committed ones.

use std::collections::BTreeMap;
use std::ops::Bound;

use bytes::Bytes;
use entity::EntityAddress;
use entity::transaction::{Range, RowReadResult, RowRequest, RowSource, overlay};

use crate::ledger::{FetchResult, Ledger};
use crate::storage::{entity_key, entity_prefix, join_range};

/// Rows fetched for a handler that runs again, by request. The keys are the shard's.
pub(super) type FetchedRows = BTreeMap<RowRequest, FetchResult>;

/// Reads the rows of a shard.
pub(super) struct ShardReader<'a> {
    pub(super) overlay: &'a UncommittedOverlay,
    pub(super) fetched: &'a FetchedRows,
    pub(super) committed: CommittedSource<'a>,
}

/// The source of committed rows.
pub(super) enum CommittedSource<'a> {
    Ledger(&'a dyn Ledger),
    /// The row source of a detached run.
    Rows(&'a dyn RowSource),
}

impl ShardReader<'_> {
    pub(super) fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        match self.overlay.get(key) {
            Some(UncommittedValue::Written(row)) => return RowReadResult::Ready(Some(row.clone())),
            Some(UncommittedValue::Removed) => return RowReadResult::Ready(None),
            None => {}
        }
        if !self.fetched.is_empty()
            && let Some(FetchResult::Row(row)) = self.fetched.get(&RowRequest::Row(key.to_vec()))
        {
            return RowReadResult::Ready(row.clone());
        }
        match self.committed {
            CommittedSource::Ledger(it) => it.get(key),
            CommittedSource::Rows(it) => it.get(key),
        }
    }

    pub(super) fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        let want = (!self.fetched.is_empty()).then(|| RowRequest::Rows(range.clone()));
        let base = match want.and_then(|it| self.fetched.get(&it)) {
            Some(FetchResult::Rows(rows)) => RowReadResult::Ready(rows.clone()),
            Some(FetchResult::Row(_)) | None => match self.committed {
                CommittedSource::Ledger(it) => it.scan(&self.widened(range)),
                CommittedSource::Rows(it) => it.scan(&self.widened(range)),
            },
        };
        match base {
            RowReadResult::Ready(rows) => RowReadResult::Ready(overlay(
                rows,
                self.overlay.range(range),
                range.order,
                range.limit,
            )),
            RowReadResult::Miss => RowReadResult::Miss,
        }
    }

    /// The range to read from the ledger. Its limit is raised, because each uncommitted removal may hide a row.
    pub(super) fn widened(&self, range: &Range) -> Range {
        let uncommitted =
            if self.overlay.is_empty() { 0 } else { self.overlay.range(range).count() };
        Range { limit: range.limit + uncommitted, ..range.clone() }
    }
}

impl RowSource for ShardReader<'_> {
    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        ShardReader::get(self, key)
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        ShardReader::scan(self, range)
    }

    fn prefetch(&self, keys: &mut dyn Iterator<Item = Vec<u8>>) {
        match self.committed {
            CommittedSource::Ledger(it) => it.prefetch(&mut keys.map(Bytes::from)),
            CommittedSource::Rows(it) => it.prefetch(keys),
        }
    }
}

/// The rows of a durable entity.
pub(super) struct DurableRows<'a> {
    /// The rows of the entity's shard.
    pub(super) rows: &'a dyn RowSource,
    pub(super) entity: &'a EntityAddress,
}

impl RowSource for DurableRows<'_> {
    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        self.rows.get(&entity_key(self.entity, key))
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        let prefix = entity_prefix(self.entity);
        match self.rows.scan(&join_range(&prefix, range)) {
            RowReadResult::Ready(rows) => RowReadResult::Ready(without_prefix(rows, prefix.len())),
            RowReadResult::Miss => RowReadResult::Miss,
        }
    }

    fn prefetch(&self, keys: &mut dyn Iterator<Item = Vec<u8>>) {
        self.rows.prefetch(&mut keys.map(|key| entity_key(self.entity, &key)));
    }
}

fn without_prefix(rows: Vec<(Bytes, Bytes)>, length: usize) -> Vec<(Bytes, Bytes)> {
    rows.into_iter().map(|(key, row)| (key.slice(length..), row)).collect()
}

/// Uncommitted rows by key. A row is dropped once its record has committed and no older read is still pending.
#[derive(Debug, Default)]
pub(super) struct UncommittedOverlay {
    rows: BTreeMap<Bytes, OverlayRow>,
    /// The last record whose rows were dropped.
    retired: u64,
}

/// The uncommitted value of a row.
pub(super) enum UncommittedValue<'a> {
    /// The row was written with this value.
    Written(&'a Bytes),
    Removed,
}

#[derive(Clone, Debug)]
struct OverlayRow {
    sequence: u64,
    value: Option<Bytes>,
}

impl UncommittedOverlay {
    /// Adds a write of the record `sequence`.
    pub(super) fn write(&mut self, sequence: u64, key: Bytes, value: Option<Bytes>) {
        self.rows.insert(key, OverlayRow { sequence, value });
    }

    /// The newest version of a row, if it is not committed.
    pub(super) fn get(&self, key: &[u8]) -> Option<UncommittedValue<'_>> {
        self.rows.get(key).map(|row| match &row.value {
            Some(value) => UncommittedValue::Written(value),
            None => UncommittedValue::Removed,
        })
    }

    /// The newest versions of uncommitted rows in a range.
    pub(super) fn range(&self, range: &Range) -> impl Iterator<Item = (&[u8], Option<&Bytes>)> {
        let bounds = (Bound::Included(&range.from[..]), Bound::Excluded(&range.to[..]));
        self.rows.range::<[u8], _>(bounds).map(|(key, row)| (&key[..], row.value.as_ref()))
    }

    /// A copy of the rows whose keys have a prefix, for reading.
    pub(super) fn copy_of(&self, prefix: &[u8]) -> Self {
        let rows = self.rows.range(Bytes::copy_from_slice(prefix)..);
        let rows = rows.take_while(|it| it.0.starts_with(prefix));
        Self { rows: rows.map(|it| (it.0.clone(), it.1.clone())).collect(), ..Self::default() }
    }

    /// Whether a record after `sequence` has written a row whose key has a prefix.
    pub(super) fn has_later(&self, prefix: &[u8], sequence: u64) -> bool {
        let rows = self.rows.range::<[u8], _>((Bound::Included(prefix), Bound::Unbounded));
        rows.take_while(|it| it.0.starts_with(prefix)).any(|it| it.1.sequence > sequence)
    }

    /// Forgets the rows whose keys have a prefix. All of them have committed.
    pub(super) fn forget(&mut self, prefix: &[u8]) {
        self.rows.retain(|key, _| !key.starts_with(prefix));
    }

    /// Forgets the rows of all records up to `sequence`.
    pub(super) fn retire(&mut self, sequence: u64) {
        // It holds the rows of few records, so one pass costs less than a search for each key.
        if sequence > self.retired {
            self.rows.retain(|_, row| row.sequence > sequence);
            self.retired = sequence;
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }
}

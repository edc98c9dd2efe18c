//! Read view of a handler: uncommitted rows on top of committed ones.

use std::collections::BTreeMap;

use bytes::Bytes;
use entity::Address;
use entity::transaction::{Range, Read, RowRequest, RowSource, overlay};

use super::overlay::{Overlay, UncommittedValue};
use crate::ledger::{FetchResult, Ledger};
use crate::storage::{entity_prefix, join, join_range};

/// Rows fetched for a handler that runs again, by request. The keys are the shard's.
pub(super) type FetchedRows = BTreeMap<RowRequest, FetchResult>;

/// Reads the rows of a shard.
pub(super) struct ShardReader<'a> {
    pub(super) overlay: &'a Overlay,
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
    /// Reads one row.
    pub(super) fn get(&self, key: &[u8]) -> Read<Option<Bytes>> {
        match self.overlay.get(key) {
            Some(UncommittedValue::Written(row)) => return Read::Ready(Some(row.clone())),
            Some(UncommittedValue::Removed) => return Read::Ready(None),
            None => {}
        }
        if !self.fetched.is_empty()
            && let Some(FetchResult::Row(row)) = self.fetched.get(&RowRequest::Row(key.to_vec()))
        {
            return Read::Ready(row.clone());
        }
        match self.committed {
            CommittedSource::Ledger(it) => it.get(key),
            CommittedSource::Rows(it) => it.get(key),
        }
    }

    /// Reads a range.
    pub(super) fn scan(&self, range: &Range) -> Read<Vec<(Bytes, Bytes)>> {
        let base = match self.fetched.get(&RowRequest::Rows(range.clone())) {
            Some(FetchResult::Rows(rows)) => Read::Ready(rows.clone()),
            Some(FetchResult::Row(_)) | None => match self.committed {
                CommittedSource::Ledger(it) => it.scan(&self.widened(range)),
                CommittedSource::Rows(it) => it.scan(&self.widened(range)),
            },
        };
        match base {
            Read::Ready(rows) => {
                Read::Ready(overlay(rows, self.overlay.range(range), range.order, range.limit))
            }
            Read::Miss => Read::Miss,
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
    fn get(&self, key: &[u8]) -> Read<Option<Bytes>> {
        ShardReader::get(self, key)
    }

    fn scan(&self, range: &Range) -> Read<Vec<(Bytes, Bytes)>> {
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
    /// Those of its shard.
    pub(super) rows: &'a dyn RowSource,
    pub(super) entity: &'a Address,
}

impl RowSource for DurableRows<'_> {
    fn get(&self, key: &[u8]) -> Read<Option<Bytes>> {
        self.rows.get(&join(&entity_prefix(self.entity), key))
    }

    fn scan(&self, range: &Range) -> Read<Vec<(Bytes, Bytes)>> {
        let prefix = entity_prefix(self.entity);
        match self.rows.scan(&join_range(&prefix, range)) {
            Read::Ready(rows) => Read::Ready(without_prefix(rows, prefix.len())),
            Read::Miss => Read::Miss,
        }
    }

    fn prefetch(&self, keys: &mut dyn Iterator<Item = Vec<u8>>) {
        self.rows.prefetch(&mut keys.map(|key| [entity_prefix(self.entity), key].concat()));
    }
}

fn without_prefix(rows: Vec<(Bytes, Bytes)>, length: usize) -> Vec<(Bytes, Bytes)> {
    rows.into_iter().map(|(key, row)| (key.slice(length..), row)).collect()
}

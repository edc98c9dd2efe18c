//! Read view of a handler: uncommitted rows on top of committed ones.

use std::collections::BTreeMap;

use bytes::Bytes;
use entity::Address;
use entity::transaction::{Range, Read, State, Want, overlay};

use super::overlay::{Newest, Overlay};
use crate::ledger::{Fetched, Ledger};
use crate::storage::{entity_prefix, join, join_range};

/// Rows fetched for a handler that runs again, by request. The keys are the shard's.
pub(super) type FetchedRows = BTreeMap<Want, Fetched>;

/// Reads the rows of a shard.
pub(super) struct Reader<'a> {
    pub(super) overlay: &'a Overlay,
    pub(super) fetched: &'a FetchedRows,
    pub(super) committed: Committed<'a>,
}

/// The source of committed rows.
pub(super) enum Committed<'a> {
    Ledger(&'a dyn Ledger),
    /// The row source of a detached run.
    Rows(&'a dyn State),
}

impl Reader<'_> {
    /// Reads one row.
    pub(super) fn get(&self, key: &[u8]) -> Read<Option<Bytes>> {
        match self.overlay.get(key) {
            Some(Newest::Written(row)) => return Read::Ready(Some(row.clone())),
            Some(Newest::Removed) => return Read::Ready(None),
            None => {}
        }
        if !self.fetched.is_empty()
            && let Some(Fetched::Row(row)) = self.fetched.get(&Want::Row(key.to_vec()))
        {
            return Read::Ready(row.clone());
        }
        match self.committed {
            Committed::Ledger(it) => it.get(key),
            Committed::Rows(it) => it.get(key),
        }
    }

    /// Reads a range.
    pub(super) fn scan(&self, range: &Range) -> Read<Vec<(Bytes, Bytes)>> {
        let base = match self.fetched.get(&Want::Rows(range.clone())) {
            Some(Fetched::Rows(rows)) => Read::Ready(rows.clone()),
            Some(Fetched::Row(_)) | None => match self.committed {
                Committed::Ledger(it) => it.scan(&self.widened(range)),
                Committed::Rows(it) => it.scan(&self.widened(range)),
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

impl State for Reader<'_> {
    fn get(&self, key: &[u8]) -> Read<Option<Bytes>> {
        Reader::get(self, key)
    }

    fn scan(&self, range: &Range) -> Read<Vec<(Bytes, Bytes)>> {
        Reader::scan(self, range)
    }

    fn prefetch(&self, keys: &mut dyn Iterator<Item = Vec<u8>>) {
        match self.committed {
            Committed::Ledger(it) => it.prefetch(&mut keys.map(Bytes::from)),
            Committed::Rows(it) => it.prefetch(keys),
        }
    }
}

/// The rows of a durable entity.
pub(super) struct DurableRows<'a> {
    /// Those of its shard.
    pub(super) rows: &'a dyn State,
    pub(super) entity: &'a Address,
}

impl State for DurableRows<'_> {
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

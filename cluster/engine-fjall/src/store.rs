//! The three keyspaces.
//!
//! Of fjall only the tables are used: their files, how they are read and how they are merged. Rows come to them in the
//! order of their keys and durable at once, all of a keyspace or none. fjall's own way leads through a journal, which
//! is of no use here (see [`crate::inspect`]), and through memtables, in which every row is searched for its place.

use std::ops::Bound::{self, Excluded, Included, Unbounded};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use engine::keyspace::Keyspace as KeyspaceId;
use engine::{EngineError, GroupId, Row};
use entity::transaction::Order;
use fjall::{
    AbstractTree, Database, Keyspace, PersistMode, Readable, Snapshot, UserKey, UserValue,
};

use crate::buffer::KeyBounds;
use crate::fault::{failed, guarded};
use crate::mark::StoredMark;
use crate::merge::{RowOrTombstone, merged, present};
use crate::pace::WriteThrottle;

/// Poll interval while waiting for background work.
pub(crate) const PAUSE: Duration = Duration::from_millis(1);

/// Names of the keyspaces.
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
pub(crate) struct Generation<'a> {
    pub(crate) view: &'a Snapshot,
    pub(crate) number: u32,
}

/// What is read of a generation, and in which order.
#[derive(Clone, Copy)]
pub(crate) struct GenerationRange<'a> {
    pub(crate) keyspaces: &'static [KeyspaceId],
    pub(crate) within: KeyBounds<'a>,
    pub(crate) order: Order,
}

/// Rows as tables yield them.
pub(crate) type TableRowIter = Box<dyn Iterator<Item = fjall::Result<RowOrTombstone>>>;

/// A row to write to a table, or its removal.
pub(crate) type TableWrite = (UserKey, Option<UserValue>);

/// A group's mark in a keyspace of rows, where it sorts before the rows of its generation.
pub(crate) fn mark_of_rows(stored: &StoredMark) -> TableWrite {
    (stored.mark.generation.to_be_bytes().into(), Some(stored.encode().into()))
}

/// A group's mark in the keyspace of groups, or its removal.
pub(crate) fn mark_of_group(group: GroupId, stored: Option<&StoredMark>) -> TableWrite {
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

    /// Runs of tables in the first level, where there are most: every read looks into each.
    pub(crate) fn runs(&self) -> usize {
        self.all().map(|keyspace| keyspace.tree.l0_run_count()).into_iter().max().unwrap_or(0)
    }

    /// Fails if a worker of fjall has given up.
    pub(crate) fn check(&self) -> Result<(), EngineError> {
        self.db.persist(PersistMode::Buffer).map_err(|error| failed(&error))
    }

    /// The rows of a part of a generation, where `newer` does not say otherwise.
    pub(crate) fn rows(
        &self,
        of: Generation<'_>,
        part: GenerationRange<'_>,
        newer: impl Iterator<Item = RowOrTombstone>,
    ) -> impl Iterator<Item = fjall::Result<Row>> {
        merged(part.order, newer.map(Ok), self.stored(of, part)).filter_map(present)
    }

    /// The rows of a part of a generation that are in tables.
    pub(crate) fn stored(&self, of: Generation<'_>, part: GenerationRange<'_>) -> TableRowIter {
        let GenerationRange { keyspaces, within, order } = part;
        let stored = |keyspace: &KeyspaceId| -> TableRowIter {
            let rows = of.view.range(self.keyspace(*keyspace), between(of.number, within));
            match order {
                Order::Up => Box::new(rows.map(row)),
                Order::Down => Box::new(rows.rev().map(row)),
            }
        };
        let stored = keyspaces.iter().map(stored);
        stored
            .reduce(|one, other| Box::new(merged(order, one, other)))
            .expect("there is a keyspace")
    }

    /// Reads everything, for the checksums.
    pub(crate) fn read_all(&self) -> fjall::Result<()> {
        self.all().into_iter().flat_map(Keyspace::iter).try_for_each(|row| row.key().map(drop))
    }

    /// The marks of all groups, by the key they stand under.
    pub(crate) fn groups(&self) -> impl Iterator<Item = fjall::Result<(GroupId, Bytes)>> {
        self.meta.iter().map(|guard| {
            let (key, mark) = guard.into_inner()?;
            let group = key.first_chunk().map_or(GroupId::MAX, |key| GroupId::from_be_bytes(*key));
            Ok((group, Bytes::copy_from_slice(&mark)))
        })
    }
}

/// Makes rows durable, which come in the order of their keys, all of them or none. Views that are there already do
/// not show them.
pub(crate) fn write(
    keyspace: &Keyspace,
    rows: impl Iterator<Item = TableWrite>,
) -> Result<(), EngineError> {
    guarded(|| try_write(keyspace, rows.map(Ok))).map_err(|error| failed(&error))
}

/// As [`write`], for rows that are read meanwhile. If that fails, none is written.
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

/// A row as it was put.
fn row(guard: fjall::Guard) -> fjall::Result<RowOrTombstone> {
    let (key, value) = guard.into_inner()?;
    let key = Bytes::copy_from_slice(key.get(4..).unwrap_or_default());
    Ok((key, Some(Bytes::copy_from_slice(&value))))
}

/// The keys that rows within a part of a generation have.
fn between(generation: u32, (from, to): KeyBounds<'_>) -> (Bound<Vec<u8>>, Bound<Vec<u8>>) {
    let key = |key: &[u8]| key_of(generation, key);
    // The mark stands where an empty key would.
    let from = match from.map(key) {
        Included(from) if from.len() > size_of::<u32>() => Included(from),
        Included(from) | Excluded(from) => Excluded(from),
        Unbounded => Excluded(key(&[])),
    };
    let end =
        || generation.checked_add(1).map_or(Unbounded, |next| Excluded(next.to_be_bytes().into()));
    (from, if to == Unbounded { end() } else { to.map(key) })
}

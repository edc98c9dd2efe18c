//! Import of a partition from a backup: its rows, then its head, then the end of its prepared transactions.

use entity::Data;
use entity::builtin::prelude::*;

use crate::stores::blob::Binary;
use crate::stores::http::coordinator::Finish;
use crate::stores::partition::rows::{
    Chunks, Consumers, Creations, Cx, Deadlines, ElementKeyTag, Elements, Garbage, Groups,
    HASH_BYTES, Hashes, Holders, ID_BYTES, Keys, Locks, Pending, Prepared, RawRowKey,
    StorePartition, SweepGarbage,
};
use crate::stores::partition::tx::Tx;
use crate::stores::types::ImportStoreError;

/// Most rows that one command clears. It reads them, and a row may have 64 kB.
const CLEARED_MAX: usize = 128;

/// Takes a step in the import of a partition. Each step can be repeated.
#[data]
pub enum ImportPartition {
    /// Adds rows, at most as many as fit into a command: the tag of the table, the key, and the stored row.
    Rows(Vec<(u8, Binary, Binary)>),
    /// Takes the stored head. Rows that come later are repeats, and have no effect.
    Head(Binary),
    /// Ends a transaction that was prepared.
    Finish(Finish),
    /// Removes all rows, page by page, and has later steps refused.
    Clear {
        /// Tag of the table where the page begins.
        table: u8,
        /// The key at which the page begins in that table.
        from: Binary,
    },
}

/// Calls a function that is generic over the table with a tag. None if there is no such table.
macro_rules! with_table {
    ($tag:expr, $function:ident $arguments:tt) => {
        with_table!($tag, $function $arguments, Keys Hashes Deadlines Elements Groups Consumers Pending Chunks
            Holders Garbage Creations Locks Prepared)
    };
    ($tag:expr, $function:ident $arguments:tt, $($table:ident)+) => {
        match $tag {
            $($table::TAG => Some($function::<$table> $arguments),)+
            _ => None,
        }
    };
}

#[handlers(import)]
impl StorePartition {
    #[command(20)]
    fn import_partition(
        &mut self,
        step: ImportPartition,
        cx: &mut Context,
    ) -> Result<(), ImportStoreError> {
        match step {
            ImportPartition::Clear { table, from } => {
                *self = Self { is_dropped: true, ..Self::default() };
                if let Some(next) = with_table!(table, clear(&RawRowKey(from.0), cx)) {
                    cx.send(&cx.key(), &next);
                }
            }
            _ if self.is_dropped => return Err(ImportStoreError::Ended),
            ImportPartition::Rows(_) | ImportPartition::Head(_) if self.counter > 0 => {}
            ImportPartition::Rows(rows) => {
                let mut tx = Tx::command(self, cx, 0);
                for (table, key, row) in rows {
                    tx.import(table, RawRowKey(key.0), &row.0).ok_or(ImportStoreError::Row)?;
                }
            }
            ImportPartition::Head(head) => {
                *self = Self::decode(&head.0).or(Err(ImportStoreError::Row))?;
                self.wake_ups.clear();
                let mut tx = Tx::command(self, cx, 0);
                tx.next_id();
                tx.drop_channels();
                tx.finish(0);
            }
            ImportPartition::Finish(finish) => drop(self.end_prepared(&finish, cx)),
        }
        Ok(())
    }
}

impl Tx<'_> {
    /// Writes a row of another store. The hash in its key depends on the id of the store.
    fn import(&mut self, table: u8, mut key: RawRowKey, row: &[u8]) -> Option<()> {
        let is_member = |table: u8, key: &[u8]| {
            table == Elements::TAG && key.get(ID_BYTES) == Some(&(ElementKeyTag::Member as u8))
        };
        if table == Hashes::TAG || is_member(table, &key.0) {
            let start = ID_BYTES + usize::from(table == Elements::TAG);
            let (hash, name) = key.0.get_mut(start..)?.split_first_chunk_mut::<HASH_BYTES>()?;
            *hash = self.hash_bytes(name);
        }
        // The members are in another order now, so a sweep that was among them begins again.
        if table == Garbage::TAG
            && let SweepGarbage::Rows { table, mut from, to } = SweepGarbage::decode(row).ok()?
            && is_member(table, &from.0)
        {
            from.0.truncate(ID_BYTES);
            self.cx().put::<Garbage>(&key, &SweepGarbage::Rows { table, from, to });
            return Some(());
        }
        with_table!(table, put(&key, row, self.cx()))?
    }
}

fn put<T: Table<Key = RawRowKey>>(key: &RawRowKey, row: &[u8], cx: &mut Cx<'_>) -> Option<()> {
    cx.put::<T>(key, &T::Row::decode(row).ok()?);
    Some(())
}

/// Removes a page of rows, and returns the command for the next one.
fn clear<T: Table<Key = RawRowKey>>(from: &RawRowKey, cx: &mut Cx<'_>) -> ImportPartition {
    let rows = cx.scan::<T>(from, CLEARED_MAX);
    for (key, _) in &rows {
        cx.remove::<T>(key);
    }
    match rows.get(CLEARED_MAX - 1) {
        Some((last, _)) => ImportPartition::Clear { table: T::TAG, from: Binary(last.0.clone()) },
        None => ImportPartition::Clear { table: T::TAG + 1, from: Binary::default() },
    }
}

//! Indexes of a table within one actor. An entry is a row without a value, whose key is that of the index followed by that
//! of the indexed row.

use std::marker::PhantomData;

use bytes::Bytes;

use super::{IndexDescriptor, IndexSource, checked_bytes, is_active};
use crate::context::part_key;
use crate::key_range::{KeyRange, RowRange};
use crate::limits::{ROW_KEY_BYTES_MAX, SCAN_ROWS_MAX};
use crate::registry::{Rows, TableEntry, TableLike};
use crate::system::SystemRow;
use crate::transaction::{EntityRowType, Transaction};
use crate::{Context, Data, Entity, Key, Page, Table, data};

/// Rows that one refresh indexes. With the longest keys, their entries stay below the limit of a command's effects.
const FILL_ROWS_MAX: usize = 200;

/// An index of the rows of a table. Declare it with [`table_indexes!`](crate::table_indexes).
pub trait TableIndex: 'static {
    /// Unique among the indexes of its actor.
    const NAME: &'static str;
    /// Its id in storage. Unique among the tables, streams and indexes of its actor; never changes.
    const TAG: u8;
    /// The release of the application that has added it, or has last changed [`TableIndex::key`].
    const SINCE: u16 = 1;
    /// The table whose rows it lists.
    type Table: Table;
    /// Orders the rows. At most [`ROW_KEY_BYTES_MAX`] bytes, together with the key of the row.
    type Key: Key;

    /// The key of a row, if the index lists it. It must be a pure function. Credentials in the row are sealed.
    fn key(row: &<Self::Table as Table>::Row) -> Option<Self::Key>;
}

/// A row of an indexed table, with its key.
pub type IndexedRow<I> =
    (<<I as TableIndex>::Table as Table>::Key, <<I as TableIndex>::Table as Table>::Row);

/// A position in the index of a table: the key of the index, and that of the row.
pub type TableIndexCursor<I> = (<I as TableIndex>::Key, <<I as TableIndex>::Table as Table>::Key);

/// Declares indexes of tables, each with its tag, type, name, table, key and function. List them in `indexes(..)` of the
/// `#[actor]`, and read them with [`Context::rows_by`].
///
/// ```
/// # use entity::{Id, table_indexes, tables};
/// tables! { 1: pub Emails "emails": Id => String; }
/// table_indexes! { 2: pub ByEmail "by_email": Emails => String = |email| Some(email.to_lowercase()); }
/// ```
#[macro_export]
macro_rules! table_indexes {
    ($(
        $(#[$meta:meta])*
        $tag:literal: $vis:vis $index:ident $name:literal $(, release = $since:literal)?: $table:ty => $key:ty = $of:expr;
    )+) => { $(
        $(#[$meta])*
        $vis enum $index {}

        impl $crate::index::TableIndex for $index {
            const NAME: &'static str = $name;
            const TAG: u8 = $tag;
            $(const SINCE: u16 = $since;)?
            type Table = $table;
            type Key = $key;

            fn key(row: &<$table as $crate::Table>::Row) -> Option<Self::Key> {
                let key: fn(&<$table as $crate::Table>::Row) -> Option<Self::Key> = $of;
                key(row)
            }
        }

        impl<E: $crate::Entity> $crate::index::IndexOf<E> for $index {
            const DESCRIPTOR: $crate::index::IndexDescriptor<E> =
                $crate::index::IndexDescriptor::of_table::<Self>();
        }
    )+ };
    ($($other:tt)*) => {
        compile_error!("write table_indexes! { 2: pub BySku \"by_sku\": Lines => String = |line| Some(key); }");
    };
}

impl<E: Entity> Context<'_, E> {
    /// Iterates over the rows whose keys in an index are in a range, this transaction's writes included. While the index
    /// is not filled, it reads the whole table instead.
    pub fn rows_by<I: TableIndex>(
        &self,
        range: KeyRange<I::Key>,
    ) -> impl Iterator<Item = IndexedRow<I>> {
        self.indexed::<I>(range.into_table(I::TAG)).map(|(_, row)| row)
    }

    /// As [`Context::rows_by`], for at most `limit` rows behind a cursor. The limit is as that of [`Context::page`].
    pub fn page_by<I: TableIndex>(
        &self,
        range: KeyRange<I::Key>,
        after: Option<&TableIndexCursor<I>>,
        limit: usize,
    ) -> Page<IndexedRow<I>, TableIndexCursor<I>> {
        let (mut range, limit) = (range.into_table(I::TAG), limit.clamp(1, SCAN_ROWS_MAX - 1));
        if let Some(after) = after {
            range.skip_to(&part_key(EntityRowType::Row, I::TAG, after));
        }
        let page = Page::of_rows(self.indexed::<I>(range).take(limit + 1).collect(), limit);
        page.map(|(_, row)| row).map_next(|it| Key::from_bytes(&it[2..]).expect("it was checked"))
    }

    /// The rows of a range, each with the key of its entry.
    fn indexed<I: TableIndex>(
        &self,
        range: RowRange,
    ) -> impl Iterator<Item = (Bytes, IndexedRow<I>)> {
        const { IndexDescriptor::<E>::assert_listed(I::NAME) };
        let rows = self.transaction.indexed_rows(TableIndexDescriptor::of::<I>(), range);
        rows.map(|it| (it.entry, self.decode_row::<I::Table>(&it.key, &it.row)))
    }
}

impl<E: Entity> IndexDescriptor<E> {
    /// Describes an index of a table.
    pub const fn of_table<I: TableIndex>() -> Self {
        let source = IndexSource::Table(TableIndexDescriptor::of::<I>());
        Self { name: I::NAME, since: I::SINCE, source }
    }
}

#[derive(Clone, Copy)]
pub(super) struct TableIndexDescriptor {
    tag: u8,
    since: u16,
    pub(super) table: u8,
    /// The encoded key of an encoded row.
    key: fn(&[u8]) -> Option<Vec<u8>>,
    /// Advances past an encoded key.
    skip_key: fn(&mut &[u8]),
    /// Describes the entries as a table, so that their tag and key are checked as those of tables are.
    pub(super) entries: fn() -> TableEntry,
}

struct Entries<I>(PhantomData<I>);

impl<I: TableIndex> Table for Entries<I> {
    const NAME: &'static str = I::NAME;
    const TAG: u8 = I::TAG;
    type Key = TableIndexCursor<I>;
    type Row = ();
}

impl TableIndexDescriptor {
    const fn of<I: TableIndex>() -> Self {
        Self {
            tag: I::TAG,
            since: I::SINCE,
            table: <I::Table as Table>::TAG,
            key: |row| {
                let row = Data::decode(row).expect("rows are checked when they are written");
                I::key(&row).map(|it| checked_bytes(&it))
            },
            skip_key: |from| {
                <I::Key as Key>::decode(from).expect("keys are checked when they are written");
            },
            entries: Rows::<Entries<I>>::entry,
        }
    }

    /// The stored key of a row's entry.
    fn entry(&self, key: &[u8], row: &[u8]) -> Option<Vec<u8>> {
        Some([&[EntityRowType::Row as u8, self.tag][..], &(self.key)(row)?, &key[2..]].concat())
    }

    fn progress_key(&self) -> Vec<u8> {
        SystemRow::Filled.key(&[self.tag])
    }
}

/// How far the index of a table is filled.
#[data(release = 5)]
struct FillProgress {
    since: u16,
    /// The stored key of the last row that was indexed; none once all were.
    last: Option<Vec<u8>>,
}

/// A row with its stored key, and that of its entry.
struct EncodedIndexedRow {
    entry: Bytes,
    key: Bytes,
    row: Bytes,
}

impl Transaction<'_> {
    pub(super) fn update_table_index(
        &mut self,
        index: &TableIndexDescriptor,
        key: &[u8],
        row: Option<&[u8]>,
    ) {
        let has_progress = self.get(&index.progress_key()).is_some();
        if !is_active(index.since, self.release()) {
            // A node of the previous release may have the index with another function, and must not trust it any more.
            if has_progress {
                self.put(index.progress_key(), None);
            }
            return;
        }
        if !has_progress
            && row.is_some()
            && self.rows(RowRange::of_table(index.table)).next().is_none()
        {
            self.note_progress(index, None);
        }

        let old = self.get(key).and_then(|it| index.entry(key, &it));
        let new = row.and_then(|it| index.entry(key, it));
        if old == new {
            return;
        }
        // A row that is older than the index may have a key that was too long for an entry.
        if let Some(old) = old.filter(|it| it.len() - 2 <= ROW_KEY_BYTES_MAX) {
            self.put(old, None);
        }
        if let Some(new) = new {
            self.put_entry(new);
        }
    }

    /// Indexes the next rows, and returns whether it has written anything.
    pub(super) fn fill_table_index(&mut self, index: &TableIndexDescriptor) -> bool {
        if !is_active(index.since, self.release()) {
            return false;
        }
        let (progress, mut range) = (self.progress(index), RowRange::of_table(index.table));
        if let Some(progress) = &progress {
            let Some(last) = &progress.last else { return false };
            range.skip_to(last);
        }
        let rows = self.scan(range.from, range.to, range.order, FILL_ROWS_MAX);
        // The actor may not exist.
        if rows.is_empty() && progress.is_none() {
            return false;
        }

        for entry in rows.iter().filter_map(|(key, row)| index.entry(key, row)) {
            self.put_entry(entry);
        }
        self.note_progress(index, rows.get(FILL_ROWS_MAX - 1).map(|it| it.0.to_vec()));
        true
    }

    fn indexed_rows(
        &self,
        index: TableIndexDescriptor,
        range: RowRange,
    ) -> Box<dyn Iterator<Item = EncodedIndexedRow> + '_> {
        if self.progress(&index).is_some_and(|it| it.last.is_none()) {
            return Box::new(self.rows(range).filter_map(move |(entry, _)| {
                let mut rest = &entry[2..];
                (index.skip_key)(&mut rest);
                let key =
                    Bytes::from([&[EntityRowType::Row as u8, index.table][..], rest].concat());
                let row = self.get(&key)?;
                // An earlier function may have left the entry behind.
                let is_current = index.entry(&key, &row)? == entry;
                is_current.then_some(EncodedIndexedRow { entry, key, row })
            }));
        }
        let rows = self.rows(RowRange::of_table(index.table)).filter_map(|(key, row)| {
            let entry =
                index.entry(&key, &row).filter(|it| (&range.from..&range.to).contains(&it))?;
            Some(EncodedIndexedRow { entry: entry.into(), key, row })
        });
        let mut rows: Vec<_> = rows.collect();
        range.sort(&mut rows, |it| &it.entry[..]);
        Box::new(rows.into_iter())
    }

    fn put_entry(&mut self, key: Vec<u8>) {
        self.put(key, Some(().encoded(self.release())));
    }

    fn progress(&self, index: &TableIndexDescriptor) -> Option<FillProgress> {
        let row = self.get(&index.progress_key())?;
        let progress = FillProgress::decode(&row).expect("written by `note_progress`");
        (progress.since == index.since).then_some(progress)
    }

    fn note_progress(&mut self, index: &TableIndexDescriptor, last: Option<Vec<u8>>) {
        let row = FillProgress { since: index.since, last }.encoded(self.release());
        self.put(index.progress_key(), Some(row));
    }
}

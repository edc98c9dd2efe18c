//! Secondary indexes: of the actors of a kind ([`indexes!`](crate::indexes)), and of the rows of a table within one actor
//! ([`table_indexes!`](crate::table_indexes)).
//!
//! An actor sends each change of its entry to one of the parts of the index, and a read merges all parts. The index of a
//! table is another table of the same actor. A [`Backfill`] adds what was stored before an index was declared.

mod backfill;
mod list;
mod part;
mod table;

use std::panic::resume_unwind;

pub use backfill::Backfill;
pub(crate) use backfill::{describe, indexed_kind, layouts};
pub use list::{IndexEntry, IndexPage};
pub use part::IndexError;
pub(crate) use part::IndexPart;
use part::{EncodedEntry, UpdateEntry};
use table::TableIndexDescriptor;
pub use table::{IndexedRow, TableIndex, TableIndexCursor};

use crate::application::{VersionFingerprints, versions};
use crate::context::prefix_end;
use crate::key_range::RowRange;
use crate::limits::{INDEX_KEY_BYTES_MAX, SUMMARY_BYTES_MAX};
use crate::registry::UndecodableRequest;
use crate::storable::hash;
use crate::system::{SystemCommand, SystemRow};
use crate::transaction::{ScanOrder, Transaction, TransactionLimit, stop_above};
use crate::{Command, Data, Durability, Entity, Key, Kind, Release};

/// An index of the actors of a kind. Declare it with [`indexes!`](crate::indexes).
pub trait Index: 'static {
    /// Unique among the indexes of its kind; never changes.
    const NAME: &'static str;
    /// The release of the application that has added it, or has last changed [`Index::entry`].
    const SINCE: u16 = 1;
    /// The actors that it lists.
    type Kind: Entity;
    /// Orders the entries. At most [`INDEX_KEY_BYTES_MAX`] bytes.
    type Key: Key;
    /// What a list shows of an actor. At most [`SUMMARY_BYTES_MAX`] bytes.
    type Summary: Data;

    /// The entry of an actor, if it has one. It must be a pure function.
    fn entry(head: &Self::Kind) -> Option<(Self::Key, Self::Summary)>;
}

/// Declares indexes of actors, each with its type, name, actor, key, summary and function. List them in `indexes(..)` of
/// the `#[actor]`, and read them with [`RequestContext::list`](crate::RequestContext::list).
///
/// ```
/// # extern crate entity as roost;
/// # use roost::prelude::*;
/// # #[data] #[derive(Default)] pub struct Order { customer: Option<Id>, day: u32, cents: u64 }
/// indexes! {
///     pub ByCustomer "by_customer": Order => Id, u64 = |order| Some((order.customer?, order.cents));
///     /// Added in release 2 of the application.
///     pub ByDay "by_day", release = 2: Order => u32, () = |order| Some((order.day, ()));
/// }
///
/// #[actor("shop.order", key = Id, indexes(ByCustomer, ByDay))]
/// impl Order {}
/// # fn main() {}
/// ```
#[macro_export]
macro_rules! indexes {
    ($(
        $(#[$meta:meta])*
        $vis:vis $index:ident $name:literal $(, release = $since:literal)?: $kind:ty => $key:ty, $summary:ty = $entry:expr;
    )+) => { $(
        $(#[$meta])*
        $vis enum $index {}

        impl $crate::index::Index for $index {
            const NAME: &'static str = $name;
            $(const SINCE: u16 = $since;)?
            type Kind = $kind;
            type Key = $key;
            type Summary = $summary;

            fn entry(head: &$kind) -> Option<(Self::Key, Self::Summary)> {
                let entry: fn(&$kind) -> Option<(Self::Key, Self::Summary)> = $entry;
                entry(head)
            }
        }

        impl $crate::index::IndexOf<$kind> for $index {
            const DESCRIPTOR: $crate::index::IndexDescriptor<$kind> =
                $crate::index::IndexDescriptor::of_actors::<Self>();
        }
    )+ };
    ($($other:tt)*) => {
        compile_error!("write indexes! { pub ByDay \"by_day\": Order => u32, Summary = |order| Some((key, summary)); }");
    };
}

/// An index that the `#[actor]` of `E` can list.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not an index of `{E}`",
    note = "declare it with indexes! or table_indexes!"
)]
pub trait IndexOf<E> {
    /// Its element of [`Entity::INDEXES`].
    const DESCRIPTOR: IndexDescriptor<E>;
}

/// The type-erased descriptor of an index of either sort.
pub struct IndexDescriptor<E> {
    name: &'static str,
    since: u16,
    source: IndexSource<E>,
}

enum IndexSource<E> {
    Head {
        entry: fn(&E, Release) -> Option<EncodedEntry>,
        key_fingerprint: u32,
        summary: fn() -> VersionFingerprints,
    },
    Table(TableIndexDescriptor),
}

impl<E: Entity> IndexDescriptor<E> {
    /// Describes an index of actors.
    pub const fn of_actors<I: Index<Kind = E>>() -> Self {
        assert!(
            matches!(E::DURABILITY, Durability::Durable),
            "an index would keep the entries of ephemeral actors that are lost; remove `ephemeral`"
        );
        let source = IndexSource::Head {
            entry: |head, release| {
                let (key, summary) = I::entry(head)?;
                let summary = summary.encoded(release).into();
                Some(EncodedEntry { key: checked_bytes(&key), summary })
            },
            key_fingerprint: I::Key::KEY_FINGERPRINT,
            summary: versions::<I::Summary>,
        };
        Self { name: I::NAME, since: I::SINCE, source }
    }

    /// Fails the build for an index that nothing would write.
    const fn assert_listed(name: &str) {
        let mut at = 0;
        while at < E::INDEXES.len() && hash(E::INDEXES[at].name, &[]) != hash(name, &[]) {
            at += 1;
        }
        assert!(at < E::INDEXES.len(), "list the index in `indexes(..)` of its #[actor]");
    }
}

/// Whether an index is written: only once no node can lead that would not write it.
fn is_active(since: u16, release: Release) -> bool {
    release.is_finalized() && release.application() >= since
}

/// One key that cannot be decoded would fail every later read of the index.
fn checked_bytes<K: Key>(key: &K) -> Vec<u8> {
    let bytes = key.to_bytes();
    if K::from_bytes(&bytes).is_none() {
        resume_unwind(Box::new(UndecodableRequest));
    }
    bytes
}

impl Transaction<'_> {
    /// Sends the entries of a head that differ from those last sent.
    pub(crate) fn publish_entries<E: Entity>(&mut self, head: &E) {
        for index in E::INDEXES {
            if let IndexSource::Head { entry, .. } = &index.source
                && is_active(index.since, self.release())
            {
                self.publish_entry(E::NAME, index.name, entry(head, self.release()));
            }
        }
    }

    /// Removes the actor from all indexes, also from those that are no longer declared.
    pub(crate) fn retract_entries(&mut self, kind: &str) {
        let from = SystemRow::Published.key(&[]);
        let range = RowRange { to: prefix_end(&from), from, order: ScanOrder::Up };
        for (key, _) in self.rows(range).collect::<Vec<_>>() {
            let index = str::from_utf8(&key[2..]).expect("written by `publish_entry`");
            self.publish_entry(kind, index, None);
        }
    }

    fn publish_entry(&mut self, kind: &str, index: &str, mut added: Option<EncodedEntry>) {
        if let Some(EncodedEntry { key, summary }) = &mut added {
            stop_above(INDEX_KEY_BYTES_MAX, key.len(), TransactionLimit::RowKeyBytes);
            stop_above(SUMMARY_BYTES_MAX, summary.len(), TransactionLimit::RowBytes);
            key.extend_from_slice(self.key());
        }
        let (row, release) = (SystemRow::Published.key(index.as_bytes()), self.release());
        let last = self.get(&row).map(|it| EncodedEntry::decode(&it).expect("written below"));
        if last == added {
            return;
        }

        self.put(row, added.as_ref().map(|it| it.encoded(release)));
        let body = UpdateEntry { removed: last.map(|it| it.key), added }.encoded(release);
        let part = part::part_of(&part::index_name(kind, index), self.key());
        self.send(IndexPart::TAG, UpdateEntry::TAG, body, &mut std::iter::once(part), None);
    }

    /// Updates the indexes of a table, before a row is written or removed.
    pub(crate) fn update_table_indexes<E: Entity>(&mut self, key: &[u8], row: Option<&[u8]>) {
        for index in E::INDEXES {
            if let IndexSource::Table(index) = &index.source
                && index.table == key[1]
            {
                self.update_table_index(index, key, row);
            }
        }
    }

    /// Adds some rows to the first index of a table that lacks any, and has the actor refreshed again.
    pub(crate) fn fill_table_indexes<E: Entity>(&mut self) {
        for index in E::INDEXES {
            if let IndexSource::Table(index) = &index.source
                && self.fill_table_index(index)
            {
                return self.send_system(E::TAG, self.key().to_vec(), &SystemCommand::Refresh);
            }
        }
    }
}

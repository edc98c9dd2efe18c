//! Tables and streams of a kind, type-erased for the executor.

use std::any::TypeId;

use crate::application::{VersionFingerprints, versions};
use crate::inspection::{HIDDEN, TableFormat, show_key, show_row};
#[cfg(feature = "simulated")]
use crate::layout::TypeLayout;
use crate::sealing::{ResealRow, reseal_row};
use crate::transaction::EntityRowType;
use crate::{Key, Stream, Table};

/// A table or a stream.
#[derive(Debug)]
pub struct TableEntry {
    /// Its tag.
    pub tag: u8,
    /// Its name.
    pub name: &'static str,
    /// The text of a row's key.
    #[cfg(feature = "simulated")]
    pub show_key: fn(&[u8]) -> String,
    /// The stored layout of a row.
    #[cfg(feature = "simulated")]
    pub row: TypeLayout,
    /// Reseals a row, if the table has credentials.
    pub reseal: Option<ResealRow>,
    pub(crate) element: TypeId,
    pub(crate) key_fingerprint: u32,
    pub(crate) key_type: &'static str,
    pub(crate) versions: fn() -> VersionFingerprints,
}

/// Tables and streams of an entity. Implemented for tuples of [`Rows`] and [`Items`].
pub trait TableSet {
    /// Describes the tables and streams.
    fn entries() -> Vec<TableEntry>;

    /// How operators see them.
    fn formats() -> Vec<TableFormat>;

    /// Whether a [`Table`] or [`Stream`] is among them.
    fn includes(element: TypeId) -> bool;
}

/// One element of a [`TableSet`].
pub trait TableLike {
    /// Describes the table or stream.
    fn entry() -> TableEntry;

    /// How operators see it.
    fn format() -> TableFormat;
}

/// A table, as an element of a [`TableSet`].
#[derive(Debug)]
pub struct Rows<T>(std::marker::PhantomData<T>);

/// A stream, as an element of a [`TableSet`].
#[derive(Debug)]
pub struct Items<S>(std::marker::PhantomData<S>);

impl<T: Table> TableLike for Rows<T> {
    fn format() -> TableFormat {
        // A key may be a credential too; see `Table::conceal_key`.
        let key = |key: &[u8]| {
            if T::CREDENTIALS.is_some() { HIDDEN.to_owned() } else { show_key::<T::Key>(key) }
        };
        TableFormat {
            tag: T::TAG,
            name: T::NAME,
            part: EntityRowType::Row,
            key,
            row: show_row::<T>,
        }
    }

    fn entry() -> TableEntry {
        TableEntry {
            tag: T::TAG,
            name: T::NAME,
            #[cfg(feature = "simulated")]
            show_key: show_key::<T::Key>,
            #[cfg(feature = "simulated")]
            row: TypeLayout::of::<T::Row>(),
            reseal: if const { T::CREDENTIALS.is_some() } { Some(reseal_row::<T>) } else { None },
            element: TypeId::of::<T>(),
            key_fingerprint: T::Key::KEY_FINGERPRINT,
            key_type: std::any::type_name::<T::Key>(),
            versions: versions::<T::Row>,
        }
    }
}

impl<S: Stream> TableLike for Items<S> {
    fn format() -> TableFormat {
        let (key, row) = (show_key::<u64>, crate::registry::show::<S::Item>);
        TableFormat { tag: S::TAG, name: S::NAME, part: EntityRowType::Item, key, row }
    }

    fn entry() -> TableEntry {
        TableEntry {
            tag: S::TAG,
            name: S::NAME,
            #[cfg(feature = "simulated")]
            show_key: show_key::<crate::Offset>,
            #[cfg(feature = "simulated")]
            row: TypeLayout::of::<S::Item>(),
            reseal: None,
            element: TypeId::of::<S>(),
            key_fingerprint: 0,
            key_type: "Offset",
            versions: versions::<S::Item>,
        }
    }
}

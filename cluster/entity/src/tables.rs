//! Tables and streams of a kind, type-erased for the executor.

#[cfg(feature = "simulated")]
use crate::layout::Layout;
use crate::sealing::{ResealRow, reseal_row};
use crate::{Stream, Table};

/// A table or a stream.
#[derive(Debug)]
pub struct TableEntry {
    /// Its tag.
    pub tag: u8,
    /// Its name.
    pub name: &'static str,
    /// Reseals a row, if the table has credentials.
    pub reseal: Option<ResealRow>,
    /// The text of a row's key.
    #[cfg(feature = "simulated")]
    pub show_key: fn(&[u8]) -> String,
    /// What a row is stored as.
    #[cfg(feature = "simulated")]
    pub row: Layout,
}

/// Tables and streams of an entity. Implemented for tuples of [`Rows`] and [`Items`].
pub trait TableSet {
    /// What they are.
    fn entries() -> Vec<TableEntry>;
}

/// One element of a [`TableSet`].
pub trait TableLike {
    /// What it is.
    fn entry() -> TableEntry;
}

/// A table, as an element of a [`TableSet`].
#[derive(Debug)]
pub struct Rows<T>(std::marker::PhantomData<T>);

/// A stream, as an element of a [`TableSet`].
#[derive(Debug)]
pub struct Items<S>(std::marker::PhantomData<S>);

impl<T: Table> TableLike for Rows<T> {
    fn entry() -> TableEntry {
        TableEntry {
            tag: T::TAG,
            name: T::NAME,
            reseal: if const { T::CREDENTIALS.is_some() } { Some(reseal_row::<T>) } else { None },
            #[cfg(feature = "simulated")]
            show_key: crate::layout::show_key::<T::Key>,
            #[cfg(feature = "simulated")]
            row: Layout::of::<T::Row>(),
        }
    }
}

impl<S: Stream> TableLike for Items<S> {
    fn entry() -> TableEntry {
        TableEntry {
            tag: S::TAG,
            name: S::NAME,
            reseal: None,
            #[cfg(feature = "simulated")]
            show_key: crate::layout::show_key::<crate::Offset>,
            #[cfg(feature = "simulated")]
            row: Layout::of::<S::Item>(),
        }
    }
}

//! Searchable rows: a service maps them to documents with a pure function, and the search index follows every change.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

use crate::kind::{Entity, Kind, Table};
use crate::{Data, DataError, Id, Key, Time};

/// A row or an entity as the search index sees it.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Document {
    /// Its type, for filters and facets: `post`, `person`.
    pub kind: &'static str,
    /// Its date, for filters, sorting and freshness.
    pub at: Time,
    /// Its author. Blocks and mutes go by this account.
    pub author: Option<Id>,
    /// The readers that may find it; none if everyone may.
    pub audience: Option<Vec<DocumentReaders>>,
    /// The text that is searched. The first line of a `page`, a `file` or a `drive` is its title.
    pub text: String,
    /// Names for prefix suggestions.
    pub names: Vec<String>,
    /// Its hashtags, in their normal form.
    pub tags: Vec<String>,
    /// The types of its attachments, for `has:` in a query: `file`, `image`, `poll`, `video`.
    pub attached: Vec<&'static str>,
}

/// Accounts that may find a document.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum DocumentReaders {
    /// One account.
    Account(Id),
    /// The followers of an account.
    FollowersOf(Id),
    /// The members of a conversation.
    MembersOf(Id),
}

/// The last row of each table that a [`Searchable`] [reads](Searchable::reads): tag, key and row.
#[derive(Clone, Debug, Default)]
pub struct RelatedRows(pub Vec<(u8, Bytes, Bytes)>);

impl RelatedRows {
    /// The last row of a table of the same entity, or its only one.
    pub fn last<T: Table>(&self) -> Option<(T::Key, T::Row)> {
        let (_, key, row) = self.0.iter().find(|it| it.0 == T::TAG)?;
        T::Key::from_bytes(key).zip(T::Row::decode(row).ok())
    }
}

/// The source of a document, encoded.
#[derive(Clone, Copy, Debug)]
pub struct DocumentSource<'a> {
    /// The key of the entity.
    pub entity: &'a [u8],
    /// The key of the row; empty for an entity.
    pub key: &'a [u8],
    /// The row, or the head of the entity; none if it is not there.
    pub value: Option<&'a [u8]>,
    /// Rows of other tables.
    pub related: &'a RelatedRows,
}

type DocumentMapper =
    dyn Fn(DocumentSource<'_>) -> Result<Option<Document>, DataError> + Send + Sync;

/// Makes a document of each row of a table, or of each entity of a kind.
#[derive(Clone)]
pub struct Searchable {
    /// [`Kind::TAG`]
    pub kind: u16,
    /// [`Table::TAG`]; none if the entities themselves are the documents.
    pub table: Option<u8>,
    /// The tables in [`RelatedRows`]. A change in one of them renews all documents of the entity.
    pub related: Vec<u8>,
    /// The table in which long texts are [continued](Searchable::continued_in).
    pub continuation: Option<u8>,
    mapping: Arc<DocumentMapper>,
}

/// Maps a row with its keys.
pub type MapRow<K, T> =
    fn(<K as Kind>::Key, <T as Table>::Key, <T as Table>::Row, &RelatedRows) -> Option<Document>;

/// Maps an entity with its key.
pub type MapEntity<E> = fn(<E as Kind>::Key, E, &RelatedRows) -> Option<Document>;

impl Searchable {
    /// Indexes the rows of a table. Rows for which `document` returns nothing are left out.
    pub fn rows<K: Kind, T: Table>(document: MapRow<K, T>) -> Self {
        let mapping = move |it: DocumentSource<'_>| {
            let Some(row) = it.value else { return Ok(None) };
            Ok(document(key(it.entity)?, key(it.key)?, T::Row::decode(row)?, it.related))
        };
        Self {
            kind: K::TAG,
            table: Some(T::TAG),
            related: Vec::new(),
            continuation: None,
            mapping: Arc::new(mapping),
        }
    }

    /// Indexes the entities of a kind.
    pub fn entities<E: Entity>(document: MapEntity<E>) -> Self {
        let mapping = move |it: DocumentSource<'_>| {
            let head = it.value.map(E::decode).transpose()?.unwrap_or_default();
            Ok(document(key(it.entity)?, head, it.related))
        };
        Self {
            kind: E::TAG,
            table: None,
            related: Vec::new(),
            continuation: None,
            mapping: Arc::new(mapping),
        }
    }

    /// Gives the function the last row of another table of the entity.
    #[must_use]
    pub fn reads<T: Table>(mut self) -> Self {
        self.related.push(T::TAG);
        self
    }

    /// Appends to the text of each document the rows of `T` whose keys begin with the key of its row.
    ///
    /// Only a write of that row renews the document, so write it last.
    #[must_use]
    pub fn continued_in<T: Table<Row = String>>(mut self) -> Self {
        self.continuation = Some(T::TAG);
        self
    }

    /// Runs the function.
    ///
    /// # Errors
    ///
    /// A key or the value is not of its type.
    pub fn document(&self, source: DocumentSource<'_>) -> Result<Option<Document>, DataError> {
        (self.mapping)(source)
    }
}

impl fmt::Debug for Searchable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Searchable({}, {:?})", self.kind, self.table)
    }
}

fn key<K: Key>(bytes: &[u8]) -> Result<K, DataError> {
    K::from_bytes(bytes).ok_or(DataError::Invalid)
}

//! Reads of an index of actors: in operations, and as routes.

use std::borrow::Cow;
use std::marker::PhantomData;
use std::str::FromStr;

use data_encoding::BASE64URL_NOPAD;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Deserializer, Serialize};

use super::part::{EncodedEntry, Entries, IndexError, ReadEntries, index_name, parts};
use super::{Index, IndexDescriptor};
use crate::context::KeyOf;
use crate::key_range::{KeyRange, RowRange, StartsWith};
use crate::limits::{INDEX_PAGE_MAX, ROW_KEY_BYTES_MAX};
use crate::operation::{NO_ACCOUNT, NOT_FINALIZED, UNREADABLE};
use crate::route::{INVALID_INPUT, NOT_FOUND};
use crate::transaction::{EntityRowType, ScanOrder};
use crate::{
    Data, Id, Key, Kind, Method, Operation, Page, Problem, ProblemClass, Refusal, RequestContext,
    Route, Table, json,
};

/// An actor in an index.
#[derive(Clone, Debug, Eq, JsonSchema, PartialEq, Serialize)]
#[schemars(rename = "{S}IndexEntry")]
pub struct IndexEntry<A, K, S> {
    /// The key of the actor.
    pub actor: A,
    /// The key under which the index lists it.
    pub key: K,
    /// What the index shows of it.
    pub summary: S,
}

/// A page of an index, ordered by key and then by actor.
pub type IndexPage<I> =
    Page<IndexEntry<KeyOf<<I as Index>::Kind>, <I as Index>::Key, <I as Index>::Summary>, String>;

impl RequestContext {
    /// Reads a page of an index of actors, in one step. `cursor` is the `next` of the page before. A limit is raised to 1,
    /// and lowered to [`INDEX_PAGE_MAX`]. An entry may be older than its actor.
    ///
    /// # Errors
    ///
    /// An [`IndexError`].
    pub async fn list<I: Index>(
        &self,
        range: KeyRange<I::Key>,
        cursor: Option<&str>,
        limit: usize,
    ) -> Result<IndexPage<I>, Problem> {
        const { IndexDescriptor::<I::Kind>::assert_listed(I::NAME) };
        let (index, range) = (index_name(I::Kind::NAME, I::NAME), range.into_table(Entries::TAG));
        let Page { items, next } = self.merge_parts(&index, I::SINCE, range, cursor, limit).await?;
        let items = items.iter().map(|entry| {
            let mut rest = &entry.key[..];
            let key = <I::Key as Key>::decode(&mut rest)?;
            let summary = <I::Summary as Data>::decode(&entry.summary).ok()?;
            Some(IndexEntry { actor: Key::from_bytes(rest)?, key, summary })
        });
        let unreadable = || UNREADABLE.because(format!("An entry of {index} cannot be decoded."));
        Ok(Page { items: items.collect::<Option<_>>().ok_or_else(unreadable)?, next })
    }

    async fn merge_parts(
        &self,
        index: &str,
        since: u16,
        mut range: RowRange,
        cursor: Option<&str>,
        limit: usize,
    ) -> Result<Page<EncodedEntry, String>, Problem> {
        if let Some(cursor) = cursor {
            let key = BASE64URL_NOPAD.decode(cursor.as_bytes()).ok();
            let key = key.filter(|it| it.len() <= ROW_KEY_BYTES_MAX).ok_or(IndexError::Cursor)?;
            range.skip_to(&[&[EntityRowType::Row as u8, Entries::TAG][..], &key].concat());
        }
        let limit = limit.clamp(1, INDEX_PAGE_MAX);
        let read = ReadEntries {
            since,
            from: range.from.clone(),
            to: range.to.clone(),
            is_descending: range.order == ScanOrder::Down,
            limit: u32::try_from(limit + 1).expect("it was lowered"),
        };
        let asked: Vec<_> = parts(index).map(|it| (it, read.clone())).collect();
        let mut items = Vec::new();
        for entries in self.ask_many(asked).await? {
            items.extend(entries?);
        }

        range.sort(&mut items, |it: &EncodedEntry| &it.key[..]);
        let next = (items.len() > limit).then(|| BASE64URL_NOPAD.encode(&items[limit - 1].key));
        items.truncate(limit);
        Ok(Page { items, next })
    }
}

impl Route {
    /// A route that lists the entries whose key is, or begins with, the account of the caller.
    pub fn own_index<I>(path: &'static str) -> Self
    where
        I: Index<Key: StartsWith<Id>>,
        IndexPage<I>: JsonSchema + Serialize,
    {
        Self::operation::<ListRequest<ListOwnEntries, I, Id>>(Method::Get, path).named(I::NAME)
    }

    /// A route that lists the entries whose key is, or begins with, the `P` in the part `{key}` of the path. The caller
    /// chooses that, so the route is closed to all but operators.
    pub fn index<I, P: FromStr + Key>(path: &'static str) -> Self
    where
        I: Index<Key: StartsWith<P>>,
        IndexPage<I>: JsonSchema + Serialize,
    {
        let route = Self::operation::<ListRequest<ListEntries, I, P>>(Method::Get, path);
        route.named(I::NAME).operator()
    }
}

/// Lists the entries of the caller.
#[json]
struct ListOwnEntries {
    /// The `next` of the page before.
    cursor: Option<String>,
    /// From 1 to [`INDEX_PAGE_MAX`], which is the default.
    limit: Option<u32>,
    /// Whether to begin with the largest key.
    descending: Option<bool>,
}

/// Lists the entries under a key.
#[json]
struct ListEntries {
    /// The key, or its first half.
    key: String,
    /// The `next` of the page before.
    cursor: Option<String>,
    /// From 1 to [`INDEX_PAGE_MAX`], which is the default.
    limit: Option<u32>,
    /// Whether to begin with the largest key.
    descending: Option<bool>,
}

/// The fields `F` of a request, as an operation on the index `I` with the prefix `P`.
struct ListRequest<F, I, P>(F, PhantomData<fn(I, P)>);

impl<I> Operation for ListRequest<ListOwnEntries, I, Id>
where
    I: Index<Key: StartsWith<Id>>,
    IndexPage<I>: JsonSchema + Serialize,
{
    type Reply = IndexPage<I>;

    fn problems() -> Vec<ProblemClass> {
        [IndexError::PROBLEMS, &[NO_ACCOUNT, NOT_FINALIZED]].concat()
    }

    async fn run(&self, cx: &RequestContext) -> Result<Self::Reply, Problem> {
        let ListOwnEntries { cursor, limit, descending } = &self.0;
        let range = ordered(KeyRange::<I::Key>::of::<Id>(&cx.account()?), *descending);
        cx.list::<I>(range, cursor.as_deref(), checked_limit(*limit)?).await
    }
}

impl<I, P: FromStr + Key> Operation for ListRequest<ListEntries, I, P>
where
    I: Index<Key: StartsWith<P>>,
    IndexPage<I>: JsonSchema + Serialize,
{
    type Reply = IndexPage<I>;

    fn problems() -> Vec<ProblemClass> {
        [IndexError::PROBLEMS, &[NOT_FOUND, NOT_FINALIZED]].concat()
    }

    async fn run(&self, cx: &RequestContext) -> Result<Self::Reply, Problem> {
        let ListEntries { key, cursor, limit, descending } = &self.0;
        let not_found = || NOT_FOUND.because(format!("There is no key {key:?}."));
        let prefix = key.parse::<P>().ok().ok_or_else(not_found)?;
        let range = ordered(KeyRange::<I::Key>::of::<P>(&prefix), *descending);
        cx.list::<I>(range, cursor.as_deref(), checked_limit(*limit)?).await
    }
}

fn ordered<K: Key>(range: KeyRange<K>, descending: Option<bool>) -> KeyRange<K> {
    if descending == Some(true) { range.descending() } else { range }
}

fn checked_limit(limit: Option<u32>) -> Result<usize, Problem> {
    match limit.map_or(INDEX_PAGE_MAX, |it| it as usize) {
        limit @ 1..=INDEX_PAGE_MAX => Ok(limit),
        _ => Err(INVALID_INPUT.because(format!("The field \"limit\" is 1 to {INDEX_PAGE_MAX}."))),
    }
}

// Derived implementations would require these traits of the index too.

impl<F: Clone, I, P> Clone for ListRequest<F, I, P> {
    fn clone(&self) -> Self {
        Self(self.0.clone(), PhantomData)
    }
}

impl<'de, F: Deserialize<'de>, I, P> Deserialize<'de> for ListRequest<F, I, P> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Ok(Self(F::deserialize(from)?, PhantomData))
    }
}

impl<F: JsonSchema, I, P> JsonSchema for ListRequest<F, I, P> {
    fn schema_name() -> Cow<'static, str> {
        F::schema_name()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        F::json_schema(generator)
    }
}

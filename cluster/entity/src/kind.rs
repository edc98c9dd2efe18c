//! An entity type and its contract.

use std::fmt::Display;
use std::str::FromStr;
use std::time::Duration;

use crate::index::IndexDescriptor;
use crate::inspection::Inspection;
use crate::registry::{Handler, TableSet};
use crate::sealing::CredentialVisitor;
use crate::{Context, Data, Key, Refusal};

/// An entity type: its names and its key. `#[actor]` implements it for the state.
///
/// Akka calls this an entity type key, Orleans a grain interface.
pub trait Kind: 'static {
    /// Its name in metrics, the console and transcripts: `service.entity`.
    const NAME: &'static str;
    /// Its id in storage and on the network. Unique among kinds; never changes once released. Not 0.
    const TAG: u16;
    /// Whether the state of its entities survives a change of leader.
    const DURABILITY: Durability = Durability::Durable;
    /// Identifies one entity within the kind. Its bytes alone choose the slot: entities of several kinds with the same
    /// key are colocated, and messages between them never leave their shard. Paths, consoles and transcripts show its
    /// text.
    type Key: Key + Display + FromStr;
}

/// The range of tags derived from names: above the manually assigned ones, below those of the runtime.
const TAGS: std::ops::Range<u16> = 1_024..60_000;

/// Derives the tag of a kind from its name, so that independent services need not agree on numbers. Two names may
/// collide; the registry refuses that, and the newer kind then gets a manual tag.
pub const fn tag_of(name: &str) -> u16 {
    tag_within(&TAGS, name)
}

/// The tags of the kinds and events of applications. No release of roost takes one of them.
pub const APPLICATION_TAGS: std::ops::Range<u16> = 61_000..65_000;

/// As [`tag_of`], for a kind or an event of an application.
pub const fn application_tag_of(name: &str) -> u16 {
    tag_within(&APPLICATION_TAGS, name)
}

#[expect(clippy::cast_possible_truncation, reason = "the rest is below a number of 16 bits")]
const fn tag_within(tags: &std::ops::Range<u16>, name: &str) -> u16 {
    tags.start + (crate::storable::hash(name, &[]) % (tags.end - tags.start) as u32) as u16
}

/// Whether state survives a change of leader.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Durability {
    /// Head, rows and streams are committed.
    Durable,
    /// Head and rows live in the leader's memory only, restart from `Default` after a move, and are refilled by
    /// callers. Sent messages are still durable. Streams and wake-ups are not allowed, because both need durability.
    Ephemeral,
}

/// A request to one entity. Plain data: it crosses the network.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a command",
    note = "write a #[command(N)] method for it in an #[actor] block"
)]
pub trait Command: Data + JsonOutput {
    /// The kind that handles the command.
    type Kind: Kind;
    /// Its id in storage and on the network. Unique among the commands of its kind; never changes.
    const TAG: u16;
    /// The value that the caller gets when the command commits.
    type Reply: Data + JsonOutput;
    /// The error type of the handler. A refusal changes nothing.
    type Error: Refusal;
    /// Whether it frees space, or is needed by a command that does. It is accepted even when the disk is full.
    const FREES_SPACE: bool = false;
}

/// A read-only request to one entity. It changes nothing, and sees everything that was committed before it was sent.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a query",
    note = "write a #[query(N)] method for it in an #[actor] block"
)]
pub trait Query: Data + JsonOutput {
    /// The kind that answers the query.
    type Kind: Kind;
    /// Its id on the network. Unique among the queries of its kind; never changes.
    const TAG: u16;
    /// The answer.
    type Reply: Data + JsonOutput;
    /// The error type of the handler.
    type Error: Refusal;
}

/// A type that is written as JSON, is read from it, and has a schema.
pub trait JsonType: serde::Serialize + serde::de::DeserializeOwned + schemars::JsonSchema {}

impl<T: serde::Serialize + serde::de::DeserializeOwned + schemars::JsonSchema> JsonType for T {}

/// A type that is written as JSON. Simulations also read it, and use its schema.
pub trait JsonOutput: serde::Serialize + Sized {
    /// Its schema.
    #[cfg(feature = "simulated")]
    fn sample_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema;

    /// Reads it.
    #[cfg(feature = "simulated")]
    fn from_sample(json: &serde_json::Value) -> serde_json::Result<Self>;
}

#[cfg(not(feature = "simulated"))]
impl<T: serde::Serialize> JsonOutput for T {}

#[cfg(feature = "simulated")]
impl<T: JsonType> JsonOutput for T {
    fn sample_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
        T::json_schema(generator)
    }

    fn from_sample(json: &serde_json::Value) -> serde_json::Result<Self> {
        T::deserialize(json)
    }
}

/// An ordered collection belonging to an entity, for state too large to load whole.
pub trait Table: 'static {
    /// Its display name.
    const NAME: &'static str;
    /// Its id in storage. Unique among tables and streams of its entity; never changes.
    const TAG: u8;
    /// Orders the rows. At most [`crate::limits::ROW_KEY_BYTES_MAX`] bytes.
    type Key: Key;
    /// The value of a row. At most [`crate::limits::ROW_BYTES_MAX`] bytes.
    type Row: Data + JsonOutput;
    /// The fields that are sealed when a row is written, and opened when it is read. A field that no key opens stays
    /// sealed, so check [`is_sealed`](crate::sealing::is_sealed) before using one. A sealed field takes a third more,
    /// and 51 bytes.
    const CREDENTIALS: CredentialVisitor<Self::Row> = None;

    /// For a table whose older rows have a credential as their key: moves the credential into the row, and returns
    /// the new key.
    fn conceal_key(key: Self::Key, _row: &mut Self::Row) -> Self::Key {
        key
    }
}

/// Declares tables, each with its tag, type, name, key and row. A table with credentials implements [`Table`] itself.
///
/// ```
/// # use entity::{Id, Time, tables};
/// tables! {
///     /// When each user joined each list.
///     2: pub Members "members": (Id, Id) => Time;
/// }
/// ```
#[macro_export]
macro_rules! tables {
    ($($(#[$meta:meta])* $tag:literal: $vis:vis $table:ident $name:literal: $key:ty => $row:ty;)+) => { $(
        $(#[$meta])*
        $vis enum $table {}

        impl $crate::Table for $table {
            const NAME: &'static str = $name;
            const TAG: u8 = $tag;
            type Key = $key;
            type Row = $row;
        }
    )+ };
    ($($other:tt)*) => { compile_error!("write tables! { 1: pub Lines \"lines\": Id => Line; }"); };
}

/// Declares streams, each with its tag, type, name, item, and the most items that it keeps.
///
/// ```
/// # use entity::streams;
/// streams! { 3: pub Changes "changes": [String; 100]; }
/// ```
#[macro_export]
macro_rules! streams {
    ($($(#[$meta:meta])* $tag:literal: $vis:vis $stream:ident $name:literal: [$item:ty; $max:expr];)+) => { $(
        $(#[$meta])*
        $vis enum $stream {}

        impl $crate::Stream for $stream {
            const NAME: &'static str = $name;
            const TAG: u8 = $tag;
            const ITEMS_MAX: u64 = $max;
            type Item = $item;
        }
    )+ };
    ($($other:tt)*) => { compile_error!("write streams! { 2: pub Changes \"changes\": [Change; 100]; }"); };
}

/// An append-only table with contiguous offsets, which clients can follow.
pub trait Stream: 'static {
    /// Its display name.
    const NAME: &'static str;
    /// Its id in storage. Unique among tables and streams of its entity; never changes.
    const TAG: u8;
    /// Most items kept. Appending one more removes the oldest.
    const ITEMS_MAX: u64;
    /// The value of an item. At most [`crate::limits::ROW_BYTES_MAX`] bytes.
    type Item: Data + JsonOutput;
}

/// Position of an item in its stream, from 1, without gaps.
#[crate::data(json)]
#[derive(Copy, Default, Ord, PartialOrd)]
pub struct Offset(pub u64);

impl Offset {
    /// The offset of an item that is [not stored](Context::append_transient).
    pub const NONE: Self = Self(0);

    /// The offset after all items.
    pub const MAX: Self = Self(u64::MAX);
}

crate::key! { Offset(u64) }

/// The state of an actor, also called its head: the small part that nearly every command needs.
///
/// `Default` is an entity without any commands yet. Collections belong into tables.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not an actor",
    note = "write #[actor(..)] above `impl {Self}`"
)]
#[doc(alias("actor", "grain"))]
pub trait Entity: Kind + Data + JsonOutput + Default {
    /// The handlers of its `#[actor]` block and of each `#[handlers]` block.
    const HANDLERS: &'static [&'static [Handler<Self>]];
    /// Its tables and streams, as a tuple of [`crate::registry::Rows`] and
    /// [`crate::registry::Items`].
    type Tables: TableSet;

    /// The access rule for inspection. roost's own kinds hold credentials and trust their callers, so they are hidden
    /// by default.
    const INSPECTION: Inspection =
        if <Self as Data>::IS_APPLICATION { Inspection::Scoped } else { Inspection::Hidden };

    /// Whether its answers may have [`crate::limits::LONG_ANSWER_BYTES_MAX`], for protocols that have no pages.
    const HAS_LONG_ANSWERS: bool = false;

    /// How long after its last accepted command an entity is [deleted](Context::delete).
    const EXPIRES_AFTER: Option<Duration> = None;

    /// The [indexes](crate::index) of its kind and of its tables.
    const INDEXES: &'static [IndexDescriptor<Self>] = &[];

    /// Whether the entity with this encoded key is volatile, whatever its kind is: it is [`Durability::Ephemeral`], and
    /// is never evicted from memory. It survives splits and planned changes of the leader, and has to bound its own
    /// size.
    fn is_volatile(_key: &[u8]) -> bool {
        false
    }
}

/// The handler of one command.
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no handler for the command `{C}`",
    note = "write a #[command(N)] method for it"
)]
pub trait Handle<C: Command>: Sized {
    /// Handles `command` as one transaction: check, then change, then send.
    ///
    /// Must be a pure function of its arguments: it may run several times, and only one run takes effect.
    ///
    /// # Errors
    ///
    /// Returns `Err` to refuse: every effect so far, on `self` and `cx` alike, is discarded.
    fn handle(&mut self, command: C, cx: &mut Context<'_, Self>) -> Result<C::Reply, C::Error>;
}

/// The handler of one query.
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no handler for the query `{Q}`",
    note = "write a #[query(N)] method for it"
)]
pub trait Answer<Q: Query>: Sized {
    /// Answers from `self` and its rows.
    ///
    /// # Errors
    ///
    /// Returns `Err` to refuse the query.
    fn answer(&self, query: Q, view: &Context<'_, Self>) -> Result<Q::Reply, Q::Error>;
}

//! Event log of a shard, as consumers outside handlers read it.
//!
//! Every event that an entity of the shard publishes is appended to the log, in the record that publishes it. The log
//! is a stream of the shard, which nodes follow like the streams of entities ([`crate::stream`]). Each consumer stores
//! its own position, so it gets every event at least once; (shard, offset) identifies an event. Retention is limited by
//! age and size. A consumer that has fallen behind the retention gets a later first offset than it asked for, and has
//! to rebuild from tables.

use entity::kind::Offset;
use entity::{Command, EntityAddress, Key, Kind, Never, Query, Setting, Time, data, refusals};

use crate::slots::{ShardId, Shards};
use crate::stream::StreamId;

/// Stream tag of a shard's event log.
pub const EVENT_LOG: u8 = 1;

/// Most events in one answer to [`ReadEvents`].
pub const EVENTS_PAGE: usize = 100;

/// The name of the placeholder that [`EraseEvents`] leaves.
pub const ERASED_NAME: &str = "events.erased";

/// The tag of that placeholder. No event has it.
pub(crate) const ERASED_TAG: u16 = 0;

/// Most consumers that have a position in one shard.
pub const CONSUMERS_MAX: usize = 64;

/// Longest name of a consumer, in bytes.
pub const CONSUMER_BYTES_MAX: usize = 63;

/// How long events are kept for consumers, in hours.
#[derive(Debug)]
pub enum EventsKeptHours {}

/// Up to which size events are kept for consumers, in MiB for each shard. 0 keeps none.
#[derive(Debug)]
pub enum EventsKeptMib {}

impl Setting for EventsKeptHours {
    const NAME: &'static str = "events.kept_hours";
    const DEFAULT: u64 = 7 * 24;
    const MIN: u64 = 1;
    const MAX: u64 = 366 * 24;
}

impl Setting for EventsKeptMib {
    const NAME: &'static str = "events.kept_mib";
    const DEFAULT: u64 = 256;
    const MIN: u64 = 0;
    const MAX: u64 = 1_048_576;
}

/// The event log of a shard, as a stream to follow. Its items are [`EventLogEntry`].
pub fn event_log(shard: ShardId) -> StreamId {
    let entity = EntityAddress { kind: Shards::TAG, key: shard.to_bytes() };
    StreamId { entity, stream: EVENT_LOG }
}

/// A published event, as the log keeps it.
#[data(json)]
pub struct EventLogEntry {
    /// When it was published: the time of the command.
    pub at: Time,
    /// Which event: [`entity::Event::TAG`].
    pub event: u16,
    /// The entity that published it.
    pub from: EntityAddress,
    /// The encoded event.
    pub body: Vec<u8>,
}

/// Reads the event log, oldest first.
#[data(json)]
pub struct ReadEvents {
    /// Begins behind this offset, with the oldest event when not given.
    #[serde(rename = "cursor")]
    pub after: Option<Offset>,
}

impl Query for ReadEvents {
    type Kind = Shards;
    const TAG: u16 = 5;
    type Reply = EventPage;
    type Error = Never;
}

/// Some events.
#[data(json)]
pub struct EventPage {
    /// In order, at most [`EVENTS_PAGE`]. If the first one does not follow the offset asked for, those between are no
    /// longer kept, or a restore has undone them: the consumer has to rebuild.
    #[serde(rename = "items")]
    pub events: Vec<EventView>,
    /// Offset of the last event that was ever published.
    pub last: Offset,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<Offset>,
}

/// A published event.
#[data(json)]
pub struct EventView {
    /// Its place in the log, from 1.
    pub offset: Offset,
    /// When it was published.
    #[serde(rename = "created_at")]
    pub at: Time,
    /// Its name, `service.event`.
    pub name: String,
    /// Kind and key of the entity that published it.
    pub from: String,
    /// The event as JSON.
    pub body: String,
}

/// Replaces events by placeholders, so that no offset changes. Events that are not kept are skipped.
#[data]
pub struct EraseEvents {
    /// The offset and time of each, as [`ReadEvents`] has shown them.
    pub events: Vec<(Offset, Time)>,
}

impl Command for EraseEvents {
    type Kind = Shards;
    const TAG: u16 = 21;
    type Reply = ();
    type Error = Never;
}

/// Stores how far a consumer has come. A position never goes back: an earlier one changes nothing.
#[data(json)]
pub struct StorePosition {
    /// Name of the consumer: 1 to 63 letters, digits, dots, hyphens and underscores.
    pub consumer: String,
    /// The last event that it has handled.
    pub position: Offset,
}

impl Command for StorePosition {
    type Kind = Shards;
    const TAG: u16 = 4;
    type Reply = ();
    type Error = PositionError;
}

/// Forgets a consumer. A repeat changes nothing.
#[data(json)]
pub struct ForgetConsumer {
    /// Name of the consumer.
    pub consumer: String,
}

impl Command for ForgetConsumer {
    type Kind = Shards;
    const TAG: u16 = 5;
    type Reply = ();
    type Error = Never;
}

refusals! {
    /// Why a position is not stored.
    pub PositionError {
        Name => 422 "consumer_name" "Name the consumer with 1 to {CONSUMER_BYTES_MAX} letters, digits, dots, hyphens and underscores.",
        Full => 409 "too_many_consumers" "This shard has {CONSUMERS_MAX} consumers; forget one first.",
        Future => 422 "position_unknown" "No event has that offset yet.",
    }
}

/// Lists the consumers of the event log.
#[data(json)]
pub struct ListConsumers {}

impl Query for ListConsumers {
    type Kind = Shards;
    const TAG: u16 = 6;
    type Reply = ConsumerList;
    type Error = Never;
}

/// Consumers of an event log.
#[data(json)]
pub struct ConsumerList {
    /// In the order of their names, at most [`CONSUMERS_MAX`].
    #[serde(rename = "items")]
    pub consumers: Vec<ConsumerView>,
    /// The oldest event that is kept; behind the last one when none is.
    pub first: Offset,
    /// Offset of the last event that was ever published.
    pub last: Offset,
}

/// A consumer of an event log.
#[data(json)]
pub struct ConsumerView {
    pub name: String,
    /// The last event that it has handled.
    pub position: Offset,
    /// How many events are behind that one.
    pub lag: u64,
    /// Whether events that it has not handled are no longer kept: it has to rebuild.
    pub is_behind: bool,
}

/// Whether a consumer may have this name.
pub fn is_consumer_name(name: &str) -> bool {
    let is_sound = |it: char| it.is_ascii_alphanumeric() || ".-_".contains(it);
    (1..=CONSUMER_BYTES_MAX).contains(&name.len()) && name.chars().all(is_sound)
}

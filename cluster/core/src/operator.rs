//! Operator interface of a shard: dead letters, quarantined entities and their pending work. See
//! [`crate::stream`] for that of nodes.
//!
//! A shard is addressed like an entity of kind 0 whose key is its number, so it shares the request ids, answers and
//! routes of entities. It accepts only operators.
#![expect(missing_docs, reason = "rkyv does not document the fields that it generates for an enum")]

use entity::route::{Method, Of, Route};
use entity::{Command, Id, Never, Permission, ProblemClass, Query, Time, data, refusals};

use crate::events::{ForgetConsumer, ListConsumers, ReadEvents, StorePosition};
use crate::executor::HandlerFault;
use crate::slots::{ShardId, Shards};

/// Most dead letters in one answer.
pub const DEAD_LETTERS_PAGE: usize = 100;

/// Most quarantined entities in one answer.
pub const QUARANTINED_PAGE: usize = 100;

/// Most timers and waiting messages in one answer.
pub const PENDING_PAGE: usize = 100;

/// The problem of a message that an operator has discarded.
pub(crate) const DISCARDED: ProblemClass = ProblemClass { status: 409, code: "message_discarded" };

/// The operator's routes for these operations.
pub fn routes() -> Vec<Route> {
    let (cluster, log) = (Permission::of("cluster"), Permission::of("events"));
    let shard = Of::Path("shard");
    let letters = "/v2/operator/shards/{shard}/dead-letters";
    let quarantined = "/v2/operator/shards/{shard}/quarantined";
    let letter = "/v2/operator/shards/{shard}/dead-letters/{id}";
    let redrive = "/v2/operator/shards/{shard}/dead-letters/{id}/redrive";
    let entity = "/v2/operator/shards/{shard}/quarantined/{kind}/{key}";
    let pending = "/v2/operator/shards/{shard}/entities/{kind}/{key}/pending";
    let work = "/v2/operator/shards/{shard}/entities/{kind}/{key}/pending/{id}";
    let (events, consumers) =
        ("/v2/operator/shards/{shard}/events", "/v2/operator/shards/{shard}/consumers");
    let consumer = "/v2/operator/shards/{shard}/consumers/{consumer}";
    vec![
        // A dead letter may hold a message of any service.
        Route::query::<ListDeadLetters>(letters, shard)
            .item_cursor("id")
            .scope(Permission::ALL.auditing_access()),
        Route::command::<Discard>(Method::Delete, letter, shard).scope(cluster),
        Route::command::<Redrive>(Method::Post, redrive, shard).scope(cluster),
        Route::query::<ListQuarantined>(quarantined, shard).scope(cluster),
        Route::command::<Release>(Method::Delete, entity, shard).scope(cluster.essential()),
        Route::command::<QuarantineEntity>(Method::Put, entity, shard).scope(cluster.essential()),
        Route::query::<ListPendingWork>(pending, shard).item_cursor("id").scope(cluster),
        Route::command::<DiscardPendingWork>(Method::Delete, work, shard)
            .scope(cluster.essential()),
        Route::query::<ReadEvents>(events, shard)
            .item_cursor("offset")
            .scope(log.auditing_access()),
        Route::query::<ListConsumers>(consumers, shard).scope(log.metrics()),
        Route::command::<StorePosition>(Method::Put, consumer, shard).scope(log.unaudited()),
        Route::command::<ForgetConsumer>(Method::Delete, consumer, shard).scope(log),
    ]
}

/// Lists messages that were not handled, oldest first.
#[data(json)]
pub struct ListDeadLetters {
    /// Begins behind this one, with the oldest when not given.
    #[serde(rename = "cursor")]
    pub after: Option<Id>,
}

impl Query for ListDeadLetters {
    type Kind = Shards;
    const TAG: u16 = 1;
    type Reply = DeadLetterPage;
    type Error = Never;
}

/// Some dead letters.
#[data(json)]
#[derive(Default)]
pub struct DeadLetterPage {
    /// Oldest first, at most [`DEAD_LETTERS_PAGE`].
    #[serde(rename = "items")]
    pub letters: Vec<DeadLetterView>,
    /// Where to go on (`cursor`), when there may be more.
    pub next: Option<Id>,
}

/// A message that was not handled, for people.
#[data(json)]
pub struct DeadLetterView {
    pub id: Id,
    /// Kind and name of the sender.
    pub from: String,
    /// Kind and name of the receiver.
    pub to: String,
    /// Name of the command.
    pub command: String,
    /// The command as JSON.
    pub body: String,
    /// When it was given up.
    #[serde(rename = "created_at")]
    pub at: Time,
    /// Stable code of the problem.
    pub code: String,
    /// The problem in a sentence.
    pub detail: String,
}

/// Sends a dead letter again.
#[data(json)]
pub struct Redrive {
    /// Which one.
    pub id: Id,
}

impl Command for Redrive {
    type Kind = Shards;
    const TAG: u16 = 1;
    type Reply = ();
    type Error = DeadLetterError;
}

/// Throws a dead letter away.
#[data(json)]
pub struct Discard {
    /// Which one.
    pub id: Id,
}

impl Command for Discard {
    type Kind = Shards;
    const TAG: u16 = 2;
    type Reply = ();
    type Error = DeadLetterError;
}

refusals! {
    /// Why nothing can be done about a dead letter.
    pub DeadLetterError {
        Unknown => 404 "dead_letter_unknown" "There is no such dead letter in this shard, or not any more.",
    }

    /// Why an entity cannot be released.
    pub ReleaseError {
        Unknown => 404 "not_quarantined" "There is no such entity in this shard that is quarantined.",
    }

    /// Why a shard cannot act on an entity.
    pub ManageEntityError {
        Unknown => 404 "entity_unknown" "There is no such kind, or the key does not fit it.",
        OtherShard { shard: u32 } => 404 "entity_in_other_shard" "The entity is in shard {shard}.",
        NotPending => 404 "pending_work_unknown" "The entity has no such timer or waiting message, or not any more.",
    }
}

/// Commits a record that is later than a time, and replies with its own. No record up to that time can follow.
#[data]
pub struct Tick {
    pub after: Time,
}

impl Command for Tick {
    type Kind = Shards;
    const TAG: u16 = 6;
    type Reply = Time;
    type Error = Never;
}

/// Reads the progress of a shard.
#[data]
pub struct ReadState {}

impl Query for ReadState {
    type Kind = Shards;
    const TAG: u16 = 7;
    type Reply = ShardState;
    type Error = Never;
}

/// The progress of a shard.
#[data]
#[derive(Copy)]
pub struct ShardState {
    /// Time of its last record. A replica with that record has every commit from before the query.
    pub time: Time,
    /// How many shards it routes messages to. The new shard of its own split counts from the handover on.
    pub shards: u32,
    /// Bytes that this activation has copied for a split.
    pub copied_bytes: u64,
}

/// Finds the messages to a key that may still be pending in a shard.
#[data]
pub struct TrackMessages {
    /// The encoded key of the receiver.
    pub key: Vec<u8>,
    /// The last answer of this shard. Envelopes that were sent since then are left out.
    pub previous: Option<MessageLocations>,
}

impl Query for TrackMessages {
    type Kind = Shards;
    const TAG: u16 = 33;
    type Reply = MessageLocations;
    type Error = Never;
}

/// Where messages to a key may be.
#[data]
pub struct MessageLocations {
    /// Receiver and number of the last envelope of each link that is still awaited.
    pub(crate) envelopes: Vec<(ShardId, u64)>,
    pub(crate) has_mailbox: bool,
    /// The shard to query next. None if this one owns the key.
    pub next: Option<ShardId>,
}

impl MessageLocations {
    /// Whether the shard has handled the messages, or forwarded them.
    pub fn is_done(&self) -> bool {
        self.envelopes.is_empty() && !self.has_mailbox
    }
}

/// Adds up the next rows of entities, as far as they are of one slot.
#[data]
pub struct MeasureSlot {
    /// The first key to read: the number of a slot, or the `next` of the last answer.
    pub from: Vec<u8>,
    /// The first slot that is not wanted.
    pub end: u16,
}

impl Query for MeasureSlot {
    type Kind = Shards;
    const TAG: u16 = 8;
    type Reply = RowSizeMeasurement;
    type Error = Never;
}

/// The size of some rows.
#[data]
pub struct RowSizeMeasurement {
    /// Their slot. None if there are no more rows.
    pub slot: Option<u16>,
    /// Bytes of their keys and values.
    pub bytes: u64,
    /// The key at which to resume, if the slot may have more rows.
    pub next: Option<Vec<u8>>,
}

/// Lists the entities that are quarantined until an operator releases them.
#[data(json)]
pub struct ListQuarantined {}

impl Query for ListQuarantined {
    type Kind = Shards;
    const TAG: u16 = 2;
    type Reply = QuarantinedPage;
    type Error = Never;
}

/// Quarantined entities.
#[data(json)]
pub struct QuarantinedPage {
    /// At most [`QUARANTINED_PAGE`]; release some to see more.
    #[serde(rename = "items")]
    pub entities: Vec<QuarantinedView>,
}

/// A quarantined entity, for people.
#[data(json)]
pub struct QuarantinedView {
    pub kind: String,
    /// Its name.
    pub key: String,
    /// Since when.
    pub since: Time,
    /// Why, in at most 1,000 bytes: the command, and its panic or crash.
    pub panic: String,
}

/// Ends the quarantine of an entity. Its due timers and waiting messages then run in order.
#[data(json)]
pub struct Release {
    /// Its kind.
    pub kind: String,
    /// Its name.
    pub key: String,
}

impl Command for Release {
    type Kind = Shards;
    const TAG: u16 = 3;
    type Reply = ();
    type Error = ReleaseError;
}

/// Quarantines an entity. Its requests are refused, and its timers and messages wait until it is released.
#[data(json)]
pub struct QuarantineEntity {
    /// Its kind.
    pub kind: String,
    /// Its key.
    pub key: String,
}

impl Command for QuarantineEntity {
    type Kind = Shards;
    const TAG: u16 = 30;
    type Reply = ();
    type Error = ManageEntityError;
}

/// Lists the timers and waiting messages of an entity, in the order in which they run.
#[data(json)]
pub struct ListPendingWork {
    /// Its kind.
    pub kind: String,
    /// Its key.
    pub key: String,
    /// Begins behind this one, with the first when not given.
    #[serde(rename = "cursor")]
    pub after: Option<Id>,
}

impl Query for ListPendingWork {
    type Kind = Shards;
    const TAG: u16 = 30;
    type Reply = PendingPage;
    type Error = ManageEntityError;
}

/// Some timers and waiting messages.
#[data(json)]
pub struct PendingPage {
    /// At most [`PENDING_PAGE`].
    #[serde(rename = "items")]
    pub pending: Vec<PendingView>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<Id>,
}

/// A timer or a waiting message.
#[data(json)]
pub struct PendingView {
    pub id: Id,
    /// When the timer is due, or the message has arrived.
    pub due_at: Time,
    /// Name of the command.
    pub command: String,
    /// The kind that has sent the message. A timer has none.
    pub sender_kind: Option<String>,
}

/// Deletes a timer of an entity, or refuses a waiting message. The message becomes a dead letter, unless its sender has
/// asked to be told.
#[data(json)]
pub struct DiscardPendingWork {
    /// The kind of the entity.
    pub kind: String,
    /// The key of the entity.
    pub key: String,
    /// The id of the timer or message.
    pub id: Id,
}

impl Command for DiscardPendingWork {
    type Kind = Shards;
    const TAG: u16 = 31;
    type Reply = ();
    type Error = ManageEntityError;
}

/// Reports a handler that has ended its node's process. A repeat changes nothing.
#[data]
pub struct ReportFault {
    /// The handler, and how it failed.
    pub fault: HandlerFault,
}

impl Command for ReportFault {
    type Kind = Shards;
    const TAG: u16 = 32;
    type Reply = ();
    type Error = ManageEntityError;
}

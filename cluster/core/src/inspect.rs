//! Queries for the operator's view of entities. The answers hold stored bytes, with credentials: the requesting node
//! redacts them.

use entity::{EntityAddress, Id, Never, Query, Time, data};

use crate::envelope::DeadLetter;
use crate::slots::Shards;

/// Most rows of one table, timers or dead letters in a view.
pub const PAGE_MAX: usize = 100;

/// Reads an entity without running a handler. Every kind answers it with an [`EntityContents`], to operators only.
#[data]
pub struct ReadEntity {
    /// The tag of one table or stream, and the key at which its page begins. Without it, the first rows of each.
    pub table: Option<(u8, Vec<u8>)>,
}

impl ReadEntity {
    /// Its tag among the queries of every kind.
    pub const TAG: u16 = u16::MAX;
}

/// An entity at one moment. Head and tables of a hidden kind are empty. After a crash of the entity, so is each value that
/// only its `Default` or an upgrade could show.
#[data(secret)]
pub struct EntityContents {
    pub shard: u32,
    /// Since when it is quarantined.
    pub quarantined_at: Option<Time>,
    pub head: Vec<u8>,
    pub tables: Vec<TablePage>,
    /// Its next wake-ups: time, tag of the command, and body.
    pub timers: Vec<(Time, u16, Vec<u8>)>,
    /// How many wake-ups it has.
    pub timer_count: u64,
}

/// Some rows of a table, or items of a stream.
#[data(secret)]
pub struct TablePage {
    pub tag: u8,
    /// Encoded keys and rows.
    pub rows: Vec<(Vec<u8>, Vec<u8>)>,
    /// The key of the next row, if there is one.
    pub next: Option<Vec<u8>>,
}

/// Searches the next dead letters of a shard for those from or to an entity.
#[data]
pub struct FindDeadLetters {
    pub entity: EntityAddress,
    /// The search begins after this dead letter.
    pub after: Id,
}

impl Query for FindDeadLetters {
    type Kind = Shards;
    const TAG: u16 = 21;
    type Reply = DeadLetterSearchStep;
    type Error = Never;
}

/// The result of one step of a search.
#[data(secret)]
pub struct DeadLetterSearchStep {
    /// Oldest first.
    pub letters: Vec<(Id, DeadLetter)>,
    /// The cursor for the next search (`after`), if there may be more.
    pub next: Option<Id>,
}

/// Finds the next entities of a kind that have a head, a row or an item in a shard.
#[data(secret, release = 5)]
pub struct ScanEntities {
    pub kind: u16,
    /// The first key to read: the number of a slot, or the `next` of the last answer.
    pub from: Vec<u8>,
    /// Most entities wanted.
    pub limit: u16,
    pub wants_heads: bool,
}

impl Query for ScanEntities {
    type Kind = Shards;
    const TAG: u16 = 34;
    type Reply = EntityScanStep;
    type Error = Never;
}

/// The result of one step of a scan. It may be empty although more entities follow.
#[data(secret, release = 5)]
pub struct EntityScanStep {
    /// Encoded keys, each with its head if that is wanted and stored.
    pub entities: Vec<(Vec<u8>, Option<Vec<u8>>)>,
    /// The key at which to resume, which may be another shard's. It is `from` if a split has moved that slot.
    pub next: Vec<u8>,
}

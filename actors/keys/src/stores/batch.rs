//! Batches of Redis commands, their outcomes, and channels, as the contract has them.

use entity::{Gather, Id, Offset, data};

use crate::stores::api::{Binary, Blob, Budget};

/// Commands of some connections to one partition. They run in order, until the batch has done enough for one turn.
#[data]
pub struct Batch {
    /// As many as fit into a command.
    pub units: Vec<Unit>,
    /// The memory of the partition, if it is volatile: it forgets that with everything else.
    pub budget: Option<Budget>,
    /// Seeds the random choices of commands.
    pub seed: u64,
    /// Names the sender in [`Ready`].
    pub sender: u64,
}

/// What is atomic: a command, or a transaction.
#[data]
pub struct Unit {
    /// Its calls, behind each other.
    pub calls: Blob,
    /// How they run.
    pub mode: Mode,
    /// The selected database.
    pub database: u8,
    /// Whether the reply is in RESP3.
    pub is_resp3: bool,
    /// Whether commands that write are refused.
    pub is_read_only: bool,
}

/// How the calls of a unit run.
#[data]
#[derive(Copy)]
pub enum Mode {
    /// One call, which may block.
    Single,
    /// One call that has blocked before. It passes over keys of other types.
    Retry,
    /// `EXEC`.
    Transaction {
        /// How many of the first calls are watched keys instead: database (1 byte), key, stamp (8 bytes).
        watches: u32,
    },
}

/// Runs a batch.
#[data]
pub struct Run(pub Batch);

/// Runs a batch although the disk is full. Commands that would need room get an error.
#[data]
pub struct RunFreeing(pub Batch);

/// Runs a batch that only reads.
#[data]
pub struct Read {
    /// The batch.
    pub batch: Batch,
    /// Inline bytes of a long reply that the sender has already.
    pub skip_bytes: u64,
}

/// What a batch has done.
#[data]
pub struct Ran {
    /// Of its first units. The others have not run.
    pub outcomes: Vec<Outcome>,
    /// For blocked calls, at most [`SIGNALS_MAX`](crate::stores::api::SIGNALS_MAX).
    pub signals: Vec<Signal>,
    /// What a query has read, which it cannot count itself.
    pub reads: CountReads,
}

/// What has become of a unit.
#[data]
pub enum Outcome {
    /// The reply, in RESP.
    Reply(Blob),
    /// A part of a reply that is too long for one answer. Its sender reads again for the next part.
    Part {
        /// All chunks, and some of the inline bytes.
        reply: Blob,
        /// How many inline bytes the whole has.
        inline_bytes: u64,
        /// Tells whether parts are of the same whole.
        digest: u64,
    },
    /// It has found nothing, and waits.
    Blocked(Blocked),
    /// The stamp of each key of a `WATCH`, which changes when the key does.
    Watched(Vec<u64>),
}

/// A call that waits for keys.
#[data]
pub struct Blocked {
    /// The marks of its keys.
    pub marks: Vec<u64>,
    /// How long it waits, in milliseconds; 0 is for ever.
    pub timeout_ms: u64,
    /// Words that retries have in other form, by their index: `$` as the id that it has meant.
    pub pinned: Vec<(u32, Binary)>,
}

/// A key may have something for blocked calls.
#[data]
#[derive(Copy)]
pub struct Signal {
    /// A hash of database, key and type; [`Signal::ALL`] for every key.
    pub mark: u64,
    /// For how many of them at most.
    pub count: u64,
}

impl Signal {
    /// Every blocked call has to try again.
    pub const ALL: Self = Self { mark: 0, count: u64::MAX };
}

/// The signals of a batch: an item of the stream that nodes with blocked calls follow, and the command that appends it.
#[data]
pub struct Ready {
    /// [`Batch::sender`], which has them from its reply already.
    pub sender: u64,
    /// At most [`SIGNALS_MAX`](crate::stores::api::SIGNALS_MAX).
    pub signals: Vec<Signal>,
}

/// Adds to the hits and misses of a partition.
#[data]
#[derive(Copy, Default)]
pub struct CountReads {
    /// Keys that were there.
    pub hits: u32,
    /// Keys that were not.
    pub misses: u32,
}

impl Gather for CountReads {
    fn gather(&mut self, other: Self) {
        self.hits = self.hits.saturating_add(other.hits);
        self.misses = self.misses.saturating_add(other.misses);
    }
}

/// Stores a chunk for a unit that follows, and replies its id. It is removed after some seconds unless a key holds it.
#[data]
pub struct Stage(pub Binary);

/// Asks for a chunk that a reply names.
#[data]
pub struct ReadChunk(pub u64);

/// Sets how many subscribers a node has, and renews its lease. The reply is the last offset of the messages so far.
#[data]
pub struct Listen {
    /// Names the node, for as long as its lease lasts.
    pub listener: Id,
    /// Whether the node had no subscribers, so that a lease may begin. One ends with its last subscriber.
    pub is_first: bool,
    /// What has changed; as many as fit into a command.
    pub changes: Vec<(Topic, u32)>,
}

/// Where a listener begins.
#[data]
pub struct Listening(pub Offset);

/// What clients subscribe to.
#[data]
#[derive(Ord, PartialOrd)]
pub enum Topic {
    /// A channel.
    Channel(Binary),
    /// The channels that match a glob pattern.
    Pattern(Binary),
}

/// Messages of channels: an item of the stream that nodes with subscribers follow, and the command that publishes them.
#[data]
#[derive(Default)]
pub struct Published(pub Vec<(Binary, Blob)>);

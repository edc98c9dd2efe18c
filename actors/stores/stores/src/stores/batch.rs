//! Batches of Redis commands, and their outcomes.

use entity::{Gather, data};
use resp::request::{RespCall, split_encoded};

use crate::stores::blob::{Binary, ChunkedBytes};
use crate::stores::old_layouts::BatchResultV1;
use crate::stores::store::StoreMemoryBudget;

/// Commands of some connections to one partition. They run in order, until the batch has done enough for one turn.
#[data(json)]
pub struct StoreBatch {
    /// As many as fit into a command: at most 64,000 bytes.
    pub units: Vec<BatchUnit>,
    /// The memory of the partition, if it is volatile: it forgets that with everything else.
    pub budget: Option<StoreMemoryBudget>,
    /// Seeds the random choices of commands.
    pub seed: u64,
    /// Names the sender in [`Ready`].
    pub sender: u64,
}

/// A command, a transaction, or some commands of a pipeline.
#[data(json)]
pub struct BatchUnit {
    /// Its calls, concatenated, after [its client](BatchUnit::with_client) if that matters.
    pub calls: ChunkedBytes,
    /// How they run.
    pub mode: UnitMode,
    /// The selected database.
    pub database: u8,
    /// Whether the reply is in RESP3.
    pub is_resp3: bool,
    /// Whether commands that write are refused.
    pub is_read_only: bool,
}

impl BatchUnit {
    /// The inline bytes of each piece that is atomic and has a reply: each call of a pipeline, or else the whole.
    pub fn pieces(&self) -> impl Iterator<Item = &[u8]> {
        let mut rest = Some(&self.calls.inline.0[..]);
        std::iter::from_fn(move || match self.mode {
            UnitMode::Pipeline => split_encoded(rest.as_mut()?),
            UnitMode::Single | UnitMode::Retry | UnitMode::Transaction { .. } => rest.take(),
        })
    }

    /// Puts the id of their client before some calls, as a call without a name.
    pub fn with_client(client: u64, calls: &[u8]) -> Vec<u8> {
        [&RespCall::of(&[&[][..], &client.to_le_bytes()]).into_bytes(), calls].concat()
    }

    /// Takes the id of their client from the front of some calls, if it is there.
    pub fn split_client(calls: &mut &[u8]) -> Option<u64> {
        // Two words, of 0 and of 8 bytes.
        let (client, rest) =
            calls.strip_prefix(b"\x02\0\0\0\0\0\0\0\x08\0\0\0")?.split_first_chunk()?;
        *calls = rest;
        Some(u64::from_le_bytes(*client))
    }
}

/// How the calls of a unit run.
#[data(json)]
#[derive(Copy)]
pub enum UnitMode {
    /// One call, which may block.
    Single,
    /// One call that has blocked before. It passes over keys of other types.
    Retry,
    /// `EXEC`.
    Transaction {
        /// How many of the first calls are watched keys instead: database (1 byte), key, stamp (8 bytes).
        watches: u32,
    },
    /// Inline calls that do not block. A turn may end between them.
    Pipeline,
}

#[data]
pub struct Run(pub StoreBatch);

/// Runs a batch although the disk is full. Commands that would need room get an error.
#[data]
pub struct RunFreeing(pub StoreBatch);

/// Runs a batch that only reads.
#[data]
pub struct Read {
    pub batch: StoreBatch,
    /// Always 0. It keeps its place in the layout.
    pub skip_bytes: u64,
}

/// The result of a batch.
#[data(version = 2, previous = BatchResultV1)]
pub struct BatchResult {
    /// At most one for each [piece](BatchUnit::pieces) of its units, from the first on. The pieces after those have not run.
    pub outcomes: Vec<UnitOutcome>,
    /// For blocked calls, at most [`SIGNALS_MAX`](crate::stores::api::SIGNALS_MAX).
    pub signals: Vec<KeyReadySignal>,
    /// The hits and misses of a query, which cannot store them itself.
    pub reads: CountReads,
    /// The steps that each outcome has taken, so at most one number for each piece.
    pub steps: Vec<u64>,
}

/// The result of a unit.
#[data(json)]
pub enum UnitOutcome {
    /// The reply, in RESP.
    Reply(ChunkedBytes),
    /// Never sent. It keeps its place in the layout.
    Part {
        /// All chunks, and some of the inline bytes.
        reply: ChunkedBytes,
        /// How many inline bytes the whole has.
        inline_bytes: u64,
        /// Tells whether parts are of the same whole.
        digest: u64,
    },
    /// The call found nothing, and blocks.
    Blocked(BlockedOnKeys),
    /// The stamp of each key of a `WATCH`, which changes when the key does: at most 1,000.
    Watched(Vec<u64>),
    /// The short replies of consecutive quick calls of one [pipeline](UnitMode::Pipeline). None is an error.
    Replies {
        /// In RESP.
        replies: Binary,
        /// Their number.
        count: u32,
    },
}

impl UnitOutcome {
    /// Number of the pieces that it answers.
    pub fn count(&self) -> usize {
        if let Self::Replies { count, .. } = self { *count as usize } else { 1 }
    }
}

/// A call that waits for keys.
#[data(json)]
pub struct BlockedOnKeys {
    /// The marks of its keys, at most 1,000.
    pub marks: Vec<u64>,
    /// How long it waits, in milliseconds; 0 is for ever.
    pub timeout_ms: u64,
    /// Arguments that retries replace, by index: `$` becomes the id that it resolved to. At most one for each key.
    pub pinned: Vec<(u32, Binary)>,
}

/// A key may have something for blocked calls.
#[data(json)]
#[derive(Copy)]
pub struct KeyReadySignal {
    /// A hash of database, key and type; [`KeyReadySignal::ALL`] for every key.
    pub mark: u64,
    /// How many blocked calls to wake at most.
    pub count: u64,
}

impl KeyReadySignal {
    /// Every blocked call has to try again.
    pub const ALL: Self = Self { mark: 0, count: u64::MAX };
}

/// The signals of a batch: an item of the stream that nodes with blocked calls follow, and the command that appends it.
#[data]
pub struct Ready {
    /// [`StoreBatch::sender`], which already has these signals from its reply.
    pub sender: u64,
    /// At most [`SIGNALS_MAX`](crate::stores::api::SIGNALS_MAX).
    pub signals: Vec<KeyReadySignal>,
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

/// Reads a chunk that a reply names.
#[data]
pub struct ReadChunk(pub u64);

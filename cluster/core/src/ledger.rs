//! Ledger: the executor's interface to the durable log and rows of its shard.

use bytes::Bytes;
use entity::Time;
use entity::transaction::{Range, RowReadResult, RowRequest};

use crate::record::{Fence, Record};
use crate::slots::ShardId;

/// The durable history and state of one shard, as one node sees it.
///
/// There are three implementations: replicated by Raft, in `FoundationDB`, and in memory. No method blocks: slow
/// operations are started here and end as a [`LedgerCompletion`]. [`crate::conformance`] specifies the behaviour.
pub trait Ledger {
    /// Starts a takeover of the shard. Ends as [`LedgerCompletion::Claimed`] or [`LedgerCompletion::NotClaimed`].
    fn claim(&mut self);

    /// Whether a small record with this many commands should stay open, because it could not be replicated yet anyway.
    /// The ledger wakes its caller when that has changed, as it does for a completion.
    fn is_gathering(&mut self, _commands: usize) -> bool {
        false
    }

    /// Offers an envelope of the record that is proposed next. A log that also holds the receiver may pass it on at once,
    /// as [`LedgerCompletion::Chained`]. The sender still sends it after the commit.
    fn chain(&mut self, _to: ShardId, _envelope: &Bytes) {}

    /// Proposes a record. Ends as [`LedgerCompletion::Committed`], [`LedgerCompletion::Lost`] or [`LedgerCompletion::Unknown`].
    /// Completions of several records may arrive in any order.
    fn commit(&mut self, record: Record);

    /// Requests proof that no other activation had begun at the time of the call: a read index. Ends as
    /// [`LedgerCompletion::Barrier`].
    fn barrier(&mut self, ticket: u64);

    /// Reads a committed row, if it is in memory.
    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>>;

    /// Reads committed rows, if they are in memory.
    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>>;

    /// Brings committed rows into memory. Ends as [`LedgerCompletion::Fetched`] or [`LedgerCompletion::Unreadable`].
    fn fetch(&mut self, ticket: u64, want: RowRequest);

    /// Hints that rows will soon be read. It has no completion.
    fn prefetch(&self, _keys: &mut dyn Iterator<Item = Bytes>) {}

    /// Takes the next completion, if there is one.
    fn poll(&mut self) -> Option<LedgerCompletion>;
}

/// The result of an asynchronous operation of a [`Ledger`].
///
/// A completion may belong to an activation that is already over: fences and tickets identify it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum LedgerCompletion {
    /// The shard is taken over: every record of earlier activations has been applied here, and none
    /// can follow.
    Claimed {
        /// Number of the new activation, higher than all earlier ones.
        activation: u64,
        /// Time of the last record.
        time: Time,
    },
    /// Another node leads the shard.
    NotClaimed,
    /// The record with this fence is durable and applied here, and so are all earlier records of its activation.
    Committed { fence: Fence },
    /// The record was refused, mostly because another activation has begun. It has no effect.
    Lost { fence: Fence },
    /// The record may or may not become durable.
    Unknown { fence: Fence },
    /// A record with an envelope to this shard is in the log, and the next record of this shard commits only if that one
    /// does. The log waits briefly for it, so that both share an entry.
    Chained {
        /// None if the shard has sent it to itself.
        envelope: Option<Bytes>,
    },
    /// A barrier ended.
    Barrier {
        /// The ticket passed to [`Ledger::barrier`].
        ticket: u64,
        /// Whether this activation was still the current one.
        holds: bool,
    },
    /// A fetch has completed.
    Fetched {
        /// The ticket passed to [`Ledger::fetch`].
        ticket: u64,
        rows: FetchResult,
    },
    /// The requested rows cannot be read. The activation ends, because another replica may have them.
    Unreadable,
}

/// The result of [`Ledger::fetch`].
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum FetchResult {
    /// For [`RowRequest::Row`].
    Row(Option<Bytes>),
    /// For [`RowRequest::Rows`].
    Rows(Vec<(Bytes, Bytes)>),
}

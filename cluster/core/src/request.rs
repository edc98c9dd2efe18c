//! Requests to a shard, answers, and failures.

use std::fmt;

use bytes::Bytes;
use entity::registry::EncodedOutcome;
use entity::transaction::TransactionLimit;
use entity::{Caller, EntityAddress, Id, Problem, ProblemClass, Time};

use crate::limits::OUTSIDE_KEYS_MAX;
pub use crate::trace::Trace;

/// Longest checkpoint, in bytes. With the longest reply it still fits into a value of `FoundationDB`.
pub const CHECKPOINT_BYTES_MAX: usize = 32_000;

/// Prefix of the idempotency keys of a request's later commands. Only its first command counts against
/// [`OUTSIDE_KEYS_MAX`].
pub const UNCOUNTED_PREFIX: &str = "+";

/// A command or a query to an entity.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct EntityRequest {
    pub to: EntityAddress,
    pub caller: Caller,
    pub verb: RequestKind,
    /// Tag of the command or query.
    pub tag: u16,
    /// The command or query, encoded.
    pub body: Bytes,
    pub trace: Trace,
}

/// Whether a request may change something.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum RequestKind {
    /// May change state. A repeat with the same id has no second effect.
    Command(RequestId),
    /// Changes nothing, and needs no id.
    Query,
}

/// Idempotency id of a command: a repeat has no second effect, and gets the first reply.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum RequestId {
    /// An `Idempotency-Key` that a client chose. Kept for [`IDEMPOTENCY_KEY_TTL`](crate::limits).
    Outside {
        /// Scope of the key.
        account: Id,
        /// The key, at most [`KEY_BYTES_MAX`](crate::limits::KEY_BYTES_MAX) bytes.
        key: String,
        /// Fingerprint of the whole request: a different request under the same key is refused.
        fingerprint: [u8; 32],
        /// The sender's earlier results that led to this command. It is stored with the reply, and a repeat with
        /// another checkpoint gets [`ShardFailure::Repeated`]. Boxed, to keep other requests small.
        checkpoint: Option<Box<Bytes>>,
    },
    /// An id that roost assigned to an internal command. Kept until acknowledged, and at most
    /// [`COMMAND_AGE_MAX`](crate::limits::COMMAND_AGE_MAX).
    Inside {
        /// The incarnation of the sender, combined with the target shard. Never reused.
        sender: u64,
        /// Counts the sender's commands to this shard, from 1.
        number: u64,
        /// When the command was first sent: the sender's clock, or the shard's time where that is known
        /// to be later.
        birth: Time,
        /// The sender has received the answers of all numbers up to this one.
        acknowledged: u64,
    },
}

impl RequestId {
    /// An id from a client's idempotency key, without a checkpoint.
    pub fn outside(account: Id, key: String, fingerprint: [u8; 32]) -> Self {
        Self::Outside { account, key, fingerprint, checkpoint: None }
    }

    /// Its checkpoint; empty if it has none.
    pub fn checkpoint(&self) -> &[u8] {
        match self {
            Self::Outside { checkpoint: Some(checkpoint), .. } => checkpoint,
            Self::Outside { .. } | Self::Inside { .. } => &[],
        }
    }
}

/// The stored result of the first command with an id.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct FirstCommand {
    /// The checkpoint that it came with; empty if it had none.
    pub checkpoint: Bytes,
    /// Its reply or refusal.
    pub outcome: EncodedOutcome,
}

/// The response to a request.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ShardResponse {
    /// The entity replied or refused, and all state that it read is durable.
    Outcome(EncodedOutcome),
    /// The request got no reply or refusal from the entity.
    Failure(ShardFailure),
}

/// Why a request got no reply or refusal from its entity.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ShardFailure {
    /// The shard is now elsewhere, or not yet ready. Nothing happened: retry freely.
    Moved,
    /// There is no such shard.
    NoSuchShard,
    /// The shard is overloaded. Nothing happened: retry later.
    Overloaded,
    /// The outcome is unknown: retry with the same id.
    Unknown,
    /// The command is too old to be deduplicated. This attempt was not executed.
    Expired,
    /// Its key was used for another request.
    KeyReused,
    /// Another attempt of the request has used the id, perhaps for another command. This one was not executed.
    Repeated(Box<FirstCommand>),
    /// The account has used too many keys.
    TooManyKeys,
    /// The idempotency key, the body or the entity's key is too long.
    TooLong {
        /// The part that is too long.
        what: &'static str,
        /// Its limit, in bytes.
        bytes_max: usize,
    },
    /// The kind, tag or layout is unknown.
    Malformed,
    /// The handler reached a limit. Nothing happened.
    Limit(TransactionLimit),
    /// The entity's stored state cannot be read: it is corrupt, or of a later release.
    Unreadable,
    /// The handler panicked. Nothing happened.
    Panicked,
    /// The entity is quarantined, and waits for an operator.
    Quarantined,
    /// The disk is full. Nothing happened; commands that free space are still accepted.
    StorageFull,
}

impl ShardFailure {
    /// Whether the request certainly had no effect, and may be retried with another id.
    pub fn is_without_effect(&self) -> bool {
        !matches!(self, Self::Unknown | Self::Expired | Self::Repeated(_))
    }

    /// Whether the failure needs an operator: the stored state or the program is at fault.
    pub fn is_for_people(&self) -> bool {
        matches!(self, Self::Unreadable | Self::Panicked | Self::Quarantined)
    }

    /// Its HTTP status and stable code.
    pub fn class(&self) -> ProblemClass {
        let (status, code) = match self {
            Self::Moved => (503, "shard_moved"),
            Self::NoSuchShard => (404, "shard_unknown"),
            Self::Overloaded => (503, "overloaded"),
            Self::Unknown | Self::Repeated(_) => (503, "outcome_unknown"),
            Self::Expired => (409, "request_expired"),
            Self::KeyReused => (422, "idempotency_key_reused"),
            Self::TooManyKeys => (429, "too_many_idempotency_keys"),
            Self::TooLong { .. } => (413, "too_long"),
            Self::Malformed => (400, "malformed"),
            Self::Limit(limit) => return limit.class(),
            Self::Unreadable => (500, "entity_unreadable"),
            Self::Panicked => (500, "handler_panicked"),
            Self::Quarantined => (503, "entity_quarantined"),
            Self::StorageFull => (507, "storage_full"),
        };
        ProblemClass { status, code }
    }

    /// The problem that an outside caller receives.
    pub fn problem(&self) -> Problem {
        self.class().because(self.to_string())
    }
}

impl fmt::Display for ShardFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Moved => write!(f, "The shard has no leader now. Nothing happened; try again."),
            Self::NoSuchShard => write!(f, "There is no such shard."),
            Self::Overloaded => {
                write!(f, "Overloaded: queues are full. Nothing happened; try again later.")
            }
            Self::Unknown | Self::Repeated(_) => {
                write!(
                    f,
                    "Unknown outcome: the request may have been committed. Repeat it with the same Idempotency-Key."
                )
            }
            Self::Expired => {
                write!(f, "The request is too old to be repeated. Look at what is there.")
            }
            Self::KeyReused => {
                write!(f, "This Idempotency-Key was used for another request. Use a new one.")
            }
            Self::TooManyKeys => {
                write!(
                    f,
                    "The account has used {OUTSIDE_KEYS_MAX} Idempotency-Keys within a day, as many as it may. \
                     Send the request without one, or wait."
                )
            }
            Self::TooLong { what, bytes_max } => {
                write!(f, "The {what} is too long: at most {bytes_max} bytes are allowed.")
            }
            Self::Malformed => write!(f, "Nothing here understands this request."),
            Self::Limit(TransactionLimit::HeadBytes) => {
                write!(
                    f,
                    "The state of the entity would exceed {} bytes. Nothing happened; keep collections that grow in a table.",
                    entity::limits::HEAD_BYTES_MAX
                )
            }
            Self::Limit(limit) => {
                write!(
                    f,
                    "The request does too much at once ({}). Make it smaller.",
                    limit.class().code
                )
            }
            Self::Unreadable => {
                write!(
                    f,
                    "The stored state of this entity cannot be decoded. Report it to an operator."
                )
            }
            Self::Panicked => {
                write!(f, "Internal error: the handler panicked. Nothing happened; report it.")
            }
            Self::Quarantined => {
                write!(f, "The entity is quarantined. An operator has to release it.")
            }
            Self::StorageFull => {
                write!(f, "The disk is full. Nothing happened; delete something, or add a disk.")
            }
        }
    }
}

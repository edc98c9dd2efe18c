//! Every limit of a shard. Reaching one slows callers down or refuses them (back-pressure), and never loses
//! anything.

use std::time::Duration;

/// Most requests that wait in one shard. More are refused with `overloaded`: at 100,000 commands a second this is 80 ms
/// of work, beyond which a caller should back off.
pub const QUEUE_MAX: usize = 8_192;

/// A full queue still admits requests whose caller and entity hold less than `1 / QUEUE_RESERVED` of it.
pub const QUEUE_RESERVED: usize = 128;

/// The cost of a record's byte in the fair queue, in nanoseconds: about the CPU time of three replicas.
pub const LOG_BYTE_NANOS: u64 = 20;

/// A step begins no further work when its handlers have taken this long, so that consensus and other shards get the thread.
pub const STEP_TIME: Duration = Duration::from_millis(1);

/// After a handler has taken this long, it and its entity run detached from the shard's thread.
pub const HANDLER_SLOW: Duration = Duration::from_millis(5);

/// The latency that two thread switches add to a detached run on a busy machine.
pub const DETACH_OVERHEAD: Duration = Duration::from_micros(250);

/// The assumed bound on how far the time of a detached run lags behind its shard's last record.
pub const DETACHED_AGE_MAX: Duration = Duration::from_secs(10);

/// Most commands in one record.
pub const BATCH_COMMANDS_MAX: usize = 512;

/// A record is closed above this many bytes. The effects, head and reply of one more command, and pending removals, fit
/// on top of that.
pub const BATCH_BYTES: usize = 128 * 1024;

/// A record with fewer commands keeps batching while another one is in flight: replicating a record to three nodes
/// costs many times as much as a small command.
pub const BATCH_COMMANDS_EAGER: usize = 64;

/// Size at which a record is proposed at once, however few its commands, in bytes.
pub const BATCH_BYTES_EAGER: usize = 32 * 1024;

/// Most messages of an envelope that is chained. More would delay the sender's reply, and would rarely be handled in time.
pub const CHAINED_MESSAGES_MAX: usize = 16;

/// Most records proposed and not yet committed: enough to fill the time of one round trip.
pub const RECORDS_IN_FLIGHT_MAX: u64 = 8;

/// Bytes of rows in one part of a journal, unless one row has more.
pub const JOURNAL_PART_BYTES: usize = 64_000;

/// Parts that a journal writes or reads at once. The records of other entities wait for no more than these of a large
/// command.
pub const JOURNAL_STEP_PARTS: usize = 4;

/// A command that allows bulk writes gets a journal if its rows would fill more parts.
pub const JOURNAL_ABOVE_PARTS: usize = 8;

/// How long volatile entities stay suspended after the last request to suspend them. It expires because the transfer of
/// leadership may fail.
pub const SUSPENSION_TTL: Duration = Duration::from_secs(3);

/// Most commands handled in one step, so that the shards of a node get their turns.
pub const STEP_COMMANDS_MAX: usize = 2_048;

/// Longest `Idempotency-Key`, in bytes.
pub const KEY_BYTES_MAX: usize = 255;

/// How long a reply under an `Idempotency-Key` is kept.
pub const IDEMPOTENCY_KEY_TTL: Duration = Duration::from_hours(24);

/// Most `Idempotency-Key`s of one account within [`IDEMPOTENCY_KEY_TTL`], counted per slot: an account's
/// own entities share one.
pub const OUTSIDE_KEYS_MAX: u32 = 10_000;

/// Maximum age at which an internal command is still executed.
pub const COMMAND_AGE_MAX: Duration = Duration::from_mins(2);

/// How far the clock of a sender may be ahead of a shard. Commands dated further ahead are refused.
pub const SKEW_MAX: Duration = Duration::from_mins(1);

/// How long an unacknowledged reply to an internal command is kept: as long as a repeat could be executed.
pub const INSIDE_KEPT: Duration = Duration::from_mins(3);

/// Most commands of one sender to one shard that are not acknowledged.
pub const SENDER_WINDOW: u64 = 16_384;

/// Acknowledged replies and envelopes are removed by the next record, or by a record of their own once this many have
/// accumulated.
pub const REMOVALS_GATHERED_MAX: usize = 512;

/// Bytes in the outbox above which a shard refuses commands from outside. Its mailboxes may hold as much, and so may
/// the messages that a quarantine parks for one key.
pub const OUTBOX_BYTES_SOFT: usize = 16 * 1024 * 1024;

/// Bytes in the outbox above which a shard handles only messages that send nothing themselves, except for
/// [`LET_THROUGH`]. It is four times the soft limit, so that a shard whose outbox was filled by commands can still
/// respond to messages. The parked messages of all keys may be as many bytes.
pub const OUTBOX_BYTES_HARD: usize = 4 * OUTBOX_BYTES_SOFT;

/// Messages that may send further ones in each [`RESEND_AFTER`] although the outbox is full. Otherwise shards whose
/// outboxes are full of responses to each other would deadlock.
pub const LET_THROUGH: usize = 64;

/// The lag of a link above which the replies to commands that add to it are delayed. Bursts of less work delay
/// nobody.
pub const LINK_LAG_SOFT: Duration = Duration::from_secs(1);

/// The lag of a link above which such commands are refused: their callers are too many, or do not wait for replies.
pub const LINK_LAG_HARD: Duration = Duration::from_secs(3);

/// Longest delay of a reply. An operation of several commands still ends before its deadline.
pub const REPLY_DELAY_MAX: Duration = Duration::from_secs(1);

/// A receiver that acknowledges nothing for this long counts as down. Its link has no lag then, and only the outbox's
/// bytes are limited.
pub const LINK_SILENCE: Duration = Duration::from_millis(500);

/// Most envelopes to one shard that are sent and not yet acknowledged.
pub const LINK_WINDOW: usize = 64;

/// After this time without an acknowledgement envelopes are sent again.
pub const RESEND_AFTER: Duration = Duration::from_millis(500);

/// Most messages of one link handled before others have their turn.
pub const LINK_TURN: usize = 64;

/// Most wake-ups that wait in one shard; commands that set more are refused `overloaded`. Messages and
/// wake-ups may set more, up to four times as many.
pub const WAKE_UPS_MAX: usize = 1_000_000;

/// A timer or message that panics this often in a row waits in a quarantine.
pub const PANICS_MAX: u32 = 3;

/// Older faults of handlers are ignored, so a shard remembers a release for this long. If the defect is still there, the
/// handler fails again.
pub const FAULT_AGE_MAX: Duration = Duration::from_hours(24);

/// How long a message waits for the release of the application that it needs, before it becomes a dead letter. Its
/// sender may learn first that the release is finalized. Later messages of its link wait too.
pub const FINALIZE_GRACE: Duration = Duration::from_secs(5);

/// Most entities kept in memory by one shard. Others are read from the ledger when needed.
pub const LIVE_MAX: usize = 100_000;

/// A durable entity leaves memory when it has not been used for between this time and twice as long.
pub const IDLE_MIN: Duration = Duration::from_mins(1);

/// The same for an entity that had no stored head, and is not used again after this time.
pub const NEW_IDLE_MIN: Duration = Duration::from_secs(2);

/// Bytes of rows that a shard may cache for each entity that it may keep in memory, so that the cache shrinks with the
/// node's memory.
pub const ROW_CACHE_ENTITY_BYTES: usize = 256;

/// Most bytes of one table in that cache: a few hundred short rows, such as the followers that an author delivers to.
pub const CACHED_TABLE_BYTES_MAX: usize = 64 * 1024;

/// Most keys without a row that are cached for one entity. Each read and write of the entity compares all of them.
pub const CACHED_ABSENT_KEYS_MAX: usize = 8;

/// Most rows read at once while a shard is being taken over.
pub const LOAD_ROWS: usize = 1_000;

/// Most streams of one shard that are followed, each counted once for every node that does.
pub const FOLLOWED_MAX: usize = 1_000_000;

/// Rows that a split reads at once.
pub const SPLIT_PAGE_ROWS: usize = 256;

/// Bytes that a split reads in a second. At full speed the engine would fall behind, and refuse the commands of all shards.
pub const SPLIT_BYTES_PER_SECOND: u64 = 8 * 1024 * 1024;

/// Bytes of rows that a split puts into one record, approximately.
pub const SPLIT_STEP_BYTES: usize = 128 * 1024;

/// Most envelopes to the new shard of a split that are not acknowledged.
pub const SPLIT_WINDOW: usize = 8;

/// Most bytes that are left to send when a shard hands slots over: they are unavailable until these have arrived.
pub const HANDOVER_BYTES_MAX: usize = 256 * 1024;

/// Longest time for which a split holds volatile entities and large commands back while it saves nothing. They are then
/// served for as long, before it tries again.
pub const SPLIT_CLOSING_MAX: Duration = Duration::from_secs(10);

/// Most bytes of changed rows that wait for the new shard of a split. Above that the copy begins again.
pub const SPLIT_BACKLOG_BYTES_MAX: usize = 64 * 1024 * 1024;

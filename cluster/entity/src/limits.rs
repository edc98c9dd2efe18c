//! Every limit of the model. Reaching one is a refusal with a stable code, never a crash.

/// Longest encoded key of an entity, in bytes: its length is one byte of every storage key.
pub const ENTITY_KEY_BYTES_MAX: usize = 255;

/// Longest head, in bytes. A head is read and written whole; collections belong into tables.
pub const HEAD_BYTES_MAX: usize = 64 * 1024;

/// Longest row or stream item, in bytes.
pub const ROW_BYTES_MAX: usize = 64_000;

/// Longest encoded key of a row, in bytes. It fits the key of an S3 object (1,024 bytes) with further fields.
pub const ROW_KEY_BYTES_MAX: usize = 1_100;

/// Longest body of a command or query, in bytes. A command may become a row.
pub const BODY_BYTES_MAX: usize = 64_000;

/// Longest reply to a command, and longest refusal, in bytes: it is kept for repeats, as a row.
pub const REPLY_BYTES_MAX: usize = ROW_BYTES_MAX;

/// Longest outcome that one entity sends to another, in bytes: a reply, or the result of an activity or a workflow. It
/// fits into a message together with its continuation.
pub const OUTCOME_BYTES_MAX: usize = 62_000;

/// Longest continuation, in bytes. One command may send the outcomes of hundreds of jobs.
pub const CONTINUATION_BYTES_MAX: usize = 1_000;

/// Longest answer to a query, in bytes. A page of long rows has to end earlier.
pub const ANSWER_BYTES_MAX: usize = 1_000_000;

/// Longest answer of an entity that [has long ones](crate::Entity::HAS_LONG_ANSWERS), in bytes.
pub const LONG_ANSWER_BYTES_MAX: usize = 512 << 20;

/// Most rows that one scan returns. Read more in pages.
pub const SCAN_ROWS_MAX: usize = 1_000;

/// Longest encoded key in an index of actors, in bytes. With the key of the actor it becomes the key of a row.
pub const INDEX_KEY_BYTES_MAX: usize = 800;

/// Longest encoded summary in an index of actors, in bytes. A full page of them fits into one answer.
pub const SUMMARY_BYTES_MAX: usize = 4_000;

/// Most entries in a page of an index of actors. Each part of the index sends that many.
pub const INDEX_PAGE_MAX: usize = 100;

/// Most rows written by one command.
pub const ROWS_WRITTEN_MAX: usize = 4_096;

/// Most messages sent by one command, counted by target. A larger fan-out has to be spread over several commands.
pub const MESSAGES_MAX: usize = 1_024;

/// Most wake-ups set by one command.
pub const WAKE_UPS_MAX: usize = 64;

/// Most bytes written by one command: rows, messages and wake-ups with their keys. With it a record stays below 1 MB,
/// and never holds up replication for long.
pub const EFFECTS_BYTES_MAX: usize = 500_000;

/// Most bytes written by a command that [allows bulk writes](crate::Context::allow_bulk). It alone bounds their rows.
pub const BULK_BYTES_MAX: usize = 1 << 30;

/// Most bytes of such a command that have to fit into one record: all but the rows of tables.
pub const INLINE_EFFECTS_BYTES_MAX: usize = RECORD_BYTES_MAX - EFFECTS_BYTES_MAX;

/// Longest record, in bytes. It has to fit into an entry of the write-ahead log.
pub const RECORD_BYTES_MAX: usize = 4_000_000;

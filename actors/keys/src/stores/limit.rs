//! Limits of one command, transaction or script. Each is named, with its size, in its error.

use std::fmt;

use entity::data;
use entity::limits::BULK_BYTES_MAX;
use resp::request::CALL_BYTES_MAX;

use crate::stores::api::{INLINE_BYTES_MAX, KEY_BYTES_MAX, TOPIC_BYTES_MAX, WATCHED_MAX};

/// Most steps of the scripts of a unit, and of one comparison of strings. A step is about an instruction of Lua, and all of
/// them take some seconds. Nothing else would end an endless script.
pub const STEPS_MAX: u64 = 500_000_000;

/// Most memory of a script, in bytes.
pub const SCRIPT_MEMORY_BYTES_MAX: usize = lua::MEMORY_BYTES_MAX;

/// Longest reply, in bytes: two of the longest calls. The names of its chunks have to fit into the reply of a command.
pub const REPLY_BYTES_MAX: usize = 2 * CALL_BYTES_MAX;

/// Most bytes that a unit loads into memory. A short call can name the same long value many times.
pub(crate) const LOADED_BYTES_MAX: usize = 512 << 20;

/// A limit of size.
#[data]
#[derive(Copy)]
pub enum Limit {
    /// Of the name of a key.
    KeyBytes,
    /// Of the name of a channel, pattern, consumer group or consumer.
    TopicBytes,
    /// Of the keys that a call waits for.
    BlockedKeys,
    /// Of a call that waits.
    BlockedBytes,
    /// Of a message that is passed to another partition.
    MessageBytes,
    /// Of a call or a transaction.
    CallBytes,
    /// Of the rows that a unit writes.
    WrittenBytes,
    /// Of what a unit loads into memory.
    LoadedBytes,
    /// Of a reply.
    ReplyBytes,
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (size, what) = match self {
            Self::KeyBytes => (KEY_BYTES_MAX, "bytes in a key"),
            Self::TopicBytes => (TOPIC_BYTES_MAX, "bytes in a name"),
            Self::BlockedKeys => (WATCHED_MAX, "keys in a call that blocks"),
            Self::BlockedBytes => (INLINE_BYTES_MAX, "bytes in a call that blocks"),
            Self::MessageBytes => {
                (INLINE_BYTES_MAX, "bytes in a message of a transaction or script")
            }
            Self::CallBytes => (CALL_BYTES_MAX, "bytes in a command or transaction"),
            Self::WrittenBytes => (BULK_BYTES_MAX, "bytes of written rows"),
            Self::LoadedBytes => (LOADED_BYTES_MAX, "bytes in memory"),
            Self::ReplyBytes => (REPLY_BYTES_MAX, "bytes in a reply"),
        };
        write!(f, "more than {size} {what}")
    }
}

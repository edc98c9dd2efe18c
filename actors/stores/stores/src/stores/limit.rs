//! Limits of one command, transaction or script. Each is named in its error.

use std::fmt;

use entity::limits::BULK_BYTES_MAX;
use entity::setting::Settings;
use entity::{Setting, data};
use resp::request::CALL_BYTES_MAX;

use crate::stores::api::{INLINE_BYTES_MAX, KEY_BYTES_MAX, TOPIC_BYTES_MAX, WATCHED_MAX};

/// Most steps of the scripts of a unit, and of one comparison of strings. A step is about an instruction of Lua, and all of
/// them take some seconds. Nothing else would end an endless script.
pub const STEPS_MAX: u64 = 500_000_000;

/// Longest reply, in bytes: two of the longest calls. The names of its chunks have to fit into the reply of a command.
pub const REPLY_BYTES_MAX: usize = 2 * CALL_BYTES_MAX;

/// Memory of one command, transaction or script, in MiB. Its limits are shares of that, and leave an eighth for the reply.
#[derive(Debug)]
pub enum CommandMemoryMib {}

impl Setting for CommandMemoryMib {
    const NAME: &'static str = "stores.command_memory_mib";
    const DEFAULT: u64 = Self::MAX;
    const MIN: u64 = 64;
    const MAX: u64 = 2 * (BULK_BYTES_MAX >> 20) as u64;
}

impl CommandMemoryMib {
    /// Lowers the setting to a third of a node's memory budget, as much as a picture may take.
    pub fn fit_budget(budget_mib: u64, settings: &mut Settings) {
        let mib = (budget_mib / 3).clamp(Self::MIN, settings.get::<Self>());
        settings.set::<Self>(mib).expect("it is clamped to its range");
    }
}

/// The limits of a unit that follow from [`CommandMemoryMib`], in bytes.
#[derive(Clone, Copy)]
pub(crate) struct MemoryLimits {
    /// Of rows and messages.
    pub(crate) written: usize,
    /// A short call can name the same long value many times.
    pub(crate) loaded: usize,
    pub(crate) script: usize,
}

impl MemoryLimits {
    pub(crate) fn of(command_mib: u64) -> Self {
        let bytes = usize::try_from(command_mib << 20).expect("at most 2 GiB");
        Self { written: bytes / 2, loaded: bytes / 4, script: bytes / 8 }
    }
}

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
        // The node that words the error may have another budget than the one that ran the command.
        let memory = CommandMemoryMib::NAME;
        let (size, what) = match self {
            Self::KeyBytes => (KEY_BYTES_MAX, "bytes in a key"),
            Self::TopicBytes => (TOPIC_BYTES_MAX, "bytes in a name"),
            Self::BlockedKeys => (WATCHED_MAX, "keys in a call that blocks"),
            Self::BlockedBytes => (INLINE_BYTES_MAX, "bytes in a call that blocks"),
            Self::MessageBytes => {
                (INLINE_BYTES_MAX, "bytes in a message of a transaction or script")
            }
            Self::CallBytes => (CALL_BYTES_MAX, "bytes in a command or transaction"),
            Self::WrittenBytes => {
                return write!(f, "more written rows than {memory} and the memory budget allow");
            }
            Self::LoadedBytes => {
                return write!(f, "more loaded data than {memory} and the memory budget allow");
            }
            Self::ReplyBytes => (REPLY_BYTES_MAX, "bytes in a reply"),
        };
        write!(f, "more than {size} {what}")
    }
}

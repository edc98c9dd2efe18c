//! Ids, limits and refusals of key-value stores.

use std::fmt;
use std::time::Duration;

use entity::builtin::prelude::*;
use entity::limits::BULK_BYTES_MAX;
use entity::setting::SettingValues;
use resp::request::CALL_BYTES_MAX;

use crate::stores::blob::INLINE_BYTES_MAX;

#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct StoreCatalogId(pub Id);

/// Names one of 256 coordinators.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct TransactionCoordinatorId(pub u8);

entity::key! { StoreCatalogId(Id) TransactionCoordinatorId(u8) }

pub const CATALOG: StoreCatalogId = StoreCatalogId(Id(1));

/// Most stores of a cluster.
pub const STORES_MAX: u32 = 1_000;

/// Most stores on a page: the usage of all their partitions is queried in one step.
pub const PAGE_STORES_MAX: usize = 50;

/// Most access keys of a store.
pub const ACCESS_KEYS_MAX: usize = 50;

/// Longest label of an access key, in characters.
pub const LABEL_CHARS_MAX: usize = 100;

/// Partitions of a new sharded store. More would spread better, and leave less of a pipeline to each batch.
pub const SHARDED_PARTITIONS: u8 = 16;

/// Memory of a volatile store unless another is given, in bytes.
pub const MEMORY_BYTES_DEFAULT: u64 = 256 << 20;

/// Least memory of a volatile store, in bytes.
pub const MEMORY_BYTES_MIN: u64 = 1 << 20;

/// Most memory of a volatile store, in bytes.
pub const MEMORY_BYTES_MAX: u64 = 1 << 40;

/// Numbered databases of a single store. A sharded one has only the first.
pub const DATABASES: u8 = 16;

/// Longest key, in bytes.
pub const KEY_BYTES_MAX: usize = INLINE_BYTES_MAX;

/// Longest name of a channel, pattern, consumer group or consumer, in bytes.
pub const TOPIC_BYTES_MAX: usize = 1_000;

/// Most keys that a connection watches, and that a call waits for: a reply has 8 bytes for each.
pub const WATCHED_MAX: usize = 1_000;

/// Most signals of a batch. More become `KeyReadySignal::ALL`.
pub const SIGNALS_MAX: usize = 100;

/// How long the subscriptions of a node count after its last `Listen`.
pub const LISTENER_TTL: Duration = Duration::from_secs(20);

/// Longest key or prefix over HTTP, in bytes.
pub const HTTP_KEY_BYTES_MAX: usize = 512;

/// Most conditions and writes of a change.
pub const CHANGE_KEYS_MAX: usize = 128;

/// Most bytes of the keys and values of a change: it is one command, and one row while it is prepared.
pub const CHANGE_BYTES_MAX: usize = 48_000;

/// Longest value that is read over HTTP, in bytes: as Base64 it is one answer.
pub const ENTRY_BYTES_MAX: usize = 700_000;

/// Longest time to live, in milliseconds: a hundred years.
pub const TTL_MS_MAX: u64 = 100 * 365 * 24 * 60 * 60 * 1_000;

/// Longest wait of a watch, in milliseconds: within the deadline of a request.
pub const WAIT_MS_MAX: u64 = 5_000;

/// Most keys of a partition under a watched prefix: each poll reads them all.
pub const WATCH_KEYS_MAX: usize = 10_000;

refusals! {
    /// Why there is nothing to say of a store.
    pub UnknownStoreError {
        Unknown => 404 "store_unknown" "There is no such store.",
    }

    /// Why a store is not created.
    pub AddStoreError {
        Memory => 422 "store_memory" "Give a volatile store {MEMORY_BYTES_MIN} to {MEMORY_BYTES_MAX} bytes of memory; a durable one takes neither memory_bytes_max nor eviction.",
        Exists => 409 "store_exists" "There is a store of this name already.",
        Count => 409 "store_count" "There are {STORES_MAX} stores already; delete one first.",
        #[retired]
        Upgrade => 409 "store_upgrade_pending" "The cluster was being upgraded; send a new request.",
    }

    /// Why a store is not imported.
    pub ImportStoreError {
        Exists => 409 "store_exists" "There is a store of this name already.",
        Count => 409 "store_count" "There are {STORES_MAX} stores already; delete one first.",
        Ended => 409 "restore_interrupted" "The restore has stalled for too long. Repeat it.",
        Row => 500 "backup_damaged" "The backup has a row that is none of a store.",
    }

    /// Why the memory of a store is not changed.
    pub SetBudgetError {
        Unknown => 404 "store_unknown" "There is no such store.",
        Memory => 422 "store_memory" "Give a volatile store {MEMORY_BYTES_MIN} to {MEMORY_BYTES_MAX} bytes of memory; a durable one takes neither memory_bytes_max nor eviction.",
    }

    /// Why an access key is not created.
    pub AddStoreKeyError {
        Unknown => 404 "store_unknown" "There is no such store.",
        Label => 422 "store_key_label" "The label is too long; use at most {LABEL_CHARS_MAX} characters.",
        Count => 409 "store_key_count" "The store has {ACCESS_KEYS_MAX} access keys already; delete one first.",
    }

    /// Why a batch has had no effect. `unit` is the index of the unit that was running.
    pub BatchError {
        Dropped => 404 "store_unknown" "There is no such store.",
        Writes => 409 "store_batch_writes" "The batch has to change something; send it as a command.",
        Locked { unit: u32 } => 409 "store_key_locked" "Unit {unit} needs a key that a transaction has locked; try again.",
        ChunkLost { unit: u32 } => 409 "store_chunk_lost" "A chunk of unit {unit} is gone; try again.",
        #[retired]
        TooLarge { unit: u32 } => 413 "store_unit_too_large" "Unit {unit} writes or replies too much.",
        TooSlow { unit: u32 } => 413 "store_unit_too_slow" "Unit {unit} reads or computes too much.",
        ScriptMemory { unit: u32 } => 413 "store_script_memory" "A script of unit {unit} takes too much memory.",
        Defect { unit: u32 } => 500 "store_unit_panicked" "Unit {unit} has met a defect of roost; report it.",
        Limit { unit: u16, limit: StoreSizeLimit } => 413 "store_unit_limit" "Unit {unit} has {limit}.",
    }

    /// Why subscriptions are not recorded.
    pub ListenError {
        Expired => 409 "store_listener_expired" "The lease of the listener has ended; subscribe again.",
    }

    /// Why a client may not use a store over HTTP.
    pub StoreAccessError {
        Denied => 401 "store_access_denied" "Send a key with the scope stores:STORE in the header X-Api-Key.",
        #[retired]
        ReadOnly => 403 "store_read_only" "This access key can only read.",
        Unknown => 404 "store_unknown" "There is no such store.",
    }

    /// Why keys are not read or changed over HTTP.
    #[json]
    pub KeyError {
        Dropped => 404 "store_unknown" "There is no such store.",
        Unknown => 404 "store_key_unknown" "There is no such key.",
        Expired => 409 "store_key_expiring" "The key expires just now; try again.",
        Type => 409 "store_key_type" "The key holds no string; use the Redis protocol.",
        Condition { key: String, version: u64 } => 412 "store_condition_failed" "The key {key:?} has the version {version}, where 0 means that it is not there.",
        Locked => 409 "store_key_locked" "Another transaction has locked a key; nothing has happened, try again.",
        Full => 507 "store_full" "The store is full, and no key has an expiry; delete keys, or give it more memory.",
        EntrySize => 413 "store_value_size" "The value has more than {ENTRY_BYTES_MAX} bytes; use the Redis protocol.",
        WatchSize => 413 "store_watch_size" "More than {WATCH_KEYS_MAX} keys of a partition have the prefix; watch a longer one.",
    }

    /// Why a request for keys is not understood.
    pub KeyInputError {
        KeySize => 422 "store_key_size" "Use keys and prefixes of at most {HTTP_KEY_BYTES_MAX} bytes.",
        Size => 413 "store_change_size" "Use at most {CHANGE_KEYS_MAX} conditions and writes, with {CHANGE_BYTES_MAX} bytes of keys and values; the Redis protocol takes more.",
        Value => 422 "store_value" "Give one of value, value_base64 and delete; a deletion takes no ttl_ms.",
        Base64 => 422 "store_value_base64" "The value is not Base64 with padding.",
        Repeated => 422 "store_key_repeated" "A key is written twice; write it once.",
        Ttl => 422 "store_ttl" "Give a ttl_ms of 1 to {TTL_MS_MAX}.",
        Watch => 422 "store_watch" "Give either key or prefix, and a wait_ms of at most {WAIT_MS_MAX}.",
        Volatile => 409 "store_volatile" "Leases, and transactions over several partitions, need a durable store.",
    }

    /// Why a lease is not given.
    pub LeaseError {
        Held => 409 "store_lease_held" "Another holder has the lease.",
        Lost => 409 "store_lease_lost" "The lease has expired or was released, or the token is not its current one.",
    }

    /// Why the outcome of a transaction is not known.
    pub UndecidedError {
        Undecided => 503 "outcome_unknown" "The transaction has not ended yet, and may still commit. Repeat it with the same Idempotency-Key.",
    }
}

// Limits of one command, transaction or script. Each is named in its error.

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
    pub fn fit_budget(budget_mib: u64, settings: &mut SettingValues) {
        let mib = (budget_mib / 3).clamp(Self::MIN, settings.get::<Self>());
        settings.set::<Self>(mib).expect("it is clamped to its range");
    }
}

/// The limits of a unit that follow from [`CommandMemoryMib`], in bytes.
#[derive(Clone, Copy)]
pub(crate) struct MemoryLimits {
    /// Bytes of rows and messages.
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
#[data(json)]
#[derive(Copy)]
pub enum StoreSizeLimit {
    /// The size of a key's name.
    KeyBytes,
    /// The size of the name of a channel, pattern, consumer group or consumer.
    TopicBytes,
    /// The number of keys that a call waits for.
    BlockedKeys,
    /// The size of a blocked call.
    BlockedBytes,
    /// The size of a message that is passed to another partition.
    MessageBytes,
    /// The size of a call or a transaction.
    CallBytes,
    /// The size of the rows that a unit writes.
    WrittenBytes,
    /// The size of the data that a unit loads into memory.
    LoadedBytes,
    /// The size of a reply.
    ReplyBytes,
}

impl fmt::Display for StoreSizeLimit {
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

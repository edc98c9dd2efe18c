//! Errors of stores: HTTP status, stable code, and message.

use entity::refusals;

use crate::stores::api::{
    ACCESS_KEYS_MAX, CHANGE_BYTES_MAX, CHANGE_KEYS_MAX, ENTRY_BYTES_MAX, HTTP_KEY_BYTES_MAX,
    LABEL_CHARS_MAX, Limit, MEMORY_BYTES_MAX, MEMORY_BYTES_MIN, STORES_MAX, TTL_MS_MAX,
    WAIT_MS_MAX, WATCH_KEYS_MAX,
};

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
        Limit { unit: u16, limit: Limit } => 413 "store_unit_limit" "Unit {unit} has {limit}.",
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

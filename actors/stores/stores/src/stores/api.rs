//! Contract of key-value stores.

use std::time::Duration;

use entity::{Id, contract, data};

pub use crate::stores::batch::{
    Batch, Blocked, CountReads, Mode, Outcome, Ran, Read, ReadChunk, Ready, Run, RunFreeing,
    Signal, Stage, Unit,
};
pub use crate::stores::blob::{Binary, Blob, CHUNK_BYTES_MAX, ChunkRef, Chunker, INLINE_BYTES_MAX};
pub use crate::stores::events::{
    Audience, EventClasses, Invalidated, KeyObservers, KeyspaceSetting, Listen, Listening,
    ObserveKeys, Published, ReadKeyObservers, Topic, TrackingLease,
};
pub use crate::stores::http::change::{
    Action, Applied, Apply, ApplyDeletion, CHANGE_BYTES_MAX, CHANGE_KEYS_MAX, Change, Coordinate,
    CoordinateDeletion, Decision, ENTRY_BYTES_MAX, EntriesPage, FindEntry, Fingerprint, Finish,
    Finished, ForgetTransaction, HTTP_KEY_BYTES_MAX, KeyCondition, KeyEntry, PageEntries, Prepare,
    ReadDecision, TTL_MS_MAX, Vote, WAIT_MS_MAX, WATCH_KEYS_MAX, WrittenKey,
};
pub use crate::stores::http::coordinator::DECISION_TTL;
pub use crate::stores::import::{ImportStore, StoreImportStep};
pub use crate::stores::limit::{CommandMemoryMib, Limit, REPLY_BYTES_MAX, STEPS_MAX};
pub use crate::stores::partition::import::ImportPartition;
pub use crate::stores::refusals::{
    AddStoreError, AddStoreKeyError, BatchError, ImportStoreError, KeyError, KeyInputError,
    LeaseError, ListenError, SetBudgetError, StoreAccessError, UndecidedError, UnknownStoreError,
};
pub use crate::stores::slot::{PartitionId, SLOTS, slot_of};
pub use crate::stores::store::{
    Budget, Eviction, Layout, STORE_DATA, STORES_SCOPE, Store, StoreDurability, StoreKey,
    StoreKeyView, StoreName, StoreUsage,
};

contract! {
    /// The one list of all stores.
    pub Catalogs(CatalogId) "stores.catalog" {
        commands {
            1: AddStore -> Store | AddStoreError,
            2: SetBudget -> Store | SetBudgetError,
            #[frees_space]
            3: DeleteStore -> () | UnknownStoreError,
            4: AddStoreKey -> StoreKeyView | AddStoreKeyError,
            #[frees_space]
            5: DeleteStoreKey -> () | UnknownStoreError,
            #[frees_space]
            20: ImportStore -> () | ImportStoreError,
        }
        queries {
            1: FindStore -> Store | UnknownStoreError,
            2: PageStores -> StoresPage,
        }
    }

    /// The family of partitions, which hold the keys.
    pub Partitions(PartitionId) "stores.partition" {
        commands {
            1: Run -> Ran | BatchError,
            #[frees_space]
            2: RunFreeing -> Ran | BatchError,
            3: Stage -> u64 | BatchError,
            #[frees_space]
            4: Sweep -> (),
            #[frees_space]
            5: DropPartition -> (),
            #[frees_space]
            6: CountReads -> (),
            7: Ready -> (),
            #[frees_space]
            8: Listen -> Listening | ListenError,
            9: Published -> (),
            10: Apply -> Applied | KeyError,
            11: Prepare -> (),
            12: Finish -> (),
            #[frees_space]
            13: ApplyDeletion -> Applied | KeyError,
            20: ImportPartition -> () | ImportStoreError,
            30: EventClasses -> KeyspaceSetting,
            #[frees_space]
            31: ObserveKeys -> KeyObservers,
            #[frees_space]
            32: Invalidated -> (),
        }
        queries {
            1: Read -> Ran | BatchError,
            2: ReadChunk -> Binary | BatchError,
            3: ReadUsage -> PartitionUsage,
            4: FindEntry -> KeyEntry | KeyError,
            5: PageEntries -> EntriesPage | KeyError,
            6: Fingerprint -> u64 | KeyError,
            30: ReadKeyObservers -> KeyObservers,
        }
    }

    /// The family of coordinators of two-phase commits.
    pub Coordinators(CoordinatorId) "stores.coordinator" {
        commands {
            1: Coordinate -> (),
            2: Vote -> (),
            3: Finished -> (),
            #[frees_space]
            4: ForgetTransaction -> (),
            #[frees_space]
            5: CoordinateDeletion -> () | KeyError,
        }
        queries {
            1: ReadDecision -> Decision,
        }
    }
}

/// Names the catalog.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct CatalogId(pub Id);

/// Names one of 256 coordinators.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct CoordinatorId(pub u8);

entity::key! { CatalogId(Id) CoordinatorId(u8) }

/// The catalog.
pub const CATALOG: CatalogId = CatalogId(Id(1));

/// Most stores of a cluster.
pub const STORES_MAX: u32 = 1_000;

/// Most stores on a page: the usage of all their partitions is asked in one step.
pub const PAGE_STORES_MAX: usize = 50;

/// Longest name of a store, in characters.
pub const NAME_CHARS_MAX: usize = 63;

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

/// Most signals of a batch. More become [`Signal::ALL`].
pub const SIGNALS_MAX: usize = 100;

/// How long the subscriptions of a node count after its last [`Listen`].
pub const LISTENER_TTL: Duration = Duration::from_secs(20);

/// Adds a store.
#[data]
pub struct AddStore {
    /// Its name.
    pub store: StoreName,
    /// How many partitions it has.
    pub partitions: u8,
    /// Its memory, if it is volatile.
    pub budget: Option<Budget>,
}

/// Changes the memory of a volatile store. What is left out stays.
#[data]
pub struct SetBudget {
    /// Which store.
    pub store: StoreName,
    /// Most bytes of its keys, on all nodes together: 1 MiB to 1 TiB.
    pub memory_bytes_max: Option<u64>,
    /// What is evicted.
    pub eviction: Option<Eviction>,
}

/// Deletes a store with all its keys. Its connections end within seconds.
#[data]
pub struct DeleteStore {
    /// Which store.
    pub store: StoreName,
}

/// Adds an access key.
#[data]
pub struct AddStoreKey {
    /// For which store.
    pub store: StoreName,
    /// What it is for, at most [`LABEL_CHARS_MAX`] characters.
    pub label: String,
    /// Whether it can only read.
    pub is_read_only: bool,
    /// SHA-256 of its secret.
    pub digest: [u8; 32],
}

/// Deletes an access key. Its connections end within seconds. A repeat changes nothing.
#[data]
pub struct DeleteStoreKey {
    /// Of which store.
    pub store: StoreName,
    /// Which key.
    pub id: Id,
}

/// Asks for a store.
#[data]
pub struct FindStore(pub StoreName);

/// Asks for stores in the order of their names.
#[data]
pub struct PageStores {
    /// The first one.
    pub from: Option<StoreName>,
    /// How many, at most one above [`PAGE_STORES_MAX`].
    pub limit: u32,
}

/// At most a page of stores.
#[data]
pub struct StoresPage(pub Vec<(StoreName, Store)>);

/// Removes some expired keys and some garbage. A partition tells itself so.
#[data]
pub struct Sweep {}

/// Removes all that a partition holds, and has it refuse further batches.
#[data]
pub struct DropPartition {}

/// Asks what a partition holds.
#[data]
pub struct ReadUsage {}

/// What a partition holds.
#[data]
pub struct PartitionUsage {
    /// In all.
    pub usage: StoreUsage,
    /// Keys, and keys with an expiry, in each database: at most 16.
    pub databases: Vec<(u64, u64)>,
}

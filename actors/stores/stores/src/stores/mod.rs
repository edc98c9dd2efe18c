//! Key-value stores: each is one Redis server to its clients, and has routes of HTTP.
//!
//! A catalog lists the stores. A store has one partition or several, and a partition is an entity whose rows are the keys.
//! Connections send it batches of commands.

mod batch;
pub mod blob;
pub mod catalog;
pub mod commands;
mod events;
pub mod http;
pub mod old_layouts;
pub mod partition;
mod slot;
mod store;
mod types;
#[cfg(feature = "simulated")]
pub mod workload;

use entity::builtin::prelude::*;

use crate::stores::catalog::{CreateStore, DeleteStore, ListStores, SetBudget, ShowStore};
use crate::stores::http::operations::{
    AcquireLease, DeleteEntry, GetKey, ListEntries, PutKey, ReleaseLease, RenewLease, Transact,
    WatchKeys,
};
use crate::stores::store::{STORE_DATA, STORES_SCOPE};
use crate::stores::types::CommandMemoryMib;

pub use catalog::{StoreCatalog, Stores};
pub use http::coordinator::{
    TransactionCoordinator, Transactions, TwoPhaseTransaction, coordinator_of,
};
pub use partition::rows::{
    ChunkRefCount, Chunks, ConsumerGroup, Consumers, Creations, Deadlines, Element, Elements,
    Garbage, Groups, Hashes, Holders, Invalidations, KeyRecord, Keys, Locks, Messages, Pending,
    PendingStreamEntry, Prepared, RawRowKey, Signals, StorePartition, StreamConsumer, SweepGarbage,
};

pub mod api {
    pub use super::batch::*;
    pub use super::blob::*;
    pub use super::catalog::*;
    pub use super::events::*;
    pub use super::http::apply::*;
    pub use super::http::change::*;
    pub use super::http::coordinator::*;
    pub use super::partition::channels::Listen;
    pub use super::partition::import::ImportPartition;
    pub use super::partition::notifications::ReadKeyObservers;
    pub use super::partition::rows::{ReadUsage, StorePartition};
    pub use super::partition::sweep::{DropPartition, Sweep};
    pub use super::slot::*;
    pub use super::store::*;
    pub use super::types::*;
}

const CATALOG: Of = Of::Only("00000000000000000000000001");

/// Entities and routes of stores.
pub fn service() -> Service {
    let (all, one) = ("/v2/stores", "/v2/stores/{store}");
    let of_operators = [
        Route::operation::<CreateStore>(Method::Post, all).creates(),
        Route::operation::<ListStores>(Method::Get, all),
        Route::operation::<ShowStore>(Method::Get, one),
        Route::operation::<SetBudget>(Method::Put, one),
        Route::command::<DeleteStore>(Method::Delete, one, CATALOG),
    ];
    let stores = Permission::of(STORES_SCOPE).read_only().naming(&["store", "memory_bytes_max"]);

    let (key, lease) = ("/v2/stores/{store}/keys/{key}", "/v2/stores/{store}/leases/{key}");
    let of_clients = [
        Route::operation::<ListEntries>(Method::Get, "/v2/stores/{store}/keys"),
        Route::operation::<GetKey>(Method::Get, key),
        Route::operation::<PutKey>(Method::Put, key),
        Route::operation::<DeleteEntry>(Method::Delete, key),
        Route::operation::<WatchKeys>(Method::Get, "/v2/stores/{store}/watch"),
        Route::operation::<Transact>(Method::Post, "/v2/stores/{store}/transactions"),
        Route::operation::<AcquireLease>(Method::Post, lease),
        Route::operation::<RenewLease>(Method::Put, lease),
        Route::operation::<ReleaseLease>(Method::Delete, lease),
    ];

    let service = Service::new("stores")
        .entity::<StoreCatalog>()
        .entity::<StorePartition>()
        .entity::<TransactionCoordinator>()
        .setting::<CommandMemoryMib>();
    let of_clients =
        of_clients.map(|it| it.anyone().scope(STORE_DATA).header("X-Api-Key", "api_key"));
    of_operators
        .map(|it| it.scope(stores))
        .into_iter()
        .chain(of_clients)
        .fold(service, Service::route)
}

//! Service definition of stores: entities, routes for operators, and routes for clients with a key.

use entity::route::Of;
use entity::{Method, Permission, Route, Service};

use crate::stores::api::{CommandMemoryMib, DeleteStore, STORE_DATA, STORES_SCOPE, SetBudget};
use crate::stores::catalog::{CreateStore, ListStores, ShowStore};
use crate::stores::http::operations::{
    AcquireLease, DeleteEntry, GetKey, ListEntries, PutKey, ReleaseLease, RenewLease, Transact,
    WatchKeys,
};
use crate::stores::{Catalog, Coordinator, Partition};

/// The catalog.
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
        .entity::<Catalog>()
        .entity::<Partition>()
        .entity::<Coordinator>()
        .setting::<CommandMemoryMib>();
    let of_clients =
        of_clients.map(|it| it.anyone().scope(STORE_DATA).header("X-Api-Key", "api_key"));
    of_operators
        .map(|it| it.scope(stores))
        .into_iter()
        .chain(of_clients)
        .fold(service, Service::route)
}

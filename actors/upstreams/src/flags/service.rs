//! Service definition of feature flags: entity and routes.

use entity::route::Of;
use entity::{Method, Route, Service};

use crate::flags::api::{DeleteFlag, ListFlags, ReadFlag, SetFlag};
use crate::flags::catalog::FlagCatalog;

/// Entity and routes of feature flags.
pub fn service() -> Service {
    let (path, only) = ("/v1/operator/flags/{key}", Of::Only("0"));
    let routes = [
        Route::query::<ListFlags>("/v1/operator/flags", only),
        Route::query::<ReadFlag>(path, only),
        Route::command::<SetFlag>(Method::Put, path, only),
        Route::command::<DeleteFlag>(Method::Delete, path, only),
    ];
    let service = Service::new("flags").entity::<FlagCatalog>();
    routes.into_iter().map(Route::operator).fold(service, Service::route)
}

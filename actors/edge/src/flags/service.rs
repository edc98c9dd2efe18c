//! Service definition of feature flags: entity and routes.

use entity::route::Of;
use entity::{Method, Permission, Route, Service};

use crate::flags::api::{DeleteFlag, FLAGS_SCOPE, ListFlags, ReadFlag, SetFlag};
use crate::flags::catalog::FlagCatalog;

/// Entity and routes of feature flags.
pub fn service() -> Service {
    let flags =
        Permission::of(FLAGS_SCOPE).naming(&["default_variant", "is_disabled", "is_public"]);
    let (path, only) = ("/v2/operator/flags/{key}", Of::Only("0"));
    let routes = [
        Route::query::<ListFlags>("/v2/operator/flags", only),
        Route::query::<ReadFlag>(path, only),
        Route::command::<SetFlag>(Method::Put, path, only),
        Route::command::<DeleteFlag>(Method::Delete, path, only),
    ];
    let service = Service::new("flags").entity::<FlagCatalog>();
    routes.into_iter().map(|it| it.scope(flags)).fold(service, Service::route)
}

//! Feature flags: values that depend on the caller.

mod catalog;
pub mod old_layouts;
pub mod targeting;
mod types;
#[cfg(feature = "simulated")]
pub mod workload;

use entity::builtin::prelude::*;

use crate::flags::catalog::{DeleteFlag, FlagCatalog, ListFlags, ReadFlag};
use crate::flags::types::{FLAGS_SCOPE, SetFlag};

pub mod api {
    pub use super::catalog::*;
    pub use super::targeting::*;
    pub use super::types::*;
}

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

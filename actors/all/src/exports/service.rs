//! Service definition of exports: routes.

use entity::{Method, Permission, Route, Service};

use crate::exports::export::{Export, ExportAnyAccount};

/// Routes of exports.
pub fn service() -> Service {
    let any =
        Route::operation::<ExportAnyAccount>(Method::Get, "/v2/operator/accounts/{handle}/export");
    Service::new("exports")
        .route(Route::operation::<Export>(Method::Get, "/v2/me/export"))
        .route(any.scope(Permission::of("accounts").auditing_reads()))
}

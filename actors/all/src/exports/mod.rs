//! Export: the data of an account, page by page.
//!
//! It has no state of its own: an operation walks through the lists of other services, one after the other.

pub mod export;
pub mod section;
#[cfg(feature = "simulated")]
pub mod workload;

use entity::builtin::prelude::*;

use crate::exports::export::{Export, ExportAnyAccount};

pub mod api {
    pub use super::export::*;
    pub use super::section::*;
}

pub fn service() -> Service {
    let any =
        Route::operation::<ExportAnyAccount>(Method::Get, "/v2/operator/accounts/{handle}/export");
    Service::new("exports")
        .route(Route::operation::<Export>(Method::Get, "/v2/me/export"))
        .route(any.scope(Permission::of("accounts").auditing_reads()))
}

//! The audit log: the changes that operators have made. The gateway writes it.

mod log;
#[cfg(feature = "simulated")]
pub mod workload;

use entity::builtin::prelude::*;

use crate::audit::log::{AuditLog, EntriesKept, SearchAuditLog};

/// The public interface, for other services and plugins.
pub mod api {
    pub use super::log::*;
}

pub fn service() -> Service {
    let search = Route::operation::<SearchAuditLog>(Method::Get, "/v2/operator/audit-log");
    Service::new("audit")
        .entity::<AuditLog>()
        .setting::<EntriesKept>()
        .route(search.scope(Permission::of("audit")))
}

//! Service definition of the audit log: entity, route and setting.

use entity::{Method, Permission, Route, Service};

use crate::audit::api::{EntriesKept, SearchAuditLog};
use crate::audit::log::AuditLog;

/// Entity, route and setting of the audit log.
pub fn service() -> Service {
    let search = Route::operation::<SearchAuditLog>(Method::Get, "/v2/operator/audit-log");
    Service::new("audit")
        .entity::<AuditLog>()
        .setting::<EntriesKept>()
        .route(search.scope(Permission::of("audit")))
}

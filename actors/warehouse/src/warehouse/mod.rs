//! Warehouse: events as Parquet files in a bucket, and reports on them. The files are objects; one entity has the rest.

mod state;
mod types;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::AccountClosed;
use entity::Method::{Delete, Post, Put};
use entity::builtin::prelude::*;

use crate::warehouse::state::{
    CloseWarehouse, DeleteSqlReport, ListSqlReports, ReadReportZone, ReadSqlReport, ReadWarehouse,
    RequestUpkeep, RunSqlReport, SetWarehouse, Warehouse,
};
use crate::warehouse::types::{NoteClosed, ReportZone, SetSqlReport, WarehouseId};

/// The public interface, for other services and plugins.
pub mod api {
    pub use super::state::*;
    pub use super::types::*;
}

pub fn service() -> Service {
    let (own, report, only) =
        ("/v2/operator/warehouse", "/v2/operator/reports/{name}", Of::Only("0"));
    // Needs all rights, because the route sets the account that gets all files.
    let set_up = Route::operation::<SetWarehouse>(Put, own)
        .scope(Permission::ALL.naming(&["owner", "bucket"]));
    let zone = "/v2/operator/warehouse/zone";
    let routes = [
        Route::command::<ReportZone>(Put, zone, only).named("SetReportZone"),
        Route::query::<ReadReportZone>(zone, only),
        Route::query::<ReadWarehouse>(own, only),
        Route::command::<CloseWarehouse>(Delete, own, only),
        Route::command::<RequestUpkeep>(Post, "/v2/operator/warehouse/upkeeps", only),
        Route::query::<ListSqlReports>("/v2/operator/reports", only),
        Route::operation::<SetSqlReport>(Put, report),
        Route::query::<ReadSqlReport>(report, only),
        Route::command::<DeleteSqlReport>(Delete, report, only),
        Route::command::<RunSqlReport>(Post, "/v2/operator/reports/{name}/runs", only),
    ];
    let service = Service::new("warehouse")
        .needs("accounts")
        .needs("schedules")
        .entity::<Warehouse>()
        // Also while it is off: its files stay, and the event log may have lost the deletion when it is turned on again.
        .on(|it: &AccountClosed| vec![(WarehouseId::ONLY, NoteClosed(it.user))])
        .route(set_up);
    routes.into_iter().map(|it| it.scope(Permission::of("warehouse"))).fold(service, Service::route)
}

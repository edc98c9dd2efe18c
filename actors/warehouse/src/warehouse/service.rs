//! Service definition of the warehouse: entity and routes.

use base::accounts::api::AccountClosed;
use entity::Method::{Delete, Post, Put};
use entity::route::Of;
use entity::{Permission, Route, Service};

use crate::warehouse::api::{
    CloseWarehouse, DeleteSqlReport, ListSqlReports, NoteClosed, ReadReportZone, ReadSqlReport,
    ReadWarehouse, ReportZone, RequestUpkeep, RunSqlReport, SetSqlReport, WarehouseId,
};
use crate::warehouse::operations::SetWarehouse;
use crate::warehouse::state::Warehouse;

/// Entity and routes of the warehouse.
pub fn service() -> Service {
    let (own, report, only) =
        ("/v2/operator/warehouse", "/v2/operator/reports/{name}", Of::Only("0"));
    // It sets the account that gets all files.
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

//! Service definition of the warehouse: entity and routes.

use entity::Method::{Delete, Post, Put};
use entity::route::Of;
use entity::{Route, Service};

use crate::warehouse::api::{
    CloseWarehouse, DeleteSqlReport, ListSqlReports, ReadSqlReport, ReadWarehouse, RequestUpkeep,
    RunSqlReport, SetSqlReport, WarehouseSettings,
};
use crate::warehouse::state::Warehouse;

/// Entity and routes of the warehouse.
pub fn service() -> Service {
    let (own, report, only) =
        ("/v1/operator/warehouse", "/v1/operator/reports/{name}", Of::Only("0"));
    let mut set_up = Route::operation::<WarehouseSettings>(Put, own);
    set_up.name = "SetWarehouse";
    let routes = [
        set_up,
        Route::query::<ReadWarehouse>(own, only),
        Route::command::<CloseWarehouse>(Delete, own, only),
        Route::command::<RequestUpkeep>(Post, "/v1/operator/warehouse/upkeeps", only),
        Route::query::<ListSqlReports>("/v1/operator/reports", only).list("reports"),
        Route::operation::<SetSqlReport>(Put, report),
        Route::query::<ReadSqlReport>(report, only),
        Route::command::<DeleteSqlReport>(Delete, report, only),
        Route::command::<RunSqlReport>(Post, "/v1/operator/reports/{name}/runs", only),
    ];
    let service = Service::new("warehouse").entity::<Warehouse>();
    routes.into_iter().map(Route::operator).fold(service, Service::route)
}

//! Service definition of functions: entity and routes. The node that takes a new version loads it first, so that route is its own.

use entity::route::Of;
use entity::{Method, Permission, Route, Service};

use crate::functions::api::{
    ActivateFunction, DeleteFunction, DeleteFunctionSecret, ListFunctionVersions, ListFunctions,
    SetFunctionSecret,
};
use crate::functions::catalog::FunctionCatalog;

/// Entity and routes of functions.
pub fn service() -> Service {
    use Method::{Delete, Put};
    let (secret, only) = ("/v2/operator/functions/{name}/secrets/{secret}", Of::Only("0"));
    let functions = Permission::of("functions").naming(&["version"]);
    let routes = [
        Route::query::<ListFunctions>("/v2/operator/functions", only),
        Route::command::<DeleteFunction>(Delete, "/v2/operator/functions/{name}", only),
        Route::query::<ListFunctionVersions>("/v2/operator/functions/{name}/versions", only),
        Route::command::<ActivateFunction>(Put, "/v2/operator/functions/{name}/active", only),
        Route::command::<SetFunctionSecret>(Put, secret, only),
        Route::command::<DeleteFunctionSecret>(Delete, secret, only),
    ];
    let service = Service::new("functions").entity::<FunctionCatalog>();
    routes.into_iter().map(|it| it.scope(functions)).fold(service, Service::route)
}

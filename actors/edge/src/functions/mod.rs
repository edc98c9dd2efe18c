//! Functions: JavaScript of the operator, with its versions and secrets. Nodes run it.

mod catalog;
#[cfg(feature = "simulated")]
pub mod workload;

use entity::builtin::prelude::*;

use crate::functions::catalog::{
    ActivateFunction, DeleteFunction, DeleteFunctionSecret, FunctionCatalog, ListFunctionVersions,
    ListFunctions, SetFunctionSecret,
};

pub mod api {
    pub use super::catalog::*;
}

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

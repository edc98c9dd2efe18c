//! Service definition of rate limits: entities and routes.

use entity::route::Of;
use entity::{Method, Permission, Route, Service};

use crate::limits::api::{DeleteLimit, SetLimit};
use crate::limits::rules::ListLimits;
use crate::limits::{Counter, RuleBook, Tally};

/// Entities and routes of rate limits.
pub fn service() -> Service {
    let limits = Permission::of("limits").read_only().naming(&["limit", "window_seconds", "mode"]);
    let (path, book) = ("/v2/operator/limits/{name}", Of::Only("0"));
    Service::new("limits")
        .entity::<Counter>()
        .entity::<RuleBook>()
        .entity::<Tally>()
        .route(Route::operation::<ListLimits>(Method::Get, "/v2/operator/limits").scope(limits))
        .route(Route::command::<SetLimit>(Method::Put, path, book).scope(limits))
        .route(Route::command::<DeleteLimit>(Method::Delete, path, book).scope(limits))
}

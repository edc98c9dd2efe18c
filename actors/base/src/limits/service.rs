//! Service definition of rate limits: entities and routes.

use entity::route::Of;
use entity::{Method, Route, Service};

use crate::limits::api::{DeleteLimit, SetLimit};
use crate::limits::list_limits::ListLimits;
use crate::limits::{Counter, RuleBook, Tally};

/// Entities and routes of rate limits.
pub fn service() -> Service {
    let (path, book) = ("/v1/operator/limits/{name}", Of::Only("0"));
    Service::new("limits")
        .entity::<Counter>()
        .entity::<RuleBook>()
        .entity::<Tally>()
        .route(Route::operation::<ListLimits>(Method::Get, "/v1/operator/limits").operator())
        .route(Route::command::<SetLimit>(Method::Put, path, book).operator())
        .route(Route::command::<DeleteLimit>(Method::Delete, path, book).operator())
}

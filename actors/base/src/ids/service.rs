//! Service definition of ids: entities and routes.

use entity::{Method, Route, Service};

use crate::ids::Generator;
use crate::ids::operations::{DecodeId, MakeIds};

/// The entity and the routes of ids.
// Inline, so that its generic code is compiled only for applications that add this service.
#[inline]
pub fn service() -> Service {
    Service::new("ids")
        .entity::<Generator>()
        .route(Route::operation::<MakeIds>(Method::Post, "/v2/ids"))
        .route(Route::operation::<DecodeId>(Method::Get, "/v2/ids/{id}"))
}

//! Service definition of purges: entity and routes.

use entity::route::Of;
use entity::{Method, Permission, Route, Service};

use crate::media::api::{FileDeleted, cache_tag};
use crate::purges::PurgeLog;
use crate::purges::api::{ListPurges, OrderPurge, PurgeLogId};

/// Entity and routes of purges.
pub fn service() -> Service {
    let cache = Permission::of("cache").sampled().naming(&["url", "tag", "all"]);
    let (path, log) = ("/v2/operator/purges", Of::Only("0"));
    Service::new("purges")
        .entity::<PurgeLog>()
        .on(|it: &FileDeleted| vec![(PurgeLogId::ONLY, OrderPurge::tag(cache_tag(it.file)))])
        .route(Route::command::<OrderPurge>(Method::Post, path, log).scope(cache))
        .route(Route::query::<ListPurges>(path, log).scope(cache))
}

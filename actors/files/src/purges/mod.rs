//! Purges: operators drop responses from the edge caches of all nodes.

mod log;
#[cfg(feature = "simulated")]
pub mod workload;

use entity::builtin::prelude::*;

use crate::media::api::{FileDeleted, cache_tag};
use crate::purges::log::{ListPurges, OrderPurge, PurgeLog, PurgeLogId};

pub use log::Purges;

pub mod api {
    pub use super::log::*;
}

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

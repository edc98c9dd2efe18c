//! Upstreams: configuration of the reverse proxy, which every node follows.

pub mod catalog;
mod definition;
pub mod old_layouts;
mod types;
pub mod validation;
#[cfg(feature = "simulated")]
pub mod workload;

use entity::builtin::prelude::*;

use crate::upstreams::catalog::{
    DeleteUpstream, ListUpstreams, ReadUpstream, RollBackUpstream, SetUpstreamRelease,
    UpstreamCatalog,
};
use crate::upstreams::definition::SetUpstream;

pub mod api {
    pub use super::catalog::*;
    pub use super::definition::*;
    pub use super::types::*;
}

/// Entity and routes of upstreams.
pub fn service() -> Service {
    use Method::{Delete, Post, Put};
    let (path, only) = ("/v2/operator/upstreams/{name}", Of::Only("0"));
    let routes = [
        Route::query::<ListUpstreams>("/v2/operator/upstreams", only),
        Route::query::<ReadUpstream>(path, only),
        Route::command::<DeleteUpstream>(Delete, path, only),
        Route::command::<SetUpstreamRelease>(Put, "/v2/operator/upstreams/{name}/release", only),
        Route::command::<RollBackUpstream>(Post, "/v2/operator/upstreams/{name}/rollback", only),
    ];
    let upstreams = Permission::of("upstreams").naming(&["version"]);
    // A route can take over any host, and with it the tokens of its clients.
    let set = Route::command::<SetUpstream>(Put, path, only).scope(Permission::ALL);
    let service = Service::new("upstreams").entity::<UpstreamCatalog>().route(set);
    routes.into_iter().map(|it| it.scope(upstreams)).fold(service, Service::route)
}

//! Crawls: the frontier of the web crawler. A crawl gives hosts their turns; a host makes one batch of a turn, and one job of that.

mod batch;
mod crawl;
pub mod old_layouts;
mod site;
mod types;
#[cfg(feature = "simulated")]
pub mod workload;

use entity::builtin::prelude::*;
use entity::search::Searchable;

use crate::crawls::crawl::{
    Crawl, CrawlIds, DeleteCrawl, ListCrawlHosts, ListCrawls, ReadCrawl, SteerCrawl,
};
use crate::crawls::site::{HostFrontier, ListCrawledPages, TextParts, Texts, document};
use crate::crawls::types::{CrawlSettings, PageFetched};

pub mod api {
    pub use super::batch::*;
    pub use super::crawl::*;
    pub use super::site::*;
    pub use super::types::*;
}

/// Entities, event and routes of crawls.
pub fn service() -> Service {
    let crawls = Permission::of("crawls").naming(&["crawl", "seeds", "state"]);
    let (all, one, crawl) =
        ("/v2/operator/crawls", "/v2/operator/crawls/{crawl}", Of::Path("crawl"));
    let pages = "/v2/operator/crawls/{crawl}/hosts/{host}/pages";
    let mut start = Route::operation::<CrawlSettings>(Method::Post, all).creates();
    start.name = "StartCrawl";
    let routes = [
        start,
        Route::operation::<ListCrawls>(Method::Get, all),
        Route::query::<ReadCrawl>(one, crawl),
        Route::command::<DeleteCrawl>(Method::Delete, one, crawl),
        Route::command::<SteerCrawl>(Method::Put, "/v2/operator/crawls/{crawl}/state", crawl),
        Route::query::<ListCrawlHosts>("/v2/operator/crawls/{crawl}/hosts", crawl),
        Route::query::<ListCrawledPages>(pages, Of::Path("host")),
    ];
    let service = Service::new("crawls")
        .needs("accounts")
        .entity::<Crawl>()
        .entity::<CrawlIds>()
        .entity::<HostFrontier>()
        .searchable(Searchable::rows::<HostFrontier, Texts>(document).continued_in::<TextParts>())
        .publishes::<PageFetched>();
    routes.into_iter().map(|it| it.scope(crawls)).fold(service, Service::route)
}

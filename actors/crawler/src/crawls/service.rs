//! Service definition of crawls: entities, event, and routes.

use entity::route::Of;
use entity::search::Searchable;
use entity::{Method, Permission, Route, Service};

use crate::crawls::api::{
    CrawlIds, CrawlSettings, DeleteCrawl, ListCrawlHosts, ListCrawledPages, PageFetched, ReadCrawl,
    Sites, SteerCrawl,
};
use crate::crawls::crawl::{Crawl, ListCrawls};
use crate::crawls::site::{Site, TextParts, Texts, document};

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
        .entity::<Site>()
        .searchable(Searchable::rows::<Sites, Texts>(document).continued_in::<TextParts>())
        .publishes::<PageFetched>();
    routes.into_iter().map(|it| it.scope(crawls)).fold(service, Service::route)
}

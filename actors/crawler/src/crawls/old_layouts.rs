//! The earlier layout of a crawl's settings, and the command that carries it.

use base::jobs::api::Priority;
use entity::builtin::prelude::*;

use crate::crawls::crawl::{Crawl, OpenCrawlWith};
use crate::crawls::types::{CrawlArchive, CrawlScope, CrawlSettings, CrawlView, OpenCrawlError};

base::old_layouts! {
    pub struct CrawlSettingsV1 for CrawlSettings {
        seeds: Vec<String>, scope: CrawlScope, exclude: Vec<String>, depth_max: u32, pages_max: u32,
        host_pages_max: u32, hosts_max: u32, pause_ms: u32, ignores_sitemaps: bool, revisit_seconds: Option<u32>,
        priority: Priority, is_searchable: bool, archive: Option<CrawlArchive>;
        archives_requisites = false; follows_traps = false
    }
}

/// [`OpenCrawlWith`] in the earlier layout, which nodes of release 4 still send.
#[data]
pub struct OpenCrawl(CrawlSettingsV1);

#[handlers(old_layouts)]
impl Crawl {
    #[command(1)]
    fn open_crawl(
        &mut self,
        open: OpenCrawl,
        cx: &mut Context,
    ) -> Result<CrawlView, OpenCrawlError> {
        self.open_crawl_with(OpenCrawlWith(open.0.into()), cx)
    }
}

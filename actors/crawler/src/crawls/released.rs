//! Layouts of release 3.

use base::jobs::api::Priority;
use entity::{Id, Time};

use crate::crawls::api::{
    CrawlArchive, CrawlScope, CrawlSettings, CrawledPage, CrawledPages, PageOutcome,
};

base::layouts! {
    pub struct CrawlSettingsV1 for CrawlSettings {
        seeds: Vec<String>, scope: CrawlScope, exclude: Vec<String>, depth_max: u32, pages_max: u32,
        host_pages_max: u32, hosts_max: u32, pause_ms: u32, ignores_sitemaps: bool, revisit_seconds: Option<u32>,
        priority: Priority, is_searchable: bool, archive: Option<CrawlArchive>;
        archives_requisites = false; follows_traps = false
    }

    pub struct CrawledPagesV1 for CrawledPages { pages: Vec<CrawledPageV1> => list, next: Option<Id> }

    pub struct CrawledPageV1 for CrawledPage {
        url: String, depth: u32, outcome: Option<PageOutcome>, fetched_at: Option<Time>; reason = None
    }
}

//! The plugin of this crate.

use client::operate::crawl::Crawl;
use gateway::Plugin;

/// Adds crawls, link previews, and the command `crawl`.
pub fn plugin() -> Plugin {
    let about = "Crawls web sites, and shows the progress; lists and steers crawls.";
    Plugin::new("crawler")
        .with(blob_maintenance::plugin())
        .after("proxy")
        .services(crawler::services())
        .process(web_pages::PDF_WORKER_ARGUMENT, web_pages::serve_pdf)
        .part::<crate::Crawler>()
        .command("crawl", about, Crawl::run)
}

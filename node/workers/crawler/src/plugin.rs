//! The plugin of this crate.

use client::operate::crawl::Crawl;
use gateway::Plugin;
use gateway::nouns::{Noun, Verb};

/// Adds crawls, link previews, and the command `crawls`.
pub fn plugin() -> Plugin {
    let about = "Crawls web sites, and shows the progress; lists and steers crawls.";
    Plugin::new("crawler")
        .with(blob_maintenance::plugin())
        .after("proxy")
        .services(crawler::services())
        .process(web_pages::PDF_WORKER_ARGUMENT, web_pages::serve_pdf)
        .part::<crate::Crawler>()
        .nouns(NOUNS)
        .command("crawl", about, Crawl::run)
}

const NOUNS: &[Noun] =
    &[Noun::new("crawls", "Starts, lists and steers crawls of web sites", CRAWLS)];

const CRAWLS: &[Verb] = &[
    Verb::command("list", "crawl").takes("").about("Lists the crawls with their progress"),
    Verb::command("start", "crawl")
        .takes("<seeds> scope depth pages pause_ms search archive requisites follow_traps no_wait")
        .about("Crawls from some URLs, and shows the progress"),
    Verb::route("pause", "PUT /v1/operator/crawls/{crawl}/state")
        .takes("state=paused")
        .about("Pauses a crawl")
        .example("0000000000000g000000000001"),
    Verb::route("resume", "PUT /v1/operator/crawls/{crawl}/state")
        .takes("state=running")
        .about("Resumes a crawl")
        .example("0000000000000g000000000001"),
    Verb::route("cancel", "PUT /v1/operator/crawls/{crawl}/state")
        .takes("state=cancelled")
        .about("Ends a crawl")
        .example("0000000000000g000000000001"),
    Verb::route("delete", "DELETE /v1/operator/crawls/{crawl}")
        .example("0000000000000g000000000001"),
];

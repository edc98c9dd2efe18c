//! The plugin of this crate.

use client::operate::crawl::Crawls;
use gateway::Plugin;
use gateway::nouns::{Noun, Verb};

/// Adds crawls, link previews, and the command `crawls`.
pub fn plugin() -> Plugin {
    Plugin::new("crawler")
        .with(blob_maintenance::plugin())
        .after("proxy")
        .services(crawler::services())
        .process(web_pages::PDF_WORKER_ARGUMENT, web_pages::serve_pdf)
        .part::<crate::Crawler>()
        .nouns(NOUNS)
        .verbs("crawls", Crawls::run)
}

const NOUNS: &[Noun] =
    &[Noun::new("crawls", "Starts, lists and steers crawls of web sites", CRAWLS)];

const CRAWLS: &[Verb] = &[
    Verb::route("pause", "PUT /v2/operator/crawls/{crawl}/state")
        .takes("state=paused")
        .about("Pauses a crawl")
        .example("0000000000000g000000000001"),
    Verb::route("resume", "PUT /v2/operator/crawls/{crawl}/state")
        .takes("state=running")
        .about("Resumes a crawl")
        .example("0000000000000g000000000001"),
    Verb::route("cancel", "PUT /v2/operator/crawls/{crawl}/state")
        .takes("state=cancelled")
        .about("Ends a crawl")
        .example("0000000000000g000000000001"),
    Verb::route("delete", "DELETE /v2/operator/crawls/{crawl}")
        .example("0000000000000g000000000001"),
];

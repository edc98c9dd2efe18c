//! The crawler plugin: the section `[crawler]`, and the workers of batches and previews.

use std::path::PathBuf;
use std::sync::Arc;

use blobs::ObjectClient;
use client::operate::crawl::CrawlVerb;
use config::{Config, Section, SettingError};
use crawler::crawls::api::batches_queue;
use crawler::previews::api::previews_queue;
use gateway::Plugin;
use gateway::job_runner::Worker;
use gateway::nouns::{Noun, Verb};
use gateway::part::{Mount, OpenError, Part};
use gateway::picture_memory::PictureMemory;
use http::HeaderValue;
use outbound::{Egress, Guard};
use serde::Deserialize;

use crate::fetcher::{DemoSite, PageFetcher};
use crate::{batch, preview};

/// Adds crawls, link previews, and the command `crawls`.
pub fn plugin() -> Plugin {
    Plugin::new("crawler")
        .with(blob_maintenance::plugin())
        .after("proxy")
        .services(crawler::services())
        .process(web_pages::PDF_WORKER_ARGUMENT, web_pages::serve_pdf)
        .part::<Crawler>()
        .nouns(NOUNS)
        .verbs("crawls", CrawlVerb::run)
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

const SECTION: Section = Section::table("crawler");

/// Batches of a node at once. Most of their time is pauses.
const BATCHES_AT_ONCE: u32 = 256;

/// The crawler plugin: workers for crawl batches and link previews.
#[derive(Debug)]
pub struct Crawler {
    guard: Guard,
    agent: HeaderValue,
    demo_address_file: PathBuf,
}

/// The section; `config/roost.toml` explains it.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct CrawlerSection {
    allowed_networks: String,
    contact: String,
    /// Set by `dev --demo` alone: see [`DemoSite`].
    demo_address_file: PathBuf,
}

impl Part for Crawler {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        let CrawlerSection { allowed_networks, contact, demo_address_file } =
            SECTION.read(config)?;
        let guard = Guard::new(&allowed_networks);
        let guard = guard.map_err(|why| SECTION.refuse(format_args!("allowed_networks: {why}")))?;
        let agent = if contact.is_empty() { "roost".into() } else { format!("roost (+{contact})") };
        let agent =
            agent.try_into().map_err(|why| SECTION.refuse(format_args!("contact: {why}")))?;
        Ok(Self { guard, agent, demo_address_file })
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let web = node.need::<Egress>().client(Some(self.guard));
        let for_previews =
            Arc::new(PageFetcher { web: web.clone(), agent: self.agent.clone(), demo: None });
        let demo = Some(self.demo_address_file)
            .filter(|it| !it.as_os_str().is_empty())
            .map(|address_file| DemoSite { address_file, web: node.need::<Egress>().client(None) });
        let fetcher = Arc::new(PageFetcher { web, agent: self.agent, demo });
        let objects = node.need::<ObjectClient>();
        let mut batches = Worker::new(batches_queue(), move |job, _| {
            batch::run(Arc::clone(&fetcher), objects.clone(), job)
        });
        // A dead letter would hold its host for ever.
        (batches.at_once, batches.settings.attempts_max) = (BATCHES_AT_ONCE, None);
        let memory = PictureMemory::of(node);
        let previews = Worker::new(previews_queue(), move |job, handle| {
            preview::run(Arc::clone(&for_previews), memory.clone(), job, handle)
        });
        node.workers.extend([batches, previews]);
        Ok(())
    }
}

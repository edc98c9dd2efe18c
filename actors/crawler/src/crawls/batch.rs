//! Messages between a host and the job of its batch. A job may send each of them again, but for the last, which ends the batch.

use base::jobs::api::Priority;
use entity::{Id, data};

use crate::crawls::types::{CrawlId, HostName};

/// Most pages of a batch. Their results fit into one command.
pub const BATCH_PAGES_MAX: u32 = 32;

/// Longest rules of a robots.txt that are stored, in bytes. Longer ones are fetched for each batch.
pub const ROBOTS_BYTES_MAX: usize = 50_000;

/// Longest part of a text, in bytes. With its URL and title it fits into a command and a row.
pub const TEXT_PART_BYTES_MAX: usize = 48_000;

/// Longest note on a page, in bytes. Those of a batch fit into one command.
pub const NOTE_BYTES_MAX: usize = 1_500;

/// Work of a crawl.
#[data(json)]
pub enum CrawlJob {
    /// Queues the seeds.
    Seeds(CrawlId),
    /// Fetches this batch of a host.
    Batch(HostName, Id),
}

/// Lets a host fetch one batch for a crawl.
#[data(json)]
pub struct Turn {
    /// Which crawl.
    pub crawl: CrawlId,
    /// The maximum of new pages. With 0 the budget is used up, and only revisits continue.
    pub pages: u32,
    /// As in the settings.
    pub pause_ms: u32,
    /// As in the settings.
    pub revisit_seconds: Option<u32>,
    /// As in the settings.
    pub priority: Priority,
}

/// An address in its normal form.
#[data]
pub struct CrawlLink {
    /// At most 2,000 bytes.
    pub url: String,
    /// Links from a seed to it. Fewer come first.
    pub depth: u32,
    /// Redirects and sitemaps in a row that have led to it.
    pub hops: u8,
    /// The hash of its pattern and of how it was found, by which traps are noticed.
    pub pattern: u64,
    /// Whether it is read as a sitemap.
    pub is_sitemap: bool,
}

#[data]
pub struct BatchView {
    pub batch: Id,
    pub crawl: CrawlId,
    /// The pause that the previous batch requested, in milliseconds.
    pub first_pause_ms: u32,
    /// Scheme, host and port of all its pages; at most 300 characters.
    pub origin: String,
    /// The robots.txt of `origin`, if a fresh one is stored; at most [`ROBOTS_BYTES_MAX`] bytes.
    pub robots: Option<String>,
    /// At most [`BATCH_PAGES_MAX`].
    pub pages: Vec<BatchPage>,
}

#[data]
pub struct BatchPage {
    pub link: CrawlLink,
    /// The validators of the page's last response.
    pub validators: CacheValidators,
    /// Whether pages of its pattern have had nothing new.
    pub is_in_trap: bool,
}

/// The cache validators for a conditional request.
#[data(json)]
#[derive(Default)]
pub struct CacheValidators {
    /// At most 200 bytes.
    pub etag: Option<String>,
    /// At most 200 bytes.
    pub last_modified: Option<String>,
}

/// A note on content of a page that is left out, with the reason.
#[data]
pub struct PageNote {
    /// The fingerprint of its URL.
    pub page: Id,
    /// At most [`NOTE_BYTES_MAX`] bytes.
    pub text: String,
}

/// A page as search has it.
#[data]
pub struct PageText {
    /// At most 2,000 bytes.
    pub url: String,
    /// At most 300 characters.
    pub title: String,
    /// At most [`TEXT_PART_BYTES_MAX`] bytes in a command or a row.
    pub text: String,
    pub at: entity::Time,
}

/// A host does not answer, or requests a pause.
#[data]
pub struct HostFailure {
    /// At most 300 characters.
    pub why: String,
    /// Its `Retry-After`, in seconds.
    pub retry_seconds: Option<u32>,
    /// Whether the request was for the first page without a result, and not for robots.txt.
    pub is_of_page: bool,
    /// Whether no other attempt can succeed.
    pub is_permanent: bool,
}

/// The result of a page.
#[data]
pub enum PageFetchResult {
    Content(PageContent),
    /// The page is unchanged.
    NotModified,
    /// Any outcome without a body: a redirect, a sitemap, a failure, or a skipped URL.
    Other(PageOutcome),
}

/// A page with a body.
#[data(json)]
pub struct PageContent {
    /// The fingerprint of its own content, or of the body if it has no text for search.
    pub digest: Id,
    /// A hash that texts with the same words share; none unless the page may be part of a trap.
    pub simhash: Option<u64>,
    /// At most 300 characters.
    pub title: String,
    /// For the next request.
    pub validators: CacheValidators,
    /// The page's relation to its canonical address.
    pub canonicity: Canonicity,
    /// Whether a `StoreTexts` of this batch has its text.
    pub has_text: bool,
}

/// The relation of a page to its canonical address.
#[data(json)]
#[derive(Default)]
pub enum Canonicity {
    /// It names no other page, and may be indexed: it represents the pages that name it.
    Canonical,
    /// It names no other page, but has no text that may be indexed.
    #[default]
    Unindexable,
    /// It names this page, which is not canonical yet. Until then, it is no alias.
    Claimed(PageName),
    /// It names a canonical page.
    Alias,
}

/// Names a page within its crawl.
#[data(json)]
pub struct PageName {
    /// Its host.
    pub host: HostName,
    /// The fingerprint of its URL.
    pub page: Id,
}

/// What became of an address.
#[data(json)]
pub enum PageOutcome {
    /// It is a page.
    Stored,
    /// It has the content of another page, or names a stored one as canonical.
    Duplicate,
    /// It is a redirect.
    Redirect,
    /// It is a sitemap.
    Sitemap,
    /// robots.txt forbids it.
    Disallowed,
    /// Too many pages of its pattern had nothing new.
    Trap,
    /// It has failed for this reason, at most 300 characters.
    Failed(String),
}

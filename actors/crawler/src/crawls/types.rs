//! Ids, settings, replies and refusals of crawls.

use base::accounts::api::UserId;
use base::jobs::api::{Priority, QueueId};
use entity::builtin::prelude::*;
use entity::digest::sha256;
use entity::{Data, Release};

use crate::crawls::old_layouts::CrawlSettingsV1;

event! { PageFetched "crawls.fetched" }

/// Most crawls, also those that have ended.
pub const CRAWLS_MAX: usize = 100;

/// The queue of batches. The payload of a job is a `CrawlJob`.
pub fn batches_queue() -> QueueId {
    QueueId::system("crawls.batches")
}

/// Names a crawl.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct CrawlId(pub Id);

/// A host in lower case, without a port; at most 253 characters.
#[data(json)]
#[derive(Ord, PartialOrd)]
#[schemars(inline)]
pub struct HostName(pub String);

entity::key! { CrawlId(Id) HostName(String) }

/// Names a page within its host: 128 bits of the digest of its URL. So is a body named.
pub fn fingerprint(bytes: &[u8]) -> Id {
    Id(u128::from_be_bytes(sha256(bytes).as_chunks().0[0]))
}

/// A page is new or has changed, and is no duplicate.
#[data(json)]
pub struct PageFetched {
    /// In which crawl.
    pub crawl: CrawlId,
    /// Its URL, at most 2,000 bytes.
    pub url: String,
    /// Its title, at most 300 characters.
    pub title: String,
    /// Names the WARC file, if the crawl has an archive.
    pub batch: Id,
}

/// How a crawl stands.
#[data(json)]
#[derive(Copy)]
pub enum CrawlState {
    /// It fetches.
    Running,
    /// It goes on when it is resumed.
    Paused,
    /// It has ended for good. Its pages stay.
    Cancelled,
    /// It has nothing to fetch, unless a revisit becomes due.
    Done,
    /// As `done`, but no address has led to a page.
    Failed,
}

/// Addresses by what became of them.
#[data(json)]
#[derive(Copy, Default)]
pub struct PageCounts {
    /// Pages that are no duplicates.
    pub stored: u64,
    /// Pages with the content of another one of their host, or that name a stored one as canonical.
    pub duplicates: u64,
    /// Redirects.
    pub redirects: u64,
    /// Sitemaps.
    pub sitemaps: u64,
    /// Errors.
    pub failed: u64,
    /// Not asked for: robots.txt forbids it, or it is in a trap.
    pub skipped: u64,
    /// Requests for pages that were fetched before.
    pub revisits: u64,
}

/// A crawl.
#[data(json)]
pub struct CrawlView {
    /// Names it.
    pub crawl: CrawlId,
    /// Its first seed, at most 2,000 bytes.
    pub seed: String,
    /// How it stands.
    pub state: CrawlState,
    /// Why it was paused or cancelled, or what is missing once it has ended; at most 500 characters.
    pub reason: Option<String>,
    /// What became of its addresses.
    pub counts: PageCounts,
    /// Addresses that wait, as of the last turn of each host.
    pub queued: u64,
    /// Hosts that it knows.
    pub hosts: u64,
}

/// Removes all that a host has of a crawl.
#[data]
pub struct DropCrawl(pub CrawlId);

impl PageCounts {
    /// Addresses that count against a budget.
    pub fn fetched(&self) -> u64 {
        self.stored + self.duplicates + self.redirects + self.sitemaps + self.failed
    }
}

refusals! {
    /// Why a crawl is not started.
    pub OpenCrawlError {
        Invalid { field: String, expected: String } => 422 "crawl_invalid" "The field {field} needs {expected}.",
        Full => 409 "crawls_full" "There are at most {CRAWLS_MAX} crawls; delete one.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
    }

    /// Why a crawl keeps its state.
    pub SteerCrawlError {
        Unknown => 404 "crawl_unknown" "There is no such crawl.",
        Invalid { field: String, expected: String } => 422 "crawl_invalid" "The field {field} needs {expected}.",
        Cancelled => 409 "crawl_cancelled" "The crawl is cancelled; start another.",
    }

    /// Why nothing is shown of a crawl.
    pub UnknownCrawlError {
        Unknown => 404 "crawl_unknown" "There is no such crawl.",
    }
}

/// Largest settings as they are stored, in bytes: about 1,000 seeds.
const SETTINGS_BYTES_MAX: usize = 50_000;

/// Starts a crawl.
#[data(json, version = 2, previous = CrawlSettingsV1)]
#[expect(clippy::struct_excessive_bools, reason = "the options of a crawl are independent")]
pub struct CrawlSettings {
    /// Where it begins: URLs of HTTP or HTTPS, at most 50,000 bytes of them.
    pub seeds: Vec<String>,
    /// Which links it follows: `host` when not given.
    #[serde(default)]
    pub scope: CrawlScope,
    /// It follows no link whose URL has one of these texts; at most as many as fit.
    #[serde(default)]
    pub exclude: Vec<String>,
    /// Most links from a seed to a page: 50 when not given.
    #[serde(default = "number::<50>")]
    pub depth_max: u32,
    /// Most addresses that are fetched: 100,000 when not given.
    #[serde(default = "number::<100_000>")]
    pub pages_max: u32,
    /// Most addresses of one host that are queued: 100,000 when not given.
    #[serde(default = "number::<100_000>")]
    pub host_pages_max: u32,
    /// Most hosts: 10,000 when not given.
    #[serde(default = "number::<10_000>")]
    pub hosts_max: u32,
    /// From a response to the next request to its host, up to 600,000 ms: 1,000 when not given. A longer `Crawl-delay` counts.
    #[serde(default = "number::<1_000>")]
    pub pause_ms: u32,
    /// Whether the sitemaps that robots.txt names are left out.
    #[serde(default)]
    pub ignores_sitemaps: bool,
    /// Least time until a page is fetched again; never when not given. Pages that do not change wait up to 32 times as long.
    pub revisit_seconds: Option<u32>,
    /// How urgent its batches are beside those of other crawls.
    #[serde(default)]
    pub priority: Priority,
    /// Whether everyone finds its pages by search.
    #[serde(default)]
    pub is_searchable: bool,
    /// Where its WARC files go; there are none when not given.
    pub archive: Option<CrawlArchive>,
    /// Whether the archive also gets the pictures, styles, scripts, fonts and frames of its pages, from any host.
    #[serde(default)]
    pub archives_requisites: bool,
    /// Whether it also fetches addresses that look like a crawler trap.
    #[serde(default)]
    pub follows_traps: bool,
}

/// Which links a crawl follows.
#[data(json)]
#[derive(Copy, Default)]
pub enum CrawlScope {
    /// Those below the folder of a seed.
    Folder,
    /// Those to the host of a seed, with or without `www.`.
    #[default]
    Host,
    /// Those to the host of a seed and its subdomains.
    Domain,
    /// All.
    Any,
}

/// A bucket for WARC files.
#[data(json)]
pub struct CrawlArchive {
    /// The account that has it.
    pub owner: UserId,
    /// Its name, at most 63 characters.
    pub bucket: String,
}

impl CrawlSettings {
    pub(super) fn check(&self) -> Result<(), OpenCrawlError> {
        let is_seed = |it: &String| it.len() <= 2_000 && base::url::normalize(it).is_ok();
        let checks = [
            (
                self.encoded(Release::NEWEST).len() <= SETTINGS_BYTES_MAX,
                "seeds",
                "at most 50,000 bytes",
            ),
            (
                !self.seeds.is_empty() && self.seeds.iter().all(is_seed),
                "seeds",
                "URLs of HTTP or HTTPS",
            ),
            (!self.exclude.iter().any(String::is_empty), "exclude", "texts that are not empty"),
            (self.pages_max > 0, "pages_max", "a number above 0"),
            (self.host_pages_max > 0, "host_pages_max", "a number above 0"),
            (self.hosts_max > 0, "hosts_max", "a number above 0"),
            (self.pause_ms <= 600_000, "pause_ms", "a number up to 600,000"),
            (self.revisit_seconds != Some(0), "revisit_seconds", "a number above 0"),
            (
                !self.archives_requisites || self.archive.is_some(),
                "archives_requisites",
                "an archive",
            ),
        ];
        match checks.into_iter().find(|it| !it.0) {
            Some((_, field, expected)) => Err(invalid(field, expected)),
            None => Ok(()),
        }
    }
}

pub(super) fn invalid(field: &str, expected: &str) -> OpenCrawlError {
    OpenCrawlError::Invalid { field: field.to_owned(), expected: expected.to_owned() }
}

fn number<const N: u32>() -> u32 {
    N
}

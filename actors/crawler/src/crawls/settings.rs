//! Fields of a crawl, and their validation.

use base::accounts::api::UserId;
use base::jobs::api::Priority;
use entity::{Data, Release, data};

use crate::crawls::api::OpenCrawlError;
use crate::crawls::old_layouts::CrawlSettingsV1;

/// Largest settings as they are stored, in bytes: about 1,000 seeds.
const SETTINGS_BYTES_MAX: usize = 50_000;

/// Starts a crawl.
#[data(version = 2, previous = CrawlSettingsV1)]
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
#[data]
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
#[data]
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

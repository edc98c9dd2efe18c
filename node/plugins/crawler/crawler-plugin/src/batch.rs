//! Crawl job of a batch: fetches its pages in order, stores their results, links and WARC file, and completes it.
//!
//! Every request follows a pause, the first one too. So the pause holds between batches and after a crash, whatever clocks say.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::sync::Arc;
use std::time::Duration;

use base::accounts::api::{ReadStanding, Standing};
use blobs::{ObjectClient, StoredContent};
use bytes::Bytes;
use crawler::crawls::api::{
    AddLinks, BatchPage, BatchView, CacheValidators, Canonicity, CrawlArchive, CrawlId, CrawlJob,
    CrawlLink, CrawlScope, CrawlSettings, CrawlState, EndBatch, HostFailure, HostName, IsCanonical,
    NOTE_BYTES_MAX, PageContent, PageFetchResult, PageName, PageNote, PageOutcome, PageText,
    ROBOTS_BYTES_MAX, ReadBatch, ReadCrawl, ReadCrawlSettings, SteerCrawl, StoreNotes, StoreRobots,
    StoreTextPart, StoreTexts, TEXT_PART_BYTES_MAX, WantTurns, fingerprint,
};
use entity::digest::hex;
use entity::{Id, Problem, RequestContext, Time};
use files::objects::api::{ObjectHeaders, ObjectPlace, ObjectPrecondition, PutObject, StorageId};
use futures::{StreamExt, TryStreamExt, stream};
use gateway::job_runner::{Failure, Job, run_bulk};
use http::StatusCode;
use http::header::{
    CONTENT_TYPE, ETAG, IF_MODIFIED_SINCE, IF_NONE_MATCH, LAST_MODIFIED, RETRY_AFTER,
};
use md5::{Digest, Md5};
use outbound::FetchError;
use runtime::client::Client;
use tokio::time::{Instant, sleep};
use web_pages::{Robots, Warc, WebPage, is_trap, normalize, pattern};

use crate::fetcher::{BODY_BYTES_MAX, FetchedResponse, PageFetcher, REDIRECTS_MAX};

/// After this time a batch fetches no further page.
const BATCH_MAX: Duration = Duration::from_secs(30);

/// A batch also ends at this many bytes of bodies or of texts.
const BATCH_BYTES_MAX: usize = 2 << 20;

/// From this attempt on, the first page counts as the reason why the job fails.
const ATTEMPTS_MAX: u32 = 10;

/// Longest reason of a failure, in characters.
const REASON_CHARS_MAX: usize = 300;

/// A batch that is being fetched.
pub(crate) struct CrawlBatch<'a> {
    fetcher: &'a PageFetcher,
    pub(crate) client: &'a Client,
    cx: &'a RequestContext,
    pub(crate) host: &'a HostName,
    pub(crate) view: &'a BatchView,
    pub(crate) settings: &'a CrawlSettings,
    /// Pause before each request.
    pub(crate) pause: Duration,
    /// Pause before the next request, if it is longer than `pause`.
    first_pause: Duration,
    pub(crate) links: DiscoveredLinks<'a>,
    pub(crate) texts: Vec<PageText>,
    /// Notes on what is left out of each page.
    pub(crate) notes: BTreeMap<Id, Vec<String>>,
    archive: Option<WarcBatch>,
    results: Vec<PageFetchResult>,
}

pub(crate) async fn run(
    fetcher: Arc<PageFetcher>,
    objects: ObjectClient,
    job: Job,
) -> Result<(), Failure> {
    let (client, cx) = (objects.client(), &objects.client().context());
    let (host, id) = match job.read()? {
        CrawlJob::Batch(host, id) => (host, id),
        CrawlJob::Seeds(crawl) => {
            let Ok(settings) = cx.try_ask(&crawl, &ReadCrawlSettings {}).await? else {
                return Ok(());
            };
            return DiscoveredLinks::seeds(crawl, &settings).deliver(cx, None).await;
        }
    };
    let Some(view) = cx.try_ask(&host, &ReadBatch {}).await?.ok().filter(|it| it.batch == id)
    else {
        return Ok(());
    };
    let mut end =
        EndBatch { batch: id, results: Vec::new(), pause_ms: view.first_pause_ms, failure: None };
    let state = cx.try_ask(&view.crawl, &ReadCrawl {}).await?.map(|it| it.state);
    if job.attempt >= ATTEMPTS_MAX {
        end.results.push(failed("its batch has failed again and again"));
    } else if state == Ok(CrawlState::Running)
        && let Ok(settings) = cx.try_ask(&view.crawl, &ReadCrawlSettings {}).await?
    {
        let batch = CrawlBatch {
            fetcher: &fetcher,
            client,
            cx,
            host: &host,
            view: &view,
            settings: &settings,
            pause: Duration::from_millis(settings.pause_ms.into()),
            first_pause: Duration::from_millis(view.first_pause_ms.into()),
            links: DiscoveredLinks::new(view.crawl, &settings),
            texts: Vec::new(),
            notes: BTreeMap::new(),
            archive: settings
                .archive
                .clone()
                .map(|it| WarcBatch::new(it, view.crawl, id, client.now())),
            results: Vec::new(),
        };
        end = Box::pin(batch.run(&objects, id)).await?;
    }
    Ok(cx.call(&host, &end).await?)
}

impl CrawlBatch<'_> {
    async fn run(mut self, objects: &ObjectClient, batch: Id) -> Result<EndBatch, Failure> {
        let unfetched = |pause_ms| EndBatch { batch, results: Vec::new(), pause_ms, failure: None };
        if let Some(reason) = owner_refusal(self.cx, self.settings).await? {
            pause_crawl(self.cx, self.view.crawl, reason).await?;
            return Ok(unfetched(self.view.first_pause_ms));
        }
        let failure = self.fetch_all().await?.err();
        let pause_ms = self.pause.max(self.first_pause).as_millis().try_into().unwrap_or(u32::MAX);
        if let Some(archive) = self.archive
            && let Err(problem) = archive.store(objects).await
        {
            if problem.class.status >= 500 && problem.class.status != 507 {
                return Err(Failure::retry(problem.detail));
            }
            // Its owner may have been deleted meanwhile.
            let refused = format!("The archive is refused: {}", problem.detail);
            let reason = owner_refusal(self.cx, self.settings).await?.unwrap_or(&refused);
            pause_crawl(self.cx, self.view.crawl, reason).await?;
            return Ok(unfetched(pause_ms));
        }
        let cut_links = self.links.cut_links();
        self.links.deliver(self.cx, Some(self.host)).await?;
        store_texts(self.cx, self.host, batch, self.texts).await?;
        if !self.notes.is_empty() {
            let note = |(page, sentences): (Id, Vec<String>)| {
                let mut text = sentences.join(" ");
                text.truncate(text.floor_char_boundary(NOTE_BYTES_MAX));
                PageNote { page, text }
            };
            let notes = self.notes.into_iter().map(note).collect();
            self.cx.call(self.host, &StoreNotes { batch, notes, cut_links: Vec::new() }).await?;
            for cut_links in in_commands(cut_links, |it| it.text.len()) {
                let store = StoreNotes { batch, notes: Vec::new(), cut_links };
                self.cx.call(self.host, &store).await?;
            }
        }
        Ok(EndBatch { batch, results: self.results, pause_ms, failure })
    }

    async fn fetch_all(&mut self) -> Result<Result<(), HostFailure>, Failure> {
        let robots = match self.robots().await? {
            Ok(robots) => robots,
            Err(failure) => return Ok(Err(failure)),
        };
        let (began, mut bytes) = (Instant::now(), 0);
        for BatchPage { link, validators, is_in_trap } in &self.view.pages {
            let text_bytes: usize = self.texts.iter().map(|it| it.text.len()).sum();
            if began.elapsed() > BATCH_MAX || text_bytes.max(bytes) > BATCH_BYTES_MAX {
                break;
            }
            let is_in_trap = *is_in_trap
                && !self.settings.follows_traps
                && DiscoverySource::of(link) != DiscoverySource::Requisite;
            if is_in_trap || !robots.allows(&link.url) {
                let outcome = if is_in_trap { PageOutcome::Trap } else { PageOutcome::Disallowed };
                self.results.push(PageFetchResult::Other(outcome));
                continue;
            }
            let fetch = match self.get(&link.url, validators, BODY_BYTES_MAX).await {
                Ok(fetch) => fetch,
                Err(failure) => {
                    return Ok(Err(HostFailure { is_of_page: !failure.is_permanent, ..failure }));
                }
            };
            bytes += fetch.body.len();
            if let Some(mut archive) = self.archive.take() {
                let (fetch, now) = (fetch.clone(), self.client.now());
                let add = move || {
                    archive.add(&fetch, now);
                    archive
                };
                self.archive = Some(run_bulk(self.client, add).await?);
            }
            let result = self.read(link, &fetch).await?;
            self.results.push(result);
        }
        Ok(Ok(()))
    }

    /// Fetches a URL after the pause. A host that is overloaded, or does not answer, ends the batch.
    pub(crate) async fn get(
        &mut self,
        url: &str,
        known: &CacheValidators,
        bytes_max: usize,
    ) -> Result<FetchedResponse, HostFailure> {
        let pause = self.pause.max(std::mem::take(&mut self.first_pause));
        if !pause.is_zero() {
            sleep(pause).await;
        }
        let headers =
            [(IF_NONE_MATCH, known.etag.clone()), (IF_MODIFIED_SINCE, known.last_modified.clone())];
        let fetch =
            self.fetcher.get(url, &headers, bytes_max).await.map_err(|error| HostFailure {
                is_permanent: error == FetchError::Forbidden,
                ..host_failure(&error.to_string())
            })?;
        if !matches!(fetch.head.status.as_u16(), 429 | 502..=504) {
            return Ok(fetch);
        }
        let wait = outbound::retry_after(fetch.header(&RETRY_AFTER), self.client.now());
        let retry_seconds =
            wait.map(|it| (it.as_millis().div_ceil(1_000)).try_into().unwrap_or(u32::MAX));
        Err(HostFailure {
            retry_seconds,
            ..host_failure(&format!("status {}", fetch.head.status.as_u16()))
        })
    }
}

/// Stores short texts together, and long ones in parts.
async fn store_texts(
    cx: &RequestContext,
    host: &HostName,
    batch: Id,
    pages: Vec<PageText>,
) -> Result<(), Failure> {
    let mut short = Vec::new();
    for mut page in pages {
        let tail = page.text.split_off(page.text.floor_char_boundary(TEXT_PART_BYTES_MAX));
        if tail.is_empty() {
            short.push(page);
            continue;
        }
        let (mut parts, mut rest) = (Vec::new(), tail.as_str());
        while !rest.is_empty() {
            let (text, after) = rest.split_at(rest.floor_char_boundary(TEXT_PART_BYTES_MAX));
            parts.push(text);
            rest = after;
        }
        let count = u8::try_from(parts.len() + 1).expect("the longest text has fewer parts");
        for (index, text) in (1..count).zip(parts) {
            let part = PageText { text: text.to_owned(), ..page.clone() };
            cx.call(host, &StoreTextPart { batch, index, count, part }).await?;
        }
        cx.call(host, &StoreTextPart { batch, index: 0, count, part: page }).await?;
    }
    for texts in in_commands(short, |it| it.url.len() + it.title.len() + it.text.len()) {
        cx.call(host, &StoreTexts { batch, texts }).await?;
    }
    Ok(())
}

async fn pause_crawl(cx: &RequestContext, crawl: CrawlId, reason: &str) -> Result<(), Failure> {
    let pause = SteerCrawl { state: CrawlState::Paused, reason: Some(shortened(reason)) };
    // A crawl that is cancelled or deleted refuses, and needs no pause.
    Ok(cx.try_call(&crawl, &pause).await.map(drop)?)
}

fn host_failure(why: &str) -> HostFailure {
    HostFailure { why: shortened(why), retry_seconds: None, is_of_page: false, is_permanent: false }
}

fn failed(why: &str) -> PageFetchResult {
    PageFetchResult::Other(PageOutcome::Failed(shortened(why)))
}

fn shortened(why: &str) -> String {
    why.chars().take(REASON_CHARS_MAX).collect()
}

// The WARC file of a batch, as an object of a bucket. Another attempt replaces it, so no page is in two.

/// The responses of a batch.
pub(crate) struct WarcBatch {
    to: CrawlArchive,
    key: String,
    file: Warc,
    is_empty: bool,
}

impl WarcBatch {
    pub(crate) fn new(to: CrawlArchive, crawl: CrawlId, batch: Id, now: Time) -> Self {
        let file = Warc::new(&format!("{batch}.warc.gz"), &now.to_string());
        Self { to, key: format!("{crawl}/{batch}.warc.gz"), file, is_empty: true }
    }

    pub(crate) fn add(&mut self, fetch: &FetchedResponse, now: Time) {
        self.file.add(&fetch.url, &now.to_string(), &fetch.head, &fetch.body, fetch.is_truncated);
        self.is_empty = false;
    }

    async fn store(self, objects: &ObjectClient) -> Result<(), Problem> {
        if self.is_empty {
            return Ok(());
        }
        let (owner, bytes) = (StorageId(self.to.owner), Bytes::from(self.file.finish()));
        let etag = hex(&Md5::digest(&bytes));
        let StoredContent { body, .. } =
            objects.receive(owner, &mut stream::iter([Ok(bytes)]), &mut |_| {}).await?;
        let put = PutObject {
            place: ObjectPlace { bucket: self.to.bucket, key: self.key },
            body,
            etag,
            headers: ObjectHeaders::default(),
            metadata: Vec::new(),
            tags: Vec::new(),
            checksum: None,
            condition: ObjectPrecondition::Any,
        };
        objects.put(owner, &put).await.map(drop)
    }
}

/// Why the owner of a crawl's archive may store nothing, if so. Storage does not check that: the job acts as the operator.
async fn owner_refusal(
    cx: &RequestContext,
    settings: &CrawlSettings,
) -> Result<Option<&'static str>, Failure> {
    let Some(archive) = &settings.archive else { return Ok(None) };
    Ok(match cx.try_ask(&archive.owner, &ReadStanding {}).await? {
        Ok(Standing::Active) => None,
        Ok(Standing::Pending | Standing::Suspended) => Some(
            "The owner of the archive is suspended; resume the crawl once the account is active.",
        ),
        Err(_) => Some("The owner of the archive is deleted; start a crawl with another archive."),
    })
}

/// Most bytes of the items of one command.
const COMMAND_BYTES_MAX: usize = 56_000;

/// Bytes that an item costs besides its texts. It bounds the items of a command to 500.
const ITEM_BYTES: usize = 112;

/// Commands of a batch that are under way at once.
const COMMANDS_AT_ONCE: usize = 32;

/// Longest host, in bytes. Source: RFC 1035, 2.3.4.
const HOST_BYTES_MAX: usize = 253;

/// Most links of a batch: those of two full sitemaps.
const LINKS_MAX: usize = 100_000;

const TOO_DEEP: &str = "beyond depth_max";
const TRAP_SHAPED: &str = "shaped like a trap";

/// How an address was first found. It is mixed into [`CrawlLink::pattern`], so traps are counted apart for each.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(crate) enum DiscoverySource {
    /// As a seed, or on a page of another pattern, such as a list of products.
    Listed = 0,
    /// On a page of its own pattern, as the months of a calendar are.
    Chained = 1,
    /// As something that a page needs to be shown.
    Requisite = 2,
}

impl DiscoverySource {
    pub(crate) fn of(link: &CrawlLink) -> Self {
        let mark = link.pattern ^ pattern(&link.url);
        [Self::Chained, Self::Requisite]
            .into_iter()
            .find(|it| *it as u64 == mark)
            .unwrap_or(Self::Listed)
    }
}

/// A link that is not followed: the reason, and its URL.
pub(crate) type SkippedLink = (&'static str, String);

/// The links that a job has found.
pub(crate) struct DiscoveredLinks<'a> {
    crawl: CrawlId,
    settings: &'a CrawlSettings,
    /// The folders of the seeds, by their hosts without `www.`.
    seeds: BTreeMap<String, Vec<String>>,
    /// Links by URL, each with its sequence number, because pages are queued in document order.
    found: BTreeMap<String, (usize, CrawlLink)>,
    /// The refused links that make the crawl incomplete, with the reasons.
    cut: BTreeMap<String, &'static str>,
}

impl<'a> DiscoveredLinks<'a> {
    pub(crate) fn new(crawl: CrawlId, settings: &'a CrawlSettings) -> Self {
        let mut seeds = BTreeMap::<_, Vec<_>>::new();
        for url in settings.seeds.iter().filter_map(|it| normalize(it, None)) {
            let (host, path) = split(&url);
            let folder =
                path.split('?').next().and_then(|it| it.rsplit_once('/')).map_or("", |it| it.0);
            seeds.entry(bare(host).to_owned()).or_default().push(format!("{folder}/"));
        }
        Self { crawl, settings, seeds, found: BTreeMap::new(), cut: BTreeMap::new() }
    }

    /// The seeds of a crawl, whatever it excludes.
    fn seeds(crawl: CrawlId, settings: &'a CrawlSettings) -> Self {
        let mut links = Self::new(crawl, settings);
        for url in settings.seeds.iter().filter_map(|it| normalize(it, None)) {
            links.insert(link(url, 0, 0));
        }
        links
    }

    fn is_in_scope(&self, url: &str) -> bool {
        self.refusal(url, 0).is_none()
    }

    /// Why the crawl takes no page at this address and depth, if so.
    fn refusal(&self, url: &str, depth: u32) -> Option<&'static str> {
        let (host, path) = split(url);
        let is_within = match self.settings.scope {
            CrawlScope::Folder => self
                .seeds
                .get(bare(host))
                .is_some_and(|all| all.iter().any(|it| path.starts_with(it))),
            CrawlScope::Host => self.seeds.contains_key(bare(host)),
            CrawlScope::Domain => {
                std::iter::successors(Some(host), |it| Some(it.split_once('.')?.1))
                    .any(|it| self.seeds.contains_key(it))
            }
            CrawlScope::Any => true,
        };
        if !is_within {
            Some("out of scope")
        } else if depth > self.settings.depth_max {
            Some(TOO_DEEP)
        } else {
            self.exclusion(url)
        }
    }

    fn exclusion(&self, url: &str) -> Option<&'static str> {
        if self.settings.exclude.iter().any(|it| url.contains(it)) {
            Some("excluded")
        } else {
            (!self.settings.follows_traps && is_trap(url)).then_some(TRAP_SHAPED)
        }
    }

    /// Adds the links of a page, a sitemap or a redirect, and returns those that the crawl refuses.
    pub(crate) fn add(
        &mut self,
        from: &CrawlLink,
        urls: impl IntoIterator<Item = String>,
        depth: u32,
        hops: u8,
    ) -> Vec<SkippedLink> {
        let (own, mut refused) = (pattern(&from.url), Vec::new());
        for url in urls {
            if self.found.contains_key(&url) {
                continue;
            }
            if let Some(why) = self.refusal(&url, depth) {
                refused.push((why, url));
            } else {
                let link = link(url, depth, hops);
                let source = if link.pattern == own {
                    DiscoverySource::Chained
                } else {
                    DiscoverySource::Listed
                };
                self.insert(CrawlLink { pattern: link.pattern ^ source as u64, ..link });
            }
        }
        refused
    }

    /// Adds requisites, whatever the scope and the depth, and returns those that the crawl refuses.
    fn add_requisites(&mut self, urls: Vec<String>, depth: u32, hops: u8) -> Vec<SkippedLink> {
        let mut refused = Vec::new();
        for url in urls {
            if let Some(why) =
                self.exclusion(&url).or((hops > REDIRECTS_MAX).then_some("nested too deeply"))
            {
                refused.push((why, url));
            } else if !self.found.contains_key(&url) {
                let link = link(url, depth, hops);
                self.insert(CrawlLink {
                    pattern: link.pattern ^ DiscoverySource::Requisite as u64,
                    ..link
                });
            }
        }
        refused
    }

    /// Remembers a refused link, unless the crawl does not want it anyway.
    fn note_refusal(&mut self, url: &str, why: &'static str) {
        if matches!(why, TOO_DEEP | TRAP_SHAPED)
            && self.cut.len() < LINKS_MAX
            && self.exclusion(url).is_none_or(|it| it == TRAP_SHAPED)
        {
            self.cut.insert(url.to_owned(), why);
        }
    }

    /// The remembered refusals, without the addresses that it has taken from elsewhere.
    fn cut_links(&self) -> Vec<PageNote> {
        let cut = self.cut.iter().filter(|it| !self.found.contains_key(it.0));
        cut.map(|(url, why)| PageNote {
            page: fingerprint(url.as_bytes()),
            text: format!("{url:.200} are {why}"),
        })
        .collect()
    }

    /// A sitemap may be outside of the folder of a seed.
    fn add_sitemap(&mut self, url: &str, hops: u8) {
        let is_own =
            |it: &String| self.seeds.contains_key(bare(split(it).0)) || self.is_in_scope(it);
        if let Some(url) = normalize(url, None).filter(is_own) {
            self.insert(CrawlLink { is_sitemap: true, ..link(url, 0, hops) });
        }
    }

    /// Delivers links to their hosts, and notifies the crawl of other hosts that have work. Without `own`, the links
    /// are the seeds.
    async fn deliver(self, cx: &RequestContext, own: Option<&HostName>) -> Result<(), Failure> {
        let (crawl, host_pages_max) = (self.crawl, self.settings.host_pages_max);
        let mut found: Vec<_> = self.found.into_values().collect();
        found.sort_by_key(|it| it.0);
        let mut hosts = BTreeMap::<_, Vec<_>>::new();
        for (_, link) in found {
            hosts.entry(HostName(split(&link.url).0.to_owned())).or_default().push(link);
        }
        let add = |(host, links): (HostName, Vec<CrawlLink>)| async move {
            let mut has_work = false;
            for links in in_commands(links, |it| it.url.len()) {
                has_work = cx.call(&host, &AddLinks { crawl, host_pages_max, links }).await?;
            }
            Ok::<_, Failure>(has_work.then_some(host))
        };
        let busy: BTreeSet<_> =
            stream::iter(hosts).map(add).buffer_unordered(COMMANDS_AT_ONCE).try_collect().await?;
        let others = busy.into_iter().flatten().filter(|it| Some(it) != own).collect();
        for hosts in in_commands(others, |_| HOST_BYTES_MAX) {
            cx.call(&crawl, &WantTurns { hosts, ends_seeding: false }).await?;
        }
        if own.is_none() {
            cx.call(&crawl, &WantTurns { hosts: Vec::new(), ends_seeding: true }).await?;
        }
        Ok(())
    }

    fn insert(&mut self, link: CrawlLink) {
        if self.found.len() < LINKS_MAX && host(&link.url).is_some() {
            self.found.insert(link.url.clone(), (self.found.len(), link));
        }
    }
}

fn link(url: String, depth: u32, hops: u8) -> CrawlLink {
    CrawlLink { pattern: pattern(&url), url, depth, hops, is_sitemap: false }
}

/// Cuts items into lists that each fit into a command.
fn in_commands<T>(items: Vec<T>, bytes: fn(&T) -> usize) -> Vec<Vec<T>> {
    let (mut lists, mut room) = (Vec::<Vec<T>>::new(), 0);
    for item in items {
        let bytes = bytes(&item) + ITEM_BYTES;
        if bytes > room {
            lists.push(Vec::new());
            room = COMMAND_BYTES_MAX;
        }
        room -= bytes;
        lists.last_mut().expect("the first item has found no room").push(item);
    }
    lists
}

/// The entity of the host of a URL, unless its name is too long to be one.
pub(crate) fn host(url: &str) -> Option<HostName> {
    Some(split(url).0).filter(|it| it.len() <= HOST_BYTES_MAX).map(|it| HostName(it.to_owned()))
}

/// The host of a URL in its normal form, and its path with the query.
fn split(url: &str) -> (&str, &str) {
    let rest = url.split_once("://").map_or(url, |it| it.1);
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let host =
        authority.rsplit_once(':').filter(|it| !it.1.ends_with(']')).map_or(authority, |it| it.0);
    (host.trim_end_matches('.'), path)
}

fn bare(host: &str) -> &str {
    host.strip_prefix("www.").unwrap_or(host)
}

/// From this depth on any page may be part of a trap, because some traps alternate between patterns.
const SUSPECT_DEPTH_MIN: u32 = 20;

/// Longest validator, in bytes.
const VALIDATOR_BYTES_MAX: usize = 200;

impl CrawlBatch<'_> {
    pub(crate) async fn read(
        &mut self,
        link: &CrawlLink,
        fetch: &FetchedResponse,
    ) -> Result<PageFetchResult, Failure> {
        let status = fetch.head.status;
        if let Some(to) = fetch.redirect() {
            return Ok(self.follow(link, to));
        } else if status == StatusCode::NOT_MODIFIED {
            return Ok(PageFetchResult::NotModified);
        } else if !status.is_success() {
            return Ok(failed(&format!("status {}", status.as_u16())));
        }
        let (own, is_sitemap) = (fetch.clone(), link.is_sitemap);
        let parse = move || {
            let content = own.content()?.into_owned();
            let sitemap = is_sitemap.then(|| web_pages::sitemap(&own.url, &content));
            let page = if is_sitemap { None } else { own.parse(&content) };
            Ok::<_, String>((content, sitemap, page))
        };
        let (content, sitemap, page) = match run_bulk(self.client, parse).await? {
            Ok(parts) => parts,
            Err(why) => return Ok(failed(&why)),
        };
        if let Some(sitemap) = sitemap {
            let refused = self.links.add(link, sitemap.pages, 1, 0);
            self.note_links(link, refused);
            for url in sitemap.sitemaps.iter().filter(|_| link.hops < REDIRECTS_MAX) {
                self.links.add_sitemap(url, link.hops + 1);
            }
            return Ok(PageFetchResult::Other(PageOutcome::Sitemap));
        }

        let page = if let Some(page) = page { Ok(page) } else { fetch.read(&content).await };
        match page {
            Ok(page) => self.keep(link, fetch, page, &content).await.map(PageFetchResult::Content),
            Err(why) => Ok(failed(&why)),
        }
    }

    /// Takes the links and the text of a page, and notes what it leaves out.
    async fn keep(
        &mut self,
        link: &CrawlLink,
        fetch: &FetchedResponse,
        mut page: WebPage,
        body: &[u8],
    ) -> Result<PageContent, Failure> {
        let source = DiscoverySource::of(link);
        if source == DiscoverySource::Requisite
            && self.links.refusal(&link.url, link.depth).is_some()
        {
            page = WebPage { requisites: page.requisites, ..WebPage::default() };
        }
        let is_blank = page.text.is_empty() && page.title.is_empty();
        let is_cut = fetch.is_truncated || body.len() >= BODY_BYTES_MAX || page.is_cut();
        if is_blank && source == DiscoverySource::Requisite {
            self.note(link, "It is only archived, as a requisite of a page.");
        } else if is_blank {
            let kind = fetch.header(&CONTENT_TYPE).unwrap_or("unknown");
            self.note(link, &format!("It has no text for search; its type is {kind:.60}."));
        }
        for (applies, text) in [
            (page.is_noindex, "It is kept out of search by noindex."),
            (page.has_nofollow, "It has links that are marked nofollow."),
            (is_cut, "It is too long, so its end is left out."),
        ] {
            if applies {
                self.note(link, text);
            }
        }

        let digest = page.digest.filter(|_| !page.is_noindex).map(Id);
        let canonicity = match self.canonicity(link, &page).await? {
            Some(canonicity) => canonicity,
            None if digest.is_some() => Canonicity::Canonical,
            None => Canonicity::Unindexable,
        };
        let is_suspect = source == DiscoverySource::Chained || link.depth >= SUSPECT_DEPTH_MIN;
        let (simhash, page) = if is_suspect {
            run_bulk(self.client, move || (page.vocabulary(), page)).await?
        } else {
            (None, page)
        };
        let mut refused =
            self.links.add(link, page.canonical.into_iter().chain(page.links), link.depth + 1, 0);
        if self.settings.archives_requisites {
            let hops = if source == DiscoverySource::Requisite { link.hops + 1 } else { 0 };
            refused.extend(self.links.add_requisites(page.requisites, link.depth + 1, hops));
        }
        self.note_links(link, refused);
        let is_hidden = is_blank || page.is_noindex || canonicity == Canonicity::Alias;
        let has_text = self.settings.is_searchable && !is_hidden;
        if has_text {
            let (title, text) = match page.own_title {
                Some(own) => (own, format!("{} {}", page.title, page.text)),
                None => (page.title.clone(), page.text),
            };
            self.texts.push(PageText { url: link.url.clone(), title, text, at: self.client.now() });
        }
        let validator = |name| {
            fetch.header(name).filter(|it| it.len() <= VALIDATOR_BYTES_MAX).map(str::to_owned)
        };
        let validators =
            CacheValidators { etag: validator(&ETAG), last_modified: validator(&LAST_MODIFIED) };
        let digest = digest.unwrap_or_else(|| fingerprint(body));
        Ok(PageContent { digest, simhash, title: page.title, validators, canonicity, has_text })
    }

    fn note(&mut self, link: &CrawlLink, sentence: &str) {
        self.notes.entry(fingerprint(link.url.as_bytes())).or_default().push(sentence.to_owned());
    }

    /// Notes how many links each reason has kept out, and the first of them.
    fn note_links(&mut self, link: &CrawlLink, refused: Vec<SkippedLink>) {
        let mut reasons = BTreeMap::new();
        for (why, url) in refused {
            self.links.note_refusal(&url, why);
            reasons.entry(why).or_insert((0_usize, url)).0 += 1;
        }
        for (why, (count, url)) in reasons {
            self.note(link, &format!("Links that are {why}: {count}, such as {url:.150}."));
        }
    }

    fn follow(&mut self, link: &CrawlLink, to: String) -> PageFetchResult {
        if link.hops >= REDIRECTS_MAX {
            return failed("there are too many redirects");
        } else if link.is_sitemap {
            self.links.add_sitemap(&to, link.hops + 1);
        } else if link.depth == 0 && !self.links.is_in_scope(&to) {
            return failed(&format!("it redirects out of scope, to {to}"));
        } else {
            let refused = match DiscoverySource::of(link) {
                DiscoverySource::Requisite => {
                    self.links.add_requisites(vec![to], link.depth, link.hops + 1)
                }
                DiscoverySource::Listed | DiscoverySource::Chained => {
                    self.links.add(link, [to], link.depth, link.hops + 1)
                }
            };
            self.note_links(link, refused);
        }
        PageFetchResult::Other(PageOutcome::Redirect)
    }

    /// None unless the page names another address of the crawl as canonical.
    async fn canonicity(
        &self,
        link: &CrawlLink,
        page: &WebPage,
    ) -> Result<Option<Canonicity>, Failure> {
        let url =
            page.canonical.as_ref().filter(|it| **it != link.url && self.links.is_in_scope(it));
        let named =
            url.and_then(|it| Some(PageName { host: host(it)?, page: fingerprint(it.as_bytes()) }));
        let Some(named) = named else { return Ok(None) };
        let asked = self.cx.try_ask(&named.host, &IsCanonical(self.view.crawl, named.page)).await?;
        Ok(Some(if matches!(asked, Ok(true)) {
            Canonicity::Alias
        } else {
            Canonicity::Claimed(named)
        }))
    }
}

// The robots.txt of a batch: stored, or fetched first. Source: RFC 9309, 2.3.

/// Most of the file that is read, in bytes.
const FILE_BYTES_MAX: usize = 512 << 10;

/// Most of its sitemaps that are read.
const SITEMAPS_MAX: usize = 50;

/// Longest `Crawl-delay`. A host that demands more is not crawled.
const DELAY_MAX: Duration = Duration::from_mins(10);

impl CrawlBatch<'_> {
    /// Returns the rules, and applies their crawl delay and sitemaps.
    pub(crate) async fn robots(&mut self) -> Result<Result<Robots, HostFailure>, Failure> {
        let robots = if let Some(rules) = &self.view.robots {
            Robots::parse(rules.as_bytes())
        } else {
            let robots = match self.fetch_robots().await {
                Ok(robots) => robots,
                Err(failure) => return Ok(Err(failure)),
            };
            let mut rules = robots.compact();
            for url in robots.sitemaps().iter().take(SITEMAPS_MAX) {
                write!(rules, "\nSitemap: {url}").expect("a string takes any text");
            }
            if rules.len() <= ROBOTS_BYTES_MAX {
                self.cx
                    .call(self.host, &StoreRobots { origin: self.view.origin.clone(), rules })
                    .await?;
            }
            robots
        };
        let delay = robots.delay().unwrap_or_default();
        if delay > DELAY_MAX {
            let failure = host_failure("its Crawl-delay is above 10 minutes");
            return Ok(Err(HostFailure { is_permanent: true, ..failure }));
        }
        self.pause = self.pause.max(delay);
        if !self.settings.ignores_sitemaps && self.settings.depth_max > 0 {
            for url in robots.sitemaps().iter().take(SITEMAPS_MAX) {
                self.links.add_sitemap(url, 0);
            }
        }
        Ok(Ok(robots))
    }

    /// Fetches robots.txt. A missing file allows everything; a server error allows nothing.
    async fn fetch_robots(&mut self) -> Result<Robots, HostFailure> {
        let of_robots =
            |it: HostFailure| HostFailure { why: format!("robots.txt: {}", it.why), ..it };
        let mut url = format!("{}/robots.txt", self.view.origin);
        for _ in 0..=REDIRECTS_MAX {
            let fetch = self
                .get(&url, &CacheValidators::default(), FILE_BYTES_MAX)
                .await
                .map_err(of_robots)?;
            let status = fetch.head.status;
            match fetch.redirect() {
                Some(next) => url = next,
                None if status.is_success() => {
                    let file = fetch.content().map_err(|why| of_robots(host_failure(&why)))?;
                    return Ok(Robots::parse(&file));
                }
                None if status.is_server_error() => {
                    return Err(of_robots(host_failure(&format!("status {}", status.as_u16()))));
                }
                None => break,
            }
        }
        Ok(Robots::parse(b""))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn each_scope_takes_in_the_one_before() {
        let urls = [
            "https://www.a.example:8443/docs/b",
            "http://a.example/doc",
            "http://x.a.example/docs/",
            "http://xa.example/docs/",
            "http://a.example/docs/print",
        ];
        for (count, scope) in (1..).zip(["folder", "host", "domain", "any"]) {
            let written = json!({ "seeds": ["http://a.example/docs/index.html?a=/b"], "scope": scope, "exclude": ["/print"] });
            let settings = from_value(written).unwrap();
            let links = DiscoveredLinks::new(CrawlId(Id(1)), &settings);
            let taken: Vec<_> = urls.into_iter().filter(|it| links.is_in_scope(it)).collect();
            assert_eq!(taken, urls[..count], "{scope}");
        }
    }
}

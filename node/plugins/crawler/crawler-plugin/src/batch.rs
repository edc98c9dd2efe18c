//! The job of a batch: fetches its pages one after the other, stores all that they yield, and ends it.
//!
//! Every request follows a pause, the first one too. So the pause holds between batches and after a crash, whatever clocks say.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use blobs::ObjectClient;
use crawler::crawls::api::{
    BatchPage, BatchView, CrawlId, CrawlJob, CrawlSettings, CrawlState, EndBatch, Fetched,
    HostFailure, HostName, NOTE_BYTES_MAX, PageNote, PageOutcome, PageText, ReadBatch, ReadCrawl,
    ReadCrawlSettings, SteerCrawl, StoreNotes, StoreTextPart, StoreTexts, TEXT_PART_BYTES_MAX,
    Validators,
};
use entity::{Command, Id, Kind, Query};
use gateway::job_runner::{Failure, Job};
use http::header::{IF_MODIFIED_SINCE, IF_NONE_MATCH, RETRY_AFTER};
use outbound::FetchError;
use runtime::calls;
use runtime::client::Client;
use tokio::time::{Instant, sleep};

use crate::archive::{WarcBatch, owner_refusal};
use crate::fetcher::{BODY_BYTES_MAX, FetchedResponse, Fetcher};
use crate::links::{DiscoveredLinks, DiscoverySource, in_commands};

/// After this time a batch asks for no further page.
const BATCH_MAX: Duration = Duration::from_secs(30);

/// With this many bytes of bodies or of texts, too.
const BATCH_BYTES_MAX: usize = 2 << 20;

/// From this attempt on, the first page counts as the reason why the job fails.
const ATTEMPTS_MAX: u32 = 10;

/// Longest reason of a failure, in characters.
const REASON_CHARS_MAX: usize = 300;

/// A batch that is being fetched.
pub(crate) struct CrawlBatch<'a> {
    fetcher: &'a Fetcher,
    pub(crate) client: &'a Client,
    pub(crate) host: &'a HostName,
    pub(crate) view: &'a BatchView,
    pub(crate) settings: &'a CrawlSettings,
    /// Before each request.
    pub(crate) pause: Duration,
    /// Before the next one, if that is longer.
    first_pause: Duration,
    pub(crate) links: DiscoveredLinks<'a>,
    pub(crate) texts: Vec<PageText>,
    /// What is left out of each page, in sentences.
    pub(crate) notes: BTreeMap<Id, Vec<String>>,
    archive: Option<WarcBatch>,
    results: Vec<Fetched>,
}

pub(crate) async fn run(
    fetcher: Arc<Fetcher>,
    objects: ObjectClient,
    job: Job,
) -> Result<(), Failure> {
    let client = objects.client();
    let (host, id) = match job.read()? {
        CrawlJob::Batch(host, id) => (host, id),
        CrawlJob::Seeds(crawl) => {
            let Ok(settings) = ask(client, &crawl, &ReadCrawlSettings {}).await? else {
                return Ok(());
            };
            return DiscoveredLinks::seeds(crawl, &settings).deliver(client, None).await;
        }
    };
    let Some(view) = ask(client, &host, &ReadBatch {}).await?.ok().filter(|it| it.batch == id)
    else {
        return Ok(());
    };
    let mut end =
        EndBatch { batch: id, results: Vec::new(), pause_ms: view.first_pause_ms, failure: None };
    let state = ask(client, &view.crawl, &ReadCrawl {}).await?.map(|it| it.state);
    if job.attempt >= ATTEMPTS_MAX {
        end.results.push(failed("its batch has failed again and again"));
    } else if state == Ok(CrawlState::Running)
        && let Ok(settings) = ask(client, &view.crawl, &ReadCrawlSettings {}).await?
    {
        let batch = CrawlBatch {
            fetcher: &fetcher,
            client,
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
    call(client, &host, &end).await
}

impl CrawlBatch<'_> {
    async fn run(mut self, objects: &ObjectClient, batch: Id) -> Result<EndBatch, Failure> {
        let unfetched = |pause_ms| EndBatch { batch, results: Vec::new(), pause_ms, failure: None };
        if let Some(reason) = owner_refusal(self.client, self.settings).await? {
            pause_crawl(self.client, self.view.crawl, reason).await?;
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
            let reason = owner_refusal(self.client, self.settings).await?.unwrap_or(&refused);
            pause_crawl(self.client, self.view.crawl, reason).await?;
            return Ok(unfetched(pause_ms));
        }
        let cut_links = self.links.cut_links();
        self.links.deliver(self.client, Some(self.host)).await?;
        store_texts(self.client, self.host, batch, self.texts).await?;
        if !self.notes.is_empty() {
            let note = |(page, sentences): (Id, Vec<String>)| {
                let mut text = sentences.join(" ");
                text.truncate(text.floor_char_boundary(NOTE_BYTES_MAX));
                PageNote { page, text }
            };
            let notes = self.notes.into_iter().map(note).collect();
            call(self.client, self.host, &StoreNotes { batch, notes, cut_links: Vec::new() })
                .await?;
            for cut_links in in_commands(cut_links, |it| it.text.len()) {
                let store = StoreNotes { batch, notes: Vec::new(), cut_links };
                call(self.client, self.host, &store).await?;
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
                self.results.push(Fetched::Other(outcome));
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
                self.archive = Some(gateway::job_runner::run_bulk(self.client, add).await?);
            }
            let result = self.read(link, &fetch).await?;
            self.results.push(result);
        }
        Ok(Ok(()))
    }

    /// Asks after the pause. A host that is overloaded, or does not answer, ends the batch.
    pub(crate) async fn get(
        &mut self,
        url: &str,
        known: &Validators,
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
    client: &Client,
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
            call(client, host, &StoreTextPart { batch, index, count, part }).await?;
        }
        call(client, host, &StoreTextPart { batch, index: 0, count, part: page }).await?;
    }
    for texts in in_commands(short, |it| it.url.len() + it.title.len() + it.text.len()) {
        call(client, host, &StoreTexts { batch, texts }).await?;
    }
    Ok(())
}

async fn pause_crawl(client: &Client, crawl: CrawlId, reason: &str) -> Result<(), Failure> {
    let pause = SteerCrawl { state: CrawlState::Paused, reason: Some(shortened(reason)) };
    // A crawl that is cancelled or deleted refuses, and needs no pause.
    calls::call(client, &crawl, &pause)
        .await
        .map(drop)
        .map_err(|it| Failure::retry(it.problem().detail))
}

pub(crate) fn host_failure(why: &str) -> HostFailure {
    HostFailure { why: shortened(why), retry_seconds: None, is_of_page: false, is_permanent: false }
}

pub(crate) fn failed(why: &str) -> Fetched {
    Fetched::Other(PageOutcome::Failed(shortened(why)))
}

fn shortened(why: &str) -> String {
    why.chars().take(REASON_CHARS_MAX).collect()
}

/// Sends a command. Without its reply the job is tried again.
pub(crate) async fn call<C: Command>(
    client: &Client,
    to: &<C::Kind as Kind>::Key,
    command: &C,
) -> Result<C::Reply, Failure> {
    calls::reply(calls::call(client, to, command).await).map_err(|it| Failure::retry(it.detail))
}

pub(crate) async fn ask<Q: Query>(
    client: &Client,
    of: &<Q::Kind as Kind>::Key,
    query: &Q,
) -> Result<Result<Q::Reply, Q::Error>, Failure> {
    calls::ask(client, of, query).await.map_err(|it| Failure::retry(it.problem().detail))
}

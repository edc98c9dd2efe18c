//! Host entity: the addresses that each crawl has seen there, and the one batch that is under way.
//!
//! A page is stored as itself until the canonical page that it names is stored and indexable. So an address that fails,
//! redirects, names another or is never fetched hides nothing. The two pages may be of two hosts.

use std::time::Duration;

use base::jobs::api::{JobId, NewJob, Start};
use base::page::PageLimit;
use entity::Backoff;
use entity::builtin::prelude::*;
use entity::search::{Document, RelatedRows};
use entity::transaction::ScanOrder;

use crate::crawls::batch::{
    BATCH_PAGES_MAX, BatchPage, BatchView, CacheValidators, Canonicity, CrawlJob, CrawlLink,
    HostFailure, PageContent, PageFetchResult, PageName, PageNote, PageOutcome, PageText, Turn,
};
use crate::crawls::crawl::{CountAlias, TurnEnded, WantTurns};
use crate::crawls::types::{
    CrawlId, DropCrawl, HostName, PageCounts, PageFetched, UnknownCrawlError, batches_queue,
    fingerprint,
};

type Cx<'a> = Context<'a, HostFrontier>;

/// How long a robots.txt holds. Source: RFC 9309, 2.4.
const ROBOTS_TTL: Duration = Duration::from_hours(24);

/// The pauses of a batch add up to about this many milliseconds.
const BATCH_MS: u32 = 10_000;

/// A pattern is a trap from this many pages without anything new on, if they outnumber its other pages [`TRAP_RATIO`] times.
const TRAP_DUPLICATES_MIN: u32 = 25;

const TRAP_RATIO: u32 = 4;

/// Most aliases that one command resolves.
const RESOLVED_MAX: usize = 200;

/// Most rows of a table that one command removes.
const REMOVED_MAX: usize = 200;

/// A host.
#[data(json)]
#[derive(Default)]
pub struct HostFrontier {
    batch: Option<HostBatch>,
    /// Turns that wait for the current batch to end: at most one for each crawl.
    turns: Vec<Turn>,
    /// The pause that the last batch has asked for.
    pause_ms: u32,
    /// Batches in a row that have failed.
    failures: u8,
    not_before: Option<Time>,
}

#[data(json)]
struct HostBatch {
    id: Id,
    turn: Turn,
    origin: String,
    /// Empty once its crawl is deleted.
    entries: Vec<BatchEntry>,
}

#[data(json)]
#[derive(Copy)]
struct BatchEntry {
    page: Id,
    /// Its number in [`Due`] if it is a revisit, otherwise in [`Queue`].
    place: Id,
    is_revisit: bool,
}

/// Requests a turn if a page is due again. A host sends this to itself.
#[data]
pub struct Revisit(pub CrawlId);

/// Checks whether a page is stored, may be indexed, and names no other as canonical.
#[data]
pub struct IsCanonical(pub CrawlId, pub Id);

/// Marks the pages that wait for this canonical one as its aliases. A host sends this to itself.
#[data]
pub struct ResolveAliases(pub CrawlId, pub Id);

/// Reads the text of a page that search has found, as far as an answer holds it.
#[data]
pub struct ReadPageText(pub CrawlId, pub Id);

/// A page of addresses.
#[data(json, version = 2)]
pub struct CrawledPages {
    /// At most 100.
    pub items: Vec<CrawledPage>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<Id>,
}

/// An address that a crawl knows.
#[data(json)]
pub struct CrawledPage {
    /// Its URL, at most 2,000 bytes.
    pub url: String,
    /// Links from a seed to it.
    pub depth: u32,
    /// What became of it; none while it waits.
    pub outcome: Option<PageOutcome>,
    /// When that was.
    pub fetched_at: Option<Time>,
    /// Why the page, a part of it or some of its links are left out; at most 4,000 bytes.
    pub reason: Option<String>,
}

#[actor(
    "crawls.site", key = HostName, tables(Pages, Queue, Due, Texts, Bodies, Simhashes, Patterns,
    Totals, RobotsFiles, Aliases, TextParts, Notes)
)]
impl HostFrontier {
    /// Queues the links that the host does not know yet, and returns whether it has any to fetch.
    #[command(1)]
    fn add_links(
        &mut self,
        cx: &mut Context,
        crawl: CrawlId,
        /// Most URLs of this host that the crawl queues.
        host_pages_max: u32,
        /// At most 500.
        links: Vec<CrawlLink>,
    ) -> bool {
        let mut totals = cx.get::<Totals>(&(crawl, Id::MIN)).unwrap_or_default();
        let (before, keys) =
            (totals.clone(), links.iter().map(|it| (crawl, fingerprint(it.url.as_bytes()))));
        let keys: Vec<_> = keys.collect();
        cx.prefetch::<Pages>(keys.iter().copied());
        for (key, link) in keys.iter().zip(links) {
            if cx.get::<Pages>(key).is_some() {
                continue;
            }
            if totals.seen < u64::from(host_pages_max) {
                cx.put::<Queue>(&(crawl, number(link.depth.into(), totals.seen)), &key.1);
                let page = CrawlPageRow {
                    link,
                    outcome: None,
                    validators: CacheValidators::default(),
                    digest: None,
                    canonicity: Canonicity::default(),
                    is_awaited: false,
                    failures: 0,
                    doublings: 0,
                };
                cx.put::<Pages>(key, &page);
                (totals.seen, totals.queued) = (totals.seen + 1, totals.queued + 1);
            } else if totals.takes_error() {
                let why = format!("addresses such as {:.200} are beyond host_pages_max", link.url);
                totals.seed_error = Some(SeedError { page: key.1, why });
            }
        }
        if totals != before {
            cx.put::<Totals>(&(crawl, Id::MIN), &totals);
        }
        totals.queued > 0
    }

    #[command(2)]
    fn turn(&mut self, turn: Turn, cx: &mut Context) {
        self.turns.push(turn);
        self.begin(cx);
    }

    /// Keeps a robots.txt for a day.
    #[command(3)]
    fn store_robots(
        &mut self,
        cx: &mut Context,
        /// Scheme, host and port; at most 300 characters.
        origin: String,
        /// At most `ROBOTS_BYTES_MAX` bytes.
        rules: String,
    ) {
        cx.put::<RobotsFiles>(&origin, &StoredRobots { rules, at: cx.now() });
    }

    #[command(6)]
    fn revisit(&mut self, Revisit(crawl): Revisit, cx: &mut Context) {
        if !due(crawl, 1, cx).is_empty() {
            cx.send(&crawl, &WantTurns { hosts: vec![cx.key()], ends_seeding: false });
        }
    }

    #[command(7, frees_space)]
    fn drop_crawl(&mut self, DropCrawl(crawl): DropCrawl, cx: &mut Context) {
        self.turns.retain(|it| it.crawl != crawl);
        // The batch stays until its job has ended: the host must not get a second one.
        if let Some(batch) = self.batch.as_mut().filter(|it| it.turn.crawl == crawl) {
            batch.entries.clear();
        }
        if remove_some(crawl, cx) || remove_some_parts(crawl, cx) {
            cx.send(&cx.key(), &DropCrawl(crawl));
        } else if cx.scan_all::<Totals>(1).is_empty() {
            for (origin, _) in cx.scan_all::<RobotsFiles>(BATCH_PAGES_MAX as usize) {
                cx.remove::<RobotsFiles>(&origin);
            }
            self.failures = 0;
        }
    }

    /// Reads the batch that is under way.
    #[query(1)]
    fn read_batch(&self, cx: &Context) -> Result<BatchView, UnknownCrawlError> {
        let HostBatch { id, turn, origin, entries } =
            self.batch.as_ref().ok_or(UnknownCrawlError::Unknown)?;
        let page = |it: &BatchEntry| {
            let CrawlPageRow { link, validators, .. } = known(turn.crawl, it.page, cx);
            let counts =
                cx.get::<Patterns>(&(turn.crawl, number(0, link.pattern))).unwrap_or_default();
            let is_trap = counts.duplicates
                >= TRAP_DUPLICATES_MIN.max(counts.distinct.saturating_mul(TRAP_RATIO));
            BatchPage { link, validators, is_in_trap: is_trap && !it.is_revisit }
        };
        let robots = cx.get::<RobotsFiles>(origin).filter(|it| cx.now() < it.at + ROBOTS_TTL);
        Ok(BatchView {
            batch: *id,
            crawl: turn.crawl,
            first_pause_ms: self.pause_ms,
            origin: origin.clone(),
            robots: robots.map(|it| it.rules),
            pages: entries.iter().map(page).collect(),
        })
    }

    #[query(4)]
    fn is_canonical(&self, it: IsCanonical, cx: &Context) -> bool {
        cx.get::<Pages>(&(it.0, it.1)).is_some_and(|it| it.is_canonical())
    }

    /// Marks a page as an alias once the page that it names is canonical. A repeat changes nothing.
    #[command(8)]
    fn await_canonical(
        &mut self,
        cx: &mut Context,
        crawl: CrawlId,
        /// The page of this host that is named.
        canonical: Id,
        /// The page that names it.
        alias: PageName,
    ) {
        // Links arrive before their batch ends. An unknown one is beyond a budget, or its crawl is deleted.
        let Some(page) = cx.get::<Pages>(&(crawl, canonical)) else { return };
        if page.is_canonical() {
            cx.send(&alias.host, &MarkAlias { crawl, alias: alias.page, canonical });
        } else {
            cx.put::<Aliases>(&(crawl, number(halves(canonical).0, halves(alias.page).0)), &alias);
            cx.put::<Pages>(&(crawl, canonical), &CrawlPageRow { is_awaited: true, ..page });
        }
    }

    #[command(9)]
    fn resolve_aliases(&mut self, it: ResolveAliases, cx: &mut Context) {
        let (ResolveAliases(crawl, canonical), high) = (&it, halves(it.1).0);
        let all = (number(high, 0), number(high, u64::MAX));
        let aliases = range::<Aliases>(*crawl, all, RESOLVED_MAX, cx);
        if aliases.len() == RESOLVED_MAX {
            cx.send(&cx.key(), &it);
        }
        for (place, alias) in aliases {
            cx.remove::<Aliases>(&(*crawl, place));
            let mark = MarkAlias { crawl: *crawl, alias: alias.page, canonical: *canonical };
            cx.send(&alias.host, &mark);
        }
    }

    /// Makes a stored page a duplicate, if it still names this canonical one. A repeat changes nothing.
    #[command(10)]
    fn mark_alias(
        &mut self,
        cx: &mut Context,
        crawl: CrawlId,
        /// The page of this host.
        alias: Id,
        /// The page that it has named.
        canonical: Id,
    ) {
        let key = (crawl, alias);
        let page = cx.get::<Pages>(&key).filter(|page| page.is_stored() && page.claims(canonical));
        let Some(mut page) = page else { return };
        page.outcome = page.outcome.map(|(_, at)| (PageOutcome::Duplicate, at));
        (page.canonicity, page.validators) = (Canonicity::Alias, CacheValidators::default());
        cx.put::<Pages>(&key, &page);
        remove_text(key, cx);
        cx.send(&crawl, &CountAlias {});
    }

    /// Stores what the job has left out of some pages, unless their batch has ended.
    #[command(12)]
    fn store_notes(
        &mut self,
        cx: &mut Context,
        batch: Id,
        /// At most [`BATCH_PAGES_MAX`].
        notes: Vec<PageNote>,
        /// Links that are too deep or shaped like a trap, each as "URL are WHY"; at most as many as fit into a command.
        cut_links: Vec<PageNote>,
    ) {
        for PageNote { page, text } in notes {
            if let Some(key) = self.key_in(batch, page) {
                cx.put::<Notes>(&key, &StoredNote { batch, text });
            }
        }
        let Some(own) = self.batch.as_ref().filter(|it| it.id == batch) else { return };
        let crawl = own.turn.crawl;
        let totals = cx.get::<Totals>(&(crawl, Id::MIN)).filter(|it| it.seed_error.is_none());
        let Some(mut totals) = totals else { return };
        cx.prefetch::<Pages>(cut_links.iter().map(|it| (crawl, it.page)));
        // A link back to a known page leaves nothing out.
        let cut = cut_links.into_iter().find(|it| cx.get::<Pages>(&(crawl, it.page)).is_none());
        if let Some(PageNote { page, text }) = cut {
            totals.seed_error = Some(SeedError { page, why: format!("{CUT_LINKS}{text}") });
            cx.put::<Totals>(&(crawl, Id::MIN), &totals);
        }
    }

    /// Asks for the addresses that a crawl knows of a host, in no meaningful order.
    #[query(2, json)]
    fn list_crawled_pages(
        &self,
        cx: &Context,
        /// Which crawl.
        crawl: CrawlId,
        /// How many at most.
        #[serde(default)]
        limit: PageLimit,
        /// The `next` of the page before.
        cursor: Option<Id>,
    ) -> CrawledPages {
        let (from, items) = (cursor.unwrap_or(Id::MIN), limit.items());
        let mut rows = range::<Pages>(crawl, (from, ALL.1), items + 1, cx);
        let next = rows.drain(items.min(rows.len())..).next().map(|it| it.0);
        cx.prefetch::<Notes>(rows.iter().map(|it| (crawl, it.0)));
        let show = |(id, page): (Id, CrawlPageRow)| {
            let note = cx.get::<Notes>(&(crawl, id)).map(|it| it.text);
            let reason =
                explain(crawl, &page, cx).into_iter().chain(note).reduce(|a, b| format!("{a} {b}"));
            let (outcome, fetched_at) = page.outcome.unzip();
            CrawledPage { url: page.link.url, depth: page.link.depth, outcome, fetched_at, reason }
        };
        CrawledPages { items: rows.into_iter().map(show).collect(), next }
    }

    /// Ends a batch. Its pages without a result stay queued. Changes nothing if another batch is under way.
    #[command(5)]
    fn end_batch(
        &mut self,
        cx: &mut Context,
        batch: Id,
        /// For its first pages, in their order; at most [`BATCH_PAGES_MAX`].
        mut results: Vec<PageFetchResult>,
        /// The pause that the next batch has to begin with, in milliseconds.
        pause_ms: u32,
        /// The failure for which the crawler backs off from the host.
        failure: Option<HostFailure>,
    ) {
        let Some(HostBatch { turn, entries, .. }) = self.batch.take_if(|it| it.id == batch) else {
            return;
        };
        self.pause_ms = pause_ms;
        if !results.is_empty() {
            self.failures = 0;
        }
        let mut continues = true;
        if let Some(failure) = &failure {
            let asked = Duration::from_secs(failure.retry_seconds.unwrap_or(0).into());
            let pause = asked.max(HOST_BACKOFF.delay(self.failures.into()));
            self.failures = (self.failures + 1).min(HOST_FAILURES_MAX);
            continues = !failure.is_permanent
                && self.failures < HOST_FAILURES_MAX
                && pause <= RETRY_AFTER_MAX;
            self.not_before = (!failure.is_permanent).then(|| cx.now() + pause);
            if let Some(entry) = entries.get(results.len()).filter(|_| failure.is_of_page) {
                let mut page = known(turn.crawl, entry.page, cx);
                page.failures += 1;
                cx.put::<Pages>(&(turn.crawl, entry.page), &page);
                if page.failures >= PAGE_FAILURES_MAX {
                    results.push(PageFetchResult::Other(PageOutcome::Failed(failure.why.clone())));
                }
            }
        }

        let mut counts = PageCounts::default();
        let mut totals = cx.get::<Totals>(&(turn.crawl, Id::MIN)).unwrap_or_default();
        for (entry, result) in entries.iter().zip(results) {
            let (link, outcome) = store(&turn, batch, *entry, result, cx);
            totals.note(entry.page, &link, &outcome);
            *match outcome {
                _ if entry.is_revisit => &mut counts.revisits,
                PageOutcome::Stored => &mut counts.stored,
                PageOutcome::Duplicate => &mut counts.duplicates,
                PageOutcome::Redirect => &mut counts.redirects,
                PageOutcome::Sitemap => &mut counts.sitemaps,
                PageOutcome::Failed(_) => &mut counts.failed,
                PageOutcome::Disallowed | PageOutcome::Trap => &mut counts.skipped,
            } += 1;
        }
        if entries.is_empty() {
            // The crawl is deleted, and the batch's job may have added links since.
            cx.send(&cx.key(), &DropCrawl(turn.crawl));
        } else {
            totals.queued -= counts.fetched() + counts.skipped;
            settle(&turn, totals, cx);
            end_turn(&turn, counts, failure.map(|it| it.why), continues, cx);
        }
        self.begin(cx);
    }

    /// Stores texts for search, unless their batch has ended.
    #[command(4)]
    fn store_texts(
        &mut self,
        cx: &mut Context,
        batch: Id,
        /// At most as many as fit into a command.
        texts: Vec<PageText>,
    ) {
        for part in texts {
            self.store_text_part(cx, batch, 0, 1, part);
        }
    }

    /// Stores a part of a long text, unless its batch has ended. Part 0 is sent last, and has the page indexed.
    #[command(11)]
    fn store_text_part(
        &mut self,
        cx: &mut Context,
        batch: Id,
        /// From 0.
        index: u8,
        /// The number of parts of the text.
        count: u8,
        /// The page, with this part as its text.
        part: PageText,
    ) {
        let Some(key) = self.key_in(batch, fingerprint(part.url.as_bytes())) else {
            return;
        };
        if index == 0 {
            remove_parts(key, count, cx);
            cx.put::<Texts>(&key, &part);
        } else {
            cx.put::<TextParts>(&(key, index), &part.text);
        }
    }

    #[query(3)]
    fn read_page_text(
        &self,
        it: ReadPageText,
        cx: &Context,
    ) -> Result<PageText, UnknownCrawlError> {
        let key = (it.0, it.1);
        let mut page = cx.get::<Texts>(&key).ok_or(UnknownCrawlError::Unknown)?;
        let parts = cx.scan_range::<TextParts>(
            (&(key, 1), &(key, u8::MAX)),
            ScanOrder::Up,
            ANSWER_PARTS_MAX,
        );
        page.text.extend(parts.into_iter().map(|it| it.1));
        Ok(page)
    }
}

impl HostFrontier {
    /// The key of a page's rows, if it belongs to this batch and that is under way.
    fn key_in(&self, batch: Id, page: Id) -> Option<(CrawlId, Id)> {
        let batch = self.batch.as_ref().filter(|it| it.id == batch)?;
        batch.entries.iter().any(|it| it.page == page).then_some((batch.turn.crawl, page))
    }

    /// Makes a batch of the next turn, unless one is under way. A turn without work is given back.
    fn begin(&mut self, cx: &mut Cx<'_>) {
        while self.batch.is_none() && !self.turns.is_empty() {
            let turn = self.turns.remove(0);
            let size =
                (BATCH_MS / turn.pause_ms.max(self.pause_ms).max(1)).clamp(1, BATCH_PAGES_MAX);
            // Revisits take half of a batch at most, or new pages would starve.
            let revisits = due(turn.crawl, size.div_ceil(2) as usize, cx);
            let room = (size as usize - revisits.len()).max(1).min(turn.pages as usize);
            let entry = |is_revisit| move |(place, page)| BatchEntry { page, place, is_revisit };
            let queued = range::<Queue>(turn.crawl, ALL, room, cx).into_iter().map(entry(false));
            let mut entries: Vec<_> = queued.chain(revisits.into_iter().map(entry(true))).collect();
            let origin_of = |it: &BatchEntry| origin(&known(turn.crawl, it.page, cx).link.url);
            let Some(origin) = entries.first().map(origin_of) else {
                end_turn(&turn, PageCounts::default(), None, false, cx);
                continue;
            };
            entries.retain(|it| origin_of(it) == origin);

            let id = cx.id();
            let job = NewJob::new(JobId(id), &CrawlJob::Batch(cx.key(), id));
            let start = self.not_before.take().map_or(Start::Usual, Start::At);
            NewJob { priority: turn.priority, start, ..job }.enqueue(cx, &batches_queue());
            self.batch = Some(HostBatch { id, turn, origin, entries });
        }
    }
}

/// Returns a turn. A host that has not given up requests another while it has work.
fn end_turn(
    turn: &Turn,
    counts: PageCounts,
    error: Option<String>,
    continues: bool,
    cx: &mut Cx<'_>,
) {
    let SiteTotals { queued, has_stored, seed_error, .. } =
        cx.get::<Totals>(&(turn.crawl, Id::MIN)).unwrap_or_default();
    let error = error.or(seed_error.map(|it| it.why));
    let wants_more =
        continues && (queued > 0 && turn.pages > 0 || !due(turn.crawl, 1, cx).is_empty());
    let ended = TurnEnded {
        host: cx.key(),
        granted: turn.pages,
        counts,
        queued,
        wants_more,
        has_stored,
        error,
    };
    cx.send(&turn.crawl, &ended);
}

fn known(crawl: CrawlId, page: Id, cx: &Cx<'_>) -> CrawlPageRow {
    cx.get::<Pages>(&(crawl, page)).expect("a queue names it")
}

fn due(crawl: CrawlId, limit: usize, cx: &Cx<'_>) -> Vec<(Id, Id)> {
    if probe::mutant!(ScanBoundedByClock) {
        return range::<Due>(crawl, (Id::MIN, number(cx.now().0, u64::MAX)), limit, cx);
    }
    // The range must not end at the current time: it would differ in each attempt, and never be loaded.
    let mut first = range::<Due>(crawl, ALL, limit, cx);
    first.retain(|it| it.0 < number(cx.now().0, u64::MAX));
    first
}

/// Scheme, host and port of a URL.
fn origin(url: &str) -> String {
    url.split('/').take(3).collect::<Vec<_>>().join("/")
}

// Rows of a host. All but its robots.txt belong to one crawl, and have that and a number as their key.

tables! {
    /// Every address that was seen, by its fingerprint.
    1: pub Pages "pages": (CrawlId, Id) => CrawlPageRow;
    /// The addresses that wait, by depth and number.
    2: pub Queue "queue": (CrawlId, Id) => Id;
    /// The pages that are fetched again, by time and number.
    3: pub Due "due": (CrawlId, Id) => Id;
    /// The texts for search, or their first parts, by the fingerprint of their address.
    4: pub Texts "texts": (CrawlId, Id) => PageText;
    /// The first page with each content, by the fingerprint of the content.
    5: pub Bodies "bodies": (CrawlId, Id) => Id;
    /// The first page with each vocabulary, by URL pattern and simhash.
    6: pub Simhashes "simhashes": (CrawlId, Id) => Id;
    /// How the pages of each pattern have turned out.
    7: pub Patterns "patterns": (CrawlId, Id) => PatternCounts;
    /// One row, with the number 0.
    8: pub Totals "totals": (CrawlId, Id) => SiteTotals;
    /// The pages that wait for their canonical address, by half of its fingerprint and half of their own.
    10: pub Aliases "aliases": (CrawlId, Id) => PageName;
    /// The note on each page, by its fingerprint.
    12: pub Notes "notes": (CrawlId, Id) => StoredNote;
    /// The further parts of long [`Texts`], from 1 on.
    11: pub TextParts "text_parts": ((CrawlId, Id), u8) => String;
    /// The robots.txt of each origin.
    9: pub RobotsFiles "robots": String => StoredRobots;
}

#[data]
pub struct CrawlPageRow {
    link: CrawlLink,
    /// The outcome of the last fetch, with its time.
    outcome: Option<(PageOutcome, Time)>,
    validators: CacheValidators,
    digest: Option<Id>,
    canonicity: Canonicity,
    /// Whether it has rows in [`Aliases`].
    is_awaited: bool,
    /// Consecutive requests without a response.
    failures: u8,
    /// How often the time between its revisits has doubled.
    doublings: u8,
}

#[data]
#[derive(Default)]
pub struct PatternCounts {
    distinct: u32,
    duplicates: u32,
}

#[data]
#[derive(Default)]
pub struct SiteTotals {
    seen: u64,
    queued: u64,
    /// The time of the latest wake-up for a revisit.
    wakes_at: Option<Time>,
    has_stored: bool,
    /// The latest seed that has failed, until a revisit of it succeeds; or else why addresses are left out.
    seed_error: Option<SeedError>,
}

#[data]
struct SeedError {
    page: Id,
    why: String,
}

#[data]
pub struct StoredNote {
    batch: Id,
    text: String,
}

#[data]
pub struct StoredRobots {
    rules: String,
    at: Time,
}

impl CrawlPageRow {
    /// Whether it is a page, and no duplicate.
    fn is_stored(&self) -> bool {
        matches!(self.outcome, Some((PageOutcome::Stored, _)))
    }

    /// Whether it is the canonical page for the pages that name it.
    fn is_canonical(&self) -> bool {
        self.is_stored() && self.canonicity == Canonicity::Canonical
    }

    /// Whether it names this page as canonical, and is no alias of it yet.
    fn claims(&self, canonical: Id) -> bool {
        matches!(&self.canonicity, Canonicity::Claimed(it) if it.page == canonical)
    }
}

/// A key that sorts by `high`, then by `low`.
fn number(high: u64, low: u64) -> Id {
    Id(u128::from(high) << 64 | u128::from(low))
}

/// Both halves of a [`number`].
fn halves(number: Id) -> (u64, u64) {
    let half = |it: u128| u64::try_from(it).expect("it has 64 bits");
    (half(number.0 >> 64), half(number.0 & u128::from(u64::MAX)))
}

/// The rows of a crawl with numbers from `from` to before `to`.
fn range<T: Table<Key = (CrawlId, Id)>>(
    crawl: CrawlId,
    (from, to): (Id, Id),
    limit: usize,
    cx: &Cx<'_>,
) -> Vec<(Id, T::Row)> {
    let rows = cx.scan_range::<T>((&(crawl, from), &(crawl, to)), ScanOrder::Up, limit);
    rows.into_iter().map(|(key, row)| (key.1, row)).collect()
}

/// The range of all row numbers.
const ALL: (Id, Id) = (Id::MIN, Id(u128::MAX));

/// Removes some rows of a crawl, and returns whether there were any.
fn remove_some(crawl: CrawlId, cx: &mut Cx<'_>) -> bool {
    let removed = [
        remove_of::<Pages>(crawl, cx),
        remove_of::<Queue>(crawl, cx),
        remove_of::<Due>(crawl, cx),
        remove_of::<Texts>(crawl, cx),
        remove_of::<Bodies>(crawl, cx),
        remove_of::<Simhashes>(crawl, cx),
        remove_of::<Patterns>(crawl, cx),
        remove_of::<Totals>(crawl, cx),
        remove_of::<Aliases>(crawl, cx),
        remove_of::<Notes>(crawl, cx),
    ];
    removed.contains(&true)
}

fn remove_of<T: Table<Key = (CrawlId, Id)>>(crawl: CrawlId, cx: &mut Cx<'_>) -> bool {
    let rows = range::<T>(crawl, ALL, REMOVED_MAX, cx);
    for (number, _) in &rows {
        cx.remove::<T>(&(crawl, *number));
    }
    !rows.is_empty()
}

const TRAP: &str = "Too many addresses like it had nothing new; follows_traps fetches it.";

/// The start of an error that names a link which is not followed.
const CUT_LINKS: &str = "links such as ";

impl SiteTotals {
    /// Whether it has no error, or only a link that is not followed, which any other error replaces.
    fn takes_error(&self) -> bool {
        self.seed_error.as_ref().is_none_or(|it| it.why.starts_with(CUT_LINKS))
    }
}

/// Puts an outcome that leaves a page out into words.
fn explain(crawl: CrawlId, page: &CrawlPageRow, cx: &Cx<'_>) -> Option<String> {
    Some(match &page.outcome.as_ref()?.0 {
        PageOutcome::Stored | PageOutcome::Redirect | PageOutcome::Sitemap => return None,
        PageOutcome::Duplicate if page.canonicity == Canonicity::Alias => {
            "Its canonical page is stored instead.".to_owned()
        }
        PageOutcome::Duplicate => {
            let original = cx.get::<Bodies>(&(crawl, page.digest?))?;
            format!("It has the content of {}.", cx.get::<Pages>(&(crawl, original))?.link.url)
        }
        PageOutcome::Disallowed => "robots.txt forbids it.".to_owned(),
        PageOutcome::Trap => TRAP.to_owned(),
        PageOutcome::Failed(why) => format!("It has failed: {why}."),
    })
}

// The end of a batch. All its results count at once, so no page is stored twice.

/// Requests for a page without a response, after which it has failed.
const PAGE_FAILURES_MAX: u8 = 3;

/// Batches in a row that fail, after which the host gives up.
const HOST_FAILURES_MAX: u8 = 7;

/// Longest `Retry-After` that is waited for. A host that demands more is given up.
const RETRY_AFTER_MAX: Duration = Duration::from_hours(1);

/// The pauses between batches that fail.
const HOST_BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), RETRY_AFTER_MAX);

/// How often the time between the revisits of a page doubles while it does not change.
const DOUBLINGS_MAX: u8 = 5;

/// The failures by which a site withdraws a page. After any other one, a stored page stays.
const WITHDRAWALS: [&str; 5] =
    ["status 401", "status 403", "status 404", "status 410", "status 451"];

/// Longest error of a host, in characters.
const ERROR_CHARS_MAX: usize = 300;

impl SiteTotals {
    /// Notes whether the host has yielded a page, why a seed has not, and its first trap.
    fn note(&mut self, page: Id, link: &CrawlLink, outcome: &PageOutcome) {
        self.has_stored |= *outcome == PageOutcome::Stored;
        self.seed_error.take_if(|it| it.page == page);
        if *outcome == PageOutcome::Trap && self.takes_error() {
            let why = format!("addresses such as {:.200} are taken for a trap", link.url);
            self.seed_error = Some(SeedError { page, why });
        }
        let why = match outcome {
            _ if link.depth > 0 || link.is_sitemap => return,
            PageOutcome::Failed(why) => why.as_str(),
            PageOutcome::Disallowed => "robots.txt forbids it",
            PageOutcome::Stored
            | PageOutcome::Duplicate
            | PageOutcome::Redirect
            | PageOutcome::Sitemap
            | PageOutcome::Trap => return,
        };
        let why = format!("seed {:.100}: {why}", link.url).chars().take(ERROR_CHARS_MAX).collect();
        self.seed_error = Some(SeedError { page, why });
    }
}

/// Stores the result of a page, and takes it off its queue.
fn store(
    turn: &Turn,
    batch: Id,
    entry: BatchEntry,
    result: PageFetchResult,
    cx: &mut Cx<'_>,
) -> (CrawlLink, PageOutcome) {
    let (crawl, key) = (turn.crawl, (turn.crawl, entry.page));
    let mut page = known(crawl, entry.page, cx);
    let was_stored = page.is_stored();
    let before = page.outcome.take().map(|it| it.0);
    if entry.is_revisit
        && result != PageFetchResult::NotModified
        && cx.get::<Notes>(&key).is_some_and(|it| it.batch != batch)
    {
        cx.remove::<Notes>(&key);
    }
    let (outcome, is_changed) = match result {
        PageFetchResult::NotModified => {
            (before.unwrap_or(PageOutcome::Failed("status 304".into())), false)
        }
        PageFetchResult::Content(content) => {
            let is_changed = page.digest != Some(content.digest);
            let is_duplicate = content.canonicity == Canonicity::Alias
                || is_duplicate(crawl, entry.page, &content, cx);
            if is_duplicate || !content.has_text {
                remove_text(key, cx);
            }
            if !entry.is_revisit {
                let is_repeat = is_duplicate || has_known_words(key, &page.link, &content, cx);
                count_pattern(crawl, &page, is_repeat, cx);
            }
            if !is_duplicate && (is_changed || !was_stored) {
                let (url, title) = (page.link.url.clone(), content.title);
                cx.publish(&PageFetched { crawl, url, title, batch });
            }
            // A duplicate is fetched whole at a revisit: its original may have gone.
            page.validators =
                if is_duplicate { CacheValidators::default() } else { content.validators };
            (page.digest, page.canonicity) = (Some(content.digest), content.canonicity);
            (if is_duplicate { PageOutcome::Duplicate } else { PageOutcome::Stored }, is_changed)
        }
        PageFetchResult::Other(PageOutcome::Failed(why))
            if was_stored && !WITHDRAWALS.contains(&why.as_str()) =>
        {
            let text = format!("The last revisit has failed: {why}.");
            cx.put::<Notes>(&key, &StoredNote { batch, text });
            // The next revisit fetches it whole, which renews the note.
            page.validators = CacheValidators::default();
            (PageOutcome::Stored, false)
        }
        PageFetchResult::Other(outcome) => {
            remove_text(key, cx);
            (page.digest, page.validators, page.canonicity) = Default::default();
            (outcome, false)
        }
    };

    dequeue(crawl, entry, &mut page, is_changed, cx);
    if let Some(seconds) = turn.revisit_seconds.filter(|_| outcome != PageOutcome::Trap) {
        let at = cx.now() + Duration::from_secs(u64::from(seconds) << page.doublings);
        cx.put::<Due>(&(crawl, number(at.0, halves(entry.place).1)), &entry.page);
    }
    (page.outcome, page.failures) = (Some((outcome.clone(), cx.now())), 0);
    link_aliases(crawl, entry, &mut page, cx);
    cx.put::<Pages>(&key, &page);
    (page.link, outcome)
}

/// Takes a page off its queue. A page that a revisit finds changed is revisited sooner, any other later.
fn dequeue(
    crawl: CrawlId,
    entry: BatchEntry,
    page: &mut CrawlPageRow,
    is_changed: bool,
    cx: &mut Cx<'_>,
) {
    if entry.is_revisit {
        cx.remove::<Due>(&(crawl, entry.place));
        let doublings =
            if is_changed { page.doublings.saturating_sub(1) } else { page.doublings + 1 };
        page.doublings = doublings.min(DOUBLINGS_MAX);
    } else {
        cx.remove::<Queue>(&(crawl, entry.place));
    }
}

/// Registers a new page with the canonical page that it names, or resolves the aliases that wait for this one.
fn link_aliases(crawl: CrawlId, entry: BatchEntry, page: &mut CrawlPageRow, cx: &mut Cx<'_>) {
    // Revisits are not counted as stored, and the job of each one checks again.
    if let Canonicity::Claimed(named) = &page.canonicity
        && page.is_stored()
        && !entry.is_revisit
    {
        let alias = PageName { host: cx.key(), page: entry.page };
        cx.send(&named.host, &AwaitCanonical { crawl, canonical: named.page, alias });
    } else if page.is_awaited && page.is_canonical() {
        page.is_awaited = false;
        cx.send(&cx.key(), &ResolveAliases(crawl, entry.page));
    }
}

/// Whether another stored page of the host has this content. If none has, this one is noted.
fn is_duplicate(crawl: CrawlId, page: Id, content: &PageContent, cx: &mut Cx<'_>) -> bool {
    // A page that names this one as canonical gives way to it.
    let is_original = |other: Id| {
        let other = known(crawl, other, cx);
        other.is_stored()
            && other.digest == Some(content.digest)
            && !(content.canonicity == Canonicity::Canonical && other.claims(page))
    };
    match cx.get::<Bodies>(&(crawl, content.digest)) {
        Some(first) if first == page => return false,
        Some(first) if is_original(first) => return true,
        Some(_) | None => {}
    }
    cx.put::<Bodies>(&(crawl, content.digest), &page);
    false
}

/// Whether an earlier page of its pattern has the same words. If none has, this one is noted.
fn has_known_words(
    (crawl, page): (CrawlId, Id),
    link: &CrawlLink,
    content: &PageContent,
    cx: &mut Cx<'_>,
) -> bool {
    let Some(hash) = content.simhash else { return false };
    let key = (crawl, number(link.pattern, hash));
    let is_known = cx.get::<Simhashes>(&key).is_some();
    if !is_known {
        cx.put::<Simhashes>(&key, &page);
    }
    is_known
}

fn count_pattern(crawl: CrawlId, page: &CrawlPageRow, is_repeat: bool, cx: &mut Cx<'_>) {
    let key = (crawl, number(0, page.link.pattern));
    let mut counts = cx.get::<Patterns>(&key).unwrap_or_default();
    *if is_repeat { &mut counts.duplicates } else { &mut counts.distinct } += 1;
    cx.put::<Patterns>(&key, &counts);
}

/// Stores the totals, and has the host woken for its next revisit.
fn settle(turn: &Turn, mut totals: SiteTotals, cx: &mut Cx<'_>) {
    let next = turn.revisit_seconds.and_then(|seconds| {
        let at = Time(halves(range::<Due>(turn.crawl, ALL, 1, cx).first()?.0).0);
        // A host that has given up with pages due tries again a period later.
        Some(if at > cx.now() { at } else { cx.now() + Duration::from_secs(seconds.into()) })
    });
    if let Some(at) = next.filter(|at| totals.wakes_at != Some(*at)) {
        totals.wakes_at = Some(at);
        cx.wake_at(at, &Revisit(turn.crawl));
    }
    cx.put::<Totals>(&(turn.crawl, Id::MIN), &totals);
}

// The texts of pages for search. A long one spans several rows, and is one document.

/// Further parts that fit into an answer. Snippets come from these.
const ANSWER_PARTS_MAX: usize = 19;

/// Most parts that one command removes of a deleted crawl.
const REMOVED_PARTS_MAX: usize = 32;

/// Takes a page out of search. Removing a text that is not there would be work for the index of each replica too.
fn remove_text(key: (CrawlId, Id), cx: &mut Cx<'_>) {
    if cx.get::<Texts>(&key).is_some() {
        cx.remove::<Texts>(&key);
        remove_parts(key, 1, cx);
    }
}

/// Removes some parts of a crawl, and returns whether there were any.
fn remove_some_parts(crawl: CrawlId, cx: &mut Cx<'_>) -> bool {
    let (from, to) = (((crawl, ALL.0), 0), ((crawl, ALL.1), u8::MAX));
    let parts = cx.scan_range::<TextParts>((&from, &to), ScanOrder::Up, REMOVED_PARTS_MAX);
    for (key, _) in &parts {
        cx.remove::<TextParts>(key);
    }
    !parts.is_empty()
}

fn remove_parts(page: (CrawlId, Id), from: u8, cx: &mut Cx<'_>) {
    let parts = cx.scan_range::<TextParts>(
        (&(page, from), &(page, u8::MAX)),
        ScanOrder::Up,
        u8::MAX.into(),
    );
    for (key, _) in parts {
        cx.remove::<TextParts>(&key);
    }
}

/// A page in the search index.
#[expect(clippy::unnecessary_wraps, reason = "it is the mapping of a searchable table")]
pub(super) fn document(
    _: HostName,
    _: (CrawlId, Id),
    page: PageText,
    _: &RelatedRows,
) -> Option<Document> {
    let PageText { title, text, at, .. } = page;
    Some(Document { kind: "page", at, text: [title, text].join("\n"), ..Document::default() })
}

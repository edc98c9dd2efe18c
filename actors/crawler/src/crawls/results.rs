//! Host entity: the end of a batch. All its results count at once, so no page is stored twice.

use std::time::Duration;

use entity::{Backoff, Handle, Id, Never, Time};

use crate::crawls::api::{
    AwaitCanonical, Canonicity, Content, CrawlId, DropCrawl, EndBatch, Fetched, Link, PageCounts,
    PageFetched, PageName, PageOutcome, ResolveAliases, Revisit, Turn, Validators,
};
use crate::crawls::site::{Batch, BatchEntry, Cx, Site, end_turn, known};
use crate::crawls::tables::{
    ALL, Bodies, Due, KnownPage, Notes, Pages, Patterns, Queue, SeedError, Simhashes, SiteTotals,
    StoredNote, Totals, halves, number, range,
};
use crate::crawls::texts::remove_text;

/// Requests for a page without a response, after which it has failed.
const PAGE_FAILURES_MAX: u8 = 3;

/// Batches in a row that fail, after which the host gives up.
const HOST_FAILURES_MAX: u8 = 7;

/// Longest `Retry-After` that is waited for. A host that asks for more is given up.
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

impl Handle<EndBatch> for Site {
    fn handle(&mut self, end: EndBatch, cx: &mut Cx<'_>) -> Result<(), Never> {
        let EndBatch { batch, mut results, pause_ms, failure } = end;
        let Some(Batch { turn, entries, .. }) = self.batch.take_if(|it| it.id == batch) else {
            return Ok(());
        };
        self.pause_ms = pause_ms;
        if !results.is_empty() {
            self.failures = 0;
        }
        let mut goes_on = true;
        if let Some(failure) = &failure {
            let asked = Duration::from_secs(failure.retry_seconds.unwrap_or(0).into());
            let pause = asked.max(HOST_BACKOFF.delay(self.failures.into()));
            self.failures = (self.failures + 1).min(HOST_FAILURES_MAX);
            goes_on = !failure.is_permanent
                && self.failures < HOST_FAILURES_MAX
                && pause <= RETRY_AFTER_MAX;
            self.not_before = (!failure.is_permanent).then(|| cx.now() + pause);
            if let Some(entry) = entries.get(results.len()).filter(|_| failure.is_of_page) {
                let mut page = known(turn.crawl, entry.page, cx);
                page.failures += 1;
                cx.put::<Pages>(&(turn.crawl, entry.page), &page);
                if page.failures >= PAGE_FAILURES_MAX {
                    results.push(Fetched::Other(PageOutcome::Failed(failure.why.clone())));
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
            // Its crawl is deleted, and its job may have added links since.
            cx.send(&cx.key(), &DropCrawl(turn.crawl));
        } else {
            totals.queued -= counts.fetched() + counts.skipped;
            settle(&turn, totals, cx);
            end_turn(&turn, counts, failure.map(|it| it.why), goes_on, cx);
        }
        self.begin(cx);
        Ok(())
    }
}

impl SiteTotals {
    /// Notes whether the host has yielded a page, why a seed has not, and its first trap.
    fn note(&mut self, page: Id, link: &Link, outcome: &PageOutcome) {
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
    result: Fetched,
    cx: &mut Cx<'_>,
) -> (Link, PageOutcome) {
    let (crawl, key) = (turn.crawl, (turn.crawl, entry.page));
    let mut page = known(crawl, entry.page, cx);
    let was_stored = page.is_stored();
    let before = page.outcome.take().map(|it| it.0);
    if entry.is_revisit
        && result != Fetched::NotModified
        && cx.get::<Notes>(&key).is_some_and(|it| it.batch != batch)
    {
        cx.remove::<Notes>(&key);
    }
    let (outcome, is_changed) = match result {
        Fetched::NotModified => (before.unwrap_or(PageOutcome::Failed("status 304".into())), false),
        Fetched::Content(content) => {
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
            page.validators = if is_duplicate { Validators::default() } else { content.validators };
            (page.digest, page.canonicity) = (Some(content.digest), content.canonicity);
            (if is_duplicate { PageOutcome::Duplicate } else { PageOutcome::Stored }, is_changed)
        }
        Fetched::Other(PageOutcome::Failed(why))
            if was_stored && !WITHDRAWALS.contains(&why.as_str()) =>
        {
            let text = format!("The last revisit has failed: {why}.");
            cx.put::<Notes>(&key, &StoredNote { batch, text });
            // The next revisit fetches it whole, which renews the note.
            page.validators = Validators::default();
            (PageOutcome::Stored, false)
        }
        Fetched::Other(outcome) => {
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
    page: &mut KnownPage,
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

/// Has a new page wait for the canonical one that it names, or ends the wait of those that name this one.
fn link_aliases(crawl: CrawlId, entry: BatchEntry, page: &mut KnownPage, cx: &mut Cx<'_>) {
    // Revisits are not counted as stored, and the job of each one asks anew.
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
fn is_duplicate(crawl: CrawlId, page: Id, content: &Content, cx: &mut Cx<'_>) -> bool {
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
    link: &Link,
    content: &Content,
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

fn count_pattern(crawl: CrawlId, page: &KnownPage, is_repeat: bool, cx: &mut Cx<'_>) {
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

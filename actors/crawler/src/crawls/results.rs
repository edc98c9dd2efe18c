//! Host entity: the end of a batch. All its results count at once, so no page is stored twice.

use std::time::Duration;

use entity::{Handle, Id, Never, Time};

use crate::crawls::api::{
    Content, CrawlId, DropCrawl, EndBatch, Fetched, PageCounts, PageFetched, PageOutcome, Revisit,
    Turn,
};
use crate::crawls::site::{Batch, BatchEntry, Cx, Site, end_turn, known};
use crate::crawls::tables::{
    ALL, Bodies, Due, KnownPage, Pages, Patterns, Queue, Simhashes, Texts, Totals, halves, number,
    range,
};

/// Requests for a page without a response, after which it has failed.
const PAGE_FAILURES_MAX: u8 = 3;

/// Batches in a row that fail, after which the host gives up. The pauses between them double from one second on.
const HOST_FAILURES_MAX: u8 = 7;

/// Longest `Retry-After` that is waited for, in seconds. A host that asks for more is given up.
const RETRY_SECONDS_MAX: u32 = 60 * 60;

/// How often the time between the revisits of a page doubles while it does not change.
const DOUBLINGS_MAX: u8 = 5;

/// Most bits in which the simhashes of nearly equal pages differ: fewer than they have quarters.
const DISTANCE_MAX: u32 = 3;

/// Most pages with an equal quarter that are compared.
const CANDIDATES_MAX: usize = 16;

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
            let seconds = failure.retry_seconds.unwrap_or(0).max(1 << self.failures);
            self.failures = (self.failures + 1).min(HOST_FAILURES_MAX);
            goes_on = !failure.is_permanent
                && self.failures < HOST_FAILURES_MAX
                && seconds <= RETRY_SECONDS_MAX;
            self.not_before =
                (!failure.is_permanent).then(|| cx.now() + Duration::from_secs(seconds.into()));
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
        for (entry, result) in entries.iter().zip(results) {
            let outcome = store(&turn, batch, *entry, result, cx);
            *match outcome {
                _ if entry.is_revisit => &mut counts.revisits,
                PageOutcome::Stored => &mut counts.stored,
                PageOutcome::Duplicate => &mut counts.duplicates,
                PageOutcome::Redirect | PageOutcome::Sitemap => &mut counts.redirects,
                PageOutcome::Failed(_) => &mut counts.failed,
                PageOutcome::Disallowed | PageOutcome::Trap => &mut counts.skipped,
            } += 1;
        }
        if entries.is_empty() {
            // Its crawl is deleted, and its job may have added links since.
            cx.send(&cx.key(), &DropCrawl(turn.crawl));
        } else {
            settle(&turn, counts.fetched() + counts.skipped, cx);
            end_turn(&turn, counts, failure.map(|it| it.why), goes_on, cx);
        }
        self.begin(cx);
        Ok(())
    }
}

/// Stores the result of a page, and takes it off its queue.
fn store(
    turn: &Turn,
    batch: Id,
    entry: BatchEntry,
    result: Fetched,
    cx: &mut Cx<'_>,
) -> PageOutcome {
    let (crawl, key) = (turn.crawl, (turn.crawl, entry.page));
    let mut page = known(crawl, entry.page, cx);
    let before = page.outcome.take().map(|it| it.0);
    let (outcome, is_changed) = match result {
        Fetched::NotModified => (before.unwrap_or(PageOutcome::Failed("status 304".into())), false),
        Fetched::Content(content) => {
            let is_changed = page.digest != Some(content.digest);
            let is_duplicate = content.is_alias || is_duplicate(crawl, entry.page, &content, cx);
            if is_duplicate || !content.has_text {
                cx.remove::<Texts>(&key);
            }
            if !entry.is_revisit {
                count_pattern(crawl, &page, is_duplicate, cx);
            }
            if is_changed && !is_duplicate {
                cx.publish(&PageFetched {
                    crawl,
                    url: page.link.url.clone(),
                    title: content.title,
                    batch,
                });
            }
            (page.digest, page.validators) = (Some(content.digest), content.validators);
            (if is_duplicate { PageOutcome::Duplicate } else { PageOutcome::Stored }, is_changed)
        }
        Fetched::Other(outcome) => {
            cx.remove::<Texts>(&key);
            (page.digest, page.validators) = Default::default();
            (outcome, false)
        }
    };

    if entry.is_revisit {
        cx.remove::<Due>(&(crawl, entry.place));
        let doublings =
            if is_changed { page.doublings.saturating_sub(1) } else { page.doublings + 1 };
        page.doublings = doublings.min(DOUBLINGS_MAX);
    } else {
        cx.remove::<Queue>(&(crawl, entry.place));
    }
    if let Some(seconds) = turn.revisit_seconds.filter(|_| outcome != PageOutcome::Trap) {
        let at = cx.now() + Duration::from_secs(u64::from(seconds) << page.doublings);
        cx.put::<Due>(&(crawl, number(at.0, halves(entry.place).1)), &entry.page);
    }
    cx.put::<Pages>(
        &key,
        &KnownPage { outcome: Some((outcome.clone(), cx.now())), failures: 0, ..page },
    );
    outcome
}

/// Whether another page of the host has this body, or nearly this text. If none has, this one is noted.
fn is_duplicate(crawl: CrawlId, page: Id, content: &Content, cx: &mut Cx<'_>) -> bool {
    if let Some(first) = cx.get::<Bodies>(&(crawl, content.digest)) {
        return first != page;
    }
    let quarters = |hash: u64| (0..4).map(move |at| (at << 16 | hash >> (16 * at) & 0xffff, hash));
    let is_near = |(quarter, hash): (u64, u64)| {
        let others = range::<Simhashes>(
            crawl,
            (number(quarter, 0), number(quarter + 1, 0)),
            CANDIDATES_MAX,
            cx,
        );
        others.iter().any(|it| it.1 != page && (halves(it.0).1 ^ hash).count_ones() <= DISTANCE_MAX)
    };
    if content.simhash.into_iter().flat_map(quarters).any(is_near) {
        return true;
    }
    cx.put::<Bodies>(&(crawl, content.digest), &page);
    for (quarter, hash) in content.simhash.into_iter().flat_map(quarters) {
        cx.put::<Simhashes>(&(crawl, number(quarter, hash)), &page);
    }
    false
}

fn count_pattern(crawl: CrawlId, page: &KnownPage, is_duplicate: bool, cx: &mut Cx<'_>) {
    let key = (crawl, number(0, page.link.pattern));
    let mut counts = cx.get::<Patterns>(&key).unwrap_or_default();
    *if is_duplicate { &mut counts.duplicates } else { &mut counts.distinct } += 1;
    cx.put::<Patterns>(&key, &counts);
}

/// Counts what has left the queue, and has the host woken for its next revisit.
fn settle(turn: &Turn, dequeued: u64, cx: &mut Cx<'_>) {
    let key = (turn.crawl, Id::MIN);
    let mut totals = cx.get::<Totals>(&key).expect("its links were counted");
    totals.queued -= dequeued;
    let next = turn.revisit_seconds.and_then(|seconds| {
        let at = Time(halves(range::<Due>(turn.crawl, ALL, 1, cx).first()?.0).0);
        // A host that has given up with pages due tries again a period later.
        Some(if at > cx.now() { at } else { cx.now() + Duration::from_secs(seconds.into()) })
    });
    if let Some(at) = next.filter(|at| totals.wakes_at != Some(*at)) {
        totals.wakes_at = Some(at);
        cx.wake_at(at, &Revisit(turn.crawl));
    }
    cx.put::<Totals>(&key, &totals);
}

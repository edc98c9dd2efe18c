//! Host entity: the addresses that each crawl has seen there, and the one batch that is under way.

use std::time::Duration;

use base::jobs::api::{JobId, NewJob, Start};
use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Id, Never, Time, data};

use crate::crawls::api::{
    AddLinks, BATCH_PAGES_MAX, BatchPage, BatchView, Canonicity, CrawlId, CrawlJob, DropCrawl,
    PageCounts, ReadBatch, Revisit, Sites, StoreRobots, Turn, TurnEnded, UnknownCrawlError,
    Validators, WantTurns, batches_queue, fingerprint,
};
use crate::crawls::tables::{
    ALL, Aliases, Bodies, Due, KnownPage, Notes, Pages, Patterns, Queue, RobotsFiles, SeedError,
    Simhashes, SiteTotals, StoredRobots, TextParts, Texts, Totals, number, range, remove_some,
};
use crate::crawls::texts::remove_some_parts;

pub(super) type Cx<'a> = Context<'a, Site>;

/// How long a robots.txt holds. Source: RFC 9309, 2.4.
const ROBOTS_TTL: Duration = Duration::from_hours(24);

/// The pauses of a batch add up to about this many milliseconds.
const BATCH_MS: u32 = 10_000;

/// A pattern is a trap from this many pages without anything new on, if they outnumber its other pages [`TRAP_RATIO`] times.
const TRAP_DUPLICATES_MIN: u32 = 25;

const TRAP_RATIO: u32 = 4;

/// A host.
#[data]
#[derive(Default)]
pub(super) struct Site {
    pub(super) batch: Option<Batch>,
    /// Those that wait for it; one for each crawl at most.
    turns: Vec<Turn>,
    /// The pause that the last batch has asked for.
    pub(super) pause_ms: u32,
    /// Batches in a row that have failed.
    pub(super) failures: u8,
    pub(super) not_before: Option<Time>,
}

#[data]
pub(super) struct Batch {
    pub(super) id: Id,
    pub(super) turn: Turn,
    origin: String,
    /// None once its crawl is deleted.
    pub(super) entries: Vec<BatchEntry>,
}

#[data]
#[derive(Copy)]
pub(super) struct BatchEntry {
    pub(super) page: Id,
    /// Its number in [`Due`] if it is a revisit, otherwise in [`Queue`].
    pub(super) place: Id,
    pub(super) is_revisit: bool,
}

impl Entity for Site {
    type Kind = Sites;
    type Tables = (
        Rows<Pages>,
        Rows<Queue>,
        Rows<Due>,
        Rows<Texts>,
        Rows<Bodies>,
        Rows<Simhashes>,
        Rows<Patterns>,
        Rows<Totals>,
        Rows<RobotsFiles>,
        Rows<Aliases>,
        Rows<TextParts>,
        Rows<Notes>,
    );
}

impl Handle<AddLinks> for Site {
    fn handle(&mut self, add: AddLinks, cx: &mut Cx<'_>) -> Result<bool, Never> {
        let AddLinks { crawl, host_pages_max, links } = add;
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
                let page = KnownPage {
                    link,
                    outcome: None,
                    validators: Validators::default(),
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
        Ok(totals.queued > 0)
    }
}

impl Handle<Turn> for Site {
    fn handle(&mut self, turn: Turn, cx: &mut Cx<'_>) -> Result<(), Never> {
        self.turns.push(turn);
        self.begin(cx);
        Ok(())
    }
}

impl Handle<StoreRobots> for Site {
    fn handle(&mut self, it: StoreRobots, cx: &mut Cx<'_>) -> Result<(), Never> {
        cx.put::<RobotsFiles>(&it.origin, &StoredRobots { rules: it.rules, at: cx.now() });
        Ok(())
    }
}

impl Handle<Revisit> for Site {
    fn handle(&mut self, Revisit(crawl): Revisit, cx: &mut Cx<'_>) -> Result<(), Never> {
        if !due(crawl, 1, cx).is_empty() {
            cx.send(&crawl, &WantTurns { hosts: vec![cx.key()], ends_seeding: false });
        }
        Ok(())
    }
}

impl Handle<DropCrawl> for Site {
    fn handle(&mut self, DropCrawl(crawl): DropCrawl, cx: &mut Cx<'_>) -> Result<(), Never> {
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
        Ok(())
    }
}

impl Answer<ReadBatch> for Site {
    fn answer(&self, _: ReadBatch, cx: &Cx<'_>) -> Result<BatchView, UnknownCrawlError> {
        let Batch { id, turn, origin, entries } =
            self.batch.as_ref().ok_or(UnknownCrawlError::Unknown)?;
        let page = |it: &BatchEntry| {
            let KnownPage { link, validators, .. } = known(turn.crawl, it.page, cx);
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
}

impl Site {
    /// The key of a page's rows, if it belongs to this batch and that is under way.
    pub(super) fn key_in(&self, batch: Id, page: Id) -> Option<(CrawlId, Id)> {
        let batch = self.batch.as_ref().filter(|it| it.id == batch)?;
        batch.entries.iter().any(|it| it.page == page).then_some((batch.turn.crawl, page))
    }

    /// Makes a batch of the next turn, unless one is under way. A turn without work is given back.
    pub(super) fn begin(&mut self, cx: &mut Cx<'_>) {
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
            self.batch = Some(Batch { id, turn, origin, entries });
        }
    }
}

/// Gives a turn back. A host that has not given up asks for another while it has work.
pub(super) fn end_turn(
    turn: &Turn,
    counts: PageCounts,
    error: Option<String>,
    goes_on: bool,
    cx: &mut Cx<'_>,
) {
    let SiteTotals { queued, has_stored, seed_error, .. } =
        cx.get::<Totals>(&(turn.crawl, Id::MIN)).unwrap_or_default();
    let error = error.or(seed_error.map(|it| it.why));
    let wants_more =
        goes_on && (queued > 0 && turn.pages > 0 || !due(turn.crawl, 1, cx).is_empty());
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

pub(super) fn known(crawl: CrawlId, page: Id, cx: &Cx<'_>) -> KnownPage {
    cx.get::<Pages>(&(crawl, page)).expect("a queue names it")
}

fn due(crawl: CrawlId, limit: usize, cx: &Cx<'_>) -> Vec<(Id, Id)> {
    if probe::mutant!(ScanBoundedByClock) {
        return range::<Due>(crawl, (Id::MIN, number(cx.now().0, u64::MAX)), limit, cx);
    }
    // A range that ended now would be another one in each attempt, and never be loaded.
    let mut first = range::<Due>(crawl, ALL, limit, cx);
    first.retain(|it| it.0 < number(cx.now().0, u64::MAX));
    first
}

/// Scheme, host and port of a URL.
fn origin(url: &str) -> String {
    url.split('/').take(3).collect::<Vec<_>>().join("/")
}

//! Simulation workload: clients are the workers of a crawl of a small web, race for batches, and die between any two steps. Once the
//! crawl is done, each reachable page is stored once. A batch that has ended never comes back, so a host has one at a time.

use std::collections::{BTreeSet, VecDeque};

use base::jobs::api::Priority;
use base::page::PageLimit;
use entity::Id;
use entity::setting::SettingValues;
use workload::{Call, CallOutcome, Rng, SettledWorld, Violation, Workload, holds};

use crate::crawls::batch::{
    BatchView, CacheValidators, Canonicity, CrawlLink, PageContent, PageFetchResult, PageOutcome,
};
use crate::crawls::crawl::{OpenCrawlWith, ReadCrawl, WantTurns};
use crate::crawls::site::{AddLinks, EndBatch, ListCrawledPages, ReadBatch};
use crate::crawls::types::{CrawlId, CrawlScope, CrawlSettings, CrawlState, HostName, fingerprint};

const CRAWL: CrawlId = CrawlId(Id(61_000_000));
const HOSTS: u64 = 3;
const CLIENTS: usize = 3;

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    let (pages, pages_max) = (chance.within(1..=20), if chance.below(3) == 0 { 7 } else { 100 });
    Box::new(CrawlsWorkload {
        pages,
        pages_max,
        calls_left: 40 + 12 * pages,
        ..CrawlsWorkload::default()
    })
}

#[derive(Debug, Default)]
struct CrawlsWorkload {
    /// Page `n` links to `2n + 1`, `2n + 2` and the first one.
    pages: u64,
    pages_max: u32,
    calls_left: u64,
    /// The remaining steps of each client; the first is in flight.
    steps: [VecDeque<CrawlStep>; CLIENTS],
    ended: BTreeSet<Id>,
    /// Pages of the batches whose end was acknowledged.
    acknowledged: usize,
    is_open: bool,
    is_seeded: bool,
}

#[derive(Debug)]
enum CrawlStep {
    Open,
    /// With the batches that had ended when it began.
    Read(HostName, BTreeSet<Id>),
    Link(u64),
    Want(WantTurns),
    End(HostName, EndBatch),
}

fn host(page: u64) -> HostName {
    HostName(format!("host{}", page % HOSTS))
}

fn url(page: u64) -> String {
    format!("http://{}/{page}", host(page))
}

impl CrawlsWorkload {
    fn fetch(&self, from: HostName, batch: &BatchView) -> VecDeque<CrawlStep> {
        let numbers =
            batch.pages.iter().filter_map(|it| it.link.url.rsplit('/').next()?.parse().ok());
        let links =
            numbers.flat_map(|it: u64| [2 * it + 1, 2 * it + 2, 0]).filter(|it| *it < self.pages);
        let links: BTreeSet<_> = links.collect();
        let want =
            WantTurns { hosts: links.iter().copied().map(host).collect(), ends_seeding: false };
        let content = |url: &str| {
            let (digest, title, validators) =
                (fingerprint(url.as_bytes()), String::new(), CacheValidators::default());
            PageFetchResult::Content(PageContent {
                digest,
                simhash: None,
                title,
                validators,
                canonicity: Canonicity::Canonical,
                has_text: false,
            })
        };
        let results = batch.pages.iter().map(|it| content(&it.link.url)).collect();
        let end = EndBatch { batch: batch.batch, results, pause_ms: 0, failure: None };
        links
            .into_iter()
            .map(CrawlStep::Link)
            .chain([CrawlStep::Want(want), CrawlStep::End(from, end)])
            .collect()
    }

    fn settings(&self) -> CrawlSettings {
        CrawlSettings {
            seeds: vec![url(0)],
            scope: CrawlScope::Any,
            exclude: Vec::new(),
            depth_max: 50,
            pages_max: self.pages_max,
            host_pages_max: 100,
            hosts_max: 100,
            pause_ms: 3_000,
            ignores_sitemaps: true,
            revisit_seconds: None,
            priority: Priority::Normal,
            is_searchable: false,
            archive: None,
            archives_requisites: false,
            follows_traps: false,
        }
    }
}

impl Workload for CrawlsWorkload {
    fn clients(&self) -> usize {
        CLIENTS
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        self.calls_left = self.calls_left.checked_sub(1)?;
        if self.steps[client].is_empty() || chance.below(30) == 0 {
            let seeded = WantTurns { hosts: vec![host(0)], ends_seeding: true };
            self.steps[client] = if self.is_seeded {
                [CrawlStep::Read(host(chance.below(HOSTS)), self.ended.clone())].into()
            } else {
                [CrawlStep::Open, CrawlStep::Link(0), CrawlStep::Want(seeded)].into()
            };
        }
        Some(match &self.steps[client][0] {
            CrawlStep::Open => Call::command(&CRAWL, &OpenCrawlWith(self.settings())),
            CrawlStep::Read(host, _) => Call::query(host, &ReadBatch {}),
            CrawlStep::Link(page) => {
                let link =
                    CrawlLink { url: url(*page), depth: 0, hops: 0, pattern: 0, is_sitemap: false };
                Call::command(
                    &host(*page),
                    &AddLinks { crawl: CRAWL, host_pages_max: 100, links: vec![link] },
                )
            }
            CrawlStep::Want(want) => Call::command(&CRAWL, want),
            CrawlStep::End(host, end) => Call::command(host, end),
        })
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let step = self.steps[client].pop_front().filter(|_| matches!(done, CallOutcome::Reply(_)));
        match step {
            // A worker gives up at the first failure, as its job does.
            None => self.steps[client].clear(),
            Some(CrawlStep::Read(host, ended)) => {
                let batch: BatchView = done.reply().ok_or("the reply is no batch")?;
                holds(!ended.contains(&batch.batch), || format!("{batch:?} had ended"))?;
                self.steps[client] = self.fetch(host, &batch);
            }
            Some(CrawlStep::Want(want)) => self.is_seeded |= want.ends_seeding,
            Some(CrawlStep::End(_, end)) => {
                if self.ended.insert(end.batch) {
                    self.acknowledged += end.results.len();
                }
            }
            Some(CrawlStep::Open) => self.is_open = true,
            Some(CrawlStep::Link(_)) => {}
        }
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        let Ok(crawl) = view.ask_or_refusal(&CRAWL, &ReadCrawl {})? else {
            return Ok(holds(!self.is_open, || "the crawl is lost".to_owned())?);
        };
        let mut stored = 0;
        for host in (0..HOSTS).map(host) {
            let list = ListCrawledPages { crawl: CRAWL, limit: PageLimit::MAX, cursor: None };
            let pages = view.ask(&host, &list)?.items;
            stored +=
                pages.iter().filter(|it| it.outcome == Some(PageOutcome::Stored)).count() as u64;
        }
        let acknowledged = self.acknowledged as u64;
        holds(stored >= acknowledged, || {
            format!("{stored} of {acknowledged} acknowledged pages are stored")
        })?;
        let wanted = self.pages.min(self.pages_max.into());
        let is_sound = crawl.counts.fetched() <= stored && stored <= wanted;
        let is_whole = crawl.state == CrawlState::Running || crawl.counts.stored == wanted;
        Ok(holds(is_sound && is_whole, || format!("{stored} of {wanted} are stored: {crawl:?}"))?)
    }
}

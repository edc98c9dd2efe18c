//! Crawl entity, which grants its budget to waiting hosts in turns, and the list of all crawls. A paused crawl grants none.

use base::accounts::api::{ReadStanding, Standing};
use base::dated::WithCreationTime;
use base::jobs::api::{JobId, NewJob};
use base::page::PageLimit;
use entity::builtin::prelude::*;
use files::objects::api::{ReadBucket, StorageId, is_service_bucket};

use crate::crawls::batch::{BATCH_PAGES_MAX, CrawlJob, Turn};
use crate::crawls::types::{
    CRAWLS_MAX, CrawlArchive, CrawlId, CrawlSettings, CrawlState, CrawlView, DropCrawl, HostName,
    OpenCrawlError, PageCounts, SteerCrawlError, UnknownCrawlError, batches_queue, invalid,
};

type Cx<'a> = Context<'a, Crawl>;

/// Most hosts that have a turn at once, and that one command deletes.
const TURNS_MAX: usize = 500;

/// Longest reason, in characters.
const REASON_CHARS_MAX: usize = 500;

/// Most hosts whose errors a reason has.
const REASON_HOSTS_MAX: usize = 3;

#[data]
#[derive(Default)]
pub struct Crawl {
    /// None before it is opened, and once it is deleted.
    state: Option<CrawlState>,
    reason: Option<String>,
    is_seeding: bool,
    counts: PageCounts,
    queued: u64,
    /// Includes those beyond `hosts_max`.
    hosts: u64,
    /// The rows of [`HostErrors`].
    failed_hosts: u64,
    /// Whether a page was ever stored, be it at a revisit.
    has_stored: bool,
    /// The number of hosts that have a turn.
    turns: u64,
    /// Pages of the budget that are granted to running turns.
    granted: u64,
    /// The keys in [`Waiting`] of the first waiting host, and of the next host to be queued.
    waiting: (u64, u64),
}

tables! {
    /// The settings; one row.
    1: pub Settings "settings": () => CrawlSettings;
    /// All hosts that have rows of the crawl.
    2: pub Hosts "hosts": HostName => CrawlHostRow;
    /// The hosts that wait for a turn, in their order.
    3: pub Waiting "waiting": u64 => HostName;
    /// The errors with which hosts have ended their last turn.
    4: pub HostErrors "host_errors": HostName => HostError;
}

#[data]
pub struct CrawlHostRow {
    view: CrawlHost,
    phase: HostPhase,
}

#[data]
#[derive(Copy)]
enum HostPhase {
    Idle,
    Waiting,
    Fetching,
    /// The host has a turn, and has received links since the turn began.
    FetchingAndWanted,
    /// It is beyond `hosts_max`.
    Refused,
}

#[data]
pub struct HostError(String);

/// Begins a crawl. A repeat changes nothing.
#[data]
pub struct OpenCrawlWith(pub CrawlSettings);

/// A page of hosts.
#[data(json)]
pub struct CrawlHostPage {
    /// At most 100.
    pub items: Vec<CrawlHost>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<HostName>,
}

/// A host of a crawl.
#[data(json)]
pub struct CrawlHost {
    /// Its name.
    pub host: HostName,
    /// Addresses that were fetched.
    pub fetched: u64,
    /// Addresses that wait.
    pub queued: u64,
    /// Why its last turn has failed, or one of its seeds; at most 300 characters.
    pub error: Option<String>,
}

#[actor(
    "crawls.crawl", key = CrawlId, tables(Settings, Hosts, Waiting, HostErrors),
    handlers(old_layouts)
)]
impl Crawl {
    #[command(7)]
    pub(super) fn open_crawl_with(
        &mut self,
        open: OpenCrawlWith,
        cx: &mut Context,
    ) -> Result<CrawlView, OpenCrawlError> {
        open.0.check()?;
        if self.state.is_none() {
            (self.state, self.is_seeding) = (Some(CrawlState::Running), true);
            cx.put::<Settings>(&(), &open.0);
            // If two crawls race for the last slot, one is removed again.
            cx.send_or(&CrawlListId(0), &NoteCrawl(cx.key()), &DeleteCrawl {});
            NewJob::new(JobId(cx.id()), &CrawlJob::Seeds(cx.key())).enqueue(cx, &batches_queue());
        }
        Ok(self.read_crawl(cx).expect("it has a state"))
    }

    /// Pauses, resumes or cancels a crawl. Batches that are under way end first.
    #[command(2, frees_space, json)]
    fn steer_crawl(
        &mut self,
        cx: &mut Context,
        /// `running`, `paused` or `cancelled`.
        state: CrawlState,
        /// Why, at most 500 characters.
        reason: Option<String>,
    ) -> Result<CrawlView, SteerCrawlError> {
        let invalid = |field: &str, expected: &str| SteerCrawlError::Invalid {
            field: field.to_owned(),
            expected: expected.to_owned(),
        };
        if self.state.ok_or(SteerCrawlError::Unknown)? == CrawlState::Cancelled
            && state != CrawlState::Cancelled
        {
            return Err(SteerCrawlError::Cancelled);
        }
        if matches!(state, CrawlState::Done | CrawlState::Failed) {
            return Err(invalid("state", "running, paused or cancelled"));
        }
        if reason.as_ref().is_some_and(|it| it.chars().count() > REASON_CHARS_MAX) {
            return Err(invalid("reason", "at most 500 characters"));
        }
        (self.state, self.reason) = (Some(state), reason);
        self.grant(cx);
        Ok(self.read_crawl(cx).expect("it has a state"))
    }

    /// Deletes a crawl, and soon after its pages. WARC files stay. A repeat changes nothing.
    #[command(3, frees_space, json)]
    fn delete_crawl(&mut self, cx: &mut Context) {
        if std::mem::take(self).state.is_some() {
            cx.remove::<Settings>(&());
            cx.send(&CrawlListId(0), &ForgetCrawl(cx.key()));
        }
        let (hosts, waiting) = (cx.scan_all::<Hosts>(TURNS_MAX), cx.scan_all::<Waiting>(TURNS_MAX));
        if hosts.len() == TURNS_MAX {
            cx.send(&cx.key(), &DeleteCrawl {});
        }
        for (host, known) in hosts {
            if known.view.error.is_some() {
                cx.remove::<HostErrors>(&host);
            }
            cx.remove::<Hosts>(&host);
            cx.send(&host, &DropCrawl(cx.key()));
        }
        for (number, _) in waiting {
            cx.remove::<Waiting>(&number);
        }
    }

    /// Says that hosts have pages to fetch. A repeat changes nothing.
    #[command(4)]
    fn want_turns(
        &mut self,
        cx: &mut Context,
        /// At most 200.
        hosts: Vec<HostName>,
        /// Whether all seeds are queued now.
        ends_seeding: bool,
    ) {
        let Some(settings) = cx.get::<Settings>(&()) else {
            // A batch that was under way has left links behind.
            cx.send_many(hosts, &DropCrawl(cx.key()));
            return;
        };
        self.is_seeding &= !ends_seeding;
        for host in hosts {
            let mut known = cx.get::<Hosts>(&host).unwrap_or_else(|| {
                let has_room = self.hosts < settings.hosts_max.into();
                self.hosts += 1;
                let error = (!has_room).then(|| "the crawl has its hosts_max".to_owned());
                self.note_error(&host, error.as_ref(), cx);
                let view = CrawlHost { host: host.clone(), fetched: 0, queued: 0, error };
                let known = CrawlHostRow {
                    view,
                    phase: if has_room { HostPhase::Idle } else { HostPhase::Refused },
                };
                cx.put::<Hosts>(&host, &known);
                known
            });
            known.phase = match known.phase {
                HostPhase::Idle => self.wait(&host, cx),
                HostPhase::Fetching => HostPhase::FetchingAndWanted,
                HostPhase::Waiting | HostPhase::FetchingAndWanted | HostPhase::Refused => continue,
            };
            cx.put::<Hosts>(&host, &known);
        }
        self.grant(cx);
    }

    /// A host gives its turn back.
    #[command(5)]
    fn turn_ended(
        &mut self,
        cx: &mut Context,
        host: HostName,
        /// The pages of the budget that the turn had.
        granted: u32,
        counts: PageCounts,
        /// Addresses that the host has yet to fetch.
        queued: u64,
        /// Whether it wants another turn.
        wants_more: bool,
        /// Whether it has ever stored a page of the crawl.
        has_stored: bool,
        /// Why it has failed, or one of its seeds; at most 300 characters.
        error: Option<String>,
    ) {
        let Some(known) = self.state.and(cx.get::<Hosts>(&host)) else { return };
        let before = self.counts;
        self.counts = PageCounts {
            stored: before.stored + counts.stored,
            duplicates: before.duplicates + counts.duplicates,
            redirects: before.redirects + counts.redirects,
            sitemaps: before.sitemaps + counts.sitemaps,
            failed: before.failed + counts.failed,
            skipped: before.skipped + counts.skipped,
            revisits: before.revisits + counts.revisits,
        };
        self.queued = self.queued - known.view.queued + queued;
        (self.turns, self.granted) = (self.turns - 1, self.granted - u64::from(granted));
        self.has_stored |= has_stored;
        if known.view.error.is_some() {
            self.failed_hosts -= 1;
            cx.remove::<HostErrors>(&host);
        }
        self.note_error(&host, error.as_ref(), cx);

        let is_wanted = wants_more || known.phase == HostPhase::FetchingAndWanted;
        let phase = if is_wanted { self.wait(&host, cx) } else { HostPhase::Idle };
        let view = CrawlHost {
            fetched: known.view.fetched + counts.fetched(),
            queued,
            error,
            ..known.view
        };
        cx.put::<Hosts>(&host, &CrawlHostRow { view, phase });
        self.grant(cx);
    }

    /// Counts a stored page as a duplicate, because its canonical address has been stored since.
    #[command(6)]
    fn count_alias(&mut self) {
        // A deleted crawl has no counts.
        if self.state.is_some() {
            self.counts.stored -= 1;
            self.counts.duplicates += 1;
        }
    }

    /// Asks how a crawl stands.
    #[query(1, json)]
    fn read_crawl(&self, cx: &Context) -> Result<CrawlView, UnknownCrawlError> {
        let is_idle = !self.is_seeding && self.turns == 0 && self.waiting.0 == self.waiting.1;
        let state = self.state.ok_or(UnknownCrawlError::Unknown)?;
        let mut settings = self.read_crawl_settings(cx)?;
        let (state, reason) = if state != CrawlState::Running || !is_idle {
            (state, self.reason.clone())
        } else if self.has_stored {
            let is_cut = self.queued > 0 && self.counts.fetched() >= u64::from(settings.pages_max);
            let cut = is_cut.then(|| format!("{} addresses are beyond pages_max.", self.queued));
            let reason =
                cut.into_iter().chain(self.host_errors(cx)).reduce(|a, b| format!("{a} {b}"));
            (CrawlState::Done, reason.map(|it| it.chars().take(REASON_CHARS_MAX).collect()))
        } else {
            let nothing = || "No address has led to a page.".to_owned();
            (CrawlState::Failed, Some(self.host_errors(cx).unwrap_or_else(nothing)))
        };
        Ok(CrawlView {
            crawl: cx.key(),
            seed: settings.seeds.swap_remove(0),
            state,
            reason,
            counts: self.counts,
            queued: self.queued,
            hosts: self.hosts.min(settings.hosts_max.into()),
        })
    }

    /// Returns what a crawl was started with.
    #[query(2)]
    fn read_crawl_settings(&self, cx: &Context) -> Result<CrawlSettings, UnknownCrawlError> {
        cx.get::<Settings>(&()).ok_or(UnknownCrawlError::Unknown)
    }

    /// Asks for the hosts of a crawl, by name.
    #[query(3, json)]
    fn list_crawl_hosts(
        &self,
        cx: &Context,
        /// How many at most.
        #[serde(default)]
        limit: PageLimit,
        /// The `next` of the page before.
        cursor: Option<HostName>,
    ) -> Result<CrawlHostPage, UnknownCrawlError> {
        self.state.ok_or(UnknownCrawlError::Unknown)?;
        let mut from = cursor.unwrap_or(HostName(String::new()));
        from.0.truncate(from.0.floor_char_boundary(u8::MAX.into()));
        let mut rows = cx.scan::<Hosts>(&from, limit.items() + 1);
        let next = rows.drain(limit.items().min(rows.len())..).next().map(|it| it.0);
        Ok(CrawlHostPage { items: rows.into_iter().map(|it| it.1.view).collect(), next })
    }
}

impl Crawl {
    /// How many hosts have failed, and why the first ones have. None if none has.
    fn host_errors(&self, cx: &Cx<'_>) -> Option<String> {
        let Self { failed_hosts, hosts, .. } = *self;
        (failed_hosts > 0).then(|| {
            let first = cx.scan_all::<HostErrors>(REASON_HOSTS_MAX).into_iter();
            let first: Vec<_> = first.map(|(host, error)| format!("{host}: {}", error.0)).collect();
            let reason =
                format!("{failed_hosts} of {hosts} hosts are incomplete. {}", first.join("; "));
            reason.chars().take(REASON_CHARS_MAX).collect()
        })
    }

    fn note_error(&mut self, host: &HostName, error: Option<&String>, cx: &mut Cx<'_>) {
        if let Some(error) = error {
            self.failed_hosts += 1;
            cx.put::<HostErrors>(host, &HostError(error.clone()));
        }
    }

    fn wait(&mut self, host: &HostName, cx: &mut Cx<'_>) -> HostPhase {
        cx.put::<Waiting>(&self.waiting.1, host);
        self.waiting.1 += 1;
        HostPhase::Waiting
    }

    /// Gives turns to the hosts that have waited longest.
    fn grant(&mut self, cx: &mut Cx<'_>) {
        let Some(settings) =
            cx.get::<Settings>(&()).filter(|_| self.state == Some(CrawlState::Running))
        else {
            return;
        };
        let CrawlSettings { pages_max, pause_ms, revisit_seconds, priority, .. } = settings;
        while self.turns < TURNS_MAX as u64 && self.waiting.0 < self.waiting.1 {
            let left = u64::from(pages_max) - self.counts.fetched() - self.granted;
            // Waits for running turns, which may return unused budget.
            if left == 0 && self.granted > 0 {
                break;
            }
            let share = left.div_ceil(self.waiting.1 - self.waiting.0);
            let pages = u32::try_from(share).map_or(BATCH_PAGES_MAX, |it| it.min(BATCH_PAGES_MAX));
            let host = cx.get::<Waiting>(&self.waiting.0).expect("the numbers have no gap");
            let known = cx.get::<Hosts>(&host).expect("a host that waits is known");
            cx.remove::<Waiting>(&self.waiting.0);
            cx.put::<Hosts>(&host, &CrawlHostRow { phase: HostPhase::Fetching, ..known });
            cx.send(&host, &Turn { crawl: cx.key(), pages, pause_ms, revisit_seconds, priority });
            self.waiting.0 += 1;
            (self.turns, self.granted) = (self.turns + 1, self.granted + u64::from(pages));
        }
    }
}

/// Names the list of crawls, of which there is one.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct CrawlListId(pub u8);

entity::key! { CrawlListId(u8) }

/// The ids of all crawls, at most [`CRAWLS_MAX`], oldest first.
#[data]
#[derive(Default)]
pub struct CrawlIds(pub Vec<CrawlId>);

/// Lists a crawl. A repeat changes nothing.
#[data]
pub struct NoteCrawl(pub CrawlId);

/// Takes a crawl off the list.
#[data]
pub struct ForgetCrawl(pub CrawlId);

#[actor("crawls.list", key = CrawlListId)]
impl CrawlIds {
    #[command(1)]
    fn note_crawl(&mut self, note: NoteCrawl) -> Result<(), OpenCrawlError> {
        match self.0.binary_search(&note.0) {
            Ok(_) => {}
            Err(_) if self.0.len() == CRAWLS_MAX => return Err(OpenCrawlError::Full),
            Err(at) => self.0.insert(at, note.0),
        }
        Ok(())
    }

    #[command(2, frees_space)]
    fn forget_crawl(&mut self, forget: ForgetCrawl) {
        self.0.retain(|it| *it != forget.0);
    }

    /// Reads the ids of all crawls.
    #[query(1)]
    fn read_crawl_ids(&self) -> Self {
        self.clone()
    }
}

/// Crawls.
#[json]
pub struct CrawlList {
    /// At most 100, newest first.
    items: Vec<CrawlView>,
}

#[operation(errors(OpenCrawlError))]
async fn start_crawl(
    request: &CrawlSettings,
    cx: &RequestContext,
) -> Result<WithCreationTime<CrawlView>, Problem> {
    request.check()?;
    if let Some(CrawlArchive { owner, bucket }) = request.archive.clone() {
        if cx.try_ask(&owner, &ReadStanding {}).await? != Ok(Standing::Active) {
            return Err(invalid("archive", "an owner whose account is active").into());
        }
        if is_service_bucket(&bucket)
            || cx.try_ask(&StorageId(owner), &ReadBucket { bucket }).await?.is_err()
        {
            return Err(invalid("archive", "a bucket that this account has").into());
        }
    }
    let crawl = CrawlId(cx.request().await?);
    let others = cx.ask(&CrawlListId(0), &ReadCrawlIds {}).await?.0;
    if others.len() == CRAWLS_MAX && !others.contains(&crawl) {
        return Err(OpenCrawlError::Full.into());
    }
    let thing = cx.call(&crawl, &OpenCrawlWith(request.clone())).await?;
    Ok(WithCreationTime { created_at: crawl.0.time(), thing })
}

/// Asks for all crawls.
#[operation]
async fn list_crawls(cx: &RequestContext) -> Result<CrawlList, Problem> {
    let ids = cx.ask(&CrawlListId(0), &ReadCrawlIds {}).await?.0.into_iter().rev();
    let crawls = cx.ask_many(ids.map(|it| (it, ReadCrawl {}))).await?;
    Ok(CrawlList { items: crawls.into_iter().flatten().collect() })
}

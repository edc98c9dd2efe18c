//! The search view of a node: what its indexer, its aggregator and operators share.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::future::ready;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::meta::ClusterMetadata;
use cluster::slots::{META, ShardId, SlotDirectory};
use cluster::transport::NodeId;
use entity::{Data, Release, Time, data};
use futures::future::join_all;
use runtime::changes::{ChangeFeed, next_change};
use runtime::client::Client;
use runtime::node::Node;
use search::search::api::{ReadThesaurus, SynonymTokens, ThesaurusId};
use search::search::index::{
    HitsOrSynonyms, IndexHits, IndexQueries, IndexQuery, THESAURUS_VIEW, VIEW,
};
use tasks::{Moment, NodeContext, Shared};
use tokio::sync::Notify;

use crate::follower::{IndexingBudget, IndexingProgress, LAG_MAX, LogRead, ShardIndexer};
use crate::port::{IndexBatch, IndexChange, IndexEdit, SearchEngineIndex, ShardFilter};

/// RPC services that return the [`IndexStatus`] of a node. The second one starts a rebuild first.
const STATUS_SERVICE: &str = "search.status";
const REBUILD_SERVICE: &str = "search.rebuild";

/// Interval in which a node checks a shared engine, and learns how far the others have fed it.
const SHARED_STATUS_PERIOD: Duration = Duration::from_secs(1);

/// How long queries wait for the first index, counted from the first of them. A large index opens slowly and a node
/// without replicas never has one, so a timeout for each query would let them pile up.
const START_TIMEOUT: Duration = Duration::from_secs(5);

/// Search on one node.
pub struct SearchView {
    pub(crate) client: Client,
    pub(crate) index: Arc<dyn SearchEngineIndex>,
    pub(crate) cache: QueryCache,
    pub(crate) thesaurus: Shared<ThesaurusCopy>,
    /// Wakes the idle indexer for a rebuild, or after a failed query.
    pub(crate) orders: Notify,
    state: Shared<SearchViewState>,
}

#[derive(Default)]
struct SearchViewState {
    progress: BTreeMap<ShardId, IndexingProgress>,
    /// The shards that the other nodes feed to a shared engine.
    elsewhere: BTreeMap<ShardId, IndexState>,
    /// The status of the node, without that of its shards.
    status: IndexStatus,
    /// Whether the index is being opened: it may be emptied by that, whatever `progress` says.
    is_opening: bool,
    has_query_failed: bool,
    is_rebuild_ordered: bool,
    start_deadline: Option<Moment>,
}

impl SearchViewState {
    fn state_of(&self, progress: &IndexingProgress, now: Moment) -> IndexState {
        if self.is_opening || self.has_query_failed || progress.has_gap {
            IndexState::Building
        } else if progress.has_target && now - progress.caught_up_at <= LAG_MAX {
            IndexState::Current
        } else {
            IndexState::Behind
        }
    }
}

impl SearchView {
    /// Starts to index and to answer, in tasks of the node.
    pub fn start(client: &Client, index: Arc<dyn SearchEngineIndex>) -> Arc<Self> {
        let (cache, thesaurus, orders, state) = Default::default();
        let view =
            Arc::new(Self { client: client.clone(), index, cache, thesaurus, orders, state });
        view.keep("search.index", run);
        view.serve(VIEW, answer_search);
        view.serve(THESAURUS_VIEW, answer_with_synonyms);
        view.serve(PART_SERVICE, answer_part);
        view.serve(STATUS_SERVICE, |it, _| ready(it.status().encoded(Release::NEWEST).into()));
        view.serve(REBUILD_SERVICE, |it, _| {
            it.state.with(|it| it.is_rebuild_ordered = true);
            it.orders.notify_one();
            ready(it.status().encoded(Release::NEWEST).into())
        });
        if view.index.is_shared() {
            view.keep("search.status", Self::watch_others);
        }
        view
    }

    /// The status of this node.
    pub fn status(&self) -> IndexStatus {
        let (now, directory) = (self.context().now(), self.node().router().metadata().directory());
        let line = |shard: &ShardId, progress: &IndexingProgress, state| {
            let slots = directory.as_ref().map_or_default(|it| it.range(*shard));
            let percent = |slot: u16| {
                100 * usize::from(slot.saturating_sub(slots.start)) / slots.len().max(1)
            };
            IndexedShard {
                shard: *shard,
                state,
                lag_ms: u64::try_from((now - progress.caught_up_at).as_millis())
                    .unwrap_or(u64::MAX),
                rebuilt_percent: progress
                    .rebuilding
                    .map(|it| u8::try_from(percent(it).min(99)).expect("below 100")),
            }
        };
        self.state.with(|it| IndexStatus {
            shards: it
                .progress
                .iter()
                .map(|(shard, own)| line(shard, own, it.state_of(own, now)))
                .collect(),
            ..it.status.clone()
        })
    }

    /// The status of all nodes; none of those that do not answer.
    pub async fn statuses(&self) -> BTreeMap<NodeId, Option<IndexStatus>> {
        self.node().rpc().gather(STATUS_SERVICE).await
    }

    /// Has all nodes that answer read their rows again. They answer queries meanwhile.
    pub async fn rebuild(&self) -> BTreeMap<NodeId, Option<IndexStatus>> {
        self.node().rpc().gather(REBUILD_SERVICE).await
    }

    pub(crate) fn node(&self) -> &Node {
        self.client.node()
    }

    fn context(&self) -> &NodeContext {
        self.node().router().peers().context()
    }

    /// Completeness of the index that this node queries for a shard; none if it has none.
    fn state_of(&self, shard: ShardId) -> Option<IndexState> {
        let now = self.context().now();
        let known = self.state.with(|it| {
            it.progress
                .get(&shard)
                .map(|own| it.state_of(own, now))
                .or(it.elsewhere.get(&shard).copied())
        });
        known.or(self.index.is_shared().then_some(IndexState::Behind))
    }

    /// Whether queries should wait for the node's own index, which has neither a shard nor a failure yet.
    fn awaits_first_index(&self) -> bool {
        let now = self.context().now();
        !self.index.is_shared()
            && self.state.with(|it| {
                let deadline = *it.start_deadline.get_or_insert(now + START_TIMEOUT);
                now < deadline && it.progress.is_empty() && it.status.failures == 0
            })
    }

    /// Takes the result of a round of the indexer.
    fn report(&self, progress: BTreeMap<ShardId, IndexingProgress>, error: Option<&io::Error>) {
        let error = error.map(ToString::to_string);
        self.state.with(|it| {
            if let Some(error) = error.as_ref().filter(|_| it.status.error.is_none()) {
                tracing::warn!(error, "search indexing failed; retrying every second");
            }
            it.status.failures += u64::from(error.is_some());
            it.is_opening &= error.is_some();
            (it.progress, it.status.error) = (progress, error);
        });
    }

    /// Has the index count as incomplete until a round succeeds.
    fn pause_answers(&self) {
        self.state.with(|it| it.is_opening = true);
    }

    /// Whether the index is to be opened again, and whether it is to be rebuilt.
    fn take_orders(&self) -> (bool, bool) {
        let take = std::mem::take;
        self.state.with(|it| {
            it.is_opening |= it.has_query_failed;
            (take(&mut it.has_query_failed), take(&mut it.is_rebuild_ordered))
        })
    }

    fn count_changes(&self, count: usize) {
        self.state.with(|it| it.status.changes += count as u64);
    }

    fn count_query(&self, cached: u64) {
        self.state.with(|it| {
            it.status.queries += 1;
            it.status.cached_queries += cached;
        });
    }

    /// Notes that the engine has failed a query.
    fn query_failed(&self, error: &io::Error) {
        let is_first = self.state.with(|it| {
            it.status.failures += 1;
            !std::mem::replace(&mut it.has_query_failed, true) && it.status.error.is_none()
        });
        if is_first {
            self.orders.notify_one();
            tracing::warn!(%error, "search query failed; opening the index again");
        }
    }

    async fn watch_others(self: Arc<Self>) {
        loop {
            if let Err(error) = self.index.check().await {
                self.query_failed(&error);
            }
            let shards = self.statuses().await.into_values().flatten().flat_map(|it| it.shards);
            let elsewhere = shards.map(|it| (it.shard, it.state)).collect();
            self.state.with(|it| it.elsewhere = elsewhere);
            self.context().sleep(SHARED_STATUS_PERIOD).await;
        }
    }

    fn keep<F>(
        self: &Arc<Self>,
        name: &'static str,
        run: impl Fn(Arc<Self>) -> F + Send + Sync + 'static,
    ) where
        F: Future<Output = ()> + Send + 'static,
    {
        let view = Arc::clone(self);
        self.client.supervisor().keep(name, move || run(Arc::clone(&view)));
    }

    fn serve<F>(self: &Arc<Self>, service: &'static str, answer: fn(Arc<Self>, Bytes) -> F)
    where
        F: Future<Output = Vec<u8>> + Send + 'static,
    {
        self.keep("search.serve", move |view| async move {
            view.node().rpc().serve(service, |body| answer(Arc::clone(&view), body)).await;
        });
    }
}

// Indexer of a node: in each round it reads what is new in its shards, and writes that to the index at once.

/// Longest time between two rounds while no log grows. A round also finds new shards, and shows that the index is current.
const IDLE_PERIOD: Duration = Duration::from_millis(500);

/// Interval between rounds while the logs grow.
const POLL_PERIOD: Duration = Duration::from_millis(100);

/// Shortest time between two writes, and the poll interval with `FoundationDB`. Each write makes a segment.
const WRITE_PERIOD: Duration = Duration::from_millis(400);

/// The period grows to this multiple of a round's duration, up to a limit. A segment is expensive
/// however small it is, so a busy node makes fewer.
const BUSY_PERIOD: (u32, Duration) = (8, Duration::from_millis(1_500));

/// Interval of checks, of holds on the logs, and of checkpoints that have no documents with them.
const UPKEEP_PERIOD: Duration = Duration::from_secs(5);

/// Pause after a failure, and shortest time until an index that was opened is opened again.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Most empty tables that the followers of a node cache between two rounds, at about 80 bytes each.
const EMPTY_TABLES_MAX: usize = 65_536;

struct Indexer {
    view: Arc<SearchView>,
    followers: BTreeMap<ShardId, ShardIndexer>,
    is_open: bool,
    /// Whether the last round has left nothing to do until a log grows.
    is_idle: bool,
    /// The shards of which the index had a checkpoint when it was opened, and that have no follower.
    strays: Vec<ShardId>,
    /// The shard whose turn it was when a budget last ran out.
    next_shard: ShardId,
    upkeep_at: Moment,
    reopen_at: Moment,
    /// When leaders may be polled for targets again.
    targets_at: Moment,
}

/// Keeps the index of a node up to date, for as long as the node runs.
async fn run(view: Arc<SearchView>) {
    let context = view.context().clone();
    let (followers, strays, now) = (BTreeMap::new(), Vec::new(), context.now());
    let mut indexer = Indexer {
        view,
        followers,
        is_open: false,
        is_idle: false,
        strays,
        next_shard: ShardId(0),
        upkeep_at: now,
        reopen_at: now,
        targets_at: now,
    };
    loop {
        let changed = next_change(indexer.view.node());
        let round = indexer.round().await;
        // Only this file returns that kind of error, before it has read anything.
        indexer.is_open &=
            round.as_ref().err().is_none_or(|it| it.kind() == io::ErrorKind::StorageFull);
        let progress = indexer.followers.iter().map(|(shard, it)| (*shard, it.progress()));
        indexer.view.report(progress.collect(), round.as_ref().err());
        if std::mem::take(&mut indexer.is_idle) {
            tokio::select! {
                biased;
                () = changed => {}
                () = indexer.view.orders.notified() => {}
                () = context.tick(IDLE_PERIOD) => {}
            }
        }
        context.sleep_until(round.unwrap_or(context.now() + RETRY_PAUSE)).await;
    }
}

impl Indexer {
    /// Returns when the next round is due.
    async fn round(&mut self) -> io::Result<Moment> {
        let view = Arc::clone(&self.view);
        let (feeds, now) = (self.feeds(), view.context().now());
        let is_upkeep = now >= self.upkeep_at;
        if is_upkeep {
            self.upkeep_at = now + UPKEEP_PERIOD;
            self.hold_logs(&feeds).await?;
        }
        self.follow(&feeds).await?;
        if is_upkeep {
            view.index.check().await?;
        }
        if view.node().disk().is_full() && !view.index.is_shared() {
            return Err(io::Error::new(io::ErrorKind::StorageFull, "the disk is nearly full"));
        }
        let (mut budget, mut batch) = (IndexingBudget::default(), self.forget_strays());
        let caught_up = self.read(&feeds, &mut budget, &mut batch).await?;

        let is_quiet = batch.changes.is_empty();
        if !is_quiet || is_upkeep || budget.is_spent() {
            self.write(batch).await?;
        }
        for follower in self.followers.iter_mut().filter(|it| caught_up.contains(it.0)) {
            follower.1.caught_up(now);
        }
        self.ask_for_targets(&feeds).await;
        Ok(match (budget.is_spent(), is_quiet && view.node().fdb().is_none()) {
            (true, _) => now,
            (false, true) => {
                self.is_idle = self
                    .followers
                    .iter()
                    .all(|(shard, it)| caught_up.contains(shard) && it.target.is_some());
                view.context().now() + view.context().until_tick(POLL_PERIOD)
            }
            (false, false) => {
                now + (BUSY_PERIOD.0 * (view.context().now() - now))
                    .clamp(WRITE_PERIOD, BUSY_PERIOD.1)
            }
        })
    }

    /// The shards that this node indexes.
    fn feeds(&self) -> BTreeMap<ShardId, ChangeFeed> {
        let (node, is_shared) = (self.view.node(), self.view.index.is_shared());
        let me = node.router().peers().me();
        let holder = if is_shared { "search".to_owned() } else { format!("search.{}", me.0) };
        let hosted = node.router().all_hosted().into_iter();
        let own = hosted.filter(|(shard, it)| *shard != META && (!is_shared || it.inbox.is_some()));
        own.filter_map(|(shard, _)| Some((shard, ChangeFeed::of(node, shard, &holder)?))).collect()
    }

    /// Has the logs kept behind the checkpoints, also while the engine is away.
    async fn hold_logs(&self, feeds: &BTreeMap<ShardId, ChangeFeed>) -> io::Result<()> {
        let holds = feeds.iter().filter_map(|(shard, feed)| {
            Some(feed.hold(self.followers.get(shard)?.stored.as_ref()?.position.index))
        });
        join_all(holds).await.into_iter().try_for_each(|it| it.map(drop))
    }

    /// Opens the index if necessary, and creates a follower for each feed.
    async fn follow(&mut self, feeds: &BTreeMap<ShardId, ChangeFeed>) -> io::Result<()> {
        let (has_failed, is_rebuild_ordered) = self.view.take_orders();
        self.is_open &= !has_failed;
        self.strays
            .extend(self.followers.extract_if(.., |it, _| !feeds.contains_key(it)).map(|it| it.0));
        for follower in self.followers.values_mut() {
            follower.is_rebuild_ordered |= is_rebuild_ordered;
        }
        if self.is_open && self.followers.len() == feeds.len() {
            return Ok(());
        }
        if !self.is_open {
            self.view.pause_answers();
            self.view.context().sleep_until(self.reopen_at).await;
        }
        let (mut stored, now) = (self.view.index.open().await?, self.view.context().now());
        self.reopen_at = now + RETRY_PAUSE;
        for shard in feeds.keys() {
            let checkpoint = stored.remove(shard);
            let follower = self
                .followers
                .entry(*shard)
                .or_insert_with(|| ShardIndexer::new(checkpoint.clone(), now));
            if !self.is_open || follower.stored != checkpoint {
                follower.reset(checkpoint);
            }
        }
        (self.is_open, self.strays) = (true, stored.into_keys().collect());
        Ok(())
    }

    /// Removes the documents of shards that have left this node.
    fn forget_strays(&mut self) -> IndexBatch {
        let node = self.view.node();
        let (metadata, me, mut batch) =
            (node.router().metadata(), node.router().peers().me(), IndexBatch::default());
        self.strays.retain(|_| !self.view.index.is_shared());
        // A replica that is only starting has no feed yet.
        let has_left = |it: &mut ShardId| {
            metadata.has(*it) && metadata.members(*it).iter().all(|it| it.node != me.0)
        };
        for shard in self.strays.extract_if(.., has_left) {
            batch.changes.push(IndexChange { shard, stamp: Time::MAX, edit: IndexEdit::Sweep });
            batch.checkpoints.insert(shard, None);
        }
        batch
    }

    /// Reads the logs, and then rows. Returns the shards whose logs have no more.
    ///
    /// The shards take turns, a batch each. So those of one group need the same entries at the same time, and the group
    /// decodes them once.
    async fn read(
        &mut self,
        feeds: &BTreeMap<ShardId, ChangeFeed>,
        budget: &mut IndexingBudget,
        batch: &mut IndexBatch,
    ) -> io::Result<Vec<ShardId>> {
        let searchables = &self.view.node().registry().searchables[..];
        if self.followers.values().map(|it| it.empty_tables.len()).sum::<usize>() > EMPTY_TABLES_MAX
        {
            self.followers.values_mut().for_each(|it| it.empty_tables.clear());
        }
        let (mut turns, mut caught_up) = (VecDeque::new(), Vec::new());
        for (follower, feed) in self.followers.values_mut().zip(feeds.values()) {
            let end = follower.begin_round(feed).await?;
            turns.push_back((follower, feed, end));
        }
        turns.rotate_left(feeds.range(..self.next_shard).count());
        while let Some((follower, feed, end)) = turns.pop_front() {
            if budget.is_spent() {
                self.next_shard = feed.shard();
                break;
            }
            match follower.read_log((feed, searchables), end, budget, batch).await? {
                LogRead::More => turns.push_back((follower, feed, end)),
                LogRead::End => caught_up.push(feed.shard()),
                LogRead::Gap => {}
            }
        }
        for (follower, feed) in self.followers.values_mut().zip(feeds.values()) {
            follower.scan((feed, searchables), budget, batch).await?;
        }
        Ok(caught_up)
    }

    async fn write(&mut self, mut batch: IndexBatch) -> io::Result<()> {
        let changed = self.followers.iter().filter(|(_, it)| it.checkpoint != it.stored);
        batch.checkpoints.extend(changed.map(|(shard, it)| (*shard, it.checkpoint.clone())));
        if batch.checkpoints.is_empty() && batch.changes.is_empty() {
            return Ok(());
        }
        let count = batch.changes.len();
        self.view.index.write(batch).await?;
        self.view.count_changes(count);
        for follower in self.followers.values_mut() {
            (follower.stored, follower.is_rebuild_ordered) = (follower.checkpoint.clone(), false);
        }
        Ok(())
    }

    async fn ask_for_targets(&mut self, feeds: &BTreeMap<ShardId, ChangeFeed>) {
        let began = self.view.context().now();
        if began < self.targets_at {
            return;
        }
        let all =
            self.followers.values_mut().zip(feeds.values()).filter(|it| it.0.target.is_none());
        join_all(all.map(async |(follower, feed)| follower.target = feed.leader_time().await))
            .await;
        // A shard without a leader takes a fifth of the time of the others at most.
        let now = self.view.context().now();
        self.targets_at = now + 4 * (now - began);
    }
}

// The node's copy of the thesaurus, with which searches continue while the shard of that entity is unavailable.

/// Longest time that a search waits for the entity.
const TIMEOUT: Duration = Duration::from_secs(1);

/// After a failure, only one search in this time queries the entity.
const RETRY_PERIOD: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct ThesaurusCopy {
    /// The last answer; none before the first.
    tokens: Option<SynonymTokens>,
    /// When the entity is queried again, if the last read has failed.
    retry_at: Option<Moment>,
}

/// Answers an operation of this node; with no bytes if its queries were run, and no shard has answered.
async fn answer_with_synonyms(view: Arc<SearchView>, question: Bytes) -> Vec<u8> {
    let synonyms = current(&view).await;
    let answer = if synonyms.as_ref().is_some_and(|it| it.lines.is_empty()) {
        search(&view, &question).await.map(HitsOrSynonyms::Hits)
    } else {
        Some(HitsOrSynonyms::Synonyms(synonyms))
    };
    answer.map_or_default(|it| it.encoded(Release::NEWEST).into())
}

/// The thesaurus, or its last copy. None if the entity has never answered.
async fn current(view: &SearchView) -> Option<SynonymTokens> {
    let now = view.context().now();
    let is_due = view.thesaurus.with(|it| {
        let is_due = it.retry_at.is_none_or(|at| at <= now);
        it.retry_at = it.retry_at.map(|at| if is_due { now + RETRY_PERIOD } else { at });
        is_due
    });
    if is_due {
        let cx = view.client.context();
        let read = tokio::select! {
            biased;
            read = cx.ask_recent_as_caller(ThesaurusId::ONLY, ReadThesaurus {}) => read.ok().and_then(Result::ok),
            () = view.context().sleep(TIMEOUT) => None,
        };
        view.thesaurus.with(|it| match read {
            Some(tokens) => *it = ThesaurusCopy { tokens: Some(tokens), retry_at: None },
            None => it.retry_at = Some(view.context().now() + RETRY_PERIOD),
        });
    }
    view.thesaurus.with(|it| it.tokens.clone())
}

/// The search index, as one node sees it.
#[data(json)]
#[derive(Default)]
pub struct IndexStatus {
    /// The shards that it indexes: its replicas, or with an external engine those that it leads.
    pub shards: Vec<IndexedShard>,
    /// Why it indexes nothing now.
    pub error: Option<String>,
    /// Documents that it has written or removed since it started.
    pub changes: u64,
    /// Failures of the engine since it started.
    pub failures: u64,
    /// Queries that it has taken since it started.
    pub queries: u64,
    /// Those of them that the cache has answered.
    pub cached_queries: u64,
}

/// How far a shard is indexed.
#[data(json)]
pub struct IndexedShard {
    /// The shard.
    pub shard: ShardId,
    /// Whether it answers.
    pub state: IndexState,
    /// For how long it has not had all of its replica's log, in milliseconds.
    pub lag_ms: u64,
    /// How far a rebuild is, in per cent of the shard's slots.
    pub rebuilt_percent: Option<u8>,
}

/// How complete the index of a shard is. Queries take the best one, and are partial unless that is current.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub enum IndexState {
    /// The index lacks older documents, until its rebuild ends.
    Building,
    /// The index may be more than three seconds behind.
    Behind,
    /// The index lacks only the latest writes.
    Current,
}

// Aggregator: queries nodes that cover all shards, this one first, and merges their hits.

/// The call by which a node queries another for some of its shards.
const PART_SERVICE: &str = "search.part";

/// Timeout for the answer of another node.
const PART_TIMEOUT: Duration = Duration::from_secs(2);

/// Pause before a query is repeated on a node that has just started.
const START_RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The shards of this many of the latest splits may still have documents that they have handed over.
const SPLITS_WITH_LEFTOVERS: usize = 8;

#[data]
struct PartRequest {
    query: IndexQuery,
    shards: Vec<ShardFilter>,
    /// Shards in a worse state are left out.
    state_min: IndexState,
}

#[data]
#[derive(Default)]
struct PartResponse {
    hits: IndexHits,
    /// The shards that the hits are of.
    answered: Vec<ShardId>,
}

/// Answers an operation of this node; with no bytes if no shard has answered.
async fn answer_search(view: Arc<SearchView>, question: Bytes) -> Vec<u8> {
    search(&view, &question).await.map_or_default(|it| it.encoded(Release::NEWEST).into())
}

/// Runs encoded [`IndexQueries`]. None if no shard has answered.
pub(crate) async fn search(view: &SearchView, question: &Bytes) -> Option<IndexHits> {
    let IndexQueries(queries) = IndexQueries::decode(question).expect("encoded by this program");
    let mut all = IndexHits::default();
    for mut query in queries {
        query.now = query.now.or(all.now);
        query.statistics = query.statistics.or(all.statistics.clone());
        let (limit, now, key) = (query.limit, view.context().now(), QueryCache::key(&query));
        let cached = key.as_ref().and_then(|it| view.cache.get(it, now));
        view.count_query(cached.is_some().into());
        if let Some(hits) = cached {
            all.merge(hits, limit);
            continue;
        }
        let until = now + Duration::from_millis(query.max_age_ms.into());
        let hits = cover_after_start(view, query).await?;
        if let Some(key) = key.filter(|_| !hits.is_partial) {
            view.cache.put(key, &hits, now..until);
        }
        all.merge(hits, limit);
    }
    Some(all)
}

/// Answers another node.
async fn answer_part(view: Arc<SearchView>, request: Bytes) -> Vec<u8> {
    let Ok(request) = PartRequest::decode(&request) else { return Vec::new() };
    search_here(&view, request).await.map_or_default(|it| it.encoded(Release::NEWEST).into())
}

/// A node takes requests before it has an index. While no shard answers in that time, the query is repeated.
async fn cover_after_start(view: &SearchView, query: IndexQuery) -> Option<IndexHits> {
    while view.awaits_first_index() {
        if let Some(hits) = cover(view, query.clone()).await {
            return Some(hits);
        }
        view.context().sleep(START_RETRY_PAUSE).await;
    }
    cover(view, query).await
}

/// Runs a query on every shard once: on a current index if any node has one, and otherwise on the best there is.
async fn cover(view: &SearchView, mut query: IndexQuery) -> Option<IndexHits> {
    let metadata = view.node().router().metadata();
    let directory = metadata.directory()?;
    let mut open: BTreeSet<_> = (0..directory.count()).map(ShardId).collect();
    query.now = query.now.or(Some(view.client.now()));
    let (mut all, mut failed) =
        (IndexHits { now: query.now, ..IndexHits::default() }, BTreeSet::new());
    for state_min in [IndexState::Current, IndexState::Behind, IndexState::Building] {
        let mut tried = BTreeSet::new();
        while !open.is_empty() {
            let mut plan =
                plan(view, &metadata, &open, |it| !failed.contains(&it.0) && !tried.contains(&it));
            if plan.is_empty() {
                break;
            }
            // The statistics of the first node are those of all, so that their scores compare.
            if query.statistics.is_none() && !query.scored.is_empty() {
                plan.truncate(1);
            }
            let asked = plan.iter().map(|(node, shards)| {
                let shards = shards.iter().map(|it| filter(&directory, *it)).collect();
                ask(view, *node, PartRequest { query: query.clone(), shards, state_min })
            });
            for ((node, shards), response) in plan.iter().zip(join_all(asked).await) {
                tried.extend(shards.iter().map(|it| (*node, *it)));
                failed.extend(response.is_none().then_some(*node));
                let PartResponse { hits, answered } = response.unwrap_or_default();
                all.is_partial |= state_min < IndexState::Current && !answered.is_empty();
                open.retain(|it| !answered.contains(it));
                all.merge(hits, query.limit);
            }
            query.statistics = query.statistics.or(all.statistics.clone());
        }
    }
    all.is_partial |= !open.is_empty();
    (open.len() < directory.count() as usize).then_some(all)
}

/// Assigns shards to few nodes: to this one, and then to the one that has most of the rest.
fn plan(
    view: &SearchView,
    metadata: &ClusterMetadata,
    shards: &BTreeSet<ShardId>,
    may_ask: impl Fn((NodeId, ShardId)) -> bool,
) -> Vec<(NodeId, Vec<ShardId>)> {
    let me = view.node().router().peers().me();
    let mut offers = BTreeMap::<NodeId, Vec<ShardId>>::new();
    for shard in shards {
        let members = metadata.members(*shard).into_iter().map(|it| NodeId(it.node));
        let nodes = if view.index.is_shared() { vec![me] } else { members.collect() };
        for node in nodes.into_iter().filter(|it| may_ask((*it, *shard))) {
            offers.entry(node).or_default().push(*shard);
        }
    }
    let mut plan = Vec::new();
    while let Some(best) =
        offers.iter().max_by_key(|(node, it)| (**node == me, it.len())).map(|it| *it.0)
    {
        let taken = offers.remove(&best).unwrap_or_default();
        offers.retain(|_, offered| {
            offered.retain(|it| taken.binary_search(it).is_err());
            !offered.is_empty()
        });
        plan.push((best, taken));
    }
    plan
}

fn filter(directory: &SlotDirectory, shard: ShardId) -> ShardFilter {
    let is_split =
        directory.parents().iter().rev().take(SPLITS_WITH_LEFTOVERS).any(|it| *it == shard);
    ShardFilter { shard, slots_end: is_split.then(|| directory.range(shard).end) }
}

async fn ask(view: &SearchView, node: NodeId, request: PartRequest) -> Option<PartResponse> {
    if node == view.node().router().peers().me() {
        return search_here(view, request).await;
    }
    let body = request.encoded(Release::NEWEST);
    PartResponse::decode(
        &view.node().rpc().call(node, PART_SERVICE, body, PART_TIMEOUT).await.ok()?,
    )
    .ok()
}

async fn search_here(view: &SearchView, request: PartRequest) -> Option<PartResponse> {
    let PartRequest { query, mut shards, state_min } = request;
    shards.retain(|it| view.state_of(it.shard) >= Some(state_min));
    let answered: Vec<_> = shards.iter().map(|it| it.shard).collect();
    if answered.is_empty() {
        return Some(PartResponse::default());
    }
    let hits =
        view.index.search(query, shards).await.inspect_err(|it| view.query_failed(it)).ok()?;
    Some(PartResponse { hits, answered })
}

// Query cache: the hits of public queries, for a moment. So only frequent queries are found in it.

/// Most entries. Each has a few kB.
const ENTRIES_MAX: usize = 8_192;

/// Longest query that is kept, encoded. Longer ones have the blocks of one user in them.
const KEY_BYTES_MAX: usize = 2_048;

/// Hits by their queries, each with its expiry, and how many the last sweep has left.
#[derive(Default)]
pub(crate) struct QueryCache(Shared<(CachedHits, usize)>);

type CachedHits = BTreeMap<Bytes, (Moment, IndexHits)>;

impl QueryCache {
    /// The key of a query, if it may be cached.
    pub(crate) fn key(query: &IndexQuery) -> Option<Bytes> {
        (!query.is_private)
            .then(|| query.encoded(Release::NEWEST))
            .filter(|it| it.len() <= KEY_BYTES_MAX)
    }

    pub(crate) fn get(&self, key: &Bytes, now: Moment) -> Option<IndexHits> {
        self.0.with(|(all, _)| all.get(key).filter(|it| now < it.0).map(|it| it.1.clone()))
    }

    fn put(&self, key: Bytes, hits: &IndexHits, valid: Range<Moment>) {
        self.0.with(|(all, left)| {
            // A sweep at each doubling costs constant time for each entry.
            if all.len() >= 2 * *left {
                all.retain(|_, it| valid.start < it.0);
                // Otherwise the next doubling would exceed the limit.
                if all.len() > ENTRIES_MAX / 2 {
                    all.clear();
                }
                *left = all.len();
            }
            all.insert(key, (valid.end, hits.clone()));
        });
    }
}

#[cfg(test)]
mod tests {
    use tasks::ClockDrift;

    use super::*;

    #[tokio::test]
    async fn expired_hits_do_not_accumulate() {
        let (cache, start) =
            (QueryCache::default(), NodeContext::new(0, ClockDrift::default()).now());
        let at = |second: u64| start + Duration::from_secs(second);
        let key = |second: u64| Bytes::from(second.to_string());
        for second in 0..100 {
            cache.put(key(second), &IndexHits::default(), at(second)..at(second + 5));
            assert!(cache.get(&key(second.saturating_sub(4)), at(second)).is_some());
            assert!(cache.0.with(|(all, _)| all.len()) <= 8);
        }
    }
}

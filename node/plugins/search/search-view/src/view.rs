//! The search view of a node: what its indexer, its aggregator and operators share.

use std::collections::BTreeMap;
use std::future::ready;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::slots::ShardId;
use cluster::transport::NodeId;
use entity::{Data, Release};
use runtime::client::Client;
use runtime::node::Node;
use search::search::index::{THESAURUS_VIEW, VIEW};
use tasks::{Moment, NodeContext, Shared};
use tokio::sync::Notify;

use crate::aggregator::{self, PART_SERVICE};
use crate::cache::QueryCache;
use crate::follower::IndexingProgress;
use crate::indexer;
use crate::port::SearchEngineIndex;
use crate::status::{IndexState, IndexStatus, IndexedShard};
use crate::thesaurus::{self, ThesaurusCopy};

/// Calls that yield the [`IndexStatus`] of a node. The second one orders a rebuild first.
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
    /// Without its shards.
    status: IndexStatus,
    /// Whether the index is being opened: it may be emptied by that, whatever `progress` says.
    is_opening: bool,
    has_query_failed: bool,
    is_rebuild_ordered: bool,
    start_deadline: Option<Moment>,
}

impl SearchViewState {
    fn state_of(&self, progress: &IndexingProgress, now: Moment) -> IndexState {
        if self.is_opening || self.has_query_failed {
            IndexState::Building
        } else {
            progress.state(now)
        }
    }
}

impl SearchView {
    /// Starts to index and to answer, in tasks of the node.
    pub fn start(client: &Client, index: Arc<dyn SearchEngineIndex>) -> Arc<Self> {
        let (cache, thesaurus, orders, state) = Default::default();
        let view =
            Arc::new(Self { client: client.clone(), index, cache, thesaurus, orders, state });
        view.keep("search.index", indexer::run);
        view.serve(VIEW, aggregator::answer);
        view.serve(THESAURUS_VIEW, thesaurus::answer);
        view.serve(PART_SERVICE, aggregator::answer_part);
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
        let (now, directory) = (self.context().now(), self.node().router().roster().directory());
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

    pub(crate) fn context(&self) -> &NodeContext {
        self.node().router().peers().context()
    }

    /// How complete the index is that this node asks for a shard; none if it has none.
    pub(crate) fn state_of(&self, shard: ShardId) -> Option<IndexState> {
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
    pub(crate) fn awaits_first_index(&self) -> bool {
        let now = self.context().now();
        !self.index.is_shared()
            && self.state.with(|it| {
                let deadline = *it.start_deadline.get_or_insert(now + START_TIMEOUT);
                now < deadline && it.progress.is_empty() && it.status.failures == 0
            })
    }

    /// Takes the result of a round of the indexer.
    pub(crate) fn report(
        &self,
        progress: BTreeMap<ShardId, IndexingProgress>,
        error: Option<&io::Error>,
    ) {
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
    pub(crate) fn pause_answers(&self) {
        self.state.with(|it| it.is_opening = true);
    }

    /// Whether the index is to be opened again, and whether it is to be rebuilt.
    pub(crate) fn take_orders(&self) -> (bool, bool) {
        let take = std::mem::take;
        self.state.with(|it| {
            it.is_opening |= it.has_query_failed;
            (take(&mut it.has_query_failed), take(&mut it.is_rebuild_ordered))
        })
    }

    pub(crate) fn count_changes(&self, count: usize) {
        self.state.with(|it| it.status.changes += count as u64);
    }

    pub(crate) fn count_query(&self, cached: u64) {
        self.state.with(|it| {
            it.status.queries += 1;
            it.status.cached_queries += cached;
        });
    }

    /// Notes that the engine has failed a query.
    pub(crate) fn query_failed(&self, error: &io::Error) {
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

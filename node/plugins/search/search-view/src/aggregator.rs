//! Aggregator: asks nodes that cover all shards, this one first, and merges their hits.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::meta::ClusterMetadata;
use cluster::slots::{Directory, ShardId};
use cluster::transport::NodeId;
use entity::{Data, Release, data};
use futures::future::join_all;
use search::search::index::{Hits, IndexQueries, IndexQuery};
use tasks::{Moment, Shared};

use crate::port::ShardFilter;
use crate::view::{IndexState, SearchView};

/// The call by which a node asks another for some of its shards.
pub(crate) const PART_SERVICE: &str = "search.part";

/// Timeout for the answer of another node.
const PART_TIMEOUT: Duration = Duration::from_secs(2);

/// Pause before a query is repeated on a node that has just started.
const START_RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The shards of so many of the latest splits may still have documents that they have handed over.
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
    hits: Hits,
    /// The shards that the hits are of.
    answered: Vec<ShardId>,
}

/// Answers an operation of this node; with no bytes if no shard has answered.
pub(crate) async fn answer_search(view: Arc<SearchView>, question: Bytes) -> Vec<u8> {
    search(&view, &question).await.map_or_default(|it| it.encoded(Release::NEWEST).into())
}

/// Runs encoded [`IndexQueries`]. None if no shard has answered.
pub(crate) async fn search(view: &SearchView, question: &Bytes) -> Option<Hits> {
    let IndexQueries(queries) = IndexQueries::decode(question).expect("encoded by this program");
    let mut all = Hits::default();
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
pub(crate) async fn answer_part(view: Arc<SearchView>, request: Bytes) -> Vec<u8> {
    let Ok(request) = PartRequest::decode(&request) else { return Vec::new() };
    search_here(&view, request).await.map_or_default(|it| it.encoded(Release::NEWEST).into())
}

/// A node takes requests before it has an index. While no shard answers in that time, the query is repeated.
async fn cover_after_start(view: &SearchView, query: IndexQuery) -> Option<Hits> {
    while view.awaits_first_index() {
        if let Some(hits) = cover(view, query.clone()).await {
            return Some(hits);
        }
        view.context().sleep(START_RETRY_PAUSE).await;
    }
    cover(view, query).await
}

/// Runs a query on every shard once: on a current index if any node has one, and otherwise on the best there is.
async fn cover(view: &SearchView, mut query: IndexQuery) -> Option<Hits> {
    let roster = view.node().router().roster();
    let directory = roster.directory()?;
    let mut open: BTreeSet<_> = (0..directory.count()).map(ShardId).collect();
    query.now = query.now.or(Some(view.client.now()));
    let (mut all, mut failed) = (Hits { now: query.now, ..Hits::default() }, BTreeSet::new());
    for state_min in [IndexState::Current, IndexState::Behind, IndexState::Building] {
        let mut tried = BTreeSet::new();
        while !open.is_empty() {
            let mut plan =
                plan(view, &roster, &open, |it| !failed.contains(&it.0) && !tried.contains(&it));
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
    roster: &ClusterMetadata,
    shards: &BTreeSet<ShardId>,
    may_ask: impl Fn((NodeId, ShardId)) -> bool,
) -> Vec<(NodeId, Vec<ShardId>)> {
    let me = view.node().router().peers().me();
    let mut offers = BTreeMap::<NodeId, Vec<ShardId>>::new();
    for shard in shards {
        let members = roster.members(*shard).into_iter().map(|it| NodeId(it.node));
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

fn filter(directory: &Directory, shard: ShardId) -> ShardFilter {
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
pub(crate) struct QueryCache(Shared<(Entries, usize)>);

type Entries = BTreeMap<Bytes, (Moment, Hits)>;

impl QueryCache {
    /// The key of a query, if it may be cached.
    pub(crate) fn key(query: &IndexQuery) -> Option<Bytes> {
        (!query.is_private)
            .then(|| query.encoded(Release::NEWEST))
            .filter(|it| it.len() <= KEY_BYTES_MAX)
    }

    pub(crate) fn get(&self, key: &Bytes, now: Moment) -> Option<Hits> {
        self.0.with(|(all, _)| all.get(key).filter(|it| now < it.0).map(|it| it.1.clone()))
    }

    fn put(&self, key: Bytes, hits: &Hits, valid: Range<Moment>) {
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
    use tasks::{ClockDrift, NodeContext};

    use super::*;

    #[tokio::test]
    async fn expired_hits_do_not_accumulate() {
        let (cache, start) =
            (QueryCache::default(), NodeContext::new(0, ClockDrift::default()).now());
        let at = |second: u64| start + Duration::from_secs(second);
        let key = |second: u64| Bytes::from(second.to_string());
        for second in 0..100 {
            cache.put(key(second), &Hits::default(), at(second)..at(second + 5));
            assert!(cache.get(&key(second.saturating_sub(4)), at(second)).is_some());
            assert!(cache.0.with(|(all, _)| all.len()) <= 8);
        }
    }
}

//! Read cache for entity answers, and its invalidation: an entry is dropped when a commit changes its entity, or when
//! contact with the shard is lost.

use std::collections::BTreeMap;

use bytes::Bytes;
use cluster::request::{EntityRequest, ShardResponse};
use cluster::slots::ShardId;
use cluster::stream::ChangeMark;
use entity::registry::EncodedOutcome;
use entity::{Caller, EntityAddress};
use tokio::sync::oneshot;

use super::sparse::SparseAnswerCache;

/// Default limit on the bytes of queries and answers. Above half of it, entries that were not read again are evicted
/// first.
pub(crate) const CACHE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Overhead of an entry beyond query and answer, in bytes: its boxes, and its nodes in two maps.
const ENTRY_BYTES: usize = 512;

/// Cache key: a query to an entity.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) struct CachedQueryKey {
    pub(crate) to: EntityAddress,
    pub(crate) caller: Caller,
    pub(crate) tag: u16,
    pub(crate) body: Bytes,
}

impl CachedQueryKey {
    pub(crate) fn of(request: &EntityRequest) -> Self {
        let EntityRequest { to, caller, tag, body, .. } = request.clone();
        Self { to, caller, tag, body }
    }
}

/// Identifies the pending fill of an entry.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct CacheFillTicket(u64);

/// Caches the answers to queries until their entity changes.
#[derive(Default)]
pub(crate) struct EntityAnswerCache {
    young: CacheGeneration,
    old: CacheGeneration,
    pub(super) sparse: SparseAnswerCache,
    tickets: u64,
    /// Replaces [`CACHE_BYTES_MAX`].
    pub(super) bytes_max: Option<usize>,
}

/// One generation of entries.
#[derive(Default)]
pub(super) struct CacheGeneration {
    entries: BTreeMap<(ShardId, ChangeMark), EntityCacheEntries>,
    bytes: usize,
}

/// The entries of one entity. They are boxed, since most entities have one and a map allocates room for eleven.
type EntityCacheEntries = BTreeMap<Box<CachedQueryKey>, Box<QueryCacheEntry>>;

struct QueryCacheEntry {
    ticket: CacheFillTicket,
    /// The subscription session in which the query was sent. No invalidation is missed while it lasts.
    session: u64,
    state: QueryCacheEntryState,
}

enum QueryCacheEntryState {
    /// The answer is in flight, with its waiting callers.
    Coming(Vec<oneshot::Sender<EncodedOutcome>>),
    Here(EncodedOutcome),
}

/// Result of a cache look-up.
#[derive(Debug)]
pub(crate) enum QueryCacheLookup {
    /// The answer is cached.
    Here(EncodedOutcome),
    /// The answer is in flight. The channel closes without it if it may not be cached.
    Coming(oneshot::Receiver<EncodedOutcome>),
}

impl EntityAnswerCache {
    /// Looks up a query. An entry is valid only if no invalidation from its shard was missed.
    pub(crate) fn get(
        &mut self,
        shard: ShardId,
        question: &CachedQueryKey,
        session: u64,
    ) -> Option<QueryCacheLookup> {
        let place = (shard, ChangeMark::of(&question.to));
        if let Some(entry) = self.old.take(place, question) {
            self.put(place, question.clone(), entry);
        }
        let entry = self.young.find(place, question).filter(|it| it.session == session)?;
        Some(match &mut entry.state {
            QueryCacheEntryState::Here(outcome) => QueryCacheLookup::Here(outcome.clone()),
            QueryCacheEntryState::Coming(waiting) => {
                let (sender, receiver) = oneshot::channel();
                waiting.push(sender);
                QueryCacheLookup::Coming(receiver)
            }
        })
    }

    /// Starts to fill an entry. The answer is cached only if the entity does not change before it arrives.
    pub(crate) fn begin(
        &mut self,
        shard: ShardId,
        question: CachedQueryKey,
        session: u64,
    ) -> CacheFillTicket {
        self.tickets += 1;
        let ticket = CacheFillTicket(self.tickets);
        let place = (shard, ChangeMark::of(&question.to));
        self.old.take(place, &question);
        self.put(
            place,
            question,
            QueryCacheEntry { ticket, session, state: QueryCacheEntryState::Coming(Vec::new()) },
        );
        ticket
    }

    /// Completes a fill. Caches nothing without an answer, or if an invalidation may have been missed.
    pub(crate) fn end(
        &mut self,
        shard: ShardId,
        question: &CachedQueryKey,
        ticket: CacheFillTicket,
        answer: Option<(u64, &ShardResponse)>,
    ) {
        let place = (shard, ChangeMark::of(&question.to));
        let is_it = |it: &QueryCacheEntry| it.ticket == ticket;
        let held = self.young.take_if(place, question, is_it);
        let Some(entry) = held.or_else(|| self.old.take_if(place, question, is_it)) else { return };
        let (
            Some((session, ShardResponse::Outcome(outcome))),
            QueryCacheEntryState::Coming(waiting),
        ) = (answer, entry.state)
        else {
            return;
        };
        if session == entry.session {
            for sender in waiting {
                // The caller that waited may have gone.
                sender.send(outcome.clone()).ok();
            }
            let state = QueryCacheEntryState::Here(outcome.clone());
            self.put(place, question.clone(), QueryCacheEntry { ticket, session, state });
        }
    }

    /// Invalidates the entries of changed entities.
    pub(crate) fn forget(&mut self, shard: ShardId, changed: &[ChangeMark]) {
        for mark in changed {
            self.young.forget((shard, *mark));
            self.old.forget((shard, *mark));
            self.sparse.forget(*mark);
        }
    }

    /// Bytes of all entries.
    pub(super) fn bytes(&self) -> usize {
        self.young.bytes + self.old.bytes + self.sparse.bytes()
    }

    /// Most bytes of all entries.
    pub(super) fn limit(&self) -> usize {
        probe::knob!(CacheBytes, self.bytes_max.unwrap_or(CACHE_BYTES_MAX))
    }

    /// Begins a generation, and returns the entries that were not used during the last one.
    pub(super) fn age(&mut self) -> CacheGeneration {
        std::mem::replace(&mut self.old, std::mem::take(&mut self.young))
    }

    fn put(
        &mut self,
        place: (ShardId, ChangeMark),
        question: CachedQueryKey,
        entry: QueryCacheEntry,
    ) {
        let max = self.limit().saturating_sub(self.sparse.bytes());
        if self.young.bytes + bytes(&question, &entry) > max / 2 {
            self.age();
        }
        self.young.put(place, question, entry);
    }
}

impl CacheGeneration {
    fn find(
        &mut self,
        place: (ShardId, ChangeMark),
        question: &CachedQueryKey,
    ) -> Option<&mut QueryCacheEntry> {
        self.entries.get_mut(&place)?.get_mut(question).map(Box::as_mut)
    }

    fn put(
        &mut self,
        place: (ShardId, ChangeMark),
        question: CachedQueryKey,
        entry: QueryCacheEntry,
    ) {
        self.take(place, &question);
        self.bytes += bytes(&question, &entry);
        self.entries.entry(place).or_default().insert(Box::new(question), Box::new(entry));
    }

    fn take(
        &mut self,
        place: (ShardId, ChangeMark),
        question: &CachedQueryKey,
    ) -> Option<QueryCacheEntry> {
        self.take_if(place, question, |_| true)
    }

    fn take_if(
        &mut self,
        place: (ShardId, ChangeMark),
        question: &CachedQueryKey,
        is_it: impl Fn(&QueryCacheEntry) -> bool,
    ) -> Option<QueryCacheEntry> {
        let entries = self.entries.get_mut(&place)?;
        entries.get(question).filter(|it| is_it(it))?;
        let entry = entries.remove(question)?;
        if entries.is_empty() {
            self.entries.remove(&place);
        }
        self.bytes -= bytes(question, &entry);
        Some(*entry)
    }

    fn forget(&mut self, place: (ShardId, ChangeMark)) {
        for (question, entry) in self.entries.remove(&place).unwrap_or_default() {
            self.bytes -= bytes(&question, &entry);
        }
    }
}

fn bytes(question: &CachedQueryKey, entry: &QueryCacheEntry) -> usize {
    let answer = match &entry.state {
        QueryCacheEntryState::Here(
            EncodedOutcome::Reply(bytes) | EncodedOutcome::Refusal(bytes),
        ) => bytes.len(),
        QueryCacheEntryState::Coming(_) => 0,
    };
    ENTRY_BYTES + question.to.key.len() + question.body.len() + answer
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot::error::TryRecvError;

    use super::*;

    const SHARD: ShardId = ShardId(1);

    fn question(key: &str) -> CachedQueryKey {
        let to = EntityAddress { kind: 1, key: key.into() };
        CachedQueryKey { to, caller: Caller::Anyone, tag: 1, body: Bytes::new() }
    }

    fn answer(bytes: usize) -> ShardResponse {
        ShardResponse::Outcome(EncodedOutcome::Reply(vec![0; bytes].into()))
    }

    fn keep(cache: &mut EntityAnswerCache, key: &str, bytes: usize) {
        let ticket = cache.begin(SHARD, question(key), 0);
        cache.end(SHARD, &question(key), ticket, Some((0, &answer(bytes))));
    }

    fn kept(cache: &mut EntityAnswerCache, key: &str, session: u64) -> Option<ShardResponse> {
        match cache.get(SHARD, &question(key), session)? {
            QueryCacheLookup::Here(outcome) => Some(ShardResponse::Outcome(outcome)),
            QueryCacheLookup::Coming(_) => None,
        }
    }

    fn change(cache: &mut EntityAnswerCache, key: &str) {
        cache.forget(SHARD, &[ChangeMark::of(&question(key).to)]);
    }

    #[test]
    fn an_answer_is_kept_until_its_entity_changes() {
        let mut cache = EntityAnswerCache::default();
        keep(&mut cache, "a", 1);
        keep(&mut cache, "b", 1);
        change(&mut cache, "b");
        assert_eq!(kept(&mut cache, "a", 0), Some(answer(1)));
        assert_eq!(kept(&mut cache, "b", 0), None);
        assert!(cache.get(ShardId(2), &question("a"), 0).is_none());
        assert_eq!(kept(&mut cache, "a", 1), None, "something was missed since");
    }

    #[test]
    fn an_answer_that_may_be_older_than_a_change_is_not_kept() {
        let mut cache = EntityAnswerCache::default();
        let ticket = cache.begin(SHARD, question("a"), 0);
        change(&mut cache, "a");
        cache.end(SHARD, &question("a"), ticket, Some((0, &answer(1))));
        assert_eq!(kept(&mut cache, "a", 0), None);

        let first = cache.begin(SHARD, question("a"), 0);
        change(&mut cache, "a");
        let second = cache.begin(SHARD, question("a"), 0);
        cache.end(SHARD, &question("a"), first, Some((0, &answer(1))));
        assert_eq!(kept(&mut cache, "a", 0), None, "it belongs to the first");
        cache.end(SHARD, &question("a"), second, Some((0, &answer(2))));
        assert_eq!(kept(&mut cache, "a", 0), Some(answer(2)));

        let ticket = cache.begin(SHARD, question("a"), 0);
        cache.end(SHARD, &question("a"), ticket, Some((1, &answer(1))));
        assert_eq!(kept(&mut cache, "a", 1), None, "something was missed meanwhile");
    }

    #[test]
    fn it_stays_within_its_bytes_and_forgets_what_is_not_asked_for() {
        let mut cache = EntityAnswerCache::default();
        for n in 0..200 {
            keep(&mut cache, &n.to_string(), 1_000_000);
            assert!(cache.young.bytes + cache.old.bytes <= CACHE_BYTES_MAX);
            assert!(n < 1 || kept(&mut cache, "1", 0).is_some(), "asked for each time");
        }
        assert_eq!(kept(&mut cache, "2", 0), None);
        (0..200).for_each(|n| change(&mut cache, &n.to_string()));
        assert_eq!((cache.young.bytes, cache.old.bytes), (0, 0));
        assert!(cache.young.entries.is_empty() && cache.old.entries.is_empty());
    }

    #[test]
    fn unused_answers_age_out() {
        let mut cache = EntityAnswerCache::default();
        keep(&mut cache, "a", 9);
        keep(&mut cache, "b", 9);
        for count in [2, 1, 1] {
            cache.age();
            assert_eq!(kept(&mut cache, "a", 0), Some(answer(9)));
            assert_eq!(cache.bytes(), count * (ENTRY_BYTES + 10));
        }
    }

    #[test]
    fn a_lower_limit_replaces_the_default() {
        let mut cache =
            EntityAnswerCache { bytes_max: Some(10_000), ..EntityAnswerCache::default() };
        for n in 0..100 {
            keep(&mut cache, &n.to_string(), 1_000);
            assert!((1_000..=10_000).contains(&cache.bytes()));
        }
    }

    #[test]
    fn concurrent_equal_queries_share_one_answer() {
        let mut cache = EntityAnswerCache::default();
        let wait = |cache: &mut EntityAnswerCache| match cache.get(SHARD, &question("a"), 0) {
            Some(QueryCacheLookup::Coming(answer)) => answer,
            found => panic!("{found:?}"),
        };
        let ticket = cache.begin(SHARD, question("a"), 0);
        let (mut first, mut second) = (wait(&mut cache), wait(&mut cache));
        cache.end(SHARD, &question("a"), ticket, Some((0, &answer(1))));
        assert_eq!(first.try_recv().map(ShardResponse::Outcome), Ok(answer(1)));
        assert_eq!(second.try_recv().map(ShardResponse::Outcome), Ok(answer(1)));

        // Waiters get no answer that is not cached: the entity has changed, or the caller has gone.
        change(&mut cache, "a");
        let ticket = cache.begin(SHARD, question("a"), 0);
        let mut changed = wait(&mut cache);
        change(&mut cache, "a");
        cache.end(SHARD, &question("a"), ticket, Some((0, &answer(1))));
        assert_eq!(changed.try_recv(), Err(TryRecvError::Closed));
        let ticket = cache.begin(SHARD, question("a"), 0);
        let mut given_up = wait(&mut cache);
        cache.end(SHARD, &question("a"), ticket, None);
        assert_eq!(given_up.try_recv(), Err(TryRecvError::Closed));
        assert!(cache.get(SHARD, &question("a"), 0).is_none());
    }
}

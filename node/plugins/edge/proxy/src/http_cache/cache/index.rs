//! Index of stored responses: by address, by tag, and in the order in which they are evicted.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use http::HeaderMap;

use super::entry::CacheEntry;
use crate::http_cache::rules::vary::VarySelection;

/// Most stored responses of one address, for different request headers.
const VARIANTS_MAX: usize = 32;

/// Latest purges that are remembered: a response that was asked for before a purge is not stored after it.
const PURGES_MAX: usize = 1_024;

/// What is dropped from the cache.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Purge {
    /// All responses of an address, as [`Cache::serve`](super::Cache::serve) names it: site, path and query.
    Address(String),
    /// All responses with a tag.
    Tag(String),
    /// Everything.
    All,
}

/// Where the bytes of a body are.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum BodyTier {
    Memory,
    Disk,
}

/// All stored responses.
#[derive(Debug, Default)]
pub(crate) struct CacheIndex {
    addresses: BTreeMap<Arc<str>, Vec<Arc<CacheEntry>>>,
    tags: BTreeMap<String, BTreeSet<u64>>,
    memory: EvictionQueue,
    disk: EvictionQueue,
    purges: VecDeque<Purge>,
    purge_count: u64,
}

/// Responses in the order of their arrival. The hand passes over those that were used since it last came by, and takes
/// the next one (SIEVE): a use costs nothing but a mark.
#[derive(Debug, Default)]
struct EvictionQueue {
    entries: BTreeMap<u64, Arc<CacheEntry>>,
    hand: u64,
}

impl EvictionQueue {
    fn next_unused(&mut self) -> Option<Arc<CacheEntry>> {
        loop {
            let next = self.entries.range(self.hand..).next();
            let (number, entry) = next.or_else(|| self.entries.first_key_value())?;
            self.hand = number + 1;
            if !entry.is_used.swap(false, Ordering::Relaxed) {
                return Some(Arc::clone(entry));
            }
        }
    }
}

impl CacheIndex {
    /// The latest response that answers a request. Without one, what the other responses of the address depend on.
    pub(crate) fn find(
        &self,
        key: &str,
        request: &HeaderMap,
    ) -> (Option<Arc<CacheEntry>>, Option<VarySelection>) {
        let Some(entries) = self.addresses.get(key) else { return (None, None) };
        let found = entries.iter().rev().find(|it| it.selection.matches(request));
        if let Some(entry) = found {
            entry.is_used.store(true, Ordering::Relaxed);
            return (Some(Arc::clone(entry)), None);
        }
        (None, entries.last().map(|it| it.selection.in_request(request)))
    }

    /// Adds a response in place of those that answer the same request. False if it was purged since `purge_count`.
    pub(crate) fn insert(
        &mut self,
        entry: &Arc<CacheEntry>,
        tier: BodyTier,
        request: &HeaderMap,
        purge_count: u64,
    ) -> bool {
        if self.is_purged_since(purge_count, entry) {
            return false;
        }
        let others = self.addresses.get(&entry.key).map_or(&[][..], Vec::as_slice);
        let excess = (others.len() + 1).saturating_sub(VARIANTS_MAX);
        let replaced: Vec<_> = others
            .iter()
            .enumerate()
            .filter(|(at, it)| *at < excess || it.selection.matches(request))
            .map(|(_, it)| Arc::clone(it))
            .collect();
        for old in replaced {
            self.remove(&old);
        }
        self.addresses.entry(Arc::clone(&entry.key)).or_default().push(Arc::clone(entry));
        for tag in &entry.tags {
            self.tags.entry(tag.clone()).or_default().insert(entry.number);
        }
        self.queue(tier).entries.insert(entry.number, Arc::clone(entry));
        true
    }

    /// Notes that the bytes of a response are in a file now.
    pub(crate) fn move_to_disk(&mut self, number: u64) {
        if let Some(entry) = self.memory.entries.remove(&number) {
            self.disk.entries.insert(number, entry);
        }
    }

    pub(crate) fn remove(&mut self, entry: &CacheEntry) {
        let CacheEntry { number, key, tags, .. } = entry;
        self.memory.entries.remove(number);
        self.disk.entries.remove(number);
        if let Some(entries) = self.addresses.get_mut(key) {
            entries.retain(|it| it.number != *number);
            if entries.is_empty() {
                self.addresses.remove(key);
            }
        }
        for tag in tags {
            if let Some(numbers) = self.tags.get_mut(tag) {
                numbers.remove(number);
                if numbers.is_empty() {
                    self.tags.remove(tag);
                }
            }
        }
    }

    pub(crate) fn remove_by_number(&mut self, number: u64) {
        let entry = self.memory.entries.get(&number).or_else(|| self.disk.entries.get(&number));
        if let Some(entry) = entry.map(Arc::clone) {
            self.remove(&entry);
        }
    }

    /// Removes the least recently used response, approximately. `None` if the tier is empty.
    pub(crate) fn evict(&mut self, tier: BodyTier) -> Option<Arc<CacheEntry>> {
        let entry = self.queue(tier).next_unused()?;
        self.remove(&entry);
        Some(entry)
    }

    pub(crate) fn purge(&mut self, purge: Purge) {
        match &purge {
            Purge::Address(key) => {
                for entry in self.addresses.get(&**key).cloned().unwrap_or_default() {
                    self.remove(&entry);
                }
            }
            Purge::Tag(tag) => {
                for number in self.tags.get(tag).cloned().unwrap_or_default() {
                    self.remove_by_number(number);
                }
            }
            Purge::All => {
                self.addresses.clear();
                self.tags.clear();
                self.memory.entries.clear();
                self.disk.entries.clear();
            }
        }
        self.purges.push_back(purge);
        if self.purges.len() > PURGES_MAX {
            self.purges.pop_front();
        }
        self.purge_count += 1;
    }

    /// How many purges there were.
    pub(crate) fn purge_count(&self) -> u64 {
        self.purge_count
    }

    pub(crate) fn len(&self) -> usize {
        self.memory.entries.len() + self.disk.entries.len()
    }

    fn queue(&mut self, tier: BodyTier) -> &mut EvictionQueue {
        match tier {
            BodyTier::Memory => &mut self.memory,
            BodyTier::Disk => &mut self.disk,
        }
    }

    fn is_purged_since(&self, purge_count: u64, entry: &CacheEntry) -> bool {
        let later = usize::try_from(self.purge_count - purge_count).unwrap_or(usize::MAX);
        let concerns = |purge: &Purge| match purge {
            Purge::Address(key) => **key == *entry.key,
            Purge::Tag(tag) => entry.tags.contains(tag),
            Purge::All => true,
        };
        later > self.purges.len() || self.purges.iter().rev().take(later).any(concerns)
    }
}

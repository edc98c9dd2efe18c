//! Query cache: the hits of public queries, for a moment. So only frequent queries are found in it.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use entity::{Data, Release};
use search::search::index::{Hits, IndexQuery};
use tasks::{Moment, Shared};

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

    pub(crate) fn put(&self, key: Bytes, hits: &Hits, valid: Range<Moment>) {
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
    use std::time::Duration;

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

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

/// Hits by their queries, each with its expiry.
#[derive(Default)]
pub(crate) struct QueryCache(Shared<BTreeMap<Bytes, (Moment, Hits)>>);

impl QueryCache {
    /// The key of a query, if it may be cached.
    pub(crate) fn key(query: &IndexQuery) -> Option<Bytes> {
        (!query.is_private)
            .then(|| query.encoded(Release::NEWEST))
            .filter(|it| it.len() <= KEY_BYTES_MAX)
    }

    pub(crate) fn get(&self, key: &Bytes, now: Moment) -> Option<Hits> {
        self.0.with(|all| all.get(key).filter(|it| now < it.0).map(|it| it.1.clone()))
    }

    pub(crate) fn put(&self, key: Bytes, hits: &Hits, valid: Range<Moment>) {
        self.0.with(|all| {
            if all.len() >= ENTRIES_MAX {
                all.retain(|_, it| valid.start < it.0);
                // Otherwise every further query would look through all.
                if all.len() > ENTRIES_MAX / 2 {
                    all.clear();
                }
            }
            all.insert(key, (valid.end, hits.clone()));
        });
    }
}

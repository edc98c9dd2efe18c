//! Short-lived rows (replies, envelopes, wake-ups), which a shard also keeps in memory.
//!
//! They are few at a time, and most of them end while they are still in memory. A removal is written to a table only if
//! there is something to remove.

use std::collections::BTreeSet;

use engine::keyspace::{PREFIXES, passing, split_prefix};
use fjall::{Keyspace, UserKey};

use crate::fault::guarded;

/// Stored keys of the short-lived rows that are in tables, of all generations. None if they could not be read: then
/// every removal is written.
#[derive(Debug)]
pub(crate) struct ShortLivedRows(Option<BTreeSet<UserKey>>);

impl ShortLivedRows {
    /// Those of some generations that are there when a folder is opened.
    pub(crate) fn read(state: &Keyspace, generations: impl Iterator<Item = u32>) -> Self {
        let read = || {
            let mut keys = BTreeSet::new();
            for generation in generations {
                for start in shards(state, generation)? {
                    let [from, to] = passing().map(|key| [&start, &key[..]].concat());
                    for row in state.range(from..to) {
                        keys.insert(row.key()?);
                    }
                }
            }
            Ok(keys)
        };
        Self(guarded(read).ok())
    }

    /// Whether a change has to be written to the tables. If so, it is recorded as written.
    pub(crate) fn takes(&mut self, key: &UserKey, is_there: bool) -> bool {
        let [from, to] = passing();
        let is_passing = key
            .get(size_of::<u32>()..)
            .map(|it| split_prefix(it).1)
            .is_some_and(|key| from[..] <= *key && *key < to[..]);
        let Some(known) = self.0.as_mut().filter(|_| is_passing) else { return true };
        if is_there {
            known.insert(key.clone());
        }
        is_there || known.remove(key)
    }
}

/// What the stored keys of each shard in a generation begin with.
fn shards(state: &Keyspace, generation: u32) -> fjall::Result<Vec<Vec<u8>>> {
    let generation = generation.to_be_bytes();
    let start = |prefix: u16| [&generation[..], &prefix.to_be_bytes()].concat();
    let (mut starts, mut next) = (vec![generation.to_vec()], PREFIXES.start);
    while next < PREFIXES.end
        && let Some(row) = state.range(start(next)..start(PREFIXES.end)).next()
    {
        let key = row.key()?;
        let prefix =
            key[generation.len()..].first_chunk().map_or(next, |it| u16::from_be_bytes(*it));
        starts.push(start(prefix));
        next = prefix + 1;
    }
    Ok(starts)
}

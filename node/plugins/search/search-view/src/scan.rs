//! An engine in memory that scans all entries. It has no threads and no files, and gives all matches one score.

use std::collections::BTreeMap;
use std::io;

use async_trait::async_trait;
use bytes::Bytes;
use cluster::slots::ShardId;
use entity::Time;
use search::search::index::{BASE_SCORE, HitPosition, IndexEntry, IndexHits, IndexQuery, hit_id};
use tasks::Shared;

use crate::port::{
    IndexBatch, IndexChange, IndexCheckpoints, IndexEdit, SearchEngineIndex, ShardFilter, hit,
    slot_of, update,
};

/// The engine.
#[derive(Default)]
pub struct ScanIndex(Shared<ScanIndexData>);

#[derive(Default)]
struct ScanIndexData {
    /// The entries by shard and key, each with its stamp.
    entries: BTreeMap<(ShardId, Bytes), (IndexEntry, Time)>,
    checkpoints: IndexCheckpoints,
}

#[async_trait]
impl SearchEngineIndex for ScanIndex {
    fn is_shared(&self) -> bool {
        false
    }

    async fn open(&self) -> io::Result<IndexCheckpoints> {
        Ok(self.0.with(|it| it.checkpoints.clone()))
    }

    async fn check(&self) -> io::Result<()> {
        Ok(())
    }

    async fn write(&self, batch: IndexBatch) -> io::Result<()> {
        self.0.with(|ScanIndexData { entries, checkpoints }| {
            for IndexChange { shard, stamp, edit } in batch.changes {
                match edit {
                    IndexEdit::Put(key, it) => {
                        drop(entries.insert((shard, key), (IndexEntry::of(&it), stamp)));
                    }
                    IndexEdit::Remove(key) => drop(entries.remove(&(shard, key))),
                    IndexEdit::Sweep => entries.retain(|key, it| key.0 != shard || it.1 >= stamp),
                }
            }
            update(checkpoints, batch.checkpoints);
        });
        Ok(())
    }

    async fn search(&self, query: IndexQuery, shards: Vec<ShardFilter>) -> io::Result<IndexHits> {
        let mut all = IndexHits::default();
        self.0.with(|stored| {
            for ((shard, key), (entry, _)) in &stored.entries {
                let place =
                    || HitPosition { rank: query.rank(BASE_SCORE, entry.at), id: hit_id(key) };
                if shards.iter().any(|it| it.admits(*shard, slot_of(key)))
                    && query.matches(entry)
                    && query.admits(entry.at, place().id)
                {
                    all.total += 1;
                    all.facets.extend(
                        entry.facets().filter(|_| query.has_facets).map(|it| (it.clone(), 1)),
                    );
                    if query.after.is_none_or(|it| place() < it) {
                        all.hits.push(hit(key, place())?);
                    }
                }
            }
            io::Result::Ok(())
        })?;
        all.merge(IndexHits::default(), query.limit);
        Ok(all)
    }
}

//! Point reads that skip the tables for keys known to be absent.
//!
//! Most misses are for a new id, and ids rise: the next such key follows the last one. So an occasional miss seeks the
//! next key that any table has, and caches the interval up to it. Until the group's next flush, reads within it are
//! answered from memory, without a Bloom filter.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use engine::keyspace::{Keyspace as KeyspaceId, keyspace_of};
use engine::limits::KEY_BYTES_MAX;
use engine::{EngineError, EngineGroupId};
use fjall::{AbstractTree, Keyspace, Readable, Snapshot, UserKey};

use crate::fault::guarded;
use crate::gaps::KeyInterval;
use crate::shared::{EngineGroup, FjallState, GroupReadView, IntactGroup};
use crate::store::key_of;

/// One in this many misses seeks the next key. That reads a block of each run, which is wasted on random keys.
const MISSES_PER_SEEK: u64 = 128;

impl FjallState {
    /// The row of a key that is not empty.
    pub(crate) fn get(
        &self,
        group: EngineGroupId,
        key: &[u8],
    ) -> Result<Option<Bytes>, EngineError> {
        let keyspace = keyspace_of(key);
        let is_state = keyspace == KeyspaceId::State;
        let in_memory = |sound: &IntactGroup| {
            let change = sound.recent.get(key).map(|(_, row)| row);
            change.or_else(|| (is_state && sound.absent.contains(key)).then_some(None))
        };
        let Some(GroupReadView { mark, newer, older }) = self.view(group, in_memory)? else {
            return Ok(None);
        };
        if let Some(row) = newer {
            return Ok(row);
        }
        let (tables, generation) = (self.store.keyspace(keyspace), mark.generation);
        let damage = |error| self.damage(group, generation, &error);
        let found = guarded(|| older.get(tables, key_of(generation, key))).map_err(damage)?;
        if found.is_none()
            && is_state
            && (self.misses.fetch_add(1, Relaxed) + 1).is_multiple_of(MISSES_PER_SEEK)
        {
            let keys = guarded(|| unused_from(tables, generation, key)).map_err(damage)?;
            self.note_absent(group, &older, keys);
        }
        Ok(found.map(|value| Bytes::copy_from_slice(&value)))
    }

    /// Caches an interval without keys. The tables may be newer than the view, but while the view is unchanged, all
    /// their newer rows are still in memory.
    fn note_absent(&self, group: EngineGroupId, view: &Arc<Snapshot>, keys: KeyInterval) {
        let mut visible = self.visible_mut();
        if Arc::ptr_eq(&visible.view, view)
            && !keys.is_empty()
            && let Some(EngineGroup::Sound(sound)) = visible.groups.get_mut(&group)
        {
            sound.absent.insert(keys);
        }
    }
}

/// The interval from this key on in which no table has a key. A tombstone ends it too, because a seek that skips
/// tombstones is unbounded.
fn unused_from(tables: &Keyspace, generation: u32, key: &[u8]) -> fjall::Result<KeyInterval> {
    let (version, from) = (tables.tree.current_version(), UserKey::from(key_of(generation, key)));
    let mut to = vec![u8::MAX; KEY_BYTES_MAX + 1];
    for run in version.iter_levels().flat_map(|level| level.iter()) {
        let before = run.partition_point(|table| *table.metadata.key_range.max() < from);
        let Some(next) = run.get(before).and_then(|it| it.range(from.clone()..).next()) else {
            continue;
        };
        if let Some(next) = next?.key.user_key.strip_prefix(&generation.to_be_bytes()) {
            to = to.min(next.to_vec());
        }
    }
    Ok(KeyInterval { from: key.to_vec(), to })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::fs;

    use engine::{ApplyBatch, Engine as _, RowChange};

    use super::*;
    use crate::{FjallEngine, FjallOptions};

    fn with(name: &str, test: impl FnOnce(&FjallEngine)) {
        let folder = std::env::temp_dir().join(format!("engine-{name}-{}", std::process::id()));
        let options = FjallOptions { free_bytes_min: 0, ..FjallOptions::default() };
        test(&FjallEngine::open(&folder, options).unwrap());
        fs::remove_dir_all(folder).unwrap();
    }

    /// A key of an entity. Its part 3 is in the other keyspace.
    fn key(entity: u8, part: u8, id: u32) -> Bytes {
        [&[0, 1, 0, 7, 1, entity, part, 1][..], &id.to_be_bytes()].concat().into()
    }

    fn set(
        engine: &FjallEngine,
        group: EngineGroupId,
        applied: u32,
        key: Bytes,
        value: Option<Bytes>,
    ) {
        let (changes, applied) = (vec![RowChange { key, value }], applied.into());
        engine.apply(vec![(group, ApplyBatch { changes, applied, detail: Bytes::new() })]).unwrap();
    }

    /// The access pattern of a queue's partition, which looks up each new job before storing it.
    #[test]
    fn rising_ids_are_not_looked_for_in_tables() {
        with("rising", |engine| {
            let key = |id: u32| key(u8::try_from(id % 4).unwrap(), 1, id);
            for round in 0..3 {
                let before = engine.shared.misses.load(Relaxed);
                for id in round * 10_000 + 1..=(round + 1) * 10_000 {
                    assert_eq!(engine.get(1, &key(id)).unwrap(), None);
                    set(engine, 1, id, key(id), Some("job".into()));
                    assert!(engine.get(1, &key(id.div_ceil(2))).unwrap().is_some(), "a repeat");
                }
                assert!(engine.shared.misses.load(Relaxed) - before <= 4 * MISSES_PER_SEEK);
                engine.flush().unwrap();
            }
        });
    }

    #[test]
    fn what_is_noted_as_absent_hides_no_row() {
        with("absent", |engine| {
            let (mut random, mut rows) = (7_u64, BTreeMap::new());
            let mut below = |end: u8| {
                random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                u8::try_from((random >> 33) % u64::from(end)).unwrap()
            };
            for step in 1..=40_000_u32 {
                let group = EngineGroupId::from(below(2));
                let key = key(below(3), 1 + 2 * below(2), below(100).into());
                if below(30) == 0 {
                    let value = (below(2) == 0).then(|| Bytes::from(step.to_string()));
                    rows.insert((group, key.clone()), value.clone());
                    set(engine, group, step, key.clone(), value);
                }
                let found = engine.get(group, &key).unwrap();
                assert_eq!(found, rows.get(&(group, key)).cloned().flatten(), "step {step}");
                if step % 4_000 == 0 {
                    engine.flush().unwrap();
                }
            }
        });
    }

    #[test]
    fn what_was_absent_before_a_flush_is_not_noted_after_it() {
        with("overtaken", |engine| {
            let (shared, key) = (&engine.shared, key(0, 1, 7));
            set(engine, 1, 1, key.clone(), Some("new".into()));
            let seen = shared.view(1, |_| ()).unwrap().unwrap();
            let keys = unused_from(&shared.store.state, seen.mark.generation, &key).unwrap();
            assert!(!keys.is_empty());
            engine.flush().unwrap();
            shared.note_absent(1, &seen.older, keys);
            assert!(engine.get(1, &key).unwrap().is_some());
        });
    }
}

//! Range scans that pay for a run of tombstones once, not at every scan until compaction drops it.
//!
//! A scan that passes such a run notes it as a gap, and later scans start behind it. A group has two sets of gaps:
//!
//! | set          | has no row               | is found by                | ends                         |
//! |--------------|--------------------------|----------------------------|------------------------------|
//! | `gaps`       | in memory or in tables   | counting buffered removals | where a row is put           |
//! | `table_gaps` | in tables                | timing fjall's iterator    | with the group's next flush  |
//!
//! fjall skips tombstones without counting them, hence the clock. It decides only what is noted, never what is returned.

use std::cell::RefCell;
use std::iter::from_fn;
use std::sync::Arc;
use std::time::{Duration, Instant};

use engine::keyspace::{Keyspace as KeyspaceId, span_of};
use engine::limits::SCAN_ROWS_MAX;
use engine::{EngineError, EngineGroupId, EngineRow, RowChange};
use entity::transaction::{Range, ScanOrder};
use fjall::Snapshot;

use crate::fault::guarded;
use crate::gaps::{EmptyIntervals, KeyInterval};
use crate::merge::{RowOrTombstone, merged};
use crate::recent::copied;
use crate::shared::{EngineGroup, FjallState, GroupReadView, IntactGroup};
use crate::store::{GenerationRange, GenerationView, TableRowIter, TableStore};

/// Fewest buffered removals in a row that are worth a gap: passing them costs as much as one more seek.
const REMOVALS_MIN: usize = 16;

/// Shortest step to the next row of the tables that is worth a gap: some hundred tombstones.
const STEP_MIN: Duration = Duration::from_micros(200);

/// The in-memory part of a scan, taken under one lock.
struct ScanPlan {
    keyspaces: &'static [KeyspaceId],
    order: ScanOrder,
    /// The start of the range, as far as it was planned.
    keys: KeyInterval,
    /// Whether that is less than the range.
    is_cut: bool,
    /// Its parts outside of gaps.
    parts: Vec<KeyInterval>,
    /// The buffered changes in them.
    newer: Vec<RowOrTombstone>,
    table_gaps: Arc<EmptyIntervals>,
}

#[derive(Default)]
struct RangeScanResult {
    rows: Vec<EngineRow>,
    gaps: Vec<KeyInterval>,
    table_gaps: Vec<KeyInterval>,
}

impl FjallState {
    /// The rows of a range that is not empty.
    pub(crate) fn scan(
        &self,
        group: EngineGroupId,
        range: &Range,
    ) -> Result<Vec<EngineRow>, EngineError> {
        let limit = range.limit.min(SCAN_ROWS_MAX);
        // Bounds the scan of buffered removals beyond the last row of the result.
        let mut steps = 2 * limit + 4 * REMOVALS_MIN;
        loop {
            let seen = self.view(group, |sound| sound.plan(range, steps))?;
            let Some(GroupReadView { mark, newer: plan, older }) = seen else {
                return Ok(Vec::new());
            };
            let (of, is_cut) =
                (GenerationView { view: &older, number: mark.generation }, plan.is_cut);
            let found = guarded(|| plan.read(&self.store, of, limit));
            let found = found.map_err(|error| self.damage(group, mark.generation, &error))?;
            let is_complete = found.rows.len() == limit || !is_cut;
            let rows = self.note(group, &older, found);
            if is_complete {
                return Ok(rows);
            }
            steps *= 4;
        }
    }

    /// Notes the gaps that were found in a view, and returns the rows.
    fn note(
        &self,
        group: EngineGroupId,
        view: &Arc<Snapshot>,
        found: RangeScanResult,
    ) -> Vec<EngineRow> {
        if found.gaps.is_empty() && found.table_gaps.is_empty() {
            return found.rows;
        }
        let mut visible = self.visible_mut();
        // While the view is unchanged, every row written since the scan began is still in memory.
        if Arc::ptr_eq(&visible.view, view)
            && let Some(EngineGroup::Sound(sound)) = visible.groups.get_mut(&group)
        {
            for gap in found.gaps {
                let has_row =
                    |it: KeyInterval| sound.recent.all_in(&it).any(|(_, row)| row.is_some());
                if !sound.gaps.around(gap.clone(), ScanOrder::Up).any(has_row) {
                    sound.gaps.insert(gap);
                }
            }
            for gap in found.table_gaps {
                Arc::make_mut(&mut sound.table_gaps).insert(gap);
            }
        }
        found.rows
    }
}

impl IntactGroup {
    /// Splits the gaps that these changes write into. The remaining parts stay if they are worth it.
    pub(crate) fn split_gaps(&mut self, changes: &[RowChange]) {
        for change in changes.iter().filter(|it| it.value.is_some()) {
            for rest in self.gaps.split(&change.key).into_iter().flatten() {
                if !rest.is_empty() && self.recent.all_in(&rest).nth(REMOVALS_MIN - 1).is_some() {
                    self.gaps.insert(rest);
                }
            }
        }
    }

    /// Plans the start of a scan: until the buffered rows fill it, or for `steps` changes.
    fn plan(&self, range: &Range, steps: usize) -> ScanPlan {
        let (keyspaces, order) = (span_of(range).keyspaces(), range.order);
        let keys = KeyInterval { from: range.from.clone(), to: range.to.clone() };
        let (parts, newer, table_gaps) = (Vec::new(), Vec::new(), Arc::clone(&self.table_gaps));
        let mut plan = ScanPlan { keyspaces, order, keys, is_cut: false, parts, newer, table_gaps };
        let mut rows = 0;
        for part in self.gaps.around(plan.keys.clone(), order) {
            if plan.parts.len() == steps {
                let last = plan.parts.last().expect("there are steps");
                match order {
                    ScanOrder::Up => plan.keys.to.clone_from(&last.to),
                    ScanOrder::Down => plan.keys.from.clone_from(&last.from),
                }
                return ScanPlan { is_cut: true, ..plan };
            }
            for (key, row) in self.recent.changes(keyspaces, part.within(), order) {
                plan.newer.push((copied(key), row.map(copied)));
                rows += usize::from(row.is_some());
                if rows >= range.limit || plan.newer.len() == steps {
                    plan.parts.push(part.through(order, key));
                    return ScanPlan { keys: plan.keys.through(order, key), is_cut: true, ..plan };
                }
            }
            plan.parts.push(part);
        }
        plan
    }
}

impl ScanPlan {
    fn read(
        self,
        store: &TableStore,
        of: GenerationView<'_>,
        limit: usize,
    ) -> fjall::Result<RangeScanResult> {
        let Self { keyspaces, order, keys, parts, newer, table_gaps, .. } = self;
        let read = |it: &KeyInterval| {
            store.stored(of, GenerationRange { keyspaces, within: it.within(), order })
        };
        let slow = RefCell::new(Vec::new());
        let parts = parts.into_iter().flat_map(|it| table_gaps.around(it, order));
        let stored = parts.flat_map(|it| timed(read(&it), it, order, &slow));
        let mut changes = merged(order, newer.into_iter().map(Ok), stored);

        let (mut found, mut removals) = (RangeScanResult::default(), 0);
        while found.rows.len() < limit {
            let row = match changes.next().transpose()? {
                Some((key, Some(row))) => Some((key, row)),
                Some((_, None)) => {
                    removals += 1;
                    continue;
                }
                None => None,
            };
            if removals >= REMOVALS_MIN {
                let [passed, next] = [found.rows.last(), row.as_ref()].map(|it| Some(&it?.0[..]));
                found.gaps.push(keys.between(order, passed, next));
            }
            removals = 0;
            let Some(row) = row else { break };
            found.rows.push(row);
        }
        // Time each step again: a cache miss or preemption also makes it slow once.
        for gap in slow.take() {
            let (mut rows, began) = (read(&gap), now());
            if rows.next().transpose()?.is_none() && now() - began >= STEP_MIN {
                found.table_gaps.push(gap);
            }
        }
        Ok(found)
    }
}

/// The rows of an interval. Adds the interval between two rows to `slow` if stepping over it takes long.
fn timed(
    mut rows: TableRowIter,
    keys: KeyInterval,
    order: ScanOrder,
    slow: &RefCell<Vec<KeyInterval>>,
) -> impl Iterator<Item = fjall::Result<RowOrTombstone>> {
    let mut passed = None::<Vec<u8>>;
    let step = move || {
        let began = now();
        let Some(row) = rows.next() else {
            note_slow(began, || keys.between(order, passed.as_deref(), None), slow);
            return None;
        };
        if let Ok((key, _)) = &row {
            note_slow(began, || keys.between(order, passed.as_deref(), Some(key)), slow);
            let passed = passed.get_or_insert_default();
            passed.clear();
            passed.extend_from_slice(key);
        }
        Some(row)
    };
    from_fn(step)
}

fn note_slow(
    began: Instant,
    passed: impl FnOnce() -> KeyInterval,
    slow: &RefCell<Vec<KeyInterval>>,
) {
    if now() - began >= STEP_MIN {
        slow.borrow_mut().extend(Some(passed()).filter(|it| !it.is_empty()));
    }
}

#[expect(clippy::disallowed_methods, reason = "no result depends on it")]
fn now() -> Instant {
    Instant::now()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::fs;

    use bytes::Bytes;
    use engine::Engine as _;

    use super::*;
    use crate::{FjallEngine, FjallOptions};

    /// An engine whose compactor is stopped, so that tombstones stay, and its expected rows.
    struct ScanFixture {
        engine: FjallEngine,
        rows: BTreeMap<Bytes, Bytes>,
        applied: u64,
    }

    fn key(number: u32) -> Vec<u8> {
        [&[0, 1, 0, 7, 1, 9, 1][..], &number.to_be_bytes()].concat()
    }

    fn range(from: u32, to: u32, order: ScanOrder, limit: usize) -> Range {
        Range { from: key(from), to: key(to), order, limit }
    }

    impl ScanFixture {
        fn with(name: &str, test: impl FnOnce(&mut Self)) {
            let folder = std::env::temp_dir().join(format!("engine-{name}-{}", std::process::id()));
            let options = FjallOptions { free_bytes_min: 0, ..FjallOptions::default() };
            let mut engine = FjallEngine::open(&folder, options).unwrap();
            engine.stop();
            test(&mut Self { engine, rows: BTreeMap::new(), applied: 0 });
            fs::remove_dir_all(folder).unwrap();
        }

        fn set(&mut self, numbers: std::ops::Range<u32>, value: Option<&'static [u8]>) {
            let change =
                |it| RowChange { key: key(it).into(), value: value.map(Bytes::from_static) };
            let changes: Vec<_> = numbers.map(change).collect();
            for RowChange { key, value } in changes.clone() {
                match value {
                    Some(value) => self.rows.insert(key, value),
                    None => self.rows.remove(&key),
                };
            }
            self.applied += 1;
            let batch = engine::ApplyBatch { changes, applied: self.applied, detail: Bytes::new() };
            self.engine.apply(vec![(1, batch)]).unwrap();
        }

        fn scan(&self, range: &Range) {
            let keys = Bytes::from(range.from.clone())..Bytes::from(range.to.clone());
            let rows = self.rows.range(keys).map(|(key, row)| (key.clone(), row.clone()));
            let expected: Vec<EngineRow> = match range.order {
                ScanOrder::Up => rows.take(range.limit).collect(),
                ScanOrder::Down => rows.rev().take(range.limit).collect(),
            };
            assert_eq!(self.engine.scan(1, range).unwrap(), expected, "{range:?}");
        }

        fn plan(&self, range: &Range) -> ScanPlan {
            self.engine.shared.view(1, |it| it.plan(range, usize::MAX)).unwrap().unwrap().newer
        }
    }

    #[test]
    fn a_queue_does_not_read_what_it_has_removed() {
        ScanFixture::with("queue", |model| {
            let front = range(0, u32::MAX, ScanOrder::Up, 1);
            model.set(0..10, Some(b"job"));
            for number in 0..2_000 {
                model.set(number + 10..number + 11, Some(b"job"));
                model.set(number..number + 1, None);
                model.scan(&front);
                assert!(model.plan(&front).newer.len() <= REMOVALS_MIN);
            }
        });
    }

    #[test]
    fn tombstones_in_tables_are_passed_once() {
        ScanFixture::with("tombstones", |model| {
            for value in [Some(&b"row"[..]), None] {
                (0..30).for_each(|it| model.set(it * 1_000..(it + 1) * 1_000, value));
                model.engine.flush().unwrap();
            }
            let all = range(0, 30_000, ScanOrder::Down, 5);
            model.scan(&all);
            let ScanPlan { keys, table_gaps, .. } = model.plan(&all);
            assert_eq!(table_gaps.around(keys, ScanOrder::Up).count(), 0);
            model.set(7..8, Some(b"new"));
            model.scan(&all);
            model.engine.flush().unwrap();
            model.scan(&all);
        });
    }

    #[test]
    fn a_row_that_is_put_during_a_scan_is_in_no_gap() {
        ScanFixture::with("race", |model| {
            let (all, shared) = (range(0, 100, ScanOrder::Up, 5), Arc::clone(&model.engine.shared));
            for is_flushed in [false, true] {
                model.set(0..50, None);
                let seen = shared.view(1, |it| it.plan(&all, usize::MAX)).unwrap().unwrap();
                let of = GenerationView { view: &seen.older, number: seen.mark.generation };
                let found = seen.newer.read(&shared.store, of, 5).unwrap();
                assert_eq!(found.gaps.len(), 1);
                model.set(7..8, Some(b"new"));
                if is_flushed {
                    model.engine.flush().unwrap();
                }
                shared.note(1, &seen.older, found);
                assert_eq!(model.engine.scan(1, &range(7, 8, ScanOrder::Up, 1)).unwrap().len(), 1);
            }
        });
    }

    #[test]
    fn gaps_hide_no_row() {
        ScanFixture::with("gaps", |model| {
            let mut random = 7_u64;
            let mut below = |end: u32| {
                random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                u32::try_from(random >> 33).unwrap() % end
            };
            for step in 1..=3_000 {
                let from = below(1_000);
                match below(8) {
                    0 => model.set(from..from + below(200), None),
                    1 => model.set(from..from + below(40), Some(b"many")),
                    2 => model.set(from..from + 1, Some(b"one")),
                    _ => {
                        let order = if below(2) == 0 { ScanOrder::Up } else { ScanOrder::Down };
                        let limit = [0, 1, 5, 300][below(4) as usize];
                        model.scan(&range(from, from + 1 + below(600), order, limit));
                    }
                }
                if step % 500 == 0 {
                    model.engine.flush().unwrap();
                }
            }
        });
    }
}

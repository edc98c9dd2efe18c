//! Conformance suite for storage engines.
//!
//! Each case gets an engine on an empty disk, and panics if the engine violates its contract. Run [`CASES`] against
//! each implementation.

use std::collections::BTreeMap;

use bytes::Bytes;
use entity::transaction::{Range, ScanOrder};

use crate::port::{
    AppliedMark, ApplyBatch, Engine, EngineGroupId, EngineGroupState, EngineRow, EngineSnapshot,
    RowChange, SnapshotInstall,
};

/// Test fixture: an engine that can be reopened or crashed.
pub trait EngineFixture {
    /// The engine that runs now.
    fn engine(&self) -> &dyn Engine;

    /// Closes the engine cleanly, and opens another on its disk.
    fn reopen(&mut self);

    /// Crashes the engine, and opens another on its disk. How much survives may differ each time.
    fn crash(&mut self);
}

/// A named conformance case.
pub type EngineCase = (&'static str, fn(&mut dyn EngineFixture));

pub const CASES: &[EngineCase] = &[
    ("a group that is not there has nothing", nothing),
    ("rows and mark change together", rows_and_mark),
    ("one batch serves several groups", several_groups),
    ("the last write to a key holds", last_write_holds),
    ("a removed row is gone", removed_rows_are_gone),
    ("scans go both ways, within limits", scans),
    ("scans see the rows of all keyspaces in one order", scans_across),
    ("groups and slots do not leak into each other", nothing_leaks),
    ("a snapshot is one moment", snapshots),
    ("a snapshot comes in chunks", chunks),
    ("an install is invisible until it is finished", install_is_invisible),
    ("an install that was dropped leaves nothing", dropped_install),
    ("an install replaces all rows", install_replaces),
    ("an install may go back", install_goes_back),
    ("applies go on after an install", applies_after_install),
    ("a removed group has nothing and may begin again", removal),
    ("a flush yields what is durable", flushes),
    ("an orderly stop loses nothing", orderly_stop),
    ("a crash loses the newest at most", crash_then_replay),
    ("a crash keeps what was flushed", flushed_survives),
    ("a crash keeps what was installed and removed", installed_survives),
    ("generations are never used twice", generations_are_new),
    ("a reader sees what was applied, whatever is done", any_mixture),
];

/// Runs every case, each on an empty disk.
pub fn run<B: EngineFixture>(mut new: impl FnMut() -> B) {
    for (_, case) in CASES {
        case(&mut new());
    }
}

/// The group of cases that need one only.
const GROUP: EngineGroupId = 7;

fn nothing(fixture: &mut dyn EngineFixture) {
    let engine = fixture.engine();
    assert_eq!(engine.groups(), []);
    assert_eq!(engine.state(GROUP), None);
    assert_eq!(engine.get(GROUP, b"a"), Ok(None));
    assert_eq!(engine.scan(GROUP, &range("", "z", ScanOrder::Up, 9)), Ok(Vec::new()));
    assert_eq!(engine.flush(), Ok(BTreeMap::new()));
    let mut snapshot = engine.snapshot(GROUP).expect("a snapshot");
    assert_eq!(snapshot.mark(), &AppliedMark::default());
    assert_eq!(snapshot.next_chunk(9), Ok(None));
    assert_eq!(engine.remove(GROUP), Ok(()));
}

fn rows_and_mark(fixture: &mut dyn EngineFixture) {
    apply(fixture, GROUP, 3, &[("a", Some("1"))]);
    let first = mark(fixture, GROUP);
    assert!(first.generation > 0);
    assert_eq!((first.applied, &first.detail[..]), (3, &b"detail 3"[..]));
    assert_eq!(get(fixture, GROUP, "a"), some("1"));
    apply(fixture, GROUP, 4, &[]);
    let next = mark(fixture, GROUP);
    assert_eq!((next.generation, next.applied), (first.generation, 4));
    assert_eq!(fixture.engine().groups(), [(GROUP, EngineGroupState::Sound(next))]);
}

fn several_groups(fixture: &mut dyn EngineFixture) {
    let batch = [(9, 1, "1"), (2, 5, "2"), (5, 3, "3")];
    let batch = batch.map(|(group, index, row)| (group, applied(index, &[("a", Some(row))])));
    assert_eq!(fixture.engine().apply(batch.to_vec()), Ok(()));
    let marks =
        fixture.engine().groups().into_iter().map(|(group, _)| (group, mark(fixture, group)));
    let indexes: Vec<_> = marks.map(|(group, mark)| (group, mark.applied)).collect();
    assert_eq!(indexes, [(2, 5), (5, 3), (9, 1)]);
    assert_eq!([9, 2, 5].map(|group| get(fixture, group, "a")), [some("1"), some("2"), some("3")]);
    assert_eq!(fixture.engine().apply(Vec::new()), Ok(()));
}

fn last_write_holds(fixture: &mut dyn EngineFixture) {
    let changes = [("a", Some("1")), ("a", None), ("b", Some("1")), ("a", Some("2")), ("b", None)];
    apply(fixture, GROUP, 1, &changes);
    assert_eq!(rows(fixture, GROUP), [pair("a", "2")]);
    apply(fixture, GROUP, 2, &[("a", Some("3")), ("a", None)]);
    assert_eq!(rows(fixture, GROUP), []);
}

fn removed_rows_are_gone(fixture: &mut dyn EngineFixture) {
    apply(fixture, GROUP, 1, &[("a", Some("1")), ("b", Some(""))]);
    apply(fixture, GROUP, 2, &[("a", None), ("never there", None)]);
    assert_eq!((get(fixture, GROUP, "a"), get(fixture, GROUP, "b")), (None, some("")));
    assert_eq!(rows(fixture, GROUP), [pair("b", "")]);
}

fn scans(fixture: &mut dyn EngineFixture) {
    apply(fixture, GROUP, 1, &["a", "b", "c", "d", "e"].map(|key| (key, Some(key))));
    let cases: [(&str, &str, ScanOrder, usize, &[&str]); 10] = [
        ("b", "e", ScanOrder::Up, 9, &["b", "c", "d"]),
        ("b", "e", ScanOrder::Up, 2, &["b", "c"]),
        ("b", "e", ScanOrder::Down, 2, &["d", "c"]),
        ("aa", "bb", ScanOrder::Down, 9, &["b"]),
        ("", "b", ScanOrder::Up, 9, &["a"]),
        ("", "z", ScanOrder::Down, 1, &["e"]),
        ("c", "c", ScanOrder::Up, 9, &[]),
        ("d", "b", ScanOrder::Down, 9, &[]),
        ("x", "z", ScanOrder::Up, 9, &[]),
        ("a", "z", ScanOrder::Up, 0, &[]),
    ];
    for (from, to, order, limit, expected) in cases {
        let found = fixture.engine().scan(GROUP, &range(from, to, order, limit)).expect("a scan");
        let found: Vec<Bytes> = found.into_iter().map(|(key, _)| key).collect();
        assert_eq!(found, expected, "{from}..{to} {order:?} {limit}");
    }
}

/// Head, row and item of one entity, and the executor's rows of its slot.
fn entity_rows(slot: u8, key: u8) -> Vec<EngineRow> {
    let entity = [0, slot, 0, 3, 1, key];
    let keys = [
        [0, slot, 0, 0, 2].to_vec(),
        [&entity[..], &[0]].concat(),
        [&entity[..], &[1, 5, 5]].concat(),
        [&entity[..], &[3, 1, 0]].concat(),
        [&entity[..], &[3, 1, 1]].concat(),
    ];
    keys.into_iter().map(|key| (key.clone().into(), key.into())).collect()
}

fn put_entities(
    fixture: &mut dyn EngineFixture,
    group: EngineGroupId,
    index: u64,
    entities: &[(u8, u8)],
) {
    let rows = entities.iter().flat_map(|(slot, key)| entity_rows(*slot, *key));
    let changes = rows.map(|(key, row)| RowChange { key, value: Some(row) }).collect();
    let applied = ApplyBatch { changes, ..applied(index, &[]) };
    assert_eq!(fixture.engine().apply(vec![(group, applied)]), Ok(()));
}

fn scans_across(fixture: &mut dyn EngineFixture) {
    put_entities(fixture, GROUP, 1, &[(1, 1), (1, 2), (2, 1)]);
    let mut expected: Vec<EngineRow> = [(1, 1), (1, 2), (2, 1)]
        .into_iter()
        .flat_map(|(slot, key)| entity_rows(slot, key))
        .collect();
    expected.sort();
    expected.dedup();
    let all = |from: &[u8], to: &[u8]| -> Vec<EngineRow> {
        let within = |(key, _): &&EngineRow| &key[..] >= from && &key[..] < to;
        expected.iter().filter(within).cloned().collect()
    };
    let cases: [(&[u8], &[u8]); 6] = [
        (&[], &[255]),
        (&[0, 1], &[0, 2]),
        (&[0, 1, 0, 3, 1, 1], &[0, 1, 0, 3, 1, 2]),
        (&[0, 1, 0, 3, 1, 1, 1], &[0, 1, 0, 3, 1, 1, 2]),
        (&[0, 1, 0, 3, 1, 1, 3, 1], &[0, 1, 0, 3, 1, 1, 3, 2]),
        (&[0, 1, 0, 3, 1, 1, 1], &[0, 1, 0, 3, 1, 2, 1]),
    ];
    for (from, to) in cases {
        for limit in [1, 3, 100] {
            let mut up = Range { from: from.into(), to: to.into(), order: ScanOrder::Up, limit };
            let found = fixture.engine().scan(GROUP, &up).expect("a scan");
            assert_eq!(found, all(from, to).into_iter().take(limit).collect::<Vec<_>>());
            up.order = ScanOrder::Down;
            let found = fixture.engine().scan(GROUP, &up).expect("a scan");
            assert_eq!(found, all(from, to).into_iter().rev().take(limit).collect::<Vec<_>>());
        }
    }
}

fn nothing_leaks(fixture: &mut dyn EngineFixture) {
    for group in 1..=4 {
        put_entities(fixture, group, 1, &[(1, u8::try_from(group).expect("small"))]);
    }
    install(fixture, 2, 5, &[("only", "row")]);
    for group in [1, 3, 4] {
        let key = u8::try_from(group).expect("small");
        assert_eq!(rows(fixture, group), entity_rows(1, key), "group {group}");
    }
    assert_eq!(rows(fixture, 2), [pair("only", "row")]);
}

fn snapshots(fixture: &mut dyn EngineFixture) {
    apply(fixture, GROUP, 1, &[("a", Some("1")), ("b", Some("1"))]);
    let before = mark(fixture, GROUP);
    let mut snapshot = fixture.engine().snapshot(GROUP).expect("a snapshot");
    apply(fixture, GROUP, 2, &[("a", Some("2")), ("b", None), ("c", Some("2"))]);
    install(fixture, GROUP, 9, &[("z", "9")]);
    fixture.engine().flush().expect("a flush");
    assert_eq!(snapshot.mark(), &before);
    assert_eq!(all_of(&mut *snapshot), [pair("a", "1"), pair("b", "1")]);
    assert_eq!(rows(fixture, GROUP), [pair("z", "9")]);
}

fn chunks(fixture: &mut dyn EngineFixture) {
    put_entities(fixture, GROUP, 1, &[(1, 1), (2, 1)]);
    let whole = rows(fixture, GROUP);
    for bytes_max in [0, 1, 20, 40, 10_000] {
        let mut snapshot = fixture.engine().snapshot(GROUP).expect("a snapshot");
        let mut all = Vec::new();
        while let Some(chunk) = snapshot.next_chunk(bytes_max).expect("a chunk") {
            let bytes: usize = chunk.iter().map(|(key, row)| key.len() + row.len()).sum();
            assert!(!chunk.is_empty() && (bytes <= bytes_max || chunk.len() == 1), "{bytes}");
            all.extend(chunk);
        }
        assert_eq!(all, whole, "chunks of {bytes_max}");
    }
}

fn install_is_invisible(fixture: &mut dyn EngineFixture) {
    apply(fixture, GROUP, 1, &[("a", Some("1"))]);
    let mut install = fixture.engine().install(GROUP).expect("an install");
    install.put(vec![pair("a", "9"), pair("b", "9")]).expect("put");
    apply(fixture, GROUP, 2, &[("c", Some("2"))]);
    assert_eq!(rows(fixture, GROUP), [pair("a", "1"), pair("c", "2")]);
    assert_eq!(mark(fixture, GROUP).applied, 2);
    install.put(vec![pair("b", "10")]).expect("put");
    install.finish(8, Bytes::from_static(b"new")).expect("finished");
    assert_eq!(rows(fixture, GROUP), [pair("a", "9"), pair("b", "10")]);
    let mark = mark(fixture, GROUP);
    assert_eq!((mark.applied, &mark.detail[..]), (8, &b"new"[..]));
}

fn dropped_install(fixture: &mut dyn EngineFixture) {
    apply(fixture, GROUP, 1, &[("a", Some("1"))]);
    let before = mark(fixture, GROUP);
    for group in [GROUP, 8] {
        let mut install = fixture.engine().install(group).expect("an install");
        install.put(vec![pair("a", "9"), pair("b", "9")]).expect("put");
    }
    fixture.engine().flush().expect("a flush");
    fixture.reopen();
    assert_eq!(fixture.engine().groups(), [(GROUP, EngineGroupState::Sound(before))]);
    assert_eq!(rows(fixture, GROUP), [pair("a", "1")]);
    assert_eq!(rows(fixture, 8), []);
}

fn install_replaces(fixture: &mut dyn EngineFixture) {
    put_entities(fixture, GROUP, 1, &[(1, 1), (2, 2)]);
    let old = mark(fixture, GROUP);
    install(fixture, GROUP, 5, &[]);
    assert_eq!(rows(fixture, GROUP), []);
    assert!(mark(fixture, GROUP).generation > old.generation);
    install(fixture, GROUP, 6, &[("b", "2"), ("a", "1")]);
    assert_eq!(rows(fixture, GROUP), [pair("a", "1"), pair("b", "2")]);
    fixture.reopen();
    assert_eq!(rows(fixture, GROUP), [pair("a", "1"), pair("b", "2")]);
}

fn install_goes_back(fixture: &mut dyn EngineFixture) {
    apply(fixture, GROUP, 9, &[("a", Some("9"))]);
    install(fixture, GROUP, 4, &[("a", "4")]);
    assert_eq!((mark(fixture, GROUP).applied, get(fixture, GROUP, "a")), (4, some("4")));
    apply(fixture, GROUP, 5, &[("a", Some("5"))]);
    fixture.crash();
    let index = mark(fixture, GROUP).applied;
    assert!((4..=5).contains(&index), "{index}");
}

fn applies_after_install(fixture: &mut dyn EngineFixture) {
    install(fixture, GROUP, 4, &[("a", "4"), ("b", "4")]);
    apply(fixture, GROUP, 5, &[("a", Some("5")), ("b", None)]);
    assert_eq!(rows(fixture, GROUP), [pair("a", "5")]);
    fixture.reopen();
    assert_eq!(rows(fixture, GROUP), [pair("a", "5")]);
    assert_eq!(mark(fixture, GROUP).applied, 5);
}

fn removal(fixture: &mut dyn EngineFixture) {
    put_entities(fixture, GROUP, 5, &[(1, 1)]);
    apply(fixture, 8, 1, &[("a", Some("1"))]);
    let old = mark(fixture, GROUP);
    assert_eq!(fixture.engine().remove(GROUP), Ok(()));
    assert_eq!(fixture.engine().state(GROUP), None);
    assert_eq!(rows(fixture, GROUP), []);
    apply(fixture, GROUP, 2, &[("b", Some("2"))]);
    assert_eq!(rows(fixture, GROUP), [pair("b", "2")]);
    assert!(mark(fixture, GROUP).generation > old.generation);
    assert_eq!(rows(fixture, 8), [pair("a", "1")]);
}

fn flushes(fixture: &mut dyn EngineFixture) {
    apply(fixture, 1, 5, &[("a", Some("1"))]);
    apply(fixture, 2, 6, &[]);
    assert_eq!(fixture.engine().flush(), Ok(BTreeMap::from([(1, 5), (2, 6)])));
    apply(fixture, 1, 7, &[("a", None)]);
    assert_eq!(fixture.engine().flush(), Ok(BTreeMap::from([(1, 7), (2, 6)])));
    install(fixture, 2, 3, &[]);
    fixture.engine().remove(1).expect("removed");
    assert_eq!(fixture.engine().flush(), Ok(BTreeMap::from([(2, 3)])));
}

fn orderly_stop(fixture: &mut dyn EngineFixture) {
    put_entities(fixture, GROUP, 1, &[(1, 1)]);
    apply(fixture, 8, 4, &[("a", Some("1"))]);
    fixture.engine().flush().expect("a flush");
    apply(fixture, 8, 5, &[("b", Some("2"))]);
    let (groups, whole) = (fixture.engine().groups(), rows(fixture, GROUP));
    for _ in 0..2 {
        fixture.reopen();
        assert_eq!(fixture.engine().groups(), groups);
        assert_eq!(rows(fixture, GROUP), whole);
        assert_eq!(rows(fixture, 8), [pair("a", "1"), pair("b", "2")]);
    }
}

/// The changes of entry `index` of a group's log: it overwrites, adds and removes one row each.
fn entry(group: EngineGroupId, index: u64) -> ApplyBatch {
    let item = |index: u64| [&[0, 1, 0, 3, 1, 1, 3, 1][..], &index.to_be_bytes()].concat();
    let row = |number: u64| [&[0, 1, 0, 3, 1, 1, 1][..], &number.to_be_bytes()].concat();
    let value = Some(Bytes::from(format!("{group} {index}")));
    let mut changes = vec![
        RowChange { key: row(index % 7).into(), value: value.clone() },
        RowChange { key: item(index).into(), value },
    ];
    if let Some(old) = index.checked_sub(20) {
        changes.push(RowChange { key: item(old).into(), value: None });
        changes.push(RowChange { key: row(old % 7).into(), value: None });
    }
    ApplyBatch { changes, ..applied(index, &[]) }
}

/// The rows after entries 1 to `last` of a group.
fn expected(group: EngineGroupId, last: u64) -> Vec<EngineRow> {
    let mut rows = BTreeMap::new();
    for change in (1..=last).flat_map(|index| entry(group, index).changes) {
        match change.value {
            Some(value) => rows.insert(change.key, value),
            None => rows.remove(&change.key),
        };
    }
    rows.into_iter().collect()
}

fn index_of(fixture: &dyn EngineFixture, group: EngineGroupId) -> u64 {
    match fixture.engine().state(group) {
        None => 0,
        Some(EngineGroupState::Sound(mark)) => mark.applied,
        Some(EngineGroupState::Damaged(what)) => panic!("a crash damaged group {group}: {what}"),
    }
}

fn replay(fixture: &mut dyn EngineFixture, group: EngineGroupId, last: u64) {
    for index in index_of(fixture, group) + 1..=last {
        assert_eq!(fixture.engine().apply(vec![(group, entry(group, index))]), Ok(()));
    }
}

fn crash_then_replay(fixture: &mut dyn EngineFixture) {
    let mut durable = BTreeMap::new();
    for round in 1..=12_u64 {
        let last = round * 10;
        for index in (round - 1) * 10 + 1..=last {
            let batch = [1, 2].map(|group| (group, entry(group, index)));
            assert_eq!(fixture.engine().apply(batch.to_vec()), Ok(()));
            if index % 10 == round % 10 && round % 3 == 0 {
                durable = fixture.engine().flush().expect("a flush");
            }
        }
        fixture.crash();
        for group in [1, 2] {
            let index = index_of(fixture, group);
            let kept = durable.get(&group).copied().unwrap_or(0);
            assert!(index >= kept && index <= last, "{index} of {kept} to {last}");
            replay(fixture, group, last);
            assert_eq!(rows(fixture, group), expected(group, last), "round {round}");
        }
    }
}

fn flushed_survives(fixture: &mut dyn EngineFixture) {
    replay(fixture, 1, 30);
    fixture.engine().flush().expect("a flush");
    for _ in 0..3 {
        fixture.crash();
        assert_eq!(index_of(fixture, 1), 30);
        assert_eq!(rows(fixture, 1), expected(1, 30));
    }
}

fn installed_survives(fixture: &mut dyn EngineFixture) {
    replay(fixture, 1, 30);
    replay(fixture, 2, 30);
    let mut unfinished = fixture.engine().install(3).expect("an install");
    unfinished.put(vec![pair("x", "1")]).expect("put");
    install(fixture, 1, 50, &[("a", "50")]);
    fixture.engine().remove(2).expect("removed");
    drop(unfinished);
    for _ in 0..2 {
        fixture.crash();
        assert_eq!((index_of(fixture, 1), rows(fixture, 1)), (50, vec![pair("a", "50")]));
        assert_eq!((fixture.engine().state(2), fixture.engine().state(3)), (None, None));
        assert_eq!((rows(fixture, 2), rows(fixture, 3)), (Vec::new(), Vec::new()));
    }
}

fn generations_are_new(fixture: &mut dyn EngineFixture) {
    let mut seen = 0;
    for round in 1..6 {
        install(fixture, GROUP, round, &[]);
        let generation = mark(fixture, GROUP).generation;
        assert!(generation > seen, "{generation} after {seen}");
        seen = generation;
        if round % 2 == 0 {
            fixture.crash();
        } else {
            fixture.reopen();
        }
        apply(fixture, 100 + u32::try_from(round).expect("small"), 1, &[]);
        fixture.engine().flush().expect("a flush");
        seen = seen.max(mark(fixture, 100 + u32::try_from(round).expect("small")).generation);
    }
}

fn applied(index: u64, changes: &[(&str, Option<&str>)]) -> ApplyBatch {
    let change = |(key, value): &(&str, Option<&str>)| RowChange {
        key: Bytes::copy_from_slice(key.as_bytes()),
        value: value.map(|value| Bytes::copy_from_slice(value.as_bytes())),
    };
    let changes = changes.iter().map(change).collect();
    ApplyBatch { changes, applied: index, detail: format!("detail {index}").into() }
}

fn apply(
    fixture: &mut dyn EngineFixture,
    group: EngineGroupId,
    index: u64,
    changes: &[(&str, Option<&str>)],
) {
    assert_eq!(fixture.engine().apply(vec![(group, applied(index, changes))]), Ok(()));
}

fn install(
    fixture: &mut dyn EngineFixture,
    group: EngineGroupId,
    index: u64,
    rows: &[(&str, &str)],
) {
    let mut install: Box<dyn SnapshotInstall> =
        fixture.engine().install(group).expect("an install");
    install.put(rows.iter().map(|(key, row)| pair(key, row)).collect()).expect("put");
    install.finish(index, Bytes::new()).expect("finished");
}

fn mark(fixture: &dyn EngineFixture, group: EngineGroupId) -> AppliedMark {
    match fixture.engine().state(group) {
        Some(EngineGroupState::Sound(mark)) => mark,
        other => panic!("group {group} is {other:?}"),
    }
}

fn get(fixture: &dyn EngineFixture, group: EngineGroupId, key: &str) -> Option<Bytes> {
    fixture.engine().get(group, key.as_bytes()).expect("a get")
}

/// All rows of a group. Checks that every way of reading returns the same.
fn rows(fixture: &dyn EngineFixture, group: EngineGroupId) -> Vec<EngineRow> {
    let mut snapshot = fixture.engine().snapshot(group).expect("a snapshot");
    let rows = all_of(&mut *snapshot);
    let whole = Range { from: Vec::new(), to: vec![0xff; 8], order: ScanOrder::Up, limit: 10_000 };
    assert_eq!(fixture.engine().scan(group, &whole).expect("a scan"), rows);
    for (key, row) in &rows {
        assert_eq!(fixture.engine().get(group, key).expect("a get").as_ref(), Some(row));
    }
    rows
}

fn all_of(snapshot: &mut dyn EngineSnapshot) -> Vec<EngineRow> {
    let mut rows = Vec::new();
    while let Some(chunk) = snapshot.next_chunk(1_000).expect("a chunk") {
        rows.extend(chunk);
    }
    rows
}

fn range(from: &str, to: &str, order: ScanOrder, limit: usize) -> Range {
    Range { from: from.into(), to: to.into(), order, limit }
}

fn pair(key: &str, row: &str) -> EngineRow {
    (key.to_owned().into(), row.to_owned().into())
}

#[expect(clippy::unnecessary_wraps, reason = "it is compared with what a read yields")]
fn some(row: &str) -> Option<Bytes> {
    Some(row.to_owned().into())
}

// Model-based test of an engine: random operations, compared with a simple model.

const GROUPS: u64 = 3;

const STEPS: u64 = 3_000;

/// Few enough that rows are written again, removed and written once more.
const ENTITIES: u64 = 40;

/// With values of this size an engine with little memory flushes every few steps.
const VALUE_BYTES_MAX: u64 = 300;

/// The expected contents of the groups, and a deterministic random source.
struct EngineModel {
    groups: BTreeMap<EngineGroupId, BTreeMap<Bytes, Bytes>>,
    step: u64,
    state: u64,
}

fn any_mixture(fixture: &mut dyn EngineFixture) {
    let mut model = EngineModel { groups: BTreeMap::new(), step: 0, state: 7 };
    for step in 1..=STEPS {
        model.step = step;
        let group = EngineGroupId::try_from(1 + model.below(GROUPS)).expect("small");
        match model.below(400) {
            0 => fixture.reopen(),
            1 => drop(fixture.engine().flush().expect("it flushes")),
            2 => model.install(fixture.engine(), group),
            3 => model.remove(fixture.engine(), group),
            4..10 => model.snapshot(fixture.engine(), group),
            10..100 => model.get(fixture.engine(), group),
            100..200 => model.scan(fixture.engine(), group),
            _ => model.apply(fixture.engine(), group),
        }
    }
}

impl EngineModel {
    fn below(&mut self, end: u64) -> u64 {
        self.state = self.state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.state >> 33) % end
    }

    /// A row of an entity: its head, a row, or an item of a stream.
    fn key(&mut self) -> Bytes {
        let (entity, part) = (self.below(ENTITIES), self.below(4));
        let bytes = [entity % 3, entity % 2, 0, 3, 1, entity, part];
        bytes.iter().map(|it| u8::try_from(*it).expect("small")).collect()
    }

    fn value(&mut self) -> Bytes {
        let bytes = usize::try_from(self.below(VALUE_BYTES_MAX)).expect("small");
        self.step.to_be_bytes().into_iter().cycle().take(bytes).collect()
    }

    fn apply(&mut self, engine: &dyn Engine, group: EngineGroupId) {
        let mut changes = Vec::new();
        for _ in 0..self.below(12) {
            let (key, is_put) = (self.key(), self.below(3) > 0);
            let value = is_put.then(|| self.value());
            let rows = self.groups.entry(group).or_default();
            match &value {
                Some(value) => rows.insert(key.clone(), value.clone()),
                None => rows.remove(&key),
            };
            changes.push(RowChange { key, value });
        }
        self.groups.entry(group).or_default();
        let applied = ApplyBatch { changes, applied: self.step, detail: Bytes::new() };
        engine.apply(vec![(group, applied)]).expect("it applies");
    }

    fn install(&mut self, engine: &dyn Engine, group: EngineGroupId) {
        let rows: BTreeMap<_, _> = (0..20).map(|_| (self.key(), self.value())).collect();
        let mut install = engine.install(group).expect("an install");
        install.put(rows.clone().into_iter().collect()).expect("it takes rows");
        install.finish(self.step, Bytes::new()).expect("it ends");
        self.groups.insert(group, rows);
    }

    fn remove(&mut self, engine: &dyn Engine, group: EngineGroupId) {
        engine.remove(group).expect("it is removed");
        self.groups.remove(&group);
    }

    fn rows(&self, group: EngineGroupId) -> BTreeMap<Bytes, Bytes> {
        self.groups.get(&group).cloned().unwrap_or_default()
    }

    fn get(&mut self, engine: &dyn Engine, group: EngineGroupId) {
        let key = self.key();
        let expected = self.rows(group).get(&key).cloned();
        assert_eq!(engine.get(group, &key), Ok(expected), "step {}, key {key:?}", self.step);
    }

    fn scan(&mut self, engine: &dyn Engine, group: EngineGroupId) {
        let (one, other) = (self.key(), self.key());
        let cut = usize::try_from(self.below(7)).expect("small");
        let (from, to) = (one.min(other.clone()).slice(..cut), other);
        let limit = usize::try_from(1 + self.below(30)).expect("small");
        let mut rows: Vec<EngineRow> = self.rows(group).into_iter().collect();
        rows.retain(|(key, _)| *key >= from && *key < to);
        for order in [ScanOrder::Up, ScanOrder::Down] {
            let expected: Vec<EngineRow> = match order {
                ScanOrder::Up => rows.iter().take(limit).cloned().collect(),
                ScanOrder::Down => rows.iter().rev().take(limit).cloned().collect(),
            };
            let range = Range { from: from.to_vec(), to: to.to_vec(), order, limit };
            assert_eq!(engine.scan(group, &range), Ok(expected), "step {}", self.step);
        }
    }

    fn snapshot(&mut self, engine: &dyn Engine, group: EngineGroupId) {
        let mut snapshot = engine.snapshot(group).expect("a snapshot");
        let mut found = Vec::new();
        while let Some(rows) = snapshot.next_chunk(500).expect("a chunk") {
            found.extend(rows);
        }
        let expected: Vec<EngineRow> = self.rows(group).into_iter().collect();
        assert_eq!(found, expected, "step {}", self.step);
    }
}

use std::fs;
use std::path::Path;
use std::time::Duration;

use cluster::trace::SpanAttribute;
use entity::Time;

use super::*;
use crate::otlp::{LogLevel, LogLine, OtlpBatch, TelemetrySignal};
use crate::query::{RecordSelection, TelemetryFilter};

const START: Time = Time(1_800_000_000_000_000);
const DAY: Duration = Duration::from_hours(24);

fn open(folder: &Path, bytes: u64) -> TelemetryStore {
    TelemetryStore::open(
        folder.to_owned(),
        TelemetrySignal::Logs,
        TelemetryRetention { bytes, age: DAY },
    )
    .unwrap()
}

/// Times go back and forth and repeat, as those of several clients do.
fn time(number: u64) -> Time {
    Time(START.0 + number / 3 + number * 7 % 50)
}

/// Appends lines in batches of ten.
fn fill(store: &TelemetryStore, numbers: std::ops::Range<u64>) {
    let line = |number: u64| LogLine {
        time: time(number),
        level: if number.is_multiple_of(97) { LogLevel::Error } else { LogLevel::Info },
        message: format!("Line N{number} of Über-{}", ["a", "b"][usize::from(number % 2 == 1)]),
        trace: u128::from(number / 4 + 1) << 70 | 0x4142,
        fields: vec![("rest", SpanAttribute::Number(number % 500))],
    };
    for first in numbers.step_by(10) {
        let mut batch = OtlpBatch::of_lines("shop", "one", (first..first + 10).map(line).collect());
        let accepted = batch.sanitize(START, Time(0));
        store.append(&batch.encode(), accepted, START).unwrap();
        while store.maintain(START).unwrap() {}
    }
}

/// The ordinals of all matches, read in pages.
fn all(store: &TelemetryStore, filter: &TelemetryFilter) -> Vec<u64> {
    let (mut ordinals, mut before) = (Vec::new(), None);
    for _ in 0..100 {
        let found = store.search(filter, RecordSelection::Newest { before, limit: 150 });
        assert!(!found.is_partial);
        before = found.records.last().map(|(ordinal, it)| (it.time, *ordinal));
        ordinals.extend(found.records.iter().map(|it| it.0));
        if !found.has_more {
            break;
        }
    }
    ordinals
}

#[test]
fn searches_find_what_a_full_scan_finds_also_after_a_restart() {
    let folder = testkit::folder("telemetry-store-search");
    fill(&open(&folder, 200_000), 0..600);
    let store = open(&folder, 200_000);
    fill(&store, 600..1_200);
    assert!(store.segments().0.iter().filter(|it| it.cells > 0).count() > 2);
    let text = TelemetryFilter::of_text;
    let trace = format!("{:032x}", 11_u128 << 70 | 0x4142);
    let cases = [
        (TelemetryFilter::default(), (|_| true) as fn(u64) -> bool),
        (text("n77"), |it| it == 77),
        (text("ÜBER b LINE"), |it| it % 2 == 1),
        (text("lin"), |_| false),
        (text("lin* *BER *n119*"), |it| it.to_string().starts_with("119")),
        (text("line -über-a -n7*"), |it| it % 2 == 1 && !it.to_string().starts_with('7')),
        (text("*rro*"), |_| false),
        (text(&trace), |it| it / 4 == 10),
        (TelemetryFilter { traces: vec![trace.clone()], ..TelemetryFilter::default() }, |it| {
            it / 4 == 10
        }),
        (TelemetryFilter { level: Some(LogLevel::Warn), ..TelemetryFilter::default() }, |it| {
            it % 97 == 0
        }),
        (TelemetryFilter { fields: vec![("rest".into(), "300".into())], ..text("shop") }, |it| {
            it % 500 == 300
        }),
        (TelemetryFilter { since: Some(time(900)), ..TelemetryFilter::default() }, |it| {
            time(it) >= time(900)
        }),
    ];
    for (filter, is_match) in cases {
        let mut expected: Vec<_> = (0..1_200).filter(|it| is_match(*it)).collect();
        let arrived = store.search(&filter, RecordSelection::Arrived { from: 0, limit: 2_000 });
        assert_eq!(arrived.records.iter().map(|it| it.0).collect::<Vec<_>>(), expected);
        assert_eq!(store.search(&filter, RecordSelection::Count).count, expected.len() as u64);
        expected.sort_by_key(|it| std::cmp::Reverse((time(*it), *it)));
        assert_eq!(all(&store, &filter), expected, "{filter:?}");
    }
    let page = store.search(&text("b"), RecordSelection::Arrived { from: 595, limit: 4 });
    assert_eq!((page.records[0].0, page.end, page.has_more), (595, 603, true));
}

#[test]
fn the_oldest_records_go_when_bytes_or_days_are_used_up() {
    let folder = testkit::folder("telemetry-store-retention");
    let store = open(&folder, 40_000);
    fill(&store, 0..3_000);
    let files = || fs::read_dir(&folder).unwrap().map(|it| it.unwrap().metadata().unwrap().len());
    assert!((30_000..=40_000).contains(&files().sum::<u64>()));
    let left = all(&store, &TelemetryFilter::default());
    assert!(left.contains(&2_999) && !left.contains(&0));
    // The difference of the ordinals counts the records that expired before their export.
    let (_, count, end) = store.read(0, usize::MAX).unwrap();
    assert_eq!(end - count, 3_000 - left.len() as u64);
    store.maintain(START + 2 * DAY).unwrap();
    assert_eq!((files().count(), store.end()), (0, 3_000));
}

#[test]
fn a_torn_block_is_dropped_and_a_damaged_one_makes_results_partial() {
    let folder = testkit::folder("telemetry-store-damage");
    fill(&open(&folder, 1 << 30), 0..30);
    let path = folder.join(format!("{:020}.otlp", 0));
    let mut bytes = fs::read(&path).unwrap();
    bytes.pop();
    bytes[60] ^= 1;
    fs::write(&path, bytes).unwrap();
    let store = open(&folder, 1 << 30);
    fill(&store, 20..40);
    let found = store.search(&TelemetryFilter::default(), RecordSelection::Count);
    assert_eq!((found.count, found.end, found.is_partial), (30, 40, true));
}

#[test]
fn rules_count_lines_when_they_arrive_but_not_those_about_alerts() {
    let folder = testkit::folder("telemetry-store-rules");
    let (store, at) = (open(&folder, 1 << 30), |it: u64| START + Duration::from_secs(it));
    let count = |store: &TelemetryStore, now: u64| {
        let (since, until) = (Some(at(now - 60)), Some(at(now)));
        let filter = TelemetryFilter {
            is_for_rule: true,
            since,
            until,
            ..TelemetryFilter::of_text("stuck")
        };
        store.search(&filter, RecordSelection::Count).count
    };
    // Target, written at, arrived at, and the count of the minute until then.
    let cases = [
        ("db", 30, 100, 1),
        ("monitoring::evaluation", 110, 110, 1),
        ("db", 200, 120, 2),
        ("db", 210, 210, 1),
        ("db", 0, 9_000, 0),
        ("db", 9_001, 9_001, 1),
    ];
    for (target, written, arrived, expected) in cases {
        let fields = vec![("target", SpanAttribute::Text(target.into()))];
        let line =
            LogLine { time: at(written), message: "stuck".into(), fields, ..LogLine::default() };
        let mut batch = OtlpBatch::of_lines("roost", "one", vec![line]);
        let accepted = batch.sanitize(at(arrived), Time(0));
        store.append(&batch.encode(), accepted, at(arrived)).unwrap();
        assert_eq!(count(&store, arrived), expected, "{arrived}");
    }
    assert_eq!(count(&open(&folder, 1 << 30), 9_010), 1);
}

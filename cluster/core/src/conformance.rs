//! Conformance suite for ledgers.
//!
//! Each case gets an empty shard, drives it from one or two nodes, and panics if the ledger violates its contract. Run
//! [`CASES`] against each implementation.

use bytes::Bytes;
use entity::Time;
use entity::transaction::{Range, RowReadResult, RowRequest, ScanOrder};

use crate::ledger::{FetchResult, Ledger, LedgerCompletion};
use crate::record::{Fence, Record, RowWrite};
use crate::slots::ShardId;

/// Most times that a case advances time while it waits for one completion.
const SETTLINGS_MAX: usize = 2_000;

/// Test fixture: one shard that a case can access from two nodes.
pub trait LedgerFixture {
    /// The shard as node 0 or 1 sees it.
    fn node(&mut self, node: u32) -> Box<dyn Ledger + '_>;

    /// Lets some time pass.
    fn settle(&mut self);
}

/// Lets a fixture lend its ledger by reference.
impl<L: Ledger + ?Sized> Ledger for &mut L {
    fn claim(&mut self) {
        L::claim(self);
    }

    fn chain(&mut self, to: ShardId, envelope: &Bytes) {
        L::chain(self, to, envelope);
    }

    fn commit(&mut self, record: Record) {
        L::commit(self, record);
    }

    fn barrier(&mut self, ticket: u64) {
        L::barrier(self, ticket);
    }

    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        L::get(self, key)
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        L::scan(self, range)
    }

    fn fetch(&mut self, ticket: u64, want: RowRequest) {
        L::fetch(self, ticket, want);
    }

    fn poll(&mut self) -> Option<LedgerCompletion> {
        L::poll(self)
    }
}

/// A named conformance case.
pub type LedgerCase = (&'static str, fn(&mut dyn LedgerFixture));

pub const CASES: &[LedgerCase] = &[
    ("a claim begins a higher activation", claims_rise),
    ("records commit in sequence and can be read", records_commit),
    ("a record that is not next is lost", gaps_are_lost),
    ("an activation ends with the next claim", old_activations_lose),
    ("the last write to a key holds", last_write_holds),
    ("a removed row is gone", removed_rows_are_gone),
    ("scans go both ways, within limits", scans),
    ("fetching finds what reading finds", fetching),
    ("a barrier holds until the next claim", barriers),
    ("a new activation sees what was committed, and its time", takeover),
    ("long rows and long ranges are whole", long_rows),
    ("a lost record leaves nothing behind", lost_records_leave_nothing),
];

/// Runs every case, each on a new shard.
pub fn run<B: LedgerFixture>(mut new: impl FnMut() -> B) {
    for (_, case) in CASES {
        case(&mut new());
    }
}

fn claims_rise(fixture: &mut dyn LedgerFixture) {
    let first = claim(fixture, 0);
    let second = claim(fixture, 1);
    let third = claim(fixture, 0);
    assert!(first.0 > 0 && first < second && second < third);
}

fn records_commit(fixture: &mut dyn LedgerFixture) {
    let (activation, _) = claim(fixture, 0);
    for sequence in 1..=3 {
        let written = [put(&format!("key{sequence}"), "value")];
        assert_eq!(
            commit(fixture, 0, activation, sequence, written),
            committed(activation, sequence)
        );
    }
    assert_eq!(get(fixture, 0, "key2"), Some(Bytes::from_static(b"value")));
    assert_eq!(get(fixture, 0, "key4"), None);
}

fn gaps_are_lost(fixture: &mut dyn LedgerFixture) {
    let (activation, _) = claim(fixture, 0);
    assert_eq!(commit(fixture, 0, activation, 2, [put("a", "1")]), lost(activation, 2));
    assert_eq!(commit(fixture, 0, activation, 1, [put("b", "1")]), committed(activation, 1));
    assert_eq!(commit(fixture, 0, activation, 1, [put("c", "1")]), lost(activation, 1));
    assert_eq!(keys(fixture, 0), ["b"]);
}

fn old_activations_lose(fixture: &mut dyn LedgerFixture) {
    let (old, _) = claim(fixture, 0);
    assert_eq!(commit(fixture, 0, old, 1, [put("a", "1")]), committed(old, 1));
    let (new, _) = claim(fixture, 1);
    assert_eq!(commit(fixture, 0, old, 2, [put("b", "1")]), lost(old, 2));
    assert_eq!(commit(fixture, 1, new, 1, [put("c", "1")]), committed(new, 1));
    assert_eq!(commit(fixture, 0, old, 2, [put("d", "1")]), lost(old, 2));
    assert_eq!(keys(fixture, 1), ["a", "c"]);
}

fn last_write_holds(fixture: &mut dyn LedgerFixture) {
    let (activation, _) = claim(fixture, 0);
    let written = [put("a", "1"), remove("a"), put("a", "2")];
    assert_eq!(commit(fixture, 0, activation, 1, written), committed(activation, 1));
    assert_eq!(get(fixture, 0, "a"), Some(Bytes::from_static(b"2")));
}

fn removed_rows_are_gone(fixture: &mut dyn LedgerFixture) {
    let (activation, _) = claim(fixture, 0);
    commit(fixture, 0, activation, 1, [put("a", "1"), put("b", "1")]);
    commit(fixture, 0, activation, 2, [remove("a"), remove("never there")]);
    assert_eq!(keys(fixture, 0), ["b"]);
}

fn scans(fixture: &mut dyn LedgerFixture) {
    let (activation, _) = claim(fixture, 0);
    commit(fixture, 0, activation, 1, ["a", "b", "c", "d", "e"].map(|key| put(key, key)));
    let cases: [(&str, &str, ScanOrder, usize, &[&str]); 6] = [
        ("b", "e", ScanOrder::Up, 9, &["b", "c", "d"]),
        ("b", "e", ScanOrder::Up, 2, &["b", "c"]),
        ("b", "e", ScanOrder::Down, 2, &["d", "c"]),
        ("aa", "bb", ScanOrder::Down, 9, &["b"]),
        ("c", "c", ScanOrder::Up, 9, &[]),
        ("x", "z", ScanOrder::Up, 9, &[]),
    ];
    for (from, to, order, limit, expected) in cases {
        let range = Range { from: from.into(), to: to.into(), order, limit };
        let found: Vec<_> = scan(fixture, 0, range).into_iter().map(|(key, _)| key).collect();
        assert_eq!(found, expected, "{from}..{to} {order:?} {limit}");
    }
}

fn fetching(fixture: &mut dyn LedgerFixture) {
    let (activation, _) = claim(fixture, 0);
    commit(fixture, 0, activation, 1, [put("a", "1"), put("b", "2")]);
    let one = fetch(fixture, 0, RowRequest::Row(b"a".to_vec()));
    assert_eq!(one, FetchResult::Row(Some(Bytes::from_static(b"1"))));
    assert_eq!(fetch(fixture, 0, RowRequest::Row(b"x".to_vec())), FetchResult::Row(None));
    let range = Range { from: b"a".to_vec(), to: b"z".to_vec(), order: ScanOrder::Down, limit: 1 };
    let b = (Bytes::from_static(b"b"), Bytes::from_static(b"2"));
    assert_eq!(fetch(fixture, 0, RowRequest::Rows(range)), FetchResult::Rows(vec![b]));
}

fn barriers(fixture: &mut dyn LedgerFixture) {
    claim(fixture, 0);
    assert!(barrier(fixture, 0));
    claim(fixture, 1);
    assert!(!barrier(fixture, 0));
    assert!(barrier(fixture, 1));
}

fn takeover(fixture: &mut dyn LedgerFixture) {
    let (activation, _) = claim(fixture, 0);
    commit(fixture, 0, activation, 1, [put("a", "1")]);
    commit(fixture, 0, activation, 2, [put("b", "1")]);
    let (_, time) = claim(fixture, 1);
    assert_eq!(time, Time(activation * 1_000_000 + 2), "the time of the last record");
    assert_eq!(keys(fixture, 1), ["a", "b"]);
}

fn long_rows(fixture: &mut dyn LedgerFixture) {
    let (activation, _) = claim(fixture, 0);
    let row = |bytes: u32| (0..bytes / 9).map(|it| format!("{it:09}")).collect::<Vec<_>>().concat();
    let (long, shorter) = (row(900_000), row(200_000));
    let mut written: Vec<_> =
        (1_000..1_300).map(|it| put(&format!("k{it}"), &row(2_000))).collect();
    written.extend([put("a", &long), put("b", &long)]);
    commit(fixture, 0, activation, 1, written);
    commit(fixture, 0, activation, 2, [put("b", &shorter)]);
    claim(fixture, 1);
    assert!(
        get(fixture, 1, "a") == Some(long.into()) && get(fixture, 1, "b") == Some(shorter.into())
    );
    assert_eq!(keys(fixture, 1).len(), 302);
}

fn lost_records_leave_nothing(fixture: &mut dyn LedgerFixture) {
    let (activation, _) = claim(fixture, 0);
    commit(fixture, 0, activation, 1, [put("a", "1")]);
    claim(fixture, 1);
    commit(fixture, 0, activation, 2, [put("a", "2"), remove("a"), put("b", "2")]);
    let (_, time) = claim(fixture, 0);
    assert_eq!((keys(fixture, 0), time), (vec!["a".to_owned()], Time(activation * 1_000_000 + 1)));
    assert_eq!(get(fixture, 0, "a"), Some(Bytes::from_static(b"1")));
}

fn claim(fixture: &mut dyn LedgerFixture, node: u32) -> (u64, Time) {
    fixture.node(node).claim();
    let ended = ended(fixture, node);
    let LedgerCompletion::Claimed { activation, time } = ended else {
        panic!("a claim ended as {ended:?}")
    };
    (activation, time)
}

fn commit(
    fixture: &mut dyn LedgerFixture,
    node: u32,
    activation: u64,
    sequence: u64,
    writes: impl Into<Vec<RowWrite>>,
) -> LedgerCompletion {
    // Times rise with activation and sequence, and a record of an old activation is not the newest.
    let fence = Fence { activation, sequence };
    let time = Time(activation * 1_000_000 + sequence);
    fixture.node(node).commit(Record { fence, time, writes: writes.into() });
    ended(fixture, node)
}

fn barrier(fixture: &mut dyn LedgerFixture, node: u32) -> bool {
    fixture.node(node).barrier(7);
    let ended = ended(fixture, node);
    let LedgerCompletion::Barrier { ticket: 7, holds } = ended else {
        panic!("a barrier ended as {ended:?}")
    };
    holds
}

fn fetch(fixture: &mut dyn LedgerFixture, node: u32, want: RowRequest) -> FetchResult {
    fixture.node(node).fetch(9, want);
    fetched(fixture, node)
}

fn fetched(fixture: &mut dyn LedgerFixture, node: u32) -> FetchResult {
    let ended = ended(fixture, node);
    let LedgerCompletion::Fetched { ticket: 9, rows } = ended else {
        panic!("a fetch ended as {ended:?}")
    };
    rows
}

/// Reads as the executor does: fetches what is not in memory.
fn get(fixture: &mut dyn LedgerFixture, node: u32, key: &str) -> Option<Bytes> {
    let read = fixture.node(node).get(key.as_bytes());
    match read {
        RowReadResult::Ready(row) => row,
        RowReadResult::Miss => match fetch(fixture, node, RowRequest::Row(key.into())) {
            FetchResult::Row(row) => row,
            FetchResult::Rows(_) => panic!("asked for a row"),
        },
    }
}

fn scan(fixture: &mut dyn LedgerFixture, node: u32, range: Range) -> Vec<(String, Bytes)> {
    let read = fixture.node(node).scan(&range);
    let rows = match read {
        RowReadResult::Ready(rows) => rows,
        RowReadResult::Miss => match fetch(fixture, node, RowRequest::Rows(range)) {
            FetchResult::Rows(rows) => rows,
            FetchResult::Row(_) => panic!("asked for rows"),
        },
    };
    rows.into_iter().map(|(key, row)| (String::from_utf8_lossy(&key).into(), row)).collect()
}

fn keys(fixture: &mut dyn LedgerFixture, node: u32) -> Vec<String> {
    let all = Range { from: Vec::new(), to: b"z".to_vec(), order: ScanOrder::Up, limit: 1_000 };
    scan(fixture, node, all).into_iter().map(|(key, _)| key).collect()
}

fn ended(fixture: &mut dyn LedgerFixture, node: u32) -> LedgerCompletion {
    let completion = (0..SETTLINGS_MAX).find_map(|_| {
        fixture.settle();
        fixture.node(node).poll()
    });
    let completion = completion.expect("what was started has ended");
    assert_eq!(fixture.node(node).poll(), None, "one completion each");
    completion
}

fn put(key: &str, value: &str) -> RowWrite {
    RowWrite { key: key.to_owned().into(), value: Some(value.to_owned().into()) }
}

fn remove(key: &str) -> RowWrite {
    RowWrite { key: key.to_owned().into(), value: None }
}

fn committed(activation: u64, sequence: u64) -> LedgerCompletion {
    LedgerCompletion::Committed { fence: Fence { activation, sequence } }
}

fn lost(activation: u64, sequence: u64) -> LedgerCompletion {
    LedgerCompletion::Lost { fence: Fence { activation, sequence } }
}

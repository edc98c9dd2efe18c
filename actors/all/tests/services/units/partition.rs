//! A partition of a store: ranks of lists and sorted sets against a model, what they cost in rows, and fields that expire.

use std::cell::Cell;
use std::collections::BTreeMap;

use bytes::Bytes;
use entity::transaction::{
    HandlerEffects, Range, RowReadResult, RowSource, ScanOrder, Transaction, TransactionScope,
};
use entity::{Caller, Context, Data, Durability, Id, Key, Release, Table, Time};
use resp::RespReply;
use stores::stores::api::StorePartitionId;
use stores::stores::partition::rows::{ElementKeyTag, ID_BYTES, mix};
use stores::stores::partition::tx::{ROW_BYTES, Tx};
use stores::stores::{Element, Elements, StorePartition};

/// A partition in memory, which is swept only on demand.
struct PartitionFixture {
    registry: entity::registry::Registry,
    head: StorePartition,
    rows: BTreeMap<Vec<u8>, Bytes>,
    /// Rows that the last turn has read, and written.
    read: Cell<usize>,
    written: usize,
    draws: u64,
}

impl RowSource for PartitionFixture {
    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        self.read.update(|it| it + 1);
        RowReadResult::Ready(self.rows.get(key).cloned())
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        let rows = self.rows.range(range.from.clone()..range.to.clone()).map(|(key, row)| {
            self.read.update(|it| it + 1);
            (key.clone().into(), row.clone())
        });
        RowReadResult::Ready(match range.order {
            ScanOrder::Up => rows.take(range.limit).collect(),
            ScanOrder::Down => rows.rev().take(range.limit).collect(),
        })
    }
}

impl PartitionFixture {
    fn new() -> Self {
        let registry = entity::service::registry(&[stores::stores::service()]);
        let (head, rows, read) = Default::default();
        Self { registry, head, rows, read, written: 0, draws: 0 }
    }

    fn turn<T>(&mut self, work: impl FnOnce(&mut Tx<'_>) -> T) -> T {
        let (mut head, mut effects) = (self.head.clone(), HandlerEffects::default());
        let scope = TransactionScope {
            key: &StorePartitionId { is_volatile: false, store: Id(1), number: 0, count: 1 }
                .to_bytes(),
            durability: Durability::Durable,
            caller: &Caller::Operator,
            now: Time(1_000_000),
            shard: 1,
            release: Release::NEWEST,
            settings: &self.registry.settings,
            events: &self.registry.events,
            state: self,
        };
        self.read.set(0);
        let mut cx = Context::new(Transaction::new(&scope, &mut effects));
        let result = work(&mut Tx::command(&mut head, &mut cx, 0));
        (self.head, self.written) = (head, effects.rows.len());
        for (key, row) in effects.rows {
            match row {
                Some(row) => self.rows.insert(key, row),
                None => self.rows.remove(&key),
            };
        }
        result
    }

    fn call(&mut self, line: &str) -> RespReply {
        let reply =
            self.turn(|tx| tx.call(&line.split(' ').map(str::as_bytes).collect::<Vec<_>>()));
        assert!(!matches!(reply, RespReply::Error(_)), "{line}: {reply:?}");
        reply
    }

    fn check(&mut self, line: &str, expected: impl Into<RespReply>) {
        assert_eq!(self.call(line), expected.into(), "{line}");
    }

    fn below(&mut self, end: usize) -> usize {
        self.draws += 1;
        usize::try_from(mix(self.draws) % end as u64).expect("below a size")
    }

    /// Gives the sorted set `z` and the sparse list `l` the numbers below `thousands` times 1,000.
    fn fill(&mut self, thousands: usize) {
        for numbers in (0..thousands).map(|it| it * 1_000..(it + 1) * 1_000) {
            self.call(&format!("ZADD z {}", words(numbers.clone().flat_map(|it| [it, it]))));
            self.call(&format!("RPUSH l {}", words(numbers)));
            self.call("LINSERT l AFTER 0 x");
            self.call("LREM l 1 x");
        }
    }

    fn has(&self, part: ElementKeyTag) -> bool {
        self.rows.keys().any(|it| is_of(it, part))
    }

    /// Leaves the collections as older ones are stored: without the trees of their counts.
    fn remove_trees(&mut self) {
        let empty_bytes = Element::default().encoded(Release::NEWEST).len();
        for (key, row) in self.rows.extract_if(.., |key, _| is_of(key, ElementKeyTag::Rank)) {
            self.head.usage.memory_bytes -=
                (ROW_BYTES + key[2..].len() + row.len() - empty_bytes) as u64;
        }
    }

    /// Sweeps for one turn, and returns whether garbage is left.
    fn sweep(&mut self) -> bool {
        self.turn(|tx| {
            tx.sweep();
            tx.head.next_garbage.is_some()
        })
    }

    fn check_nothing_is_left(&mut self) {
        assert!((0..1_000).any(|_| !self.sweep()));
        assert_eq!((self.rows.len(), self.head.usage.memory_bytes), (0, 0));
    }
}

fn is_of(key: &[u8], part: ElementKeyTag) -> bool {
    key[1] == Elements::TAG && key[2 + ID_BYTES] == part as u8
}

fn words(numbers: impl Iterator<Item = usize>) -> String {
    numbers.map(|it| it.to_string()).collect::<Vec<_>>().join(" ")
}

fn names(numbers: impl IntoIterator<Item = usize>) -> RespReply {
    RespReply::array(numbers.into_iter().map(|it| RespReply::bulk(it.to_string())))
}

/// Checks reads far from both ends of 12,000 numbers, and returns the most rows that one has read.
fn read_the_middle(world: &mut PartitionFixture) -> usize {
    let cases = [
        ("ZREVRANK z 5000", RespReply::Integer(6_999)),
        ("ZRANK z 7000 WITHSCORE", RespReply::array([RespReply::Integer(7_000), 7_000.0.into()])),
        ("ZCOUNT z 1000 (11000", RespReply::Integer(10_000)),
        ("ZRANGE z 6000 6001", names([6_000, 6_001])),
        ("ZREVRANGEBYSCORE z 9000 0 LIMIT 5000 2", names([4_000, 3_999])),
        ("LRANGE l 8000 8001", names([8_000, 8_001])),
        ("LINDEX l 5000", RespReply::bulk("5000")),
    ];
    cases.into_iter().fold(0, |most, (line, expected)| {
        world.check(line, expected);
        most.max(world.read.get())
    })
}

#[test]
fn ranks_and_removals_touch_few_rows() {
    let mut world = PartitionFixture::new();
    world.call(&format!("ZADD small {}", words(0..256)));
    assert!(!world.has(ElementKeyTag::Rank));
    world.fill(12);
    assert!(read_the_middle(&mut world) < 300);
    for (line, rows) in
        [("ZADD z 5000 new", 5), ("ZREMRANGEBYSCORE z 5 11000", 20), ("LTRIM l 3000 -3000", 20)]
    {
        world.call(line);
        assert!(world.written <= rows, "{line}: {}", world.written);
    }
    world.check("ZRANGE z 4 5", names([4, 11_001]));
    world.check("COPY z copy", true);
    assert!((0..1_000).any(|_| !world.sweep()) && !world.has(ElementKeyTag::Hole));
    world.check("ZRANGE copy 4 5", names([4, 11_001]));
    world.call("DEL small z copy l");
    world.check_nothing_is_left();
}

#[test]
fn collections_without_a_tree_are_counted_once() {
    let mut world = PartitionFixture::new();
    world.fill(12);
    world.remove_trees();
    assert!(!world.has(ElementKeyTag::Rank) && !world.has(ElementKeyTag::Hole));

    assert!(read_the_middle(&mut world) > 5_000);
    assert!(read_the_middle(&mut world) < 300);
    world.check("ZRANGE z 0 -1", names(0..12_000));
    world.check("LRANGE l 0 -1", names(0..12_000));
}

#[test]
fn sorted_sets_follow_a_model() {
    let (mut world, mut scores) = (PartitionFixture::new(), BTreeMap::new());
    for round in 0..40 {
        if round == 4 {
            assert!((0..1_000).any(|_| !world.sweep()));
            world.remove_trees();
        }
        // Names have equally many digits, so they sort as numbers.
        let added: Vec<_> =
            (0..900).map(|_| (10_000 + world.below(9_000), world.below(500))).collect();
        world.call(&format!("ZADD z {}", words(added.iter().flat_map(|it| [it.1, it.0]))));
        scores.extend(added);
        let mut model: Vec<_> = scores.iter().map(|(name, score)| (*score, *name)).collect();
        model.sort_unstable();
        let count = 1 + world.below(if round % 5 == 4 { model.len() - 1 } else { 200 });
        let start = world.below(model.len() - count + 1);
        world.check(&format!("ZREMRANGEBYRANK z {start} {}", start + count - 1), count);
        world.check(&format!("ZSCORE z {}", model[start].1), RespReply::Null);
        for (_, name) in model.drain(start..start + count) {
            scores.remove(&name);
        }
        if round % 3 == 0 {
            world.sweep();
        }
        for _ in 0..10 {
            let (rank, skip) = (world.below(model.len()), world.below(600));
            let (score, name) = model[rank];
            let lower =
                model[..model.partition_point(|it| it.0 < score)].iter().rev().map(|it| it.1);
            world.check(&format!("ZRANK z {name}"), rank);
            world.check(&format!("ZRANGE z {rank} {rank}"), names([name]));
            world.check(&format!("ZCOUNT z {score} inf"), model.len() - lower.len());
            world.check(
                &format!("ZREVRANGEBYSCORE z ({score} 0 LIMIT {skip} 3"),
                names(lower.skip(skip).take(3)),
            );
        }
    }
    world.check(&format!("ZREM z {}", words(scores.keys().copied())), scores.len());
    world.check_nothing_is_left();
}

#[test]
fn long_members_with_one_beginning_are_in_the_order_of_their_bytes() {
    // Two groups of 40 long names, with 1,100 short ones between them.
    let name = |it: usize| match it {
        0..40 => format!("{}{it:04}", "a".repeat(600)),
        40..1_140 => format!("b{it:04}"),
        _ => format!("{}{it:04}", "c".repeat(512)),
    };
    let all =
        |numbers: &[usize]| RespReply::array(numbers.iter().map(|it| RespReply::bulk(name(*it))));
    let mut world = PartitionFixture::new();
    let pairs: Vec<_> = (0..1_180).map(|it| format!("0 {}", name(it))).collect();
    world.call(&format!("ZADD z {}", pairs.join(" ")));
    world.check("ZRANGE z 0 -1", all(&(0..1_180).collect::<Vec<_>>()));
    world.check("ZREVRANGE z 3 5", all(&[1_176, 1_175, 1_174]));
    world.check(&format!("ZRANK z {}", name(17)), 17_usize);
    world.check(&format!("ZREVRANK z {}", name(1_170)), 9_usize);
    world.check(&format!("ZRANGEBYLEX z ({} [{}", name(7), name(10)), all(&[8, 9, 10]));
    world.check(&format!("ZRANGEBYLEX z [{}x + LIMIT 1 2", name(7)), all(&[9, 10]));
    world.check(&format!("ZLEXCOUNT z [{} ({}", name(39), name(1_150)), 1_111_usize);
    world.call("ZPOPMIN z 2");
    world.check(&format!("ZREMRANGEBYLEX z [{} [{}", name(5), name(1_177)), 1_173_usize);
    world.check("ZRANGE z 0 -1", all(&[2, 3, 4, 1_178, 1_179]));
}

#[test]
fn floats_are_added_in_all_their_digits() {
    let mut world = PartitionFixture::new();
    let cases = [
        ("9007199254740993", "1", "9007199254740994"),
        ("0.1", "0.2", "0.3"),
        ("-.5", "+5.0e3", "4999.5"),
        ("1", "9007199254740993", "9007199254740994"),
    ];
    for (old, by, sum) in cases {
        world.call(&format!("SET k {old}"));
        world.check(&format!("INCRBYFLOAT k {by}"), RespReply::bulk(sum));
    }
}

#[test]
fn lists_follow_a_model() {
    let (mut world, mut model) = (PartitionFixture::new(), Vec::new());
    for round in 0..30 {
        let (own, added) = (round * 1_000, round * 1_000 + 1..round * 1_000 + 900);
        if world.below(2) == 0 {
            world.call(&format!("LPUSH l {}", words(added.clone())));
            model.splice(..0, added.rev());
        } else {
            world.call(&format!("RPUSH l {}", words(added.clone())));
            model.extend(added);
        }
        if round > 10 {
            let (at, other) = (world.below(model.len()), world.below(model.len()));
            world.call(&format!("LINSERT l BEFORE {} {own}", model[at]));
            model.insert(at, own);
            world.check(&format!("LREM l 1 {}", model.remove(other)), 1_u64);
        }
        if round % 4 == 3 {
            let [left, right] = [(); 2].map(|()| world.below(model.len() / 2));
            model = model[left..model.len() - right].to_vec();
            world.call(&format!("LTRIM l {left} -{}", right + 1));
        } else if round % 3 == 0 {
            world.sweep();
        }
        for _ in 0..10 {
            let at = world.below(model.len());
            world.check(
                &format!("LRANGE l {at} {}", at + 2),
                names(model[at..].iter().take(3).copied()),
            );
        }
    }
    world.check(&format!("LPOP l {}", model.len()), names(model));
    world.check_nothing_is_left();
}

#[test]
fn fields_are_hidden_when_more_expire_than_a_turn_removes() {
    let mut world = PartitionFixture::new();
    for name in 5_000..9_000 {
        world.call(&format!("HSET h {name} 7"));
        world.call(&format!("HPEXPIRE h 1 FIELDS 1 {name}"));
    }
    let cases = [
        ("HGET h 8999", RespReply::Null),
        ("HLEN h", RespReply::Integer(0)),
        ("EXISTS h", RespReply::Integer(0)),
        ("HRANDFIELD h", RespReply::Null),
        ("HINCRBY h 8998 1", RespReply::Integer(1)),
        ("HTTL h FIELDS 2 8997 8998", RespReply::array([-2_i64, -1])),
        ("HKEYS h", RespReply::array(["8998"])),
        ("HLEN h", RespReply::Integer(1)),
    ];
    world.turn(|tx| {
        tx.now += 1;
        for (line, expected) in cases {
            let words: Vec<_> = line.split(' ').map(str::as_bytes).collect();
            assert_eq!(tx.call(&words), expected, "{line}");
        }
    });
    assert!(world.has(ElementKeyTag::Expiry));
    for _ in 0..5 {
        world.turn(|tx| {
            tx.now += 1;
            tx.sweep();
        });
    }
    assert_eq!(world.call("HLEN h"), RespReply::Integer(1));
}

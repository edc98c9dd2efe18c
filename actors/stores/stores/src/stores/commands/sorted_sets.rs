//! Commands for sorted sets. A member has two rows: by its name, and by its score.

use std::ops::{Bound, RangeBounds};

use entity::transaction::ScanOrder;
use resp::RespReply;
use resp::number::{parse_double, parse_integer};

use crate::stores::blob::ChunkedBytes;
use crate::stores::commands::dispatch::{
    Args, NOT_FLOAT, NOT_INTEGER, RedisCommandError, RespResult, SYNTAX, size, span,
};
use crate::stores::commands::hashes::{look_up, random, show_members};
use crate::stores::commands::lists::first_of;
use crate::stores::partition::keyspace::OpenCollection;
use crate::stores::partition::members::CollectionMember;
use crate::stores::partition::ordered::{ElementRow, NAME_AT, OrderedCollection, RowWindow};
use crate::stores::partition::rows::{Collection, CollectionType, Element, RawRowKey};
use crate::stores::partition::tx::Tx;

const SIGN: u64 = 1 << 63;

/// The bits of a score that sort as it does.
pub(super) fn bits_of(score: f64) -> u64 {
    // Adding zero makes both zeros one.
    let bits = (score + 0.0).to_bits();
    if bits & SIGN == 0 { bits | SIGN } else { !bits }
}

pub(super) fn score_of(bits: u64) -> f64 {
    f64::from_bits(if bits & SIGN == 0 { !bits } else { bits ^ SIGN })
}

pub(super) fn show_score(_: &mut Tx<'_>, element: &Element) -> RespReply {
    score_of(element.number).into()
}

/// Adds, changes or removes a member, whose row was `old`.
fn replace(
    tx: &mut Tx<'_>,
    set: &mut OrderedCollection,
    name: &[u8],
    old: Option<Element>,
    score: Option<f64>,
) {
    if let Some(old) = old {
        set.remove(tx, &(set.it.score_key(old.number, name), old), None);
    }
    if let Some(bits) = score.map(bits_of) {
        let new = tx.element(name, ChunkedBytes::default(), bits);
        set.insert(tx, &set.it.score_key(bits, name), &new);
    }
}

/// Adds members, or changes their scores.
pub(super) fn extend(
    tx: &mut Tx<'_>,
    set: &mut Collection,
    members: impl IntoIterator<Item = (impl AsRef<[u8]>, f64)>,
) {
    tx.edit(set, |tx, set| {
        for (name, score) in members {
            let old = tx.member(&set.it, name.as_ref());
            replace(tx, set, name.as_ref(), old, Some(score));
        }
    });
}

/// Takes the options of `ZADD`: NX, XX, GT, LT, CH, INCR.
fn add_options(args: &mut Args<'_>) -> Result<[bool; 6], RedisCommandError> {
    let mut given = [false, false, false, false, false, args.name == "zincrby"];
    while args.name == "zadd"
        && let Some(at) = ["nx", "xx", "gt", "lt", "ch", "incr"].iter().position(|it| args.flag(it))
    {
        given[at] = true;
    }
    let [nx, xx, gt, lt, _, increments] = given;
    if args.left() == 0 || args.left() % 2 == 1 {
        Err(SYNTAX.into())
    } else if nx && xx {
        Err("ERR XX and NX options at the same time are not compatible".into())
    } else if gt && lt || nx && (gt || lt) {
        Err("ERR GT, LT, and/or NX options at the same time are not compatible".into())
    } else if increments && args.left() > 2 {
        Err("ERR INCR option supports a single increment-element pair".into())
    } else {
        Ok(given)
    }
}

/// `ZADD` and `ZINCRBY`.
pub(super) fn add(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let key = args.take()?;
    let options = add_options(args)?;
    let pairs = args.pairs()?.iter().map(|[score, name]| Some((parse_double(score)?, *name)));
    add_pairs(tx, key, options, pairs.collect::<Option<_>>().ok_or(NOT_FLOAT)?)
}

/// Does what `ZADD` does with these options.
pub(super) fn add_pairs(
    tx: &mut Tx<'_>,
    key: &[u8],
    [nx, xx, gt, lt, counts_changes, increments]: [bool; 6],
    pairs: Vec<(f64, &[u8])>,
) -> RespResult {
    let mut set = tx.open_or_create(key, CollectionType::SortedSet)?;
    tx.prefetch_members(&set.it, pairs.iter().map(|it| it.1));
    let (count, mut changed, mut last) = (set.it.count, 0_u64, None);
    tx.edit(&mut set.it, |tx, set| {
        for (score, name) in pairs {
            let old = tx.member(&set.it, name);
            let before = old.as_ref().map(|it| score_of(it.number));
            let score = before.filter(|_| increments).map_or(score, |it| it + score);
            if before.map_or(xx, |it| nx || gt && score <= it || lt && score >= it) {
                continue;
            }
            if score.is_nan() {
                return Err("ERR resulting score is not a number (NaN)");
            }
            if before.map(bits_of) != Some(bits_of(score)) {
                replace(tx, set, name, old, Some(score));
                changed += 1;
            }
            last = Some(score);
        }
        Ok(())
    })?;
    let added = if changed > 0 { tx.save(set) - count } else { 0 };
    Ok(if increments {
        last.into()
    } else if counts_changes {
        changed.into()
    } else {
        added.into()
    })
}

pub(super) fn remove(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let Some(mut set) = tx.open(args.take()?, CollectionType::SortedSet)? else {
        return Ok(RespReply::Integer(0));
    };
    let count = set.it.count;
    tx.prefetch_members(&set.it, args.peek());
    tx.edit(&mut set.it, |tx, set| {
        for name in args.rest() {
            let old = tx.member(&set.it, name);
            replace(tx, set, name, old, None);
        }
    });
    Ok(if set.it.count < count { count - tx.save(set) } else { 0 }.into())
}

pub(super) fn score(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    look_up(tx, args, CollectionType::SortedSet, |_, member| {
        member.map(|it| score_of(it.number)).into()
    })
}

pub(super) fn rank(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    if args.left() > 3 {
        return Err(args.arity_error());
    }
    let (key, name, with_score) = (args.take()?, args.take()?, args.flag("withscore"));
    args.end()?;
    let set = tx.collection(key, CollectionType::SortedSet)?;
    let Some((set, member)) = set.and_then(|it| Some((it, tx.member(&it, name)?))) else {
        return Ok(if with_score { RespReply::NullArray } else { RespReply::Null });
    };
    let (slot, (first, end)) = (tx.slot(&set, member.number, name), set.bounds());
    let before = if args.name == "zrank" { (first, slot.0) } else { (slot.1, end) };
    let rank = tx.count_rows(&set, &before).into();
    Ok(if with_score { RespReply::array([rank, show_score(tx, &member)]) } else { rank })
}

pub(super) fn random_member(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    random(tx, args, CollectionType::SortedSet, Some(("withscores", show_score)))
}

fn pop_from(
    tx: &mut Tx<'_>,
    mut set: OpenCollection<'_>,
    end: ScanOrder,
    count: usize,
) -> Vec<CollectionMember> {
    let popped = tx.pop_rows(&mut set.it, end, count as u64);
    if count > 0 {
        tx.save(set);
    }
    popped.into_iter().map(|it| tx.named(it, NAME_AT)).collect()
}

fn end_of(args: &Args<'_>) -> ScanOrder {
    if args.name.ends_with("min") { ScanOrder::Up } else { ScanOrder::Down }
}

fn pair(member: CollectionMember) -> [RespReply; 2] {
    [member.name.into(), score_of(member.element.number).into()]
}

pub(super) fn pop(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, count) = (args.take()?, args.pop_count()?);
    args.end()?;
    let set = tx.open(key, CollectionType::SortedSet)?;
    let popped = set.map_or_default(|it| pop_from(tx, it, end_of(args), count.unwrap_or(1)));
    Ok(match count {
        Some(_) => show_members(tx, popped, Some(show_score)),
        None => RespReply::array(popped.into_iter().flat_map(pair)),
    })
}

pub(super) fn blocking_pop(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (keys, timeout_ms) = (args.take_many(args.left() - 1)?, args.timeout_ms()?);
    let Some((key, set)) = first_of(tx, keys, CollectionType::SortedSet)? else {
        tx.block(keys, CollectionType::SortedSet, timeout_ms);
        return Ok(RespReply::NullArray);
    };
    let popped = pop_from(tx, set, end_of(args), 1).into_iter().flat_map(pair);
    Ok(RespReply::array([RespReply::bulk(key)].into_iter().chain(popped)))
}

/// `ZMPOP` and `BZMPOP`.
pub(super) fn multi_pop(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let timeout_ms = (args.name == "bzmpop").then(|| args.timeout_ms()).transpose()?;
    let (keys, end, count) = args.multi_pop("min", "max")?;
    let Some((key, set)) = first_of(tx, keys, CollectionType::SortedSet)? else {
        timeout_ms.inspect(|it| tx.block(keys, CollectionType::SortedSet, *it));
        return Ok(RespReply::NullArray);
    };
    let popped = pop_from(tx, set, end, count).into_iter().map(|it| RespReply::array(pair(it)));
    Ok(RespReply::array([RespReply::bulk(key), RespReply::array(popped)]))
}

// Commands for ranges of sorted sets: by rank, by score, or by name among members of one score.

/// Kind of the bounds of a range.
#[derive(Clone, Copy, Eq, PartialEq)]
enum RangeBy {
    Rank,
    Score,
    Name,
}

enum SortedSetRange<'a> {
    Ranks(i64, i64),
    /// The lowest and the highest bits.
    Scores(u64, u64),
    /// None is a bound that no name is within: `+` from below, `-` from above.
    Names(Option<Bound<&'a [u8]>>, Option<Bound<&'a [u8]>>),
}

/// The rows of a range in a sorted set.
enum SortedSetSelection {
    Ranks(RowWindow),
    Keys((RawRowKey, RawRowKey)),
    Rows(Vec<ElementRow>),
}

const ALL: RowWindow = (0, u64::MAX);

impl RangeBy {
    fn of(command: &str) -> Self {
        if command.contains("lex") {
            Self::Name
        } else if command.ends_with("score") || command == "zcount" {
            Self::Score
        } else {
            Self::Rank
        }
    }

    fn parse<'a>(
        self,
        low: &'a [u8],
        high: &'a [u8],
    ) -> Result<SortedSetRange<'a>, RedisCommandError> {
        let rank = |word| parse_integer(word).ok_or(NOT_INTEGER);
        let score = |word: &[u8], inward: i64| {
            let open = word.strip_prefix(b"(");
            let bits = parse_bound(open.unwrap_or(word))
                .map(bits_of)
                .ok_or("ERR min or max is not a float");
            bits.map(|it| it.saturating_add_signed(if open.is_some() { inward } else { 0 }))
        };
        let name = |word: &'a [u8], unbounded: u8| match word {
            [sign @ (b'-' | b'+')] => Ok((*sign == unbounded).then_some(Bound::Unbounded)),
            [b'[', name @ ..] => Ok(Some(Bound::Included(name))),
            [b'(', name @ ..] => Ok(Some(Bound::Excluded(name))),
            _ => Err("ERR min or max not valid string range item"),
        };
        Ok(match self {
            Self::Rank => SortedSetRange::Ranks(rank(low)?, rank(high)?),
            Self::Score => SortedSetRange::Scores(score(low, 1)?, score(high, -1)?),
            Self::Name => SortedSetRange::Names(name(low, b'-')?, name(high, b'+')?),
        })
    }
}

/// Redis takes more as a bound than as a score: nothing is 0, spaces may lead, and a number may overflow.
fn parse_bound(text: &[u8]) -> Option<f64> {
    let text = if text.is_empty() { "0" } else { str::from_utf8(text.trim_ascii_start()).ok()? };
    text.parse().ok().filter(|it: &f64| !it.is_nan())
}

impl SortedSetRange<'_> {
    fn select(&self, tx: &mut Tx<'_>, set: &Collection, order: ScanOrder) -> SortedSetSelection {
        let (low, high) = match *self {
            Self::Ranks(start, stop) => {
                return SortedSetSelection::Ranks(span(start, stop, set.count));
            }
            Self::Scores(low, high) => return SortedSetSelection::Keys(set.scores(low, high)),
            Self::Names(Some(low), Some(high)) => (low, high),
            Self::Names(..) => return SortedSetSelection::Rows(Vec::new()),
        };
        let (first, end) = set.bounds();
        let [bits, last] =
            [ScanOrder::Up, ScanOrder::Down].map(|it| tx.rows_at(set, it, (0, 1))[0].1.number);
        if bits != last && (low, high) != (Bound::Unbounded, Bound::Unbounded) {
            // Redis leaves this undefined. The members are not ordered by name, so all are scanned.
            let mut rows = tx.rows_in(set, (first, end), order, ALL);
            rows.retain(|it| {
                RangeBounds::<[u8]>::contains(&(low, high), &tx.named(it.clone(), NAME_AT).name[..])
            });
            return SortedSetSelection::Rows(rows);
        }
        let mut slot = |name| tx.slot(set, bits, name);
        let from = match low {
            Bound::Unbounded => first,
            Bound::Included(name) => slot(name).0,
            Bound::Excluded(name) => slot(name).1,
        };
        let to = match high {
            Bound::Unbounded => end,
            Bound::Included(name) => slot(name).1,
            Bound::Excluded(name) => slot(name).0,
        };
        SortedSetSelection::Keys((from, to))
    }

    fn read(
        &self,
        tx: &mut Tx<'_>,
        set: &Collection,
        order: ScanOrder,
        limit: RowWindow,
    ) -> Vec<CollectionMember> {
        let rows = match self.select(tx, set, order) {
            SortedSetSelection::Ranks(ranks) => tx.rows_at(set, order, ranks),
            SortedSetSelection::Keys(range) => tx.rows_in(set, range, order, limit),
            SortedSetSelection::Rows(rows) => {
                rows.into_iter().skip(size(limit.0)).take(size(limit.1)).collect()
            }
        };
        rows.into_iter().map(|it| tx.named(it, NAME_AT)).collect()
    }
}

/// `ZRANGE`, `ZRANGESTORE`, and the older commands whose names say their options.
pub(super) fn range(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let target = (args.name == "zrangestore").then(|| args.take()).transpose()?;
    let (key, mut low, mut high) = (args.take()?, args.take()?, args.take()?);
    let is_general = matches!(args.name, "zrange" | "zrangestore");
    let (mut by, mut is_reversed) = (RangeBy::of(args.name), args.name.starts_with("zrev"));
    let (mut limit, mut with_scores) = (None, false);
    while let Some(option) = args.option() {
        match &*option {
            "withscores" if target.is_none() => with_scores = true,
            "limit" => limit = Some((args.integer()?, args.integer()?)),
            "rev" if is_general && !is_reversed => is_reversed = true,
            "byscore" if is_general && by == RangeBy::Rank => by = RangeBy::Score,
            "bylex" if is_general && by == RangeBy::Rank => by = RangeBy::Name,
            _ => return Err(SYNTAX.into()),
        }
    }
    if limit.is_some_and(|it| it.1 != -1) && by == RangeBy::Rank {
        return Err(
            "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX"
                .into(),
        );
    }
    if with_scores && by == RangeBy::Name {
        return Err("ERR syntax error, WITHSCORES not supported in combination with BYLEX".into());
    }
    if is_reversed && by != RangeBy::Rank {
        (low, high) = (high, low);
    }
    let (range, order) =
        (by.parse(low, high)?, if is_reversed { ScanOrder::Down } else { ScanOrder::Up });
    let limit = limit.map_or(ALL, |(skip, count)| {
        skip.try_into().map_or((0, 0), |skip| (skip, count.try_into().unwrap_or(u64::MAX)))
    });

    let set = tx.collection(key, CollectionType::SortedSet)?;
    let members = set.map_or_default(|it| range.read(tx, &it, order, limit));
    let Some(target) = target else {
        return Ok(show_members(tx, members, with_scores.then_some(show_score)));
    };
    Ok(store(tx, target, members.into_iter().map(|it| (it.name, score_of(it.element.number)))))
}

/// Replaces a key by a sorted set, and replies its count.
pub(super) fn store(
    tx: &mut Tx<'_>,
    key: &[u8],
    members: impl IntoIterator<Item = (Vec<u8>, f64)>,
) -> RespReply {
    let mut set = tx.open_anew(key, CollectionType::SortedSet);
    tx.edit(&mut set.it, |tx, set| {
        for (name, score) in members {
            let row = tx.element(&name, ChunkedBytes::default(), bits_of(score));
            set.insert(tx, &set.it.score_key(row.number, &name), &row);
        }
    });
    tx.save(set).into()
}

/// `ZCOUNT` and `ZLEXCOUNT`.
pub(super) fn count_range(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, range) = (args.take()?, RangeBy::of(args.name).parse(args.take()?, args.take()?)?);
    let Some(set) = tx.collection(key, CollectionType::SortedSet)? else {
        return Ok(RespReply::Integer(0));
    };
    Ok(match range.select(tx, &set, ScanOrder::Up) {
        SortedSetSelection::Ranks((_, count)) => count.into(),
        SortedSetSelection::Keys(range) => tx.count_rows(&set, &range).into(),
        SortedSetSelection::Rows(rows) => rows.len().into(),
    })
}

pub(super) fn remove_range(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, range) = (args.take()?, RangeBy::of(args.name).parse(args.take()?, args.take()?)?);
    let Some(mut set) = tx.open(key, CollectionType::SortedSet)? else {
        return Ok(RespReply::Integer(0));
    };
    let count = set.it.count;
    match range.select(tx, &set.it, ScanOrder::Up) {
        SortedSetSelection::Ranks(ranks) => tx.remove_ranks(&mut set.it, ranks),
        SortedSetSelection::Keys(range) => tx.remove_range(&mut set.it, &range),
        SortedSetSelection::Rows(rows) => tx.remove_each(&mut set.it, &rows, None),
    }
    Ok(if set.it.count < count { count - tx.save(set) } else { 0 }.into())
}

//! Commands for ranges of sorted sets: by rank, by score, or by name among members of one score.

use std::ops::{Bound, RangeBounds};

use entity::transaction::Order;
use resp::Reply;
use resp::number::parse_integer;

use crate::stores::blob::Blob;
use crate::stores::commands::dispatch::{Answer, Args, Error, NOT_INTEGER, SYNTAX, size, span};
use crate::stores::commands::hashes::show_members;
use crate::stores::commands::sorted_sets::{bits_of, score_of, show_score};
use crate::stores::partition::members::Member;
use crate::stores::partition::ordered::{NAME_AT, Row, Window};
use crate::stores::partition::rows::{Collection, Raw, Type};
use crate::stores::partition::tx::Tx;

/// Kind of the bounds of a range.
#[derive(Clone, Copy, Eq, PartialEq)]
enum RangeBy {
    Rank,
    Score,
    Name,
}

enum Range<'a> {
    Ranks(i64, i64),
    /// The lowest and the highest bits.
    Scores(u64, u64),
    /// None is a bound that no name is within: `+` from below, `-` from above.
    Names(Option<Bound<&'a [u8]>>, Option<Bound<&'a [u8]>>),
}

/// The rows of a range in a sorted set.
enum Selection {
    Ranks(Window),
    Keys((Raw, Raw)),
    Rows(Vec<Row>),
}

const ALL: Window = (0, u64::MAX);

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

    fn parse<'a>(self, low: &'a [u8], high: &'a [u8]) -> Result<Range<'a>, Error> {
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
            Self::Rank => Range::Ranks(rank(low)?, rank(high)?),
            Self::Score => Range::Scores(score(low, 1)?, score(high, -1)?),
            Self::Name => Range::Names(name(low, b'-')?, name(high, b'+')?),
        })
    }
}

/// Redis takes more as a bound than as a score: nothing is 0, spaces may lead, and a number may overflow.
fn parse_bound(text: &[u8]) -> Option<f64> {
    let text = if text.is_empty() { "0" } else { str::from_utf8(text.trim_ascii_start()).ok()? };
    text.parse().ok().filter(|it: &f64| !it.is_nan())
}

impl Range<'_> {
    fn select(&self, tx: &mut Tx<'_>, set: &Collection, order: Order) -> Selection {
        let (low, high) = match *self {
            Self::Ranks(start, stop) => return Selection::Ranks(span(start, stop, set.count)),
            Self::Scores(low, high) => return Selection::Keys(set.scores(low, high)),
            Self::Names(Some(low), Some(high)) => (low, high),
            Self::Names(..) => return Selection::Rows(Vec::new()),
        };
        let (first, end) = set.bounds();
        let [bits, last] =
            [Order::Up, Order::Down].map(|it| tx.rows_at(set, it, (0, 1))[0].1.number);
        if bits != last && (low, high) != (Bound::Unbounded, Bound::Unbounded) {
            // Redis leaves this open. The members are in no order of names, so all are looked at.
            let mut rows = tx.rows_in(set, (first, end), order, ALL);
            rows.retain(|it| {
                RangeBounds::<[u8]>::contains(&(low, high), &tx.named(it.clone(), NAME_AT).name[..])
            });
            return Selection::Rows(rows);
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
        Selection::Keys((from, to))
    }

    fn read(&self, tx: &mut Tx<'_>, set: &Collection, order: Order, limit: Window) -> Vec<Member> {
        let rows = match self.select(tx, set, order) {
            Selection::Ranks(ranks) => tx.rows_at(set, order, ranks),
            Selection::Keys(range) => tx.rows_in(set, range, order, limit),
            Selection::Rows(rows) => {
                rows.into_iter().skip(size(limit.0)).take(size(limit.1)).collect()
            }
        };
        rows.into_iter().map(|it| tx.named(it, NAME_AT)).collect()
    }
}

/// `ZRANGE`, `ZRANGESTORE`, and the older commands whose names say their options.
pub(super) fn range(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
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
    let (range, order) = (by.parse(low, high)?, if is_reversed { Order::Down } else { Order::Up });
    let limit = limit.map_or(ALL, |(skip, count)| {
        skip.try_into().map_or((0, 0), |skip| (skip, count.try_into().unwrap_or(u64::MAX)))
    });

    let set = tx.collection(key, Type::SortedSet)?;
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
) -> Reply {
    let mut set = tx.open_anew(key, Type::SortedSet);
    tx.edit(&mut set.it, |tx, set| {
        for (name, score) in members {
            let row = tx.element(&name, Blob::default(), bits_of(score));
            set.insert(tx, &set.it.score_key(row.number, &name), &row);
        }
    });
    tx.save(set).into()
}

/// `ZCOUNT` and `ZLEXCOUNT`.
pub(super) fn count(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (key, range) = (args.take()?, RangeBy::of(args.name).parse(args.take()?, args.take()?)?);
    let Some(set) = tx.collection(key, Type::SortedSet)? else { return Ok(Reply::Integer(0)) };
    Ok(match range.select(tx, &set, Order::Up) {
        Selection::Ranks((_, count)) => count.into(),
        Selection::Keys(range) => tx.count_rows(&set, &range).into(),
        Selection::Rows(rows) => rows.len().into(),
    })
}

pub(super) fn remove(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (key, range) = (args.take()?, RangeBy::of(args.name).parse(args.take()?, args.take()?)?);
    let Some(mut set) = tx.open(key, Type::SortedSet)? else { return Ok(Reply::Integer(0)) };
    let count = set.it.count;
    match range.select(tx, &set.it, Order::Up) {
        Selection::Ranks(ranks) => tx.remove_ranks(&mut set.it, ranks),
        Selection::Keys(range) => tx.remove_range(&mut set.it, &range),
        Selection::Rows(rows) => tx.remove_each(&mut set.it, &rows, None),
    }
    Ok(if set.it.count < count { count - tx.save(set) } else { 0 }.into())
}

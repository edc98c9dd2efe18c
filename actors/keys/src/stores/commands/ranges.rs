//! Commands for ranges of sorted sets: by rank, by score, or by name among members of one score.

use std::ops::{Bound, RangeBounds};

use entity::transaction::Order;
use resp::Reply;
use resp::number::{parse_double, parse_integer};

use super::args::{Answer, Args, Error, NOT_INTEGER, SYNTAX, size, span};
use super::hashes::show_members;
use super::sorted_sets::{bits_of, remove_all, replace, score_key, score_of, show_score};
use crate::stores::partition::members::Member;
use crate::stores::partition::rows::{Collection, Elements, ID_BYTES, Raw, Type};
use crate::stores::partition::tx::Tx;

/// What the bounds of a range are.
#[derive(Clone, Copy, Eq, PartialEq)]
enum By {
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

/// Members to skip, and most members to take.
type Limit = (u64, u64);

const ALL: Limit = (0, u64::MAX);

/// The range of the rows from one score to another, both included.
pub(super) fn scores(set: &Collection, low: u64, high: u64) -> (Raw, Raw) {
    let (low, high) = (low.max(set.low.halves().1), high.min(set.high.halves().1));
    (score_key(set, low, b""), score_key(set, high, b"").prefixed().1)
}

fn read(tx: &mut Tx<'_>, range: (Raw, Raw), order: Order, (skip, count): Limit) -> Vec<Member> {
    let rows = tx.scan::<Elements>(range, order, size(skip.saturating_add(count)));
    rows.into_iter().skip(size(skip)).map(|it| tx.named(it, ID_BYTES + 1 + 8)).collect()
}

/// So many members from a rank on, which have to be there. They are read from the nearer end.
pub(super) fn by_rank(
    tx: &mut Tx<'_>,
    set: &Collection,
    order: Order,
    (start, count): Limit,
) -> Vec<Member> {
    let (all, behind) = (scores(set, 0, u64::MAX), set.count - start - count);
    if start <= behind {
        return read(tx, all, order, (start, count));
    }
    let mut members =
        read(tx, all, if order == Order::Up { Order::Down } else { Order::Up }, (behind, count));
    members.reverse();
    members
}

impl By {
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
            let bits = parse_double(open.unwrap_or(word))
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

impl Range<'_> {
    fn read(&self, tx: &mut Tx<'_>, set: &Collection, order: Order, limit: Limit) -> Vec<Member> {
        let range = match *self {
            Self::Ranks(start, stop) => {
                return by_rank(tx, set, order, span(start, stop, set.count));
            }
            Self::Scores(low, high) => scores(set, low, high),
            Self::Names(Some(low), Some(high)) => {
                let (first, end) = scores(set, 0, u64::MAX);
                let [bits, last] = [Order::Up, Order::Down]
                    .map(|it| by_rank(tx, set, it, (0, 1))[0].element.number);
                if bits != last {
                    // Redis leaves this open. The members are in no order of names, so all are looked at.
                    let all = read(tx, (first, end), order, ALL).into_iter();
                    let within =
                        all.filter(|it| RangeBounds::<[u8]>::contains(&(low, high), &it.name[..]));
                    return within.skip(size(limit.0)).take(size(limit.1)).collect();
                }
                let key = |name| score_key(set, bits, name);
                let from = match low {
                    Bound::Unbounded => first,
                    Bound::Included(name) => key(name),
                    Bound::Excluded(name) => key(name).with([0]),
                };
                let to = match high {
                    Bound::Unbounded => end,
                    Bound::Included(name) => key(name).with([0]),
                    Bound::Excluded(name) => key(name),
                };
                (from, to)
            }
            Self::Names(..) => return Vec::new(),
        };
        read(tx, range, order, limit)
    }
}

/// `ZRANGE`, `ZRANGESTORE`, and the older commands whose names say their options.
pub(super) fn range(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let target = (args.name == "zrangestore").then(|| args.take()).transpose()?;
    let (key, mut low, mut high) = (args.take()?, args.take()?, args.take()?);
    let is_general = matches!(args.name, "zrange" | "zrangestore");
    let (mut by, mut is_reversed) = (By::of(args.name), args.name.starts_with("zrev"));
    let (mut limit, mut with_scores) = (None, false);
    while let Some(option) = args.option() {
        match &*option {
            "withscores" if target.is_none() => with_scores = true,
            "limit" => limit = Some((args.integer()?, args.integer()?)),
            "rev" if is_general => is_reversed = true,
            "byscore" if is_general && by == By::Rank => by = By::Score,
            "bylex" if is_general && by == By::Rank => by = By::Name,
            _ => return Err(SYNTAX.into()),
        }
    }
    if limit.is_some_and(|it| it.1 != -1) && by == By::Rank {
        return Err(
            "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX"
                .into(),
        );
    }
    if with_scores && by == By::Name {
        return Err("ERR syntax error, WITHSCORES not supported in combination with BYLEX".into());
    }
    if is_reversed && by != By::Rank {
        (low, high) = (high, low);
    }
    let (range, order) = (by.parse(low, high)?, if is_reversed { Order::Down } else { Order::Up });
    let limit = limit.map_or(ALL, |(skip, count)| {
        skip.try_into().map_or((0, 0), |skip| (skip, count.try_into().unwrap_or(u64::MAX)))
    });

    let set = tx.collection(key, Type::SortedSet)?;
    let members = set.map(|it| range.read(tx, &it, order, limit)).unwrap_or_default();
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
    for (name, score) in members {
        replace(tx, &mut set.it, &name, None, Some(score));
    }
    tx.save(set).into()
}

/// `ZCOUNT`, `ZLEXCOUNT`, and the commands that remove a range.
pub(super) fn count(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (key, range) = (args.take()?, By::of(args.name).parse(args.take()?, args.take()?)?);
    let Some(set) = tx.open(key, Type::SortedSet)? else { return Ok(Reply::Integer(0)) };
    let removes = args.name.starts_with("zrem");
    let (low, high) = (set.it.low.halves().1, set.it.high.halves().1);
    if !removes && matches!(range, Range::Scores(from, to) if from <= low && high <= to) {
        return Ok(set.it.count.into());
    }
    let members = range.read(tx, &set.it, Order::Up, ALL);
    if removes {
        remove_all(tx, set, &members);
    }
    Ok(members.len().into())
}

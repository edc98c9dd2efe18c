//! Commands that change sorted sets or look at one member. A member has two rows: by its name, and by its score.

use entity::transaction::Order;
use resp::Reply;
use resp::number::parse_double;

use super::args::{Answer, Args, Error, NOT_FLOAT, SYNTAX};
use super::hashes::{look_up, random, show_members};
use super::lists::first_of;
use super::ranges::{self, by_rank};
use crate::stores::api::Blob;
use crate::stores::partition::keyspace::Open;
use crate::stores::partition::members::Member;
use crate::stores::partition::rows::{
    Collection, Element, Elements, ID_BYTES, Part, Position, Raw, Type, short,
};
use crate::stores::partition::tx::Tx;

const SIGN: u64 = 1 << 63;

/// The bounds of a sorted set are tightened after so many removals.
const TIGHTEN_PERIOD: u128 = 64;

/// The bits of a score that sort as it does.
pub(super) fn bits_of(score: f64) -> u64 {
    // Adding zero makes both zeros one.
    let bits = (score + 0.0).to_bits();
    if bits & SIGN == 0 { bits | SIGN } else { !bits }
}

pub(super) fn score_of(bits: u64) -> f64 {
    f64::from_bits(if bits & SIGN == 0 { !bits } else { bits ^ SIGN })
}

pub(super) fn show_score(_: &mut Tx<'_>, element: &Element) -> Reply {
    score_of(element.number).into()
}

pub(super) fn score_key(set: &Collection, bits: u64, name: &[u8]) -> Raw {
    set.part(Part::Score).with(bits.to_be_bytes()).with(short(name))
}

/// Adds, changes or removes a member, whose row was `old`.
pub(super) fn replace(
    tx: &mut Tx<'_>,
    set: &mut Collection,
    name: &[u8],
    old: Option<&Element>,
    score: Option<f64>,
) {
    let new = score.map(|it| tx.element(name, Blob::default(), bits_of(it)));
    if let Some(new) = &new {
        let at = Position(new.number.into());
        (set.low, set.high) =
            if set.count == 0 { (at, at) } else { (set.low.min(at), set.high.max(at)) };
        tx.insert::<Elements>(&score_key(set, new.number, name), new);
    }
    tx.replace_member(set, name, old, new.as_ref());
    let Some(old) = old else { return };
    tx.remove::<Elements>(&score_key(set, old.number, name), old);
    set.deleted.0 += 1;
    if set.deleted.0.is_multiple_of(TIGHTEN_PERIOD) && set.count > 0 {
        let mut end = |order| {
            let (key, _) =
                tx.scan::<Elements>(ranges::scores(set, 0, u64::MAX), order, 1).remove(0);
            Position(key.number(ID_BYTES + 1, 8).into())
        };
        (set.low, set.high) = (end(Order::Up), end(Order::Down));
    }
}

pub(super) fn remove_all(tx: &mut Tx<'_>, mut set: Open<'_>, members: &[Member]) {
    if members.len() as u64 == set.it.count {
        set.it = tx.create(Type::SortedSet);
    } else {
        for Member { name, element } in members {
            replace(tx, &mut set.it, name, Some(element), None);
        }
    }
    if !members.is_empty() {
        tx.save(set);
    }
}

/// Takes the options of `ZADD`: NX, XX, GT, LT, CH, INCR.
fn add_options(args: &mut Args<'_>) -> Result<[bool; 6], Error> {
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
pub(super) fn add(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let key = args.take()?;
    let [nx, xx, gt, lt, counts_changes, increments] = add_options(args)?;
    let pairs = args.pairs()?.iter().map(|[score, name]| Some((parse_double(score)?, *name)));
    let pairs = pairs.collect::<Option<Vec<_>>>().ok_or(NOT_FLOAT)?;

    let mut set = tx.open_or_create(key, Type::SortedSet)?;
    tx.prefetch_members(&set.it, pairs.iter().map(|it| it.1));
    let (count, mut changed, mut last) = (set.it.count, 0_u64, None);
    for (score, name) in pairs {
        let old = tx.member(&set.it, name);
        let before = old.as_ref().map(|it| score_of(it.number));
        let score = score + before.filter(|_| increments).unwrap_or(0.0);
        if before.map_or(xx, |it| nx || gt && score <= it || lt && score >= it) {
            continue;
        }
        if score.is_nan() {
            return Err("ERR resulting score is not a number (NaN)".into());
        }
        if before.map(bits_of) != Some(bits_of(score)) {
            replace(tx, &mut set.it, name, old.as_ref(), Some(score));
            changed += 1;
        }
        last = Some(score);
    }
    let added = if changed > 0 { tx.save(set) - count } else { 0 };
    Ok(if increments {
        last.into()
    } else if counts_changes {
        changed.into()
    } else {
        added.into()
    })
}

pub(super) fn remove(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let Some(mut set) = tx.open(args.take()?, Type::SortedSet)? else {
        return Ok(Reply::Integer(0));
    };
    let count = set.it.count;
    tx.prefetch_members(&set.it, args.peek());
    for name in args.rest() {
        if let Some(old) = tx.member(&set.it, name) {
            replace(tx, &mut set.it, name, Some(&old), None);
        }
    }
    Ok(if set.it.count < count { count - tx.save(set) } else { 0 }.into())
}

pub(super) fn score(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    look_up(tx, args, Type::SortedSet, |_, member| member.map(|it| score_of(it.number)).into())
}

/// It counts the members before this one, so it takes time by the rank.
pub(super) fn rank(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (set, name) = (tx.collection(args.take()?, Type::SortedSet)?, args.take()?);
    let Some((set, member)) = set.and_then(|it| Some((it, tx.member(&it, name)?))) else {
        return Ok(Reply::Null);
    };
    let (key, (first, end)) =
        (score_key(&set, member.number, name), ranges::scores(&set, 0, u64::MAX));
    let before = if args.name == "zrank" { (first, key) } else { (key.with([0]), end) };
    Ok(tx.scan::<Elements>(before, Order::Up, usize::MAX).len().into())
}

pub(super) fn random_member(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    random(tx, args, Type::SortedSet, Some(("withscores", show_score)))
}

fn pop_from(tx: &mut Tx<'_>, set: Open<'_>, end: Order, count: usize) -> Vec<Member> {
    let popped = by_rank(tx, &set.it, end, (0, set.it.count.min(count as u64)));
    remove_all(tx, set, &popped);
    popped
}

fn end_of(args: &Args<'_>) -> Order {
    if args.name.ends_with("min") { Order::Up } else { Order::Down }
}

fn pair(member: Member) -> [Reply; 2] {
    [member.name.into(), score_of(member.element.number).into()]
}

pub(super) fn pop(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (key, count) = (args.take()?, args.pop_count()?);
    args.end()?;
    let set = tx.open(key, Type::SortedSet)?;
    let popped =
        set.map(|it| pop_from(tx, it, end_of(args), count.unwrap_or(1))).unwrap_or_default();
    Ok(match count {
        Some(_) => show_members(tx, popped, Some(show_score)),
        None => Reply::array(popped.into_iter().flat_map(pair)),
    })
}

pub(super) fn blocking_pop(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (keys, timeout_ms) = (args.take_many(args.left() - 1)?, args.timeout_ms()?);
    let Some((key, set)) = first_of(tx, keys, Type::SortedSet)? else {
        tx.block(keys, Type::SortedSet, timeout_ms);
        return Ok(Reply::NullArray);
    };
    let popped = pop_from(tx, set, end_of(args), 1).into_iter().flat_map(pair);
    Ok(Reply::array([Reply::bulk(key)].into_iter().chain(popped)))
}

/// `ZMPOP` and `BZMPOP`.
pub(super) fn multi_pop(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let timeout_ms = (args.name == "bzmpop").then(|| args.timeout_ms()).transpose()?;
    let (keys, end, count) = args.multi_pop("min", "max")?;
    let Some((key, set)) = first_of(tx, keys, Type::SortedSet)? else {
        timeout_ms.inspect(|it| tx.block(keys, Type::SortedSet, *it));
        return Ok(Reply::NullArray);
    };
    let popped = pop_from(tx, set, end, count).into_iter().map(|it| Reply::array(pair(it)));
    Ok(Reply::array([Reply::bulk(key), Reply::array(popped)]))
}

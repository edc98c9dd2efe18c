//! Commands that change sorted sets or look at one member. A member has two rows: by its name, and by its score.

use entity::transaction::Order;
use resp::Reply;
use resp::number::parse_double;

use crate::stores::blob::Blob;
use crate::stores::commands::dispatch::{Answer, Args, Error, NOT_FLOAT, SYNTAX};
use crate::stores::commands::hashes::{look_up, random, show_members};
use crate::stores::commands::lists::first_of;
use crate::stores::partition::keyspace::OpenCollection;
use crate::stores::partition::members::Member;
use crate::stores::partition::ordered::{NAME_AT, Ordered};
use crate::stores::partition::rows::{Collection, Element, Type};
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

pub(super) fn show_score(_: &mut Tx<'_>, element: &Element) -> Reply {
    score_of(element.number).into()
}

/// Adds, changes or removes a member, whose row was `old`.
fn replace(
    tx: &mut Tx<'_>,
    set: &mut Ordered,
    name: &[u8],
    old: Option<Element>,
    score: Option<f64>,
) {
    if let Some(old) = old {
        set.remove(tx, &(set.it.score_key(old.number, name), old), None);
    }
    if let Some(bits) = score.map(bits_of) {
        let new = tx.element(name, Blob::default(), bits);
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
) -> Answer {
    let mut set = tx.open_or_create(key, Type::SortedSet)?;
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

pub(super) fn remove(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let Some(mut set) = tx.open(args.take()?, Type::SortedSet)? else {
        return Ok(Reply::Integer(0));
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

pub(super) fn score(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    look_up(tx, args, Type::SortedSet, |_, member| member.map(|it| score_of(it.number)).into())
}

pub(super) fn rank(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    if args.left() > 3 {
        return Err(args.arity_error());
    }
    let (key, name, with_score) = (args.take()?, args.take()?, args.flag("withscore"));
    args.end()?;
    let set = tx.collection(key, Type::SortedSet)?;
    let Some((set, member)) = set.and_then(|it| Some((it, tx.member(&it, name)?))) else {
        return Ok(if with_score { Reply::NullArray } else { Reply::Null });
    };
    let (slot, (first, end)) = (tx.slot(&set, member.number, name), set.bounds());
    let before = if args.name == "zrank" { (first, slot.0) } else { (slot.1, end) };
    let rank = tx.count_rows(&set, &before).into();
    Ok(if with_score { Reply::array([rank, show_score(tx, &member)]) } else { rank })
}

pub(super) fn random_member(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    random(tx, args, Type::SortedSet, Some(("withscores", show_score)))
}

fn pop_from(tx: &mut Tx<'_>, mut set: OpenCollection<'_>, end: Order, count: usize) -> Vec<Member> {
    let popped = tx.pop_rows(&mut set.it, end, count as u64);
    if count > 0 {
        tx.save(set);
    }
    popped.into_iter().map(|it| tx.named(it, NAME_AT)).collect()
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
    let popped = set.map_or_default(|it| pop_from(tx, it, end_of(args), count.unwrap_or(1)));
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

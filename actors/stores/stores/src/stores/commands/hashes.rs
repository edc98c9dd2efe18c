//! Commands for hashes. Fields are listed in the order in which they were added.

use resp::number::parse_double;
use resp::{Protocol, Reply};

use crate::stores::commands::dispatch::{Answer, Args, Error, NOT_FLOAT};
use crate::stores::commands::strings::{add_float, add_integer};
use crate::stores::partition::members::Member;
use crate::stores::partition::rows::{Element, Type};
use crate::stores::partition::tx::Tx;

/// The count of any collection.
pub(super) fn length(tx: &mut Tx<'_>, args: &mut Args<'_>, kind: Type) -> Answer {
    Ok(tx.collection(args.take()?, kind)?.map_or(0, |it| tx.live_count(&it)).into())
}

/// Looks up the members that a call names behind its key, and shows each: one alone, or all in an array.
pub(super) fn look_up(
    tx: &mut Tx<'_>,
    args: &mut Args<'_>,
    kind: Type,
    show: fn(&mut Tx<'_>, Option<Element>) -> Reply,
) -> Answer {
    let collection = tx.collection(args.take()?, kind)?;
    collection.inspect(|it| tx.prefetch_members(it, args.peek()));
    let is_many = matches!(args.name, "hmget" | "smismember" | "zmscore");
    let mut shown = args.rest().iter().map(|name| {
        let element = collection.and_then(|it| tx.member(&it, name));
        show(tx, element)
    });
    Ok(if is_many { Reply::array(shown) } else { shown.next().into() })
}

pub(super) fn get(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    if args.name == "hget" {
        return look_up(tx, args, Type::Hash, |tx, it| it.map(|it| tx.pass_on(&it.value)).into());
    }
    look_up(tx, args, Type::Hash, |tx, field| field.map(|it| tx.load(&it.value)).into())
}

pub(super) fn exists(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    look_up(tx, args, Type::Hash, |_, field| field.is_some().into())
}

pub(super) fn value_length(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    look_up(tx, args, Type::Hash, |_, field| field.map_or(0, |it| it.value.bytes()).into())
}

/// `HGETALL`, `HKEYS` and `HVALS`.
pub(super) fn list(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let hash = tx.collection(args.take()?, Type::Hash)?;
    let fields = hash.map_or_default(|it| tx.members(&it)).into_iter();
    Ok(match args.name {
        "hkeys" => Reply::array(fields.map(|it| it.name)),
        "hvals" => Reply::array(fields.map(|it| tx.load(&it.element.value))),
        _ => Reply::Map(
            fields.map(|it| (it.name.into(), tx.load(&it.element.value).into())).collect(),
        ),
    })
}

/// `HSET`, `HMSET` and `HSETNX`.
pub(super) fn set(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (key, pairs) = (args.take()?, args.pairs()?);
    let mut hash = tx.open_or_create(key, Type::Hash)?;
    tx.prefetch_members(&hash.it, pairs.iter().map(|it| it[0]));
    if args.name == "hsetnx" && tx.member(&hash.it, pairs[0][0]).is_some() {
        return Ok(false.into());
    }
    let mut added = 0;
    for [name, value] in pairs {
        added += u64::from(tx.put_member(&mut hash.it, name, value));
        tx.set_field_expiry(&mut hash.it, name, None);
    }
    tx.save(hash);
    Ok(if args.name == "hmset" { Reply::ok() } else { added.into() })
}

/// `HDEL` and `SREM`.
pub(super) fn remove(tx: &mut Tx<'_>, args: &mut Args<'_>, kind: Type) -> Answer {
    let Some(mut open) = tx.open(args.take()?, kind)? else { return Ok(Reply::Integer(0)) };
    tx.prefetch_members(&open.it, args.peek());
    let removed = args.rest().iter().filter_map(|it| tx.remove_member(&mut open.it, it)).count();
    if removed > 0 {
        tx.save(open);
    }
    Ok(removed.into())
}

pub(super) fn increment(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (key, name, by) = (args.take()?, args.take()?, args.integer()?);
    Ok(update(tx, key, name, |old| add_integer(old, by, "ERR hash value is not an integer"))?
        .into())
}

pub(super) fn increment_float(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (key, name, by) = (args.take()?, args.take()?, args.take()?);
    if !parse_double(by).ok_or(NOT_FLOAT)?.is_finite() {
        return Err("ERR value is NaN or Infinity".into());
    }
    update(tx, key, name, |old| add_float(old, by, "ERR hash value is not a float"))
        .map(Reply::bulk)
}

fn update<T: ToString>(
    tx: &mut Tx<'_>,
    key: &[u8],
    name: &[u8],
    change: impl FnOnce(Option<Vec<u8>>) -> Result<T, Error>,
) -> Result<T, Error> {
    let mut hash = tx.open_or_create(key, Type::Hash)?;
    let new = change(tx.member(&hash.it, name).map(|it| tx.load(&it.value)))?;
    tx.put_member(&mut hash.it, name, new.to_string().as_bytes());
    tx.save(hash);
    Ok(new)
}

pub(super) fn random_field(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    random(tx, args, Type::Hash, Some(("withvalues", |tx, it| tx.load(&it.value).into())))
}

/// An option that adds something to each member of a reply, and what.
type With = (&'static str, fn(&mut Tx<'_>, &Element) -> Reply);

/// Random members of any collection.
pub(super) fn random(
    tx: &mut Tx<'_>,
    args: &mut Args<'_>,
    kind: Type,
    with: Option<With>,
) -> Answer {
    let (key, count) = (args.take()?, args.random_count()?);
    let with = with.filter(|it| args.flag(it.0));
    args.end()?;
    let collection = tx.collection(key, kind)?;
    let mut members = collection.map_or_default(|it| tx.random_members(&it, count.unwrap_or(1)));
    Ok(match count {
        Some(_) => show_members(tx, members, with.map(|it| it.1)),
        None => members.pop().map(|it| it.name).into(),
    })
}

/// The names of members, perhaps each with something more: beside it in RESP2, in a pair in RESP3.
pub(super) fn show_members(
    tx: &mut Tx<'_>,
    members: Vec<Member>,
    with: Option<fn(&mut Tx<'_>, &Element) -> Reply>,
) -> Reply {
    let Some(with) = with else { return Reply::array(members.into_iter().map(|it| it.name)) };
    let protocol = tx.session.protocol;
    let pairs = members.into_iter().map(|it| [it.name.into(), with(tx, &it.element)]);
    match protocol {
        Protocol::Resp2 => Reply::array(pairs.flatten()),
        Protocol::Resp3 => Reply::array(pairs.map(Reply::array)),
    }
}

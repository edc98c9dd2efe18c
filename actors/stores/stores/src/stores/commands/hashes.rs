//! Commands for hashes. Fields are listed in the order in which they were added.

use resp::number::{parse_double, parse_integer};
use resp::{RespReply, RespVersion};

use crate::stores::commands::dispatch::{Args, NOT_FLOAT, RedisCommandError, RespResult};
use crate::stores::commands::keys::ExpiryFormat;
use crate::stores::commands::strings::{add_float, add_integer};
use crate::stores::partition::members::CollectionMember;
use crate::stores::partition::rows::{Collection, CollectionType, Element};
use crate::stores::partition::tx::Tx;

/// The count of any collection.
pub(super) fn length(tx: &mut Tx<'_>, args: &mut Args<'_>, kind: CollectionType) -> RespResult {
    Ok(tx.collection(args.take()?, kind)?.map_or(0, |it| tx.live_count(&it)).into())
}

/// Looks up the members that a call names behind its key, and shows each: one alone, or all in an array.
pub(super) fn look_up(
    tx: &mut Tx<'_>,
    args: &mut Args<'_>,
    kind: CollectionType,
    show: fn(&mut Tx<'_>, Option<Element>) -> RespReply,
) -> RespResult {
    let collection = tx.collection(args.take()?, kind)?;
    collection.inspect(|it| tx.prefetch_members(it, args.peek()));
    let is_many = matches!(args.name, "hmget" | "smismember" | "zmscore");
    let mut shown = args.rest().iter().map(|name| {
        let element = collection.and_then(|it| tx.member(&it, name));
        show(tx, element)
    });
    Ok(if is_many { RespReply::array(shown) } else { shown.next().into() })
}

pub(super) fn get(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    if args.name == "hget" {
        return look_up(tx, args, CollectionType::Hash, |tx, it| {
            it.map(|it| tx.pass_on(&it.value)).into()
        });
    }
    look_up(tx, args, CollectionType::Hash, |tx, field| field.map(|it| tx.load(&it.value)).into())
}

pub(super) fn exists(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    look_up(tx, args, CollectionType::Hash, |_, field| field.is_some().into())
}

pub(super) fn value_length(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    look_up(tx, args, CollectionType::Hash, |_, field| {
        field.map_or(0, |it| it.value.bytes()).into()
    })
}

/// `HGETALL`, `HKEYS` and `HVALS`.
pub(super) fn list(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let hash = tx.collection(args.take()?, CollectionType::Hash)?;
    let fields = hash.map_or_default(|it| tx.members(&it)).into_iter();
    Ok(match args.name {
        "hkeys" => RespReply::array(fields.map(|it| it.name)),
        "hvals" => RespReply::array(fields.map(|it| tx.load(&it.element.value))),
        _ => RespReply::Map(
            fields.map(|it| (it.name.into(), tx.load(&it.element.value).into())).collect(),
        ),
    })
}

/// `HSET`, `HMSET` and `HSETNX`.
pub(super) fn set(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, pairs) = (args.take()?, args.pairs()?);
    let mut hash = tx.open_or_create(key, CollectionType::Hash)?;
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
    Ok(if args.name == "hmset" { RespReply::ok() } else { added.into() })
}

/// `HDEL` and `SREM`.
pub(super) fn remove(tx: &mut Tx<'_>, args: &mut Args<'_>, kind: CollectionType) -> RespResult {
    let Some(mut open) = tx.open(args.take()?, kind)? else { return Ok(RespReply::Integer(0)) };
    tx.prefetch_members(&open.it, args.peek());
    let removed = args.rest().iter().filter_map(|it| tx.remove_member(&mut open.it, it)).count();
    if removed > 0 {
        tx.save(open);
    }
    Ok(removed.into())
}

pub(super) fn increment(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, name, by) = (args.take()?, args.take()?, args.integer()?);
    Ok(update(tx, key, name, |old| add_integer(old, by, "ERR hash value is not an integer"))?
        .into())
}

pub(super) fn increment_float(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, name, by) = (args.take()?, args.take()?, args.take()?);
    if !parse_double(by).ok_or(NOT_FLOAT)?.is_finite() {
        return Err("ERR value is NaN or Infinity".into());
    }
    update(tx, key, name, |old| add_float(old, by, "ERR hash value is not a float"))
        .map(RespReply::bulk)
}

fn update<T: ToString>(
    tx: &mut Tx<'_>,
    key: &[u8],
    name: &[u8],
    change: impl FnOnce(Option<Vec<u8>>) -> Result<T, RedisCommandError>,
) -> Result<T, RedisCommandError> {
    let mut hash = tx.open_or_create(key, CollectionType::Hash)?;
    let new = change(tx.member(&hash.it, name).map(|it| tx.load(&it.value)))?;
    tx.put_member(&mut hash.it, name, new.to_string().as_bytes());
    tx.save(hash);
    Ok(new)
}

pub(super) fn random_field(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    random(tx, args, CollectionType::Hash, Some(("withvalues", |tx, it| tx.load(&it.value).into())))
}

/// An option that adds something to each member of a reply, and what.
type MemberReplyOption = (&'static str, fn(&mut Tx<'_>, &Element) -> RespReply);

/// Random members of any collection.
pub(super) fn random(
    tx: &mut Tx<'_>,
    args: &mut Args<'_>,
    kind: CollectionType,
    with: Option<MemberReplyOption>,
) -> RespResult {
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
    members: Vec<CollectionMember>,
    with: Option<fn(&mut Tx<'_>, &Element) -> RespReply>,
) -> RespReply {
    let Some(with) = with else { return RespReply::array(members.into_iter().map(|it| it.name)) };
    let protocol = tx.session.protocol;
    let pairs = members.into_iter().map(|it| [it.name.into(), with(tx, &it.element)]);
    match protocol {
        RespVersion::Resp2 => RespReply::array(pairs.flatten()),
        RespVersion::Resp3 => RespReply::array(pairs.map(RespReply::array)),
    }
}

// Commands for the expiry of the fields of hashes. Each replies a number for every field that it names.

const COUNT: &str = "ERR Number of fields must be a positive integer";

/// The latest expiry, in milliseconds since 1970. Source: Redis.
const TIME_MS_MAX: u64 = (1 << 46) - 1;

/// Replies for a field.
const NO_FIELD: i64 = -2;
const NO_EXPIRY: i64 = -1;
const UNCHANGED: i64 = 0;
const CHANGED: i64 = 1;
const DELETED: i64 = 2;

/// Takes `FIELDS`, a count, and that many names.
fn fields<'a>(
    args: &mut Args<'a>,
    count_error: &'static str,
) -> Result<&'a [&'a [u8]], RedisCommandError> {
    if !args.flag("fields") {
        return Err("ERR Mandatory argument FIELDS is missing or not at the right position".into());
    }
    if args.at_least(1, count_error)? != args.left() {
        return Err("ERR The `numfields` parameter must match the number of arguments".into());
    }
    Ok(args.rest())
}

/// Visits those of some fields that are there, each with its expiry.
fn visit(
    tx: &mut Tx<'_>,
    hash: Option<&mut Collection>,
    names: &[&[u8]],
    work: impl Fn(&mut Tx<'_>, &mut Collection, &[u8], Option<u64>) -> i64,
) -> Vec<i64> {
    let Some(hash) = hash else { return vec![NO_FIELD; names.len()] };
    tx.prefetch_members(hash, names.iter().copied());
    let mut visit = |name: &[u8]| {
        tx.member(hash, name)?;
        let expiry = tx.field_expiry(hash, name);
        Some(work(tx, hash, name, expiry))
    };
    names.iter().map(|it| visit(it).unwrap_or(NO_FIELD)).collect()
}

/// `HEXPIRE`, `HPEXPIRE`, `HEXPIREAT` and `HPEXPIREAT`.
pub(super) fn expire(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let mut hash = tx.open(args.take()?, CollectionType::Hash)?;
    let at = take_time(args, tx.now)?;
    let condition = ["nx", "xx", "gt", "lt"].into_iter().find(|it| args.flag(it));
    let names = fields(args, "ERR Parameter `numFields` should be greater than 0")?;

    let codes =
        visit(tx, hash.as_mut().map(|it| &mut it.it), names, |tx, hash, name, old| {
            match (condition, old) {
                (Some("nx"), Some(_)) | (Some("xx" | "gt"), None) => UNCHANGED,
                (Some("gt"), Some(old)) if at <= old => UNCHANGED,
                (Some("lt"), Some(old)) if at >= old => UNCHANGED,
                _ if at <= tx.now => {
                    tx.remove_member(hash, name);
                    DELETED
                }
                _ => {
                    tx.set_field_expiry(hash, name, Some(at));
                    CHANGED
                }
            }
        });
    if let Some(hash) = hash.filter(|_| codes.iter().any(|it| *it > UNCHANGED)) {
        tx.save_as(hash, if at <= tx.now { "hdel" } else { "hexpire" });
    }
    Ok(RespReply::array(codes))
}

fn take_time(args: &mut Args<'_>, now: u64) -> Result<u64, RedisCommandError> {
    if args.peek().next().and_then(parse_integer).is_some_and(i64::is_negative) {
        return Err("ERR invalid expire time, must be >= 0".into());
    }
    let at =
        Some(ExpiryFormat::of(&args.name[1..]).take(args, now, 0)?).filter(|it| *it <= TIME_MS_MAX);
    Ok(at.ok_or_else(|| format!("ERR invalid expire time in '{}' command", args.name))?)
}

pub(super) fn persist(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (mut hash, names) = (tx.open(args.take()?, CollectionType::Hash)?, fields(args, COUNT)?);
    let codes = visit(tx, hash.as_mut().map(|it| &mut it.it), names, |tx, hash, name, old| {
        tx.set_field_expiry(hash, name, None);
        if old.is_some() { CHANGED } else { NO_EXPIRY }
    });
    if let Some(hash) = hash.filter(|_| codes.contains(&CHANGED)) {
        tx.save(hash);
    }
    Ok(RespReply::array(codes))
}

/// `HTTL`, `HPTTL`, `HEXPIRETIME` and `HPEXPIRETIME`. Unlike those of keys, their seconds are rounded up.
pub(super) fn time_to_live(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (mut hash, names) =
        (tx.collection(args.take()?, CollectionType::Hash)?, fields(args, COUNT)?);
    let since = if args.name.ends_with("ttl") { tx.now } else { 0 };
    let unit_ms = if args.name.starts_with("hp") { 1 } else { 1_000 };
    Ok(RespReply::array(visit(tx, hash.as_mut(), names, |_, _, _, expiry| {
        expiry.map_or(NO_EXPIRY, |at| (at - since).div_ceil(unit_ms).cast_signed())
    })))
}

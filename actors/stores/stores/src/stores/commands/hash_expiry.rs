//! Commands for the expiry of the fields of hashes. Each replies a number for every field that it names.

use resp::Reply;
use resp::number::parse_integer;

use crate::stores::commands::dispatch::{Answer, Args, Error};
use crate::stores::commands::expiry::ExpiryFormat;
use crate::stores::partition::rows::{Collection, Type};
use crate::stores::partition::tx::Tx;

const COUNT: &str = "ERR Number of fields must be a positive integer";

/// The latest expiry, in milliseconds since 1970. Source: Redis.
const TIME_MS_MAX: u64 = (1 << 46) - 1;

/// Replies for a field.
const NO_FIELD: i64 = -2;
const NO_EXPIRY: i64 = -1;
const UNCHANGED: i64 = 0;
const CHANGED: i64 = 1;
const DELETED: i64 = 2;

/// Takes `FIELDS`, a count, and so many names.
fn fields<'a>(args: &mut Args<'a>, count_error: &'static str) -> Result<&'a [&'a [u8]], Error> {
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
pub(super) fn expire(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let mut hash = tx.open(args.take()?, Type::Hash)?;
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
    Ok(Reply::array(codes))
}

fn take_time(args: &mut Args<'_>, now: u64) -> Result<u64, Error> {
    if args.peek().next().and_then(parse_integer).is_some_and(i64::is_negative) {
        return Err("ERR invalid expire time, must be >= 0".into());
    }
    let at =
        Some(ExpiryFormat::of(&args.name[1..]).take(args, now, 0)?).filter(|it| *it <= TIME_MS_MAX);
    Ok(at.ok_or_else(|| format!("ERR invalid expire time in '{}' command", args.name))?)
}

pub(super) fn persist(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (mut hash, names) = (tx.open(args.take()?, Type::Hash)?, fields(args, COUNT)?);
    let codes = visit(tx, hash.as_mut().map(|it| &mut it.it), names, |tx, hash, name, old| {
        tx.set_field_expiry(hash, name, None);
        if old.is_some() { CHANGED } else { NO_EXPIRY }
    });
    if let Some(hash) = hash.filter(|_| codes.contains(&CHANGED)) {
        tx.save(hash);
    }
    Ok(Reply::array(codes))
}

/// `HTTL`, `HPTTL`, `HEXPIRETIME` and `HPEXPIRETIME`. Unlike those of keys, their seconds are rounded up.
pub(super) fn time_to_live(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (mut hash, names) = (tx.collection(args.take()?, Type::Hash)?, fields(args, COUNT)?);
    let since = if args.name.ends_with("ttl") { tx.now } else { 0 };
    let unit_ms = if args.name.starts_with("hp") { 1 } else { 1_000 };
    Ok(Reply::array(visit(tx, hash.as_mut(), names, |_, _, _, expiry| {
        expiry.map_or(NO_EXPIRY, |at| (at - since).div_ceil(unit_ms).cast_signed())
    })))
}

//! Commands that list keys and members. A cursor is a hash, so it needs no state and is valid on every node.

use resp::RespReply;
use resp::number::format_double;

use crate::stores::commands::dispatch::{Args, RedisCommandError, RespResult, SYNTAX};
use crate::stores::commands::glob;
use crate::stores::commands::sorted_sets::score_of;
use crate::stores::partition::keyspace::indexed_key;
use crate::stores::partition::rows::{CollectionType, HASH_BYTES, Hashes, Keys};
use crate::stores::partition::tx::Tx;

/// Bits of a cursor below the number of its partition.
const HASH_BITS: usize = 8 * HASH_BYTES;

/// Most rows for one call. `COUNT` is a hint.
const COUNT_MAX: usize = 2_000;

struct KeyScanOptions<'a> {
    cursor: u64,
    pattern: &'a [u8],
    count: usize,
    kind: Option<String>,
    has_values: bool,
}

/// The number of the partition in which a cursor of `SCAN` continues.
pub fn partition_of(cursor: &[u8]) -> Option<u8> {
    (parse_cursor(cursor)? >> HASH_BITS).try_into().ok()
}

fn parse_cursor(word: &[u8]) -> Option<u64> {
    str::from_utf8(word).ok()?.parse().ok()
}

fn options<'a>(args: &mut Args<'a>) -> Result<KeyScanOptions<'a>, RedisCommandError> {
    let cursor = parse_cursor(args.take()?).ok_or("ERR invalid cursor")?;
    let mut options =
        KeyScanOptions { cursor, pattern: b"*", count: 10, kind: None, has_values: true };
    while let Some(option) = args.option() {
        match &*option {
            "match" => options.pattern = args.take()?,
            "count" => {
                let count = usize::try_from(args.integer()?).ok().filter(|it| *it > 0);
                options.count = count.ok_or(SYNTAX)?.min(COUNT_MAX);
            }
            "type" if args.name == "scan" => options.kind = Some(args.option().ok_or(SYNTAX)?),
            "novalues" if args.name == "hscan" => options.has_values = false,
            "novalues" => return Err("ERR NOVALUES option can only be used in HSCAN".into()),
            _ => return Err(SYNTAX.into()),
        }
    }
    Ok(options)
}

fn page(next: u64, found: Vec<RespReply>) -> RespReply {
    RespReply::Array(vec![RespReply::bulk(next.to_string()), RespReply::Array(found)])
}

pub(super) fn scan(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let KeyScanOptions { cursor, pattern, count, kind, .. } = options(args)?;
    let (next, rows) = tx.scan_hashed::<Hashes>(tx.space(), cursor, count);
    tx.view().prefetch::<Keys>(rows.iter().map(|it| indexed_key(&it.0)));
    let mut found = Vec::new();
    for (indexed, ()) in rows {
        let (key, record) = tx.indexed(&indexed);
        let is_wanted = kind.as_ref().is_none_or(|it| it == record.value.type_name());
        if is_wanted && !record.has_expired(tx.now) && tx.matches(pattern, record.name(&key)) {
            found.push(RespReply::bulk(record.name(&key)));
        }
    }
    let partition = (tx.id.number + u8::from(next == 0)) % tx.id.count;
    Ok(page(u64::from(partition) << HASH_BITS | next, found))
}

pub(super) fn scan_members(
    tx: &mut Tx<'_>,
    args: &mut Args<'_>,
    kind: CollectionType,
) -> RespResult {
    let key = args.take()?;
    let KeyScanOptions { cursor, pattern, count, has_values, .. } = options(args)?;
    let Some(collection) = tx.collection(key, kind)? else { return Ok(page(0, Vec::new())) };
    let (next, members) = tx.scan_members(&collection, cursor, count);
    let mut found = Vec::new();
    for member in members {
        if !tx.matches(pattern, &member.name) {
            continue;
        }
        found.push(member.name.into());
        if kind == CollectionType::Hash && has_values {
            found.push(tx.load(&member.element.value).into());
        } else if kind == CollectionType::SortedSet {
            found.push(RespReply::bulk(format_double(score_of(member.element.number))));
        }
    }
    Ok(page(next, found))
}

pub(super) fn keys(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let pattern = args.take()?;
    let (mut keys, mut found) = (tx.keys_from(glob::prefix(pattern), b""), Vec::new());
    while let Some((key, record)) = keys.next(tx) {
        if !record.has_expired(tx.now) && tx.matches(pattern, record.name(&key)) {
            found.push(RespReply::bulk(record.name(&key)));
        }
    }
    Ok(RespReply::Array(found))
}

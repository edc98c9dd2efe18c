//! `SORT`: the elements of a list, set or sorted set, by themselves or by other keys.

use entity::transaction::ScanOrder;
use resp::RespReply;
use resp::number::parse_double;

use crate::stores::commands::dispatch::{Args, RedisCommandError, RespResult, SYNTAX};
use crate::stores::commands::positions;
use crate::stores::commands::sorted_sets::bits_of;
use crate::stores::partition::keyspace::WRONG_TYPE;
use crate::stores::partition::rows::CollectionType;
use crate::stores::partition::tx::Tx;
use crate::stores::slot::slot_of;

/// Steps for each element that is sorted.
const SORT_STEPS: u64 = 100;

#[derive(Default)]
struct SortOptions<'a> {
    by: Option<&'a [u8]>,
    gets: Vec<&'a [u8]>,
    limit: Option<(i64, i64)>,
    is_descending: bool,
    is_alphabetical: bool,
    target: Option<&'a [u8]>,
}

pub(super) fn sort(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let key = args.take()?;
    let options = options(args)?;
    for (option, patterns) in [("BY", options.by.as_slice()), ("GET", &options.gets[..])] {
        if tx.id.count > 1 && !patterns.iter().all(|it| stays_in_slot(it, key)) {
            return Err(format!("ERR {option} option of SORT denied in Cluster mode when keys formed by the pattern may be in different slots.").into());
        }
    }
    let mut elements = elements(tx, key)?;
    if options.by.is_none_or(|it| it.contains(&b'*')) {
        elements = sorted(tx, elements, &options)?;
    } else if options.is_descending {
        elements.reverse();
    }

    let (skip, count) = options.limit.unwrap_or((0, -1));
    let elements = elements.into_iter().skip(skip.try_into().unwrap_or(0));
    let gets = if options.gets.is_empty() { vec![&b"#"[..]] } else { options.gets };
    let mut values = Vec::new();
    for element in elements.take(count.try_into().unwrap_or(usize::MAX)) {
        values.extend(gets.iter().map(|it| look_up(tx, it, &element)));
    }
    let Some(target) = options.target else { return Ok(RespReply::array(values)) };
    let mut list = tx.open_anew(target, CollectionType::List);
    let values: Vec<_> = values.into_iter().map(|it| tx.store(&it.unwrap_or_default())).collect();
    positions::extend(tx, &mut list.it, ScanOrder::Down, values);
    Ok(tx.save(list).into())
}

/// Whether a pattern names no keys, or has the hash tag of a key before its star.
pub fn stays_in_slot(pattern: &[u8], key: &[u8]) -> bool {
    let Some(star) = pattern.iter().position(|it| *it == b'*') else { return true };
    let close = pattern[..star].iter().skip_while(|it| **it != b'{').position(|it| *it == b'}');
    close.is_some_and(|it| it > 1) && slot_of(pattern) == slot_of(key)
}

fn options<'a>(args: &mut Args<'a>) -> Result<SortOptions<'a>, RedisCommandError> {
    let mut options = SortOptions::default();
    while let Some(option) = args.option() {
        match &*option {
            "by" => options.by = Some(args.take()?),
            "get" => options.gets.push(args.take()?),
            "limit" => options.limit = Some((args.integer()?, args.integer()?)),
            "asc" | "desc" => options.is_descending = option == "desc",
            "alpha" => options.is_alphabetical = true,
            "store" if args.name == "sort" => options.target = Some(args.take()?),
            _ => return Err(SYNTAX.into()),
        }
    }
    Ok(options)
}

/// The elements of a key, in their own order.
fn elements(tx: &mut Tx<'_>, key: &[u8]) -> Result<Vec<Vec<u8>>, RedisCommandError> {
    let entry = tx.entry(key);
    let Some(of) = entry.collection() else {
        return entry.record.map_or(Ok(Vec::new()), |_| Err(WRONG_TYPE.into()));
    };
    Ok(match of.kind {
        CollectionType::List => {
            positions::items(tx, &of, 0, of.count).iter().map(|it| tx.load(&it.1.value)).collect()
        }
        CollectionType::SortedSet => {
            tx.ranked(&of, ScanOrder::Up, (0, of.count)).into_iter().map(|it| it.name).collect()
        }
        CollectionType::Set => {
            let mut names: Vec<_> = tx.members(&of).into_iter().map(|it| it.name).collect();
            names.sort();
            names
        }
        CollectionType::Hash | CollectionType::Stream | CollectionType::String => {
            return Err(WRONG_TYPE.into());
        }
    })
}

fn sorted(
    tx: &mut Tx<'_>,
    elements: Vec<Vec<u8>>,
    options: &SortOptions<'_>,
) -> Result<Vec<Vec<u8>>, RedisCommandError> {
    let mut weighed = Vec::new();
    for element in elements {
        tx.spend(SORT_STEPS);
        let weight = look_up(tx, options.by.unwrap_or(b"#"), &element);
        let number = weight
            .as_ref()
            .filter(|_| !options.is_alphabetical)
            .map_or(Some(0.0), |it| parse_double(it));
        let number = number.ok_or("ERR One or more scores can't be converted into double")?;
        let text = if options.is_alphabetical { weight } else { Some(element.clone()) };
        weighed.push(((bits_of(number), text), element));
    }
    weighed.sort_by(
        |one, other| if options.is_descending { other.0.cmp(&one.0) } else { one.0.cmp(&other.0) },
    );
    Ok(weighed.into_iter().map(|it| it.1).collect())
}

/// Resolves a pattern for an element: `#` is the element, `a*b` a string, and `a*b->c` a field of a hash.
fn look_up(tx: &mut Tx<'_>, pattern: &[u8], element: &[u8]) -> Option<Vec<u8>> {
    tx.spend_bytes(pattern.len() + element.len() + 40);
    if pattern == b"#" {
        return Some(element.to_vec());
    }
    let (before, after) = pattern.split_at(pattern.iter().position(|it| *it == b'*')?);
    let arrow = after.windows(3).position(|it| it.starts_with(b"->"));
    let key = [before, element, &after[1..arrow.unwrap_or(after.len())]].concat();
    let entry = tx.entry(&key);
    let value = match arrow {
        Some(at) => {
            tx.member(
                &entry.collection().filter(|it| it.kind == CollectionType::Hash)?,
                &after[at + 2..],
            )?
            .value
        }
        None => return tx.string(&entry.record?.value),
    };
    Some(tx.load(&value))
}

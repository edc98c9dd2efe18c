//! Commands for lists. [`ScanOrder::Up`] is the left end.

use entity::transaction::ScanOrder;
use resp::RespReply;

use crate::stores::commands::dispatch::{
    Args, NO_KEY, RedisCommandError, RespResult, SYNTAX, size, span,
};
use crate::stores::commands::positions;
use crate::stores::partition::keyspace::OpenCollection;
use crate::stores::partition::ordered::ElementRow;
use crate::stores::partition::rows::{Collection, CollectionType, Element, Elements};
use crate::stores::partition::tx::Tx;

/// The end that the name of a command says, as in `RPOP` and `BLPOP`.
fn end_of(args: &Args<'_>) -> ScanOrder {
    if args.name.trim_start_matches('b').starts_with('l') { ScanOrder::Up } else { ScanOrder::Down }
}

fn values(tx: &mut Tx<'_>, items: &[ElementRow]) -> RespReply {
    RespReply::array(items.iter().map(|it| tx.load(&it.1.value)))
}

fn has_value(tx: &mut Tx<'_>, element: &Element, value: &[u8]) -> bool {
    element.value.bytes() == value.len() && tx.load(&element.value) == value
}

/// The first of some keys that has a collection. A call that has blocked before skips keys of other types, and keeps waiting.
pub(super) fn first_of<'k>(
    tx: &mut Tx<'_>,
    keys: &[&'k [u8]],
    kind: CollectionType,
) -> Result<Option<(&'k [u8], OpenCollection<'k>)>, RedisCommandError> {
    for key in keys {
        match tx.open(key, kind) {
            Ok(Some(open)) => return Ok(Some((key, open))),
            Err(error) if !tx.session.is_retry => return Err(error),
            Ok(None) | Err(_) => {}
        }
    }
    Ok(None)
}

pub(super) fn push(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (mut list, end) = (tx.open_or_create(args.take()?, CollectionType::List)?, end_of(args));
    if list.it.count == 0 && args.name.ends_with('x') {
        return Ok(RespReply::Integer(0));
    }
    let values: Vec<_> = args.rest().iter().map(|it| tx.store(it)).collect();
    positions::extend(tx, &mut list.it, end, values);
    Ok(tx.save(list).into())
}

fn pop_from(
    tx: &mut Tx<'_>,
    mut list: OpenCollection<'_>,
    end: ScanOrder,
    count: usize,
) -> Vec<ElementRow> {
    let popped = tx.pop_rows(&mut list.it, end, count as u64);
    if count > 0 {
        tx.save(list);
    }
    popped
}

pub(super) fn pop(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    if args.left() > 2 {
        return Err(args.arity_error());
    }
    let (key, count) = (args.take()?, args.pop_count()?);
    let popped = tx
        .open(key, CollectionType::List)?
        .map(|it| pop_from(tx, it, end_of(args), count.unwrap_or(1)));
    Ok(match count {
        Some(_) => popped.map_or(RespReply::NullArray, |it| values(tx, &it)),
        None => popped.map(|it| tx.load(&it[0].1.value)).into(),
    })
}

pub(super) fn blocking_pop(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (keys, timeout_ms) = (args.take_many(args.left() - 1)?, args.timeout_ms()?);
    let Some((key, list)) = first_of(tx, keys, CollectionType::List)? else {
        tx.block(keys, CollectionType::List, timeout_ms);
        return Ok(RespReply::NullArray);
    };
    let popped = pop_from(tx, list, end_of(args), 1);
    Ok(RespReply::array([key.to_vec(), tx.load(&popped[0].1.value)]))
}

/// `LMPOP` and `BLMPOP`.
pub(super) fn multi_pop(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let timeout_ms = (args.name == "blmpop").then(|| args.timeout_ms()).transpose()?;
    let (keys, end, count) = args.multi_pop("left", "right")?;
    let Some((key, list)) = first_of(tx, keys, CollectionType::List)? else {
        timeout_ms.inspect(|it| tx.block(keys, CollectionType::List, *it));
        return Ok(RespReply::NullArray);
    };
    let popped = pop_from(tx, list, end, count);
    Ok(RespReply::array([RespReply::bulk(key), values(tx, &popped)]))
}

/// `LMOVE` and `RPOPLPUSH`, also blocking.
pub(super) fn move_item(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (from, to) = (args.take_many(1)?, args.take()?);
    let (from_end, to_end) = if args.name.ends_with("move") {
        (args.end_of("left", "right")?, args.end_of("left", "right")?)
    } else {
        (ScanOrder::Down, ScanOrder::Up)
    };
    let timeout_ms = args.name.starts_with('b').then(|| args.timeout_ms()).transpose()?;
    let Some((key, mut source)) = first_of(tx, from, CollectionType::List)? else {
        timeout_ms.inspect(|it| tx.block(from, CollectionType::List, *it));
        return Ok(RespReply::Null);
    };
    let mut target =
        (key != to).then(|| tx.open_or_create(to, CollectionType::List)).transpose()?;

    let value = tx.pop_rows(&mut source.it, from_end, 1).remove(0).1.value;
    let reply = tx.load(&value).into();
    positions::push(tx, &mut target.as_mut().unwrap_or(&mut source).it, to_end, value);
    tx.save(source);
    target.map(|it| tx.save(it));
    Ok(reply)
}

pub(super) fn range(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, start, stop) = (args.take()?, args.integer()?, args.integer()?);
    let Some(list) = tx.collection(key, CollectionType::List)? else {
        return Ok(RespReply::Array(Vec::new()));
    };
    let (start, count) = span(start, stop, list.count);
    let items = positions::items(tx, &list, start, count);
    Ok(values(tx, &items))
}

fn item_at(tx: &mut Tx<'_>, list: &Collection, index: i64) -> Option<ElementRow> {
    let (start, count) = span(index, index, list.count);
    positions::items(tx, list, start, count).pop()
}

pub(super) fn index(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let Some(list) = tx.collection(args.take()?, CollectionType::List)? else {
        return Ok(RespReply::Null);
    };
    Ok(item_at(tx, &list, args.integer()?).map(|it| tx.load(&it.1.value)).into())
}

pub(super) fn set(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let list = tx.open(args.take()?, CollectionType::List)?.ok_or(NO_KEY)?;
    let (at, old) = item_at(tx, &list.it, args.integer()?).ok_or("ERR index out of range")?;
    let new = Element { value: tx.store(args.take()?), ..Element::default() };
    tx.replace::<Elements>(&at, Some(&old), Some(&new));
    tx.save(list);
    Ok(RespReply::ok())
}

pub(super) fn insert(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, side) = (args.take()?, args.end_of("before", "after")?);
    let (pivot, value) = (args.take()?, args.take()?);
    let Some(mut list) = tx.open(key, CollectionType::List)? else {
        return Ok(RespReply::Integer(0));
    };
    let (mut cursor, mut previous) = (positions::cursor(tx, &list.it, ScanOrder::Up), None);
    let behind = loop {
        let Some((key, element)) = cursor.next(tx) else { return Ok(RespReply::Integer(-1)) };
        if has_value(tx, &element, pivot) {
            break if side == ScanOrder::Up { previous } else { Some(key.position()) };
        }
        previous = Some(key.position());
    };
    let value = tx.store(value);
    match behind {
        Some(at) => tx.edit(&mut list.it, |tx, list| positions::insert(tx, list, at, value)),
        None => positions::push(tx, &mut list.it, ScanOrder::Up, value),
    }
    Ok(tx.save(list).into())
}

pub(super) fn remove(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, count, value) = (args.take()?, args.integer()?, args.take()?);
    let Some(mut list) = tx.open(key, CollectionType::List)? else {
        return Ok(RespReply::Integer(0));
    };
    let from = if count < 0 { ScanOrder::Down } else { ScanOrder::Up };
    let (mut cursor, mut end, mut removed) = (positions::cursor(tx, &list.it, from), Some(from), 0);
    tx.edit(&mut list.it, |tx, list| {
        while (count == 0 || removed < count.unsigned_abs())
            && let Some(row) = cursor.next(tx)
        {
            if has_value(tx, &row.1, value) {
                list.remove(tx, &row, end);
                removed += 1;
            } else {
                end = None;
            }
        }
    });
    if removed > 0 {
        tx.save(list);
    }
    Ok(removed.into())
}

pub(super) fn trim(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, start, stop) = (args.take()?, args.integer()?, args.integer()?);
    let Some(mut list) = tx.open(key, CollectionType::List)? else { return Ok(RespReply::ok()) };
    let (start, count) = span(start, stop, list.it.count);
    let removed = list.it.count - count;
    tx.remove_ranks(&mut list.it, (0, start));
    tx.remove_ranks(&mut list.it, (count, removed - start));
    tx.save(list);
    Ok(RespReply::ok())
}

pub(super) fn position(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, value) = (args.take()?, args.take()?);
    let (mut rank, mut count, mut compared_max) = (1, None, 0);
    while let Some(option) = args.option() {
        match &*option {
            "rank" => rank = args.integer()?,
            "count" => count = Some(args.at_least(0, "ERR COUNT can't be negative")?),
            "maxlen" => compared_max = args.at_least(0, "ERR MAXLEN can't be negative")? as u64,
            _ => return Err(SYNTAX.into()),
        }
    }
    if rank == i64::MIN {
        return Err(format!(
            "ERR value is out of range, value must between -{0} and {0}",
            i64::MAX
        )
        .into());
    }
    if rank == 0 {
        return Err("ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list".into());
    }
    let list = tx
        .collection(key, CollectionType::List)?
        .unwrap_or(Collection::new(0, CollectionType::List));
    let mut cursor =
        positions::cursor(tx, &list, if rank < 0 { ScanOrder::Down } else { ScanOrder::Up });
    let compared = 0..if compared_max == 0 { list.count } else { compared_max.min(list.count) };
    let found = compared.filter(|_| cursor.next(tx).is_some_and(|it| has_value(tx, &it.1, value)));
    let mut found = found
        .skip(size(rank.unsigned_abs() - 1))
        .map(|it| if rank < 0 { list.count - 1 - it } else { it });
    Ok(match count {
        Some(0) => RespReply::array(found),
        Some(count) => RespReply::array(found.take(count)),
        None => found.next().into(),
    })
}

//! Commands for lists. [`Order::Up`] is the left end.

use entity::transaction::Order;
use resp::Reply;

use crate::stores::commands::dispatch::{Answer, Args, Error, NO_KEY, SYNTAX, size, span};
use crate::stores::commands::positions;
use crate::stores::partition::keyspace::OpenCollection;
use crate::stores::partition::ordered::Row;
use crate::stores::partition::rows::{Collection, Element, Elements, Type};
use crate::stores::partition::tx::Tx;

/// The end that the name of a command says, as in `RPOP` and `BLPOP`.
fn end_of(args: &Args<'_>) -> Order {
    if args.name.trim_start_matches('b').starts_with('l') { Order::Up } else { Order::Down }
}

fn values(tx: &mut Tx<'_>, items: &[Row]) -> Reply {
    Reply::array(items.iter().map(|it| tx.load(&it.1.value)))
}

fn has_value(tx: &mut Tx<'_>, element: &Element, value: &[u8]) -> bool {
    element.value.bytes() == value.len() && tx.load(&element.value) == value
}

/// The first of some keys that has a collection. A call that has blocked before skips keys of other types, and keeps waiting.
pub(super) fn first_of<'k>(
    tx: &mut Tx<'_>,
    keys: &[&'k [u8]],
    kind: Type,
) -> Result<Option<(&'k [u8], OpenCollection<'k>)>, Error> {
    for key in keys {
        match tx.open(key, kind) {
            Ok(Some(open)) => return Ok(Some((key, open))),
            Err(error) if !tx.session.is_retry => return Err(error),
            Ok(None) | Err(_) => {}
        }
    }
    Ok(None)
}

pub(super) fn push(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (mut list, end) = (tx.open_or_create(args.take()?, Type::List)?, end_of(args));
    if list.it.count == 0 && args.name.ends_with('x') {
        return Ok(Reply::Integer(0));
    }
    let values: Vec<_> = args.rest().iter().map(|it| tx.store(it)).collect();
    positions::extend(tx, &mut list.it, end, values);
    Ok(tx.save(list).into())
}

fn pop_from(tx: &mut Tx<'_>, mut list: OpenCollection<'_>, end: Order, count: usize) -> Vec<Row> {
    let popped = tx.pop_rows(&mut list.it, end, count as u64);
    if count > 0 {
        tx.save(list);
    }
    popped
}

pub(super) fn pop(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    if args.left() > 2 {
        return Err(args.arity_error());
    }
    let (key, count) = (args.take()?, args.pop_count()?);
    let popped =
        tx.open(key, Type::List)?.map(|it| pop_from(tx, it, end_of(args), count.unwrap_or(1)));
    Ok(match count {
        Some(_) => popped.map_or(Reply::NullArray, |it| values(tx, &it)),
        None => popped.map(|it| tx.load(&it[0].1.value)).into(),
    })
}

pub(super) fn blocking_pop(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (keys, timeout_ms) = (args.take_many(args.left() - 1)?, args.timeout_ms()?);
    let Some((key, list)) = first_of(tx, keys, Type::List)? else {
        tx.block(keys, Type::List, timeout_ms);
        return Ok(Reply::NullArray);
    };
    let popped = pop_from(tx, list, end_of(args), 1);
    Ok(Reply::array([key.to_vec(), tx.load(&popped[0].1.value)]))
}

/// `LMPOP` and `BLMPOP`.
pub(super) fn multi_pop(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let timeout_ms = (args.name == "blmpop").then(|| args.timeout_ms()).transpose()?;
    let (keys, end, count) = args.multi_pop("left", "right")?;
    let Some((key, list)) = first_of(tx, keys, Type::List)? else {
        timeout_ms.inspect(|it| tx.block(keys, Type::List, *it));
        return Ok(Reply::NullArray);
    };
    let popped = pop_from(tx, list, end, count);
    Ok(Reply::array([Reply::bulk(key), values(tx, &popped)]))
}

/// `LMOVE` and `RPOPLPUSH`, also blocking.
pub(super) fn move_item(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (from, to) = (args.take_many(1)?, args.take()?);
    let (from_end, to_end) = if args.name.ends_with("move") {
        (args.end_of("left", "right")?, args.end_of("left", "right")?)
    } else {
        (Order::Down, Order::Up)
    };
    let timeout_ms = args.name.starts_with('b').then(|| args.timeout_ms()).transpose()?;
    let Some((key, mut source)) = first_of(tx, from, Type::List)? else {
        timeout_ms.inspect(|it| tx.block(from, Type::List, *it));
        return Ok(Reply::Null);
    };
    let mut target = (key != to).then(|| tx.open_or_create(to, Type::List)).transpose()?;

    let value = tx.pop_rows(&mut source.it, from_end, 1).remove(0).1.value;
    let reply = tx.load(&value).into();
    positions::push(tx, &mut target.as_mut().unwrap_or(&mut source).it, to_end, value);
    tx.save(source);
    target.map(|it| tx.save(it));
    Ok(reply)
}

pub(super) fn range(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (key, start, stop) = (args.take()?, args.integer()?, args.integer()?);
    let Some(list) = tx.collection(key, Type::List)? else { return Ok(Reply::Array(Vec::new())) };
    let (start, count) = span(start, stop, list.count);
    let items = positions::items(tx, &list, start, count);
    Ok(values(tx, &items))
}

fn item_at(tx: &mut Tx<'_>, list: &Collection, index: i64) -> Option<Row> {
    let (start, count) = span(index, index, list.count);
    positions::items(tx, list, start, count).pop()
}

pub(super) fn index(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let Some(list) = tx.collection(args.take()?, Type::List)? else { return Ok(Reply::Null) };
    Ok(item_at(tx, &list, args.integer()?).map(|it| tx.load(&it.1.value)).into())
}

pub(super) fn set(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let list = tx.open(args.take()?, Type::List)?.ok_or(NO_KEY)?;
    let (at, old) = item_at(tx, &list.it, args.integer()?).ok_or("ERR index out of range")?;
    let new = Element { value: tx.store(args.take()?), ..Element::default() };
    tx.replace::<Elements>(&at, Some(&old), Some(&new));
    tx.save(list);
    Ok(Reply::ok())
}

pub(super) fn insert(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (key, side) = (args.take()?, args.end_of("before", "after")?);
    let (pivot, value) = (args.take()?, args.take()?);
    let Some(mut list) = tx.open(key, Type::List)? else { return Ok(Reply::Integer(0)) };
    let (mut cursor, mut previous) = (positions::cursor(tx, &list.it, Order::Up), None);
    let behind = loop {
        let Some((key, element)) = cursor.next(tx) else { return Ok(Reply::Integer(-1)) };
        if has_value(tx, &element, pivot) {
            break if side == Order::Up { previous } else { Some(key.position()) };
        }
        previous = Some(key.position());
    };
    let value = tx.store(value);
    match behind {
        Some(at) => tx.edit(&mut list.it, |tx, list| positions::insert(tx, list, at, value)),
        None => positions::push(tx, &mut list.it, Order::Up, value),
    }
    Ok(tx.save(list).into())
}

pub(super) fn remove(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (key, count, value) = (args.take()?, args.integer()?, args.take()?);
    let Some(mut list) = tx.open(key, Type::List)? else { return Ok(Reply::Integer(0)) };
    let from = if count < 0 { Order::Down } else { Order::Up };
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

pub(super) fn trim(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (key, start, stop) = (args.take()?, args.integer()?, args.integer()?);
    let Some(mut list) = tx.open(key, Type::List)? else { return Ok(Reply::ok()) };
    let (start, count) = span(start, stop, list.it.count);
    let removed = list.it.count - count;
    tx.remove_ranks(&mut list.it, (0, start));
    tx.remove_ranks(&mut list.it, (count, removed - start));
    tx.save(list);
    Ok(Reply::ok())
}

pub(super) fn position(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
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
    let list = tx.collection(key, Type::List)?.unwrap_or(Collection::new(0, Type::List));
    let mut cursor = positions::cursor(tx, &list, if rank < 0 { Order::Down } else { Order::Up });
    let compared = 0..if compared_max == 0 { list.count } else { compared_max.min(list.count) };
    let found = compared.filter(|_| cursor.next(tx).is_some_and(|it| has_value(tx, &it.1, value)));
    let mut found = found
        .skip(size(rank.unsigned_abs() - 1))
        .map(|it| if rank < 0 { list.count - 1 - it } else { it });
    Ok(match count {
        Some(0) => Reply::array(found),
        Some(count) => Reply::array(found.take(count)),
        None => found.next().into(),
    })
}

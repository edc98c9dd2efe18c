//! Commands for the entries of streams. An entry is the row of its id, with its fields and values as the words of a call.

use entity::transaction::Order;
use resp::request::{Call, split_call};
use resp::{Protocol, Reply};

use crate::stores::blob::{Binary, Blob};
use crate::stores::commands::dispatch::{Answer, Args, Error, NO_KEY, SYNTAX, size};
use crate::stores::commands::groups;
use crate::stores::partition::rows::{Collection, Element, Elements, Position, Type};
use crate::stores::partition::tx::{Cursor, Tx};

const INVALID_ID: &str = "ERR Invalid stream ID specified as stream command argument";

/// `~` trims in multiples of so many entries, as Redis does by default.
const TRIM_STEP: usize = 100;

/// Most entries that `~` trims at once, unless a limit is given.
const TRIM_LIMIT: usize = 10_000;

/// Most entries whose rows a trim removes itself.
const TRIM_AT_ONCE_MAX: usize = 100;

pub(super) type StreamEntry = (Position, Element);

/// Trimming options of a stream.
struct Trim {
    /// Most entries that stay.
    length_max: u64,
    /// The first id that stays.
    id_min: Position,
    /// Most entries that go, if it is approximate.
    limit: Option<usize>,
}

/// Reads an id. `sequence` stands in where it has none.
pub(super) fn parse_id(word: &[u8], sequence: u64) -> Result<Position, Error> {
    let text = str::from_utf8(word).or(Err(INVALID_ID))?;
    let whole = text.parse().ok().or_else(|| Some(Position::new(text.parse().ok()?, sequence)));
    Ok(whole.ok_or(INVALID_ID)?)
}

/// Reads the first or the last id of an interval: also `-`, `+`, and an id behind `(`, which is not part of it.
pub(super) fn parse_bound(word: &[u8], side: Order) -> Result<Position, Error> {
    let (sequence, inward, error) = match side {
        Order::Up => (0, 1, "ERR invalid start ID for the interval"),
        Order::Down => (u64::MAX, -1, "ERR invalid end ID for the interval"),
    };
    match word {
        b"-" => Ok(Position(0)),
        b"+" => Ok(Position::MAX),
        [b'(', id @ ..] => {
            Ok(Position(parse_id(id, sequence)?.0.checked_add_signed(inward).ok_or(error)?))
        }
        _ => parse_id(word, sequence),
    }
}

pub(super) fn show_id(id: Position) -> Reply {
    Reply::bulk(id.to_string())
}

pub(super) fn show(tx: &mut Tx<'_>, (id, element): &StreamEntry) -> Reply {
    let bytes = tx.load(&element.value);
    let words = split_call(&mut &bytes[..]).expect("stored as a call");
    tx.spend(10 * words.len() as u64);
    Reply::array([show_id(*id), Reply::array(words.into_iter().map(Reply::bulk))])
}

pub(super) fn show_all(tx: &mut Tx<'_>, entries: &[StreamEntry]) -> Reply {
    Reply::array(entries.iter().map(|it| show(tx, it)))
}

/// At most so many entries from one id to another.
pub(super) fn entries(
    tx: &mut Tx<'_>,
    stream: &Collection,
    ids: (Position, Position),
    order: Order,
    count: usize,
) -> Vec<StreamEntry> {
    let rows = tx.scan::<Elements>(stream.items(ids.0.max(stream.low), ids.1), order, count);
    rows.into_iter().map(|(key, element)| (key.position(), element)).collect()
}

pub(super) fn find(tx: &mut Tx<'_>, stream: &Collection, id: Position) -> Option<Element> {
    tx.get::<Elements>(&stream.item(id)).filter(|_| id >= stream.low)
}

/// At most so many entries behind an id.
pub(super) fn entries_after(
    tx: &mut Tx<'_>,
    stream: &Collection,
    id: Position,
    count: usize,
) -> Vec<StreamEntry> {
    let ids = (id < stream.high).then(|| (Position(id.0 + 1), stream.high));
    ids.map_or_default(|it| entries(tx, stream, it, Order::Up, count))
}

/// The first or the last entry.
pub(super) fn edge(tx: &mut Tx<'_>, stream: &Collection, end: Order) -> Option<StreamEntry> {
    entries(tx, stream, (stream.low, stream.high), end, 1).pop()
}

/// Takes `MAXLEN` or `MINID` with what belongs to it, if that is next.
fn trim_options(args: &mut Args<'_>) -> Result<Option<Trim>, Error> {
    let Ok(by) = args.end_of("maxlen", "minid") else { return Ok(None) };
    let is_approximate = !args.flag("=") && args.flag("~");
    let limit = is_approximate.then_some(TRIM_LIMIT);
    let mut trim = Trim { length_max: u64::MAX, id_min: Position(0), limit };
    match by {
        Order::Up => {
            trim.length_max =
                args.integer()?.try_into().or(Err("ERR The MAXLEN argument must be >= 0."))?;
        }
        Order::Down => trim.id_min = parse_id(args.take()?, 0)?,
    }
    if args.flag("limit") {
        let limit = args.at_least(0, "ERR The LIMIT argument must be >= 0.")?;
        let given = trim
            .limit
            .as_mut()
            .ok_or("ERR syntax error, LIMIT cannot be used without the special ~ option")?;
        *given = if limit == 0 { usize::MAX } else { limit };
    }
    Ok(Some(trim))
}

/// Yields how many entries have gone. Many of them are only cut off by `low`, and left to the sweep.
fn trim_by(tx: &mut Tx<'_>, stream: &mut Collection, trim: &Trim) -> usize {
    let (all, limit) = (size(stream.count), trim.limit.unwrap_or(usize::MAX));
    let mut count = all.saturating_sub(size(trim.length_max)).min(limit);
    if trim.id_min > stream.low {
        let range = (stream.item(stream.low), stream.item(trim.id_min));
        let mut older = Cursor::<Elements>::new(range, Order::Up, 8);
        count = std::iter::from_fn(|| older.next(tx)).take(limit).count();
    }
    if trim.limit.is_some() && count < all {
        count -= count % TRIM_STEP;
    }
    if count == 0 {
        return 0;
    }
    let ids = (stream.low, stream.high);
    let gone = if count <= TRIM_AT_ONCE_MAX {
        entries(tx, stream, ids, Order::Up, count)
    } else {
        let (order, skipped) =
            if count <= all / 2 { (Order::Up, count - 1) } else { (Order::Down, all - count) };
        let mut rows = Cursor::<Elements>::new(stream.items(ids.0, ids.1), order, skipped + 1);
        let (last, element) = std::iter::from_fn(|| rows.next(tx)).nth(skipped).expect("counted");
        tx.discard_range::<Elements>((stream.item(stream.low), last.clone()));
        vec![(last.position(), element)]
    };
    for (id, element) in gone {
        tx.remove::<Elements>(&stream.item(id), &element);
        stream.low = id;
    }
    stream.count -= count as u64;
    count
}

pub(super) fn add(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (key, must_exist, trim) = (args.take()?, args.flag("nomkstream"), trim_options(args)?);
    let (must_exist, id) = (args.flag("nomkstream") || must_exist, args.take()?);
    let fields = args.pairs()?.as_flattened();
    if must_exist && tx.collection(key, Type::Stream)?.is_none() {
        return Ok(Reply::Null);
    }
    let mut stream = tx.open_or_create(key, Type::Stream)?;
    let id = next_id(id, stream.it.high, tx.now)?;

    let value = Blob::of_calls(&Call::of(fields).into_bytes(), &mut |it| Some(tx.chunk(it)));
    tx.insert::<Elements>(&stream.it.item(id), &Element { value, ..Element::default() });
    let it = &mut stream.it;
    (it.low, it.high, it.count, it.added) = (it.low.min(id), id, it.count + 1, it.added + 1);
    let is_trimmed = trim.is_some_and(|it| trim_by(tx, &mut stream.it, &it) > 0);
    tx.save(stream);
    if is_trimmed {
        tx.notify("xtrim", key);
    }
    Ok(show_id(id))
}

/// The id that a word asks for: `*`, `MILLISECONDS-*`, or a whole one.
fn next_id(word: &[u8], last: Position, now: u64) -> Result<Position, Error> {
    let exhausted = "ERR The stream has exhausted the last possible ID, unable to add more items";
    let next = Position(last.0.checked_add(1).ok_or(exhausted)?);
    let id = match word.strip_suffix(b"-*") {
        _ if word == b"*" => next.max(Position::new(now, 0)),
        Some(time) if !time.contains(&b'-') => {
            let first = parse_id(time, 0)?;
            if first.halves().0 == next.halves().0 { next } else { first }
        }
        Some(_) | None => parse_id(word, 0)?,
    };
    match id {
        Position(0) => Err("ERR The ID specified in XADD must be greater than 0-0".into()),
        _ if id <= last => {
            Err("ERR The ID specified in XADD is equal or smaller than the target stream top item"
                .into())
        }
        _ => Ok(id),
    }
}

pub(super) fn trim(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (key, trim) = (args.take()?, trim_options(args)?.ok_or(SYNTAX)?);
    args.end()?;
    let Some(mut stream) = tx.open(key, Type::Stream)? else { return Ok(Reply::Integer(0)) };
    let removed = trim_by(tx, &mut stream.it, &trim);
    if removed > 0 {
        tx.save(stream);
    }
    Ok(removed.into())
}

pub(super) fn parse_ids(args: &mut Args<'_>) -> Result<Vec<Position>, Error> {
    args.rest().iter().map(|it| parse_id(it, 0)).collect()
}

pub(super) fn delete(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let Some(mut stream) = tx.open(args.take()?, Type::Stream)? else {
        return Ok(Reply::Integer(0));
    };
    let count = stream.it.count;
    for id in parse_ids(args)? {
        if let Some(element) = find(tx, &stream.it, id) {
            tx.remove::<Elements>(&stream.it.item(id), &element);
            (stream.it.count, stream.it.deleted) = (stream.it.count - 1, stream.it.deleted.max(id));
        }
    }
    if stream.it.count == count {
        return Ok(Reply::Integer(0));
    }
    stream.it.low = edge(tx, &stream.it, Order::Up).map_or(stream.it.high, |it| it.0);
    Ok((count - tx.save(stream)).into())
}

/// `XRANGE` and `XREVRANGE`.
pub(super) fn range(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (key, one, other) = (args.take()?, args.take()?, args.take()?);
    let (order, first, last) =
        if args.name == "xrange" { (Order::Up, one, other) } else { (Order::Down, other, one) };
    let ids = (parse_bound(first, Order::Up)?, parse_bound(last, Order::Down)?);
    let count =
        if args.flag("count") { args.integer()?.try_into().unwrap_or(0) } else { usize::MAX };
    args.end()?;
    let Some(stream) = tx.collection(key, Type::Stream)? else {
        return Ok(Reply::Array(Vec::new()));
    };
    let found = entries(tx, &stream, ids, order, count);
    Ok(if count == 0 { Reply::NullArray } else { show_all(tx, &found) })
}

pub(super) fn set_id(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (key, id) = (args.take()?, parse_id(args.take()?, 0)?);
    let (mut added, mut deleted) = (None, Position(0));
    while let Some(option) = args.option() {
        match &*option {
            "entriesadded" => {
                added = Some(args.at_least(0, "ERR entries_added must be positive")? as u64);
            }
            "maxdeletedid" => deleted = parse_id(args.take()?, 0)?,
            _ => return Err(SYNTAX.into()),
        }
    }
    if id < deleted {
        return Err(
            "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id"
                .into(),
        );
    }
    let mut stream = tx.open(key, Type::Stream)?.ok_or(NO_KEY)?;
    if id < stream.it.deleted {
        return Err(
            "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id".into()
        );
    }
    if edge(tx, &stream.it, Order::Down).is_some_and(|it| id < it.0) {
        return Err(
            "ERR The ID specified in XSETID is smaller than the target stream top item".into()
        );
    }
    if added.is_some_and(|it| it < stream.it.count) {
        return Err(
            "ERR The entries_added specified in XSETID is smaller than the target stream length"
                .into(),
        );
    }
    let trimmed = (stream.it.item(Position(0)), stream.it.item(stream.it.low));
    if id < stream.it.low && !tx.scan::<Elements>(trimmed, Order::Up, 1).is_empty() {
        return Err("TRYAGAIN trimmed entries of the stream are still being removed".into());
    }
    (stream.it.high, stream.it.added) = (id, added.unwrap_or(stream.it.added));
    stream.it.deleted = if deleted == Position(0) { stream.it.deleted } else { deleted };
    tx.save(stream);
    Ok(Reply::ok())
}

/// The options of `XREAD` and `XREADGROUP`.
#[derive(Default)]
pub(super) struct StreamReadOptions<'a> {
    pub(super) count: usize,
    timeout_ms: Option<u64>,
    /// The group and the consumer.
    pub(super) reader: Option<(&'a [u8], &'a [u8])>,
    pub(super) is_unacknowledged: bool,
}

fn read_options<'a>(args: &mut Args<'a>) -> Result<StreamReadOptions<'a>, Error> {
    let (mut reading, is_group) = (
        StreamReadOptions { count: usize::MAX, ..StreamReadOptions::default() },
        args.name == "xreadgroup",
    );
    loop {
        match &*args.option().ok_or(SYNTAX)? {
            "count" => {
                reading.count =
                    args.integer()?.try_into().ok().filter(|it| *it > 0).unwrap_or(usize::MAX);
            }
            "block" => {
                let timeout = args.integer_or("ERR timeout is not an integer or out of range")?;
                reading.timeout_ms = Some(timeout.try_into().or(Err("ERR timeout is negative"))?);
            }
            "group" if is_group => {
                reading.reader = Some((args.take()?, groups::name(args.take()?)?));
            }
            "noack" if is_group => reading.is_unacknowledged = true,
            "streams" => break,
            _ => return Err(SYNTAX.into()),
        }
    }
    if args.left() == 0 || args.left() % 2 == 1 {
        let (name, new) = (args.name, if is_group { '>' } else { '$' });
        return Err(format!("ERR Unbalanced '{name}' list of streams: for each stream key an ID or '{new}' must be specified.").into());
    }
    if is_group && reading.reader.is_none() {
        return Err("ERR Missing GROUP option for XREADGROUP".into());
    }
    Ok(reading)
}

/// `XREAD` and `XREADGROUP`.
pub(super) fn read(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let reading = read_options(args)?;
    let keys = args.take_many(args.left() / 2)?;
    let (first_index, ids) = (args.at, args.rest());
    let (mut found, mut pinned) = (Vec::new(), Vec::new());
    if reading.reader.is_some() {
        found = groups::read(tx, &reading, keys, ids)?;
    }
    for (index, (key, id)) in
        (first_index..).zip(keys.iter().zip(ids)).filter(|_| reading.reader.is_none())
    {
        let stream = tx
            .collection(key, Type::Stream)
            .or_else(|it| if tx.session.is_retry { Ok(None) } else { Err(it) })?;
        let stream = stream.unwrap_or(Collection::new(0, Type::Stream));
        if *id == b"$" {
            pinned.push((
                index.try_into().expect("within the limit"),
                Binary(stream.high.to_string().into()),
            ));
            continue;
        }
        let new = match *id {
            b"+" => Vec::from_iter(edge(tx, &stream, Order::Down)),
            id => entries_after(tx, &stream, parse_id(id, 0)?, reading.count),
        };
        found.extend((!new.is_empty()).then(|| (Reply::bulk(key), show_all(tx, &new))));
    }

    if found.is_empty() {
        let timeout_ms = reading.timeout_ms.filter(|_| !tx.session.is_script);
        timeout_ms.inspect(|it| tx.block(keys, Type::Stream, *it));
        tx.blocked.iter_mut().for_each(|it| it.pinned.append(&mut pinned));
        return Ok(Reply::NullArray);
    }
    Ok(match tx.session.protocol {
        Protocol::Resp2 => {
            Reply::array(found.into_iter().map(|(key, entries)| Reply::array([key, entries])))
        }
        Protocol::Resp3 => Reply::Map(found),
    })
}

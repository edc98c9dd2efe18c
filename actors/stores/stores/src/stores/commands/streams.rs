//! Commands for streams and their consumer groups. An entry is the row of its id, with its fields and values as the words
//! of a call.

use entity::transaction::ScanOrder;
use resp::request::{RespCall, split_call};
use resp::{RespReply, RespVersion};

use crate::stores::blob::{Binary, ChunkedBytes};
use crate::stores::commands::dispatch::{
    Args, NO_KEY, RedisCommandError, RespResult, SYNTAX, shown, size,
};
use crate::stores::partition::rows::{
    Collection, CollectionType, ConsumerGroup, Consumers, Element, ElementPosition, Elements,
    Groups, ID_BYTES, Pending, PendingStreamEntry, RawRowKey, StreamConsumer,
};
use crate::stores::partition::tx::{RowCursor, Tx};
use crate::stores::types::TOPIC_BYTES_MAX;

const INVALID_ID: &str = "ERR Invalid stream ID specified as stream command argument";

/// `~` trims in multiples of this many entries, as Redis does by default.
const TRIM_STEP: usize = 100;

/// Most entries that `~` trims at once, unless a limit is given.
const TRIM_LIMIT: usize = 10_000;

/// Most entries whose rows a trim removes itself.
const TRIM_AT_ONCE_MAX: usize = 100;

pub(super) type StreamEntry = (ElementPosition, Element);

/// Trimming options of a stream.
struct StreamTrimOptions {
    /// Most entries that stay.
    length_max: u64,
    /// The first id that stays.
    id_min: ElementPosition,
    /// Most entries that go, if it is approximate.
    limit: Option<usize>,
}

/// Reads an id. `sequence` stands in where it has none.
pub(super) fn parse_id(word: &[u8], sequence: u64) -> Result<ElementPosition, RedisCommandError> {
    let text = str::from_utf8(word).or(Err(INVALID_ID))?;
    let whole =
        text.parse().ok().or_else(|| Some(ElementPosition::new(text.parse().ok()?, sequence)));
    Ok(whole.ok_or(INVALID_ID)?)
}

/// Reads the first or the last id of an interval: also `-`, `+`, and an id behind `(`, which is not part of it.
pub(super) fn parse_bound(
    word: &[u8],
    side: ScanOrder,
) -> Result<ElementPosition, RedisCommandError> {
    let (sequence, inward, error) = match side {
        ScanOrder::Up => (0, 1, "ERR invalid start ID for the interval"),
        ScanOrder::Down => (u64::MAX, -1, "ERR invalid end ID for the interval"),
    };
    match word {
        b"-" => Ok(ElementPosition(0)),
        b"+" => Ok(ElementPosition::MAX),
        [b'(', id @ ..] => {
            Ok(ElementPosition(parse_id(id, sequence)?.0.checked_add_signed(inward).ok_or(error)?))
        }
        _ => parse_id(word, sequence),
    }
}

pub(super) fn show_id(id: ElementPosition) -> RespReply {
    RespReply::bulk(id.to_string())
}

pub(super) fn show(tx: &mut Tx<'_>, (id, element): &StreamEntry) -> RespReply {
    let bytes = tx.load(&element.value);
    let words = split_call(&mut &bytes[..]).expect("stored as a call");
    tx.spend(10 * words.len() as u64);
    RespReply::array([show_id(*id), RespReply::array(words.into_iter().map(RespReply::bulk))])
}

pub(super) fn show_all(tx: &mut Tx<'_>, entries: &[StreamEntry]) -> RespReply {
    RespReply::array(entries.iter().map(|it| show(tx, it)))
}

/// At most this many entries from one id to another.
pub(super) fn entries(
    tx: &mut Tx<'_>,
    stream: &Collection,
    ids: (ElementPosition, ElementPosition),
    order: ScanOrder,
    count: usize,
) -> Vec<StreamEntry> {
    let rows = tx.scan::<Elements>(stream.items(ids.0.max(stream.low), ids.1), order, count);
    rows.into_iter().map(|(key, element)| (key.position(), element)).collect()
}

pub(super) fn find(tx: &mut Tx<'_>, stream: &Collection, id: ElementPosition) -> Option<Element> {
    tx.get::<Elements>(&stream.item(id)).filter(|_| id >= stream.low)
}

/// At most this many entries behind an id.
pub(super) fn entries_after(
    tx: &mut Tx<'_>,
    stream: &Collection,
    id: ElementPosition,
    count: usize,
) -> Vec<StreamEntry> {
    let ids = (id < stream.high).then(|| (ElementPosition(id.0 + 1), stream.high));
    ids.map_or_default(|it| entries(tx, stream, it, ScanOrder::Up, count))
}

/// The first or the last entry.
pub(super) fn edge(tx: &mut Tx<'_>, stream: &Collection, end: ScanOrder) -> Option<StreamEntry> {
    entries(tx, stream, (stream.low, stream.high), end, 1).pop()
}

/// Takes `MAXLEN` or `MINID` with what belongs to it, if that is next.
fn trim_options(args: &mut Args<'_>) -> Result<Option<StreamTrimOptions>, RedisCommandError> {
    let Ok(by) = args.end_of("maxlen", "minid") else { return Ok(None) };
    let is_approximate = !args.flag("=") && args.flag("~");
    let limit = is_approximate.then_some(TRIM_LIMIT);
    let mut trim = StreamTrimOptions { length_max: u64::MAX, id_min: ElementPosition(0), limit };
    match by {
        ScanOrder::Up => {
            trim.length_max =
                args.integer()?.try_into().or(Err("ERR The MAXLEN argument must be >= 0."))?;
        }
        ScanOrder::Down => trim.id_min = parse_id(args.take()?, 0)?,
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

/// Returns how many entries have gone. Many of them are only cut off by `low`, and left to the sweep.
fn trim_by(tx: &mut Tx<'_>, stream: &mut Collection, trim: &StreamTrimOptions) -> usize {
    let (all, limit) = (size(stream.count), trim.limit.unwrap_or(usize::MAX));
    let mut count = all.saturating_sub(size(trim.length_max)).min(limit);
    if trim.id_min > stream.low {
        let range = (stream.item(stream.low), stream.item(trim.id_min));
        let mut older = RowCursor::<Elements>::new(range, ScanOrder::Up, 8);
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
        entries(tx, stream, ids, ScanOrder::Up, count)
    } else {
        let (order, skipped) = if count <= all / 2 {
            (ScanOrder::Up, count - 1)
        } else {
            (ScanOrder::Down, all - count)
        };
        let mut rows = RowCursor::<Elements>::new(stream.items(ids.0, ids.1), order, skipped + 1);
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

pub(super) fn add(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, must_exist, trim) = (args.take()?, args.flag("nomkstream"), trim_options(args)?);
    let (must_exist, id) = (args.flag("nomkstream") || must_exist, args.take()?);
    let fields = args.pairs()?.as_flattened();
    if must_exist && tx.collection(key, CollectionType::Stream)?.is_none() {
        return Ok(RespReply::Null);
    }
    let mut stream = tx.open_or_create(key, CollectionType::Stream)?;
    let id = next_id(id, stream.it.high, tx.now)?;

    let value =
        ChunkedBytes::of_calls(&RespCall::of(fields).into_bytes(), &mut |it| Some(tx.chunk(it)));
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

/// The id that an argument requests: `*`, `MILLISECONDS-*`, or a whole one.
fn next_id(
    word: &[u8],
    last: ElementPosition,
    now: u64,
) -> Result<ElementPosition, RedisCommandError> {
    let exhausted = "ERR The stream has exhausted the last possible ID, unable to add more items";
    let next = ElementPosition(last.0.checked_add(1).ok_or(exhausted)?);
    let id = match word.strip_suffix(b"-*") {
        _ if word == b"*" => next.max(ElementPosition::new(now, 0)),
        Some(time) if !time.contains(&b'-') => {
            let first = parse_id(time, 0)?;
            if first.halves().0 == next.halves().0 { next } else { first }
        }
        Some(_) | None => parse_id(word, 0)?,
    };
    match id {
        ElementPosition(0) => Err("ERR The ID specified in XADD must be greater than 0-0".into()),
        _ if id <= last => {
            Err("ERR The ID specified in XADD is equal or smaller than the target stream top item"
                .into())
        }
        _ => Ok(id),
    }
}

pub(super) fn trim(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, trim) = (args.take()?, trim_options(args)?.ok_or(SYNTAX)?);
    args.end()?;
    let Some(mut stream) = tx.open(key, CollectionType::Stream)? else {
        return Ok(RespReply::Integer(0));
    };
    let removed = trim_by(tx, &mut stream.it, &trim);
    if removed > 0 {
        tx.save(stream);
    }
    Ok(removed.into())
}

pub(super) fn parse_ids(args: &mut Args<'_>) -> Result<Vec<ElementPosition>, RedisCommandError> {
    args.rest().iter().map(|it| parse_id(it, 0)).collect()
}

pub(super) fn delete(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let Some(mut stream) = tx.open(args.take()?, CollectionType::Stream)? else {
        return Ok(RespReply::Integer(0));
    };
    let count = stream.it.count;
    for id in parse_ids(args)? {
        if let Some(element) = find(tx, &stream.it, id) {
            tx.remove::<Elements>(&stream.it.item(id), &element);
            (stream.it.count, stream.it.deleted) = (stream.it.count - 1, stream.it.deleted.max(id));
        }
    }
    if stream.it.count == count {
        return Ok(RespReply::Integer(0));
    }
    stream.it.low = edge(tx, &stream.it, ScanOrder::Up).map_or(stream.it.high, |it| it.0);
    Ok((count - tx.save(stream)).into())
}

/// `XRANGE` and `XREVRANGE`.
pub(super) fn range(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, one, other) = (args.take()?, args.take()?, args.take()?);
    let (order, first, last) = if args.name == "xrange" {
        (ScanOrder::Up, one, other)
    } else {
        (ScanOrder::Down, other, one)
    };
    let ids = (parse_bound(first, ScanOrder::Up)?, parse_bound(last, ScanOrder::Down)?);
    let count =
        if args.flag("count") { args.integer()?.try_into().unwrap_or(0) } else { usize::MAX };
    args.end()?;
    let Some(stream) = tx.collection(key, CollectionType::Stream)? else {
        return Ok(RespReply::Array(Vec::new()));
    };
    let found = entries(tx, &stream, ids, order, count);
    Ok(if count == 0 { RespReply::NullArray } else { show_all(tx, &found) })
}

pub(super) fn set_id(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, id) = (args.take()?, parse_id(args.take()?, 0)?);
    let (mut added, mut deleted) = (None, ElementPosition(0));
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
    let mut stream = tx.open(key, CollectionType::Stream)?.ok_or(NO_KEY)?;
    if id < stream.it.deleted {
        return Err(
            "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id".into()
        );
    }
    if edge(tx, &stream.it, ScanOrder::Down).is_some_and(|it| id < it.0) {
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
    let trimmed = (stream.it.item(ElementPosition(0)), stream.it.item(stream.it.low));
    if id < stream.it.low && !tx.scan::<Elements>(trimmed, ScanOrder::Up, 1).is_empty() {
        return Err("TRYAGAIN trimmed entries of the stream are still being removed".into());
    }
    (stream.it.high, stream.it.added) = (id, added.unwrap_or(stream.it.added));
    stream.it.deleted = if deleted == ElementPosition(0) { stream.it.deleted } else { deleted };
    tx.save(stream);
    Ok(RespReply::ok())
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

fn read_options<'a>(args: &mut Args<'a>) -> Result<StreamReadOptions<'a>, RedisCommandError> {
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
                reading.reader = Some((args.take()?, name(args.take()?)?));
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
pub(super) fn read(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let reading = read_options(args)?;
    let keys = args.take_many(args.left() / 2)?;
    let (first_index, ids) = (args.at, args.rest());
    let (mut found, mut pinned) = (Vec::new(), Vec::new());
    if reading.reader.is_some() {
        found = read_as_group(tx, &reading, keys, ids)?;
    }
    for (index, (key, id)) in
        (first_index..).zip(keys.iter().zip(ids)).filter(|_| reading.reader.is_none())
    {
        let stream = tx
            .collection(key, CollectionType::Stream)
            .or_else(|it| if tx.session.is_retry { Ok(None) } else { Err(it) })?;
        let stream = stream.unwrap_or(Collection::new(0, CollectionType::Stream));
        if *id == b"$" {
            pinned.push((
                index.try_into().expect("within the limit"),
                Binary(stream.high.to_string().into()),
            ));
            continue;
        }
        let new = match *id {
            b"+" => Vec::from_iter(edge(tx, &stream, ScanOrder::Down)),
            id => entries_after(tx, &stream, parse_id(id, 0)?, reading.count),
        };
        found.extend((!new.is_empty()).then(|| (RespReply::bulk(key), show_all(tx, &new))));
    }

    if found.is_empty() {
        let timeout_ms = reading.timeout_ms.filter(|_| !tx.session.is_script);
        timeout_ms.inspect(|it| tx.block(keys, CollectionType::Stream, *it));
        tx.blocked.iter_mut().for_each(|it| it.pinned.append(&mut pinned));
        return Ok(RespReply::NullArray);
    }
    Ok(match tx.session.protocol {
        RespVersion::Resp2 => RespReply::array(
            found.into_iter().map(|(key, entries)| RespReply::array([key, entries])),
        ),
        RespVersion::Resp3 => RespReply::Map(found),
    })
}

// Consumer groups of streams: their consumers, and the entries that are pending.

const NO_STREAM: &str = "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.";

/// A group that is being read or changed. Changes end with [`OpenGroup::save`].
pub(super) struct OpenGroup {
    pub(super) stream: Collection,
    key: RawRowKey,
    pub(super) it: ConsumerGroup,
}

/// Checks the name of a group, a consumer or a channel.
pub(super) fn name(word: &[u8]) -> Result<&[u8], RedisCommandError> {
    let fits = word.len() <= TOPIC_BYTES_MAX;
    fits.then_some(word)
        .ok_or_else(|| format!("ERR a name has at most {TOPIC_BYTES_MAX} bytes").into())
}

fn missing(key: &[u8], group: &[u8]) -> String {
    format!("NOGROUP No such key '{}' or consumer group '{}'", shown(key), shown(group))
}

impl OpenGroup {
    pub(super) fn new(stream: Collection, (key, it): (RawRowKey, ConsumerGroup)) -> Self {
        Self { stream, key, it }
    }

    pub(super) fn find(
        tx: &mut Tx<'_>,
        key: &[u8],
        group: &[u8],
    ) -> Result<Option<Self>, RedisCommandError> {
        let Some(stream) = tx.collection(key, CollectionType::Stream)? else { return Ok(None) };
        let key = RawRowKey::of(stream.id).with(name(group)?);
        Ok(tx.get::<Groups>(&key).map(|it| Self { stream, key, it }))
    }

    pub(super) fn open(
        tx: &mut Tx<'_>,
        key: &[u8],
        group: &[u8],
    ) -> Result<Self, RedisCommandError> {
        Self::find(tx, key, group)?.ok_or_else(|| missing(key, group).into())
    }

    /// As [`OpenGroup::open`], with the error for a stream that is known to be there.
    pub(super) fn of_stream(
        tx: &mut Tx<'_>,
        key: &[u8],
        group: &[u8],
    ) -> Result<Self, RedisCommandError> {
        Self::find(tx, key, group)?.ok_or_else(|| {
            let (group, key) = (shown(group), shown(key));
            format!("NOGROUP No such consumer group '{group}' for key name '{key}'").into()
        })
    }

    pub(super) fn save(mut self, tx: &mut Tx<'_>) {
        if self.it.pending > 0 {
            self.it.low = self
                .deliveries(ElementPosition(0), ElementPosition::MAX, 1)
                .next(tx)
                .map_or(self.it.low, |it| it.0.position());
        }
        tx.cx().put::<Groups>(&self.key, &self.it);
    }

    /// Key prefix of its consumers and its pending entries.
    pub(super) fn prefix(&self) -> RawRowKey {
        RawRowKey::of(self.stream.id).with(self.it.id.to_be_bytes())
    }

    fn pending_key(&self, id: ElementPosition) -> RawRowKey {
        self.prefix().with(id.0.to_be_bytes())
    }

    /// The range of the pending entries from one id to another.
    pub(super) fn pending_range(
        &self,
        first: ElementPosition,
        last: ElementPosition,
    ) -> (RawRowKey, RawRowKey) {
        (self.pending_key(first.max(self.it.low)), self.pending_key(last).with([0]))
    }

    pub(super) fn deliveries(
        &self,
        first: ElementPosition,
        last: ElementPosition,
        rows: usize,
    ) -> RowCursor<Pending> {
        RowCursor::new(self.pending_range(first, last), ScanOrder::Up, rows)
    }

    /// At most this many pending entries from an id on that are wanted.
    pub(super) fn select(
        &self,
        tx: &mut Tx<'_>,
        (first, last): (ElementPosition, ElementPosition),
        count: usize,
        is_wanted: impl Fn(&PendingStreamEntry) -> bool,
    ) -> Vec<(ElementPosition, PendingStreamEntry)> {
        let mut cursor = self.deliveries(first, last, count);
        let wanted = std::iter::from_fn(|| cursor.next(tx)).filter(|it| is_wanted(&it.1));
        wanted.take(count).map(|(key, delivery)| (key.position(), delivery)).collect()
    }

    pub(super) fn delivery(
        &self,
        tx: &mut Tx<'_>,
        id: ElementPosition,
    ) -> Option<PendingStreamEntry> {
        tx.get::<Pending>(&self.pending_key(id))
    }

    /// Adds, changes or removes a pending entry, which was `old`.
    pub(super) fn replace(
        &mut self,
        tx: &mut Tx<'_>,
        id: ElementPosition,
        old: Option<&PendingStreamEntry>,
        new: Option<&PendingStreamEntry>,
    ) {
        tx.replace::<Pending>(&self.pending_key(id), old, new);
        self.it.low = if self.it.pending == 0 { id } else { self.it.low.min(id) };
        for (delivery, sign) in [(new, 1), (old, -1)] {
            let Some(delivery) = delivery else { continue };
            let key = self.prefix().with(&delivery.consumer.0);
            let mut consumer = tx.get::<Consumers>(&key).expect("a consumer goes with its entries");
            consumer.pending = consumer.pending.saturating_add_signed(sign);
            self.it.pending = self.it.pending.saturating_add_signed(sign);
            tx.cx().put::<Consumers>(&key, &consumer);
        }
    }

    /// Notes that a consumer of the stream with this name reads entries, and returns whether it is new.
    pub(super) fn see(&mut self, tx: &mut Tx<'_>, stream: &[u8], consumer: &[u8]) -> bool {
        let key = self.prefix().with(consumer);
        let old = tx.get::<Consumers>(&key);
        let new = StreamConsumer { seen_at: tx.now, ..old.unwrap_or_default() };
        tx.replace::<Consumers>(&key, old.as_ref(), Some(&new));
        if old.is_none() {
            self.it.consumers += 1;
            tx.notify("xgroup-createconsumer", stream);
        }
        old.is_none()
    }

    /// Notes that a consumer has got entries that are pending now.
    pub(super) fn note_active(&self, tx: &mut Tx<'_>, consumer: &[u8]) {
        let key = self.prefix().with(consumer);
        let old = tx.get::<Consumers>(&key).expect("it was seen before");
        let new = StreamConsumer { active_at: Some(tx.now), ..old };
        tx.cx().put::<Consumers>(&key, &new);
    }

    /// Delivers entries that no consumer has got yet.
    fn deliver(
        &mut self,
        tx: &mut Tx<'_>,
        reading: &StreamReadOptions<'_>,
        consumer: &[u8],
    ) -> Option<RespReply> {
        let new = entries_after(tx, &self.stream, self.it.last_delivered, reading.count);
        if new.is_empty() {
            return None;
        }
        let first = edge(tx, &self.stream, ScanOrder::Up).map(|it| it.0);
        for (id, _) in &new {
            let counted =
                exact_entries_read(self, first).filter(|_| Some(self.it.last_delivered) >= first);
            self.it.entries_read =
                counted.map(|it| it + 1).or_else(|| entries_up_to(&self.stream, first, *id));
            self.it.last_delivered = *id;
            if !reading.is_unacknowledged {
                let (old, new) = (
                    self.delivery(tx, *id),
                    PendingStreamEntry {
                        consumer: Binary(consumer.to_vec()),
                        at: tx.now,
                        count: 1,
                    },
                );
                self.replace(tx, *id, old.as_ref(), Some(&new));
            }
        }
        if !reading.is_unacknowledged {
            self.note_active(tx, consumer);
        }
        Some(show_all(tx, &new))
    }

    /// Delivers again what is pending for a consumer behind an id.
    fn redeliver(
        &mut self,
        tx: &mut Tx<'_>,
        count: usize,
        consumer: &[u8],
        after: ElementPosition,
    ) -> RespReply {
        let ids = (ElementPosition(after.0.saturating_add(1)), ElementPosition::MAX);
        let pending = self.select(tx, ids, count, |it| it.consumer.0 == consumer);
        RespReply::array(pending.into_iter().map(|(id, old)| {
            let Some(element) = find(tx, &self.stream, id) else {
                return RespReply::array([show_id(id), RespReply::NullArray]);
            };
            let new = PendingStreamEntry {
                at: tx.now,
                count: old.count.saturating_add(1),
                ..old.clone()
            };
            self.replace(tx, id, Some(&old), Some(&new));
            show(tx, &(id, element))
        }))
    }
}

/// The result of `XREADGROUP` for each key.
fn read_as_group(
    tx: &mut Tx<'_>,
    reading: &StreamReadOptions<'_>,
    keys: &[&[u8]],
    ids: &[&[u8]],
) -> Result<Vec<(RespReply, RespReply)>, RedisCommandError> {
    let Some((name, consumer)) = reading.reader else { return Ok(Vec::new()) };
    let mut afters = Vec::new();
    for (key, id) in keys.iter().zip(ids) {
        OpenGroup::find(tx, key, name)?
            .ok_or_else(|| missing(key, name) + " in XREADGROUP with GROUP option")?;
        afters.push((*id != b">").then(|| parse_id(id, 0)).transpose()?);
    }
    let mut found = Vec::new();
    for (key, after) in keys.iter().zip(afters) {
        let mut group = OpenGroup::open(tx, key, name)?;
        group.see(tx, key, consumer);
        let entries = match after {
            Some(after) => Some(group.redeliver(tx, reading.count, consumer, after)),
            None => group.deliver(tx, reading, consumer),
        };
        group.save(tx);
        found.extend(entries.map(|it| (RespReply::bulk(key), it)));
    }
    Ok(found)
}

pub(super) fn acknowledge(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let Some(mut group) = OpenGroup::find(tx, args.take()?, args.take()?)? else {
        return Ok(RespReply::Integer(0));
    };
    let before = group.it.pending;
    for id in parse_ids(args)? {
        if let Some(old) = group.delivery(tx, id) {
            group.replace(tx, id, Some(&old), None);
        }
    }
    let acknowledged = before - group.it.pending;
    group.save(tx);
    Ok(acknowledged.into())
}

/// `XGROUP`
pub(super) fn manage_groups(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let subcommand = args.option().unwrap_or_default();
    if !matches!(
        (&*subcommand, args.left()),
        ("create" | "setid", 3..) | ("destroy", 2) | ("createconsumer" | "delconsumer", 3)
    ) {
        return Err(args.subcommand_error());
    }
    let (key, group_name) = (args.take()?, name(args.take()?)?);
    if subcommand == "create" {
        return create(tx, args, key, group_name);
    }
    tx.collection(key, CollectionType::Stream)?.ok_or(NO_STREAM)?;
    if subcommand == "destroy" {
        return Ok(OpenGroup::find(tx, key, group_name)?
            .map(|it| destroy(tx, key, &it))
            .is_some()
            .into());
    }
    let mut group = OpenGroup::of_stream(tx, key, group_name)?;
    let word = name(args.take()?)?;
    let reply = match &*subcommand {
        "setid" => {
            (group.it.last_delivered, group.it.entries_read) =
                (start(word, &group.stream)?, entries_read(args)?);
            args.end()?;
            tx.signal_key(key, &group.stream);
            tx.notify("xgroup-setid", key);
            RespReply::ok()
        }
        "createconsumer" => (tx.get::<Consumers>(&group.prefix().with(word)).is_none()
            && group.see(tx, key, word))
        .into(),
        _ => delete_consumer(tx, key, &mut group, word).into(),
    };
    group.save(tx);
    Ok(reply)
}

fn start(word: &[u8], stream: &Collection) -> Result<ElementPosition, RedisCommandError> {
    if word == b"$" { Ok(stream.high) } else { parse_bound(word, ScanOrder::Up) }
}

fn entries_read(args: &mut Args<'_>) -> Result<Option<u64>, RedisCommandError> {
    match if args.flag("entriesread") { args.integer()? } else { -1 } {
        ..-1 => Err("ERR value for ENTRIESREAD must be positive or -1".into()),
        count => Ok(count.try_into().ok()),
    }
}

fn create(tx: &mut Tx<'_>, args: &mut Args<'_>, key: &[u8], name: &[u8]) -> RespResult {
    let (id, creates, entries_read) = (args.take()?, args.flag("mkstream"), entries_read(args)?);
    let creates = args.flag("mkstream") || creates;
    args.end()?;
    let is_new = tx.collection(key, CollectionType::Stream)?.is_none();
    if is_new && !creates {
        return Err(NO_STREAM.into());
    }
    let stream = tx.open_or_create(key, CollectionType::Stream)?;
    let (row, last_delivered) = (RawRowKey::of(stream.it.id).with(name), start(id, &stream.it)?);
    if tx.get::<Groups>(&row).is_some() {
        return Err("BUSYGROUP Consumer Group name already exists".into());
    }
    let group = ConsumerGroup {
        id: tx.next_id(),
        last_delivered,
        entries_read,
        consumers: 0,
        pending: 0,
        low: ElementPosition(0),
    };
    tx.insert::<Groups>(&row, &group);
    if is_new {
        tx.save(stream);
    }
    tx.notify("xgroup-create", key);
    Ok(RespReply::ok())
}

fn destroy(tx: &mut Tx<'_>, key: &[u8], group: &OpenGroup) {
    tx.remove::<Groups>(&group.key, &group.it);
    tx.discard::<Consumers>(group.prefix());
    tx.discard::<Pending>(group.prefix());
    tx.signal_key(key, &group.stream);
    tx.notify("xgroup-destroy", key);
}

/// Returns how many entries were pending for it.
fn delete_consumer(tx: &mut Tx<'_>, stream: &[u8], group: &mut OpenGroup, name: &[u8]) -> u64 {
    let key = group.prefix().with(name);
    let Some(consumer) = tx.get::<Consumers>(&key) else { return 0 };
    let count = size(consumer.pending);
    for (id, old) in group.select(tx, EVERY_ID, count, |it| it.consumer.0 == name) {
        group.replace(tx, id, Some(&old), None);
    }
    tx.remove::<Consumers>(&key, &consumer);
    group.it.consumers -= 1;
    tx.notify("xgroup-delconsumer", stream);
    consumer.pending
}

const EVERY_ID: (ElementPosition, ElementPosition) = (ElementPosition(0), ElementPosition::MAX);

/// The time of a consumer that has never been active.
const NEVER: RespReply = RespReply::Integer(-1);

/// How many entries a group has read, unless some that it has yet to read may have been deleted. `first` is the first entry.
pub(super) fn exact_entries_read(group: &OpenGroup, first: Option<ElementPosition>) -> Option<u64> {
    let is_fragmented = group.stream.deleted >= group.it.last_delivered.max(ElementPosition(1));
    group.it.entries_read.filter(|_| first.is_none() || !is_fragmented)
}

/// How many entries were added up to an id, if that can be known.
pub(super) fn entries_up_to(
    stream: &Collection,
    first: Option<ElementPosition>,
    id: ElementPosition,
) -> Option<u64> {
    if stream.added == 0 || id == stream.high || first.is_none() && id < stream.high {
        return Some(stream.added);
    }
    let first = first.filter(|it| stream.deleted < *it && id <= *it)?;
    Some(stream.added - stream.count + u64::from(id == first))
}

pub(super) fn consumers(tx: &mut Tx<'_>, group: &OpenGroup) -> Vec<(Vec<u8>, StreamConsumer)> {
    let rows = tx.scan::<Consumers>(group.prefix().prefixed(), ScanOrder::Up, usize::MAX);
    rows.into_iter().map(|(key, it)| (key.0[2 * ID_BYTES..].to_vec(), it)).collect()
}

pub(super) fn groups(tx: &mut Tx<'_>, stream: &Collection) -> Vec<(Vec<u8>, OpenGroup)> {
    let rows = tx.scan::<Groups>(RawRowKey::of(stream.id).prefixed(), ScanOrder::Up, usize::MAX);
    rows.into_iter()
        .map(|row| (row.0.0[ID_BYTES..].to_vec(), OpenGroup::new(*stream, row)))
        .collect()
}

fn progress(
    tx: &mut Tx<'_>,
    group @ OpenGroup { stream, it, .. }: &OpenGroup,
) -> [(&'static str, RespReply); 3] {
    let (first, last) = (edge(tx, stream, ScanOrder::Up).map(|it| it.0), it.last_delivered);
    let lag = if first.is_none_or(|first| last.max(stream.deleted) < first) {
        Some(stream.count.cast_signed())
    } else {
        let read = exact_entries_read(group, first).or_else(|| entries_up_to(stream, first, last));
        read.map(|it| stream.added.wrapping_sub(it).cast_signed())
    };
    [
        ("last-delivered-id", show_id(last)),
        ("entries-read", it.entries_read.into()),
        ("lag", lag.into()),
    ]
}

pub(super) fn info(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let subcommand = args.option().unwrap_or_default();
    if !matches!((&*subcommand, args.left()), ("stream", 1..) | ("groups", 1) | ("consumers", 2)) {
        return Err(args.subcommand_error());
    }
    let key = args.take()?;
    let stream = tx.collection(key, CollectionType::Stream)?.ok_or(NO_KEY)?;
    if subcommand == "consumers" {
        let (group, now) = (OpenGroup::of_stream(tx, key, args.take()?)?, tx.now);
        return Ok(RespReply::array(consumers(tx, &group).into_iter().map(|(name, it)| {
            let idle = now.saturating_sub(it.seen_at);
            RespReply::fields([
                ("name", name.into()),
                ("pending", it.pending.into()),
                ("idle", idle.into()),
                ("inactive", it.active_at.map_or(NEVER, |it| now.saturating_sub(it).into())),
            ])
        })));
    }
    if subcommand == "groups" {
        return Ok(RespReply::array(groups(tx, &stream).into_iter().map(|(name, group)| {
            let counts = [
                ("name", name.into()),
                ("consumers", group.it.consumers.into()),
                ("pending", group.it.pending.into()),
            ];
            RespReply::fields(counts.into_iter().chain(progress(tx, &group)))
        })));
    }
    let is_full = args.flag("full");
    let count =
        if is_full && args.flag("count") { args.integer()?.try_into().unwrap_or(10) } else { 10 };
    args.end()?;
    Ok(show_stream(tx, &stream, is_full.then_some(if count == 0 { usize::MAX } else { count })))
}

/// With `count`, it lists at most this many of everything.
fn show_stream(tx: &mut Tx<'_>, stream: &Collection, count: Option<usize>) -> RespReply {
    let (first, groups) = (edge(tx, stream, ScanOrder::Up), groups(tx, stream));
    // Each entry is a row, and so a key and a node of the tree that Redis reports.
    let mut fields = vec![
        ("length", stream.count.into()),
        ("radix-tree-keys", stream.count.into()),
        ("radix-tree-nodes", stream.count.into()),
        ("last-generated-id", show_id(stream.high)),
        ("max-deleted-entry-id", show_id(stream.deleted)),
        ("entries-added", stream.added.into()),
        ("recorded-first-entry-id", show_id(first.as_ref().map_or(ElementPosition(0), |it| it.0))),
    ];
    if let Some(count) = count {
        let entries = entries(tx, stream, EVERY_ID, ScanOrder::Up, count);
        fields.push(("entries", show_all(tx, &entries)));
        fields.push((
            "groups",
            RespReply::array(
                groups.into_iter().map(|(name, it)| show_group(tx, name.into(), &it, count)),
            ),
        ));
    } else {
        let [first, last] =
            [first, edge(tx, stream, ScanOrder::Down)].map(|it| it.map(|it| show(tx, &it)).into());
        fields.extend([
            ("groups", groups.len().into()),
            ("first-entry", first),
            ("last-entry", last),
        ]);
    }
    RespReply::fields(fields)
}

fn show_group(tx: &mut Tx<'_>, name: RespReply, group: &OpenGroup, count: usize) -> RespReply {
    let pending = |tx: &mut Tx<'_>, of: Option<&[u8]>| {
        let found =
            group.select(tx, EVERY_ID, count, |it| of.is_none_or(|name| name == it.consumer.0));
        RespReply::array(found.into_iter().map(
            |(id, PendingStreamEntry { consumer, at, count })| {
                let consumer = of.is_none().then(|| consumer.0.into());
                RespReply::array(
                    [show_id(id)].into_iter().chain(consumer).chain([at.into(), count.into()]),
                )
            },
        ))
    };
    let consumers = RespReply::array(consumers(tx, group).into_iter().map(|(name, it)| {
        let pending = pending(tx, Some(&name));
        RespReply::fields([
            ("name", name.into()),
            ("seen-time", it.seen_at.into()),
            ("active-time", it.active_at.map_or(NEVER, RespReply::from)),
            ("pel-count", it.pending.into()),
            ("pending", pending),
        ])
    }));
    let rest = [
        ("pel-count", group.it.pending.into()),
        ("pending", pending(tx, None)),
        ("consumers", consumers),
    ];
    RespReply::fields([("name", name)].into_iter().chain(progress(tx, group)).chain(rest))
}

/// Pending entries that `XAUTOCLAIM` scans for each that it may claim. Source: Redis.
const ATTEMPTS_PER_CLAIM: usize = 10;

/// The options of a claim.
struct ClaimOptions<'a> {
    consumer: &'a [u8],
    idle_min: u64,
    /// The time of the delivery.
    at: u64,
    /// The count of deliveries, if it is given.
    count: Option<u64>,
    is_forced: bool,
    is_id_only: bool,
}

enum ClaimOutcome {
    Yes(RespReply),
    No,
    /// The entry is gone, and no longer pending.
    Deleted,
}

fn milliseconds(args: &mut Args<'_>) -> Result<u64, RedisCommandError> {
    Ok(args.integer()?.try_into().unwrap_or(0))
}

impl<'a> ClaimOptions<'a> {
    fn take(args: &mut Args<'a>, now: u64) -> Result<Self, RedisCommandError> {
        let (consumer, idle_min) = (name(args.take()?)?, milliseconds(args)?);
        Ok(Self { consumer, idle_min, at: now, count: None, is_forced: false, is_id_only: false })
    }

    fn apply(&self, tx: &mut Tx<'_>, group: &mut OpenGroup, id: ElementPosition) -> ClaimOutcome {
        let old = group.delivery(tx, id);
        let Some(element) = find(tx, &group.stream, id) else {
            old.inspect(|it| group.replace(tx, id, Some(it), None));
            return ClaimOutcome::Deleted;
        };
        if old.as_ref().map_or(!self.is_forced, |it| tx.now.saturating_sub(it.at) < self.idle_min) {
            return ClaimOutcome::No;
        }
        let counted =
            old.as_ref().map_or(1, |it| it.count).saturating_add((!self.is_id_only).into());
        let new = PendingStreamEntry {
            consumer: Binary(self.consumer.to_vec()),
            at: self.at.min(tx.now),
            count: self.count.unwrap_or(counted),
        };
        group.note_active(tx, self.consumer);
        group.replace(tx, id, old.as_ref(), Some(&new));
        ClaimOutcome::Yes(if self.is_id_only { show_id(id) } else { show(tx, &(id, element)) })
    }
}

pub(super) fn claim(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let key = args.take()?;
    let mut group = OpenGroup::open(tx, key, args.take()?)?;
    let (mut claim, mut ids) = (ClaimOptions::take(args, tx.now)?, Vec::new());
    while let Ok(word) = args.take() {
        match &*word.to_ascii_lowercase() {
            b"idle" => claim.at = tx.now.saturating_sub(milliseconds(args)?),
            b"time" => claim.at = milliseconds(args)?,
            b"retrycount" => claim.count = args.integer()?.try_into().ok(),
            b"force" => claim.is_forced = true,
            b"justid" => claim.is_id_only = true,
            b"lastid" => {
                group.it.last_delivered = group.it.last_delivered.max(parse_id(args.take()?, 0)?);
            }
            _ => ids.push(parse_id(word, 0)?),
        }
    }
    group.see(tx, key, claim.consumer);
    let mut claimed = Vec::new();
    for id in ids {
        if let ClaimOutcome::Yes(reply) = claim.apply(tx, &mut group, id) {
            claimed.push(reply);
        }
    }
    group.save(tx);
    Ok(RespReply::Array(claimed))
}

pub(super) fn auto_claim(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    const COUNT: &str = "ERR COUNT must be > 0";
    let (key, group, mut claim) = (args.take()?, args.take()?, ClaimOptions::take(args, tx.now)?);
    let (first, mut count) = (parse_bound(args.take()?, ScanOrder::Up)?, 100);
    while let Some(option) = args.option() {
        match &*option {
            "count" => count = args.at_least(1, COUNT)?,
            "justid" => claim.is_id_only = true,
            _ => return Err(SYNTAX.into()),
        }
    }
    let mut attempts = count.checked_mul(ATTEMPTS_PER_CLAIM).ok_or(COUNT)?;
    let mut group = OpenGroup::open(tx, key, group)?;
    group.see(tx, key, claim.consumer);
    let mut cursor = group.deliveries(first, ElementPosition::MAX, count + 1);
    let (mut claimed, mut deleted) = (Vec::new(), Vec::new());
    let next = loop {
        let Some(id) = cursor.next(tx).map(|it| it.0.position()) else { break ElementPosition(0) };
        if attempts == 0 || claimed.len() + deleted.len() == count {
            break id;
        }
        attempts -= 1;
        match claim.apply(tx, &mut group, id) {
            ClaimOutcome::Yes(reply) => claimed.push(reply),
            ClaimOutcome::Deleted => deleted.push(show_id(id)),
            ClaimOutcome::No => {}
        }
    };
    group.save(tx);
    Ok(RespReply::array([show_id(next), RespReply::Array(claimed), RespReply::Array(deleted)]))
}

pub(super) fn pending(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, group) = (args.take()?, args.take()?);
    if args.left() == 0 {
        let group = OpenGroup::open(tx, key, group)?;
        return Ok(summary(tx, &group));
    }
    let idle_min = if args.flag("idle") { milliseconds(args)? } else { 0 };
    let ids =
        (parse_bound(args.take()?, ScanOrder::Up)?, parse_bound(args.take()?, ScanOrder::Down)?);
    let (count, consumer, now) =
        (args.integer()?.try_into().unwrap_or(0), args.take().ok(), tx.now);
    args.end()?;
    let idle = |it: &PendingStreamEntry| now.saturating_sub(it.at);
    let is_wanted = |it: &PendingStreamEntry| {
        idle(it) >= idle_min && consumer.is_none_or(|name| name == it.consumer.0)
    };
    let found = OpenGroup::open(tx, key, group)?.select(tx, ids, count, is_wanted);
    let show = |(id, it): &(_, PendingStreamEntry)| {
        RespReply::array([
            show_id(*id),
            RespReply::bulk(&it.consumer.0),
            idle(it).into(),
            it.count.into(),
        ])
    };
    Ok(RespReply::array(found.iter().map(show)))
}

fn summary(tx: &mut Tx<'_>, group: &OpenGroup) -> RespReply {
    let [first, last] = [ScanOrder::Up, ScanOrder::Down].map(|end| {
        let edge = tx
            .scan::<Pending>(group.pending_range(ElementPosition(0), ElementPosition::MAX), end, 1)
            .pop();
        edge.map(|it| show_id(it.0.position())).into()
    });
    let busy = consumers(tx, group).into_iter().filter(|it| it.1.pending > 0);
    let busy = busy.map(|(name, it)| RespReply::array([name, it.pending.to_string().into_bytes()]));
    let busy = if group.it.pending == 0 { RespReply::NullArray } else { RespReply::array(busy) };
    RespReply::array([group.it.pending.into(), first, last, busy])
}

//! `DUMP` and `RESTORE`, with the payloads of Redis. Its `MIGRATE` sends `RESTORE`.

use std::collections::BTreeMap;

use entity::transaction::ScanOrder;
use resp::RespReply;
use resp::request::{RespCall, split_call};

use crate::stores::blob::{Binary, ChunkedBytes};
use crate::stores::commands::dispatch::{Args, RedisCommandError, RespResult, SYNTAX, size};
use crate::stores::commands::streams::{self, OpenGroup};
use crate::stores::commands::{positions, sorted_sets};
use crate::stores::partition::members::CollectionMember;
use crate::stores::partition::rows::{
    Collection, CollectionType, ConsumerGroup, Consumers, Element, ElementPosition, Elements,
    Groups, KeyContents, Pending, PendingStreamEntry, RawRowKey, StreamConsumer,
};
use crate::stores::partition::tx::{ROW_BYTES, Tx};

#[derive(Default)]
struct RestoreOptions {
    replaces: bool,
    is_absolute: bool,
    idle_seconds: Option<u64>,
    uses: Option<u8>,
}

pub(super) fn dump(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let value = tx.entry(args.take()?).record.map(|it| read_value(tx, &it.value));
    Ok(value.filter(|it| !it.is_empty()).map(|it| rdb::payload::of(&it)).into())
}

pub(super) fn restore(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, ttl, payload, options) = (args.take()?, args.integer(), args.take()?, options(args)?);
    let entry = tx.entry(key);
    if entry.record.is_some() && !options.replaces {
        return Err("BUSYKEY Target key name already exists.".into());
    }
    let ttl = u64::try_from(ttl?).or(Err("ERR Invalid TTL value, must be >= 0"))?;
    let expires_at = (ttl > 0).then_some(ttl + if options.is_absolute { 0 } else { tx.now });
    if expires_at.is_some_and(|it| i64::try_from(it).is_err()) {
        return Err("ERR invalid expire time in 'restore' command".into());
    }
    tx.spend_bytes(payload.len());
    // A compressed payload may be a hundredth of its value.
    let mut value =
        rdb::payload::value(payload, tx.limits.loaded / 2).map_err(|it| refusal(&it))?;
    tx.spend_bytes(value.strings().map(Vec::len).sum());
    value.expire_fields(tx.now);

    if value.is_empty() || expires_at.is_some_and(|it| it <= tx.now) {
        tx.delete(entry);
    } else {
        let value = write_value(tx, value)?;
        tx.set(entry, value, expires_at);
        tx.set_use(key, options.idle_seconds, options.uses);
    }
    Ok(RespReply::ok())
}

fn options(args: &mut Args<'_>) -> Result<RestoreOptions, RedisCommandError> {
    let mut options = RestoreOptions::default();
    while let Some(option) = args.option() {
        match &*option {
            "replace" => options.replaces = true,
            "absttl" => options.is_absolute = true,
            "idletime" if options.uses.is_none() => {
                let error = "ERR Invalid IDLETIME value, must be >= 0";
                options.idle_seconds = Some(args.integer()?.try_into().or(Err(error))?);
            }
            "freq" if options.idle_seconds.is_none() => {
                let error = "ERR Invalid FREQ value, must be >= 0 and <= 255";
                options.uses = Some(args.integer()?.try_into().or(Err(error))?);
            }
            _ => return Err(SYNTAX.into()),
        }
    }
    Ok(options)
}

fn refusal(error: &rdb::RdbError) -> RedisCommandError {
    use rdb::RdbError::{
        Checksum, Header, Io, Malformed, Tag, TooLarge, Trailing, Truncated, Unsupported, Version,
    };
    match error {
        Checksum | Version(_) => "ERR DUMP payload version or checksum are wrong".into(),
        Header | Io(_) | Malformed(_) | Trailing | Truncated => "ERR Bad data format".into(),
        Tag(_) | Unsupported(_) => format!("ERR Bad data format: {error}").into(),
        TooLarge(_) => format!("ERR command too large: {error}").into(),
    }
}

fn read_value(tx: &mut Tx<'_>, value: &KeyContents) -> rdb::RdbValue {
    let of = match value {
        KeyContents::String(blob) => return rdb::RdbValue::String(tx.load(blob)),
        KeyContents::Collection(collection) => collection,
    };
    tx.reserve(size(of.count).saturating_mul(ROW_BYTES));
    match of.kind {
        CollectionType::String => {
            rdb::RdbValue::String(tx.string(value).expect("it has that type"))
        }
        CollectionType::List => {
            let items = positions::items(tx, of, 0, of.count);
            rdb::RdbValue::List(items.into_iter().map(|it| tx.load(&it.1.value)).collect())
        }
        CollectionType::Set => {
            rdb::RdbValue::Set(tx.members(of).into_iter().map(|it| it.name).collect())
        }
        CollectionType::SortedSet => {
            let scored = |it: CollectionMember| (it.name, sorted_sets::score_of(it.element.number));
            rdb::RdbValue::SortedSet(tx.members(of).into_iter().map(scored).collect())
        }
        CollectionType::Hash => {
            let fields = tx.members(of).into_iter().map(|CollectionMember { name, element }| {
                let (value, expires_at) = (tx.load(&element.value), tx.field_expiry(of, &name));
                rdb::RdbHashField { name, value, expires_at }
            });
            rdb::RdbValue::Hash(fields.collect())
        }
        CollectionType::Stream => rdb::RdbValue::Stream(read_stream(tx, of)),
    }
}

/// Writes the rows of a value. It refuses before the first of them.
fn write_value(tx: &mut Tx<'_>, value: rdb::RdbValue) -> Result<KeyContents, RedisCommandError> {
    Ok(KeyContents::Collection(Box::new(match value {
        rdb::RdbValue::String(bytes) => return Ok(KeyContents::String(tx.store(&bytes))),
        rdb::RdbValue::List(items) => {
            let mut list = tx.create(CollectionType::List);
            let items: Vec<_> = items.into_iter().map(|it| tx.store(&it)).collect();
            positions::extend(tx, &mut list, ScanOrder::Down, items);
            list
        }
        rdb::RdbValue::Set(members) => {
            let mut set = tx.create(CollectionType::Set);
            for name in members {
                tx.put_member(&mut set, &name, &[]);
            }
            set
        }
        rdb::RdbValue::SortedSet(members) => {
            let mut set = tx.create(CollectionType::SortedSet);
            sorted_sets::extend(tx, &mut set, members);
            set
        }
        rdb::RdbValue::Hash(fields) => write_hash(tx, fields),
        rdb::RdbValue::Stream(stream) => write_stream(tx, stream)?,
    })))
}

fn write_hash(tx: &mut Tx<'_>, fields: Vec<rdb::RdbHashField>) -> Collection {
    let mut hash = tx.create(CollectionType::Hash);
    for field in fields {
        tx.put_member(&mut hash, &field.name, &field.value);
        tx.set_field_expiry(&mut hash, &field.name, field.expires_at);
    }
    hash
}

fn read_stream(tx: &mut Tx<'_>, stream: &Collection) -> rdb::RdbStream {
    let entries =
        streams::entries(tx, stream, (stream.low, stream.high), ScanOrder::Up, usize::MAX);
    let groups = streams::groups(tx, stream);
    let entries = entries.into_iter().map(|(id, element)| {
        let bytes = tx.load(&element.value);
        let words = split_call(&mut &bytes[..]).expect("stored as a call");
        (id.0, words.into_iter().map(<[u8]>::to_vec).collect())
    });
    rdb::RdbStream {
        entries: entries.collect(),
        last_id: stream.high.0,
        deleted_id: stream.deleted.0,
        added: stream.added,
        groups: groups.into_iter().map(|(name, it)| (name, read_group(tx, &it))).collect(),
    }
}

fn read_group(tx: &mut Tx<'_>, group: &OpenGroup) -> rdb::RdbConsumerGroup {
    let pending =
        group.select(tx, (ElementPosition(0), ElementPosition::MAX), usize::MAX, |_| true);
    let pending = pending.into_iter().map(|(id, PendingStreamEntry { consumer, at, count })| {
        (id.0, rdb::RdbPendingEntry { consumer: consumer.0, at, count })
    });
    let consumers = streams::consumers(tx, group);
    rdb::RdbConsumerGroup {
        last_id: group.it.last_delivered.0,
        entries_read: group.it.entries_read,
        consumers: consumers.into_iter().map(|(name, it)| (name, it.seen_at)).collect(),
        pending: pending.collect(),
    }
}

fn write_stream(tx: &mut Tx<'_>, from: rdb::RdbStream) -> Result<Collection, RedisCommandError> {
    for name in from.groups.iter().flat_map(|(name, it)| it.consumers.keys().chain([name])) {
        streams::name(name)?;
    }

    let stream = Collection {
        count: from.entries.len() as u64,
        added: from.added,
        high: ElementPosition(from.last_id),
        deleted: ElementPosition(from.deleted_id),
        ..tx.create(CollectionType::Stream)
    };
    for (id, words) in from.entries {
        let value = ChunkedBytes::of_calls(&RespCall::of(&words).into_bytes(), &mut |it| {
            Some(tx.chunk(it))
        });
        tx.insert::<Elements>(
            &stream.item(ElementPosition(id)),
            &Element { value, ..Element::default() },
        );
    }
    for (name, group) in &from.groups {
        write_group(tx, stream, name, group);
    }
    Ok(stream)
}

fn write_group(tx: &mut Tx<'_>, stream: Collection, name: &[u8], from: &rdb::RdbConsumerGroup) {
    let key = RawRowKey::of(stream.id).with(name);
    let group = ConsumerGroup {
        id: tx.next_id(),
        last_delivered: ElementPosition(from.last_id),
        entries_read: from.entries_read,
        consumers: from.consumers.len() as u64,
        pending: from.pending.len() as u64,
        low: ElementPosition(0),
    };
    tx.insert::<Groups>(&key, &group);
    let (group, mut counts) = (OpenGroup::new(stream, (key, group)), BTreeMap::new());
    for (id, it) in &from.pending {
        let delivery = PendingStreamEntry {
            consumer: Binary(it.consumer.clone()),
            at: it.at,
            count: it.count,
        };
        tx.insert::<Pending>(&group.prefix().with(id.to_be_bytes()), &delivery);
        *counts.entry(&it.consumer).or_insert(0) += 1;
    }
    for (name, &seen_at) in &from.consumers {
        let pending = counts.remove(name).unwrap_or(0);
        let consumer = StreamConsumer { seen_at, active_at: Some(seen_at), pending };
        tx.insert::<Consumers>(&group.prefix().with(name), &consumer);
    }
}

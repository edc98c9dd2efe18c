//! Converts between the rows of a stream and its value in `DUMP` and `RESTORE`.

use std::collections::BTreeMap;

use entity::transaction::Order;
use resp::request::{Call, split_call};

use super::args::Error;
use super::groups::{self, OpenGroup};
use super::{stream_info, streams};
use crate::stores::api::{Binary, Blob};
use crate::stores::partition::rows::{
    Collection, Consumer, Consumers, Delivery, Element, Elements, Group, Groups, Pending, Position,
    Raw, Type,
};
use crate::stores::partition::tx::Tx;

pub(super) fn read_stream(tx: &mut Tx<'_>, stream: &Collection) -> rdb::Stream {
    let entries = streams::entries(tx, stream, (stream.low, stream.high), Order::Up, usize::MAX);
    let groups = stream_info::groups(tx, stream);
    let entries = entries.into_iter().map(|(id, element)| {
        let bytes = tx.load(&element.value);
        let words = split_call(&mut &bytes[..]).expect("stored as a call");
        (id.0, words.into_iter().map(<[u8]>::to_vec).collect())
    });
    rdb::Stream {
        entries: entries.collect(),
        last_id: stream.high.0,
        deleted_id: stream.deleted.0,
        added: stream.added,
        groups: groups.into_iter().map(|(name, it)| (name, read_group(tx, &it))).collect(),
    }
}

fn read_group(tx: &mut Tx<'_>, group: &OpenGroup) -> rdb::Group {
    let pending = group.select(tx, (Position(0), Position::MAX), usize::MAX, |_| true);
    let pending = pending.into_iter().map(|(id, Delivery { consumer, at, count })| {
        (id.0, rdb::Delivery { consumer: consumer.0, at, count })
    });
    let consumers = stream_info::consumers(tx, group);
    rdb::Group {
        last_id: group.it.last_delivered.0,
        entries_read: group.it.entries_read,
        consumers: consumers.into_iter().map(|(name, it)| (name, it.seen_at)).collect(),
        pending: pending.collect(),
    }
}

pub(super) fn write_stream(tx: &mut Tx<'_>, from: rdb::Stream) -> Result<Collection, Error> {
    for name in from.groups.iter().flat_map(|(name, it)| it.consumers.keys().chain([name])) {
        groups::name(name)?;
    }

    let stream = Collection {
        count: from.entries.len() as u64,
        added: from.added,
        high: Position(from.last_id),
        deleted: Position(from.deleted_id),
        ..tx.create(Type::Stream)
    };
    for (id, words) in from.entries {
        let value = Blob::of_calls(&Call::of(&words).into_bytes(), &mut |it| Some(tx.chunk(it)));
        tx.insert::<Elements>(&stream.item(Position(id)), &Element { value, ..Element::default() });
    }
    for (name, group) in &from.groups {
        write_group(tx, stream, name, group);
    }
    Ok(stream)
}

fn write_group(tx: &mut Tx<'_>, stream: Collection, name: &[u8], from: &rdb::Group) {
    let key = Raw::of(stream.id).with(name);
    let group = Group {
        id: tx.next_id(),
        last_delivered: Position(from.last_id),
        entries_read: from.entries_read,
        consumers: from.consumers.len() as u64,
        pending: from.pending.len() as u64,
        low: Position(0),
    };
    tx.insert::<Groups>(&key, &group);
    let (group, mut counts) = (OpenGroup::new(stream, (key, group)), BTreeMap::new());
    for (id, it) in &from.pending {
        let delivery =
            Delivery { consumer: Binary(it.consumer.clone()), at: it.at, count: it.count };
        tx.insert::<Pending>(&group.prefix().with(id.to_be_bytes()), &delivery);
        *counts.entry(&it.consumer).or_insert(0) += 1;
    }
    for (name, &seen_at) in &from.consumers {
        let pending = counts.remove(name).unwrap_or(0);
        let consumer = Consumer { seen_at, active_at: Some(seen_at), pending };
        tx.insert::<Consumers>(&group.prefix().with(name), &consumer);
    }
}

//! `XINFO`, and how far a group is behind.

use entity::transaction::Order;
use resp::Reply;

use crate::stores::commands::dispatch::{Answer, Args, NO_KEY};
use crate::stores::commands::groups::OpenGroup;
use crate::stores::commands::streams::{self, edge, show_id};
use crate::stores::partition::rows::{
    Collection, Consumer, Consumers, Delivery, Groups, ID_BYTES, Position, Raw, Type,
};
use crate::stores::partition::tx::Tx;

const EVERY_ID: (Position, Position) = (Position(0), Position::MAX);

/// The time of a consumer that has never been active.
const NEVER: Reply = Reply::Integer(-1);

/// How many entries a group has read, unless some that it has yet to read may have been deleted. `first` is the first entry.
pub(super) fn exact_entries_read(group: &OpenGroup, first: Option<Position>) -> Option<u64> {
    let is_fragmented = group.stream.deleted >= group.it.last_delivered.max(Position(1));
    group.it.entries_read.filter(|_| first.is_none() || !is_fragmented)
}

/// How many entries were added up to an id, if that can be known.
pub(super) fn entries_up_to(
    stream: &Collection,
    first: Option<Position>,
    id: Position,
) -> Option<u64> {
    if stream.added == 0 || id == stream.high || first.is_none() && id < stream.high {
        return Some(stream.added);
    }
    let first = first.filter(|it| stream.deleted < *it && id <= *it)?;
    Some(stream.added - stream.count + u64::from(id == first))
}

pub(super) fn consumers(tx: &mut Tx<'_>, group: &OpenGroup) -> Vec<(Vec<u8>, Consumer)> {
    let rows = tx.scan::<Consumers>(group.prefix().prefixed(), Order::Up, usize::MAX);
    rows.into_iter().map(|(key, it)| (key.0[2 * ID_BYTES..].to_vec(), it)).collect()
}

pub(super) fn groups(tx: &mut Tx<'_>, stream: &Collection) -> Vec<(Vec<u8>, OpenGroup)> {
    let rows = tx.scan::<Groups>(Raw::of(stream.id).prefixed(), Order::Up, usize::MAX);
    rows.into_iter()
        .map(|row| (row.0.0[ID_BYTES..].to_vec(), OpenGroup::new(*stream, row)))
        .collect()
}

fn progress(
    tx: &mut Tx<'_>,
    group @ OpenGroup { stream, it, .. }: &OpenGroup,
) -> [(&'static str, Reply); 3] {
    let (first, last) = (edge(tx, stream, Order::Up).map(|it| it.0), it.last_delivered);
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

pub(super) fn info(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let subcommand = args.option().unwrap_or_default();
    if !matches!((&*subcommand, args.left()), ("stream", 1..) | ("groups", 1) | ("consumers", 2)) {
        return Err(args.subcommand_error());
    }
    let key = args.take()?;
    let stream = tx.collection(key, Type::Stream)?.ok_or(NO_KEY)?;
    if subcommand == "consumers" {
        let (group, now) = (OpenGroup::of_stream(tx, key, args.take()?)?, tx.now);
        return Ok(Reply::array(consumers(tx, &group).into_iter().map(|(name, it)| {
            let idle = now.saturating_sub(it.seen_at);
            Reply::fields([
                ("name", name.into()),
                ("pending", it.pending.into()),
                ("idle", idle.into()),
                ("inactive", it.active_at.map_or(NEVER, |it| now.saturating_sub(it).into())),
            ])
        })));
    }
    if subcommand == "groups" {
        return Ok(Reply::array(groups(tx, &stream).into_iter().map(|(name, group)| {
            let counts = [
                ("name", name.into()),
                ("consumers", group.it.consumers.into()),
                ("pending", group.it.pending.into()),
            ];
            Reply::fields(counts.into_iter().chain(progress(tx, &group)))
        })));
    }
    let is_full = args.flag("full");
    let count =
        if is_full && args.flag("count") { args.integer()?.try_into().unwrap_or(10) } else { 10 };
    args.end()?;
    Ok(show_stream(tx, &stream, is_full.then_some(if count == 0 { usize::MAX } else { count })))
}

/// With `count`, it lists at most so many of everything.
fn show_stream(tx: &mut Tx<'_>, stream: &Collection, count: Option<usize>) -> Reply {
    let (first, groups) = (edge(tx, stream, Order::Up), groups(tx, stream));
    // Each entry is a row, and so a key and a node of the tree that Redis reports.
    let mut fields = vec![
        ("length", stream.count.into()),
        ("radix-tree-keys", stream.count.into()),
        ("radix-tree-nodes", stream.count.into()),
        ("last-generated-id", show_id(stream.high)),
        ("max-deleted-entry-id", show_id(stream.deleted)),
        ("entries-added", stream.added.into()),
        ("recorded-first-entry-id", show_id(first.as_ref().map_or(Position(0), |it| it.0))),
    ];
    if let Some(count) = count {
        let entries = streams::entries(tx, stream, EVERY_ID, Order::Up, count);
        fields.push(("entries", streams::show_all(tx, &entries)));
        fields.push((
            "groups",
            Reply::array(
                groups.into_iter().map(|(name, it)| show_group(tx, name.into(), &it, count)),
            ),
        ));
    } else {
        let [first, last] = [first, edge(tx, stream, Order::Down)]
            .map(|it| it.map(|it| streams::show(tx, &it)).into());
        fields.extend([
            ("groups", groups.len().into()),
            ("first-entry", first),
            ("last-entry", last),
        ]);
    }
    Reply::fields(fields)
}

fn show_group(tx: &mut Tx<'_>, name: Reply, group: &OpenGroup, count: usize) -> Reply {
    let pending = |tx: &mut Tx<'_>, of: Option<&[u8]>| {
        let found =
            group.select(tx, EVERY_ID, count, |it| of.is_none_or(|name| name == it.consumer.0));
        Reply::array(found.into_iter().map(|(id, Delivery { consumer, at, count })| {
            let consumer = of.is_none().then(|| consumer.0.into());
            Reply::array([show_id(id)].into_iter().chain(consumer).chain([at.into(), count.into()]))
        }))
    };
    let consumers = Reply::array(consumers(tx, group).into_iter().map(|(name, it)| {
        let pending = pending(tx, Some(&name));
        Reply::fields([
            ("name", name.into()),
            ("seen-time", it.seen_at.into()),
            ("active-time", it.active_at.map_or(NEVER, Reply::from)),
            ("pel-count", it.pending.into()),
            ("pending", pending),
        ])
    }));
    let rest = [
        ("pel-count", group.it.pending.into()),
        ("pending", pending(tx, None)),
        ("consumers", consumers),
    ];
    Reply::fields([("name", name)].into_iter().chain(progress(tx, group)).chain(rest))
}

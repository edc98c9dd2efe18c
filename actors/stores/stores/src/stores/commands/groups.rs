//! Consumer groups of streams: their consumers, and the entries that are pending.

use entity::transaction::Order;
use resp::Reply;

use crate::stores::blob::Binary;
use crate::stores::commands::dispatch::{Answer, Args, Error, shown, size};
use crate::stores::commands::stream_info::{entries_up_to, exact_entries_read};
use crate::stores::commands::streams::{
    self, StreamReadOptions, parse_bound, parse_id, parse_ids, show_id,
};
use crate::stores::partition::rows::{
    Collection, Consumer, Consumers, Delivery, Group, Groups, Pending, Position, Raw, Type,
};
use crate::stores::partition::tx::{Cursor, Tx};
use crate::stores::types::TOPIC_BYTES_MAX;

const NO_STREAM: &str = "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.";

/// A group that is being read or changed. Changes end with [`OpenGroup::save`].
pub(super) struct OpenGroup {
    pub(super) stream: Collection,
    key: Raw,
    pub(super) it: Group,
}

/// Checks the name of a group, a consumer or a channel.
pub(super) fn name(word: &[u8]) -> Result<&[u8], Error> {
    let fits = word.len() <= TOPIC_BYTES_MAX;
    fits.then_some(word)
        .ok_or_else(|| format!("ERR a name has at most {TOPIC_BYTES_MAX} bytes").into())
}

fn missing(key: &[u8], group: &[u8]) -> String {
    format!("NOGROUP No such key '{}' or consumer group '{}'", shown(key), shown(group))
}

impl OpenGroup {
    pub(super) fn new(stream: Collection, (key, it): (Raw, Group)) -> Self {
        Self { stream, key, it }
    }

    pub(super) fn find(tx: &mut Tx<'_>, key: &[u8], group: &[u8]) -> Result<Option<Self>, Error> {
        let Some(stream) = tx.collection(key, Type::Stream)? else { return Ok(None) };
        let key = Raw::of(stream.id).with(name(group)?);
        Ok(tx.get::<Groups>(&key).map(|it| Self { stream, key, it }))
    }

    pub(super) fn open(tx: &mut Tx<'_>, key: &[u8], group: &[u8]) -> Result<Self, Error> {
        Self::find(tx, key, group)?.ok_or_else(|| missing(key, group).into())
    }

    /// As [`OpenGroup::open`], with the error for a stream that is known to be there.
    pub(super) fn of_stream(tx: &mut Tx<'_>, key: &[u8], group: &[u8]) -> Result<Self, Error> {
        Self::find(tx, key, group)?.ok_or_else(|| {
            let (group, key) = (shown(group), shown(key));
            format!("NOGROUP No such consumer group '{group}' for key name '{key}'").into()
        })
    }

    pub(super) fn save(mut self, tx: &mut Tx<'_>) {
        if self.it.pending > 0 {
            self.it.low = self
                .deliveries(Position(0), Position::MAX, 1)
                .next(tx)
                .map_or(self.it.low, |it| it.0.position());
        }
        tx.cx().put::<Groups>(&self.key, &self.it);
    }

    /// Key prefix of its consumers and its pending entries.
    pub(super) fn prefix(&self) -> Raw {
        Raw::of(self.stream.id).with(self.it.id.to_be_bytes())
    }

    fn pending_key(&self, id: Position) -> Raw {
        self.prefix().with(id.0.to_be_bytes())
    }

    /// The range of the pending entries from one id to another.
    pub(super) fn pending_range(&self, first: Position, last: Position) -> (Raw, Raw) {
        (self.pending_key(first.max(self.it.low)), self.pending_key(last).with([0]))
    }

    pub(super) fn deliveries(
        &self,
        first: Position,
        last: Position,
        rows: usize,
    ) -> Cursor<Pending> {
        Cursor::new(self.pending_range(first, last), Order::Up, rows)
    }

    /// At most so many pending entries from an id on that are wanted.
    pub(super) fn select(
        &self,
        tx: &mut Tx<'_>,
        (first, last): (Position, Position),
        count: usize,
        is_wanted: impl Fn(&Delivery) -> bool,
    ) -> Vec<(Position, Delivery)> {
        let mut cursor = self.deliveries(first, last, count);
        let wanted = std::iter::from_fn(|| cursor.next(tx)).filter(|it| is_wanted(&it.1));
        wanted.take(count).map(|(key, delivery)| (key.position(), delivery)).collect()
    }

    pub(super) fn delivery(&self, tx: &mut Tx<'_>, id: Position) -> Option<Delivery> {
        tx.get::<Pending>(&self.pending_key(id))
    }

    /// Adds, changes or removes a pending entry, which was `old`.
    pub(super) fn replace(
        &mut self,
        tx: &mut Tx<'_>,
        id: Position,
        old: Option<&Delivery>,
        new: Option<&Delivery>,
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

    /// Notes that a consumer of the stream with this name asks for entries, and says whether it is new.
    pub(super) fn see(&mut self, tx: &mut Tx<'_>, stream: &[u8], consumer: &[u8]) -> bool {
        let key = self.prefix().with(consumer);
        let old = tx.get::<Consumers>(&key);
        let new = Consumer { seen_at: tx.now, ..old.unwrap_or_default() };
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
        let new = Consumer { active_at: Some(tx.now), ..old };
        tx.cx().put::<Consumers>(&key, &new);
    }

    /// Delivers entries that no consumer has got yet.
    fn deliver(
        &mut self,
        tx: &mut Tx<'_>,
        reading: &StreamReadOptions<'_>,
        consumer: &[u8],
    ) -> Option<Reply> {
        let new = streams::entries_after(tx, &self.stream, self.it.last_delivered, reading.count);
        if new.is_empty() {
            return None;
        }
        let first = streams::edge(tx, &self.stream, Order::Up).map(|it| it.0);
        for (id, _) in &new {
            let counted =
                exact_entries_read(self, first).filter(|_| Some(self.it.last_delivered) >= first);
            self.it.entries_read =
                counted.map(|it| it + 1).or_else(|| entries_up_to(&self.stream, first, *id));
            self.it.last_delivered = *id;
            if !reading.is_unacknowledged {
                let (old, new) = (
                    self.delivery(tx, *id),
                    Delivery { consumer: Binary(consumer.to_vec()), at: tx.now, count: 1 },
                );
                self.replace(tx, *id, old.as_ref(), Some(&new));
            }
        }
        if !reading.is_unacknowledged {
            self.note_active(tx, consumer);
        }
        Some(streams::show_all(tx, &new))
    }

    /// Delivers again what is pending for a consumer behind an id.
    fn redeliver(
        &mut self,
        tx: &mut Tx<'_>,
        count: usize,
        consumer: &[u8],
        after: Position,
    ) -> Reply {
        let ids = (Position(after.0.saturating_add(1)), Position::MAX);
        let pending = self.select(tx, ids, count, |it| it.consumer.0 == consumer);
        Reply::array(pending.into_iter().map(|(id, old)| {
            let Some(element) = streams::find(tx, &self.stream, id) else {
                return Reply::array([show_id(id), Reply::NullArray]);
            };
            let new = Delivery { at: tx.now, count: old.count.saturating_add(1), ..old.clone() };
            self.replace(tx, id, Some(&old), Some(&new));
            streams::show(tx, &(id, element))
        }))
    }
}

/// The result of `XREADGROUP` for each key.
pub(super) fn read(
    tx: &mut Tx<'_>,
    reading: &StreamReadOptions<'_>,
    keys: &[&[u8]],
    ids: &[&[u8]],
) -> Result<Vec<(Reply, Reply)>, Error> {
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
        found.extend(entries.map(|it| (Reply::bulk(key), it)));
    }
    Ok(found)
}

pub(super) fn acknowledge(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let Some(mut group) = OpenGroup::find(tx, args.take()?, args.take()?)? else {
        return Ok(Reply::Integer(0));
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
pub(super) fn manage(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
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
    tx.collection(key, Type::Stream)?.ok_or(NO_STREAM)?;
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
            Reply::ok()
        }
        "createconsumer" => (tx.get::<Consumers>(&group.prefix().with(word)).is_none()
            && group.see(tx, key, word))
        .into(),
        _ => delete_consumer(tx, key, &mut group, word).into(),
    };
    group.save(tx);
    Ok(reply)
}

fn start(word: &[u8], stream: &Collection) -> Result<Position, Error> {
    if word == b"$" { Ok(stream.high) } else { parse_bound(word, Order::Up) }
}

fn entries_read(args: &mut Args<'_>) -> Result<Option<u64>, Error> {
    match if args.flag("entriesread") { args.integer()? } else { -1 } {
        ..-1 => Err("ERR value for ENTRIESREAD must be positive or -1".into()),
        count => Ok(count.try_into().ok()),
    }
}

fn create(tx: &mut Tx<'_>, args: &mut Args<'_>, key: &[u8], name: &[u8]) -> Answer {
    let (id, creates, entries_read) = (args.take()?, args.flag("mkstream"), entries_read(args)?);
    let creates = args.flag("mkstream") || creates;
    args.end()?;
    let is_new = tx.collection(key, Type::Stream)?.is_none();
    if is_new && !creates {
        return Err(NO_STREAM.into());
    }
    let stream = tx.open_or_create(key, Type::Stream)?;
    let (row, last_delivered) = (Raw::of(stream.it.id).with(name), start(id, &stream.it)?);
    if tx.get::<Groups>(&row).is_some() {
        return Err("BUSYGROUP Consumer Group name already exists".into());
    }
    let group = Group {
        id: tx.next_id(),
        last_delivered,
        entries_read,
        consumers: 0,
        pending: 0,
        low: Position(0),
    };
    tx.insert::<Groups>(&row, &group);
    if is_new {
        tx.save(stream);
    }
    tx.notify("xgroup-create", key);
    Ok(Reply::ok())
}

fn destroy(tx: &mut Tx<'_>, key: &[u8], group: &OpenGroup) {
    tx.remove::<Groups>(&group.key, &group.it);
    tx.discard::<Consumers>(group.prefix());
    tx.discard::<Pending>(group.prefix());
    tx.signal_key(key, &group.stream);
    tx.notify("xgroup-destroy", key);
}

/// Yields how many entries were pending for it.
fn delete_consumer(tx: &mut Tx<'_>, stream: &[u8], group: &mut OpenGroup, name: &[u8]) -> u64 {
    let key = group.prefix().with(name);
    let Some(consumer) = tx.get::<Consumers>(&key) else { return 0 };
    let count = size(consumer.pending);
    for (id, old) in
        group.select(tx, (Position(0), Position::MAX), count, |it| it.consumer.0 == name)
    {
        group.replace(tx, id, Some(&old), None);
    }
    tx.remove::<Consumers>(&key, &consumer);
    group.it.consumers -= 1;
    tx.notify("xgroup-delconsumer", stream);
    consumer.pending
}

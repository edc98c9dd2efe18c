//! The key of every stored row.
//!
//! | key                                                        | row                            |
//! |------------------------------------------------------------|--------------------------------|
//! | slot, kind, key length, key, [`entity::transaction::EntityRowType`], ... | head, rows, streams of an entity |
//! | slot, 0, [`RowClass`], ...                                    | what the executor keeps for the entities of a slot |
//! | 65535, 0, [`RowClass`], ...                                   | what the executor keeps for the shard |
//! | 65535, 0, [`RowClass`], slot, ...                             | the same, and has in memory, for the entities of a slot |
//!
//! All numbers are big-endian, so that keys sort numerically. Every key of an entity has its slot first, or right after
//! a class, so a shard can be split without rewriting a row. Only replies to internal commands are grouped by record,
//! and both halves get all of them. The rows that a shard needs in memory are contiguous: a new leader reads one range,
//! and no entity.

use std::ops;

use bytes::Bytes;
use entity::kind::Offset;
use entity::transaction::{EntityRowType, Range, ScanOrder};
use entity::{EntityAddress, Id, Key, Time};

use crate::slots::{HashSlot, ShardId};
use crate::stream::StreamId;

/// The classes of the executor's own rows. Those that are needed in memory are loaded in the order of their numbers.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[repr(u8)]
pub enum RowClass {
    /// Reply under an `Idempotency-Key`: account, key.
    ReplyOutside = 1,
    /// Index of those replies by age: time, account, key.
    ReplyAge = 2,
    /// The number of an account's idempotency keys: account.
    ReplyCount = 3,
    /// A part of a [journal](crate::journal): kind, key length, key, number.
    JournalPart = 4,
    /// An envelope that is not acknowledged: receiver, number. In memory.
    Outbox = 16,
    /// Number of the last envelope sent: receiver. In memory, loaded after the envelopes.
    LinkOut = 17,
    /// Number of the last envelope handled, and how much of the next: sender. In memory.
    LinkIn = 18,
    /// The acknowledged number of a sender of internal commands: sender. In memory.
    Acknowledged = 19,
    /// Counters for operators. In memory.
    Counters = 20,
    /// The replies to the internal commands of one record: time of the first. In memory, loaded after the acknowledged
    /// numbers.
    RepliesInside = 21,
    /// Wake-up, or message in a mailbox: slot, time, id. In memory.
    WakeUp = 22,
    /// An entity that is quarantined, or was released recently: slot, kind, key. In memory.
    Quarantine = 23,
    /// A segment of the event log: its first event. In memory.
    EventSegment = 24,
    /// The position of a consumer of the event log: its name. In memory.
    EventPosition = 25,
    /// The first slot of the shard and the end of its slots, once a split has changed them. In memory.
    Slots = 26,
    /// The splits that the shard routes messages by. In memory.
    Routing = 27,
    /// The [`ShardGroupState`](crate::sharing::ShardGroupState) of the shard in its group. It is never copied. In memory.
    Residence = 28,
    /// Identifies the key under which all credentials of the shard are sealed, if they are. In memory.
    SealedUnder = 30,
    /// The header of a [journal](crate::journal): slot, kind, key length, key. In memory.
    Journal = 31,
    /// A message that was not handled: id. Kept by the shard, so that operators find all in one place. They stay there
    /// when it is split.
    DeadLetter = 32,
    /// A published event: its offset in the event log. Kept by the shard, like dead letters.
    Event = 33,
}

/// The prefix of the shard's own rows, which sorts after every slot.
const SHARD: u16 = u16::MAX;

/// The executor's rows use kind 0, which no entity has.
const EXECUTOR: u16 = 0;

/// Slot, kind and length of the key.
const ENTITY_PREFIX_BYTES: usize = 5;

/// The prefix of all keys of an entity.
pub fn entity_prefix(address: &EntityAddress) -> Vec<u8> {
    entity_key(address, &[])
}

/// Converts a key of an entity to one of the shard.
pub(crate) fn entity_key(address: &EntityAddress, rest: &[u8]) -> Vec<u8> {
    let mut key = Vec::with_capacity(ENTITY_PREFIX_BYTES + address.key.len() + rest.len());
    key.extend_from_slice(&HashSlot::of(&address.key).0.to_be_bytes());
    key.extend_from_slice(&address.kind.to_be_bytes());
    key.push(u8::try_from(address.key.len()).expect("checked when the command arrived"));
    key.extend_from_slice(&address.key);
    key.extend_from_slice(rest);
    key
}

/// Splits a key into slot, kind, the entity's key, and the rest. None for a row of the executor.
pub fn entity_of(key: &[u8]) -> Option<(HashSlot, u16, &[u8], &[u8])> {
    let (prefix, rest) = key.split_at_checked(ENTITY_PREFIX_BYTES)?;
    let (slot, (kind, length)) = <(u16, (u16, u8))>::from_bytes(prefix)?;
    let (entity, rest) = rest.split_at_checked(length.into())?;
    (kind != EXECUTOR).then_some((HashSlot(slot), kind, entity, rest))
}

/// Key of an entity's head.
pub fn head(address: &EntityAddress) -> Bytes {
    entity_key(address, &[EntityRowType::Head as u8]).into()
}

/// Key of the row that holds the length of a stream.
pub fn stream_length(of: &StreamId) -> Bytes {
    entity_key(&of.entity, &[EntityRowType::Stream as u8, of.stream]).into()
}

/// The items of a stream, starting at `from`.
pub fn stream_items(of: &StreamId, from: Offset, limit: usize) -> Range {
    let item = |offset: Offset| {
        let mut key = entity_prefix(&of.entity);
        key.extend([EntityRowType::Item as u8, of.stream]);
        offset.encode(&mut key);
        key
    };
    Range { from: item(from), to: item(Offset::MAX), order: ScanOrder::Up, limit }
}

/// Offset of an item, by its key.
pub fn stream_offset(key: &[u8]) -> Option<Offset> {
    let start = key.len().checked_sub(size_of::<u64>())?;
    Offset::from_bytes(&key[start..])
}

pub fn join(prefix: &[u8], rest: &[u8]) -> Bytes {
    let mut key = Vec::with_capacity(prefix.len() + rest.len());
    key.extend_from_slice(prefix);
    key.extend_from_slice(rest);
    key.into()
}

/// Converts a range from an entity's keys to the shard's.
pub fn join_range(prefix: &[u8], range: &Range) -> Range {
    let Range { from, to, order, limit } = range;
    let (from, to) = ([prefix, from].concat(), [prefix, to].concat());
    Range { from, to, order: *order, limit: *limit }
}

/// Capacity that suffices for most of the executor's own keys: slot, time and id after the class.
const CLASS_KEY_BYTES: usize = 23;

fn class_key(slot: u16, class: RowClass, rest: &impl Key) -> Bytes {
    let mut key = Vec::with_capacity(CLASS_KEY_BYTES);
    (slot, EXECUTOR).encode(&mut key);
    key.push(class as u8);
    rest.encode(&mut key);
    key.into()
}

/// Key of [`RowClass::RepliesInside`].
pub fn replies_inside(first: Time) -> Bytes {
    class_key(SHARD, RowClass::RepliesInside, &first)
}

/// Key of a [`RowClass::WakeUp`].
pub fn wake_up(slot: HashSlot, at: Time, id: Id) -> Bytes {
    class_key(SHARD, RowClass::WakeUp, &(slot.0, (at, id)))
}

/// Slot, due time and id of a wake-up, by its key.
pub fn wake_up_of(key: &[u8]) -> Option<(HashSlot, Time, Id)> {
    <(u16, (Time, Id))>::from_bytes(key.get(5..)?).map(|(slot, (at, id))| (HashSlot(slot), at, id))
}

/// When a wake-up is due, by its key.
pub fn wake_up_at(key: &[u8]) -> Option<Time> {
    wake_up_of(key).map(|it| it.1)
}

/// The id of a wake-up, by its key.
pub fn wake_up_id(key: &[u8]) -> Option<Id> {
    wake_up_of(key).map(|it| it.2)
}

/// Key of a [`RowClass::Quarantine`].
pub fn quarantine(address: &EntityAddress) -> Bytes {
    let slot = HashSlot::of(&address.key);
    join(&class_key(SHARD, RowClass::Quarantine, &(slot.0, address.kind)), &address.key)
}

/// Key of a [`RowClass::Journal`].
pub fn journal(address: &EntityAddress) -> Bytes {
    join(&class_key(SHARD, RowClass::Journal, &()), &entity_prefix(address))
}

/// The prefix of the keys of an entity's [`RowClass::JournalPart`]s.
pub fn journal_prefix(address: &EntityAddress) -> Bytes {
    let class = class_key(HashSlot::of(&address.key).0, RowClass::JournalPart, &());
    join(&class, &entity_prefix(address)[size_of::<HashSlot>()..])
}

/// Key of a [`RowClass::JournalPart`].
pub fn journal_part(address: &EntityAddress, number: u64) -> Bytes {
    join(&journal_prefix(address), &number.to_be_bytes())
}

/// The parts of a journal, starting at `from`.
pub fn journal_parts(address: &EntityAddress, from: u64, limit: usize) -> Range {
    let [from, to] = [from, u64::MAX].map(|it| journal_part(address, it).into());
    Range { from, to, order: ScanOrder::Up, limit }
}

/// Key of a [`RowClass::ReplyOutside`].
pub fn reply_outside(slot: HashSlot, account: Id, key: &str) -> Bytes {
    class_key(slot.0, RowClass::ReplyOutside, &(account, key.to_owned()))
}

/// Key of a [`RowClass::ReplyAge`].
pub fn reply_age(slot: HashSlot, at: Time, account: Id, key: &str) -> Bytes {
    class_key(slot.0, RowClass::ReplyAge, &(at, (account, key.to_owned())))
}

/// Decodes time, account and key from the key of a [`RowClass::ReplyAge`].
pub fn reply_age_of(key: &[u8]) -> Option<(Time, (Id, String))> {
    Key::from_bytes(key.get(5..)?)
}

/// Key of a [`RowClass::ReplyCount`].
pub fn reply_count(slot: HashSlot, account: Id) -> Bytes {
    class_key(slot.0, RowClass::ReplyCount, &account)
}

/// Key of a [`RowClass::DeadLetter`].
pub fn dead_letter(id: Id) -> Bytes {
    class_key(SHARD, RowClass::DeadLetter, &id)
}

/// The id, by the key of a [`RowClass::DeadLetter`].
pub fn dead_letter_of(key: &[u8]) -> Option<Id> {
    Id::from_bytes(key.get(5..)?)
}

/// Dead letters after `after`, oldest first.
pub fn dead_letters(after: Id, limit: usize) -> Range {
    let from = dead_letter(Id(after.0.saturating_add(1))).to_vec();
    Range { from, to: dead_letter(Id::MAX).to_vec(), order: ScanOrder::Up, limit }
}

/// Key of a [`RowClass::Event`].
pub fn event(offset: Offset) -> Bytes {
    class_key(SHARD, RowClass::Event, &offset)
}

/// Events starting at `from`, oldest first.
pub fn events(from: Offset, limit: usize) -> Range {
    let (from, to) = (event(from).to_vec(), event(Offset::MAX).to_vec());
    Range { from, to, order: ScanOrder::Up, limit }
}

/// Key of a [`RowClass::EventSegment`].
pub fn event_segment(first: Offset) -> Bytes {
    class_key(SHARD, RowClass::EventSegment, &first)
}

/// The first event, by the key of a [`RowClass::EventSegment`].
pub fn event_segment_of(key: &[u8]) -> Option<Offset> {
    Offset::from_bytes(key.get(5..)?)
}

/// Key of a [`RowClass::EventPosition`].
pub fn event_position(consumer: &str) -> Bytes {
    class_key(SHARD, RowClass::EventPosition, &consumer.to_owned())
}

/// The consumer, by the key of a [`RowClass::EventPosition`].
pub fn event_position_of(key: &[u8]) -> Option<String> {
    String::from_bytes(key.get(5..)?)
}

/// Key of a [`RowClass::Outbox`].
pub fn outbox(to: ShardId, number: u64) -> Bytes {
    class_key(SHARD, RowClass::Outbox, &(to.0, number))
}

/// Receiver and number, by the key of a [`RowClass::Outbox`].
pub fn outbox_of(key: &[u8]) -> Option<(ShardId, u64)> {
    <(u32, u64)>::from_bytes(key.get(5..)?).map(|(to, number)| (ShardId(to), number))
}

/// Key of a [`RowClass::LinkOut`].
pub fn link_out(to: ShardId) -> Bytes {
    class_key(SHARD, RowClass::LinkOut, &to.0)
}

/// Key of a [`RowClass::LinkIn`].
pub fn link_in(from: ShardId) -> Bytes {
    class_key(SHARD, RowClass::LinkIn, &from.0)
}

/// The shard, by the key of a [`RowClass::LinkOut`] or a [`RowClass::LinkIn`].
pub fn link_of(key: &[u8]) -> Option<ShardId> {
    u32::from_bytes(key.get(5..)?).map(ShardId)
}

/// Key of a [`RowClass::Acknowledged`].
pub fn acknowledged(sender: u64) -> Bytes {
    class_key(SHARD, RowClass::Acknowledged, &sender)
}

/// The sender, by the key of a [`RowClass::Acknowledged`].
pub fn acknowledged_of(key: &[u8]) -> Option<u64> {
    u64::from_bytes(key.get(5..)?)
}

/// Time of the first reply, by the key of [`RowClass::RepliesInside`].
pub fn replies_inside_from(key: &[u8]) -> Option<Time> {
    Time::from_bytes(key.get(5..)?)
}

/// Key of [`RowClass::Counters`].
pub fn counters() -> Bytes {
    class_key(SHARD, RowClass::Counters, &())
}

/// Key of [`RowClass::Slots`].
pub fn slots() -> Bytes {
    class_key(SHARD, RowClass::Slots, &())
}

/// Key of [`RowClass::SealedUnder`].
pub fn sealed_under() -> Bytes {
    class_key(SHARD, RowClass::SealedUnder, &())
}

/// Key of [`RowClass::Residence`].
pub fn residence() -> Bytes {
    Bytes::from_static(&[255, 255, 0, 0, RowClass::Residence as u8])
}

/// Whether a key is that of [`RowClass::Residence`].
pub fn is_residence(key: &[u8]) -> bool {
    residence() == key
}

/// Key of [`RowClass::Routing`].
pub fn routing() -> Bytes {
    class_key(SHARD, RowClass::Routing, &())
}

/// First key and end of each range of rows that belong to some slots.
pub fn of_slots(slots: &ops::Range<u16>) -> Vec<(Bytes, Bytes)> {
    let of = |class| (class_key(SHARD, class, &slots.start), class_key(SHARD, class, &slots.end));
    let entities = (slots.start.to_bytes().into(), slots.end.to_bytes().into());
    vec![entities, of(RowClass::WakeUp), of(RowClass::Quarantine), of(RowClass::Journal)]
}

/// First key and end of each range of rows that deduplicate internal commands.
pub fn of_replies() -> Vec<(Bytes, Bytes)> {
    let between = |first, end| (class_key(SHARD, first, &()), class_key(SHARD, end, &()));
    vec![
        between(RowClass::Acknowledged, RowClass::Counters),
        between(RowClass::RepliesInside, RowClass::WakeUp),
    ]
}

/// First key and end of the rows that have to be in memory: the shard's own, without dead letters and events.
pub fn in_memory() -> (Bytes, Bytes) {
    (class_key(SHARD, RowClass::Outbox, &()), class_key(SHARD, RowClass::DeadLetter, &()))
}

/// The oldest replies under an `Idempotency-Key` of a slot.
pub fn oldest_replies(slot: HashSlot, limit: usize) -> Range {
    let from = class_key(slot.0, RowClass::ReplyAge, &()).to_vec();
    let to = class_key(slot.0, RowClass::ReplyCount, &()).to_vec();
    Range { from, to, order: ScanOrder::Up, limit }
}

/// The class of a row by its key, if the executor itself keeps it.
pub fn class_of(key: &[u8]) -> Option<u8> {
    let (_, kind) = <(u16, u16)>::from_bytes(key.get(..4)?)?;
    key.get(4).copied().filter(|_| kind == EXECUTOR)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_has_to_be_in_memory_stands_together() {
        let (slot, at, id) = (HashSlot(7), Time::default(), Id(9));
        let address = EntityAddress { kind: 3, key: vec![1, 2] };
        let inside = [
            outbox(ShardId(1), 1),
            link_out(ShardId(1)),
            link_in(ShardId(1)),
            acknowledged(4),
            counters(),
            replies_inside(at),
            wake_up(slot, at, id),
            quarantine(&address),
            event_segment(Offset(1)),
            event_position("search"),
            slots(),
            routing(),
            sealed_under(),
            journal(&address),
        ];
        let outside = [
            head(&address),
            reply_outside(slot, id, "key"),
            reply_age(slot, at, id, "key"),
            reply_count(slot, id),
            journal_part(&address, 1),
            dead_letter(id),
            event(Offset(1)),
        ];
        let (first, end) = in_memory();
        assert!(inside.iter().all(|key| (&first..&end).contains(&key)));
        assert!(!outside.iter().any(|key| (&first..&end).contains(&key)));
        assert!(inside.is_sorted(), "replies come behind what is acknowledged of them");
    }
}

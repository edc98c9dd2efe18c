//! Records as text, with every row decoded.

use bytes::Bytes;
use cluster::envelope::{DeadLetter, Envelope};
use cluster::events::EventLogEntry;
use cluster::record::{Record, RowWrite};
use cluster::reply::InternalReply;
use cluster::storage::{self, RowClass};
use entity::registry::{KindDescriptor, Registry};
use entity::transaction::EntityRowType;
use entity::{Data, EntityAddress, Key, Offset, data};
use simulator::describe;

/// Lines about a record, one per row, without indentation.
///
/// # Errors
///
/// A row that the kind of its entity does not declare.
pub fn lines(registry: &Registry, record: &Record) -> Result<Vec<String>, String> {
    let (fence, bytes) = (record.fence, record.encode().len());
    let mut lines = vec![format!("record {}.{} {bytes} bytes", fence.activation, fence.sequence)];
    for write in &record.writes {
        let verb = if write.value.is_some() { "put" } else { "remove" };
        let size = write.value.as_ref().map_or(String::new(), |it| format!(", {} B", it.len()));
        let (row, details) = RowFormatter { registry }.show(write)?;
        lines.push(format!("  {verb} {row}{size}"));
        lines.extend(details.into_iter().map(|it| format!("    {it}")));
    }
    Ok(lines)
}

/// Shows rows of kinds that are in a registry.
struct RowFormatter<'a> {
    registry: &'a Registry,
}

/// A row as text, and further lines about its contents.
type FormattedRow = (String, Vec<String>);

impl RowFormatter<'_> {
    fn show(&self, write: &RowWrite) -> Result<FormattedRow, String> {
        match storage::class_of(&write.key) {
            Some(class) => match self.of_event_log(class, write)? {
                Some(shown) => Ok((shown, Vec::new())),
                None => self.of_executor(class, write),
            },
            None => Ok((self.of_entity(write)?, Vec::new())),
        }
    }

    fn of_entity(&self, write: &RowWrite) -> Result<String, String> {
        let strange = || format!("a key of another layout: {:02x?}", &write.key[..]);
        let (_, tag) = <(u16, u16)>::from_bytes(&write.key[..4]).ok_or_else(strange)?;
        let length = usize::from(*write.key.get(4).ok_or_else(strange)?);
        let (key, rest) = write.key[5..].split_at_checked(length).ok_or_else(strange)?;
        let descriptor = self.registry.kind(tag).ok_or(format!("no kind has the tag {tag}"))?;
        let entity = format!("{} {}", descriptor.name, (descriptor.show_key)(key));
        let part = part(descriptor, rest, write.value.as_deref())?;
        Ok(format!("{entity} {part}"))
    }

    fn of_executor(&self, class: u8, write: &RowWrite) -> Result<FormattedRow, String> {
        let strange = || format!("a row of class {class} with another layout");
        let is = |it: RowClass| class == it as u8;
        let key = &write.key;
        let mut details = Vec::new();
        let text = if is(RowClass::RepliesInside) {
            let from = storage::replies_inside_from(key).ok_or_else(strange)?;
            let Some(row) = &write.value else {
                return Ok((format!("replies from {from}"), details));
            };
            let replies = InternalReply::all_of(row).ok_or_else(strange)?.into_iter();
            let names: Vec<_> = replies.map(|it| format!("{}.{}", it.sender, it.number)).collect();
            format!("replies to {}", names.join(", "))
        } else if is(RowClass::WakeUp) {
            let at = storage::wake_up_at(key).ok_or_else(strange)?;
            details.extend(decoded::<WakeUpLayout>(write)?.map(|it| self.wake_up(&it)));
            format!("wake-up at {at}")
        } else if is(RowClass::Outbox) {
            let (to, number) = storage::outbox_of(key).ok_or_else(strange)?;
            if let Some(envelope) = &write.value {
                details = self.parcels(envelope)?;
            }
            format!("outbox to shard {} number {number}", to.0)
        } else if is(RowClass::LinkOut) {
            let to = storage::link_of(key).ok_or_else(strange)?;
            let last = write.value.as_deref().and_then(u64::from_bytes);
            format!(
                "link to shard {}{}",
                to.0,
                last.map_or(String::new(), |it| format!(" at {it}"))
            )
        } else if is(RowClass::LinkIn) {
            let from = storage::link_of(key).ok_or_else(strange)?;
            let position = decoded::<LinkInLayout>(write)?;
            let position = position.map(|it| format!(" at {}+{}", it.handled, it.messages));
            format!("link from shard {}{}", from.0, position.unwrap_or_default())
        } else if is(RowClass::Acknowledged) {
            let sender = storage::acknowledged_of(key).ok_or_else(strange)?;
            format!("acknowledged by {sender}")
        } else if is(RowClass::DeadLetter) {
            let id = storage::dead_letter_of(key).ok_or_else(strange)?;
            details.extend(
                decoded::<DeadLetter>(write)?.map(|it| describe::dead_letter(self.registry, &it)),
            );
            format!("dead letter {id}")
        } else if is(RowClass::Counters) {
            let counters = decoded::<ShardCountersLayout>(write)?;
            format!("counters {}", counters.map_or(String::new(), |it| it.to_string()))
        } else {
            let (name, at) = name_and_slot(class).ok_or_else(strange)?;
            let slot = key.get(at..at + 2).and_then(u16::from_bytes).ok_or_else(strange)?;
            format!("{name} of slot {slot}")
        };
        Ok((text, details))
    }

    /// A row of the event log, if it is one.
    fn of_event_log(&self, class: u8, write: &RowWrite) -> Result<Option<String>, String> {
        let is = |it: RowClass| class == it as u8;
        let strange = || format!("a row of class {class} with another layout");
        if is(RowClass::EventPosition) {
            let consumer = storage::event_position_of(&write.key).ok_or_else(strange)?;
            return Ok(Some(format!("position of consumer {consumer}")));
        }
        if !is(RowClass::Event) && !is(RowClass::EventSegment) {
            return Ok(None);
        }
        let offset = storage::stream_offset(&write.key).ok_or_else(strange)?;
        if is(RowClass::EventSegment) {
            return Ok(Some(format!("event segment from {offset}")));
        }
        let Some(published) = decoded::<EventLogEntry>(write)? else {
            return Ok(Some(format!("event {offset}")));
        };
        let EventLogEntry { event, body, .. } = published;
        let event =
            self.registry.events.get(event).ok_or(format!("no event has the tag {event}"))?;
        let shown = (event.show)(&body).map_err(|error| error.to_string())?;
        Ok(Some(format!("event {offset} {} {shown}", event.name)))
    }

    fn parcels(&self, envelope: &Bytes) -> Result<Vec<String>, String> {
        let envelope =
            Envelope::open(envelope).map_err(|error| format!("an envelope: {error:?}"))?;
        let show = |parcel: &cluster::envelope::Parcel| {
            let target = |key: &Vec<u8>| {
                describe::address(
                    self.registry,
                    &EntityAddress { kind: parcel.kind, key: key.clone() },
                )
            };
            let targets: Vec<_> = parcel.targets.iter().map(target).collect();
            let command =
                describe::command(self.registry, parcel.kind, parcel.command, &parcel.body);
            let refused = parcel.refused.as_ref().map_or(String::new(), |it| {
                format!(
                    ", or back {}",
                    describe::command(self.registry, parcel.from.kind, it.command, &it.body)
                )
            });
            format!(
                "{} tells {}: {command}{refused}",
                describe::address(self.registry, &parcel.from),
                targets.join(", ")
            )
        };
        Ok(envelope.parcels.iter().map(show).collect())
    }

    fn wake_up(&self, wake_up: &WakeUpLayout) -> String {
        let command =
            describe::command(self.registry, wake_up.to.kind, wake_up.command, &wake_up.body);
        format!("{} tells itself: {command}", describe::address(self.registry, &wake_up.to))
    }
}

/// A part of an entity: its state, a row, a stream's length, an item.
fn part(descriptor: &KindDescriptor, key: &[u8], value: Option<&[u8]>) -> Result<String, String> {
    let strange = || format!("{}: a part of another layout: {key:02x?}", descriptor.name);
    let (part, rest) = key.split_first().ok_or_else(strange)?;
    if *part == EntityRowType::Head as u8 {
        return Ok(value.map_or("head".to_owned(), |it| format!("= {}", descriptor.head.text(it))));
    }
    let (tag, rest) = rest.split_first().ok_or_else(strange)?;
    let table = descriptor.tables.iter().find(|it| it.tag == *tag).ok_or_else(|| {
        format!("{} writes to table {tag}, which its `Tables` do not list", descriptor.name)
    })?;
    if *part == EntityRowType::Stream as u8 {
        let last = value.and_then(Offset::from_bytes).ok_or_else(strange)?;
        return Ok(format!("{} ends at {last}", table.name));
    }
    let is_row = [EntityRowType::Row as u8, EntityRowType::Item as u8].contains(part);
    let row = value.map_or_default(|it| format!(" = {}", table.row.text(it)));
    is_row.then(|| format!("{} {}{row}", table.name, (table.show_key)(rest))).ok_or_else(strange)
}

/// The value of a row, if it is written and not removed.
fn decoded<D: Data>(write: &RowWrite) -> Result<Option<D>, String> {
    let decode = |bytes: &Bytes| D::decode(bytes).map_err(|error| error.to_string());
    write.value.as_ref().map(decode).transpose()
}

/// The name of a row class, and the position of the slot in its keys.
fn name_and_slot(class: u8) -> Option<(&'static str, usize)> {
    let names = [
        (RowClass::Quarantine, "quarantine", 5),
        (RowClass::ReplyOutside, "reply under a key", 0),
        (RowClass::ReplyAge, "age of a reply under a key", 0),
        (RowClass::ReplyCount, "number of keys", 0),
    ];
    names.into_iter().find(|(it, ..)| *it as u8 == class).map(|(_, name, at)| (name, at))
}

/// The layout of a [`RowClass::WakeUp`].
#[data]
struct WakeUpLayout {
    to: EntityAddress,
    command: u16,
    body: Vec<u8>,
}

/// The layout of a [`RowClass::LinkIn`].
#[data]
struct LinkInLayout {
    handled: u64,
    messages: u64,
}

/// The layout of [`RowClass::Counters`].
#[data]
struct ShardCountersLayout {
    dead_letters: u64,
}

impl std::fmt::Display for ShardCountersLayout {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "dead_letters={}", self.dead_letters)
    }
}

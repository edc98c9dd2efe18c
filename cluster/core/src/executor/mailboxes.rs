//! Mailboxes: messages to a slow entity are moved off their link, which avoids head-of-line blocking.
//!
//! The record that advances the link stores the message among the wake-ups of its slot, and the record that handles it
//! removes it. So it survives failovers, splits and backups. Entities with the same key share a mailbox, because sagas
//! rely on the order of their messages. After a [quarantine](super::quarantine) a mailbox also orders the timers that
//! have waited.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use entity::Id;

use super::control::LinkWaitReason;
use super::messages::InboundMessage;
use super::operate::is_for_shard;
use super::queue::WorkItem;
use super::shard::Executor;
use super::stored::{WakeUp, encode};
use crate::slots::{ShardId, Slot};
use crate::storage;

/// Approximate memory of a message besides its bodies, in bytes.
const OVERHEAD_BYTES: usize = 256;

/// The mailboxes of a shard.
#[derive(Default)]
pub(super) struct Mailboxes {
    /// By the key of the receiver.
    lines: BTreeMap<Vec<u8>, EntityMailbox>,
    bytes: usize,
    /// The links that have waited for mailbox space. Each may add one message, even if another link took the space
    /// first.
    waited: BTreeSet<ShardId>,
    /// The links whose next message has had a detached run while there was no room.
    pub(super) running: BTreeSet<ShardId>,
}

/// One mailbox. The keys of its rows sort by time.
struct EntityMailbox {
    /// Key of its first row, which is kept among the due wake-ups.
    first: Bytes,
    rest: BTreeMap<Bytes, WakeUp>,
    /// Whether timers that become due are appended to it, so that they do not overtake older ones.
    takes_timers: bool,
}

impl Mailboxes {
    /// The number of mailboxes. None is empty.
    pub(super) fn count(&self) -> usize {
        self.lines.len()
    }

    pub(super) fn contains(&self, key: &[u8]) -> bool {
        self.lines.contains_key(key)
    }

    pub(super) fn messages(&self) -> usize {
        self.lines.values().map(|it| 1 + it.rest.len()).sum()
    }

    /// The rows of a mailbox after the first one.
    pub(super) fn line(&self, key: &[u8]) -> impl Iterator<Item = (&Bytes, &WakeUp)> + use<'_> {
        self.lines.get(key).into_iter().flat_map(|it| &it.rest)
    }
}

impl Executor {
    /// Whether a message of a link has to go through a mailbox.
    pub(super) fn needs_mailbox(&self, link: ShardId, message: &InboundMessage) -> bool {
        let has_one = self.mailboxes.lines.contains_key(&message.to.key)
            && !is_for_shard(&message.to)
            && !probe::mutant!(MailboxOvertaken);
        // A message that has run from its link is older than any in the mailbox.
        (has_one || self.queue.is_slow(&message.to) && !probe::mutant!(SlowEntityHoldsLink))
            && !self.mailboxes.running.contains(&link)
    }

    /// Whether the mailboxes have space for another message.
    fn has_mailbox_room(&self) -> bool {
        !probe::mutant!(SlowEntityHoldsLink)
            && self.mailboxes.bytes < self.setup.knobs.outbox_bytes_soft
    }

    /// Moves the next message of a link to its mailbox. Without room the link waits, which slows its senders.
    pub(super) fn divert(&mut self, link: ShardId, message: InboundMessage) {
        if !self.mailboxes.waited.remove(&link) && !self.has_mailbox_room() {
            self.mailboxes.waited.insert(link);
            self.splits.waiting.insert(link, LinkWaitReason::Mailbox);
        } else if let Some(work) = self.move_to_mailbox(link, message) {
            self.queue.push(work);
        }
    }

    /// The next message of a link has begun a detached run. Returns the work that will take its result.
    pub(super) fn release_link(&mut self, link: ShardId) -> WorkItem {
        if self.has_mailbox_room() && !self.mailboxes.running.contains(&link) {
            let first = self.move_to_mailbox(link, self.head_message(link));
            return first.expect("or it would not have run");
        }
        self.mailboxes.running.insert(link);
        WorkItem::Link(link)
    }

    /// Returns the work for the message, if it is the first one in its mailbox.
    fn move_to_mailbox(&mut self, link: ShardId, message: InboundMessage) -> Option<WorkItem> {
        let (key, row) = self.store_message(link, message);
        self.add_to_mailbox(key, row)
    }

    /// Stores the next message of a link among the wake-ups, and advances the link.
    pub(super) fn store_message(
        &mut self,
        link: ShardId,
        message: InboundMessage,
    ) -> (Bytes, WakeUp) {
        let InboundMessage { from, to, command, body, refused, sent } = message;
        let at = self.next_time(sent);
        let key = storage::wake_up(Slot::of(&to.key), at, Id::of_record(at, self.setup.shard.0, 0));
        let row = WakeUp { to, command, body: body.into(), from: Some(from), refused };
        self.batch.write(key.clone(), Some(encode(&row, self.setup.release)));
        self.spans.put_off(&key, self.inbox.head(link).and_then(|(it, n)| it.trace(n)));
        self.advance_link(link);
        (key, row)
    }

    /// After loading: takes the messages out of the wake-ups, and with them the due timers of released entities.
    pub(super) fn load_mailboxes(&mut self) {
        let (quarantines, now, is_paused) = (&self.quarantines, self.now, self.holds_wake_ups);
        let rows = self.wake_ups.extract_if(.., |(at, _), it| {
            it.from.is_some() || *at <= now && !is_paused && quarantines.was_released(&it.to)
        });
        let rows: Vec<_> = rows.collect();
        for ((_, key), row) in rows {
            if let Some(work) = self.add_to_mailbox(key, row) {
                self.queue.push(work);
            }
        }
    }

    /// Puts rows that were parked into the mailbox of their key.
    pub(super) fn refill_mailbox(&mut self, of: &[u8], rows: BTreeMap<Bytes, WakeUp>) {
        for (key, row) in rows {
            if let Some(work) = self.add_to_mailbox(key, row) {
                self.queue.push(work);
            }
        }
        self.mailboxes.lines.get_mut(of).expect("something was parked").takes_timers = true;
    }

    /// Puts a due row into its mailbox if older work waits there. Returns whether it has.
    pub(super) fn wait_in_mailbox(&mut self, key: &Bytes) -> bool {
        let has_to_wait = self.mailboxes.lines.get(&self.due[key].to.key).is_some_and(|line| {
            if line.first == *key {
                line.rest.keys().next().is_some_and(|it| it < key)
            } else {
                line.takes_timers
            }
        });
        if has_to_wait {
            let row = self.take_due(key);
            let first = self.add_to_mailbox(key.clone(), row);
            assert!(first.is_none(), "older work is first");
        }
        has_to_wait
    }

    /// Takes a row out of those that are due.
    pub(super) fn take_due(&mut self, key: &Bytes) -> WakeUp {
        let row = self.due.remove(key).expect("it stands in line");
        self.leave_mailbox(key, &row);
        row
    }

    /// If a row is the first of its mailbox, schedules the next one.
    pub(super) fn leave_mailbox(&mut self, key: &Bytes, row: &WakeUp) {
        let line = self.mailboxes.lines.get_mut(&row.to.key);
        let Some(line) = line.filter(|it| it.first == *key) else { return };
        self.mailboxes.bytes -= bytes_of(row);
        if let Some((key, next)) = line.rest.pop_first() {
            line.first = key.clone();
            // It goes to the entity's own queue: in the shard's queue, a mailbox would drain more slowly than its links
            // fill it.
            self.queue.push_to(&next.to, WorkItem::WakeUp(key.clone()), self.flight.committed);
            self.due.insert(key, next);
        } else {
            self.mailboxes.lines.remove(&row.to.key);
        }
        if self.mailboxes.bytes < self.setup.knobs.outbox_bytes_soft {
            self.resume_links(LinkWaitReason::Mailbox);
        }
    }

    fn add_to_mailbox(&mut self, key: Bytes, row: WakeUp) -> Option<WorkItem> {
        self.mailboxes.bytes += bytes_of(&row);
        if let Some(line) = self.mailboxes.lines.get_mut(&row.to.key) {
            line.takes_timers |= row.from.is_none();
            line.rest.insert(key, row);
            return None;
        }
        let line = EntityMailbox {
            first: key.clone(),
            rest: BTreeMap::new(),
            takes_timers: row.from.is_none(),
        };
        self.mailboxes.lines.insert(row.to.key.clone(), line);
        self.due.insert(key.clone(), row);
        Some(WorkItem::WakeUp(key))
    }
}

/// The memory of a message, in bytes. Timers count as zero, since their number has its own limit.
pub(super) fn bytes_of(row: &WakeUp) -> usize {
    let refused = row.refused.as_ref().map_or(0, |it| it.body.len());
    if row.from.is_some() { OVERHEAD_BYTES + row.body.len() + refused } else { 0 }
}

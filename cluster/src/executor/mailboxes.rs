//! Mailboxes: messages to a slow entity leave their link, so that they hold up no others.
//!
//! The record that moves the link on stores the message among the wake-ups of its slot, and the record that handles it removes
//! it. So failovers, splits and backups keep it. Entities with one key share a mailbox: sagas rely on the order of
//! their messages.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use entity::{Id, Release};

use super::control::Awaited;
use super::messages::Message;
use super::operate::is_for_shard;
use super::queue::Work;
use super::shard::Executor;
use super::stored::{WakeUp, encode};
use crate::slots::{ShardId, Slot};
use crate::storage;

/// The first release that reads stored messages.
const SINCE: Release = Release(4);

/// What a message takes in memory besides its bodies, in bytes, roughly.
const OVERHEAD_BYTES: usize = 256;

/// The mailboxes of a shard.
#[derive(Default)]
pub(super) struct Mailboxes {
    /// By the key of the receiver: the rows behind the first one, which is among the wake-ups that are due.
    lines: BTreeMap<Vec<u8>, VecDeque<(Bytes, WakeUp)>>,
    bytes: usize,
    /// The links that have waited for room. Each may add one message, also if another was quicker.
    waited: BTreeSet<ShardId>,
    /// The links whose next message has had a detached run while there was no room.
    pub(super) running: BTreeSet<ShardId>,
}

impl Mailboxes {
    /// How many there are. None is empty.
    pub(super) fn count(&self) -> usize {
        self.lines.len()
    }

    pub(super) fn messages(&self) -> usize {
        self.lines.values().map(|it| 1 + it.len()).sum()
    }
}

impl Executor {
    /// Whether a message of a link has to go through a mailbox.
    pub(super) fn needs_mailbox(&self, link: ShardId, message: &Message) -> bool {
        let has_one = self.mailboxes.lines.contains_key(&message.to.key)
            && !is_for_shard(&message.to)
            && !probe::mutant!(MailboxOvertaken);
        // A message that has run from its link is older than any in the mailbox.
        (has_one || self.queue.is_slow(&message.to) && self.has_mailboxes())
            && !self.mailboxes.running.contains(&link)
    }

    /// Whether messages may leave their links now.
    fn has_mailbox_room(&self) -> bool {
        self.has_mailboxes() && self.mailboxes.bytes < self.setup.knobs.outbox_bytes_soft
    }

    fn has_mailboxes(&self) -> bool {
        self.setup.release >= SINCE && !probe::mutant!(SlowEntityHoldsLink)
    }

    /// Moves the next message of a link to its mailbox. Without room the link waits, which slows its senders.
    pub(super) fn divert(&mut self, link: ShardId, message: Message) {
        if !self.mailboxes.waited.remove(&link) && !self.has_mailbox_room() {
            self.mailboxes.waited.insert(link);
            self.splits.waiting.insert(link, Awaited::Mailbox);
        } else if let Some(work) = self.move_to_mailbox(link, message) {
            self.queue.push(work);
        }
    }

    /// The next message of a link has begun a detached run. Returns the work that will take its result.
    pub(super) fn release_link(&mut self, link: ShardId) -> Work {
        if self.has_mailbox_room() && !self.mailboxes.running.contains(&link) {
            let first = self.move_to_mailbox(link, self.head_message(link));
            return first.expect("or it would not have run");
        }
        self.mailboxes.running.insert(link);
        Work::Link(link)
    }

    /// Returns the work for the message, if it is the first one in its mailbox.
    fn move_to_mailbox(&mut self, link: ShardId, message: Message) -> Option<Work> {
        let Message { from, to, command, body, refused, sent } = message;
        let at = self.next_time(sent);
        let key = storage::wake_up(Slot::of(&to.key), at, Id::of_record(at, self.setup.shard.0, 0));
        let row = WakeUp { to, command, body: body.into(), from: Some(from), refused };
        self.batch.write(key.clone(), Some(encode(&row, self.setup.release)));
        self.spans.put_off(&key, self.inbox.head(link).and_then(|(it, n)| it.trace(n)));
        self.advance_link(link);
        self.add_to_mailbox(key, row)
    }

    /// After loading: takes the messages out of the wake-ups.
    pub(super) fn load_mailboxes(&mut self) {
        let rows: Vec<_> = self.wake_ups.extract_if(.., |_, it| it.from.is_some()).collect();
        for ((_, key), row) in rows {
            if let Some(work) = self.add_to_mailbox(key, row) {
                self.queue.push(work);
            }
        }
    }

    /// The first message of a mailbox has been handled.
    pub(super) fn advance_mailbox(&mut self, handled: &WakeUp) {
        self.mailboxes.bytes -= bytes_of(handled);
        let line = self.mailboxes.lines.get_mut(&handled.to.key);
        if let Some((key, next)) = line.and_then(VecDeque::pop_front) {
            // In the shard's line, a mailbox would empty more slowly than its links fill it.
            self.queue.push_to(&next.to, Work::WakeUp(key.clone()), self.flight.committed);
            self.due.insert(key, next);
        } else {
            self.mailboxes.lines.remove(&handled.to.key);
        }
        if self.mailboxes.bytes < self.setup.knobs.outbox_bytes_soft {
            self.resume_links(Awaited::Mailbox);
        }
    }

    fn add_to_mailbox(&mut self, key: Bytes, row: WakeUp) -> Option<Work> {
        self.mailboxes.bytes += bytes_of(&row);
        if let Some(line) = self.mailboxes.lines.get_mut(&row.to.key) {
            line.push_back((key, row));
            return None;
        }
        self.mailboxes.lines.insert(row.to.key.clone(), VecDeque::new());
        self.due.insert(key.clone(), row);
        Some(Work::WakeUp(key))
    }
}

fn bytes_of(row: &WakeUp) -> usize {
    OVERHEAD_BYTES + row.body.len() + row.refused.as_ref().map_or(0, |it| it.body.len())
}

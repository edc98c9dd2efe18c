//! Splits: a shard gives the upper half of its slots to a new one, while it serves.
//!
//! 1. The parent scans the rows of these slots, and sends them over its link to the child, again whenever they change.
//! 2. When little is left and the child serves, [volatile](super::volatile) entities are saved. Then one record sends the rest and
//!    hands the slots over. Both shards begin a new activation.
//! 3. The parent forwards messages for these slots, and removes their rows.
//! 4. Each other shard learns of the split from the meta group, and switches to the child.
//!
//! A split uses only records and envelopes, so it works on every ledger and needs no special handling in backups. The
//! progress of the copy is in memory only: the next activation of the parent starts over.

use std::collections::BTreeMap;
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use entity::transaction::{Range, RowRequest, ScanOrder};
use entity::{EntityAddress, Key, Kind, Time, data};

use super::idempotency::ReplyCache;
use super::interface::{CommandAdmission, ExecutorSetup};
use super::operator::is_for_shard;
use super::scheduler::WorkItem;
use super::shard::Executor;
use super::stored::encode;
use crate::envelope::Parcel;
use crate::ledger::{FetchResult, Ledger};
use crate::limits::{
    HANDOVER_BYTES_MAX, SPLIT_BACKLOG_BYTES_MAX, SPLIT_BYTES_PER_SECOND, SPLIT_CLOSING_MAX,
    SPLIT_PAGE_ROWS, SPLIT_STEP_BYTES, SPLIT_WINDOW, SUSPENSION_TTL,
};
use crate::record::RowWrite;
use crate::slots::{HashSlot, META, SLOTS, ShardId, Shards, SlotDirectory};
use crate::storage;

/// Longest pause after a page.
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// Pause after the engine has reported back-pressure.
const PRESSURE_PAUSE: Duration = Duration::from_millis(200);

/// The stored state of a shard's splits.
#[data]
#[derive(Default)]
pub(crate) struct SplitRouting {
    /// The splits that it routes messages by: [`SlotDirectory::parents`].
    pub(crate) parents: Vec<ShardId>,
    /// Senders whose [`SplitControlMessage::Release`] has come before their [`SplitControlMessage::Hold`].
    pub(crate) released: Vec<ShardId>,
    /// Whether it still has rows of slots that it has handed over.
    pub(crate) has_leftovers: bool,
}

/// The in-memory state of a shard's splits.
pub(super) struct SplitState {
    pub(super) routing: SplitRouting,
    pub(super) copied_bytes: u64,
    /// The blocked links, by their senders.
    pub(super) waiting: BTreeMap<ShardId, LinkWaitReason>,
    /// The directory of the meta group, and the shard that is being split.
    known: Arc<SlotDirectory>,
    splitting: Option<ShardId>,
    walk: Option<(ScanPurpose, RangeScan)>,
    /// Number of the envelope with which the copy under way has begun.
    first_envelope: u64,
    /// When the scan may read its next page.
    reads_at: Time,
    is_cleared: bool,
    /// Whether the copy is in its closing phase, in which volatile entities are saved.
    pub(super) is_closing: bool,
    /// When closing has begun, or last saved something.
    pub(super) progressed_at: Time,
    /// When the closing phase timed out; set until it may be retried.
    timed_out_at: Option<Time>,
    /// The bytes that the child lacked at the last check.
    lag_bytes: usize,
    /// The first envelope that the child has not acknowledged, and since when.
    awaited: (u64, Time),
    /// Whether the slots have changed, so that the activation ends with its open record.
    have_slots_changed: bool,
}

/// The purpose of a scan of rows.
#[derive(Clone, Copy, Eq, PartialEq)]
enum ScanPurpose {
    /// Sends the rows to the child.
    Copy,
    /// Removes the rows of an earlier copy.
    Clear,
    /// Removes the rows that were handed over.
    Sweep,
}

impl SplitState {
    pub(super) fn new(setup: &ExecutorSetup) -> Self {
        Self {
            routing: SplitRouting::default(),
            copied_bytes: 0,
            waiting: BTreeMap::new(),
            known: Arc::clone(&setup.directory),
            splitting: None,
            walk: None,
            first_envelope: 0,
            reads_at: Time::default(),
            is_cleared: false,
            is_closing: false,
            progressed_at: Time::default(),
            timed_out_at: None,
            lag_bytes: 0,
            awaited: Default::default(),
            have_slots_changed: false,
        }
    }

    pub(super) fn learn(&mut self, directory: Arc<SlotDirectory>, splitting: Option<ShardId>) {
        (self.known, self.splitting) = (directory, splitting);
    }

    /// Tracks the writes of a record for the copy in progress.
    pub(super) fn note_writes(&mut self, sequence: u64, writes: &[RowWrite]) {
        if let Some((ScanPurpose::Copy, walk)) = &mut self.walk
            && !probe::mutant!(SplitMissesWrites)
        {
            walk.note(sequence, writes);
        }
    }

    /// Enforces [`SPLIT_CLOSING_MAX`]. A clock that was set back prolongs neither wait.
    pub(super) fn limit_closing(&mut self, now: Time) {
        self.progressed_at = if self.is_closing { self.progressed_at.min(now) } else { now };
        self.timed_out_at.take_if(|it| !(*it..*it + SPLIT_CLOSING_MAX).contains(&now));
        if now.since(self.progressed_at) >= SPLIT_CLOSING_MAX {
            (self.is_closing, self.timed_out_at) = (false, Some(now));
        }
    }

    /// Whether more changed rows wait for the child than its link takes at once.
    pub(super) fn is_copy_behind(&self) -> bool {
        self.is_closing
            && self.walk.as_ref().is_some_and(|it| it.1.bytes() > SPLIT_WINDOW * SPLIT_STEP_BYTES)
    }

    /// Whether large commands wait for the child. They could otherwise delay the handover for ever.
    pub(super) fn is_draining(&self) -> bool {
        self.is_closing && self.lag_bytes > HANDOVER_BYTES_MAX
    }

    pub(super) fn awaits(&self, ticket: u64) -> bool {
        self.walk.as_ref().is_some_and(|(_, it)| it.awaits(ticket))
    }

    /// The end of the scan's pause.
    pub(super) fn paused_until(&self, now: Time) -> Option<Time> {
        // A clock that was set back ends the pause.
        let is_paused = now < self.reads_at && self.reads_at <= now + PAUSE_MAX;
        (is_paused && self.walk.is_some()).then_some(self.reads_at)
    }

    pub(super) fn fetched(&mut self, fetched: FetchResult, now: Time) {
        if let (Some((_, walk)), FetchResult::Rows(rows)) = (&mut self.walk, fetched) {
            let bytes: u64 = rows.iter().map(|(key, row)| (key.len() + row.len()) as u64).sum();
            let pause = Duration::from_micros(bytes * 1_000_000 / SPLIT_BYTES_PER_SECOND);
            self.reads_at = now + pause.min(PAUSE_MAX);
            walk.fetched(rows);
        }
    }
}

impl Executor {
    /// Whether the slots of the shard have changed. The activation ends then, and the next one can begin at once.
    pub fn has_split(&self) -> bool {
        self.splits.have_slots_changed
    }

    /// Whether this shard owns the entities with this encoded key.
    pub(super) fn has_key(&self, key: &[u8]) -> bool {
        self.setup.directory.shard_of(key) == self.setup.shard
    }

    /// Whether it is the child of a split, and has no slots yet.
    pub(super) fn is_being_filled(&self) -> bool {
        self.setup.shard != META && self.setup.shard.0 >= self.setup.directory.count()
    }

    /// After loading: routes by the stored splits, and drops the loaded state of slots that the shard does not own.
    pub(super) fn route_as_stored(&mut self) {
        if self.setup.shard == META {
            return;
        }
        if self.setup.directory.parents() != self.splits.routing.parents {
            self.setup.directory = self.stored_directory();
        }
        let (directory, own) = (&self.setup.directory, self.setup.shard);
        self.wake_ups.retain_slots(|it| directory.shard(it) == own);
        self.journals.open.retain(|it, _| directory.shard_of(&it.key) == own);
        self.quarantines.retain(|it| directory.shard_of(&it.key) == own);
        if self.is_being_filled() {
            self.replies = ReplyCache::default();
        }
    }

    fn stored_directory(&self) -> Arc<SlotDirectory> {
        let founded = self.setup.directory.founded();
        let directory = SlotDirectory::after(founded, &self.splits.routing.parents);
        Arc::new(directory.expect("the meta group has checked each split"))
    }

    /// Routes by these splits from the open record on.
    fn reroute(&mut self, parents: &[ShardId]) {
        self.splits.routing.parents = parents.to_vec();
        self.setup.directory = self.stored_directory();
        self.store_routing();
    }

    fn store_routing(&mut self) {
        let row = encode(&self.splits.routing, self.setup.release);
        self.batch.write(storage::routing(), Some(row));
        self.batch.commands += 1;
    }

    /// Stores the shard's new slots, and ends the activation.
    fn change_slots(&mut self) {
        let slots = self.setup.directory.range(self.setup.shard);
        self.batch.write(storage::slots(), Some((slots.start, slots.end).to_bytes().into()));
        self.splits.have_slots_changed = true;
    }

    /// Starts or continues the removal of all copied rows. Returns whether it is complete.
    pub(super) fn clear(&mut self) -> bool {
        if self.splits.walk.is_none() && !self.splits.is_cleared {
            self.begin_walk(ScanPurpose::Clear, &(0..SLOTS));
        }
        take(&mut self.splits.is_cleared)
    }

    /// Takes the next step of any split that involves this shard. Returns whether it has added to the open record.
    pub(super) fn advance_splits(&mut self, ledger: &mut dyn Ledger) -> bool {
        if self.setup.shard == META || !self.has_room() || self.journals.is_winding_down {
            return false;
        }
        let before = self.batch.commands;
        if !self.is_being_filled() {
            self.switch_to_next_child();
            self.begin_due_walk();
        }
        if self.admission == CommandAdmission::None {
            self.splits.reads_at = self.now + PRESSURE_PAUSE;
        }
        let may_read = self.splits.paused_until(self.now).is_none();
        if let Some((purpose, mut walk)) = self.splits.walk.take() {
            let is_over = match purpose {
                ScanPurpose::Copy => self.copy(&mut walk),
                ScanPurpose::Clear | ScanPurpose::Sweep => self.remove(purpose, &mut walk),
            };
            self.splits.is_closing &= !is_over;
            if !is_over {
                let ticket = self.ticket();
                if may_read && let Some(range) = walk.next_fetch(ticket, self.flight.committed) {
                    ledger.fetch(ticket, RowRequest::Rows(range));
                }
                self.splits.walk = Some((purpose, walk));
            }
        }
        self.batch.commands > before
    }

    /// Follows the next complete split of another shard, if there is one.
    fn switch_to_next_child(&mut self) {
        let known = Arc::clone(&self.splits.known);
        let done = self.splits.routing.parents.len();
        let next = known.parents().get(done).filter(|it| **it != self.setup.shard);
        let Some(&parent) = next else { return };
        let child = ShardId(self.setup.directory.count());
        self.send_control(parent, &SplitControlMessage::Switch { child });
        self.send_control(child, &SplitControlMessage::Hold);
        self.reroute(&known.parents()[..=done]);
    }

    fn begin_due_walk(&mut self) {
        let (own, directory) = (self.setup.shard, Arc::clone(&self.setup.directory));
        let child = ShardId(directory.count());
        if self.splits.walk.is_some() {
            return;
        }
        if self.splits.routing.has_leftovers {
            return self.begin_walk(ScanPurpose::Sweep, &(directory.range(own).end..SLOTS));
        }
        let is_due = self.splits.splitting == Some(own) && self.splits.known.count() == child.0;
        if is_due && self.outbox.backlog(child).0 == 0 {
            self.splits.first_envelope = self.outbox.next_number(child);
            self.send_control(child, &SplitControlMessage::Clear);
            let slots = directory.upper_half(own).expect("the meta group has checked the split");
            self.begin_walk(ScanPurpose::Copy, &slots);
        }
    }

    fn begin_walk(&mut self, purpose: ScanPurpose, slots: &std::ops::Range<u16>) {
        let mut ranges = storage::of_slots(slots);
        if purpose != ScanPurpose::Sweep && !probe::mutant!(SplitLeavesReplies) {
            ranges.extend(storage::of_replies());
        }
        let last = self.flight.proposed + u64::from(!self.batch.is_empty());
        self.splits.walk = Some((purpose, RangeScan::new(ranges, last)));
    }

    /// Removes the next rows. Returns whether all are gone.
    fn remove(&mut self, purpose: ScanPurpose, walk: &mut RangeScan) -> bool {
        let rows = walk.take(usize::MAX);
        self.batch.commands += rows.len();
        for row in rows {
            self.batch.write(row.key, None);
        }
        if !walk.is_read() {
            return false;
        }
        if purpose == ScanPurpose::Sweep {
            self.splits.routing.has_leftovers = false;
            self.store_routing();
        } else {
            self.splits.is_cleared = true;
            self.resume_links(LinkWaitReason::Clearing);
        }
        true
    }

    /// Sends the next rows to the child. Returns whether the copy is over: handed over, or given up.
    fn copy(&mut self, walk: &mut RangeScan) -> bool {
        let child = ShardId(self.setup.directory.count());
        let (envelopes, bytes) = self.outbox.backlog(child);
        let awaited = self.outbox.next_number(child) - envelopes as u64;
        if envelopes == 0 || awaited != self.splits.awaited.0 {
            self.splits.awaited = (awaited, self.now);
        }
        // Do not keep volatile entities suspended while the child is down.
        let is_responsive = self.now.since(self.splits.awaited.1) < SUSPENSION_TTL;
        self.splits.is_closing &= is_responsive;
        self.splits.lag_bytes = bytes + walk.bytes();
        if envelopes >= SPLIT_WINDOW {
            return walk.bytes() > SPLIT_BACKLOG_BYTES_MAX;
        }
        let is_close = walk.is_read() && self.splits.lag_bytes <= HANDOVER_BYTES_MAX;
        // Close only once the child serves, or requests would wait for its first election.
        let is_serving = self.outbox.is_acknowledged(child, self.splits.first_envelope);
        self.splits.is_closing |=
            is_close && is_serving && is_responsive && self.splits.timed_out_at.is_none();
        self.update_suspension();
        // The writes of the open record are not noted yet.
        let is_whole = self.batch.is_empty() && self.has_saved_all();
        if is_close && is_serving && is_whole && self.hand_over(child, walk) {
            return true;
        }
        self.send_rows(child, walk.take(SPLIT_STEP_BYTES));
        false
    }

    fn send_rows(&mut self, child: ShardId, rows: Vec<RowWrite>) {
        if rows.is_empty() {
            return;
        }
        self.splits.copied_bytes += rows.iter().map(|it| it.bytes() as u64).sum::<u64>();
        let row = |it: RowWrite| (it.key.to_vec(), it.value.map(|it| it.to_vec()));
        self.send_control(child, &SplitControlMessage::Rows(rows.into_iter().map(row).collect()));
    }

    /// Hands the slots over in the open record, unless the backlog on the shard's link to itself is too large.
    fn hand_over(&mut self, child: ShardId, walk: &mut RangeScan) -> bool {
        let own = self.setup.shard;
        if self.outbox.backlog(own).1 > HANDOVER_BYTES_MAX {
            return false;
        }
        let unhandled = self.inbox.unhandled(own);
        if unhandled.iter().any(|it| is_for_shard(&it.from)) {
            return false;
        }

        probe::sometimes!(SlotsHandedOver);
        self.send_rows(child, [walk.take(usize::MAX), self.inherited_consumers()].concat());
        let parents = [&self.splits.routing.parents[..], &[own]].concat();
        self.splits.routing.has_leftovers = true;
        self.reroute(&parents);
        self.change_slots();
        let mut sent = self.outbox.unacknowledged();
        sent.insert(child, self.outbox.next_number(child));
        self.send_control(
            child,
            &SplitControlMessage::Adopt { parents, sent: sent.into_iter().collect() },
        );
        let moved = self.setup.directory.range(child);
        for mut parcel in unhandled {
            parcel.targets.retain(|it| moved.contains(&HashSlot::of(it).0));
            if !parcel.targets.is_empty() {
                self.batch.send(child, parcel);
            }
        }
        true
    }
}

// Control messages between shards. They travel on links like those of entities: durable, once, in order.
//
// Messages from one entity to another keep their order although a split changes their route:
//
// | who has moved | earlier messages | later ones wait behind |
// |---|---|---|
// | the receiver | are forwarded by the parent | `SplitControlMessage::Hold`, until `SplitControlMessage::Switch` has come the old way |
// | the sender | are in the outbox of the parent | `SplitControlMessage::After` |

/// A message from a shard to a shard.
#[data]
pub(crate) enum SplitControlMessage {
    /// To a new shard: a copy begins, so it must remove the rows of an earlier attempt.
    Clear,
    /// To a new shard: copied rows. `None` removes a row.
    Rows(Vec<(Vec<u8>, Option<Vec<u8>>)>),
    /// To a new shard: it owns the slots from here on.
    Adopt {
        /// The splits that the parent routes by.
        parents: Vec<ShardId>,
        /// The last envelope of each of the parent's links that is not acknowledged.
        sent: Vec<(ShardId, u64)>,
    },
    /// The link waits until an envelope of another shard has been handled.
    After { shard: ShardId, number: u64 },
    /// To a new shard: the link waits for a [`SplitControlMessage::Release`] of its sender.
    Hold,
    /// To a parent: the sender now routes directly to this child.
    Switch { child: ShardId },
    /// To a child: all messages that `sender` had sent through the parent have been forwarded.
    Release { sender: ShardId },
}

/// The event that a blocked link waits for.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum LinkWaitReason {
    /// The end of [`SplitControlMessage::Clear`].
    Clearing,
    /// The next message of the link from a shard.
    Link(ShardId),
    /// The [`SplitControlMessage::Release`] of a sender.
    Release(ShardId),
    /// The handover, and so the next activation.
    Handover,
    /// Room in the mailboxes.
    Mailbox,
}

impl Executor {
    /// Puts a control message into the open record.
    fn send_control(&mut self, to: ShardId, control: &SplitControlMessage) {
        let from = EntityAddress { kind: Shards::TAG, key: self.setup.shard.to_bytes() };
        let (body, targets) = (encode(control, self.setup.release).to_vec(), vec![to.to_bytes()]);
        let parcel = Parcel { from, kind: Shards::TAG, command: 0, body, targets, refused: None };
        self.batch.send(to, parcel);
        self.batch.commands += 1;
    }

    /// Handles a control message, or returns the event that its link must wait for.
    pub(super) fn control(
        &mut self,
        from: ShardId,
        control: SplitControlMessage,
    ) -> Result<(), LinkWaitReason> {
        match control {
            SplitControlMessage::Clear => {
                return self.clear().then_some(()).ok_or(LinkWaitReason::Clearing);
            }
            SplitControlMessage::Rows(rows) => {
                for (key, row) in rows {
                    self.batch.write(key.into(), row.map(Into::into));
                }
            }
            SplitControlMessage::Adopt { parents, sent } => {
                self.reroute(&parents);
                self.change_slots();
                for (to, number) in sent {
                    self.send_control(to, &SplitControlMessage::After { shard: from, number });
                }
            }
            SplitControlMessage::After { shard, number } => {
                if self.inbox.handled(shard) < number && !probe::mutant!(MovedSenderOvertakes) {
                    return Err(LinkWaitReason::Link(shard));
                }
            }
            SplitControlMessage::Hold if probe::mutant!(ForwardedOvertaken) => {}
            SplitControlMessage::Hold => {
                let released = &mut self.splits.routing.released;
                let at = released.iter().position(|it| *it == from);
                released.remove(at.ok_or(LinkWaitReason::Release(from))?);
                self.store_routing();
            }
            // A restore may have cut the sender after the handover, and this shard before it.
            SplitControlMessage::Switch { child } if child.0 >= self.setup.directory.count() => {
                return Err(LinkWaitReason::Handover);
            }
            SplitControlMessage::Switch { child } => {
                self.send_control(child, &SplitControlMessage::Release { sender: from });
            }
            SplitControlMessage::Release { sender } => {
                self.splits.routing.released.push(sender);
                self.resume_links(LinkWaitReason::Release(sender));
                self.store_routing();
            }
        }
        Ok(())
    }

    /// Requeues the links that wait for this event.
    pub(super) fn resume_links(&mut self, awaited: LinkWaitReason) {
        for (link, _) in self.splits.waiting.extract_if(.., |_, it| *it == awaited) {
            self.queue.push(WorkItem::Link(link));
        }
    }
}

// Scan of key ranges under concurrent writes: returns every row, and again whenever it has changed.

/// A scan under way.
#[derive(Debug)]
pub(super) struct RangeScan {
    /// First key and end of each range, in order.
    ranges: Vec<(Bytes, Bytes)>,
    /// All keys before this one have been read.
    cursor: Bytes,
    /// The last record whose writes were not tracked. Nothing is read before it has committed.
    begins_after: u64,
    /// Ticket and range of the read under way.
    fetch: Option<(u64, Range)>,
    /// The newest values that were not taken yet, with the record that has written them.
    rows: BTreeMap<Bytes, (u64, RowWrite)>,
    bytes: usize,
}

impl RangeScan {
    pub(super) fn new(mut ranges: Vec<(Bytes, Bytes)>, begins_after: u64) -> Self {
        ranges.sort();
        let (cursor, rows) = (Bytes::new(), BTreeMap::new());
        Self { ranges, cursor, begins_after, fetch: None, rows, bytes: 0 }
    }

    /// Tracks the writes of a record.
    pub(super) fn note(&mut self, sequence: u64, writes: &[RowWrite]) {
        for write in writes {
            if self.ranges.iter().any(|(from, to)| (from..to).contains(&&write.key)) {
                self.bytes += write.bytes();
                let before = self.rows.insert(write.key.clone(), (sequence, write.clone()));
                self.bytes -= before.map_or(0, |(_, it)| it.bytes());
            }
        }
    }

    /// The range to read now, under `ticket`, if one is due.
    fn next_fetch(&mut self, ticket: u64, committed: u64) -> Option<Range> {
        if self.fetch.is_some() || committed < self.begins_after || self.has_ready() {
            return None;
        }
        let (from, to) = self.ranges.iter().find(|(_, to)| *to > self.cursor)?;
        let (from, to) = (from.max(&self.cursor).to_vec(), to.to_vec());
        let limit = probe::knob!(SplitPageRows, SPLIT_PAGE_ROWS);
        let range = Range { from, to, order: ScanOrder::Up, limit };
        // Committed writes are found by this read or a later one.
        let read_later = self.rows.extract_if(.., |_, (sequence, _)| *sequence <= committed);
        self.bytes -= read_later.map(|(_, (_, it))| it.bytes()).sum::<usize>();
        self.fetch = Some((ticket, range.clone()));
        Some(range)
    }

    /// Whether a ticket is that of the read under way.
    pub(super) fn awaits(&self, ticket: u64) -> bool {
        self.fetch.as_ref().is_some_and(|(it, _)| *it == ticket)
    }

    /// Adds the rows of a fetch. A write that was tracked meanwhile is at least as new, and wins.
    pub(super) fn fetched(&mut self, rows: Vec<(Bytes, Bytes)>) {
        let Some((_, range)) = self.fetch.take() else { return };
        let last = rows.last().filter(|_| rows.len() == range.limit);
        self.cursor = last.map_or(range.to.into(), |(key, _)| storage::join(key, &[0]));
        for (key, row) in rows {
            if !self.rows.contains_key(&key) {
                self.note(0, &[RowWrite { key, value: Some(row) }]);
            }
        }
    }

    /// Takes about `bytes_max` of rows. Rows that the scan may still read stay, because that read could return an older
    /// value.
    pub(super) fn take(&mut self, bytes_max: usize) -> Vec<RowWrite> {
        let (mut taken, before) = (Vec::new(), self.bytes);
        while self.has_ready() && before - self.bytes < bytes_max {
            let (_, (_, write)) = self.rows.pop_first().expect("one is ready");
            self.bytes -= write.bytes();
            taken.push(write);
        }
        taken
    }

    fn has_ready(&self) -> bool {
        self.rows.first_key_value().is_some_and(|(key, _)| *key < self.cursor)
    }

    /// Whether all ranges have been read.
    fn is_read(&self) -> bool {
        self.ranges.last().is_none_or(|(_, to)| *to <= self.cursor)
    }

    /// Bytes of the rows that were not taken yet.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use entity::Release;
    use entity::digest::sha256;

    use super::*;

    #[test]
    fn stored_bytes_do_not_change() {
        let (shard, child) = (ShardId(1), ShardId(2));
        let controls = [
            SplitControlMessage::Clear,
            SplitControlMessage::Rows(vec![(vec![1], Some(vec![2])), (vec![3], None)]),
            SplitControlMessage::Adopt { parents: vec![shard], sent: vec![(child, 7)] },
            SplitControlMessage::After { shard, number: 7 },
            SplitControlMessage::Hold,
            SplitControlMessage::Switch { child },
            SplitControlMessage::Release { sender: shard },
        ];
        let routing =
            SplitRouting { parents: vec![shard], released: vec![child], has_leftovers: true };
        let mut rows = controls.map(|it| encode(&it, Release::NEWEST)).to_vec();
        rows.push(encode(&routing, Release::NEWEST));
        assert_eq!(sha256(&rows.concat())[..8], [57, 154, 125, 124, 71, 224, 87, 254]);
    }
}

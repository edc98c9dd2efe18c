//! Loading of a shard at takeover: rows that have to be in memory before the first command.

use bytes::Bytes;
use entity::transaction::{Order, Range, RowRequest};
use entity::{Key, Time};

use super::queue::WorkItem;
use super::shard::{Executor, ExecutorPhase};
use super::stored::decode;
use crate::ledger::{FetchResult, Ledger};
use crate::sharing::{Residence, ResidenceStage};
use crate::slots::ShardId;
use crate::storage::{self, Class};

impl Executor {
    /// Begins to load.
    pub(super) fn load(&mut self, ledger: &mut dyn Ledger) {
        self.phase = ExecutorPhase::Loading;
        self.read_on(ledger, &storage::in_memory().0);
    }

    fn read_on(&mut self, ledger: &mut dyn Ledger, from: &Bytes) {
        let (from, to) = (from.to_vec(), storage::in_memory().1.to_vec());
        let range = Range { from, to, order: Order::Up, limit: self.setup.knobs.load_rows };
        ledger.fetch(self.ticket(), RowRequest::Rows(range));
    }

    /// Loads a page of rows, then fetches the next page or confirms the activation.
    pub(super) fn loaded(&mut self, ledger: &mut dyn Ledger, fetched: FetchResult) {
        // Loading fetches only ranges.
        let FetchResult::Rows(rows) = fetched else { return };
        for (key, row) in &rows {
            // The shard may have left this group: the cluster metadata that placed it here may be stale.
            if storage::is_residence(key)
                && decode::<Residence>(row).stage != ResidenceStage::Serving
                && !probe::mutant!(SealIgnored)
            {
                return self.end(None);
            }
            self.keep(key, row);
        }
        match rows.last().filter(|_| rows.len() == self.setup.knobs.load_rows) {
            Some((last, _)) => {
                probe::sometimes!(LoadedInPages);
                self.read_on(ledger, &storage::join(last, &[0]));
            }
            None if probe::mutant!(LoadUnconfirmed) => self.serve(),
            None => self.confirm(ledger),
        }
    }

    /// Loads one of the executor's own rows into memory.
    fn keep(&mut self, key: &Bytes, row: &Bytes) {
        let class = storage::class_of(key);
        let is = |it: Class| class == Some(it as u8);
        let invalid = "written by the executor";
        if is(Class::Outbox) {
            let (to, number) = storage::outbox_of(key).expect(invalid);
            self.outbox.load(to, number, row.clone());
        } else if is(Class::LinkOut) {
            let last = u64::from_bytes(row).expect(invalid);
            self.outbox.load_last(storage::link_of(key).expect(invalid), last);
        } else if is(Class::LinkIn) {
            self.inbox.load(storage::link_of(key).expect(invalid), decode(row));
        } else if is(Class::Acknowledged) {
            let sender = storage::acknowledged_of(key).expect(invalid);
            self.replies.load_acknowledged(sender, row, self.time);
        } else if is(Class::Counters) {
            self.counters = decode(row);
        } else if is(Class::RepliesInside) {
            if probe::mutant!(RepliesForgotten) {
                return;
            }
            self.replies.load(storage::replies_inside_from(key).expect(invalid), row);
        } else if is(Class::WakeUp) {
            let at: Time = storage::wake_up_at(key).expect(invalid);
            self.wake_ups.insert((at, key.clone()), decode(row));
        } else if is(Class::EventSegment) {
            self.events.load(storage::event_segment_of(key).expect(invalid), decode(row));
        } else if is(Class::EventPosition) {
            let consumer = storage::event_position_of(key).expect(invalid);
            self.events.load_position(consumer, decode(row));
        } else if is(Class::Routing) {
            self.splits.routing = decode(row);
        } else if is(Class::SealedUnder) {
            self.resealing.mark = Some(row.clone());
        } else if is(Class::Journal) {
            self.load_journal(decode(row));
        } else if is(Class::Quarantine) {
            let quarantined: super::stored::Quarantined = decode(row);
            // An entity of a retired kind could never be released.
            if self.setup.registry.kind(quarantined.entity.kind).is_some() {
                self.quarantines.load(quarantined);
            }
        }
    }

    /// Confirms with a barrier that the activation is still current. The pages were read one by one, so they are
    /// consistent only if no other activation has begun meanwhile.
    fn confirm(&mut self, ledger: &mut dyn Ledger) {
        let ticket = self.ticket();
        self.phase = ExecutorPhase::Confirming { ticket };
        ledger.barrier(ticket);
    }

    /// Starts serving, once the loaded state is complete and confirmed.
    pub(super) fn serve(&mut self) {
        self.phase = ExecutorPhase::Serving;
        self.route_as_stored();
        for fault in self.monitor.as_ref().map_or_default(|it| it.faults()) {
            self.note_fault(&fault);
        }
        self.load_mailboxes();
        self.check_sealing_mark();
        self.replies.sort_by_age();
        let own = self.setup.shard;
        let handled = self.inbox.handled(own);
        // Acknowledgements are not stored, so the shard acknowledges its handled envelopes to itself again.
        self.outbox.acknowledge(own, handled, self.now);
        for envelope in self.outbox.unhandled(own, handled) {
            self.deliver_to_self(envelope);
        }
    }

    /// Delivers an envelope from the shard to itself, without the network.
    pub(super) fn deliver_to_self(&mut self, envelope: crate::envelope::Envelope) {
        let own: ShardId = self.setup.shard;
        match self.inbox.arrive(own, envelope, usize::MAX) {
            super::inbox::EnvelopeArrival::Queue => self.queue.push(WorkItem::Link(own)),
            super::inbox::EnvelopeArrival::Kept => {}
            super::inbox::EnvelopeArrival::Repeated | super::inbox::EnvelopeArrival::Early => {
                unreachable!("a shard sends to itself in order")
            }
        }
    }
}

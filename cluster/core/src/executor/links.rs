//! Links: durable, ordered, exactly-once delivery of envelopes from one shard to another. The sending end comes first.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::iter::{once, repeat};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use entity::{Caller, EntityAddress, Time};

use crate::envelope::{Envelope, Parcel};
use crate::executor::lag::LagMeter;
use crate::executor::messages::InboundMessage;
use crate::executor::stored::LinkIn;
use crate::limits::RESEND_AFTER;
use crate::record::RowWrite;
use crate::slots::ShardId;
use crate::storage;
use crate::trace::Trace;

/// Minimum delay of an early resend that a simulation injects. Each duplicate is acknowledged again, so resending a
/// whole window without delay would multiply the traffic with every step.
const SOON: Duration = Duration::from_millis(1);

/// Envelopes that are not acknowledged, by receiver.
#[derive(Debug, Default)]
pub(super) struct LinkOutbox {
    links: BTreeMap<ShardId, OutboundLink>,
    bytes: usize,
    /// Rows of acknowledged envelopes, to be removed by the next record.
    removals: Vec<Bytes>,
}

#[derive(Debug, Default)]
struct OutboundLink {
    /// Number of the last envelope made.
    last: u64,
    /// Number of the last acknowledged envelope.
    acknowledged: u64,
    /// Number of the last envelope sent.
    sent: u64,
    /// Number of the last envelope whose record has committed. Only envelopes up to it may be sent.
    committed: u64,
    /// Start of the resend timeout.
    at: Time,
    /// Whether the envelopes were resent after a change of leader. That happens only once without progress.
    is_redirected: bool,
    /// The unacknowledged envelopes, in order.
    envelopes: VecDeque<(u64, Bytes)>,
    meter: LagMeter,
}

impl LinkOutbox {
    /// Bytes of all envelopes that are not acknowledged.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// How many envelopes to a shard are not acknowledged, and their bytes.
    pub(super) fn backlog(&self, to: ShardId) -> (usize, usize) {
        let envelopes = self.links.get(&to).into_iter().flat_map(|it| &it.envelopes);
        envelopes.fold((0, 0), |(count, bytes), (_, it)| (count + 1, bytes + it.len()))
    }

    /// The links whose lag is above a limit, for at least one sender.
    pub(super) fn lagging(
        &self,
        limit: Duration,
        now: Time,
    ) -> impl Iterator<Item = (ShardId, &LagMeter)> {
        let meters = self.links.iter().map(|(to, link)| (*to, &link.meter));
        meters.filter(move |(_, it)| it.lag(now) > limit && !probe::mutant!(LagIgnored))
    }

    /// Whether a shard has acknowledged an envelope.
    pub(super) fn is_acknowledged(&self, to: ShardId, number: u64) -> bool {
        self.links.get(&to).is_some_and(|it| it.acknowledged >= number)
    }

    /// Receiver and last envelope number of each link that has unacknowledged envelopes.
    pub(super) fn unacknowledged(&self) -> BTreeMap<ShardId, u64> {
        let open = self.links.iter().filter(|(_, it)| it.last > it.acknowledged);
        open.map(|(to, it)| (*to, it.last)).collect()
    }

    /// How many rows could be removed.
    pub(super) fn removals(&self) -> usize {
        self.removals.len()
    }

    /// Number of the next envelope to a shard.
    pub(super) fn next_number(&self, to: ShardId) -> u64 {
        self.links.get(&to).map_or(0, |link| link.last) + 1
    }

    /// Loads the number of a link's last envelope at takeover.
    pub(super) fn load_last(&mut self, to: ShardId, last: u64) {
        let link = self.links.entry(to).or_default();
        link.last = last;
        if link.envelopes.is_empty() {
            (link.acknowledged, link.sent, link.committed) = (last, last, last);
        }
    }

    /// Loads a stored envelope at takeover. It counts as unacknowledged.
    pub(super) fn load(&mut self, to: ShardId, number: u64, envelope: Bytes) {
        let link = self.links.entry(to).or_default();
        if link.envelopes.is_empty() {
            (link.acknowledged, link.sent) = (number - 1, number - 1);
        }
        link.committed = number;
        link.last = link.last.max(number);
        self.bytes += envelope.len();
        link.envelopes.push_back((number, envelope));
    }

    /// Adds a new envelope, and returns the writes that store it.
    pub(super) fn push(&mut self, to: ShardId, number: u64, envelope: Bytes) -> [RowWrite; 2] {
        let link = self.links.entry(to).or_default();
        assert_eq!(number, link.last + 1, "numbers have no gaps");
        link.last = number;
        self.bytes += envelope.len();
        link.envelopes.push_back((number, envelope.clone()));
        let last = Bytes::copy_from_slice(&number.to_be_bytes());
        [
            RowWrite { key: storage::outbox(to, number), value: Some(envelope) },
            RowWrite { key: storage::link_out(to), value: Some(last) },
        ]
    }

    /// Counts the messages of an envelope that was just pushed towards the lag of its link.
    pub(super) fn meter(&mut self, to: ShardId, parcels: &[Parcel], now: Time) {
        let link = self.links.get_mut(&to).expect("it was pushed");
        link.meter.push(link.last, parcels, now);
    }

    /// Allows an envelope to be sent, once its record has committed.
    pub(super) fn committed(&mut self, to: ShardId, number: u64) {
        let link = self.links.get_mut(&to).expect("it was pushed");
        link.committed = link.committed.max(number);
    }

    /// The receiver has handled all envelopes up to `number`.
    pub(super) fn acknowledge(&mut self, to: ShardId, number: u64, now: Time) {
        let Some(link) = self.links.get_mut(&to) else { return };
        // An uncommitted envelope was never sent, so it cannot have been handled.
        let number = number.min(link.committed);
        link.meter.acknowledge(number.max(link.acknowledged), now);
        if number <= link.acknowledged {
            return;
        }
        link.acknowledged = number;
        link.sent = link.sent.max(number);
        (link.at, link.is_redirected) = (now, false);
        while link.envelopes.front().is_some_and(|(first, _)| *first <= number) {
            let (first, envelope) = link.envelopes.pop_front().expect("just seen");
            self.bytes -= envelope.len();
            self.removals.push(storage::outbox(to, first));
        }
    }

    /// The receiver's leader has changed, so the unacknowledged envelopes are resent now.
    pub(super) fn redirected(&mut self, to: ShardId) {
        let Some(link) = self.links.get_mut(&to) else { return };
        if link.sent > link.acknowledged && !link.is_redirected {
            probe::sometimes!(EnvelopeRedirected);
            (link.sent, link.is_redirected) = (link.acknowledged, true);
        }
    }

    /// The envelopes to send now: new ones within the window, and those whose acknowledgement has timed out.
    pub(super) fn leaving(&mut self, now: Time, window: usize) -> Vec<(ShardId, Bytes)> {
        let mut leaving = Vec::new();
        for (to, link) in &mut self.links {
            // A clock that was set back must not delay the resend.
            link.at = link.at.min(now);
            let waited = now.since(link.at);
            let is_due = waited >= resend_after() && !probe::mutant!(ResendForgotten);
            let is_soon =
                waited >= SOON && probe::buggify!(ResentSoon) || probe::mutant!(ResendHasty);
            if link.sent > link.acknowledged && (is_due || is_soon) {
                probe::sometimes!(EnvelopeResent);
                (link.sent, link.is_redirected) = (link.acknowledged, false);
            }
            let until = link.committed.min(link.acknowledged + window as u64);
            let new = link.envelopes.iter().filter(|(it, _)| (link.sent + 1..=until).contains(it));
            leaving.extend(new.map(|(_, envelope)| (*to, envelope.clone())));
            if until > link.sent {
                // The timeout runs from the oldest unacknowledged envelope: later ones do not restart it.
                if link.sent == link.acknowledged {
                    link.at = now;
                }
                link.sent = until;
            }
        }
        leaving
    }

    /// The stored envelopes with numbers above `handled`.
    pub(super) fn unhandled(&self, to: ShardId, handled: u64) -> Vec<Envelope> {
        let Some(link) = self.links.get(&to) else { return Vec::new() };
        let waiting = link.envelopes.iter().filter(|(number, _)| *number > handled);
        waiting.map(|(_, bytes)| Envelope::open(bytes).expect("sealed by this shard")).collect()
    }

    /// The earliest resend timeout of any link.
    pub(super) fn next_resend(&self) -> Option<Time> {
        let waiting = self.links.values().filter(|link| link.sent > link.acknowledged);
        waiting.map(|link| link.at + resend_after()).min()
    }

    /// Rows to be removed by the next record, at most `limit`.
    pub(super) fn take_removals(&mut self, limit: usize) -> Vec<RowWrite> {
        let count = limit.min(self.removals.len());
        self.removals.drain(..count).map(|key| RowWrite { key, value: None }).collect()
    }
}

pub(super) fn resend_after() -> Duration {
    probe::knob!(ResendAfter, RESEND_AFTER)
}

/// The position of each inbound link, and the envelopes that wait to be handled.
#[derive(Debug, Default)]
pub(super) struct LinkInbox {
    links: BTreeMap<ShardId, InboundLink>,
    /// Links whose position the open record advances.
    advanced: BTreeSet<ShardId>,
}

#[derive(Debug, Default)]
struct InboundLink {
    position: LinkIn,
    /// Number of the last envelope whose handling has committed.
    committed: u64,
    /// Shared, so that a handler can borrow its message while the executor changes.
    pending: VecDeque<Arc<InboundEnvelope>>,
    /// Envelopes within the window that arrived out of order, by number.
    early: BTreeMap<u64, Envelope>,
    /// Whether the link is in the work queue.
    queued: bool,
    /// Whether an envelope has arrived since the acknowledgement was last repeated.
    is_heard: bool,
}

/// An envelope that is unpacked once, so that its messages are found without a search and handled without a copy.
#[derive(Debug)]
pub(super) struct InboundEnvelope {
    number: u64,
    /// Time of the record that sent it.
    pub(super) time: Time,
    /// Each parcel without its targets, and with its sender as the caller.
    parcels: Vec<(Parcel, Caller)>,
    /// The index of each message's parcel, and its receiver.
    messages: Vec<(usize, EntityAddress)>,
    /// Trace contexts, keyed by message index.
    traces: BTreeMap<usize, Trace>,
}

impl InboundEnvelope {
    fn unpack(envelope: Envelope) -> Arc<Self> {
        let count = envelope.messages();
        let traces = (0..count).filter_map(|n| Some((n, envelope.trace(n)?))).collect();
        let mut messages = Vec::with_capacity(count);
        let parcels = envelope.parcels.into_iter().enumerate().map(|(index, mut parcel)| {
            let (kind, targets) = (parcel.kind, std::mem::take(&mut parcel.targets));
            messages.extend(targets.into_iter().map(|key| (index, EntityAddress { kind, key })));
            let caller = Caller::Entity(parcel.from.clone());
            (parcel, caller)
        });
        let parcels = parcels.collect();
        Arc::new(Self { number: envelope.number, time: envelope.time, parcels, messages, traces })
    }

    /// The `n`th message, from 0.
    pub(super) fn message(&self, n: usize) -> InboundMessage<'_> {
        let (index, to) = &self.messages[n];
        let (Parcel { from, command, body, refused, .. }, _) = &self.parcels[*index];
        InboundMessage {
            from,
            to,
            command: *command,
            body,
            refused: refused.as_ref(),
            sent: self.time,
        }
    }

    /// The sender of the `n`th message.
    pub(super) fn caller(&self, n: usize) -> &Caller {
        &self.parcels[self.messages[n].0].1
    }

    /// The trace of the `n`th message, if it is sampled.
    pub(super) fn trace(&self, n: usize) -> Option<Trace> {
        self.traces.get(&n).copied()
    }

    pub(super) fn receivers(&self) -> impl Iterator<Item = &EntityAddress> {
        self.messages.iter().map(|it| &it.1)
    }

    /// Packs the messages from the `first` on into parcels again.
    fn parcels_from(&self, first: usize) -> impl Iterator<Item = Parcel> {
        self.messages[first..].chunk_by(|one, next| one.0 == next.0).map(|messages| {
            let targets = messages.iter().map(|it| it.1.key.clone()).collect();
            Parcel { targets, ..self.parcels[messages[0].0].0.clone() }
        })
    }
}

/// The result of receiving an envelope.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum EnvelopeArrival {
    /// The envelope is buffered, and the caller must enqueue the link.
    Queue,
    /// The envelope is buffered, and the link is already enqueued.
    Kept,
    /// The envelope was handled before: the sender has missed an acknowledgement.
    Repeated,
    /// The envelope cannot be handled yet: an earlier one is missing, it is already buffered, or it is beyond the window.
    Early,
}

impl LinkInbox {
    /// Loads the stored position of a link at takeover.
    pub(super) fn load(&mut self, from: ShardId, position: LinkIn) {
        let link = self.links.entry(from).or_default();
        (link.position, link.committed) = (position, position.handled);
    }

    /// The handling of all envelopes up to `number` has committed.
    pub(super) fn note_committed(&mut self, from: ShardId, number: u64) {
        let link = self.links.get_mut(&from).expect("it was handled");
        link.committed = link.committed.max(number);
    }

    /// Number of the last envelope whose handling has committed.
    pub(super) fn committed(&self, from: ShardId) -> u64 {
        self.links.get(&from).map_or(0, |link| link.committed)
    }

    /// The sender's leader has changed. Returns the acknowledgement to repeat, only once until its next envelope
    /// arrives.
    pub(super) fn redirected(&mut self, from: ShardId) -> Option<u64> {
        let link = self.links.get_mut(&from)?;
        let is_owed = std::mem::take(&mut link.is_heard) && link.committed > 0;
        is_owed.then_some(link.committed)
    }

    /// Buffers an envelope that is within the window. It is handled once all earlier ones have arrived.
    pub(super) fn arrive(
        &mut self,
        from: ShardId,
        envelope: Envelope,
        window: usize,
    ) -> EnvelopeArrival {
        let link = self.links.entry(from).or_default();
        link.is_heard = true;
        let next = link.position.handled + link.pending.len() as u64 + 1;
        if envelope.number <= link.position.handled {
            return EnvelopeArrival::Repeated;
        }
        if envelope.number < next || envelope.number - link.position.handled > window as u64 {
            return EnvelopeArrival::Early;
        }
        if envelope.number > next && !probe::mutant!(GapAccepted) {
            link.early.insert(envelope.number, envelope);
            return EnvelopeArrival::Early;
        }
        let later = (next + 1..).map_while(|number| link.early.remove(&number));
        link.pending.extend(once(envelope).chain(later).map(InboundEnvelope::unpack));
        probe::bound!("envelopes of a link", link.pending.len(), window);
        if std::mem::replace(&mut link.queued, true) {
            EnvelopeArrival::Kept
        } else {
            EnvelopeArrival::Queue
        }
    }

    /// The next message to handle: its envelope, and its index in that.
    pub(super) fn head(&self, from: ShardId) -> Option<(&Arc<InboundEnvelope>, usize)> {
        let link = self.links.get(&from)?;
        let messages = usize::try_from(link.position.messages).expect("of an envelope in memory");
        link.pending.front().map(|envelope| (envelope, messages))
    }

    /// The receiver of the next message of a link that is in the work queue.
    pub(super) fn next_receiver(&self, from: ShardId) -> &EntityAddress {
        let (envelope, n) = self.head(from).expect("a link in line has a head");
        envelope.message(n).to
    }

    /// The messages of a link that have arrived and are not handled, in order.
    pub(super) fn unhandled(&self, from: ShardId) -> Vec<Parcel> {
        let Some((_, handled)) = self.head(from) else { return Vec::new() };
        let envelopes = self.links[&from].pending.iter().zip(once(handled).chain(repeat(0)));
        envelopes.flat_map(|(envelope, first)| envelope.parcels_from(first)).collect()
    }

    /// Moves the link past its next message, which has been handled.
    pub(super) fn advance(&mut self, from: ShardId) {
        let link = self.links.get_mut(&from).expect("it has a head");
        let envelope = link.pending.front().expect("it has a head");
        link.position.messages += 1;
        if link.position.messages >= envelope.messages.len() as u64 {
            link.position = LinkIn { handled: envelope.number, messages: 0 };
            link.pending.pop_front();
        }
        self.advanced.insert(from);
    }

    /// Notes that the link has left the work queue.
    pub(super) fn leave_line(&mut self, from: ShardId) {
        self.links.get_mut(&from).expect("it stood in line").queued = false;
    }

    /// Number of the last fully handled envelope.
    pub(super) fn handled(&self, from: ShardId) -> u64 {
        self.links.get(&from).map_or(0, |link| link.position.handled)
    }

    /// Takes the new positions of the links that the open record advances.
    pub(super) fn take_advanced(&mut self) -> Vec<(ShardId, LinkIn)> {
        let advanced = std::mem::take(&mut self.advanced);
        advanced.into_iter().map(|from| (from, self.links[&from].position)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TO: ShardId = ShardId(1);

    fn at(millis: u64) -> Time {
        Time(0) + Duration::from_millis(1_000 + millis)
    }

    /// Pushes and commits one envelope, and returns the numbers of all that are sent with it.
    fn send(outbox: &mut LinkOutbox, millis: u64) -> Vec<u64> {
        let number = outbox.next_number(TO);
        outbox.push(TO, number, Bytes::copy_from_slice(&number.to_be_bytes()));
        outbox.committed(TO, number);
        leaving(outbox, millis)
    }

    fn leaving(outbox: &mut LinkOutbox, millis: u64) -> Vec<u64> {
        let number = |(_, bytes): (ShardId, Bytes)| {
            u64::from_be_bytes(bytes[..].try_into().expect("a number"))
        };
        outbox.leaving(at(millis), 64).into_iter().map(number).collect()
    }

    #[test]
    fn lost_messages_are_resent_under_load() {
        let outbox = &mut LinkOutbox::default();
        assert_eq!(send(outbox, 0), [1]);
        assert_eq!(send(outbox, 200), [2]);
        assert_eq!(send(outbox, 400), [3]);
        assert_eq!(outbox.next_resend(), Some(at(500)));
        assert_eq!(send(outbox, 500), [1, 2, 3, 4]);
        outbox.acknowledge(TO, 2, at(700));
        assert_eq!(send(outbox, 1_100), [5]);
        assert_eq!(leaving(outbox, 1_200), [3, 4, 5]);
        outbox.acknowledge(TO, 5, at(1_300));
        outbox.redirected(TO);
        assert_eq!(leaving(outbox, 1_300), [0; 0]);
        assert_eq!(send(outbox, 9_000), [6]);
        assert_eq!(leaving(outbox, 9_400), [0; 0]);
    }

    #[test]
    fn messages_to_a_former_leader_are_resent_at_once_and_when_due() {
        let outbox = &mut LinkOutbox::default();
        assert_eq!((send(outbox, 0), send(outbox, 1)), (vec![1], vec![2]));
        outbox.redirected(TO);
        assert_eq!(leaving(outbox, 2), [1, 2]);
        outbox.redirected(TO);
        assert_eq!(leaving(outbox, 3), [0; 0], "whoever is sent in circles waits");
        outbox.acknowledge(TO, 1, at(4));
        outbox.redirected(TO);
        assert_eq!(leaving(outbox, 5), [2]);
        assert_eq!(leaving(outbox, 505), [2]);
        outbox.redirected(TO);
        assert_eq!(leaving(outbox, 506), [2]);
    }
}

//! The receiving end of links.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::stored::LinkIn;
use crate::envelope::{Envelope, Parcel};
use crate::slots::ShardId;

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
    pending: VecDeque<Envelope>,
    /// Envelopes within the window that arrived out of order, by number.
    early: BTreeMap<u64, Envelope>,
    /// Whether the link is in the work queue.
    queued: bool,
    /// Whether an envelope has arrived since the acknowledgement was last repeated.
    is_heard: bool,
}

/// The result of receiving an envelope.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum EnvelopeArrival {
    /// It is buffered, and the caller must enqueue the link.
    Queue,
    /// It is buffered, and the link is already enqueued.
    Kept,
    /// It was handled before: the sender has missed an acknowledgement.
    Repeated,
    /// It cannot be handled yet: an earlier one is missing, it is already buffered, or it is beyond the window.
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
        link.pending.push_back(envelope);
        link.pending.extend((next + 1..).map_while(|number| link.early.remove(&number)));
        probe::bound!("envelopes of a link", link.pending.len(), window);
        if std::mem::replace(&mut link.queued, true) {
            EnvelopeArrival::Kept
        } else {
            EnvelopeArrival::Queue
        }
    }

    /// The next message to handle: its envelope, and its index in that.
    pub(super) fn head(&self, from: ShardId) -> Option<(&Envelope, usize)> {
        let link = self.links.get(&from)?;
        let messages = usize::try_from(link.position.messages).expect("of an envelope in memory");
        link.pending.front().map(|envelope| (envelope, messages))
    }

    /// The messages of a link that have arrived and are not handled, in order.
    pub(super) fn unhandled(&self, from: ShardId) -> Vec<Parcel> {
        let Some((_, mut handled)) = self.head(from) else { return Vec::new() };
        let parcels = self.links[&from].pending.iter().flat_map(|it| &it.parcels);
        let rest = |parcel: &Parcel| {
            let done = handled.min(parcel.targets.len());
            handled -= done;
            let targets = parcel.targets[done..].to_vec();
            (!targets.is_empty()).then(|| Parcel { targets, ..parcel.clone() })
        };
        parcels.filter_map(rest).collect()
    }

    /// Moves the link past its next message, which has been handled.
    pub(super) fn advance(&mut self, from: ShardId) {
        let link = self.links.get_mut(&from).expect("it has a head");
        let envelope = link.pending.front().expect("it has a head");
        link.position.messages += 1;
        if link.position.messages >= envelope.messages() as u64 {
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

//! The receiving end of links.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::stored::LinkIn;
use crate::envelope::{Envelope, Parcel};
use crate::slots::ShardId;

/// How far each link has been handled, and what has arrived and is next.
#[derive(Debug, Default)]
pub(super) struct Inbox {
    links: BTreeMap<ShardId, Link>,
    /// Links that the open record handles further.
    advanced: BTreeSet<ShardId>,
}

#[derive(Debug, Default)]
struct Link {
    position: LinkIn,
    /// Number of the last envelope whose handling has committed.
    committed: u64,
    pending: VecDeque<Envelope>,
    /// Envelopes within the window that have overtaken another one, by number.
    early: BTreeMap<u64, Envelope>,
    /// Whether the link stands in line to be handled.
    queued: bool,
    /// Whether something has arrived since the last acknowledgement that was repeated.
    is_heard: bool,
}

/// What became of an envelope that arrived.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Arrival {
    /// It is kept, and the link has to be put in line.
    Queue,
    /// It is kept.
    Kept,
    /// It was handled before: the sender has missed an acknowledgement.
    Repeated,
    /// It cannot be handled yet: one before it is missing, it waits already, or it is beyond the window.
    Early,
}

impl Inbox {
    /// Where a link stood when the shard was taken over.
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

    /// The sender's leader has moved: returns the acknowledgement to repeat, once until the sender is
    /// heard again.
    pub(super) fn redirected(&mut self, from: ShardId) -> Option<u64> {
        let link = self.links.get_mut(&from)?;
        let is_owed = std::mem::take(&mut link.is_heard) && link.committed > 0;
        is_owed.then_some(link.committed)
    }

    /// Takes an envelope that is within the window. It is handled once all before it have arrived.
    pub(super) fn arrive(&mut self, from: ShardId, envelope: Envelope, window: usize) -> Arrival {
        let link = self.links.entry(from).or_default();
        link.is_heard = true;
        let next = link.position.handled + link.pending.len() as u64 + 1;
        if envelope.number <= link.position.handled {
            return Arrival::Repeated;
        }
        if envelope.number < next || envelope.number - link.position.handled > window as u64 {
            return Arrival::Early;
        }
        if envelope.number > next && !probe::mutant!(GapAccepted) {
            link.early.insert(envelope.number, envelope);
            return Arrival::Early;
        }
        link.pending.push_back(envelope);
        link.pending.extend((next + 1..).map_while(|number| link.early.remove(&number)));
        probe::bound!("envelopes of a link", link.pending.len(), window);
        if std::mem::replace(&mut link.queued, true) { Arrival::Kept } else { Arrival::Queue }
    }

    /// The message to be handled next, with its envelope: the envelope, and the message's number in
    /// it.
    pub(super) fn head(&self, from: ShardId) -> Option<(&Envelope, usize)> {
        let link = self.links.get(&from)?;
        let messages = usize::try_from(link.position.messages).expect("of an envelope in memory");
        link.pending.front().map(|envelope| (envelope, messages))
    }

    /// What has arrived on a link and is not handled, in order.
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

    /// The message at the head has been handled.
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

    /// The link has nothing more to be handled, or stands elsewhere.
    pub(super) fn leave_line(&mut self, from: ShardId) {
        self.links.get_mut(&from).expect("it stood in line").queued = false;
    }

    /// Number of the last envelope handled to its end.
    pub(super) fn handled(&self, from: ShardId) -> u64 {
        self.links.get(&from).map_or(0, |link| link.position.handled)
    }

    /// Where the links stand that the open record handled further.
    pub(super) fn take_advanced(&mut self) -> Vec<(ShardId, LinkIn)> {
        let advanced = std::mem::take(&mut self.advanced);
        advanced.into_iter().map(|from| (from, self.links[&from].position)).collect()
    }
}

//! Consistent cut: the rows of all shards at one moment, made from a snapshot of each and the records after it.
//!
//! A record that handles an envelope is always later than the record that sent it, so the records up to any time never
//! handle an unsent envelope. Acknowledgements carry no time, though: by the time of the cut a sender may have removed
//! an envelope that its receiver, by its own clock, handles only later. The outboxes are therefore rebuilt from what
//! the receivers have handled.

use std::collections::BTreeMap;

use entity::{Data, Key, Time, data};

use crate::envelope::Envelope;
use crate::executor::LinkIn;
use crate::record::{Fence, Record, RowWrite};
use crate::slots::ShardId;
use crate::storage::{self, RowClass};

/// A position in a shard's log, with the state needed to check the fences of later entries.
#[data(json)]
#[derive(Copy, Default)]
pub struct LogPosition {
    /// Index of the last entry.
    pub index: u64,
    /// The activation at that entry, and its last record.
    pub fence: Fence,
    /// Time of the last record.
    pub time: Time,
}

/// The earliest valid time for a cut, given the time of each shard *after all* snapshots were taken. Every envelope
/// that a snapshot lacks was handled by then.
pub fn earliest_cut(times: impl IntoIterator<Item = Time>) -> Time {
    let times = times.into_iter();
    if probe::mutant!(CutBeforeSnapshots) { times.min() } else { times.max() }.unwrap_or_default()
}

/// A consistent cut at one time. It makes two passes over the records of all shards: [`ConsistentCut::note`], then
/// [`ConsistentCut::writes`]. The rows of a snapshot count as records without a time.
#[derive(Debug)]
pub struct ConsistentCut {
    at: Time,
    /// By sender and receiver.
    links: BTreeMap<(ShardId, ShardId), CutLink>,
}

#[derive(Clone, Copy, Debug, Default)]
struct CutLink {
    /// Number of the first envelope that is still available.
    first: Option<u64>,
    sent: u64,
    handled: LinkIn,
}

/// A link on which a message would be lost or duplicated, because the records are not from one history.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct BrokenLink {
    pub from: ShardId,
    pub to: ShardId,
}

impl ConsistentCut {
    /// A cut that includes the records up to `at`.
    pub fn new(at: Time) -> Self {
        Self { at, links: BTreeMap::new() }
    }

    /// Whether the cut includes a record.
    pub fn has(&self, record: &Record) -> bool {
        record.time <= self.at
    }

    /// First pass: tracks the envelopes that the next record of a shard sends and handles.
    pub fn note(&mut self, shard: ShardId, record: &Record) {
        if !self.has(record) {
            return;
        }
        for RowWrite { key, value } in &record.writes {
            let Some(value) = value else { continue };
            if is(key, RowClass::Outbox)
                && let Some((to, number)) = storage::outbox_of(key)
            {
                self.links.entry((shard, to)).or_default().first.get_or_insert(number);
            } else if is(key, RowClass::LinkOut)
                && let (Some(to), Some(sent)) = (storage::link_of(key), u64::from_bytes(value))
            {
                self.links.entry((shard, to)).or_default().sent = sent;
            } else if is(key, RowClass::LinkIn)
                && let (Some(from), Ok(handled)) = (storage::link_of(key), LinkIn::decode(value))
            {
                self.links.entry((from, shard)).or_default().handled = handled;
            }
        }
    }

    /// Checks that every sent envelope is either handled or still available, and that no unsent one is handled. Fails
    /// with the first link that violates this.
    pub fn check(&self) -> Result<(), BrokenLink> {
        let is_whole = |CutLink { first, sent, handled: LinkIn { handled, messages } }: CutLink| {
            let is_next_there = handled < sent && first.is_some_and(|it| it <= handled + 1);
            is_next_there || (handled, messages) == (sent, 0)
        };
        let broken = self.links.iter().find(|(_, link)| !is_whole(**link));
        broken.map_or(Ok(()), |(&(from, to), _)| Err(BrokenLink { from, to }))
    }

    /// Second pass: the writes of the next record of a shard, rewritten for a cluster of another `incarnation`.
    pub fn writes(&self, shard: ShardId, record: Record, incarnation: u64) -> Vec<RowWrite> {
        if !self.has(&record) {
            return Vec::new();
        }
        let restore = |write: RowWrite| {
            let key = &write.key;
            // The new cluster numbers its senders from 1 again.
            if is(key, RowClass::Acknowledged) || is(key, RowClass::RepliesInside) {
                return None;
            }
            if !is(key, RowClass::Outbox)
                || write.value.is_none() && probe::mutant!(CutTrustsAcknowledgements)
            {
                return Some(write);
            }
            let (to, number) = storage::outbox_of(key)?;
            let sealed =
                write.value.filter(|_| number > self.links[&(shard, to)].handled.handled)?;
            let envelope =
                Envelope::open(&sealed).expect("sealed by an executor, and verified since");
            Some(RowWrite {
                key: write.key,
                value: Some(Envelope { incarnation, ..envelope }.seal()),
            })
        };
        record.writes.into_iter().filter_map(restore).collect()
    }
}

fn is(key: &[u8], class: RowClass) -> bool {
    storage::class_of(key) == Some(class as u8)
}

#[cfg(test)]
mod tests {
    use entity::Release;
    use probe::{Mutant, assert_kills};

    use super::*;

    const SENDER: ShardId = ShardId(0);
    const RECEIVER: ShardId = ShardId(1);

    fn record(time: u64, writes: Vec<RowWrite>) -> Record {
        Record { fence: Fence::default(), time: Time(time), writes }
    }

    fn envelope(incarnation: u64) -> RowWrite {
        let envelope = Envelope {
            incarnation,
            from: 0,
            number: 1,
            time: Time(1),
            parcels: vec![],
            traces: vec![],
        };
        RowWrite { key: storage::outbox(RECEIVER, 1), value: Some(envelope.seal()) }
    }

    fn sent() -> RowWrite {
        RowWrite { key: storage::link_out(RECEIVER), value: Some(1_u64.to_bytes().into()) }
    }

    /// The receiver's clock is ahead: it handles at 9 what the sender removes at 2.
    fn history() -> [(ShardId, Record); 3] {
        let handled = LinkIn { handled: 1, messages: 0 }.encoded(Release::NEWEST);
        [
            (SENDER, record(1, vec![envelope(1), sent()])),
            (SENDER, record(2, vec![RowWrite { value: None, ..envelope(1) }])),
            (
                RECEIVER,
                record(9, vec![RowWrite { key: storage::link_in(SENDER), value: Some(handled) }]),
            ),
        ]
    }

    fn cut(at: u64, history: &[(ShardId, Record)]) -> Result<Vec<RowWrite>, BrokenLink> {
        let mut cut = ConsistentCut::new(Time(at));
        for (shard, record) in history {
            cut.note(*shard, record);
        }
        cut.check()?;
        let of_sender = history.iter().filter(|it| it.0 == SENDER);
        Ok(of_sender.flat_map(|it| cut.writes(SENDER, it.1.clone(), 7)).collect())
    }

    #[test]
    fn an_envelope_stays_in_the_outbox_until_it_is_handled() {
        assert_eq!(cut(0, &history()), Ok(vec![]));
        assert_eq!(cut(5, &history()), Ok(vec![envelope(7), sent()]));
        assert_eq!(cut(9, &history()), Ok(vec![sent()]));
    }

    #[test]
    fn records_of_different_moments_are_refused() {
        let broken = Err(BrokenLink { from: SENDER, to: RECEIVER });
        assert_eq!(cut(9, &history()[2..]), broken, "handled, and never sent");
        assert_eq!(cut(9, &[(SENDER, record(0, vec![sent()]))]), broken, "sent, and nowhere");
    }

    #[test]
    fn a_cut_is_not_before_any_snapshot() {
        assert_kills(Mutant::CutBeforeSnapshots, || {
            assert_eq!(earliest_cut([3, 9, 5].map(Time)), Time(9));
        });
    }

    #[test]
    fn mutants_are_killed() {
        assert_kills(
            Mutant::CutTrustsAcknowledgements,
            an_envelope_stays_in_the_outbox_until_it_is_handled,
        );
    }
}

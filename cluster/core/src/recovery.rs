//! Recovery from a lost quorum: builds one consistent state from replicas that have stopped at different moments.
//!
//! Every shard keeps its newest rows. The state between shards is rebuilt:
//!
//! - **Links** count from 1 again, so no new envelope is taken for a repeat. Their outboxes have the messages that the
//!   receivers have not handled. Those that the sender has removed already come from its log.
//! - **Splits** are completed if any shard knows of the handover, and dropped otherwise. No control message is left.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use entity::{Data, Key, Kind, Release, Time};

use crate::envelope::{Envelope, Parcel};
use crate::executor::{LinkIn, SplitControlMessage, SplitRouting};
use crate::record::{Record, RowWrite};
use crate::slots::{SLOTS, ShardId, Shards, SlotDirectory};
use crate::storage::{self, RowClass};

/// The end of every message about a lost quorum.
pub const ADVICE: &str = "If most nodes are gone for good, `roost recover` makes a new cluster from the data \
                          folders that are left: see docs/disasters.md.";

/// How far the lost nodes may have been ahead: half a second by their clocks, and their unique ids by one more.
pub const AHEAD_MAX: Duration = Duration::from_secs(2);

/// The rows of a shard that [`RecoveryPlan::additions`] replaces.
const REBUILT: [RowClass; 5] =
    [RowClass::Outbox, RowClass::LinkOut, RowClass::LinkIn, RowClass::Slots, RowClass::Routing];

const VERIFIED: &str = "written by an executor, and verified since";

/// The state of a surviving replica that concerns other shards.
#[derive(Debug, Default)]
pub struct SurvivingReplica {
    /// Time of its last record.
    time: Time,
    /// The splits that it routes by.
    parents: Vec<ShardId>,
    sent: BTreeMap<ShardId, u64>,
    handled: BTreeMap<ShardId, LinkIn>,
    /// Sealed envelopes, by receiver and number.
    outbox: BTreeMap<(ShardId, u64), Bytes>,
}

/// The surviving replica of each shard that has one.
#[derive(Debug, Default)]
pub struct SurvivingReplicas(pub BTreeMap<ShardId, SurvivingReplica>);

/// The state from which the new cluster starts.
#[derive(Debug)]
pub struct RecoveryPlan {
    /// Its shards.
    pub directory: SlotDirectory,
    /// A time later than every id, version and fencing token of the old cluster.
    pub at: Time,
    /// The links whose ends disagree beyond repair.
    pub mismatches: Vec<LinkMismatch>,
    /// The source of each shard's rows; none if they are lost.
    origins: Vec<Option<RowOrigin>>,
    outboxes: BTreeMap<(ShardId, ShardId), Vec<Envelope>>,
}

/// A link whose ends disagree.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct LinkMismatch {
    pub from: ShardId,
    pub to: ShardId,
    /// Envelopes that were sent, but are neither handled nor still available.
    pub lost: u64,
    /// Envelopes that were handled, though the records that sent them are lost.
    pub orphaned: u64,
}

/// The source of a shard's rows.
#[derive(Clone, Debug)]
struct RowOrigin {
    slots: Range<u16>,
    /// The survivor that has them.
    shard: Option<ShardId>,
    /// The rows of a split that it had not received yet.
    copied: Vec<RowWrite>,
}

impl SurvivingReplica {
    /// Notes the next record of the replica. The rows of its snapshot are records too.
    pub fn note(&mut self, record: &Record) {
        self.time = self.time.max(record.time);
        for RowWrite { key, value } in &record.writes {
            let other = || storage::link_of(key).expect(VERIFIED);
            match (envelope_of(key), value) {
                (Some(it), Some(row)) => drop(self.outbox.insert(it, Bytes::copy_from_slice(row))),
                (Some(it), None) => drop(self.outbox.remove(&it)),
                (None, Some(row)) if is(key, &[RowClass::LinkOut]) => {
                    self.sent.insert(other(), u64::from_bytes(row).expect(VERIFIED));
                }
                (None, Some(row)) if is(key, &[RowClass::LinkIn]) => {
                    self.handled.insert(other(), LinkIn::decode(row).expect(VERIFIED));
                }
                (None, Some(row)) if is(key, &[RowClass::Routing]) => {
                    self.parents = SplitRouting::decode(row).expect(VERIFIED).parents;
                }
                (None, _) => {}
            }
        }
    }

    /// Time of its last record.
    pub fn time(&self) -> Time {
        self.time
    }
}

impl SurvivingReplicas {
    /// Whether a shard has removed envelopes that their receivers have not handled.
    pub fn lacks_envelopes(&self, from: ShardId) -> bool {
        self.0[&from].sent.keys().any(|to| self.mismatch(from, *to).lost > 0)
    }

    /// Recovers such envelopes from an old record of the shard.
    pub fn rescue(&mut self, from: ShardId, record: &Record) {
        for RowWrite { key, value } in &record.writes {
            if let (Some((to, number)), Some(row)) = (envelope_of(key), value)
                && (self.handled(from, to).handled + 1..=self.sent(from, to)).contains(&number)
                && let Some(sender) = self.0.get_mut(&from)
                && !probe::mutant!(RecoveryIgnoresLog)
            {
                sender.outbox.entry((to, number)).or_insert_with(|| Bytes::copy_from_slice(row));
            }
        }
    }

    /// Reconciles the survivors. `known` is the directory of the meta group, which may be behind theirs. None if they
    /// contradict each other about the splits.
    pub fn recover(&self, known: &SlotDirectory, now: Time) -> Option<RecoveryPlan> {
        let splits = || self.0.values().map(|it| &it.parents[..]).chain([known.parents()]);
        let parents = splits().max_by_key(|it| it.len())?;
        let directory = SlotDirectory::after(known.founded(), parents)
            .filter(|_| splits().all(|it| parents.starts_with(it)))?;
        let newest = self.0.values().map(SurvivingReplica::time).max().unwrap_or_default();
        let at =
            if probe::mutant!(RecoveryKeepsTime) { newest } else { newest.max(now) + AHEAD_MAX };

        let (mismatches, origins, outboxes) = Default::default();
        let mut recovery = RecoveryPlan { directory, at, mismatches, origins, outboxes };
        for shard in recovery.shards() {
            let origin = self.origin(shard, &recovery);
            recovery.origins.push(origin);
        }
        let mut envelopes = Vec::new();
        for from in recovery.shards().filter(|it| self.0.contains_key(it)) {
            for to in recovery.shards().filter(|it| recovery.origins[it.0 as usize].is_some()) {
                let mismatch = Some(self.mismatch(from, to));
                recovery.mismatches.extend(mismatch.filter(|it| it.lost + it.orphaned > 0));
                envelopes.extend(self.unhandled(from, to).map(|it| (to, it)));
            }
        }
        recovery.send_again(envelopes);
        Some(recovery)
    }

    /// Finds the rows of a shard. Those of the shards before it are known.
    fn origin(&self, shard: ShardId, recovery: &RecoveryPlan) -> Option<RowOrigin> {
        let (directory, own) = (&recovery.directory, self.0.get(&shard));
        let slots = own.map(|it| recovery.after(it.parents.len()).range(shard));
        if let Some(slots) = slots.filter(|it| !it.is_empty()) {
            return Some(RowOrigin { slots, shard: Some(shard), copied: Vec::new() });
        }
        // The shard is the child of a split, and has not adopted its slots yet.
        let (split, parent) = recovery.birth(shard)?;
        let of_parent = recovery.origins[parent.0 as usize].as_ref()?;
        if of_parent.slots.contains(&directory.range(shard).start) {
            return Some(of_parent.clone());
        }
        let slots = recovery.after(split + 1).range(shard);
        let mut origin = RowOrigin { slots, shard: own.and(Some(shard)), copied: Vec::new() };
        for parcel in self.unhandled(parent, shard).flat_map(|it| it.parcels).filter(is_control) {
            let control = SplitControlMessage::decode(&parcel.body).expect(VERIFIED);
            if control == SplitControlMessage::Clear {
                (origin.shard, origin.copied) = (None, Vec::new());
            } else if let SplitControlMessage::Rows(rows) = control
                && !probe::mutant!(RecoveryDropsCopy)
            {
                for (key, row) in rows {
                    origin.copied.push(RowWrite { key: key.into(), value: row.map(Bytes::from) });
                }
            }
        }
        (self.mismatch(parent, shard).lost == 0).then_some(origin)
    }

    fn sent(&self, from: ShardId, to: ShardId) -> u64 {
        self.0.get(&from).and_then(|it| it.sent.get(&to)).copied().unwrap_or(0)
    }

    fn handled(&self, from: ShardId, to: ShardId) -> LinkIn {
        self.0.get(&to).and_then(|it| it.handled.get(&from)).copied().unwrap_or_default()
    }

    /// The envelopes of a link that are still available and not fully handled.
    fn left(&self, from: ShardId, to: ShardId) -> impl Iterator<Item = &Bytes> {
        let handled = self.handled(from, to).handled;
        let first = if probe::mutant!(RecoveryRepeatsMessages) { 0 } else { handled + 1 };
        let outbox = self.0.get(&from).map(|it| it.outbox.range((to, first)..(to, u64::MAX)));
        outbox.into_iter().flatten().map(|(_, sealed)| sealed)
    }

    fn mismatch(&self, from: ShardId, to: ShardId) -> LinkMismatch {
        let (sent, LinkIn { handled, messages }) = (self.sent(from, to), self.handled(from, to));
        let lost = sent.saturating_sub(handled + self.left(from, to).count() as u64);
        let orphaned = (handled + u64::from(messages > 0)).saturating_sub(sent);
        LinkMismatch { from, to, lost, orphaned }
    }

    /// The envelopes that are left of a link, without the messages that are handled.
    fn unhandled(&self, from: ShardId, to: ShardId) -> impl Iterator<Item = Envelope> {
        let LinkIn { handled, messages } = self.handled(from, to);
        self.left(from, to).map(move |sealed| {
            let mut envelope = Envelope::open(sealed).expect(VERIFIED);
            let mut done = 0..if envelope.number == handled + 1 { messages } else { 0 };
            envelope.parcels.retain_mut(|parcel| {
                parcel.targets.retain(|_| done.next().is_none());
                !parcel.targets.is_empty()
            });
            envelope
        })
    }
}

impl RecoveryPlan {
    /// The shards of the new cluster.
    pub fn shards(&self) -> impl Iterator<Item = ShardId> + use<> {
        (0..self.directory.count()).map(ShardId)
    }

    /// Whether a shard begins empty, because no survivor has its rows.
    pub fn is_lost(&self, shard: ShardId) -> bool {
        self.origins[shard.0 as usize].is_none()
    }

    /// The survivor whose rows a shard begins with: itself, or a shard that it was split from.
    pub fn source(&self, shard: ShardId) -> Option<ShardId> {
        self.origins[shard.0 as usize].as_ref()?.shard
    }

    /// A predicate on keys that selects the rows which a shard takes from its source.
    pub fn filter(&self, shard: ShardId) -> impl Fn(&[u8]) -> bool + use<> {
        let (own, all) =
            (storage::of_slots(&self.directory.range(shard)), storage::of_slots(&(0..SLOTS)));
        let is_inherited = self.source(shard).is_some_and(|it| it != shard);
        move |key| {
            let has = |(from, to): &(Bytes, Bytes)| (&from[..]..&to[..]).contains(&key);
            if is(key, &REBUILT) {
                return is(key, &[RowClass::LinkIn]) && probe::mutant!(RecoveryKeepsLinks);
            }
            own.iter().any(has) || !(is_inherited || all.iter().any(has))
        }
    }

    /// The writes that a shard applies on top of those rows.
    pub fn additions(&self, shard: ShardId) -> Vec<RowWrite> {
        let (origin, takes) = (&self.origins[shard.0 as usize], self.filter(shard));
        let copied = origin.iter().flat_map(|it| &it.copied).filter(|it| takes(&it.key));
        let mut writes: Vec<_> = copied.cloned().collect();
        let mut put = |key, row| writes.push(RowWrite { key, value: Some(row) });
        for ((_, to), envelopes) in self.outboxes.iter().filter(|it| it.0.0 == shard) {
            for envelope in envelopes {
                put(storage::outbox(*to, envelope.number), envelope.seal());
            }
            put(storage::link_out(*to), (envelopes.len() as u64).to_bytes().into());
        }
        let (parents, slots) = (self.directory.parents().to_vec(), self.directory.range(shard));
        if !parents.is_empty() {
            let routing = SplitRouting { parents, ..SplitRouting::default() };
            put(storage::routing(), routing.encoded(Release::NEWEST));
            put(storage::slots(), (slots.start, slots.end).to_bytes().into());
        }
        writes
    }

    /// Puts each message on the link between the shards that have its sender and its receiver now.
    fn send_again(&mut self, envelopes: Vec<(ShardId, Envelope)>) {
        let mut sorted = BTreeMap::<_, Vec<Parcel>>::new();
        for (to, envelope) in envelopes {
            let from = ShardId(envelope.from);
            let before = self.birth(to).filter(|it| it.1 == from).map(|it| self.after(it.0));
            let held = self.origins[to.0 as usize].as_ref().map_or(0..0, |it| it.slots.clone());
            for mut parcel in envelope.parcels.into_iter().filter(|it| !is_control(it)) {
                // Messages that a parent has forwarded were sent before all that are still in transit to the parent.
                let sender = before.as_ref().map(|it| it.shard_of(&parcel.from.key));
                let is_forwarded = sender.is_some_and(|it| it != from);
                let lead = (is_forwarded && !probe::mutant!(RecoveryReorders)).then_some(to);
                let mut receivers = BTreeMap::<_, Vec<_>>::new();
                for target in std::mem::take(&mut parcel.targets) {
                    receivers.entry(self.directory.shard_of(&target)).or_default().push(target);
                }
                // A parent's messages to itself went to the child with the handover.
                receivers
                    .retain(|it, _| from != to || held.contains(&self.directory.range(*it).start));
                for (receiver, targets) in receivers {
                    let link = (self.directory.shard_of(&parcel.from.key), receiver);
                    let parcels = sorted.entry((link, Reverse(lead), envelope.time, from));
                    parcels.or_default().push(Parcel { targets, ..parcel.clone() });
                }
            }
        }
        for ((link, _, time, _), parcels) in sorted {
            let outbox = self.outboxes.entry(link).or_default();
            let (from, number, traces) = (link.0.0, outbox.len() as u64 + 1, Vec::new());
            // The restore sets the incarnation later.
            outbox.push(Envelope { incarnation: 0, from, number, time, parcels, traces });
        }
    }

    /// The index of the split that created a shard, and its parent.
    fn birth(&self, shard: ShardId) -> Option<(usize, ShardId)> {
        let split = shard.0.checked_sub(self.directory.founded())? as usize;
        Some((split, self.directory.parents()[split]))
    }

    /// The directory after the first splits.
    fn after(&self, splits: usize) -> SlotDirectory {
        let parents = &self.directory.parents()[..splits];
        SlotDirectory::after(self.directory.founded(), parents).expect("all of them were possible")
    }
}

fn is(key: &[u8], classes: &[RowClass]) -> bool {
    storage::class_of(key).is_some_and(|class| classes.iter().any(|it| *it as u8 == class))
}

/// Receiver and number, if it is the key of an envelope.
fn envelope_of(key: &[u8]) -> Option<(ShardId, u64)> {
    is(key, &[RowClass::Outbox]).then(|| storage::outbox_of(key))?
}

fn is_control(parcel: &Parcel) -> bool {
    parcel.kind == Shards::TAG && parcel.from.kind == Shards::TAG
}

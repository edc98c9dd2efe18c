//! Invariants of every entry that any replica applies.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use cluster::record::Fence;
use cluster::sharing::{self, GroupId, is_shared};
use cluster::slots::{META, ShardId};
use cluster::transport::NodeId;
use raft::machine::{AppliedChange, AppliedRaftEntry};
use raft::proposal::ApplyVerdict;
use tokio::sync::Notify;

use super::placement::PlacementChecker;
use super::stays::MigrationChecker;
use crate::chance::Rng;
use crate::finding::{Finding, Oracle};
use crate::workloads::catalogue::allows_dead_letters;
use crate::world::watch::RecordChecker;

/// Sees everything, decides nothing.
#[derive(Default)]
pub struct AppliedEntryChecker {
    groups: BTreeMap<GroupId, GroupHistory>,
    shards: BTreeMap<ShardId, RecordChecker>,
    pub(super) stays: MigrationChecker,
    /// The roster, as far as it is committed.
    pub placement: PlacementChecker,
    /// The first thing that was wrong.
    pub violation: Option<Finding>,
    /// Notified at a violation, which ends the run.
    pub violated: Arc<Notify>,
    /// How much was applied.
    pub applied: u64,
}

#[derive(Default)]
struct GroupHistory {
    /// What the first replica found at each index.
    seen: BTreeMap<u64, ObservedEntries>,
    /// The last records, encoded.
    records: VecDeque<Bytes>,
}

/// Records of a shard that are kept to be proposed again.
const RECORDS_MAX: usize = 32;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
struct ObservedEntries {
    verdict: ApplyVerdict,
    fence: Fence,
    checksum: u32,
}

impl AppliedEntryChecker {
    /// A replica has applied something.
    pub fn changed(&mut self, node: NodeId, changed: &AppliedChange<'_>) {
        for step in changed.steps.unwrap_or_default() {
            self.applied += 1;
            if let Err(what) = self.step(node, changed.group, step) {
                self.blame(what);
            }
        }
    }

    /// Something is wrong.
    pub fn blame(&mut self, finding: Finding) {
        self.violation.get_or_insert(finding);
        self.violated.notify_one();
    }

    fn step(&mut self, node: NodeId, group: u32, step: &AppliedRaftEntry) -> Result<(), Finding> {
        let history = self.groups.entry(group).or_default();
        let seen = ObservedEntries::of(step);
        if let Some(first) = history.seen.get(&step.index) {
            return if *first == seen {
                Ok(())
            } else {
                Err(Oracle::Agreement.finds(format!(
                    "group {group} index {}: node {} applied {seen:?}, another one {first:?}",
                    step.index, node.0
                )))
            };
        }
        let last = history.seen.last_key_value().map(|(index, _)| *index);
        if last.is_some_and(|last| step.index != last + 1) {
            let what = format!("group {group}: index {} follows {last:?}", step.index);
            return Err(Oracle::Agreement.finds(what));
        }
        history.seen.insert(step.index, seen);
        self.took_effect(group, step)
    }

    /// A claim or a record has taken effect. The index of a claim is its activation.
    pub(super) fn took_effect(
        &mut self,
        group: u32,
        step: &AppliedRaftEntry,
    ) -> Result<(), Finding> {
        let Some(record) = &step.record else {
            // A leader claims a shard that has left its group, too.
            if step.verdict == ApplyVerdict::Claimed
                && !is_shared(group)
                && !self.placement.roster.homes.contains_key(&ShardId(group))
            {
                self.shards.entry(ShardId(group)).or_default().claimed(step.index);
            }
            return Ok(());
        };
        let history = self.groups.entry(group).or_default();
        history.records.truncate(RECORDS_MAX - 1);
        history.records.push_front(record.encode().into());
        for (shard, record) in sharing::split(group, record.clone()) {
            if !self.stays.record(group, shard, &record)? {
                continue;
            }
            let in_shard =
                |it: Finding| it.oracle.finds(it.wrong.of(&format!("shard {}", shard.0)));
            self.shards
                .entry(shard)
                .or_default()
                .record(&record, allows_dead_letters)
                .map_err(in_shard)?;
            if shard == META { self.placement.record(&record) } else { self.arrivals(shard) }?;
        }
        Ok(())
    }

    /// An envelope is handled later than it was sent, by the clocks of the shards.
    fn arrivals(&mut self, shard: ShardId) -> Result<(), Finding> {
        for arrival in self.shards.entry(shard).or_default().take_arrivals() {
            let sent =
                self.shards.get(&arrival.from).and_then(|it| it.sent_at(shard, arrival.number));
            if sent.is_none_or(|sent| sent >= arrival.at) {
                let what = format!("{arrival:?} at shard {} is not later than {sent:?}", shard.0);
                return Err(Oracle::Links.finds(what));
            }
        }
        Ok(())
    }

    /// Checks that the outcome of a command under a key was durable when its client got it.
    pub fn answered(&mut self, key: &Bytes) {
        if !self.shards.values().any(|it| it.has_reply(key)) {
            let what = format!("a shard told what it had not stored: {key:02x?}");
            self.blame(Oracle::Durability.finds(what));
        }
    }

    /// How many replies are stored under names that contain a text.
    pub fn count_replies(&self, text: &[u8]) -> usize {
        let rows = self.shards.values().flat_map(RecordChecker::replies);
        let rows = rows.filter(|row| row.windows(text.len()).any(|it| it == text));
        rows.collect::<BTreeSet<_>>().len()
    }

    /// One of the last records of a group.
    pub fn any_record(&self, group: GroupId, chance: &mut Rng) -> Option<Bytes> {
        let records = &self.groups.get(&group)?.records;
        let place = chance.below(records.len().max(1) as u64);
        records.get(usize::try_from(place).expect("a few")).cloned()
    }

    /// How many commands under names of nodes were executed.
    pub fn executed(&self) -> usize {
        self.shards.values().map(RecordChecker::executed).sum()
    }
}

impl ObservedEntries {
    fn of(step: &AppliedRaftEntry) -> Self {
        let record = step.record.as_ref();
        let fence = record.map_or_default(|it| it.fence);
        let checksum = record.map_or(0, |it| crc32c::crc32c(&it.encode()));
        Self { verdict: step.verdict, fence, checksum }
    }
}

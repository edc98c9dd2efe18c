//! Invariants of every entry that a replica applies, including those of placement and shard migration.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use cluster::meta::ClusterMetadata;
use cluster::record::{Fence, Record};
use cluster::sharing::{self, GroupId, ShardGroupStage, ShardGroupState, is_shared};
use cluster::slots::{META, ShardId};
use cluster::storage;
use cluster::transport::NodeId;
use raft::machine::{AppliedChange, AppliedRaftEntry};
use raft::type_config::ApplyVerdict;
use tokio::sync::Notify;

use crate::chance::Rng;
use crate::finding::{Finding, Oracle};
use crate::workloads::catalogue::allows_dead_letters;
use crate::world::watch::RecordChecker;

/// Checks every applied entry. It only observes, and never changes a run.
#[derive(Default)]
pub struct AppliedEntryChecker {
    groups: BTreeMap<GroupId, GroupHistory>,
    shards: BTreeMap<ShardId, RecordChecker>,
    pub(super) stays: MigrationChecker,
    /// Checks the committed cluster metadata.
    pub placement: PlacementChecker,
    /// The first violation.
    pub violation: Option<Finding>,
    /// Notified at a violation, which ends the run.
    pub violated: Arc<Notify>,
    /// Number of applied entries.
    pub applied: u64,
}

#[derive(Default)]
struct GroupHistory {
    /// The entries that the first replica applied at each index.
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
    /// Checks a change that a replica has applied.
    pub fn changed(&mut self, node: NodeId, changed: &AppliedChange<'_>) {
        for step in changed.steps.unwrap_or_default() {
            self.applied += 1;
            if let Err(what) = self.step(node, changed.group, step) {
                self.blame(what);
            }
        }
    }

    /// Records a violation.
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
                && !self.placement.metadata.homes.contains_key(&ShardId(group))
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

/// Follows the records of the meta group.
#[derive(Default)]
pub struct PlacementChecker {
    rows: BTreeMap<Bytes, Bytes>,
    /// The metadata decoded from these rows. A node's own copy may lag.
    pub metadata: ClusterMetadata,
}

impl PlacementChecker {
    /// Checks the next record.
    ///
    /// # Errors
    ///
    /// When a shard is assigned to a node that is not in the cluster, or two nodes are emptied at once.
    pub fn record(&mut self, record: &Record) -> Result<(), Finding> {
        let (from, to) = ClusterMetadata::rows();
        for write in record.writes.iter().filter(|it| from[..] <= it.key && it.key < to[..]) {
            match &write.value {
                Some(row) => self.rows.insert(write.key.clone(), row.clone()),
                None => self.rows.remove(&write.key),
            };
        }
        let before =
            std::mem::replace(&mut self.metadata, ClusterMetadata::read(self.rows.clone()));
        let (after, holders) = (&self.metadata, holders(&self.metadata));
        let stranger = holders.iter().find(|it| !after.nodes.contains_key(it));
        Oracle::Moves.checks(stranger.is_none(), || {
            format!("shards are assigned to {stranger:?}, which is not in the cluster")
        })?;
        let is_busy = |it: &&NodeId| holders.contains(it) && !before.hosted(**it).is_empty();
        let busy: Vec<_> = after.drains.keys().filter(is_busy).collect();
        let has_begun = busy.iter().any(|it| !before.drains.contains_key(it));
        Oracle::Moves.checks(busy.len() < 2 || !has_begun, || format!("{busy:?} drain at once"))
    }

    /// Describes the moves still pending while all nodes answer, if any.
    pub fn unsettled(&self) -> Option<String> {
        let (metadata, holders) = (&self.metadata, holders(&self.metadata));
        let drained = metadata.drains.keys().find(|it| holders.contains(it));
        if let Some(node) = drained.filter(|_| metadata.copies() > 0) {
            return Some(format!("node {} is drained, and is not empty", node.0));
        }
        metadata.placement(&BTreeSet::new()).into_iter().find_map(|(shard, wanted)| {
            let held: Vec<_> = metadata.members(shard).iter().map(|it| NodeId(it.node)).collect();
            let is_due = wanted.len() >= held.len() && wanted != held;
            is_due.then(|| format!("shard {} is on {held:?}, not on {wanted:?}", shard.0))
        })
    }
}

fn holders(metadata: &ClusterMetadata) -> BTreeSet<NodeId> {
    let members = metadata.assignments.values().flat_map(|it| &it.members);
    members.map(|it| NodeId(it.node)).collect()
}

// Invariants of migrations: a shard runs in one group at a time, and begins there with the rows that it had at its seal.

type MigratedRows = BTreeMap<Bytes, Bytes>;

/// Tracks the state of each shard in each group, from committed records.
#[derive(Default)]
pub(super) struct MigrationChecker {
    stays: BTreeMap<(GroupId, ShardId), (Option<ShardGroupStage>, MigratedRows)>,
    /// The shards that run nowhere, with their last epoch and rows.
    sealed: BTreeMap<ShardId, (u32, MigratedRows)>,
}

impl MigrationChecker {
    /// Checks the next record of a shard in a group. Returns whether it is one of an executor.
    pub(super) fn record(
        &mut self,
        group: GroupId,
        shard: ShardId,
        record: &Record,
    ) -> Result<bool, Finding> {
        let (stage, rows) = self.stays.entry((group, shard)).or_default();
        for write in record.writes.iter().filter(|it| !storage::is_residence(&it.key)) {
            match &write.value {
                Some(row) => rows.insert(write.key.clone(), row.clone()),
                None => rows.remove(&write.key),
            };
        }
        let check = |holds, what| {
            Oracle::Moves.checks(holds, || format!("shard {} in group {group} {what}", shard.0))
        };
        let was_serving = matches!(stage, None | Some(ShardGroupStage::Serving));
        let Some(ShardGroupState { epoch, stage: next, .. }) = ShardGroupState::in_record(record)
        else {
            check(*stage != Some(ShardGroupStage::Sealed), "has a record behind its seal")?;
            return Ok(was_serving);
        };
        match next {
            ShardGroupStage::Sealed => {
                let before = self.sealed.insert(shard, (epoch, rows.clone()));
                check(was_serving && before.is_none(), "is sealed, and did not run there")?;
            }
            ShardGroupStage::Serving => {
                let is_same =
                    self.sealed.remove(&shard).is_some_and(|it| it.0 + 1 == epoch && it.1 == *rows);
                check(is_same, "begins with other rows than those of its seal")?;
            }
            ShardGroupStage::Filling(_) | ShardGroupStage::Cleared => {
                let is_needed = self.sealed.contains_key(&shard)
                    && *stage == Some(ShardGroupStage::Sealed)
                    && self.sealed[&shard].0 == epoch;
                check(
                    *stage != Some(ShardGroupStage::Serving) && !is_needed,
                    "loses its only rows",
                )?;
            }
        }
        *stage = Some(next);
        Ok(false)
    }

    /// Describes the migrations and removals still pending, if any.
    pub(super) fn unsettled(&self, metadata: &ClusterMetadata) -> Option<String> {
        if let Some((shard, home)) = metadata.homes.iter().find(|it| it.1.migration.is_some()) {
            return Some(format!("shard {} migrates: {home:?}", shard.0));
        }
        let is_over = |(group, shard)| {
            !metadata.is_dissolved(group) && metadata.home(shard).groups().all(|it| it != group)
        };
        let ((group, shard), _) =
            self.stays.iter().find(|(stay, (_, rows))| !rows.is_empty() && is_over(**stay))?;
        Some(format!("group {group} still has rows of shard {}", shard.0))
    }
}

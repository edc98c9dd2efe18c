//! Raft's invariants, checked from outside during the run:
//!
//! - Leader completeness: a new leader has every committed entry.
//! - Log matching: logs that share an entry's index and leader id are equal up to it (`matching`).
//! - Committed on a quorum: an applied entry is in the logs of a quorum, and equal there.
//! - Order: the purged, snapshot, applied, committed and last indexes do not overtake each other.
//! - Monotonicity: term, vote and applied index of a running member never fall; the commit index only when its group
//!   restarts.
//! - Durability: a restarted member has the entries that it acknowledged and the vote that it gave, unchanged.
//! - No removed voter: no voter of the last leader has left and deleted its log.
//! - Membership: a change goes through both sets of voters, one change at a time.
//!
//! [`super::invariants`] checks entry by entry state machine safety, and that committed entries never change.
//! [`super::final_checks`] checks that equal histories make equal rows.

mod lost;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use cluster::transport::NodeId;
use entity::Key;
use raft::group::{Ballot, RaftGroup, RaftGroupStatus};
use raft::machine::{AppliedRaftEntry, voters_in};
use raft::type_config::RaftMember;
use tasks::Moment;
use wal::{Appender, GroupLog};

use self::lost::LostEntries;
use super::cluster::NodeWorld;
use super::machine::CorruptionTarget;
use super::matching::LogMatching;
use crate::finding::{Finding, Oracle};

/// A term and its leader. One term may have several leaders, one after the other.
pub(super) type TermAndLeader = (u64, u64);

/// An entry begins with its proposer and term; a vote begins likewise with its candidate.
pub(super) const LEADERSHIP_BYTES: usize = 16;

/// Interval between checks of the invariants.
const PERIOD: Duration = Duration::from_millis(50);

#[derive(Default)]
pub struct RaftInvariants {
    looked: Duration,
    /// Number of checks of the members so far.
    looks: u64,
    /// The logs of all nodes, including the last state of those that are off.
    logs: BTreeMap<NodeId, (Appender, u64)>,
    /// The leaderships seen so far, by group.
    leaderships: BTreeSet<(u32, TermAndLeader)>,
    /// The highest applied index of each group on any node.
    fronts: BTreeMap<u32, u64>,
    /// The last entry of each group that was applied anywhere.
    committed: BTreeMap<u32, AppliedEntry>,
    /// Entries that were applied, as bytes.
    entries: BTreeMap<(u32, u64), Bytes>,
    /// The index up to which each member has acknowledged committed entries.
    said: BTreeMap<(u32, RaftMember), u64>,
    /// The last vote that each member has stored.
    votes: BTreeMap<(u32, RaftMember), Ballot>,
    matching: LogMatching,
    /// Nodes whose log was corrupted at its end.
    forgetful: BTreeSet<NodeId>,
    lost: LostEntries,
    /// The progress of each member since its node started.
    members: BTreeMap<(NodeId, u32), ObservedProgress>,
    /// The voters of each group, as applied, by the entry from which on they are: two sets in the middle of
    /// a change.
    voters: BTreeMap<u32, BTreeMap<u64, Vec<BTreeSet<RaftMember>>>>,
    /// The last term in which each group had a leader.
    terms: BTreeMap<u32, u64>,
    lives: u64,
}

/// An applied entry: its index, its proposer, and a checksum of its bytes.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
struct AppliedEntry {
    index: u64,
    leadership: TermAndLeader,
    sum: u32,
}

/// A node has applied a group up to an entry.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct AppliedPosition {
    pub node: NodeId,
    pub group: u32,
    pub index: u64,
    /// The leadership under which it was proposed; none when a snapshot was installed.
    pub leadership: Option<TermAndLeader>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
struct ObservedProgress {
    member: RaftMember,
    life: u64,
    began: Moment,
    term: u64,
    committed: u64,
    applied: u64,
}

impl RaftInvariants {
    /// A node has begun with a log, and rows up to an entry of each group.
    ///
    /// # Errors
    ///
    /// If its log has lost or changed something that it had acknowledged.
    pub fn began(
        &mut self,
        node: NodeId,
        log: Appender,
        applied: impl Fn(u32) -> u64,
    ) -> Result<(), Finding> {
        let judged = self.remember(node, &log, applied);
        self.lives += 1;
        self.logs.insert(node, (log, self.lives));
        judged
    }

    /// The parts of a stopped machine that may be corrupted, given what the other nodes hold.
    pub fn weak(&self, node: NodeId) -> CorruptionTarget {
        let is_spare = self.committed.iter().all(|(group, entry)| {
            let voters = self.voters_at(*group, u64::MAX).unwrap_or_default();
            let mut others = voters.iter().flatten().filter(|it| it.node != node.0);
            others.all(|it| self.may_have(*it, *group, *entry))
        });
        let log = self.logs.get(&node).map(|(log, _)| log);
        let is_purged = |group: &&u32| log.is_some_and(|it| it.group(**group).purged().is_some());
        CorruptionTarget { is_spare, purged: self.committed.keys().find(is_purged).copied() }
    }

    /// Records that the log of a node was corrupted at its end, which cannot be distinguished from a torn write. Only
    /// one node may be in that state, and all others have its entries.
    pub fn forgets(&mut self, node: NodeId) {
        self.said.retain(|(_, member), _| member.node != node.0);
        self.votes.retain(|(_, member), _| member.node != node.0);
        self.forgetful.insert(node);
        let Some((log, _)) = self.logs.get(&node) else { return };
        for group in self.fronts.keys() {
            let checked = self.committed.get(group).map_or(0, |it| it.index);
            self.lost.record(*group, &log.group(*group), checked);
        }
    }

    /// Leaders may have a stale match index for a node that lost data, so its log is checked
    /// instead.
    fn has(&self, member: RaftMember, group: u32, index: u64) -> bool {
        let node = NodeId(member.node);
        let has = |(log, _): &(Appender, u64)| {
            let log = log.group(group);
            log.last_index().max(log.purged().map(|(index, _)| index)) >= Some(index)
        };
        !self.forgetful.contains(&node) || self.logs.get(&node).is_some_and(has)
    }

    fn remember(
        &self,
        node: NodeId,
        log: &Appender,
        applied: impl Fn(u32) -> u64,
    ) -> Result<(), Finding> {
        let is_its = |log: &GroupLog, member: &RaftMember| {
            member.node == node.0 && log.damage().is_none() && owner(log) == Some(*member)
        };
        for ((group, member), vote) in &self.votes {
            let log = log.group(*group);
            let stored = stored_vote(&log);
            Oracle::Raft.checks(!is_its(&log, member) || stored >= *vote, || {
                format!("{member:?} of group {group} had voted {vote:?}, and has {stored:?}")
            })?;
        }
        for ((group, member), said) in &self.said {
            let log = log.group(*group);
            if !is_its(&log, member) {
                continue;
            }
            let purged = log.purged().map(|(index, _)| index);
            let last = log.last_index().max(purged).unwrap_or(0).max(applied(*group));
            Oracle::Raft.checks(last >= *said, || {
                format!("{member:?} of group {group} had {said}, and has {last}")
            })?;
            let Some((first, last)) = log.first_index().zip(log.last_index()) else { continue };
            for (index, bytes) in log.read(first..last + 1, usize::MAX).unwrap_or_default() {
                let written = self.entries.get(&(*group, index));
                let is_other =
                    |it: &Bytes| it.get(..LEADERSHIP_BYTES) != bytes.get(..LEADERSHIP_BYTES);
                let is_read = written.is_none_or(|it| *it == bytes || is_other(it));
                Oracle::Raft.checks(is_read, || {
                    format!("{member:?} of group {group} reads {index} otherwise than it was")
                })?;
            }
        }
        Ok(())
    }

    /// Records an applied change of a group.
    ///
    /// # Errors
    ///
    /// If a membership change does not follow from an earlier configuration.
    pub fn changed(
        &mut self,
        group: u32,
        applied: u64,
        steps: &[AppliedRaftEntry],
    ) -> Result<(), Finding> {
        let front = self.fronts.entry(group).or_default();
        *front = applied.max(*front);
        let changes = steps.iter().filter(|it| !it.voters.is_empty());
        changes.into_iter().try_for_each(|it| self.change(group, it.index, &it.voters))
    }

    fn change(
        &mut self,
        group: u32,
        index: u64,
        voters: &[BTreeSet<RaftMember>],
    ) -> Result<(), Finding> {
        let all = self.voters.entry(group).or_default();
        let before = all.last_key_value().map(|(at, sets)| (*at, sets.clone()));
        if before.as_ref().is_some_and(|(at, _)| *at >= index) {
            return Ok(());
        }
        all.insert(index, voters.to_vec());
        let Some((_, before)) = before else { return Ok(()) };
        let follows = match (&before[..], voters) {
            ([old], [new]) => majorities_meet(old, new),
            ([only], [old, _new]) => only == old,
            // Back, if the new leader wants the old voters: every quorum of either set has met one
            // of both.
            ([old, new], [only]) => old == only || new == only,
            (both, others) => both == others,
        };
        Oracle::Raft.checks(follows, || {
            format!("group {group}: voters {voters:?} at {index} follow {before:?}")
        })
    }

    /// The voters of a group as of an entry that was applied.
    fn voters_at(&self, group: u32, index: u64) -> Option<&[BTreeSet<RaftMember>]> {
        self.voters.get(&group)?.range(..=index).next_back().map(|(_, sets)| &sets[..])
    }

    /// The highest applied index of a group on any node.
    pub fn front(&self, group: u32) -> u64 {
        self.fronts.get(&group).copied().unwrap_or(0)
    }

    /// The number of leaderships seen in all groups.
    pub fn leaderships(&self) -> u64 {
        self.leaderships.len() as u64
    }

    fn see(
        &mut self,
        node: NodeId,
        began: Moment,
        status: &RaftGroupStatus,
    ) -> Result<(), Finding> {
        let RaftGroupStatus { group, member, term, .. } = *status;
        let describe = |what: &str| format!("{what}: node {}, {status:?}", node.0);
        let is_ordered = status.purged <= status.snapshot.max(status.applied)
            && status.snapshot <= status.applied
            && status.applied <= status.committed
            && status.committed <= status.last.max(status.snapshot);
        Oracle::Raft.checks(is_ordered, || describe("out of order"))?;
        // Uncommitted entries may still be overwritten.
        for (other, index) in status.matched.iter().filter(|(it, _)| *it != member) {
            let index = (*index).min(status.committed);
            if self.has(*other, group, index) {
                let said = self.said.entry((group, *other)).or_default();
                *said = index.max(*said);
            }
        }
        // A member that has just started reports nothing until its Raft task runs, and continues from the vote in its
        // log. Everything else is compared with its next report.
        let is_silent = term == 0 && status.voters.is_empty();
        let log = self.logs.get(&node).filter(|_| is_silent).map(|(log, _)| log.group(group));
        let has = log.map_or(status.vote, |log| stored_vote(&log));
        let vote = self.votes.entry((group, member)).or_default();
        Oracle::Raft.checks(*vote <= has, || {
            describe(&format!("it had voted {vote:?}, and has {has:?}"))
        })?;
        if is_silent {
            return Ok(());
        }
        // Before the first term there is none to store.
        if status.vote.0 > 0 {
            *vote = status.vote;
        }
        if let Some((log, _)) = self.logs.get(&node) {
            self.matching.read(node, group, &log.group(group))?;
        }
        let newest = self.terms.entry(group).or_default();
        *newest = term.max(*newest);
        if status.leads && term == *newest {
            let gone = status.voters.iter().find(|it| self.is_gone(group, **it));
            Oracle::Raft.checks(gone.is_none(), || describe(&format!("{gone:?} has left")))?;
        }
        if status.leads {
            let leadership = (term, member.id());
            self.lost.see_leader(leadership, status);
            let is_new = self.leaderships.insert((group, leadership));
            let last =
                self.committed.get(&group).filter(|it| is_new && it.leadership <= leadership);
            let is_whole = last.is_none_or(|it| self.may_have(member, group, *it));
            Oracle::Raft.checks(is_whole, || describe(&format!("it leads without {last:?}")))?;
        }
        let life = self.logs.get(&node).map_or(0, |(_, life)| *life);
        let (committed, applied) = (status.committed, status.applied);
        let now = ObservedProgress { member, life, began, term, committed, applied };
        let before = self.members.insert((node, group), now);
        let Some(before) = before.filter(|it| it.member == member && it.life == life) else {
            return Ok(());
        };
        // The commit index is not persisted, so it may regress after a restart.
        let is_known = before.began < began || before.committed <= committed;
        let rises = before.term <= term && before.applied <= applied && is_known;
        Oracle::Raft.checks(rises, || describe(&format!("it goes back from {before:?}")))
    }

    /// Whether a member has left its group, and deleted its log.
    fn is_gone(&self, group: u32, member: RaftMember) -> bool {
        let Some((log, _)) = self.logs.get(&NodeId(member.node)) else { return false };
        let label = log.group(group).label();
        // One more byte marks the log as formerly this member's.
        label.is_some_and(|it| it.len() == 9 && it.starts_with(&member.id().to_bytes()))
    }

    /// An entry was applied somewhere: it has to be in the logs of a quorum.
    ///
    /// The leader counts the voters as of this entry, or as of the next change, which it may have begun: with
    /// two sets that is one of both, and with one set that one and another. A change without a joint entry counts the
    /// new voters alone, from the moment at which it is in the leader's log.
    fn applied(&mut self, applied: AppliedPosition) -> Result<(), Finding> {
        let AppliedPosition { node, group, index, leadership } = applied;
        let Some(leadership) = leadership else { return Ok(()) };
        if self.committed.get(&group).is_some_and(|last| last.index >= index) {
            return Ok(());
        }
        let log = self.logs.get(&node).map(|(log, _)| log.group(group));
        let Some(bytes) = log.and_then(|log| bytes_of(&log, index)) else { return Ok(()) };
        let entry = AppliedEntry { index, leadership, sum: crc32c::crc32c(&bytes) };
        self.entries.insert((group, index), bytes);
        self.committed.insert(group, entry);
        let Some(voters) = self.voters_at(group, index) else { return Ok(()) };
        let has = |it: &&RaftMember| {
            self.may_have(**it, group, entry) || self.has_lost(**it, group, entry)
        };
        let is_quorum = |set: &BTreeSet<RaftMember>| 2 * set.iter().filter(has).count() > set.len();
        let is_quorum_of_next = |member: &RaftMember| {
            let next = self.next_voters(*member, group, entry);
            matches!((voters, &next[..]), ([old], [new]) if majorities_meet(old, new) && is_quorum(new))
        };
        let is_held =
            voters.iter().any(is_quorum) || voters.iter().flatten().any(is_quorum_of_next);
        Oracle::Raft.checks(is_held, || {
            format!("entry {index} of group {group} is applied, and no quorum of {voters:?} has it")
        })
    }

    /// The voters of the first change behind an entry in the log of a member that has this entry.
    fn next_voters(
        &self,
        member: RaftMember,
        group: u32,
        entry: AppliedEntry,
    ) -> Vec<BTreeSet<RaftMember>> {
        let log = self.logs.get(&NodeId(member.node)).map(|(log, _)| log.group(group));
        let Some(log) = log.filter(|_| self.may_have(member, group, entry)) else {
            return Vec::new();
        };
        let mut later =
            (entry.index + 1..).map_while(|it| Some(voters_in(it, bytes_of(&log, it)?)));
        later.find(|it| !it.is_empty()).unwrap_or_default()
    }

    /// Whether a member has lost an entry whose acknowledgement still counts. It does not once a later leader has filled
    /// the place: that one was elected without the entry.
    fn has_lost(&self, member: RaftMember, group: u32, entry: AppliedEntry) -> bool {
        let log = self.logs.get(&NodeId(member.node));
        let present =
            log.and_then(|(log, _)| leadership_of(&bytes_of(&log.group(group), entry.index)?));
        self.lost.contains(group, member, entry) && present < Some(entry.leadership)
    }

    /// Whether a member has an entry, as far as can be seen.
    fn may_have(&self, member: RaftMember, group: u32, entry: AppliedEntry) -> bool {
        let Some((log, _)) = self.logs.get(&NodeId(member.node)) else { return true };
        let log = log.group(group);
        // A member that has lost its log has restarted under another id.
        if log.damage().is_some() || owner(&log) != Some(member) {
            return true;
        }
        let is_purged = log.purged().is_some_and(|(purged, _)| purged >= entry.index);
        is_purged || bytes_of(&log, entry.index).is_some_and(|it| crc32c::crc32c(&it) == entry.sum)
    }
}

/// Whether no two majorities of the sets fit side by side, so that one may follow the other without a joint entry.
fn majorities_meet(old: &BTreeSet<RaftMember>, new: &BTreeSet<RaftMember>) -> bool {
    (old.len() / 2 + 1) + (new.len() / 2 + 1) > old.union(new).count()
}

/// The member that a log belongs to.
fn owner(log: &GroupLog) -> Option<RaftMember> {
    log.label().and_then(|it| u64::from_bytes(&it)).map(RaftMember::of)
}

/// The vote in a log; the lowest one if there is none.
fn stored_vote(log: &GroupLog) -> Ballot {
    log.vote().as_ref().and_then(ballot_of).unwrap_or_default()
}

/// A vote, as it is stored.
fn ballot_of(bytes: &Bytes) -> Option<Ballot> {
    let is_elected = *bytes.get(LEADERSHIP_BYTES)? != 0;
    leadership_of(bytes).map(|(term, whom)| (term, whom, is_elected))
}

/// The proposer and the term of an entry.
pub(super) fn leadership_of(bytes: &Bytes) -> Option<TermAndLeader> {
    let number = |from: usize| bytes.get(from..from + 8)?.try_into().ok().map(u64::from_le_bytes);
    number(0).zip(number(8))
}

fn bytes_of(log: &GroupLog, index: u64) -> Option<Bytes> {
    let read = log.read(index..index + 1, 1).ok()?;
    read.into_iter().next().map(|(_, bytes)| bytes)
}

impl NodeWorld {
    /// Checks all members, and each entry that was applied since the last check.
    pub(super) fn check_raft_invariants(&self, applied: &[AppliedPosition]) {
        let now = self.parts.began.elapsed();
        let judged = self.laws.with(|laws| -> Result<Option<u64>, Finding> {
            // The replicas of a dissolved group remove their logs one by one.
            let is_there =
                |group| self.entry_checker.with(|it| !it.placement.metadata.is_dissolved(group));
            for it in applied.iter().filter(|it| is_there(it.group)) {
                laws.applied(*it)?;
            }
            if now < laws.looked + PERIOD {
                return Ok(None);
            }
            laws.looked = now;
            laws.looks += 1;
            for id in self.group_ids() {
                let mut leading = 0;
                for node in self.up.borrow().keys() {
                    if let Some(group) = self.group_of(*node, id) {
                        let status = group.status();
                        leading += u32::from(status.leads);
                        laws.see(*node, group.began(), &status)?;
                    }
                }
                probe::sometimes!(TwoLeaders, leading > 1);
            }
            Ok(Some(laws.looks))
        });
        match judged {
            Ok(looks) => looks.into_iter().for_each(|it| self.compare_in_turn(it)),
            Err(finding) => self.blame(finding),
        }
    }

    fn group_of(&self, node: NodeId, group: u32) -> Option<RaftGroup> {
        self.up.borrow().get(&node)?.router().group(group)
    }
}

#[cfg(test)]
mod tests;

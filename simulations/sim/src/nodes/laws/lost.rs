//! Entries that members may have acknowledged before their disks lost the end of the log.
//!
//! A leader counts an acknowledgement until it learns that the follower's log went back. So an entry may commit while
//! no quorum has it: the follower can restart without it before the leader's own fsync ends. That excuses only the very
//! entry that was lost, and no other one at its index.

use std::collections::BTreeMap;

use raft::group::RaftGroupStatus;
use raft::type_config::RaftMember;
use wal::GroupLog;

use super::{AppliedEntry, TermAndLeader, bytes_of, leadership_of, owner};

/// The lost entries that a leader may still count, by group and member.
#[derive(Default)]
pub(super) struct LostEntries {
    entries: BTreeMap<(u32, RaftMember), Vec<AppliedEntry>>,
    /// The match index that each leader was last seen to have for each member.
    matched: BTreeMap<(u32, TermAndLeader, RaftMember), u64>,
}

impl LostEntries {
    /// Records the entries after an index, from a log as it was before the loss.
    pub(super) fn record(&mut self, group: u32, log: &GroupLog, after: u64) {
        let Some((member, last)) = owner(log).zip(log.last_index()) else { return };
        let entry = |index| {
            let bytes = bytes_of(log, index)?;
            Some(AppliedEntry {
                index,
                leadership: leadership_of(&bytes)?,
                sum: crc32c::crc32c(&bytes),
            })
        };
        self.entries
            .entry((group, member))
            .or_default()
            .extend((after + 1..=last).filter_map(entry));
    }

    /// Drops the acknowledgements that a leader has withdrawn by lowering a match index. Entries that it has committed
    /// by then stay committed, and may be applied later.
    pub(super) fn see_leader(&mut self, leadership: TermAndLeader, status: &RaftGroupStatus) {
        for &(member, index) in &status.matched {
            let before = self.matched.insert((status.group, leadership, member), index);
            if before > Some(index)
                && let Some(entries) = self.entries.get_mut(&(status.group, member))
            {
                entries.retain(|it| {
                    it.leadership != leadership || it.index <= index.max(status.committed)
                });
            }
        }
    }

    pub(super) fn contains(&self, group: u32, member: RaftMember, entry: AppliedEntry) -> bool {
        self.entries.get(&(group, member)).is_some_and(|it| it.contains(&entry))
    }
}

//! Membership changes of a Raft group.

use std::collections::BTreeSet;
use std::fmt;

use openraft::ChangeMembers;
use openraft::impls::EmptyNode;

use crate::group::{Group, GroupError};
use crate::proposal::Member;

/// A member that lacks no more entries has caught up.
const CAUGHT_UP_ENTRIES: u64 = 64;

impl Group {
    /// For a leader: the members that catch up from a snapshot, and the index behind which each needs the log.
    pub fn catching_up(&self) -> Vec<(Member, u64)> {
        let status = self.status();
        let of = |(member, matched): &(Member, u64)| {
            let has_caught_up =
                *matched >= status.purged && matched + CAUGHT_UP_ENTRIES >= status.last;
            Some((*member, self.acks().snapshot_of(member.id(), has_caught_up)?.max(*matched)))
        };
        status.matched.iter().filter_map(of).collect()
    }

    /// Makes `member` a learner. Returns once that has committed; it may lag far behind then.
    ///
    /// # Errors
    ///
    /// When this member does not lead, or another change is under way.
    pub async fn add_learner(&self, member: Member) -> Result<(), GroupError> {
        let added = self.raft().add_learner(member.id(), EmptyNode {}, false).await;
        added.map(drop).map_err(|error| GroupError::Raft(error.to_string()))
    }

    /// Makes `voters` the voters and `learners` the learners, and removes all others. All of them are
    /// members already.
    ///
    /// # Errors
    ///
    /// When this member does not lead, one of them is no learner yet, or another change is under way.
    pub async fn change_voters(
        &self,
        voters: &BTreeSet<Member>,
        learners: &BTreeSet<Member>,
    ) -> Result<(), GroupError> {
        let ids: BTreeSet<u64> = voters.iter().map(|it| it.id()).collect();
        let failed = |error: &dyn fmt::Display| GroupError::Raft(error.to_string());
        let changed = self.raft().change_membership(ids, true).await;
        changed.map_err(|error| failed(&error))?;
        let status = self.status();
        let is_left = |it: &&Member| !voters.contains(it) && !learners.contains(it);
        let gone: BTreeSet<u64> =
            status.learners.iter().filter(is_left).map(|it| it.id()).collect();
        if gone.is_empty() {
            return Ok(());
        }
        let removed = self.raft().change_membership(ChangeMembers::RemoveNodes(gone), true).await;
        removed.map(drop).map_err(|error| failed(&error))
    }
}

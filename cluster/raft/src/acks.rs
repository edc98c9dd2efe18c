//! Acknowledgements of a leader's appends: up to where each member has the log, and when it last answered.
//!
//! They are recorded before they reach openraft, which must not learn that a [log went back](crate::returning).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tasks::{Moment, Shared};

use crate::type_config::{LogId, RaftMembership, RaftVote};

/// Acknowledgements that this leader has received from the members of its group. Clones share
/// state.
#[derive(Clone, Default)]
pub(crate) struct MemberAcks(Arc<Shared<AcksState>>);

#[derive(Default)]
struct AcksState {
    /// The vote under which this member leads, or has led last.
    vote: Option<RaftVote>,
    /// The acknowledgements of each member under that vote.
    members: BTreeMap<u64, MemberAck>,
    /// The index of the last snapshot for each member that has not caught up since.
    snapshots: BTreeMap<u64, u64>,
    /// Up to where the log is to be purged.
    purge_upto: u64,
    /// The target of the second-to-last purge. A member that is still being sent entries may delay their purge only
    /// until the next purge is ordered.
    purge_overdue: u64,
}

#[derive(Clone, Copy)]
struct MemberAck {
    /// When it accepted the last append.
    at: Moment,
    /// Up to where the member has the log of the leader, on its disk.
    matched: Option<LogId>,
}

/// A member that has accepted nothing for this long may be down: three heartbeats.
const RECENT: Duration = Duration::from_millis(900);

impl MemberAcks {
    /// Records that an append is sent to a member under a vote. Returns its last known matching entry.
    pub(crate) fn append(&self, member: u64, vote: RaftVote) -> Option<LogId> {
        self.0.with(|state| {
            if state.vote.is_none_or(|before| before < vote) {
                (state.vote, state.members) = (Some(vote), BTreeMap::new());
            }
            state.members.get(&member)?.matched.filter(|_| state.vote == Some(vote))
        })
    }

    /// Records that a snapshot is sent to a member.
    pub(crate) fn snapshot(&self, member: u64, index: u64) {
        self.0.with(|state| state.snapshots.insert(member, index));
    }

    /// The index of the snapshot that a member catches up from, until it `has_caught_up`.
    pub(crate) fn snapshot_of(&self, member: u64, has_caught_up: bool) -> Option<u64> {
        self.0.with(|state| {
            state.snapshots.retain(|it, _| *it != member || !has_caught_up);
            state.snapshots.get(&member).copied()
        })
    }

    /// A member has accepted an append that was sent under `vote`. It has the log up to `matched`.
    pub(crate) fn accepted(
        &self,
        member: u64,
        vote: RaftVote,
        matched: Option<LogId>,
        now: Moment,
    ) {
        self.0.with(|state| {
            if state.vote == Some(vote) {
                let known = state.members.entry(member).or_insert(MemberAck { at: now, matched });
                *known = MemberAck { at: now, matched: matched.max(known.matched) };
            }
        });
    }

    /// Records the target of a purge.
    pub(crate) fn purge_ordered(&self, upto: u64) {
        self.0.with(|state| {
            (state.purge_overdue, state.purge_upto) =
                (state.purge_upto, upto.max(state.purge_upto));
        });
    }

    /// Whether a member whose log ends there has delayed a purge for too long.
    pub(crate) fn delays_purge(&self, last: Option<LogId>) -> bool {
        self.0.with(|state| last.map_or(0, |it| it.index()) < state.purge_overdue)
    }

    /// The last entry that a member has acknowledged.
    pub(crate) fn matched(&self, member: u64) -> Option<LogId> {
        self.0.with(|state| state.members.get(&member).and_then(|it| it.matched))
    }

    /// Discards a member's acknowledgements, so that replication probes its log again.
    pub(crate) fn forget(&self, member: u64) {
        self.0.with(|state| state.members.remove(&member));
    }

    /// Whether the members that have acknowledged recently, and have as much of the log as this member, form a quorum
    /// without it. The log counts because a member whose disk hangs still answers heartbeats.
    pub(crate) fn can_miss(
        &self,
        member: u64,
        me: u64,
        members: &RaftMembership,
        now: Moment,
    ) -> bool {
        self.0.with(|state| {
            let had = state.members.get(&member).and_then(|it| it.matched);
            let keeps_up = |it: &MemberAck| now - it.at < RECENT && it.matched >= had;
            let is_there = |it: u64| state.members.get(&it).is_some_and(keeps_up);
            is_quorum(members, |it| it != member && (it == me || is_there(it)))
        })
    }
}

/// Whether some voters are a quorum: in the middle of a change of members, of both sets.
pub(crate) fn is_quorum(members: &RaftMembership, is_in: impl Fn(u64) -> bool) -> bool {
    let is_most = |set: &BTreeSet<u64>| 2 * set.iter().filter(|it| is_in(**it)).count() > set.len();
    members.get_joint_config().iter().all(is_most)
}

#[cfg(test)]
mod tests {
    use openraft::LogId as RaftLogId;
    use tasks::{ClockDrift, NodeContext};

    use super::*;
    use crate::type_config::LeaderId;

    fn vote(term: u64) -> RaftVote {
        RaftVote { leader_id: LeaderId { term, node_id: 1 }, committed: true }
    }

    fn members(voters: &[u64]) -> RaftMembership {
        let voters: BTreeSet<u64> = voters.iter().copied().collect();
        RaftMembership::new(vec![voters.clone()], voters).unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn a_member_is_missed_when_the_others_are_no_quorum() {
        let context = NodeContext::new(1, ClockDrift::default());
        let (acks, three) = (MemberAcks::default(), members(&[1, 2, 3]));
        let id = RaftLogId::new(LeaderId { term: 1, node_id: 1 }, 7);
        assert_eq!(acks.append(2, vote(1)), None);
        acks.accepted(2, vote(1), Some(id), context.now());
        acks.accepted(3, vote(0), Some(id), context.now());
        assert_eq!([2, 3].map(|it| acks.append(it, vote(1))), [Some(id), None]);
        assert!(acks.can_miss(3, 1, &three, context.now()));
        assert!(!acks.can_miss(2, 1, &three, context.now()), "the third is down");
        assert!(!acks.can_miss(2, 1, &members(&[1, 2]), context.now()), "there is no third");
        acks.accepted(3, vote(1), None, context.now());
        assert!(!acks.can_miss(2, 1, &three, context.now()), "the third only answers heartbeats");
        context.sleep(RECENT).await;
        assert!(!acks.can_miss(3, 1, &three, context.now()), "the second is down by now");
        acks.forget(2);
        assert_eq!(acks.matched(2), None);
    }
}

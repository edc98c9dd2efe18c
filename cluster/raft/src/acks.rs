//! Acknowledgements of a leader's appends: which members have accepted one that was sent after a read began, and up to
//! where each member has the log.
//!
//! openraft dates an answer by the last append that it may belong to. A notification of a commit ends where the
//! entries before it do: sent after a read began, it would count as answered with those entries, which were sent
//! earlier. A leader that stood still, and was deposed meanwhile, could confirm reads by such answers. So each append
//! has a number here, and so has each read.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tasks::{Moment, Shared};
use tokio::sync::Notify;
use tokio::sync::futures::Notified;

use crate::proposal::{LogId, Members, Vote};

/// Acknowledgements that this leader has received from the members of its group. Clones share
/// state.
#[derive(Clone, Default)]
pub(crate) struct Acks(Arc<Inner>);

#[derive(Default)]
struct Inner {
    state: Shared<State>,
    news: Notify,
}

#[derive(Default)]
struct State {
    /// Counts appends and reads, in their order.
    last: u64,
    /// The vote under which this member leads, or has led last.
    vote: Option<Vote>,
    /// What each member has accepted under that vote.
    members: BTreeMap<u64, Accepted>,
    /// The index of the last snapshot for each member that has not caught up since.
    snapshots: BTreeMap<u64, u64>,
}

#[derive(Clone, Copy)]
struct Accepted {
    /// The last append.
    number: u64,
    /// When it was accepted, more or less.
    at: Moment,
    /// Up to where the member has the log of the leader, on its disk.
    matched: Option<LogId>,
}

/// An append that is sent in this moment, or a read that begins in it.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Stamp {
    vote: Option<Vote>,
    number: u64,
    /// Up to where the member was known to have the log by then.
    pub(crate) matched: Option<LogId>,
}

/// A member that has accepted nothing for this long may be down: three heartbeats.
const RECENT: Duration = Duration::from_millis(900);

impl Acks {
    /// An append is sent to a member under a vote.
    pub(crate) fn append(&self, member: u64, vote: Vote) -> Stamp {
        self.0.state.with(|state| {
            if state.vote.is_none_or(|before| before < vote) {
                (state.vote, state.members) = (Some(vote), BTreeMap::new());
            }
            state.last += 1;
            let matched = state.members.get(&member).and_then(|it| it.matched);
            let matched = matched.filter(|_| state.vote == Some(vote));
            Stamp { vote: Some(vote), number: state.last, matched }
        })
    }

    /// A snapshot is sent to a member.
    pub(crate) fn snapshot(&self, member: u64, index: u64) {
        self.0.state.with(|state| state.snapshots.insert(member, index));
    }

    /// The index of the snapshot that a member catches up from, until it `has_caught_up`.
    pub(crate) fn snapshot_of(&self, member: u64, has_caught_up: bool) -> Option<u64> {
        self.0.state.with(|state| {
            state.snapshots.retain(|it, _| *it != member || !has_caught_up);
            state.snapshots.get(&member).copied()
        })
    }

    /// A read begins.
    pub(crate) fn read(&self) -> Stamp {
        self.0.state.with(|state| {
            state.last += 1;
            Stamp { vote: state.vote, number: state.last, matched: None }
        })
    }

    /// A member has accepted an append: it knew no newer leader when that arrived. It has the log up to `matched`.
    pub(crate) fn accepted(&self, member: u64, append: Stamp, matched: Option<LogId>, now: Moment) {
        self.0.state.with(|state| {
            if state.vote == append.vote {
                let new = Accepted { number: 0, at: now, matched: None };
                let known = state.members.entry(member).or_insert(new);
                known.number = append.number.max(known.number);
                (known.at, known.matched) = (now, matched.max(known.matched));
            }
        });
        self.0.news.notify_waiters();
    }

    /// The last entry that a member has acknowledged.
    pub(crate) fn matched(&self, member: u64) -> Option<LogId> {
        self.0.state.with(|state| state.members.get(&member).and_then(|it| it.matched))
    }

    /// What a member has said of its log counts no more: it is read from the start again.
    pub(crate) fn forget(&self, member: u64) {
        self.0.state.with(|state| state.members.remove(&member));
    }

    /// Whether a quorum has accepted appends that were sent after a read began, and under the same vote: then
    /// no other leader had been elected before it.
    pub(crate) fn confirm(&self, read: Stamp, me: u64, members: &Members) -> bool {
        self.0.state.with(|state| {
            let is_newer =
                |it: u64| state.members.get(&it).is_some_and(|it| it.number > read.number);
            state.vote == read.vote && is_quorum(members, |it| it == me || is_newer(it))
        })
    }

    /// Whether a read began under the vote that appends are sent under now.
    pub(crate) fn is_current(&self, read: Stamp) -> bool {
        self.0.state.with(|state| state.vote == read.vote)
    }

    /// Whether those that have accepted something lately are a quorum without a member.
    pub(crate) fn can_miss(&self, member: u64, me: u64, members: &Members, now: Moment) -> bool {
        self.0.state.with(|state| {
            let is_there = |it: u64| state.members.get(&it).is_some_and(|it| now - it.at < RECENT);
            is_quorum(members, |it| it != member && (it == me || is_there(it)))
        })
    }

    /// Ends when another append is accepted after this was called.
    pub(crate) fn news(&self) -> Notified<'_> {
        self.0.news.notified()
    }
}

/// Whether some voters are a quorum: in the middle of a change of members, of both sets.
pub(crate) fn is_quorum(members: &Members, is_in: impl Fn(u64) -> bool) -> bool {
    let is_most = |set: &BTreeSet<u64>| 2 * set.iter().filter(|it| is_in(**it)).count() > set.len();
    members.get_joint_config().iter().all(is_most)
}

#[cfg(test)]
mod tests {
    use openraft::LogId as RaftLogId;
    use tasks::{Drift, NodeContext};

    use super::*;
    use crate::proposal::LeaderId;

    fn vote(term: u64) -> Vote {
        Vote { leader_id: LeaderId { term, node_id: 1 }, committed: true }
    }

    fn members(voters: &[u64]) -> Members {
        let voters: BTreeSet<u64> = voters.iter().copied().collect();
        Members::new(vec![voters.clone()], voters).unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn only_an_append_that_was_sent_after_a_read_began_confirms_it() {
        let (acks, three) = (Acks::default(), members(&[1, 2, 3]));
        let now = NodeContext::new(1, Drift::default()).now();
        let before = acks.append(2, vote(1));
        let read = acks.read();
        acks.accepted(2, before, None, now);
        assert!(!acks.confirm(read, 1, &three), "it was sent before");
        let after = acks.append(3, vote(1));
        assert!(!acks.confirm(read, 1, &three), "nobody has answered it");
        acks.accepted(3, after, None, now);
        assert!(acks.confirm(read, 1, &three));
        assert!(!acks.confirm(read, 1, &members(&[1, 2, 3, 4, 5])), "two of five");
    }

    #[tokio::test(start_paused = true)]
    async fn a_read_of_an_earlier_term_is_not_confirmed() {
        let (acks, three) = (Acks::default(), members(&[1, 2, 3]));
        let now = NodeContext::new(1, Drift::default()).now();
        let late = acks.append(2, vote(1));
        let read = acks.read();
        let append = acks.append(2, vote(2));
        acks.accepted(2, append, None, now);
        acks.accepted(3, late, None, now);
        assert!(!acks.confirm(read, 1, &three) && !acks.is_current(read));
        assert!(acks.is_current(acks.read()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_member_is_missed_when_the_others_are_no_quorum() {
        let context = NodeContext::new(1, Drift::default());
        let (acks, three) = (Acks::default(), members(&[1, 2, 3]));
        let id = RaftLogId::new(LeaderId { term: 1, node_id: 1 }, 7);
        acks.accepted(2, acks.append(2, vote(1)), Some(id), context.now());
        assert_eq!(acks.append(2, vote(1)).matched, Some(id));
        assert!(acks.can_miss(3, 1, &three, context.now()));
        assert!(!acks.can_miss(2, 1, &three, context.now()), "the third is down");
        assert!(!acks.can_miss(2, 1, &members(&[1, 2]), context.now()), "there is no third");
        context.sleep(RECENT).await;
        assert!(!acks.can_miss(3, 1, &three, context.now()), "the second is down by now");
        acks.forget(2);
        assert_eq!(acks.matched(2), None);
    }
}

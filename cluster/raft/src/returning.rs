//! Check of a restarted member: whether its log has lost what it had acknowledged.
//!
//! A disk may report a write as durable and lose it in a power failure, or break the last batch of a log. Both look
//! like the end that any crash leaves. If only the leader has the rest, and fails before it has sent that again, this
//! member and another one could elect a leader without it. So a restarted member queries the voters and the leader, and
//! until it knows enough it neither votes nor stands for election:
//!
//! | who answers                         | then                                                                     |
//! |-------------------------------------|--------------------------------------------------------------------------|
//! | the leader: it lacks what it had    | it ends, and begins again as another member, if the others are a quorum  |
//! | the leader                          | it votes once it has the log that the leader had then                    |
//! | no leader, but enough others        | it votes for logs that are as long as the longest of them                |
//! | too few                             | it votes after [`TIMEOUT`]: nodes that are gone for ever stop no others |
//!
//! Even then it votes for no log that is shorter than what a member which still answers reports.

use std::io;
use std::time::Duration;

use futures::future::join_all;
use openraft::async_runtime::WatchReceiver;

use crate::group::{RaftGroup, VoteRestriction};
use crate::network::REPORT_TIMEOUT;
use crate::type_config::{LeaderId, LogId, RaftMember, RaftMembership};
use crate::wire::RejoinReport;

/// How long a restarted member waits for enough reports before it votes without them. Longer than a node takes to restart.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Poll interval for the reports of other members: before this member may vote, and after.
const PERIOD: Duration = Duration::from_millis(100);
const PERIOD_OPEN: Duration = Duration::from_secs(1);

/// Conclusion from all reports about a member.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum RejoinVerdict {
    /// The member has lost entries.
    Lost,
    /// The member has lost no entries.
    Sound,
    /// The member may have had the log up to this entry.
    Behind(LogId),
    /// Too few members have reported.
    Unknown,
}

impl RaftGroup {
    /// Withholds votes, unless this member has no vote and no entry yet, and starts polling the others.
    pub(crate) fn begin_check(&self) -> io::Result<()> {
        if probe::mutant!(LossForgiven) {
            self.set_votes(VoteRestriction::ForAll);
            return Ok(());
        }
        self.set_votes(if self.storage().is_new()? {
            VoteRestriction::ForAll
        } else {
            VoteRestriction::ForNobody
        });
        let group = self.clone();
        self.context().spawn(async move {
            if let Err(error) = group.check().await {
                tracing::warn!(group = group.id(), %error, "the check of the log ended");
            }
        });
        Ok(())
    }

    fn set_votes(&self, votes: VoteRestriction) {
        self.gate().unless_stopped(|it| *it = votes);
        self.update_timers();
    }

    /// Polls until a leader has reported, or enough other members.
    async fn check(&self) -> io::Result<()> {
        let deadline = self.context().now() + TIMEOUT;
        // The log of the first leader that answered.
        let mut goal = None;
        // The longest log among recent responses, and when it expires. Single responses can be lost.
        let mut longest = (None, deadline);
        loop {
            let state = self.raft().with_raft_state(|it| {
                (it.membership_state.effective().clone(), it.vote_ref().leader_id)
            });
            let (members, candidate) = state.await.map_err(io::Error::other)?;
            let reports = self.ask_others(members.membership()).await?;
            goal = goal.or_else(|| log_of_leader(candidate, &reports));
            let (me, last) = (self.member().id(), self.last_log_id()?);
            let (now, heard) =
                (self.context().now(), reports.iter().filter_map(|it| it.1.last).max());
            if heard >= longest.0 || now >= longest.1 || probe::mutant!(LongerLogForgotten) {
                longest = (heard, now + TIMEOUT);
            }
            let votes = match judge(me, last, goal, members.membership(), &reports) {
                RejoinVerdict::Lost => return self.mark_damaged().await,
                RejoinVerdict::Sound => {
                    let has_waited = !self.gate().is_open();
                    self.set_votes(VoteRestriction::ForAll);
                    if has_waited && is_leaderless(me, members.membership(), &reports) {
                        self.elect_after_restart(candidate).await;
                    }
                    return Ok(());
                }
                _ if self.gate().is_open() => VoteRestriction::ForAll,
                _ if now >= deadline => {
                    if let Some(upto) = longest.0.filter(|_| longest.0 > last) {
                        VoteRestriction::From(upto)
                    } else {
                        let group = self.id();
                        tracing::warn!(group, "too few members answer; voting all the same");
                        VoteRestriction::ForAll
                    }
                }
                RejoinVerdict::Behind(upto) => VoteRestriction::From(upto),
                RejoinVerdict::Unknown => VoteRestriction::ForNobody,
            };
            self.set_votes(votes);
            let period = if self.gate().is_open() { PERIOD_OPEN } else { PERIOD };
            self.context().sleep(period).await;
        }
    }

    /// Calls an election, unless this member's vote has changed by the time that the others have ended their checks. A
    /// restarted member honours the lease of its last leader, so a group whose members all restart would wait twice as long.
    async fn elect_after_restart(&self, candidate: LeaderId) {
        self.context().sleep(REPORT_TIMEOUT + PERIOD).await;
        let state = self.raft().with_raft_state(|it| (*it.vote_ref(), it.last_leader_contact()));
        if state.await.is_ok_and(|(vote, contact)| vote.leader_id == candidate && contact.is_none())
        {
            self.force_election().await;
        }
    }

    /// Requests a report about this member from all voters and the known leader.
    async fn ask_others(&self, members: &RaftMembership) -> io::Result<Vec<(u64, RejoinReport)>> {
        let (me, last) = (self.member().id(), self.last_log_id()?);
        let mut others: Vec<u64> =
            members.voter_ids().chain(self.leader().map(RaftMember::id)).collect();
        others.sort_unstable();
        others.dedup();
        others.retain(|it| *it != me);
        let asked = others.into_iter().map(|id| async move {
            self.client(RaftMember::of(id)).ask_report(me, last).await.map(|it| (id, it))
        });
        Ok(join_all(asked).await.into_iter().flatten().collect())
    }

    /// This member's report about a restarting member, given that one's last log id.
    pub(crate) async fn report(
        &self,
        member: u64,
        last: Option<LogId>,
    ) -> io::Result<RejoinReport> {
        let end = self.last_log_id()?;
        if !self.is_presumed_leader() {
            // Voters that waited for a log which no candidate can have would never elect a leader.
            let committed = self.raft().metrics().borrow_watched().local_committed;
            let last = match self.is_eligible() {
                Some(false) if probe::mutant!(LearnerReportsNoLog) => None,
                Some(false) if !probe::mutant!(LearnerReportsWholeLog) => committed,
                _ => end,
            };
            return Ok(RejoinReport { last, ..RejoinReport::default() });
        }
        let had = self.acks().matched(member);
        let can_miss = {
            let metrics = self.raft().metrics();
            let known = metrics.borrow_watched();
            let (me, members) = (self.member().id(), known.membership_config.membership());
            self.acks().can_miss(member, me, members, self.context().now())
        };
        if had > last && !can_miss && !probe::mutant!(LostTailNotResent) {
            // The group needs the member, so its missing entries are resent.
            let allowed = self.raft().trigger().allow_next_revert(&member, true).await;
            allowed.map_err(io::Error::other)?.map_err(io::Error::other)?;
            self.acks().forget(member);
        }
        Ok(RejoinReport { leads: true, can_miss, had, last: end })
    }

    /// Stops this member because it has lost data; its node rejoins under a new member id.
    async fn mark_damaged(&self) -> io::Result<()> {
        // The log of a member that was removed during the check is empty, and has lost nothing.
        let Some(condemned) = self.gate().unless_stopped(|_| self.storage().mark_damaged()) else {
            return Ok(());
        };
        probe::sometimes!(TailLost);
        tracing::error!(group = self.id(), "the log lacks what this replica had acknowledged");
        condemned?;
        self.stop().await;
        Ok(())
    }
}

/// The end of the leader's log. A leader that was cut off may not know that it is deposed, and lacks what has committed since:
/// one counts only if neither this member's vote nor any log is of a later leader.
fn log_of_leader(candidate: LeaderId, reports: &[(u64, RejoinReport)]) -> Option<LogId> {
    let logs = reports.iter().filter_map(|(_, it)| it.last);
    let latest = logs.map(|it| it.leader_id).fold(candidate, Ord::max);
    reports.iter().find_map(|(_, it)| it.last.filter(|last| it.leads && last.leader_id == latest))
}

/// Whether all other voters have answered, and none of them leads.
fn is_leaderless(me: u64, members: &RaftMembership, reports: &[(u64, RejoinReport)]) -> bool {
    let has_answered = |id| id == me || reports.iter().any(|(it, _)| *it == id);
    members.voter_ids().all(has_answered) && !reports.iter().any(|(_, it)| it.leads)
}

/// Decides whether a member has lost entries, from the reports of others and the log of an earlier leader.
fn judge(
    me: u64,
    last: Option<LogId>,
    goal: Option<LogId>,
    members: &RaftMembership,
    reports: &[(u64, RejoinReport)],
) -> RejoinVerdict {
    let behind = |upto: Option<LogId>| match upto.filter(|_| upto > last) {
        Some(upto) => RejoinVerdict::Behind(upto),
        None => RejoinVerdict::Sound,
    };
    if reports.iter().any(|(_, it)| it.can_miss && it.had > last) {
        return RejoinVerdict::Lost;
    }
    if goal.is_some() {
        return behind(goal);
    }
    // Every committed entry is in the log of a responder, unless only this member had it.
    let is_heard = |id: &u64| *id == me || reports.iter().any(|(it, _)| it == id);
    let sets = members.get_joint_config();
    let is_enough = sets.iter().all(|set| {
        let missing = set.iter().filter(|it| !is_heard(it)).count();
        missing == 0 || 2 * missing + 1 < set.len()
    });
    if sets.is_empty() || !is_enough {
        return RejoinVerdict::Unknown;
    }
    behind(reports.iter().map(|(_, it)| it.last).max().flatten())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use openraft::LogId as RaftLogId;

    use super::*;
    use crate::group::VoteGate;

    fn at(index: u64) -> LogId {
        RaftLogId::new(LeaderId { term: 1, node_id: 1 }, index)
    }

    fn other(id: u64, last: u64) -> (u64, RejoinReport) {
        (id, RejoinReport { last: Some(at(last)), ..RejoinReport::default() })
    }

    fn leader(had: u64, last: u64, can_miss: bool) -> (u64, RejoinReport) {
        (2, RejoinReport { leads: true, can_miss, had: Some(at(had)), last: Some(at(last)) })
    }

    #[test]
    fn a_member_is_judged_by_what_others_know_of_it() {
        let behind = |index| RejoinVerdict::Behind(at(index));
        // The number of voters, the reports of others, and the verdict for member 1, whose log ends at 5.
        let cases = [
            (1, vec![], RejoinVerdict::Sound),
            (2, vec![], RejoinVerdict::Unknown),
            (2, vec![other(2, 5)], RejoinVerdict::Sound),
            (3, vec![other(2, 5)], RejoinVerdict::Unknown),
            (3, vec![other(2, 5), other(3, 4)], RejoinVerdict::Sound),
            (3, vec![other(2, 5), other(3, 7)], behind(7)),
            (5, vec![other(2, 5), other(3, 4)], RejoinVerdict::Unknown),
            (5, vec![other(2, 5), other(3, 4), other(5, 5)], RejoinVerdict::Sound),
            (3, vec![leader(5, 5, true)], RejoinVerdict::Sound),
            (3, vec![leader(5, 6, true)], behind(6)),
            (3, vec![leader(6, 6, true)], RejoinVerdict::Lost),
            (3, vec![leader(6, 7, false)], behind(7)),
        ];
        for (voters, reports, expected) in cases {
            let voters: BTreeSet<u64> = (1..=voters).collect();
            let members = RaftMembership::new(vec![voters.clone()], voters).unwrap();
            let goal = log_of_leader(at(5).leader_id, &reports);
            let judged = judge(1, Some(at(5)), goal, &members, &reports);
            assert_eq!(judged, expected, "{reports:?}");
        }
    }

    #[test]
    fn a_deposed_leader_does_not_count() {
        let (first, second) = (at(0).leader_id, LeaderId { term: 2, node_id: 3 });
        let later =
            (3, RejoinReport { last: Some(RaftLogId::new(second, 9)), ..RejoinReport::default() });
        assert_eq!(log_of_leader(first, &[leader(5, 6, true)]), Some(at(6)));
        assert_eq!(log_of_leader(second, &[leader(5, 6, true)]), None);
        assert_eq!(log_of_leader(first, &[leader(5, 6, true), later]), None);
    }

    #[test]
    fn votes_go_to_logs_that_are_long_enough() {
        let gate = VoteGate::default();
        assert!(gate.is_open() && gate.may_vote_for(None));
        gate.0.with(|it| *it = VoteRestriction::ForNobody);
        assert!(!gate.is_open() && !gate.may_vote_for(Some(at(9))));
        gate.0.with(|it| *it = VoteRestriction::From(at(7)));
        assert!(
            !gate.is_open() && !gate.may_vote_for(Some(at(6))) && gate.may_vote_for(Some(at(7)))
        );
        gate.stop();
        assert_eq!(gate.unless_stopped(|it| *it = VoteRestriction::ForAll), None);
        assert!(!gate.is_open() && !gate.may_vote_for(Some(at(7))));
    }
}

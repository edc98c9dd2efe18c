//! Membership changes: brings the voters and learners of a Raft group in line with its assignment. Runs
//! on the leader of the group.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster::meta::RaftMember;
use cluster::slots::META;
use cluster::transport::{NodeId, TransportLane};
use futures::future::join_all;
use raft::group::{GroupError, RaftGroup, RaftGroupStatus};

use crate::detector::NodeHealth;
use crate::disk::DiskMonitor;
use crate::leave;
use crate::router::Router;
use crate::wire::NodeHeartbeat;

/// Poll interval for the assignment.
const PERIOD: Duration = Duration::from_millis(500);

/// How many entries a learner may lack when it becomes a voter, or a voter when it is to lead.
const LAG_MAX: u64 = 64;

/// Time that the preferred member must have been up before it is to lead.
const PREFER_AFTER: Duration = Duration::from_secs(3);

/// Range of the jitter added to [`PREFER_AFTER`]. Without it a node that is back would get all of its
/// shards at once, and all their requests would wait.
const PREFER_WITHIN: Duration = Duration::from_secs(4);

/// Time for entries in flight to reach the successor before leadership is transferred.
const DRAIN: Duration = Duration::from_millis(200);

/// Longest wait for the next entry to reach a successor that is catching up.
const CATCH_UP_STALL_MAX: Duration = Duration::from_millis(500);

/// Reconciles the members of a group with the metadata. Returns the member that should lead instead of this one.
pub(crate) async fn keep(
    shards: &Router,
    health: &NodeHealth,
    group: &RaftGroup,
    disk: &DiskMonitor,
) -> RaftMember {
    let context = group.context();
    let part = u32::try_from(context.seed() % 1_024).expect("small");
    let delay = probe::knob!(PreferAfter, PREFER_AFTER) + PREFER_WITHIN * part / 1_024;
    let mut there = None;
    loop {
        context.tick(probe::knob!(MembersPeriod, PERIOD)).await;
        group.active().await;
        let status = group.status();
        if !status.leads || probe::buggify!(MembershipSkipped) {
            continue;
        }
        if !is_fit(shards, health, disk)
            && let Some(heir) = fit_voter(shards, group, &status).await
        {
            return heir;
        }
        match step(shards, group, &status).await {
            Ok(true) => match first_member(shards, group, &status).await {
                Some(heir)
                    if context.now() - *there.get_or_insert(context.now()) >= delay
                        || probe::buggify!(HandedOver) =>
                {
                    return heir;
                }
                Some(_) => {}
                None => there = None,
            },
            Ok(false) => there = None,
            Err(error) => {
                tracing::debug!(group = group.id(), %error, "membership change postponed");
            }
        }
    }
}

/// Waits until one of the heirs has the log as it is now, for as long as they make progress. Records commit without the
/// slowest voter, so after a journal it may lack more than it can get within [`DRAIN`].
pub(crate) async fn catch_up(group: &RaftGroup, heirs: &[RaftMember]) {
    let (context, last) = (group.context(), group.status().last);
    let furthest = || {
        let status = group.status();
        heirs.iter().filter_map(|it| lag(&status, *it)).min().map(|it| status.last - it)
    };
    let (mut reached, mut reached_at) = (0, context.now());
    while let Some(index) = furthest().filter(|it| *it < last) {
        if index > reached {
            (reached, reached_at) = (index, context.now());
        } else if context.now() - reached_at >= CATCH_UP_STALL_MAX {
            return;
        }
        context.sleep(DRAIN / 100).await;
    }
}

/// Transfers leadership once nothing is in flight and a successor has the whole log: one that lacks entries would not
/// call an election, and the group would wait. If the transfer still fails, any other leader will do.
pub(crate) async fn hand_over(shards: &Router, group: &RaftGroup, term: u64, heirs: &[RaftMember]) {
    let context = group.context();
    probe::sometimes!(HandedOver);
    let distance = 2 * shards.round_trip_max(group.id());
    let deadline = context.now() + probe::knob!(Drain, DRAIN) + distance;
    let whole = loop {
        let status = group.status();
        if !status.leads {
            return;
        }
        // A node that has just returned may still be catching up.
        let whole = heirs.iter().find(|it| lag(&status, **it) == Some(0));
        if let (Some(whole), true) = (whole, status.applied == status.last) {
            break *whole;
        }
        if context.now() >= deadline {
            tracing::debug!(group = group.id(), ?heirs, "leadership transfer failed");
            return;
        }
        context.sleep(DRAIN / 100).await;
    };
    probe::sometimes!(OtherHeir, heirs.first() != Some(&whole));
    group.transfer(whole).await;
    tokio::time::timeout(context.true_time(DRAIN + distance), group.leadership_ended(term))
        .await
        .ok();
}

/// Makes at most one membership change. Returns whether the members already match the assignment.
async fn step(
    shards: &Router,
    group: &RaftGroup,
    status: &RaftGroupStatus,
) -> Result<bool, GroupError> {
    let metadata = shards.metadata();
    let wanted = metadata.group_members(group.id());
    let voters: BTreeSet<RaftMember> = wanted.iter().copied().collect();
    if voters.is_empty() {
        return Ok(false);
    }
    let learners = if group.id() == META.0 { watchers(shards, &voters) } else { BTreeSet::new() };
    let here: BTreeSet<RaftMember> = status.voters.union(&status.learners).copied().collect();
    if let Some(member) = voters.union(&learners).find(|it| !here.contains(it)) {
        return group.add_learner(*member).await.map(|()| false);
    }
    let is_asked = |it: &RaftMember| voters.contains(it) || learners.contains(it);
    let has_others = !status.learners.iter().all(is_asked);
    if voters == status.voters && !has_others && !status.is_changing {
        return Ok(true);
    }
    let (next, begins) = if status.is_changing && !probe::mutant!(JointConfigUnfinished) {
        // First completes a change that an earlier leader left unfinished.
        (status.goal.clone(), false)
    } else {
        let next = next_voters(&voters, status);
        (next.clone(), next != status.voters)
    };
    if begins && !next.contains(&group.member()) && are_there(shards, group, &next).await {
        crate::leadership::suspend(shards, group, || ()).await;
        // Check the metadata again: that may have taken minutes.
        if shards.metadata().group_members(group.id()) != wanted {
            return Ok(false);
        }
    }
    let is_due = if begins {
        probe::mutant!(NewVotersUnprobed) || are_there(shards, group, &next).await
    } else {
        status.is_changing || has_others
    };
    if is_due {
        probe::sometimes!(MembersChangedUnderLoad, status.applied < status.last);
        probe::sometimes!(MembersChangedInPart, begins && next != voters);
        let learners = learners.union(&voters).filter(|it| !next.contains(it)).copied().collect();
        group.change_voters(&next, &learners).await?;
    }
    Ok(false)
}

/// The voters after the next change, which promotes at most one member and removes at most one. A member is promoted when it has
/// caught up, and one that is to go stays until then. So the group never waits for one that does not come, nor has too few voters.
///
/// A change counts as soon as it is in a log. If it needed two new voters and both failed, the only member that has it could not be
/// elected, and restarted members would vote for no shorter log.
fn next_voters(wanted: &BTreeSet<RaftMember>, status: &RaftGroupStatus) -> BTreeSet<RaftMember> {
    let mut next = status.voters.clone();
    let ready: Vec<_> =
        wanted.difference(&next).copied().filter(|it| is_close(status, *it)).collect();
    if next.len() + ready.len() < wanted.len() {
        return next;
    }
    let mut going: Vec<_> = next.difference(wanted).copied().collect();
    // The member with most of the log is the most likely to be up; one that was replaced under a new id is not.
    let is_past = |it: &RaftMember| wanted.iter().any(|other| other.node == it.node);
    going.sort_by_key(|it| {
        (is_past(it), *it != status.member, lag(status, *it).unwrap_or(u64::MAX))
    });
    // A sole voter gets all others at once: on the way with two, the loss of either would stop the group.
    let is_at_once = next.len() == 1 || probe::mutant!(SeveralVotersReplaced);
    let count = if is_at_once { usize::MAX } else { 1 };
    next.extend(ready.into_iter().take(count));
    let surplus = next.len().saturating_sub(wanted.len());
    for member in going.iter().rev().take(surplus.min(count)) {
        next.remove(member);
    }
    next
}

/// Every node follows the meta group, voter or not.
fn watchers(shards: &Router, voters: &BTreeSet<RaftMember>) -> BTreeSet<RaftMember> {
    let metadata = shards.metadata();
    let is_voter = |node: NodeId| voters.iter().any(|it| it.node == node.0);
    let nodes = metadata.nodes.keys().filter(|it| !is_voter(**it));
    nodes.map(|it| metadata.follower(*it)).collect()
}

/// Whether a quorum of the future voters is up and follows this leader. A change cannot be rolled back: without them
/// the group would have no leader, even if all former voters are up.
async fn are_there(shards: &Router, group: &RaftGroup, voters: &BTreeSet<RaftMember>) -> bool {
    let (me, lane) = (group.member(), TransportLane::usual(group.id()));
    let others = voters.iter().filter(|it| **it != me);
    let asked = others.map(async |it| {
        leave::stays(shards, NodeId(it.node), lane).await
            && (probe::mutant!(StalledVoterCounted) || group.is_followed_by(*it).await)
    });
    let there = join_all(asked).await.into_iter().filter(|it| *it).count();
    (there + usize::from(voters.contains(&me))) * 2 > voters.len()
}

fn is_close(status: &RaftGroupStatus, member: RaftMember) -> bool {
    lag(status, member).is_some_and(|it| it <= probe::knob!(LagMax, LAG_MAX))
}

/// How many entries a member lacks, as far as the leader knows. None if it has acknowledged nothing: it may be down, or
/// have left.
fn lag(status: &RaftGroupStatus, member: RaftMember) -> Option<u64> {
    let matched = status.matched.iter().find(|(it, _)| *it == member);
    let matched = matched.filter(|(_, index)| *index > 0 || probe::mutant!(SilentLearnerPromoted));
    matched.map(|(_, index)| status.last.saturating_sub(*index))
}

/// Whether this node should lead: not while its disk is nearly full or stalled, its clock is wrong, or it is drained.
pub(crate) fn is_fit(shards: &Router, health: &NodeHealth, disk: &DiskMonitor) -> bool {
    !disk.is_full() && !disk.is_stalled() && !health.skew.is_wrong() && !shards.is_drained()
}

/// The preferred leader, which is first in the assignment, if it is another member and can lead.
async fn first_member(
    shards: &Router,
    group: &RaftGroup,
    status: &RaftGroupStatus,
) -> Option<RaftMember> {
    let first = shards.metadata().group_members(group.id()).into_iter().next()?;
    let (sign, heir) = probe_successor(shards, group, status, first).await?;
    (sign == NodeHeartbeat::Fit).then_some(heir)
}

/// Any voter that can lead, whether the members are as they should be or not: those that stay come first.
async fn fit_voter(
    shards: &Router,
    group: &RaftGroup,
    status: &RaftGroupStatus,
) -> Option<RaftMember> {
    for voter in voters(&shards.metadata().group_members(group.id()), status) {
        if let Some((NodeHeartbeat::Fit, heir)) =
            probe_successor(shards, group, status, voter).await
        {
            return Some(heir);
        }
    }
    None
}

/// The voters of a group, those first that are to stay in it.
pub(crate) fn voters(members: &[RaftMember], status: &RaftGroupStatus) -> Vec<RaftMember> {
    let stay = members.iter().filter(|it| status.voters.contains(it));
    let go = status.voters.iter().filter(|it| !members.contains(it));
    stay.chain(go).copied().collect()
}

/// The member and its node's probe response, if it is another member, has nearly the whole log, and is up.
pub(crate) async fn probe_successor(
    shards: &Router,
    group: &RaftGroup,
    status: &RaftGroupStatus,
    member: RaftMember,
) -> Option<(NodeHeartbeat, RaftMember)> {
    if member == status.member || !is_close(status, member) {
        return None;
    }
    let (node, lane) = (NodeId(member.node), TransportLane::usual(group.id()));
    Some((leave::probe_node(shards, node, lane).await?, member))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn member(node: u32) -> RaftMember {
        RaftMember { node, life: 1 }
    }

    fn members<const N: usize>(nodes: [u32; N]) -> BTreeSet<RaftMember> {
        nodes.map(member).into()
    }

    /// Voters that have the whole log, except for those in `matched`.
    fn status(voters: &BTreeSet<RaftMember>, matched: &[(u32, u64)]) -> RaftGroupStatus {
        let usual = voters.iter().map(|it| (it.node, 1_000));
        let matched: BTreeMap<_, _> = usual.chain(matched.iter().copied()).collect();
        let matched = matched.into_iter().map(|(node, index)| (member(node), index)).collect();
        RaftGroupStatus {
            group: 0,
            member: member(1),
            leads: true,
            leader: Some(member(1)),
            term: 1,
            vote: (1, 1, true),
            last: 1_000,
            committed: 1_000,
            applied: 1_000,
            snapshot: 0,
            purged: 0,
            voters: voters.clone(),
            goal: voters.clone(),
            learners: BTreeSet::new(),
            is_changing: false,
            matched,
            failure: None,
        }
    }

    #[test]
    fn a_lagging_replica_does_not_block_membership_changes() {
        let (voters, wanted) = (members([1, 3, 4, 5, 6]), members([1, 2, 3, 5, 7]));
        let next = |matched| next_voters(&wanted, &status(&voters, matched));
        assert_eq!(next(&[]), voters, "nobody is ready");
        assert_eq!(next(&[(7, 990), (4, 500)]), members([1, 3, 5, 6, 7]), "4 lacks more than 6");
        assert_eq!(next(&[(7, 990), (6, 0)]), members([1, 3, 4, 5, 7]), "nothing is known of 6");
        assert_eq!(next(&[(7, 990), (2, 100)]), members([1, 3, 4, 5, 7]), "2 lacks too much");
    }

    /// The voters after each change, until there is none. The learners `ready` have caught up.
    fn changes(
        mut voters: BTreeSet<RaftMember>,
        wanted: &BTreeSet<RaftMember>,
        ready: &[u32],
    ) -> Vec<Vec<u32>> {
        let matched: Vec<_> = ready.iter().map(|it| (*it, 1_000)).collect();
        let change = || {
            let next = next_voters(wanted, &status(&voters, &matched));
            let nodes = next.iter().map(|it| it.node).collect();
            (std::mem::replace(&mut voters, next) != voters).then_some(nodes)
        };
        std::iter::from_fn(change).take(10).collect()
    }

    #[test]
    fn one_voter_is_replaced_at_a_time_and_the_leader_last() {
        let moved = changes(members([1, 2, 3]), &members([4, 5, 6]), &[4, 5, 6]);
        assert_eq!(moved, [[1, 2, 4], [1, 4, 5], [4, 5, 6]]);
    }

    #[test]
    fn there_are_never_fewer_voters_than_there_should_be() {
        let (three, five) = (members([1, 2, 3]), members([1, 2, 3, 4, 5]));
        assert!(changes(members([1]), &three, &[2]).is_empty(), "one of two could stop both");
        assert_eq!(changes(members([1]), &three, &[2, 3]), [[1, 2, 3]]);
        assert_eq!(changes(five.clone(), &three, &[]), [vec![1, 2, 3, 4], vec![1, 2, 3]]);
        let others = changes(five, &members([1, 2, 6]), &[]);
        assert_eq!(
            others,
            [vec![1, 2, 3, 4], vec![1, 2, 3]],
            "one that goes stays until 6 is ready"
        );
    }
}

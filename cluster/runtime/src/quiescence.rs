//! Quiescence of idle groups: each second a node sends each other one a single message with the idle groups that it
//! leads.
//!
//! A follower that agrees expects no heartbeats for some seconds. A leader stops them when all its followers agree, and
//! resumes them on a proposal, or when one does not. So a group whose leader is gone is back to its own timers soon,
//! even if the failure detector has no reason to notice.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use cluster::meta::{ClusterMetadata, RaftMember};
use cluster::sharing::GroupId;
use cluster::slots::META;
use cluster::transport::NodeId;
use entity::{Data, Release, data};
use futures::future::join_all;
use raft::group::{RaftGroup, RaftGroupStatus};
use tokio::time::timeout;

use crate::host::HostParts;
use crate::membership::is_fit;

const SERVICE: &str = "groups.idle";

/// Interval between the messages. A group is idle if it has had no entry for as long.
const PERIOD: Duration = Duration::from_secs(1);

/// Timeout for an answer.
const TIMEOUT: Duration = Duration::from_millis(500);

/// For how long a follower expects no heartbeats. A leader whose message is lost has begun them again by then.
const QUIESCED_FOR: Duration = Duration::from_millis(2_500);

/// The idle groups of a leader that have a member on the receiving node. The answer has those to which it agrees.
#[data]
#[derive(Default)]
struct IdleGroups(Vec<IdleGroup>);

#[data]
#[derive(Copy, Ord, PartialOrd)]
struct IdleGroup {
    group: GroupId,
    leader: RaftMember,
    term: u64,
    /// Index of its last entry, which is applied.
    last: u64,
}

impl IdleGroup {
    fn of(status: &RaftGroupStatus) -> Option<Self> {
        let (group, leader, term, last) = (status.group, status.leader?, status.term, status.last);
        (status.applied == last).then_some(Self { group, leader, term, last })
    }
}

/// Quiesces the idle groups of this node, and answers other nodes, as long as it lives.
pub(crate) async fn keep(parts: &HostParts) {
    let announcing = async {
        let mut before = BTreeSet::new();
        loop {
            parts.router.peers().context().tick(PERIOD).await;
            before = announce(parts, &before).await;
        }
    };
    tokio::join!(announcing, parts.rpc.serve(SERVICE, async |body| agree(parts, &body)));
}

/// Quiesces the groups whose state is unchanged since `before`, and no others. Returns the candidates for the next
/// round.
async fn announce(parts: &HostParts, before: &BTreeSet<IdleGroup>) -> BTreeSet<IdleGroup> {
    let (metadata, me) = (parts.router.metadata(), parts.router.peers().me());
    let may_rest = is_fit(&parts.router, &parts.health, &parts.disk);
    let context = parts.router.peers().context();
    let groups = parts.router.groups().into_iter();
    let look = async |group: RaftGroup| {
        let state = may_rest.then(|| settled_state(parts, &metadata, &group)).flatten();
        // A leader whose transfer has failed confirms nothing, and waits for the timers of its followers.
        let confirming = || timeout(context.true_time(TIMEOUT), Box::pin(group.is_confirmed()));
        let is_idle = state.is_some_and(|it| before.contains(&it))
            && (group.is_quiesced() || confirming().await == Ok(true));
        if !is_idle {
            group.end_quiescence().await;
        }
        Some((group, state?, is_idle))
    };
    let (mut settled, mut idle, mut lists) = (BTreeSet::new(), Vec::new(), BTreeMap::new());
    for (group, state, is_idle) in join_all(groups.map(look)).await.into_iter().flatten() {
        settled.insert(state);
        if is_idle {
            let members = metadata.group_members(state.group);
            for node in members.iter().map(|it| NodeId(it.node)).filter(|it| *it != me) {
                lists.entry(node).or_insert_with(IdleGroups::default).0.push(state);
            }
            idle.push((group.is_quiesced(), group, state));
        }
    }
    let ask = async |(node, list): (NodeId, IdleGroups)| {
        let answer = parts.rpc.call(node, SERVICE, list.encoded(Release::NEWEST), TIMEOUT).await;
        let agreed = answer.ok().and_then(|it| IdleGroups::decode(&it).ok()).unwrap_or_default();
        &BTreeSet::from_iter(list.0) - &BTreeSet::from_iter(agreed.0)
    };
    let refused: BTreeSet<_> =
        join_all(lists.into_iter().map(ask)).await.into_iter().flatten().collect();
    for (was_quiesced, group, state) in idle {
        if refused.contains(&state) {
            group.end_quiescence().await;
        } else if !was_quiesced && IdleGroup::of(&group.status()) == Some(state) {
            group.quiesce_leader();
        }
    }
    settled
}

/// The state of a group that this node leads, if the group has no pending work.
fn settled_state(
    parts: &HostParts,
    metadata: &ClusterMetadata,
    group: &RaftGroup,
) -> Option<IdleGroup> {
    if group.id() == META.0 || !group.is_presumed_leader() || parts.row_damage(group.id()).is_some()
    {
        return None;
    }
    let (status, members) = (group.status(), metadata.group_members(group.id()));
    let is_as_assigned = members.first() == Some(&status.member)
        && status.voters == members.into_iter().collect()
        && status.learners.is_empty()
        && !status.is_changing;
    let is_replicated = status.matched.iter().all(|(_, index)| *index == status.last);
    IdleGroup::of(&status).filter(|_| is_as_assigned && is_replicated)
}

/// Quiesces the followers whose state matches their leader's.
fn agree(parts: &HostParts, body: &Bytes) -> Vec<u8> {
    let mut list = IdleGroups::decode(body).unwrap_or_default();
    list.0.retain(|idle| {
        let group = parts.router.group(idle.group);
        let group = group.filter(|it| IdleGroup::of(&it.status()) == Some(*idle));
        group.inspect(|it| it.quiesce_follower(QUIESCED_FOR)).is_some()
    });
    list.encoded(Release::NEWEST).to_vec()
}

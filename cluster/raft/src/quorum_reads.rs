//! Quorum reads: a node requests the log ends of other nodes, in one message for all groups. openraft takes no part.
//!
//! Every committed entry is in the log of some member of any quorum. So if a quorum answers after a read began,
//!
//! - a leader is the last one to have committed anything, if none of them holds an entry of a later one,
//! - nobody had then seen an entry beyond the commit index that this leader reports, and
//! - in any case, a replica that has applied as much as each of them holds has all that had committed before the read.
//!
//! None of this needs a clock. The quorum is one of the applied membership, which shares a member with every quorum of the
//! next.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::{BufMut, Bytes};
use cluster::transport::{NodeId, TransportLane};
use engine::EngineGroupId;
use entity::Time;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use openraft::async_runtime::WatchReceiver;
use tasks::Shared;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::acks::is_quorum;
use crate::codec::{get_log_id, get_option, number, put_log_id, put_option};
use crate::group::RaftGroup;
use crate::machine::AppliedState;
use crate::network::address;
use crate::peers::{PeerTopic, Peers};
use crate::type_config::{LeaderId, LogId, RaftMember, RaftMembership};

/// Timeout for an answer, beyond the round trips.
const TIMEOUT: Duration = Duration::from_millis(250);

/// Hedge delay: wait for the nearest members before all are queried. Also the longest that a request waits for the one
/// before it.
const HEDGE: Duration = Duration::from_millis(20);

/// The round trip to a node, unless it counts as down.
pub type RoundTripFn = Box<dyn Fn(NodeId) -> Option<Duration> + Send + Sync>;

/// Client for quorum reads. Clones share state.
#[derive(Clone)]
pub struct QuorumReads(Arc<QuorumReadsInner>);

struct QuorumReadsInner {
    peers: Peers,
    distance: RoundTripFn,
    /// Runs the tasks that all readers share. A reader's own runtime may be blocked by a job.
    runtime: Handle,
    /// The next batched request to each node. A node has an entry while a task sends its requests.
    questions: Shared<BTreeMap<NodeId, LogEndRequest>>,
}

type LogEndRequest = BTreeMap<(EngineGroupId, RaftMember), Vec<oneshot::Sender<LogEnd>>>;

/// The answer of a member.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
struct LogEnd {
    last: LogId,
    /// Only from a leader: no member has begun to apply a later entry of it.
    commit_index: Option<LogId>,
    /// The time of day on its node.
    time: Time,
}

impl QuorumReads {
    /// Queries other nodes through `peers`, the nearest first. Call it inside the runtime that runs the node's groups.
    pub fn new(peers: Peers, distance: RoundTripFn) -> Self {
        let (runtime, questions) = (Handle::current(), Shared::default());
        Self(Arc::new(QuorumReadsInner { peers, distance, runtime, questions }))
    }

    /// Whether it is proven that no activation after `activation`, which began on this member, had begun when this was called.
    pub async fn confirm(&self, group: &RaftGroup, activation: u64) -> bool {
        let head = group.head();
        let is_stable = group.has_applied_membership(&head);
        let leader =
            head.applied.map(|it| it.leader_id).filter(|it| it.node_id == group.member().id());
        if !is_stable || leader.is_none() || head.fence.activation != activation {
            return false;
        }
        let ends = self.ends(group, head.membership.membership(), group.member(), Time(0)).await;
        ends.zip(leader).is_some_and(|(ends, leader)| is_last_leader(leader, &ends))
    }

    /// Waits until this member has applied all that any member had when this was called. Returns the time of day that the
    /// leader had meanwhile, which is `now` if it leads itself. None without a quorum. It may wait for ever.
    pub async fn catch_up(&self, group: &RaftGroup, now: Time) -> Option<Time> {
        self.reach(group, now, true).await
    }

    /// Waits until this member has applied all that a quorum holds, which shows that the group commits and applies. False
    /// without a quorum. It may wait for ever.
    pub async fn apply_logs(&self, group: &RaftGroup) -> bool {
        self.reach(group, Time(0), false).await.is_some()
    }

    async fn reach(&self, group: &RaftGroup, now: Time, is_read: bool) -> Option<Time> {
        let (membership, leader) = (group.head().membership, group.leader()?);
        let ends = self.ends(group, membership.membership(), leader, now).await?;
        let LogEnd { commit_index, time, .. } = ends[&leader.id()];
        // The ends of the logs are further: under load, a read would wait for the commit of writes that it need not see.
        let needed = commit_index
            .filter(|it| is_read && is_last_leader(it.leader_id, &ends))
            .or_else(|| ends.values().map(|it| it.last).max())?;
        if !probe::mutant!(LogEndUnawaited) {
            group.machine().reach(needed).await;
        }
        (group.head().membership == membership).then_some(time)
    }

    /// The answers of a quorum, among them this member and the leader, by their ids.
    async fn ends(
        &self,
        group: &RaftGroup,
        members: &RaftMembership,
        leader: RaftMember,
        time: Time,
    ) -> Option<BTreeMap<u64, LogEnd>> {
        let me = group.member();
        let mut ends = BTreeMap::from([(me.id(), group.log_end_for_reads(time)?)]);
        let is_enough = |has: &dyn Fn(u64) -> bool| has(leader.id()) && is_quorum(members, has);
        let others = members.voter_ids().map(RaftMember::of).filter(|it| *it != me);
        let mut others: Vec<_> =
            others.filter_map(|it| Some((it != leader, self.distance(it)?, it))).collect();
        others.sort();
        let suffices = |count: &usize| {
            is_enough(&|id| id == me.id() || others[..*count].iter().any(|it| it.2.id() == id))
        };
        let (nearest, mut rest) = others.split_at((0..=others.len()).find(suffices)?);
        let ask = |&(_, _, member): &(bool, Duration, RaftMember)| async move {
            (member.id(), self.ask(group.id(), member).await)
        };
        let mut asked: FuturesUnordered<_> = nearest.iter().map(ask).collect();
        let round_trip = nearest.iter().map(|it| it.1).max().unwrap_or_default();
        let mut late = pin!(group.context().sleep(HEDGE + 2 * round_trip));
        while !is_enough(&|id| ends.contains_key(&id)) {
            let answer = tokio::select! {
                biased;
                answer = asked.next() => Some(answer?),
                () = &mut late, if !rest.is_empty() => None,
            };
            match answer {
                Some((id, Ok(end))) => ends.extend([(id, end)]),
                Some(_) | None => asked.extend(std::mem::take(&mut rest).iter().map(ask)),
            }
        }
        Some(ends)
    }

    fn distance(&self, member: RaftMember) -> Option<Duration> {
        (self.0.distance)(NodeId(member.node))
    }

    /// Joins the next request to a member's node. One in flight may have been answered before the read began.
    fn ask(&self, group: EngineGroupId, member: RaftMember) -> oneshot::Receiver<LogEnd> {
        let (node, (sender, answer)) = (NodeId(member.node), oneshot::channel());
        let is_first = self.0.questions.with(|all| {
            let is_first = !all.contains_key(&node);
            all.entry(node).or_default().entry((group, member)).or_default().push(sender);
            is_first
        });
        if is_first {
            let _entered = self.0.runtime.enter();
            self.0.peers.context().spawn(self.clone().send_all(node));
        }
        answer
    }

    async fn send_all(self, node: NodeId) {
        let next = |all: &mut BTreeMap<_, LogEndRequest>| {
            let question = all.remove(&node).filter(|it| !it.is_empty())?;
            all.insert(node, LogEndRequest::new());
            Some(question)
        };
        let context = self.0.peers.context();
        while let Some(question) = self.0.questions.with(next) {
            let mut sending = Box::pin(self.clone().send(node, question));
            if timeout(context.true_time(HEDGE), &mut sending).await.is_err() {
                context.spawn(sending);
            }
        }
    }

    async fn send(self, node: NodeId, question: LogEndRequest) -> Option<()> {
        let mut body = Vec::new();
        for (group, member) in question.keys() {
            body.put_u32_le(*group);
            body.put_u64_le(member.id());
        }
        let limit = TIMEOUT + 2 * (self.0.distance)(node)?;
        let answer = self
            .0
            .peers
            .ask(node, TransportLane::CONTROL, limit, PeerTopic::LogEnds, &body)
            .await
            .ok()?;
        for (end, readers) in
            decode(answer, question.len())?.into_iter().zip(question.into_values())
        {
            let Some(end) = end else { continue };
            for reader in readers {
                // The reader may have its quorum already, and be gone.
                reader.send(end).ok();
            }
        }
        Some(())
    }
}

fn is_last_leader(leader: LeaderId, ends: &BTreeMap<u64, LogEnd>) -> bool {
    ends.values().all(|it| it.last.leader_id <= leader) || probe::mutant!(LaterLeaderOverlooked)
}

/// Answers another node with the time of day, and the log ends of the members that `find` returns.
pub fn answer(
    from: NodeId,
    mut question: Bytes,
    now: Time,
    find: impl Fn(EngineGroupId) -> Option<RaftGroup>,
) -> Vec<u8> {
    let end = |(group, member)| {
        let group = find(group).filter(|it| it.member() == member)?;
        let end = group.log_end_for_reads(now)?;
        group.awaited_commits().note(from, end.commit_index.unwrap_or(end.last).index());
        Some(end)
    };
    let ends: Vec<_> = std::iter::from_fn(|| address(&mut question)).map(end).collect();
    encode(now, &ends)
}

/// The commit indexes come last, because a node of release 4 neither sends nor reads them.
fn encode(now: Time, ends: &[Option<LogEnd>]) -> Vec<u8> {
    let mut answer = now.0.to_le_bytes().to_vec();
    let lasts = ends.iter().map(|end| end.map(|it| it.last));
    for id in lasts.chain(ends.iter().map(|end| end.and_then(|it| it.commit_index))) {
        put_option(&mut answer, id.as_ref(), put_log_id);
    }
    answer
}

fn decode(mut answer: Bytes, count: usize) -> Option<Vec<Option<LogEnd>>> {
    let time = Time(number(&mut answer).ok()?);
    let mut ids = Vec::with_capacity(2 * count);
    while !answer.is_empty() {
        ids.push(get_option(&mut answer, get_log_id).ok()?);
    }
    let (lasts, commit_indexes) = ids.split_at_checked(count)?;
    let end = |(at, last): (usize, &Option<LogId>)| {
        Some(LogEnd {
            last: (*last)?,
            commit_index: commit_indexes.get(at).copied().flatten(),
            time,
        })
    };
    Some(lasts.iter().enumerate().map(end).collect())
}

impl RaftGroup {
    /// None while the log may lack what this member has acknowledged.
    fn log_end_for_reads(&self, time: Time) -> Option<LogEnd> {
        let was_open = self.gate().is_open();
        let last = Some(self.storage().last_log_id().ok()??).max(self.machine().applied())?;
        let end = LogEnd { last, commit_index: self.commit_index(), time };
        // Check the gate again: the log of a stopped member may belong to its successor.
        (was_open && self.gate().is_open()).then_some(end)
    }

    /// The last entry that a member may have applied, if this member leads and has committed an entry of its own. A member
    /// leads no term again after a restart, so it has forgotten none of that term.
    fn commit_index(&self) -> Option<LogId> {
        let term = self.leading_term()?;
        let index = self.machine().exposed().get()?;
        let is_own = (index.leader_id.term, index.leader_id.node_id) == (term, self.member().id());
        (is_own && self.has_applied_membership(&self.head())).then_some(index)
    }

    /// Whether the log has no later membership than the applied one.
    fn has_applied_membership(&self, head: &AppliedState) -> bool {
        self.raft().metrics().borrow_watched().membership_config.log_id()
            == head.membership.log_id()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_of_release_4_has_no_commit_indexes() {
        let id = |index| LogId::new(LeaderId { term: 3, node_id: 1 }, index);
        let end = |commit_index| Some(LogEnd { last: id(9), commit_index, time: Time(5) });
        let ends = [None, end(Some(id(7))), end(None)];
        let answer = Bytes::from(encode(Time(5), &ends));
        assert_eq!(decode(answer.clone(), 3).unwrap(), ends);

        let mut old = 5_u64.to_le_bytes().to_vec();
        for last in [None, Some(id(9)), Some(id(9))] {
            put_option(&mut old, last.as_ref(), put_log_id);
        }
        assert!(answer.starts_with(&old));
        assert_eq!(decode(old.clone().into(), 3).unwrap(), [None, end(None), end(None)]);
        assert_eq!(decode(old.into(), 4), None);
    }
}

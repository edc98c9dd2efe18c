//! Leader elections after the failure of a node: the other members of each group that it may have led call them,
//! one member after the other.

use std::cmp::Ordering;
use std::sync::Arc;
use std::time::Duration;

use cluster::meta::Member;
use cluster::transport::{Lane, NodeId};
use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use raft::group::Group;
use raft::peers::Topic;
use tasks::Moment;
use tokio::time::timeout;

use crate::health::NodeHealth;
use crate::router::Router;
use crate::wire::Message;

/// Length of one member's turn to call elections: it is likely to have won one by then.
pub(crate) const STAGGER: Duration = Duration::from_millis(250);

/// How quickly others have to answer for an election to be called, beyond their round trip.
const ANSWER_MAX: Duration = Duration::from_millis(100);

/// Elections that a member calls in its turn. The first may fail on a vote that it did not know of: another member has
/// stood before, and lost because its log was shorter.
const CALLS: u32 = 3;

/// Pause between a member's elections: far longer than one takes.
const CALL_PAUSE: Duration = Duration::from_millis(80);

/// Turns that each member gets. After them the groups rely on their own election timers.
const ROUNDS: usize = 3;

/// This node's part in electing a new leader for a group.
pub(crate) struct Election {
    router: Router,
    health: Arc<NodeHealth>,
    group: Group,
    /// The node that may have led the group, and counts as down.
    down: NodeId,
}

impl Election {
    /// An election in a group that the node `down` may have led.
    pub(crate) fn new(
        router: &Router,
        health: &Arc<NodeHealth>,
        group: Group,
        down: NodeId,
    ) -> Self {
        Self { router: router.clone(), health: Arc::clone(health), group, down }
    }

    /// Begins in the background, once `grace` has passed.
    pub(crate) fn begin(self, grace: Duration) {
        let context = self.router.peers().context().clone();
        let begin = context.now() + grace;
        context.spawn(async move { self.run(begin).await });
    }

    /// Calls elections until the group has a leader that is not down: one member after the other.
    async fn run(&self, begin: Moment) {
        let Self { health, group, down, .. } = self;
        let roster = self.router.roster();
        let members: Vec<_> = roster.group_members(self.group.id()).into_iter().collect();
        let heirs: Vec<_> = members.iter().copied().filter(|it| it.node != down.0).collect();
        let Some(place) = heirs.iter().position(|it| *it == group.member()) else { return };
        let context = group.context();
        let leads = || group.leader_node().is_some_and(|it| it != *down);
        context.sleep_until(begin).await;
        let rank = if leads() { place } else { self.rank(&heirs, place).await };
        // An election takes two round trips: the reachability check, and the votes.
        let round_trip = self.router.round_trip_max(self.group.id());
        let pause = probe::knob!(CallPause, CALL_PAUSE) + round_trip;
        let stagger = probe::knob!(Stagger, STAGGER) + 2 * CALLS * round_trip;
        for turn in (rank..ROUNDS * heirs.len()).step_by(heirs.len()) {
            let due = begin + stagger * u32::try_from(turn).expect("a few copies");
            context.sleep(due - context.now()).await;
            // A node with a wrong clock would transfer leadership at once, so all others go first.
            if turn < heirs.len() && health.skew.is_wrong() {
                continue;
            }
            for call in 0..CALLS {
                if leads() || !health.detector.is_down(*down) {
                    return;
                }
                if context.now() - due + pause > stagger {
                    break;
                }
                // This node may be the partitioned one: it could not win, and its higher term would depose the leader
                // when it reconnects.
                if !self.is_quorum_there(&members).await {
                    continue;
                }
                probe::sometimes!(ElectionCalled);
                tracing::debug!(
                    group = group.id(),
                    term = group.status().term,
                    "calling a leader election"
                );
                // A forced election would abort the one before it, which may only be slow. A pre-vote does not.
                if call % 2 == 0 {
                    group.force_election().await;
                } else {
                    group.elect().await;
                }
                context.sleep(pause).await;
            }
        }
    }

    /// How many of the `heirs` have their turn before this one, which is at `place`. Longer logs come first, because a
    /// shorter one may get no votes. The assignment orders equal logs, and those that are not known in time.
    async fn rank(&self, heirs: &[Member], place: usize) -> usize {
        let (Self { router, group, .. }, voters) = (self, self.group.status().voters);
        let limit = group.context().true_time(ANSWER_MAX + router.round_trip_max(group.id()));
        let can_stand = |it: &Member| voters.contains(it) && !router.is_down(NodeId(it.node));
        let rivals = heirs.iter().enumerate().filter(|(at, it)| *at != place && can_stand(it));
        let orders = rivals.map(|(at, rival)| async move {
            let by_log = timeout(limit, group.compare_log(*rival)).await.ok().flatten();
            by_log.unwrap_or(Ordering::Equal).then(place.cmp(&at))
        });
        join_all(orders.collect::<Vec<_>>()).await.into_iter().filter(|it| it.is_gt()).count()
    }

    /// Whether enough members answer to elect this one.
    async fn is_quorum_there(&self, members: &[Member]) -> bool {
        let (probe, me) = (Message::Probe.encode(), self.group.member());
        let others = members.iter().filter(|it| **it != me);
        let (peers, lane) = (self.router.peers(), Lane::CONTROL);
        let limit = ANSWER_MAX + self.router.round_trip_max(self.group.id());
        let ask = |it: &Member| peers.ask(NodeId(it.node), lane, limit, Topic::Node, &probe);
        let mut asked: FuturesUnordered<_> = others.map(ask).collect();
        let mut there = 1;
        while there * 2 <= members.len()
            && let Some(answer) = asked.next().await
        {
            there += usize::from(answer.is_ok());
        }
        there * 2 > members.len()
    }
}

//! Batching of commit notifications: followers learn of commits together with the next entries.
//!
//! openraft notifies every follower of every commit at once, with an append that holds nothing else. No request waits
//! for that: a leader answers from its own replica, and a new leader learns what has committed by an entry of its own.
//! So commit notifications are delayed a little and sent with the next entries. Under load that saves half of all
//! requests between members. Only a follower with a [read](crate::quorum_reads) is notified at once.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use cluster::transport::NodeId;
use futures::Stream;
use futures::stream::{self, Fuse, StreamExt};
use openraft::raft::AppendEntriesRequest;
use tokio::sync::watch;
use tokio::time::Sleep;

use crate::type_config::{LogId, OpenraftTypes};
use tasks::{NodeContext, Shared};

/// Longest delay of a commit notification when nothing is lost or late. Far longer than the gap between
/// entries under load, and too short to notice on followers.
const DELAY: Duration = Duration::from_millis(20);

type RaftAppendRequest = AppendEntriesRequest<OpenraftTypes>;

/// The index up to which each other node waits for commits. Clones share state.
#[derive(Clone, Default)]
pub(crate) struct AwaitedCommits(Arc<Shared<BTreeMap<NodeId, watch::Sender<u64>>>>);

impl AwaitedCommits {
    pub(crate) fn note(&self, node: NodeId, index: u64) {
        let raise = |it: &mut u64| std::mem::replace(it, index.max(*it)) < index;
        self.0.with(|all| all.entry(node).or_default().send_if_modified(raise));
    }

    pub(crate) fn by(&self, node: NodeId) -> watch::Receiver<u64> {
        self.0.with(|all| all.entry(node).or_default().subscribe())
    }
}

/// The last entry that a member has begun to apply, or has told another to be committed: a follower may apply it before
/// the leader does. Clones share state.
#[derive(Clone, Default)]
pub(crate) struct ExposedCommit(Arc<Shared<Option<LogId>>>);

impl ExposedCommit {
    /// Call it before the rows change, or the message leaves.
    pub(crate) fn note(&self, commit: Option<LogId>) {
        self.0.with(|it| *it = commit.max(*it));
    }

    pub(crate) fn get(&self) -> Option<LogId> {
        self.0.with(|it| *it)
    }
}

/// Filters out appends whose only content is repeated by the next append.
pub(crate) fn gathered<S>(
    appends: S,
    awaited: watch::Receiver<u64>,
    context: NodeContext,
) -> impl Stream<Item = RaftAppendRequest> + Unpin
where
    S: Stream<Item = RaftAppendRequest> + Unpin,
{
    let timer = Box::pin(context.sleep(DELAY));
    let gathering = CommitBatching {
        appends: appends.fuse(),
        awaited,
        context,
        timer,
        sent: None,
        notified: 0,
    };
    Box::pin(stream::unfold(gathering, |mut it| async {
        let next = it.next().await?;
        Some((next, it))
    }))
}

struct CommitBatching<S> {
    appends: Fuse<S>,
    awaited: watch::Receiver<u64>,
    context: NodeContext,
    /// One timer for all commits: postponing it is free, while a new one wakes the runtime's driver.
    timer: Pin<Box<Sleep>>,
    /// The last commit that the follower has been notified of.
    notified: u64,
    /// The last entry that the follower has been sent.
    sent: Option<LogId>,
}

impl<S: Stream<Item = RaftAppendRequest> + Unpin> CommitBatching<S> {
    async fn next(&mut self) -> Option<RaftAppendRequest> {
        let mut append = self.appends.next().await?;
        if self.is_news_only(&append) {
            self.timer.as_mut().reset(self.context.instant(self.context.now() + DELAY));
        }
        while self.is_news_only(&append) {
            tokio::select! {
                biased;
                next = self.appends.next() => match next {
                    Some(next) => append = next,
                    None => break,
                },
                true = async { self.awaited.wait_for(|it| *it > self.notified).await.is_ok() } => break,
                () = &mut self.timer => break,
            }
        }
        self.sent = append.entries.last().map(|it| it.log_id).or(append.prev_log_id);
        self.notified = append.leader_commit.map_or(0, |it| it.index());
        Some(append)
    }

    /// Whether an append carries only a commit notification. The very first append probes the
    /// follower's log.
    fn is_news_only(&self, append: &RaftAppendRequest) -> bool {
        append.entries.is_empty() && self.sent.is_some() && append.prev_log_id == self.sent
    }
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;
    use tokio::sync::mpsc;
    use tokio::time::Instant;

    use super::*;
    use crate::type_config::{LeaderId, RaftEntry, RaftVote};
    use tasks::ClockDrift;

    /// An append of `count` entries after the index `behind`, with a commit index.
    fn append(behind: u64, count: u64, committed: u64) -> RaftAppendRequest {
        let leader_id = LeaderId { term: 1, node_id: 1 };
        let id = |index| LogId::new(leader_id, index);
        let entry = |index| RaftEntry { log_id: id(index), payload: EntryPayload::Blank };
        AppendEntriesRequest {
            vote: RaftVote { leader_id, committed: true },
            prev_log_id: Some(id(behind)),
            entries: (behind + 1..=behind + count).map(entry).collect(),
            leader_commit: Some(id(committed)),
        }
    }

    /// Feeds appends to the filter, each after some milliseconds. Returns when each append left it, and its position.
    async fn sent(appends: Vec<(u64, RaftAppendRequest)>, awaited: u64) -> Vec<(u64, usize, u64)> {
        let (sender, mut receiver) = mpsc::unbounded_channel();
        let came = stream::poll_fn(move |context| receiver.poll_recv(context));
        let began = Instant::now();
        let feed = async move {
            for (pause, append) in appends {
                tokio::time::sleep(Duration::from_millis(pause)).await;
                sender.send(append).unwrap();
            }
        };
        let gathered =
            gathered(came, watch::channel(awaited).1, NodeContext::new(1, ClockDrift::default()))
                .map(|it| {
                    let at = u64::try_from(began.elapsed().as_millis()).unwrap();
                    (at, it.entries.len(), it.leader_commit.unwrap().index)
                });
        tokio::join!(feed, gathered.collect()).1
    }

    #[tokio::test(start_paused = true)]
    async fn news_wait_for_entries() {
        let appends = vec![(0, append(0, 2, 0)), (5, append(2, 0, 2)), (5, append(2, 1, 2))];
        assert_eq!(sent(appends, 0).await, [(0, 2, 0), (10, 1, 2)]);
    }

    #[tokio::test(start_paused = true)]
    async fn news_do_not_wait_for_ever() {
        let notifier = |pause, committed| (pause, append(4, 0, committed));
        let appends = vec![(0, append(0, 4, 0)), notifier(5, 1), notifier(10, 2), notifier(20, 4)];
        assert_eq!(sent(appends, 0).await, [(0, 4, 0), (25, 0, 2), (35, 0, 4)]);
    }

    #[tokio::test(start_paused = true)]
    async fn an_awaited_commit_is_told_at_once() {
        let notifier = |pause, committed| (pause, append(4, 0, committed));
        let appends = vec![(0, append(0, 4, 0)), notifier(5, 2), notifier(5, 3), notifier(5, 4)];
        assert_eq!(sent(appends, 2).await, [(0, 4, 0), (5, 0, 2), (15, 0, 4)]);
    }

    #[tokio::test(start_paused = true)]
    async fn what_asks_how_far_a_follower_is_does_not_wait() {
        let appends = vec![(0, append(3, 0, 2)), (1, append(2, 0, 2)), (1, append(2, 1, 2))];
        assert_eq!(sent(appends, 0).await, [(0, 0, 2), (1, 0, 2), (2, 1, 2)]);
    }
}

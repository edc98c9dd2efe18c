//! Indexer of a node: in each round it reads what is new in its shards, and writes that to the index at once.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use cluster::slots::{META, ShardId};
use entity::Time;
use futures::future::join_all;
use runtime::changes::{ChangeFeed, next_change};
use tasks::Moment;

use crate::documents::IndexingBudget;
use crate::follower::ShardIndexer;
use crate::port::{IndexBatch, IndexChange, IndexEdit};
use crate::view::SearchView;

/// Longest time between two rounds while no log grows. A round also finds new shards, and shows that the index is current.
const IDLE_PERIOD: Duration = Duration::from_millis(500);

/// Interval between rounds while the logs grow.
const POLL_PERIOD: Duration = Duration::from_millis(100);

/// Shortest time between two writes, and the poll interval with `FoundationDB`. Each write makes a segment.
const WRITE_PERIOD: Duration = Duration::from_millis(400);

/// That time grows to so many times what a round has taken, up to a limit. A segment costs much however small it is, so a
/// busy node makes fewer.
const BUSY_PERIOD: (u32, Duration) = (8, Duration::from_millis(1_500));

/// Interval of checks, of holds on the logs, and of checkpoints that have no documents with them.
const UPKEEP_PERIOD: Duration = Duration::from_secs(5);

/// Pause after a failure, and shortest time until an index that was opened is opened again.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

struct Indexer {
    view: Arc<SearchView>,
    followers: BTreeMap<ShardId, ShardIndexer>,
    is_open: bool,
    /// Whether the last round has left nothing to do until a log grows.
    is_idle: bool,
    /// The shards of which the index had a checkpoint when it was opened, and that have no follower.
    strays: Vec<ShardId>,
    upkeep_at: Moment,
    reopen_at: Moment,
    /// When leaders may be asked for targets again.
    targets_at: Moment,
}

/// Keeps the index of a node up to date, for as long as the node runs.
pub(crate) async fn run(view: Arc<SearchView>) {
    let context = view.context().clone();
    let (followers, strays, now) = (BTreeMap::new(), Vec::new(), context.now());
    let mut indexer = Indexer {
        view,
        followers,
        is_open: false,
        is_idle: false,
        strays,
        upkeep_at: now,
        reopen_at: now,
        targets_at: now,
    };
    loop {
        let changed = next_change(indexer.view.node());
        let round = indexer.round().await;
        // Only this file yields that kind of error, before it has read anything.
        indexer.is_open &=
            round.as_ref().err().is_none_or(|it| it.kind() == io::ErrorKind::StorageFull);
        let progress = indexer.followers.iter().map(|(shard, it)| (*shard, it.progress()));
        indexer.view.report(progress.collect(), round.as_ref().err());
        if std::mem::take(&mut indexer.is_idle) {
            tokio::select! {
                biased;
                () = changed => {}
                () = indexer.view.orders.notified() => {}
                () = context.tick(IDLE_PERIOD) => {}
            }
        }
        context.sleep_until(round.unwrap_or(context.now() + RETRY_PAUSE)).await;
    }
}

impl Indexer {
    /// Yields when the next round is due.
    async fn round(&mut self) -> io::Result<Moment> {
        let view = Arc::clone(&self.view);
        let (feeds, now) = (self.feeds(), view.context().now());
        let is_upkeep = now >= self.upkeep_at;
        if is_upkeep {
            self.upkeep_at = now + UPKEEP_PERIOD;
            self.hold_logs(&feeds).await?;
        }
        self.follow(&feeds).await?;
        if is_upkeep {
            view.index.check().await?;
        }
        if view.node().disk().is_full() && !view.index.is_shared() {
            return Err(io::Error::new(io::ErrorKind::StorageFull, "the disk is nearly full"));
        }
        let (mut budget, mut batch) = (IndexingBudget::default(), self.forget_strays());
        let caught_up = self.read(&feeds, &mut budget, &mut batch).await?;

        let is_quiet = batch.changes.is_empty();
        if !is_quiet || is_upkeep || budget.is_spent() {
            self.write(batch).await?;
        }
        for follower in self.followers.iter_mut().filter(|it| caught_up.contains(it.0)) {
            follower.1.caught_up(now);
        }
        self.ask_for_targets(&feeds).await;
        Ok(match (budget.is_spent(), is_quiet && view.node().fdb().is_none()) {
            (true, _) => now,
            (false, true) => {
                self.is_idle = self
                    .followers
                    .iter()
                    .all(|(shard, it)| caught_up.contains(shard) && it.target.is_some());
                view.context().now() + view.context().until_tick(POLL_PERIOD)
            }
            (false, false) => {
                now + (BUSY_PERIOD.0 * (view.context().now() - now))
                    .clamp(WRITE_PERIOD, BUSY_PERIOD.1)
            }
        })
    }

    /// The shards that this node indexes.
    fn feeds(&self) -> BTreeMap<ShardId, ChangeFeed> {
        let (node, is_shared) = (self.view.node(), self.view.index.is_shared());
        let me = node.router().peers().me();
        let holder = if is_shared { "search".to_owned() } else { format!("search.{}", me.0) };
        let hosted = node.router().all_hosted().into_iter();
        let own = hosted.filter(|(shard, it)| *shard != META && (!is_shared || it.inbox.is_some()));
        own.filter_map(|(shard, _)| Some((shard, ChangeFeed::of(node, shard, &holder)?))).collect()
    }

    /// Has the logs kept behind the checkpoints, also while the engine is away.
    async fn hold_logs(&self, feeds: &BTreeMap<ShardId, ChangeFeed>) -> io::Result<()> {
        let holds = feeds.iter().filter_map(|(shard, feed)| {
            Some(feed.hold(self.followers.get(shard)?.stored.as_ref()?.position.index))
        });
        join_all(holds).await.into_iter().try_for_each(|it| it.map(drop))
    }

    /// Opens the index if need be, and gives each feed a follower.
    async fn follow(&mut self, feeds: &BTreeMap<ShardId, ChangeFeed>) -> io::Result<()> {
        let (has_failed, is_rebuild_ordered) = self.view.take_orders();
        self.is_open &= !has_failed;
        self.strays
            .extend(self.followers.extract_if(.., |it, _| !feeds.contains_key(it)).map(|it| it.0));
        for follower in self.followers.values_mut() {
            follower.is_rebuild_ordered |= is_rebuild_ordered;
        }
        if self.is_open && self.followers.len() == feeds.len() {
            return Ok(());
        }
        if !self.is_open {
            self.view.pause_answers();
            self.view.context().sleep_until(self.reopen_at).await;
        }
        let (mut stored, now) = (self.view.index.open().await?, self.view.context().now());
        self.reopen_at = now + RETRY_PAUSE;
        for shard in feeds.keys() {
            let checkpoint = stored.remove(shard);
            let follower = self
                .followers
                .entry(*shard)
                .or_insert_with(|| ShardIndexer::new(checkpoint.clone(), now));
            if !self.is_open || follower.stored != checkpoint {
                (follower.checkpoint, follower.stored) = (checkpoint.clone(), checkpoint);
            }
        }
        (self.is_open, self.strays) = (true, stored.into_keys().collect());
        Ok(())
    }

    /// Removes the documents of shards that have left this node.
    fn forget_strays(&mut self) -> IndexBatch {
        let node = self.view.node();
        let (roster, me, mut batch) =
            (node.router().roster(), node.router().peers().me(), IndexBatch::default());
        self.strays.retain(|_| !self.view.index.is_shared());
        // A replica that is only starting has no feed yet.
        let has_left = |it: &mut ShardId| {
            roster.has(*it) && roster.members(*it).iter().all(|it| it.node != me.0)
        };
        for shard in self.strays.extract_if(.., has_left) {
            batch.changes.push(IndexChange { shard, stamp: Time::MAX, edit: IndexEdit::Sweep });
            batch.checkpoints.insert(shard, None);
        }
        batch
    }

    /// Reads the logs, the one that has waited longest first, and then rows. Yields the shards whose logs have no more.
    async fn read(
        &mut self,
        feeds: &BTreeMap<ShardId, ChangeFeed>,
        budget: &mut IndexingBudget,
        batch: &mut IndexBatch,
    ) -> io::Result<Vec<ShardId>> {
        let searchables = &self.view.node().registry().searchables[..];
        let mut all: Vec<_> = self.followers.values_mut().zip(feeds.values()).collect();
        all.sort_by_key(|it| it.0.caught_up_at);
        let mut caught_up = Vec::new();
        for (follower, feed) in &mut all {
            if follower.read_log((feed, searchables), budget, batch).await? {
                caught_up.push(feed.shard());
            }
        }
        for (follower, feed) in all {
            follower.scan((feed, searchables), budget, batch).await?;
        }
        Ok(caught_up)
    }

    async fn write(&mut self, mut batch: IndexBatch) -> io::Result<()> {
        let changed = self.followers.iter().filter(|(_, it)| it.checkpoint != it.stored);
        batch.checkpoints.extend(changed.map(|(shard, it)| (*shard, it.checkpoint.clone())));
        if batch.checkpoints.is_empty() && batch.changes.is_empty() {
            return Ok(());
        }
        let count = batch.changes.len();
        self.view.index.write(batch).await?;
        self.view.count_changes(count);
        for follower in self.followers.values_mut() {
            (follower.stored, follower.is_rebuild_ordered) = (follower.checkpoint.clone(), false);
        }
        Ok(())
    }

    async fn ask_for_targets(&mut self, feeds: &BTreeMap<ShardId, ChangeFeed>) {
        let began = self.view.context().now();
        if began < self.targets_at {
            return;
        }
        let all =
            self.followers.values_mut().zip(feeds.values()).filter(|it| it.0.target.is_none());
        join_all(all.map(async |(follower, feed)| follower.target = feed.leader_time().await))
            .await;
        // A shard without a leader takes a fifth of the time of the others at most.
        let now = self.view.context().now();
        self.targets_at = now + 4 * (now - began);
    }
}

//! Follower of one shard: reads its log from the checkpoint on, and rebuilds from its rows when the log does not reach back.
//!
//! A rebuild needs no snapshot. It reads the log meanwhile, so a row that changes behind the scan is indexed again.

use std::io;
use std::time::Duration;

use cluster::slots::SLOTS;
use entity::search::Searchable;
use entity::{Key, Time};
use runtime::changes::ChangeFeed;
use search::search::index::ANALYSIS;
use tasks::Moment;

use crate::documents::{DocumentBuilder, IndexingBudget};
use crate::port::{Checkpoint, IndexBatch, IndexChange, IndexEdit, slot_of};
use crate::status::IndexState;

/// The indexing of one shard.
pub(crate) struct ShardIndexer {
    /// What the index has; none before the first write.
    pub stored: Option<Checkpoint>,
    /// What it has after the next write.
    pub checkpoint: Option<Checkpoint>,
    /// The time of a record that the leader had when this follower began, or rebuilt. Below it the replica is catching up.
    pub target: Option<Time>,
    /// When it last reached the end of the log.
    pub caught_up_at: Moment,
    /// Whether an operator has ordered a rebuild whose beginning is not written yet.
    pub is_rebuild_ordered: bool,
}

/// What queries and operators know of a [`ShardIndexer`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct IndexingProgress {
    has_gap: bool,
    has_target: bool,
    pub caught_up_at: Moment,
    /// The slot that a rebuild reads next.
    pub rebuilding: Option<u16>,
}

/// An index that has not reached the end of its log for so long is behind.
const LAG_MAX: Duration = Duration::from_secs(3);

impl IndexingProgress {
    pub(crate) fn state(self, now: Moment) -> IndexState {
        if self.has_gap {
            IndexState::Building
        } else if self.has_target && now - self.caught_up_at <= LAG_MAX {
            IndexState::Current
        } else {
            IndexState::Behind
        }
    }
}

impl ShardIndexer {
    pub(crate) fn new(stored: Option<Checkpoint>, now: Moment) -> Self {
        let checkpoint = stored.clone();
        Self { stored, checkpoint, target: None, caught_up_at: now, is_rebuild_ordered: false }
    }

    /// Reads the log, until its end or that of the budget. Returns whether it has reached the end.
    pub(crate) async fn read_log(
        &mut self,
        (feed, searchables): (&ChangeFeed, &[Searchable]),
        budget: &mut IndexingBudget,
        batch: &mut IndexBatch,
    ) -> io::Result<bool> {
        let has_gap = self.checkpoint.as_ref().is_none_or(|it| it.analysis < Some(ANALYSIS));
        if has_gap || self.is_rebuild_ordered {
            self.rebuild(feed, has_gap).await?;
        }
        let end = feed.end();
        while !budget.is_spent() {
            let checkpoint = self.checkpoint.as_mut().expect("a rebuild has made one");
            let Some((records, position)) = feed.records(checkpoint.position).await? else {
                tracing::info!(
                    shard = feed.shard().0,
                    "log does not reach the search index; rebuilding it"
                );
                self.rebuild(feed, true).await?;
                return Ok(false);
            };
            let is_end = position == checkpoint.position || position.time >= end;
            let mut documents = DocumentBuilder { feed, searchables, budget, edits: Vec::new() };
            checkpoint.scans.extend(documents.apply(records).await?);
            checkpoint.position = position;
            add(documents, position.time, batch);
            if is_end {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Reads rows that wait for it, as far as the budget goes.
    pub(crate) async fn scan(
        &mut self,
        (feed, searchables): (&ChangeFeed, &[Searchable]),
        budget: &mut IndexingBudget,
        batch: &mut IndexBatch,
    ) -> io::Result<()> {
        let Some(checkpoint) = &mut self.checkpoint else { return Ok(()) };
        let mut documents = DocumentBuilder { feed, searchables, budget, edits: Vec::new() };
        while let Some(range) = checkpoint.scans.last_mut().filter(|_| !documents.budget.is_spent())
        {
            match documents.scan(range).await? {
                Some(next) => range.0 = next,
                None => drop(checkpoint.scans.pop()),
            }
        }
        add(documents, checkpoint.position.time, batch);
        if let Some(stamp) = checkpoint.rebuild.take_if(|_| checkpoint.scans.is_empty()) {
            batch.changes.push(IndexChange { shard: feed.shard(), stamp, edit: IndexEdit::Sweep });
            checkpoint.has_gap = false;
        }
        Ok(())
    }

    /// Begins to read all rows. Without a gap in the log the index stays complete meanwhile.
    async fn rebuild(&mut self, feed: &ChangeFeed, has_gap: bool) -> io::Result<()> {
        let (position, has_gap) = match self.checkpoint.as_ref().filter(|_| !has_gap) {
            Some(it) => (it.position, it.has_gap),
            None => (feed.hold(0).await?, true),
        };
        let scans = vec![(0_u16.to_bytes(), SLOTS.to_bytes())];
        self.checkpoint = Some(Checkpoint {
            position,
            scans,
            rebuild: Some(position.time),
            has_gap,
            analysis: Some(ANALYSIS),
        });
        self.target = self.target.filter(|_| !has_gap);
        Ok(())
    }

    /// Notes that the index has all that the log had at a moment.
    pub(crate) fn caught_up(&mut self, at: Moment) {
        // After a pause of the node, its replica may be behind as well.
        self.target = self.target.filter(|_| at - self.caught_up_at <= LAG_MAX);
        self.caught_up_at = at;
    }

    pub(crate) fn progress(&self) -> IndexingProgress {
        let stored = self.stored.as_ref();
        let reached = self.checkpoint.as_ref().map(|it| it.position.time);
        let rebuilding = stored.filter(|it| it.rebuild.is_some()).and_then(|it| it.scans.first());
        IndexingProgress {
            has_gap: stored.is_none_or(|it| it.has_gap),
            has_target: self.target.is_some() && self.target <= reached,
            caught_up_at: self.caught_up_at,
            rebuilding: rebuilding.map(|it| slot_of(&it.0)),
        }
    }
}

fn add(documents: DocumentBuilder<'_>, stamp: Time, to: &mut IndexBatch) {
    let shard = documents.feed.shard();
    to.changes.extend(documents.edits.into_iter().map(|edit| IndexChange { shard, stamp, edit }));
}

//! Follower of one shard: reads its log from the checkpoint on, and rebuilds from its rows when the log does not reach back.
//!
//! A rebuild needs no snapshot. It reads the log meanwhile, so a row that changes behind the scan is indexed again.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use bytes::Bytes;
use cluster::backup::LogPosition;
use cluster::record::{Record, RowWrite};
use cluster::slots::SLOTS;
use cluster::storage::{entity_of, join};
use entity::search::{DocumentSource, RelatedRows, Searchable};
use entity::transaction::{EntityRowType, Range, ScanOrder};
use entity::{Data, Key, Time};
use runtime::changes::ChangeFeed;
use search::search::index::ANALYSIS;
use tasks::Moment;

use crate::port::{IndexBatch, IndexChange, IndexCheckpoint, IndexEdit, slot_of};

/// The indexing of one shard.
pub(crate) struct ShardIndexer {
    /// The checkpoint stored in the index; none before the first write.
    pub stored: Option<IndexCheckpoint>,
    /// The checkpoint after the next write.
    pub checkpoint: Option<IndexCheckpoint>,
    /// The time of a record that the leader had when this follower began, or rebuilt. Below it the replica is catching up.
    pub target: Option<Time>,
    /// When it last reached the end of the log.
    pub caught_up_at: Moment,
    /// Whether an operator has ordered a rebuild whose beginning is not written yet.
    pub is_rebuild_ordered: bool,
    /// Valid while the log is read without a gap, so it is cleared whenever the checkpoint is replaced.
    pub empty_tables: EmptyTables,
}

/// Cache of the related tables that have no row, by their first keys. A write in the log removes its table.
///
/// Most are empty, such as the suspension of an author, and each post would scan them again.
pub(crate) type EmptyTables = BTreeSet<Vec<u8>>;

/// The result of reading one batch of a log.
pub(crate) enum LogRead {
    More,
    End,
    /// The log does not reach back to the checkpoint, and a rebuild has begun.
    Gap,
}

/// The progress of a [`ShardIndexer`], as queries and operators see it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IndexingProgress {
    pub has_gap: bool,
    pub has_target: bool,
    pub caught_up_at: Moment,
    /// The slot that a rebuild reads next.
    pub rebuilding: Option<u16>,
}

/// An index that has not reached the end of its log for this long is behind.
pub(crate) const LAG_MAX: Duration = Duration::from_secs(3);

impl ShardIndexer {
    pub(crate) fn new(stored: Option<IndexCheckpoint>, now: Moment) -> Self {
        Self {
            checkpoint: stored.clone(),
            stored,
            target: None,
            caught_up_at: now,
            is_rebuild_ordered: false,
            empty_tables: EmptyTables::new(),
        }
    }

    /// Drops its progress, and continues from a checkpoint of the index.
    pub(crate) fn reset(&mut self, stored: Option<IndexCheckpoint>) {
        (self.checkpoint, self.stored) = (stored.clone(), stored);
        self.empty_tables.clear();
    }

    /// Begins a rebuild if one is due. Returns the position up to which this round reads the log.
    pub(crate) async fn begin_round(&mut self, feed: &ChangeFeed) -> io::Result<LogPosition> {
        let has_gap = self.checkpoint.as_ref().is_none_or(|it| it.analysis < Some(ANALYSIS));
        if has_gap || self.is_rebuild_ordered {
            self.rebuild(feed, has_gap).await?;
        }
        Ok(feed.end())
    }

    /// Reads the next batch of the log, in a round that reads up to `end`.
    pub(crate) async fn read_log(
        &mut self,
        (feed, searchables): (&ChangeFeed, &[Searchable]),
        end: LogPosition,
        budget: &mut IndexingBudget,
        batch: &mut IndexBatch,
    ) -> io::Result<LogRead> {
        let checkpoint = self.checkpoint.as_mut().expect("the round has begun with one");
        let Some((records, position)) = feed.records(checkpoint.position).await? else {
            tracing::info!(
                shard = feed.shard().0,
                "log does not reach the search index; rebuilding it"
            );
            self.rebuild(feed, true).await?;
            return Ok(LogRead::Gap);
        };
        let is_end = position == checkpoint.position || position.time >= end.time;
        let empty_tables = &mut self.empty_tables;
        let mut documents =
            DocumentBuilder { feed, searchables, budget, empty_tables, edits: Vec::new() };
        checkpoint.scans.extend(documents.apply(&records).await?);
        // The entries behind its last record are of other shards. Passing them keeps it in step with those.
        let has_last_record = position.time == end.time || probe::mutant!(UnindexedRecordsSkipped);
        let skips = has_last_record && position.index < end.index;
        probe::sometimes!(IndexerSkipped, skips);
        checkpoint.position = if skips { end } else { position };
        add(documents, position.time, batch);
        Ok(if is_end { LogRead::End } else { LogRead::More })
    }

    /// Reads rows that wait for it, as far as the budget goes.
    pub(crate) async fn scan(
        &mut self,
        (feed, searchables): (&ChangeFeed, &[Searchable]),
        budget: &mut IndexingBudget,
        batch: &mut IndexBatch,
    ) -> io::Result<()> {
        let Some(checkpoint) = &mut self.checkpoint else { return Ok(()) };
        // After a crash the rows may be behind the checkpoint, so what a scan finds is not cached for the log.
        let empty_tables = &mut EmptyTables::new();
        let mut documents =
            DocumentBuilder { feed, searchables, budget, empty_tables, edits: Vec::new() };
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
        self.checkpoint = Some(IndexCheckpoint {
            position,
            scans,
            rebuild: Some(position.time),
            has_gap,
            analysis: Some(ANALYSIS),
        });
        self.target = self.target.filter(|_| !has_gap);
        self.empty_tables.clear();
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

// Makes the documents of a shard: from the writes of its records, and from scans of its rows.

/// Rows that are read at once.
const PAGE_ROWS: usize = 256;

/// Rows with a continuation that are read at once. Each may bring megabytes.
const CONTINUED_PAGE_ROWS: usize = 4;

/// Work of one round, in bytes of rows. It bounds memory, whatever the number of shards.
const ROUND_BYTES: usize = 4 << 20;

/// Overhead of each read and each document, in bytes.
const STEP_BYTES: usize = 400;

/// First key and end of a range of rows.
pub(crate) type KeyRange = (Vec<u8>, Vec<u8>);

/// The work that a round has done.
#[derive(Debug, Default)]
pub(crate) struct IndexingBudget(usize);

impl IndexingBudget {
    pub(crate) fn is_spent(&self) -> bool {
        self.0 >= ROUND_BYTES
    }
}

/// Reads one shard for one round.
pub(crate) struct DocumentBuilder<'a> {
    pub feed: &'a ChangeFeed,
    pub searchables: &'a [Searchable],
    pub budget: &'a mut IndexingBudget,
    pub empty_tables: &'a mut EmptyTables,
    pub edits: Vec<IndexEdit>,
}

impl DocumentBuilder<'_> {
    /// Makes the edits for some records. Returns the rows that have to be read again, because a related table has changed.
    async fn apply(&mut self, records: &[Record]) -> io::Result<BTreeSet<KeyRange>> {
        // By the entity's prefix and the number of a searchable.
        let mut rows = BTreeMap::<(Bytes, usize), BTreeMap<Bytes, Option<Bytes>>>::new();
        let mut entities = BTreeSet::new();
        for RowWrite { key, value } in records.iter().flat_map(|it| &it.writes) {
            // Keeps a round short on a shard that is busy with other things.
            self.budget.0 += key.len();
            let Some((_, kind, _, rest)) = entity_of(key) else { continue };
            let table = rest.get(1).copied().filter(|_| rest[0] == EntityRowType::Row as u8);
            let prefix_bytes = key.len() - rest.len();
            for (number, it) in self.searchables.iter().enumerate().filter(|it| it.1.kind == kind) {
                let of = || (key.slice(..prefix_bytes), number);
                if table.is_some_and(|table| it.related.contains(&table)) {
                    if !probe::mutant!(WrittenTableCachedEmpty) {
                        self.empty_tables.remove(&key[..prefix_bytes + 2]);
                    }
                    entities.insert(of());
                } else if it.table.is_none() && rest == [EntityRowType::Head as u8] {
                    entities.insert(of());
                } else if table.is_some() && table == it.table {
                    rows.entry(of()).or_default().insert(key.clone(), value.clone());
                }
            }
        }
        for ((prefix, number), rows) in rows {
            self.map(&self.searchables[number], &prefix, rows).await?;
        }
        let mut scans = BTreeSet::new();
        for (prefix, number) in entities {
            let searchable = &self.searchables[number];
            match searchable.table {
                Some(table) => scans.extend([table_range(&prefix, table)]),
                None => self.map_entity(searchable, &prefix).await?,
            }
        }
        Ok(scans)
    }

    /// Makes the edits for the first rows of a range. Returns the key to resume from, unless the range is done. It
    /// seeks past rows that are not searchable.
    pub(crate) async fn scan(&mut self, (from, to): &KeyRange) -> io::Result<Option<Vec<u8>>> {
        let Some((first, _)) = self.read((from.clone(), to.clone()), ScanOrder::Up, 1).await?.pop()
        else {
            return Ok(None);
        };
        let malformed = || io::Error::other("a row has a malformed key");
        let (slot, kind) =
            first.get(..4).and_then(<(u16, u16)>::from_bytes).ok_or_else(malformed)?;
        let mut of_kind: Vec<_> = self.searchables.iter().filter(|it| it.kind == kind).collect();
        if of_kind.is_empty() {
            let next = self.searchables.iter().map(|it| it.kind).filter(|it| *it > kind).min();
            return Ok(Some(next.map_or((slot + 1, 0), |it| (slot, it)).to_bytes()));
        }
        let prefix = first.slice(..first.len() - entity_of(&first).ok_or_else(malformed)?.3.len());
        of_kind.sort_by_key(|it| it.table);
        for searchable in of_kind {
            let Some(table) = searchable.table else {
                if from[..] <= prefix[..] {
                    self.map_entity(searchable, &prefix).await?;
                }
                continue;
            };
            let (start, end) = table_range(&prefix, table);
            let range = (start.max(from.clone()), end.min(to.clone()));
            let limit = searchable.continuation.map_or(PAGE_ROWS, |_| CONTINUED_PAGE_ROWS);
            let rows = self.read(range, ScanOrder::Up, limit).await?;
            if let Some(next) = rows.last().map(|it| join(&it.0, &[0]).to_vec()) {
                let rows = rows.into_iter().map(|(key, row)| (key, Some(row)));
                self.map(searchable, &prefix, rows.collect()).await?;
                return Ok(Some(next));
            }
        }
        Ok(Some(join(&prefix, &[u8::MAX]).to_vec()))
    }

    async fn map_entity(&mut self, searchable: &Searchable, prefix: &Bytes) -> io::Result<()> {
        let key = join(prefix, &[EntityRowType::Head as u8]);
        let range = (key.to_vec(), join(&key, &[0]).to_vec());
        let head = self.read(range, ScanOrder::Up, 1).await?.pop().map(|it| it.1);
        self.map(searchable, prefix, [(key, head)].into()).await
    }

    /// Runs the function of a service on rows of one entity.
    async fn map(
        &mut self,
        searchable: &Searchable,
        prefix: &Bytes,
        rows: BTreeMap<Bytes, Option<Bytes>>,
    ) -> io::Result<()> {
        let own_key = |key: &Bytes| key.slice(key.len().min(prefix.len() + 2)..);
        let mut related = RelatedRows::default();
        for table in &searchable.related {
            let last = self.last_row(prefix, *table).await?;
            related.0.extend(last.map(|(key, row)| (*table, own_key(&key), row)));
        }
        let (_, _, entity, _) = entity_of(prefix).expect("it was cut from the key of an entity");
        for (key, value) in rows {
            self.budget.0 += STEP_BYTES + value.as_ref().map_or(0, Bytes::len);
            let source = DocumentSource {
                entity,
                key: &own_key(&key),
                value: value.as_deref(),
                related: &related,
            };
            // A slice would keep its whole record in memory.
            let key = Bytes::copy_from_slice(&key);
            match searchable.document(source) {
                Ok(Some(mut document)) => {
                    if let Some(table) = searchable.continuation {
                        let start = join(&table_start(prefix, table), source.key);
                        self.append_rows(&start, &mut document.text).await?;
                    }
                    self.edits.push(IndexEdit::Put(key, Box::new(document)));
                }
                Ok(None) if probe::mutant!(RemovalUnindexed) => {}
                Ok(None) => self.edits.push(IndexEdit::Remove(key)),
                Err(error) => tracing::warn!(%error, ?searchable, "row not indexed"),
            }
        }
        Ok(())
    }

    /// The last row of a related table.
    async fn last_row(&mut self, prefix: &[u8], table: u8) -> io::Result<Option<(Bytes, Bytes)>> {
        let start = table_start(prefix, table);
        if self.empty_tables.contains(&start) {
            probe::sometimes!(EmptyTableCached);
            return Ok(None);
        }
        let last = self.read(table_range(prefix, table), ScanOrder::Down, 1).await?.pop();
        if last.is_none() {
            self.empty_tables.insert(start);
        }
        Ok(last)
    }

    /// Appends the texts of all rows whose keys begin with `start`.
    async fn append_rows(&mut self, start: &[u8], text: &mut String) -> io::Result<()> {
        let last = start.iter().rposition(|it| *it < u8::MAX).expect("it has the tag of rows");
        let (mut from, to) = (start.to_vec(), join(&start[..last], &[start[last] + 1]).to_vec());
        loop {
            let rows = self.read((from, to.clone()), ScanOrder::Up, PAGE_ROWS).await?;
            let Some((key, _)) = rows.last() else { return Ok(()) };
            from = join(key, &[0]).to_vec();
            for (_, row) in rows {
                self.budget.0 += row.len();
                text.push_str(&<String as Data>::decode(&row).map_err(io::Error::other)?);
            }
        }
    }

    async fn read(
        &mut self,
        (from, to): KeyRange,
        order: ScanOrder,
        limit: usize,
    ) -> io::Result<Vec<(Bytes, Bytes)>> {
        if from >= to {
            return Ok(Vec::new());
        }
        self.budget.0 += STEP_BYTES;
        // The engine answers at once: without this, a rebuild would keep its thread.
        tokio::task::coop::consume_budget().await;
        self.feed.rows(&Range { from, to, order, limit }).await
    }
}

fn table_start(prefix: &[u8], table: u8) -> Vec<u8> {
    [prefix, &[EntityRowType::Row as u8, table]].concat()
}

fn table_range(prefix: &[u8], table: u8) -> KeyRange {
    let end = match table.checked_add(1) {
        Some(next) => table_start(prefix, next),
        None => [prefix, &[EntityRowType::Row as u8 + 1, 0]].concat(),
    };
    (table_start(prefix, table), end)
}

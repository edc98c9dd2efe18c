//! Extract: the rows that some entities had at a moment. They are replayed into a row engine in a scratch folder, so their
//! size is not limited by memory.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::iter::from_fn;
use std::path::Path;

use backup::{DAMAGED, FOLDER_FAILED, NOT_FOUND, ProgressReporter, RestorePoint};
use bytes::Bytes;
use cluster::journal::{JournalHeader, JournalState, unpack};
use cluster::record::RowWrite;
use cluster::slots::{HashSlot, SLOTS, ShardId, SlotDirectory};
use cluster::storage;
use engine::port::{ApplyBatch, Engine, EngineRow, RowChange};
use engine_fjall::{FjallEngine, FjallOptions};
use entity::transaction::{EntityRowType, Range, ScanOrder};
use entity::{Data, DataError, EntityAddress, Key, Problem, Table};
use futures::TryStreamExt;

/// Memory of the scratch engine, in addition to the node's own.
const MEMORY_BYTES: u64 = 64 << 20;
const FILES_MAX: usize = 32;

/// Rows that are read at once. Each may have 64 kB.
const PAGE_ROWS: usize = 256;

pub(crate) struct BackupExtract<'a> {
    pub(crate) moment: &'a RestorePoint,
    pub(crate) report: &'a dyn Fn(&str),
    /// Has one group for each shard.
    engine: FjallEngine,
    applied: u64,
    /// The shard of each entity that is loaded.
    shards: BTreeMap<EntityAddress, ShardId>,
}

impl<'a> BackupExtract<'a> {
    pub(crate) fn open(
        moment: &'a RestorePoint,
        folder: &Path,
        free_bytes_min: u64,
        report: &'a dyn Fn(&str),
    ) -> Result<Self, Problem> {
        let options = FjallOptions {
            memory_bytes: MEMORY_BYTES,
            free_bytes_min,
            files_max: FILES_MAX,
            turn: 0,
        };
        let engine = FjallEngine::open(folder, options).map_err(scratch_failed)?;
        Ok(Self { moment, report, engine, applied: 0, shards: BTreeMap::new() })
    }

    /// Reads the shards that have some entities.
    pub(crate) async fn load(&mut self, entities: &[EntityAddress]) -> Result<(), Problem> {
        let (moment, splits) = (self.moment, self.moment.splits());
        // The last split may be under way. The rows of both halves say which one has a slot.
        let directories = [splits.len(), splits.len().saturating_sub(1)]
            .map(|count| SlotDirectory::after(moment.founded(), &splits[..count]));
        let candidates =
            |slot: HashSlot| directories.iter().flatten().map(move |it| it.shard(slot));
        let shards: BTreeSet<_> =
            entities.iter().flat_map(|it| candidates(HashSlot::of(&it.key))).collect();
        let chunks = moment.chunk_count(shards.iter().copied());
        let progress = ProgressReporter::new(self.report, "reading the backup", chunks);
        let prefixes_of = |it: &EntityAddress| {
            [storage::entity_prefix(it).into(), storage::journal(it), storage::journal_prefix(it)]
        };
        let prefixes: Vec<Bytes> = entities.iter().flat_map(prefixes_of).collect();
        let (slots_key, mut slots) = (storage::slots(), BTreeMap::new());
        for shard in shards {
            slots.insert(shard, (shard.0 < moment.founded()).then_some((0, SLOTS)));
            let mut records = moment.records(shard, &progress);
            while let Some(record) = records.try_next().await? {
                let (mut changes, is_early) = (Vec::new(), record.time <= moment.at);
                for RowWrite { key, value } in record.writes.into_iter().filter(|_| is_early) {
                    if key == slots_key {
                        slots.insert(shard, value.and_then(|it| <(u16, u16)>::from_bytes(&it)));
                    } else if prefixes.iter().any(|it| key.starts_with(it)) {
                        // Copies, so that a small row does not keep its chunk in memory.
                        let value = value.as_deref().map(Bytes::copy_from_slice);
                        changes.push(RowChange { key: Bytes::copy_from_slice(&key), value });
                    }
                }
                if !changes.is_empty() {
                    self.apply(shard, changes)?;
                }
            }
        }
        for entity in entities {
            let slot = HashSlot::of(&entity.key);
            let has = |it: &ShardId| slots[it].is_some_and(|it| (it.0..it.1).contains(&slot.0));
            let shard = candidates(slot).find(has).ok_or_else(|| {
                NOT_FOUND.because(format!(
                    "At {} a split was handing these rows over. Name a moment some seconds away with --until.",
                    moment.at
                ))
            })?;
            self.shards.insert(entity.clone(), shard);
            self.apply_journal(shard, entity)?;
        }
        Ok(())
    }

    fn apply(&mut self, shard: ShardId, changes: Vec<RowChange>) -> Result<(), Problem> {
        self.applied += 1;
        let batch = ApplyBatch { changes, applied: self.applied, detail: Bytes::new() };
        self.engine.apply(vec![(shard.0, batch)]).map_err(scratch_failed)
    }

    /// Completes a large command that had committed at the moment, and was applied only in part.
    fn apply_journal(&mut self, shard: ShardId, of: &EntityAddress) -> Result<(), Problem> {
        let unreadable = |error: DataError| {
            DAMAGED.because(format!("The journal of a large command is unreadable: {error}."))
        };
        let header = self.engine.get(shard.0, &storage::journal(of)).map_err(scratch_failed)?;
        let header = header.map(|it| JournalHeader::decode(&it)).transpose().map_err(unreadable)?;
        if header.is_none_or(|it| it.state != JournalState::Committed) {
            return Ok(());
        }
        let (prefix, mut range) = (storage::entity_prefix(of), storage::journal_parts(of, 0, 1));
        while let Some((key, part)) =
            self.engine.scan(shard.0, &range).map_err(scratch_failed)?.pop()
        {
            range.from = [&key[..], &[0]].concat();
            let writes = unpack(&prefix, &part).map_err(unreadable)?;
            self.apply(
                shard,
                writes.map(|RowWrite { key, value }| RowChange { key, value }).collect(),
            )?;
        }
        Ok(())
    }

    /// The stored head of an entity.
    pub(crate) fn head(&self, of: &EntityAddress) -> Result<Option<Bytes>, Problem> {
        self.engine.get(self.shards[of].0, &storage::head(of)).map_err(scratch_failed)
    }

    pub(crate) fn get<T: Table>(
        &self,
        of: &EntityAddress,
        key: &T::Key,
    ) -> Result<Option<T::Row>, Problem> {
        let key = [rows_prefix(of), vec![T::TAG], key.to_bytes()].concat();
        let row = self.engine.get(self.shards[of].0, &key).map_err(scratch_failed)?;
        row.map(|it| T::Row::decode(&it).or(Err(damaged::<T>()))).transpose()
    }

    /// The rows of a table whose encoded keys have a prefix.
    pub(crate) fn table<T: Table>(
        &self,
        of: &EntityAddress,
        prefix: &[u8],
    ) -> impl Iterator<Item = Result<(T::Key, T::Row), Problem>> + use<'_, 'a, T> {
        self.rows(of, &[&[T::TAG], prefix].concat()).map(|row| {
            let (key, row) = row?;
            T::Key::from_bytes(&key[1..]).zip(T::Row::decode(&row).ok()).ok_or_else(damaged::<T>)
        })
    }

    /// The stored rows whose keys have a prefix. A key begins with the tag of its table.
    pub(crate) fn rows(
        &self,
        of: &EntityAddress,
        prefix: &[u8],
    ) -> impl Iterator<Item = Result<EngineRow, Problem>> + use<'_, 'a> {
        let (group, start) = (self.shards[of].0, rows_prefix(of).len());
        let from = [&rows_prefix(of)[..], prefix].concat();
        let mut to = from.clone();
        while to.pop_if(|it| *it == u8::MAX).is_some() {}
        *to.last_mut().expect("no slot begins with the highest byte") += 1;
        let mut range = Range { from, to, order: ScanOrder::Up, limit: PAGE_ROWS };
        let pages = from_fn(move || match self.engine.scan(group, &range) {
            Ok(page) => {
                range.from = [&page.last()?.0[..], &[0]].concat();
                Some(page.into_iter().map(|(key, row)| Ok((key.slice(start..), row))).collect())
            }
            Err(error) => Some(vec![Err(scratch_failed(error))]),
        });
        pages.flatten()
    }
}

/// Counts rows, up to the first error.
pub(crate) fn count<T>(rows: impl Iterator<Item = Result<T, Problem>>) -> Result<usize, Problem> {
    rows.map(|it| it.map(|_| 1)).sum()
}

pub(crate) fn damaged<T: Table>() -> Problem {
    DAMAGED.because(format!("A row of the table {} is missing or unreadable.", T::NAME))
}

pub(crate) fn scratch_failed(error: impl Display) -> Problem {
    FOLDER_FAILED.because(format!("The node's data folder does not take the rows: {error}."))
}

fn rows_prefix(of: &EntityAddress) -> Vec<u8> {
    [storage::entity_prefix(of), vec![EntityRowType::Row as u8]].concat()
}

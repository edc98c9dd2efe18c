//! Rows of one shard in the engine, among those of its group.

use bytes::{Buf, Bytes};
use cluster::sharing::{GroupId, ROWS_END, ShardGroupState, ShardHead, ShardKeyPrefix};
use cluster::slots::ShardId;
use cluster::storage;
use engine::{Engine, EngineError, EngineRow};
use entity::Data;
use entity::transaction::{Range, RowReadResult, RowSource, ScanOrder};

/// Rows of the first scan for a page. Each further one takes twice as many, because a row may be large.
const FIRST_ROWS: usize = 8;

/// The rows of a shard, by the keys of [`storage`]. Every read fails if the engine does.
#[derive(Clone, Copy)]
pub struct ShardRows<'a> {
    engine: &'a dyn Engine,
    group: GroupId,
    prefix: ShardKeyPrefix,
}

impl<'a> ShardRows<'a> {
    /// The rows that a group has of a shard.
    pub fn new(engine: &'a dyn Engine, group: GroupId, shard: ShardId) -> Self {
        Self { engine, group, prefix: ShardKeyPrefix::of(group, shard) }
    }

    pub fn row(&self, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.engine.get(self.group, &[self.prefix.bytes(), key].concat())
    }

    /// The first rows of a range.
    pub fn range(&self, range: &Range) -> Result<Vec<EngineRow>, EngineError> {
        let mut rows = self.engine.scan(self.group, &self.prefix.range(range))?;
        for (key, _) in &mut rows {
            key.advance(self.prefix.bytes().len());
        }
        Ok(rows)
    }

    /// About `bytes` of rows from the key `next` on, without the residence. `next` moves behind them, to [`ROWS_END`] in
    /// the end. There is at least one row before that.
    pub fn page(&self, next: &mut Vec<u8>, bytes: usize) -> Result<Vec<EngineRow>, EngineError> {
        let (mut page, mut taken, mut limit) = (Vec::new(), 0, FIRST_ROWS);
        while *next != ROWS_END {
            let rows = self.range(&Range {
                from: next.clone(),
                to: ROWS_END.into(),
                order: ScanOrder::Up,
                limit,
            })?;
            *next = rows.get(limit - 1).map_or(ROWS_END.into(), |it| [&it.0[..], &[0]].concat());
            for (key, row) in rows.into_iter().filter(|it| !storage::is_residence(&it.0)) {
                taken += key.len() + row.len();
                if taken > bytes && !page.is_empty() {
                    *next = key.into();
                    return Ok(page);
                }
                page.push((key, row));
            }
            limit = (2 * limit).min(entity::limits::SCAN_ROWS_MAX / 4);
        }
        Ok(page)
    }

    /// The head of the shard in a shared group.
    pub fn head(&self) -> Result<ShardHead, EngineError> {
        Ok(self.decoded(&ROWS_END, ShardHead::decode)?.unwrap_or_default())
    }

    /// The state of the shard in this group, if it has ever migrated to or from it.
    pub fn residence(&self) -> Result<Option<ShardGroupState>, EngineError> {
        self.decoded(&storage::residence(), |it| ShardGroupState::decode(it).ok())
    }

    fn decoded<T>(
        &self,
        key: &[u8],
        decode: fn(&[u8]) -> Option<T>,
    ) -> Result<Option<T>, EngineError> {
        let damaged = || EngineError::Damaged {
            group: self.group,
            what: format!("the row {key:02x?} is malformed"),
        };
        self.row(key)?.map(|it| decode(&it).ok_or_else(damaged)).transpose()
    }
}

/// A read error counts as a miss.
impl RowSource for ShardRows<'_> {
    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        self.row(key)
            .ok()
            .filter(|_| !probe::buggify!(RowNotHere))
            .map_or(RowReadResult::Miss, RowReadResult::Ready)
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<EngineRow>> {
        self.range(range)
            .ok()
            .filter(|_| !probe::buggify!(RowNotHere))
            .map_or(RowReadResult::Miss, RowReadResult::Ready)
    }
}

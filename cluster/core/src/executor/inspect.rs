//! Answers to the queries of [`crate::inspect`].

use entity::inspection::StateFormat;
use entity::registry::{KindDescriptor, Outcome, Show};
use entity::transaction::{Read, RowRequest, RowSource};
use entity::{Address, Caller, Data, DataError, Time};

use super::operate::ShardRequestError;
use super::run::{CommandRun, absolute};
use super::shard::Executor;
use super::stored::{QuarantineState, decode};
use super::view::{DurableRows, FetchedRows, ShardReader};
use crate::envelope::DeadLetter;
use crate::inspect::{
    EntityContents, FindDeadLetters, FoundDeadLetters, PAGE_MAX, ReadEntity, TablePage,
};
use crate::ledger::Ledger;
use crate::request::{Failure, Request, Verb};
use crate::storage;

/// Rows of each table in the view of a whole entity.
const FIRST_ROWS_MAX: usize = 10;

/// Most bytes of the rows, the timers or the dead letters in an answer. Any single one fits.
const INSPECTION_BYTES_MAX: usize = 256 * 1024;

/// Dead letters that one query examines.
const EXAMINED_MAX: usize = 256;

impl Executor {
    /// Whether a request is a [`ReadEntity`]. A kind's own query with that tag takes precedence.
    pub(super) fn is_inspection(&self, request: &Request) -> bool {
        request.tag == ReadEntity::TAG
            && request.verb == Verb::Query
            && request.caller == Caller::Operator
            && self.family(request.to.kind).query(request.tag).is_none()
    }

    /// Answers a [`ReadEntity`].
    pub(super) fn inspect(
        &mut self,
        ledger: &dyn Ledger,
        run: &CommandRun<'_>,
        fetched: &FetchedRows,
    ) -> Result<Outcome, ShardRequestError> {
        let read =
            ReadEntity::decode(run.body).or(Err(ShardRequestError::Failure(Failure::Malformed)))?;
        if self.holds_back(run.to) {
            return Err(ShardRequestError::Detached);
        }
        let registry = self.setup.registry.clone();
        let family = registry.kind(run.to.kind).expect("checked when the query arrived");
        let has_crashed = self.quarantines.state(run.to) == Some(QuarantineState::Crashed);
        let (head, tables) = match &family.format {
            Some(format) if has_crashed => {
                self.stored_state(ledger, run, fetched, format, &read)?
            }
            Some(format) => match self.bring_in(ledger, run, fetched, true) {
                Ok(()) => self.with_entity(ledger, run, fetched, run.after, |entity, scope| {
                    // The cluster's release may be unable to hold the default state of a newer one.
                    let head = entity.head(entity::Release::NEWEST).to_vec();
                    pages(format, &read, run.to, scope.state).map(|it| (head, it))
                })?,
                Err(ShardRequestError::Failure(_)) => {
                    self.stored_state(ledger, run, fetched, format, &read)?
                }
                Err(missing @ (ShardRequestError::Row(_) | ShardRequestError::Detached)) => {
                    return Err(missing);
                }
            },
            None => Default::default(),
        };
        let (timers, timer_count) =
            if read.table.is_none() { self.timers(run.to) } else { (Vec::new(), 0) };
        let (shard, quarantined_at) = (self.setup.shard.0, self.quarantines.since(run.to));
        let mut contents =
            EntityContents { shard, quarantined_at, head, tables, timers, timer_count };
        if has_crashed {
            omit_old_layouts(&mut contents, family);
        }
        Ok(Outcome::Reply(contents.encoded(self.setup.release)))
    }

    /// The head and the rows of an entity that cannot be brought into memory.
    fn stored_state(
        &self,
        ledger: &dyn Ledger,
        run: &CommandRun<'_>,
        fetched: &FetchedRows,
        format: &StateFormat,
        read: &ReadEntity,
    ) -> Result<(Vec<u8>, Vec<TablePage>), ShardRequestError> {
        let (rows, key) = (&self.reader(ledger, fetched), storage::head(run.to));
        let Read::Ready(head) = rows.get(&key) else {
            return Err(ShardRequestError::Row(RowRequest::Row(key.to_vec())));
        };
        let tables = pages(format, read, run.to, &DurableRows { rows, entity: run.to })?;
        Ok((head.unwrap_or_default().to_vec(), tables))
    }

    /// The next wake-ups of an entity, and the number of all.
    fn timers(&self, of: &Address) -> (Vec<(Time, u16, Vec<u8>)>, u64) {
        let (mut timers, mut count, mut bytes) = (Vec::new(), 0, 0);
        for (key, wake_up) in self.pending(of).into_iter().filter(|it| it.1.from.is_none()) {
            let at = storage::wake_up_at(key).expect("written by `accept`");
            count += 1;
            bytes += wake_up.body.len();
            if timers.len() < PAGE_MAX && bytes <= INSPECTION_BYTES_MAX {
                timers.push((at, wake_up.command, wake_up.body.clone()));
            }
        }
        (timers, count)
    }
}

/// Empties each value that the asking node would upgrade to show it.
fn omit_old_layouts(contents: &mut EntityContents, family: &KindDescriptor) {
    /// No type has this version. The error names the newest one that it has.
    const UNKNOWN: [u8; 2] = u16::MAX.to_le_bytes();
    let omit = |value: &mut Vec<u8>, error: Option<String>| {
        let known = value.first_chunk().map_or(0, |it| u16::from_le_bytes(*it));
        if error != Some(DataError::TooNew { version: u16::MAX, known }.to_string()) {
            value.clear();
        }
    };
    for (_, tag, body) in &mut contents.timers {
        omit(body, family.command(*tag).map(|it| it.show(&UNKNOWN)));
    }
    let Some(format) = &family.format else { return };
    let error = |show: Show| show(&UNKNOWN).err().map(|it| it.to_string());
    omit(&mut contents.head, error(format.head));
    for page in &mut contents.tables {
        let table = format.tables.iter().find(|it| it.tag == page.tag).expect("it was read");
        for (_, row) in &mut page.rows {
            omit(row, error(table.row));
        }
    }
}

fn pages(
    format: &StateFormat,
    read: &ReadEntity,
    of: &Address,
    state: &dyn RowSource,
) -> Result<Vec<TablePage>, ShardRequestError> {
    let (mut pages, mut bytes) = (Vec::new(), 0);
    for table in &format.tables {
        let (from, limit) = match &read.table {
            None => (&[][..], FIRST_ROWS_MAX),
            Some((tag, from)) if *tag == table.tag => (&from[..], PAGE_MAX),
            Some(_) => continue,
        };
        let range = table.range(from, limit + 1);
        let Read::Ready(rows) = state.scan(&range) else {
            return Err(ShardRequestError::Row(absolute(of, RowRequest::Rows(range))));
        };
        let mut page = TablePage { tag: table.tag, rows: Vec::new(), next: None };
        for (key, row) in rows {
            let key = key[range.from.len() - from.len()..].to_vec();
            if page.rows.len() == limit || bytes + key.len() + row.len() > INSPECTION_BYTES_MAX {
                page.next = Some(key);
                break;
            }
            bytes += key.len() + row.len();
            page.rows.push((key, row.to_vec()));
        }
        pages.push(page);
    }
    Ok(pages)
}

pub(super) fn find_dead_letters(
    reader: &ShardReader<'_>,
    find: &FindDeadLetters,
) -> Result<FoundDeadLetters, ShardRequestError> {
    let range = storage::dead_letters(find.after, EXAMINED_MAX);
    let Read::Ready(rows) = reader.scan(&range) else {
        return Err(ShardRequestError::Row(RowRequest::Rows(range)));
    };
    let (mut letters, mut bytes) = (Vec::new(), 0);
    for (index, (key, row)) in rows.iter().enumerate() {
        let id = storage::dead_letter_of(key).expect("written by `give_up`");
        let letter: DeadLetter = decode(row);
        if letter.to == find.entity || letter.from == find.entity {
            bytes += row.len();
            letters.push((id, letter));
        }
        if index + 1 == EXAMINED_MAX || bytes >= INSPECTION_BYTES_MAX {
            return Ok(FoundDeadLetters { letters, next: Some(id) });
        }
    }
    Ok(FoundDeadLetters { letters, next: None })
}

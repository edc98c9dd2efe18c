//! Answers to the queries of [`crate::inspect`].

use entity::inspection::TableFormat;
use entity::registry::{Outcome, Ran};
use entity::transaction::{Read, State, Want};
use entity::{Address, Caller, Data, Time};

use super::operate::Missing;
use super::run::Run;
use super::shard::Executor;
use super::stored::decode;
use super::view::{FetchedRows, Reader};
use crate::envelope::DeadLetter;
use crate::inspect::{
    EntityContents, FindDeadLetters, FoundDeadLetters, PAGE_MAX, ReadEntity, TablePage,
};
use crate::ledger::Ledger;
use crate::request::{Request, Verb};
use crate::storage;

/// Rows of each table in the view of a whole entity.
const FIRST_ROWS_MAX: usize = 10;

/// Most bytes of the rows, the timers or the dead letters in an answer. Any single one fits.
const PAGE_BYTES_MAX: usize = 256 * 1024;

/// Dead letters that one query examines.
const EXAMINED_MAX: usize = 256;

impl Executor {
    /// Whether a request is a [`ReadEntity`]. A kind's own query with that tag comes first.
    pub(super) fn is_inspection(&self, request: &Request) -> bool {
        request.tag == ReadEntity::TAG
            && request.verb == Verb::Query
            && request.caller == Caller::Operator
            && self.family(request.to.kind).query(request.tag).is_none()
    }

    /// Answers a [`ReadEntity`] for an entity that is in memory.
    pub(super) fn inspect(
        &mut self,
        ledger: &dyn Ledger,
        run: &Run<'_>,
        fetched: &FetchedRows,
    ) -> Ran {
        let Ok(read) = ReadEntity::decode(run.body) else { return Ran::Malformed };
        let registry = self.setup.registry.clone();
        let family = registry.kind(run.to.kind).expect("checked when the query arrived");
        let (mut head, mut tables) = (Vec::new(), Vec::new());
        if let Some(format) = &family.format {
            let state = self.with_entity(ledger, run, fetched, run.after, |entity, scope| {
                // The cluster's release may be unable to hold the default state of a newer one.
                head = entity.head(entity::Release::NEWEST).to_vec();
                pages(&format.tables, &read, scope.state)
            });
            match state {
                Ok(pages) => tables = pages,
                Err(want) => return Ran::Miss(want),
            }
        }
        let (timers, timer_count) =
            if read.table.is_none() { self.timers(run.to) } else { (Vec::new(), 0) };
        let (shard, quarantined_at) =
            (self.setup.shard.0, self.quarantines.entities.get(run.to).map(|it| it.since));
        let contents = EntityContents { shard, quarantined_at, head, tables, timers, timer_count };
        Ran::Done { outcome: Outcome::Reply(contents.encoded(self.setup.release)), changed: None }
    }

    /// The next wake-ups of an entity, and the number of all.
    fn timers(&self, of: &Address) -> (Vec<(Time, u16, Vec<u8>)>, u64) {
        let (mut timers, mut count, mut bytes) = (Vec::new(), 0, 0);
        for (key, wake_up) in self.pending(of).into_iter().filter(|it| it.1.from.is_none()) {
            let at = storage::wake_up_at(key).expect("written by `accept`");
            count += 1;
            bytes += wake_up.body.len();
            if timers.len() < PAGE_MAX && bytes <= PAGE_BYTES_MAX {
                timers.push((at, wake_up.command, wake_up.body.clone()));
            }
        }
        (timers, count)
    }
}

fn pages(
    tables: &[TableFormat],
    read: &ReadEntity,
    state: &dyn State,
) -> Result<Vec<TablePage>, Want> {
    let (mut pages, mut bytes) = (Vec::new(), 0);
    for table in tables {
        let (from, limit) = match &read.table {
            None => (&[][..], FIRST_ROWS_MAX),
            Some((tag, from)) if *tag == table.tag => (&from[..], PAGE_MAX),
            Some(_) => continue,
        };
        let range = table.range(from, limit + 1);
        let Read::Ready(rows) = state.scan(&range) else { return Err(Want::Rows(range)) };
        let mut page = TablePage { tag: table.tag, rows: Vec::new(), next: None };
        for (key, row) in rows {
            let key = key[range.from.len() - from.len()..].to_vec();
            if page.rows.len() == limit || bytes + key.len() + row.len() > PAGE_BYTES_MAX {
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
    reader: &Reader<'_>,
    find: &FindDeadLetters,
) -> Result<FoundDeadLetters, Missing> {
    let range = storage::dead_letters(find.after, EXAMINED_MAX);
    let Read::Ready(rows) = reader.scan(&range) else {
        return Err(Missing::Row(Want::Rows(range)));
    };
    let (mut letters, mut bytes) = (Vec::new(), 0);
    for (index, (key, row)) in rows.iter().enumerate() {
        let id = storage::dead_letter_of(key).expect("written by `give_up`");
        let letter: DeadLetter = decode(row);
        if letter.to == find.entity || letter.from == find.entity {
            bytes += row.len();
            letters.push((id, letter));
        }
        if index + 1 == EXAMINED_MAX || bytes >= PAGE_BYTES_MAX {
            return Ok(FoundDeadLetters { letters, next: Some(id) });
        }
    }
    Ok(FoundDeadLetters { letters, next: None })
}

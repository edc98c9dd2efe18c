//! Audit log entity: the entries in the order of their times.

use std::cmp::Reverse;

use entity::limits::SCAN_ROWS_MAX;
use entity::registry::Rows;
use entity::transaction::Order;
use entity::{
    Answer, Context, Entity, Handle, Id, Never, Operating, Operation, ProblemClass, Stop, Table,
    data,
};

use crate::audit::api::{
    ACCESS_LOG, AddAuditEntries, AuditEntry, AuditLogs, AuditPage, CHANGE_LOG, EntriesKept,
    SearchAuditLog, UNKNOWN,
};
use crate::page::page;

type Cx<'a> = Context<'a, AuditLog>;

/// The audit log.
#[data]
#[derive(Default)]
pub(super) struct AuditLog {
    count: u64,
    /// No entry is before it. Scans begin here, so that they need not skip the removed rows.
    first: Id,
}

impl Entity for AuditLog {
    type Kind = AuditLogs;
    type Tables = (Rows<Entries>,);
}

/// The entries by id.
pub(super) enum Entries {}

impl Table for Entries {
    const NAME: &'static str = "entries";
    const TAG: u8 = 1;
    type Key = Id;
    type Row = AuditEntry;
}

impl Handle<AddAuditEntries> for AuditLog {
    fn handle(&mut self, add: AddAuditEntries, cx: &mut Cx<'_>) -> Result<(), Never> {
        cx.prefetch::<Entries>(add.entries.iter().map(|it| it.id));
        for entry in &add.entries {
            let known = cx.get::<Entries>(&entry.id);
            self.count += u64::from(known.is_none());
            self.first = self.first.min(entry.id);
            // The beginning of a change may arrive after its end, from a node that had no quorum.
            if known.is_none_or(|it| it.result == UNKNOWN) || probe::mutant!(AuditResultReplaced) {
                cx.put::<Entries>(&entry.id, entry);
            }
        }
        let excess = self.count.saturating_sub(cx.setting::<EntriesKept>());
        if excess > 0 {
            let limit = usize::try_from(excess).unwrap_or(usize::MAX).min(SCAN_ROWS_MAX);
            for (id, _) in cx.scan::<Entries>(&self.first, limit) {
                cx.remove::<Entries>(&id);
                (self.count, self.first) = (self.count - 1, id);
            }
        }
        Ok(())
    }
}

impl Answer<SearchAuditLog> for AuditLog {
    fn answer(&self, search: SearchAuditLog, cx: &Cx<'_>) -> Result<AuditPage, Never> {
        let from = Id::random(search.from.unwrap_or_default(), 0).max(self.first);
        let to = search.to.map_or(Id::MAX, |it| Id::random(it, u64::MAX));
        let to = to.min(search.cursor.unwrap_or(Id::MAX));
        if from >= to {
            return Ok(AuditPage { items: Vec::new(), next: None });
        }
        let mut rows = cx.scan_range::<Entries>((&from, &to), Order::Down, SCAN_ROWS_MAX);
        let examined = rows.get(SCAN_ROWS_MAX - 1).map(|it| it.0);
        let text = search.text.as_deref().map(str::to_lowercase);
        rows.retain(|(_, it)| {
            let texts = [
                &it.who,
                &it.operation,
                &it.target,
                &it.address,
                &it.node,
                &it.request_id,
                &it.result,
            ];
            let is_who =
                |who: &String| *who == it.who || it.key.is_some_and(|id| who.parse() == Ok(id));
            search.who.as_ref().is_none_or(is_who)
                && search.operation.as_ref().is_none_or(|name| *name == it.operation)
                && text
                    .as_ref()
                    .is_none_or(|part| texts.iter().any(|it| it.to_lowercase().contains(part)))
        });
        Ok(audit_page(rows, &search, examined))
    }
}

impl Operation for SearchAuditLog {
    type Reply = AuditPage;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<AuditPage, Stop> {
        let asked = [CHANGE_LOG, ACCESS_LOG].map(|it| (it, self.clone()));
        let pages = cx.ask_many(asked)?.into_iter().collect::<Result<Vec<_>, _>>()?;

        // Both entities have been examined only down to the later of their cursors.
        let examined = pages.iter().filter_map(|it| it.next).max();
        let entries = pages.into_iter().flat_map(|it| it.items);
        let mut rows: Vec<_> =
            entries.filter(|it| Some(it.id) >= examined).map(|it| (it.id, it)).collect();
        // An entry that has waited on a node is in the log of changes, and its beginning may be in the other.
        rows.sort_by_key(|(id, it)| (Reverse(*id), it.result == UNKNOWN));
        rows.dedup_by_key(|it| it.0);
        Ok(audit_page(rows, self, examined))
    }
}

fn audit_page(
    rows: Vec<(Id, AuditEntry)>,
    search: &SearchAuditLog,
    examined: Option<Id>,
) -> AuditPage {
    let (rows, next) = page(rows, search.limit.items());
    AuditPage { items: rows.into_iter().map(|it| it.1).collect(), next: next.or(examined) }
}

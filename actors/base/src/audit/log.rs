//! Audit log entity: the entries in the order of their times.

use std::cmp::Reverse;

use entity::builtin::prelude::*;
use entity::limits::SCAN_ROWS_MAX;
use entity::transaction::Order;

use crate::api_keys::api::KeyringId;
use crate::audit::types::{
    ACCESS_LOG, AuditEntry, AuditPage, BATCH_ENTRIES_MAX, CHANGE_LOG, EntriesKept, SearchAuditLog,
    UNKNOWN,
};
use crate::page::page;

type Cx<'a> = Context<'a, AuditLog>;

/// The audit log.
#[data]
#[derive(Default)]
pub struct AuditLog {
    count: u64,
    /// No entry is before it. Scans begin here, so that they need not skip the removed rows.
    first: Id,
}

tables! {
    /// The entries by id.
    1: pub(super) Entries "entries": Id => AuditEntry;
}

#[actor("audit.log", key = KeyringId, tables(Entries))]
impl AuditLog {
    /// Adds entries, or the results of entries that have none. A repeat changes nothing.
    #[command(1, frees_space)]
    fn add_audit_entries(
        &mut self,
        cx: &mut Context,
        /// At most [`BATCH_ENTRIES_MAX`].
        entries: Vec<AuditEntry>,
    ) {
        cx.prefetch::<Entries>(entries.iter().map(|it| it.id));
        for entry in &entries {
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
    }

    #[query(1)]
    fn search_audit_log(&self, search: SearchAuditLog, cx: &Context) -> AuditPage {
        let from = Id::random(search.from.unwrap_or_default(), 0).max(self.first);
        let to = search.to.map_or(Id::MAX, |it| Id::random(it, u64::MAX));
        let to = to.min(search.cursor.unwrap_or(Id::MAX));
        if from >= to {
            return AuditPage { items: Vec::new(), next: None };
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
        audit_page(rows, &search, examined)
    }
}

#[operation]
async fn run_search_audit_log(
    request: &SearchAuditLog,
    cx: &RequestContext,
) -> Result<AuditPage, Problem> {
    let asked = [CHANGE_LOG, ACCESS_LOG].map(|it| (it, request.clone()));
    let pages = cx.ask_many(asked).await?.into_iter().collect::<Result<Vec<_>, _>>()?;

    // Both entities have been examined only down to the later of their cursors.
    let examined = pages.iter().filter_map(|it| it.next).max();
    let entries = pages.into_iter().flat_map(|it| it.items);
    let mut rows: Vec<_> =
        entries.filter(|it| Some(it.id) >= examined).map(|it| (it.id, it)).collect();
    // An entry that has waited on a node is in the log of changes, and its beginning may be in the other.
    rows.sort_by_key(|(id, it)| (Reverse(*id), it.result == UNKNOWN));
    rows.dedup_by_key(|it| it.0);
    Ok(audit_page(rows, request, examined))
}

fn audit_page(
    rows: Vec<(Id, AuditEntry)>,
    search: &SearchAuditLog,
    examined: Option<Id>,
) -> AuditPage {
    let (rows, next) = page(rows, search.limit.items());
    AuditPage { items: rows.into_iter().map(|it| it.1).collect(), next: next.or(examined) }
}

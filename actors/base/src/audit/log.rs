//! Audit log entity: the entries in the order of their times.

use std::cmp::Reverse;

use entity::builtin::prelude::*;
use entity::limits::SCAN_ROWS_MAX;
use entity::transaction::ScanOrder;

use crate::api_keys::api::KeyringId;
use crate::page::PageLimit;

/// The entity for changes. It shares its shard with the keyring.
pub const CHANGE_LOG: KeyringId = KeyringId::ONLY;

/// The entity for issued tokens, requests for users and reads of private data, of which there may be many more.
pub const ACCESS_LOG: KeyringId = KeyringId(1);

/// Longest target of an entry, in bytes.
pub const TARGET_BYTES_MAX: usize = 1_000;

/// Most entries of one command: the longest ones still fit.
pub const BATCH_ENTRIES_MAX: usize = 32;

/// The result of a change that has begun, until its end is recorded.
pub const UNKNOWN: &str = "unknown";

/// Most entries that each of the two entities keeps. Beyond that the oldest are removed.
#[derive(Debug)]
pub enum EntriesKept {}

impl Setting for EntriesKept {
    const NAME: &'static str = "audit.entries_kept";
    const DEFAULT: u64 = 1_000_000;
    const MIN: u64 = 10;
    const MAX: u64 = 100_000_000;
}

/// A change by an operator.
#[data(json)]
#[derive(Default)]
pub struct AuditEntry {
    /// Names the entry.
    pub id: Id,
    /// When the change began.
    // Spools that gateways have left on disk say `at`.
    #[serde(rename = "created_at", alias = "at")]
    pub at: Time,
    /// The name of the key, or `operator token`; at most 63 characters.
    pub who: String,
    /// The id of the key; none for the operator token.
    pub key: Option<Id>,
    /// The `operationId` of the route, at most 100 characters.
    pub operation: String,
    /// The resource that was changed, such as `handle=ann`; at most 1,000 bytes.
    pub target: String,
    /// The IP address of the client, as trusted proxies name it; at most 45 characters.
    pub address: String,
    /// The name of the node that served the request, at most 255 characters.
    pub node: String,
    /// The `X-Request-Id` of the response, at most 32 characters.
    pub request_id: String,
    /// `ok`, the code of a problem, or `unknown` if the request has not ended or broke off; at most 100 characters.
    pub result: String,
}

/// Searches the audit log, newest first. A page examines 1,000 entries, so it may be short and still have `next`.
#[data(json)]
#[derive(Default)]
pub struct SearchAuditLog {
    /// The name or the id of a key, at most as long as fits.
    pub who: Option<String>,
    /// An `operationId`, at most as long as fits.
    pub operation: Option<String>,
    /// A part of any text of an entry, in upper or lower case; at most as long as fits.
    pub text: Option<String>,
    /// The earliest time.
    pub from: Option<Time>,
    /// The latest time.
    pub to: Option<Time>,
    /// How many at most.
    #[serde(default)]
    pub limit: PageLimit,
    /// The `next` of the page before.
    pub cursor: Option<Id>,
}

/// A page of the audit log.
#[data(json)]
pub struct AuditPage {
    /// At most 100.
    pub items: Vec<AuditEntry>,
    /// Where to go on (`cursor`), when there may be more.
    pub next: Option<Id>,
}

#[data]
#[derive(Default)]
pub struct AuditLog {
    count: u64,
    /// No entry is before it. Scans begin here, so that they need not skip the removed rows.
    first: Id,
}

tables! {
    1: pub Entries "entries": Id => AuditEntry;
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
        let mut rows = cx.scan_range::<Entries>((&from, &to), ScanOrder::Down, SCAN_ROWS_MAX);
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
async fn search_both_logs(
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
    let Page { items, next } = Page::of_rows(rows, search.limit.items()).map(|it| it.1);
    AuditPage { items, next: next.or(examined) }
}

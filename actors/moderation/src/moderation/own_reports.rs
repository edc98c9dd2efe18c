//! The reports that one user has made, for the export of the account.

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::{Answer, Id, Never, Time, data};

use crate::moderation::api::{CaseState, ReportReason, ReportSubject};
use crate::moderation::cases::Cases;
use crate::moderation::desk::{Cx, Desk};

/// Most cases of each state that one query reads. Reports have no index by reporter.
const SCANNED_MAX: usize = 200;

/// Asks for the reports of a user in the cases that are kept.
#[data]
pub struct PageOwnReports {
    /// The user.
    pub reporter: UserId,
    /// The `next` of the page before.
    pub cursor: Option<Id>,
    /// Most reports wanted.
    pub limit: PageLimit,
}

/// Some reports of a user.
#[data]
pub struct OwnReports {
    /// At most as many as wanted. There may be none although more follow.
    pub reports: Vec<OwnReport>,
    /// The cursor of the next page, if there is one.
    pub next: Option<Id>,
}

/// A report that the user has made.
#[data]
pub struct OwnReport {
    /// What was reported.
    pub subject: ReportSubject,
    /// Its category.
    pub reason: ReportReason,
    /// What the user wrote, at most 500 characters.
    pub comment: String,
    /// When it was reported.
    pub created_at: Time,
}

impl Answer<PageOwnReports> for Desk {
    fn answer(&self, asked: PageOwnReports, cx: &Cx<'_>) -> Result<OwnReports, Never> {
        let (from, mut found, mut ends) = (asked.cursor.unwrap_or(Id::MIN), Vec::new(), Vec::new());
        for state in [CaseState::Open, CaseState::TakenDown] {
            let mut rows = cx.scan::<Cases>(&state.key(from), SCANNED_MAX + 1);
            rows.retain(|(key, _)| *key == state.key(key.1));
            ends.extend(rows.get(SCANNED_MAX).map(|((_, id), _)| *id));
            for ((_, id), case) in rows {
                let own = case.reports.into_iter().find(|it| it.reporter == asked.reporter);
                found.extend(own.map(|it| {
                    let (reason, comment, created_at) = (it.reason, it.comment, it.created_at);
                    (id, OwnReport { subject: case.subject, reason, comment, created_at })
                }));
            }
        }
        found.sort_by_key(|it| it.0);
        ends.extend(found.get(asked.limit.items()).map(|it| it.0));
        let next = ends.into_iter().min();
        found.retain(|(id, _)| next.is_none_or(|it| *id < it));
        Ok(OwnReports { reports: found.into_iter().map(|it| it.1).collect(), next })
    }
}

//! Cases of the desk: the reports of each subject, and the queue.

use base::accounts::api::UserId;
use base::page::page;
use entity::{Answer, Handle, Id, Never, Table, data};
use files::media::api::FileId;

use crate::moderation::api::{
    AddReport, CASE_REPORTS_MAX, COMMENT_CHARS_MAX, CasePage, CaseState, IsFileReported,
    OPEN_REPORTS_MAX, PAGE_CASES_MAX, PageCases, ReportCase, ReportError, ReportSubject,
    UserReport,
};
use crate::moderation::desk::{Cx, Desk};
use crate::moderation::evidence::{copies, erase_copy};
use crate::moderation::notices::withdraw_case;
use crate::moderation::values::{SUBJECT_KEY_MIN, SubjectKey};

/// The cases by state, and by the time when they got it.
pub(super) enum Cases {}

impl Table for Cases {
    const NAME: &'static str = "cases";
    const TAG: u8 = 3;
    type Key = (u8, Id);
    type Row = ReportCase;
}

/// The open case of each subject that has one.
pub(super) enum OpenCases {}

impl Table for OpenCases {
    const NAME: &'static str = "open_cases";
    const TAG: u8 = 4;
    type Key = SubjectKey;
    type Row = OpenCaseRow;
}

/// Index entry of an open case.
#[data]
pub(super) struct OpenCaseRow {
    /// Its place in the queue.
    id: Id,
    /// The files that its subject had at any of the reports.
    files: Vec<FileId>,
}

/// For each file, the subjects whose open case or evidence includes it.
pub(super) enum ReportedFiles {}

impl Table for ReportedFiles {
    const NAME: &'static str = "reported_files";
    const TAG: u8 = 9;
    type Key = (FileId, SubjectKey);
    type Row = ();
}

/// The number of open reports of each reporter that has some.
pub(super) enum ReportCounts {}

impl Table for ReportCounts {
    const NAME: &'static str = "report_counts";
    const TAG: u8 = 5;
    type Key = UserId;
    type Row = u32;
}

impl CaseState {
    /// The key of a case with this state.
    pub(super) fn key(self, id: Id) -> (u8, Id) {
        match self {
            Self::Open => (1, id),
            Self::TakenDown => (2, id),
        }
    }
}

impl Handle<AddReport> for Desk {
    fn handle(&mut self, add: AddReport, cx: &mut Cx<'_>) -> Result<(), ReportError> {
        add_report(add, cx).map(drop)
    }
}

/// Adds a report, and returns the id of its case.
pub(super) fn add_report(add: AddReport, cx: &mut Cx<'_>) -> Result<Id, ReportError> {
    let AddReport { reporter, subject, mut files, reason, comment } = add;
    let chars = comment.chars().count();
    if chars > COMMENT_CHARS_MAX {
        return Err(ReportError::CommentSize { chars: chars as u64 });
    }
    let (mut row, mut case) = open_case(subject, cx).unwrap_or_else(|| {
        (
            OpenCaseRow { id: cx.id(), files: Vec::new() },
            ReportCase { subject, reports: Vec::new() },
        )
    });
    if case.reports.iter().any(|it| it.reporter == reporter) {
        return Err(ReportError::Repeated);
    }
    if case.reports.len() >= CASE_REPORTS_MAX {
        return Err(ReportError::CaseFull);
    }
    let count = cx.get::<ReportCounts>(&reporter).unwrap_or(0);
    if count >= OPEN_REPORTS_MAX {
        return Err(ReportError::Limit);
    }

    files.retain(|it| !row.files.contains(it));
    row.files.append(&mut files);
    case.reports.push(UserReport { reporter, reason, comment, created_at: cx.now() });
    cx.put::<Cases>(&CaseState::Open.key(row.id), &case);
    cx.put::<OpenCases>(&subject.key(), &row);
    for file in row.files {
        cx.put::<ReportedFiles>(&(file, subject.key()), &());
    }
    cx.put::<ReportCounts>(&reporter, &(count + 1));
    Ok(row.id)
}

impl Answer<PageCases> for Desk {
    fn answer(&self, asked: PageCases, cx: &Cx<'_>) -> Result<CasePage, Never> {
        let PageCases { state, cursor, limit } = asked;
        let limit = limit.items().min(PAGE_CASES_MAX);
        let mut rows = match state {
            CaseState::Open => {
                let from = cursor.map_or(Id::MIN, |it| Id(it.0.saturating_add(1)));
                cx.scan::<Cases>(&state.key(from), limit + 1)
            }
            CaseState::TakenDown => {
                cx.scan_back::<Cases>(&state.key(cursor.unwrap_or(Id::MAX)), limit + 1)
            }
        };
        rows.retain(|(key, _)| *key == state.key(key.1));
        let (rows, next) = page(rows, limit);
        Ok(CasePage { cases: rows.into_iter().map(|it| it.1).collect(), next: next.map(|it| it.1) })
    }
}

impl Answer<IsFileReported> for Desk {
    fn answer(&self, asked: IsFileReported, cx: &Cx<'_>) -> Result<bool, Never> {
        let rows = cx.scan::<ReportedFiles>(&(asked.file, SUBJECT_KEY_MIN), 1);
        Ok(rows.iter().any(|((file, _), ())| *file == asked.file))
    }
}

/// Closes a case, and erases the evidence of its reports. That of an earlier case of the subject stays.
pub(super) fn dismiss_case(subject: ReportSubject, cx: &mut Cx<'_>) -> Option<ReportCase> {
    let case = close_case(subject, cx)?;
    erase_evidence(&case, cx);
    Some(case)
}

/// Takes the open case of a subject out of the queue, if there is one. Its reporters may report again.
pub(super) fn close_case(subject: ReportSubject, cx: &mut Cx<'_>) -> Option<ReportCase> {
    let (OpenCaseRow { id, files }, case) = open_case(subject, cx)?;
    cx.remove::<Cases>(&CaseState::Open.key(id));
    cx.remove::<OpenCases>(&subject.key());
    for UserReport { reporter, .. } in &case.reports {
        match cx.get::<ReportCounts>(reporter).expect("counted with the report") {
            1 => cx.remove::<ReportCounts>(reporter),
            count => cx.put::<ReportCounts>(reporter, &(count - 1)),
        }
    }
    if !cx.release().is_finalized() {
        erase_evidence(&case, cx);
    }
    release_files(subject, files, cx);
    withdraw_case(id, cx);
    Some(case)
}

/// Erases the copies that the reports of a case have made.
pub(super) fn erase_evidence(case: &ReportCase, cx: &mut Cx<'_>) {
    for (id, copy) in copies(case.subject, cx) {
        if case.reports.iter().any(|it| it.created_at == copy.created_at) {
            erase_copy(case.subject, id, cx);
        }
    }
}

/// Ends the access of moderators to those `files` that neither the open case of a subject nor its evidence includes.
pub(super) fn release_files(subject: ReportSubject, mut files: Vec<FileId>, cx: &mut Cx<'_>) {
    if let Some(open) = cx.get::<OpenCases>(&subject.key()) {
        files.retain(|it| !open.files.contains(it));
    }
    if files.is_empty() {
        return;
    }
    let kept = copies(subject, cx).into_iter().flat_map(|(_, it)| it.content.files);
    let kept: Vec<FileId> = kept.map(|it| it.file).collect();
    for file in files.into_iter().filter(|it| !kept.contains(it)) {
        cx.remove::<ReportedFiles>(&(file, subject.key()));
    }
}

fn open_case(subject: ReportSubject, cx: &Cx<'_>) -> Option<(OpenCaseRow, ReportCase)> {
    let row = cx.get::<OpenCases>(&subject.key())?;
    let case = cx.get::<Cases>(&CaseState::Open.key(row.id)).expect("written with its index");
    Some((row, case))
}

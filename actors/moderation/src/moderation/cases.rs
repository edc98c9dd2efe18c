//! Cases: the reports of each subject, their evidence, and the queue of the moderators.

use std::collections::BTreeSet;
use std::time::Duration;

use base::accounts::api::{CLOSED_SETTLES_AFTER, ForceClose, Profile, ReadStanding, UserId};
use base::closing::PAUSE;
use base::page::PageLimit;
use chat::chat::api::{
    ConversationId, FindLastReadable, FindMessage, InspectMessage, Seq, Summarize,
};
use entity::builtin::prelude::*;
use entity::operation::NOT_FINALIZED;
use files::media::api::{FileId, LibraryId, RetainFiles};
use files::objects::api::{RetainObjects, StorageId};
use social::notifications::api::{InboxId, Notice, Notify};
use social::posts::api::{AuthorId, PostView, ReadPost, Visibility, look_up};

use crate::moderation::file_access::file_audience;
use crate::moderation::inspect::{SubjectContent, inspect};
use crate::moderation::moderators::{
    CaseEvidence, Cases, Copies, CopiesByOwner, Cx, Moderation, Moderators, OpenCaseRow, OpenCases,
    ReportCounts, ReportedFiles, TakeDowns,
};
use crate::moderation::types::{
    CASE_REPORTS_MAX, COMMENT_CHARS_MAX, CaseState, FileRef, MessageRef, ModerationId,
    OPEN_REPORTS_MAX, PAGE_CASES_MAX, ReportCase, ReportError, ReportReason, ReportSubject,
    UserReport,
};

/// Adds a report to the open case of its subject. Whether the reporter may see the subject is not checked here.
#[data]
pub struct AddReport {
    pub reporter: UserId,
    pub subject: ReportSubject,
    /// Its files, at most as many as a post or message has. Moderators may fetch them while the case is open.
    pub files: Vec<FileId>,
    pub reason: ReportReason,
    /// At most [`COMMENT_CHARS_MAX`] characters.
    pub comment: String,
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

#[handlers(cases)]
impl Moderation {
    #[command(3)]
    fn add_report(&mut self, add: AddReport, cx: &mut Context) -> Result<(), ReportError> {
        add_report(add, cx).map(drop)
    }

    /// Reads cases: open ones oldest first, others newest first.
    #[query(3)]
    fn page_cases(
        &self,
        cx: &Context,
        state: CaseState,
        cursor: Option<Id>,
        limit: PageLimit,
    ) -> Page<ReportCase, Id> {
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
        Page::of_rows(rows, limit).map(|it| it.1).map_next(|it| it.1)
    }

    /// Adds a report with a copy of its subject, and notifies the moderators.
    #[command(11)]
    fn add_report_with_evidence(
        &mut self,
        cx: &mut Context,
        report: AddReport,
        /// Names the copy, and the retention of its files.
        id: Id,
        /// The subject as it is reported.
        content: SubjectContent,
    ) -> Result<(), ReportError> {
        let (subject, owner) = (report.subject, content.owner);
        let case = add_report(report, cx)?;

        let (created_at, expires_at) = (cx.now(), cx.now() + EVIDENCE_TTL);
        let copy = CaseEvidence { content, created_at, expires_at };
        cx.put::<Copies>(&(subject.key(), id), &copy);
        for user in owners(&copy.content) {
            cx.put::<CopiesByOwner>(&(user, id), &subject);
        }

        cx.wake_at(expires_at, &ExpireEvidence { subject, id });
        if let Some((library, retain)) = retention(&copy.content, id, EVIDENCE_TTL) {
            cx.send(&library, &retain);
        }
        announce_case(case, owner, cx);
        Ok(())
    }

    /// Erases a copy whose time is over. It is a timer.
    #[command(12, frees_space)]
    fn expire_evidence(&mut self, cx: &mut Context, subject: ReportSubject, id: Id) {
        erase_copy(subject, id, cx);
    }

    /// Erases the copies of an account's content, page by page. Replies whether there were any.
    #[command(13, frees_space)]
    fn erase_evidence(
        &mut self,
        cx: &mut Context,
        owner: UserId,
        /// Whether this is the final pass, which finds reports that were under way at the erasure.
        is_last: bool,
    ) -> bool {
        let mut rows = cx.scan::<CopiesByOwner>(&(owner, Id::MIN), ERASED_MAX);
        rows.retain(|(key, _)| key.0 == owner);
        for &((_, id), subject) in &rows {
            erase_copy(subject, id, cx);
        }

        if rows.len() == ERASED_MAX {
            cx.wake_at(cx.now() + PAUSE, &EraseEvidence { owner, is_last });
        } else if !is_last {
            cx.wake_at(cx.now() + CLOSED_SETTLES_AFTER, &EraseEvidence { owner, is_last: true });
        }
        !rows.is_empty()
    }

    /// Erases the copies of an owner, and has the account deleted.
    #[command(17, frees_space)]
    #[data(release = 5)]
    fn erase_owner(&mut self, cx: &mut Context, owner: UserId) {
        self.erase_evidence(cx, owner, false);
        cx.send(&owner, &ForceClose {});
    }

    /// Always true. Nodes of release 4 query it before they report or erase.
    #[query(7)]
    fn is_evidence_kept(&self) -> bool {
        true
    }

    /// Reads the evidence of a subject.
    #[query(8)]
    fn read_evidence(
        &self,
        cx: &Context,
        subject: ReportSubject,
        /// Whether to leave out the items of a full first answer.
        is_rest: bool,
    ) -> EvidenceList {
        let mut items: Vec<_> = copies(subject, cx).into_iter().map(|it| it.1).collect();
        items.sort_by_key(|it| it.created_at);
        items.dedup_by(|later, earlier| {
            let is_equal = later.content == earlier.content;
            if is_equal {
                earlier.expires_at = later.expires_at;
            }
            is_equal
        });
        let rest = items.split_off(items.len().min(ANSWERED_MAX));
        EvidenceList { items: if is_rest { rest } else { items } }
    }

    /// Reads the reports of a user in the cases that are kept. A page may be empty although more follow.
    #[query(20)]
    fn page_own_reports(
        &self,
        cx: &Context,
        reporter: UserId,
        cursor: Option<Id>,
        limit: PageLimit,
    ) -> Page<OwnReport, Id> {
        let (from, mut found, mut ends) = (cursor.unwrap_or(Id::MIN), Vec::new(), Vec::new());
        for state in [CaseState::Open, CaseState::TakenDown] {
            let mut rows = cx.scan::<Cases>(&state.key(from), SCANNED_MAX + 1);
            rows.retain(|(key, _)| *key == state.key(key.1));
            ends.extend(rows.get(SCANNED_MAX).map(|((_, id), _)| *id));
            for ((_, id), case) in rows {
                let own = case.reports.into_iter().find(|it| it.reporter == reporter);
                found.extend(own.map(|it| {
                    let (reason, comment, created_at) = (it.reason, it.comment, it.created_at);
                    (id, OwnReport { subject: case.subject, reason, comment, created_at })
                }));
            }
        }
        found.sort_by_key(|it| it.0);
        ends.extend(found.get(limit.items()).map(|it| it.0));
        let next = ends.into_iter().min();
        found.retain(|(id, _)| next.is_none_or(|it| *id < it));
        Page { items: found.into_iter().map(|it| it.1).collect(), next }
    }
}

/// Adds a report, and returns the id of its case.
fn add_report(add: AddReport, cx: &mut Cx<'_>) -> Result<Id, ReportError> {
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
fn release_files(subject: ReportSubject, mut files: Vec<FileId>, cx: &mut Cx<'_>) {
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

// Evidence of cases: a copy of the subject for each report, and the retention of its files.
//
// A copy is erased when its report is dismissed or its subject restored, when it expires, or when the operator erases
// the account of its owner.
// It outlasts all that the owner does, including the deletion of the account.

/// How long a copy is kept after its report, unless that is dismissed.
pub const EVIDENCE_TTL: Duration = Duration::from_hours(30 * 24);

/// Most bytes of the texts of one copy. The longest post with a poll fits, and a row has room for custom fields too.
pub const EVIDENCE_BYTES_MAX: usize = 52_000;

/// Most copies in one answer. So many rows of the largest size fit.
pub(super) const ANSWERED_MAX: usize = 15;

/// Most copies that one command erases.
const ERASED_MAX: usize = 20;

#[data]
pub struct EvidenceList {
    /// Oldest first, at most 15. Successive equal copies are one item.
    pub items: Vec<CaseEvidence>,
}

/// The latest copies of a subject with their ids, oldest first: as many as a case has reports.
pub(super) fn copies(subject: ReportSubject, cx: &Cx<'_>) -> Vec<(Id, CaseEvidence)> {
    let rows =
        cx.scan_back::<Copies>(&(subject.key(), Id::MAX), CASE_REPORTS_MAX).into_iter().rev();
    rows.filter_map(|((key, id), copy)| (key == subject.key()).then_some((id, copy))).collect()
}

/// Erases a copy if it is still there, and ends the retention of its files.
fn erase_copy(subject: ReportSubject, id: Id, cx: &mut Cx<'_>) {
    let Some(copy) = cx.get::<Copies>(&(subject.key(), id)) else { return };
    cx.remove::<Copies>(&(subject.key(), id));
    for user in owners(&copy.content) {
        cx.remove::<CopiesByOwner>(&(user, id));
    }
    if let Some((library, retain)) = retention(&copy.content, id, Duration::ZERO) {
        cx.send(&library, &retain);
    }
    release_files(subject, copy.content.files.iter().map(|it| it.file).collect(), cx);
    // No restoration removes the case of an account or a conversation, so it goes with its evidence.
    let is_final = matches!(subject, ReportSubject::Account(_) | ReportSubject::Conversation(_));
    if is_final && copies(subject, cx).is_empty() {
        unlist_case(subject, cx);
    }
}

/// The command that retains the files of a subject, if it has any. They all have one owner.
fn retention(content: &SubjectContent, id: Id, ttl: Duration) -> Option<(LibraryId, RetainFiles)> {
    let library = LibraryId(content.files.first()?.owner);
    let files = content.files.iter().map(|it| it.file).collect();
    Some((library, RetainFiles { files, retention: id, seconds: ttl.as_secs() }))
}

/// The accounts whose content a copy has. The picture of a conversation may be that of an admin.
fn owners(content: &SubjectContent) -> BTreeSet<UserId> {
    content.files.iter().map(|it| it.owner).chain([content.owner]).collect()
}

// Notifications of moderators about open cases. They name neither subject nor reporter, because they leave as mail and push.

/// Most moderators that are notified. One command sends all their messages.
const NOTIFIED_MAX: usize = 500;

/// Notifies the moderators, except the owner of the subject. An inbox takes one notice of each case.
fn announce_case(case: Id, owner: UserId, cx: &mut Cx<'_>) {
    let others = inboxes(cx).into_iter().filter(|it| it.0 != owner);
    cx.send_many(others, &Notify { notice: notice(case) });
}

/// Withdraws the notifications of a case that is closed.
fn withdraw_case(case: Id, cx: &mut Cx<'_>) {
    let all = inboxes(cx);
    cx.send_many(all, &notice(case).withdrawn());
}

fn inboxes(cx: &Cx<'_>) -> Vec<InboxId> {
    cx.scan_all::<Moderators>(NOTIFIED_MAX).into_iter().map(|it| InboxId(it.0)).collect()
}

/// All open cases are one line in an inbox.
fn notice(case: Id) -> Notice {
    let (group, link) = ("queue".to_owned(), Some("/moderation".to_owned()));
    Notice { group, link, ..Notice::new("report", case.to_string()) }
}

/// Most cases of each state that one query reads. Reports have no index by reporter.
const SCANNED_MAX: usize = 200;

/// A report that the user has made.
#[data(json)]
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

/// How long files are retained for a report that is not accepted yet. Its acceptance extends that.
const PROVISIONAL_TTL: Duration = Duration::from_hours(1);

/// Reports a post, message, file, account or conversation that the caller may see. Moderators are notified, and get a
/// copy of it. Its owner is not told of the report.
///
/// An account has one open report for each subject, and at most 20 in all.
#[operation(errors(ReportError, NOT_FINALIZED))]
async fn send_report(
    cx: &RequestContext,
    /// What is reported.
    subject: ReportSubject,
    /// The category.
    reason: ReportReason,
    /// What moderators should know, at most 500 characters.
    #[serde(default)]
    #[schemars(length(max = COMMENT_CHARS_MAX))]
    comment: String,
) -> Result<(), Problem> {
    let reporter = UserId(cx.account()?);
    let is_conversation = matches!(subject, ReportSubject::Conversation(_));
    let content =
        if may_report(reporter, subject, cx).await? { inspect(subject, cx).await? } else { None };
    let content = content.filter(|it| !it.is_taken_down).ok_or(ReportError::SubjectUnknown)?;
    let files = content.files.iter().map(|it| it.file).collect();
    let report = AddReport { reporter, subject, files, reason, comment };
    // The content of an erased account is removed page by page, and no copy may outlast it.
    if !is_conversation && cx.try_ask(&content.owner, &ReadStanding {}).await?.is_err() {
        return Err(ReportError::SubjectUnknown.into());
    }
    add_with_evidence(report, content, cx).await
}

/// Retains the files first, so that no deletion after the answer can overtake it.
async fn add_with_evidence(
    report: AddReport,
    mut content: SubjectContent,
    cx: &RequestContext,
) -> Result<(), Problem> {
    let id = cx.request().await?;
    if let Some((library, retain)) = retention(&content, id, PROVISIONAL_TTL) {
        let retained = cx.call(&library, &retain).await?.files;
        content.files.retain(|it| retained.contains(&it.file));
        // The library sends this too, but the deletion of the account could arrive sooner.
        cx.call(&StorageId(library.0), &RetainObjects { files: retained, is_retained: true })
            .await?;
    }
    let mut bytes_left = EVIDENCE_BYTES_MAX;
    for text in content.texts.iter_mut().chain(&mut content.other_texts) {
        text.truncate(text.floor_char_boundary(bytes_left));
        bytes_left -= text.len();
    }
    cx.call(&ModerationId::ONLY, &AddReportWithEvidence { report, id, content }).await
}

/// Applies the access rule of the subject's service. A block does not protect from reports: public posts, mentions and
/// direct messages can be reported across it.
async fn may_report(
    reporter: UserId,
    subject: ReportSubject,
    cx: &RequestContext,
) -> Result<bool, Problem> {
    Ok(match subject {
        ReportSubject::Post(it) => {
            let is_addressed = |post: PostView| {
                post.visibility == Visibility::Public
                    || post.mentions.iter().any(|it| it.user == reporter)
            };
            cx.try_ask(&AuthorId(it.author), &ReadPost { post: it.post })
                .await?
                .is_ok_and(is_addressed)
                || !look_up(&[it], cx).await?.is_empty()
        }
        ReportSubject::Message(MessageRef { conversation, seq }) => {
            let found = cx.try_ask(&conversation, &InspectMessage { seq }).await?;
            let is_readable = cx.try_ask(&conversation, &FindMessage { seq }).await?.is_ok();
            is_readable
                || found.is_ok_and(|it| conversation == ConversationId::direct(it.author, reporter))
                || last_readable(conversation, cx).await? >= Some(seq)
        }
        ReportSubject::File(it) => file_audience(it.owner, it.file, cx).await?.is_ok(),
        ReportSubject::Account(user) => cx.try_ask(&user, &Profile {}).await?.is_ok(),
        ReportSubject::Conversation(it) => {
            cx.try_ask(&it, &Summarize {}).await?.is_ok() || last_readable(it, cx).await?.is_some()
        }
    })
}

/// The last message that the caller could read as a member: removing a member does not protect from reports.
async fn last_readable(of: ConversationId, cx: &RequestContext) -> Result<Option<Seq>, Problem> {
    Ok(cx.try_ask(&of, &FindLastReadable {}).await?.ok())
}

/// Removes a subject from those that are taken down, and returns its files and its case.
pub(super) fn unlist_case(
    subject: ReportSubject,
    cx: &mut Cx<'_>,
) -> Option<(Vec<FileRef>, Option<ReportCase>)> {
    let row = cx.get::<TakeDowns>(&subject.key())?;
    cx.remove::<TakeDowns>(&subject.key());
    let case = row.case.and_then(|id| {
        let case = cx.get::<Cases>(&CaseState::TakenDown.key(id));
        cx.remove::<Cases>(&CaseState::TakenDown.key(id));
        case
    });
    Some((row.files, case))
}

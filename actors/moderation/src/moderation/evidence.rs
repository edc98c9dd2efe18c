//! Evidence of cases: a copy of the subject for each report, and the retention of its files.
//!
//! A copy is erased when its report is dismissed or its subject restored, when it expires, or when the operator erases
//! the account of its owner.
//! It outlasts all that the owner does, including the deletion of the account.

use std::collections::BTreeSet;
use std::time::Duration;

use base::accounts::api::{CLOSED_SETTLES_AFTER, ForceClose, UserId};
use base::closing::PAUSE;
use entity::{Answer, Handle, Id, Never, Table, Time, data};
use files::media::api::{LibraryId, RetainFiles};

use crate::moderation::actions::unlist_case;
use crate::moderation::api::{AddReport, CASE_REPORTS_MAX, ReportError, ReportSubject};
use crate::moderation::cases::{add_report, release_files};
use crate::moderation::desk::{Cx, Desk};
use crate::moderation::inspect::SubjectContent;
use crate::moderation::notices::announce_case;
use crate::moderation::values::SubjectKey;

/// How long a copy is kept after its report, unless that is dismissed.
pub const EVIDENCE_TTL: Duration = Duration::from_hours(30 * 24);

/// Most bytes of the texts of one copy. The longest post with a poll fits, and a row has room for custom fields too.
pub const EVIDENCE_BYTES_MAX: usize = 52_000;

/// Most copies in one answer. So many rows of the largest size fit.
pub(super) const ANSWERED_MAX: usize = 15;

/// Most copies that one command erases.
const PAGE: usize = 20;

/// Adds a report with a copy of its subject, and notifies the moderators.
#[data]
pub struct AddReportWithEvidence {
    /// The report.
    pub report: AddReport,
    /// Names the copy, and the retention of its files.
    pub id: Id,
    /// The subject as it is reported.
    pub content: SubjectContent,
}

/// Erases a copy whose time is over. The desk sends this to itself.
#[data]
pub struct ExpireEvidence {
    /// What it is a copy of.
    pub subject: ReportSubject,
    /// Which copy.
    pub id: Id,
}

/// Erases the copies of an account's content, page by page. Replies whether there were any.
#[data]
pub struct EraseEvidence {
    /// The account.
    pub owner: UserId,
    /// Whether this is the final pass, which finds reports that were under way at the erasure.
    pub is_last: bool,
}

/// Always answered with yes. Nodes of release 4 ask it before they report or erase.
#[data]
pub struct IsEvidenceKept {}

/// Asks for the evidence of a subject.
#[data]
pub struct ReadEvidence {
    /// The subject.
    pub subject: ReportSubject,
    /// Whether to leave out the items of a full first answer.
    pub is_rest: bool,
}

/// The evidence of a case.
#[data]
pub struct EvidenceList {
    /// Oldest first, at most 15. Successive equal copies are one item.
    pub items: Vec<CaseEvidence>,
}

/// A subject as it was reported.
#[data]
pub struct CaseEvidence {
    /// Its texts and files at that time.
    pub content: SubjectContent,
    /// When it was reported.
    pub created_at: Time,
    /// When this copy is erased, unless its report is dismissed.
    pub expires_at: Time,
}

/// The copies of each subject.
pub(super) enum Copies {}

impl Table for Copies {
    const NAME: &'static str = "copies";
    const TAG: u8 = 11;
    type Key = (SubjectKey, Id);
    type Row = CaseEvidence;
}

/// The copies of each account's content, with their subjects.
pub(super) enum CopiesByOwner {}

impl Table for CopiesByOwner {
    const NAME: &'static str = "copies_by_owner";
    const TAG: u8 = 12;
    type Key = (UserId, Id);
    type Row = ReportSubject;
}

impl Handle<AddReportWithEvidence> for Desk {
    fn handle(&mut self, add: AddReportWithEvidence, cx: &mut Cx<'_>) -> Result<(), ReportError> {
        let AddReportWithEvidence { report, id, content } = add;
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
}

impl Handle<ExpireEvidence> for Desk {
    fn handle(&mut self, expire: ExpireEvidence, cx: &mut Cx<'_>) -> Result<(), Never> {
        erase_copy(expire.subject, expire.id, cx);
        Ok(())
    }
}

impl Handle<EraseEvidence> for Desk {
    fn handle(&mut self, erase: EraseEvidence, cx: &mut Cx<'_>) -> Result<bool, Never> {
        let mut rows = cx.scan::<CopiesByOwner>(&(erase.owner, Id::MIN), PAGE);
        rows.retain(|((owner, _), _)| *owner == erase.owner);
        for &((_, id), subject) in &rows {
            erase_copy(subject, id, cx);
        }

        if rows.len() == PAGE {
            cx.wake_at(cx.now() + PAUSE, &erase);
        } else if !erase.is_last {
            cx.wake_at(cx.now() + CLOSED_SETTLES_AFTER, &EraseEvidence { is_last: true, ..erase });
        }
        Ok(!rows.is_empty())
    }
}

/// Erases the copies of an owner, and has the account deleted.
#[data(release = 5)]
pub struct EraseOwner {
    /// The account.
    pub owner: UserId,
}

impl Handle<EraseOwner> for Desk {
    fn handle(&mut self, EraseOwner { owner }: EraseOwner, cx: &mut Cx<'_>) -> Result<(), Never> {
        self.handle(EraseEvidence { owner, is_last: false }, cx)?;
        cx.send(&owner, &ForceClose {});
        Ok(())
    }
}

impl Answer<IsEvidenceKept> for Desk {
    fn answer(&self, _: IsEvidenceKept, _: &Cx<'_>) -> Result<bool, Never> {
        Ok(true)
    }
}

impl Answer<ReadEvidence> for Desk {
    fn answer(&self, asked: ReadEvidence, cx: &Cx<'_>) -> Result<EvidenceList, Never> {
        let mut items: Vec<_> = copies(asked.subject, cx).into_iter().map(|it| it.1).collect();
        items.sort_by_key(|it| it.created_at);
        items.dedup_by(|later, earlier| {
            let is_equal = later.content == earlier.content;
            if is_equal {
                earlier.expires_at = later.expires_at;
            }
            is_equal
        });
        let rest = items.split_off(items.len().min(ANSWERED_MAX));
        Ok(EvidenceList { items: if asked.is_rest { rest } else { items } })
    }
}

/// The latest copies of a subject with their ids, oldest first: as many as a case has reports.
pub(super) fn copies(subject: ReportSubject, cx: &Cx<'_>) -> Vec<(Id, CaseEvidence)> {
    let rows =
        cx.scan_back::<Copies>(&(subject.key(), Id::MAX), CASE_REPORTS_MAX).into_iter().rev();
    rows.filter_map(|((key, id), copy)| (key == subject.key()).then_some((id, copy))).collect()
}

/// Erases a copy if it is still there, and ends the retention of its files.
pub(super) fn erase_copy(subject: ReportSubject, id: Id, cx: &mut Cx<'_>) {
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
pub(super) fn retention(
    content: &SubjectContent,
    id: Id,
    ttl: Duration,
) -> Option<(LibraryId, RetainFiles)> {
    let library = LibraryId(content.files.first()?.owner);
    let files = content.files.iter().map(|it| it.file).collect();
    Some((library, RetainFiles { files, retention: id, seconds: ttl.as_secs() }))
}

/// The accounts whose content a copy has. The picture of a conversation may be that of an admin.
fn owners(content: &SubjectContent) -> BTreeSet<UserId> {
    content.files.iter().map(|it| it.owner).chain([content.owner]).collect()
}

//! Actions of the desk: take-downs, suspensions and decisions about pending accounts.

use base::accounts::api::{RejectAccount, SetStanding, Standing, UserId};
use chat::chat::api::{ResetConversation, RestoreMessage, TakeDownMessage};
use entity::limits::SCAN_ROWS_MAX;
use entity::{Handle, Id, Never, Table, data};
use files::media::api::{FileId, LibraryId, RestoreFile, TakeDownFile};
use social::posts::api::{AuthorId, RestorePost, TakeDownPost};

use crate::moderation::api::{
    ActionError, CASE_REPORTS_MAX, COMMENT_CHARS_MAX, CaseState, FileRef, LoggedAction,
    LoggedChange, ModerationAction, NoteSubjectGone, ReportCase, ReportSubject, TakeAction,
};
use crate::moderation::cases::{Cases, close_case, dismiss_case, erase_evidence};
use crate::moderation::desk::{Actor, Cx, Desk, is_moderator};
use crate::moderation::evidence::copies;
use crate::moderation::invitations::end_invitations;
use crate::moderation::values::{SUBJECT_KEY_MIN, SubjectKey};

const GONE: &NoteSubjectGone = &NoteSubjectGone {};

/// The subjects that are taken down, and the accounts and conversations whose closed case still has evidence.
pub(super) enum TakeDowns {}

impl Table for TakeDowns {
    const NAME: &'static str = "take_downs";
    const TAG: u8 = 6;
    type Key = SubjectKey;
    type Row = TakeDownRow;
}

/// What a restoration has to undo.
#[data]
pub(super) struct TakeDownRow {
    /// The files that went with the subject.
    files: Vec<FileRef>,
    /// Its case among those that are taken down, if it was reported.
    case: Option<Id>,
}

/// For each file, the take-downs that include it. A file of two posts comes back only with the second.
pub(super) enum FileHolds {}

impl Table for FileHolds {
    const NAME: &'static str = "file_holds";
    const TAG: u8 = 7;
    type Key = (FileId, SubjectKey);
    type Row = ();
}

impl Handle<TakeAction> for Desk {
    fn handle(&mut self, take: TakeAction, cx: &mut Cx<'_>) -> Result<(), ActionError> {
        use ModerationAction::{Approve, Dismiss, Reject, Restore, Suspend, TakeDown, Unsuspend};
        let actor = Actor::of(cx).ok_or(ActionError::NoModerator)?;
        take.check(actor, cx)?;

        let TakeAction { action, subject, owner, files, note } = take;
        let is_change = match (action, subject) {
            (Dismiss, _) => dismiss_case(subject, cx).is_some(),
            (Suspend, ReportSubject::Account(user)) => {
                close_with_evidence(subject, cx);
                end_invitations(user, cx);
                set_standing(user, Standing::Suspended, cx);
                true
            }
            (Unsuspend | Approve, ReportSubject::Account(user)) => {
                set_standing(user, Standing::Active, cx);
                true
            }
            (Reject, ReportSubject::Account(user)) => {
                cx.send_or(&user, &RejectAccount {}, GONE);
                true
            }
            (TakeDown | Restore, ReportSubject::Account(_))
            | (Suspend | Unsuspend | Approve | Reject, _) => return Err(ActionError::Mismatch),
            (TakeDown, ReportSubject::Conversation(it)) => {
                close_with_evidence(subject, cx);
                cx.send_or(&it, &ResetConversation {}, GONE);
                true
            }
            (Restore, ReportSubject::Conversation(_)) => return Err(ActionError::Irreversible),
            (TakeDown, _) => take_down(subject, files, cx),
            (Restore, _) => restore(subject, cx),
        };
        if is_change {
            actor.log(LoggedChange::Moderated(LoggedAction { action, subject }), owner, note, cx);
        }
        Ok(())
    }
}

impl Handle<NoteSubjectGone> for Desk {
    fn handle(&mut self, _: NoteSubjectGone, _: &mut Cx<'_>) -> Result<(), Never> {
        Ok(())
    }
}

impl TakeAction {
    fn check(&self, actor: Actor, cx: &Cx<'_>) -> Result<(), ActionError> {
        check_note(&self.note)?;
        let Actor::Moderator(moderator) = actor else { return Ok(()) };
        // A subject stays the moderator's own after it was deleted or handed over.
        let owner = self.owner.or(self.subject.owner());
        if owner == Some(moderator)
            || copies(self.subject, cx).iter().any(|(_, it)| it.content.owner == moderator)
        {
            return Err(ActionError::OwnSubject);
        }
        let is_suspension =
            matches!(self.action, ModerationAction::Suspend | ModerationAction::Unsuspend);
        if is_suspension && owner.is_some_and(|it| is_moderator(it, cx)) {
            return Err(ActionError::OfModerator);
        }
        Ok(())
    }
}

pub(super) fn check_note(note: &str) -> Result<(), ActionError> {
    let chars = note.chars().count();
    if chars > COMMENT_CHARS_MAX {
        return Err(ActionError::NoteSize { chars: chars as u64 });
    }
    Ok(())
}

fn set_standing(user: UserId, standing: Standing, cx: &mut Cx<'_>) {
    cx.send_or(&user, &SetStanding { standing }, GONE);
}

/// Closes the case of an account or a conversation, and lists it among those that are taken down while it has evidence.
fn close_with_evidence(subject: ReportSubject, cx: &mut Cx<'_>) {
    let Some(mut case) = close_case(subject, cx) else { return };
    if copies(subject, cx).is_empty() {
        return;
    }
    if let Some((_, Some(earlier))) = unlist_case(subject, cx) {
        case.reports.splice(..0, earlier.reports);
        case.reports.drain(..case.reports.len().saturating_sub(CASE_REPORTS_MAX));
    }
    let id = cx.id();
    cx.put::<Cases>(&CaseState::TakenDown.key(id), &case);
    cx.put::<TakeDowns>(&subject.key(), &TakeDownRow { files: Vec::new(), case: Some(id) });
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

/// Takes a subject down with its files, and returns whether that changed anything.
fn take_down(subject: ReportSubject, files: Vec<FileRef>, cx: &mut Cx<'_>) -> bool {
    let case = close_case(subject, cx);
    if cx.get::<TakeDowns>(&subject.key()).is_some() {
        return case.is_some();
    }

    let case = case.map(|case| {
        let id = cx.id();
        cx.put::<Cases>(&CaseState::TakenDown.key(id), &case);
        id
    });
    for &FileRef { owner, file } in &files {
        cx.put::<FileHolds>(&(file, subject.key()), &());
        cx.send_or(&LibraryId(owner), &TakeDownFile { file }, GONE);
    }
    cx.put::<TakeDowns>(&subject.key(), &TakeDownRow { files, case });
    match subject {
        ReportSubject::Post(it) => {
            cx.send_or(&AuthorId(it.author), &TakeDownPost { post: it.post }, GONE);
        }
        ReportSubject::Message(it) => {
            cx.send_or(&it.conversation, &TakeDownMessage { seq: it.seq }, GONE);
        }
        ReportSubject::File(_) | ReportSubject::Account(_) | ReportSubject::Conversation(_) => {}
    }
    true
}

/// Undoes a take-down, and returns whether there was one. A file that is restored by itself comes back even if a post or
/// message that shows it stays down.
fn restore(subject: ReportSubject, cx: &mut Cx<'_>) -> bool {
    let row = unlist_case(subject, cx);
    if let Some((_, Some(case))) = &row {
        erase_evidence(case, cx);
    }

    match (subject, row) {
        (ReportSubject::File(FileRef { owner, file }), _) => {
            let holds = holds(file, SCAN_ROWS_MAX, cx);
            for hold in &holds {
                cx.remove::<FileHolds>(hold);
            }
            cx.send_or(&LibraryId(owner), &RestoreFile { file }, GONE);
            !holds.is_empty()
        }
        (ReportSubject::Post(it), Some((files, _))) => {
            release(subject, &files, cx);
            cx.send_or(&AuthorId(it.author), &RestorePost { post: it.post }, GONE);
            true
        }
        (ReportSubject::Message(it), Some((files, _))) => {
            release(subject, &files, cx);
            cx.send_or(&it.conversation, &RestoreMessage { seq: it.seq }, GONE);
            true
        }
        (ReportSubject::Account(_) | ReportSubject::Conversation(_), _) | (_, None) => false,
    }
}

/// Restores the files of a subject that no other take-down includes.
fn release(subject: ReportSubject, files: &[FileRef], cx: &mut Cx<'_>) {
    for &FileRef { owner, file } in files {
        cx.remove::<FileHolds>(&(file, subject.key()));
        if holds(file, 1, cx).is_empty() {
            cx.send_or(&LibraryId(owner), &RestoreFile { file }, GONE);
        }
    }
}

fn holds(file: FileId, limit: usize, cx: &Cx<'_>) -> Vec<(FileId, SubjectKey)> {
    let rows = cx.scan::<FileHolds>(&(file, SUBJECT_KEY_MIN), limit);
    rows.into_iter().map(|it| it.0).filter(|it| it.0 == file).collect()
}

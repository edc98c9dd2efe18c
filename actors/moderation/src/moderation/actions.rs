//! Actions of moderators: take-downs, suspensions, decisions about pending accounts, and bars of hashtags.

use base::accounts::api::{RejectAccount, SetStanding, Standing, UserId};
use base::page::PageLimit;
use chat::chat::api::{ResetConversation, RestoreMessage, TakeDownMessage};
use entity::builtin::prelude::*;
use entity::limits::SCAN_ROWS_MAX;
use files::media::api::{FileId, LibraryId, RestoreFile, TakeDownFile};
use social::posts::api::{AuthorId, BarTag, RestorePost, TagName, TakeDownPost};

use crate::moderation::cases::{close_case, copies, dismiss_case, erase_evidence, unlist_case};
use crate::moderation::moderators::{
    BarredHashtag, Bars, Cases, Cx, FileHolds, Moderation, ModerationCaller, TakeDownRow,
    TakeDowns, authorize, end_invitations, has_role, problems,
};
use crate::moderation::types::{
    ActionError, CASE_REPORTS_MAX, COMMENT_CHARS_MAX, CaseState, FileRef, LoggedAction,
    LoggedChange, ModerationAction, ModerationId, ReportSubject, SUBJECT_KEY_MIN, SubjectKey,
};

const GONE: &NoteSubjectGone = &NoteSubjectGone {};

/// Logs an action of the caller, closes the case, and sends the commands that carry the action out. A repeated
/// dismissal, take-down or restoration changes nothing.
#[data]
pub struct TakeAction {
    pub action: ModerationAction,
    pub subject: ReportSubject,
    /// The account that the subject is or belongs to; none if the subject is deleted.
    pub owner: Option<UserId>,
    /// Files that are taken down with it, at most as many as a post or message has.
    pub files: Vec<FileRef>,
    /// At most [`COMMENT_CHARS_MAX`] characters.
    pub note: String,
}

#[handlers(actions)]
impl Moderation {
    #[command(4, frees_space)]
    fn take_action(&mut self, take: TakeAction, cx: &mut Context) -> Result<(), ActionError> {
        use ModerationAction::{Approve, Dismiss, Reject, Restore, Suspend, TakeDown, Unsuspend};
        let actor = ModerationCaller::of(cx).ok_or(ActionError::NoModerator)?;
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

    /// Comes back when the subject of an action was deleted meanwhile. Changes nothing.
    #[command(5)]
    fn note_subject_gone(&mut self) {}

    /// Bars a hashtag: it does not trend, is not suggested, and its page is empty. Its posts stay. For moderators. A repeat
    /// changes nothing.
    #[command(14, json)]
    fn bar_hashtag(
        &mut self,
        cx: &mut Context,
        /// The hashtag.
        tag: TagName,
        /// The reason, for the log: at most 500 characters.
        #[serde(default)]
        #[schemars(length(max = COMMENT_CHARS_MAX))]
        note: String,
    ) -> Result<(), ActionError> {
        let actor = ModerationCaller::of(cx).ok_or(ActionError::NoModerator)?;
        check_note(&note)?;
        if cx.get::<Bars>(&tag).is_some() {
            return Ok(());
        }

        let row = BarredHashtag { tag: tag.clone(), note, created_at: cx.now() };
        cx.put::<Bars>(&tag, &row);
        actor.log(LoggedChange::TagBarred(row.tag), None, row.note, cx);
        cx.send(&tag, &BarTag { is_barred: true });
        Ok(())
    }

    /// Lifts the bar of a hashtag. For moderators. A repeat changes nothing.
    #[command(15, frees_space, json)]
    fn unbar_hashtag(
        &mut self,
        cx: &mut Context,
        /// The hashtag.
        tag: TagName,
    ) -> Result<(), ActionError> {
        let actor = ModerationCaller::of(cx).ok_or(ActionError::NoModerator)?;
        let Some(row) = cx.get::<Bars>(&tag) else { return Ok(()) };

        cx.remove::<Bars>(&tag);
        actor.log(LoggedChange::TagUnbarred(row.tag), None, String::new(), cx);
        cx.send(&tag, &BarTag { is_barred: false });
        Ok(())
    }

    /// Lists the barred hashtags in alphabetical order. For moderators.
    #[query(9, json)]
    fn list_barred_hashtags(
        &self,
        cx: &Context,
        /// The `next` of the page before; the first page when not given.
        cursor: Option<TagName>,
        /// Most hashtags wanted: 1 to 100, 20 when not given.
        #[serde(default)]
        limit: PageLimit,
    ) -> BarredHashtagPage {
        let page = cx.page::<Bars>(cursor.as_ref(), limit.items()).map(|it| it.1);
        BarredHashtagPage { items: page.items, next: page.next }
    }
}

impl TakeAction {
    fn check(&self, actor: ModerationCaller, cx: &Cx<'_>) -> Result<(), ActionError> {
        check_note(&self.note)?;
        let ModerationCaller::Moderator(moderator) = actor else { return Ok(()) };
        // A subject stays the moderator's own after it was deleted or handed over.
        let owner = self.owner.or(self.subject.owner());
        if owner == Some(moderator)
            || copies(self.subject, cx).iter().any(|(_, it)| it.content.owner == moderator)
        {
            return Err(ActionError::OwnSubject);
        }
        let is_suspension =
            matches!(self.action, ModerationAction::Suspend | ModerationAction::Unsuspend);
        if is_suspension && owner.is_some_and(|it| has_role(it, cx)) {
            return Err(ActionError::OfModerator);
        }
        Ok(())
    }
}

fn check_note(note: &str) -> Result<(), ActionError> {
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

// Barring of hashtags by moderators. Each decision is logged here, and the service of posts carries it out.

/// Some barred hashtags.
#[data(json)]
pub struct BarredHashtagPage {
    /// At most as many as wanted.
    pub items: Vec<BarredHashtag>,
    /// The cursor of the next page, if there is one.
    pub next: Option<TagName>,
}

#[operation(errors(problems(ActionError::PROBLEMS)))]
async fn bar_hashtag(request: &BarHashtag, cx: &RequestContext) -> Result<(), Problem> {
    authorize(cx).await?;
    cx.call(&ModerationId::ONLY, request).await
}

#[operation(errors(BarHashtag::problems()))]
async fn unbar_hashtag(request: &UnbarHashtag, cx: &RequestContext) -> Result<(), Problem> {
    authorize(cx).await?;
    cx.call(&ModerationId::ONLY, request).await
}

#[operation(errors(problems(&[])))]
async fn list_barred_hashtags(
    request: &ListBarredHashtags,
    cx: &RequestContext,
) -> Result<BarredHashtagPage, Problem> {
    authorize(cx).await?;
    cx.ask(&ModerationId::ONLY, request).await
}

//! Moderation entity: moderators, their actions, and the log. `cases` and `invitations` have its other handlers.

use base::accounts::api::{RejectAccount, SetStanding, Standing, UserId};
use base::page::{PageLimit, page};
use chat::chat::api::{ResetConversation, RestoreMessage, TakeDownMessage};
use entity::builtin::prelude::*;
use entity::limits::SCAN_ROWS_MAX;
use files::media::api::{FileId, LibraryId, RestoreFile, TakeDownFile};
use social::posts::api::{AuthorId, BarTag, RestorePost, TagName, TakeDownPost};

use crate::moderation::access::{authorize, problems};
use crate::moderation::cases::{
    Cases, Copies, CopiesByOwner, OpenCases, ReportCounts, ReportedFiles, close_case, copies,
    dismiss_case, erase_evidence,
};
use crate::moderation::invitations::{Invitations, InvitationsByModerator, end_invitations};
use crate::moderation::refusals::{ActionError, ModeratorError};
use crate::moderation::types::{CASE_REPORTS_MAX, COMMENT_CHARS_MAX, TakeAction};
use crate::moderation::values::{
    CaseState, FileRef, LoggedAction, LoggedChange, ModerationAction, ModerationEntry,
    ModerationId, ReportCase, ReportSubject, SUBJECT_KEY_MIN, SubjectKey,
};

/// The moderation of the site. All of it is in tables.
#[data]
#[derive(Default)]
pub struct Moderation {}

pub(super) type Cx<'a> = Context<'a, Moderation>;

tables! {
    /// The accounts with the role of a moderator.
    1: pub(super) Moderators "moderators": UserId => ();
    /// The log, oldest first. Entries are never removed.
    2: pub(super) Log "log": Id => ModerationEntry;
    /// The subjects that are taken down, and the accounts and conversations whose closed case still has evidence.
    6: pub(super) TakeDowns "take_downs": SubjectKey => TakeDownRow;
    /// For each file, the take-downs that include it. A file of two posts comes back only with the second.
    7: pub(super) FileHolds "file_holds": (FileId, SubjectKey) => ();
    /// The barred hashtags with the reasons.
    13: pub(super) Bars "bars": TagName => BarredHashtag;
}

/// The caller of a command that needs the role.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum Actor {
    Operator,
    Moderator(UserId),
}

impl Actor {
    /// The caller, if it is the operator or has the role.
    pub(super) fn of(cx: &Cx<'_>) -> Option<Self> {
        match *cx.caller() {
            Caller::Operator => Some(Self::Operator),
            Caller::Account(id) => has_role(UserId(id), cx).then_some(Self::Moderator(UserId(id))),
            Caller::Anyone | Caller::Entity(_) | Caller::Itself => None,
        }
    }

    pub(super) fn moderator(self) -> Option<UserId> {
        match self {
            Self::Operator => None,
            Self::Moderator(user) => Some(user),
        }
    }

    /// Appends an entry to the log.
    pub(super) fn log(
        self,
        change: LoggedChange,
        user: Option<UserId>,
        note: String,
        cx: &mut Cx<'_>,
    ) {
        let (id, created_at, moderator) = (cx.id(), cx.now(), self.moderator());
        cx.put::<Log>(&id, &ModerationEntry { id, created_at, moderator, change, user, note });
    }
}

pub(super) fn has_role(user: UserId, cx: &Cx<'_>) -> bool {
    cx.get::<Moderators>(&user).is_some()
}

#[actor(
    "moderation.desk", key = ModerationId, tables(Moderators, Log, Cases, OpenCases, ReportCounts,
    TakeDowns, FileHolds, Invitations, ReportedFiles, InvitationsByModerator, Copies, CopiesByOwner,
    Bars), handlers(cases, invitations, registration)
)]
impl Moderation {
    /// Grants or revokes the role of a moderator. For the operator. A repeat changes nothing.
    #[command(1, frees_space)]
    fn set_moderator(
        &mut self,
        cx: &mut Context,
        user: UserId,
        /// Whether it has the role from now on.
        is_moderator: bool,
    ) -> Result<(), ModeratorError> {
        if Actor::of(cx) != Some(Actor::Operator) {
            return Err(ModeratorError::NoModerator);
        }
        if has_role(user, cx) == is_moderator {
            return Ok(());
        }

        let change = if is_moderator {
            cx.put::<Moderators>(&user, &());
            LoggedChange::RoleGranted
        } else {
            cx.remove::<Moderators>(&user);
            end_invitations(user, cx);
            LoggedChange::RoleRevoked
        };
        Actor::Operator.log(change, Some(user), String::new(), cx);
        Ok(())
    }

    /// Removes the role of a deleted account.
    #[command(2, frees_space)]
    fn forget_moderator(&mut self, cx: &mut Context, user: UserId) {
        if has_role(user, cx) {
            cx.remove::<Moderators>(&user);
            end_invitations(user, cx);
        }
    }

    /// Asks whether an account has the role of a moderator.
    #[query(1)]
    fn is_moderator(&self, cx: &Context, user: UserId) -> bool {
        has_role(user, cx)
    }

    /// Asks for the moderators, in the order of their ids.
    #[query(2)]
    fn page_moderators(
        &self,
        cx: &Context,
        cursor: Option<UserId>,
        limit: PageLimit,
    ) -> Page<UserId, UserId> {
        cx.page::<Moderators>(cursor.as_ref(), limit.items()).map(|it| it.0)
    }

    /// Asks for entries of the log, newest first.
    #[query(5)]
    fn page_moderation_log(
        &self,
        cx: &Context,
        cursor: Option<Id>,
        limit: PageLimit,
    ) -> Page<ModerationEntry, Id> {
        let (before, limit) = (cursor.unwrap_or(Id::MAX), limit.items());
        Page::of_rows(cx.scan_back::<Log>(&before, limit + 1), limit).map(|it| it.1)
    }

    #[command(4, frees_space)]
    fn take_action(&mut self, take: TakeAction, cx: &mut Context) -> Result<(), ActionError> {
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
        let actor = Actor::of(cx).ok_or(ActionError::NoModerator)?;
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
        let actor = Actor::of(cx).ok_or(ActionError::NoModerator)?;
        let Some(row) = cx.get::<Bars>(&tag) else { return Ok(()) };

        cx.remove::<Bars>(&tag);
        actor.log(LoggedChange::TagUnbarred(row.tag), None, String::new(), cx);
        cx.send(&tag, &BarTag { is_barred: false });
        Ok(())
    }

    #[query(9)]
    fn list_barred_hashtags(&self, asked: ListBarredHashtags, cx: &Context) -> BarredHashtagPage {
        let limit = asked.limit.items();
        let mut rows = match &asked.cursor {
            Some(cursor) => cx.scan::<Bars>(cursor, limit + 2),
            None => cx.scan_all::<Bars>(limit + 1),
        };
        rows.retain(|(tag, _)| Some(tag) != asked.cursor.as_ref());
        let (rows, next) = page(rows, limit);
        BarredHashtagPage { items: rows.into_iter().map(|it| it.1).collect(), next }
    }
}

// Actions: take-downs, suspensions and decisions about pending accounts.

const GONE: &NoteSubjectGone = &NoteSubjectGone {};

/// A take-down, as a restoration has to undo it.
#[data]
pub(super) struct TakeDownRow {
    /// The files that went with the subject.
    files: Vec<FileRef>,
    /// Its case among those that are taken down, if it was reported.
    case: Option<Id>,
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

// Barring of hashtags by moderators. Each decision is logged here, and the service of posts carries it out.

/// Some barred hashtags.
#[data(json)]
pub struct BarredHashtagPage {
    /// At most as many as wanted.
    pub items: Vec<BarredHashtag>,
    /// The cursor of the next page, if there is one.
    pub next: Option<TagName>,
}

/// A barred hashtag.
#[data(json)]
pub struct BarredHashtag {
    /// The hashtag.
    pub tag: TagName,
    /// What the moderator wrote, at most 500 characters.
    pub note: String,
    /// When it was barred.
    pub created_at: Time,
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

/// Lists the barred hashtags in alphabetical order. For moderators.
#[operation(errors(problems(&[])))]
async fn list_barred_hashtags(
    cx: &RequestContext,
    /// The `next` of the page before; the first page when not given.
    cursor: Option<TagName>,
    /// Most hashtags wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<BarredHashtagPage, Problem> {
    authorize(cx).await?;
    cx.ask(&ModerationId::ONLY, request).await
}

//! Moderation entity: its tables, the moderators, and the log.
//!
//! The operator may moderate, and so may active accounts with the role of a moderator.

use base::accounts::api::{ReadStanding, Standing, UserId};
use base::page::PageLimit;
use entity::builtin::prelude::*;
use entity::operation::NO_ACCOUNT;
use files::media::api::FileId;
use social::posts::api::TagName;

use crate::moderation::inspect::SubjectContent;
use crate::moderation::types::{
    FileRef, InvitationCode, LoggedChange, MODERATOR_INVITATIONS_MAX, ModerationEntry,
    ModerationId, ModeratorError, ReportCase, ReportSubject, SUBJECT_KEY_MIN, SiteInvitation,
    SubjectKey,
};

/// The moderation of the site. All of it is in tables.
#[data]
#[derive(Default)]
pub struct Moderation {}

pub(super) type Cx<'a> = Context<'a, Moderation>;

tables! {
    /// The accounts with the role of a moderator.
    1: pub Moderators "moderators": UserId => ();
    /// The log, oldest first. Entries are never removed.
    2: pub Log "log": Id => ModerationEntry;
    /// The cases by state, and by the time when they got it.
    3: pub Cases "cases": (u8, Id) => ReportCase;
    /// The open case of each subject that has one.
    4: pub OpenCases "open_cases": SubjectKey => OpenCaseRow;
    /// The number of open reports of each reporter that has some.
    5: pub ReportCounts "report_counts": UserId => u32;
    /// The subjects that are taken down, and the accounts and conversations whose closed case still has evidence.
    6: pub TakeDowns "take_downs": SubjectKey => TakeDownRow;
    /// For each file, the take-downs that include it. A file of two posts is restored only with the second.
    7: pub FileHolds "file_holds": (FileId, SubjectKey) => ();
    /// The invitations, oldest first. Those that are used up stay until they expire.
    8: pub Invitations "invitations": InvitationCode => SiteInvitation;
    /// For each file, the subjects whose open case or evidence includes it.
    9: pub ReportedFiles "reported_files": (FileId, SubjectKey) => ();
    /// The invitations of each moderator.
    10: pub InvitationsByModerator "invitations_by_moderator": (UserId, InvitationCode) => ();
    /// The copies of each subject.
    11: pub Copies "copies": (SubjectKey, Id) => CaseEvidence;
    /// The copies of each account's content, with their subjects.
    12: pub CopiesByOwner "copies_by_owner": (UserId, Id) => ReportSubject;
    /// The barred hashtags with the reasons.
    13: pub Bars "bars": TagName => BarredHashtag;
}

/// Index entry of an open case.
#[data]
pub struct OpenCaseRow {
    /// Its place in the queue.
    pub(super) id: Id,
    /// The files that its subject had at any of the reports.
    pub(super) files: Vec<FileId>,
}

/// A take-down, as a restoration has to undo it.
#[data]
pub struct TakeDownRow {
    /// The files that were taken down with the subject.
    pub(super) files: Vec<FileRef>,
    /// Its case among those that are taken down, if it was reported.
    pub(super) case: Option<Id>,
}

/// A subject as it was reported.
#[data(json)]
pub struct CaseEvidence {
    /// Its texts and files at that time.
    pub content: SubjectContent,
    /// When it was reported.
    pub created_at: Time,
    /// When this copy is erased, unless its report is dismissed.
    pub expires_at: Time,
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

/// The caller of a command that needs the role.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum ModerationCaller {
    Operator,
    Moderator(UserId),
}

impl ModerationCaller {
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
    Bars), handlers(actions, cases, invitations, registration)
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
        if ModerationCaller::of(cx) != Some(ModerationCaller::Operator) {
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
        ModerationCaller::Operator.log(change, Some(user), String::new(), cx);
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

    /// Checks whether an account has the role of a moderator.
    #[query(1)]
    fn is_moderator(&self, cx: &Context, user: UserId) -> bool {
        has_role(user, cx)
    }

    /// Reads the moderators, in the order of their ids.
    #[query(2)]
    fn page_moderators(
        &self,
        cx: &Context,
        cursor: Option<UserId>,
        limit: PageLimit,
    ) -> Page<UserId, UserId> {
        cx.page::<Moderators>(cursor.as_ref(), limit.items()).map(|it| it.0)
    }

    /// Reads entries of the log, newest first.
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

    /// Checks whether an open case or the evidence of a closed one includes a file.
    #[query(6)]
    fn is_file_reported(&self, cx: &Context, file: FileId) -> bool {
        let rows = cx.scan::<ReportedFiles>(&(file, SUBJECT_KEY_MIN), 1);
        rows.iter().any(|(key, ())| key.0 == file)
    }
}

/// Removes the invitations of an account that may no longer moderate.
pub(super) fn end_invitations(moderator: UserId, cx: &mut Cx<'_>) {
    for code in codes_of(moderator, cx) {
        remove_invitation(code, Some(moderator), cx);
    }
}

pub(super) fn codes_of(moderator: UserId, cx: &Cx<'_>) -> Vec<InvitationCode> {
    let first = (moderator, InvitationCode(Id::MIN));
    let rows = cx.scan::<InvitationsByModerator>(&first, MODERATOR_INVITATIONS_MAX).into_iter();
    rows.filter_map(|((user, code), ())| (user == moderator).then_some(code)).collect()
}

pub(super) fn remove_invitation(code: InvitationCode, moderator: Option<UserId>, cx: &mut Cx<'_>) {
    cx.remove::<Invitations>(&code);
    if let Some(moderator) = moderator {
        cx.remove::<InvitationsByModerator>(&(moderator, code));
    }
}

/// Refuses callers that may not moderate. It reads no cache, so a suspension or a lost role counts at once.
pub(super) async fn authorize(cx: &RequestContext) -> Result<(), Problem> {
    if *cx.caller() == Caller::Operator {
        return Ok(());
    }
    let user = UserId(cx.account()?);
    if may_moderate(user, cx).await? { Ok(()) } else { Err(ModeratorError::NoModerator.into()) }
}

/// Whether an account is an active moderator.
pub(super) async fn may_moderate(user: UserId, cx: &RequestContext) -> Result<bool, Problem> {
    Ok(cx.ask(&ModerationId::ONLY, &IsModerator { user }).await?
        && cx.try_ask(&user, &ReadStanding {}).await? == Ok(Standing::Active))
}

/// The problems of an operation that calls [`authorize`], and has some of its own.
pub(super) fn problems(own: &[ProblemClass]) -> Vec<ProblemClass> {
    let mut all = [&[NO_ACCOUNT][..], ModeratorError::PROBLEMS, own].concat();
    all.sort_unstable();
    all.dedup();
    all
}

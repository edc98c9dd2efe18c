//! Limits, ids, subjects, reports, actions, log entries and refusals of moderation.

use base::accounts::api::UserId;
use chat::chat::api::{ConversationId, Seq};
use entity::builtin::prelude::*;
use files::media::api::FileId;
use social::posts::api::{PostRef, TagName};

/// Longest comment of a report or note of an action, in characters: a few sentences.
pub const COMMENT_CHARS_MAX: usize = 500;

/// Most open reports of one reporter. Bounds what one account can put into the queue.
pub const OPEN_REPORTS_MAX: u32 = 20;

/// Most reports of one case. They fit into one row.
pub const CASE_REPORTS_MAX: usize = 20;

/// Most cases of one page. They fit into one answer.
pub const PAGE_CASES_MAX: usize = 20;

/// Most uses of one invitation.
pub const INVITATION_USES_MAX: u32 = 10_000;

/// Most invitations of one moderator. One command removes them all when the moderator leaves.
pub const MODERATOR_INVITATIONS_MAX: usize = 500;

/// Longest validity of an invitation, in hours: a year.
pub const INVITATION_HOURS_MAX: u32 = 366 * 24;

/// Validity of an invitation when none is given, in hours: a week.
pub const INVITATION_HOURS_DEFAULT: u32 = 7 * 24;

/// Most accounts of one `AddAccounts`. Each takes two rows.
pub const ADDED_ACCOUNTS_MAX: usize = 500;

/// Names the moderation entity, of which there is one.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct ModerationId(pub u8);

/// Names the list of accounts, of which there is one.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct AccountListId(pub u8);

/// An invitation code: the time when it was made, and 64 random bits.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct InvitationCode(pub Id);

entity::key! { ModerationId(u8) AccountListId(u8) InvitationCode(Id) }

impl ModerationId {
    /// The only one.
    pub const ONLY: Self = Self(0);
}

impl AccountListId {
    /// The only one.
    pub const ONLY: Self = Self(0);
}

/// The target of a report or an action.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub enum ReportSubject {
    /// A post or a comment.
    Post(PostRef),
    /// A chat message.
    Message(MessageRef),
    /// An uploaded file.
    File(FileRef),
    /// An account.
    Account(UserId),
    /// The name, topic, category and picture of a group or channel.
    Conversation(ConversationId),
}

/// A chat message with its conversation.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub struct MessageRef {
    /// The conversation.
    pub conversation: ConversationId,
    /// Its place in the conversation.
    pub seq: Seq,
}

/// A file with its owner.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub struct FileRef {
    /// Who uploaded it.
    pub owner: UserId,
    /// The file.
    pub file: FileId,
}

/// A [`ReportSubject`] as the key of a row.
pub(super) type SubjectKey = (u8, (Id, Id));

/// Before the key of every subject.
pub(super) const SUBJECT_KEY_MIN: SubjectKey = (0, (Id::MIN, Id::MIN));

impl ReportSubject {
    /// The account that it is or belongs to. Messages and conversations do not name it.
    pub(super) fn owner(self) -> Option<UserId> {
        match self {
            Self::Post(PostRef { author: user, .. })
            | Self::File(FileRef { owner: user, .. })
            | Self::Account(user) => Some(user),
            Self::Message(_) | Self::Conversation(_) => None,
        }
    }

    pub(super) fn key(self) -> SubjectKey {
        match self {
            Self::Post(it) => (1, (it.author.0, it.post.0)),
            Self::Message(it) => (2, (it.conversation.0, Id(it.seq.0.into()))),
            Self::File(it) => (3, (it.owner.0, it.file.0)),
            Self::Account(user) => (4, (user.0, Id::MIN)),
            Self::Conversation(it) => (5, (it.0, Id::MIN)),
        }
    }
}

/// Category of a report.
#[data(json)]
#[derive(Copy)]
pub enum ReportReason {
    /// Advertising, fraud or mass posting.
    Spam,
    /// Harassment, threats or hate.
    Abuse,
    /// Illegal content.
    Illegal,
    /// Anything else that breaks the rules of the site.
    Other,
}

/// One user's report of a subject.
#[data(json)]
pub struct UserReport {
    /// Who reported it.
    pub reporter: UserId,
    /// Its category.
    pub reason: ReportReason,
    /// What the reporter wrote, at most 500 characters.
    pub comment: String,
    /// When it was reported.
    pub created_at: Time,
}

/// A case: a subject with its reports.
#[data]
pub struct ReportCase {
    pub subject: ReportSubject,
    /// Oldest first, at most 20.
    pub reports: Vec<UserReport>,
}

/// State of a case. Cases that are dismissed, or whose subject is restored, are removed.
#[data(json)]
#[derive(Copy, Default)]
pub enum CaseState {
    /// It waits for a moderator.
    #[default]
    Open,
    /// Its subject was taken down or suspended. The case of an account or a conversation goes with its evidence.
    TakenDown,
}

/// An action of a moderator on a subject.
#[data(json)]
#[derive(Copy)]
pub enum ModerationAction {
    /// Removes the open reports of any subject.
    Dismiss,
    /// Hides a post, message or file with its attachments, and closes its reports. A conversation loses its name, topic,
    /// category, picture and custom fields for good.
    TakeDown,
    /// Undoes a take-down.
    Restore,
    /// Suspends an active account, and closes its reports.
    Suspend,
    /// Undoes a suspension.
    Unsuspend,
    /// Activates a pending account.
    Approve,
    /// Deletes a pending account, and frees its handle.
    Reject,
}

/// The change that a log entry records.
#[data(json)]
pub enum LoggedChange {
    /// An action on a subject.
    Moderated(LoggedAction),
    /// An account became a moderator.
    RoleGranted,
    /// An account is no longer a moderator.
    RoleRevoked,
    /// An invitation was made.
    InvitationCreated(InvitationCode),
    /// An invitation was revoked.
    InvitationRevoked(InvitationCode),
    /// A hashtag was barred.
    TagBarred(TagName),
    /// The bar of a hashtag was lifted.
    TagUnbarred(TagName),
}

/// An action with its subject.
#[data(json)]
#[derive(Copy)]
pub struct LoggedAction {
    /// The action.
    pub action: ModerationAction,
    /// Its subject.
    pub subject: ReportSubject,
}

/// An entry of the moderation log.
#[data(json)]
pub struct ModerationEntry {
    /// Its id. Later entries have larger ids.
    pub id: Id,
    /// When it happened.
    pub created_at: Time,
    /// The moderator; none for the operator.
    pub moderator: Option<UserId>,
    /// What changed.
    pub change: LoggedChange,
    /// The account that it concerns: the subject or its owner, if that is known.
    pub user: Option<UserId>,
    /// What the moderator wrote, at most 500 characters.
    pub note: String,
}

/// An invitation.
#[data(json)]
#[derive(Copy)]
pub struct SiteInvitation {
    /// What is given at registration.
    pub code: InvitationCode,
    /// The moderator who made it; none for the operator.
    pub moderator: Option<UserId>,
    /// Accounts that were registered with it.
    pub uses: u32,
    /// Most accounts that can be registered with it.
    pub uses_max: u32,
    /// From then on it is invalid.
    pub expires_at: Time,
}

refusals! {
    /// Why a caller may not moderate.
    pub ModeratorError {
        NoModerator => 403 "moderator_required" "Only moderators and the operator may do this.",
    }

    /// Why a report is not accepted.
    pub ReportError {
        SubjectUnknown => 404 "subject_unknown" "There is no such post, message, file or account.",
        CommentSize { chars: u64 } => 422 "report_comment_size" "The comment has {chars} characters; use at most {COMMENT_CHARS_MAX}.",
        Repeated => 409 "report_repeated" "You have reported this already; a moderator will review it.",
        CaseFull => 409 "report_case_full" "This has {CASE_REPORTS_MAX} open reports already; a moderator will review it.",
        Limit => 409 "report_limit" "You have {OPEN_REPORTS_MAX} open reports; wait until a moderator has reviewed some.",
    }

    /// Why an action is not taken.
    pub ActionError {
        NoModerator => 403 "moderator_required" "Only moderators and the operator may do this.",
        SubjectUnknown => 404 "subject_unknown" "There is no such post, message, file or account.",
        NoteSize { chars: u64 } => 422 "moderation_note_size" "The note has {chars} characters; use at most {COMMENT_CHARS_MAX}.",
        Mismatch => 422 "moderation_action_mismatch" "The action does not apply to this subject: content is taken down and restored; accounts are suspended, unsuspended, approved and rejected.",
        Standing => 409 "moderation_standing" "The action does not apply to the account's standing: only pending accounts are approved or rejected, and they are not suspended.",
        OwnSubject => 403 "moderation_own_subject" "Moderators cannot decide about their own account or content; ask another moderator or the operator.",
        OfModerator => 403 "moderation_of_moderator" "Only the operator may suspend or unsuspend a moderator.",
        Unfinished => 503 "moderation_unfinished" "The action is logged and has not taken effect yet; repeat the request.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster is being upgraded; this is possible once the operator has finalized it.",
        Irreversible => 422 "moderation_irreversible" "The name of a conversation is not restored; its admins can set a new one.",
    }

    /// Why no invitation is made or revoked.
    pub SiteInvitationError {
        NoModerator => 403 "moderator_required" "Only moderators and the operator may do this.",
        Uses => 422 "invitation_uses" "An invitation has 1 to {INVITATION_USES_MAX} uses.",
        Hours => 422 "invitation_hours" "An invitation is valid for 1 to {INVITATION_HOURS_MAX} hours.",
        Unknown => 404 "invitation_unknown" "There is no such invitation; it may have expired or been revoked.",
        Limit => 409 "invitation_limit" "You have {MODERATOR_INVITATIONS_MAX} invitations; revoke some, or wait until they expire.",
    }

    /// Why the site admits no new account.
    pub NotAdmittedError {
        Closed => 403 "registration_closed" "This site does not accept new accounts.",
        InvitationRequired => 403 "invitation_required" "This site accepts new accounts by invitation only; send a code as `invitation`.",
        InvitationInvalid => 403 "invitation_invalid" "The invitation code is wrong, used up, expired or revoked; ask for a new one.",
        ReasonSize { chars: u64 } => 422 "registration_reason_size" "The reason has {chars} characters; use at most {COMMENT_CHARS_MAX}.",
    }
}

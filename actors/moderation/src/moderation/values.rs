//! Values of the contract of moderation: ids, subjects, reports, actions and log entries.

use base::accounts::api::UserId;
use chat::chat::api::{ConversationId, Seq};
use entity::builtin::prelude::*;
use files::media::api::FileId;
use social::posts::api::{PostRef, TagName};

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

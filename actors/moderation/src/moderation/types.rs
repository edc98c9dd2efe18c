//! Shared types of moderation: ids, limits, replies and refusals.

use base::accounts::api::{Standing, UserId};
use entity::data;
use files::media::api::FileId;

use crate::moderation::values::{
    FileRef, InvitationCode, ModerationAction, ReportReason, ReportSubject, SiteInvitation,
};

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

/// Some invitations.
#[data(json)]
pub struct SiteInvitationPage {
    /// At most as many as wanted.
    pub items: Vec<SiteInvitation>,
    /// The cursor of the next page, if there is one.
    pub next: Option<InvitationCode>,
}

/// An account in the list.
#[data]
pub struct ListedAccount {
    pub user: UserId,
    pub standing: Standing,
    /// What it wrote at registration while it is pending, at most 500 characters.
    pub reason: Option<String>,
}

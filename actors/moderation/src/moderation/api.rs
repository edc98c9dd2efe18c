//! Contract of moderation: commands, queries, and limits.

use base::accounts::api::{Standing, UserId};
use base::page::PageLimit;
use base::sagas::api::SagaId;
use entity::{Id, contract, data};
use files::media::api::FileId;

pub use crate::moderation::cases::{
    AddReportWithEvidence, CaseEvidence, EVIDENCE_BYTES_MAX, EVIDENCE_TTL, EraseEvidence,
    EraseOwner, EvidenceList, ExpireEvidence, IsEvidenceKept, OwnReport, OwnReports,
    PageOwnReports, ReadEvidence,
};
pub use crate::moderation::desk::{
    BarHashtag, BarredHashtag, BarredHashtagPage, ListBarredHashtags, UnbarHashtag,
};
pub use crate::moderation::file_access::{file_audience, video_audience};
pub use crate::moderation::migration::{
    IsMigrated, MigrationId, NoteScanProgress, ReadScanProgress, ScanProgress,
};
pub use crate::moderation::refusals::{
    ActionError, ModeratorError, NotAdmittedError, ReportError, SiteInvitationError,
};
pub use crate::moderation::registration::{BeginRegistration, RegistrationBasis};
pub use crate::moderation::values::*;

contract! {
    /// The family of the one entity that has moderators, reports, invitations and the log.
    pub Desks(DeskId) "moderation.desk" {
        commands {
            #[frees_space]
            1: SetModerator -> () | ModeratorError,
            #[frees_space]
            2: ForgetModerator -> (),
            3: AddReport -> () | ReportError,
            #[frees_space]
            4: TakeAction -> () | ActionError,
            5: NoteSubjectGone -> (),
            6: AddInvitation -> SiteInvitation | SiteInvitationError,
            #[frees_space]
            7: RevokeSiteInvitation -> () | SiteInvitationError,
            8: RedeemInvitation -> () | NotAdmittedError,
            9: RefundInvitation -> (),
            #[frees_space]
            10: ExpireInvitation -> (),
            11: AddReportWithEvidence -> () | ReportError,
            #[frees_space]
            12: ExpireEvidence -> (),
            #[frees_space]
            13: EraseEvidence -> bool,
            14: BarHashtag -> () | ActionError,
            #[frees_space]
            15: UnbarHashtag -> () | ActionError,
            16: BeginRegistration -> SagaId | NotAdmittedError,
            #[frees_space]
            17: EraseOwner -> (),
        }
        queries {
            1: IsModerator -> bool,
            2: PageModerators -> ModeratorIds,
            3: PageCases -> CasePage,
            4: ListSiteInvitations -> SiteInvitationPage,
            5: PageModerationLog -> ModerationEntries,
            6: IsFileReported -> bool,
            7: IsEvidenceKept -> bool,
            8: ReadEvidence -> EvidenceList,
            9: ListBarredHashtags -> BarredHashtagPage,
            20: PageOwnReports -> OwnReports,
        }
    }

    /// The family of the one entity that lists all accounts.
    pub AccountLists(AccountListId) "moderation.accounts" {
        commands {
            1: AddAccounts -> (),
            2: NoteStanding -> (),
            3: NoteApplication -> (),
            #[frees_space]
            4: RemoveAccount -> (),
            // Command 5, query 2 and table 2 are retired.
        }
        queries {
            1: PageAccounts -> ListedAccounts,
        }
    }
}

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

/// Most accounts of one [`AddAccounts`]. Each takes two rows.
pub const ADDED_ACCOUNTS_MAX: usize = 500;

/// Grants or revokes the role of a moderator. For the operator. A repeat changes nothing.
#[data]
pub struct SetModerator {
    /// The account.
    pub user: UserId,
    /// Whether it has the role from now on.
    pub is_moderator: bool,
}

/// Removes the role of a deleted account.
#[data]
pub struct ForgetModerator {
    /// The account.
    pub user: UserId,
}

/// Adds a report to the open case of its subject. Whether the reporter may see the subject is not checked here.
#[data]
pub struct AddReport {
    /// Who reports it.
    pub reporter: UserId,
    /// What is reported.
    pub subject: ReportSubject,
    /// Its files, at most as many as a post or message has. Moderators may fetch them while the case is open.
    pub files: Vec<FileId>,
    /// The category.
    pub reason: ReportReason,
    /// At most [`COMMENT_CHARS_MAX`] characters.
    pub comment: String,
}

/// Logs an action of the caller, closes the case, and sends the commands that carry the action out. A repeated
/// dismissal, take-down or restoration changes nothing.
#[data]
pub struct TakeAction {
    /// The action.
    pub action: ModerationAction,
    /// Its subject.
    pub subject: ReportSubject,
    /// The account that the subject is or belongs to; none if the subject is deleted.
    pub owner: Option<UserId>,
    /// Files that are taken down with it, at most as many as a post or message has.
    pub files: Vec<FileRef>,
    /// At most [`COMMENT_CHARS_MAX`] characters.
    pub note: String,
}

/// Comes back to the desk when the subject of an action was deleted meanwhile. Changes nothing.
#[data]
pub struct NoteSubjectGone {}

/// Makes an invitation of the caller.
#[data]
pub struct AddInvitation {
    /// The random part of its code.
    pub bits: u64,
    /// 1 to [`INVITATION_USES_MAX`].
    pub uses_max: u32,
    /// How long it is valid: 1 to [`INVITATION_HOURS_MAX`].
    pub hours: u32,
}

/// Revokes an invitation. Accounts that were registered with it stay.
#[data]
pub struct RevokeSiteInvitation {
    /// Its code.
    pub code: InvitationCode,
}

/// Takes one use of an invitation.
#[data]
pub struct RedeemInvitation {
    /// Its code.
    pub code: InvitationCode,
}

/// Gives a use back, because the registration has failed.
#[data]
pub struct RefundInvitation {
    /// Its code.
    pub code: InvitationCode,
}

/// Removes an invitation that has expired. The desk sends this to itself.
#[data]
pub struct ExpireInvitation {
    /// Its code.
    pub code: InvitationCode,
}

/// Asks whether an account has the role of a moderator.
#[data]
pub struct IsModerator {
    /// The account.
    pub user: UserId,
}

/// Asks whether an open case or the evidence of a closed one includes a file.
#[data]
pub struct IsFileReported {
    /// The file.
    pub file: FileId,
}

/// Asks for the moderators, in the order of their ids.
#[data]
pub struct PageModerators {
    /// The `next` of the page before.
    pub cursor: Option<UserId>,
    /// Most items wanted.
    pub limit: PageLimit,
}

/// Some moderators.
#[data]
pub struct ModeratorIds {
    /// At most as many as wanted.
    pub users: Vec<UserId>,
    /// The cursor of the next page, if there is one.
    pub next: Option<UserId>,
}

/// Asks for cases: open ones oldest first, others newest first.
#[data]
pub struct PageCases {
    /// Which ones.
    pub state: CaseState,
    /// The `next` of the page before.
    pub cursor: Option<Id>,
    /// Most items wanted.
    pub limit: PageLimit,
}

/// Some cases.
#[data]
pub struct CasePage {
    /// At most as many as wanted, and at most [`PAGE_CASES_MAX`].
    pub cases: Vec<ReportCase>,
    /// The cursor of the next page, if there is one.
    pub next: Option<Id>,
}

/// Lists the invitations that are neither expired nor revoked, newest first.
#[data]
pub struct ListSiteInvitations {
    /// The `next` of the page before; the first page when not given.
    pub cursor: Option<InvitationCode>,
    /// Most invitations wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some invitations.
#[data]
pub struct SiteInvitationPage {
    /// At most as many as wanted.
    pub items: Vec<SiteInvitation>,
    /// The cursor of the next page, if there is one.
    pub next: Option<InvitationCode>,
}

/// Asks for entries of the log, newest first.
#[data]
pub struct PageModerationLog {
    /// The `next` of the page before.
    pub cursor: Option<Id>,
    /// Most items wanted.
    pub limit: PageLimit,
}

/// Some entries of the log.
#[data]
pub struct ModerationEntries {
    /// At most as many as wanted.
    pub entries: Vec<ModerationEntry>,
    /// The cursor of the next page, if there is one.
    pub next: Option<Id>,
}

/// Lists accounts as active. Those that are listed already stay as they are.
#[data]
pub struct AddAccounts {
    /// At most [`ADDED_ACCOUNTS_MAX`].
    pub users: Vec<UserId>,
}

/// Lists an account with this standing.
#[data]
pub struct NoteStanding {
    /// The account.
    pub user: UserId,
    /// Its standing.
    pub standing: Standing,
}

/// Keeps what an applicant wrote for the moderators. It is shown as long as the account is pending.
#[data]
pub struct NoteApplication {
    /// The account.
    pub user: UserId,
    /// At most 500 characters.
    pub reason: String,
}

/// Removes a deleted account from the list.
#[data]
pub struct RemoveAccount {
    /// The account.
    pub user: UserId,
}

/// Asks for accounts, newest first.
#[data]
pub struct PageAccounts {
    /// Only those with this standing.
    pub standing: Option<Standing>,
    /// The `next` of the page before.
    pub cursor: Option<UserId>,
    /// Most items wanted.
    pub limit: PageLimit,
}

/// Some accounts.
#[data]
pub struct ListedAccounts {
    /// At most as many as wanted.
    pub accounts: Vec<ListedAccount>,
    /// The cursor of the next page, if there is one.
    pub next: Option<UserId>,
}

/// An account in the list.
#[data]
pub struct ListedAccount {
    /// The account.
    pub user: UserId,
    /// Its standing.
    pub standing: Standing,
    /// What it wrote at registration while it is pending, at most 500 characters.
    pub reason: Option<String>,
}

//! Operations of moderators and the operator: actions, lists, reviews, roles, and the erasure of an account.

use std::collections::BTreeMap;

use base::accounts::api::{
    Close, Credentials, FindHolder, FindOwner, FindOwnerError, ForceClose, HandleName,
    InspectAccount, ProfileError, ReadStanding, Standing, UserId,
};
use base::outcome::{PARTLY_DONE, partly_done, poll};
use base::page::PageLimit;
use entity::{
    Caller, Id, Method, Operating, Operation, Permission, ProblemClass, Refusal, Route, Stop, Time,
    data,
};
use social::posts::api::{AuthorId, InspectPosts, PostId, Visibility};

use crate::moderation::access::{authorize, problems};
use crate::moderation::api::{
    AccountListId, ActionError, COMMENT_CHARS_MAX, CaseEvidence, CaseState, DeskId, EraseEvidence,
    EraseOwner, FileRef, IsModerator, LoggedChange, ModerationAction, ModerationEntries,
    ModerationEntry, ModeratorError, PageAccounts, PageCases, PageModerationLog, PageModerators,
    ReadEvidence, ReportCase, ReportSubject, SetModerator, TakeAction, UserReport,
};
use crate::moderation::cases::ANSWERED_MAX;
use crate::moderation::inspect::{
    AccountSummary, SubjectContent, inspect, is_taken_down, of_account, of_post, summaries, summary,
};

/// Dismisses reports, takes down or restores content, suspends or unsuspends an account, or approves or rejects a pending
/// one. For moderators.
///
/// The action is logged, and has taken effect when the answer comes. A repeat changes nothing.
#[data]
pub struct Moderate {
    /// The action.
    pub action: ModerationAction,
    /// Its subject. It need not have been reported.
    pub subject: ReportSubject,
    /// The reason, for the log: at most 500 characters.
    #[serde(default)]
    #[schemars(length(max = COMMENT_CHARS_MAX))]
    pub note: String,
}

impl Operation for Moderate {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        problems(ActionError::PROBLEMS)
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        use ModerationAction::{Approve, Dismiss, Reject, Restore, Suspend, TakeDown, Unsuspend};
        use Standing::{Active, Pending, Suspended};
        authorize(cx)?;
        match (self.action, self.subject) {
            (Suspend, ReportSubject::Account(it)) => self.change(it, Active, Some(Suspended), cx),
            (Unsuspend, ReportSubject::Account(it)) => self.change(it, Suspended, Some(Active), cx),
            (Approve, ReportSubject::Account(it)) => self.change(it, Pending, Some(Active), cx),
            (Reject, ReportSubject::Account(it)) => self.change(it, Pending, None, cx),
            (TakeDown | Restore, ReportSubject::Account(_))
            | (Suspend | Unsuspend | Approve | Reject, _) => Err(ActionError::Mismatch.into()),
            (Dismiss | TakeDown | Restore, _) => self.decide(cx),
        }
    }
}

impl Moderate {
    /// Moves an account from one standing to another. No standing means that it is deleted.
    fn change(
        &self,
        user: UserId,
        from: Standing,
        to: Option<Standing>,
        cx: &mut Operating<'_>,
    ) -> Result<(), Stop> {
        match cx.ask(&user, &ReadStanding {})?.ok() {
            None => return Err(ActionError::SubjectUnknown.into()),
            now if now == to => return Ok(()),
            now if now == Some(from) => {}
            Some(_) => return Err(ActionError::Standing.into()),
        }
        self.take(Some(user), Vec::new(), cx)?;
        await_effect(cx, |cx| Ok(cx.ask(&user, &ReadStanding {})? != Ok(from)))
    }

    /// Dismisses, takes down or restores. The reports and files of a deleted subject can still be dealt with.
    fn decide(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let is_take_down = self.action == ModerationAction::TakeDown;
        let Some(content) = inspect(self.subject, cx)? else {
            // A take-down closes the case of a deleted subject without erasing its evidence.
            let asked = ReadEvidence { subject: self.subject, is_rest: false };
            let Ok(evidence) = cx.ask(&DeskId::ONLY, &asked)?;
            let owner = evidence.items.first().map(|it| it.content.owner);
            return if is_take_down && owner.is_none() {
                Err(ActionError::SubjectUnknown.into())
            } else {
                self.take(owner.filter(|_| is_take_down), Vec::new(), cx)
            };
        };
        let owner = content.owner;
        if is_take_down
            && content.is_taken_down
            && matches!(self.subject, ReportSubject::Conversation(_))
            && !may_have_open_evidence(self.subject, cx)?
        {
            // The desk keeps no record of a reset, so it would log the repeat.
            return Self { action: ModerationAction::Dismiss, ..self.clone() }.take(
                Some(owner),
                Vec::new(),
                cx,
            );
        }
        let files =
            content.files.iter().map(|it| FileRef { owner: it.owner, file: it.file }).collect();
        self.take(Some(owner), files, cx)?;
        if self.action == ModerationAction::Dismiss {
            return Ok(());
        }
        await_effect(cx, |cx| {
            Ok(is_taken_down(self.subject, cx)?.is_none_or(|it| it == is_take_down))
        })
    }

    fn take(
        &self,
        owner: Option<UserId>,
        files: Vec<FileRef>,
        cx: &mut Operating<'_>,
    ) -> Result<(), Stop> {
        let Self { action, subject, note } = self.clone();
        Ok(cx.call(&DeskId::ONLY, &TakeAction { action, subject, owner, files, note })??)
    }
}

/// Whether a subject has a copy that belongs to none of the latest closed cases. A dismissal might erase that.
fn may_have_open_evidence(subject: ReportSubject, cx: &mut Operating<'_>) -> Result<bool, Stop> {
    let asked = ReadEvidence { subject, is_rest: false };
    let Ok(evidence) = cx.ask(&DeskId::ONLY, &asked)?;
    let page = PageCases { state: CaseState::TakenDown, cursor: None, limit: PageLimit::default() };
    let cases = cx.ask(&DeskId::ONLY, &page)??.cases;
    let reports = cases.into_iter().filter(|it| it.subject == subject).flat_map(|it| it.reports);
    let closed: Vec<_> = reports.map(|it| it.created_at).collect();
    Ok(evidence.items.iter().any(|it| !closed.contains(&it.created_at)))
}

/// Waits until the messages of the desk have been handled.
fn await_effect(
    cx: &mut Operating<'_>,
    is_done: impl Fn(&mut Operating<'_>) -> Result<bool, Stop>,
) -> Result<(), Stop> {
    Ok(poll(cx, |cx| Ok(is_done(cx)?.then_some(())))?.ok_or(ActionError::Unfinished)?)
}

// Operations that list the queue, the accounts and the log for moderators.

/// Lists reported subjects as they were and as they are, with their reports. For moderators, who do not see their own.
#[data]
pub struct ListCases {
    /// Open cases, oldest first, when not given; those that are taken down come newest first.
    #[serde(default)]
    pub state: CaseState,
    /// The `next` of the page before; the first page when not given.
    pub cursor: Option<Id>,
    /// Most cases wanted: 1 to 100. A page has at most 20.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some cases.
#[data]
pub struct CaseList {
    /// At most as many as wanted.
    pub items: Vec<CaseView>,
    /// The owners and reporters of these cases, unless they are deleted.
    pub accounts: Vec<AccountSummary>,
    /// The cursor of the next page, if there is one.
    pub next: Option<Id>,
}

/// A reported subject with its reports.
#[data]
pub struct CaseView {
    /// What was reported.
    pub subject: ReportSubject,
    /// The subject as it is now; none if it is deleted.
    pub content: Option<SubjectContent>,
    /// The subject as it was reported, oldest first: at most one version for each report. Each is kept for 30 days,
    /// unless the report is dismissed, the subject is restored, or the operator erases the account of its owner.
    pub evidence: Vec<CaseEvidence>,
    /// Oldest first, at most 20.
    pub reports: Vec<UserReport>,
}

/// Lists accounts with their standing, newest first. For moderators.
#[data]
pub struct ListAllAccounts {
    /// Only accounts with this standing.
    pub standing: Option<Standing>,
    /// Only the account with this handle.
    pub handle: Option<HandleName>,
    /// The `next` of the page before; the first page when not given.
    pub cursor: Option<UserId>,
    /// Most accounts wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some accounts.
#[data]
pub struct AccountSummaryPage {
    /// At most as many as wanted.
    pub items: Vec<AccountSummary>,
    /// The cursor of the next page, if there is one.
    pub next: Option<UserId>,
}

/// Lists what moderators and the operator did, newest first. For moderators, who get no notes on their own subjects.
#[data]
pub struct ListModerationLog {
    /// The `next` of the page before; the first page when not given.
    pub cursor: Option<Id>,
    /// Most entries wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some entries of the log.
#[data]
pub struct ModerationLogPage {
    /// At most as many as wanted.
    pub items: Vec<ModerationEntry>,
    /// The accounts that these entries name, unless they are deleted.
    pub accounts: Vec<AccountSummary>,
    /// The cursor of the next page, if there is one.
    pub next: Option<Id>,
}

impl Operation for ListCases {
    type Reply = CaseList;

    fn problems() -> Vec<ProblemClass> {
        problems(&[])
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<CaseList, Stop> {
        authorize(cx)?;
        let Self { state, cursor, limit } = *self;
        let page = cx.ask(&DeskId::ONLY, &PageCases { state, cursor, limit })??;
        let asked = page
            .cases
            .iter()
            .map(|it| (DeskId::ONLY, ReadEvidence { subject: it.subject, is_rest: false }));
        let kept = cx.ask_many(asked)?;
        let (mut cases, mut users) = (Vec::new(), Vec::new());
        for (ReportCase { subject, reports }, Ok(kept)) in page.cases.into_iter().zip(kept) {
            let content = inspect(subject, cx)?;
            let mut evidence = kept.items;
            if evidence.len() == ANSWERED_MAX {
                evidence.extend(
                    cx.ask(&DeskId::ONLY, &ReadEvidence { subject, is_rest: true })??.items,
                );
            }
            let versions = content.iter().chain(evidence.iter().map(|it| &it.content));
            let owners: Vec<_> = versions.map(|it| it.owner).chain(subject.owner()).collect();
            if owners.iter().any(|it| *cx.caller() == Caller::Account(it.0)) {
                continue;
            }
            users.extend(owners);
            users.extend(reports.iter().map(|it| it.reporter));
            cases.push(CaseView { subject, content, evidence, reports });
        }
        Ok(CaseList { items: cases, accounts: summaries(users, cx)?, next: page.next })
    }
}

impl Operation for ListAllAccounts {
    type Reply = AccountSummaryPage;

    fn problems() -> Vec<ProblemClass> {
        problems(&[])
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<AccountSummaryPage, Stop> {
        authorize(cx)?;
        let Self { standing, cursor, limit, .. } = *self;
        let (mut reasons, next) = if let Some(handle) = &self.handle {
            let owner = cx.ask(handle, &FindOwner {})?.into_iter().map(|it| it.user);
            let on_page = owner.filter(|user| cursor.is_none_or(|it| *user < it));
            (on_page.map(|user| (user, None)).collect::<BTreeMap<_, _>>(), None)
        } else {
            let page =
                cx.ask(&AccountListId::ONLY, &PageAccounts { standing, cursor, limit })??;
            (page.accounts.into_iter().map(|it| (it.user, it.reason)).collect(), page.next)
        };
        let mut accounts = summaries(reasons.keys().copied(), cx)?;
        // The list follows the accounts with a delay.
        accounts.retain(|it| standing.is_none_or(|wanted| it.standing == wanted));
        accounts.reverse();
        for account in &mut accounts {
            account.reason = reasons.remove(&account.user).flatten();
        }
        Ok(AccountSummaryPage { items: accounts, next })
    }
}

/// Whether another caller has decided on a subject that is the reader's, or whose owner is unknown.
fn may_concern(entry: &ModerationEntry, reader: Id) -> bool {
    let LoggedChange::Moderated(action) = &entry.change else { return false };
    entry.moderator.is_none_or(|it| it.0 != reader)
        && entry.user.or(action.subject.owner()).is_none_or(|it| it.0 == reader)
}

impl Operation for ListModerationLog {
    type Reply = ModerationLogPage;

    fn problems() -> Vec<ProblemClass> {
        problems(&[])
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ModerationLogPage, Stop> {
        authorize(cx)?;
        let Self { cursor, limit } = *self;
        let ModerationEntries { mut entries, next } =
            cx.ask(&DeskId::ONLY, &PageModerationLog { cursor, limit })??;
        if let Caller::Account(reader) = *cx.caller() {
            for entry in entries.iter_mut().filter(|it| may_concern(it, reader)) {
                // It could name the reporter.
                entry.note.clear();
            }
        }
        let accounts =
            summaries(entries.iter().flat_map(|it| [it.moderator, it.user]).flatten(), cx)?;
        Ok(ModerationLogPage { items: entries, accounts, next })
    }
}

// Operations that show moderators the profile and the public posts of an account, also while it is suspended.

/// Shows the profile of an account, whatever its standing is. For moderators.
#[data]
pub struct ReviewAccount {
    /// The account.
    pub user: UserId,
}

/// An account with its profile.
#[data]
pub struct ReviewedAccount {
    /// The account.
    pub account: AccountSummary,
    /// The texts and pictures of its profile.
    pub content: SubjectContent,
}

/// Lists the public posts and comments of an account, newest first, whatever its standing is. For moderators.
#[data]
pub struct ReviewPosts {
    /// The account.
    pub user: UserId,
    /// The `next` of the page before; the first page when not given.
    pub cursor: Option<PostId>,
    /// Most posts wanted: 1 to 100. A page has at most 15.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some posts of an account.
#[data]
pub struct ReviewedPostPage {
    /// At most as many as wanted. There may be fewer although more follow.
    pub items: Vec<ReviewedPost>,
    /// The cursor of the next page, if there is one.
    pub next: Option<PostId>,
}

/// A post or comment as moderators see it.
#[data]
pub struct ReviewedPost {
    /// The post.
    pub post: PostId,
    /// When it was published.
    pub created_at: Time,
    /// Its texts and files.
    pub content: SubjectContent,
}

impl Operation for ReviewAccount {
    type Reply = ReviewedAccount;

    fn problems() -> Vec<ProblemClass> {
        problems(ProfileError::PROBLEMS)
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ReviewedAccount, Stop> {
        authorize(cx)?;
        let found = cx.ask(&self.user, &InspectAccount {})??;
        Ok(ReviewedAccount { account: summary(found.clone()), content: of_account(found) })
    }
}

impl Operation for ReviewPosts {
    type Reply = ReviewedPostPage;

    fn problems() -> Vec<ProblemClass> {
        problems(ProfileError::PROBLEMS)
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ReviewedPostPage, Stop> {
        authorize(cx)?;
        let Self { user, cursor, limit } = *self;
        cx.ask(&user, &ReadStanding {})??;
        let page = cx.ask(&AuthorId(user), &InspectPosts { before: cursor, limit })??;
        let mut items = Vec::new();
        for view in page.posts {
            if view.visibility == Visibility::Public && view.share_of.is_none() {
                let (post, created_at) = (view.post, view.created_at);
                items.push(ReviewedPost { post, created_at, content: of_post(user, view, cx)? });
            }
        }
        Ok(ReviewedPostPage { items, next: page.next })
    }
}

// Operations that grant, revoke and read the role of a moderator.

/// Makes an account a moderator. A repeat changes nothing.
#[data]
pub struct GrantModerator {
    /// Handle of the account.
    pub handle: HandleName,
}

/// Takes the role of a moderator from an account. A repeat changes nothing.
#[data]
pub struct RevokeModerator {
    /// Handle of the account.
    pub handle: HandleName,
}

/// Asks whether the caller is a moderator.
#[data]
pub struct ReadOwnRole {}

/// The role of the caller.
#[data]
pub struct OwnRole {
    /// Whether the caller is a moderator.
    pub is_moderator: bool,
}

/// Lists the moderators, oldest account first. For moderators.
#[data]
pub struct ListModerators {
    /// The `next` of the page before; the first page when not given.
    pub cursor: Option<UserId>,
    /// Most moderators wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some moderators.
#[data]
pub struct ModeratorPage {
    /// At most as many as wanted.
    pub items: Vec<AccountSummary>,
    /// The cursor of the next page, if there is one.
    pub next: Option<UserId>,
}

impl Operation for GrantModerator {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [FindOwnerError::PROBLEMS, ModeratorError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let user = cx.ask(&self.handle, &FindOwner {})??.user;
        Ok(cx.call(&DeskId::ONLY, &SetModerator { user, is_moderator: true })??)
    }
}

impl Operation for RevokeModerator {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        GrantModerator::problems()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let user = cx.ask(&self.handle, &FindOwner {})??.user;
        Ok(cx.call(&DeskId::ONLY, &SetModerator { user, is_moderator: false })??)
    }
}

impl Operation for ReadOwnRole {
    type Reply = OwnRole;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<OwnRole, Stop> {
        let user = UserId(cx.account()?);
        Ok(OwnRole { is_moderator: cx.ask(&DeskId::ONLY, &IsModerator { user })?? })
    }
}

impl Operation for ListModerators {
    type Reply = ModeratorPage;

    fn problems() -> Vec<ProblemClass> {
        problems(&[])
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ModeratorPage, Stop> {
        authorize(cx)?;
        let Self { cursor, limit } = *self;
        let page = cx.ask(&DeskId::ONLY, &PageModerators { cursor, limit })??;
        Ok(ModeratorPage { items: summaries(page.users, cx)?, next: page.next })
    }
}

// Erasure of an account by the operator. It is here because it includes the evidence of reports.

/// Deletes an account with all its data, also a suspended or pending one. There is no way back.
///
/// It erases the evidence of reports too, also after the user has deleted the account. The handle stays taken for 30 days.
#[data]
struct EraseAccount {
    /// The handle of the account.
    handle: HandleName,
}

/// The route, which clients find among those of accounts.
pub(super) fn erasure_route() -> Route {
    let mut route =
        Route::operation::<EraseAccount>(Method::Delete, "/v2/operator/accounts/{handle}");
    route.service = "accounts";
    route.scope(Permission::of("accounts"))
}

impl Operation for EraseAccount {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [FindOwnerError::PROBLEMS, &[PARTLY_DONE]].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        if let Ok(owner) = cx.ask(&self.handle, &FindOwner {})?
            && let Ok(password_hash) = cx.ask(&owner.user, &Credentials {})?
        {
            let erase = EraseOwner { owner: owner.user };
            if cx.if_supported(|cx| cx.call(&DeskId::ONLY, &erase))?.is_some() {
                // The desk sends this too, but the next request may come sooner.
                return Ok(cx.call(&owner.user, &ForceClose {})??);
            }
            erase_evidence(owner.user, cx)?;
            return cx.call(&owner.user, &Close { password_hash })?.map_err(partly_done);
        }
        // The last holder may have deleted the account, or only changed its handle.
        if let Ok(last) = cx.ask(&self.handle, &FindHolder {})?
            && cx.ask(&last.user, &ReadStanding {})?.is_err()
            && erase_evidence(last.user, cx)?
        {
            return Ok(());
        }
        Err(FindOwnerError::Unknown.into())
    }
}

/// Returns whether there was any.
fn erase_evidence(owner: UserId, cx: &mut Operating<'_>) -> Result<bool, Stop> {
    Ok(cx.call(&DeskId::ONLY, &EraseEvidence { owner, is_last: false })??)
}

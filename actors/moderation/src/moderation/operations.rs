//! Operations of moderators and the operator: actions, lists, reviews, roles, and the erasure of an account.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::{
    Close, Credentials, FindHolder, FindOwner, FindOwnerError, ForceClose, HandleName,
    InspectAccount, ProfileError, ReadStanding, Standing, UserId,
};
use base::outcome::{PARTLY_DONE, partly_done, poll};
use base::page::PageLimit;
use entity::builtin::prelude::*;
use social::posts::api::{AuthorId, InspectPosts, PostId, Visibility};

use crate::moderation::account_list::PageAccounts;
use crate::moderation::actions::TakeAction;
use crate::moderation::cases::{ANSWERED_MAX, EraseEvidence, EraseOwner, PageCases, ReadEvidence};
use crate::moderation::inspect::{
    AccountSummary, SubjectContent, inspect, is_taken_down, of_account, of_post, summaries, summary,
};
use crate::moderation::moderators::{
    CaseEvidence, IsModerator, PageModerationLog, PageModerators, SetModerator, authorize, problems,
};
use crate::moderation::types::{
    AccountListId, ActionError, COMMENT_CHARS_MAX, CaseState, FileRef, LoggedChange,
    ModerationAction, ModerationEntry, ModerationId, ModeratorError, ReportCase, ReportSubject,
    UserReport,
};

/// Dismisses reports, takes down or restores content, suspends or unsuspends an account, or approves or rejects a pending
/// one. For moderators.
///
/// The action is logged, and has taken effect when the answer comes. A repeat changes nothing.
#[json]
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

#[operation(errors(problems(ActionError::PROBLEMS)))]
async fn moderate(request: &Moderate, cx: &RequestContext) -> Result<(), Problem> {
    use ModerationAction::{Approve, Dismiss, Reject, Restore, Suspend, TakeDown, Unsuspend};
    use Standing::{Active, Pending, Suspended};
    authorize(cx).await?;
    match (request.action, request.subject) {
        (Suspend, ReportSubject::Account(it)) => {
            request.change(it, Active, Some(Suspended), cx).await
        }
        (Unsuspend, ReportSubject::Account(it)) => {
            request.change(it, Suspended, Some(Active), cx).await
        }
        (Approve, ReportSubject::Account(it)) => {
            request.change(it, Pending, Some(Active), cx).await
        }
        (Reject, ReportSubject::Account(it)) => request.change(it, Pending, None, cx).await,
        (TakeDown | Restore, ReportSubject::Account(_))
        | (Suspend | Unsuspend | Approve | Reject, _) => Err(ActionError::Mismatch.into()),
        (Dismiss | TakeDown | Restore, _) => request.decide(cx).await,
    }
}

impl Moderate {
    /// Moves an account from one standing to another. No standing means that it is deleted.
    async fn change(
        &self,
        user: UserId,
        from: Standing,
        to: Option<Standing>,
        cx: &RequestContext,
    ) -> Result<(), Problem> {
        match cx.try_ask(&user, &ReadStanding {}).await?.ok() {
            None => return Err(ActionError::SubjectUnknown.into()),
            now if now == to => return Ok(()),
            now if now == Some(from) => {}
            Some(_) => return Err(ActionError::Standing.into()),
        }
        self.take(Some(user), Vec::new(), cx).await?;
        await_effect(cx, async || Ok(cx.try_ask(&user, &ReadStanding {}).await? != Ok(from))).await
    }

    /// Dismisses, takes down or restores. The reports and files of a deleted subject can still be dealt with.
    async fn decide(&self, cx: &RequestContext) -> Result<(), Problem> {
        let is_take_down = self.action == ModerationAction::TakeDown;
        let Some(content) = inspect(self.subject, cx).await? else {
            // A take-down closes the case of a deleted subject without erasing its evidence.
            let asked = ReadEvidence { subject: self.subject, is_rest: false };
            let evidence = cx.ask(&ModerationId::ONLY, &asked).await?;
            let owner = evidence.items.first().map(|it| it.content.owner);
            return if is_take_down && owner.is_none() {
                Err(ActionError::SubjectUnknown.into())
            } else {
                self.take(owner.filter(|_| is_take_down), Vec::new(), cx).await
            };
        };
        let owner = content.owner;
        if is_take_down
            && content.is_taken_down
            && matches!(self.subject, ReportSubject::Conversation(_))
            && !may_have_open_evidence(self.subject, cx).await?
        {
            // A reset leaves no record, so its repeat would be logged.
            return Self { action: ModerationAction::Dismiss, ..self.clone() }
                .take(Some(owner), Vec::new(), cx)
                .await;
        }
        let files =
            content.files.iter().map(|it| FileRef { owner: it.owner, file: it.file }).collect();
        self.take(Some(owner), files, cx).await?;
        if self.action == ModerationAction::Dismiss {
            return Ok(());
        }
        await_effect(cx, async || {
            Ok(is_taken_down(self.subject, cx).await?.is_none_or(|it| it == is_take_down))
        })
        .await
    }

    async fn take(
        &self,
        owner: Option<UserId>,
        files: Vec<FileRef>,
        cx: &RequestContext,
    ) -> Result<(), Problem> {
        let Self { action, subject, note } = self.clone();
        cx.call(&ModerationId::ONLY, &TakeAction { action, subject, owner, files, note }).await
    }
}

/// Whether a subject has a copy that belongs to none of the latest closed cases. A dismissal might erase that.
async fn may_have_open_evidence(
    subject: ReportSubject,
    cx: &RequestContext,
) -> Result<bool, Problem> {
    let asked = ReadEvidence { subject, is_rest: false };
    let evidence = cx.ask(&ModerationId::ONLY, &asked).await?;
    let page = PageCases { state: CaseState::TakenDown, cursor: None, limit: PageLimit::default() };
    let cases = cx.ask(&ModerationId::ONLY, &page).await?.items;
    let reports = cases.into_iter().filter(|it| it.subject == subject).flat_map(|it| it.reports);
    let closed: Vec<_> = reports.map(|it| it.created_at).collect();
    Ok(evidence.items.iter().any(|it| !closed.contains(&it.created_at)))
}

/// Waits until the messages of an action have been handled.
async fn await_effect<F: Future<Output = Result<bool, Problem>>>(
    cx: &RequestContext,
    is_done: impl Fn() -> F,
) -> Result<(), Problem> {
    let done = poll(cx, async || Ok(is_done().await?.then_some(()))).await?;
    Ok(done.ok_or(ActionError::Unfinished)?)
}

/// Some cases.
#[json]
pub struct CaseList {
    /// At most as many as wanted.
    pub items: Vec<CaseView>,
    /// The owners and reporters of these cases, unless they are deleted.
    pub accounts: Vec<AccountSummary>,
    /// The cursor of the next page, if there is one.
    pub next: Option<Id>,
}

/// A reported subject with its reports.
#[json]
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

/// Some accounts.
#[json]
pub struct AccountSummaryPage {
    /// At most as many as wanted.
    pub items: Vec<AccountSummary>,
    /// The cursor of the next page, if there is one.
    pub next: Option<UserId>,
}

/// Some entries of the log.
#[json]
pub struct ModerationLogPage {
    /// At most as many as wanted.
    pub items: Vec<ModerationEntry>,
    /// The accounts that these entries name, unless they are deleted.
    pub accounts: Vec<AccountSummary>,
    /// The cursor of the next page, if there is one.
    pub next: Option<Id>,
}

/// Lists reported subjects as they were and as they are, with their reports. For moderators, who do not see their own.
#[operation(errors(problems(&[])))]
async fn list_cases(
    cx: &RequestContext,
    /// Open cases, oldest first, when not given; those that are taken down come newest first.
    #[serde(default)]
    state: CaseState,
    /// The `next` of the page before; the first page when not given.
    cursor: Option<Id>,
    /// Most cases wanted: 1 to 100. A page has at most 20.
    #[serde(default)]
    limit: PageLimit,
) -> Result<CaseList, Problem> {
    authorize(cx).await?;
    let page = cx.ask(&ModerationId::ONLY, &PageCases { state, cursor, limit }).await?;
    let asked = page
        .items
        .iter()
        .map(|it| (ModerationId::ONLY, ReadEvidence { subject: it.subject, is_rest: false }));
    let kept = cx.ask_many(asked).await?;
    let (mut cases, mut users) = (Vec::new(), BTreeSet::new());
    for (ReportCase { subject, reports }, Ok(kept)) in page.items.into_iter().zip(kept) {
        let content = inspect(subject, cx).await?;
        let mut evidence = kept.items;
        if evidence.len() == ANSWERED_MAX {
            evidence.extend(
                cx.ask(&ModerationId::ONLY, &ReadEvidence { subject, is_rest: true }).await?.items,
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
    Ok(CaseList { items: cases, accounts: summaries(users, cx).await?, next: page.next })
}

/// Lists accounts with their standing, newest first. For moderators.
#[operation(errors(problems(&[])))]
async fn list_all_accounts(
    cx: &RequestContext,
    /// Only accounts with this standing.
    standing: Option<Standing>,
    /// Only the account with this handle.
    handle: Option<HandleName>,
    /// The `next` of the page before; the first page when not given.
    cursor: Option<UserId>,
    /// Most accounts wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<AccountSummaryPage, Problem> {
    authorize(cx).await?;
    let (mut reasons, next) = if let Some(handle) = &handle {
        let owner = cx.try_ask(handle, &FindOwner {}).await?.into_iter().map(|it| it.user);
        let on_page = owner.filter(|user| cursor.is_none_or(|it| *user < it));
        (on_page.map(|user| (user, None)).collect::<BTreeMap<_, _>>(), None)
    } else {
        let page = cx.ask(&AccountListId::ONLY, &PageAccounts { standing, cursor, limit }).await?;
        (page.items.into_iter().map(|it| (it.user, it.reason)).collect(), page.next)
    };
    let mut accounts = summaries(reasons.keys().copied().collect(), cx).await?;
    // The list follows the accounts with a delay.
    accounts.retain(|it| standing.is_none_or(|wanted| it.standing == wanted));
    accounts.reverse();
    for account in &mut accounts {
        account.reason = reasons.remove(&account.user).flatten();
    }
    Ok(AccountSummaryPage { items: accounts, next })
}

/// Whether another caller has decided on a subject that is the reader's, or whose owner is unknown.
fn may_concern(entry: &ModerationEntry, reader: Id) -> bool {
    let LoggedChange::Moderated(action) = &entry.change else { return false };
    entry.moderator.is_none_or(|it| it.0 != reader)
        && entry.user.or(action.subject.owner()).is_none_or(|it| it.0 == reader)
}

/// Lists what moderators and the operator did, newest first. For moderators, who get no notes on their own subjects.
#[operation(errors(problems(&[])))]
async fn list_moderation_log(
    cx: &RequestContext,
    /// The `next` of the page before; the first page when not given.
    cursor: Option<Id>,
    /// Most entries wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<ModerationLogPage, Problem> {
    authorize(cx).await?;
    let Page { items: mut entries, next } =
        cx.ask(&ModerationId::ONLY, &PageModerationLog { cursor, limit }).await?;
    if let Caller::Account(reader) = *cx.caller() {
        for entry in entries.iter_mut().filter(|it| may_concern(it, reader)) {
            // The note could name the reporter.
            entry.note.clear();
        }
    }
    let named = entries.iter().flat_map(|it| [it.moderator, it.user]).flatten().collect();
    let accounts = summaries(named, cx).await?;
    Ok(ModerationLogPage { items: entries, accounts, next })
}

/// An account with its profile.
#[json]
pub struct ReviewedAccount {
    /// The account.
    pub account: AccountSummary,
    /// The texts and pictures of its profile.
    pub content: SubjectContent,
}

/// Some posts of an account.
#[json]
pub struct ReviewedPostPage {
    /// At most as many as wanted. There may be fewer although more follow.
    pub items: Vec<ReviewedPost>,
    /// The cursor of the next page, if there is one.
    pub next: Option<PostId>,
}

/// A post or comment as moderators see it.
#[json]
pub struct ReviewedPost {
    /// The post.
    pub post: PostId,
    /// When it was published.
    pub created_at: Time,
    /// Its texts and files.
    pub content: SubjectContent,
}

/// Shows the profile of an account, whatever its standing is. For moderators.
#[operation(errors(problems(ProfileError::PROBLEMS)))]
async fn review_account(
    cx: &RequestContext,
    /// The account.
    user: UserId,
) -> Result<ReviewedAccount, Problem> {
    authorize(cx).await?;
    let found = cx.ask(&user, &InspectAccount {}).await?;
    Ok(ReviewedAccount { account: summary(found.clone()), content: of_account(found) })
}

/// Lists the public posts and comments of an account, newest first, whatever its standing is. For moderators.
#[operation(errors(problems(ProfileError::PROBLEMS)))]
async fn review_posts(
    cx: &RequestContext,
    /// The account.
    user: UserId,
    /// The `next` of the page before; the first page when not given.
    cursor: Option<PostId>,
    /// Most posts wanted: 1 to 100. A page has at most 15.
    #[serde(default)]
    limit: PageLimit,
) -> Result<ReviewedPostPage, Problem> {
    authorize(cx).await?;
    cx.ask(&user, &ReadStanding {}).await?;
    let page = cx.ask(&AuthorId(user), &InspectPosts { before: cursor, limit }).await?;
    let mut items = Vec::new();
    for view in page.posts {
        if view.visibility == Visibility::Public && view.share_of.is_none() {
            let (post, created_at) = (view.post, view.created_at);
            items.push(ReviewedPost { post, created_at, content: of_post(user, view, cx).await? });
        }
    }
    Ok(ReviewedPostPage { items, next: page.next })
}

/// The role of the caller.
#[json]
pub struct OwnRole {
    /// Whether the caller is a moderator.
    pub is_moderator: bool,
}

/// Some moderators.
#[json]
pub struct ModeratorPage {
    /// At most as many as wanted.
    pub items: Vec<AccountSummary>,
    /// The cursor of the next page, if there is one.
    pub next: Option<UserId>,
}

/// Makes an account a moderator. A repeat changes nothing.
#[operation(errors(FindOwnerError, ModeratorError))]
async fn grant_moderator(
    cx: &RequestContext,
    /// Handle of the account.
    handle: HandleName,
) -> Result<(), Problem> {
    let user = cx.ask(&handle, &FindOwner {}).await?.user;
    cx.call(&ModerationId::ONLY, &SetModerator { user, is_moderator: true }).await
}

/// Takes the role of a moderator from an account. A repeat changes nothing.
#[operation(errors(GrantModerator::problems()))]
async fn revoke_moderator(
    cx: &RequestContext,
    /// Handle of the account.
    handle: HandleName,
) -> Result<(), Problem> {
    let user = cx.ask(&handle, &FindOwner {}).await?.user;
    cx.call(&ModerationId::ONLY, &SetModerator { user, is_moderator: false }).await
}

/// Asks whether the caller is a moderator.
#[operation]
async fn read_own_role(cx: &RequestContext) -> Result<OwnRole, Problem> {
    let user = UserId(cx.account()?);
    Ok(OwnRole { is_moderator: cx.ask(&ModerationId::ONLY, &IsModerator { user }).await? })
}

/// Lists the moderators, oldest account first. For moderators.
#[operation(errors(problems(&[])))]
async fn list_moderators(
    cx: &RequestContext,
    /// The `next` of the page before; the first page when not given.
    cursor: Option<UserId>,
    /// Most moderators wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<ModeratorPage, Problem> {
    authorize(cx).await?;
    let page = cx.ask(&ModerationId::ONLY, &PageModerators { cursor, limit }).await?;
    Ok(ModeratorPage {
        items: summaries(page.items.into_iter().collect(), cx).await?,
        next: page.next,
    })
}

// Erasure of an account by the operator. It is here because it includes the evidence of reports.

/// The route, which clients find among those of accounts.
pub(super) fn erasure_route() -> Route {
    let mut route =
        Route::operation::<EraseAccount>(Method::Delete, "/v2/operator/accounts/{handle}");
    route.service = "accounts";
    route.scope(Permission::of("accounts"))
}

/// Deletes an account with all its data, also a suspended or pending one. There is no way back.
///
/// It erases the evidence of reports too, also after the user has deleted the account. The handle stays taken for 30 days.
#[operation(errors(FindOwnerError, PARTLY_DONE))]
async fn erase_account(
    cx: &RequestContext,
    /// The handle of the account.
    handle: HandleName,
) -> Result<(), Problem> {
    if let Ok(owner) = cx.try_ask(&handle, &FindOwner {}).await?
        && let Ok(password_hash) = cx.try_ask(&owner.user, &Credentials {}).await?
    {
        let erase = EraseOwner { owner: owner.user };
        if cx.if_supported(cx.call(&ModerationId::ONLY, &erase)).await?.is_some() {
            // `EraseOwner` sends this too, but the next request may come sooner.
            return cx.call(&owner.user, &ForceClose {}).await;
        }
        erase_evidence(owner.user, cx).await?;
        return cx.try_call(&owner.user, &Close { password_hash }).await?.map_err(partly_done);
    }
    // The last holder may have deleted the account, or only changed its handle.
    if let Ok(last) = cx.try_ask(&handle, &FindHolder {}).await?
        && cx.try_ask(&last.user, &ReadStanding {}).await?.is_err()
        && erase_evidence(last.user, cx).await?
    {
        return Ok(());
    }
    Err(FindOwnerError::Unknown.into())
}

/// Returns whether the owner had any evidence.
async fn erase_evidence(owner: UserId, cx: &RequestContext) -> Result<bool, Problem> {
    cx.call(&ModerationId::ONLY, &EraseEvidence { owner, is_last: false }).await
}

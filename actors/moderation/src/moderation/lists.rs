//! Operations that list the queue, the accounts and the log for moderators.

use std::collections::BTreeMap;

use base::accounts::api::{FindOwner, HandleName, Standing, UserId};
use base::page::PageLimit;
use entity::{Caller, Id, Operating, Operation, ProblemClass, Stop, data};

use crate::moderation::access::{authorize, problems};
use crate::moderation::api::{
    AccountListId, CaseEvidence, CaseState, DeskId, LoggedChange, ModerationEntries,
    ModerationEntry, PageAccounts, PageCases, PageModerationLog, ReadEvidence, ReportCase,
    ReportSubject, UserReport,
};
use crate::moderation::evidence::ANSWERED_MAX;
use crate::moderation::inspect::{AccountSummary, SubjectContent, inspect, summaries};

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

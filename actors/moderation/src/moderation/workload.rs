//! Simulation workload: the operator suspends accounts and takes files down while users report them and redeem an
//! invitation. In the end accounts and files are as the log says, and no limit was exceeded.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::{Open, PasswordHash, ReadStanding, Standing, UserId};
use base::page::PageLimit;
use entity::Id;
use entity::setting::SettingValues;
use files::media::api::{AddFile, FileId, InspectFile, LibraryId};
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Rng, SettledWorld, Violation, Workload,
    holds,
};

use crate::moderation::account_list::PageAccounts;
use crate::moderation::actions::TakeAction;
use crate::moderation::cases::{AddReport, PageCases};
use crate::moderation::invitations::{AddInvitation, RedeemInvitation};
use crate::moderation::moderators::PageModerationLog;
use crate::moderation::types::{
    AccountListId, CaseState, FileRef, InvitationCode, LoggedAction, LoggedChange,
    ModerationAction, ModerationId, ReportReason, ReportSubject, SiteInvitation,
};

/// Ids of the accounts: no other workload has these.
const USERS_FROM: u128 = 52_000_000;

/// Few accounts, so that actions meet.
const USERS: u128 = 4;

const USES: u32 = 3;

/// Most actions of a run. The log fits into one page.
const ACTIONS_MAX: usize = 80;

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    let clients = chance.within(2..=5).try_into().expect("a few");
    Box::new(ModerationWorkload { clients, ..ModerationWorkload::default() })
}

#[derive(Debug, Default)]
struct ModerationWorkload {
    clients: usize,
    pending: PendingOperations<ModerationStep>,
    /// Accounts that are known to be open.
    open: BTreeSet<UserId>,
    /// The outcome of each suspension and unsuspension, by its note.
    actions: BTreeMap<String, OperationFate>,
    /// Actions of all kinds that were begun.
    begun: usize,
    code: Option<InvitationCode>,
    redemptions: Vec<OperationFate>,
}

#[derive(Clone, Debug)]
enum ModerationStep {
    AwaitAccount(UserId),
    ChangeStanding(String),
    Invite,
    Redeem,
    /// An action that may change nothing, or a report that may be refused.
    Other,
}

fn users() -> impl Iterator<Item = UserId> {
    (0..USERS).map(|it| UserId(Id(USERS_FROM + it)))
}

/// Each account has one file.
fn file_of(owner: UserId) -> FileRef {
    FileRef { owner, file: FileId(owner.0) }
}

impl ModerationWorkload {
    fn choose(&mut self, chance: &mut Rng) -> Option<(ModerationStep, Call)> {
        use ModerationAction::{Dismiss, Restore, Suspend, TakeDown, Unsuspend};
        if let Some(user) = users().find(|it| !self.open.contains(it)) {
            return Some((
                ModerationStep::AwaitAccount(user),
                Call::query(&user, &ReadStanding {}),
            ));
        }
        if self.begun == ACTIONS_MAX {
            return None;
        }
        self.begun += 1;
        let mut any_user = || users().nth(chance.index(self.open.len())).expect("all are open");
        let (user, reporter) = (any_user(), any_user());
        let (account, file) = (ReportSubject::Account(user), ReportSubject::File(file_of(user)));
        let note = format!("action {}", self.begun);
        let act = |action, subject| {
            let (owner, files, note) = (Some(user), vec![file_of(user)], note.clone());
            Call::command(&ModerationId::ONLY, &TakeAction { action, subject, owner, files, note })
        };
        Some(match (chance.below(9), self.code) {
            (0, _) => (ModerationStep::ChangeStanding(note.clone()), act(Suspend, account)),
            (1, _) => (ModerationStep::ChangeStanding(note.clone()), act(Unsuspend, account)),
            (2, _) => (ModerationStep::Other, act(TakeDown, file)),
            (3, _) => (ModerationStep::Other, act(Restore, file)),
            (4, _) => (ModerationStep::Other, act(Dismiss, file)),
            (5, Some(code)) => (
                ModerationStep::Redeem,
                Call::command(&ModerationId::ONLY, &RedeemInvitation { code }),
            ),
            (5, None) => {
                let add = AddInvitation { bits: 7, uses_max: USES, hours: 1 };
                (ModerationStep::Invite, Call::command(&ModerationId::ONLY, &add))
            }
            _ => {
                let (files, reason, comment) = (Vec::new(), ReportReason::Spam, String::new());
                let add = AddReport { reporter, subject: file, files, reason, comment };
                (ModerationStep::Other, Call::command(&ModerationId::ONLY, &add))
            }
        })
    }

    fn check_log(&self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        let page = PageModerationLog { cursor: None, limit: PageLimit::MAX };
        let log = view.ask(&ModerationId::ONLY, &page)?.items;
        for (note, fate) in &self.actions {
            let count = log.iter().filter(|it| it.note == *note).count() as u64;
            holds(fate.allows(count), || format!("{note} is {fate:?}, and logged {count} times"))?;
        }
        let last = |wanted: ReportSubject| {
            log.iter().find_map(|it| {
                let LoggedChange::Moderated(LoggedAction { action, subject }) = it.change else {
                    return None;
                };
                (subject == wanted && action != ModerationAction::Dismiss).then_some(action)
            })
        };
        for user in users() {
            let logged = match last(ReportSubject::Account(user)) {
                Some(ModerationAction::Suspend) => Standing::Suspended,
                Some(_) | None => Standing::Active,
            };
            let standing = view.ask(&user, &ReadStanding {})?;
            holds(standing == logged, || format!("{user} is {standing:?}, logged as {logged:?}"))?;
            let (cursor, limit) = (Some(user.next()), PageLimit::default());
            let page = PageAccounts { standing: Some(standing), cursor, limit };
            let listed = view.ask(&AccountListId::ONLY, &page)?.items;
            holds(listed.iter().any(|it| it.user == user), || format!("{user} is not listed"))?;

            let file = file_of(user);
            let logged = last(ReportSubject::File(file)) == Some(ModerationAction::TakeDown);
            let found = view.ask(&LibraryId(user), &InspectFile { file: file.file })?;
            holds(found.is_taken_down == logged, || format!("{found:?} is not as logged"))?;
        }
        Ok(())
    }

    fn check_limits(&self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        let (state, limit) = (CaseState::Open, PageLimit::MAX);
        let cases = view.ask(&ModerationId::ONLY, &PageCases { state, cursor: None, limit })?.items;
        let reports =
            cases.iter().flat_map(|it| it.reports.iter().map(|of| (it.subject, of.reporter)));
        let is_distinct = reports.clone().collect::<BTreeSet<_>>().len() == reports.count();
        holds(is_distinct, || format!("a report is open twice: {cases:?}"))?;

        let redeemed = self.redemptions.iter().filter(|it| **it == OperationFate::Done).count();
        let is_limited = redeemed <= USES as usize;
        Ok(holds(is_limited, || format!("the invitation was redeemed {redeemed} times"))?)
    }
}

impl Workload for ModerationWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn ground(&mut self, _: &mut Rng) -> Vec<Call> {
        let set_up = |(number, user): (usize, UserId)| {
            let handle = format!("moderated_{number}").parse().expect("it is a handle");
            let open = Open { handle, password_hash: PasswordHash("hash".into()) };
            let (name, content_type) = ("a.txt".to_owned(), "text/plain".to_owned());
            let add = AddFile { file: file_of(user).file, name, content_type, bytes: 1 };
            [Call::command(&user, &open), Call::command(&LibraryId(user), &add)]
        };
        users().enumerate().flat_map(set_up).collect()
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let (step, call) = self.choose(chance)?;
        self.pending.begin(client, step);
        Some(call)
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let fate = OperationFate::of(done);
        match self.pending.end(client) {
            ModerationStep::AwaitAccount(user) => {
                self.open.extend((fate == OperationFate::Done).then_some(user));
            }
            ModerationStep::ChangeStanding(note) => {
                holds(fate != OperationFate::Refused, || format!("{note} is refused"))?;
                self.actions.insert(note, fate);
            }
            ModerationStep::Invite => {
                self.code = self.code.or(done.reply::<SiteInvitation>().map(|it| it.code));
            }
            ModerationStep::Redeem => self.redemptions.push(fate),
            ModerationStep::Other => {}
        }
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        self.check_log(view)?;
        self.check_limits(view)
    }
}

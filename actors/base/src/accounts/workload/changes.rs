//! Simulation workload: accounts that change their handles and are deleted, while others register.

use std::collections::{BTreeMap, BTreeSet};

use entity::Id;
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Probability, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::accounts::account::{FindOwner, Profile, Status};
use crate::accounts::handle::ChangeHandle;
use crate::accounts::handle_name::HandleName;
use crate::accounts::types::{AccountStatus, Close, HandleChange, Open, PasswordHash, UserId};
use crate::sagas::api::{ReadSaga, SagaId, SagaState};

/// The first account of this workload.
const USERS_FROM: u128 = 20_000_000;

/// How often an account is deleted, among all that is done.
const CLOSED: Probability = Probability(50_000);

/// How often an account is opened.
const OPENED: Probability = Probability(300_000);

/// Changes handles within a small pool, so that most are wanted by several accounts.
#[derive(Debug, Default)]
pub(crate) struct HandleChangesWorkload {
    clients: usize,
    handles: u64,
    opened: Vec<UserId>,
    /// Accounts whose opening was acknowledged.
    acknowledged: BTreeSet<UserId>,
    closed: BTreeMap<UserId, OperationFate>,
    sagas: BTreeSet<SagaId>,
    pending: PendingOperations<HandleCall>,
}

#[derive(Clone, Debug)]
enum HandleCall {
    Open(UserId),
    Change,
    Close(UserId),
}

fn password_hash() -> PasswordHash {
    PasswordHash("hash".into())
}

impl HandleChangesWorkload {
    pub(crate) fn new(chance: &mut Rng) -> Self {
        Self {
            clients: chance.within(2..=8).try_into().expect("a few"),
            handles: chance.within(3..=40),
            ..Self::default()
        }
    }

    fn handle(&self, number: u64) -> HandleName {
        debug_assert!(number < self.handles, "one of the handles");
        format!("moved_{number}").parse().expect("a handle")
    }

    /// Each handle belongs to the account that shows it, or to none.
    fn check_handles(&self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        let mut shown: BTreeMap<HandleName, Vec<UserId>> = BTreeMap::new();
        for user in &self.opened {
            let status = view.ask(user, &Status {})?;
            let closed = self.closed.get(user);
            let is_allowed = match status {
                AccountStatus::Active => closed != Some(&OperationFate::Done),
                AccountStatus::Nobody => closed.is_some() || !self.acknowledged.contains(user),
                AccountStatus::Refused => true,
                AccountStatus::Opening => false,
            };
            holds(is_allowed, || format!("{user} is {status:?}, closed {closed:?}")).under(user)?;
            if let Ok(profile) = view.ask_or_refusal(user, &Profile {})? {
                shown.entry(profile.handle).or_default().push(*user);
            }
        }
        for number in 0..self.handles {
            let handle = self.handle(number);
            let owner = view.ask_or_refusal(&handle, &FindOwner {})?.ok().map(|it| it.user);
            let users = shown.remove(&handle).unwrap_or_default();
            holds(users.iter().copied().eq(owner), || {
                format!("{handle} belongs to {owner:?}, and {users:?} show it")
            })
            .under(&handle)?;
        }
        Ok(())
    }
}

impl Workload for HandleChangesWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let handle = self.handle(chance.below(self.handles));
        if self.opened.is_empty() || chance.hits(OPENED) {
            let user = UserId(Id(USERS_FROM + self.opened.len() as u128));
            self.opened.push(user);
            self.pending.begin(client, HandleCall::Open(user));
            let open = Open { handle, password_hash: password_hash() };
            return Some(Call::command(&user, &open));
        }
        let user = *chance.pick(&self.opened);
        if chance.hits(CLOSED) {
            // Of two concurrent deletions the later one is refused, which says nothing about the first.
            self.closed.insert(user, OperationFate::Unknown);
            self.pending.begin(client, HandleCall::Close(user));
            return Some(Call::command(&user, &Close { password_hash: password_hash() }));
        }
        self.pending.begin(client, HandleCall::Change);
        Some(Call::command(&user, &ChangeHandle { handle }))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        match self.pending.end(client) {
            HandleCall::Open(user) => {
                self.acknowledged
                    .extend((OperationFate::of(done) == OperationFate::Done).then_some(user));
            }
            HandleCall::Change => {
                if let Some(HandleChange::Begun(saga)) = done.reply() {
                    holds(self.sagas.insert(saga), || format!("saga {saga} began twice"))?;
                }
            }
            HandleCall::Close(user) => {
                if OperationFate::of(done) == OperationFate::Done {
                    self.closed.insert(user, OperationFate::Done);
                }
            }
        }
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        for saga in &self.sagas {
            let state = view.ask(&saga.coordinator(), &ReadSaga { saga: *saga })?.state;
            let has_ended = matches!(state, SagaState::Done | SagaState::Compensated);
            holds(has_ended, || format!("saga {saga} is {state:?}")).under(&saga.coordinator())?;
        }
        self.check_handles(view)
    }
}

//! Simulation workload: accounts that race for handles, and their sessions.

mod changes;

use std::collections::BTreeMap;

use entity::Id;
use entity::setting::SettingValues;
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Probability, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::accounts::account::{EndSession, FindOwner, StartSession, Status, VerifySession};
use crate::accounts::handle_name::HandleName;
use crate::accounts::token::TokenDigest;
use crate::accounts::types::{AccountStatus, Open, PasswordHash, SessionId, UserId};

pub(crate) use changes::HandleChangesWorkload;

/// The first account of this workload.
const USERS_FROM: u128 = 1_000;

/// Most sessions of one account here: none may end because there are too many.
const SESSIONS_MAX: u32 = 30;

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    Box::new(AccountsWorkload::new(chance))
}

/// Opens accounts, a few for each handle, and sessions of those that are active.
#[derive(Debug)]
struct AccountsWorkload {
    clients: usize,
    handles: u64,
    users: u128,
    opened: BTreeMap<UserId, (HandleName, OperationFate)>,
    sessions: BTreeMap<(UserId, SessionId), SessionModel>,
    started: BTreeMap<UserId, u32>,
    pending: PendingOperations<AccountCall>,
}

#[derive(Clone, Debug)]
enum AccountCall {
    Open(UserId, HandleName),
    Start(UserId, TokenDigest),
    End(UserId, SessionId),
}

#[derive(Clone, Copy, Debug)]
struct SessionModel {
    digest: TokenDigest,
    /// The outcome of the call that ends it, if there was one.
    ended: Option<OperationFate>,
}

impl AccountsWorkload {
    /// Draws fewer handles than there will be accounts.
    fn new(chance: &mut Rng) -> Self {
        Self {
            clients: chance.within(2..=8).try_into().expect("a few"),
            handles: chance.within(1..=20),
            users: 0,
            opened: BTreeMap::new(),
            sessions: BTreeMap::new(),
            started: BTreeMap::new(),
            pending: PendingOperations::default(),
        }
    }

    fn open(&mut self, client: usize, chance: &mut Rng) -> Call {
        self.users += 1;
        let user = UserId(Id(USERS_FROM + self.users));
        let handle = format!("handle_{}", chance.below(self.handles));
        let handle: HandleName = handle.parse().expect("it is a handle");
        self.pending.begin(client, AccountCall::Open(user, handle.clone()));
        Call::command(&user, &Open { handle, password_hash: PasswordHash("hash".into()) })
    }

    fn start(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let users: Vec<_> = self.opened.keys().copied().collect();
        let user = *users.get(chance.index(users.len().max(1)))?;
        let started = self.started.entry(user).or_default();
        *started += 1;
        if *started > SESSIONS_MAX {
            return None;
        }
        let digest = TokenDigest([u8::try_from(chance.below(256)).expect("a byte"); 32]);
        self.pending.begin(client, AccountCall::Start(user, digest));
        Some(Call::command(&user, &StartSession { digest, label: String::new() }))
    }

    fn end(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let open = self.sessions.iter().filter(|(_, it)| it.ended.is_none());
        let open: Vec<_> = open.map(|(name, _)| *name).collect();
        let (user, session) = *open.get(chance.index(open.len().max(1)))?;
        self.sessions.get_mut(&(user, session))?.ended = Some(OperationFate::Unknown);
        self.pending.begin(client, AccountCall::End(user, session));
        Some(Call::command(&user, &EndSession { session }))
    }

    fn check_handles(&self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        let mut owners: BTreeMap<&HandleName, Vec<UserId>> = BTreeMap::new();
        for (user, (handle, fate)) in &self.opened {
            let status = view.ask(user, &Status {})?;
            let is_allowed = match fate {
                OperationFate::Done => {
                    matches!(status, AccountStatus::Active | AccountStatus::Refused)
                }
                OperationFate::Refused => false,
                OperationFate::Unknown => status != AccountStatus::Opening,
            };
            holds(is_allowed, || format!("account {user} is {status:?}, and {fate:?}"))
                .under(user)?;
            let owners = owners.entry(handle).or_default();
            owners.extend((status == AccountStatus::Active).then_some(*user));
        }
        for (handle, owners) in owners {
            self.check_handle(handle, &owners, view)?;
        }
        Ok(())
    }

    fn check_handle(
        &self,
        handle: &HandleName,
        owners: &[UserId],
        view: &mut SettledWorld<'_>,
    ) -> Result<(), Violation> {
        let owner = view.ask_or_refusal(handle, &FindOwner {})?.ok().map(|it| it.user);
        let wanted = self.opened.iter().filter(|(_, (it, _))| it == handle);
        let is_wanted = wanted.clone().any(|(_, (_, fate))| *fate == OperationFate::Done);
        let agrees = owners.iter().copied().eq(owner) && (owner.is_some() || !is_wanted);
        let checked = holds(agrees, || {
            format!("handle {handle} belongs to {owner:?}, and {owners:?} have it")
        });
        let checked = checked.map_err(Violation::from);
        wanted.fold(checked, |checked, (user, _)| checked.under(user))
    }
}

impl Workload for AccountsWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let other =
            if chance.flips() { self.start(client, chance) } else { self.end(client, chance) };
        if chance.hits(Probability(500_000)) && other.is_some() {
            return other;
        }
        Some(other.unwrap_or_else(|| self.open(client, chance)))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let fate = OperationFate::of(done);
        match self.pending.end(client) {
            AccountCall::Open(user, handle) => {
                self.opened.insert(user, (handle, fate));
            }
            AccountCall::Start(user, digest) => {
                if let Some(session) = done.reply() {
                    let before =
                        self.sessions.insert((user, session), SessionModel { digest, ended: None });
                    holds(before.is_none(), || format!("session {session} started twice"))?;
                }
            }
            AccountCall::End(user, session) => {
                let ended = self.sessions.get_mut(&(user, session)).expect("it was started");
                ended.ended = Some(fate);
                holds(fate != OperationFate::Refused, || format!("session {session} was gone"))?;
            }
        }
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        self.check_handles(view)?;
        for ((user, session), SessionModel { digest, ended }) in &self.sessions {
            let verify = VerifySession { session: *session, digest: *digest };
            let is_in_force = view.ask_or_refusal(user, &verify)?.is_ok();
            let is_allowed = match ended {
                None => is_in_force || session.expires_at() <= view.latest_time(),
                Some(OperationFate::Done) => !is_in_force,
                Some(OperationFate::Refused | OperationFate::Unknown) => true,
            };
            holds(is_allowed, || format!("session {session}: {is_in_force}, ended {ended:?}"))
                .under(user)?;
        }
        Ok(())
    }
}

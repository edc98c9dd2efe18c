//! Simulation workload: sagas that claim several handles each, all of them or none.

use std::collections::{BTreeMap, BTreeSet};

use entity::setting::SettingValues;
use entity::{Id, Release, Time};
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::accounts::api::{Confirm, FindOwner, HandleName, ReleaseHandle, UserId};
use crate::accounts::workload::HandleChangesWorkload;
use crate::sagas::saga::{ReadSaga, Saga, SagaId, SagaState};

/// The first saga of this workload, and the account that it claims handles for.
const SAGAS_FROM: u128 = 9_000_000;

/// Most handles that one saga claims.
const CLAIMED_MAX: u64 = 5;

/// The workload of sagas: those of this service alone, or those of accounts.
pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    if chance.flips() {
        Box::new(SagasWorkload::new(chance))
    } else {
        Box::new(HandleChangesWorkload::new(chance))
    }
}

/// Claims handles. Sagas that overlap refuse each other.
#[derive(Debug)]
struct SagasWorkload {
    clients: usize,
    handles: u64,
    begun: u128,
    by_saga: BTreeMap<SagaId, HandleClaimModel>,
    pending: PendingOperations<SagaId>,
}

#[derive(Clone, Debug)]
struct HandleClaimModel {
    handles: BTreeSet<HandleName>,
    fate: OperationFate,
}

impl SagasWorkload {
    fn new(chance: &mut Rng) -> Self {
        Self {
            clients: chance.within(2..=8).try_into().expect("a few"),
            handles: chance.within(5..=200),
            begun: 0,
            by_saga: BTreeMap::new(),
            pending: PendingOperations::default(),
        }
    }

    /// Checks that the account of a saga has all of its handles, or none; returns whether it has them.
    fn check_claim(
        saga: SagaId,
        claim: &HandleClaimModel,
        view: &mut SettledWorld<'_>,
    ) -> Result<bool, String> {
        let state = view.ask_or_refusal(&saga.coordinator(), &ReadSaga { saga })?;
        let state = state.ok().map(|it| it.state);
        let is_done = match (state, claim.fate) {
            (Some(SagaState::Done), OperationFate::Done | OperationFate::Unknown) => true,
            (Some(SagaState::Compensated), OperationFate::Done | OperationFate::Unknown)
            | (None, OperationFate::Unknown) => false,
            (state, fate) => return Err(format!("saga {saga} is {state:?}, and {fate:?}")),
        };
        for handle in &claim.handles {
            let owner = view.ask_or_refusal(handle, &FindOwner {})?.ok();
            let is_owner = owner.is_some_and(|it| it.user == UserId(saga.0));
            holds(is_owner == is_done, || {
                format!("saga {saga} is {state:?}; it has {handle}: {is_owner}")
            })?;
        }
        Ok(is_done)
    }
}

impl Workload for SagasWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        self.begun += 1;
        let id = Id(SAGAS_FROM + self.begun);
        let (saga, account) = (SagaId(id), UserId(id));
        let count = chance.within(1..=CLAIMED_MAX);
        let handle = |_| format!("claimed_{}", chance.below(self.handles)).parse::<HandleName>();
        let handles: BTreeSet<_> = (0..count).map(handle).map(|it| it.expect("a handle")).collect();
        let release = ReleaseHandle { account, until: Time(0) };
        let claims = handles.iter().fold(Saga::new("sagas.claims", Release::NEWEST), |all, it| {
            all.step(it, &Confirm { account }, &release)
        });
        let last = handles.last().expect("one at least");
        let begin = claims.then(last, &Confirm { account }).command(saga);
        self.by_saga.insert(saga, HandleClaimModel { handles, fate: OperationFate::Unknown });
        self.pending.begin(client, saga);
        Some(Call::command(&saga.coordinator(), &begin))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let saga = self.pending.end(client);
        let fate = OperationFate::of(done);
        self.by_saga.get_mut(&saga).expect("it was begun").fate = fate;
        holds(fate != OperationFate::Refused, || format!("saga {saga} did not begin"))
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        let mut taken = BTreeSet::new();
        for (saga, claim) in &self.by_saga {
            if Self::check_claim(*saga, claim, view).under(&saga.coordinator())? {
                taken.extend(claim.handles.iter().cloned());
            }
        }
        // No handle is lost: one that no saga has claimed is free.
        for handle in self.by_saga.values().flat_map(|it| &it.handles) {
            let owner = view.ask_or_refusal(handle, &FindOwner {})?.ok();
            holds(owner.is_some() == taken.contains(handle), || {
                format!("{handle} belongs to {owner:?}")
            })
            .under(handle)?;
        }
        Ok(())
    }
}

//! Simulation workload: accounts search for a few texts, and clear their histories. A text is suggested exactly if enough
//! different accounts have searched for it.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::UserId;
use entity::Id;
use entity::setting::SettingValues;
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Rng, SettledWorld, Violation, Workload,
    holds,
};

use crate::search::popularity::{
    ForgetSearches, IsSuggested, ListSearches, NoteSearches, QueryCounterId, SearchRecord,
    SearcherId, SearchersMin,
};

/// The first user of this workload.
const USERS_FROM: u128 = 58_000_000;

/// An account that searches once, for [`KEPT`], and never clears its history.
const KEEPER: SearcherId = SearcherId(UserId(Id(USERS_FROM + 100)));
const KEPT: &str = "kept";

pub fn workload(chance: &mut Rng, settings: &SettingValues) -> Box<dyn Workload> {
    Box::new(SearchWorkload {
        clients: chance.within(1..=8).try_into().expect("a few"),
        users: chance.within(1..=8),
        searchers_min: settings.get::<SearchersMin>(),
        pending: PendingOperations::default(),
        searched: BTreeMap::new(),
    })
}

/// Accounts that have searched for a text.
#[derive(Debug, Default)]
struct SearchersModel {
    /// Accounts with an acknowledged search.
    done: BTreeSet<UserId>,
    /// Accounts with a search, including those with an unknown outcome.
    tried: BTreeSet<UserId>,
}

#[derive(Debug)]
struct SearchWorkload {
    clients: usize,
    users: u64,
    searchers_min: u64,
    pending: PendingOperations<Option<(String, UserId)>>,
    searched: BTreeMap<String, SearchersModel>,
}

impl Workload for SearchWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn ground(&mut self, _: &mut Rng) -> Vec<Call> {
        let searches =
            vec![SearchRecord { q: KEPT.to_owned(), is_counted: false, is_missed: false }];
        vec![Call::command(&KEEPER, &NoteSearches { searches })]
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let user = UserId(Id(USERS_FROM + u128::from(chance.below(self.users))));
        if chance.below(3) == 0 {
            self.pending.begin(client, None);
            return Some(Call::command(&SearcherId(user), &ForgetSearches { q: None }));
        }
        let q = format!("text {}", chance.below(4));
        self.searched.entry(q.clone()).or_default().tried.insert(user);
        self.pending.begin(client, Some((q.clone(), user)));
        let searches = vec![SearchRecord { q, is_counted: true, is_missed: false }];
        Some(Call::command(&SearcherId(user), &NoteSearches { searches }))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        if let Some((q, user)) =
            self.pending.end(client).filter(|_| OperationFate::of(done) == OperationFate::Done)
        {
            self.searched.entry(q).or_default().done.insert(user);
        }
        holds(OperationFate::of(done) != OperationFate::Refused, || {
            format!("client {client} is refused")
        })
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        let history = view.ask(&KEEPER, &ListSearches {})?.items;
        holds(history.iter().map(|it| it.q.as_str()).eq([KEPT]), || {
            format!("an acknowledged search has left the history {history:?}")
        })?;
        for (q, accounts) in &self.searched {
            let is_suggested = view.ask(&QueryCounterId::of(q), &IsSuggested { q: q.clone() })?;
            let is_enough = |it: &BTreeSet<UserId>| it.len() as u64 >= self.searchers_min;
            let is_right = if is_suggested {
                is_enough(&accounts.tried)
            } else {
                !is_enough(&accounts.done) || !view.is_at_rest()
            };
            holds(is_right, || format!("{q} is suggested: {is_suggested}, after {accounts:?}"))?;
        }
        Ok(())
    }
}

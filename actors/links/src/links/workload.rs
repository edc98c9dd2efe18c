//! Simulation workload: users who race for codes, visit their links, and delete some. A code has one
//! owner for ever, and no visit counts twice.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::reply::RedirectStatus;
use entity::setting::SettingValues;
use entity::{Caller, Id};
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Probability, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::links::code::{LinkCode, LinkTarget};
use crate::links::link::{Claim, DeleteLink, ReadLink};
use crate::links::owner::ListLinks;
use crate::links::types::{CountVisits, LinkOwnerId, RedirectTerms};
use crate::links::visit::{LinkVisitor, VisitCounts, VisitorDevice};

/// The first user of this workload.
const USERS_FROM: u128 = 6_000_000;

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    Box::new(LinksWorkload {
        clients: chance.within(1..=8).try_into().expect("a few"),
        users: chance.within(1..=4),
        codes: chance.within(1..=30),
        pending: PendingOperations::default(),
        links: BTreeMap::new(),
    })
}

#[derive(Clone, Debug)]
enum LinkCall {
    Claim(LinkCode, UserId),
    Visit(LinkCode, u64),
    Delete(LinkCode),
}

/// Expected state of a short code.
#[derive(Debug, Default)]
struct LinkModel {
    /// The users who have tried to claim it, with the outcomes.
    claims: Vec<(UserId, OperationFate)>,
    /// Visits that were counted, and those that may have been.
    visits: (u64, u64),
    deleted: Option<OperationFate>,
}

#[derive(Debug)]
struct LinksWorkload {
    clients: usize,
    users: u64,
    codes: u64,
    pending: PendingOperations<LinkCall>,
    links: BTreeMap<LinkCode, LinkModel>,
}

impl LinkModel {
    fn owner(&self) -> Option<UserId> {
        self.claims.iter().find(|(_, fate)| *fate == OperationFate::Done).map(|(owner, _)| *owner)
    }
}

impl LinksWorkload {
    fn claim(&mut self, client: usize, chance: &mut Rng) -> Call {
        let code: LinkCode = format!("c{}", chance.below(self.codes)).parse().expect("a code");
        let owner = UserId(Id(USERS_FROM + u128::from(chance.below(self.users))));
        self.pending.begin(client, LinkCall::Claim(code.clone(), owner));
        let target = LinkTarget::read("https://example.org").expect("an address");
        let (status, expires_at, visits_max) = (RedirectStatus::Found, None, None);
        Call::command(
            &code,
            &Claim { owner, terms: RedirectTerms { target, status, expires_at, visits_max } },
        )
    }

    fn visit(&mut self, client: usize, code: LinkCode, chance: &mut Rng) -> Call {
        let count = chance.within(1..=9);
        let visitor =
            LinkVisitor { device: VisitorDevice::Phone, referrer: chance.below(3).to_string() };
        let mut tally = VisitCounts::default();
        (0..count).for_each(|_| tally.add(VisitCounts::of(&visitor)));
        let call = Call::command(&code, &CountVisits { tally });
        self.pending.begin(client, LinkCall::Visit(code, count));
        call
    }

    fn delete(&mut self, client: usize, code: LinkCode, owner: UserId) -> Call {
        self.links.entry(code.clone()).or_default().deleted = Some(OperationFate::Unknown);
        let call = Call::command(&code, &DeleteLink {});
        self.pending.begin(client, LinkCall::Delete(code));
        Call { caller: Caller::Account(owner.0), ..call }
    }

    fn check_link(&self, code: &LinkCode, view: &mut SettledWorld<'_>) -> Result<(), String> {
        let known = &self.links[code];
        let found = view.ask_or_refusal(code, &ReadLink {})?.ok();
        let is_sure = known.owner().is_some() && known.deleted.is_none();
        holds(found.is_some() || !is_sure, || format!("{code} is gone: {known:?}"))?;
        holds(found.is_none() || known.deleted != Some(OperationFate::Done), || {
            format!("{code} is back")
        })?;
        let Some(link) = found.filter(|_| known.deleted.is_none()) else { return Ok(()) };
        let (least, most) = known.visits;
        holds((least..=most).contains(&link.visits), || {
            format!("{code} counts {} visits, and had {least} to {most}", link.visits)
        })
    }

    /// Each owner has exactly the links that are known to be theirs, and perhaps those that may be.
    fn check_owner(&self, owner: UserId, view: &mut SettledWorld<'_>) -> Result<(), String> {
        let asked = ListLinks { cursor: None, limit: PageLimit::MAX };
        let listed = view.ask(&LinkOwnerId(owner), &asked)?.codes;
        let found: BTreeSet<_> = listed.iter().collect();
        holds(found.len() == listed.len(), || format!("{owner} has one twice: {listed:?}"))?;
        for (code, known) in &self.links {
            let is_sure = known.owner() == Some(owner) && known.deleted.is_none();
            let may_be = known
                .claims
                .iter()
                .any(|(it, fate)| *it == owner && *fate != OperationFate::Refused)
                && known.owner().is_none_or(|it| it == owner)
                && known.deleted != Some(OperationFate::Done);
            let is = found.contains(code);
            holds(if is { may_be } else { !is_sure }, || {
                format!("{owner} has {listed:?}, and {code} is {known:?}")
            })?;
        }
        Ok(())
    }
}

impl Workload for LinksWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let open = self.links.iter().filter(|(_, it)| it.deleted.is_none());
        let open: Vec<_> =
            open.filter_map(|(code, it)| Some((code.clone(), it.owner()?))).collect();
        if open.is_empty() || chance.hits(Probability(300_000)) {
            return Some(self.claim(client, chance));
        }
        let (code, owner) = chance.pick(&open).clone();
        Some(if chance.hits(Probability(100_000)) {
            self.delete(client, code, owner)
        } else {
            self.visit(client, code, chance)
        })
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let fate = OperationFate::of(done);
        match self.pending.end(client) {
            LinkCall::Claim(code, owner) => {
                let known = self.links.entry(code.clone()).or_default();
                let before = known.owner();
                known.claims.push((owner, fate));
                holds(before.is_none() || fate != OperationFate::Done, || {
                    format!("{code} is claimed twice")
                })
            }
            LinkCall::Visit(code, count) => {
                holds(fate != OperationFate::Refused, || format!("a visit of {code} is refused"))?;
                let known = self.links.entry(code).or_default();
                known.visits.0 += if fate == OperationFate::Done { count } else { 0 };
                known.visits.1 += count;
                Ok(())
            }
            LinkCall::Delete(code) => {
                self.links.entry(code.clone()).or_default().deleted = Some(fate);
                holds(fate != OperationFate::Refused, || format!("{code} is not deleted"))
            }
        }
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        for operation in self.pending.unfinished() {
            match operation.clone() {
                LinkCall::Claim(code, owner) => {
                    self.links
                        .entry(code)
                        .or_default()
                        .claims
                        .push((owner, OperationFate::Unknown));
                }
                LinkCall::Visit(code, count) => {
                    self.links.entry(code).or_default().visits.1 += count;
                }
                LinkCall::Delete(_) => {}
            }
        }
        for code in self.links.keys() {
            self.check_link(code, view).under(code)?;
        }
        for number in 0..self.users {
            let owner = UserId(Id(USERS_FROM + u128::from(number)));
            self.check_owner(owner, view).under(&owner)?;
        }
        Ok(())
    }
}

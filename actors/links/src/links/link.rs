//! Link entity: target, expiry, and counts of visits.

use base::accounts::api::UserId;
use entity::registry::Rows;
use entity::{Answer, Caller, Context, Entity, Handle, Id, Never, Time, data};

use crate::links::api::{
    Abandon, Change, Claim, ClaimError, CountVisits, DeleteLink, Expire, Forget, LinkError,
    LinkOwnerId, LinkView, LinkVisited, Links, Note, ReadLink, ReadStatistics, Resolve, Resolved,
    Statistics, StatisticsError, Terms, Visit, VisitError,
};
use crate::links::code::LinkCode;
use crate::links::redirect::path;
use crate::links::statistics::{self, Days, Referrers};
use crate::links::visit::Tally;

/// A link.
#[data]
#[derive(Default)]
pub enum Link {
    /// The code is free.
    #[default]
    Free,
    /// It redirects, or did until it expired.
    Claimed(Details),
    /// It is gone, and the code with it.
    Deleted,
}

/// What there is of a link that was claimed.
#[data]
pub struct Details {
    owner: UserId,
    /// Names it among those of its owner.
    link: Id,
    terms: Terms,
    created_at: Time,
    /// Whether its time is over. Nodes that keep where it leads learn of it by this change.
    is_over: bool,
    visits: u64,
    bots: u64,
    /// Rows of [`Referrers`].
    hosts: u32,
}

impl Entity for Link {
    type Kind = Links;
    type Tables = (Rows<Days>, Rows<Referrers>);
}

impl Details {
    fn has_expired(&self, now: Time) -> bool {
        let is_used_up = self.terms.visits_max.is_some_and(|it| self.visits >= it.into());
        self.is_over || is_used_up || self.terms.expires_at.is_some_and(|it| it <= now)
    }

    fn view(&self, code: LinkCode) -> LinkView {
        let Terms { target, status, expires_at, visits_max } = self.terms.clone();
        LinkView {
            path: path(&code),
            code,
            url: target.0,
            status,
            created_at: self.created_at,
            expires_at,
            visits_max,
            visits: self.visits,
        }
    }

    fn count(&mut self, tally: &Tally, cx: &mut Context<'_, Link>) {
        self.visits += tally.visits();
        self.bots += tally.bots;
        self.hosts = statistics::count(tally, self.hosts, cx);
        if tally.visits() > 0 {
            cx.publish(&LinkVisited { owner: self.owner, code: cx.key(), visits: tally.visits() });
        }
    }
}

impl Link {
    /// The link, for its owner and for operators.
    fn own(&self, caller: &Caller) -> Option<&Details> {
        let Self::Claimed(details) = self else { return None };
        let is_own = match caller {
            Caller::Account(account) => details.owner == UserId(*account),
            Caller::Operator => true,
            Caller::Anyone | Caller::Entity(_) | Caller::Itself => false,
        };
        is_own.then_some(details)
    }

    /// The link, while it redirects.
    fn open(&self, now: Time) -> Result<&Details, VisitError> {
        let Self::Claimed(details) = self else { return Err(VisitError::Unknown) };
        if details.has_expired(now) { Err(VisitError::Expired) } else { Ok(details) }
    }
}

/// Has the link look at its end when that comes.
fn wake(terms: &Terms, cx: &mut Context<'_, Link>) {
    if let Some(end) = terms.expires_at {
        cx.wake_at(end, &Expire {});
    }
}

impl Handle<Claim> for Link {
    fn handle(&mut self, claim: Claim, cx: &mut Context<'_, Self>) -> Result<LinkView, ClaimError> {
        let Claim { owner, terms } = claim;
        if *self != Self::Free {
            return Err(ClaimError::Taken);
        }
        if terms.expires_at.is_some_and(|it| it <= cx.now()) {
            return Err(ClaimError::Past);
        }

        let (link, created_at, code) = (cx.id(), cx.now(), cx.key());
        let (is_over, visits, bots, hosts) = (false, 0, 0, 0);
        let details = Details { owner, link, terms, created_at, is_over, visits, bots, hosts };
        let view = details.view(code.clone());

        wake(&details.terms, cx);
        let note = Note { link, code, target: details.terms.target.clone() };
        cx.send(&LinkOwnerId(owner), &note);
        *self = Self::Claimed(details);
        Ok(view)
    }
}

impl Handle<Change> for Link {
    fn handle(
        &mut self,
        change: Change,
        cx: &mut Context<'_, Self>,
    ) -> Result<LinkView, LinkError> {
        let mut details = self.own(cx.caller()).ok_or(LinkError::Unknown)?.clone();
        if change.terms.expires_at.is_some_and(|it| it <= cx.now()) {
            return Err(LinkError::Past);
        }

        let (code, before) = (cx.key(), std::mem::replace(&mut details.terms, change.terms));
        details.is_over = false;

        wake(&details.terms, cx);
        if before.target != details.terms.target {
            let (owner, link) = (LinkOwnerId(details.owner), details.link);
            cx.send(&owner, &Forget { link, target: before.target, is_deleted: false });
            let target = details.terms.target.clone();
            cx.send(&owner, &Note { link, code: code.clone(), target });
        }
        let view = details.view(code);
        *self = Self::Claimed(details);
        Ok(view)
    }
}

impl Handle<DeleteLink> for Link {
    fn handle(&mut self, _: DeleteLink, cx: &mut Context<'_, Self>) -> Result<(), LinkError> {
        self.own(cx.caller()).ok_or(LinkError::Unknown)?;
        self.handle(Abandon {}, cx).map_err(|never| match never {})
    }
}

impl Handle<Abandon> for Link {
    fn handle(&mut self, _: Abandon, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let Self::Claimed(details) = self else { return Ok(()) };
        let (owner, link) = (LinkOwnerId(details.owner), details.link);
        let forget = Forget { link, target: details.terms.target.clone(), is_deleted: true };

        *self = Self::Deleted;
        statistics::remove(cx);

        cx.send(&owner, &forget);
        Ok(())
    }
}

impl Handle<Visit> for Link {
    fn handle(&mut self, visit: Visit, cx: &mut Context<'_, Self>) -> Result<(), VisitError> {
        let mut details = self.open(cx.now())?.clone();
        details.count(&Tally::of(&visit.visitor), cx);
        *self = Self::Claimed(details);
        Ok(())
    }
}

impl Handle<CountVisits> for Link {
    fn handle(&mut self, count: CountVisits, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        // A link that was deleted meanwhile has no statistics any more.
        if let Self::Claimed(details) = self {
            details.count(&count.tally, cx);
        }
        Ok(())
    }
}

impl Handle<Expire> for Link {
    fn handle(&mut self, _: Expire, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        // The end may have been moved: wake-ups are never cancelled.
        if let Self::Claimed(details) = self {
            details.is_over = details.terms.expires_at.is_some_and(|it| it <= cx.now());
        }
        Ok(())
    }
}

impl Answer<Resolve> for Link {
    fn answer(&self, _: Resolve, cx: &Context<'_, Self>) -> Result<Resolved, VisitError> {
        let details = self.open(cx.now())?;
        let Terms { target, status, visits_max, .. } = details.terms.clone();
        Ok(Resolved {
            owner: Some(details.owner),
            target,
            status,
            is_limited: visits_max.is_some(),
        })
    }
}

impl Answer<ReadLink> for Link {
    fn answer(&self, _: ReadLink, cx: &Context<'_, Self>) -> Result<LinkView, LinkError> {
        Ok(self.own(cx.caller()).ok_or(LinkError::Unknown)?.view(cx.key()))
    }
}

impl Answer<ReadStatistics> for Link {
    fn answer(
        &self,
        asked: ReadStatistics,
        cx: &Context<'_, Self>,
    ) -> Result<Statistics, StatisticsError> {
        let details = self.own(cx.caller()).ok_or(StatisticsError::Unknown)?;
        let (days, referrers) = (statistics::days(asked.days, cx)?, statistics::referrers(cx));
        Ok(Statistics { visits: details.visits, bots: details.bots, days, referrers })
    }
}

//! Link entity: target, expiry, and counts of visits.

use base::accounts::api::{ReadStanding, Standing, UserId};
use base::qr;
use entity::Gather;
use entity::builtin::prelude::*;
use entity::reply::{Content, Redirect};

use crate::links::code::{LinkCode, LinkTarget};
use crate::links::types::{
    ClaimError, CountVisits, DayVisits, Forget, LinkError, LinkOwnerId, LinkStatistics, LinkView,
    LinkVisited, Note, REFERRERS_MAX, REFERRERS_TOLD_MAX, ReadStatistics, RedirectTerms,
    ReferrerVisits, Resolve, ResolvedLink, StatisticsError, TargetError, VISITS_DAYS_MAX, Visit,
    VisitError,
};
use crate::links::visit::{LinkVisitor, VisitCounts};

#[data]
#[derive(Default)]
pub enum ShortLink {
    /// The code is free.
    #[default]
    Free,
    /// It redirects, or did until it expired.
    Claimed(LinkDetails),
    /// It is gone, and the code with it.
    Deleted,
}

/// The state of a claimed link.
#[data(json)]
pub struct LinkDetails {
    owner: UserId,
    /// Identifies the link among those of its owner.
    link: Id,
    terms: RedirectTerms,
    created_at: Time,
    /// Whether the link has expired. Setting it notifies the nodes that cache its target.
    is_over: bool,
    visits: u64,
    bots: u64,
    /// Rows of [`Referrers`].
    hosts: u32,
}

impl LinkDetails {
    fn has_expired(&self, now: Time) -> bool {
        let is_used_up = self.terms.visits_max.is_some_and(|it| self.visits >= it.into());
        self.is_over || is_used_up || self.terms.expires_at.is_some_and(|it| it <= now)
    }

    fn view(&self, code: LinkCode) -> LinkView {
        let RedirectTerms { target, status, expires_at, visits_max } = self.terms.clone();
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

    fn count(&mut self, tally: &VisitCounts, cx: &mut Context<'_, ShortLink>) {
        self.visits += tally.visits();
        self.bots += tally.bots;
        self.hosts = count(tally, self.hosts, cx);
        if tally.visits() > 0 {
            cx.publish(&LinkVisited { owner: self.owner, code: cx.key(), visits: tally.visits() });
        }
    }
}

impl ShortLink {
    /// The link, for its owner and for operators.
    fn own(&self, caller: &Caller) -> Option<&LinkDetails> {
        let Self::Claimed(details) = self else { return None };
        let is_own = match caller {
            Caller::Account(account) => details.owner == UserId(*account),
            Caller::Operator => true,
            Caller::Anyone | Caller::Entity(_) | Caller::Itself => false,
        };
        is_own.then_some(details)
    }

    /// The link, while it redirects.
    fn open(&self, now: Time) -> Result<&LinkDetails, VisitError> {
        let Self::Claimed(details) = self else { return Err(VisitError::Unknown) };
        if details.has_expired(now) { Err(VisitError::Expired) } else { Ok(details) }
    }
}

/// Sets the timer for the link's expiry.
fn wake(terms: &RedirectTerms, cx: &mut Context<'_, ShortLink>) {
    if let Some(end) = terms.expires_at {
        cx.wake_at(end, &Expire {});
    }
}

#[actor("links.link", key = LinkCode, tables(Days, Referrers))]
impl ShortLink {
    /// Claims a code for a link. A claimed code stays taken for ever: no link inherits the visitors of another.
    #[command(1)]
    fn claim(
        &mut self,
        cx: &mut Context,
        owner: UserId,
        terms: RedirectTerms,
    ) -> Result<LinkView, ClaimError> {
        if *self != Self::Free {
            return Err(ClaimError::Taken);
        }
        if terms.expires_at.is_some_and(|it| it <= cx.now()) {
            return Err(ClaimError::Past);
        }

        let (link, created_at, code) = (cx.id(), cx.now(), cx.key());
        let (is_over, visits, bots, hosts) = (false, 0, 0, 0);
        let details = LinkDetails { owner, link, terms, created_at, is_over, visits, bots, hosts };
        let view = details.view(code.clone());

        wake(&details.terms, cx);
        let note = Note { link, code, target: details.terms.target.clone() };
        cx.send(&LinkOwnerId(owner), &note);
        *self = Self::Claimed(details);
        Ok(view)
    }

    /// Replaces the terms of a link.
    #[command(2, json)]
    fn change(
        &mut self,
        cx: &mut Context,
        /// The new terms.
        terms: RedirectTerms,
    ) -> Result<LinkView, LinkError> {
        let mut details = self.own(cx.caller()).ok_or(LinkError::Unknown)?.clone();
        if terms.expires_at.is_some_and(|it| it <= cx.now()) {
            return Err(LinkError::Past);
        }

        let (code, before) = (cx.key(), std::mem::replace(&mut details.terms, terms));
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

    /// Deletes a link with its statistics. Its code stays taken.
    #[command(3, frees_space, json)]
    fn delete_link(&mut self, cx: &mut Context) -> Result<(), LinkError> {
        self.own(cx.caller()).ok_or(LinkError::Unknown)?;
        self.abandon(cx);
        Ok(())
    }

    /// Deletes the link as [`DeleteLink`] does, because the account of its owner was deleted.
    #[command(7, frees_space)]
    fn abandon(&mut self, cx: &mut Context) {
        let Self::Claimed(details) = self else { return };
        let (owner, link) = (LinkOwnerId(details.owner), details.link);
        let forget = Forget { link, target: details.terms.target.clone(), is_deleted: true };

        *self = Self::Deleted;
        remove(cx);

        cx.send(&owner, &forget);
    }

    #[command(4)]
    fn visit(&mut self, visit: Visit, cx: &mut Context) -> Result<(), VisitError> {
        let mut details = self.open(cx.now())?.clone();
        details.count(&VisitCounts::of(&visit.visitor), cx);
        *self = Self::Claimed(details);
        Ok(())
    }

    #[command(5)]
    fn count_visits(&mut self, count: CountVisits, cx: &mut Context) {
        // A link that was deleted meanwhile has no statistics any more.
        if let Self::Claimed(details) = self {
            details.count(&count.tally, cx);
        }
    }

    /// Timer: marks the link as expired if its time has come.
    #[command(6)]
    fn expire(&mut self, cx: &mut Context) {
        // The end may have been moved: wake-ups are never cancelled.
        if let Self::Claimed(details) = self {
            details.is_over = details.terms.expires_at.is_some_and(|it| it <= cx.now());
        }
    }

    #[query(1)]
    fn resolve(&self, _: Resolve, cx: &Context) -> Result<ResolvedLink, VisitError> {
        let details = self.open(cx.now())?;
        let RedirectTerms { target, status, visits_max, .. } = details.terms.clone();
        Ok(ResolvedLink {
            owner: Some(details.owner),
            target,
            status,
            is_limited: visits_max.is_some(),
        })
    }

    /// Asks for a link of one's own.
    #[query(2, json)]
    fn read_link(&self, cx: &Context) -> Result<LinkView, LinkError> {
        Ok(self.own(cx.caller()).ok_or(LinkError::Unknown)?.view(cx.key()))
    }

    #[query(3)]
    fn read_statistics(
        &self,
        asked: ReadStatistics,
        cx: &Context,
    ) -> Result<LinkStatistics, StatisticsError> {
        let details = self.own(cx.caller()).ok_or(StatisticsError::Unknown)?;
        let (days, referrers) = (days(asked.days, cx)?, referrers(cx));
        Ok(LinkStatistics { visits: details.visits, bots: details.bots, days, referrers })
    }
}

/// Days of visits that are kept. It bounds a link's storage, and the work of deleting it.
const DAYS_KEPT: u32 = 2 * VISITS_DAYS_MAX;

/// Days that are removed at once when a new one begins: more than one only after a gap.
const DAYS_REMOVED_MAX: usize = 8;

const DAY_MICROS: u64 = 24 * 60 * 60 * 1_000_000;

tables! {
    /// Visits by day, counted from 1970-01-01.
    1: pub Days "days": u32 => DayRow;
    /// Visits by host. Those of hosts for which there was no room are under the empty name.
    2: pub Referrers "referrers": String => u64;
}

#[data]
#[derive(Default)]
pub struct DayRow {
    phones: u64,
    tablets: u64,
    computers: u64,
    others: u64,
    bots: u64,
}

fn day_of(time: Time) -> u32 {
    u32::try_from(time.0 / DAY_MICROS).expect("a text of a time has four digits for the year")
}

/// Adds visits to the statistics of a link with `hosts` rows of referrers. Returns the new number of those.
fn count(tally: &VisitCounts, hosts: u32, cx: &mut Context<'_, ShortLink>) -> u32 {
    let day = day_of(cx.now());
    let before = cx.get::<Days>(&day);
    if before.is_none() {
        let old = cx.scan::<Days>(&0, DAYS_REMOVED_MAX).into_iter().map(|(day, _)| day);
        for old in old.filter(|it| *it + DAYS_KEPT <= day).collect::<Vec<_>>() {
            cx.remove::<Days>(&old);
        }
    }
    let mut row = before.unwrap_or_default();
    row.phones += tally.phones;
    row.tablets += tally.tablets;
    row.computers += tally.computers;
    row.others += tally.others;
    row.bots += tally.bots;
    cx.put::<Days>(&day, &row);
    tally.referrers.iter().fold(hosts, |hosts, (host, visits)| add(host, *visits, hosts, cx))
}

fn add(host: &str, visits: u64, hosts: u32, cx: &mut Context<'_, ShortLink>) -> u32 {
    let mut host = host.to_owned();
    let mut before = cx.get::<Referrers>(&host);
    if before.is_none() && hosts >= REFERRERS_MAX {
        host.clear();
        before = cx.get::<Referrers>(&host);
    }
    cx.put::<Referrers>(&host, &(before.unwrap_or(0) + visits));
    hosts + u32::from(before.is_none())
}

/// The latest days with visits.
fn days(count: u32, cx: &Context<'_, ShortLink>) -> Result<Vec<DayVisits>, StatisticsError> {
    if !(1..=VISITS_DAYS_MAX).contains(&count) {
        return Err(StatisticsError::Days { days: count });
    }
    let first = (day_of(cx.now()) + 1).saturating_sub(count);
    let rows = cx.scan_back::<Days>(&u32::MAX, count as usize);
    let view = |(day, row): (u32, DayRow)| DayVisits {
        day: Time(u64::from(day) * DAY_MICROS),
        visits: row.phones + row.tablets + row.computers + row.others,
        phones: row.phones,
        tablets: row.tablets,
        computers: row.computers,
        bots: row.bots,
    };
    Ok(rows.into_iter().take_while(|(day, _)| *day >= first).map(view).collect())
}

/// The referrers with the most visits.
fn referrers(cx: &Context<'_, ShortLink>) -> Vec<ReferrerVisits> {
    let mut rows = cx.scan_all::<Referrers>(REFERRERS_MAX as usize + 1);
    rows.sort_by(|one, other| other.1.cmp(&one.1).then(one.0.cmp(&other.0)));
    rows.truncate(REFERRERS_TOLD_MAX);
    rows.into_iter().map(|(host, visits)| ReferrerVisits { host, visits }).collect()
}

/// Removes all statistics.
fn remove(cx: &mut Context<'_, ShortLink>) {
    for (day, _) in cx.scan_all::<Days>(DAYS_KEPT as usize + DAYS_REMOVED_MAX) {
        cx.remove::<Days>(&day);
    }
    for (host, _) in cx.scan_all::<Referrers>(REFERRERS_MAX as usize + 1) {
        cx.remove::<Referrers>(&host);
    }
}

impl Gather for CountVisits {
    fn gather(&mut self, other: Self) {
        self.tally.add(other.tally);
    }
}

/// The route of short links.
pub const PATH: &str = "/l/{code}";

pub fn path(code: &LinkCode) -> String {
    PATH.replace("{code}", &code.to_string())
}

/// Follows a short link. Nodes know where it leads for at most a second after it was changed.
#[operation(errors(VisitError))]
async fn follow_link(
    cx: &RequestContext,
    /// Its code.
    code: LinkCode,
    /// The header `User-Agent`.
    #[serde(default)]
    agent: Option<String>,
    /// The header `Referer`.
    #[serde(default)]
    referrer: Option<String>,
) -> Result<Redirect, Problem> {
    let mut answers = cx.ask_many_recent([(code.clone(), Resolve {})]).await?;
    let answer = answers.pop().expect("one answer for each question");
    let ResolvedLink { owner, target, status, is_limited } = answer?;
    check_owner(owner, cx).await?;
    let visitor = || LinkVisitor::of(agent.as_deref(), referrer.as_deref());
    if is_limited {
        cx.call(&code, &Visit { visitor: visitor() }).await?;
    } else if !status.is_permanent() {
        cx.gather(&code, CountVisits { tally: VisitCounts::of(&visitor()) });
    }
    Ok(Redirect { status, location: target.0 })
}

/// Refuses the link of an account that is pending or suspended.
async fn check_owner(owner: Option<UserId>, cx: &RequestContext) -> Result<(), Problem> {
    let standings = cx.ask_many_recent(owner.map(|it| (it, ReadStanding {}))).await?;
    let is_active = standings.into_iter().flatten().all(|it| it == Standing::Active);
    if is_active { Ok(()) } else { Err(VisitError::Unknown.into()) }
}

/// Draws a link as a QR code, in SVG.
#[operation(errors(VisitError, TargetError))]
async fn draw_link(
    cx: &RequestContext,
    /// Its code.
    code: LinkCode,
    /// Where visitors find roost, such as `https://example.org`; the host of the request over `http` when not given.
    #[serde(default)]
    origin: Option<String>,
    /// The header `Host`.
    #[serde(default)]
    host: Option<String>,
) -> Result<Content, Problem> {
    check_owner(cx.ask(&code, &Resolve {}).await?.owner, cx).await?;
    let host = || format!("http://{}", host.as_deref().unwrap_or_default());
    let origin = origin.unwrap_or_else(host);
    let address = LinkTarget::read(&format!("{}{}", origin.trim_end_matches('/'), path(&code)))?;
    // The code has the escapes of the address in it.
    let svg = qr::svg(&address.0).ok_or(TargetError::Size { chars: address.0.len() as u64 })?;
    Ok(Content { bytes: svg.into_bytes() })
}

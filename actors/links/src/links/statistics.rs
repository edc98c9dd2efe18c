//! Visit statistics of a link, by day and by referrer.

use entity::{Context, Table, Time, data};

use crate::links::api::{
    DayVisits, REFERRERS_MAX, REFERRERS_TOLD_MAX, ReferrerVisits, StatisticsError, VISITS_DAYS_MAX,
};
use crate::links::link::Link;
use crate::links::visit::Tally;

/// Days of visits that are kept. Bounds what a link stores, and what its end has to remove.
const DAYS_KEPT: u32 = 2 * VISITS_DAYS_MAX;

/// Days that are removed at once when a new one begins: more than one only after a gap.
const DAYS_REMOVED_MAX: usize = 8;

/// Microseconds of a day.
const DAY_MICROS: u64 = 24 * 60 * 60 * 1_000_000;

/// Visits by day, counted from 1970-01-01.
pub enum Days {}

impl Table for Days {
    const NAME: &'static str = "days";
    const TAG: u8 = 1;
    type Key = u32;
    type Row = DayRow;
}

/// Visits of a day.
#[data]
#[derive(Default)]
pub struct DayRow {
    phones: u64,
    tablets: u64,
    computers: u64,
    others: u64,
    bots: u64,
}

/// Visits by host. Those of hosts for which there was no room are under the empty name.
pub enum Referrers {}

impl Table for Referrers {
    const NAME: &'static str = "referrers";
    const TAG: u8 = 2;
    type Key = String;
    type Row = u64;
}

fn day_of(time: Time) -> u32 {
    u32::try_from(time.0 / DAY_MICROS).expect("a text of a time has four digits for the year")
}

/// Adds visits to the rows of a link that has visits of so many hosts. Yields how many it has then.
pub(super) fn count(tally: &Tally, hosts: u32, cx: &mut Context<'_, Link>) -> u32 {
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

fn add(host: &str, visits: u64, hosts: u32, cx: &mut Context<'_, Link>) -> u32 {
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
pub(super) fn days(count: u32, cx: &Context<'_, Link>) -> Result<Vec<DayVisits>, StatisticsError> {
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

/// Where most visits came from.
pub(super) fn referrers(cx: &Context<'_, Link>) -> Vec<ReferrerVisits> {
    let mut rows = cx.scan_all::<Referrers>(REFERRERS_MAX as usize + 1);
    rows.sort_by(|one, other| other.1.cmp(&one.1).then(one.0.cmp(&other.0)));
    rows.truncate(REFERRERS_TOLD_MAX);
    rows.into_iter().map(|(host, visits)| ReferrerVisits { host, visits }).collect()
}

/// Removes all of it.
pub(super) fn remove(cx: &mut Context<'_, Link>) {
    for (day, _) in cx.scan_all::<Days>(DAYS_KEPT as usize + DAYS_REMOVED_MAX) {
        cx.remove::<Days>(&day);
    }
    for (host, _) in cx.scan_all::<Referrers>(REFERRERS_MAX as usize + 1) {
        cx.remove::<Referrers>(&host);
    }
}

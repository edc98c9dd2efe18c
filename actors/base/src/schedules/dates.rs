//! Dates of a recurrence rule: those of each of its periods that fit.

use std::collections::BTreeMap;
use std::iter;

use jiff::ToSpan;
use jiff::civil::{Date, DateTime};

use crate::schedules::api::AHEAD_YEARS_MAX;
use crate::schedules::rule::{Frequency, NthWeekday, RecurrenceRule};

/// Days of a week.
const WEEK: i16 = 7;

impl RecurrenceRule {
    /// All times that the rule means, in their order: from `from` on, and some before. `start` is the first that it
    /// may mean, and the beginning of its intervals. It may mean no others: the search for the next one has an end.
    pub(super) fn times(&self, start: DateTime, from: DateTime) -> impl Iterator<Item = DateTime> {
        let (first, nearest) = (self.period(start.date()), from.max(start).date());
        let skipped = self.skipped(first, self.period(nearest));
        let mut horizon = nearest.saturating_add(AHEAD_YEARS_MAX.years());
        let times = (skipped..).map_while(move |it| {
            let period = self.period_at(first, it).filter(|it| *it <= horizon)?;
            let times = self.times_of(period, from.date());
            if times.len() > 0 {
                horizon = period.saturating_add(AHEAD_YEARS_MAX.years());
            }
            Some(times)
        });
        let times = times.flatten();
        times.skip_while(move |it| *it < start)
    }

    /// As [`RecurrenceRule::times`], for a rule whose periods are hours or minutes: of `unit` minutes.
    pub(super) fn times_within_days(
        &self,
        unit: i64,
        start: DateTime,
        from: DateTime,
    ) -> impl Iterator<Item = DateTime> {
        let phases = self.phases(unit);
        let first = start.duration_since(start.start_of_day()).as_mins() / unit;
        let nearest = from.max(start).date();
        let mut horizon = nearest.saturating_add(AHEAD_YEARS_MAX.years());
        let dates = iter::successors(Some(nearest), |it| it.tomorrow().ok());
        let times = dates.map_while(move |date| {
            let passed = date.duration_since(start.date()).as_mins() / unit;
            let numbers = phases.get(&(first - passed).rem_euclid(self.interval));
            let numbers = numbers.filter(|_| self.fits(date)).into_iter().flatten();
            let times: Vec<DateTime> = numbers.map(|it| self.time_at(date, *it)).collect();
            if date > horizon {
                return None;
            }
            if !times.is_empty() {
                horizon = date.saturating_add(AHEAD_YEARS_MAX.years());
            }
            Some(times)
        });
        times.flatten().skip_while(move |it| *it < start)
    }

    /// The numbers of the times of a day, by the rest that their period leaves when it is divided by the interval. Each
    /// day has the times of one rest, so a rule that never runs is found out without trying every minute.
    fn phases(&self, unit: i64) -> BTreeMap<i64, Vec<usize>> {
        let per_hour = self.minutes.len();
        let per_period = if unit == 1 { 1 } else { per_hour };
        let chosen = self.chosen(per_period);
        let mut phases: BTreeMap<i64, Vec<usize>> = BTreeMap::new();
        for number in 0..self.hours.len() * per_hour {
            let minute = 60 * self.hours[number / per_hour] + self.minutes[number % per_hour];
            if self.positions.is_empty() || chosen.contains(&(number % per_period)) {
                phases.entry(i64::from(minute) / unit % self.interval).or_default().push(number);
            }
        }
        phases
    }

    /// The first day of the period that a date is in.
    fn period(&self, date: Date) -> Date {
        match self.frequency {
            Frequency::Yearly => date.first_of_year(),
            Frequency::Monthly => date.first_of_month(),
            Frequency::Weekly => date.saturating_sub(i64::from(self.day_of_week(date)).days()),
            Frequency::Daily | Frequency::Hourly | Frequency::Minutely => date,
        }
    }

    /// How many intervals there are from one period to another, or a little before it.
    fn skipped(&self, first: Date, to: Date) -> i64 {
        let years = i64::from(to.year()) - i64::from(first.year());
        let days = to.duration_since(first).as_hours() / 24;
        let periods = match self.frequency {
            Frequency::Yearly => years,
            Frequency::Monthly => 12 * years + i64::from(to.month()) - i64::from(first.month()),
            Frequency::Weekly => days / i64::from(WEEK),
            Frequency::Daily | Frequency::Hourly | Frequency::Minutely => days,
        };
        periods / self.interval
    }

    /// The first day of the period so many intervals after the first one; none behind the year 9999.
    fn period_at(&self, first: Date, intervals: i64) -> Option<Date> {
        let periods = intervals.checked_mul(self.interval)?;
        let span = 0.days();
        let span = match self.frequency {
            Frequency::Yearly => span.try_years(periods),
            Frequency::Monthly => span.try_months(periods),
            Frequency::Weekly => span.try_weeks(periods),
            Frequency::Daily | Frequency::Hourly | Frequency::Minutely => span.try_days(periods),
        };
        first.checked_add(span.ok()?).ok()
    }

    /// The times within a period. Without positions to count, days before `from` are left out.
    fn times_of(&self, period: Date, from: Date) -> impl ExactSizeIterator<Item = DateTime> {
        let days = match self.frequency {
            Frequency::Yearly => 366,
            Frequency::Monthly => 31,
            Frequency::Weekly => 7,
            Frequency::Daily | Frequency::Hourly | Frequency::Minutely => 1,
        };
        let all = iter::successors(Some(period), |it| it.tomorrow().ok()).take(days);
        // A year or month may be shorter.
        let all = all.take_while(|it| self.period(*it) == period);
        let is_wanted = |it: &Date| (!self.positions.is_empty() || *it >= from) && self.fits(*it);
        let dates: Vec<Date> = all.filter(is_wanted).collect();
        let per_day = self.hours.len() * self.minutes.len();
        let count = dates.len() * per_day;
        let chosen = self.chosen(count);
        let count = if self.positions.is_empty() { count } else { chosen.len() };
        (0..count).map(move |it| {
            let at = chosen.get(it).copied().unwrap_or(it);
            self.time_at(dates[at / per_day], at % per_day)
        })
    }

    /// The positions that the rule selects among the times of a period, if it selects by position.
    fn chosen(&self, count: usize) -> Vec<usize> {
        let place = |it: &i16| {
            let place = usize::from(it.unsigned_abs());
            if *it > 0 { Some(place - 1) } else { count.checked_sub(place) }
        };
        let mut chosen: Vec<usize> = self.positions.iter().filter_map(place).collect();
        chosen.retain(|it| *it < count);
        chosen.sort_unstable();
        chosen.dedup();
        chosen
    }

    /// A time of a day, by its number.
    fn time_at(&self, date: Date, number: usize) -> DateTime {
        let (hour, minute) = (number / self.minutes.len(), number % self.minutes.len());
        let [hour, minute, second] = [self.hours[hour], self.minutes[minute], self.seconds[0]]
            .map(|it| i8::try_from(it).expect("checked when the rule was read"));
        date.at(hour, minute, second, 0)
    }

    fn fits(&self, date: Date) -> bool {
        let is_in = |list: &[i16], day: i16, days: i16| {
            list.is_empty() || list.contains(&day) || list.contains(&(day - days - 1))
        };
        let is_day = || is_in(&self.month_days, date.day().into(), date.days_in_month().into());
        let is_weekday =
            || self.weekdays.is_empty() || self.weekdays.iter().any(|it| self.is_nth(*it, date));
        (self.months.is_empty() || self.months.contains(&date.month().into()))
            && if self.is_either_day { is_day() || is_weekday() } else { is_day() && is_weekday() }
            && is_in(&self.year_days, date.day_of_year(), date.days_in_year())
            && (self.weeks.is_empty() || {
                let (week, weeks) = self.week(date);
                is_in(&self.weeks, week, weeks)
            })
    }

    /// Whether a date is this weekday of its month, or of its year if the rule names no months.
    fn is_nth(&self, NthWeekday { nth, weekday }: NthWeekday, date: Date) -> bool {
        if date.weekday().to_monday_zero_offset() != weekday {
            return false;
        }
        let is_of_year = self.frequency == Frequency::Yearly && self.months.is_empty();
        let (day, days) = if is_of_year {
            (date.day_of_year(), date.days_in_year())
        } else {
            (date.day().into(), date.days_in_month().into())
        };
        nth == 0 || nth == (day - 1) / WEEK + 1 || nth == -((days - day) / WEEK + 1)
    }

    /// Day of the week, from 0. Weeks begin when the rule says so.
    fn day_of_week(&self, date: Date) -> i8 {
        (date.weekday().to_monday_zero_offset() - self.week_start).rem_euclid(7)
    }

    /// Number of the week that a date is in, and how many weeks its year has. A week belongs to the year that has four
    /// days of it.
    fn week(&self, date: Date) -> (i16, i16) {
        let fourth =
            |date: Date| date.saturating_add((3 - i64::from(self.day_of_week(date))).days());
        let middle = fourth(date);
        let last = middle.last_of_year();
        let last = Some(fourth(last)).filter(|it| it.year() == last.year());
        let last = last.unwrap_or_else(|| fourth(middle.last_of_year().saturating_sub(7.days())));
        let number = |middle: Date| (middle.day_of_year() - 1) / WEEK + 1;
        (number(middle), number(last))
    }
}

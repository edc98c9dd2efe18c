//! Recurrence rules of RFC 5545 (`FREQ=MONTHLY;BYDAY=-1FR`) and cron expressions: parsing, and the dates that they select.

use std::collections::{BTreeMap, BTreeSet};
use std::iter;
use std::ops::RangeInclusive;

use jiff::ToSpan;
use jiff::civil::{Date, DateTime};

use crate::schedules::calendar_time::CalendarTime;
use crate::schedules::types::{AHEAD_YEARS_MAX, COUNT_MAX, RULE_BYTES_MAX, ScheduleError};

/// Prefix of rules in calendar files. People copy it, too.
const PREFIX: &str = "RRULE:";

/// Length of an `UNTIL` that is a date, in characters: the last run may be on that day.
const DATE_CHARS: usize = "20261231".len();

/// A recurrence rule. An empty list imposes no restriction.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct RecurrenceRule {
    pub(super) frequency: RecurrenceFrequency,
    pub(super) interval: i64,
    pub(super) count: Option<u32>,
    pub(super) until: Option<CalendarTime>,
    pub(super) months: Vec<i16>,
    pub(super) weeks: Vec<i16>,
    pub(super) year_days: Vec<i16>,
    pub(super) month_days: Vec<i16>,
    pub(super) weekdays: Vec<NthWeekday>,
    pub(super) hours: Vec<i16>,
    pub(super) minutes: Vec<i16>,
    pub(super) seconds: Vec<i16>,
    pub(super) positions: Vec<i16>,
    /// First day of a week, counted from Monday.
    pub(super) week_start: i8,
    /// Whether a date needs only one of `month_days` and `weekdays`, as in cron.
    pub(super) is_either_day: bool,
}

/// Unit of the interval, which is also the period whose dates the rule chooses from.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum RecurrenceFrequency {
    /// An interval in minutes.
    Minutely,
    /// An interval in hours.
    Hourly,
    /// Times of days.
    #[default]
    Daily,
    /// Days of weeks.
    Weekly,
    /// Days of months.
    Monthly,
    /// Days of years.
    Yearly,
}

/// A weekday, or one of those of a month or year.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NthWeekday {
    /// The ordinal: counted from the end when negative, and 0 for all.
    pub(super) nth: i16,
    /// Counted from Monday.
    pub(super) weekday: i8,
}

impl RecurrenceRule {
    /// Reads a rule, or a cron expression.
    pub fn read(text: &str) -> Result<Self, ScheduleError> {
        if text.len() > RULE_BYTES_MAX {
            return Err(ScheduleError::RuleSize { bytes: text.len() as u64 });
        }
        let text = text.trim().to_ascii_uppercase();
        if is_cron(&text) {
            return read(&text);
        }
        let text = text.strip_prefix(PREFIX).unwrap_or(&text);
        let mut rule = Self { interval: 1, ..Self::default() };
        let mut names = Vec::new();
        for part in text.split(';') {
            let wrong = || ScheduleError::RuleSyntax { part: part.to_owned() };
            let (name, value) = part.split_once('=').ok_or_else(wrong)?;
            if names.contains(&name) {
                return Err(wrong());
            }
            names.push(name);
            if part == "FREQ=SECONDLY" {
                return Err(ScheduleError::Often);
            }
            rule.set(name, value).ok_or_else(wrong)?;
        }
        if !names.contains(&"FREQ") {
            return Err(ScheduleError::RuleSyntax { part: text.to_owned() });
        }
        if rule.seconds.len() > 1 {
            return Err(ScheduleError::Often);
        }
        let misplaced = text.split(';').find(|it| !rule.allows(it, &names));
        misplaced.map_or(Ok(rule), |part| Err(ScheduleError::RulePart { part: part.to_owned() }))
    }

    /// Sets a part; none if it has no such value.
    fn set(&mut self, name: &str, value: &str) -> Option<()> {
        let numbers = |range, is_signed| numbers(value, range, is_signed);
        match name {
            "FREQ" => self.frequency = RecurrenceFrequency::read(value)?,
            "INTERVAL" => self.interval = count(value)?.into(),
            "COUNT" => self.count = Some(count(value)?),
            "UNTIL" => self.until = Some(until(value)?),
            "BYMONTH" => self.months = numbers(1..=12, false)?,
            "BYWEEKNO" => self.weeks = numbers(1..=53, true)?,
            "BYYEARDAY" => self.year_days = numbers(1..=366, true)?,
            "BYMONTHDAY" => self.month_days = numbers(1..=31, true)?,
            "BYDAY" => {
                self.weekdays = value.split(',').map(NthWeekday::read).collect::<Option<_>>()?;
            }
            "BYHOUR" => self.hours = numbers(0..=23, false)?,
            "BYMINUTE" => self.minutes = numbers(0..=59, false)?,
            "BYSECOND" => self.seconds = numbers(0..=59, false)?,
            "BYSETPOS" => self.positions = numbers(1..=366, true)?,
            "WKST" => self.week_start = weekday(value)?,
            _ => return None,
        }
        Some(())
    }

    /// Whether the rule may have a part, by the table of RFC 5545, 3.3.10, and its text.
    fn allows(&self, part: &str, names: &[&str]) -> bool {
        use RecurrenceFrequency::{Monthly, Weekly, Yearly};
        let name = part.split('=').next().unwrap_or_default();
        match name {
            "UNTIL" => self.count.is_none(),
            "BYWEEKNO" => self.frequency == Yearly,
            "BYYEARDAY" => self.frequency == Yearly || self.unit_minutes().is_some(),
            "BYMONTHDAY" => self.frequency != Weekly,
            "BYDAY" => {
                let is_counted = self.weekdays.iter().any(|it| it.nth != 0);
                let can_be = matches!(self.frequency, Monthly | Yearly) && self.weeks.is_empty();
                !is_counted || can_be
            }
            "BYSETPOS" => names.iter().any(|it| it.starts_with("BY") && *it != "BYSETPOS"),
            _ => true,
        }
    }

    /// The interval in seconds, if the rule is one and has nothing to do with dates.
    pub(super) fn seconds_between(&self) -> Option<i64> {
        let Self { months, year_days, month_days, hours, minutes, seconds, .. } = self;
        let lists = [months, year_days, month_days, hours, minutes, seconds];
        let has_parts = !self.weekdays.is_empty() || lists.iter().any(|it| !it.is_empty());
        self.unit_minutes().filter(|_| !has_parts).map(|it| 60 * it * self.interval)
    }

    /// Unit of the interval in minutes, if it is shorter than a day.
    pub(super) fn unit_minutes(&self) -> Option<i64> {
        match self.frequency {
            RecurrenceFrequency::Minutely => Some(1),
            RecurrenceFrequency::Hourly => Some(60),
            RecurrenceFrequency::Daily
            | RecurrenceFrequency::Weekly
            | RecurrenceFrequency::Monthly
            | RecurrenceFrequency::Yearly => None,
        }
    }

    /// Fills in the parts that the rule leaves out from its start time.
    #[must_use]
    pub(super) fn starting(mut self, start: DateTime) -> Self {
        let or = |list: &mut Vec<i16>, value: i16| {
            if list.is_empty() {
                list.push(value);
            }
        };
        if self.unit_minutes().is_some() && self.hours.is_empty() {
            self.hours = (0..24).collect();
        }
        if self.frequency == RecurrenceFrequency::Minutely && self.minutes.is_empty() {
            self.minutes = (0..60).collect();
        }
        or(&mut self.hours, start.hour().into());
        or(&mut self.minutes, start.minute().into());
        or(&mut self.seconds, start.second().into());
        if self.unit_minutes().is_some() {
            return self;
        }
        if self.frequency == RecurrenceFrequency::Daily
            && self.interval == 1
            && self.positions.is_empty()
        {
            // The same dates, in fewer periods: there may be years between them.
            self.frequency = RecurrenceFrequency::Monthly;
            return self;
        }
        let days = [&self.year_days, &self.month_days];
        if !self.weekdays.is_empty() || days.iter().any(|it| !it.is_empty()) {
            return self;
        }
        if self.frequency == RecurrenceFrequency::Weekly || !self.weeks.is_empty() {
            let weekday = start.weekday().to_monday_zero_offset();
            self.weekdays.push(NthWeekday { nth: 0, weekday });
        } else if self.frequency != RecurrenceFrequency::Daily {
            self.month_days.push(start.day().into());
            if self.frequency == RecurrenceFrequency::Yearly {
                or(&mut self.months, start.month().into());
            }
        }
        self
    }
}

impl RecurrenceFrequency {
    fn read(text: &str) -> Option<Self> {
        Some(match text {
            "MINUTELY" => Self::Minutely,
            "HOURLY" => Self::Hourly,
            "DAILY" => Self::Daily,
            "WEEKLY" => Self::Weekly,
            "MONTHLY" => Self::Monthly,
            "YEARLY" => Self::Yearly,
            _ => return None,
        })
    }
}

impl NthWeekday {
    /// Reads `MO`, `1MO` or `-1MO`.
    fn read(text: &str) -> Option<Self> {
        let (nth, day) = text.split_at_checked(text.len().checked_sub(2)?)?;
        let nth = if nth.is_empty() { 0 } else { number(nth, &(1..=53), true)? };
        Some(Self { nth, weekday: weekday(day)? })
    }
}

fn weekday(text: &str) -> Option<i8> {
    const DAYS: [&str; 7] = ["MO", "TU", "WE", "TH", "FR", "SA", "SU"];
    i8::try_from(DAYS.iter().position(|it| *it == text)?).ok()
}

fn count(text: &str) -> Option<u32> {
    text.parse().ok().filter(|it| (1..=COUNT_MAX).contains(it))
}

fn until(text: &str) -> Option<CalendarTime> {
    let end_of_day = format!("{text}T235959");
    if text.len() == DATE_CHARS { end_of_day.parse().ok() } else { text.parse().ok() }
}

/// Reads numbers, sorted and each once. Negative ones count from the end.
fn numbers(text: &str, range: RangeInclusive<i16>, is_signed: bool) -> Option<Vec<i16>> {
    let numbers = text.split(',').map(|it| number(it, &range, is_signed));
    let mut numbers: Vec<i16> = numbers.collect::<Option<_>>()?;
    numbers.sort_unstable();
    numbers.dedup();
    Some(numbers)
}

fn number(text: &str, range: &RangeInclusive<i16>, is_signed: bool) -> Option<i16> {
    let number: i16 = text.parse().ok()?;
    let from_end = number.checked_neg().filter(|_| is_signed);
    let is_there = range.contains(&number) || from_end.is_some_and(|it| range.contains(&it));
    is_there.then_some(number)
}

// Cron expressions as crontab(5) has them: `30 8 * * MON-FRI`. Each is read into a recurrence rule.

/// Aliases for whole expressions.
const NICKNAMES: [(&str, &str); 7] = [
    ("@ANNUALLY", "0 0 1 1 *"),
    ("@DAILY", "0 0 * * *"),
    ("@HOURLY", "0 * * * *"),
    ("@MIDNIGHT", "0 0 * * *"),
    ("@MONTHLY", "0 0 1 * *"),
    ("@WEEKLY", "0 0 * * 0"),
    ("@YEARLY", "0 0 1 1 *"),
];

const MINUTE: CronField = CronField { first: 0, last: 59, names: "" };
const HOUR: CronField = CronField { first: 0, last: 23, names: "" };
const DAY: CronField = CronField { first: 1, last: 31, names: "" };
const MONTH: CronField =
    CronField { first: 1, last: 12, names: "JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC" };

/// Both 0 and 7 are Sunday.
const WEEKDAY: CronField =
    CronField { first: 0, last: 7, names: "SUN MON TUE WED THU FRI SAT SUN" };

/// The values of a field.
struct CronField {
    first: i16,
    last: i16,
    /// Their names from the first on, with spaces between them.
    names: &'static str,
}

/// Whether a text is meant as a cron expression.
fn is_cron(text: &str) -> bool {
    !text.contains('=') && (text.starts_with('@') || text.contains(char::is_whitespace))
}

/// Reads an expression in capitals.
pub(super) fn read(text: &str) -> Result<RecurrenceRule, ScheduleError> {
    let wrong = |part: &str| ScheduleError::RuleSyntax { part: part.to_owned() };
    let fields = NICKNAMES.iter().find(|it| it.0 == text).map_or(text, |it| it.1);
    let fields: Vec<&str> = fields.split_whitespace().collect();
    let [minute, hour, day, month, weekday] = fields[..] else { return Err(wrong(text)) };
    let read = |field: &CronField, text: &str| field.read(text).ok_or_else(|| wrong(text));
    let nth =
        |it: i16| NthWeekday { nth: 0, weekday: i8::try_from((it + 6) % 7).expect("below 7") };
    Ok(RecurrenceRule {
        interval: 1,
        seconds: vec![0],
        minutes: read(&MINUTE, minute)?,
        hours: read(&HOUR, hour)?,
        month_days: read(&DAY, day)?,
        months: read(&MONTH, month)?,
        weekdays: read(&WEEKDAY, weekday)?.into_iter().map(nth).collect(),
        is_either_day: !day.starts_with('*') && !weekday.starts_with('*'),
        ..RecurrenceRule::default()
    })
}

impl CronField {
    /// Reads a list of values and ranges with steps: `1,10-20/5,*/15`. Returns them sorted, and each once.
    fn read(&self, text: &str) -> Option<Vec<i16>> {
        let mut values = BTreeSet::new();
        for item in text.split(',') {
            let (range, step) = item.split_once('/').map_or((item, None), |it| (it.0, Some(it.1)));
            let (from, to) = match range.split_once('-') {
                // A range that ends in a Sunday ends in the one behind Saturday.
                Some((from, "SUN")) if from != "SUN" && self.value("SUN").is_some() => {
                    (self.value(from)?, self.last)
                }
                Some((from, to)) => (self.value(from)?, self.value(to)?),
                None if range == "*" => (self.first, self.last),
                None if step.is_some() => (self.value(range)?, self.last),
                None => (self.value(range)?, self.value(range)?),
            };
            let step: usize = step.map_or(Some(1), |it| it.parse().ok())?;
            if from > to || step == 0 {
                return None;
            }
            values.extend((from..=to).step_by(step));
        }
        Some(values.into_iter().collect())
    }

    fn value(&self, text: &str) -> Option<i16> {
        let named = self.names.split_whitespace().zip(self.first..).find(|it| it.0 == text);
        let value = named.map(|it| it.1).or_else(|| text.parse().ok());
        value.filter(|it| (self.first..=self.last).contains(it))
    }
}

/// Days of a week.
const WEEK: i16 = 7;

impl RecurrenceRule {
    /// The occurrences in order: from `from` on, and perhaps some before. `start` is the earliest possible one, and the
    /// origin of the intervals. The search for the next one is bounded, since there may be none.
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

    /// The numbers of the times of a day, by the remainder of their period modulo the interval. Each day has the times
    /// of one remainder, so a rule that never runs is detected without trying every minute.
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
            RecurrenceFrequency::Yearly => date.first_of_year(),
            RecurrenceFrequency::Monthly => date.first_of_month(),
            RecurrenceFrequency::Weekly => {
                date.saturating_sub(i64::from(self.day_of_week(date)).days())
            }
            RecurrenceFrequency::Daily
            | RecurrenceFrequency::Hourly
            | RecurrenceFrequency::Minutely => date,
        }
    }

    /// How many intervals there are from one period to another, or a little before it.
    fn skipped(&self, first: Date, to: Date) -> i64 {
        let years = i64::from(to.year()) - i64::from(first.year());
        let days = to.duration_since(first).as_hours() / 24;
        let periods = match self.frequency {
            RecurrenceFrequency::Yearly => years,
            RecurrenceFrequency::Monthly => {
                12 * years + i64::from(to.month()) - i64::from(first.month())
            }
            RecurrenceFrequency::Weekly => days / i64::from(WEEK),
            RecurrenceFrequency::Daily
            | RecurrenceFrequency::Hourly
            | RecurrenceFrequency::Minutely => days,
        };
        periods / self.interval
    }

    /// The first day of the period this many intervals after the first one; none behind the year 9999.
    fn period_at(&self, first: Date, intervals: i64) -> Option<Date> {
        let periods = intervals.checked_mul(self.interval)?;
        let span = 0.days();
        let span = match self.frequency {
            RecurrenceFrequency::Yearly => span.try_years(periods),
            RecurrenceFrequency::Monthly => span.try_months(periods),
            RecurrenceFrequency::Weekly => span.try_weeks(periods),
            RecurrenceFrequency::Daily
            | RecurrenceFrequency::Hourly
            | RecurrenceFrequency::Minutely => span.try_days(periods),
        };
        first.checked_add(span.ok()?).ok()
    }

    /// The times within a period. Without positions to count, days before `from` are left out.
    fn times_of(&self, period: Date, from: Date) -> impl ExactSizeIterator<Item = DateTime> {
        let days = match self.frequency {
            RecurrenceFrequency::Yearly => 366,
            RecurrenceFrequency::Monthly => 31,
            RecurrenceFrequency::Weekly => 7,
            RecurrenceFrequency::Daily
            | RecurrenceFrequency::Hourly
            | RecurrenceFrequency::Minutely => 1,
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
        let is_of_year = self.frequency == RecurrenceFrequency::Yearly && self.months.is_empty();
        let (day, days) = if is_of_year {
            (date.day_of_year(), date.days_in_year())
        } else {
            (date.day().into(), date.days_in_month().into())
        };
        nth == 0 || nth == (day - 1) / WEEK + 1 || nth == -((days - day) / WEEK + 1)
    }

    /// Day of the week, from 0. The rule sets the first day of the week.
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

//! Recurrence rules as RFC 5545 writes them: `FREQ=MONTHLY;BYDAY=-1FR`.

use std::ops::RangeInclusive;

use jiff::civil::DateTime;

use crate::schedules::api::{COUNT_MAX, CalendarTime, RULE_BYTES_MAX, ScheduleError};
use crate::schedules::cron;

/// Prefix of rules in calendar files. People copy it, too.
const PREFIX: &str = "RRULE:";

/// Length of an `UNTIL` that is a date, in characters: the last run may be on that day.
const DATE_CHARS: usize = "20261231".len();

/// A recurrence rule. What it limits to nothing is empty.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct RecurrenceRule {
    pub(super) frequency: Frequency,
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
pub enum Frequency {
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
    /// Which one: from the end when negative, each when 0.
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
        if cron::is_cron(&text) {
            return cron::read(&text);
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
            "FREQ" => self.frequency = Frequency::read(value)?,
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
        use Frequency::{Monthly, Weekly, Yearly};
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
            Frequency::Minutely => Some(1),
            Frequency::Hourly => Some(60),
            Frequency::Daily | Frequency::Weekly | Frequency::Monthly | Frequency::Yearly => None,
        }
    }

    /// Takes from the start what the rule does not say.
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
        if self.frequency == Frequency::Minutely && self.minutes.is_empty() {
            self.minutes = (0..60).collect();
        }
        or(&mut self.hours, start.hour().into());
        or(&mut self.minutes, start.minute().into());
        or(&mut self.seconds, start.second().into());
        if self.unit_minutes().is_some() {
            return self;
        }
        if self.frequency == Frequency::Daily && self.interval == 1 && self.positions.is_empty() {
            // The same dates, in fewer periods: there may be years between them.
            self.frequency = Frequency::Monthly;
            return self;
        }
        let days = [&self.year_days, &self.month_days];
        if !self.weekdays.is_empty() || days.iter().any(|it| !it.is_empty()) {
            return self;
        }
        if self.frequency == Frequency::Weekly || !self.weeks.is_empty() {
            let weekday = start.weekday().to_monday_zero_offset();
            self.weekdays.push(NthWeekday { nth: 0, weekday });
        } else if self.frequency != Frequency::Daily {
            self.month_days.push(start.day().into());
            if self.frequency == Frequency::Yearly {
                or(&mut self.months, start.month().into());
            }
        }
        self
    }
}

impl Frequency {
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

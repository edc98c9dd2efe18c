//! Timing of a schedule: the times at which it runs, from its start, time zone and rule.
//!
//! Rules select wall-clock times, which are then converted to instants. A time that a clock change skips moves forward,
//! and merges with a run at the resulting time. Of a time that occurs twice, the first counts. A rule that is a plain
//! interval counts in UTC, and ignores clock changes.

use std::iter;
use std::ops::Range;

use entity::Time;
use jiff::SignedDuration;
use jiff::civil::DateTime;

use crate::schedules::calendar_time::{CalendarTime, ScheduleException};
use crate::schedules::rule::RecurrenceRule;
use crate::schedules::types::{EXCEPTIONS_MAX, ScheduleError, ScheduledRun};
use crate::zone::Zone;

/// More than a change of the clock skips: two hours, at the Troll station.
const SKIPPED: SignedDuration = SignedDuration::from_hours(3);

#[derive(Clone, Debug)]
pub struct ScheduleTiming {
    /// The time zone of its local times.
    zone: Zone,
    start: DateTime,
    pattern: RecurrencePattern,
    /// Upper bound of its runs, if the rule ends.
    last: Option<DateTime>,
    except: Vec<Range<DateTime>>,
}

#[derive(Clone, Debug)]
enum RecurrencePattern {
    Once,
    /// A fixed interval, in seconds.
    Every(i64),
    Dates(Box<RecurrenceRule>),
}

impl ScheduleTiming {
    /// Reads when a schedule runs that starts at a time of a zone.
    pub fn read(
        start: CalendarTime,
        zone: &Zone,
        rule: Option<&str>,
        except: &[ScheduleException],
    ) -> Result<Self, ScheduleError> {
        if except.len() > EXCEPTIONS_MAX {
            return Err(ScheduleError::Exceptions { count: except.len() as u64 });
        }
        let rule = rule.map(RecurrenceRule::read).transpose()?;
        let is_absolute = match &rule {
            None => matches!(start, CalendarTime::Utc(_)),
            Some(rule) => rule.seconds_between().is_some(),
        };
        let own = if is_absolute { Zone::default() } else { zone.clone() };
        let shown = |it: CalendarTime| it.shown(zone, &own);
        let start = shown(start);
        let (until, count) = rule.as_ref().map_or((None, None), |it| (it.until, it.count));
        let pattern = match rule {
            None => RecurrencePattern::Once,
            Some(rule) => match rule.seconds_between() {
                Some(seconds) => RecurrencePattern::Every(seconds),
                None => RecurrencePattern::Dates(Box::new(rule.starting(start))),
            },
        };
        let except = except.iter().map(|it| it.shown(zone, &own)).collect();
        let timing = Self { start, pattern, last: until.map(shown), except, zone: own };
        let Some(count) = count else { return Ok(timing) };
        // A rule with fewer than `count` occurrences needs no upper bound.
        let last = timing.meant(start).nth(count as usize - 1);
        Ok(Self { last, ..timing })
    }

    /// The first run after a wall-clock time.
    pub fn next(&self, after: DateTime) -> Option<DateTime> {
        let mut next: Option<DateTime> = None;
        // A time that a clock change skips can only move forward.
        let from = after.saturating_sub(SKIPPED);
        for meant in self.unexcepted(from) {
            if next.is_some_and(|it| it <= meant) || self.last.is_some_and(|it| it < meant) {
                break;
            }
            let shown = self.zone.local(self.zone.instant(meant));
            let is_sooner = next.is_none_or(|it| shown < it);
            if shown > after && is_sooner {
                next = Some(shown);
            }
        }
        next
    }

    /// The first run after an instant.
    pub fn next_after(&self, now: Time) -> Option<DateTime> {
        let mut next = self.next(self.zone.local(now));
        // After clocks are set back, a later wall-clock time may be a past instant.
        while let Some(passed) = next.filter(|it| self.instant(*it) <= now) {
            next = self.next(passed);
        }
        next
    }

    /// The first run after an instant, of a schedule that is new.
    pub fn first_after(&self, now: Time) -> Result<DateTime, ScheduleError> {
        let has_passed = || self.next(DateTime::MIN).is_some();
        let none = || if has_passed() { ScheduleError::Past } else { ScheduleError::Never };
        self.next_after(now).ok_or_else(none)
    }

    /// Converts the wall-clock time of a run to an instant.
    pub fn instant(&self, run: DateTime) -> Time {
        self.zone.instant(run)
    }

    /// A run and those after it, as clocks of `zone` show them: at most `count`.
    pub fn runs(&self, first: Option<DateTime>, count: usize, zone: &Zone) -> Vec<ScheduledRun> {
        let mut next = first;
        let runs = (0..count).map_while(|number| {
            next = if number == 0 { next } else { self.next(next?) };
            next.map(|it| self.instant(it))
        });
        runs.map(|at| ScheduledRun { at, local: zone.local(at).into() }).collect()
    }

    /// The occurrences of the rule from `from` on, without the exceptions. An excepted day is passed over in one step.
    fn unexcepted(&self, from: DateTime) -> impl Iterator<Item = DateTime> {
        let begin = |from: DateTime| self.meant(from).skip_while(move |it| *it < from);
        let mut times = begin(from);
        iter::from_fn(move || {
            loop {
                let time = times.next()?;
                let Some(exception) = self.except.iter().find(|it| it.contains(&time)) else {
                    return Some(time);
                };
                times = begin(exception.end);
            }
        })
    }

    /// The occurrences of the rule, in wall-clock time: from `from` on, and perhaps some before.
    fn meant(&self, from: DateTime) -> Box<dyn Iterator<Item = DateTime> + '_> {
        let start = self.start;
        match &self.pattern {
            RecurrencePattern::Once => Box::new(iter::once(start)),
            RecurrencePattern::Every(seconds) => {
                let passed = from.duration_since(start).as_secs().max(0) / seconds;
                let after = move |it: i64| {
                    start.checked_add(SignedDuration::from_secs(it.checked_mul(*seconds)?)).ok()
                };
                Box::new((passed..).map_while(after))
            }
            RecurrencePattern::Dates(rule) => match rule.unit_minutes() {
                Some(unit) => Box::new(rule.times_within_days(unit, start, from)),
                None => Box::new(rule.times(start, from)),
            },
        }
    }
}

//! Timing of a schedule: the times at which it runs, from its start, time zone and rule.
//!
//! Rules mean what clocks show; only then it is looked when that is. A time that a change of the clock skips moves
//! forward, as one that it then equals is the same run; of a time that comes twice the first one counts. A rule that
//! is an interval counts in UTC, and no change of the clock concerns it.

use std::iter;
use std::ops::Range;

use entity::Time;
use jiff::SignedDuration;
use jiff::civil::DateTime;

use crate::schedules::api::{CalendarTime, EXCEPTIONS_MAX, Exception, ScheduleError, ScheduledRun};
use crate::schedules::rule::Rule;
use crate::zone::Zone;

/// More than a change of the clock skips: two hours, at the Troll station.
const SKIPPED: SignedDuration = SignedDuration::from_hours(3);

/// When a schedule runs.
#[derive(Clone, Debug)]
pub struct Timing {
    /// Whose clocks it goes by.
    zone: Zone,
    start: DateTime,
    pattern: Pattern,
    /// No run is later, if it ends.
    last: Option<DateTime>,
    except: Vec<Range<DateTime>>,
}

#[derive(Clone, Debug)]
enum Pattern {
    Once,
    /// Every so many seconds.
    Every(i64),
    Dates(Box<Rule>),
}

impl Timing {
    /// Reads when a schedule runs that starts at a time of a zone.
    ///
    /// # Errors
    ///
    /// [`ScheduleError`]
    pub fn read(
        start: CalendarTime,
        zone: &Zone,
        rule: Option<&str>,
        except: &[Exception],
    ) -> Result<Self, ScheduleError> {
        if except.len() > EXCEPTIONS_MAX {
            return Err(ScheduleError::Exceptions { count: except.len() as u64 });
        }
        let rule = rule.map(Rule::read).transpose()?;
        let is_absolute = match &rule {
            None => matches!(start, CalendarTime::Utc(_)),
            Some(rule) => rule.seconds_between().is_some(),
        };
        let own = if is_absolute { Zone::default() } else { zone.clone() };
        let shown = |it: CalendarTime| it.shown(zone, &own);
        let start = shown(start);
        let (until, count) = rule.as_ref().map_or((None, None), |it| (it.until, it.count));
        let pattern = match rule {
            None => Pattern::Once,
            Some(rule) => match rule.seconds_between() {
                Some(seconds) => Pattern::Every(seconds),
                None => Pattern::Dates(Box::new(rule.starting(start))),
            },
        };
        let except = except.iter().map(|it| it.shown(zone, &own)).collect();
        let timing = Self { start, pattern, last: until.map(shown), except, zone: own };
        let Some(count) = count else { return Ok(timing) };
        // Where there are fewer, they end by themselves.
        let last = timing.meant(start).nth(count as usize - 1);
        Ok(Self { last, ..timing })
    }

    /// The first run after what clocks show.
    pub fn next(&self, after: DateTime) -> Option<DateTime> {
        let mut next: Option<DateTime> = None;
        // What a change of the clock skips can only move forward.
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
        // Clocks show some times again that have passed.
        while let Some(passed) = next.filter(|it| self.instant(*it) <= now) {
            next = self.next(passed);
        }
        next
    }

    /// The first run after an instant, of a schedule that is new.
    ///
    /// # Errors
    ///
    /// [`ScheduleError`] when there is none.
    pub fn first_after(&self, now: Time) -> Result<DateTime, ScheduleError> {
        let has_passed = || self.next(DateTime::MIN).is_some();
        let none = || if has_passed() { ScheduleError::Past } else { ScheduleError::Never };
        self.next_after(now).ok_or_else(none)
    }

    /// When clocks show the time of a run.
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
            Pattern::Once => Box::new(iter::once(start)),
            Pattern::Every(seconds) => {
                let passed = from.duration_since(start).as_secs().max(0) / seconds;
                let after = move |it: i64| {
                    start.checked_add(SignedDuration::from_secs(it.checked_mul(*seconds)?)).ok()
                };
                Box::new((passed..).map_while(after))
            }
            Pattern::Dates(rule) => match rule.unit_minutes() {
                Some(unit) => Box::new(rule.times_within_days(unit, start, from)),
                None => Box::new(rule.times(start, from)),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use std::str::FromStr;

    use super::*;
    use crate::schedules::api::LocalTime;

    /// Runs of random rules, one a line: zone, start, rule, and the first runs. They were computed by python-dateutil
    /// 2.9, which expands the rules, and by the zoneinfo of Python. A line with fewer than six runs has no others.
    const RECURRENCES: &str = include_str!("recurrences.txt");

    fn read<T: FromStr<Err: std::fmt::Debug>>(text: &str) -> T {
        text.parse().expect(text)
    }

    fn timing(zone: &str, start: &str, rule: &str) -> Timing {
        let rule = Some(rule).filter(|it| !it.is_empty());
        Timing::read(read(start), &read(zone), rule, &[]).expect(start)
    }

    /// The first runs of a schedule, as clocks show them, without the year.
    #[track_caller]
    fn check(zone: &str, start: &str, rule: &str, expected: &str) {
        let timing = timing(zone, start, rule);
        let count = expected.split(' ').count();
        let runs = timing.runs(timing.next(DateTime::MIN), count, &read(zone));
        let runs: Vec<_> = runs.iter().map(|it| it.local.to_string()[5..16].to_owned()).collect();
        assert_eq!(runs.join(" "), expected, "{start} {rule}");
    }

    #[test]
    fn rules_mean_what_others_understand() {
        for line in RECURRENCES.lines() {
            let [zone, start, rule, expected @ ..] = &line.split(' ').collect::<Vec<_>>()[..]
            else {
                panic!("{line}")
            };
            let timing = timing(zone, start, rule);
            let runs = timing.runs(timing.next(DateTime::MIN), 6, &Zone::default());
            let expected = expected.iter().map(|it| read::<CalendarTime>(it));
            let found: Vec<_> = runs.iter().map(|it| CalendarTime::Utc(it.at)).collect();
            assert_eq!(found, expected.collect::<Vec<_>>(), "{line}");
        }
    }
    #[test]
    fn days_that_do_not_exist_are_passed_over() {
        let check = |start, rule, expected| check("Europe/Berlin", start, rule, expected);
        check("2028-02-29T08:00", "FREQ=YEARLY", "02-29T08:00 02-29T08:00");
        check("2026-01-31T08:00", "FREQ=MONTHLY", "01-31T08:00 03-31T08:00 05-31T08:00");
        check("2026-01-01", "FREQ=MONTHLY;BYMONTHDAY=-1", "01-31T00:00 02-28T00:00 03-31T00:00");
        let last = "FREQ=MONTHLY;BYDAY=MO,TU,WE,TH,FR;BYSETPOS=-1";
        check("2026-01-01T18:00", last, "01-30T18:00 02-27T18:00 03-31T18:00 04-30T18:00");
        check("2026-01-01", "FREQ=MONTHLY;BYDAY=5SU", "03-29T00:00 05-31T00:00 08-30T00:00");
    }

    #[test]
    fn years_end_within_weeks() {
        let check = |start, rule, expected| check("UTC", start, rule, expected);
        check("2026-12-30", "FREQ=DAILY;INTERVAL=2", "12-30T00:00 01-01T00:00 01-03T00:00");
        check("2026-12-21", "FREQ=WEEKLY;INTERVAL=2", "12-21T00:00 01-04T00:00 01-18T00:00");
        check("2026-01-01", "FREQ=YEARLY;BYYEARDAY=-1,1", "01-01T00:00 12-31T00:00 01-01T00:00");
        // 2026 and 2032 have 53 weeks. The last one of 2026 ends in January, the first one of 2030 begins in December.
        check(
            "2026-06-01",
            "FREQ=YEARLY;BYWEEKNO=53;BYDAY=MO,SU",
            "12-28T00:00 01-03T00:00 12-27T00:00",
        );
        check("2029-06-01", "FREQ=YEARLY;BYWEEKNO=1;BYDAY=MO", "12-31T00:00 12-30T00:00");
        // Only the weekday of the start says which day of the week is meant.
        check("2026-05-13", "FREQ=YEARLY;BYWEEKNO=20", "05-13T00:00 05-19T00:00");
    }

    #[test]
    fn a_skipped_time_moves_forward_and_a_repeated_one_counts_once() {
        let (daily, half_hours) = ("FREQ=DAILY", "FREQ=DAILY;BYHOUR=1,2,3;BYMINUTE=0,30");
        check("Europe/Berlin", "2026-03-28T02:30", daily, "03-28T02:30 03-29T03:30 03-30T02:30");
        check(
            "Europe/Berlin",
            "2026-03-29T01:00",
            half_hours,
            "03-29T01:00 03-29T01:30 03-29T03:00 03-29T03:30 03-30T01:00",
        );
        check(
            "Europe/Berlin",
            "2026-10-25T02:00",
            half_hours,
            "10-25T02:00 10-25T02:30 10-25T03:00 10-25T03:30 10-26T01:00",
        );
        check("America/New_York", "2026-03-07T02:30", daily, "03-07T02:30 03-08T03:30 03-09T02:30");
        check("America/New_York", "2026-10-31T01:30", daily, "10-31T01:30 11-01T01:30 11-02T01:30");
        // Half an hour is skipped: 02:15 is shown as 02:45, behind 02:35.
        let quarter = "FREQ=DAILY;BYHOUR=2;BYMINUTE=15,35";
        check("Australia/Lord_Howe", "2026-10-04", quarter, "10-04T02:35 10-04T02:45 10-05T02:15");
        check(
            "Australia/Lord_Howe",
            "2026-04-04T01:45",
            daily,
            "04-04T01:45 04-05T01:45 04-06T01:45",
        );
        // Samoa has had no 30 December 2011.
        check("Pacific/Apia", "2011-12-29T08:00", daily, "12-29T08:00 12-31T08:00 01-01T08:00");
        // Morocco changes its clocks for Ramadan.
        check("Africa/Casablanca", "2025-02-22T02:30", "FREQ=WEEKLY", "02-22T02:30 03-01T02:30");
    }

    #[test]
    fn an_interval_does_not_know_of_clocks() {
        let six = "FREQ=HOURLY;INTERVAL=6";
        check("Europe/Berlin", "2026-03-28T20:00", six, "03-28T20:00 03-29T03:00 03-29T09:00");
        check("Europe/Berlin", "2026-10-24T20:00", six, "10-24T20:00 10-25T02:00 10-25T07:00");
        let until = "FREQ=MINUTELY;INTERVAL=30;UNTIL=20261025T023000";
        check("Europe/Berlin", "2026-10-25T01:30", until, "10-25T01:30 10-25T02:00 10-25T02:30");
    }

    #[test]
    fn schedules_end() {
        let check = |start, rule, expected| {
            check("Europe/Berlin", start, rule, expected);
            let timing = timing("Europe/Berlin", start, rule);
            let runs = timing.runs(timing.next(DateTime::MIN), 100, &Zone::default());
            assert_eq!(runs.len(), expected.split(' ').count(), "{rule}");
        };
        check("2026-03-29T02:30", "", "03-29T03:30");
        check("2026-10-25T01:30:00Z", "", "10-25T02:30");
        check("2026-01-01T08:00", "FREQ=DAILY;COUNT=2", "01-01T08:00 01-02T08:00");
        check("2026-01-01T08:00", "FREQ=HOURLY;COUNT=2", "01-01T08:00 01-01T09:00");
        check("2026-01-01T08:00", "FREQ=DAILY;UNTIL=20260102", "01-01T08:00 01-02T08:00");
        check("2026-01-01T08:00", "FREQ=DAILY;UNTIL=20260102T070000Z", "01-01T08:00 01-02T08:00");
        check("2026-01-01T08:00", "FREQ=DAILY;UNTIL=20260102T065959Z", "01-01T08:00");
    }

    #[test]
    fn exceptions_are_left_out_and_counted() {
        let except = ["2026-01-02T08:00:00", "2026-01-04T07:00:00Z"].map(read::<Exception>);
        let rule = Some("FREQ=DAILY;COUNT=4");
        let zone = read("Europe/Berlin");
        let timing = Timing::read(read("2026-01-01T08:00"), &zone, rule, &except).expect("a rule");
        let runs = timing.runs(timing.next(DateTime::MIN), 9, &zone);
        let days: Vec<_> = runs.iter().map(|it| it.local.to_string()).collect();
        assert_eq!(days, ["2026-01-01T08:00:00", "2026-01-03T08:00:00"]);
    }

    #[test]
    fn a_date_as_exception_is_the_whole_day_of_the_zone() {
        let cases = [
            ("FREQ=DAILY", "2026-12-25", "12-24T23:00 12-26T23:00"),
            ("FREQ=HOURLY", "2026-12-25", "12-24T23:00 12-26T00:00"),
            ("0 * * * *", "20261225", "12-24T23:00 12-26T00:00"),
            ("FREQ=HOURLY", "2026-12-25T00:00", "12-24T23:00 12-25T01:00"),
        ];
        let (start, zone) = (read("2026-12-24T23:00"), read("Europe/Berlin"));
        for (rule, except, expected) in cases {
            let timing = Timing::read(start, &zone, Some(rule), &[read(except)]).expect(rule);
            let runs = timing.runs(timing.next(DateTime::MIN), 2, &zone);
            let runs: Vec<_> =
                runs.iter().map(|it| it.local.to_string()[5..16].to_owned()).collect();
            assert_eq!(runs.join(" "), expected, "{rule} {except}");
        }
    }

    #[test]
    fn hours_and_minutes_with_parts_go_by_the_clock() {
        let cases = [
            ("06-10T08:00", "HOURLY;BYMINUTE=30", "06-10T08:30 06-10T09:30"),
            (
                "06-10T16:30",
                "MINUTELY;INTERVAL=15;BYHOUR=9,16",
                "06-10T16:30 06-10T16:45 06-11T09:00",
            ),
            ("06-10T20:10", "HOURLY;INTERVAL=5;BYDAY=TH,SA", "06-10T20:10 06-12T02:10 06-12T07:10"),
            ("06-10T08:00", "HOURLY;BYMINUTE=0,20,40;BYSETPOS=-1", "06-10T08:40 06-10T09:40"),
            ("03-28T01:00", "HOURLY;BYMINUTE=30", "03-28T01:30 03-28T03:30 03-28T04:30"),
        ];
        for (start, rule, expected) in cases {
            check("Europe/Berlin", &format!("2027-{start}"), &format!("FREQ={rule}"), expected);
        }
    }

    #[test]
    fn cron_expressions_mean_what_crontab_says() {
        // The start is a Friday.
        let cases = [
            ("*/20 * * * *", "01-01T08:20 01-01T08:40 01-01T09:00"),
            ("30 8 * * mon-fri", "01-01T08:30 01-04T08:30 01-05T08:30"),
            ("0 0 * * SAT-SUN", "01-02T00:00 01-03T00:00 01-09T00:00"),
            ("0 0 31 * *", "01-31T00:00 03-31T00:00"),
            ("@weekly", "01-03T00:00 01-10T00:00"),
            // Day and weekday: either, unless one begins with a star.
            ("0 0 5 * 7", "01-03T00:00 01-05T00:00 01-10T00:00"),
            ("0 0 */2 * 0", "01-03T00:00 01-17T00:00 01-31T00:00"),
        ];
        for (rule, expected) in cases {
            check("Europe/Berlin", "2027-01-01T08:10:07", rule, expected);
        }
    }

    #[test]
    fn a_new_schedule_has_a_run_ahead() {
        let now = match read("2026-10-25T01:15:00Z") {
            CalendarTime::Utc(now) => now,
            CalendarTime::Local(_) => unreachable!("it has an offset"),
        };
        let cases = [
            // Clocks show 02:15 again. The runs at 02:20 and 02:40 have passed.
            ("2026-10-25T02:20", "FREQ=DAILY;BYMINUTE=20,40", Ok("2026-10-26T02:20:00")),
            ("2026-10-25T03:00", "", Ok("2026-10-25T03:00:00")),
            ("2026-10-25T02:15", "", Err(ScheduleError::Past)),
            ("2026-10-01", "FREQ=DAILY;COUNT=3", Err(ScheduleError::Past)),
            ("2026-10-01", "FREQ=YEARLY;BYMONTH=2;BYMONTHDAY=30", Err(ScheduleError::Never)),
            ("2026-10-01", "FREQ=DAILY;BYMONTH=2;BYMONTHDAY=31", Err(ScheduleError::Never)),
            ("2026-10-01", "FREQ=MINUTELY;INTERVAL=2;BYMINUTE=1", Err(ScheduleError::Never)),
            ("2026-10-01", "0 0 30 2 *", Err(ScheduleError::Never)),
            ("2026-10-01", "FREQ=MONTHLY;BYDAY=MO;BYSETPOS=9", Err(ScheduleError::Never)),
            (
                "2096-02-29",
                "FREQ=YEARLY;BYDAY=SU;BYMONTHDAY=29;BYMONTH=2",
                Ok("2128-02-29T00:00:00"),
            ),
        ];
        for (start, rule, expected) in cases {
            let first = timing("Europe/Berlin", start, rule).first_after(now);
            let first = first.map(|it| LocalTime::from(it).to_string());
            assert_eq!(first, expected.map(str::to_owned), "{start} {rule}");
        }
    }
}

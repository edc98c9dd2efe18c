//! Unit tests of the service `schedules`.

use entity::Caller;

use crate::world::World;

/// A world in which the system has schedules with these names.
fn with_schedules(names: &[&str]) -> World {
    let mut world = World::new(0);
    for name in names {
        let (line, json) = (
            format!("PUT /v2/operator/schedules/{name}"),
            r#"{"queue": "mail.send", "start": "2030-01-01"}"#,
        );
        world.request(&Caller::Operator, &line, json).expect(name);
    }
    world
}

mod calendar_time {
    use base::schedules::api::CalendarTime;

    #[test]
    fn times_are_read_with_and_without_an_offset() {
        let cases = [
            ("2026-03-29T08:00:00", Some("2026-03-29T08:00:00")),
            ("2026-03-29T08:00", Some("2026-03-29T08:00:00")),
            ("20260329T080000", Some("2026-03-29T08:00:00")),
            ("2026-03-29", Some("2026-03-29T00:00:00")),
            ("2026-03-29T08:00:00.7", Some("2026-03-29T08:00:00")),
            ("2026-03-29T08:00:00Z", Some("2026-03-29T08:00:00.000000Z")),
            ("2026-03-29T08:00:00+02:00", Some("2026-03-29T06:00:00.000000Z")),
            ("1969-12-31T23:59:59", None),
            ("1969-12-31T23:59:59Z", None),
            ("2026-02-29T08:00:00", None),
            ("08:00", None),
            ("", None),
        ];
        for (text, expected) in cases {
            let time = text.parse::<CalendarTime>().map(String::from).ok();
            assert_eq!(time.as_deref(), expected, "{text}");
        }
    }
}

mod cron {
    use base::schedules::api::ScheduleError;
    use base::schedules::rule::RecurrenceRule;

    #[test]
    fn expressions_are_checked() {
        let cases = [
            ("*/5 0-23/2 1,15 jan-MAR mon-sun", None),
            ("  5/10\t* * * 7 ", None),
            ("@daily", None),
            ("@reboot", Some("@REBOOT")),
            ("* * * *", Some("* * * *")),
            ("0 0 12 * * *", Some("0 0 12 * * *")),
            ("60 * * * *", Some("60")),
            ("*/0 * * * *", Some("*/0")),
            ("1,,2 * * * *", Some("1,,2")),
            ("0 5-3 * * *", Some("5-3")),
            ("0 0 0 * *", Some("0")),
            ("0 0 L * *", Some("L")),
            ("0 0 * JAN-SUN *", Some("JAN-SUN")),
            ("0 0 * * 1#2", Some("1#2")),
        ];
        for (text, expected) in cases {
            let expected = expected.map(|it| ScheduleError::RuleSyntax { part: it.to_owned() });
            assert_eq!(RecurrenceRule::read(text).err(), expected, "{text}");
        }
    }
}

mod rule {
    use base::schedules::api::ScheduleError;
    use base::schedules::rule::RecurrenceRule;

    #[test]
    fn rules_are_checked() {
        let syntax = |part: &str| Some(ScheduleError::RuleSyntax { part: part.to_owned() });
        let misplaced = |part: &str| Some(ScheduleError::RulePart { part: part.to_owned() });
        let cases = [
            ("FREQ=DAILY", None),
            ("RRULE:freq=weekly;byday=mo,th;wkst=su", None),
            ("FREQ=MONTHLY;BYDAY=-1FR,1MO,TU;BYSETPOS=-1;COUNT=10000", None),
            ("FREQ=MINUTELY;INTERVAL=15;UNTIL=20270101T000000Z", None),
            ("", syntax("")),
            ("daily", syntax("DAILY")),
            ("COUNT=3", syntax("COUNT=3")),
            ("FREQ=DAILY;", syntax("")),
            ("FREQ=DAILY;FREQ=WEEKLY", syntax("FREQ=WEEKLY")),
            ("FREQ=FORTNIGHTLY", syntax("FREQ=FORTNIGHTLY")),
            ("FREQ=DAILY;INTERVAL=0", syntax("INTERVAL=0")),
            ("FREQ=DAILY;INTERVAL=-1", syntax("INTERVAL=-1")),
            ("FREQ=DAILY;COUNT=10001", syntax("COUNT=10001")),
            ("FREQ=DAILY;UNTIL=tomorrow", syntax("UNTIL=TOMORROW")),
            ("FREQ=DAILY;BYHOUR=24", syntax("BYHOUR=24")),
            ("FREQ=DAILY;BYMONTH=-1", syntax("BYMONTH=-1")),
            ("FREQ=MONTHLY;BYMONTHDAY=0", syntax("BYMONTHDAY=0")),
            ("FREQ=MONTHLY;BYMONTHDAY=-32768", syntax("BYMONTHDAY=-32768")),
            ("FREQ=MONTHLY;BYDAY=0MO", syntax("BYDAY=0MO")),
            ("FREQ=MONTHLY;BYDAY=é", syntax("BYDAY=é")),
            ("FREQ=MONTHLY;BYDAY=", syntax("BYDAY=")),
            ("FREQ=MONTHLY;BYEASTER=1", syntax("BYEASTER=1")),
            ("FREQ=DAILY;COUNT=3;UNTIL=20270101", misplaced("UNTIL=20270101")),
            ("FREQ=HOURLY;BYDAY=MO;BYYEARDAY=1", None),
            ("FREQ=HOURLY;BYDAY=1MO", misplaced("BYDAY=1MO")),
            ("FREQ=MINUTELY;BYWEEKNO=1", misplaced("BYWEEKNO=1")),
            ("FREQ=WEEKLY;BYDAY=1MO", misplaced("BYDAY=1MO")),
            ("FREQ=YEARLY;BYWEEKNO=2;BYDAY=1MO", misplaced("BYDAY=1MO")),
            ("FREQ=WEEKLY;BYMONTHDAY=1", misplaced("BYMONTHDAY=1")),
            ("FREQ=MONTHLY;BYYEARDAY=1", misplaced("BYYEARDAY=1")),
            ("FREQ=MONTHLY;BYWEEKNO=1", misplaced("BYWEEKNO=1")),
            ("FREQ=MONTHLY;BYSETPOS=1", misplaced("BYSETPOS=1")),
            ("FREQ=SECONDLY", Some(ScheduleError::Often)),
            ("FREQ=DAILY;BYSECOND=0,30", Some(ScheduleError::Often)),
        ];
        for (text, expected) in cases {
            assert_eq!(RecurrenceRule::read(text).err(), expected, "{text}");
        }
        let long = format!("FREQ=DAILY;BYHOUR={}", "1,".repeat(250));
        assert_eq!(RecurrenceRule::read(&long), Err(ScheduleError::RuleSize { bytes: 518 }));
    }
}

mod schedule_name {
    use base::jobs::api::QueueOwnerId;
    use base::schedules::api::{ListSchedules, NAME_CHARS_MAX, ScheduleName};

    use super::with_schedules;

    #[test]
    fn names_are_checked() {
        let longest = "a".repeat(NAME_CHARS_MAX);
        let too_long = "a".repeat(NAME_CHARS_MAX + 1);
        let cases = [
            ("Daily-report_2", true),
            (&longest, true),
            (&too_long, false),
            ("", false),
            ("a b", false),
            ("a/b", false),
            ("é", false),
        ];
        for (text, expected) in cases {
            assert_eq!(text.parse::<ScheduleName>().is_ok(), expected, "{text}");
        }
    }

    #[test]
    fn a_page_goes_on_behind_a_name() {
        let names = ["-", "a", "a-", "aa"];
        let (world, mut cursor) = (with_schedules(&names), None);
        for name in names {
            let list = ListSchedules { cursor, limit: 1.try_into().unwrap() };
            let page = world.ask(&QueueOwnerId::SYSTEM, &list).unwrap();
            assert_eq!(page.items[0].schedule.name.to_string(), name);
            cursor = page.next;
        }
        assert_eq!(cursor, None);
    }
}

mod service {
    use base::jobs::api::QueueOwnerId;
    use base::schedules::api::ReadSchedule;
    use entity::Caller;

    use super::with_schedules;

    #[test]
    fn operators_reach_the_schedules_of_the_system() {
        let mut world = with_schedules(&["a"]);
        assert!(
            world.ask(&QueueOwnerId::SYSTEM, &ReadSchedule { name: "a".parse().unwrap() }).is_ok()
        );
        let read = world.request(&Caller::Operator, "GET /v2/operator/schedules/a", "{}");
        assert_eq!(read.unwrap()["schedule"]["queue"], "mail.send");
    }
}

mod timing {
    use std::str::FromStr;

    use base::schedules::api::{CalendarTime, LocalTime, ScheduleError, ScheduleException};
    use base::schedules::timing::ScheduleTiming;
    use base::zone::Zone;
    use jiff::civil::DateTime;

    /// Runs of random rules, one a line: zone, start, rule, and the first runs. They were computed by python-dateutil
    /// 2.9, which expands the rules, and by the zoneinfo of Python. A line with fewer than six runs has no others.
    const RECURRENCES: &str = include_str!("recurrences.txt");

    fn read<T: FromStr<Err: std::fmt::Debug>>(text: &str) -> T {
        text.parse().expect(text)
    }

    fn timing(zone: &str, start: &str, rule: &str) -> ScheduleTiming {
        let rule = Some(rule).filter(|it| !it.is_empty());
        ScheduleTiming::read(read(start), &read(zone), rule, &[]).expect(start)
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
        let except = ["2026-01-02T08:00:00", "2026-01-04T07:00:00Z"].map(read::<ScheduleException>);
        let rule = Some("FREQ=DAILY;COUNT=4");
        let zone = read("Europe/Berlin");
        let timing =
            ScheduleTiming::read(read("2026-01-01T08:00"), &zone, rule, &except).expect("a rule");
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
            let timing =
                ScheduleTiming::read(start, &zone, Some(rule), &[read(except)]).expect(rule);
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

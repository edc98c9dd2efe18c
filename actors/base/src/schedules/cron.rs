//! Cron expressions as crontab(5) has them: `30 8 * * MON-FRI`. Each is read into a recurrence rule.

use std::collections::BTreeSet;

use crate::schedules::api::ScheduleError;
use crate::schedules::rule::{NthWeekday, RecurrenceRule};

/// Names that stand for whole expressions.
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
pub(super) fn is_cron(text: &str) -> bool {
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
    /// Reads a list of values and ranges with steps: `1,10-20/5,*/15`. Yields them sorted, and each once.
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

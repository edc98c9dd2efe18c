//! Times as calendars write them: on the clock of a time zone, or in UTC.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;

use entity::{Time, data};
use jiff::civil::DateTime;
use jiff::{SignedDuration, Timestamp};

use crate::text::text;
use crate::zone::Zone;

/// The epoch of [`LocalTime`].
const FIRST: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);

/// A local date and time, to the second: `2026-03-29T08:00:00`.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend("examples" = ["2026-03-29T08:00:00"]))]
pub struct LocalTime {
    /// Seconds since 1970-01-01T00:00:00 on the local clock, ignoring clock changes.
    seconds: u64,
}

/// A time as people write it.
#[data(json)]
#[derive(Copy)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend("examples" = ["2026-03-29T08:00:00", "2026-03-29T06:00:00.000000Z"]))]
pub enum CalendarTime {
    /// When the clocks of a zone show this: `2026-03-29T08:00:00`.
    Local(LocalTime),
    /// An instant, whatever the zone: `2026-03-29T06:00:00Z`, or with another offset from UTC.
    Utc(Time),
}

/// A time or a day at which a schedule does not run.
#[data(json)]
#[derive(Copy)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend("examples" = ["2026-03-29T08:00:00", "2026-03-29T06:00:00.000000Z"]))]
pub enum ScheduleException {
    /// As [`CalendarTime::Local`], whose layout it has.
    Local(LocalTime),
    /// As [`CalendarTime::Utc`], whose layout it has.
    Utc(Time),
    /// The day that begins then in the zone of the schedule: `2026-03-29`.
    Day(LocalTime),
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoCalendarTime;

impl From<DateTime> for LocalTime {
    fn from(shown: DateTime) -> Self {
        Self { seconds: u64::try_from(shown.duration_since(FIRST).as_secs()).unwrap_or(0) }
    }
}

impl From<LocalTime> for DateTime {
    fn from(time: LocalTime) -> Self {
        let seconds = i64::try_from(time.seconds).unwrap_or(i64::MAX);
        FIRST.saturating_add(SignedDuration::from_secs(seconds))
    }
}

impl CalendarTime {
    /// This time as local time of the zone `shown`, if it was written for the zone `written`.
    pub fn shown(self, written: &Zone, shown: &Zone) -> DateTime {
        let time = match self {
            Self::Local(time) if written == shown => time,
            Self::Local(time) => shown.local(written.instant(time.into())).into(),
            Self::Utc(time) => LocalTime::from(shown.local(time)),
        };
        time.into()
    }
}

impl ScheduleException {
    /// The times that it covers on clocks in the zone `shown`, if it was written for the zone `written`.
    pub(super) fn shown(self, written: &Zone, shown: &Zone) -> Range<DateTime> {
        let time = match self {
            Self::Local(time) => CalendarTime::Local(time),
            Self::Utc(time) => CalendarTime::Utc(time),
            Self::Day(day) => {
                let next = DateTime::from(day).saturating_add(SignedDuration::from_hours(24));
                let shown = |it| CalendarTime::Local(it).shown(written, shown);
                return shown(day)..shown(next.into());
            }
        };
        let time = time.shown(written, shown);
        time..time.saturating_add(SignedDuration::from_secs(1))
    }
}

impl FromStr for ScheduleException {
    type Err = NoCalendarTime;

    fn from_str(text: &str) -> Result<Self, NoCalendarTime> {
        let is_date = text.bytes().all(|it| it.is_ascii_digit() || it == b'-');
        Ok(match text.parse()? {
            CalendarTime::Local(day) if is_date => Self::Day(day),
            CalendarTime::Local(time) => Self::Local(time),
            CalendarTime::Utc(time) => Self::Utc(time),
        })
    }
}

impl FromStr for LocalTime {
    type Err = NoCalendarTime;

    fn from_str(text: &str) -> Result<Self, NoCalendarTime> {
        let shown = text.parse::<DateTime>().ok().filter(|it| *it >= FIRST);
        shown.map(Self::from).ok_or(NoCalendarTime)
    }
}

impl FromStr for CalendarTime {
    type Err = NoCalendarTime;

    fn from_str(text: &str) -> Result<Self, NoCalendarTime> {
        // Tries an instant first: the parser of local times would ignore an offset.
        let Ok(instant) = text.parse::<Timestamp>() else { return text.parse().map(Self::Local) };
        let micros = u64::try_from(instant.as_microsecond()).or(Err(NoCalendarTime))?;
        Ok(Self::Utc(Time(micros)))
    }
}

impl fmt::Display for LocalTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", DateTime::from(*self))
    }
}

impl fmt::Display for CalendarTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Local(time) => write!(f, "{time}"),
            Self::Utc(time) => write!(f, "{time}"),
        }
    }
}

impl fmt::Display for ScheduleException {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Local(time) => write!(f, "{time}"),
            Self::Utc(time) => write!(f, "{time}"),
            Self::Day(day) => write!(f, "{}", DateTime::from(*day).date()),
        }
    }
}

impl fmt::Display for NoCalendarTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected a time such as 2026-03-29T08:00:00, or 2026-03-29T06:00:00Z in UTC")
    }
}

impl std::error::Error for NoCalendarTime {}

text! { LocalTime CalendarTime ScheduleException }

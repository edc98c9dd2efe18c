//! Time zones: wall-clock times as instants, from the IANA data that is built into the program.
//!
//! Users write wall-clock times: "at 8 in the morning". A time that a change of the clock skips moves forward by what was
//! skipped; of a time that comes twice the first one counts. Both are what RFC 5545 says of `DTSTART`.

use std::fmt;
use std::str::FromStr;

use entity::{Time, data};
use jiff::civil::DateTime;
use jiff::tz::{TimeZone, TimeZoneDatabase};
use jiff::{Timestamp, ToSpan};

use crate::text::text;

/// Longest name of a time zone, in bytes. The longest of the database has 32.
pub const ZONE_BYTES_MAX: usize = 64;

/// Minutes of a day on the clock.
pub const DAY_MINUTES: u16 = 24 * 60;

/// A time zone, by its name in the IANA database: `Europe/Berlin`, `UTC`.
#[data]
#[derive(Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(extend("examples" = ["Europe/Berlin"]))]
pub struct Zone(String);

/// No time zone has this name.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoZone;

impl fmt::Display for NoZone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected the name of a time zone, such as Europe/Berlin")
    }
}

impl std::error::Error for NoZone {}

impl FromStr for Zone {
    type Err = NoZone;

    fn from_str(name: &str) -> Result<Self, NoZone> {
        if name.len() > ZONE_BYTES_MAX {
            return Err(NoZone);
        }
        let zone = TimeZoneDatabase::bundled().get(name).map_err(|_unknown| NoZone)?;
        let name = zone.iana_name().ok_or(NoZone)?;
        Ok(Self(name.to_owned()))
    }
}

impl fmt::Display for Zone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

text!(Zone);

impl Default for Zone {
    fn default() -> Self {
        Self("UTC".to_owned())
    }
}

impl Zone {
    /// The local time of an instant in the zone.
    pub fn local(&self, at: Time) -> DateTime {
        self.zone().to_datetime(timestamp(at))
    }

    /// When clocks in the zone show this.
    pub fn instant(&self, local: DateTime) -> Time {
        let zoned = self.zone().to_timestamp(local);
        zoned.map_or(Time::MAX, |it| Time(u64::try_from(it.as_microsecond()).unwrap_or(0)))
    }

    /// The next instant after `after` at which clocks in the zone show this minute of the day, counted from midnight.
    pub fn next(&self, minute: u16, after: Time) -> Time {
        let today = self.local(after).date();
        let minute = i64::from(minute % DAY_MINUTES);
        // The first one may be past, and a change of the clock may have moved the second one.
        let days = (0..=2).filter_map(|days| today.checked_add(days.days()).ok());
        let starts = days.filter_map(|day| day.at(0, 0, 0, 0).checked_add(minute.minutes()).ok());
        starts.map(|it| self.instant(it)).find(|it| *it > after).unwrap_or(Time::MAX)
    }

    /// The zone's rules. A name that a later release does not know any more means UTC.
    fn zone(&self) -> TimeZone {
        TimeZoneDatabase::bundled().get(&self.0).unwrap_or(TimeZone::UTC)
    }
}

/// An instant as the library has it. What it cannot say is the last one that it can.
fn timestamp(at: Time) -> Timestamp {
    let micros = i64::try_from(at.micros()).unwrap_or(i64::MAX);
    Timestamp::from_microsecond(micros).unwrap_or(Timestamp::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn zone(name: &str) -> Zone {
        name.parse().expect(name)
    }

    fn at(text: &str) -> Time {
        Time(text.parse::<Timestamp>().expect(text).as_microsecond().unsigned_abs())
    }

    #[test]
    fn names_are_those_of_the_database() {
        let long = "a".repeat(ZONE_BYTES_MAX + 1);
        let cases = [
            ("Europe/Berlin", Some("Europe/Berlin")),
            ("europe/berlin", Some("Europe/Berlin")),
            ("UTC", Some("UTC")),
            ("", None),
            ("Europe", None),
            ("../etc/passwd", None),
            (&long, None),
        ];
        for (text, expected) in cases {
            let name = text.parse::<Zone>().map(String::from).ok();
            assert_eq!(name.as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn a_wall_clock_time_comes_once_on_each_day() {
        // Clocks skip from 02:00 to 03:00 on 29 March 2026, and show 02:00 to 03:00 twice on 25 October.
        let cases = [
            ("2026-01-10T06:00:00Z", 8 * 60, "2026-01-10T07:00:00Z"),
            ("2026-01-10T07:00:00Z", 8 * 60, "2026-01-11T07:00:00Z"),
            ("2026-07-10T23:30:00Z", 8 * 60, "2026-07-11T06:00:00Z"),
            ("2026-03-28T12:00:00Z", 2 * 60 + 30, "2026-03-29T01:30:00Z"),
            ("2026-03-29T01:30:00Z", 2 * 60 + 30, "2026-03-30T00:30:00Z"),
            ("2026-10-24T12:00:00Z", 2 * 60 + 30, "2026-10-25T00:30:00Z"),
            ("2026-10-25T00:30:00Z", 2 * 60 + 30, "2026-10-26T01:30:00Z"),
        ];
        for (after, minute, expected) in cases {
            let next = zone("Europe/Berlin").next(minute, at(after));
            assert_eq!(next, at(expected), "{after} {minute}: {next}");
        }
    }

    #[test]
    fn no_instant_is_out_of_range() {
        let zone = zone("Pacific/Kiritimati");
        for time in [Time(0), Time::MAX, Time(u64::MAX)] {
            zone.instant(zone.local(time));
            assert!(zone.next(0, time) > time || time >= Time::MAX);
        }
    }
}

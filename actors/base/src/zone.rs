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
#[data(json)]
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

    /// Converts a wall-clock time to an instant.
    pub fn instant(&self, local: DateTime) -> Time {
        let zoned = self.zone().to_timestamp(local);
        zoned.map_or(Time::MAX, |it| Time(u64::try_from(it.as_microsecond()).unwrap_or(0)))
    }

    /// The next instant after `after` at which clocks in the zone show this minute of the day, counted from midnight.
    pub fn next(&self, minute: u16, after: Time) -> Time {
        let today = self.local(after).date();
        let minute = i64::from(minute % DAY_MINUTES);
        // The first candidate may be in the past, and a clock change may have moved the second.
        let days = (0..=2).filter_map(|days| today.checked_add(days.days()).ok());
        let starts = days.filter_map(|day| day.at(0, 0, 0, 0).checked_add(minute.minutes()).ok());
        starts.map(|it| self.instant(it)).find(|it| *it > after).unwrap_or(Time::MAX)
    }

    /// The zone's rules. A name that a later release does not know any more means UTC.
    fn zone(&self) -> TimeZone {
        TimeZoneDatabase::bundled().get(&self.0).unwrap_or(TimeZone::UTC)
    }
}

/// Converts to a jiff timestamp, saturating at its maximum.
fn timestamp(at: Time) -> Timestamp {
    let micros = i64::try_from(at.micros()).unwrap_or(i64::MAX);
    Timestamp::from_microsecond(micros).unwrap_or(Timestamp::MAX)
}

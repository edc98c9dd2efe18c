//! Layout of the bucket: a folder for each table and day, as in `events/day=2026-01-31/000001.parquet`.
//!
//! New events are merged into the last file of their day, which is replaced if it has not changed meanwhile. A full file
//! takes none ever again. So no event is in two files at any moment, however many loaders run or die. The merged
//! file gets the next number and supersedes the last one, so that no name ever changes its bytes.

use std::fmt;
use std::str::FromStr;

use base::zone::Zone;
use entity::Time;
use files::objects::api::Condition;

/// The owner's bucket for batches of events that are acknowledged and not loaded yet. Clients of S3 do not see it.
pub const BATCH_BUCKET: &str = ".warehouse";

const DAY_MICROS: u64 = 86_400_000_000;

/// A calendar day, counted from 1970-01-01, and written so.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Day(pub u64);

impl Day {
    /// The day of a time in UTC.
    pub fn of(time: Time) -> Self {
        Self(time.0 / DAY_MICROS)
    }

    /// The day of a time in a zone. Days before 1970 count as the first one.
    pub fn in_zone(time: Time, zone: &Zone) -> Self {
        zone.local(time).date().to_string().parse().unwrap_or(Self(0))
    }

    /// The first and the last day of a zone that overlap this day of UTC.
    pub fn overlapping(self, zone: &Zone) -> [Self; 2] {
        let start = self.0 * DAY_MICROS;
        [start, start + DAY_MICROS - 1].map(|it| Self::in_zone(Time(it), zone))
    }

    /// The day in the key of a file.
    pub fn in_key(key: &str) -> Option<Self> {
        key.strip_suffix(".parquet")?.rsplit('/').nth(1)?.split_once("day=")?.1.parse().ok()
    }

    /// The first of so many days that end with this one.
    #[must_use]
    pub fn first_of(self, days: u32) -> Self {
        Self((self.0 + 1).saturating_sub(days.into()))
    }
}

impl fmt::Display for Day {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Time(self.0 * DAY_MICROS).to_string()[..10])
    }
}

impl FromStr for Day {
    type Err = <Time as FromStr>::Err;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        format!("{text}T00:00:00Z").parse().map(Self::of)
    }
}

/// The last file with events of a day.
#[derive(Clone, Debug)]
pub struct LastFile {
    /// Its number, from 1.
    pub number: u32,
    /// Its `ETag` when it was read.
    pub etag: String,
    /// Whether it has ever been full.
    pub is_full: bool,
}

/// The number of the file that takes new events, and the condition under which it is written.
pub fn next_file(last: Option<LastFile>) -> (u32, Condition) {
    match last {
        Some(LastFile { number, is_full: false, .. }) if probe::mutant!(LoadUnconditional) => {
            (number, Condition::Any)
        }
        Some(LastFile { number, etag, is_full: false }) => (number, Condition::Matches(etag)),
        Some(LastFile { number, is_full: true, .. }) => (number + 1, Condition::Absent),
        None => (1, Condition::Absent),
    }
}

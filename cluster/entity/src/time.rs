//! Hybrid logical time.

use std::fmt;
use std::ops::{Add, Sub};
use std::str::FromStr;
use std::time::Duration;

use crate::Key;

/// A timestamp: microseconds since 1970-01-01T00:00:00Z, as a hybrid logical clock gives them.
///
/// A record's time is above that of every record of its shard before it and of every message it
/// applies, so "later" is never contradicted by a clock. In JSON it is RFC 3339.
#[derive(
    Copy,
    Default,
    Ord,
    PartialOrd,
    Hash,
    Clone,
    Debug,
    Eq,
    PartialEq,
    rkyv::Archive,
    rkyv::Serialize,
    rkyv::Deserialize,
)]
#[rkyv(derive(Eq, Ord, PartialEq, PartialOrd))]
pub struct Time(pub u64);

impl Time {
    /// The latest time that RFC 3339 can express: the last microsecond of the year 9999.
    pub const MAX: Self = Self(253_402_300_799_999_999);

    /// Microseconds since 1970.
    pub const fn micros(self) -> u64 {
        self.0
    }

    /// The time elapsed since `earlier`; zero if that is later.
    pub fn since(self, earlier: Self) -> Duration {
        Duration::from_micros(self.0.saturating_sub(earlier.0))
    }
}

impl Add<Duration> for Time {
    type Output = Self;

    /// Saturates at [`Time::MAX`].
    fn add(self, duration: Duration) -> Self {
        let micros = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
        Self(self.0.saturating_add(micros)).min(Self::MAX)
    }
}

impl Sub<Duration> for Time {
    type Output = Self;

    /// Saturates at zero.
    fn sub(self, duration: Duration) -> Self {
        let micros = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
        Self(self.0.saturating_sub(micros))
    }
}

impl Key for Time {
    const KEY_FINGERPRINT: u32 = u64::KEY_FINGERPRINT;

    fn encode(&self, to: &mut Vec<u8>) {
        self.0.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        u64::decode(from).map(Self)
    }
}

const SECOND: u64 = 1_000_000;
const DAY: u64 = 86_400 * SECOND;
const DAYS_BEFORE_1970: u64 = 719_468;
const DAYS_IN_400_YEARS: u64 = 146_097;

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (year, month, day) = date(DAYS_BEFORE_1970 + self.0 / DAY);
        let seconds = self.0 % DAY / SECOND;
        let (hour, minute, second) = (seconds / 3600, seconds / 60 % 60, seconds % 60);
        let micros = self.0 % SECOND;
        write!(f, "{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{micros:06}Z")
    }
}

/// Year, month and day of a day counted from 0000-03-01, in the Gregorian calendar.
///
/// Counts in years that begin in March, so that a leap day is the last day of its year.
fn date(days: u64) -> (u64, u64, u64) {
    let (cycle, day) = (days / DAYS_IN_400_YEARS, days % DAYS_IN_400_YEARS);
    let year = (day - day / 1_460 + day / 36_524 - day / 146_096) / 365;
    let day = day - (365 * year + year / 4 - year / 100);
    let month = (5 * day + 2) / 153;
    let day = day - (153 * month + 2) / 5 + 1;
    let (month, carry) = if month < 10 { (month + 3, 0) } else { (month - 9, 1) };
    (cycle * 400 + year + carry, month, day)
}

/// The text is not a date and time of RFC 3339.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoTime;

impl fmt::Display for NoTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected a time of RFC 3339, such as 2026-01-31T12:00:00Z")
    }
}

impl std::error::Error for NoTime {}

/// Reads RFC 3339, section 5.6. Digits beyond the microsecond are cut off, a leap second is the second after it, and
/// what lies before 1970 or after [`Time::MAX`] becomes that bound.
impl FromStr for Time {
    type Err = NoTime;

    fn from_str(text: &str) -> Result<Self, NoTime> {
        parse(text.as_bytes()).ok_or(NoTime)
    }
}

fn parse(text: &[u8]) -> Option<Time> {
    let (head, rest) = text.split_at_checked(19)?;
    let number = |at: usize, digits: usize, max: u64| decimal(&head[at..at + digits], max);
    let marks = [head[4], head[7], head[10], head[13], head[16]];
    matches!(marks, [b'-', b'-', b'T' | b't' | b' ', b':', b':']).then_some(())?;
    // Counted from 400 years earlier, after which the calendar repeats, so that no number is negative.
    let (year, month, day) = (number(0, 4, 9_999)? + 400, number(5, 2, 12)?, number(8, 2, 31)?);
    let clock = (number(11, 2, 23)? * 60 + number(14, 2, 59)?) * 60 + number(17, 2, 60)?;
    let (micros, zone) = fraction(rest)?;
    let local = day_of((year, month, day))? * DAY + clock * SECOND + micros;
    let utc = local.checked_add_signed(-offset_micros(zone)?)?;
    let epoch = (DAYS_BEFORE_1970 + DAYS_IN_400_YEARS) * DAY;
    Some(Time(utc.saturating_sub(epoch)).min(Time::MAX))
}

fn decimal(digits: &[u8], max: u64) -> Option<u64> {
    let add = |sum, it: &u8| it.is_ascii_digit().then(|| sum * 10 + u64::from(it - b'0'));
    digits.iter().try_fold(0, add).filter(|it| *it <= max)
}

/// The microseconds with which a text begins, and the rest of it.
fn fraction(text: &[u8]) -> Option<(u64, &[u8])> {
    let Some(text) = text.strip_prefix(b".") else { return Some((0, text)) };
    let (digits, rest) = text.split_at(text.iter().take_while(|it| it.is_ascii_digit()).count());
    let six: Vec<u8> = digits.iter().copied().chain([b'0'; 6]).take(6).collect();
    Some((decimal(&six, SECOND).filter(|_| !digits.is_empty())?, rest))
}

/// How far a zone such as `Z` or `+09:00` is ahead of UTC.
fn offset_micros(zone: &[u8]) -> Option<i64> {
    match *zone {
        [b'Z' | b'z'] => Some(0),
        [sign @ (b'+' | b'-'), h, hh, b':', m, mm] => {
            let minutes = decimal(&[h, hh], 23)? * 60 + decimal(&[m, mm], 59)?;
            let micros = i64::try_from(minutes * 60 * SECOND).ok()?;
            Some(if sign == b'+' { micros } else { -micros })
        }
        _ => None,
    }
}

/// The day number of a date, if the date is valid. Found by searching [`date`], which is monotonic.
fn day_of(wanted: (u64, u64, u64)) -> Option<u64> {
    let (mut low, mut high) = (0, 27 * DAYS_IN_400_YEARS);
    while low < high {
        let middle = u64::midpoint(low, high);
        if date(middle) < wanted { low = middle + 1 } else { high = middle }
    }
    (date(low) == wanted).then_some(low)
}

crate::refusal::text_in_json!(Time, {
    "type": "string",
    "format": "date-time",
    "examples": ["2026-01-31T12:00:00.000000Z"],
});
crate::data::standard!(Time);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_rfc_3339() {
        let cases = [
            (0, "1970-01-01T00:00:00.000000Z"),
            (951_782_400_000_001, "2000-02-29T00:00:00.000001Z"),
            (1_735_689_599_999_999, "2024-12-31T23:59:59.999999Z"),
            (4_107_542_400_000_000, "2100-03-01T00:00:00.000000Z"),
            (Time::MAX.0, "9999-12-31T23:59:59.999999Z"),
        ];
        for (micros, text) in cases {
            assert_eq!(Time(micros).to_string(), text);
            assert_eq!(text.parse(), Ok(Time(micros)));
        }
    }

    #[test]
    fn every_form_of_rfc_3339_is_read() {
        let cases = [
            ("2024-01-01T00:00:00Z", "2024-01-01T00:00:00.000000Z"),
            ("2024-01-01t00:00:00.5z", "2024-01-01T00:00:00.500000Z"),
            ("2024-01-01 00:00:00.123456789-00:00", "2024-01-01T00:00:00.123456Z"),
            ("2024-03-01T08:59:00+09:00", "2024-02-29T23:59:00.000000Z"),
            ("1969-12-31T23:30:00-03:30", "1970-01-01T03:00:00.000000Z"),
            ("2016-12-31T23:59:60Z", "2017-01-01T00:00:00.000000Z"),
            ("0000-01-01T00:00:00+23:59", "1970-01-01T00:00:00.000000Z"),
            ("9999-12-31T23:59:59-01:00", "9999-12-31T23:59:59.999999Z"),
        ];
        for (text, moment) in cases {
            assert_eq!(text.parse::<Time>().unwrap().to_string(), moment, "{text}");
        }
    }

    #[test]
    fn other_texts_are_refused() {
        let cases = [
            "",
            "2024-01-01",
            "2023-02-29T00:00:00.000000Z",
            "2024-01-01T24:00:00.000000Z",
            "2024-00-01T00:00:00Z",
            "2024-01-01T00:00:00",
            "2024-01-01T00:00:00.Z",
            "2024-01-01T00:00:00+0900",
            "2024-01-01T00:00:00+24:00",
            "2024-01-01T00:00:00Z ",
            "+024-01-01T00:00:00.000000Z",
            "한글-01-01T00:00:00.000000Z",
        ];
        for text in cases {
            assert_eq!(text.parse::<Time>(), Err(NoTime), "{text}");
        }
    }
}

//! Times on the command line: a duration from now, a day in UTC, or RFC 3339.

use std::time::Duration;

use boot::world;
use entity::Time;

pub(super) fn future(text: &str) -> Result<Time, &'static str> {
    parse(text, |duration| world::now() + duration)
}

pub(super) fn past(text: &str) -> Result<Time, &'static str> {
    parse(text, |duration| world::now() - duration)
}

/// A time to the second.
pub fn shown(time: Time) -> String {
    format!("{:.19}Z", time.to_string())
}

/// Reads a time, a date, or a duration, of which `from_now` makes a time.
///
/// # Errors
///
/// A message that names these forms.
pub fn parse(text: &str, from_now: fn(Duration) -> Time) -> Result<Time, &'static str> {
    let duration = humantime::parse_duration(text).ok();
    let time = text.parse().or_else(|_| format!("{text}T00:00:00Z").parse()).ok();
    time.or(duration.map(from_now))
        .ok_or("expected a duration such as 90d or 12h, 2027-01-31, or 2027-01-31T12:00:00Z")
}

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
pub(super) fn shown(time: Time) -> String {
    format!("{:.19}Z", time.to_string())
}

fn parse(text: &str, from_now: fn(Duration) -> Time) -> Result<Time, &'static str> {
    let duration = humantime::parse_duration(text).ok();
    let time = text.parse().or_else(|_| format!("{text}T00:00:00Z").parse()).ok();
    time.or(duration.map(from_now))
        .ok_or("expected a duration such as 90d or 12h, 2027-01-31, or 2027-01-31T12:00:00Z")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_have_three_forms() {
        let cases = [
            ("1d 12h", Some("1970-01-02T12:00:00Z")),
            ("2027-01-31", Some("2027-01-31T00:00:00Z")),
            ("2027-01-31T12:30:00Z", Some("2027-01-31T12:30:00Z")),
            ("2027-02-31", None),
            ("90", None),
            ("9000y", Some("9999-12-31T23:59:59Z")),
        ];
        for (text, expected) in cases {
            let time = parse(text, |duration| Time::default() + duration);
            assert_eq!(time.ok().map(shown).as_deref(), expected, "{text}");
        }
    }
}

//! Freshness of a stored response: its age (RFC 9111, 4.2.3), its lifetime (4.2.1), and for how long it may be served
//! stale (RFC 5861).

use std::time::{Duration, SystemTime};

use http::StatusCode;
use http::header::{AGE, DATE, EXPIRES, HeaderMap, HeaderName, LAST_MODIFIED};

use super::directives::{Directives, seconds};

/// Longest lifetime that is derived from the age of a response.
const HEURISTIC_SECONDS_MAX: u64 = 24 * 60 * 60;

/// Part of the time since the last modification that a response without lifetime counts as fresh.
const HEURISTIC_DIVISOR: u64 = 10;

/// Longest time that a stale response is served while the origin cannot be reached, unless it says otherwise.
const UNREACHABLE_SECONDS: u64 = 10 * 60;

/// Statuses whose responses may be stored without a lifetime of their own. Source: RFC 9110, 15.1.
const HEURISTIC: [u16; 11] = [200, 203, 204, 300, 301, 308, 404, 405, 410, 414, 501];

/// When a response was asked for, and when its headers came.
#[derive(Clone, Copy, Debug)]
pub struct Exchange {
    /// When the request left.
    pub sent_at: SystemTime,
    /// When the headers of the response had arrived.
    pub received_at: SystemTime,
}

/// How long a stored response is good for.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Freshness {
    received_at: SystemTime,
    /// Its age when it came.
    initial_seconds: u64,
    lifetime_seconds: u64,
    while_revalidate_seconds: u64,
    /// None if it was not said.
    if_error_seconds: Option<u64>,
    /// It is never served without asking the origin.
    is_always_validated: bool,
    /// It is never served stale: it says so, or says nothing of its lifetime.
    is_never_stale: bool,
}

/// Why the origin has no new response.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum OriginFailure {
    /// No answer.
    Unreachable,
    /// Status 500, 502, 503 or 504.
    ServerError,
}

impl Freshness {
    /// Reads it from a response. None if the response says nothing, and nothing may be assumed.
    pub fn of(
        directives: &Directives,
        is_targeted: bool,
        status: StatusCode,
        headers: &HeaderMap,
        exchange: Exchange,
    ) -> Option<Self> {
        let Exchange { sent_at, received_at } = exchange;
        let date = date(headers, &DATE).unwrap_or(received_at);
        let expires = || {
            let expires = headers.get(EXPIRES).filter(|_| !is_targeted)?;
            // Several lines, and what is no date, mean the past.
            let is_only = headers.get_all(EXPIRES).iter().nth(1).is_none();
            let time = expires.to_str().ok().filter(|_| is_only).and_then(parse_date);
            Some(time.map_or(0, |it| seconds_between(date, it)))
        };
        let heuristic = || {
            let is_known = HEURISTIC.contains(&status.as_u16()) || directives.has("public");
            let modified = self::date(headers, &LAST_MODIFIED);
            let lifetime = modified.map_or(0, |it| seconds_between(it, date) / HEURISTIC_DIVISOR);
            is_known.then(|| lifetime.min(HEURISTIC_SECONDS_MAX))
        };
        let explicit = directives.seconds("s-maxage").or_else(|| directives.seconds("max-age"));
        let explicit = explicit.or_else(expires);
        let lifetime_seconds = explicit.or_else(heuristic)?;

        let apparent = seconds_between(date, received_at);
        let corrected = age(headers) + seconds_between(sent_at, received_at);
        let never_stale = ["must-revalidate", "proxy-revalidate", "s-maxage", "no-cache"];
        Some(Self {
            received_at,
            initial_seconds: apparent.max(corrected),
            lifetime_seconds,
            while_revalidate_seconds: directives.seconds("stale-while-revalidate").unwrap_or(0),
            if_error_seconds: directives.seconds("stale-if-error"),
            is_always_validated: directives.has("no-cache"),
            is_never_stale: explicit.is_none() || never_stale.iter().any(|it| directives.has(it)),
        })
    }

    /// Its age, for the header `Age`.
    pub fn age_seconds(&self, now: SystemTime) -> u64 {
        self.initial_seconds + seconds_between(self.received_at, now)
    }

    /// For how long it is still fresh; negative if it is stale.
    pub fn remaining_seconds(&self, now: SystemTime) -> i64 {
        self.lifetime_seconds.cast_signed() - self.age_seconds(now).cast_signed()
    }

    /// Whether it may be served without asking the origin.
    pub fn is_fresh(&self, now: SystemTime) -> bool {
        !self.is_always_validated && self.remaining_seconds(now) > 0
    }

    /// Whether it may be served while the origin is asked.
    pub fn serves_while_revalidating(&self, now: SystemTime) -> bool {
        self.while_revalidate_seconds > 0
            && self.is_stale_within(self.while_revalidate_seconds, now)
    }

    /// Whether it may be served instead of an error.
    pub fn serves_in(&self, failure: OriginFailure, now: SystemTime) -> bool {
        let default = match failure {
            OriginFailure::Unreachable => UNREACHABLE_SECONDS,
            OriginFailure::ServerError => 0,
        };
        let seconds = self.if_error_seconds.unwrap_or(default);
        seconds > 0 && self.is_stale_within(seconds, now)
    }

    fn is_stale_within(&self, seconds: u64, now: SystemTime) -> bool {
        !self.is_never_stale && self.age_seconds(now) <= self.lifetime_seconds + seconds
    }
}

/// The first member of `Age`. What is no number is ignored.
fn age(headers: &HeaderMap) -> u64 {
    let text = headers.get(AGE).and_then(|it| it.to_str().ok());
    text.and_then(|it| seconds(it.split(',').next()?.trim())).unwrap_or(0)
}

/// A header with a date. None if it is absent or malformed.
pub fn date(headers: &HeaderMap, name: &HeaderName) -> Option<SystemTime> {
    parse_date(headers.get(name)?.to_str().ok()?)
}

fn parse_date(text: &str) -> Option<SystemTime> {
    httpdate::parse_http_date(text).ok()
}

/// Whole seconds; 0 if `end` is earlier.
fn seconds_between(start: SystemTime, end: SystemTime) -> u64 {
    end.duration_since(start).unwrap_or(Duration::ZERO).as_secs()
}

#[cfg(test)]
mod tests {
    use std::time::UNIX_EPOCH;

    use super::*;

    /// 1994-11-06T08:49:37Z
    const NOW: u64 = 784_111_777;

    fn at(seconds: u64) -> SystemTime {
        UNIX_EPOCH + Duration::from_secs(seconds)
    }

    type Lines<'a> = &'a [(&'static str, &'a str)];

    fn freshness(status: u16, headers: Lines<'_>) -> Option<Freshness> {
        let headers: HeaderMap = headers
            .iter()
            .map(|(name, value)| (HeaderName::from_static(name), value.parse().unwrap()))
            .collect();
        let exchange = Exchange { sent_at: at(NOW), received_at: at(NOW) };
        let status = StatusCode::from_u16(status).unwrap();
        Freshness::of(&Directives::of(&headers), false, status, &headers, exchange)
    }

    #[test]
    fn lifetimes_and_ages_are_computed() {
        const SOON: &str = "Sun, 06 Nov 1994 08:50:37 GMT";
        const PAST: &str = "Sun, 06 Nov 1994 08:48:37 GMT";
        const DAYS_AGO: &str = "Thu, 27 Oct 1994 08:49:37 GMT";
        let cases: [(u16, Lines<'_>, Option<i64>); 13] = [
            (200, &[("cache-control", "max-age=60")], Some(60)),
            (200, &[("cache-control", "max-age=60, s-maxage=5")], Some(5)),
            (200, &[("cache-control", "max-age=60"), ("age", "100")], Some(-40)),
            (200, &[("cache-control", "max-age=60"), ("age", "10, 100")], Some(50)),
            (200, &[("cache-control", "max-age=60"), ("age", "-7")], Some(60)),
            (200, &[("cache-control", "max-age=90"), ("date", PAST)], Some(30)),
            (200, &[("expires", SOON)], Some(60)),
            (200, &[("expires", PAST)], Some(0)),
            (200, &[("expires", "0"), ("last-modified", DAYS_AGO)], Some(0)),
            (200, &[("last-modified", DAYS_AGO)], Some(86_400)),
            (302, &[("last-modified", DAYS_AGO)], None),
            (302, &[("last-modified", DAYS_AGO), ("cache-control", "public")], Some(86_400)),
            (200, &[], Some(0)),
        ];
        for (status, headers, expected) in cases {
            let found = freshness(status, headers).map(|it| it.remaining_seconds(at(NOW)));
            assert_eq!(found, expected, "{status} {headers:?}");
        }
    }

    #[test]
    fn stale_responses_are_served_as_far_as_they_permit() {
        // Seconds after the response came; fresh, while it is revalidated, if the origin is down, if it has an error.
        let cases = [
            ("max-age=10", 9, [true, true, true, true]),
            ("max-age=10", 10, [false, false, true, false]),
            ("max-age=10", 611, [false, false, false, false]),
            ("max-age=10, stale-while-revalidate=5", 15, [false, true, true, false]),
            ("max-age=10, stale-while-revalidate=5", 16, [false, false, true, false]),
            ("max-age=10, stale-if-error=5", 15, [false, false, true, true]),
            ("max-age=10, stale-if-error=5", 16, [false, false, false, false]),
            ("max-age=10, stale-if-error=5, must-revalidate", 15, [false; 4]),
            ("s-maxage=10", 15, [false; 4]),
            ("max-age=10, no-cache", 0, [false; 4]),
        ];
        for (text, after, expected) in cases {
            let found = freshness(200, &[("cache-control", text)]).unwrap();
            let now = at(NOW + after);
            let is_fresh = found.is_fresh(now);
            let found = [
                is_fresh,
                is_fresh || found.serves_while_revalidating(now),
                is_fresh || found.serves_in(OriginFailure::Unreachable, now),
                is_fresh || found.serves_in(OriginFailure::ServerError, now),
            ];
            assert_eq!(found, expected, "{text} after {after} s");
        }
    }
}

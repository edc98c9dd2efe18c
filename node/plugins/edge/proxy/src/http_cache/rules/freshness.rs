//! Cache directives, storability and freshness (RFC 9111, 3 and 4.2).

use std::time::{Duration, SystemTime};

use http::StatusCode;
use http::header::{
    AGE, AUTHORIZATION, CACHE_CONTROL, COOKIE, DATE, EXPIRES, HeaderMap, HeaderName, LAST_MODIFIED,
    SET_COOKIE,
};
use http::response::Parts;
use sfv::{BareItem, Dictionary, Key, ListEntry, Parser};

use super::headers::combined;

/// Longest lifetime that is derived from the age of a response.
const HEURISTIC_SECONDS_MAX: u64 = 24 * 60 * 60;

/// Part of the time since the last modification that a response without lifetime counts as fresh.
const HEURISTIC_DIVISOR: u64 = 10;

/// Longest time that a stale response is served while the origin cannot be reached, unless it says otherwise.
const UNREACHABLE_SECONDS: u64 = 10 * 60;

/// Statuses whose responses may be stored without a lifetime of their own. Source: RFC 9110, 15.1.
const HEURISTIC: [u16; 11] = [200, 203, 204, 300, 301, 308, 404, 405, 410, 414, 501];

/// When a response was requested, and when its headers came.
#[derive(Clone, Copy, Debug)]
pub struct ExchangeTimes {
    /// When the request left.
    pub sent_at: SystemTime,
    /// When the headers of the response had arrived.
    pub received_at: SystemTime,
}

/// How long a stored response is good for.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Freshness {
    received_at: SystemTime,
    /// The age of the response when it arrived.
    initial_seconds: u64,
    lifetime_seconds: u64,
    while_revalidate_seconds: u64,
    /// None without `stale-if-error`.
    if_error_seconds: Option<u64>,
    /// It is never served without asking the origin.
    is_always_validated: bool,
    /// Whether it must never be served stale: it forbids that, or states no lifetime.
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
    /// Computes the freshness of a response. None if it states no lifetime, and none may be assumed.
    pub fn of(
        directives: &CacheDirectives,
        is_targeted: bool,
        status: StatusCode,
        headers: &HeaderMap,
        exchange: ExchangeTimes,
    ) -> Option<Self> {
        let ExchangeTimes { sent_at, received_at } = exchange;
        let date = date(headers, &DATE).unwrap_or(received_at);
        let expires = || {
            let expires = headers.get(EXPIRES).filter(|_| !is_targeted)?;
            // Repeated headers and invalid dates count as the past.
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

    /// Whether it may be served while it is being revalidated.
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

/// The first member of `Age`. A non-numeric value is ignored.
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

/// Directives for shared caches in front of an origin. They replace `Cache-Control` and `Expires` there.
const CDN_CACHE_CONTROL: HeaderName = HeaderName::from_static("cdn-cache-control");

/// Largest number of seconds. Larger ones count as this (RFC 9111, 1.2.2).
pub const SECONDS_MAX: u64 = 1 << 31;

/// Directives, in the order in which they were written.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct CacheDirectives(Vec<CacheDirective>);

#[derive(Clone, Debug, Eq, PartialEq)]
struct CacheDirective {
    name: String,
    value: Option<String>,
}

impl CacheDirectives {
    /// Reads `Cache-Control`.
    pub fn of(headers: &HeaderMap) -> Self {
        Self::parse(&combined(headers, &CACHE_CONTROL))
    }

    /// Reads `CDN-Cache-Control`. None if it is absent, empty or malformed: `Cache-Control` counts then.
    pub fn targeted(headers: &HeaderMap) -> Option<Self> {
        let members: Dictionary =
            Parser::new(combined(headers, &CDN_CACHE_CONTROL).as_bytes()).parse().ok()?;
        let directive = |(name, member): (Key, _)| {
            let ListEntry::Item(item) = member else { return None };
            let value = item.bare_item.as_integer().map(|it| it.to_string());
            let is_valid = value.is_some() || matches!(item.bare_item, BareItem::Boolean(true));
            is_valid.then(|| CacheDirective { name: name.as_str().to_owned(), value })
        };
        (!members.is_empty()).then(|| Self(members.into_iter().filter_map(directive).collect()))
    }

    /// Reads a list whose quoted strings may contain commas.
    pub fn parse(text: &str) -> Self {
        let (mut is_quoted, mut is_escaped) = (false, false);
        let parts = text.split(|it: char| {
            if is_escaped {
                is_escaped = false;
                return false;
            }
            is_escaped = is_quoted && it == '\\';
            is_quoted ^= it == '"';
            it == ',' && !is_quoted
        });
        let directive = |it: &str| {
            let (name, value) = it.split_once('=').map_or((it, None), |(a, b)| (a, Some(b)));
            let value = value.map(|it| it.trim_matches('"').to_owned());
            CacheDirective { name: name.to_ascii_lowercase(), value }
        };
        Self(parts.map(str::trim).filter(|it| !it.is_empty()).map(directive).collect())
    }

    /// Whether there is a directive, with or without a value.
    pub fn has(&self, name: &str) -> bool {
        self.0.iter().any(|it| it.name == name)
    }

    /// The seconds of a directive, the first one of that name. A non-numeric value counts as 0: stale.
    pub fn seconds(&self, name: &str) -> Option<u64> {
        let found = self.0.iter().find(|it| it.name == name)?;
        Some(found.value.as_deref().and_then(seconds).unwrap_or(0))
    }
}

/// Parses a number of seconds; `None` if the text is not one.
pub fn seconds(text: &str) -> Option<u64> {
    let is_number = !text.is_empty() && text.bytes().all(|it| it.is_ascii_digit());
    is_number.then(|| text.parse().map_or(SECONDS_MAX, |it: u64| it.min(SECONDS_MAX)))
}

/// Statuses that are understood, for `must-understand`.
const UNDERSTOOD: [u16; 20] = [
    200, 203, 204, 300, 301, 302, 303, 307, 308, 400, 403, 404, 405, 410, 414, 500, 501, 502, 503,
    504,
];

/// Permit to store what was requested with credentials.
const PERMIT_CREDENTIALS: [&str; 3] = ["public", "s-maxage", "must-revalidate"];

/// How long a response to a GET request is good for; none if it may not be stored.
pub fn storable(
    request: &HeaderMap,
    response: &Parts,
    exchange: ExchangeTimes,
) -> Option<Freshness> {
    let headers = &response.headers;
    let targeted = CacheDirectives::targeted(headers);
    let is_targeted = targeted.is_some();
    let directives = targeted.unwrap_or_else(|| CacheDirectives::of(headers));

    let status = response.status.as_u16();
    // Neither a part nor "not modified" is a response on its own.
    if status < 200 || status == 206 || status == 304 || directives.has("private") {
        return None;
    }
    if directives.has("must-understand") {
        if !UNDERSTOOD.contains(&status) {
            return None;
        }
    } else if directives.has("no-store") {
        return None;
    }
    let is_permitted = PERMIT_CREDENTIALS.iter().any(|it| directives.has(it));
    if request.contains_key(AUTHORIZATION) && !is_permitted {
        return None;
    }
    // Stricter than the standard: many servers send personal pages and sessions without `private`.
    let is_public = directives.has("public") || CacheDirectives::of(headers).has("public");
    if headers.contains_key(SET_COOKIE) || request.contains_key(COOKIE) && !is_public {
        return None;
    }
    Freshness::of(&directives, is_targeted, response.status, headers, exchange)
}

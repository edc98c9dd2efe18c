//! Scope of a signature. `s3s` verifies it; which headers and links may come with it is decided here.

use std::time::Duration;

use entity::Time;
use http::request::Parts;
use http::{HeaderName, HeaderValue, header};
use s3s::{S3Result, s3_error};

use crate::requests::is_signed_v2;
use crate::text::parameter;

/// Longest time that a presigned URL is valid: a week. Source: S3.
const LINK_TTL_MAX: Duration = Duration::from_hours(7 * 24);

/// Parameters of a link of version 4 that belong to its signature.
const OF_SIGNATURE: [&str; 8] = [
    "x-amz-algorithm",
    "x-amz-content-sha256",
    "x-amz-credential",
    "x-amz-date",
    "x-amz-expires",
    "x-amz-security-token",
    "x-amz-signature",
    "x-amz-signedheaders",
];

/// The checksum of no bytes. The SDK for JavaScript adds it to every link, whatever is uploaded later.
const EMPTY_CHECKSUM: (&str, &str) = ("x-amz-checksum-crc32", "AAAAAA==");

/// The `x-amz-` headers of a request that its signed query repeats. `s3s` would refuse them as not signed.
#[derive(Clone)]
pub(crate) struct SignedInQuery(pub(crate) Vec<String>);

/// Refuses what the signature does not cover, and turns the headers that a link has in its query into headers.
/// The forms of signatures are tried in the order in which `s3s` tries them.
///
/// # Errors
///
/// Also for a link that lasts longer than a week.
pub fn prepare(head: &mut Parts, query: &[(String, String)], now: Time) -> S3Result<()> {
    let seconds =
        |name| parameter(query, name).and_then(|it| it.parse().ok()).map(Duration::from_secs);
    if parameter(query, "Signature").is_some() {
        check_ttl(seconds("Expires").map(|it| it.saturating_sub(now.since(Time(0)))))?;
        // Version 2 signs these as headers, wherever they are sent.
        return hoist(head, query, |name, _| {
            name.starts_with("x-amz-") || ["content-md5", "content-type"].contains(&name)
        });
    }
    if is_signed_v2(&head.headers) {
        return Err(s3_error!(
            InvalidRequest,
            "The authorization mechanism you have provided is not supported. Please use AWS4-HMAC-SHA256."
        ));
    }
    if parameter(query, "X-Amz-Signature").is_none() {
        let signature = head.headers.get(header::AUTHORIZATION).and_then(|it| it.to_str().ok());
        let names = signature.and_then(|it| it.split_once("SignedHeaders=")?.1.split(',').next());
        let names = names.unwrap_or_default().to_owned();
        return check_headers(head, &names, query);
    }
    if parameter(query, "X-Amz-Expires").is_some_and(|it| it.starts_with('-')) {
        return Err(s3_error!(AccessDenied, "The URL has expired."));
    }
    check_ttl(seconds("X-Amz-Expires"))?;
    hoist(head, query, |name, value| {
        name.starts_with("x-amz-")
            && !OF_SIGNATURE.contains(&name)
            && (name, value) != EMPTY_CHECKSUM
    })?;
    check_headers(head, parameter(query, "X-Amz-SignedHeaders").unwrap_or_default(), query)
}

fn check_ttl(ttl: Option<Duration>) -> S3Result<()> {
    if ttl.is_some_and(|it| it > LINK_TTL_MAX) {
        return Err(s3_error!(
            AuthorizationQueryParametersError,
            "A presigned URL is valid for a week at most."
        ));
    }
    Ok(())
}

/// Refuses headers of S3 that are not signed: with `x-amz-copy-source`, a link for an upload would read any object.
/// Notes those that only the query signs.
fn check_headers(head: &mut Parts, signed: &str, query: &[(String, String)]) -> S3Result<()> {
    let mut in_query = Vec::new();
    for (name, value) in &head.headers {
        let name = name.as_str();
        let is_covered = !name.starts_with("x-amz-")
            || name == "x-amz-content-sha256"
            || signed.split(';').any(|it| it.trim() == name);
        if is_covered {
            continue;
        }
        if !query.iter().any(|it| it.0.eq_ignore_ascii_case(name) && *value == it.1) {
            return Err(s3_error!(AccessDenied, "The header {name} is not signed."));
        }
        in_query.push(name.to_owned());
    }
    if !in_query.is_empty() {
        head.extensions.insert(SignedInQuery(in_query));
    }
    Ok(())
}

/// Adds parameters as headers, where there is no such header.
fn hoist(
    head: &mut Parts,
    query: &[(String, String)],
    is_header: fn(&str, &str) -> bool,
) -> S3Result<()> {
    for (name, value) in query.iter().filter(|it| is_header(&it.0.to_ascii_lowercase(), &it.1)) {
        let malformed = || s3_error!(InvalidArgument, "The parameter {name:?} is no header.");
        let header =
            HeaderName::try_from(name).ok().zip(HeaderValue::from_bytes(value.as_bytes()).ok());
        let (name, value) = header.ok_or_else(malformed)?;
        head.headers
            .try_entry(name)
            .map_err(|_full| malformed())?
            .or_try_insert(value)
            .map_err(|_full| malformed())?;
    }
    Ok(())
}

//! Problem details (RFC 9457), and the problems that the gateway itself reports.

use axum::body::Body;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::Response;
use cluster::request::Trace;
use entity::{Problem, ProblemClass};
use schemars::JsonSchema;
use serde::Serialize;

pub(crate) const PROBLEM_JSON: &str = "application/problem+json";

/// The value of `Retry-After`, in seconds: long enough for a shard to find a new leader.
const RETRY_AFTER_SECONDS: u64 = 1;

const fn class(status: u16, code: &'static str) -> ProblemClass {
    ProblemClass { status, code }
}

/// The body ended early, or its framing is damaged.
pub const BODY_INCOMPLETE: ProblemClass = class(400, "body_incomplete");
/// The request has a body and should have none.
pub(crate) const BODY_UNEXPECTED: ProblemClass = class(400, "body_unexpected");
/// A parameter occurs twice in the query string.
pub const DUPLICATE_PARAMETER: ProblemClass = class(400, "duplicate_parameter");
/// The `Idempotency-Key` is too long, or has other than visible ASCII characters.
pub const IDEMPOTENCY_KEY_INVALID: ProblemClass = class(400, "idempotency_key_invalid");
/// Objects and arrays of the body are nested too deeply.
pub(crate) const JSON_TOO_DEEP: ProblemClass = class(400, "json_too_deep");
/// The body is not a JSON object, or has a duplicate field.
pub const MALFORMED_JSON: ProblemClass = class(400, "malformed_json");
/// The body is not the expected Protobuf message.
pub const MALFORMED_PROTOBUF: ProblemClass = class(400, "malformed_protobuf");
/// The query string is not percent-encoded UTF-8.
pub const MALFORMED_QUERY: ProblemClass = class(400, "malformed_query");
/// The token's session has expired.
pub const TOKEN_EXPIRED: ProblemClass = class(401, "token_expired");
/// The token is malformed, no longer valid, or of another cluster. The response does not say which.
pub const TOKEN_INVALID: ProblemClass = class(401, "token_invalid");
/// The route is for accounts and the request has no token.
pub const UNAUTHENTICATED: ProblemClass = entity::operation::NO_ACCOUNT;
/// The resource does not exist, or is hidden from the caller.
pub const NOT_FOUND: ProblemClass = entity::route::NOT_FOUND;
/// The key or token lacks a scope that the request needs.
pub const SCOPE_MISSING: ProblemClass = class(403, "scope_missing");
/// The caller's token lacks a claim that the route needs.
pub(crate) const CLAIM_MISSING: ProblemClass = class(403, "claim_missing");
/// The request comes from an origin that is not allowed.
pub const ORIGIN_FORBIDDEN: ProblemClass = class(403, "origin_forbidden");
/// The request has a password, or leads to one, and comes from another machine without TLS.
pub(crate) const TLS_REQUIRED: ProblemClass = class(403, "tls_required");
/// The URL is not signed by this cluster, or was altered.
pub const SIGNATURE_INVALID: ProblemClass = class(403, "signature_invalid");
/// The path does not support this method.
pub(crate) const METHOD_NOT_ALLOWED: ProblemClass = class(405, "method_not_allowed");
/// The body did not arrive in time.
pub(crate) const BODY_TIMEOUT: ProblemClass = class(408, "body_timeout");
/// The body is longer than the gateway allows.
pub const BODY_TOO_LARGE: ProblemClass = class(413, "body_too_large");
/// The body is of another type than JSON.
pub const UNSUPPORTED_MEDIA_TYPE: ProblemClass = class(415, "unsupported_media_type");
pub const INVALID_INPUT: ProblemClass = entity::route::INVALID_INPUT;
pub const UNKNOWN_FIELD: ProblemClass = class(422, "unknown_field");
/// The range is outside of the content.
pub const RANGE_NOT_SATISFIABLE: ProblemClass = class(416, "range_not_satisfiable");
/// The route is not available over a WebSocket.
pub const HTTP_ONLY: ProblemClass = class(421, "http_only");
/// The path requires a protocol upgrade.
pub const UPGRADE_REQUIRED: ProblemClass = class(426, "upgrade_required");

pub(crate) const TOO_MANY_REQUESTS: ProblemClass = class(429, "too_many_requests");
pub(crate) const HEADER_TOO_LARGE: ProblemClass = class(431, "header_too_large");
/// A bug in roost.
pub const INTERNAL: ProblemClass = entity::execution::INTERNAL;
/// Some shards do not serve.
pub const NOT_READY: ProblemClass = class(503, "not_ready");
/// The machine is busy with other requests of this kind. Nothing happened.
pub const OVERLOADED: ProblemClass = class(503, "overloaded");
/// Time ran out after a command was sent: whether it happened is not known.
pub const OUTCOME_UNKNOWN: ProblemClass = class(503, "outcome_unknown");
/// Time ran out before any command was sent. Nothing happened.
pub const TIMEOUT: ProblemClass = class(504, "timeout");

/// Time ran out before any command was sent.
pub(crate) fn late() -> Problem {
    TIMEOUT.because("Request timeout. Nothing happened; try again.")
}

/// The problem with which a route has ended, and its effect. That is unknown for any problem of work that the request
/// has begun.
#[derive(Debug)]
pub struct RouteFailure {
    pub(crate) problem: Problem,
    pub(crate) effect: ProblemEffect,
}

impl From<Problem> for RouteFailure {
    fn from(problem: Problem) -> Self {
        Self { effect: ProblemEffect::of(problem.class), problem }
    }
}

impl From<RouteFailure> for Problem {
    fn from(failure: RouteFailure) -> Self {
        failure.problem
    }
}

pub fn respond(problem: &Problem, trace: Trace) -> Response {
    respond_with(problem, ProblemEffect::of(problem.class), trace)
}

pub(crate) fn respond_with(problem: &Problem, effect: ProblemEffect, trace: Trace) -> Response {
    let Problem { class, detail } = problem;
    let ProblemClass { status, code } = class;
    let details = ProblemDetails {
        code,
        detail,
        effect,
        request_id: trace.to_string(),
        status: *status,
        title: title(code),
        r#type: type_of(code),
    };
    let mut body = Vec::with_capacity(256 + detail.len());
    serde_json::to_writer(&mut body, &details).expect("texts and numbers are JSON");
    let mut response = Response::new(Body::from(body));
    *response.status_mut() = StatusCode::from_u16(*status).expect("classes have HTTP statuses");
    // For the request's span.
    response.extensions_mut().insert(problem.clone());
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(PROBLEM_JSON));
    if effect == ProblemEffect::None && is_repeated(*class) {
        headers.insert(header::RETRY_AFTER, HeaderValue::from(RETRY_AFTER_SECONDS));
    }
    match status {
        401 => {
            headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        // The protocol to upgrade to, as a hop-by-hop header. Source: RFC 9110, 7.8 and 15.5.22.
        426 => {
            headers.insert(header::UPGRADE, HeaderValue::from_static("websocket"));
            headers.insert(header::CONNECTION, HeaderValue::from_static("upgrade"));
        }
        _ => {}
    }
    response
}

#[derive(Serialize)]
struct ProblemDetails<'a> {
    code: &'a str,
    detail: &'a str,
    effect: ProblemEffect,
    request_id: String,
    status: u16,
    title: String,
    r#type: String,
}

/// Whether clients should retry after this problem. They do so automatically, with or without an `Idempotency-Key`, so
/// the request must have changed nothing.
pub fn is_repeated(class: ProblemClass) -> bool {
    matches!(class.status, 429 | 503) && ProblemEffect::of(class) == ProblemEffect::None
}

/// Whether a request that met a problem may have changed something.
#[derive(Clone, Copy, Debug, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ProblemEffect {
    /// It has changed nothing.
    None,
    /// It may have changed something: a repeat under the same `Idempotency-Key` tells.
    Unknown,
}

/// After these problems the effect is unknown. All others occur before anything has changed.
const OF_UNKNOWN_EFFECT: [&str; 10] = [
    INTERNAL.code,
    OUTCOME_UNKNOWN.code,
    base::outcome::PARTLY_DONE.code,
    "account_opening",
    "drive_blocks_late",
    "function_failed",
    "function_limit",
    "handle_change_unfinished",
    "moderation_unfinished",
    "request_expired",
];

impl ProblemEffect {
    /// The effect of a request that ended with a problem of this class.
    pub fn of(class: ProblemClass) -> Self {
        if OF_UNKNOWN_EFFECT.contains(&class.code) { Self::Unknown } else { Self::None }
    }
}

/// The globally unique `type` URI of a problem code.
pub(crate) fn type_of(code: &str) -> String {
    format!("urn:roost:problem:{code}")
}

/// A code as a title: `not_found` is "Not found".
fn title(code: &str) -> String {
    let mut title = code.replace('_', " ");
    if let Some(first) = title.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    title
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_depend_on_the_status() {
        let cases = [
            (TOKEN_INVALID, header::WWW_AUTHENTICATE, Some("Bearer")),
            (OVERLOADED, header::RETRY_AFTER, Some("1")),
            (class(429, "too_many"), header::RETRY_AFTER, Some("1")),
            (OUTCOME_UNKNOWN, header::RETRY_AFTER, None),
            (class(503, "account_opening"), header::RETRY_AFTER, None),
            (UPGRADE_REQUIRED, header::UPGRADE, Some("websocket")),
            (UPGRADE_REQUIRED, header::CONNECTION, Some("upgrade")),
            (NOT_FOUND, header::RETRY_AFTER, None),
            (NOT_FOUND, header::WWW_AUTHENTICATE, None),
        ];
        for (class, name, expected) in cases {
            let response = respond(&class.because("Because."), Trace::unsampled(1));
            let found = response.headers().get(&name).map(|it| it.to_str().expect("ASCII"));
            assert_eq!(found, expected, "{} {name}", class.code);
        }
    }

    #[test]
    fn titles_are_sentences() {
        assert_eq!(title("not_found"), "Not found");
        assert_eq!(title(""), "");
    }
}

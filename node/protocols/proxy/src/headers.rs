//! Headers that the proxy removes and adds.

use axum::http::header::{CONTENT_LENGTH, COOKIE, EXPECT, HOST, TE, TRAILER, TRANSFER_ENCODING};
use axum::http::{HeaderMap, HeaderName, HeaderValue};
use cluster::request::Trace;
use gateway::middleware::{REQUEST_ID, propagate};
use gateway::peer::Peer;
use http_cache::rules::headers::{combined, members, remove_of_connection};
use upstreams::upstreams::api::{HeaderRule, IDENTITY_HEADERS};

use crate::access::Identity;
use crate::routes::Route;
use crate::settings::is_shorthand;

/// What servers believe because the proxy says it. Many of them read `_` as `-`.
const TRUSTED: [&str; 6] = [
    "forwarded",
    "x-forwarded-for",
    "x-forwarded-host",
    "x-forwarded-port",
    "x-forwarded-proto",
    "x-real-ip",
];

/// Removes the headers of one connection. The announcement of trailers stays, because the trailers do.
pub(crate) fn strip(headers: &mut HeaderMap) {
    if headers.contains_key(TRANSFER_ENCODING) {
        headers.remove(CONTENT_LENGTH);
    }
    let trailers = headers.get(TRAILER).cloned();
    remove_of_connection(headers);
    headers.extend(trailers.map(|it| (TRAILER, it)));
}

/// Makes the headers of a client those for a server.
pub(crate) fn prepare(
    headers: &mut HeaderMap,
    route: &Route,
    peer: &Peer,
    trace: Trace,
    identity: Identity,
) {
    let takes_trailers =
        headers.contains_key(TE) && members(&combined(headers, &TE)).any(|it| it == "trailers");
    // First, so that `Connection` cannot name what is added below.
    strip(headers);
    let is_trusted = |name: &&HeaderName| {
        let name = name.as_str().bytes().map(|it| if it == b'_' { b'-' } else { it });
        TRUSTED.iter().chain(&IDENTITY_HEADERS).any(|it| name.clone().eq(it.bytes()))
    };
    // The server has said already that the body may come.
    let claims: Vec<_> = headers.keys().filter(is_trusted).cloned().collect();
    for name in claims.into_iter().chain([HOST, EXPECT]) {
        headers.remove(name);
    }
    identity.announce(headers);
    // With the cookie a server could act as the user.
    if headers.contains_key(COOKIE) && !is_shorthand(&route.backend) {
        remove_session_cookie(headers);
    }

    let (rule, address) = (&route.rule, peer.address.to_string());
    // What a client says beyond the name must not get into responses that others receive.
    let host = peer.host.as_deref().filter(|_| !rule.is_cached).unwrap_or(&rule.host);
    let added = [
        ("host", Some(host).filter(|_| !route.backend.upstream.rewrites_host)),
        ("te", takes_trailers.then_some("trailers")),
        ("x-forwarded-for", Some(&address)),
        ("x-forwarded-host", Some(&rule.host)),
        ("x-forwarded-proto", Some(if peer.is_secure { "https" } else { "http" })),
        ("x-real-ip", Some(&address)),
    ];
    for (name, value) in added {
        if let Some(value) = value.and_then(|it| HeaderValue::from_str(it).ok()) {
            headers.insert(HeaderName::from_static(name), value);
        }
    }
    let id = || HeaderValue::try_from(trace.to_string()).expect("digits are ASCII");
    headers.entry(REQUEST_ID).or_insert_with(id);
    propagate(trace, headers);
    apply(headers, &rule.request_headers);
}

/// Sets and removes headers.
pub(crate) fn apply(headers: &mut HeaderMap, rules: &[HeaderRule]) {
    for HeaderRule { name, value } in rules {
        let name = HeaderName::try_from(name).expect("the catalog has checked it");
        match value {
            Some(value) => headers.insert(name, value.parse().expect("the catalog has checked it")),
            None => headers.remove(name),
        };
    }
}

/// Whether a body is compressed by a transfer coding, which hyper does not undo. Source: RFC 9112, 7.2.
pub(crate) fn is_encoded(headers: &HeaderMap) -> bool {
    let codings = combined(headers, &TRANSFER_ENCODING).to_ascii_lowercase();
    ["compress", "deflate", "gzip"].iter().any(|it| codings.contains(it))
}

fn remove_session_cookie(headers: &mut HeaderMap) {
    let pairs = headers.get_all(COOKIE).iter().flat_map(|it| it.as_bytes().split(|it| *it == b';'));
    let is_other =
        |it: &&[u8]| it.split(|it| *it == b'=').next() != Some(gateway::cookie::NAME.as_bytes());
    let others =
        pairs.map(<[u8]>::trim_ascii).filter(is_other).collect::<Vec<_>>().join(&b"; "[..]);
    headers.remove(COOKIE);
    if !others.is_empty() {
        headers.insert(COOKIE, HeaderValue::from_bytes(&others).expect("each was in a value"));
    }
}

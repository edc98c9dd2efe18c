//! Headers that the proxy removes and adds. A client cannot forge those that name its account.

use std::borrow::Cow;
use std::fmt::Write;

use axum::body::Bytes;
use axum::http::header::{
    CONNECTION, CONTENT_LENGTH, COOKIE, EXPECT, HOST, TE, TRAILER, TRANSFER_ENCODING, VIA,
};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Version};
use cluster::request::Trace;
use edge::upstreams::api::{HeaderRule, IDENTITY_HEADERS};
use gateway::middleware::{REQUEST_ID, propagate};
use gateway::peer::ForwardedClient;

use crate::access::{ProxyClientIdentity, SECRET_PREFIX};
use crate::http_cache::rules::headers::{combined, members, remove_of_connection};
use crate::routes::{CompiledProxyRoute, host_name};

/// Headers that servers trust because the proxy sets them. Many servers read `_` as `-`.
const TRUSTED: [&str; 10] = [
    "cf-connecting-ipv6",
    "cf-pseudo-ipv4",
    "cloudfront-viewer-address",
    "forwarded",
    "x-forwarded",
    "x-forwarded-host",
    "x-forwarded-port",
    "x-forwarded-proto",
    "x-forwarded-scheme",
    "x-forwarded-ssl",
];

/// How the headers end in which proxies and CDNs name the address of the client, such as `True-Client-IP`.
const ADDRESS_ENDINGS: [&str; 12] = [
    "client-ip",
    "clientip",
    "connecting-ip",
    "connection-ip",
    "external-address",
    "forwarded-for",
    "originating-ip",
    "real-ip",
    "remote-addr",
    "remote-ip",
    "socketip",
    "user-ip",
];

const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
const FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");
const FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");
pub(crate) const REAL_IP: HeaderName = HeaderName::from_static("x-real-ip");

/// Most headers that the proxy adds to a request without an identity.
const ADDED_MAX: usize = 8;

/// Longest address and id of a request together, in bytes.
const ADDRESS_AND_ID_BYTES_MAX: usize = 39 + 32;

/// Removes the headers of one connection. The announcement of trailers stays, because the trailers do.
pub(crate) fn strip(headers: &mut HeaderMap) {
    // Most messages have none, or only `Connection: keep-alive`: one pass is cheaper than a lookup for each name.
    let is_ordinary = |(name, value): (&HeaderName, &HeaderValue)| match name.as_str() {
        "connection" => value == "keep-alive",
        "keep-alive" | "te" | "transfer-encoding" | "upgrade" => false,
        other => !other.starts_with("proxy-"),
    };
    if headers.iter().all(is_ordinary) {
        headers.remove(CONNECTION);
        return;
    }
    if headers.contains_key(TRANSFER_ENCODING) {
        headers.remove(CONTENT_LENGTH);
    }
    let trailers = headers.get(TRAILER).cloned();
    remove_of_connection(headers);
    headers.extend(trailers.map(|it| (TRAILER, it)));
}

/// Makes the headers of a client those for a server.
pub(crate) fn prepare(
    head: &mut Parts,
    route: &CompiledProxyRoute,
    peer: &ForwardedClient,
    trace: Trace,
    identity: ProxyClientIdentity,
) {
    let headers = &mut head.headers;
    let takes_trailers =
        headers.contains_key(TE) && members(&combined(headers, &TE)).any(|it| it == "trailers");
    // First, so that `Connection` cannot name what is added below.
    strip(headers);
    let [address, id] = address_and_id(peer, trace);
    replace_claims(headers, &address);
    let sent_host = headers.remove(HOST);
    // The node has already sent `100 Continue`.
    headers.remove(EXPECT);
    identity.announce(headers);
    if headers.contains_key(COOKIE) {
        remove_own_cookies(headers);
    }

    headers.reserve(ADDED_MAX);
    let (rule, named) = (&route.rule, peer.host.as_deref().unwrap_or_default());
    // A cached route forwards only the host name: the rest of the client's header must not get into
    // shared responses.
    let host = if rule.is_cached { host_name(named) } else { named.into() };
    let host = sent_host
        .filter(|it| it.as_bytes() == host.as_bytes())
        .unwrap_or_else(|| HeaderValue::from_str(&host).expect("it has matched a route"));
    if !route.backend.upstream.rewrites_host {
        headers.insert(HOST, host.clone());
    }
    if takes_trailers {
        headers.insert(TE, HeaderValue::from_static("trailers"));
    }
    headers.insert(FORWARDED_FOR, address.clone());
    headers.insert(FORWARDED_HOST, host);
    headers.insert(
        FORWARDED_PROTO,
        HeaderValue::from_static(if peer.is_secure { "https" } else { "http" }),
    );
    headers.insert(REAL_IP, address);
    let via = match head.version {
        Version::HTTP_10 => "1.0 roost",
        Version::HTTP_2 => "2 roost",
        _ => "1.1 roost",
    };
    headers.append(VIA, HeaderValue::from_static(via));
    headers.entry(REQUEST_ID).or_insert(id);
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
    if !headers.contains_key(TRANSFER_ENCODING) {
        return false;
    }
    let codings = combined(headers, &TRANSFER_ENCODING).to_ascii_lowercase();
    ["compress", "deflate", "gzip"].iter().any(|it| codings.contains(it))
}

/// The address of the client and the id of the request. They share one buffer.
fn address_and_id(peer: &ForwardedClient, trace: Trace) -> [HeaderValue; 2] {
    let mut text = String::with_capacity(ADDRESS_AND_ID_BYTES_MAX);
    write!(text, "{}", peer.address).expect("a string grows");
    let address_bytes = text.len();
    write!(text, "{trace}").expect("a string grows");
    let mut id = Bytes::from(text);
    let address = id.split_to(address_bytes);
    [address, id].map(|it| HeaderValue::from_maybe_shared(it).expect("both are ASCII"))
}

/// Removes what only the proxy may say. A header for the address of the client gets the true one: a CDN in front may have
/// set it, and the server may depend on it.
fn replace_claims(headers: &mut HeaderMap, address: &HeaderValue) {
    let claim = |name: &HeaderName| {
        let has_underscore = name.as_str().contains('_');
        let read: Cow<'_, str> = if has_underscore {
            name.as_str().replace('_', "-").into()
        } else {
            name.as_str().into()
        };
        let is_address = ADDRESS_ENDINGS.iter().any(|it| read.ends_with(it));
        let is_trusted = TRUSTED.iter().chain(&IDENTITY_HEADERS).any(|it| read == *it);
        (is_address || is_trusted).then(|| (name.clone(), is_address && !has_underscore))
    };
    let claims: Vec<_> = headers.keys().filter_map(claim).collect();
    for (name, is_replaced) in claims {
        if is_replaced {
            headers.insert(name, address.clone());
        } else {
            headers.remove(name);
        }
    }
}

/// With the session, or the ticket of a log-in provider, a server could act as the user.
fn remove_own_cookies(headers: &mut HeaderMap) {
    let pairs =
        || headers.get_all(COOKIE).iter().flat_map(|it| it.as_bytes().split(|it| *it == b';'));
    let is_other = |it: &&[u8]| !it.starts_with(SECRET_PREFIX);
    if headers.get_all(COOKIE).iter().count() == 1 && pairs().all(|it| is_other(&it.trim_ascii())) {
        return;
    }
    let others =
        pairs().map(<[u8]>::trim_ascii).filter(is_other).collect::<Vec<_>>().join(&b"; "[..]);
    headers.remove(COOKIE);
    if !others.is_empty() {
        headers.insert(COOKIE, HeaderValue::from_bytes(&others).expect("each was in a value"));
    }
}

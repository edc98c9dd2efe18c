//! Cross-origin requests: which pages may open a WebSocket, read answers (CORS), and use the session cookie.
//!
//! | page                           | WebSocket | reads answers | session cookie |
//! |--------------------------------|-----------|---------------|----------------|
//! | of this site                   | yes       | yes           | yes            |
//! | of an origin in `origins`      | yes       | yes           | no             |
//! | of another site                | no        | no            | no             |
//!
//! A request without `Origin` is from no page, or from one that changes nothing and cannot read the answer.

use axum::extract::Request;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use entity::Problem;

use crate::peer::ForwardedClient;
use crate::problem::ORIGIN_FORBIDDEN;

/// Header in which a browser says whether a request is same-origin. Pages cannot set it.
const FETCH_SITE: &str = "sec-fetch-site";

/// Methods of routes, beside those that need no preflight.
const METHODS: HeaderValue = HeaderValue::from_static("GET, HEAD, POST, PUT, PATCH, DELETE");

/// Headers of requests that need a preflight.
const HEADERS: HeaderValue = HeaderValue::from_static(
    "authorization, baggage, content-type, idempotency-key, if-match, if-none-match, roost-consistency, roost-max-age-ms, \
     roost-session, traceparent, tracestate, tus-resumable, \
     upload-checksum, upload-concat, upload-defer-length, upload-length, upload-metadata, upload-offset, x-api-key, x-http-method-override",
);

/// How long a browser may cache a preflight response, in seconds: two hours, Chromium's maximum.
const KEPT_SECONDS: HeaderValue = HeaderValue::from_static("7200");

/// Response headers that browsers would otherwise hide from other origins.
const EXPOSED: HeaderValue = HeaderValue::from_static(
    "accept-ranges, content-range, etag, link, location, ratelimit, ratelimit-policy, retry-after, roost-age-ms, \
     roost-epoch, roost-session, tus-resumable, tus-version, upload-concat, upload-defer-length, upload-expires, \
     upload-length, upload-metadata, upload-offset, x-ratelimit-limit, x-ratelimit-remaining, x-ratelimit-reset, x-request-id",
);

/// Web origin (RFC 6454): scheme, host and effective port.
#[derive(Clone, Debug, Eq, PartialEq)]
struct WebOrigin {
    scheme: String,
    host: String,
    port: Option<u16>,
}

/// Origins of other sites whose pages are allowed.
#[derive(Debug)]
pub struct AllowedOrigins {
    is_any: bool,
    listed: Vec<WebOrigin>,
    /// Origins that are allowed on any port.
    hosts: Vec<WebOrigin>,
}

/// The CORS headers for the response to one request.
#[derive(Default)]
pub(crate) struct CorsVerdict {
    /// Whether any other origin is allowed.
    varies: bool,
    allowed: Option<HeaderValue>,
    is_preflight: bool,
}

impl WebOrigin {
    fn read(text: &str) -> Option<Self> {
        let (scheme, place) = text.split_once("://")?;
        Self::at(scheme, place)
    }

    /// Builds an origin from a scheme and a `host[:port]`.
    fn at(scheme: &str, place: &str) -> Option<Self> {
        let place: Authority = place.parse().ok()?;
        let scheme = scheme.to_ascii_lowercase();
        let usual = match &*scheme {
            "https" => Some(443),
            "http" => Some(80),
            _ => None,
        };
        let (host, port) = (place.host().to_ascii_lowercase(), place.port_u16().or(usual));
        Some(Self { scheme, host, port })
    }

    /// Whether it is this site's origin. An untrusted proxy may terminate TLS, so an `https` origin also matches a
    /// request that appears to be plain HTTP.
    fn is_own(&self, peer: &ForwardedClient) -> bool {
        let is_as_secure = self.scheme == "https" || (self.scheme == "http" && !peer.is_secure);
        let own = peer.host.as_ref().and_then(|host| Self::at(&self.scheme, host));
        is_as_secure && own.as_ref() == Some(self)
    }
}

impl AllowedOrigins {
    pub(crate) fn new(named: &[String]) -> Self {
        let is_any = named.iter().any(|it| it == "*");
        let exact = named.iter().filter(|it| !it.ends_with(":*"));
        let listed = exact.filter_map(|it| WebOrigin::read(it)).collect();
        let hosts = named.iter().filter_map(|it| WebOrigin::read(it.strip_suffix(":*")?)).collect();
        Self { is_any, listed, hosts }
    }

    fn is_empty(&self) -> bool {
        !self.is_any && self.listed.is_empty() && self.hosts.is_empty()
    }

    /// The allowed origin for a response to this one. `*` alone would allow no credentials, and others never do.
    fn allowed(&self, origin: &HeaderValue) -> Option<HeaderValue> {
        if self.is_any {
            return Some(HeaderValue::from_static("*"));
        }
        let page = WebOrigin::read(origin.to_str().ok()?)?;
        let has_host = self.hosts.iter().any(|it| it.scheme == page.scheme && it.host == page.host);
        (has_host || self.listed.contains(&page)).then(|| origin.clone())
    }

    pub(crate) fn decide(&self, request: &Request) -> CorsVerdict {
        if self.is_empty() {
            return CorsVerdict::default();
        }
        let allowed = request.headers().get(header::ORIGIN).and_then(|it| self.allowed(it));
        let is_preflight = allowed.is_some() && is_preflight(request);
        CorsVerdict { varies: true, allowed, is_preflight }
    }

    /// Whether a request may open a WebSocket.
    pub fn admit(&self, headers: &HeaderMap, peer: &ForwardedClient) -> bool {
        let origin = headers.get(header::ORIGIN);
        is_own(headers, peer) || origin.is_some_and(|it| self.allowed(it).is_some())
    }
}

/// Whether a request is from a page of this site, or from none.
pub(crate) fn is_own(headers: &HeaderMap, peer: &ForwardedClient) -> bool {
    if headers.get(FETCH_SITE).is_some_and(|it| it == "same-origin") {
        return true;
    }
    let Some(origin) = headers.get(header::ORIGIN) else { return true };
    let page = origin.to_str().ok().and_then(WebOrigin::read);
    page.is_some_and(|it| it.is_own(peer))
}

/// Whether a request's cookies are honoured: only for pages of this site, whichever other origins are allowed.
pub fn is_cookie_valid(headers: &HeaderMap, peer: &ForwardedClient) -> bool {
    headers.get(FETCH_SITE).is_none_or(|it| it == "same-origin") && is_own(headers, peer)
}

impl CorsVerdict {
    /// The response to an allowed preflight, which no handler sees.
    pub(crate) fn preflight(&self) -> Option<Response> {
        self.is_preflight.then(preflight)
    }

    /// Lets an allowed origin read a response. It never allows credentials (cookies): tokens come in headers.
    pub(crate) fn complete(self, mut response: Response) -> Response {
        let headers = response.headers_mut();
        if self.varies {
            headers.append(header::VARY, HeaderValue::from_static("Origin"));
        }
        if let Some(allowed) = self.allowed {
            headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, allowed);
            headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, EXPOSED);
        }
        response
    }
}

fn is_preflight(request: &Request) -> bool {
    request.method() == Method::OPTIONS
        && request.headers().contains_key(header::ACCESS_CONTROL_REQUEST_METHOD)
}

/// The problem for a preflight that was not allowed.
pub(crate) fn refusal(request: &Request) -> Option<Problem> {
    let origin = request.headers().get(header::ORIGIN).filter(|_| is_preflight(request))?;
    Some(ORIGIN_FORBIDDEN.because(format!(
        "Pages of {origin:?} may not call this API. Add their origin to the setting `origins` (ROOST_ORIGINS)."
    )))
}

fn preflight() -> Response {
    let headers = [
        (header::ACCESS_CONTROL_ALLOW_METHODS, METHODS),
        (header::ACCESS_CONTROL_ALLOW_HEADERS, HEADERS),
        (header::ACCESS_CONTROL_MAX_AGE, KEPT_SECONDS),
    ];
    (StatusCode::NO_CONTENT, headers).into_response()
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};

    use super::*;

    fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
        let pair = |(name, value): &(&'static str, &str)| {
            (name.parse().expect("a name"), HeaderValue::from_str(value).expect("ASCII"))
        };
        pairs.iter().map(pair).collect()
    }

    fn peer(host: &str, is_secure: bool) -> ForwardedClient {
        let address = IpAddr::V4(Ipv4Addr::LOCALHOST);
        ForwardedClient { address, is_secure, host: Some(host.to_owned()), is_relayed: false }
    }

    #[test]
    fn pages_of_this_site_have_its_scheme_host_and_effective_port() {
        let cases = [
            ("http://a.example", "a.example", false, true),
            ("http://a.example", "a.example:80", false, true),
            ("http://a.example:8080", "A.example:8080", false, true),
            ("http://a.example:8080", "a.example", false, false),
            ("http://a.example", "a.example:8080", false, false),
            ("http://b.example", "a.example", false, false),
            ("http://a.example.evil", "a.example", false, false),
            ("http://[::1]:8080", "[::1]:8080", false, true),
            ("https://a.example", "a.example", true, true),
            ("https://a.example", "a.example:443", true, true),
            ("https://a.example:443", "a.example", true, true),
            ("http://a.example", "a.example", true, false),
            ("http://a.example:443", "a.example:443", true, false),
            // Behind a proxy that ends TLS.
            ("https://a.example", "a.example", false, true),
            ("https://a.example", "a.example:443", false, true),
            ("https://a.example", "a.example:80", false, false),
            ("app://a.example", "a.example", false, false),
            ("null", "a.example", false, false),
            ("", "a.example", false, false),
        ];
        for (origin, host, is_secure, expected) in cases {
            let found = is_own(&headers(&[("origin", origin)]), &peer(host, is_secure));
            assert_eq!(found, expected, "{origin} at {host}, {is_secure}");
        }
        assert!(is_own(&HeaderMap::new(), &peer("a.example", false)), "programs name no origin");
        let same_origin = headers(&[("origin", "https://a.example"), (FETCH_SITE, "same-origin")]);
        assert!(
            is_own(&same_origin, &peer("upstream", false)),
            "the browser knows better than a proxy"
        );
    }

    #[test]
    fn listed_origins_are_allowed() {
        let named = [
            "https://friend.example:443",
            "app://localhost",
            "http://localhost:*",
            "http://[::1]:*",
        ]
        .map(str::to_owned);
        let listed = AllowedOrigins::new(&named);
        let any = AllowedOrigins::new(&["*".to_owned()]);
        let cases = [
            ("https://friend.example", true),
            ("https://FRIEND.example", true),
            ("app://localhost", true),
            ("http://localhost", true),
            ("http://localhost:5173", true),
            ("http://[::1]:3000", true),
            ("https://localhost:5173", false),
            ("http://localhost.example:5173", false),
            ("http://friend.example", false),
            ("https://friend.example:8443", false),
            ("https://friend.example.evil", false),
            ("null", false),
        ];
        for (origin, expected) in cases {
            let value = HeaderValue::from_static(origin);
            assert_eq!(listed.allowed(&value), expected.then(|| value.clone()), "{origin}");
            assert_eq!(any.allowed(&value), Some(HeaderValue::from_static("*")), "{origin}");
            let admitted = listed.admit(&headers(&[("origin", origin)]), &peer("a.example", true));
            assert_eq!(admitted, expected, "{origin}");
        }
    }

    #[test]
    fn cookies_count_for_pages_of_this_site_only() {
        let cases = [
            (Some("same-origin"), None, true),
            (Some("same-site"), None, false),
            (Some("cross-site"), None, false),
            (Some("same-site"), Some("http://a.example"), false),
            (None, Some("http://a.example"), true),
            (None, Some("http://b.example"), false),
            (None, None, true),
        ];
        for (site, origin, expected) in cases {
            let pairs = [(FETCH_SITE, site), ("origin", origin)];
            let pairs = pairs.into_iter().filter_map(|(name, value)| Some((name, value?)));
            let said = headers(&pairs.collect::<Vec<_>>());
            let found = is_cookie_valid(&said, &peer("a.example", false));
            assert_eq!(found, expected, "{site:?} {origin:?}");
        }
    }
}

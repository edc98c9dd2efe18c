//! Client of a request, as seen behind trusted proxies.
//!
//! A proxy names the client in `Forwarded` (RFC 7239), or in `X-Forwarded-For`, `-Proto` and `-Host`. Each proxy
//! appends its element, so the elements are read from the right, and only as long as trusted proxies wrote them:
//! anything further left is under the client's control.

use std::iter::from_fn;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use axum::extract::Request;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, header};
use config::IpNetwork;

const FORWARDED: &str = "forwarded";
const FORWARDED_FOR: &str = "x-forwarded-for";
const FORWARDED_PROTO: &str = "x-forwarded-proto";
const FORWARDED_HOST: &str = "x-forwarded-host";

/// Headers that show that a request has passed a proxy.
const PROXY_HEADERS: [&str; 6] =
    [FORWARDED, FORWARDED_FOR, FORWARDED_PROTO, FORWARDED_HOST, "x-real-ip", "via"];

/// The other end of a connection: a client, or a proxy in front of it.
#[derive(Clone, Copy, Debug)]
pub struct RemoteAddress {
    pub address: IpAddr,
    pub is_secure: bool,
}

/// Client of a request, as seen behind trusted proxies.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ForwardedClient {
    /// IPv4-mapped addresses are converted to IPv4. It is the proxy's address if the proxy does not name the client.
    pub address: IpAddr,
    /// Whether the client speaks TLS, with this node or with a trusted proxy.
    pub is_secure: bool,
    /// The host that the client has named, with its port if that was named.
    pub host: Option<String>,
    /// Whether the request has a header that proxies add, be they trusted or not.
    pub is_relayed: bool,
}

/// A proxy's record of the request that it received.
#[derive(Debug, Default)]
struct ForwardedHop<'a> {
    address: Option<IpAddr>,
    is_secure: Option<bool>,
    host: Option<&'a str>,
}

impl RemoteAddress {
    /// A local client without TLS.
    pub const LOCAL: Self = Self { address: IpAddr::V4(Ipv4Addr::LOCALHOST), is_secure: false };
}

impl ForwardedClient {
    /// The client of a request that came over a connection.
    pub(crate) fn of(remote: RemoteAddress, trusted: &[IpNetwork], request: &Request) -> Self {
        let headers = request.headers();
        let authority = request.uri().authority().map(Authority::as_str);
        let host = authority.or_else(|| headers.get(header::HOST)?.to_str().ok());
        let RemoteAddress { address, is_secure } = remote;
        let (address, host) = (address.to_canonical(), host.map(str::to_owned));
        let is_relayed = headers.keys().any(|it| PROXY_HEADERS.contains(&it.as_str()));
        let direct = Self { address, is_secure, host, is_relayed };
        if !is_relayed {
            return direct;
        }
        let behind = direct.clone().behind(trusted, hops(headers));
        if !headers.contains_key(FORWARDED) {
            return behind;
        }
        let standard = direct.clone().behind(trusted, standard_hops(headers));
        // A proxy that sets one kind of header forwards the other as the client wrote it, and there is no telling which
        // is which.
        let is_doubtful = headers.contains_key(FORWARDED_FOR) && behind.address != standard.address;
        if is_doubtful { direct } else { standard }
    }

    /// Follows the hops for as long as they come from trusted proxies.
    fn behind<'a>(
        mut self,
        trusted: &[IpNetwork],
        hops: impl Iterator<Item = ForwardedHop<'a>>,
    ) -> Self {
        for hop in hops {
            if !trusted.iter().any(|it| it.contains(self.address)) {
                break;
            }
            self.is_secure = hop.is_secure.unwrap_or(self.is_secure);
            self.host = hop.host.map(str::to_owned).or(self.host);
            let Some(address) = hop.address else { break };
            self.address = address;
        }
        self
    }
}

/// The hops in `Forwarded`, nearest first.
fn standard_hops(headers: &HeaderMap) -> impl Iterator<Item = ForwardedHop<'_>> {
    elements(headers, FORWARDED).map(|it| standard_hop(it).unwrap_or_default())
}

/// Parses an element of `Forwarded`: `for=192.0.2.1;proto=https;host=example.com`. `None` if it is malformed or repeats
/// a parameter.
fn standard_hop(element: &str) -> Option<ForwardedHop<'_>> {
    let mut hop = ForwardedHop::default();
    let mut names = Vec::new();
    for pair in element.split(';') {
        let (name, value) = pair.split_once('=')?;
        let name = name.trim().to_ascii_lowercase();
        let value = value.trim();
        let value = value.strip_prefix('"').map_or(Some(value), |it| it.strip_suffix('"'))?;
        if value.contains(['"', '\\']) || names.contains(&name) {
            return None;
        }
        match &*name {
            "for" => hop.address = address(value),
            "proto" => hop.is_secure = is_secure(value),
            "host" => hop.host = Some(value),
            _ => {}
        }
        names.push(name);
    }
    Some(hop)
}

/// The hops in `X-Forwarded-For`, `-Proto` and `-Host`, nearest first.
fn hops(headers: &HeaderMap) -> impl Iterator<Item = ForwardedHop<'_>> {
    let mut addresses = elements(headers, FORWARDED_FOR);
    let mut protocols = elements(headers, FORWARDED_PROTO);
    let mut hosts = elements(headers, FORWARDED_HOST);
    from_fn(move || {
        let (from, protocol, host) = (addresses.next(), protocols.next(), hosts.next());
        from.or(protocol).or(host)?;
        let (address, is_secure) = (from.and_then(address), protocol.and_then(is_secure));
        Some(ForwardedHop { address, is_secure, host })
    })
}

/// Elements of a list header, last first. Quotes are also matched from the end, so that nothing that a client writes
/// can hide what a proxy has appended.
fn elements<'a>(headers: &'a HeaderMap, name: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let parts = headers.get_all(name).iter().rev().flat_map(|line| {
        let mut is_quoted = false;
        line.as_bytes().rsplit(move |it| {
            is_quoted ^= *it == b'"';
            *it == b',' && !is_quoted
        })
    });
    let texts = parts.filter_map(|it| str::from_utf8(it).ok());
    texts.map(str::trim).filter(|it| !it.is_empty())
}

/// Parses a client address, which may have a port. `None` for obfuscated identifiers: `unknown`, `_a7`.
fn address(text: &str) -> Option<IpAddr> {
    let bare = text.strip_prefix('[').and_then(|it| it.strip_suffix(']')).unwrap_or(text);
    let address = bare.parse().or_else(|_port| text.parse().map(|it: SocketAddr| it.ip())).ok()?;
    Some(address.to_canonical())
}

fn is_secure(protocol: &str) -> Option<bool> {
    let is = |name| protocol.eq_ignore_ascii_case(name);
    (is("https") || is("wss")).then_some(true).or_else(|| (is("http") || is("ws")).then_some(false))
}

#[cfg(test)]
mod tests {
    use axum::body::Body;
    use axum::http::HeaderValue;

    use super::*;

    /// Checks the client derived from `headers`, for a connection from 10.0.0.1 where 10.0.0.0/8 is trusted.
    #[track_caller]
    fn check(headers: &[(&str, &str)], expected: (&str, bool, &str)) {
        check_from("10.0.0.1", headers, expected);
    }

    #[track_caller]
    fn check_from(from: &str, headers: &[(&str, &str)], expected: (&str, bool, &str)) {
        let mut request = Request::builder().uri("/").header("host", "inner");
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let remote = RemoteAddress { address: from.parse().unwrap(), is_secure: false };
        let trusted = ["10.0.0.0/8".parse().unwrap()];
        let found = ForwardedClient::of(remote, &trusted, &request.body(Body::empty()).unwrap());
        let (address, is_secure, host) = expected;
        let host = Some(host.to_owned());
        assert_eq!(
            (found.address, found.is_secure, found.host),
            (address.parse::<IpAddr>().unwrap(), is_secure, host),
            "{headers:?}"
        );
    }

    #[test]
    fn trusted_proxies_name_the_client() {
        check(&[], ("10.0.0.1", false, "inner"));
        check(&[("forwarded", "for=192.0.2.1")], ("192.0.2.1", false, "inner"));
        check(
            &[("forwarded", "For=\"192.0.2.1:4711\"; Proto=HTTPS ;host=\"a.example:443\";by=_b")],
            ("192.0.2.1", true, "a.example:443"),
        );
        check(&[("forwarded", "for=\"[2001:db8::1]:80\"")], ("2001:db8::1", false, "inner"));
        check(&[("forwarded", "for=\"[::ffff:192.0.2.1]\"")], ("192.0.2.1", false, "inner"));
        check(
            &[
                ("x-forwarded-for", "192.0.2.1"),
                ("x-forwarded-proto", "https"),
                ("x-forwarded-host", "a.example"),
            ],
            ("192.0.2.1", true, "a.example"),
        );
        for text in ["2001:db8::1", "[2001:db8::1]", "[2001:db8::1]:80"] {
            check(&[("x-forwarded-for", text)], ("2001:db8::1", false, "inner"));
        }
        check(&[("x-forwarded-proto", "https")], ("10.0.0.1", true, "inner"));
        check_from(
            "::ffff:10.0.0.1",
            &[("x-forwarded-for", "192.0.2.1:1")],
            ("192.0.2.1", false, "inner"),
        );
    }

    #[test]
    fn elements_count_as_far_as_trusted_proxies_wrote_them() {
        let cases =
            ["192.0.2.1", "192.0.2.9, 192.0.2.1", "192.0.2.9, 192.0.2.1, 10.0.0.2,, 10.0.0.3"];
        for text in cases {
            check(&[("x-forwarded-for", text)], ("192.0.2.1", false, "inner"));
            let text = text.split(',').map(|it| format!("for={it}")).collect::<Vec<_>>().join(",");
            check(&[("forwarded", &text.replace("for=,", ","))], ("192.0.2.1", false, "inner"));
        }
        let lines = [("x-forwarded-for", "192.0.2.9"), ("x-forwarded-for", "192.0.2.1,10.0.0.2")];
        check(&lines, ("192.0.2.1", false, "inner"));
        // The outer proxy speaks TLS with the client, the inner one does not with the outer one.
        check(
            &[(
                "forwarded",
                "for=192.0.2.1;proto=https;host=a.example, for=10.0.0.2;proto=http;host=b",
            )],
            ("192.0.2.1", true, "a.example"),
        );
        check(
            &[("x-forwarded-for", "192.0.2.9, 192.0.2.1"), ("x-forwarded-proto", "https, http")],
            ("192.0.2.1", false, "inner"),
        );
    }

    #[test]
    fn headers_of_other_peers_are_ignored() {
        let headers = [
            ("forwarded", "for=192.0.2.9;proto=https;host=a.example"),
            ("x-forwarded-for", "192.0.2.9"),
            ("x-forwarded-proto", "https"),
            ("x-forwarded-host", "a.example"),
        ];
        check_from("192.0.2.1", &headers, ("192.0.2.1", false, "inner"));
    }

    #[test]
    fn proxies_that_name_no_client_stand_for_it() {
        for text in
            ["for=unknown", "for=_hidden", "for=192.0.2.1;for=192.0.2.2", "for", "for=\"192.0.2.1"]
        {
            let headers = [("forwarded", &*format!("for=192.0.2.9, {text}"))];
            check(&headers, ("10.0.0.1", false, "inner"));
        }
        check(&[("x-forwarded-for", "192.0.2.9, unknown")], ("10.0.0.1", false, "inner"));
    }

    #[test]
    fn clients_cannot_choose_their_address() {
        // The second half is what the proxy has added.
        check(&[("forwarded", "for=192.0.2.9;a=\", for=192.0.2.1")], ("192.0.2.1", false, "inner"));
        check(
            &[("forwarded", "for=192.0.2.9;a=\", for=\"[2001:db8::1]\"")],
            ("2001:db8::1", false, "inner"),
        );
        // The proxy sets one kind of header, and passes on the other one.
        let both = [("forwarded", "for=192.0.2.9;proto=https"), ("x-forwarded-for", "192.0.2.1")];
        check(&both, ("10.0.0.1", false, "inner"));
        let agreed = [("forwarded", "for=192.0.2.1;proto=https"), ("x-forwarded-for", "192.0.2.1")];
        check(&agreed, ("192.0.2.1", true, "inner"));
    }

    #[test]
    fn arbitrary_claims_of_clients_hide_nothing_that_a_proxy_adds() {
        let remote = RemoteAddress { address: "10.0.0.1".parse().unwrap(), is_secure: false };
        let trusted = ["10.0.0.0/8".parse().unwrap()];
        let seeds =
            ["for=192.0.2.9;a=\"", "for=\"[2001:db8::1]:80\";host=a, for=10.0.0.2", "é, \\\""];
        fuzz::target("forwarded").seeds(seeds).run(|claim| {
            for (name, added) in [(FORWARDED, "for=192.0.2.1"), (FORWARDED_FOR, "192.0.2.1")] {
                let value = [claim, b",", added.as_bytes()].concat();
                let Ok(value) = HeaderValue::from_bytes(&value) else { continue };
                let mut request = Request::new(Body::empty());
                request.headers_mut().insert(name, value);
                let found = ForwardedClient::of(remote, &trusted, &request);
                assert_eq!(found.address.to_string(), "192.0.2.1", "{name}");
            }
        });
    }
}

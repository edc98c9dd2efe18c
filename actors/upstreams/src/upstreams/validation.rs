//! Validation of an upstream: nodes can carry out whatever passes it.

use entity::{Data, Release};
use ipnet::Ipv6Net;

use crate::upstreams::api::{
    Balancing, ClientKey, HeaderMatch, HeaderRule, NAME_CHARS_MAX, ProxyRoute, SetUpstream,
    UPSTREAM_BYTES_MAX, USER_HEADER, UpstreamError, UpstreamRelease,
};

/// Longest path, and longest value of a header, in bytes.
const TEXT_BYTES_MAX: usize = 1_024;

/// Longest host, in characters. Source: RFC 1035, 2.3.4.
const HOST_CHARS_MAX: usize = 253;

/// Longest of all times, in seconds: a day.
const SECONDS_MAX: u32 = 24 * 60 * 60;

/// Headers that frame a message, or name its account.
const RESERVED: [&str; 8] = [
    "connection",
    "content-length",
    "keep-alive",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
    USER_HEADER,
];

const NAME: &str = "1 to 63 characters of a-z, 0-9, _ and -";
const PATH: &str = "a path such as /shop, of letters, digits and -._~";
const HEADER: &str = "a name in lower case, and a value in ASCII";

type Checked = Result<(), UpstreamError>;

impl SetUpstream {
    pub(super) fn check(&self) -> Checked {
        if self.encoded(Release::NEWEST).len() > UPSTREAM_BYTES_MAX {
            return Err(UpstreamError::Size);
        }
        need(is_name(&self.name), "name", NAME)?;
        need(!self.routes.is_empty(), "routes", "at least one route")?;
        for (at, route) in self.routes.iter().enumerate() {
            route.check()?;
            let is_own = !self.routes[..at].iter().any(|it| it.collides(route));
            need(is_own, "routes", "routes that differ in host, path or the value of one header")?;
        }
        for (at, server) in self.servers.iter().enumerate() {
            need(is_url(&server.url), "servers.url", "a scheme and a host: http://10.0.0.7:9000")?;
            let is_same = |url: &str| url.trim_end_matches('/') == server.url.trim_end_matches('/');
            need(
                !self.servers[..at].iter().any(|it| is_same(&it.url)),
                "servers",
                "each URL once",
            )?;
            need(server.version.is_empty() || is_name(&server.version), "servers.version", NAME)?;
            within(server.weight, 0, 1_000, "servers.weight")?;
        }
        if let Balancing::Hash(key) = &self.balancing {
            self.check_key(key, "balancing.hash")?;
        }
        if let Some(check) = &self.health_check {
            let (path, query) = check.path.split_once('?').unwrap_or((&check.path, ""));
            let is_query = query.bytes().all(|it| is_unreserved(it) || b"=&%".contains(&it));
            need(is_path(path) && is_query, "health_check.path", PATH)?;
            within(check.interval_seconds, 1, SECONDS_MAX, "health_check.interval_seconds")?;
        }
        within(self.breaker.open_seconds, 1, SECONDS_MAX, "breaker.open_seconds")?;
        within(self.slow_start_seconds, 0, SECONDS_MAX, "slow_start_seconds")?;
        within(self.requests_max, 1, u32::MAX, "requests_max")?;
        within(self.retries, 0, 5, "retries")?;
        within(self.timeout_seconds, 1, SECONDS_MAX, "timeout_seconds")?;
        within(self.idle_seconds, 1, SECONDS_MAX, "idle_seconds")?;
        self.check_release()
    }

    fn check_release(&self) -> Checked {
        const OTHER: &str = "another version that a server has";
        let UpstreamRelease { version, canary, mirror } = &self.release;
        let exists = |version: &String| self.servers.iter().any(|it| it.version == *version);
        need(exists(version), "release.version", "a version that a server has")?;
        if let Some(it) = canary {
            need(exists(&it.version) && it.version != *version, "canary.version", OTHER)?;
            within(it.percent, 0, 100, "canary.percent")?;
            within(it.tolerance_percent, 0, 100, "canary.tolerance_percent")?;
            need(it.header.as_ref().is_none_or(is_match), "canary.header", HEADER)?;
            it.sticky.iter().try_for_each(|it| self.check_key(it, "canary.sticky"))?;
        }
        if let Some(it) = mirror {
            let is_live =
                it.version == *version || canary.iter().any(|own| own.version == it.version);
            need(exists(&it.version) && !is_live, "mirror.version", OTHER)?;
            within(it.percent, 0, 100, "mirror.percent")?;
        }
        Ok(())
    }

    fn check_key(&self, key: &ClientKey, field: &str) -> Checked {
        match key {
            ClientKey::Address => Ok(()),
            ClientKey::User => need(
                self.routes.iter().any(|it| it.needs_session),
                field,
                "a route with needs_session",
            ),
            ClientKey::Header(name) => need(is_name(name), field, NAME),
        }
    }
}

impl ProxyRoute {
    /// Whether a request could fit both, and neither would come first.
    pub(super) fn collides(&self, other: &Self) -> bool {
        let is_alike = match (&self.header, &other.header) {
            (Some(own), Some(other)) => own.name != other.name || own.value == other.value,
            (own, other) => own == other,
        };
        self.host == other.host && self.prefix() == other.prefix() && is_alike
    }

    fn check(&self) -> Checked {
        let is_rule = |it: &HeaderRule| {
            is_name(&it.name)
                && !RESERVED.contains(&&*it.name)
                && it.value.as_deref().is_none_or(is_value)
        };
        need(is_host(&self.host), "routes.host", "a host in lower case, without a port")?;
        need(self.path.as_deref().is_none_or(is_path), "routes.path", PATH)?;
        need(self.rewrite.as_deref().is_none_or(is_path), "routes.rewrite", PATH)?;
        need(self.header.as_ref().is_none_or(is_match), "routes.header", HEADER)?;
        let expected = format!("{HEADER}, and none of {}", RESERVED.join(", "));
        need(self.request_headers.iter().all(is_rule), "routes.request_headers", &expected)?;
        need(self.response_headers.iter().all(is_rule), "routes.response_headers", &expected)?;
        // The cache knows a response by its address alone.
        let is_public = !self.needs_session && self.header.is_none();
        need(
            is_public || !self.is_cached,
            "routes.is_cached",
            "a route without header and needs_session",
        )
    }
}

fn need(holds: bool, field: &str, expected: &str) -> Checked {
    let invalid =
        || UpstreamError::Invalid { field: field.to_owned(), expected: expected.to_owned() };
    holds.then_some(()).ok_or_else(invalid)
}

fn within(number: u32, least: u32, most: u32, field: &str) -> Checked {
    need((least..=most).contains(&number), field, &format!("a number from {least} to {most}"))
}

pub(super) fn is_name(text: &str) -> bool {
    let is_allowed = |it: u8| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-');
    (1..=NAME_CHARS_MAX).contains(&text.len()) && text.bytes().all(is_allowed)
}

fn is_host(text: &str) -> bool {
    match text.strip_prefix('[').and_then(|it| it.strip_suffix(']')) {
        Some(address) => {
            format!("{address}/128").parse::<Ipv6Net>().is_ok() && text == text.to_lowercase()
        }
        None => text.len() <= HOST_CHARS_MAX && text.split('.').all(is_name),
    }
}

fn is_url(text: &str) -> bool {
    let Some(("http" | "https", rest)) = text.split_once("://") else { return false };
    let rest = rest.strip_suffix('/').unwrap_or(rest).to_ascii_lowercase();
    let is_port = |it: &str| it.parse::<u16>().is_ok_and(|port| port > 0 && port.to_string() == it);
    is_host(&rest)
        || rest.rsplit_once(':').is_some_and(|(host, port)| is_host(host) && is_port(port))
}

fn is_unreserved(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"-._~".contains(&byte)
}

fn is_path(text: &str) -> bool {
    let is_segment = |it: &str| !matches!(it, "" | "." | "..") && it.bytes().all(is_unreserved);
    let mut segments = text.strip_suffix('/').unwrap_or(text).split('/').skip(1);
    text.starts_with('/') && text.len() <= TEXT_BYTES_MAX && segments.all(is_segment)
}

fn is_value(text: &str) -> bool {
    text.len() <= TEXT_BYTES_MAX && text.bytes().all(|it| it == b' ' || it.is_ascii_graphic())
}

fn is_match(header: &HeaderMatch) -> bool {
    is_name(&header.name) && is_value(&header.value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_and_paths_are_checked() {
        for url in ["http://a", "https://A.example:8443/", "http://[::1]:80", "http://10.0.0.7"] {
            assert!(is_url(url), "{url}");
        }
        for url in
            ["a:1", "ftp://a", "http://", "http://a/b", "http://u@a", "http://a:0", "http://a:+1"]
        {
            assert!(!is_url(url), "{url}");
        }
        assert!(["/", "/a", "/a/b.c/"].into_iter().all(is_path));
        assert!(!["", "a", "//", "/a/../b", "/a b", "/a?b", "/%61"].into_iter().any(is_path));
    }
}

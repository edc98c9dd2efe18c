//! Validation of an upstream: nodes can carry out whatever passes it.

use entity::{Data, Release};

use crate::syntax::{
    FieldCheckResult, NAME, check_scopes, from_invalid, is_host, is_name, need, within,
};
use crate::upstreams::definition::{
    Balancing, ClientKey, SetUpstream, UpstreamProtocol, UpstreamRelease,
};
use crate::upstreams::types::{
    FUNCTION_SCHEME, FieldAction, FieldRule, HeaderMatch, HeaderRule, IDENTITY_HEADERS, JwtRule,
    ProxyRoute, RedirectRule, UNIX_SCHEME, UPSTREAM_BYTES_MAX, UpstreamError,
};

/// Longest path, and longest value of a header, in bytes.
const TEXT_BYTES_MAX: usize = 1_024;

/// Bytes of each route that older upstreams lack. They do not count, so that those still fit.
const UNCOUNTED_BYTES: usize = 32;

/// Longest path of a Unix socket, in bytes. Source: `sun_path` in unix(7).
const SOCKET_PATH_BYTES_MAX: usize = 107;

/// Longest of all times, in seconds: a day.
const SECONDS_MAX: u32 = 24 * 60 * 60;

/// Headers that frame a message.
const RESERVED: [&str; 7] =
    ["connection", "content-length", "keep-alive", "te", "trailer", "transfer-encoding", "upgrade"];

const PATH: &str = "a path such as /shop, of letters, digits and -._~";
const HEADER: &str = "a name in lower case, and a value in ASCII";

from_invalid!(UpstreamError);

impl SetUpstream {
    pub fn check(&self) -> Result<(), UpstreamError> {
        let uncounted = self.routes.len() * UNCOUNTED_BYTES;
        if self.encoded(Release::NEWEST).len() - uncounted > UPSTREAM_BYTES_MAX {
            return Err(UpstreamError::Size);
        }
        need(is_name(&self.name), "name", NAME)?;
        let is_tcp = self.protocol == UpstreamProtocol::Tcp;
        if is_tcp {
            self.check_tcp()?;
        }
        need(is_tcp || !self.routes.is_empty(), "routes", "at least one route")?;
        for (at, route) in self.routes.iter().enumerate() {
            route.check()?;
            let is_own = !self.routes[..at].iter().any(|it| it.collides(route));
            need(
                is_own,
                "routes",
                "routes that differ in host, path, methods or the value of one header",
            )?;
        }
        for (at, server) in self.servers.iter().enumerate() {
            let is_sound = is_url(&server.url) && server.url.starts_with("tcp:") == is_tcp;
            let url = "a scheme of the protocol and a host: http://10.0.0.7:9000, tcp://db:5432; or unix:/run/shop.sock";
            need(is_sound, "servers.url", url)?;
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
            need(is_tcp || is_path(path) && is_query, "health_check.path", PATH)?;
            within(check.interval_seconds, 1, SECONDS_MAX, "health_check.interval_seconds")?;
        }
        within(self.breaker.open_seconds, 1, SECONDS_MAX, "breaker.open_seconds")?;
        within(self.slow_start_seconds, 0, SECONDS_MAX, "slow_start_seconds")?;
        within(self.requests_max, 1, u32::MAX, "requests_max")?;
        within(self.retries, 0, 5, "retries")?;
        within(self.timeout_seconds, 1, SECONDS_MAX, "timeout_seconds")?;
        within(self.idle_seconds, 1, SECONDS_MAX, "idle_seconds")?;
        Ok(self.check_release()?)
    }

    /// Refuses what only HTTP has.
    fn check_tcp(&self) -> FieldCheckResult {
        let has_header = matches!(self.balancing, Balancing::Hash(ClientKey::Header(_)));
        let UpstreamRelease { canary, mirror, .. } = &self.release;
        let fields = [
            ("routes", !self.routes.is_empty()),
            ("rewrites_host", self.rewrites_host),
            ("balancing.hash.header", has_header),
            ("health_check.path", self.health_check.iter().any(|it| !it.path.is_empty())),
            ("canary", canary.is_some()),
            ("mirror", mirror.is_some()),
        ];
        fields.iter().try_for_each(|it| need(!it.1, it.0, "another protocol than tcp"))
    }

    fn check_release(&self) -> FieldCheckResult {
        const OTHER: &str = "another version that a server has";
        let UpstreamRelease { version, canary, mirror } = &self.release;
        let exists = |version: &String| self.servers.iter().any(|it| it.version == *version);
        let only_redirects =
            !self.routes.is_empty() && self.routes.iter().all(|it| it.redirect.is_some());
        need(only_redirects || exists(version), "release.version", "a version that a server has")?;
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

    fn check_key(&self, key: &ClientKey, field: &str) -> FieldCheckResult {
        match key {
            ClientKey::Address => Ok(()),
            ClientKey::User => need(
                self.routes.iter().any(ProxyRoute::needs_identity),
                field,
                "a route with needs_session, api_key or jwt",
            ),
            ClientKey::Header(name) => need(is_name(name), field, NAME),
        }
    }
}

impl ProxyRoute {
    /// Whether a request could fit both, and neither would come first.
    pub fn collides(&self, other: &Self) -> bool {
        let is_alike = match (&self.header, &other.header) {
            (Some(own), Some(other)) => own.name != other.name || own.value == other.value,
            (own, other) => own == other,
        };
        let overlaps = |one: &Self, two: &Self| one.methods.iter().any(|it| two.takes(it));
        let shares_method = self.methods.is_empty() == other.methods.is_empty()
            && (self.methods.is_empty() || overlaps(self, other) || overlaps(other, self));
        self.host == other.host && self.prefix() == other.prefix() && is_alike && shares_method
    }

    fn check(&self) -> FieldCheckResult {
        let is_rule = |it: &HeaderRule| {
            is_name(&it.name)
                && !RESERVED.contains(&&*it.name)
                && !IDENTITY_HEADERS.contains(&&*it.name)
                && it.value.as_deref().is_none_or(is_value)
        };
        need(!self.is_locked(), "routes", "new values in place of the locked ones")?;
        let domain = self.host.strip_prefix("*.").filter(|it| is_domain(it));
        need(
            domain.is_some() || is_host(&self.host),
            "routes.host",
            "a host in lower case, without a port",
        )?;
        let name = "a host name: no certificate is ordered for an address";
        need(!self.https || domain.is_some() || is_domain(&self.host), "routes.https", name)?;
        self.redirect.iter().try_for_each(|it| self.check_redirect(it))?;
        need(self.path.as_deref().is_none_or(is_path), "routes.path", PATH)?;
        let is_method =
            |it: &String| !it.is_empty() && it.bytes().all(|it| it.is_ascii_uppercase());
        need(self.methods.iter().all(is_method), "routes.methods", "methods in capitals")?;
        need(self.rewrite.as_deref().is_none_or(is_path), "routes.rewrite", PATH)?;
        need(self.header.as_ref().is_none_or(is_match), "routes.header", HEADER)?;
        let expected = format!(
            "{HEADER}, and none of {}",
            [&RESERVED[..], &IDENTITY_HEADERS].concat().join(", ")
        );
        need(self.request_headers.iter().all(is_rule), "routes.request_headers", &expected)?;
        need(self.response_headers.iter().all(is_rule), "routes.response_headers", &expected)?;
        let field = "names with dots between; a new name without a dot";
        need(self.request_fields.iter().all(is_field_rule), "routes.request_fields", field)?;
        need(self.response_fields.iter().all(is_field_rule), "routes.response_fields", field)?;
        let is_free_text = self.waf.iter().flat_map(|it| &it.free_text).all(|it| is_field(it));
        need(is_free_text, "routes.waf.free_text", "names with dots between")?;
        self.api_key.iter().try_for_each(|it| check_scopes(&it.scopes, "routes.api_key.scopes"))?;
        self.jwt.iter().try_for_each(check_jwt)?;
        // The cache knows a response by its address alone.
        let is_public = !self.needs_identity() && self.header.is_none();
        need(
            is_public || !self.is_cached,
            "routes.is_cached",
            "a route without header, needs_session, api_key and jwt",
        )
    }

    fn check_redirect(
        &self,
        RedirectRule { to, status, is_exact }: &RedirectRule,
    ) -> FieldCheckResult {
        let is_target = match to.split_once("://") {
            Some((scheme @ ("http" | "https"), rest)) => rest
                .split(['/', '?', '#'])
                .next()
                .is_some_and(|it| is_url(&format!("{scheme}://{it}"))),
            _ => to.starts_with('/') && !to.starts_with("//"),
        };
        let is_sound = is_target && is_value(to) && !to.contains([' ', '\\']);
        need(is_sound, "routes.redirect.to", "a URL or a path")?;
        need(
            *is_exact || !to.contains(['?', '#']),
            "routes.redirect.to",
            "is_exact for a query or a fragment",
        )?;
        need(
            matches!(status, 301..=303 | 307 | 308),
            "routes.redirect.status",
            "301, 302, 303, 307 or 308",
        )?;
        let needs_server = self.rewrite.is_some()
            || self.is_cached
            || self.is_compressed
            || !self.request_headers.is_empty()
            || !self.request_fields.is_empty()
            || !self.response_fields.is_empty();
        let expected =
            "a route without rewrite, is_cached, is_compressed, request_headers and field rules";
        need(!needs_server, "routes.redirect", expected)
    }
}

/// Whether a host is a name, and no address.
fn is_domain(host: &str) -> bool {
    is_host(host) && !host.starts_with('[') && host.contains(|it: char| it.is_ascii_lowercase())
}

fn check_jwt(rule: &JwtRule) -> FieldCheckResult {
    let is_text = |it: &str| !it.is_empty() && is_value(it);
    let is_web =
        |it: &str| is_value(it) && ["https://", "http://"].iter().any(|s| it.starts_with(s));
    let has_keys = is_web(rule.jwks_url.as_ref().unwrap_or(&rule.issuer));
    need(is_text(&rule.issuer) && has_keys, "routes.jwt.issuer", "a URL, or a text and jwks_url")?;
    need(is_text(&rule.audience), "routes.jwt.audience", "a text in ASCII")?;
    need(rule.audiences.iter().all(|it| is_text(it)), "routes.jwt.audiences", "texts in ASCII")?;
    need(rule.roles.iter().all(|it| is_text(it)), "routes.jwt.roles", "texts in ASCII")?;
    check_scopes(&rule.scopes, "routes.jwt.scopes")
}

fn is_field(text: &str) -> bool {
    text.len() <= TEXT_BYTES_MAX && text.split('.').all(|it| !it.is_empty())
}

fn is_field_rule(rule: &FieldRule) -> bool {
    let is_wrong = |name: &str| name.is_empty() || name.contains('.');
    is_field(&rule.field) && !matches!(&rule.action, FieldAction::Rename(it) if is_wrong(it))
}

/// Whether a text is the address of a server: scheme, host and port, or a Unix socket.
pub fn is_url(text: &str) -> bool {
    if let Some(function) = text.strip_prefix(FUNCTION_SCHEME) {
        let (name, version) = function.split_once(':').unwrap_or((function, "1"));
        return is_name(name) && version.parse::<u32>().is_ok_and(|it| it.to_string() == version);
    }
    if let Some(path) = text.strip_prefix(UNIX_SCHEME) {
        let is_file = path.starts_with('/') && !path.ends_with('/');
        return is_file && path.len() <= SOCKET_PATH_BYTES_MAX && is_value(path);
    }
    let Some((scheme @ ("http" | "https" | "tcp"), rest)) = text.split_once("://") else {
        return false;
    };
    let rest = rest.strip_suffix('/').unwrap_or(rest).to_ascii_lowercase();
    let is_port = |it: &str| it.parse::<u16>().is_ok_and(|port| port > 0 && port.to_string() == it);
    is_host(&rest) && scheme != "tcp"
        || rest.rsplit_once(':').is_some_and(|(host, port)| is_host(host) && is_port(port))
}

fn is_unreserved(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"-._~".contains(&byte)
}

/// Whether a text is an absolute path in its one spelling.
pub fn is_path(text: &str) -> bool {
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

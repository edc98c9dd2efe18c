//! Routes of upstreams, limits and refusals.

use entity::builtin::prelude::*;
use entity::sealing::{CredentialField, is_sealed};

use crate::json::AnyJson;
use crate::syntax::number;

/// Names the entity, of which there is one.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct UpstreamCatalogId(pub u8);

entity::key! { UpstreamCatalogId(u8) }

impl UpstreamCatalogId {
    pub const ONLY: Self = Self(0);
}

/// Most upstreams. All of them fit into one answer.
pub const UPSTREAMS_MAX: usize = 100;

/// Largest upstream as it is stored, in bytes: about 150 servers, or 45 routes.
pub const UPSTREAM_BYTES_MAX: usize = 9_000;

/// Name the client of a request to a server: account, API key, subject and issuer of a JWT, and scopes. The proxy removes them
/// from what clients send.
pub const IDENTITY_HEADERS: [&str; 5] =
    ["roost-user", "roost-api-key", "roost-subject", "roost-issuer", "roost-scopes"];

/// URL prefix of a server that is a function: `function://NAME`, or with a version `function://NAME:7`.
pub const FUNCTION_SCHEME: &str = "function://";

/// URL prefix of a server on a Unix socket: `unix:/run/shop.sock`.
pub const UNIX_SCHEME: &str = "unix:";

streams! {
    /// Notifies nodes to reload the upstreams. The offset of an item is the revision.
    3: pub UpstreamChanges "changes": [UpstreamChange; 16];
}

#[data]
pub struct UpstreamChange {
    /// Its name, at most 63 characters.
    pub name: String,
}

/// Removes a canary that a node has found worse than the version beside it.
#[data]
pub struct AbortCanary {
    /// The name of the upstream, at most 63 characters.
    pub name: String,
    /// The revision that was judged. A later one stays as it is.
    pub revision: Offset,
    pub reason: AbortReason,
}

/// Why a canary is removed.
#[data(json)]
#[derive(Copy)]
pub enum AbortReason {
    /// Too many of its requests have failed.
    Errors,
    /// Too many were slow.
    Latency,
}

refusals! {
    /// Why an upstream stays as it is.
    pub UpstreamError {
        Unknown => 404 "upstream_unknown" "There is no such upstream.",
        Invalid { field: String, expected: String } => 422 "upstream_invalid" "The field {field} needs {expected}.",
        Size => 422 "upstream_size" "An upstream has at most {UPSTREAM_BYTES_MAX} bytes; split it.",
        RouteTaken { upstream: String } => 409 "upstream_route_taken" "A route of {upstream} takes the same requests; change host, path or header.",
        Full => 409 "upstreams_full" "There are at most {UPSTREAMS_MAX} upstreams; delete one.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
    }
}

/// Requests that go to an upstream. Of the routes that fit, the one with the longest path counts, then one with a header, then
/// one with methods.
#[data(json)]
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent options of the API")]
pub struct ProxyRoute {
    /// The host in lower case, without a port; at most 253 characters. In `*.example.com` the star stands for one label.
    pub host: String,
    /// Whole segments that the path begins with, such as `/shop`; any path when not given. At most 1,024 bytes.
    pub path: Option<String>,
    /// Methods in capitals, at most as many as fit; any method when not given. `GET` includes `HEAD`.
    #[serde(default)]
    pub methods: Vec<String>,
    /// A header that the request has.
    pub header: Option<HeaderMatch>,
    /// What the server sees in place of `path`: `/` removes it. At most 1,024 bytes.
    pub rewrite: Option<String>,
    /// Whether the request needs the token of an account. The server gets the account in `Roost-User`, and no token.
    #[serde(default)]
    pub needs_session: bool,
    /// Whether it needs an API key. Of `needs_session`, `api_key` and `jwt`, any one that is set is enough.
    pub api_key: Option<ApiKeyRule>,
    /// Whether it needs a JWT of an outside issuer.
    pub jwt: Option<JwtRule>,
    /// Whether the web application firewall inspects it.
    pub waf: Option<WafRule>,
    /// Whether responses pass through the edge cache.
    #[serde(default)]
    pub is_cached: bool,
    /// Changes of the request; at most as many as fit.
    #[serde(default)]
    pub request_headers: Vec<HeaderRule>,
    /// Changes of the response; at most as many as fit.
    #[serde(default)]
    pub response_headers: Vec<HeaderRule>,
    /// Changes of the JSON of the request; at most as many as fit.
    #[serde(default)]
    pub request_fields: Vec<FieldRule>,
    /// Changes of the JSON of the response; at most as many as fit.
    #[serde(default)]
    pub response_fields: Vec<FieldRule>,
    /// Whether the cluster orders a certificate for the host, and redirects plain requests to HTTPS.
    #[serde(default)]
    pub https: bool,
    /// Whether the node compresses text for clients that accept gzip.
    #[serde(default)]
    pub is_compressed: bool,
    /// A redirect that the node answers with, instead of asking a server.
    pub redirect: Option<RedirectRule>,
}

/// Where a route redirects to.
#[data(json)]
pub struct RedirectRule {
    /// A URL or a path, at most 1,024 bytes. What follows the path of the route is appended, with the query.
    pub to: String,
    /// 301, 302, 303, 307 or 308: 308 when not given.
    #[serde(default = "number::<308>")]
    pub status: u32,
    /// Whether nothing is appended to `to`.
    #[serde(default)]
    pub is_exact: bool,
}

/// A header with a value.
#[data(json)]
pub struct HeaderMatch {
    /// Its name in lower case, at most 63 characters.
    pub name: String,
    /// Its whole value, at most 1,024 bytes.
    pub value: String,
}

/// Sets or removes a header.
#[data(json)]
pub struct HeaderRule {
    /// Its name in lower case, at most 63 characters.
    pub name: String,
    /// Its value, at most 1,024 bytes; none removes it.
    pub value: Option<String>,
}

/// Changes a field of a JSON body.
#[data(json)]
pub struct FieldRule {
    /// Names with dots between, such as `user.email`; at most 1,024 bytes. In an array it means each item.
    pub field: String,
    /// What happens to it.
    pub action: FieldAction,
}

/// What happens to a field.
#[data(json)]
pub enum FieldAction {
    /// It is removed.
    Remove,
    /// It gets this value. Objects on the way to it are created.
    Set(AnyJson),
    /// It gets this name, at most as long as fits, within its object.
    Rename(String),
}

/// API keys that may pass.
#[data(json)]
pub struct ApiKeyRule {
    /// Scopes that the key needs, all of them; at most 50.
    #[serde(default)]
    pub scopes: Vec<String>,
}

/// JSON Web Tokens that may pass.
#[data(json)]
pub struct JwtRule {
    /// The claim `iss`, at most 1,024 bytes. Its keys are found by `OpenID` discovery.
    pub issuer: String,
    /// A value of the claim `aud`, at most 1,024 bytes.
    pub audience: String,
    /// Where the keys are, for an issuer without discovery; at most 1,024 bytes.
    pub jwks_url: Option<String>,
    /// Scopes that the claim `scope` or `scp` needs, all of them; at most 50.
    #[serde(default)]
    pub scopes: Vec<String>,
    /// Further audiences, of which any one is enough; at most as many as fit.
    #[serde(default)]
    pub audiences: Vec<String>,
    /// Roles that the token needs, all of them; at most as many as fit.
    #[serde(default)]
    pub roles: Vec<String>,
}

/// How the web application firewall treats a route.
#[data(json)]
pub struct WafRule {
    /// What an attack leads to.
    pub mode: WafMode,
    /// Fields of the query, a form or JSON whose values are not inspected, such as `post.body`; at most as many as fit.
    #[serde(default)]
    pub free_text: Vec<String>,
    /// Numbers of rules that do not apply; at most as many as fit.
    #[serde(default)]
    pub rules_off: Vec<u32>,
}

/// What an attack leads to.
#[data(json)]
#[derive(Copy)]
pub enum WafMode {
    /// A line in the audit log.
    Detect,
    /// That, and the status 403.
    Block,
}

impl ProxyRoute {
    /// Its path without a slash at the end.
    pub fn prefix(&self) -> &str {
        self.path.as_deref().unwrap_or_default().trim_end_matches('/')
    }

    /// Whether its host begins with a star.
    pub fn is_wildcard(&self) -> bool {
        self.host.starts_with('*')
    }

    /// Whether it takes requests of a method.
    pub fn takes(&self, method: &str) -> bool {
        self.methods.is_empty()
            || self.methods.iter().any(|it| it == method || (&**it, method) == ("GET", "HEAD"))
    }

    /// Whether a request needs a session, an API key or a JWT.
    pub fn needs_identity(&self) -> bool {
        self.needs_session || self.api_key.is_some() || self.jwt.is_some()
    }

    /// Visits the values that it adds to requests, by which servers usually recognize the proxy.
    pub(super) fn credentials(&mut self, visit: &mut dyn FnMut(&str, &mut dyn CredentialField)) {
        for HeaderRule { name, value } in &mut self.request_headers {
            if let Some(value) = value {
                visit(&format!("header {name}"), value);
            }
        }
        for FieldRule { field, action } in &mut self.request_fields {
            if let FieldAction::Set(value) = action {
                visit(&format!("field {field}"), &mut value.0);
            }
        }
    }

    /// Whether one of the values that it adds to requests is locked.
    pub fn is_locked(&self) -> bool {
        // A locked value that was read and set again has become a JSON string.
        let is_locked = |it: &AnyJson| is_sealed(it.text().trim_start_matches('"'));
        let mut actions = self.request_fields.iter().map(|it| &it.action);
        self.request_headers.iter().filter_map(|it| it.value.as_ref()).any(is_sealed)
            || actions.any(|it| matches!(it, FieldAction::Set(value) if is_locked(value)))
    }

    /// Whether it protects something, so that no request may get around it.
    pub fn is_guard(&self) -> bool {
        self.needs_identity()
            || self.waf.is_some()
            || !self.request_fields.is_empty()
            || !self.response_fields.is_empty()
    }
}

//! The layouts of release 3. Nodes of release 4 still send `SetUpstreamV1`.

use entity::{Offset, Time};

use crate::upstreams::catalog::PreviousUpstream;
use crate::upstreams::definition::{
    Balancing, CircuitBreaker, HealthCheck, SetUpstream, StoredUpstream, UpstreamProtocol,
    UpstreamRelease, UpstreamServer,
};
use crate::upstreams::types::{
    AbortReason, ApiKeyRule, FieldRule, HeaderMatch, HeaderRule, JwtRule, ProxyRoute, WafRule,
};

base::old_layouts! {
    struct JwtRuleV1 for JwtRule {
        issuer: String, audience: String, jwks_url: Option<String>, scopes: Vec<String>;
        audiences = Vec::new(); roles = Vec::new()
    }
    pub struct PreviousUpstreamV1 for PreviousUpstream { upstream: Option<SetUpstreamV1> => option }
    struct ProxyRouteV1 for ProxyRoute {
        host: String, path: Option<String>, methods: Vec<String>, header: Option<HeaderMatch>, rewrite: Option<String>,
        needs_session: bool, api_key: Option<ApiKeyRule>, jwt: Option<JwtRuleV1> => option, waf: Option<WafRule>,
        is_cached: bool, request_headers: Vec<HeaderRule>, response_headers: Vec<HeaderRule>,
        request_fields: Vec<FieldRule>, response_fields: Vec<FieldRule>;
        https = false; is_compressed = false; redirect = None
    }
    pub struct SetUpstreamV1 for SetUpstream {
        name: String, routes: Vec<ProxyRouteV1> => list, servers: Vec<UpstreamServer>, release: UpstreamRelease,
        balancing: Balancing, protocol: UpstreamProtocol, rewrites_host: bool, health_check: Option<HealthCheck>,
        breaker: CircuitBreaker, slow_start_seconds: u32, requests_max: u32, retries: u32, timeout_seconds: u32,
        idle_seconds: u32, is_logged: bool
    }
    pub struct StoredUpstreamV1 for StoredUpstream {
        revision: Offset, changed_at: Time, upstream: SetUpstreamV1 => one, aborted: Option<AbortReason>
    }
}

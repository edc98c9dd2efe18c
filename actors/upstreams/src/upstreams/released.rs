//! Layouts of release 3, and the conversions between them and those of today.

use entity::{Command, Offset, Operating, Operation, ProblemClass, Refusal, Stop, Time, Upgrade};

use crate::upstreams::api::{
    AbortReason, ApiKeyRule, Balancing, CatalogId, Catalogs, CircuitBreaker, FieldRule,
    HeaderMatch, HeaderRule, HealthCheck, JwtRule, ProxyRoute, SetUpstream, StoredUpstream,
    UNIX_SCHEME, UpstreamError, UpstreamList, UpstreamProtocol, UpstreamRelease, UpstreamServer,
    WafRule,
};
use crate::upstreams::catalog::PreviousUpstream;

impl SetUpstream {
    /// Its earlier layout, if nodes of release 3 can carry out all of it.
    pub fn in_release_3(&self) -> Option<SetUpstreamV1> {
        let is_new = self.routes.iter().any(ProxyRoute::is_wildcard)
            || self.servers.iter().any(|it| it.url.starts_with(UNIX_SCHEME));
        let earlier: SetUpstreamV1 = self.down();
        (!is_new && Self::up(earlier.clone()) == *self).then_some(earlier)
    }
}

/// The leader of the catalog may be a node of release 3, so the command has the earliest layout that holds it.
impl Operation for SetUpstream {
    type Reply = StoredUpstream;

    fn problems() -> Vec<ProblemClass> {
        UpstreamError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<StoredUpstream, Stop> {
        if let Some(earlier) = self.in_release_3() {
            return Ok(cx.call(&CatalogId::ONLY, &earlier)??);
        }
        let outcome = cx.if_supported(|cx| cx.call(&CatalogId::ONLY, self))?;
        Ok(outcome.ok_or(UpstreamError::NotFinalized)??)
    }
}

impl Command for SetUpstreamV1 {
    type Kind = Catalogs;
    const TAG: u16 = <SetUpstream as Command>::TAG;
    type Reply = StoredUpstream;
    type Error = UpstreamError;
}

base::layouts! {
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
    pub struct UpstreamListV1 for UpstreamList { upstreams: Vec<StoredUpstreamV1> => list }
}

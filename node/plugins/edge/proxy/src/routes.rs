//! Routing table: from host, path and headers of a request to a route and its upstream.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::http::{HeaderMap, Method, Uri};
use cluster::request::ShardResponse;
use cluster::stream::StreamId;
use edge::upstreams::api::{
    AbortCanary, AbortReason, Balancing, ClientKey, HeaderMatch, IDENTITY_HEADERS, ListUpstreams,
    ProxyRoute, UpstreamCatalog, UpstreamCatalogId, UpstreamChanges, UpstreamList,
};
use entity::operation::StepRequest;
use entity::registry::EncodedOutcome;
use entity::{Caller, Command, Data, EntityAddress, Query, Release, Stream};
use gateway::changes::{StateLoadOutcome, on_change};
use percent_encoding::percent_decode_str;
use runtime::client::{Client, address};

use crate::backend::UpstreamBackend;
use crate::balancer::{BalancingStrategy, CanarySample, CanaryVerdict, hash};
use crate::forward::ReverseProxy;
use crate::traffic::RouteMetrics;

/// The path of HTTP-01 challenges. Source: RFC 8555, 8.3.
const CHALLENGES: &str = "/.well-known/acme-challenge/";

/// The routes of each host, in the order in which they are tried. The key of a wildcard lacks its star.
#[derive(Default)]
pub(crate) struct ProxyRoutingTable(BTreeMap<String, Vec<Arc<CompiledProxyRoute>>>);

pub(crate) struct CompiledProxyRoute {
    pub(crate) rule: ProxyRoute,
    pub(crate) backend: Arc<UpstreamBackend>,
    /// Its label in metrics.
    pub(crate) label: String,
    pub(crate) metrics: RouteMetrics,
}

/// Why a request has no route.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum NoRoute {
    /// The request is for roost itself.
    Unknown,
    /// A server might read its path as that of another route, which guards something.
    Ambiguous,
}

impl CompiledProxyRoute {
    /// Replaces the path of the route at the beginning of that of a request.
    pub(crate) fn rewrite(&self, uri: &mut Uri) {
        let Some(start) = &self.rule.rewrite else { return };
        let rest = uri.path_and_query().map_or("/", |it| it.as_str());
        let path = [start.trim_end_matches('/'), &rest[self.rule.prefix().len()..]].concat();
        let path = if path.starts_with('/') { path } else { format!("/{path}") };
        *uri = Uri::try_from(path).expect("its length was checked");
    }
}

impl ProxyRoutingTable {
    /// Builds the table. Of equal routes, the earlier one wins.
    pub(crate) fn of<'a>(backends: impl Iterator<Item = &'a Arc<UpstreamBackend>>) -> Self {
        let mut hosts = BTreeMap::<_, Vec<_>>::new();
        for backend in backends {
            for rule in &backend.upstream.routes {
                let label = format!("{}{}", rule.host, rule.prefix());
                let route = CompiledProxyRoute {
                    rule: rule.clone(),
                    backend: Arc::clone(backend),
                    label,
                    metrics: RouteMetrics::default(),
                };
                hosts
                    .entry(rule.host.trim_start_matches('*').to_owned())
                    .or_default()
                    .push(Arc::new(route));
            }
        }
        for routes in hosts.values_mut() {
            routes.sort_by_key(|it| {
                (
                    usize::MAX - it.rule.prefix().len(),
                    it.rule.header.is_none(),
                    it.rule.methods.is_empty(),
                )
            });
        }
        Self(hosts)
    }

    pub(crate) fn find(
        &self,
        host: &str,
        method: &Method,
        path: &str,
        headers: &HeaderMap,
    ) -> Result<&Arc<CompiledProxyRoute>, NoRoute> {
        let routes = self.of_host(&host_name(host)).filter(|_| path.starts_with('/'));
        let routes = routes.ok_or(NoRoute::Unknown)?;
        let first = |path: &str, is_equal: fn(&str, &str) -> bool| {
            routes.iter().position(|it| {
                let (prefix, header) = (it.rule.prefix(), it.rule.header.as_ref());
                let (start, rest) = path.split_at_checked(prefix.len()).unwrap_or(("", "-"));
                is_equal(start, prefix)
                    && (rest.is_empty() || rest.starts_with('/'))
                    && it.rule.takes(method.as_str())
                    && header.is_none_or(|it| has(headers, it))
            })
        };
        let found = first(path, str::eq).ok_or(NoRoute::Unknown)?;
        if routes[found].rule.https && path.starts_with(CHALLENGES) {
            return Err(NoRoute::Unknown);
        }
        // Only routes with a path prefix can be bypassed.
        if !routes[0].rule.prefix().is_empty() {
            let normal = normalize(path).ok_or(NoRoute::Ambiguous)?;
            let is_guarded = |at: usize| at != found && routes[at].rule.is_guard();
            if first(&normal, str::eq_ignore_ascii_case).is_some_and(is_guarded) {
                return Err(NoRoute::Ambiguous);
            }
        }
        Ok(&routes[found])
    }

    /// A host with routes of its own does not fall back to a wildcard.
    fn of_host(&self, host: &str) -> Option<&Vec<Arc<CompiledProxyRoute>>> {
        let (label, domain) = host.split_at(host.find('.').unwrap_or(host.len()));
        let is_label = || label.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it));
        let found = self.0.get(host).or_else(|| self.0.get(domain).filter(|_| is_label()));
        found.filter(|_| !label.is_empty())
    }
}

pub(crate) fn has(headers: &HeaderMap, wanted: &HeaderMatch) -> bool {
    headers.get_all(&wanted.name).iter().any(|it| *it == wanted.value)
}

/// A host in lower case, without its port and the dot of the root.
pub(crate) fn host_name(host: &str) -> Cow<'_, str> {
    let is_port = |it: &(&str, &str)| it.1.bytes().all(|it| it.is_ascii_digit());
    let name = host.rsplit_once(':').filter(is_port).map_or(host, |it| it.0).trim_end_matches('.');
    if name.bytes().any(|it| it.is_ascii_uppercase()) {
        name.to_ascii_lowercase().into()
    } else {
        name.into()
    }
}

/// A path as the most lenient server reads it: decoded, without empty segments and parameters. None if it has `.` or `..`.
fn normalize(path: &str) -> Option<Cow<'_, str>> {
    if !path.contains(['%', ';', '\\']) && !path.contains("/.") && !path.contains("//") {
        return Some(path.into());
    }
    let decoded = percent_decode_str(path).decode_utf8_lossy();
    let segments = decoded
        .split(['/', '\\'])
        .filter_map(|it| it.split(';').next())
        .filter(|it| !it.is_empty());
    segments.map(|it| (!matches!(it, "." | "..")).then(|| format!("/{it}"))).collect()
}

/// Coprime to 100: a hundred requests in a row get each percentile once, well mixed.
const STRIDE: u64 = 61;

/// The release that a request is routed to.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReleaseChoice {
    pub(crate) selection: BalancingStrategy,
    pub(crate) is_canary: bool,
    pub(crate) is_mirrored: bool,
}

impl UpstreamBackend {
    /// Decides by the headers that the server will see.
    pub(crate) fn choose(&self, headers: &HeaderMap) -> ReleaseChoice {
        let key = |key: &ClientKey| {
            let named = match key {
                ClientKey::Address => None,
                ClientKey::User => IDENTITY_HEADERS.iter().find_map(|it| headers.get(*it)),
                ClientKey::Header(name) => headers.get(name),
            };
            hash(named.or(headers.get("x-real-ip")).map_or(&[], |it| it.as_bytes()))
        };
        let (release, selection) = (&self.upstream.release, self.selection(key));
        if release.canary.is_none() && release.mirror.is_none() {
            return ReleaseChoice { selection, is_canary: false, is_mirrored: false };
        }
        let turn = self.trial.with(|it| {
            it.requests += 1;
            it.requests % 100 * STRIDE
        });
        let is_within = |number: u64, percent: u32| number % 100 < percent.into();
        let is_canary = release.canary.as_ref().is_some_and(|it| {
            it.header.as_ref().is_some_and(|it| has(headers, it))
                || is_within(it.sticky.as_ref().map_or(turn, key), it.percent)
        });
        let is_mirrored = release.mirror.as_ref().is_some_and(|it| is_within(turn, it.percent));
        ReleaseChoice { selection, is_canary, is_mirrored }
    }

    pub(crate) fn selection(&self, key: impl Fn(&ClientKey) -> u64) -> BalancingStrategy {
        match &self.upstream.balancing {
            Balancing::RoundRobin => BalancingStrategy::RoundRobin,
            Balancing::LeastConnections => BalancingStrategy::LeastConnections,
            Balancing::Hash(by) => BalancingStrategy::Hash(key(by)),
        }
    }

    /// Counts a request, and has the canary removed if it is worse. If that fails, the next verdict tries again.
    pub(crate) fn judge(self: &Arc<Self>, is_canary: bool, is_error: bool, took: Duration) {
        let Some(canary) = &self.upstream.release.canary else { return };
        let sample =
            CanarySample { is_canary, is_error, is_slow: took.as_millis() > canary.slow_ms.into() };
        let reason =
            match self.trial.with(|it| it.analysis.observe(sample, canary.tolerance_percent)) {
                None => return,
                Some(CanaryVerdict::Errors) => AbortReason::Errors,
                Some(CanaryVerdict::Latency) => AbortReason::Latency,
            };
        let abort =
            AbortCanary { name: self.upstream.name.clone(), revision: self.revision, reason };
        let request = StepRequest {
            to: catalog(),
            tag: AbortCanary::TAG,
            body: abort.encoded(Release::NEWEST),
        };
        let client = self.node.client.clone();
        self.node.client.supervisor().spawn("proxy.canaries", async move {
            let is_done = matches!(
                client.command(Caller::Anyone, None, request).await,
                ShardResponse::Outcome(_)
            );
            tracing::warn!(upstream = abort.name, ?reason, is_done, "rolling back a canary");
        });
    }
}

// Follower of the upstreams that operators set. While they cannot be read, those that were known before hold.

/// Applies each change, until the node ends.
pub(crate) async fn follow(proxy: Arc<ReverseProxy>) {
    let client = &proxy.node.client;
    let stream = StreamId { entity: catalog(), stream: UpstreamChanges::TAG };
    let load = || async {
        let Some(UpstreamList { upstreams }) = read(client).await else {
            return StateLoadOutcome::Failed;
        };
        let is_locked =
            upstreams.iter().flat_map(|it| &it.upstream.routes).any(ProxyRoute::is_locked);
        proxy.configure(upstreams);
        if is_locked { StateLoadOutcome::Locked } else { StateLoadOutcome::Whole }
    };
    on_change(client, stream, load).await;
}

pub(crate) fn catalog() -> EntityAddress {
    address::<UpstreamCatalog>(&UpstreamCatalogId::ONLY)
}

async fn read(client: &Client) -> Option<UpstreamList> {
    let body = ListUpstreams {}.encoded(Release::NEWEST);
    let request = StepRequest { to: catalog(), tag: ListUpstreams::TAG, body };
    let answer = client.ask(Caller::Anyone, vec![request]).await.pop();
    let list = match &answer {
        Some(ShardResponse::Outcome(EncodedOutcome::Reply(bytes))) => {
            UpstreamList::decode(bytes).ok()
        }
        _ => None,
    };
    if list.is_none() {
        tracing::warn!(?answer, "reading the upstreams failed; the known ones stay");
    }
    list
}

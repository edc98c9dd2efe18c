//! Request handler of the reverse proxy, from the route of a request to its response.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body as AxumBody;
use axum::http::header::{HOST, HeaderName};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Request, Response, StatusCode, Uri};
use balancer::NoServer;
use cluster::trace::Trace;
use entity::sealing::LOCKED;
use entity::{Offset, Problem, ProblemClass};
use futures::FutureExt;
use futures::future::try_join;
use gateway::adapter::AdapterRequest;
use gateway::connections::Connection;
use gateway::problem::OUTCOME_UNKNOWN;
use http_cache::{Body, Origin, OriginError};
use hyper::body::Body as _;
use hyper::upgrade::OnUpgrade;
use jwt::Issuers;
use tasks::Shared;
use tokio::time::Instant;
use upstreams::upstreams::api::{SetUpstream, StoredUpstream};

use crate::access::admit;
use crate::backend::{Backend, Failure, Node, seconds};
use crate::edge_cache::{EdgeCache, site, streaming};
use crate::firewall::Firewall;
use crate::release::Choice;
use crate::revocation::Revocation;
use crate::routes::{NoRoute, Route, Routes};
use crate::tunnel::upgraded;
use crate::{fields, headers, tunnel};

/// Names the networks that have forwarded a request (RFC 8586).
const CDN_LOOP: HeaderName = HeaderName::from_static("cdn-loop");

/// How this one is called there.
const LOOP_NAME: &str = "roost";

/// How often a request may pass clusters of roost. One that comes back more often is in a loop.
const PASSES_MAX: usize = 4;

/// Longest body that is mirrored, in bytes: it is held in memory.
const MIRRORED_BYTES_MAX: usize = 64 * 1024;

/// Longest path with its query, in bytes. With a rewrite and the URL of a server it fits into a `Uri`.
const TARGET_BYTES_MAX: usize = 64_000;

const PATH: ProblemClass = ProblemClass { status: 400, code: "upstream_path" };
const CODING: ProblemClass = ProblemClass { status: 501, code: "upstream_transfer_coding" };
const UNREACHABLE: ProblemClass = ProblemClass { status: 502, code: "upstream_unreachable" };
const UNAVAILABLE: ProblemClass = ProblemClass { status: 503, code: "upstream_unavailable" };
const OVERLOADED: ProblemClass = ProblemClass { status: 503, code: "upstream_overloaded" };
const TIMEOUT: ProblemClass = ProblemClass { status: 504, code: "upstream_timeout" };
const LOOP: ProblemClass = ProblemClass { status: 508, code: "upstream_loop" };

/// The upstreams of a node.
pub(crate) struct ReverseProxy {
    pub(crate) node: Arc<Node>,
    cache: Arc<EdgeCache>,
    issuers: Issuers,
    pub(crate) firewall: Firewall,
    /// Those of the settings.
    fixed: Vec<Arc<Backend>>,
    /// Those of operators, by name.
    backends: Shared<BTreeMap<String, Arc<Backend>>>,
    routes: Shared<Routes>,
}

impl ReverseProxy {
    pub(crate) fn new(
        node: Arc<Node>,
        cache: Arc<EdgeCache>,
        issuers: Issuers,
        firewall: Firewall,
        fixed: Vec<SetUpstream>,
    ) -> Self {
        let fixed: Vec<_> =
            fixed.into_iter().map(|it| Backend::new(it, Offset(0), &node, None)).collect();
        let routes = Shared::new(Routes::of(fixed.iter()));
        Self { node, cache, issuers, firewall, fixed, backends: Shared::default(), routes }
    }

    /// Replaces the upstreams of operators. Requests in flight go on.
    pub(crate) fn configure(&self, all: Vec<StoredUpstream>) {
        self.backends.with(|backends| {
            let mut before = std::mem::take(backends);
            for StoredUpstream { revision, upstream, .. } in all {
                let name = upstream.name.clone();
                let same = before
                    .extract_if(name.clone()..=name.clone(), |_, it| {
                        it.revision == revision && it.upstream == upstream
                    })
                    .next();
                let new = || {
                    Backend::new(upstream, revision, &self.node, before.get(&name).map(|it| &**it))
                };
                let backend = same.map_or_else(new, |it| it.1);
                backends.insert(name, backend);
            }
            for replaced in before.values() {
                replaced.trial.with(|it| it.is_over = true);
            }
            let routes = Routes::of(backends.values().chain(&self.fixed));
            self.routes.with(|it| *it = routes);
        });
    }

    /// The upstream of a name. One of operators comes before one of the settings.
    pub(crate) fn backend(&self, name: &str) -> Option<Arc<Backend>> {
        let fixed = || self.fixed.iter().find(|it| it.upstream.name == name).cloned();
        self.backends.with(|it| it.get(name).cloned()).or_else(fixed)
    }

    /// All upstreams by name.
    pub(crate) fn all_backends(&self) -> BTreeMap<String, Arc<Backend>> {
        let fixed = self.fixed.iter().map(|it| (it.upstream.name.clone(), Arc::clone(it)));
        fixed.chain(self.backends.with(|it| it.clone())).collect()
    }

    /// Whether a request is for an upstream.
    pub(crate) fn takes(&self, host: &str, request: &Request<AxumBody>) -> bool {
        self.routes.with(|it| {
            it.find(host, request.method(), request.uri().path(), request.headers()).err()
        }) != Some(NoRoute::Unknown)
    }

    /// Gets the response, from the cache if the route wants that.
    async fn fetch(
        &self,
        route: &Arc<Route>,
        request: Request<Body>,
        choice: Choice,
        is_secure: bool,
    ) -> Result<Response<Body>, Failure> {
        let (backend, rule) = (Arc::clone(&route.backend), &route.rule);
        // The cache has the responses of the stable version alone.
        if !rule.is_cached || choice.is_canary || tunnel::is_websocket(request.headers()) {
            return send(backend, rewrite(request, route), choice).await;
        }
        let failure = Arc::new(Shared::new(None));
        let (noted, route) = (Arc::clone(&failure), Arc::clone(route));
        let origin: Origin = Arc::new(move |request| {
            let noted = Arc::clone(&noted);
            let note = move |it: Failure| {
                let is_late = matches!(it, Failure::Server { is_timeout: true, .. });
                let error = if is_late {
                    OriginError::Late
                } else {
                    OriginError::Unreachable(format!("{it:?}"))
                };
                noted.with(|noted| *noted = Some(it));
                error
            };
            send(Arc::clone(&route.backend), rewrite(request, &route), choice)
                .map(|it| it.map_err(note))
                .boxed()
        });
        let site = site(if is_secure { "https" } else { "http" }, &rule.host);
        // A request that has waited for the fetch of another one has no failure of its own.
        self.cache.serve_site(&site, request, &origin).await.map_err(|error| {
            let (why, is_timeout) = (error.to_string(), error == OriginError::Late);
            failure.with(Option::take).unwrap_or(Failure::Server { why, is_sent: true, is_timeout })
        })
    }
}

pub(crate) async fn forward(
    proxy: Arc<ReverseProxy>,
    request: AdapterRequest,
    body: AxumBody,
) -> Result<Response<AxumBody>, Problem> {
    let (host, head) = (request.peer.host.as_deref().unwrap_or_default(), &request.head);
    let route = proxy
        .routes
        .with(|it| it.find(host, &head.method, head.uri.path(), &head.headers).cloned());
    let route = route.map_err(|it| match it {
        NoRoute::Ambiguous => PATH
            .because("The path is ambiguous; send it without dot segments and needless encoding."),
        NoRoute::Unknown => UNAVAILABLE.because("The route has just been removed."),
    })?;
    let upstream = &route.backend.upstream;
    let line =
        upstream.is_logged.then(|| (request.peer.address, head.method.clone(), head.uri.clone()));
    let arrival = request.arrival;

    let result = serve(&proxy, &route, request, body).await;
    let status = result.as_ref().map_or_else(|it| it.class.status, |it| it.status().as_u16());
    let (took, trace) = (arrival.at.elapsed(), arrival.trace);
    proxy.node.traffic.answered(&upstream.name, &route.label, status, took);
    if let Some((client, method, uri)) = line {
        // Without the query string: it may hold secrets.
        let (host, path) = (&route.rule.host, uri.path());
        tracing::info!(upstream = upstream.name, %client, %method, host, path, status, ?took, %trace, "access");
    }
    result
}

async fn serve(
    proxy: &ReverseProxy,
    route: &Arc<Route>,
    mut request: AdapterRequest,
    mut body: AxumBody,
) -> Result<Response<AxumBody>, Problem> {
    check(&request)?;
    if route.rule.is_locked() {
        return Err(
            LOCKED.because("A value of the route is locked; an operator has to set it again.")
        );
    }
    let (_pass, identity) = admit(&route.rule, &request, &proxy.issuers).await?;
    let mut revocation = identity.revocation(request.gateway.keys());
    if let Some(rule) = &route.rule.waf {
        body = Box::pin(proxy.firewall.inspect(route, rule, &mut request, body)).await?;
    }
    if !route.rule.request_fields.is_empty() || !route.rule.response_fields.is_empty() {
        body = Box::pin(fields::rewrite_request(&route.rule, &mut request, body)).await?;
    }
    let upgrade = request
        .head
        .extensions
        .remove::<OnUpgrade>()
        .filter(|_| tunnel::is_websocket(&request.head.headers));
    let (backend, fields) = (&route.backend, &mut request.head.headers);
    let trace = request.arrival.trace;
    headers::prepare(fields, route, &request.peer, trace, identity);
    fields.append(CDN_LOOP, HeaderValue::from_static(LOOP_NAME));
    let choice = backend.choose(fields);
    if upgrade.is_some() {
        tunnel::announce(fields);
    } else if choice.is_mirrored
        && body.size_hint().exact().is_some_and(|it| it <= MIRRORED_BYTES_MAX as u64)
    {
        let bytes = request.read_at_most(body, MIRRORED_BYTES_MAX).await?;
        mirror(route, &request.head, http_cache::body(bytes.clone()), choice);
        body = bytes.into();
    }

    let AdapterRequest { head, peer, connection, .. } = request;
    let is_safe = head.method.is_safe();
    let request = Request::from_parts(head, streaming(body));
    let fetched = tokio::select! {
        biased;
        fetched = proxy.fetch(route, request, choice, peer.is_secure) => fetched,
        // A change may have reached the server, and a refusal would say that it had no effect.
        problem = revocation.wait(), if is_safe => return Err(problem),
    };
    let mut response = fetched.map_err(|it| problem(it, is_safe, route, trace))?;
    headers::strip(response.headers_mut());
    if !route.rule.response_fields.is_empty() {
        let rewritten = Box::pin(fields::rewrite_response(&route.rule, response)).await;
        response =
            rewritten.map_err(|why| problem(Failure::Malformed(why), is_safe, route, trace))?;
    }
    headers::apply(response.headers_mut(), &route.rule.response_headers);
    *response.version_mut() = axum::http::Version::HTTP_11;
    if response.status() != StatusCode::SWITCHING_PROTOCOLS {
        return Ok(response.map(|it| revocation.limit(it)));
    }

    let client =
        upgrade.ok_or_else(|| UNREACHABLE.because("The server has switched protocols unasked."))?;
    let idle_max = seconds(backend.upstream.idle_seconds);
    Ok(open_tunnel(proxy, response, (client, connection), idle_max, revocation))
}

/// Joins the client with the server that has switched protocols.
fn open_tunnel(
    proxy: &ReverseProxy,
    mut response: Response<Body>,
    (client, connection): (OnUpgrade, Arc<Connection>),
    idle_max: Duration,
    mut revocation: Revocation,
) -> Response<AxumBody> {
    let server = hyper::upgrade::on(&mut response);
    let (mut head, counted) = response.into_parts();
    proxy.node.client.supervisor().spawn("proxy.tunnels", async move {
        if let Ok((client, server)) = try_join(upgraded(client), upgraded(server)).await {
            tokio::select! {
                () = tunnel::join(client, server, idle_max, &connection) => {}
                _ = revocation.wait() => {}
            }
        }
        drop(counted);
    });
    tunnel::announce(&mut head.headers);
    Response::from_parts(head, AxumBody::empty())
}

/// Refuses what cannot be forwarded.
fn check(request: &AdapterRequest) -> Result<(), Problem> {
    let headers = &request.head.headers;
    if headers.get_all(CDN_LOOP).iter().filter(|it| *it == LOOP_NAME).count() >= PASSES_MAX {
        return Err(LOOP.because("The URL of this upstream leads back to this host."));
    }
    if headers::is_encoded(headers) {
        return Err(CODING.because("Send the body without another transfer coding than chunked."));
    }
    let length = request.head.uri.path_and_query().map_or(0, |it| it.as_str().len());
    if length > TARGET_BYTES_MAX {
        return Err(
            PATH.because(format!("Path and query have more than {TARGET_BYTES_MAX} bytes."))
        );
    }
    if headers.get_all(HOST).iter().nth(1).is_some() {
        return Err(PATH.because("Send one header Host."));
    }
    Ok(())
}

/// Sends a request to the version that was chosen. The stable one steps in for a canary without servers, which is an error of that.
async fn send(
    backend: Arc<Backend>,
    request: Request<Body>,
    choice: Choice,
) -> Result<Response<Body>, Failure> {
    let (release, began) = (&backend.upstream.release, Instant::now());
    let canary = release.canary.as_ref().filter(|_| choice.is_canary).map(|it| &it.version);
    let is_served = canary.is_none_or(|it| backend.has_server(it));
    let version = canary.filter(|_| is_served).unwrap_or(&release.version);
    let result = backend.send(request, version, choice.selection).await;
    if !matches!(result, Err(Failure::Client)) {
        let is_error =
            !is_served || !result.as_ref().is_ok_and(|it| !it.status().is_server_error());
        backend.judge(choice.is_canary, is_error, began.elapsed());
    }
    result
}

/// Mirrors a request in the background, and counts the status of its response.
fn mirror(route: &Arc<Route>, head: &Parts, body: Body, choice: Choice) {
    let (copy, backend) =
        (rewrite(Request::from_parts(head.clone(), body), route), Arc::clone(&route.backend));
    route.backend.node.client.supervisor().spawn("proxy.mirrors", async move {
        let Some(mirror) = &backend.upstream.release.mirror else { return };
        let status =
            backend.send(copy, &mirror.version, choice.selection).await.map(|it| it.status());
        backend.node.traffic.mirrored(&backend.upstream.name, status.ok());
    });
}

/// Replaces the path of the route at the beginning of that of the request.
fn rewrite(mut request: Request<Body>, route: &Route) -> Request<Body> {
    let Some(start) = &route.rule.rewrite else { return request };
    let rest = request.uri().path_and_query().map_or("/", |it| it.as_str());
    let path = [start.trim_end_matches('/'), &rest[route.rule.prefix().len()..]].concat();
    let path = if path.starts_with('/') { path } else { format!("/{path}") };
    *request.uri_mut() = Uri::try_from(path).expect("its length was checked");
    request
}

fn problem(failure: Failure, is_safe: bool, route: &Route, trace: Trace) -> Problem {
    let unknown = |status| {
        ProblemClass { status, ..OUTCOME_UNKNOWN }
            .because("The request was forwarded and got no response; it may have had its effect.")
    };
    let (why, is_sent, is_timeout) = match failure {
        Failure::NoServer(NoServer::Unavailable) => {
            return UNAVAILABLE.because("No server behind this host is up. Try again later.");
        }
        Failure::NoServer(NoServer::Overloaded) => {
            return OVERLOADED.because("The servers behind this host are busy. Try again later.");
        }
        Failure::Client => return unknown(408),
        Failure::Function(problem) => return problem,
        Failure::Malformed(why) if is_safe => {
            return UNREACHABLE.because(format!("The response of the server is refused: {why}."));
        }
        Failure::Malformed(why) => (why, true, false),
        Failure::Server { why, is_sent, is_timeout } => (why, is_sent, is_timeout),
    };
    tracing::warn!(upstream = route.backend.upstream.name, why, %trace, "upstream failed");
    let class = if is_timeout { TIMEOUT } else { UNREACHABLE };
    if is_sent && !is_safe {
        unknown(class.status)
    } else {
        class.because("The server behind this host does not respond. Try again later.")
    }
}

//! Request handler of the reverse proxy, from the route of a request to its response.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body as AxumBody;
use axum::http::header::{
    ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, HOST, HeaderName, RANGE,
    TRANSFER_ENCODING,
};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Request, Response, StatusCode};
use cluster::trace::Trace;
use edge::upstreams::api::{FieldAction, FieldRule, ProxyRoute, SetUpstream, StoredUpstream};
use entity::sealing::LOCKED;
use entity::{Offset, Problem, ProblemClass};
use futures::future::try_join;
use futures::{FutureExt, TryStreamExt};
use gateway::adapter::AdapterRequest;
use gateway::connections::Connection;
use gateway::json::depth;
use gateway::problem::{
    BODY_INCOMPLETE, BODY_TOO_LARGE, MALFORMED_JSON, OUTCOME_UNKNOWN, UNSUPPORTED_MEDIA_TYPE,
};
use hyper::body::Body as _;
use hyper::upgrade::OnUpgrade;
use jwt::IssuerKeyCache;
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Error, from_slice, from_str};
use tasks::Shared;
use tokio::time::{Instant, timeout};

use crate::access::{RevocationSignal, admit};
use crate::backend::{
    ForwardFailure, ProxyRequestBody, UpstreamBackend, UpstreamContext, read_whole, seconds,
};
use crate::balancer::NoServer;
use crate::compression::CompressionPreferences;
use crate::edge_cache::{EdgeCache, site, streaming};
use crate::firewall::Firewall;
use crate::http_cache::{CacheBody, CacheOrigin, OriginError};
use crate::mirror::mirror;
use crate::routes::{CompiledProxyRoute, NoRoute, ProxyRoutingTable, ReleaseChoice, host_name};
use crate::tunnel::{self, upgraded};
use crate::{headers, redirects};

/// Names the networks that have forwarded a request (RFC 8586).
const CDN_LOOP: HeaderName = HeaderName::from_static("cdn-loop");

/// The name of this network in `CDN-Loop`.
const LOOP_NAME: &str = "roost";

/// How often a request may pass clusters of roost. One that comes back more often is in a loop.
const PASSES_MAX: usize = 4;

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
    pub(crate) node: Arc<UpstreamContext>,
    cache: Arc<EdgeCache>,
    issuers: IssuerKeyCache,
    pub(crate) firewall: Firewall,
    /// The upstreams from the settings.
    fixed: Vec<Arc<UpstreamBackend>>,
    /// The upstreams that operators have set, by name.
    backends: Shared<BTreeMap<String, Arc<UpstreamBackend>>>,
    routes: Shared<ProxyRoutingTable>,
}

impl ReverseProxy {
    pub(crate) fn new(
        node: Arc<UpstreamContext>,
        cache: Arc<EdgeCache>,
        issuers: IssuerKeyCache,
        firewall: Firewall,
        fixed: Vec<SetUpstream>,
    ) -> Self {
        let fixed: Vec<_> =
            fixed.into_iter().map(|it| UpstreamBackend::new(it, Offset(0), &node, None)).collect();
        let routes = Shared::new(ProxyRoutingTable::of(fixed.iter()));
        Self { node, cache, issuers, firewall, fixed, backends: Shared::default(), routes }
    }

    /// Replaces the upstreams of operators. Requests in flight continue.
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
                    UpstreamBackend::new(
                        upstream,
                        revision,
                        &self.node,
                        before.get(&name).map(|it| &**it),
                    )
                };
                let backend = same.map_or_else(new, |it| it.1);
                backends.insert(name, backend);
            }
            for replaced in before.values() {
                replaced.trial.with(|it| it.is_over = true);
            }
            let routes = ProxyRoutingTable::of(backends.values().chain(&self.fixed));
            self.routes.with(|it| *it = routes);
        });
    }

    /// The upstream of a name. One of operators comes before one of the settings.
    pub(crate) fn backend(&self, name: &str) -> Option<Arc<UpstreamBackend>> {
        let fixed = || self.fixed.iter().find(|it| it.upstream.name == name).cloned();
        self.backends.with(|it| it.get(name).cloned()).or_else(fixed)
    }

    /// All upstreams by name.
    pub(crate) fn all_backends(&self) -> BTreeMap<String, Arc<UpstreamBackend>> {
        let fixed = self.fixed.iter().map(|it| (it.upstream.name.clone(), Arc::clone(it)));
        fixed.chain(self.backends.with(|it| it.clone())).collect()
    }

    /// Whether a request is for an upstream.
    pub(crate) fn takes(&self, host: &str, request: &Request<AxumBody>) -> bool {
        self.routes.with(|it| {
            it.find(host, request.method(), request.uri().path(), request.headers()).err()
        }) != Some(NoRoute::Unknown)
    }

    /// Gets the response through the cache.
    async fn fetch_cached(
        &self,
        route: &Arc<CompiledProxyRoute>,
        request: &mut AdapterRequest,
        body: CacheBody,
        choice: ReleaseChoice,
    ) -> Result<Response<CacheBody>, ForwardFailure> {
        let failure = Arc::new(Shared::new(None));
        let (noted, route) = (Arc::clone(&failure), Arc::clone(route));
        let origin: CacheOrigin = Arc::new(move |request| {
            let noted = Arc::clone(&noted);
            let note = move |it: ForwardFailure| {
                let is_late = matches!(it, ForwardFailure::Server { is_timeout: true, .. });
                let error = if is_late {
                    OriginError::Late
                } else {
                    OriginError::Unreachable(format!("{it:?}"))
                };
                noted.with(|noted| *noted = Some(it));
                error
            };
            let (route, (mut head, body)) = (Arc::clone(&route), Request::into_parts(request));
            async move { send(&route, &mut head, body, choice).await.map_err(note) }.boxed()
        });
        let AdapterRequest { head, peer, .. } = request;
        let host = host_name(peer.host.as_deref().unwrap_or_default());
        let site = site(if peer.is_secure { "https" } else { "http" }, &host);
        let request =
            Request::from_parts(std::mem::replace(head, Request::new(()).into_parts().0), body);
        // A request that has waited for the fetch of another one has no failure of its own.
        self.cache.serve_site(&site, request, &origin).await.map_err(|error| {
            let (why, is_timeout) = (error.to_string(), error == OriginError::Late);
            failure.with(Option::take).unwrap_or(ForwardFailure::Server {
                why,
                is_sent: true,
                is_timeout,
            })
        })
    }
}

pub(crate) async fn forward(
    proxy: Arc<ReverseProxy>,
    mut request: AdapterRequest,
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

    let result = serve(&proxy, &route, &mut request, body).await;
    let status = result.as_ref().map_or_else(|it| it.class.status, |it| it.status().as_u16());
    let (took, trace) = (request.arrival.at.elapsed(), request.arrival.trace);
    proxy.node.traffic.served(&route, status, took);
    if let Some((client, method, uri)) = line {
        // Without the query string: it may hold secrets.
        let (host, path) =
            (&*host_name(request.peer.host.as_deref().unwrap_or_default()), uri.path());
        tracing::info!(upstream = upstream.name, %client, %method, host, path, status, ?took, %trace, "access");
    }
    result
}

/// Applies the guards of a route, and prepares the request for a server.
async fn serve(
    proxy: &ReverseProxy,
    route: &Arc<CompiledProxyRoute>,
    request: &mut AdapterRequest,
    mut body: AxumBody,
) -> Result<Response<AxumBody>, Problem> {
    check(request)?;
    if route.rule.https && !request.peer.is_secure {
        return Ok(request.redirect_to_https());
    }
    if route.rule.is_locked() {
        return Err(
            LOCKED.because("A value of the route is locked; an operator has to set it again.")
        );
    }
    let (_pass, identity, mut revocation) = admit(&route.rule, request, &proxy.issuers).await?;
    if let Some(rule) = &route.rule.waf {
        body = Box::pin(proxy.firewall.inspect(route, rule, request, body)).await?;
    }
    if let Some(response) = redirects::own_response(&route.rule, &mut request.head) {
        return Ok(response);
    }
    let negotiation =
        route.rule.is_compressed.then(|| CompressionPreferences::begin(&mut request.head));
    if !route.rule.request_fields.is_empty() || !route.rule.response_fields.is_empty() {
        let pause_max = seconds(route.backend.upstream.timeout_seconds);
        body = Box::pin(rewrite_request(&route.rule, request, body, pause_max)).await?;
    }
    let upgrade = request
        .head
        .extensions
        .remove::<OnUpgrade>()
        .filter(|_| tunnel::is_websocket(&request.head.headers));
    headers::prepare(&mut request.head, route, &request.peer, request.arrival.trace, identity);
    request.head.headers.append(CDN_LOOP, HeaderValue::from_static(LOOP_NAME));
    if upgrade.is_some() {
        tunnel::announce(&mut request.head.headers);
    }

    let mut response = fetch(proxy, route, request, streaming(body), &mut revocation).await?;
    if let Some(negotiation) = negotiation {
        response = negotiation.finish(response);
    }
    if response.status() != StatusCode::SWITCHING_PROTOCOLS {
        return Ok(response.map(|it| revocation.limit(it)));
    }
    let client =
        upgrade.ok_or_else(|| UNREACHABLE.because("The server has switched protocols unasked."))?;
    let idle_max = seconds(route.backend.upstream.idle_seconds);
    Ok(open_tunnel(
        proxy,
        response,
        (client, Arc::clone(&request.connection)),
        idle_max,
        revocation,
    ))
}

/// Gets the response from a server or the cache, and applies the rules of the route to it.
async fn fetch(
    proxy: &ReverseProxy,
    route: &Arc<CompiledProxyRoute>,
    request: &mut AdapterRequest,
    mut body: CacheBody,
    revocation: &mut RevocationSignal,
) -> Result<Response<CacheBody>, Problem> {
    let (head, trace) = (&request.head, request.arrival.trace);
    let (choice, is_safe) = (route.backend.choose(&head.headers), head.method.is_safe());
    if choice.is_mirrored && !tunnel::is_websocket(&head.headers) {
        body = mirror(route, head, body, choice.selection);
    }
    request.head.extensions.insert(request.connection.early_hints());
    let head = &request.head;
    // The cache has the responses of the stable version alone. A cached route has no credentials that could end.
    let fetched =
        if route.rule.is_cached && !choice.is_canary && !tunnel::is_websocket(&head.headers) {
            Box::pin(proxy.fetch_cached(route, request, body, choice)).await
        } else {
            tokio::select! {
                biased;
                fetched = send(route, &mut request.head, body, choice) => fetched,
                // A change may have reached the server, and a refusal would say that it had no effect.
                problem = revocation.wait(), if is_safe => return Err(problem),
            }
        };
    let mut response = fetched.map_err(|it| problem(it, is_safe, route, trace))?;
    headers::strip(response.headers_mut());
    if !route.rule.response_fields.is_empty() {
        let rewritten = Box::pin(rewrite_response(&route.rule, response)).await;
        response = rewritten
            .map_err(|why| problem(ForwardFailure::Malformed(why), is_safe, route, trace))?;
    }
    headers::apply(response.headers_mut(), &route.rule.response_headers);
    *response.version_mut() = http::Version::HTTP_11;
    Ok(response)
}

/// Joins the client with the server that has switched protocols.
fn open_tunnel(
    proxy: &ReverseProxy,
    mut response: Response<CacheBody>,
    (client, connection): (OnUpgrade, Arc<Connection>),
    idle_max: Duration,
    mut revocation: RevocationSignal,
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
    if redirects::target(&request.head).len() > TARGET_BYTES_MAX {
        return Err(
            PATH.because(format!("Path and query have more than {TARGET_BYTES_MAX} bytes."))
        );
    }
    if headers.get_all(HOST).iter().nth(1).is_some() {
        return Err(PATH.because("Send one header Host."));
    }
    Ok(())
}

/// Sends a request to the version that was chosen. A request that a canary has not received goes to the stable version,
/// and counts as an error of the canary.
async fn send(
    route: &CompiledProxyRoute,
    head: &mut Parts,
    body: CacheBody,
    choice: ReleaseChoice,
) -> Result<Response<CacheBody>, ForwardFailure> {
    route.rewrite(&mut head.uri);
    let (backend, upload) = (&route.backend, ProxyRequestBody::new(body));
    let release = &backend.upstream.release;
    let began = release.canary.is_some().then(Instant::now);
    let mut canary = release.canary.as_ref().filter(|_| choice.is_canary);
    loop {
        let version = canary.map_or(&release.version, |it| &it.version);
        let result = backend.send(head, &upload, version, choice.selection).await;
        if let Some(began) = began.filter(|_| !matches!(result, Err(ForwardFailure::Client))) {
            let is_error = !result.as_ref().is_ok_and(|it| !it.status().is_server_error());
            backend.judge(canary.is_some(), is_error, began.elapsed());
        }
        let is_unsent = matches!(
            result,
            Err(ForwardFailure::NoServer(_) | ForwardFailure::Server { is_sent: false, .. })
        );
        if !is_unsent || canary.take().is_none() {
            return result;
        }
    }
}

fn problem(
    failure: ForwardFailure,
    is_safe: bool,
    route: &CompiledProxyRoute,
    trace: Trace,
) -> Problem {
    let unknown = |status| {
        ProblemClass { status, ..OUTCOME_UNKNOWN }
            .because("The request was forwarded and got no response; it may have had its effect.")
    };
    let (why, is_sent, is_timeout) = match failure {
        ForwardFailure::NoServer(NoServer::Unavailable) => {
            return UNAVAILABLE.because("No server behind this host is up. Try again later.");
        }
        ForwardFailure::NoServer(NoServer::Overloaded) => {
            return OVERLOADED.because("The servers behind this host are busy. Try again later.");
        }
        ForwardFailure::Client => return unknown(408),
        ForwardFailure::Function(problem) => return problem,
        ForwardFailure::Malformed(why) if is_safe => {
            return UNREACHABLE.because(format!("The response of the server is refused: {why}."));
        }
        ForwardFailure::Malformed(why) => (why, true, false),
        ForwardFailure::Server { why, is_sent, is_timeout } => (why, is_sent, is_timeout),
    };
    tracing::warn!(upstream = route.backend.upstream.name, why, %trace, "upstream failed");
    let class = if is_timeout { TIMEOUT } else { UNREACHABLE };
    if is_sent && !is_safe {
        unknown(class.status)
    } else {
        class.because("The server behind this host does not respond. Try again later.")
    }
}

// Rewriting of JSON bodies. A body that cannot be rewritten does not pass: a rule may protect a field.

/// Longest body, in bytes: it is held in memory.
const BYTES_MAX: usize = 4 << 20;

/// Deepest nesting. Each level of arrays is read once more.
const DEPTH_MAX: usize = 32;

const STALLED: ProblemClass = ProblemClass { status: 408, code: "body_timeout" };

/// Applies the rules for requests, and requests a response that can be rewritten.
async fn rewrite_request(
    route: &ProxyRoute,
    request: &mut AdapterRequest,
    body: AxumBody,
    pause_max: Duration,
) -> Result<AxumBody, Problem> {
    if !route.response_fields.is_empty() {
        request.head.headers.remove(ACCEPT_ENCODING);
        request.head.headers.remove(RANGE);
    }
    if route.request_fields.is_empty() {
        return Ok(body);
    }
    let (bytes, headers) = (read_steadily(body, pause_max).await?, &mut request.head.headers);
    if bytes.is_empty() {
        return Ok(AxumBody::empty());
    }
    // A server may read JSON whatever the type says.
    if !is_json(headers) || headers.contains_key(CONTENT_ENCODING) {
        return Err(UNSUPPORTED_MEDIA_TYPE.because("This route takes JSON that is not compressed."));
    }
    let text = rewrite(&bytes, &route.request_fields)
        .map_err(|why| MALFORMED_JSON.because(format!("The body is refused: {why}.")))?;
    headers.remove(TRANSFER_ENCODING);
    headers.insert(CONTENT_LENGTH, text.len().into());
    Ok(text.into())
}

/// Reads the body of a request for as long as it flows.
async fn read_steadily(body: AxumBody, pause_max: Duration) -> Result<Vec<u8>, Problem> {
    let announced = body.size_hint().lower();
    let (mut pieces, mut bytes) = (body.into_data_stream(), Vec::new());
    while announced.max(bytes.len() as u64) <= BYTES_MAX as u64 {
        match timeout(pause_max, pieces.try_next()).await {
            Ok(Ok(Some(piece))) => bytes.extend_from_slice(&piece),
            Ok(Ok(None)) => return Ok(bytes),
            Ok(Err(_)) => return Err(BODY_INCOMPLETE.because("The body has broken off.")),
            Err(_) => return Err(STALLED.because("The body has stalled. Nothing happened.")),
        }
    }
    Err(BODY_TOO_LARGE.because(format!("The body is longer than {BYTES_MAX} bytes.")))
}

/// Applies the rules for responses to one that is JSON.
async fn rewrite_response(
    route: &ProxyRoute,
    response: Response<CacheBody>,
) -> Result<Response<CacheBody>, String> {
    if !is_json(response.headers()) {
        return Ok(response);
    }
    let (mut head, body) = response.into_parts();
    let bytes = read_whole(body, BYTES_MAX).await.map_err(|it| it.to_string())?;
    for name in ["content-digest", "content-length", "content-md5", "digest", "etag", "repr-digest"]
    {
        head.headers.remove(name);
    }
    if bytes.is_empty() {
        return Ok(Response::from_parts(head, crate::http_cache::empty()));
    }
    let text = rewrite(&bytes, &route.response_fields)?;
    Ok(Response::from_parts(head, crate::http_cache::body(text)))
}

fn is_json(headers: &HeaderMap) -> bool {
    let types = headers.get_all(CONTENT_TYPE).iter().filter_map(|it| it.to_str().ok());
    let mut types = types.filter_map(|it| it.split(';').next()).map(|it| it.trim().to_lowercase());
    types.any(|it| it.ends_with("/json") || it.ends_with("+json"))
}

/// Applies rules to the fields of a JSON body.
pub fn rewrite(body: &[u8], rules: &[FieldRule]) -> Result<String, String> {
    if depth(body) > DEPTH_MAX {
        return Err(format!("it is nested more than {DEPTH_MAX} deep"));
    }
    let rewritten = from_slice::<Box<RawValue>>(body).and_then(|value| {
        rules.iter().try_fold(value, |value, rule| apply(&value, &rule.field, &rule.action))
    });
    rewritten.map(|it| it.get().to_owned()).map_err(|error| error.to_string())
}

/// Values are kept as text, so that numbers of any size stay as they are.
fn apply(value: &RawValue, field: &str, action: &FieldAction) -> Result<Box<RawValue>, Error> {
    let text = value.get();
    if text.starts_with('[') {
        let items =
            from_str::<Vec<&RawValue>>(text)?.into_iter().map(|it| apply(it, field, action));
        return to_raw_value(&items.collect::<Result<Vec<_>, _>>()?);
    }
    if !text.starts_with('{') {
        let is_set = matches!(action, FieldAction::Set(_));
        let lost = || serde::de::Error::custom(format_args!("{field} has no object to be set in"));
        return if is_set { Err(lost()) } else { Ok(value.to_owned()) };
    }
    let mut object: BTreeMap<String, Box<RawValue>> = from_str(text)?;
    let (name, rest) = field.split_once('.').map_or((field, None), |it| (it.0, Some(it.1)));
    // Some servers read names in any letter case, Go's also `ſ` as `s`.
    let mut take = |name: &str| {
        let fold = |it: &str| it.to_lowercase().to_uppercase();
        let name = fold(name);
        object.extract_if(.., |it, _| fold(it) == name).collect::<Vec<_>>()
    };
    let mut found = take(name);
    match action {
        FieldAction::Set(_) if found.is_empty() => found.push((name.to_owned(), from_str("{}")?)),
        FieldAction::Rename(to) if rest.is_none() && !found.is_empty() => drop(take(to)),
        FieldAction::Remove | FieldAction::Set(_) | FieldAction::Rename(_) => {}
    }
    match (rest, action) {
        (Some(rest), _) => {
            for (name, inner) in found {
                object.insert(name, apply(&inner, rest, action)?);
            }
        }
        (None, FieldAction::Remove) => {}
        (None, FieldAction::Set(new)) => {
            drop(object.insert(name.to_owned(), from_str(new.text())?));
        }
        (None, FieldAction::Rename(to)) => {
            object.extend(found.into_iter().map(|it| (to.clone(), it.1)));
        }
    }
    to_raw_value(&object)
}

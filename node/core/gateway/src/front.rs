//! Front of the gateway, before routing and middleware. It diverts requests to other sites, whose cookies and headers
//! are not ours to change, rewrites the prefix `/v1`, and sheds load, which has to cost little.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::future::ready;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::Router;
use axum::extract::Request;
use axum::http::HeaderValue;
use axum::http::header::CACHE_CONTROL;
use axum::http::request::Parts;
use axum::middleware::Next;
use axum::response::Response;
use entity::Problem;
use entity::route::Access;
use futures::future::BoxFuture;
use tower_service::Service;

use crate::Gateway;
use crate::adapter::{AdapterHandler, AdapterRequest, adapt};
use crate::cors::cors;
use crate::endpoint::Endpoint;
use crate::limiter::{Scope, Visitor};
use crate::middleware::{Arrival, ClaimLabel, Panicked, REQUEST_ID, caught};
use crate::peer::Peer;
use crate::prefix::Prefixes;
use crate::problem::{INTERNAL, respond};

/// The route label in metrics of a request that was shed here.
const SHED: &str = "shed";

/// The outermost service of a node.
#[derive(Clone)]
struct FrontService(Arc<FrontState>);

struct FrontState {
    gateway: Arc<Gateway>,
    claims: Vec<HostClaim>,
    /// The sections of the API without a route of the operator. Requests to the others are shed after routing.
    sheddable: BTreeSet<&'static str>,
    /// The claims behind routing. Their protocols sign or name things by the path, so it stays as it was sent.
    path_claims: Arc<[ProtocolClaim]>,
    prefixes: Prefixes,
    routes: Router,
}

pub(crate) fn before(
    routes: Router,
    gateway: &Arc<Gateway>,
    claims: Vec<HostClaim>,
    path_claims: Arc<[ProtocolClaim]>,
    endpoints: &[Arc<Endpoint>],
    prefixes: Prefixes,
) -> Router {
    let sections = |of_operator| -> BTreeSet<_> {
        let chosen =
            endpoints.iter().filter(|it| (it.route.access == Access::Operator) == of_operator);
        chosen.filter_map(|it| section(it.route.path)).collect()
    };
    let sheddable = &sections(false) - &sections(true);
    let gateway = Arc::clone(gateway);
    let state = FrontState { gateway, claims, sheddable, path_claims, prefixes, routes };
    Router::new().fallback_service(FrontService(Arc::new(state)))
}

/// The first segment of an API path.
fn section(path: &str) -> Option<&str> {
    path.strip_prefix("/v2/")?.split('/').next()
}

impl Service<Request> for FrontService {
    type Response = Response;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: Request) -> Self::Future {
        let state = Arc::clone(&self.0);
        let remote = request.extensions().get();
        if let Some(peer) = remote.map(|it| Peer::of(*it, &state.gateway.trusted_proxies, &request))
            && let Some(host) = &peer.host
            && let Some(at) = state.claims.iter().rposition(|it| (it.is_claimed)(host, &request))
        {
            return Box::pin(async move {
                Ok(serve_host(&state.gateway, &state.claims[at], peer, request).await)
            });
        }
        if let Some(redirect) = crate::plain_port::divert(&request) {
            return Box::pin(ready(Ok(redirect)));
        }
        if let Some(uri) = state.prefixes.rewrite_uri(request.uri()) {
            let (mut head, body) = request.into_parts();
            if !state.path_claims.iter().any(|it| (it.recognises)(&head)) {
                head.uri = uri;
            }
            request = Request::from_parts(head, body);
        }
        if section(request.uri().path()).is_some_and(|it| state.sheddable.contains(it))
            && let Err(problem) = state.gateway.scheduler.check_room()
        {
            return Box::pin(async move {
                let respond = |_| ready(shed(&state.gateway, &problem));
                Ok(cors(&state.gateway.origins, request, respond).await)
            });
        }
        Box::pin(state.routes.clone().call(request))
    }
}

fn shed(gateway: &Gateway, problem: &Problem) -> Response {
    let arrival = Arrival::untraced(gateway);
    gateway.metrics.answered(SHED, problem.class.status, arrival.at.elapsed());
    refuse(problem, arrival)
}

/// An adapter that is chosen by something other than the path, such as a signature.
pub(crate) struct ProtocolClaim {
    pub(crate) name: &'static str,
    pub(crate) recognises: fn(&Parts) -> bool,
    pub(crate) handler: AdapterHandler,
}

/// An adapter for all requests to other hosts than this site.
pub(crate) struct HostClaim {
    pub(crate) name: &'static str,
    pub(crate) is_claimed: Box<IsClaimed>,
    pub(crate) handler: AdapterHandler,
}

type IsClaimed = dyn Fn(&str, &Request) -> bool + Send + Sync;

/// Middleware that gives a request to the first claim that recognises it, and others to the routes.
pub(crate) async fn divert(
    gateway: &Arc<Gateway>,
    claims: &[ProtocolClaim],
    request: Request,
    next: Next,
) -> Response {
    let (head, body) = request.into_parts();
    let claim = claims.iter().find(|it| (it.recognises)(&head));
    let request = Request::from_parts(head, body);
    match claim {
        Some(claim) => {
            let mut response = Box::pin(adapt(claim.name, &claim.handler, gateway, request)).await;
            response.extensions_mut().insert(ClaimLabel(claim.name));
            response
        }
        None => next.run(request).await,
    }
}

/// Serves a request to a claimed host.
async fn serve_host(
    gateway: &Arc<Gateway>,
    claim: &HostClaim,
    peer: Peer,
    mut request: Request,
) -> Response {
    let host = peer.host.clone().unwrap_or_default();
    let arrival = Arrival::new(gateway, Some(request.headers()));
    let (method, uri) = (request.method().clone(), request.uri().clone());
    let visitor = Visitor::new(&peer, request.headers());
    request.extensions_mut().insert(arrival);
    request.extensions_mut().insert(peer);
    request.extensions_mut().insert(visitor.clone());

    let (request, body) = AdapterRequest::of(Arc::clone(gateway), request);
    let response = caught((claim.handler)(AdapterRequest { scope: Scope::All, ..request }, body));
    let response = response.await.unwrap_or_else(|Panicked| {
        Err(INTERNAL.because("Internal error: the request handler panicked. Report its id."))
    });
    let response = response.unwrap_or_else(|problem| {
        let mut response = refuse(&problem, arrival);
        gateway.limiter.write_headers(&visitor, response.headers_mut());
        response
    });
    let status = response.status().as_u16();
    let what = format_args!("{method} {host}{}", uri.path());
    arrival.end_with(gateway, (method.as_str(), claim.name), what, &response);
    gateway.metrics.answered(claim.name, status, arrival.at.elapsed());
    response
}

/// An error response from the node itself, in the same form as for API routes.
pub(crate) fn refuse(problem: &Problem, arrival: Arrival) -> Response {
    let mut response = respond(problem, arrival.trace);
    let trace = HeaderValue::from_str(&arrival.trace.to_string()).expect("digits are ASCII");
    response.headers_mut().insert(REQUEST_ID, trace);
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

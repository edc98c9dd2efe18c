//! Front of the gateway, before routing and middleware. It diverts requests to other sites, whose cookies and headers
//! are not ours to change, rewrites the prefix `/v1`, and sheds load, which has to cost little.
//!
//! It passes a request for a route of a service straight to [`EndpointRoute::respond`]. All others go to axum: those for
//! parts, `HEAD`, and those that have no route.

use std::collections::BTreeSet;
use std::future::ready;
use std::sync::Arc;

use axum::Router;
use axum::body::{Body, HttpBody};
use axum::extract::Request;
use axum::http::header::{CACHE_CONTROL, CONTENT_LENGTH, TRANSFER_ENCODING};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method};
use axum::middleware::Next;
use axum::response::Response;
use entity::Problem;
use entity::route::Access;

use crate::Gateway;
use crate::adapter::{AdapterHandler, AdapterRequest, adapt};
use crate::connections::{
    Connection, PendingResponse, Responder, attach_connection, call_router, pin_in_place,
};
use crate::endpoint::Endpoint;
use crate::limiter::{LimitScope, RequestClient};
use crate::middleware::{ClaimLabel, PanicMarker, REQUEST_ID, RequestArrival, caught, request_id};
use crate::peer::{ForwardedClient, RemoteAddress};
use crate::prefix::PrefixRewriter;
use crate::problem::{INTERNAL, respond};
use crate::route_table::RouteTable;
use crate::serve::EndpointRoute;

/// The route label in metrics of a request that was shed here.
const SHED: &str = "shed";

/// The outermost responder of a node.
struct FrontResponder {
    gateway: Arc<Gateway>,
    claims: Vec<HostClaim>,
    /// The sections of the API without a route of the operator. Requests to the others are shed after routing.
    sheddable: BTreeSet<&'static str>,
    /// The claims behind routing. Their protocols sign or name things by the path, so it stays as it was sent.
    path_claims: Arc<[ProtocolClaim]>,
    prefixes: PrefixRewriter,
    table: RouteTable<EndpointRoute>,
    routes: Router,
}

pub(crate) fn before(
    (table, routes): (RouteTable<EndpointRoute>, Router),
    gateway: &Arc<Gateway>,
    claims: Vec<HostClaim>,
    path_claims: Arc<[ProtocolClaim]>,
    endpoints: &[Arc<Endpoint>],
    prefixes: PrefixRewriter,
) -> Responder {
    let sections = |of_operator| -> BTreeSet<_> {
        let chosen =
            endpoints.iter().filter(|it| (it.route.access == Access::Operator) == of_operator);
        chosen.filter_map(|it| section(it.route.path)).collect()
    };
    let sheddable = &sections(false) - &sections(true);
    let gateway = Arc::clone(gateway);
    let front = Arc::new(FrontResponder {
        gateway,
        claims,
        sheddable,
        path_claims,
        prefixes,
        table,
        routes,
    });
    Responder::new(move |request, remote, connection| front.respond(request, remote, connection))
}

/// The first segment of an API path.
fn section(path: &str) -> Option<&str> {
    path.strip_prefix("/v2/")?.split('/').next()
}

impl FrontResponder {
    fn respond(
        self: &Arc<Self>,
        mut request: Request,
        remote: RemoteAddress,
        connection: &Arc<Connection>,
    ) -> PendingResponse {
        let peer = ForwardedClient::of(remote, &self.gateway.trusted_proxies, &request);
        if let Some(host) = &peer.host
            && let Some(at) = self.claims.iter().rposition(|it| (it.is_claimed)(host, &request))
        {
            attach_connection(&mut request, remote, connection);
            let front = Arc::clone(self);
            return Box::pin(async move {
                serve_host(&front.gateway, &front.claims[at], peer, request).await
            });
        }
        if let Some(redirect) = crate::plain_port::divert(&request) {
            return Box::pin(ready(redirect));
        }
        let (mut head, body) = request.into_parts();
        let is_claimed = |head: &Parts| self.path_claims.iter().any(|it| (it.recognises)(head));
        if let Some(uri) = self.prefixes.rewrite_uri(&head.uri).filter(|_| !is_claimed(&head)) {
            head.uri = uri;
        }
        if section(head.uri.path()).is_some_and(|it| self.sheddable.contains(it))
            && let Err(problem) = self.gateway.scheduler.check_room()
        {
            let cors = self.gateway.origins.decide(&Request::from_parts(head, body));
            let response = cors.preflight().unwrap_or_else(|| shed(&self.gateway, &problem));
            return Box::pin(ready(cors.complete(response)));
        }
        let found = self.table.find(&head.method, head.uri.path()).filter(|_| !is_claimed(&head));
        let mut request = Request::from_parts(head, body);
        if let Some((route, parts)) = found {
            return pin_in_place(|| Arc::clone(route).respond(peer, parts, request));
        }
        attach_connection(&mut request, remote, connection);
        request.extensions_mut().insert(peer);
        call_router(&self.routes, request)
    }
}

fn shed(gateway: &Gateway, problem: &Problem) -> Response {
    let arrival = RequestArrival::untraced(gateway);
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
    pub(crate) is_claimed: Box<ClaimPredicate>,
    pub(crate) handler: AdapterHandler,
}

type ClaimPredicate = dyn Fn(&str, &Request) -> bool + Send + Sync;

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
    peer: ForwardedClient,
    mut request: Request,
) -> Response {
    let host = peer.host.clone().unwrap_or_default();
    let arrival = RequestArrival::new(gateway, Some(request.headers()));
    let (method, uri) = (request.method().clone(), request.uri().clone());
    let visitor = RequestClient::new(&peer, request.headers());
    request.extensions_mut().insert(arrival);
    request.extensions_mut().insert(peer);
    request.extensions_mut().insert(visitor.clone());

    let (request, body) = AdapterRequest::of(Arc::clone(gateway), request);
    let response =
        caught((claim.handler)(AdapterRequest { scope: LimitScope::All, ..request }, body));
    let response = response.await.unwrap_or_else(|PanicMarker| {
        Err(INTERNAL.because("Internal error: the request handler panicked. Report its id."))
    });
    let mut response = response.unwrap_or_else(|problem| {
        let mut response = refuse(&problem, arrival);
        gateway.limiter.write_headers(&visitor, response.headers_mut());
        response
    });
    let status = response.status().as_u16();
    let what = format_args!("{method} {host}{}", uri.path());
    arrival.end_with(gateway, (method.as_str(), claim.name), what, &response);
    gateway.metrics.answered(claim.name, status, arrival.at.elapsed());
    // What follows a successful CONNECT is a tunnel, and no body. Source: RFC 9110, 9.3.6.
    if method == Method::CONNECT && response.status().is_success() && has_body(&response) {
        *response.body_mut() = Body::empty();
    }
    response
}

fn has_body(response: &Response) -> bool {
    [CONTENT_LENGTH, TRANSFER_ENCODING].iter().any(|it| response.headers().contains_key(it))
        || response.body().size_hint().lower() > 0
}

/// An error response from the node itself, in the same form as for API routes.
pub(crate) fn refuse(problem: &Problem, arrival: RequestArrival) -> Response {
    let mut response = respond(problem, arrival.trace);
    response.headers_mut().insert(REQUEST_ID, request_id(arrival.trace));
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

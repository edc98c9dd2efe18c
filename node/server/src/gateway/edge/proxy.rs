//! Middleware in front of the API: requests to the host of an upstream go to the edge cache instead.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Extension, Request, State};
use axum::http::HeaderValue;
use axum::http::header::{CACHE_CONTROL, HeaderName};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use entity::{Problem, ProblemClass};
use http_cache::OriginError;

use crate::gateway::Gateway;
use crate::gateway::envelope::{Arrival, Panicked, REQUEST_ID, caught};
use crate::gateway::limiter::Visitor;
use crate::gateway::peer::{Peer, Remote};
use crate::gateway::problem::{INTERNAL, respond};

/// What metrics call requests to upstreams.
const ROUTE: &str = "upstreams";

/// Names the networks that have forwarded a request (RFC 8586).
const CDN_LOOP: HeaderName = HeaderName::from_static("cdn-loop");

/// How this one is called there.
const LOOP_NAME: &str = "roost";

/// How often a request may pass clusters of roost. One that comes back more often is in a loop.
const PASSES_MAX: usize = 4;

/// The upstream cannot be reached.
const UPSTREAM_UNREACHABLE: ProblemClass =
    ProblemClass { status: 502, code: "upstream_unreachable" };
/// The upstream does not respond in time.
const UPSTREAM_TIMEOUT: ProblemClass = ProblemClass { status: 504, code: "upstream_timeout" };
/// The upstream leads back to this cluster.
const UPSTREAM_LOOP: ProblemClass = ProblemClass { status: 508, code: "upstream_loop" };

/// Puts the edge cache in front of the API, if there are upstreams.
pub(crate) fn in_front_of(router: Router, gateway: Arc<Gateway>) -> Router {
    if !gateway.edge.has_upstreams() {
        return router;
    }
    Router::new().fallback_service(router).layer(from_fn_with_state(gateway, proxy))
}

async fn proxy(
    State(gateway): State<Arc<Gateway>>,
    Extension(remote): Extension<Remote>,
    request: Request,
    next: Next,
) -> Response {
    let peer = Peer::of(remote, &gateway.trusted_proxies, &request);
    if !peer.host.as_deref().is_some_and(|it| gateway.edge.is_upstream(it)) {
        return next.run(request).await;
    }
    let arrival = Arrival::new(&gateway, Some(request.headers()));
    let (method, uri) = (request.method().clone(), request.uri().clone());
    let response = caught(forward(&gateway, request, &peer)).await;
    let response = response.unwrap_or_else(|Panicked| {
        Err(INTERNAL.because("Internal error: the edge cache panicked. Report its id."))
    });
    let response = response.unwrap_or_else(|problem| refuse(&problem, arrival));
    let status = response.status().as_u16();
    let host = peer.host.as_deref().unwrap_or_default();
    arrival.log(format_args!("{method} {host}{}", uri.path()), status);
    gateway.metrics.answered(ROUTE, status, arrival.at.elapsed());
    response
}

/// What the node itself responds, as it does for routes of the API.
fn refuse(problem: &Problem, arrival: Arrival) -> Response {
    let mut response = respond(problem, arrival.trace);
    let trace = HeaderValue::from_str(&arrival.trace.to_string()).expect("digits are ASCII");
    response.headers_mut().insert(REQUEST_ID, trace);
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

async fn forward(
    gateway: &Gateway,
    mut request: Request,
    peer: &Peer,
) -> Result<Response, Problem> {
    let visitor = Visitor::new(peer.address, request.headers());
    let _permit = gateway.limiter.arrive(&visitor, &request).await?;
    let passes = request.headers().get_all(CDN_LOOP).iter().filter(|it| *it == LOOP_NAME).count();
    if passes >= PASSES_MAX {
        return Err(UPSTREAM_LOOP.because("The URL of this upstream leads back to this host."));
    }
    request.headers_mut().append(CDN_LOOP, HeaderValue::from_static(LOOP_NAME));
    gateway.edge.forward(request, peer).await.map_err(|error| match error {
        OriginError::Unreachable(why) => {
            tracing::warn!(host = peer.host, why, "upstream unreachable");
            UPSTREAM_UNREACHABLE
                .because("The server behind this host cannot be reached. Try again later.")
        }
        OriginError::Late => {
            tracing::warn!(host = peer.host, "upstream timeout");
            UPSTREAM_TIMEOUT
                .because("The server behind this host does not respond. Try again later.")
        }
    })
}

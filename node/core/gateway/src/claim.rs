//! Claims: adapters that are chosen by something other than the path, such as a signature or the host.

use std::sync::Arc;

use axum::extract::Request;
use axum::http::HeaderValue;
use axum::http::header::CACHE_CONTROL;
use axum::http::request::Parts;
use axum::middleware::Next;
use axum::response::Response;
use entity::Problem;

use crate::Gateway;
use crate::adapter::{AdapterHandler, AdapterRequest, adapt};
use crate::arrival::ClaimLabel;
use crate::limiter::{Scope, Visitor};
use crate::middleware::{Arrival, Panicked, REQUEST_ID, caught};
use crate::peer::Peer;
use crate::problem::{INTERNAL, respond};

/// An adapter for the requests in which `recognises` finds its protocol.
pub(crate) struct Claim {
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
    claims: &[Claim],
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
pub(crate) async fn serve_host(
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

/// What the node itself responds, as it does for routes of the API.
pub(crate) fn refuse(problem: &Problem, arrival: Arrival) -> Response {
    let mut response = respond(problem, arrival.trace);
    let trace = HeaderValue::from_str(&arrival.trace.to_string()).expect("digits are ASCII");
    response.headers_mut().insert(REQUEST_ID, trace);
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

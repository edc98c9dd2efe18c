//! Middleware for every request: trace id, deadline, panic handler, response headers.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use axum::extract::{Extension, MatchedPath, Request, State};
use axum::http::{HeaderMap, HeaderName, HeaderValue, header};
use axum::middleware::Next;
use axum::response::Response;
use entity::Problem;
use futures::{FutureExt, TryFutureExt};

use crate::Gateway;
pub use crate::arrival::{Arrival, Outcome, Untraced, Waited};
use crate::claim::{Claim, divert};
use crate::consistency::RequestedConsistency;
use crate::cors::{cors, is_cookie_valid};
use crate::limiter::{Visitor, is_of_console};
use crate::peer::{Peer, Remote};
use crate::problem::{HEADER_TOO_LARGE, INTERNAL, respond};
use crate::safety::{asks_for_password, leads_to_password, tls_required};
pub use crate::trace::propagate;

/// Names the trace in every answer, as the logs of all nodes do.
pub const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// The header by which clients notice a restore: positions and cursors from before it are void.
const EPOCH: HeaderName = HeaderName::from_static("roost-epoch");

/// `Content-Security-Policy` of uploaded bytes: as a page they have an origin of their own, run no script and load nothing.
pub const SANDBOX: HeaderValue =
    HeaderValue::from_static("default-src 'none'; style-src 'unsafe-inline'; sandbox");

/// Longest value of one header, in bytes. A token has 122.
pub(crate) const HEADER_BYTES_MAX: usize = 8 * 1024;

type LayerState = (Arc<Gateway>, Arc<[Claim]>);

/// Runs all middleware as one layer: for each request, a layer of axum clones all the layers behind it.
pub(crate) async fn layer(
    State(state): State<Arc<LayerState>>,
    Extension(remote): Extension<Remote>,
    request: Request,
    next: Next,
) -> Response {
    let (gateway, claims) = &*state;
    let (head, body) = request.into_parts();
    // No rule may keep an operator from the page that corrects it. Other protocols and routes may have the same paths.
    let is_console = is_of_console(head.uri.path())
        && head.extensions.get::<MatchedPath>().is_none_or(|it| it.as_str() == "/console")
        && !claims.iter().any(|it| (it.recognises)(&head));
    let request = Request::from_parts(head, body);
    let routes = |request| divert(gateway, claims, request, next);
    cors(&gateway.origins, request, |request| admit(gateway, remote, request, is_console, routes))
        .await
}

/// Lets a request through if it is within its limits, and finishes its answer.
async fn admit<F: Future<Output = Response>>(
    gateway: &Gateway,
    remote: Remote,
    mut request: Request,
    is_free: bool,
    next: impl FnOnce(Request) -> F,
) -> Response {
    let arrival = Arrival::of_request(gateway, &request);
    let (method, path) = (request.method().clone(), request.uri().clone());
    let route = request.extensions().get::<MatchedPath>().cloned();
    let peer = Peer::of(remote, &gateway.trusted_proxies, &request);
    request.extensions_mut().insert(arrival);
    if !is_cookie_valid(request.headers(), &peer) {
        crate::cookie::keep_cross_site(request.headers_mut());
    }
    let visitor = Visitor::new(&peer, request.headers());
    request.extensions_mut().insert(peer);
    request.extensions_mut().insert(visitor.clone());
    let chosen = check(request.headers())
        .and_then(|()| RequestedConsistency::of(gateway, request.headers()));
    let lacks_tls = !gateway.plain_networks.admits(&visitor);
    let (chosen, admitted) = match chosen {
        Ok(_) if lacks_tls && leads_to_password(request.headers()) => (None, Err(tls_required())),
        Ok(chosen) => (chosen, gateway.limiter.arrive(&visitor, &request, is_free).await),
        Err(problem) => (None, Err(problem)),
    };
    let handle = || match &chosen {
        Some(chosen) => chosen.reads.scope(next(request)).left_future(),
        None => next(request).right_future(),
    };
    let mut response = match admitted {
        Err(problem) => respond(&problem, arrival.trace),
        Ok(_permit) => caught(handle()).await.unwrap_or_else(|Panicked| {
            tracing::error!(trace = %arrival.trace, "request handler panicked");
            let problem =
                INTERNAL.because("Internal error: the request handler panicked. Report its id.");
            respond(&problem, arrival.trace)
        }),
    };
    if lacks_tls && asks_for_password(response.headers()) {
        response = respond(&tls_required(), arrival.trace);
    }
    // Without the query string: it may hold secrets.
    let status = response.status().as_u16();
    let named = (method.as_str(), route.as_ref().map_or("", MatchedPath::as_str));
    arrival.end_with(gateway, named, format_args!("{method} {}", path.path()), &response);
    let trace = HeaderValue::from_str(&arrival.trace.to_string()).expect("digits are ASCII");
    let headers = response.headers_mut();
    headers.insert(REQUEST_ID, trace);
    // 1 is that of every cluster that was not restored.
    let incarnation = gateway.client.router().roster().incarnation();
    if incarnation > 1 {
        headers.insert(EPOCH, format!("{incarnation:x}").parse().expect("digits are ASCII"));
    }
    gateway.limiter.write_headers(&visitor, headers);
    chosen.inspect(|it| it.write_headers(gateway, status, headers));
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

fn check(headers: &HeaderMap) -> Result<(), Problem> {
    match headers.iter().find(|(_, value)| value.len() > HEADER_BYTES_MAX) {
        None => Ok(()),
        Some((name, _)) => Err(HEADER_TOO_LARGE
            .because(format!("The header {name} is longer than {HEADER_BYTES_MAX} bytes."))),
    }
}

/// The future panicked.
pub struct Panicked;

/// Yields what `future` does, or that it panicked. It is not polled again then, and what it left half
/// changed goes with it: requests share only channels and semaphores.
pub fn caught<F: Future>(future: F) -> impl Future<Output = Result<F::Output, Panicked>> {
    AssertUnwindSafe(future).catch_unwind().map_err(|_panic| Panicked)
}

//! Front of the gateway, before routing and middleware. It diverts requests to other sites, whose cookies and headers
//! are not ours to change, rewrites the prefix `/v1`, and sheds load, which has to cost little.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::future::ready;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::Router;
use axum::extract::Request;
use axum::response::Response;
use entity::Problem;
use entity::route::Access;
use futures::future::BoxFuture;
use tower_service::Service;

use crate::Gateway;
use crate::arrival::Arrival;
use crate::claim::{Claim, HostClaim, refuse, serve_host};
use crate::cors::cors;
use crate::endpoint::Endpoint;
use crate::peer::Peer;
use crate::prefix::Prefixes;

/// The route of a request that was shed here, in metrics.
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
    path_claims: Arc<[Claim]>,
    prefixes: Prefixes,
    routes: Router,
}

/// Puts the front before the routes.
pub(crate) fn before(
    routes: Router,
    gateway: &Arc<Gateway>,
    claims: Vec<HostClaim>,
    path_claims: Arc<[Claim]>,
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

/// The first name of a path of the API.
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

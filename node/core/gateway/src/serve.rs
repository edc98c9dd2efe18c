//! Request handler for all routes, from the head of a request to its response.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, HttpBody};
use axum::extract::Request;
use axum::http::StatusCode;
use axum::http::header::CONTENT_LENGTH;
use axum::http::request::Parts;
use axum::response::Response;
use base::accounts::api::Token;
use bytes::Bytes;
use entity::route::Access;
use entity::{Caller, Method, Problem};
use runtime::reads::ReadSession;
use tokio::time::{Instant, timeout_at};

use crate::admission::{AdmissionRequest, Credentials};
use crate::authentication::{NOTHING, token_invalid};
use crate::bulk::{self, BulkRequest};
use crate::compression::ResponseCompression;
use crate::endpoint::Endpoint;
use crate::idempotency::{HEADER, IdempotencyKey, UNIQUE_KEY_CHARS_MIN};
use crate::limiter::{LimitScope, RequestClient};
use crate::middleware::{self, ClientWaitTime, RequestArrival, is_console};
use crate::peer::ForwardedClient;
use crate::problem::{NOT_FOUND, TOKEN_INVALID, late, respond, respond_with};
use crate::{Gateway, answer, body, versions};

/// A request whose body takes longer is authenticated again: its session may have ended meanwhile.
const BODY_PROMPT: Duration = Duration::from_millis(100);

/// Its reply is a token, and its request has no secret but the old token and the key.
const REFRESH_PATH: &str = "/v2/me/session/refresh";

/// The names and decoded values of the path parameters; none if one is not UTF-8.
pub(crate) type PathParts = Option<Vec<(String, String)>>;

/// An endpoint at one of its paths.
pub(crate) struct EndpointRoute {
    pub(crate) gateway: Arc<Gateway>,
    pub(crate) endpoint: Arc<Endpoint>,
    pub(crate) path: String,
}

impl EndpointRoute {
    /// Serves a request that no claim recognises. The middleware and [`serve`] are one future.
    pub(crate) async fn respond(
        self: Arc<Self>,
        peer: ForwardedClient,
        parts: PathParts,
        request: Request,
    ) -> Response {
        let (Self { gateway, endpoint, .. }, route) = (&*self, Some(self.path.as_str()));
        let is_free = is_console(request.uri().path(), route);
        let next = |request: Request, arrival: RequestArrival, visitor: RequestClient| {
            serve(gateway, endpoint, arrival, visitor, parts, request)
        };
        let mut response = middleware::run(gateway, &peer, route, is_free, request, next).await;
        if let Some(length) = response.body().size_hint().exact() {
            response.headers_mut().entry(CONTENT_LENGTH).or_insert_with(|| length.into());
        }
        response
    }
}

/// Serves a request that has passed the middleware.
pub(crate) async fn serve(
    gateway: &Arc<Gateway>,
    endpoint: &Arc<Endpoint>,
    arrival: RequestArrival,
    mut visitor: RequestClient,
    parts: PathParts,
    request: Request,
) -> Response {
    let (mut head, body) = request.into_parts();
    if head.method.is_safe() {
        ReadSession::allow_replicas();
    }
    endpoint.take_key(&mut head.headers, &mut visitor);
    let response = attempt(gateway, endpoint, arrival, &visitor, parts, (&head, body)).await;
    let mut response = response.unwrap_or_else(|problem| respond(&problem, arrival.trace));
    if let Some(outcome) = &endpoint.route.outcome {
        response.extensions_mut().insert(ClientWaitTime(outcome.wait.min(arrival.at.elapsed())));
    }
    let (status, took) = (response.status().as_u16(), arrival.waited(&response).at.elapsed());
    gateway.metrics.answered_at(&endpoint.series, endpoint.route.name, status, took);
    response
}

async fn attempt(
    gateway: &Arc<Gateway>,
    endpoint: &Arc<Endpoint>,
    arrival: RequestArrival,
    visitor: &RequestClient,
    parts: PathParts,
    (head, body): (&Parts, Body),
) -> Result<Response, Problem> {
    let access = endpoint.route.access;
    if access != Access::Operator {
        gateway.scheduler.check_room()?;
    }
    let target = endpoint.bare_target();
    let entry = AdmissionRequest { arrival, visitor, target, access, scope: LimitScope::Input };
    let (mut caller, mut has_token_ended) = authorize(gateway, entry, head).await?;
    // A caller with an invalid token learns nothing about its input.
    let conceal = move |problem| if has_token_ended { token_invalid() } else { problem };
    // A path parameter that is not UTF-8 names no resource.
    let parts = parts.ok_or_else(|| conceal(NOT_FOUND.because(NOTHING)))?;
    versions::check(endpoint, &head.headers).map_err(conceal)?;
    if endpoint.has_json_body() && bulk::is_bulk(&head.headers) {
        let bulk = BulkRequest {
            gateway: Arc::clone(gateway),
            endpoint: Arc::clone(endpoint),
            arrival,
            caller,
            visitor: visitor.without_headers(),
            parts,
            key: endpoint.sent_key(&head.headers)?,
            head: head.clone(),
        };
        return Ok(bulk.respond(body));
    }
    let body = read_body(gateway, endpoint, arrival, head, body).await.map_err(conceal)?;
    let input = endpoint.input(parts.into_iter(), head.uri.query().unwrap_or_default(), &body);
    let mut input = input.map_err(conceal)?;
    input.fields.extend(endpoint.header_fields(&head.headers));
    let key = idempotency_key(gateway, endpoint, arrival.deadline, &caller, head, &body).await;
    let key = key.map_err(|it| if it.class.status < 500 { conceal(it) } else { it })?;
    let entry = AdmissionRequest { target: endpoint.target(&input), ..entry };
    if arrival.at.elapsed() >= BODY_PROMPT {
        (caller, has_token_ended) = authorize(gateway, entry, head).await?;
    }
    let mut pass = if has_token_ended {
        // The token may be forged, so it must not count against the limits of the account that it names.
        let entry = AdmissionRequest { access: Access::Anyone, ..entry };
        let mut pass = gateway.enter(entry, Credentials::Authenticated(Caller::Anyone)).await?;
        pass.set_key_of_ended_token(caller, key.ok_or_else(token_invalid)?);
        pass
    } else {
        let mut pass = gateway.enter(entry, Credentials::Authenticated(caller)).await?;
        pass.set_key(key);
        pass
    };
    if head.method == axum::http::Method::HEAD {
        pass.skip_counting();
    }
    let reply = match pass.serve(endpoint, &input).await {
        Ok(reply) => reply,
        Err(failure) => return Ok(respond_with(&failure.problem, failure.effect, arrival.trace)),
    };
    let response = answer::respond(endpoint, arrival.trace, &head.headers, reply)?;
    let mut response = ResponseCompression::of(head).apply(response).await?;
    let may_cache = pass.acts_for.is_none() && response.status() != StatusCode::ACCEPTED;
    if let Some(seconds) = endpoint.route.max_age_seconds.filter(|_| may_cache) {
        answer::allow_caching(response.headers_mut(), pass.caller(), seconds);
    }
    Ok(response)
}

/// The caller of a request, and whether its token is no longer valid. Such a token passes only with an idempotency key:
/// it may retry the request that revoked it.
async fn authorize(
    gateway: &Gateway,
    entry: AdmissionRequest<'_>,
    head: &Parts,
) -> Result<(Caller, bool), Problem> {
    let problem = match gateway.authorize_route(entry, &head.headers).await {
        Ok(caller) => return Ok((caller, false)),
        Err(problem) => problem,
    };
    let key_chars_min = if entry.target.path == REFRESH_PATH { UNIQUE_KEY_CHARS_MIN } else { 1 };
    let may_repeat = problem.class == TOKEN_INVALID
        && entry.access == Access::Account
        && entry.visitor.acts_for.is_none()
        && !head.method.is_safe()
        && head.headers.get(HEADER).is_some_and(|it| it.len() >= key_chars_min)
        && !bulk::is_bulk(&head.headers);
    let token = entry.visitor.token.as_deref().filter(|_| may_repeat);
    let token = token.and_then(|it| it.parse::<Token>().ok()).ok_or(problem)?;
    Ok((Caller::Account(token.user.0), true))
}

async fn read_body(
    gateway: &Gateway,
    endpoint: &Endpoint,
    arrival: RequestArrival,
    head: &Parts,
    body: Body,
) -> Result<Bytes, Problem> {
    let body = body::read_in_time(gateway, arrival, &head.headers, body).await?;
    if endpoint.route.ignores_body {
        return Ok(Bytes::new());
    }
    let is_optional = body.is_empty() && endpoint.may_be_empty();
    if endpoint.has_json_body() && !is_optional {
        body::check_type(&head.headers)?;
    }
    Ok(body)
}

/// The key of the request, if it has one and could change something.
async fn idempotency_key(
    gateway: &Gateway,
    endpoint: &Endpoint,
    deadline: Instant,
    caller: &Caller,
    head: &Parts,
    body: &Bytes,
) -> Result<Option<IdempotencyKey>, Problem> {
    if endpoint.route.method == Method::Get {
        return Ok(None);
    }
    let Some(key) = endpoint.sent_key(&head.headers)? else { return Ok(None) };
    let fingerprint = endpoint.fingerprint(head, body);
    // Boxed to keep the future small for requests without a key.
    let naming = Box::pin(key.of(&gateway.driver, caller, fingerprint));
    timeout_at(deadline, naming).await.unwrap_or_else(|_| Err(late())).map(Some)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each request allocates and touches this future. Box what only few requests await.
    #[test]
    fn the_future_of_a_request_is_small() {
        fn bytes<A, B, C, D, F>(_: &impl Fn(A, B, C, D) -> F) -> usize {
            size_of::<F>()
        }
        let bytes = bytes(&EndpointRoute::respond);
        assert!(bytes <= 6 * 1024, "{bytes}");
    }
}

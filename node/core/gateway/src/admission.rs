//! Admission: the one function by which a request of any protocol reaches the services.
//!
//! [`Gateway::enter`] authenticates it and applies the rate limits. The [`Pass`] that it returns runs operations as the
//! caller, under the trace and the deadline of the request.

use std::net::IpAddr;
use std::sync::Arc;

use axum::extract::MatchedPath;
use axum::http::{Extensions, HeaderMap, Method, Uri};
use base::accounts::api::{SessionId, Token};
use base::accounts::log_in::SESSION_PATHS;
use base::limits::network::Network;
use cluster::request::Trace;
use entity::digest::sha256;
use entity::reply::Reply;
use entity::route::{Access, RouteInput};
use entity::{Caller, Permission, Problem, RequestContext};
use futures::future::BoxFuture;
use serde_json::Map;
use tokio::time::{Instant, timeout_at};

use crate::Gateway;
use crate::audit::AuditActor;
use crate::connections::pin_in_place;
use crate::delegation::{audited, unsupported};
use crate::driver::{AnyReply, RequestScope, StartOperation, after, erase, typed};
use crate::endpoint::Endpoint;
use crate::idempotency::IdempotencyKey;
use crate::keys::{ApiKey, check_key, is_key, scope_missing};
use crate::limiter::{LimitScope, RateLimitPermit, RequestClient};
use crate::middleware::RequestArrival;
use crate::problem::{ProblemEffect, RouteFailure, TOKEN_EXPIRED, late};
use crate::safety::{has_password, tls_required};
use crate::scheduler::{OperationWeight, SchedulerFlow};

/// A request before its admission.
#[derive(Clone, Copy, Debug)]
pub struct AdmissionRequest<'a> {
    pub arrival: RequestArrival,
    pub visitor: &'a RequestClient,
    /// The target that the `routes` of rate limits are matched against.
    pub target: LimitTarget<'a>,
    pub access: Access,
    /// The rate limits that have not been applied to it yet.
    pub scope: LimitScope,
}

/// The target of a request, as rate limits see it.
#[derive(Clone, Copy, Debug)]
pub struct LimitTarget<'a> {
    pub method: &'a str,
    /// The path of the route, or else of the request.
    pub path: &'a str,
    /// The field `handle` of the input.
    pub handle: Option<&'a str>,
}

#[derive(Clone, Debug)]
pub enum Credentials<'a> {
    /// A bearer token or the session cookie in these headers, or neither.
    Headers(&'a HeaderMap),
    /// A token that the protocol carries in its own way.
    Token(&'a str),
    /// A protocol-specific key that the adapter has verified. Its account has to be active. Rate limits by `token`
    /// count by this key.
    Key(&'a str, Caller),
    /// The caller that the authenticator has found for the connection, or for the head of the request.
    Authenticated(Caller),
    /// The response is the same for everyone. A valid token in these headers only selects whose rate limits apply.
    Public(&'a HeaderMap),
}

/// An admitted request. It counts against concurrency limits until this is dropped.
#[derive(Debug)]
pub struct Pass {
    gateway: Arc<Gateway>,
    pub(crate) request_scope: RequestScope,
    key: Option<Box<ApiKey>>,
    /// The external id of the caller, if a server acts for it.
    pub(crate) acts_for: Option<Arc<str>>,
    /// The caller's session, on the routes that take it.
    session: Option<SessionId>,
    token: Option<Arc<str>>,
    address: IpAddr,
    is_bulk: bool,
    takes_passwords: bool,
    _permit: RateLimitPermit,
}

impl Gateway {
    /// Authenticates a request, checks its access, and applies the rate limits.
    ///
    /// # Errors
    ///
    /// 401, 403 or 404 for a caller without access, 429 for a rate limit, 503 or 504 if a token cannot be verified now.
    /// Nothing has happened.
    pub async fn enter(
        self: &Arc<Self>,
        entry: AdmissionRequest<'_>,
        credentials: Credentials<'_>,
    ) -> Result<Pass, Problem> {
        let AdmissionRequest { arrival, visitor, target, scope, .. } = entry;
        let keyed = credentials.key().map(|it| visitor.with_token(it));
        let is_public = matches!(credentials, Credentials::Public(_));
        let (caller, key) = self.authorize(entry, credentials).await?;
        let visitor = keyed.as_ref().unwrap_or(visitor);
        let permit = self.limiter.admit(visitor, target, &caller, scope).await?;

        let caller = if is_public { Caller::Anyone } else { caller };
        let RequestArrival { deadline, trace, .. } = arrival;
        let request_scope = RequestScope { caller, key: None, deadline, trace, is_counted: true };
        let token = visitor.token.as_deref().filter(|_| SESSION_PATHS.contains(&target.path));
        Ok(Pass {
            gateway: Arc::clone(self),
            request_scope,
            key,
            acts_for: visitor.acts_for.clone().filter(|_| !is_public),
            session: token.and_then(|it| Some(it.parse::<Token>().ok()?.session)),
            token: visitor.token.clone(),
            address: visitor.address,
            is_bulk: arrival.is_bulk,
            takes_passwords: self.plain_networks.admits(visitor),
            _permit: permit,
        })
    }

    /// Finds the caller and the key of a request, and checks its access: the part of [`Gateway::enter`] that needs no
    /// input.
    ///
    /// # Errors
    ///
    /// As [`Gateway::enter`], except for rate limits.
    pub async fn authorize(
        &self,
        entry: AdmissionRequest<'_>,
        credentials: Credentials<'_>,
    ) -> Result<(Caller, Option<Box<ApiKey>>), Problem> {
        if entry.visitor.acts_for.is_some() && !matches!(credentials, Credentials::Public(_)) {
            let Credentials::Authenticated(caller) = credentials else { return Err(unsupported()) };
            return Ok((caller, Box::pin(self.delegate_key(entry)).await?));
        }
        let token = match credentials {
            Credentials::Token(token) => Some(token),
            Credentials::Headers(_) | Credentials::Authenticated(_) => {
                entry.visitor.token.as_deref()
            }
            Credentials::Key(..) | Credentials::Public(_) => None,
        };
        if let Some(secret) = token.filter(|it| is_key(it)) {
            let key = Box::pin(self.keys().verify(secret)).await?;
            return Ok((self.caller_of_key(entry, &key)?, Some(Box::new(key))));
        }
        let caller = match credentials {
            Credentials::Authenticated(caller) => caller,
            // Boxed to keep the future small for WebSocket requests, which are already authenticated.
            Credentials::Headers(_)
            | Credentials::Token(_)
            | Credentials::Key(..)
            | Credentials::Public(_) => Box::pin(self.caller(entry, credentials)).await?,
        };
        self.authenticator.check(entry.access, &caller)?;
        Ok((caller, None))
    }

    /// A key is the operator within its scopes, and anonymous on the routes for everyone.
    fn caller_of_key(&self, entry: AdmissionRequest<'_>, key: &ApiKey) -> Result<Caller, Problem> {
        let declared = self.declarations().permission(entry.target);
        let permission = declared.unwrap_or(Permission::ALL);
        let caller = if permission.admits(&key.scopes, entry.target.method, None) {
            Caller::Operator
        } else if declared.is_some() || entry.access == Access::Operator {
            return Err(scope_missing(&permission));
        } else {
            Caller::Anyone
        };
        self.authenticator.check(entry.access, &caller).map(|()| caller)
    }

    /// Authenticates the head of a request, before its body is read.
    pub(crate) async fn authenticate(
        &self,
        headers: &HeaderMap,
        access: Access,
        arrival: RequestArrival,
    ) -> Result<Caller, Problem> {
        let admitting = self.authenticator.admit(headers, access, arrival.trace);
        timeout_at(arrival.deadline, admitting).await.unwrap_or_else(|_| Err(late()))
    }

    async fn caller(
        &self,
        entry: AdmissionRequest<'_>,
        credentials: Credentials<'_>,
    ) -> Result<Caller, Problem> {
        let AdmissionRequest { arrival, target, access, .. } = entry;
        match credentials {
            Credentials::Headers(headers) => self.authenticate(headers, access, arrival).await,
            Credentials::Token(token) => {
                let identifying = self.authenticator.identify(token, arrival.trace);
                timeout_at(arrival.deadline, identifying).await.unwrap_or_else(|_| Err(late()))
            }
            Credentials::Key(_, caller) => {
                let verifying = self.authenticator.verify_key_owner(&caller, arrival.trace);
                timeout_at(arrival.deadline, verifying).await.unwrap_or_else(|_| Err(late()))?;
                Ok(caller)
            }
            Credentials::Authenticated(caller) => Ok(caller),
            // The token may belong to an upstream, or have expired.
            Credentials::Public(headers) if self.limiter.counts_accounts(target) => {
                Ok(self.authenticate(headers, access, arrival).await.unwrap_or(Caller::Anyone))
            }
            Credentials::Public(_) => Ok(Caller::Anyone),
        }
    }
}

impl<'a> AdmissionRequest<'a> {
    /// An HTTP request that has passed the middleware, with the extensions that it got there.
    pub fn of(
        method: &'a Method,
        uri: &'a Uri,
        extensions: &'a Extensions,
        access: Access,
    ) -> Self {
        const PUT: &str = "the middleware has put it there";
        let (arrival, visitor) = (*extensions.get().expect(PUT), extensions.get().expect(PUT));
        let route = extensions.get::<MatchedPath>().map(MatchedPath::as_str);
        let target = LimitTarget::of(method, uri, route);
        Self { arrival, visitor, target, access, scope: LimitScope::Input }
    }
}

impl<'a> LimitTarget<'a> {
    /// The target of an HTTP request, with the pattern that its path has matched. `GET` routes also serve `HEAD`.
    pub(crate) fn of(method: &'a Method, uri: &'a Uri, route: Option<&'a str>) -> Self {
        let route = route.map(|it| it.strip_suffix('/').filter(|it| !it.is_empty()).unwrap_or(it));
        let method = if method == Method::HEAD { "GET" } else { method.as_str() };
        Self { method, path: route.unwrap_or_else(|| uri.path()), handle: None }
    }
}

impl Credentials<'_> {
    /// The key that rate limits by `token` count, if it is not in the usual headers.
    fn key(&self) -> Option<&str> {
        match self {
            Self::Token(key) | Self::Key(key, _) => Some(key),
            Self::Headers(_) | Self::Authenticated(_) | Self::Public(_) => None,
        }
    }
}

impl Pass {
    pub fn caller(&self) -> &Caller {
        &self.request_scope.caller
    }

    /// The API key that authenticated the request.
    pub fn key(&self) -> Option<&ApiKey> {
        self.key.as_deref()
    }

    /// Identifies the request in the logs of all nodes.
    pub fn trace(&self) -> Trace {
        self.request_scope.trace
    }

    pub fn deadline(&self) -> Instant {
        self.request_scope.deadline
    }

    /// Sets the idempotency key of its next operation, so that a retry gets the first reply and has no second effect.
    pub fn set_key(&mut self, key: Option<IdempotencyKey>) {
        self.request_scope.key = key.map(|it| {
            let visitor = (*self.caller() == Caller::Anyone).then_some(self.address);
            let token = self.token.as_ref().filter(|_| matches!(self.caller(), Caller::Account(_)));
            let token = token.map(|it| sha256(it.as_bytes()));
            IdempotencyKey { visitor, token, ..it.held_by(self) }
        });
    }

    /// Lets an anonymous request replay the request that revoked its own token, such as a logout, and nothing else.
    pub(crate) fn set_key_of_ended_token(&mut self, caller: Caller, key: IdempotencyKey) {
        self.request_scope.caller = caller;
        self.set_key(Some(IdempotencyKey { has_token_ended: true, ..key }));
    }

    /// Finds the caller of a request that entered with [`Credentials::Public`], once its response turns out to depend on
    /// the caller. With a token that is refused it stays anonymous.
    ///
    /// # Errors
    ///
    /// 503 or 504 if the token cannot be verified now.
    pub async fn identify(&mut self, headers: &HeaderMap) -> Result<(), Problem> {
        match self.authenticate_anew(headers).await {
            Ok(caller) => self.request_scope.caller = caller,
            Err(problem) if problem.class.status >= 500 => return Err(problem),
            Err(_refused) => {}
        }
        Ok(())
    }

    /// Verifies the token in `headers` now, with a deadline of its own: a session may end while a body streams.
    ///
    /// # Errors
    ///
    /// The token is refused, or cannot be verified now.
    pub async fn authenticate_anew(&self, headers: &HeaderMap) -> Result<Caller, Problem> {
        let arrival = RequestArrival::of(&self.gateway, self.trace(), 0);
        self.gateway.authenticate(headers, Access::Anyone, arrival).await
    }

    /// As [`Pass::authenticate_anew`], after an upload that cannot be resumed. A user's token may have expired meanwhile.
    ///
    /// # Errors
    ///
    /// The token is revoked, the account is not active, or neither can be verified now.
    pub async fn verify_after_upload(&self, headers: &HeaderMap) -> Result<(), Problem> {
        match self.authenticate_anew(headers).await {
            Err(problem) if problem.class != TOKEN_EXPIRED || self.key.is_some() => Err(problem),
            Ok(_) if self.acts_for.is_none() => Ok(()),
            Ok(_) | Err(_) => {
                self.gateway.authenticator.verify_key_owner(self.caller(), self.trace()).await
            }
        }
    }

    pub(crate) fn author(&self) -> AuditActor<'_> {
        let (key, acts_for) = (self.key(), self.acts_for.as_deref());
        AuditActor { key, acts_for, address: self.address, trace: self.trace() }
    }

    /// Disables the counting commands of its operations, such as for the visit of a link.
    pub(crate) fn skip_counting(&mut self) {
        self.request_scope.is_counted = false;
    }

    /// Resets the deadline to a full request timeout from now.
    pub(crate) fn renew_deadline(&mut self) {
        self.request_scope.deadline = Instant::now() + self.gateway.request_timeout;
    }

    /// Runs a route as the caller. A change by an operator, or by a server for a user, is recorded in the audit log.
    ///
    /// # Errors
    ///
    /// As [`Pass::run`]; 403 if the key is for another resource, a claim is missing, or a password has come without TLS;
    /// 503 if the change cannot be recorded.
    pub async fn serve(
        &self,
        endpoint: &Endpoint,
        input: &RouteInput,
    ) -> Result<Reply, RouteFailure> {
        let route = &endpoint.route;
        if route.refuses_visitors && *self.caller() == Caller::Anyone {
            return Err(self.gateway.authenticator.unauthenticated().into());
        }
        if !self.takes_passwords && has_password(route.path, input) {
            return Err(tls_required().into());
        }
        if route.claims.is_empty() && route.later_outcome().is_none() {
            return Ok(self.run_route(endpoint, input).await?);
        }
        // Boxed to keep the future small for other routes.
        Box::pin(self.serve_in_stages(endpoint, input)).await
    }

    /// Fills in the claims, runs the route, and reads the outcome of the work that it has begun.
    async fn serve_in_stages(
        &self,
        endpoint: &Endpoint,
        input: &RouteInput,
    ) -> Result<Reply, RouteFailure> {
        let route = &endpoint.route;
        let claimed = if route.claims.is_empty() {
            None
        } else {
            Some(self.with_claims(endpoint, input).await?)
        };
        let input = claimed.as_ref().unwrap_or(input);
        let reply = self.run_route(endpoint, input).await?;
        let Some(outcome) = route.later_outcome() else { return Ok(reply) };

        // The request has had its turn in the scheduler. Its key would store a 202, and hide the result from repeats.
        let scope = RequestScope { key: None, ..self.request_scope.clone() };
        let reading = self
            .gateway
            .driver
            .run(&scope, |cx| async move { Ok((outcome.read)(route, input, &cx)?.await) });
        // The outer problem is that of a step, and the inner one that of the work.
        let read = reading.await.unwrap_or_else(|problem| Err(after(problem, 1)));
        read.map_err(|problem| RouteFailure { problem, effect: ProblemEffect::Unknown })
    }

    async fn with_claims(
        &self,
        endpoint: &Endpoint,
        input: &RouteInput,
    ) -> Result<RouteInput, Problem> {
        let claims = match self.token.as_deref() {
            Some(token) => {
                let verifying = self.gateway.authenticator.claims(token, self.caller());
                timeout_at(self.deadline(), verifying).await.unwrap_or_else(|_| Err(late()))?
            }
            None => Map::new(),
        };
        endpoint.with_claims(input.clone(), &claims)
    }

    async fn run_route(&self, endpoint: &Endpoint, input: &RouteInput) -> Result<Reply, Problem> {
        if self.request_scope.caller == Caller::Operator || self.acts_for.is_some() {
            return pin_in_place(|| self.serve_operator(endpoint, input)).await;
        }
        let takes_session = matches!(
            (endpoint.route.service, endpoint.route.method),
            ("accounts", _) | ("notifications", entity::Method::Post)
        );
        let with_session = self.session.filter(|_| takes_session).map(|it| {
            let mut input = input.clone();
            input.fields.insert("session".to_owned(), it.to_string().into());
            input
        });
        let input = with_session.as_ref().unwrap_or(input);
        let start = erase(|cx| async move { endpoint.run(input, &cx).await });
        typed(self.schedule(weight_of(endpoint), start)).await
    }

    async fn serve_operator(
        &self,
        endpoint: &Endpoint,
        input: &RouteInput,
    ) -> Result<Reply, Problem> {
        let (route, gateway) = (&endpoint.route, &self.gateway);
        // The path of a public route may contain a token.
        let hides_path = route.access != Access::Operator;
        let permission = route.permission.unwrap_or(Permission { hides_path, ..Permission::ALL });
        let permission = if self.acts_for.is_some() { audited(route) } else { permission };
        let resource = permission.resource.map(|it| input.path[it].as_str());
        if let Some(key) = self.key() {
            check_key(key, &permission, route.method.name(), resource)?;
        }
        gateway.check_limit(endpoint, input)?;
        let start = erase(|cx| async move { endpoint.run(input, &cx).await });
        let running = typed(self.schedule_anew(weight_of(endpoint), Some(self.deadline()), start));
        let (recorder, named) = (&gateway.recorder, (route.name, route.path));
        let is_read = route.method == entity::Method::Get;
        let recording = if is_read {
            recorder.begin_read(self.author(), named, permission, input).await?
        } else {
            recorder.begin(self.author(), named, permission, input).await?
        };
        let result = match self.key().zip(self.token.as_deref()).filter(|_| is_read) {
            // A long poll ends when its key becomes invalid.
            Some((key, secret)) => tokio::select! {
                biased;
                problem = Box::pin(gateway.keys().ended(key, secret)) => Err(problem),
                result = running => result,
            },
            None => running.await,
        };
        if let Some(recording) = recording {
            let json = result
                .as_ref()
                .map(|it| if let Reply::Json(it) = it { it.as_str() } else { "null" });
            Box::pin(recording.end(json)).await;
        }
        result
    }

    /// Runs an operation as the caller, when it is that caller's turn.
    pub fn run<'a, T: Send + 'static, F: Future<Output = Result<T, Problem>> + Send + 'a>(
        &'a self,
        operation: impl Fn(RequestContext) -> F + Send + Sync + 'a,
    ) -> impl Future<Output = Result<T, Problem>> + Send + 'a {
        typed(self.schedule(OperationWeight::Write, erase(operation)))
    }

    fn schedule<'a>(
        &'a self,
        weight: OperationWeight,
        start: Box<StartOperation<'a>>,
    ) -> OperationFuture<'a> {
        pin_in_place(move || async move {
            let begin = || self.gateway.driver.run_erased(&self.request_scope, &*start);
            self.gateway.scheduler.run(self.flow(), weight, Some(self.deadline()), begin).await
        })
    }

    fn flow(&self) -> SchedulerFlow {
        match (self.key(), self.caller()) {
            _ if self.is_bulk => SchedulerFlow::Bulk(Network::of_client(self.address)),
            _ if self.request_scope.key.as_ref().is_some_and(|it| it.has_token_ended) => {
                SchedulerFlow::Address(Network::of_client(self.address))
            }
            (Some(key), _) => SchedulerFlow::Key(key.id),
            (None, Caller::Account(id)) => SchedulerFlow::Account(*id),
            (None, Caller::Operator) => SchedulerFlow::Operator,
            (None, Caller::Anyone | Caller::Entity(_) | Caller::Itself) => {
                SchedulerFlow::Address(Network::of_client(self.address))
            }
        }
    }

    /// Runs an operation as the caller, with a deadline of its own: after a body that streams, or a long poll.
    pub fn run_anew<'a, T: Send + 'static, F: Future<Output = Result<T, Problem>> + Send + 'a>(
        &'a self,
        operation: impl Fn(RequestContext) -> F + Send + Sync + 'a,
    ) -> impl Future<Output = Result<T, Problem>> + Send + 'a {
        typed(self.schedule_anew(OperationWeight::Write, None, erase(operation)))
    }

    /// Waits for the scheduler until `turn_until`. The request timeout begins after that.
    fn schedule_anew<'a>(
        &'a self,
        weight: OperationWeight,
        turn_until: Option<Instant>,
        start: Box<StartOperation<'a>>,
    ) -> OperationFuture<'a> {
        let begin = move || async move {
            let deadline = Instant::now() + self.gateway.request_timeout;
            let request_scope = RequestScope { deadline, ..self.request_scope.clone() };
            self.gateway.driver.run_erased(&request_scope, &*start).await
        };
        pin_in_place(move || self.gateway.scheduler.run(self.flow(), weight, turn_until, begin))
    }

    /// Like [`Pass::run_anew`], for slow handlers. Retries for a leader until `retry_until`, and waits until `deadline`
    /// for one that confirms that it is working on the request.
    pub fn run_long<'a, T: Send + 'static, F: Future<Output = Result<T, Problem>> + Send + 'a>(
        &'a self,
        retry_until: Instant,
        deadline: Instant,
        operation: impl Fn(RequestContext) -> F + Send + Sync + 'a,
    ) -> impl Future<Output = Result<T, Problem>> + Send + 'a {
        typed(self.schedule_long(retry_until, deadline, erase(operation)))
    }

    fn schedule_long<'a>(
        &'a self,
        retry_until: Instant,
        deadline: Instant,
        start: Box<StartOperation<'a>>,
    ) -> OperationFuture<'a> {
        Box::pin(async move {
            let (mut driver, request_scope) = (
                self.gateway.driver.clone(),
                RequestScope { deadline, ..self.request_scope.clone() },
            );
            driver.client = driver.client.retried_for(retry_until - Instant::now());
            let begin = || driver.run_erased(&request_scope, &*start);
            self.gateway.scheduler.run(self.flow(), OperationWeight::Write, None, begin).await
        })
    }
}

type OperationFuture<'a> = BoxFuture<'a, Result<AnyReply, Problem>>;

fn weight_of(endpoint: &Endpoint) -> OperationWeight {
    if endpoint.route.method == entity::Method::Get {
        OperationWeight::Read
    } else {
        OperationWeight::Write
    }
}

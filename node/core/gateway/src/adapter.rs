//! Adapters: request handlers of other protocols on the port of the gateway.
//!
//! An adapter translates. It enters through [admission](crate::admission) and runs operations of services, as routes do.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::response::Response;
use axum::routing::MethodFilter;
use bytes::Bytes;
use entity::route::{Access, RouteInput};
use entity::{Permission, Problem};
use futures::future::BoxFuture;

use crate::admission::{AdmissionRequest, Credentials, Pass};
use crate::connections::Connection;
use crate::delegation::{self, DelegatedAccount};
use crate::limiter::LimitScope;
use crate::middleware::RequestArrival;
use crate::peer::ForwardedClient;
use crate::problem::respond;
use crate::{Gateway, body};

/// The name and path of an adapter.
#[derive(Clone, Copy, Debug)]
pub struct Adapter {
    /// Its label in metrics.
    pub name: &'static str,
    pub method: MethodFilter,
    /// Its path, in axum's syntax.
    pub path: &'static str,
}

/// A request to an adapter, without its body. It has a trace and a deadline, and is not authenticated yet.
#[derive(Debug)]
pub struct AdapterRequest {
    pub gateway: Arc<Gateway>,
    pub arrival: RequestArrival,
    /// Signals the shutdown of the server.
    pub connection: Arc<Connection>,
    /// The client, as trusted proxies name it.
    pub peer: ForwardedClient,
    pub head: Parts,
    /// The rate limits that have not been applied to it yet.
    pub(crate) scope: LimitScope,
}

pub(crate) type AdapterHandler = Arc<
    dyn Fn(AdapterRequest, Body) -> BoxFuture<'static, Result<Response, Problem>> + Send + Sync,
>;

impl AdapterRequest {
    /// Splits a request that has passed the middleware.
    pub(crate) fn of(gateway: Arc<Gateway>, request: Request) -> (Self, Body) {
        const PUT: &str = "the listener and the middleware have put it there";
        let (mut head, body) = request.into_parts();
        let arrival = *head.extensions.get().expect(PUT);
        let connection = head.extensions.remove().expect(PUT);
        let peer = head.extensions.remove().expect(PUT);
        (Self { gateway, arrival, connection, peer, head, scope: LimitScope::Input }, body)
    }

    /// Authenticates the request, and applies the rate limits.
    pub async fn enter(
        &self,
        access: Access,
        credentials: Credentials<'_>,
    ) -> Result<Pass, Problem> {
        let Parts { method, uri, extensions, .. } = &self.head;
        let entry = AdmissionRequest {
            scope: self.scope,
            ..AdmissionRequest::of(method, uri, extensions, access)
        };
        let delegator = extensions.get::<DelegatedAccount>();
        let credentials =
            delegator.map_or(credentials, |it| Credentials::Authenticated(it.0.clone()));
        self.gateway.enter(entry, credentials).await
    }

    /// Runs the work of an admitted request, and records it in the audit log as its permission requires.
    ///
    /// # Errors
    ///
    /// Those of `work`; 503 if the request cannot be recorded, and then `work` is not started.
    pub async fn audit<T>(
        &self,
        pass: &Pass,
        (at, permission): (Adapter, Permission),
        input: &RouteInput,
        work: impl Future<Output = Result<T, Problem>>,
    ) -> Result<T, Problem> {
        let (recorder, named) = (&self.gateway.recorder, (at.name, at.path));
        let recording = if self.head.method.is_safe() {
            recorder.begin_read(pass.author(), named, permission, input).await?
        } else {
            recorder.begin(pass.author(), named, permission, input).await?
        };
        let result = work.await;
        if let Some(recording) = recording {
            recording.end(result.as_ref().map(|_| "null")).await;
        }
        result
    }

    /// Reads its body, within the default size and time limits.
    pub async fn read(&self, body: Body) -> Result<Bytes, Problem> {
        body::read_in_time(&self.gateway, self.arrival, &self.head.headers, body).await
    }

    /// Reads its body, with a protocol-specific size limit. Admit the request first.
    pub async fn read_at_most(&self, body: Body, bytes_max: usize) -> Result<Bytes, Problem> {
        body::read_until(self.arrival, &self.head.headers, body, bytes_max).await
    }
}

/// Serves a request with an adapter, and counts it in the metrics.
pub(crate) async fn adapt(
    name: &'static str,
    handler: &AdapterHandler,
    gateway: &Arc<Gateway>,
    request: Request,
) -> Response {
    let (request, body) = AdapterRequest::of(Arc::clone(gateway), request);
    let arrival = request.arrival;
    let is_delegated = request.head.headers.contains_key(delegation::HEADER)
        && gateway.declarations().delegable.contains(name);
    let response = if is_delegated {
        Box::pin(delegation::adapt(name, handler, request, body)).await
    } else {
        handler(request, body).await
    };
    let response = response.unwrap_or_else(|problem| respond(&problem, arrival.trace));
    let took = arrival.waited(&response).at.elapsed();
    gateway.metrics.answered(name, response.status().as_u16(), took);
    response
}

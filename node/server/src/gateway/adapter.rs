//! Adapters: protocols of others on the port of the gateway, each at a path of its own.
//!
//! An adapter translates. It authenticates with [`Gateway::authenticator`], and runs operations of services with
//! [`Gateway::driver`], as routes do.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Extension, Request, State};
use axum::http::request::Parts;
use axum::response::Response;
use axum::routing::{MethodFilter, MethodRouter, on};
use bytes::Bytes;
use entity::Problem;
use futures::future::BoxFuture;

use super::envelope::Arrival;
use super::hall::Connection;
use super::peer::Peer;
use super::{Gateway, body, media, realtime, socket, sqs, tus, videos};

/// A protocol of others.
#[derive(Clone, Copy)]
pub(crate) struct Adapter {
    /// What metrics call it.
    pub(crate) name: &'static str,
    pub(crate) method: MethodFilter,
    pub(crate) path: &'static str,
    pub(crate) serve: fn(AdapterRequest, Body) -> BoxFuture<'static, Response>,
}

/// All adapters, in the order of their names.
pub(crate) const ADAPTERS: [Adapter; 10] = [
    socket::EMULATION,
    media::SHOW,
    videos::SHOW,
    socket::HTTP_STREAM,
    realtime::SERVER_API,
    socket::SSE,
    sqs::ADAPTER,
    tus::COLLECTION,
    tus::UPLOAD,
    media::UPLOAD,
];

/// A request to an adapter. It has a trace and a deadline, and has passed what all requests pass.
pub(crate) struct AdapterRequest {
    pub(crate) gateway: Arc<Gateway>,
    pub(crate) arrival: Arrival,
    /// Tells when the server stops.
    pub(crate) connection: Arc<Connection>,
    /// The client, as trusted proxies tell it.
    pub(crate) peer: Peer,
    pub(crate) head: Parts,
}

impl AdapterRequest {
    /// Reads its body, within the limits of size and time of all requests.
    pub(crate) async fn read(&self, body: Body) -> Result<Bytes, Problem> {
        body::read_in_time(&self.gateway, self.arrival, &self.head.headers, body).await
    }
}

/// Leads to an adapter, and counts its requests.
pub(crate) fn adapting(adapter: Adapter) -> MethodRouter<Arc<Gateway>> {
    on(
        adapter.method,
        async move |State(gateway): State<Arc<Gateway>>,
                    Extension(arrival): Extension<Arrival>,
                    Extension(connection): Extension<Arc<Connection>>,
                    Extension(peer): Extension<Peer>,
                    request: Request| {
            let metrics = Arc::clone(&gateway);
            let (head, body) = request.into_parts();
            let request = AdapterRequest { gateway, arrival, connection, peer, head };
            let response = (adapter.serve)(request, body).await;
            let took = arrival.waited(&response).at.elapsed();
            metrics.metrics.answered(adapter.name, response.status().as_u16(), took);
            response
        },
    )
}

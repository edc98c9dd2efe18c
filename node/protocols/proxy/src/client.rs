//! HTTP client for upstreams: bodies stream both ways, connections are kept, redirects are not followed.

use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::http::{Request, Response, Uri, Version};
use boot::trust::trusting;
use futures::FutureExt;
use futures::stream::try_unfold;
use http_body_util::{BodyExt, StreamBody};
use http_cache::{Body, BodyError, Origin, OriginError};
use hyper::rt::Executor;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioTimer;
use tasks::NodeContext;
use tokio::time::timeout;

use crate::upstreams::{Upstream, Upstreams};

/// How long an upstream may take to accept a connection.
const CONNECT_MAX: Duration = Duration::from_secs(5);

/// How long it may take from the request to the headers of its response.
const FIRST_BYTE_MAX: Duration = Duration::from_mins(1);

/// How long it may pause within a body.
const PAUSE_MAX: Duration = Duration::from_mins(1);

/// How long a connection without requests is kept: less than web servers do, which would close it under a request.
const IDLE_MAX: Duration = Duration::from_secs(30);

/// Sends requests to upstreams.
pub(crate) struct UpstreamClient(Client<HttpsConnector<HttpConnector>, Body>);

/// Connections are tasks of the node.
#[derive(Clone)]
struct Tasks(NodeContext);

impl<F: Future<Output: Send> + Send + 'static> Executor<F> for Tasks {
    fn execute(&self, future: F) {
        self.0.spawn(future);
    }
}

impl UpstreamClient {
    pub(crate) fn new(context: &NodeContext) -> Self {
        let mut connector = HttpConnector::new();
        connector.enforce_http(false);
        connector.set_nodelay(true);
        connector.set_connect_timeout(Some(CONNECT_MAX));
        let connector = HttpsConnectorBuilder::new()
            .with_tls_config(trusting(&[]).expect("public authorities are sound"))
            .https_or_http()
            .enable_http1()
            .wrap_connector(connector);
        let client = Client::builder(Tasks(context.clone()))
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE_MAX)
            .build(connector);
        Self(client)
    }

    /// The way to each upstream, by its host.
    pub(crate) fn origins(self, upstreams: &Upstreams) -> BTreeMap<String, Origin> {
        let client = Arc::new(self);
        let origin = |upstream: &Upstream| -> Origin {
            let (client, upstream) = (Arc::clone(&client), Arc::new(upstream.clone()));
            Arc::new(move |request| {
                let (client, upstream) = (Arc::clone(&client), Arc::clone(&upstream));
                async move { client.send(&upstream, request).await }.boxed()
            })
        };
        upstreams.iter().map(|(host, it)| (host.to_owned(), origin(it))).collect()
    }

    async fn send(
        &self,
        upstream: &Upstream,
        mut request: Request<Body>,
    ) -> Result<Response<Body>, OriginError> {
        let mut parts = request.uri().clone().into_parts();
        parts.scheme = Some(upstream.scheme.clone());
        parts.authority = Some(upstream.authority.clone());
        let wrong = |error: &dyn Error| OriginError::Unreachable(error.to_string());
        *request.uri_mut() = Uri::from_parts(parts).map_err(|error| wrong(&error))?;
        *request.version_mut() = Version::HTTP_11;
        match timeout(FIRST_BYTE_MAX, self.0.request(request)).await {
            Ok(Ok(response)) => {
                Ok(response.map(|it| with_read_timeout(it.map_err(Into::into).boxed_unsync())))
            }
            Ok(Err(error)) => Err(failure(&error)),
            Err(_elapsed) => Err(OriginError::Late),
        }
    }
}

/// The last cause is what a person wants to know.
fn failure(error: &(dyn Error + 'static)) -> OriginError {
    let io = error.downcast_ref::<io::Error>();
    if io.is_some_and(|it| it.kind() == io::ErrorKind::TimedOut) {
        return OriginError::Late;
    }
    error.source().map_or_else(|| OriginError::Unreachable(error.to_string()), failure)
}

/// A body that ends with an error when it pauses for too long.
fn with_read_timeout(body: Body) -> Body {
    let frames = try_unfold(body, |mut body| async {
        match timeout(PAUSE_MAX, body.frame()).await {
            Ok(None) => Ok(None),
            Ok(Some(frame)) => Ok(Some((frame?, body))),
            Err(_elapsed) => Err(BodyError::from("the upstream has paused for too long")),
        }
    });
    StreamBody::new(frames).boxed_unsync()
}

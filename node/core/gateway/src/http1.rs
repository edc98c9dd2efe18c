//! HTTP/1.1 connections: one request after another, in the task of the connection.

use std::convert::Infallible;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;

use axum::Router;
use axum::body::{Body, HttpBody};
use axum::http::header::{CONNECTION, EXPECT};
use axum::http::{HeaderMap, HeaderValue, Request, Response, Version};
use futures::future::BoxFuture;
use hyper::body::Incoming;
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use tasks::Shared;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::mpsc;
use tower_service::Service;

use crate::bodies::LingeringBody;
use crate::connections::{Connection, HEAD_BYTES_MAX};
use crate::keep_alive::KeepAlive;
use crate::peer::Remote;
use crate::stream::{ClientStream, StreamState};

/// Largest body of a refused request that is discarded to keep the connection.
const DISCARDED_BYTES_MAX: u64 = 1 << 20;

/// State shared by the requests of one connection.
struct Http1Connection {
    connection: Arc<Connection>,
    remote: Remote,
    router: Shared<Router>,
    state: Arc<Shared<StreamState>>,
    drains: mpsc::UnboundedSender<BoxFuture<'static, ()>>,
}

/// Serves a connection until it is upgraded, one side ends it, or the server stops.
pub(crate) async fn serve<S>(
    stream: ClientStream<S>,
    remote: Remote,
    router: Router,
    connection: Arc<Connection>,
    keep_alive: KeepAlive,
) where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let (drains, mut draining) = mpsc::unbounded_channel();
    let (router, state) = (Shared::new(router), Arc::clone(&stream.state));
    let requests = Arc::new(Http1Connection { connection, remote, router, state, drains });
    let service = service_fn(|request| respond(Arc::clone(&requests), request));
    let mut builder = Builder::new();
    builder.max_header_size(HEAD_BYTES_MAX);
    keep_alive.guard(&mut builder, Arc::clone(&stream.state));
    let mut serving = pin!(builder.serve_connection(TokioIo::new(stream), service).with_upgrades());
    let discard = async {
        while let Some(drain) = draining.recv().await {
            drain.await;
        }
    };
    // A connection that breaks is the client's business.
    tokio::select! {
        biased;
        broken = serving.as_mut() => broken.unwrap_or_default(),
        () = requests.connection.ended() => {
            drop(draining);
            serving.as_mut().graceful_shutdown();
            serving.await.ok();
        }
        () = requests.connection.finished() => {}
        () = discard => {}
    }
}

fn respond(
    requests: Arc<Http1Connection>,
    request: Request<Incoming>,
) -> impl Future<Output = Result<Response<Body>, Infallible>> + Send + use<> {
    let body_bytes = request.body().size_hint().exact();
    let may_upgrade = request.extensions().get::<OnUpgrade>().is_some();
    requests.state.with(|it| it.position.parsed(body_bytes.filter(|_| !may_upgrade)));

    let expects_continue = request.headers().contains_key(EXPECT);
    let takes_hints = request.version() == Version::HTTP_11;
    let mut request = request.map(|body| match body_bytes {
        Some(0) => Body::empty(),
        Some(1..=DISCARDED_BYTES_MAX) if !expects_continue => {
            Body::new(LingeringBody::new(Body::new(body), requests.drains.clone()).starting_now())
        }
        _ => Body::new(body),
    });
    request.extensions_mut().insert(Arc::clone(&requests.connection));
    request.extensions_mut().insert(requests.remote);
    async move {
        let Http1Connection { connection, router, state, .. } = &*requests;
        let hint = |headers: HeaderMap| {
            if takes_hints {
                state.with(|it| it.queue_hint(&headers));
            }
        };
        let mut handler = pin!(router.with(|it| it.call(request)));
        let mut response =
            poll_fn(|cx| connection.poll_handler(handler.as_mut(), cx, hint)).await?;
        poll_fn(|cx| state.with(|it| it.poll_hinted(cx))).await;
        // After a refusal such a client may send its body or its next request, and they cannot be told apart.
        if expects_continue && response.status().as_u16() >= 300 {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        Ok(response)
    }
}

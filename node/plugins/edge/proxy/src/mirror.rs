//! Mirrors: a request is copied while it streams to its server, and the copy is sent when it is whole.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use axum::http::request::Parts;
use axum::http::{Request, Response};
use http_body_util::BodyExt;
use hyper::body::{Body as HttpBody, Bytes, Frame, SizeHint};

use crate::backend::{ProxyRequestBody, UpstreamBackend};
use crate::balancer::BalancingStrategy;
use crate::http_cache::{BodyError, CacheBody};
use crate::routes::CompiledProxyRoute;

/// Longest body that is mirrored, in bytes: it is held in memory.
const BYTES_MAX: u64 = 64 * 1024;

/// A body that fills the copy of its request.
struct MirrorTee {
    body: CacheBody,
    length: u64,
    copy: Option<MirroredBody>,
}

struct MirroredBody {
    backend: Arc<UpstreamBackend>,
    selection: BalancingStrategy,
    head: Parts,
    body: Vec<u8>,
}

/// Mirrors a request, and returns the body for its own server.
pub(crate) fn mirror(
    route: &CompiledProxyRoute,
    original: &Parts,
    body: CacheBody,
    selection: BalancingStrategy,
) -> CacheBody {
    let Some(length) = body.size_hint().exact().filter(|it| *it <= BYTES_MAX) else { return body };
    // Without the extensions: nothing that the mirror says may reach the client.
    let mut head = Request::new(()).into_parts().0;
    (head.method, head.uri, head.headers) =
        (original.method.clone(), original.uri.clone(), original.headers.clone());
    route.rewrite(&mut head.uri);
    let copy =
        MirroredBody { backend: Arc::clone(&route.backend), selection, head, body: Vec::new() };
    if length == 0 {
        copy.send();
        return body;
    }
    MirrorTee { body, length, copy: Some(copy) }.boxed_unsync()
}

impl MirroredBody {
    /// Sends it in the background, and counts the status of its response.
    fn send(self) {
        let Self { backend, selection, head, body } = self;
        let node = Arc::clone(&backend.node);
        node.client.supervisor().spawn("proxy.mirrors", async move {
            let Some(mirror) = &backend.upstream.release.mirror else { return };
            let upload = ProxyRequestBody::new(crate::http_cache::body(Bytes::from(body)));
            let response = backend.send(&head, &upload, &mirror.version, selection).await;
            backend
                .node
                .traffic
                .mirrored(&backend.upstream.name, response.ok().as_ref().map(Response::status));
        });
    }
}

impl HttpBody for MirrorTee {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let Self { body, length, copy } = self.get_mut();
        let frame = ready!(Pin::new(body).poll_frame(cx));
        if let Some(Ok(frame)) = &frame
            && let Some((copy, data)) = copy.as_mut().zip(frame.data_ref())
        {
            copy.body.extend_from_slice(data);
        }
        if let Some(whole) = copy.take_if(|it| it.body.len() as u64 >= *length) {
            whole.send();
        }
        Poll::Ready(frame)
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }
}

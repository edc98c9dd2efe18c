//! Responder: the function that answers the requests of a connection.

use std::pin::Pin;
use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::response::Response;
use futures::future::BoxFuture;
use tower_service::Service;

use crate::connections::Connection;
use crate::peer::Remote;

/// Answers HTTP requests: the front of a gateway, or an axum router. Clones share state.
#[derive(Clone)]
pub struct Responder(Arc<RespondFn>);

type RespondFn = dyn Fn(Request, Remote, &Arc<Connection>) -> PendingResponse + Send + Sync;

/// Boxed, so that an idle connection holds no room for a request.
pub type PendingResponse = BoxFuture<'static, Response>;

impl Responder {
    pub fn new(
        respond: impl Fn(Request, Remote, &Arc<Connection>) -> PendingResponse + Send + Sync + 'static,
    ) -> Self {
        Self(Arc::new(respond))
    }

    pub fn respond(
        &self,
        request: Request,
        remote: Remote,
        connection: &Arc<Connection>,
    ) -> PendingResponse {
        (self.0)(request, remote, connection)
    }
}

impl From<Router> for Responder {
    fn from(router: Router) -> Self {
        Self::new(move |mut request, remote, connection| {
            attach_connection(&mut request, remote, connection);
            call_router(&router, request)
        })
    }
}

/// Puts the connection into the extensions of a request, where adapters and axum handlers find it.
pub(crate) fn attach_connection(
    request: &mut Request,
    remote: Remote,
    connection: &Arc<Connection>,
) {
    request.extensions_mut().insert(Arc::clone(connection));
    request.extensions_mut().insert(remote);
}

pub(crate) fn call_router(router: &Router, request: Request) -> PendingResponse {
    let responding = router.clone().call(request);
    Box::pin(async move {
        let Ok(response) = responding.await;
        response
    })
}

/// As `Box::pin`, for a large future. It allocates first, so that the compiler need not copy the future from the stack.
pub(crate) fn pin_in_place<F>(future: impl FnOnce() -> F) -> Pin<Box<F>> {
    Box::into_pin(Box::write(Box::new_uninit(), future()))
}

//! S3 adapter: requests that are signed for S3, whatever their path.
//!
//! The crate `s3` serves them. Their paths are buckets and keys, so they never reach the router.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Extension, Request, State};
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use base::accounts::api::UserId;
use cluster::request::Trace;
use entity::route::Access;
use entity::{Caller, Problem};
use futures::FutureExt;
use s3::{Service, Tokens, is_s3};

use super::Gateway;
use super::authentication::Authenticator;
use super::envelope::Arrival;

/// What metrics call the adapter.
const NAME: &str = "S3";

/// The adapter with what it needs of the gateway.
#[derive(Clone, Debug)]
pub(super) struct S3 {
    service: Service,
    gateway: Arc<Gateway>,
}

impl S3 {
    /// `None`: the gateway has no object storage.
    pub(super) fn new(gateway: &Arc<Gateway>) -> Option<Self> {
        let objects = gateway.objects.clone()?;
        let authenticator = gateway.authenticator.clone();
        let tokens: Tokens = Arc::new(move |token| {
            let authenticator = authenticator.clone();
            async move { identify(&authenticator, &token).await }.boxed()
        });
        Some(Self { service: Service::new(objects, tokens), gateway: Arc::clone(gateway) })
    }
}

async fn identify(authenticator: &Authenticator, token: &str) -> Result<UserId, Problem> {
    let caller = authenticator.identify(token, Trace::default()).await?;
    Authenticator::check(Access::Account, &caller)?;
    match caller {
        Caller::Account(account) => Ok(UserId(account)),
        Caller::Anyone | Caller::Operator | Caller::Entity(_) | Caller::Itself => {
            unreachable!("only accounts are admitted")
        }
    }
}

/// Middleware that serves requests of S3, and passes others on.
pub(super) async fn divert(
    State(adapter): State<Option<S3>>,
    Extension(arrival): Extension<Arrival>,
    request: Request,
    next: Next,
) -> Response {
    let (head, body) = request.into_parts();
    let Some(adapter) = adapter.filter(|_| is_s3(&head)) else {
        return next.run(Request::from_parts(head, body)).await;
    };
    let request = Request::from_parts(head, s3::Body::http_body_unsync(body));
    let response = match adapter.service.serve(request).await {
        Ok(response) => response.map(Body::new),
        Err(error) => {
            tracing::debug!(trace = %arrival.trace, ?error, "a request of S3 broke off");
            StatusCode::BAD_REQUEST.into_response()
        }
    };
    let status = response.status().as_u16();
    adapter.gateway.metrics.answered(NAME, status, arrival.at.elapsed());
    response
}

//! The service. It cannot be made without access control.

use std::fmt;
use std::sync::Arc;

use base::accounts::api::UserId;
use blobs::ObjectClient;
use entity::Problem;
use files::objects::api::{AccessKeyId, CorsRule, ReadBucket, StorageId};
use futures::future::BoxFuture;
use http::{Request, Response, StatusCode};
use s3s::service::{S3Service, S3ServiceBuilder};
use s3s::{Body, HttpError};

use crate::access::Gate;
use crate::backend::Backend;
use crate::cors::CrossOrigin;

/// Finds the account that a token of a session belongs to: it can be used as an access key id, and as its secret.
pub type Tokens = Arc<dyn Fn(String) -> BoxFuture<'static, Result<UserId, Problem>> + Send + Sync>;

/// Serves requests of S3. Clones share state.
#[derive(Clone)]
pub struct Service {
    inner: S3Service,
    objects: ObjectClient,
    tokens: Tokens,
}

impl fmt::Debug for Service {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Service")
    }
}

impl Service {
    /// Serves the objects of all accounts, each to the holders of its keys.
    pub fn new(objects: ObjectClient, tokens: Tokens) -> Self {
        let gate = Gate::new(objects.clone(), Arc::clone(&tokens));
        let mut builder = S3ServiceBuilder::new(Backend { objects: objects.clone() });
        // Without these two everything would be open to everyone.
        builder.set_auth(gate.clone());
        builder.set_access(gate);
        Self { inner: builder.build(), objects, tokens }
    }

    /// Serves a request.
    ///
    /// # Errors
    ///
    /// The connection has to be closed.
    pub async fn serve(&self, request: Request<Body>) -> Result<Response<Body>, HttpError> {
        let (head, body) = request.into_parts();
        let asked = CrossOrigin::of(&head);
        let rules = match &asked {
            Some(asked) => self.cors_rules(asked).await,
            None => Vec::new(),
        };
        if let Some(asked) = asked.as_ref().filter(|it| it.is_preflight) {
            let mut response = Response::new(Body::empty());
            if !asked.answer(&rules, response.headers_mut()) {
                *response.status_mut() = StatusCode::FORBIDDEN;
            }
            return Ok(response);
        }
        let mut response = self.inner.call(Request::from_parts(head, body)).await?;
        if let Some(asked) = asked {
            asked.answer(&rules, response.headers_mut());
        }
        Ok(response)
    }

    /// The CORS rules of the bucket that a page asks for. What cannot be found allows nothing.
    async fn cors_rules(&self, asked: &CrossOrigin) -> Vec<CorsRule> {
        let owner = match asked.access_key.parse::<AccessKeyId>() {
            Ok(id) => Some(id.owner),
            Err(_) => (self.tokens)(asked.access_key.clone()).await.ok(),
        };
        let Some(owner) = owner else { return Vec::new() };
        let read = ReadBucket { bucket: asked.bucket.clone() };
        let found = self.objects.ask_recent(StorageId(owner), read).await;
        found.map_or_else(|_| Vec::new(), |it| it.rules.cors)
    }
}

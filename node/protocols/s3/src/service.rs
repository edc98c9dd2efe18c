//! The service. It cannot be made without access control.

use std::sync::Arc;

use blobs::ObjectClient;
use files::objects::api::{AccessKeyId, CorsRule, ReadBucket, StorageId};
use gateway::Gateway;
use http::{Request, Response, StatusCode};
use s3s::service::{S3Service, S3ServiceBuilder};
use s3s::{Body, HttpError};

use crate::access::Gate;
use crate::backend::Dispatcher;
use crate::cors::CrossOrigin;

/// Serves requests of S3.
pub(crate) struct Service {
    inner: S3Service,
    objects: ObjectClient,
    gate: Gate,
}

impl Service {
    /// Serves the objects of all accounts, each to those who have one of its keys.
    pub(crate) fn new(objects: ObjectClient, gateway: Arc<Gateway>) -> Self {
        let gate = Gate::new(objects.clone(), gateway);
        let mut builder = S3ServiceBuilder::new(Dispatcher);
        // Without these two everything would be open to everyone.
        builder.set_auth(gate.clone());
        builder.set_access(gate.clone());
        Self { inner: builder.build(), objects, gate }
    }

    /// Serves a request.
    ///
    /// # Errors
    ///
    /// The connection has to be closed.
    pub(crate) async fn serve(&self, request: Request<Body>) -> Result<Response<Body>, HttpError> {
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
            Err(_) => self.gate.account(&asked.access_key).await,
        };
        let Some(owner) = owner else { return Vec::new() };
        let read = ReadBucket { bucket: asked.bucket.clone() };
        let found = self.objects.ask_recent(StorageId(owner), read).await;
        found.map_or_else(|_| Vec::new(), |it| it.rules.cors)
    }
}

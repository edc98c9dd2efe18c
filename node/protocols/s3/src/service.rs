//! The service. It cannot be made without access control.

use std::sync::Arc;

use blobs::ObjectClient;
use cluster::request::Trace;
use files::objects::api::{AccessKeyId, CorsRule, ReadBucket, StorageId};
use gateway::Gateway;
use http::request::Parts;
use http::{Request, Response, StatusCode, header};
use s3s::config::{S3Config, StaticConfigProvider};
use s3s::service::{S3Service, S3ServiceBuilder};
use s3s::{Body, HttpError, S3Error, S3Result, s3_error};

use crate::access::{Gate, Presigned};
use crate::amend::amend;
use crate::backend::Dispatcher;
use crate::cors::CrossOrigin;
use crate::form::Form;
use crate::public::Anonymous;
use crate::requests::{access_key, is_form, is_signed};
use crate::second_pass::SecondPass;
use crate::signed;
use crate::text::{parameter, read_query};

/// Largest file of a form, in bytes: `s3s` holds it in memory.
const FORM_FILE_BYTES_MAX: u64 = 128 << 20;

/// Serves requests of S3.
pub(crate) struct Service {
    inner: S3Service,
    objects: ObjectClient,
    gate: Gate,
}

impl Service {
    /// Serves the objects of all accounts, each to those who have one of its keys, or as its policies allow.
    pub(crate) fn new(objects: ObjectClient, gateway: Arc<Gateway>) -> Self {
        let gate = Gate::new(objects.clone(), gateway);
        let guarded = || {
            let mut builder = S3ServiceBuilder::new(Dispatcher);
            // Without these two everything would be open to everyone.
            builder.set_auth(gate.clone());
            builder.set_access(gate.clone());
            builder
        };
        let (mut builder, mut config) = (guarded(), S3Config::default());
        config.post_object_max_file_size = FORM_FILE_BYTES_MAX;
        builder.set_config(Arc::new(StaticConfigProvider::new(Arc::new(config))));
        builder.set_route(SecondPass(guarded().build()));
        Self { inner: builder.build(), objects, gate }
    }

    /// Serves a request.
    ///
    /// # Errors
    ///
    /// The connection has to be closed.
    pub(crate) async fn serve(
        &self,
        mut head: Parts,
        body: axum::body::Body,
        trace: Trace,
    ) -> Result<Response<Body>, HttpError> {
        let query = read_query(head.uri.query().unwrap_or_default());
        let prepared = match &query {
            Some(query) => self.prepare(&mut head, query, body).await,
            None => Err(s3_error!(InvalidURI)),
        };
        let asked = CrossOrigin::of(&head);
        let rules = match &asked {
            Some(asked) => self.cors_rules(&head, &asked.bucket).await,
            None => Vec::new(),
        };
        if let Some(asked) = asked.as_ref().filter(|it| it.is_preflight) {
            let mut response = Response::new(Body::empty());
            if !asked.answer(&rules, response.headers_mut()) {
                *response.status_mut() = StatusCode::FORBIDDEN;
            }
            return Ok(response);
        }
        let mut response = match prepared {
            Ok(body) => {
                self.inner.call(Request::from_parts(head, Body::http_body_unsync(body))).await?
            }
            Err(error) => error
                .to_http_response()
                .map_err(|it: S3Error| HttpError::from_std_error(it.into()))?,
        };
        amend(&mut response, trace, query.is_some_and(|it| parameter(&it, "attributes").is_some()));
        if let Some(asked) = asked {
            asked.answer(&rules, response.headers_mut());
        }
        Ok(response)
    }

    /// Brings a request into the form in which `s3s` reads all of it.
    async fn prepare(
        &self,
        head: &mut Parts,
        query: &[(String, String)],
        body: axum::body::Body,
    ) -> S3Result<axum::body::Body> {
        let is_link =
            ["Signature", "X-Amz-Signature"].iter().any(|it| parameter(query, it).is_some());
        if is_link || is_form(head) {
            head.extensions.insert(Presigned);
        }
        if is_form(head) {
            let (form, body) = Form::read(head, body).await?;
            head.extensions.insert(form);
            return Ok(body);
        }
        match Anonymous::of(head).filter(|_| !is_signed(head)) {
            Some(_) if !head.method.is_safe() => {
                return Err(s3_error!(AccessDenied, "Sign the request with an access key."));
            }
            Some((anonymous, uri)) => {
                head.uri = uri;
                head.headers.remove(header::AUTHORIZATION);
                head.extensions.insert(anonymous);
            }
            None => signed::prepare(head, query, self.objects.client().now())?,
        }
        Ok(body)
    }

    /// The CORS rules of the bucket that a page asks for. What cannot be found allows nothing.
    async fn cors_rules(&self, head: &Parts, bucket: &str) -> Vec<CorsRule> {
        let of_form = head.extensions.get().and_then(Form::access_key).map(str::to_owned);
        let owner = match (head.extensions.get(), of_form.or_else(|| access_key(head))) {
            (Some(Anonymous(owner)), _) => Some(owner.0),
            (None, Some(key)) => match key.parse::<AccessKeyId>() {
                Ok(id) => Some(id.owner),
                Err(_) => match self.gate.find(&key).await {
                    Ok(None) => self.gate.account(&key).await.ok(),
                    found => found.ok().flatten().map(|it| it.0),
                },
            },
            (None, None) => None,
        };
        let Some(owner) = owner else { return Vec::new() };
        let read = ReadBucket { bucket: bucket.to_owned() };
        let found = self.objects.ask_recent(StorageId(owner), read).await;
        found.map_or_else(|_| Vec::new(), |it| it.rules.cors)
    }
}

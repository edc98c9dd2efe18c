//! The service. It cannot be made without access control.

use std::sync::Arc;

use blobs::ObjectClient;
use cluster::request::Trace;
use files::objects::api::{AccessKeyId, CorsRule, ReadBucket, StorageId};
use gateway::Gateway;
use http::request::Parts;
use http::{Method, Request, Response, StatusCode, header};
use s3s::config::{S3Config, StaticConfigProvider};
use s3s::service::{S3Service, S3ServiceBuilder};
use s3s::{Body, HttpError, S3Error, S3Result, s3_error};

use crate::access::{Presigned, S3Authorizer};
use crate::amend::amend;
use crate::backend::Dispatcher;
use crate::cors::CrossOrigin;
use crate::form::{FIELD_BYTES_MAX, FIELDS_BYTES_MAX, HELD_BYTES_MAX, PostForm, StreamedForm};
use crate::public::AnonymousRequest;
use crate::requests::{access_key, is_form, is_signed};
use crate::second_pass::SecondPass;
use crate::signed::{self, SignedInQuery};
use crate::text::{parameter, read_query};

/// Largest signed chunk of an upload, in bytes: `s3s` holds it in memory until it has verified it. SDKs send 64 or 128 KiB.
const CHUNK_BYTES_MAX: usize = 16 << 20;

/// The settings of `s3s`.
fn config() -> S3Config {
    let mut config = S3Config::default();
    config.aws_chunked_stream_max_chunk_size = CHUNK_BYTES_MAX;
    // For links and forms. `signed` refuses it in a header.
    config.enable_sig_v2 = true;
    // Version 2 does not sign `x-id`, so the holder of a link could choose another operation.
    config.operation_id_routing = false;
    // Uploads are streamed, and the quota of the account limits them. The second pass limits other bodies.
    config.put_object_max_size = None;
    config.custom_route_max_body_size = None;
    config.post_object_max_file_size = HELD_BYTES_MAX;
    config.form_max_field_size = FIELD_BYTES_MAX;
    // The name of the file may have doubled them.
    config.form_max_fields_size = 2 * FIELDS_BYTES_MAX;
    config
}

/// A builder of `s3s` with access control.
fn guarded(gate: &S3Authorizer, config: S3Config) -> S3ServiceBuilder {
    let mut builder = S3ServiceBuilder::new(Dispatcher);
    // Without these two everything would be open to everyone.
    builder.set_auth(gate.clone());
    builder.set_access(gate.clone());
    builder.set_config(Arc::new(StaticConfigProvider::new(Arc::new(config))));
    builder
}

/// The service of `s3s` that a request passes first.
fn first_pass(gate: &S3Authorizer, settings: S3Config) -> S3Service {
    let mut builder = guarded(gate, settings);
    builder.set_route(SecondPass(guarded(gate, config()).build()));
    builder.build()
}

/// Serves requests of S3.
pub(crate) struct S3HttpService {
    inner: S3Service,
    objects: ObjectClient,
    gate: S3Authorizer,
}

impl S3HttpService {
    /// Serves the objects of all accounts, each to those who have one of its keys, or as its policies allow.
    pub(crate) fn new(objects: ObjectClient, gateway: Arc<Gateway>) -> Self {
        let gate = S3Authorizer::new(objects.clone(), gateway);
        Self { inner: first_pass(&gate, config()), objects, gate }
    }

    /// The service for a prepared request. `s3s` has no settings for a single request, so one that needs some gets its own.
    fn inner(&self, head: &Parts) -> S3Service {
        if head.extensions.get::<StreamedForm>().is_some() {
            let mut config = config();
            config.post_object_max_file_size = u64::MAX;
            return first_pass(&self.gate, config);
        }
        let Some(SignedInQuery(names)) = head.extensions.get() else { return self.inner.clone() };
        let mut config = config();
        config.unsigned_amz_header_allowlist.clone_from(names);
        first_pass(&self.gate, config)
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
                let inner = self.inner(&head);
                inner.call(Request::from_parts(head, Body::http_body_unsync(body))).await?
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
            let (form, body) = PostForm::read(head, body).await?;
            head.extensions.insert(form);
            return Ok(body);
        }
        match AnonymousRequest::of(head).filter(|_| !is_signed(head)) {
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
        // `s3s` takes more spellings for a form than `is_form` does, and would read one that nobody has checked.
        let mut kinds = head.headers.get_all(header::CONTENT_TYPE).iter();
        if head.method == Method::POST
            && kinds
                .any(|it| it.as_bytes().to_ascii_lowercase().starts_with(b"multipart/form-data"))
        {
            return Err(s3_error!(
                MethodNotAllowed,
                "Post a form to its bucket, as multipart/form-data."
            ));
        }
        Ok(body)
    }

    /// The CORS rules of the bucket that a page asks for. What cannot be found allows nothing.
    async fn cors_rules(&self, head: &Parts, bucket: &str) -> Vec<CorsRule> {
        let of_form = head.extensions.get().and_then(PostForm::access_key).map(str::to_owned);
        let owner = match (head.extensions.get(), of_form.or_else(|| access_key(head))) {
            (Some(AnonymousRequest(owner)), _) => Some(owner.0),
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

//! The service. It cannot be made without access control.

use std::sync::Arc;
use std::time::Duration;

use blobs::ObjectClient;
use cluster::request::Trace;
use entity::Time;
use files::objects::api::{AccessKeyId, CorsRule, ReadBucket, StorageId};
use gateway::Gateway;
use http::request::Parts;
use http::{HeaderName, HeaderValue, Method, Request, Response, StatusCode, header};
use s3s::config::{S3Config, StaticConfigProvider};
use s3s::service::{S3Service, S3ServiceBuilder};
use s3s::{Body, HttpError, S3Error, S3Result, s3_error};

use crate::access::{AnonymousRequest, PresignedMarker, S3Authorizer};
use crate::amend::amend;
use crate::backend::S3Dispatcher;
use crate::cors::CrossOrigin;
use crate::form::{FIELD_BYTES_MAX, FIELDS_BYTES_MAX, HELD_BYTES_MAX, PostForm, StreamedForm};
use crate::requests::{access_key, is_form, is_signed, is_signed_v2};
use crate::second_pass::SecondPass;
use crate::text::{parameter, read_query};

/// Largest signed chunk of an upload, in bytes: `s3s` holds it in memory until it has verified it. SDKs send 64 or 128 KiB.
const CHUNK_BYTES_MAX: usize = 16 << 20;

/// The settings of `s3s`.
fn config() -> S3Config {
    let mut config = S3Config::default();
    config.aws_chunked_stream_max_chunk_size = CHUNK_BYTES_MAX;
    // Version 2 is for presigned URLs and forms. `prepare` refuses it in a header.
    config.enable_sig_v2 = true;
    // Version 2 does not sign `x-id`, so the holder of a link could choose another operation.
    config.operation_id_routing = false;
    // Uploads are streamed, and the quota of the account limits them. The second pass limits other bodies.
    config.put_object_max_size = None;
    config.custom_route_max_body_size = None;
    config.post_object_max_file_size = HELD_BYTES_MAX;
    config.form_max_field_size = FIELD_BYTES_MAX;
    // Substituting the file name may have doubled the size of the fields.
    config.form_max_fields_size = 2 * FIELDS_BYTES_MAX;
    config
}

/// A builder of `s3s` with access control.
fn guarded(gate: &S3Authorizer, config: S3Config) -> S3ServiceBuilder {
    let mut builder = S3ServiceBuilder::new(S3Dispatcher);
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
            head.extensions.insert(PresignedMarker);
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
            None => prepare(head, query, self.objects.client().now())?,
        }
        // `s3s` takes more spellings for a form than `is_form` does, and would read one that was not checked.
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

    /// The CORS rules of the bucket that a page requests. An unknown bucket allows nothing.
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

// Scope of a signature. `s3s` verifies it; which headers and links may come with it is decided here.

/// Longest time that a presigned URL is valid: a week. Source: S3.
const LINK_TTL_MAX: Duration = Duration::from_hours(7 * 24);

/// Parameters of a link of version 4 that belong to its signature.
const OF_SIGNATURE: [&str; 8] = [
    "x-amz-algorithm",
    "x-amz-content-sha256",
    "x-amz-credential",
    "x-amz-date",
    "x-amz-expires",
    "x-amz-security-token",
    "x-amz-signature",
    "x-amz-signedheaders",
];

/// The checksum of no bytes. The SDK for JavaScript adds it to every link, whatever is uploaded later.
const EMPTY_CHECKSUM: (&str, &str) = ("x-amz-checksum-crc32", "AAAAAA==");

/// The `x-amz-` headers of a request that its signed query repeats. `s3s` would refuse them as not signed.
#[derive(Clone)]
pub(crate) struct SignedInQuery(pub(crate) Vec<String>);

/// Refuses what the signature does not cover, and turns the headers that a link has in its query into headers.
/// The forms of signatures are tried in the order in which `s3s` tries them.
///
/// # Errors
///
/// Also for a link that lasts longer than a week.
pub fn prepare(head: &mut Parts, query: &[(String, String)], now: Time) -> S3Result<()> {
    let seconds =
        |name| parameter(query, name).and_then(|it| it.parse().ok()).map(Duration::from_secs);
    if parameter(query, "Signature").is_some() {
        check_ttl(seconds("Expires").map(|it| it.saturating_sub(now.since(Time(0)))))?;
        // Version 2 signs these as headers, wherever they are sent.
        return hoist(head, query, |name, _| {
            name.starts_with("x-amz-") || ["content-md5", "content-type"].contains(&name)
        });
    }
    if is_signed_v2(&head.headers) {
        return Err(s3_error!(
            InvalidRequest,
            "The authorization mechanism you have provided is not supported. Please use AWS4-HMAC-SHA256."
        ));
    }
    if parameter(query, "X-Amz-Signature").is_none() {
        let signature = head.headers.get(header::AUTHORIZATION).and_then(|it| it.to_str().ok());
        let names = signature.and_then(|it| it.split_once("SignedHeaders=")?.1.split(',').next());
        let names = names.unwrap_or_default().to_owned();
        return check_headers(head, &names, query);
    }
    if parameter(query, "X-Amz-Expires").is_some_and(|it| it.starts_with('-')) {
        return Err(s3_error!(AccessDenied, "The URL has expired."));
    }
    check_ttl(seconds("X-Amz-Expires"))?;
    hoist(head, query, |name, value| {
        name.starts_with("x-amz-")
            && !OF_SIGNATURE.contains(&name)
            && (name, value) != EMPTY_CHECKSUM
    })?;
    check_headers(head, parameter(query, "X-Amz-SignedHeaders").unwrap_or_default(), query)
}

fn check_ttl(ttl: Option<Duration>) -> S3Result<()> {
    if ttl.is_some_and(|it| it > LINK_TTL_MAX) {
        return Err(s3_error!(
            AuthorizationQueryParametersError,
            "A presigned URL is valid for a week at most."
        ));
    }
    Ok(())
}

/// Refuses headers of S3 that are not signed: with `x-amz-copy-source`, a link for an upload would read any object.
/// Notes those that only the query signs.
fn check_headers(head: &mut Parts, signed: &str, query: &[(String, String)]) -> S3Result<()> {
    let mut in_query = Vec::new();
    for (name, value) in &head.headers {
        let name = name.as_str();
        let is_covered = !name.starts_with("x-amz-")
            || name == "x-amz-content-sha256"
            || signed.split(';').any(|it| it.trim() == name);
        if is_covered {
            continue;
        }
        if !query.iter().any(|it| it.0.eq_ignore_ascii_case(name) && *value == it.1) {
            return Err(s3_error!(AccessDenied, "The header {name} is not signed."));
        }
        in_query.push(name.to_owned());
    }
    if !in_query.is_empty() {
        head.extensions.insert(SignedInQuery(in_query));
    }
    Ok(())
}

/// Adds parameters as headers, where there is no such header.
fn hoist(
    head: &mut Parts,
    query: &[(String, String)],
    is_header: fn(&str, &str) -> bool,
) -> S3Result<()> {
    for (name, value) in query.iter().filter(|it| is_header(&it.0.to_ascii_lowercase(), &it.1)) {
        let malformed = || s3_error!(InvalidArgument, "The parameter {name:?} is no header.");
        let header =
            HeaderName::try_from(name).ok().zip(HeaderValue::from_bytes(value.as_bytes()).ok());
        let (name, value) = header.ok_or_else(malformed)?;
        head.headers
            .try_entry(name)
            .map_err(|_full| malformed())?
            .or_try_insert(value)
            .map_err(|_full| malformed())?;
    }
    Ok(())
}

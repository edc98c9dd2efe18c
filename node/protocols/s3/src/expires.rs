//! Uploads with an `Expires` that is no date, such as `0`: S3 stores it, and `s3s` refuses it.
//!
//! The header is signed, so it can be taken out only after `s3s` has verified the signature. Such a request passes
//! `s3s` twice: first for its signature, then without that and the header, for everything else.

use http::header::{AUTHORIZATION, CONTENT_TYPE, EXPIRES};
use http::{Extensions, HeaderMap, Method, Request, Uri};
use s3s::dto::{Timestamp, TimestampFormat};
use s3s::route::S3Route;
use s3s::service::S3Service;
use s3s::{Body, S3Request, S3Response, S3Result, TrailingHeaders, s3_error};

/// What the first pass has found. Only [`SecondPass`] makes it.
#[derive(Clone)]
pub(crate) struct FirstPass {
    access_key: String,
    pub(crate) expires: String,
    pub(crate) trailers: Option<TrailingHeaders>,
}

impl FirstPass {
    /// The id of the key whose signature was verified.
    pub(crate) fn access_key(&self) -> &str {
        &self.access_key
    }
}

/// Hands such requests to a service that has the same access control.
pub(crate) struct SecondPass(pub(crate) S3Service);

/// The header `Expires`, if there is one and it is no date.
fn undated(headers: &HeaderMap) -> Option<&str> {
    let mut values = headers.get_all(EXPIRES).iter();
    let text = values.next().filter(|_| values.next().is_none())?.to_str().ok()?;
    Timestamp::parse(TimestampFormat::HttpDate, text).is_err().then_some(text)
}

#[async_trait::async_trait]
impl S3Route for SecondPass {
    fn is_match(&self, method: &Method, _: &Uri, headers: &HeaderMap, _: &mut Extensions) -> bool {
        // The signature of a form covers its policy, not the request.
        let mut kinds = headers.get_all(CONTENT_TYPE).iter();
        let is_form = kinds.any(|it| it.as_bytes().to_ascii_lowercase().starts_with(b"multipart/"));
        (method == Method::PUT || method == Method::POST && !is_form) && undated(headers).is_some()
    }

    async fn call(&self, request: S3Request<Body>) -> S3Result<S3Response<Body>> {
        let S3Request { input, method, uri, mut headers, mut extensions, .. } = request;
        extensions.insert(FirstPass {
            access_key: request.credentials.ok_or_else(|| s3_error!(AccessDenied))?.access_key,
            expires: undated(&headers).unwrap_or_default().to_owned(),
            trailers: request.trailing_headers,
        });
        headers.remove(EXPIRES);
        headers.remove(AUTHORIZATION);
        let is_signature =
            |it: &&str| it.starts_with("X-Amz-Signature=") || it.starts_with("Signature=");
        let query = uri.query().unwrap_or_default().split('&').filter(|it| !is_signature(it));
        let target = format!("{}?{}", uri.path(), query.collect::<Vec<_>>().join("&"));
        let request = Request::builder().method(method).uri(target).body(input);
        let mut request = request.map_err(|error| s3_error!(error, InvalidURI))?;
        (*request.headers_mut(), *request.extensions_mut()) = (headers, extensions);

        let response = self.0.call(request).await;
        let (head, output) =
            response.map_err(|it| s3_error!(InternalError, "{it:?}"))?.into_parts();
        let (status, headers, extensions) = (Some(head.status), head.headers, head.extensions);
        Ok(S3Response { output, status, headers, extensions })
    }
}

//! Uploads with headers that S3 stores and `s3s` refuses, because their text is beyond ASCII.
//!
//! The headers are signed, so they can be taken out only after `s3s` has verified the signature. Such a request passes
//! `s3s` twice: first for its signature, then without that and those headers, for everything else.

use files::objects::api::ObjectHeaders;
use http::header::{
    AUTHORIZATION, CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_LANGUAGE, CONTENT_TYPE, EXPIRES,
};
use http::{Extensions, HeaderMap, HeaderName, Method, Request, Uri};
use s3s::route::S3Route;
use s3s::service::S3Service;
use s3s::{Body, S3Request, S3Response, S3Result, TrailingHeaders, s3_error};

use crate::text::header_text;

/// The result of the first pass. Only [`SecondPass`] makes it.
#[derive(Clone)]
pub(crate) struct FirstPass {
    access_key: String,
    taken: Vec<(HeaderName, String)>,
    pub(crate) trailers: Option<TrailingHeaders>,
}

impl FirstPass {
    /// The id of the key whose signature was verified.
    pub(crate) fn access_key(&self) -> &str {
        &self.access_key
    }

    /// Adds the headers that were taken out to those that `s3s` has read.
    pub(crate) fn complete(&self, read: ObjectHeaders) -> ObjectHeaders {
        let taken = |name: HeaderName| Some(self.taken.iter().find(|it| it.0 == name)?.1.clone());
        ObjectHeaders {
            cache_control: taken(CACHE_CONTROL).or(read.cache_control),
            content_disposition: taken(CONTENT_DISPOSITION).or(read.content_disposition),
            content_encoding: read.content_encoding,
            content_language: taken(CONTENT_LANGUAGE).or(read.content_language),
            content_type: taken(CONTENT_TYPE).or(read.content_type),
            expires: taken(EXPIRES).or(read.expires),
        }
    }
}

/// Hands such requests to a service that has the same access control.
pub(crate) struct SecondPass(pub(crate) S3Service);

/// The texts of the stored headers that `s3s` would refuse.
fn refused(headers: &HeaderMap) -> Vec<(HeaderName, String)> {
    let read = |name: HeaderName| {
        let mut values = headers.get_all(&name).iter();
        let value = values.next().filter(|_| values.next().is_none())?.as_bytes();
        let text = if name == CONTENT_DISPOSITION {
            header_text(value)
        } else {
            str::from_utf8(value).ok()?.to_owned()
        };
        (!text.is_ascii()).then_some((name, text))
    };
    let names = [CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_LANGUAGE, CONTENT_TYPE, EXPIRES];
    names.into_iter().filter_map(read).collect()
}

#[async_trait::async_trait]
impl S3Route for SecondPass {
    fn is_match(&self, method: &Method, _: &Uri, headers: &HeaderMap, _: &mut Extensions) -> bool {
        // The signature of a form covers its policy, not the request.
        let mut kinds = headers.get_all(CONTENT_TYPE).iter();
        let is_form = kinds.any(|it| it.as_bytes().to_ascii_lowercase().starts_with(b"multipart/"));
        (method == Method::PUT || method == Method::POST && !is_form)
            && !refused(headers).is_empty()
    }

    async fn call(&self, request: S3Request<Body>) -> S3Result<S3Response<Body>> {
        let S3Request { input, method, uri, mut headers, mut extensions, .. } = request;
        let taken = refused(&headers);
        for (name, _) in &taken {
            headers.remove(name);
        }
        extensions.insert(FirstPass {
            access_key: request.credentials.ok_or_else(|| s3_error!(AccessDenied))?.access_key,
            taken,
            trailers: request.trailing_headers,
        });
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

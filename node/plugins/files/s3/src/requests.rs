//! Recognition of requests: clients sign them for the service `s3`, or name the account of a public bucket.

use http::request::Parts;
use http::{HeaderMap, Method, header};

use crate::access::AnonymousRequest;

/// How a signature begins.
const ALGORITHM: &str = "AWS4-HMAC-SHA256";

/// The suffix of a signature's credential, plain and percent-encoded.
const SCOPES: [&str; 2] = ["/s3/aws4_request", "%2Fs3%2Faws4_request"];

/// The credential in a presigned URL.
const CREDENTIAL: &str = "X-Amz-Credential=";

/// The access key in a presigned URL of version 2.
const ACCESS_KEY: &str = "AWSAccessKeyId=";

/// Whether a request is one of S3, on a port that it shares with others.
pub fn is_s3(head: &Parts) -> bool {
    is_signed(head) || is_form(head) || AnonymousRequest::of(head).is_some()
}

/// Whether a request has a signature, in a header or in its address.
pub(crate) fn is_signed(head: &Parts) -> bool {
    is_signed_v4(&head.headers) || is_signed_v2(&head.headers) || is_presigned(head)
}

/// The id of the access key that a request is signed with.
pub(crate) fn access_key(head: &Parts) -> Option<String> {
    let signature = head.headers.get(header::AUTHORIZATION).and_then(|it| it.to_str().ok());
    let signed = signature.and_then(|it| it.split_once("Credential=")).map(|it| it.1);
    let mut fields = head.uri.query().unwrap_or_default().split('&');
    let credential = signed.or_else(|| {
        fields.find_map(|it| it.strip_prefix(CREDENTIAL).or_else(|| it.strip_prefix(ACCESS_KEY)))
    })?;
    credential.split(['/', '%']).next().map(str::to_owned)
}

pub(crate) fn is_signed_v2(headers: &HeaderMap) -> bool {
    headers.get(header::AUTHORIZATION).is_some_and(|it| it.as_bytes().starts_with(b"AWS "))
}

fn is_signed_v4(headers: &HeaderMap) -> bool {
    let signature = headers.get(header::AUTHORIZATION).and_then(|it| it.to_str().ok());
    signature.is_some_and(|it| it.starts_with(ALGORITHM) && it.contains(SCOPES[0]))
}

fn is_presigned(head: &Parts) -> bool {
    let query = head.uri.query().unwrap_or_default();
    let field = |name| query.split('&').find_map(|it| it.strip_prefix(name));
    field(CREDENTIAL).is_some_and(|it| SCOPES.iter().any(|scope| it.ends_with(scope)))
        || [ACCESS_KEY, "Expires=", "Signature="].into_iter().all(|it| field(it).is_some())
}

/// Whether a page uploads a file into a bucket. The signature is in the form.
pub(crate) fn is_form(head: &Parts) -> bool {
    let is_bucket = head.uri.path().trim_matches('/').split('/').count() == 1;
    let kind = head.headers.get(header::CONTENT_TYPE).and_then(|it| it.to_str().ok());
    let is_form = kind.is_some_and(|it| it.starts_with("multipart/form-data"));
    head.method == Method::POST && head.uri.path() != "/" && is_bucket && is_form
}

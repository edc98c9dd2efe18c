//! Recognition of requests: clients sign them for the service `s3`.

use http::request::Parts;
use http::{HeaderMap, Method, header};

/// How a signature begins.
const ALGORITHM: &str = "AWS4-HMAC-SHA256";

/// What the credential of a signature ends in, and the same in a URL.
const SCOPES: [&str; 2] = ["/s3/aws4_request", "%2Fs3%2Faws4_request"];

/// The credential in a presigned URL.
const CREDENTIAL: &str = "X-Amz-Credential=";

/// Longest time that a presigned URL is valid, in seconds: a week. Source: S3.
pub(crate) const PRESIGNED_SECONDS_MAX: u64 = 7 * 24 * 60 * 60;

/// Whether a request is one of S3, on a port that it shares with others.
pub(crate) fn is_s3(head: &Parts) -> bool {
    is_signed(&head.headers) || is_presigned(head) || is_form(head)
}

/// The id of the access key that a request is signed with.
pub(crate) fn access_key(head: &Parts) -> Option<String> {
    let signature = head.headers.get(header::AUTHORIZATION).and_then(|it| it.to_str().ok());
    let signed = signature.and_then(|it| it.split_once("Credential=")).map(|it| it.1);
    let mut fields = head.uri.query().unwrap_or_default().split('&');
    let credential = signed.or_else(|| fields.find_map(|it| it.strip_prefix(CREDENTIAL)))?;
    let end = credential.find(['/', '%'])?;
    Some(credential[..end].to_owned())
}

fn is_signed(headers: &HeaderMap) -> bool {
    let signature = headers.get(header::AUTHORIZATION).and_then(|it| it.to_str().ok());
    signature.is_some_and(|it| it.starts_with(ALGORITHM) && it.contains(SCOPES[0]))
}

fn is_presigned(head: &Parts) -> bool {
    let mut fields = head.uri.query().unwrap_or_default().split('&');
    let credential = fields.find_map(|it| it.strip_prefix(CREDENTIAL));
    credential.is_some_and(|it| SCOPES.iter().any(|scope| it.ends_with(scope)))
}

/// Whether a page uploads a file into a bucket. The signature is in the form.
fn is_form(head: &Parts) -> bool {
    let is_bucket = head.uri.path().trim_matches('/').split('/').count() == 1;
    let kind = head.headers.get(header::CONTENT_TYPE).and_then(|it| it.to_str().ok());
    let is_form = kind.is_some_and(|it| it.starts_with("multipart/form-data"));
    head.method == Method::POST && head.uri.path() != "/" && is_bucket && is_form
}

/// Whether a presigned URL is valid for longer than S3 allows.
pub(crate) fn lasts_too_long(query: &str) -> bool {
    let seconds = query.split('&').find_map(|it| it.strip_prefix("X-Amz-Expires="));
    seconds.is_some_and(|it| it.parse::<u64>().is_ok_and(|it| it > PRESIGNED_SECONDS_MAX))
}

#[cfg(test)]
mod tests {
    use http::Request;

    use super::*;

    #[test]
    fn requests_are_distinguished() {
        let signed = |service| {
            format!("{ALGORITHM} Credential=a/20260131/b/{service}/aws4_request, Signature=c")
        };
        let cases = [
            (Method::GET, "/photos/a.jpg", Some(signed("s3")), true),
            (Method::POST, "/", Some(signed("sqs")), false),
            (Method::GET, "/v1/me", Some("Bearer roost_a".to_owned()), false),
            (
                Method::GET,
                "/photos/a?X-Amz-Credential=a%2F20260131%2Fb%2Fs3%2Faws4_request&c=d",
                None,
                true,
            ),
            (
                Method::GET,
                "/photos/a?X-Amz-Credential=a%2F20260131%2Fb%2Fsqs%2Faws4_request",
                None,
                false,
            ),
            (Method::GET, "/photos/a", None, false),
        ];
        for (method, uri, signature, expected) in cases {
            let mut request = Request::builder().method(method).uri(uri);
            if let Some(signature) = &signature {
                request = request.header(header::AUTHORIZATION, signature);
            }
            let (head, ()) = request.body(()).unwrap().into_parts();
            assert_eq!(is_s3(&head), expected, "{uri} {signature:?}");
        }
    }

    #[test]
    fn presigned_urls_last_a_week_at_most() {
        for (query, expected) in
            [("X-Amz-Expires=604800", false), ("a=b&X-Amz-Expires=604801", true), ("", false)]
        {
            assert_eq!(lasts_too_long(query), expected, "{query}");
        }
    }
}

//! Responses that need no server: redirects, and the end of `Max-Forwards`.

use axum::body::Body;
use axum::http::header::{ALLOW, LOCATION, MAX_FORWARDS};
use axum::http::request::Parts;
use axum::http::uri::PathAndQuery;
use axum::http::{HeaderValue, Method, Response, StatusCode};
use edge::upstreams::api::{ProxyRoute, RedirectRule};

use crate::headers;

/// The response of the node, if the request goes to no server.
pub(crate) fn own_response(rule: &ProxyRoute, head: &mut Parts) -> Option<Response<Body>> {
    let mut response = match &rule.redirect {
        Some(it) => {
            let status = u16::try_from(it.status).ok().and_then(|it| StatusCode::from_u16(it).ok());
            redirect(
                status.expect("the catalog has checked it"),
                location(it, &target(head)[rule.prefix().len()..]),
            )
        }
        None => count_hop(head)?,
    };
    headers::apply(response.headers_mut(), &rule.response_headers);
    Some(response)
}

/// The path of a request with its query.
pub(crate) fn target(head: &Parts) -> &str {
    head.uri.path_and_query().map_or("/", PathAndQuery::as_str)
}

fn location(rule: &RedirectRule, rest: &str) -> String {
    if rule.is_exact {
        rule.to.clone()
    } else if rest.starts_with('/') {
        // With two slashes at its start, a path would name a host of the client's choice.
        format!("{}/{}", rule.to.trim_end_matches('/'), rest.trim_start_matches(['/', '\\']))
    } else {
        format!("{}{rest}", rule.to)
    }
}

/// Lowers `Max-Forwards`, or responds if it is 0. Source: RFC 9110, 7.6.2.
fn count_hop(head: &mut Parts) -> Option<Response<Body>> {
    let status = match head.method {
        Method::OPTIONS => StatusCode::NO_CONTENT,
        // An echo of the request would show its credentials to scripts.
        Method::TRACE => StatusCode::METHOD_NOT_ALLOWED,
        _ => return None,
    };
    let hops: u64 = head.headers.get(MAX_FORWARDS)?.to_str().ok()?.parse().ok()?;
    if let Some(left) = hops.checked_sub(1) {
        head.headers.insert(MAX_FORWARDS, left.into());
        return None;
    }
    Response::builder().status(status).header(ALLOW, "OPTIONS").body(Body::empty()).ok()
}

fn redirect(status: StatusCode, location: String) -> Response<Body> {
    let mut response = Response::new(Body::empty());
    let location =
        HeaderValue::try_from(location.into_bytes()).expect("a URI has no control characters");
    *response.status_mut() = status;
    response.headers_mut().insert(LOCATION, location);
    response
}

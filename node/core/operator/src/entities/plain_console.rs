//! The console of a program without the web app. Its files need no build, so an application needs no Node.js.

use axum::extract::Request;
use axum::http::Method;
use axum::http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};

const POLICY: &str =
    "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

const STYLES: &str = concat!(
    include_str!("../../../../web/src/style/tokens.css"),
    include_str!("../../../../web/src/style/base.css"),
    include_str!("../../../../web/src/style/parts.css"),
    include_str!("../../../../web/plain/entities.css"),
);

/// The console file for a request that matches no route, if there is one.
pub(crate) fn console_file(request: &Request) -> Option<Response> {
    let (media_type, text) = match request.uri().path().strip_prefix("/console/")? {
        "entities" | "workflows" => ("text/html", include_str!("../../../../web/plain/index.html")),
        "entities.js" => ("text/javascript", include_str!("../../../../web/plain/entities.js")),
        "plain.css" => ("text/css", STYLES),
        "plain.js" => ("text/javascript", include_str!("../../../../web/plain/plain.js")),
        "workflows.js" => ("text/javascript", include_str!("../../../../web/plain/workflows.js")),
        _ => return None,
    };
    let headers = [
        (CONTENT_TYPE, media_type),
        (CACHE_CONTROL, "no-cache"),
        (CONTENT_SECURITY_POLICY, POLICY),
    ];
    [Method::GET, Method::HEAD].contains(request.method()).then(|| (headers, text).into_response())
}

//! Requests to `/v2`. They are routed as requests to `/v1`, so limits, scopes, audit and idempotency see one route.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::body::{Body, to_bytes};
use axum::extract::{MatchedPath, Request};
use axum::http::Uri;
use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE, VARY};
use axum::middleware::Next;
use axum::response::Response;
use entity::Problem;

use super::Conversion;
use crate::Gateway;
use crate::adapter::AdapterRequest;
use crate::admission::Target;
use crate::compression::Compression;
use crate::middleware::Arrival;
use crate::page::Page;
use crate::part::Mount;
use crate::problem::{INTERNAL, INVALID_INPUT, respond};

/// The codes that some lists of `/v1` have for a bad cursor or limit. Version 2 says `invalid_input`, as all others do.
pub(super) const PAGING_CODES: [&str; 3] = ["cursor_invalid", "drive_page_size", "search_cursor"];

/// Marks a request that came to `/v2`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Mapped;

/// The first names of the paths that are served in both versions.
#[derive(Clone, Debug)]
pub(crate) struct Sections(BTreeSet<String>);

impl Sections {
    /// An application keeps the sections in which it has routes of its own under `/v2`.
    pub(crate) fn of(paths: &[&str]) -> Self {
        let under = |prefix: &str| -> BTreeSet<String> {
            paths
                .iter()
                .filter_map(|it| Some(section(it.strip_prefix(prefix)?).to_owned()))
                .collect()
        };
        let (mut sections, own) = (under("/v1/"), under("/v2/"));
        let is_all_taken = own.iter().any(|it| it.contains('{'));
        sections.retain(|it| !(is_all_taken || it.contains('{') || own.contains(it)));
        Self(sections)
    }

    /// The path of a route in version 2, if it has one.
    pub(crate) fn second_path(&self, path: &str) -> Option<String> {
        let rest = path.strip_prefix("/v1/")?;
        self.0.contains(section(rest)).then(|| format!("/v2/{rest}"))
    }

    /// The address under `/v1` for one under `/v2`.
    pub(crate) fn first_uri(&self, uri: &Uri) -> Option<Uri> {
        let rest = uri.path_and_query()?.as_str().strip_prefix("/v2/")?;
        self.0.get(section(rest))?;
        let mut parts = uri.clone().into_parts();
        parts.path_and_query = Some(format!("/v1/{rest}").parse().ok()?);
        Uri::from_parts(parts).ok()
    }
}

fn section(rest: &str) -> &str {
    rest.split_once(['/', '?']).map_or(rest, |it| it.0)
}

/// Serves the document of version 2.
pub(crate) fn add_page(node: &mut Mount<'_>) {
    let page =
        Page::json("ReadV2Document", "/v2/openapi.json", "Describes all routes of version 2.");
    if !node.description.has(page.path) {
        node.page(&page, async |request: AdapterRequest| {
            Ok(Response::new(Body::from(request.gateway.derived().documents.v2.clone())))
        });
    }
}

/// Runs the route of a [`Mapped`] request, and converts its response.
pub(crate) async fn serve(gateway: &Arc<Gateway>, request: Request, next: Next) -> Response {
    let (mut head, body) = request.into_parts();
    let trace = head.extensions.get::<Arrival>().expect("the middleware has put it there").trace;
    let compression = Compression::of(&head);
    let conversion = head.extensions.get::<MatchedPath>().and_then(|_| {
        let Target { method, path, .. } = Target::of(&head.method, &head.uri, &head.extensions);
        let route = format!("{method} {}", path.trim_end_matches('/').replace("{*", "{"));
        gateway.derived().conversions.get(&route)
    });
    if let Some(conversion) = conversion {
        head.extensions.insert(Arc::clone(conversion));
    }

    let response = next.run(Request::from_parts(head, body)).await;
    if let Some(problem) = response.extensions().get::<Problem>()
        && PAGING_CODES.contains(&problem.class.code)
    {
        return respond(&INVALID_INPUT.because(problem.detail.as_str()), trace);
    }
    let is_json = response.headers().get(CONTENT_TYPE).is_some_and(|it| it == "application/json");
    let Some(conversion) = conversion.filter(|_| is_json) else { return response };
    convert(conversion, compression, response).await.unwrap_or_else(|it| respond(&it, trace))
}

async fn convert(
    conversion: &Conversion,
    compression: Compression,
    response: Response,
) -> Result<Response, Problem> {
    let unread = |why: String| INTERNAL.because(format!("The reply was not read: {why}."));
    let (mut head, body) = response.into_parts();
    let bytes = to_bytes(body, usize::MAX).await.map_err(|it| unread(it.to_string()))?;
    let body = if conversion.keeps(&bytes) {
        Body::from(bytes)
    } else {
        let reply = serde_json::from_slice(&bytes).map_err(|it| unread(it.to_string()))?;
        Body::from(String::from(Box::<str>::from(conversion.apply(reply))))
    };
    head.headers.remove(CONTENT_LENGTH);
    // A response with `Vary` would stay uncompressed.
    let vary = head.headers.remove(VARY);
    let mut response = compression.apply(Response::from_parts(head, body)).await?;
    if let Some(vary) = vary {
        response.headers_mut().append(VARY, vary);
    }
    Ok(response)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_application_keeps_its_own_second_version() {
        let sections = Sections::of(&["/v1/me/feed", "/v1/carts/{cart}", "/v2/carts/{cart}"]);
        let cases = [
            ("/v2/me?next=/v2/", Some("/v1/me?next=/v2/")),
            ("https://a.example/v2/me/feed", Some("https://a.example/v1/me/feed")),
            ("/v2/carts/1", None),
            ("/v2/openapi.json", None),
            ("/v1/me", None),
        ];
        for (uri, expected) in cases {
            assert_eq!(sections.first_uri(&Uri::from_static(uri)), expected.map(Uri::from_static));
        }
    }
}

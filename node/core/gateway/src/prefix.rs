//! The prefix `/v1`: another spelling of `/v2`, with the same routes and replies.
//!
//! Protocols such as OTLP have paths of their own under `/v1`, and so may an application. Those are not rewritten.

use std::borrow::Cow;
use std::collections::BTreeSet;

use axum::http::Uri;
use entity::Service;

use crate::openapi::OpenApiBuilder;

/// Rewrites a path under `/v1` to `/v2`.
pub(crate) fn to_v2(path: &str) -> Option<String> {
    path.strip_prefix("/v1/").map(|rest| format!("/v2/{rest}"))
}

/// A path as digests and generated names have it: with `/v1` for `/v2`. Stored fingerprints and counters depend on it.
pub(crate) fn stable(path: &str) -> Cow<'_, str> {
    path.strip_prefix("/v2/").map_or(path.into(), |rest| format!("/v1/{rest}").into())
}

/// Rewrites the prefix of requests, and of the routes that rate limits name.
#[derive(Debug)]
pub(crate) struct PrefixRewriter {
    /// The paths that are served under `/v1`.
    kept: Vec<String>,
    /// Those among them that parts serve under both prefixes, with the prefix `/v2`. Their handlers see the path that they declare.
    of_parts: Vec<String>,
}

impl PrefixRewriter {
    /// Finds the paths under `/v1`, once all parts are open.
    pub(crate) fn new(description: &mut OpenApiBuilder) -> Self {
        let mut of_parts = Vec::new();
        for (path, method, outline) in description.operations() {
            // A write without a key is another product's protocol, and `/v1` is its version.
            if method == "GET"
                || outline.parameters.iter().any(|it| it["name"] == "Idempotency-Key")
            {
                of_parts.extend(to_v2(path).filter(|it| !section(it).contains('{')));
            }
        }
        of_parts.retain(|it| !description.has(it));
        let kept = description.mounted.iter().filter(|it| it.starts_with("/v1/")).cloned();
        Self { kept: kept.collect(), of_parts }
    }

    /// Documents under `/v2` the routes of parts that are served under both prefixes.
    pub(crate) fn describe(&self, description: &mut OpenApiBuilder) {
        for path in &self.of_parts {
            description.move_path(&stable(path), path);
        }
    }

    /// The path at which a path is served, if that has the other prefix.
    pub(crate) fn rewrite(&self, path: &str) -> Option<String> {
        let is_among = |routes: &[String]| routes.iter().any(|it| matches(it, path));
        if is_among(&self.of_parts) {
            return Some(stable(path).into_owned());
        }
        to_v2(path).filter(|_| !is_among(&self.kept))
    }

    /// As [`PrefixRewriter::rewrite`], for the URI of a request.
    pub(crate) fn rewrite_uri(&self, uri: &Uri) -> Option<Uri> {
        let path = self.rewrite(uri.path())?;
        let query = uri.query().map_or_default(|it| format!("?{it}"));
        let mut parts = uri.clone().into_parts();
        parts.path_and_query = Some((path + &query).parse().ok()?);
        Uri::from_parts(parts).ok()
    }
}

/// Whether a service is an application's. One that has only operations is if it uses `/v1`.
pub(crate) fn is_application(service: &Service) -> bool {
    let has_v1 = service.routes.iter().any(|it| it.path.starts_with("/v1/"));
    service.is_application || (has_v1 && service.routes.iter().all(|it| it.kind().is_none()))
}

/// Moves the routes that an application declares under `/v1` to `/v2`, except in the sections where it has routes of
/// its own under `/v2`. Returns the paths of those.
pub(crate) fn move_routes(services: &mut [Service]) -> BTreeSet<&'static str> {
    let paths =
        services.iter().filter(|it| is_application(it)).flat_map(|it| &it.routes).map(|it| it.path);
    let own: BTreeSet<_> = paths.filter(|it| it.starts_with("/v2/")).collect();
    let is_taken =
        |path: &str| own.iter().any(|it| section(it) == section(path) || section(it).contains('{'));
    for route in services.iter_mut().flat_map(|it| &mut it.routes) {
        if let Some(path) = to_v2(route.path).filter(|it| !is_taken(it)) {
            // Paths are static, and this runs once for a node.
            route.path = path.leak();
        }
    }
    own
}

/// The first segment after the prefix.
fn section(path: &str) -> &str {
    path.split('/').nth(2).unwrap_or_default()
}

/// Whether a path matches a route. A trailing slash is ignored.
fn matches(route: &str, path: &str) -> bool {
    let mut names = path.trim_end_matches('/').split('/');
    for part in route.trim_end_matches('/').split('/') {
        match names.next() {
            Some(_) if part.starts_with("{*") => return true,
            Some(name) if name == part || part.starts_with('{') => {}
            Some(_) | None => return false,
        }
    }
    names.next().is_none()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outline::Outline;

    #[test]
    fn only_paths_without_a_route_of_their_own_are_rewritten() {
        let mut description = OpenApiBuilder::new();
        for (method, path) in [("post", "/v1/logs"), ("get", "/v1/whoami")] {
            description.mount(path);
            Outline::new("", "", "").add(&mut description, method, path);
        }
        description.mount("/v1/carts/{cart}");
        description.mount("/v2/carts/{cart}");
        let prefixes = PrefixRewriter::new(&mut description);
        let cases = [
            ("/v1/me?next=/v1/", Some("/v2/me?next=/v1/")),
            ("https://a.example/v1/me/feed", Some("https://a.example/v2/me/feed")),
            ("/v1/logs/7", Some("/v2/logs/7")),
            ("/v2/whoami", Some("/v1/whoami")),
            ("/v1/whoami", None),
            ("/v1/logs/", None),
            ("/v2/logs", None),
            ("/v1/carts/1", None),
            ("/v2/carts/1", None),
            ("/v2/me", None),
        ];
        for (uri, expected) in cases {
            let rewritten = prefixes.rewrite_uri(&Uri::from_static(uri));
            assert_eq!(rewritten, expected.map(Uri::from_static), "{uri}");
        }
    }
}

//! Static files of the web app.

use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue, Method, header};
use axum::response::Response;
use base::text::escape_html;
use gateway::site::Site;
use serde_json::Value;

use crate::bundle::File;

/// What pages may do: run and show what comes from here, and talk to this site.
const POLICY: &str = "default-src 'self'; img-src 'self' blob:; media-src 'self' blob:; \
    connect-src 'self' ws: wss:; base-uri 'none'; form-action 'self'; frame-ancestors 'none'";

/// For files whose names change with their contents.
const FOR_EVER: &str = "public, max-age=31536000, immutable";

/// What has no route and no file is a page of the app for browsers, and nothing for programs.
const OF_PROGRAMS: [&str; 4] = ["/v1/", "/v2/", "/assets/", "/connection/"];

/// Whether the client is a browser that shows a page.
pub(crate) fn is_browser(headers: &HeaderMap) -> bool {
    let accepts = headers.get(header::ACCEPT).and_then(|it| it.to_str().ok());
    accepts.is_some_and(|it| it.contains("text/html"))
}

/// The file of the app at a path without a route, or its page, if that is what is wanted.
pub(crate) fn find(request: &Request, site: &Site) -> Option<Response> {
    let (method, path, headers) = (request.method(), request.uri().path(), request.headers());
    if method != Method::GET && method != Method::HEAD {
        return None;
    }
    if let Some(file) = crate::bundle::file(path.trim_start_matches('/')) {
        return Some(match file.path {
            "app.webmanifest" => manifest(file, site),
            "index.html" => page(site),
            _ => respond(file, headers),
        });
    }
    let is_page = is_browser(headers) && !OF_PROGRAMS.iter().any(|it| path.starts_with(it));
    is_page.then(|| page(site))
}

/// The page of the app.
pub(crate) fn page(site: &Site) -> Response {
    page_with(site, &format!("<title>{}</title>", escape_html(&site.name)))
}

/// The page of the app with other elements in place of its title. It is short, and not compressed.
pub(crate) fn page_with(site: &Site, tags: &str) -> Response {
    const TITLE: &str = "the page has a title";
    let page = String::from_utf8_lossy(crate::bundle::index().bytes);
    let (before, rest) = page.split_once("<title>").expect(TITLE);
    let (_, behind) = rest.split_once("</title>").expect(TITLE);
    let name = format!(r#"<meta name="application-name" content="{}">"#, escape_html(&site.name));
    let page = [before, tags, &name, behind].concat();
    respond(crate::bundle::index(), &HeaderMap::new()).map(|_| Body::from(page))
}

/// The web app manifest, with the name under which the site is installed.
fn manifest(file: &'static File, site: &Site) -> Response {
    let mut manifest: Value = serde_json::from_slice(file.bytes).expect("the manifest is JSON");
    manifest["name"] = site.name.as_str().into();
    respond(file, &HeaderMap::new()).map(|_| Body::from(manifest.to_string()))
}

fn respond(file: &'static File, headers: &HeaderMap) -> Response {
    let accepts = headers.get(header::ACCEPT_ENCODING).and_then(|it| it.to_str().ok());
    let takes = |name: &str| accepts.is_some_and(|it| it.split(',').any(|it| it.trim() == name));
    let packed = [("br", file.brotli), ("gzip", file.gzip)];
    let packed =
        packed.into_iter().find_map(|(name, it)| Some((name, it.filter(|_| takes(name))?)));
    let mut response = Response::new(Body::from(packed.map_or(file.bytes, |it| it.1)));
    let headers = response.headers_mut();
    let mut set = |name, value: &'static str| {
        headers.insert(name, HeaderValue::from_static(value));
    };
    set(header::CONTENT_TYPE, file.media_type());
    set(header::VARY, "Accept-Encoding");
    set(header::CACHE_CONTROL, if file.is_immutable() { FOR_EVER } else { "no-cache" });
    if let Some((name, _)) = packed {
        set(header::CONTENT_ENCODING, name);
    }
    if file.media_type().starts_with("text/html") {
        set(header::CONTENT_SECURITY_POLICY, POLICY);
        set(header::REFERRER_POLICY, "same-origin");
    }
    response
}

//! Invalidation of stored responses: by unsafe requests (RFC 9111, 4.4) and by tags.

use http::header::{CONTENT_LOCATION, HeaderMap, HeaderName, LOCATION};
use http::{Method, StatusCode, Uri};

use super::headers::combined;

/// Whether a request with this method and response may have changed something.
pub fn invalidates(method: &Method, status: StatusCode) -> bool {
    !method.is_safe() && (status.is_success() || status.is_redirection())
}

/// Other addresses of the same site, such as `https://example.com`, that the response names: their paths and queries.
pub fn named(request: &Uri, site: &str, response: &HeaderMap) -> Vec<String> {
    let texts = [LOCATION, CONTENT_LOCATION].map(|it| response.get(it)?.to_str().ok());
    texts.into_iter().flatten().filter_map(|it| within(request, site, it)).collect()
}

fn within(request: &Uri, site: &str, text: &str) -> Option<String> {
    let text = text.split('#').next().filter(|it| !it.is_empty())?;
    if text.contains("://") {
        let path = text.strip_prefix(site).filter(|_| !site.is_empty())?;
        let path = if path.is_empty() { "/" } else { path };
        return path.starts_with('/').then(|| path.to_owned());
    }
    if text.starts_with('/') {
        return Some(text.to_owned());
    }
    // Relative to the folder of the request.
    let folder = request.path().rsplit_once('/').map_or("", |it| it.0);
    Some(format!("{folder}/{text}"))
}

// Tags of responses, under which they are purged: `Cache-Tag` with commas between, `Surrogate-Key` with spaces.

const CACHE_TAG: HeaderName = HeaderName::from_static("cache-tag");
const SURROGATE_KEY: HeaderName = HeaderName::from_static("surrogate-key");

/// Most tags of a response. Later ones are ignored.
pub const TAGS_MAX: usize = 128;

/// The tags of a response, sorted.
pub fn tags(headers: &HeaderMap) -> Vec<String> {
    let (tags, keys) = (combined(headers, &CACHE_TAG), combined(headers, &SURROGATE_KEY));
    let tags = tags.split(',').chain(keys.split([' ', ','])).map(str::trim);
    let mut tags: Vec<String> =
        tags.filter(|it| !it.is_empty()).take(TAGS_MAX).map(str::to_owned).collect();
    tags.sort_unstable();
    tags.dedup();
    tags
}

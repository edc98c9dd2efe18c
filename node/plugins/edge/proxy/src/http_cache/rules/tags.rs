//! Tags of responses, under which they are purged: `Cache-Tag` with commas between, `Surrogate-Key` with spaces.

use http::header::{HeaderMap, HeaderName};

use super::headers::combined;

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_headers_have_tags() {
        let headers = [(CACHE_TAG, "b, a c,,b"), (SURROGATE_KEY, "d  e")];
        let headers = headers.map(|(name, it)| (name, it.parse().unwrap())).into_iter().collect();
        assert_eq!(tags(&headers), ["a c", "b", "d", "e"]);
    }
}

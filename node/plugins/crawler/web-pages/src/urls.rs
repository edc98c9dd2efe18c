//! URL normalisation, detection of crawler traps, and URL patterns.

use std::collections::BTreeSet;

use encoding_rs::{Encoding, UTF_8};
use http::Uri;
use percent_encoding::{percent_decode_str, percent_encode_byte};
use url::Url;
use xxhash_rust::xxh3::xxh3_64;

use crate::page::{LINKS_MAX, TITLE_CHARS_MAX, line};

/// Longest URL in normal form. The sitemap protocol has about the same limit.
pub const URL_BYTES_MAX: usize = 2_000;

/// Most path segments, and most query parameters, of a URL that is not a trap.
const PARTS_MAX: usize = 24;

/// Names of session ids and tracking parameters, in lower case.
const IGNORED_NAMES: [&str; 19] = [
    "_ga",
    "_gl",
    "cfid",
    "cftoken",
    "dclid",
    "fbclid",
    "gbraid",
    "gclid",
    "igshid",
    "jsessionid",
    "mc_cid",
    "mc_eid",
    "msclkid",
    "oscsid",
    "phpsessid",
    "sessionid",
    "wbraid",
    "yclid",
    "zenid",
];
const IGNORED_PREFIXES: [&str; 2] = ["aspsessionid", "utm_"];

/// Returns the absolute HTTP or HTTPS URL in normal form, which parses as [`Uri`]. It is idempotent.
///
/// The fragment, a default port, session ids and tracking parameters are removed, and escapes are normalised. The query
/// keeps its order. There is none for other schemes, with credentials, or above [`URL_BYTES_MAX`].
pub fn normalize(url: &str, base: Option<&str>) -> Option<String> {
    resolve(url, base.and_then(|it| Url::parse(it).ok()).as_ref(), UTF_8)
}

/// Detects obvious traps: repeating segments or parameters, or too many of either.
pub fn is_trap(url: &str) -> bool {
    let (_, path, query) = split(url);
    let segments: Vec<_> = path.split('/').skip(1).collect();
    let parameters: Vec<_> = query.split('&').filter(|it| !it.is_empty()).collect();
    segments.len().max(parameters.len()) > PARTS_MAX || repeats(&segments) || repeats(&parameters)
}

/// Hashes a URL with its numbers and ids collapsed and without query values. The hash is a stored format.
pub fn pattern(url: &str) -> u64 {
    let (origin, path, query) = split(url);
    let names: BTreeSet<_> = query.split('&').map(|it| shape(name(it))).collect();
    let names = Vec::from_iter(names).join("&");
    xxh3_64(format!("{origin}{}?{names}", shape(path)).as_bytes())
}

/// Normalises the links of a document: each once, in their order, at most [`LINKS_MAX`].
pub(crate) fn resolve_all(
    links: &[String],
    base: Option<&Url>,
    charset: &'static Encoding,
) -> Vec<String> {
    // Duplicates are also dropped before parsing, which is the larger cost.
    let (mut written, mut resolved) = (BTreeSet::new(), BTreeSet::new());
    let links = links.iter().filter_map(|it| it.split('#').next()).filter(|it| written.insert(*it));
    let links = links.filter_map(|it| resolve(it, base, charset));
    links.filter(|it| resolved.insert(it.clone())).take(LINKS_MAX).collect()
}

/// Returns the last segment of a URL's path for display, or else its host.
pub fn file_name(url: &str) -> String {
    let name = url.split('?').next().and_then(|it| it.rsplit('/').find(|it| !it.is_empty()));
    line(&percent_decode_str(name.unwrap_or(url)).decode_utf8_lossy(), TITLE_CHARS_MAX)
}

/// Normalises a link. As in browsers, its query is encoded in the charset of its document.
pub(crate) fn resolve(url: &str, base: Option<&Url>, charset: &'static Encoding) -> Option<String> {
    let parser = Url::options().base_url(base);
    let mut url = parser.encoding_override(Some(&|it| charset.encode(it).0)).parse(url).ok()?;
    let has_credentials = !url.username().is_empty() || url.password().is_some();
    if !matches!(url.scheme(), "http" | "https") || has_credentials {
        return None;
    }

    let mut path = escape(url.path().as_bytes());
    if path.contains(';') {
        path = path.split('/').map(without_session).collect::<Vec<_>>().join("/");
    }
    if path != url.path() {
        url.set_path(&path);
    }
    if let Some(query) = url.query().map(|it| escape(it.as_bytes())) {
        let kept: Vec<_> =
            query.split('&').filter(|it| !it.is_empty() && !is_ignored(it)).collect();
        url.set_query((!kept.is_empty()).then(|| kept.join("&")).as_deref());
    }
    url.set_fragment(None);

    let url = String::from(url);
    (url.len() <= URL_BYTES_MAX && url.parse::<Uri>().is_ok()).then_some(url)
}

/// Normalises percent-encoding as in RFC 3986, 6.2.2, and encodes what a URI must not contain.
pub(crate) fn escape(mut bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    while let [first, rest @ ..] = bytes {
        let digit = |index| char::from(*rest.get(index)?).to_digit(16);
        let decode = || u8::try_from(digit(0)? * 16 + digit(1)?).ok();
        let decoded = if *first == b'%' { decode() } else { None };
        let byte = decoded.unwrap_or(*first);
        let is_unreserved = byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
        if is_unreserved || (decoded.is_none() && b"/?:@!$&'()*+,;=[]".contains(&byte)) {
            text.push(byte.into());
        } else {
            text.push_str(percent_encode_byte(byte));
        }
        bytes = &rest[if decoded.is_some() { 2 } else { 0 }..];
    }
    text
}

/// Splits a URL in normal form into origin, path and query.
pub(crate) fn split(url: &str) -> (&str, &str, &str) {
    let (url, query) = url.split_once('?').unwrap_or((url, ""));
    let (origin, path) = url.split_at(url.match_indices('/').nth(2).map_or(url.len(), |it| it.0));
    (origin, path, query)
}

fn without_session(segment: &str) -> String {
    let parts = segment.split(';').enumerate().filter(|(index, it)| *index == 0 || !is_ignored(it));
    parts.map(|it| it.1).collect::<Vec<_>>().join(";")
}

fn is_ignored(parameter: &str) -> bool {
    let name = name(parameter).to_ascii_lowercase();
    // A shorter `sid` tends to name a story or a section.
    let is_session = name == "sid" && parameter.len() == "sid=".len() + 32;
    is_session
        || IGNORED_NAMES.contains(&name.as_str())
        || IGNORED_PREFIXES.iter().any(|it| name.starts_with(it))
}

fn name(parameter: &str) -> &str {
    parameter.split_once('=').map_or(parameter, |it| it.0)
}

/// Whether a part occurs four times, or a group three times in a row. Numbers are exempt: dates repeat them.
fn repeats(parts: &[&str]) -> bool {
    let is_word = |part: &&str| !part.bytes().all(|it| it.is_ascii_digit());
    let is_frequent = |part: &&str| parts.iter().filter(|it| *it == part).count() >= 4;
    let has_period = |size: usize| {
        parts.windows(3 * size).any(|it| it[size..] == it[..2 * size] && it.iter().any(is_word))
    };
    parts.iter().any(|it| is_word(it) && is_frequent(it)) || (1..=parts.len() / 3).any(has_period)
}

/// Replaces each id and each run of digits with a zero.
fn shape(text: &str) -> String {
    let text = percent_decode_str(text).decode_utf8_lossy();
    let mut shape = Vec::new();
    // Hyphens are within a UUID, but between the words of a slug.
    for token in text.as_bytes().chunk_by(|a, b| is_in_token(*a) && is_in_token(*b)) {
        let is_uuid =
            token.len() == 36 && token.iter().all(|it| it.is_ascii_hexdigit() || *it == b'-');
        let token = if is_uuid { b"0" } else { token };
        for word in token.chunk_by(|a, b| *a != b'-' && *b != b'-') {
            let id_bytes_min = if word.iter().all(u8::is_ascii_hexdigit) { 8 } else { 16 };
            let is_id = word.len() >= id_bytes_min && word.iter().any(u8::is_ascii_digit);
            let word = if is_id { b"0" } else { word };
            shape.extend(word.iter().map(|it| if it.is_ascii_digit() { b'0' } else { *it }));
        }
    }
    shape.dedup_by(|a, b| *a == b'0' && *b == b'0');
    String::from_utf8(shape).expect("only ASCII is replaced")
}

fn is_in_token(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'-'
}

//! Response compression: gzip for large JSON and text responses to `GET`.
//!
//! Responses to other methods are not compressed: only they contain tokens and keys, and the compressed length leaks
//! information about a secret (BREACH). Streams, ranges and file contents bypass this module.

use axum::body::{Body, HttpBody, to_bytes};
use axum::http::header::{ACCEPT_ENCODING, CONTENT_ENCODING, ETAG, VARY};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method};
use axum::response::Response;
use entity::Problem;
use zlib_rs::{DeflateConfig, ReturnCode, compress_bound, compress_slice};

use crate::problem::INTERNAL;

/// Shortest body that is compressed, in bytes. A shorter one fits a packet anyway.
const BYTES_MIN: u64 = 1024;

/// zlib's fastest level that uses dynamic Huffman codes.
const LEVEL: i32 = 2;

/// The value of zlib's `windowBits` for the largest window with gzip framing.
const GZIP_WINDOW_BITS: i32 = 15 + 16;

/// Bytes by which gzip framing exceeds zlib framing.
const GZIP_EXTRA_BYTES: usize = 12;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum ResponseCompression {
    /// Its method is never compressed.
    Never,
    Declined,
    Gzip,
}

impl ResponseCompression {
    pub(crate) fn of(head: &Parts) -> Self {
        let is_read = head.method == Method::GET || head.method == Method::HEAD;
        if !is_read {
            Self::Never
        } else if accepts_gzip(&head.headers) {
            Self::Gzip
        } else {
            Self::Declined
        }
    }

    /// Compresses a response whose body is in memory. One with an `ETag` or a `Vary` has its representation already.
    pub(crate) async fn apply(self, mut response: Response) -> Result<Response, Problem> {
        let is_long = response.body().size_hint().exact().is_some_and(|it| it >= BYTES_MIN);
        let headers = response.headers_mut();
        if self == Self::Never
            || !is_long
            || headers.contains_key(ETAG)
            || headers.contains_key(VARY)
        {
            return Ok(response);
        }
        headers.insert(VARY, HeaderValue::from_static("Accept-Encoding"));
        if self == Self::Declined {
            return Ok(response);
        }
        headers.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
        let (head, body) = response.into_parts();
        let plain = to_bytes(body, usize::MAX)
            .await
            .map_err(|error| INTERNAL.because(format!("{error}.")))?;
        Ok(Response::from_parts(head, Body::from(gzip(&plain))))
    }
}

/// Whether a request accepts gzip. Source: RFC 9110, 12.5.3.
pub fn accepts_gzip(headers: &HeaderMap) -> bool {
    let accepts = |name: &str| {
        let lines = headers.get_all(ACCEPT_ENCODING).iter().filter_map(|it| it.to_str().ok());
        lines.flat_map(|it| it.split(',')).find_map(|coding| {
            let (coding, weight) = coding.split_once(';').unwrap_or((coding, ""));
            let weight = weight.split_once('=').and_then(|it| it.1.trim().parse::<f32>().ok());
            coding.trim().eq_ignore_ascii_case(name).then_some(weight.is_none_or(|it| it > 0.0))
        })
    };
    accepts("gzip").or_else(|| accepts("*")).unwrap_or(false)
}

fn gzip(plain: &[u8]) -> Vec<u8> {
    let config =
        DeflateConfig { level: LEVEL, window_bits: GZIP_WINDOW_BITS, ..DeflateConfig::default() };
    let mut packed = vec![0; compress_bound(plain.len()) + GZIP_EXTRA_BYTES];
    let (written, code) = compress_slice(&mut packed, plain, config);
    assert_eq!(code, ReturnCode::Ok, "there is room for the worst case");
    let bytes = written.len();
    packed.truncate(bytes);
    packed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gzip_is_accepted_by_name_or_star_unless_its_weight_is_zero() {
        let cases = [
            ("gzip, deflate, br", true),
            ("br;q=1.0, GZIP;q=0.5", true),
            ("*", true),
            ("gzip;q=0", false),
            ("*, gzip; q=0.0", false),
            ("identity", false),
            ("", false),
        ];
        for (value, expected) in cases {
            let headers =
                HeaderMap::from_iter([(ACCEPT_ENCODING, HeaderValue::from_static(value))]);
            assert_eq!(accepts_gzip(&headers), expected, "{value}");
        }
    }
}

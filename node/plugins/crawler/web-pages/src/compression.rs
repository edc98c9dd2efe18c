//! Bounded decompression of HTTP content codings.

use std::borrow::Cow;
use std::io::{ErrorKind, Read};

use flate2::bufread::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};

pub(crate) const GZIP_MAGIC: &[u8] = b"\x1F\x8B";

/// Decodes a `Content-Encoding` into at most `bytes_max`. A truncated stream gives what is readable. None for codings
/// other than identity, gzip and deflate, or if nothing can be decoded.
pub fn decompress<'a>(
    coding: Option<&str>,
    body: &'a [u8],
    bytes_max: usize,
) -> Option<Cow<'a, [u8]>> {
    let is_zlib =
        matches!(body, [a, b, ..] if a & 15 == 8 && u16::from_be_bytes([*a, *b]) % 31 == 0);
    let coding = coding.unwrap_or_default().trim().to_ascii_lowercase();
    let (decoder, has_magic): (Box<dyn Read>, _) = match coding.as_str() {
        "" | "identity" => return Some(body[..body.len().min(bytes_max)].into()),
        "gzip" | "x-gzip" => (Box::new(MultiGzDecoder::new(body)), true),
        "deflate" if is_zlib => (Box::new(ZlibDecoder::new(body)), true),
        // Some servers leave out the zlib wrapper.
        "deflate" => (Box::new(DeflateDecoder::new(body)), false),
        _ => return None,
    };
    let mut plain = Vec::new();
    let is_readable = match decoder.take(bytes_max as u64).read_to_end(&mut plain) {
        Ok(_) => true,
        Err(error) => !plain.is_empty() && (has_magic || error.kind() == ErrorKind::UnexpectedEof),
    };
    (is_readable || body.is_empty()).then_some(plain.into())
}

//! Character encodings: declarations and detection.

use std::borrow::Cow;

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::Encoding;

/// Bytes that detection reads, from the first one that is not ASCII.
const SAMPLE_BYTES_MAX: usize = 16 << 10;

/// Decodes by the byte order mark, the first declaration, or detection. It also returns the encoding.
pub(crate) fn decode(
    body: &[u8],
    declared: impl IntoIterator<Item = &'static Encoding>,
) -> (Cow<'_, str>, &'static Encoding) {
    let encoding = declared.into_iter().next().unwrap_or_else(|| detect(body));
    let (text, encoding, _) = encoding.decode(body);
    (text, encoding)
}

/// Reads the `charset` parameter of a `Content-Type`.
pub(crate) fn in_parameters(text: &str) -> Option<&'static Encoding> {
    let text = text.to_ascii_lowercase();
    let value = text.split_once("charset")?.1.trim_start().strip_prefix('=')?;
    let label = value.split(['"', '\'', ';', '/', ',', ' ']).find(|it| !it.is_empty())?;
    Encoding::for_label_no_replacement(label.as_bytes())
}

fn detect(body: &[u8]) -> &'static Encoding {
    let end = body.len().min(Encoding::ascii_valid_up_to(body) + SAMPLE_BYTES_MAX);
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    // The body may be truncated within a character, so its end is not announced.
    detector.feed(&body[..end], false);
    detector.guess(None, Utf8Detection::Allow)
}

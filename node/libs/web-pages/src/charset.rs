//! Character encodings: declarations and detection.

use std::borrow::Cow;
use std::str::from_utf8;

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8};

/// Bytes that detection reads, from the first one that is not ASCII.
const SAMPLE_BYTES_MAX: usize = 16 << 10;

/// Fewest invalid sequences that refute a declaration of UTF-8. Each valid one that is not ASCII excuses two more.
const REFUTING_SEQUENCES_MIN: usize = 3;

/// Decodes by the byte order mark, the first plausible declaration, or detection. It also returns the encoding.
pub(crate) fn decode(
    body: &[u8],
    declared: impl IntoIterator<Item = &'static Encoding>,
) -> (Cow<'_, str>, &'static Encoding) {
    let declared = declared.into_iter().find(|it| *it != UTF_8 || !refutes_utf8(body));
    let encoding = declared.unwrap_or_else(|| if is_utf8(body) { UTF_8 } else { detect(body) });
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

/// Whether a body without a declaration is UTF-8. It tolerates a truncated end and stray bytes.
fn is_utf8(body: &[u8]) -> bool {
    sequences(body).is_none_or(|(valid, invalid)| valid >= 2 * invalid)
}

/// Whether a body that is declared as UTF-8 is plainly in a legacy encoding, where invalid sequences far outnumber valid ones.
fn refutes_utf8(body: &[u8]) -> bool {
    sequences(body).is_some_and(|(valid, invalid)| invalid >= REFUTING_SEQUENCES_MIN + 2 * valid)
}

/// Counts the valid sequences of UTF-8 beyond ASCII, and the invalid ones. None if only the end is cut, or nothing.
fn sequences(body: &[u8]) -> Option<(usize, usize)> {
    from_utf8(body).err()?.error_len()?;
    let valid = body.utf8_chunks().flat_map(|it| it.valid().chars()).filter(|it| !it.is_ascii());
    Some((valid.count(), body.utf8_chunks().filter(|it| !it.invalid().is_empty()).count()))
}

fn detect(body: &[u8]) -> &'static Encoding {
    let end = body.len().min(Encoding::ascii_valid_up_to(body) + SAMPLE_BYTES_MAX);
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    // The body may be truncated within a character, so its end is not announced.
    detector.feed(&body[..end], false);
    detector.guess(None, Utf8Detection::Deny)
}

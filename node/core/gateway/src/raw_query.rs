//! Percent-encoding of `"`, `<` and `>` in the queries of HTTP/1.1. Some clients send them raw, and hyper refuses that.
//!
//! Only request lines may change, never a body. hyper alone decides how long a body is. Where the start of the next
//! request is not certain (after a chunked body, an upgrade or a pipelined request), nothing is changed any more.

/// Where in its requests a connection is.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum RequestScanState {
    /// Before a request line, where empty lines are skipped.
    #[default]
    Start,
    Path,
    Query,
    /// At the start of a header, or of the empty line.
    LineStart,
    Header,
    /// So many bytes behind a head that hyper has not parsed yet.
    BehindHead(u64),
    /// So many bytes before the end of a body.
    Body(u64),
    Unknown,
}

impl RequestScanState {
    /// Moves over bytes that were read. Returns what replaces them, if anything has to be encoded.
    pub(crate) fn advance(&mut self, bytes: &[u8]) -> Option<Vec<u8>> {
        let (mut encoded, mut copied) = (Vec::new(), 0);
        for (at, byte) in bytes.iter().enumerate() {
            let rest = (bytes.len() - at) as u64;
            *self = match (*self, *byte) {
                (Self::Unknown, _) => break,
                (Self::BehindHead(read), _) => {
                    *self = Self::BehindHead(read + rest);
                    break;
                }
                (Self::Body(left), _) => {
                    *self = Self::before_end(left.checked_sub(rest));
                    break;
                }
                (Self::Start, b'\r' | b'\n') | (Self::LineStart, b'\r') => continue,
                (Self::Start, _) => Self::Path,
                (Self::LineStart, b'\n') => Self::BehindHead(0),
                (Self::Path | Self::Query | Self::Header, b'\n') => Self::LineStart,
                (Self::LineStart | Self::Header, _) => Self::Header,
                (Self::Path, b'?') => Self::Query,
                (Self::Query, b'"' | b'<' | b'>') => {
                    encoded.extend_from_slice(&bytes[copied..at]);
                    encoded.extend_from_slice(format!("%{byte:02X}").as_bytes());
                    copied = at + 1;
                    Self::Query
                }
                (same @ (Self::Path | Self::Query), _) => same,
            };
        }
        (copied > 0).then(|| [&encoded[..], &bytes[copied..]].concat())
    }

    /// Takes the length of the body of a request that hyper has parsed, if another request follows behind it.
    pub(crate) fn parsed(&mut self, body_bytes: Option<u64>) {
        *self = match (*self, body_bytes) {
            (Self::BehindHead(read), Some(length)) => Self::before_end(length.checked_sub(read)),
            _ => Self::Unknown,
        };
    }

    fn before_end(left: Option<u64>) -> Self {
        match left {
            Some(0) => Self::Start,
            Some(left) => Self::Body(left),
            None => Self::Unknown,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RAW: &str = "\r\nPUT /\"?a=\"<b>\" HTTP/1.1\r\nA: ?\"\r\n\r\n";
    const ENCODED: &str = "\r\nPUT /\"?a=%22%3Cb%3E%22 HTTP/1.1\r\nA: ?\"\r\n\r\n";

    fn read(position: &mut RequestScanState, text: &str, step: usize) -> String {
        let pieces = text.as_bytes().chunks(step);
        let bytes = pieces.flat_map(|it| position.advance(it).unwrap_or_else(|| it.to_vec()));
        String::from_utf8(bytes.collect()).expect("it is ASCII")
    }

    #[test]
    fn queries_are_encoded_and_bodies_are_not() {
        let mut position = RequestScanState::default();
        for step in 1..=2 * RAW.len() {
            assert_eq!(read(&mut position, &RAW.repeat(2), step), [ENCODED, RAW].concat());
            position.parsed(Some(2 * RAW.len() as u64));
            assert_eq!(read(&mut position, RAW, step), RAW);
        }
    }

    #[test]
    fn nothing_is_encoded_after_a_chunked_or_pipelined_request() {
        for (behind, body_bytes) in [("", None), (RAW, Some(0))] {
            let mut position = RequestScanState::default();
            read(&mut position, &[RAW, behind].concat(), 1_000);
            position.parsed(body_bytes);
            assert_eq!(read(&mut position, RAW, 1_000), RAW);
            position.parsed(Some(RAW.len() as u64));
            assert_eq!(position, RequestScanState::Unknown);
        }
    }
}

//! Negotiation of compression in `Sec-WebSocket-Extensions` (RFC 7692, 7.1).

use std::collections::BTreeSet;

use axum::http::HeaderMap;
use axum::http::header::SEC_WEBSOCKET_EXTENSIONS;

use super::codec::{WINDOW_BITS_MAX, WINDOW_BITS_MIN};

/// A server may impose both parameters, whatever the client has offered.
const ACCEPTED: &str = "permessage-deflate; server_no_context_takeover; client_no_context_takeover";

/// An offer of a client that can be accepted.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DeflateOffer {
    server_max_window_bits: Option<u8>,
}

impl DeflateOffer {
    /// The first one in a request. Malformed offers are declined, as are other extensions.
    pub(crate) fn first(headers: &HeaderMap) -> Option<Self> {
        let lines = headers.get_all(SEC_WEBSOCKET_EXTENSIONS).iter();
        lines.filter_map(|it| it.to_str().ok()).flat_map(|it| it.split(',')).find_map(Self::read)
    }

    /// The value of the header that accepts it.
    pub(crate) fn response(self) -> String {
        match self.server_max_window_bits {
            Some(bits) => format!("{ACCEPTED}; server_max_window_bits={bits}"),
            None => ACCEPTED.to_owned(),
        }
    }

    /// The largest window that the client can inflate.
    pub(super) fn window_bits(self) -> u8 {
        self.server_max_window_bits.unwrap_or(WINDOW_BITS_MAX)
    }

    fn read(text: &str) -> Option<Self> {
        let mut parts = text.split(';').map(str::trim);
        parts.next().filter(|it| *it == "permessage-deflate")?;
        let (mut seen, mut server_max_window_bits) = (BTreeSet::new(), None);
        for part in parts {
            let (name, bits) = match part.split_once('=') {
                Some((name, value)) => (name.trim(), Some(window_bits(value.trim())?)),
                None => (part, None),
            };
            match (name, bits) {
                _ if !seen.insert(name) => return None,
                ("server_no_context_takeover" | "client_no_context_takeover", None)
                | ("client_max_window_bits", _) => {}
                ("server_max_window_bits", Some(WINDOW_BITS_MIN..)) => {
                    server_max_window_bits = bits;
                }
                _ => return None,
            }
        }
        Some(Self { server_max_window_bits })
    }
}

/// Reads 8 to 15, with or without quotes.
fn window_bits(value: &str) -> Option<u8> {
    let value = value.strip_prefix('"').and_then(|it| it.strip_suffix('"')).unwrap_or(value);
    (8..=WINDOW_BITS_MAX).find(|it| it.to_string() == value)
}

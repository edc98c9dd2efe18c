//! Validation of web addresses that users enter.

use percent_encoding::{percent_decode_str, percent_encode_byte};

/// Longest address, in characters as people read it: an escape counts as the character that it is a part of. Browsers
/// and proxies reliably accept that many.
pub const URL_CHARS_MAX: usize = 2_048;

/// Characters besides letters and digits that need no escaping in a URL (RFC 3986, 2.2 and 2.3), and the one that
/// begins an escape.
const PLAIN: &str = "-._~:/?#[]@!$&'()*+,;=%";

/// Why a text is not a web address.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum UrlError {
    /// It does not begin with `http://` or `https://`.
    Scheme,
    /// The host is missing, is not ASCII, or comes with a user name.
    Host,
    /// It is longer than [`URL_CHARS_MAX`].
    Size {
        /// Its length, in characters.
        chars: u64,
    },
}

/// Turns a pasted `http` or `https` address into ASCII. Non-ASCII characters after the host are percent-encoded.
pub fn normalize(text: &str) -> Result<String, UrlError> {
    let text = text.trim();
    let (scheme, rest) = text.split_once("://").ok_or(UrlError::Scheme)?;
    let scheme = scheme.to_ascii_lowercase();
    if scheme != "http" && scheme != "https" {
        return Err(UrlError::Scheme);
    }
    let end = rest.find(['/', '?', '#']).unwrap_or(rest.len());
    let (authority, place) = rest.split_at(end);
    if !is_authority(authority) {
        return Err(UrlError::Host);
    }
    let mut address = format!("{scheme}://{}", authority.to_ascii_lowercase());
    for character in place.chars() {
        if character.is_ascii_alphanumeric() || PLAIN.contains(character) {
            address.push(character);
        } else {
            address.extend(character.encode_utf8(&mut [0; 4]).bytes().map(percent_encode_byte));
        }
    }
    match chars(&address) {
        0..=URL_CHARS_MAX => Ok(address),
        chars => Err(UrlError::Size { chars: chars as u64 }),
    }
}

/// Characters of an address that is escaped: as many as the text had that it was read from.
fn chars(address: &str) -> usize {
    percent_decode_str(address).decode_utf8_lossy().chars().count()
}

/// Whether it is a host, perhaps with a port. Names and passwords do not belong into links: they hide where one goes.
fn is_authority(text: &str) -> bool {
    let (host, port) = match text.rsplit_once(':') {
        Some((host, port)) if !port.contains(']') => (host, Some(port)),
        _ => (text, None),
    };
    let is_name = |it: u8| it.is_ascii_alphanumeric() || matches!(it, b'.' | b'-' | b'_');
    let is_number = |it: u8| it.is_ascii_hexdigit() || matches!(it, b':' | b'.');
    let inner = host.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
    let is_host = match inner {
        Some(address) => !address.is_empty() && address.bytes().all(is_number),
        None => !host.is_empty() && host.len() <= 253 && host.bytes().all(is_name),
    };
    is_host && port.is_none_or(|it| it.parse::<u16>().is_ok_and(|number| number > 0))
}

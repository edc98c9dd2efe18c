//! Headers of a connection, which are not forwarded (RFC 9110, 7.6.1), and lists in headers.

use http::header::{CONNECTION, HeaderMap, HeaderName, TE, TRAILER, TRANSFER_ENCODING, UPGRADE};

/// Headers that concern one connection only, whether `Connection` names them or not.
const OF_CONNECTION: [HeaderName; 10] = [
    CONNECTION,
    TE,
    TRAILER,
    TRANSFER_ENCODING,
    UPGRADE,
    HeaderName::from_static("keep-alive"),
    HeaderName::from_static("proxy-authenticate"),
    HeaderName::from_static("proxy-authentication-info"),
    HeaderName::from_static("proxy-authorization"),
    HeaderName::from_static("proxy-connection"),
];

/// Removes the headers of one connection, and those that `Connection` names.
pub fn remove_of_connection(headers: &mut HeaderMap) {
    let named = combined(headers, &CONNECTION);
    for name in members(&named) {
        headers.remove(name);
    }
    for name in OF_CONNECTION {
        headers.remove(name);
    }
}

/// All lines of a header as one, with commas between.
pub fn combined(headers: &HeaderMap, name: &HeaderName) -> String {
    let lines = headers.get_all(name).iter().map(|it| String::from_utf8_lossy(it.as_bytes()));
    lines.map(|it| it.trim().to_owned()).collect::<Vec<_>>().join(", ")
}

/// The members of a list without quoted strings.
pub fn members(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|it| !it.is_empty())
}

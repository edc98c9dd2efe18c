//! Endpoints of Web Push: URLs that users choose.

use hyper::Uri;
use hyper::http::uri::Scheme;
use outbound::EgressGuard;

use crate::outcome::NotSent;

/// Reads an endpoint. A name in it is checked when it is resolved, before each connection.
pub(crate) fn read_endpoint(guard: &EgressGuard, text: &str) -> Result<Uri, NotSent> {
    let refused = |why: &str| NotSent::Refused(format!("the endpoint {why}"));
    let url: Uri = text.parse().map_err(|_malformed| refused("is no URL"))?;
    if url.scheme() != Some(&Scheme::HTTPS) {
        return Err(refused("does not begin with https://"));
    }
    let authority = url.authority().ok_or_else(|| refused("has no host"))?;
    if authority.as_str().contains('@') {
        return Err(refused("has a user name"));
    }
    if !guard.permits_host(authority.host()) {
        return Err(refused("has a private or otherwise special address"));
    }
    Ok(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_are_secure_urls_of_public_hosts() {
        let guard = EgressGuard::new("").unwrap();
        let cases = [
            ("https://push.example.com/a?b=c", ""),
            ("https://8.8.8.8:8443/a", ""),
            ("http://push.example.com/a", "does not begin with https://"),
            ("//push.example.com/a", "does not begin with https://"),
            ("/a", "does not begin with https://"),
            ("", "is no URL"),
            ("https://", "is no URL"),
            ("https://push.example.com/a b", "is no URL"),
            ("https://push.example.com/a\r\nb: c", "is no URL"),
            ("https://ann:secret@push.example.com/", "has a user name"),
            ("https://127.0.0.1/a", "special address"),
            ("https://[::1]:443/a", "special address"),
            ("https://[::ffff:10.0.0.1]/a", "special address"),
        ];
        for (text, expected) in cases {
            let why = read_endpoint(&guard, text).err().map_or_default(|it| it.to_string());
            assert!(
                why.ends_with(expected) && why.is_empty() == expected.is_empty(),
                "{text}: {why}"
            );
        }
    }
}

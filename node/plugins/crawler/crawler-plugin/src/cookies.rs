//! The cookies of one preview. Some sites redirect until a cookie comes back.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use crate::links::host;

/// Most cookies, and the longest one in bytes. Source: RFC 6265, 6.1.
const COOKIES_MAX: usize = 50;
const COOKIE_BYTES_MAX: usize = 4_096;

/// Values by domain and name. A domain with a leading dot includes its subdomains. Paths and expiry do not count.
#[derive(Default)]
pub(crate) struct CookieJar(BTreeMap<(String, String), String>);

impl CookieJar {
    /// Takes a `Set-Cookie` of a response from this URL.
    pub(crate) fn add(&mut self, url: &str, line: &str) {
        let mut fields = line.split(';').map(|it| it.trim().split_once('='));
        let (Some(host), Some((name, value))) = (host(url), fields.next().flatten()) else {
            return;
        };
        let domain = match fields.flatten().find(|it| it.0.eq_ignore_ascii_case("domain")) {
            Some((_, it)) => format!(".{}", it.trim_start_matches('.').to_ascii_lowercase()),
            None => host.0.clone(),
        };
        if covers(&domain, &host.0) && self.0.len() < COOKIES_MAX && line.len() <= COOKIE_BYTES_MAX
        {
            self.0.insert((domain, name.to_owned()), value.to_owned());
        }
    }

    /// The `Cookie` of a request for this URL.
    pub(crate) fn header(&self, url: &str) -> Option<String> {
        let host = host(url)?;
        let own = self.0.iter().filter(|((domain, _), _)| covers(domain, &host.0));
        own.map(|((_, name), value)| format!("{name}={value}")).reduce(|a, b| format!("{a}; {b}"))
    }
}

fn covers(domain: &str, host: &str) -> bool {
    let has_subdomains = domain.strip_prefix('.').is_some_and(|it| it.contains('.'));
    domain.trim_start_matches('.') == host
        || (has_subdomains && host.ends_with(domain) && host.parse::<Ipv4Addr>().is_err())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cookie_returns_only_to_its_domain() {
        let mut cookies = CookieJar::default();
        for line in ["a=1", "b=2; Domain=a.example", "c=3; Domain=b.example", "d=4; Domain=example"]
        {
            cookies.add("http://www.a.example/", line);
        }
        for (name, expected) in
            [("www.a", Some("b=2; a=1")), ("a", Some("b=2")), ("xa", None), ("b", None)]
        {
            assert_eq!(cookies.header(&format!("http://{name}.example/")).as_deref(), expected);
        }
    }
}

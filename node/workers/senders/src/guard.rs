//! Network addresses that users may send requests to: public ones, and networks that the operator allows.
//!
//! Endpoints of Web Push are URLs that users choose. They must not lead into the network of the nodes.

use std::net::IpAddr;

use config::Network;
use hyper::Uri;
use hyper::http::uri::Scheme;

use crate::outcome::NotSent;
use crate::settings::refuse;
use config::SettingError;

/// Networks with a special purpose. Sources: the IANA registries of special-purpose addresses, and of multicast.
const SPECIAL: [&str; 19] = [
    "0.0.0.0/8",
    "10.0.0.0/8",
    "100.64.0.0/10",
    "127.0.0.0/8",
    "169.254.0.0/16",
    "172.16.0.0/12",
    "192.0.0.0/24",
    "192.0.2.0/24",
    "192.88.99.0/24",
    "192.168.0.0/16",
    "198.18.0.0/15",
    "198.51.100.0/24",
    "203.0.113.0/24",
    "224.0.0.0/4",
    "240.0.0.0/4",
    // Protocol assignments, among them Teredo, which contains IPv4 addresses.
    "2001::/23",
    "2001:db8::/32",
    // 6to4 contains IPv4 addresses.
    "2002::/16",
    "3fff::/20",
];

/// The part of IPv6 that has public addresses. All else of it is special.
const PUBLIC: &str = "2000::/3";

/// IPv4 addresses as networks without IPv4 reach them (NAT64).
const TRANSLATED: &str = "64:ff9b::/96";

/// Decides which addresses requests of users may go to.
#[derive(Clone, Debug)]
pub struct Guard {
    allowed: Vec<Network>,
    special: Vec<Network>,
    public: Network,
    translated: Network,
}

impl Guard {
    /// Lets requests go to public addresses, and to networks with commas between: `127.0.0.0/8,fd00::/8`.
    ///
    /// # Errors
    ///
    /// When one of them is invalid.
    ///
    /// # Panics
    ///
    /// Never: the networks above are well-formed.
    pub fn new(allowed: &str) -> Result<Self, SettingError> {
        let parts = allowed.split(',').map(str::trim).filter(|it| !it.is_empty());
        let expected = |()| {
            let why = "expected networks with commas between, such as 127.0.0.0/8,fd00::/8";
            refuse("allowed_networks", why)
        };
        let network = |text: &str| text.parse().expect("it is well-formed");
        Ok(Self {
            allowed: parts.map(str::parse).collect::<Result<_, _>>().map_err(expected)?,
            special: SPECIAL.into_iter().map(network).collect(),
            public: network(PUBLIC),
            translated: network(TRANSLATED),
        })
    }

    /// Whether requests may go to an address.
    pub fn permits(&self, address: IpAddr) -> bool {
        let address = match address {
            IpAddr::V6(it) if self.translated.contains(address) => {
                let [.., a, b, c, d] = it.octets();
                IpAddr::from([a, b, c, d])
            }
            IpAddr::V4(_) | IpAddr::V6(_) => address.to_canonical(),
        };
        if self.allowed.iter().any(|it| it.contains(address)) {
            return true;
        }
        let is_special = self.special.iter().any(|it| it.contains(address));
        !is_special && (address.is_ipv4() || self.public.contains(address))
    }

    /// Reads a URL that a user has chosen. A name in it is checked when it is resolved, before each connection.
    ///
    /// # Errors
    ///
    /// [`NotSent::Refused`]
    pub fn url(&self, text: &str) -> Result<Uri, NotSent> {
        let refused = |why: &str| NotSent::Refused(format!("the endpoint {why}"));
        let url: Uri = text.parse().map_err(|_malformed| refused("is no URL"))?;
        if url.scheme() != Some(&Scheme::HTTPS) {
            return Err(refused("does not begin with https://"));
        }
        let authority = url.authority().ok_or_else(|| refused("has no host"))?;
        if authority.as_str().contains('@') {
            return Err(refused("has a user name"));
        }
        let host = authority.host().trim_start_matches('[').trim_end_matches(']');
        if host.parse().is_ok_and(|it| !self.permits(it)) {
            return Err(refused("has a private or otherwise special address"));
        }
        Ok(url)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn special_addresses_are_refused() {
        let cases = [
            ("8.8.8.8", true),
            ("0.0.0.0", false),
            ("10.1.2.3", false),
            ("100.64.0.1", false),
            ("100.128.0.1", true),
            ("127.0.0.1", false),
            ("127.255.0.1", false),
            ("169.254.169.254", false),
            ("172.15.0.1", true),
            ("172.31.255.255", false),
            ("192.168.0.1", false),
            ("198.19.0.1", false),
            ("224.0.0.1", false),
            ("255.255.255.255", false),
            ("2606:4700::1111", true),
            ("::", false),
            ("::1", false),
            ("::127.0.0.1", false),
            ("::ffff:127.0.0.1", false),
            ("::ffff:10.0.0.1", false),
            ("::ffff:8.8.8.8", true),
            ("64:ff9b::10.0.0.1", false),
            ("64:ff9b::8.8.8.8", true),
            ("64:ff9b:1::8.8.8.8", false),
            ("100::1", false),
            ("2001:db8::1", false),
            ("2001::1", false),
            ("2002:7f00:1::", false),
            ("fd00::1", false),
            ("fe80::1", false),
            ("fec0::1", false),
            ("ff02::1", false),
        ];
        let guard = Guard::new("").unwrap();
        for (address, expected) in cases {
            assert_eq!(guard.permits(address.parse().unwrap()), expected, "{address}");
        }
    }

    #[test]
    fn operators_allow_networks() {
        let guard = Guard::new("127.0.0.0/8, fd00:1::/32").unwrap();
        let permits = |text: &str| guard.permits(text.parse().unwrap());
        assert!(permits("127.0.0.1") && permits("::ffff:127.0.0.1") && permits("fd00:1::1"));
        assert!(!permits("10.0.0.1") && !permits("fd00:2::1"));
        let error = Guard::new("localhost").unwrap_err().to_string();
        assert!(
            error.starts_with("setting_invalid: [notifications] allowed_networks: expected"),
            "{error}"
        );
    }

    #[test]
    fn endpoints_are_secure_urls_of_public_hosts() {
        let guard = Guard::new("").unwrap();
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
            let why = guard.url(text).err().map(|it| it.to_string()).unwrap_or_default();
            assert!(
                why.ends_with(expected) && why.is_empty() == expected.is_empty(),
                "{text}: {why}"
            );
        }
    }
}

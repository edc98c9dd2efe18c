//! Network addresses that users may send requests to: public ones, and networks that the operator allows.
//!
//! URLs that users or their code choose must not lead into the network of the nodes.

use std::net::IpAddr;

use config::Network;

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
    /// What was expected, when one of them is invalid.
    ///
    /// # Panics
    ///
    /// Never: the networks above are well-formed.
    pub fn new(allowed: &str) -> Result<Self, &'static str> {
        let parts = allowed.split(',').map(str::trim).filter(|it| !it.is_empty());
        let expected = |()| "expected networks with commas between, such as 127.0.0.0/8,fd00::/8";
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

    /// Whether the host of a URL may be asked. A name is checked when it is resolved, before each connection.
    pub fn permits_host(&self, host: &str) -> bool {
        host.trim_matches(['[', ']']).parse().ok().is_none_or(|it| self.permits(it))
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
        assert!(Guard::new("localhost").is_err());
    }
}

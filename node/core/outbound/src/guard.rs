//! Network addresses that users may send requests to: public ones, and networks that the operator allows.
//!
//! URLs that users or their code choose must not lead into the network of the nodes.

use std::net::IpAddr;

use config::IpNetwork;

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
    allowed: Vec<IpNetwork>,
    special: Vec<IpNetwork>,
    public: IpNetwork,
    translated: IpNetwork,
}

impl Guard {
    /// Lets requests go to public addresses, and to networks with commas between: `127.0.0.0/8,fd00::/8`.
    ///
    /// # Errors
    ///
    /// A description of the expected syntax, if a network is invalid.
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

    /// Whether the host of a URL may be contacted. A name is checked when it is resolved, before each connection.
    pub fn permits_host(&self, host: &str) -> bool {
        host.trim_matches(['[', ']']).parse().ok().is_none_or(|it| self.permits(it))
    }
}

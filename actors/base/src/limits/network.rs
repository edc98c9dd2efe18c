//! IP networks in CIDR notation: `10.0.0.0/8`, `fd00::/8`.

// Addresses alone: no socket comes with them.
use core::net::{IpAddr, Ipv6Addr};
use std::fmt;
use std::str::FromStr;

use entity::data;
use ipnet::Ipv6Net;

use crate::text::text;

/// Prefix of the IPv6 addresses that those of IPv4 are stored as (`::ffff:a.b.c.d`), in bits.
const BITS_BEFORE_IPV4: u8 = 96;

/// Bits of an IPv6 address that name a client's network: the others it may choose as it likes.
const CLIENT_BITS: u8 = 64;

/// A network, such as `10.0.0.0/8`, or one address.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(with = "String", extend("examples" = ["10.0.0.0/8"]))]
pub struct Network {
    first: u128,
    prefix: u8,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoNetwork;

impl fmt::Display for NoNetwork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(
            "expected a network such as 10.0.0.0/8 or fd00::/8, without bits behind its prefix",
        )
    }
}

impl std::error::Error for NoNetwork {}

impl FromStr for Network {
    type Err = NoNetwork;

    fn from_str(text: &str) -> Result<Self, NoNetwork> {
        // Not the parser of ipnet: it refuses an address alone, and takes octets with leading zeros.
        let (address, prefix) = text.split_once('/').map_or((text, None), |(it, n)| (it, Some(n)));
        let address: IpAddr = address.parse().or(Err(NoNetwork))?;
        let before = if address.is_ipv4() { BITS_BEFORE_IPV4 } else { 0 };
        let net = match prefix {
            None => Ipv6Net::from(mapped(address)),
            Some(text) => {
                let prefix: u8 = text.parse().or(Err(NoNetwork))?;
                Ipv6Net::new(mapped(address), prefix.saturating_add(before)).or(Err(NoNetwork))?
            }
        };
        (net == net.trunc()).then(|| Self::of(net)).ok_or(NoNetwork)
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let address = Ipv6Addr::from_bits(self.first);
        match address.to_ipv4_mapped().filter(|_| self.prefix >= BITS_BEFORE_IPV4) {
            Some(address) => write!(f, "{address}/{}", self.prefix - BITS_BEFORE_IPV4),
            None => write!(f, "{address}/{}", self.prefix),
        }
    }
}

text!(Network);

impl Network {
    /// The network that a client is counted as: its address, of IPv6 the first 64 bits.
    pub fn of_client(address: IpAddr) -> Self {
        let address = mapped(address);
        match address.to_ipv4_mapped() {
            Some(_) => Self::of(address.into()),
            None => Self::of(Ipv6Net::new_assert(address, CLIENT_BITS)),
        }
    }

    fn of(net: Ipv6Net) -> Self {
        Self { first: net.network().to_bits(), prefix: net.prefix_len() }
    }

    pub fn contains(&self, address: IpAddr) -> bool {
        Ipv6Net::new(self.first.into(), self.prefix).is_ok_and(|it| it.contains(&mapped(address)))
    }

    /// Its first address as bytes.
    pub fn bytes(&self) -> [u8; 16] {
        self.first.to_be_bytes()
    }
}

fn mapped(address: IpAddr) -> Ipv6Addr {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped(),
        IpAddr::V6(address) => address,
    }
}

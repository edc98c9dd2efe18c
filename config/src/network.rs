//! IP network in CIDR notation, or a single address.

use std::net::{IpAddr, Ipv6Addr};
use std::str::FromStr;

use ipnet::Ipv6Net;

/// Prefix length of IPv4-mapped addresses: `::ffff:0:0/96`.
const MAPPED_BITS: u8 = 96;

/// IP network: `10.0.0.0/8`, `fd00::/8`. An address alone is a network of one.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct IpNetwork(Ipv6Net);

impl IpNetwork {
    /// Whether it contains an address. An IPv4 address equals its IPv4-mapped form.
    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.contains(&mapped(address))
    }
}

impl FromStr for IpNetwork {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let (address, bits) = text.split_once('/').map_or((text, None), |it| (it.0, Some(it.1)));
        // The parser of `ipnet` would take `010.0.0.0/8`, which other programs read as octal.
        let address: IpAddr = address.parse().or(Err(()))?;
        let before = if address.is_ipv4() { MAPPED_BITS } else { 0 };
        let prefix = match bits {
            None => 128,
            Some(bits) if bits.starts_with('+') => return Err(()),
            Some(bits) => before.saturating_add(bits.parse().or(Err(()))?),
        };
        Ipv6Net::new(mapped(address), prefix).map(|it| Self(it.trunc())).or(Err(()))
    }
}

fn mapped(address: IpAddr) -> Ipv6Addr {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped(),
        IpAddr::V6(address) => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn networks_contain_the_addresses_of_their_prefix() {
        let cases = [
            ("10.0.0.0/8", "10.255.0.1", true),
            ("10.0.0.0/8", "11.0.0.1", false),
            ("10.1.2.3/8", "10.9.9.9", true),
            ("10.0.0.0/8", "::ffff:10.1.2.3", true),
            ("::ffff:10.0.0.0/104", "10.1.2.3", true),
            ("192.0.2.1", "192.0.2.1", true),
            ("192.0.2.1", "192.0.2.2", false),
            ("0.0.0.0/0", "192.0.2.1", true),
            ("0.0.0.0/0", "2001:db8::1", false),
            ("::/0", "2001:db8::1", true),
            ("2001:db8::/32", "2001:db8:1::1", true),
            ("2001:db8::/32", "2001:db9::1", false),
            ("::1", "::1", true),
            ("::1", "127.0.0.1", false),
        ];
        for (network, address, expected) in cases {
            let found = network.parse::<IpNetwork>().unwrap().contains(address.parse().unwrap());
            assert_eq!(found, expected, "{network} {address}");
        }
    }

    #[test]
    fn what_is_no_network_is_refused() {
        let prefixes = ["10.0.0.0/33", "10.0.0.0/255", "::/129", "10.0.0.0/", "10.0.0.0/+8"];
        for text in ["", "a", "10.0.0/8", "010.0.0.0/8", "/8"].into_iter().chain(prefixes) {
            assert_eq!(text.parse::<IpNetwork>(), Err(()), "{text}");
        }
    }
}

//! The section `[safety]` of the configuration, and the refusal of passwords that cross a network without TLS.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

use axum::http::header::{ACCEPT, AUTHORIZATION, WWW_AUTHENTICATE};
use axum::http::{HeaderMap, HeaderName};
use config::{Config, IpNetwork, Section, SettingError};
use entity::Problem;
use entity::route::RouteInput;
use serde::Deserialize;

use crate::limiter::RequestClient;
use crate::problem::TLS_REQUIRED;

pub const SAFETY: Section = Section::table("safety");

/// The settings. `config/roost.toml` explains them.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SafetySettings {
    /// Whether the safe defaults apply. If unset, they do in a cluster that was founded with them.
    pub defaults: Option<bool>,
    pub(crate) plain_networks: PlainNetworks,
    /// Maximum staleness of an eventual read without a quorum. It misses logouts and blocks in that time.
    pub(crate) stale_read_seconds: u64,
}

/// The networks from which passwords are accepted without TLS, besides this machine.
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct PlainNetworks(Arc<[IpNetwork]>);

impl SafetySettings {
    pub fn read(config: &Config) -> Result<Self, SettingError> {
        SAFETY.read(config)
    }
}

/// Whether only programs on the node's machine are meant to reach it.
pub fn is_local(config: &Config) -> bool {
    config.listen.ip().is_loopback() && config.trusted_proxies.is_empty()
}

impl Default for PlainNetworks {
    fn default() -> Self {
        Self::try_from("::/0".to_owned()).expect("it is the network of all addresses")
    }
}

impl TryFrom<String> for PlainNetworks {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let parse =
            |it: &str| it.parse().map_err(|()| format!("{it:?} is no network such as 10.0.0.0/8"));
        let all = text.split(',').map(str::trim).filter(|it| !it.is_empty());
        all.map(parse).collect::<Result<_, _>>().map(Self)
    }
}

impl PlainNetworks {
    pub(crate) fn contains(&self, address: IpAddr) -> bool {
        self.0.iter().any(|it| it.contains(address))
    }

    /// Whether the networks reach the highest address, as only those for the whole internet do.
    pub(crate) fn is_unbounded(&self) -> bool {
        self.contains(Ipv4Addr::BROADCAST.into()) || self.contains(Ipv6Addr::from(u128::MAX).into())
    }

    /// Whether a client may send passwords. A proxy on this machine may forward requests from anywhere.
    pub(crate) fn admits(&self, visitor: &RequestClient) -> bool {
        let is_local = visitor.address.is_loopback() && !visitor.is_relayed;
        visitor.is_secure || is_local || self.contains(visitor.address)
    }
}

/// Whether the input of a route has a password, or the route is about one.
pub(crate) fn has_password(path: &str, input: &RouteInput) -> bool {
    path.contains("password")
        || input.fields.iter().any(|(name, value)| name.ends_with("password") && value.is_string())
}

/// Whether a request has a password in its head, or is for a page, which could ask for one.
pub(crate) fn leads_to_password(request: &HeaderMap) -> bool {
    let accept = request.get(ACCEPT).and_then(|it| it.to_str().ok());
    is_basic(request, AUTHORIZATION) || accept.is_some_and(|it| it.starts_with("text/html"))
}

/// Whether a response makes its client send a password.
pub(crate) fn asks_for_password(response: &HeaderMap) -> bool {
    is_basic(response, WWW_AUTHENTICATE)
}

fn is_basic(headers: &HeaderMap, name: HeaderName) -> bool {
    let scheme = headers.get(name).and_then(|it| it.as_bytes().get(..6));
    scheme.is_some_and(|it| it.eq_ignore_ascii_case(b"basic "))
}

pub(crate) fn tls_required() -> Problem {
    TLS_REQUIRED.because(
        "Pages and passwords need HTTPS. If a proxy ends TLS, the operator has to list it in `trusted_proxies`, and it has to send X-Forwarded-Proto.",
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peer::ForwardedClient;

    #[test]
    fn passwords_need_tls_or_this_machine_or_a_named_network() {
        // Networks, address, whether with TLS, whether by a proxy.
        for (networks, address, is_secure, is_relayed, expected) in [
            ("", "192.0.2.1", false, false, false),
            ("", "192.0.2.1", true, true, true),
            ("", "127.0.0.1", false, false, true),
            ("", "127.0.0.1", false, true, false),
            ("10.0.0.0/8, ::1", "10.0.0.7", false, false, true),
            ("10.0.0.0/8", "192.0.2.1", false, false, false),
            ("::/0", "192.0.2.1", false, true, true),
        ] {
            let plain = PlainNetworks::try_from(networks.to_owned()).unwrap();
            let peer = ForwardedClient {
                address: address.parse().unwrap(),
                is_secure,
                host: None,
                is_relayed,
            };
            assert_eq!(
                plain.admits(&RequestClient::of_peer(&peer)),
                expected,
                "{networks} {peer:?}"
            );
            assert_eq!(plain.is_unbounded(), networks == "::/0");
        }
        assert!(PlainNetworks::try_from("10.0.0/8".to_owned()).is_err());
    }
}

//! Certificates by host, which a part provides and replaces while the node runs.
#![expect(
    deprecated,
    reason = "the provider of rustls is ring, which has no post-quantum key exchange"
)]

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use rustls::ServerConfig;
use rustls::crypto::ring::default_provider;
use rustls::server::ClientHello;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::{TLS12, TLS13};
use tasks::Shared;

/// ALPN protocols offered to clients.
pub(crate) const HTTP: [&[u8]; 2] = [b"h2", b"http/1.1"];

/// ALPN protocol with which a certificate authority validates a host. Source: RFC 8737, 6.2.
const ACME: &[u8] = b"acme-tls/1";

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum TlsPurpose {
    /// Serves the host's clients.
    Clients,
    /// Answers an ACME challenge.
    Challenge,
}

/// The certificates of hosts. Clones share them.
#[derive(Clone, Default)]
pub struct HostCertificates(Arc<Shared<TlsConfigs>>);

type TlsConfigs = BTreeMap<(String, TlsPurpose), Arc<ServerConfig>>;

/// Reads the hosts that need a certificate. The part that serves them provides it.
#[derive(Clone)]
pub struct HttpsHosts(pub Arc<dyn Fn() -> BTreeSet<String> + Send + Sync>);

/// The listener's handle to the certificates. It is set later, since the listener starts before the parts.
#[derive(Clone, Default)]
pub struct CertificateSource(Arc<OnceLock<HostCertificates>>);

impl HostCertificates {
    /// Replaces all certificates, for new connections. Of several for one host, the last wins.
    pub fn replace(&self, all: Vec<(String, TlsPurpose, CertifiedKey)>) {
        let config = |(host, purpose, key)| {
            let protocols: &[_] = if purpose == TlsPurpose::Clients { &HTTP } else { &[ACME] };
            ((host, purpose), serving(key, protocols))
        };
        let all = all.into_iter().map(config).collect();
        self.0.with(|it| *it = all);
    }
}

impl CertificateSource {
    /// Gives the listener its certificates. Only the first call has an effect.
    pub fn set(&self, certificates: HostCertificates) {
        self.0.get_or_init(|| certificates);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.get().is_none_or(|it| it.0.with(|it| it.is_empty()))
    }

    pub(crate) fn find(&self, hello: &ClientHello<'_>) -> Option<Arc<ServerConfig>> {
        let is_challenge = hello.alpn().is_some_and(|mut it| it.any(|it| it == ACME));
        let purpose = if is_challenge { TlsPurpose::Challenge } else { TlsPurpose::Clients };
        let key = (hello.server_name()?.trim_end_matches('.').to_owned(), purpose);
        let all = &self.0.get()?.0;
        all.with(|it| it.get(&key).or_else(|| it.get(&(wildcard(&key.0)?, purpose))).cloned())
    }
}

/// The wildcard name that covers a host. It stands for exactly one label. Source: RFC 9525, 6.3.
pub fn wildcard(host: &str) -> Option<String> {
    Some(format!("*.{}", host.split_once('.')?.1))
}

/// TLS 1.3 and 1.2 with one certificate.
pub(crate) fn serving(key: CertifiedKey, protocols: &[&[u8]]) -> Arc<ServerConfig> {
    let mut config = ServerConfig::builder_with_provider(Arc::new(default_provider()))
        .with_protocol_versions(&[&TLS13, &TLS12])
        .expect("ring has both")
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(key)));
    config.alpn_protocols = protocols.iter().map(|it| it.to_vec()).collect();
    Arc::new(config)
}

//! Mutual TLS 1.3 between nodes, with certificates of the cluster's authority.
#![expect(
    deprecated,
    reason = "the provider of rustls is ring, which has no post-quantum key exchange"
)]

use std::fmt;
use std::sync::Arc;

use quinn::congestion::CubicConfig;
use quinn::crypto::rustls::{NoInitialCipherSuite, QuicClientConfig, QuicServerConfig};
use quinn::{
    AckFrequencyConfig, ClientConfig, IdleTimeout, MtuDiscoveryConfig, ServerConfig,
    TransportConfig, VarInt,
};
use rustls::RootCertStore;
use rustls::crypto::CryptoProvider;
use rustls::server::{VerifierBuilderError, WebPkiClientVerifier};
use rustls::version::TLS13;

use crate::identity::NodeIdentity;
use crate::limits::{
    DATAGRAM_BYTES_MAX, IDLE_MAX, KEEP_ALIVE, PACKETS_UNACKNOWLEDGED_MAX, STREAM_WINDOW_BYTES,
    WINDOW_BYTES_FIRST,
};

/// The ALPN protocol name.
const PROTOCOL: &[u8] = b"roost/1";

/// Streams of one connection that a peer may open: one of each class, and a few of a later release.
const STREAMS_MAX: u32 = 8;

/// Bidirectional streams of one connection: the hello, and a one-off request.
const DIALOGUES_MAX: u32 = 2;

/// Why an identity cannot be used.
#[derive(Debug)]
pub enum TlsError {
    /// The certificate or its key.
    Certificate(rustls::Error),
    /// The authority.
    Authority(VerifierBuilderError),
    /// There is no cipher for QUIC.
    Cipher(NoInitialCipherSuite),
}

/// The server and client configurations of a node.
pub(crate) fn configs(identity: &NodeIdentity) -> Result<(ServerConfig, ClientConfig), TlsError> {
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let mut roots = RootCertStore::empty();
    for authority in &identity.trusted {
        roots.add(authority.clone())?;
    }
    let roots = Arc::new(roots);
    let transport = Arc::new(transport());
    let mut server = ServerConfig::with_crypto(Arc::new(server(identity, &provider, &roots)?));
    server.transport_config(Arc::clone(&transport)).migration(false);
    let mut client = ClientConfig::new(Arc::new(client(identity, provider, roots)?));
    client.transport_config(transport);
    Ok((server, client))
}

fn server(
    identity: &NodeIdentity,
    provider: &Arc<CryptoProvider>,
    roots: &Arc<RootCertStore>,
) -> Result<QuicServerConfig, TlsError> {
    let verifier =
        WebPkiClientVerifier::builder_with_provider(Arc::clone(roots), Arc::clone(provider));
    let mut config = rustls::ServerConfig::builder_with_provider(Arc::clone(provider))
        .with_protocol_versions(&[&TLS13])?
        .with_client_cert_verifier(verifier.build()?)
        .with_single_cert(vec![identity.certificate.clone()], identity.key.clone_key())?;
    config.alpn_protocols = vec![PROTOCOL.to_vec()];
    Ok(config.try_into()?)
}

fn client(
    identity: &NodeIdentity,
    provider: Arc<CryptoProvider>,
    roots: Arc<RootCertStore>,
) -> Result<QuicClientConfig, TlsError> {
    let mut config = rustls::ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&TLS13])?
        .with_root_certificates(roots)
        .with_client_auth_cert(vec![identity.certificate.clone()], identity.key.clone_key())?;
    config.alpn_protocols = vec![PROTOCOL.to_vec()];
    // No session resumption: the peer authenticates again before any data is sent.
    config.resumption = rustls::client::Resumption::disabled();
    Ok(config.try_into()?)
}

/// TLS settings of a client without a certificate.
#[cfg(test)]
pub(crate) fn without_certificate(other: &NodeIdentity) -> ClientConfig {
    let mut roots = RootCertStore::empty();
    roots.add(other.trusted[0].clone()).expect("an authority");
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = rustls::ClientConfig::builder_with_provider(provider);
    let config = config.with_protocol_versions(&[&TLS13]).expect("a version");
    let mut config = config.with_root_certificates(roots).with_no_client_auth();
    config.alpn_protocols = vec![PROTOCOL.to_vec()];
    let config = QuicClientConfig::try_from(config).expect("a cipher");
    ClientConfig::new(Arc::new(config))
}

fn transport() -> TransportConfig {
    let mut transport = TransportConfig::default();
    let idle = IdleTimeout::try_from(IDLE_MAX).expect("a few seconds");
    let (mut sizes, mut acknowledgements) =
        (MtuDiscoveryConfig::default(), AckFrequencyConfig::default());
    sizes.upper_bound(DATAGRAM_BYTES_MAX);
    acknowledgements.ack_eliciting_threshold(VarInt::from_u32(PACKETS_UNACKNOWLEDGED_MAX));
    let mut congestion = CubicConfig::default();
    congestion.initial_window(WINDOW_BYTES_FIRST);
    transport
        .mtu_discovery_config(Some(sizes))
        .ack_frequency_config(Some(acknowledgements))
        .congestion_controller_factory(Arc::new(congestion))
        .max_idle_timeout(Some(idle))
        .keep_alive_interval(Some(KEEP_ALIVE))
        .stream_receive_window(VarInt::from_u32(STREAM_WINDOW_BYTES))
        .max_concurrent_bidi_streams(VarInt::from_u32(DIALOGUES_MAX))
        .max_concurrent_uni_streams(VarInt::from_u32(STREAMS_MAX))
        .datagram_receive_buffer_size(None);
    transport
}

impl fmt::Display for TlsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Certificate(error) => write!(f, "the certificate cannot be used: {error}"),
            Self::Authority(error) => write!(f, "the authority cannot be used: {error}"),
            Self::Cipher(error) => write!(f, "no usable cipher suite: {error}"),
        }
    }
}

impl std::error::Error for TlsError {}

impl From<rustls::Error> for TlsError {
    fn from(error: rustls::Error) -> Self {
        Self::Certificate(error)
    }
}

impl From<VerifierBuilderError> for TlsError {
    fn from(error: VerifierBuilderError) -> Self {
        Self::Authority(error)
    }
}

impl From<NoInitialCipherSuite> for TlsError {
    fn from(error: NoInitialCipherSuite) -> Self {
        Self::Cipher(error)
    }
}

//! Node certificates and the cluster's certificate authority.
//!
//! The authority is derived from the cluster secret: every node that knows the secret issues its own certificate,
//! without contacting another one. A certificate names one node of one cluster, and binds a key that the node has made
//! for itself.

use std::any::Any;
use std::fmt;
use std::time::{Duration, SystemTime};

use cluster::transport::NodeId;
use entity::digest::{DIGEST_BYTES, hex, sha256};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PKCS_ED25519,
};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use webpki::EndEntityCert;

use crate::limits::{CERTIFICATE_TTL, CLOCK_SKEW_MAX};

/// Id of a node that has no number yet: it may only send one-off requests.
pub const UNASSIGNED: NodeId = NodeId(0);

/// Fewest bytes of a secret.
pub const SECRET_BYTES_MIN: usize = 16;

/// Certificate authority for the nodes of a cluster.
pub struct ClusterAuthority {
    label: String,
    reset: [u8; DIGEST_BYTES],
    issuer: Issuer<'static, KeyPair>,
    /// Its own certificate, and those of the other authorities whose nodes are accepted.
    trusted: Vec<CertificateDer<'static>>,
}

/// Certificate and keys with which a node authenticates.
pub struct NodeIdentity {
    pub node: NodeId,
    pub(crate) label: String,
    pub(crate) certificate: CertificateDer<'static>,
    pub(crate) key: PrivateKeyDer<'static>,
    pub(crate) trusted: Vec<CertificateDer<'static>>,
    /// Key for stateless resets. It is the same after a restart, so that peers learn at once that their connections are
    /// dead.
    pub(crate) reset: [u8; DIGEST_BYTES],
}

/// Why an authority or an identity cannot be created.
#[derive(Debug)]
pub enum IdentityError {
    /// The secret is shorter than [`SECRET_BYTES_MIN`] bytes.
    SecretShort {
        /// Its length, in bytes.
        bytes: usize,
    },
    /// A certificate cannot be made.
    Certificate(rcgen::Error),
}

impl ClusterAuthority {
    /// The authority of a cluster, from its name and secret.
    pub fn of(cluster: &str, secret: &[u8]) -> Result<Self, IdentityError> {
        if secret.len() < SECRET_BYTES_MIN {
            return Err(IdentityError::SecretShort { bytes: secret.len() });
        }
        let key = authority_key(cluster, secret)?;
        let label = label(cluster);
        let params = authority_params(&label)?;
        let certificate = params.self_signed(&key)?.der().clone();
        let reset = sha256(&[b"roost reset\0", cluster.as_bytes(), &[0], secret].concat());
        Ok(Self { label, reset, issuer: Issuer::new(params, key), trusted: vec![certificate] })
    }

    /// Also accepts the nodes of another authority, while one secret replaces the other.
    #[must_use]
    pub fn trusting(mut self, other: Self) -> Self {
        self.trusted.extend(other.trusted);
        self
    }

    /// Issues a certificate for a node, from `now` on, with a new key.
    ///
    /// # Errors
    ///
    /// When the system's random number generator fails.
    pub fn issue(&self, node: NodeId, now: SystemTime) -> Result<NodeIdentity, IdentityError> {
        self.issue_for(node, now, CERTIFICATE_TTL)
    }

    /// Like [`ClusterAuthority::issue`], but the certificate is valid for `ttl`.
    pub fn issue_for(
        &self,
        node: NodeId,
        now: SystemTime,
        ttl: Duration,
    ) -> Result<NodeIdentity, IdentityError> {
        self.issue_for_key(node, &KeyPair::generate_for(&PKCS_ED25519)?, now, ttl)
    }

    /// Like [`ClusterAuthority::issue_for`], for a key that the node has already.
    pub(crate) fn issue_for_key(
        &self,
        node: NodeId,
        key: &KeyPair,
        now: SystemTime,
        ttl: Duration,
    ) -> Result<NodeIdentity, IdentityError> {
        let names = vec![name(node, &self.label), any_name(&self.label)];
        let mut params = CertificateParams::new(names)?;
        params.distinguished_name.push(DnType::CommonName, format!("roost node {}", node.0));
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.not_before = (now - CLOCK_SKEW_MAX).into();
        params.not_after = (now + ttl).into();
        let certificate = params.signed_by(key, &self.issuer)?.der().clone();
        Ok(NodeIdentity {
            node,
            label: self.label.clone(),
            certificate,
            key: PrivatePkcs8KeyDer::from(key.serialize_der()).into(),
            trusted: self.trusted.clone(),
            reset: sha256(&[&self.reset[..], &node.0.to_le_bytes()].concat()),
        })
    }
}

/// Derives a key from the cluster's name and secret; the key reveals neither.
fn authority_key(cluster: &str, secret: &[u8]) -> Result<KeyPair, IdentityError> {
    key_of(sha256(&[b"roost authority\0", cluster.as_bytes(), &[0], secret].concat()))
}

/// Builds an Ed25519 key from its seed.
pub(crate) fn key_of(bytes: [u8; DIGEST_BYTES]) -> Result<KeyPair, IdentityError> {
    /// The PKCS #8 prefix before the 32 bytes of an Ed25519 key.
    const PKCS8: [u8; 16] = [
        0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04,
        0x20,
    ];
    let der = PrivatePkcs8KeyDer::from([&PKCS8[..], &bytes].concat());
    Ok(KeyPair::from_pkcs8_der_and_sign_algo(&der, &PKCS_ED25519)?)
}

fn authority_params(label: &str) -> Result<CertificateParams, IdentityError> {
    let mut params = CertificateParams::new(Vec::new())?;
    params.distinguished_name.push(DnType::CommonName, format!("roost cluster {label}"));
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    Ok(params)
}

/// The cluster's label in certificate names. Its real name may be too long, and must not appear on the network.
fn label(cluster: &str) -> String {
    hex(&sha256(cluster.as_bytes())[..10])
}

/// The name of a node in its certificate.
pub(crate) fn name(node: NodeId, label: &str) -> String {
    format!("n{}.{label}.roost", node.0)
}

/// The name that every node of a cluster has.
pub(crate) fn any_name(label: &str) -> String {
    format!("{label}.roost")
}

/// The node that has a name.
fn node_of(name: &str, label: &str) -> Option<NodeId> {
    let number = name.strip_suffix(".roost")?.strip_suffix(label)?.strip_suffix('.')?;
    number.strip_prefix('n')?.parse().ok().map(NodeId)
}

impl fmt::Debug for ClusterAuthority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Authority of {}", self.label)
    }
}

impl fmt::Debug for NodeIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "NodeIdentity {}", name(self.node, &self.label))
    }
}

impl fmt::Display for IdentityError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SecretShort { bytes } => write!(
                f,
                "the secret has {bytes} bytes; use at least {SECRET_BYTES_MIN} random ones"
            ),
            Self::Certificate(error) => write!(f, "a certificate cannot be made: {error}"),
        }
    }
}

impl std::error::Error for IdentityError {}

impl From<rcgen::Error> for IdentityError {
    fn from(error: rcgen::Error) -> Self {
        Self::Certificate(error)
    }
}

/// The authenticated node id of a connection's peer.
pub(crate) fn proved(peer: Option<Box<dyn Any>>, label: &str) -> Option<NodeId> {
    let chain = peer?.downcast::<Vec<CertificateDer<'static>>>().ok()?;
    named(chain.first()?, label)
}

/// The node that a certificate names. It verifies nothing.
pub(crate) fn named(certificate: &CertificateDer<'_>, label: &str) -> Option<NodeId> {
    let certificate = EndEntityCert::try_from(certificate).ok()?;
    certificate.valid_dns_names().find_map(|name| node_of(name, label))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_identify_nodes_of_one_cluster() {
        let here = label("here");
        assert_eq!(node_of(&name(NodeId(7), &here), &here), Some(NodeId(7)));
        assert_eq!(node_of(&name(NodeId(7), &label("elsewhere")), &here), None);
        for wrong in ["", "n7.roost", "7.x.roost", &format!("nx.{here}.roost")] {
            assert_eq!(node_of(wrong, &here), None, "{wrong}");
        }
    }

    /// Certificates have been verified before; still nothing may panic here.
    #[test]
    fn arbitrary_input_is_the_certificate_of_a_node_or_of_nobody() {
        let authority = ClusterAuthority::of("here", b"long enough for it").unwrap();
        let identity = authority.issue(NodeId(7), SystemTime::UNIX_EPOCH).unwrap();
        let node = |bytes: &[u8], label: &str| {
            proved(Some(Box::new(vec![CertificateDer::from(bytes.to_vec())])), label)
        };
        assert_eq!(node(&identity.certificate, &identity.label), Some(NodeId(7)));
        fuzz::target("certificate").seeds([&identity.certificate]).run(|bytes| {
            node(bytes, &identity.label);
            if let Ok(text) = str::from_utf8(bytes)
                && let Some(node) = node_of(text, &identity.label)
            {
                assert_eq!(name(node, &identity.label), text);
            }
        });
    }

    #[test]
    fn short_secrets_are_refused() {
        let error = ClusterAuthority::of("here", b"too short").unwrap_err();
        assert!(error.to_string().contains("at least 16"), "{error}");
        assert!(ClusterAuthority::of("here", b"long enough for it").is_ok());
    }
}

//! Shared types of certificates: ids, limits, replies and refusals.

use std::collections::BTreeMap;

use base::jobs::api::QueueId;
use entity::builtin::prelude::*;

/// Most hosts. All their keys fit into one answer.
pub const CERTIFICATES_MAX: usize = 100;

/// Largest chain with its key, in bytes. Those of Let's Encrypt have about 2,500.
pub const CHAIN_BYTES_MAX: usize = 8_000;

/// The queue of orders. The payload of a job is the host, as JSON.
pub fn orders_queue() -> QueueId {
    QueueId::system("certificates.order")
}

streams! {
    /// Tells nodes to read the keys again.
    2: pub CertificateChanges "changes": [(); 16];
}

/// Begins an order if one is due. The catalog sends this to itself.
#[data]
pub struct RenewCertificate {
    /// The host, at most 253 characters.
    pub host: String,
}

/// Says how far an order is. Changes nothing if the host has none under way.
#[data]
pub struct ReportOrder {
    /// The host, at most 253 characters.
    pub host: String,
    /// How far.
    pub progress: OrderProgress,
}

/// As [`ReportOrder`], with the details of the attempt.
#[data]
pub struct ReportAttempt {
    /// The host, and how far its order is.
    pub report: ReportOrder,
    /// The details.
    pub attempt: OrderAttempt,
}

/// Details of the latest order of a host.
#[data]
#[derive(Default)]
pub struct OrderAttempt {
    /// The URL of the authority's directory, at most as long as the setting.
    pub directory: String,
    /// The key authorization of a pending HTTP-01 challenge, at most 500 bytes.
    pub http_answer: Option<String>,
    /// The authority has asked for no further order before this time.
    pub retry_at: Option<Time>,
}

/// Orders anew for each host whose latest order went to another authority. The old certificates serve meanwhile.
#[data]
pub struct AdoptAcmeDirectory {
    /// The URL of the directory, at most as long as the setting.
    pub directory: String,
}

/// How far an order is.
#[data]
pub enum OrderProgress {
    /// Nodes are to answer the challenge with this certificate (RFC 8737).
    Challenged(CertifiedChain),
    /// The authority has issued this one.
    Issued(CertifiedChain),
    /// It has failed for this reason, of which at most 500 characters are kept.
    Failed(String),
}

/// Certificates with their private key.
#[data(secret)]
pub struct CertifiedChain {
    /// Each in DER, that of the host first; with the key at most [`CHAIN_BYTES_MAX`].
    pub chain: Vec<Vec<u8>>,
    /// PKCS #8, with the chain at most [`CHAIN_BYTES_MAX`].
    pub key: Vec<u8>,
    /// When the first one expires.
    pub expires_at: Time,
}

/// The account of the cluster at an authority.
#[data(secret)]
pub struct AcmeAccount {
    /// The URL of the directory, at most as long as the setting.
    pub directory: String,
    /// Its URL and key as JSON, at most a few hundred bytes; empty if there is no account.
    pub credentials: String,
}

/// Stores an account unless there is one for its directory, and yields the one that counts.
#[data]
pub struct KeepAcmeAccount(pub AcmeAccount);

/// Removes an account that its authority no longer knows. Any other account stays.
#[data]
pub struct ForgetAcmeAccount(pub AcmeAccount);

/// Who has asked for a certificate.
#[data]
#[derive(Copy)]
pub enum CertificateOwner {
    /// The catalog renews it until it is deleted.
    Operator,
    /// The nodes that have the route renew it.
    Route,
}

/// Pending HTTP-01 challenges, and the owners of certificates.
#[data]
#[derive(Default)]
pub struct OrderDetails {
    /// By host, at most [`CERTIFICATES_MAX`]. Older orders have none.
    pub owners: BTreeMap<String, CertificateOwner>,
    /// Key authorizations, each a token, a dot and a thumbprint; at most [`CERTIFICATES_MAX`].
    pub answers: Vec<String>,
}

/// Certificates.
#[data(json)]
pub struct CertificateList {
    /// At most [`CERTIFICATES_MAX`], by host.
    #[serde(rename = "items")]
    pub certificates: Vec<CertificateView>,
}

/// How the certificate of a host stands.
#[data(json)]
pub struct CertificateView {
    /// The host, at most 253 characters.
    pub host: String,
    /// When its certificate expires; none before the first one.
    pub expires_at: Option<Time>,
    /// When the next order begins; none while one is under way.
    pub renews_at: Option<Time>,
    /// Why the last order has failed, at most 500 characters.
    pub error: Option<String>,
}

/// The keys of all hosts.
#[data]
pub struct CertificateKeys {
    /// At most [`CERTIFICATES_MAX`].
    pub hosts: Vec<HostKeys>,
}

/// All that is known of a host.
#[data]
pub struct HostKeys {
    /// How it stands.
    pub view: CertificateView,
    /// Its certificate.
    pub issued: Option<CertifiedChain>,
    /// The answer to a challenge.
    pub challenge: Option<CertifiedChain>,
    /// Orders that have failed in a row.
    pub failures: u32,
}

refusals! {
    /// Why a certificate stays as it is.
    pub CertificateError {
        Host => 422 "certificate_host" "Name a host in lower case, without a port. It may begin with `*.`. Addresses are not supported.",
        Size => 422 "certificate_size" "A chain with its key has at most {CHAIN_BYTES_MAX} bytes.",
        Full => 409 "certificates_full" "There are at most {CERTIFICATES_MAX} certificates; delete one.",
        RateLimited => 409 "certificate_rate_limited" "The authority has asked for a pause; the order is repeated at `renews_at`.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
    }
}

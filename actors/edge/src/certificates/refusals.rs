//! Errors of certificates: HTTP status, stable code, and message.

use entity::refusals;

use crate::certificates::api::{CERTIFICATES_MAX, CHAIN_BYTES_MAX};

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

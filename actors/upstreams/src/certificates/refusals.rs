//! Errors of certificates: HTTP status, stable code, and message.

use entity::refusals;

use crate::certificates::api::{CERTIFICATES_MAX, CHAIN_BYTES_MAX};

refusals! {
    /// Why a certificate stays as it is.
    pub CertificateError {
        Host => 422 "certificate_host" "Name a host in lower case, without a port. Wildcards and addresses are not supported.",
        Size => 422 "certificate_size" "A chain with its key has at most {CHAIN_BYTES_MAX} bytes.",
        Full => 409 "certificates_full" "There are at most {CERTIFICATES_MAX} certificates; delete one.",
    }
}

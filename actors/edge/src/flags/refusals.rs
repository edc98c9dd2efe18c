//! Errors of feature flags: HTTP status, stable code, and message.

use entity::refusals;

use crate::flags::api::{FLAG_BYTES_MAX, FLAGS_BYTES_MAX, FLAGS_MAX};

refusals! {
    /// Why there is no flag.
    pub FlagError {
        Unknown => 404 "flag_unknown" "There is no such flag.",
        Invalid { field: String, expected: String } => 422 "flag_invalid" "The field {field} needs {expected}.",
        Size => 422 "flag_size" "A flag has at most {FLAG_BYTES_MAX} bytes.",
        Full => 409 "flags_full" "There are at most {FLAGS_MAX} flags, of {FLAGS_BYTES_MAX} bytes in all; delete one.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
    }
}

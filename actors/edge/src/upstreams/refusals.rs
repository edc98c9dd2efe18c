//! Errors of upstreams: HTTP status, stable code, and message.

use entity::refusals;

use crate::upstreams::api::{UPSTREAM_BYTES_MAX, UPSTREAMS_MAX};

refusals! {
    /// Why an upstream stays as it is.
    pub UpstreamError {
        Unknown => 404 "upstream_unknown" "There is no such upstream.",
        Invalid { field: String, expected: String } => 422 "upstream_invalid" "The field {field} needs {expected}.",
        Size => 422 "upstream_size" "An upstream has at most {UPSTREAM_BYTES_MAX} bytes; split it.",
        RouteTaken { upstream: String } => 409 "upstream_route_taken" "A route of {upstream} takes the same requests; change host, path or header.",
        Full => 409 "upstreams_full" "There are at most {UPSTREAMS_MAX} upstreams; delete one.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
    }
}

//! Errors of crawls: HTTP status, stable code, and message.

use entity::refusals;

use crate::crawls::api::CRAWLS_MAX;

refusals! {
    /// Why a crawl is not started.
    pub OpenCrawlError {
        Invalid { field: String, expected: String } => 422 "crawl_invalid" "The field {field} needs {expected}.",
        Full => 409 "crawls_full" "There are at most {CRAWLS_MAX} crawls; delete one.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
    }

    /// Why a crawl keeps its state.
    pub SteerCrawlError {
        Unknown => 404 "crawl_unknown" "There is no such crawl.",
        Invalid { field: String, expected: String } => 422 "crawl_invalid" "The field {field} needs {expected}.",
        Cancelled => 409 "crawl_cancelled" "The crawl is cancelled; start another.",
    }

    /// Why nothing is shown of a crawl.
    pub UnknownCrawlError {
        Unknown => 404 "crawl_unknown" "There is no such crawl.",
    }
}

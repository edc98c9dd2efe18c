//! Rate limits: rules of operators, and counters that all nodes of a cluster share.
//!
//! A node decides about each request by itself, from its copy of a counter ([`LocalAllowance`]). In the background it
//! reports its usage to the counter, and gets its share of the remaining quota.

pub mod counter;
pub mod meter;
pub mod network;
pub mod rule;
#[cfg(feature = "simulated")]
pub mod workload;

use entity::builtin::prelude::*;

use crate::limits::rule::{DeleteLimit, LimitRuleCatalog, ListLimits, RuleUsageReports, SetLimit};

pub use counter::{LocalAllowance, RateLimitCounter};
pub use rule::{Applied, OperatorRules};

/// The public interface, for other services and plugins.
pub mod api {
    pub use super::counter::*;
    pub use super::meter::*;
    pub use super::rule::*;
}

pub fn service() -> Service {
    let limits = Permission::of("limits").read_only().naming(&["limit", "window_seconds", "mode"]);
    let (path, book) = ("/v2/operator/limits/{name}", Of::Only("0"));
    Service::new("limits")
        .entity::<RateLimitCounter>()
        .entity::<LimitRuleCatalog>()
        .entity::<RuleUsageReports>()
        .route(Route::operation::<ListLimits>(Method::Get, "/v2/operator/limits").scope(limits))
        .route(Route::command::<SetLimit>(Method::Put, path, book).scope(limits))
        .route(Route::command::<DeleteLimit>(Method::Delete, path, book).scope(limits))
}

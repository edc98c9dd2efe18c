//! Rate limiter of a node: decides locally without waiting, and reconciles with the cluster's counters in the
//! background.

mod client;
#[expect(clippy::module_inception, reason = "the limiter itself, beside its parts")]
mod limiter;
mod rules;
mod table;
mod upkeep;

pub use base::limits::rule::SAFE_RULES;
pub use client::RequestClient;
pub use limiter::LimitScope;
pub(crate) use limiter::{RateLimitPermit, RateLimiter};
pub(crate) use rules::{KnownRoutes, is_default, is_of_console};
pub use rules::{LIMITS, limits};

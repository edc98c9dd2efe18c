//! Rate limiter of a node: decides about requests at once, and settles with the cluster's counters in the background.
//!
//! In reading order:
//!
//! | module     | is                                                                        |
//! |------------|---------------------------------------------------------------------------|
//! | `limiter`  | decisions about requests                                                  |
//! | `visitor`  | client of a request, and the counters that it belongs to                  |
//! | `rules`    | rules that hold now: those of the settings, and those of operators        |
//! | `aliases`  | other names by which rules know a route                                   |
//! | `routes`   | routes that rules can count, and those that they never do                 |
//! | `settings` | the tables `[[limits]]` of the configuration                              |
//! | `table`    | copies of counters, within their memory                                   |
//! | `standing` | rate limit headers of responses                                           |
//! | `upkeep`   | background work: reports to counters, changed rules, figures for operators |

mod aliases;
#[expect(clippy::module_inception, reason = "the limiter itself, beside its parts")]
mod limiter;
mod routes;
mod rules;
mod settings;
mod standing;
mod table;
mod upkeep;
mod visitor;

pub(crate) use aliases::is_default;
pub use base::limits::defaults::SAFE_RULES;
pub use limiter::Scope;
pub(crate) use limiter::{Limiter, Permit};
pub(crate) use routes::{KnownRoutes, is_of_console};
pub use settings::{LIMITS, limits};
pub use visitor::Visitor;

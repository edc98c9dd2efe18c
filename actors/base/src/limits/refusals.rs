//! Errors of rate limits: HTTP status, stable code, and message.

use entity::refusals;

use crate::limits::api::RULES_MAX;
use crate::limits::rule::{LIST_ITEMS_MAX, QUEUE_SECONDS_MAX, RATE_MAX, WINDOW_SECONDS_MAX};

refusals! {
    /// Why a rule is not set.
    pub SetLimitError {
        Amount { limit: u32 } => 422 "limit_amount"
            "The limit is {limit}; use 1 to {RATE_MAX} for each second of the window.",
        Window { seconds: u32 } => 422 "limit_window"
            "The window has {seconds} seconds; use 1 to {WINDOW_SECONDS_MAX}.",
        Burst { burst: u32 } => 422 "limit_burst"
            "The burst is {burst}; only buckets have one, and that of a token bucket is at least 1.",
        Queue { seconds: u32 } => 422 "limit_queue"
            "The last request of a burst would wait for {seconds} seconds; let it be at most {QUEUE_SECONDS_MAX}.",
        Cost { units: u32 } => 422 "limit_cost"
            "A request would cost {units} units; use 1 to as many as can be there at once.",
        Items { count: u64 } => 422 "limit_items"
            "A list has {count} items; each has at most {LIST_ITEMS_MAX}.",
        TooMany => 409 "limit_too_many" "There are {RULES_MAX} rules already; delete one.",
    }

    /// Why no rule is deleted.
    pub DeleteLimitError {
        Unknown => 404 "limit_unknown" "No operator has set a rule of this name; rules of the settings are changed there.",
    }
}

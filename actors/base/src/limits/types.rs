//! Shared types of rate limits: ids, limits, replies and refusals.

use entity::builtin::prelude::*;

use crate::limits::meter::{Meter, Quota};
use crate::limits::rule::{LIST_ITEMS_MAX, QUEUE_SECONDS_MAX, RATE_MAX, WINDOW_SECONDS_MAX};

/// Names a counter: a digest of the rule's name and of the subject.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct CounterId(pub Id);

/// Names an entity of which there is one.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct BookId(pub u8);

entity::key! { CounterId(Id) BookId(u8) }

impl BookId {
    /// The only one.
    pub const ONLY: Self = Self(0);
}

/// Most rules of operators.
pub const RULES_MAX: usize = 64;

/// Most reports in the answer to [`ListReports`]: of all rules on ten nodes.
pub const REPORTS_MAX: usize = 1_000;

/// The whole demand for a counter, of which [`Settled::part`] is a node's part.
pub const PARTS: u32 = 1 << 16;

/// Tells what a node has let through since it did so last. That has happened: it counts whatever is left, and more
/// than there was is paid back by later requests.
#[data]
pub struct Settle {
    pub node: u32,
    /// The quota of the rule.
    pub quota: Quota,
    /// The counter as the node was told last. One that has forgotten everything goes on from there.
    pub known: Meter,
    /// Units that it has let through.
    pub spent: u64,
    /// When it has done so, in the middle. By the time of the counter, as the node knows it.
    pub spent_at: Time,
    /// Units that it was asked for.
    pub wanted: u64,
    /// In how many microseconds.
    pub over_micros: u64,
    /// When it tells this, by the same time.
    pub told_at: Time,
    /// Requests that it serves now.
    pub running: u32,
}

/// The remaining quota, and for whom.
#[data]
pub struct Settled {
    /// The time of the counter.
    pub time: Time,
    /// Since when it has counted: it may have been forgotten before.
    pub since: Time,
    /// The counter. Of parallel requests those of other nodes.
    pub meter: Meter,
    /// The node's part of the demand, of [`PARTS`].
    pub part: u32,
    /// Units that other nodes have probably let through and not told yet.
    pub others: u64,
}

/// The rules of operators.
#[data]
pub struct RuleList {
    /// By name, at most [`RULES_MAX`].
    pub rules: Vec<SetLimit>,
}

/// Tells how often a node has applied a rule since it started.
#[data(json)]
pub struct Report {
    pub node: u32,
    /// The rule as the node applies it.
    pub rule: SetLimit,
    /// Where the node has it from.
    pub source: Source,
    /// How often.
    pub counts: Counts,
}

/// Where a rule comes from.
#[data(json)]
#[derive(Copy)]
pub enum Source {
    /// The configuration of the nodes, or the defaults.
    Settings,
    /// An operator has set it while the cluster ran.
    Operator,
}

/// How often a rule was applied, by outcome.
#[data(json)]
#[derive(Copy, Default)]
#[schemars(rename = "LimitCounts")]
pub struct Counts {
    /// Requests within the limit.
    pub passed: u64,
    /// Requests above it, which were refused.
    pub refused: u64,
    /// Requests above it that passed, since the rule only tries out.
    pub would_refuse: u64,
}

/// How often rules were applied.
#[data]
pub struct ReportList {
    /// By rule and node, at most [`REPORTS_MAX`].
    pub reports: Vec<Report>,
}

impl Counts {
    /// Both together.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self {
            passed: self.passed + other.passed,
            refused: self.refused + other.refused,
            would_refuse: self.would_refuse + other.would_refuse,
        }
    }
}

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

//! Decisions of the reverse proxy, as state machines without I/O. Times are durations since any fixed moment.

mod canary;
mod pool;

pub use canary::{CanaryAnalysis, CanarySample, CanaryVerdict};
pub use pool::{
    BalancingStrategy, BreakerOutcome, BreakerPolicy, BreakerState, NoServer, PoolMember,
    PoolPolicy, RetryBudget, ServerLease, ServerPool, ServerState, ServerStatus, hash,
};

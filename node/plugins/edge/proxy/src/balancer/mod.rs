//! Decisions of the reverse proxy, as state machines without I/O. Times are durations since any fixed moment.
//!
//! - `pool`: chooses a server, by weight, load or key, among those that are healthy
//! - `breaker`: circuit breaker of one server
//! - `budget`: retry budget
//! - `canary`: compares a canary with the version beside it

mod breaker;
mod budget;
mod canary;
mod pool;

pub use breaker::{BreakerOutcome, BreakerPolicy};
pub use budget::RetryBudget;
pub use canary::{CanaryAnalysis, CanarySample, CanaryVerdict};
pub use pool::{
    BalancingStrategy, NoServer, PoolMember, PoolPolicy, ServerLease, ServerPool, ServerState,
    ServerStatus, hash,
};

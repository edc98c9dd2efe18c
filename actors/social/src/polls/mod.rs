//! Polls: questions that every account may answer once, until they close by themselves.
//!
//! - [`api`]: what polls promise, with all `refusals`
//! - `poll`: one poll, with its votes
//! - `pollster`, with `poll_pages`: one user's own polls
//! - [`open_poll`]: an operation
//! - `channel`: live channel of a poll
//! - `closing`: what becomes of the polls and votes of a deleted account
//! - [`service`]: all of it, as a node takes it
//! - `workload`: load with a check, for simulations

pub mod api;
mod channel;
mod closing;
pub mod open_poll;
mod poll;
mod poll_pages;
mod pollster;
mod refusals;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use channel::{PollChannel, PollEvent};
pub use poll::{Changes, Poll, Votes};
pub use pollster::{Opened, Pollster, VotedIn};
pub use service::service;

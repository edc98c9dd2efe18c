//! Polls: questions that their readers may answer once, until they close by themselves.
//!
//! - [`api`]: what polls promise, with all `refusals`
//! - `poll`: one poll, with its votes
//! - `pollster`, with `poll_pages`: one user's own polls
//! - `access`: who may see a poll; `ending`: the event of its end, with its `notices`
//! - [`open_poll`], [`take_part`]: operations
//! - `channel`: live channel of a poll
//! - `closing`: what becomes of the polls and votes of a deleted account
//! - `suspension`: suspended accounts leave the counts
//! - `migration`: commands of the steps that add rows after an upgrade
//! - [`service`]: all of it, as a node takes it
//! - `workload`: load with a check, for simulations

mod access;
pub mod api;
mod channel;
mod closing;
mod ending;
mod migration;
mod notices;
pub mod open_poll;
mod poll;
mod poll_pages;
mod pollster;
mod refusals;
mod service;
mod suspension;
pub mod take_part;
#[cfg(feature = "simulated")]
pub mod workload;

pub use access::Origin;
pub use channel::{PollChannel, PollEvent};
pub use poll::{Changes, Poll, Votes};
pub use pollster::{Opened, Pollster, VotedIn};
pub use service::service;

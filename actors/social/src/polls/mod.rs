//! Polls: questions that their readers may answer once, until they close by themselves.

mod access;
pub mod api;
mod channel;
mod migration;
pub mod open_poll;
mod poll;
mod pollster;
mod service;
pub mod take_part;
#[cfg(feature = "simulated")]
pub mod workload;

pub use access::Origin;
pub use channel::{PollChannel, PollEvent};
pub use poll::{Changes, Poll, Votes};
pub use pollster::{Opened, Pollster, VotedIn};
pub use service::service;

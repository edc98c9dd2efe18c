//! Privacy workload: users follow, block, publish, share, edit, delete and ban while nodes fail. Meanwhile each of them asks
//! every route and follows every channel, through the gateway that ships. Every text is unique, and the oracle compares
//! each answer and each frame with what follows from the plain facts.
//!
//! - `facts`: what users have done, and who may therefore see what
//! - `site`: the gateways, the accounts, and the facts over time
//! - `writer`: changes the facts, one at a time
//! - `posting`: the writer's changes of posts; `searching`: its check of search
//! - `readers`: try every way out
//! - `script`: a fixed sequence of changes and reads, which kills the mutants of the access checks
//! - `secrets`: what an answer or a frame gives away

mod facts;
mod posting;
mod readers;
mod script;
mod searching;
mod secrets;
mod site;
mod writer;

pub use site::PrivacySite;

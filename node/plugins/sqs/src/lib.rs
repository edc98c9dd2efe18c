//! SQS adapter: the JSON protocol of Amazon SQS, on the job queues of accounts.
//!
//! Pure functions from requests to operations on `jobs`. Only `plugin`, `access` and `long_poll` wait for anything.

mod access;
mod attributes;
mod batch;
mod call;
mod dead;
mod errors;
mod lease;
mod long_poll;
mod message;
mod names;
mod part;
mod plugin;
mod queues;
mod receive;
mod send;
mod signature;
mod tags;

pub use part::Sqs;
pub use plugin::plugin;

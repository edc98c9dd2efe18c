//! SQS adapter: the JSON protocol of Amazon SQS, on the job queues of accounts.
//!
//! Pure functions from requests to operations on `jobs`. Only `plugin`, `access` and `long_poll` wait for anything.

mod access;
mod call;
mod errors;
mod long_poll;
mod message;
mod names;
mod plugin;
mod queues;
mod receive;
mod send;

pub use plugin::{Sqs, plugin};

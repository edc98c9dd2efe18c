//! A whole site under steady load, beside one busy client or after an overload.
//!
//! - `cases`: the command line, and what is measured
//! - `fixture`: the cluster with its accounts, conversations, sockets and stores
//! - `traffic`: load generators and their samples
//! - `requests`: the requests that they send

mod cases;
mod fixture;
mod requests;
mod traffic;

pub(crate) use cases::Site;

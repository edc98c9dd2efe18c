//! A whole site under steady load, beside one busy client or after an overload.
//!
//! - `cases`: the command line, and what is measured
//! - `fixture`: the cluster with its accounts, conversations, sockets and stores
//! - `traffic`: load generators and their samples
//! - `requests`: the requests that they send
//! - `deaf`: a client that never reads its replies

mod cases;
mod deaf;
mod fixture;
mod requests;
mod traffic;

pub(crate) use cases::Site;

//! `roost-bench`: benchmarks of this machine, as a table or as one line of JSON per figure.
//!
//! [`Bench`] is the command line. [`served`] measures a running cluster from its clients, and [`import`] fills one with
//! test data.

mod args;
pub mod cluster;
pub mod executor;
pub mod figure;
pub mod import;
pub mod progress;
mod push;
pub mod recovery;
mod scratch;
pub mod served;
mod thumbnails;

pub use args::Bench;
